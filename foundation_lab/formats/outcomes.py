"""Outcomes of calls from status codes, status texts and the attributes of spans."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.recording.manifest.schema import NO_STATUSES
from foundation_lab.tables.roles.statuses import (
    GRPC,
    GRPC_SERVER_ERRORS,
    HTTP,
    grpc_code,
    is_client_error,
    of_error,
    of_http,
)

if TYPE_CHECKING:
    from collections.abc import Mapping

OF_HTTP: Final = ("http.response.status_code", "http.status_code")
_OF_GRPC: Final = (
    "rpc.status_code", "rpc.response.status_code", "rpc.grpc.status_code", "grpc.status_code",
)  # fmt: skip
SIGNS_OF_FAILURE: Final = (*OF_HTTP, *_OF_GRPC, "error", "error.type")
"""The attributes by which a span can have failed although its status is not an error.

``error=true`` is OpenTracing's tag, which Envoy also writes in OTLP. ``error.type`` names the error
that an operation ended with, unlike ``exception.type``, whose exception may have been handled."""

OF_SPANS: Final = (*SIGNS_OF_FAILURE, "exception.type")
"""The attributes that `of_span` reads."""

OF_EXPORTED_LOG: Final = f"{NO_STATUSES} in the log that was exported, so failures are unknown"
"""The note on a file that marks its outcomes as placeholders."""

_PHRASES: Final = {
    "timeout": (
        r"deadline.exceeded",  # Go's contexts, and gRPC
        r"(i/o|handshake|read|request|connection|statement|lock) timeout(?= *($|[:;,)]))",
        r"Client\.Timeout",  # the HTTP clients of Go and .NET
        r"timeout (of \d+ ?ms )?(exceeded|expired|awaiting)",  # axios, and SQL drivers
        r"due to timeout",  # `AbortSignal.timeout` in JavaScript
        r"timed out",
        r"^timeout$",  # OkHttp
    ),
    "cancelled": (r"context canceled", r"operation was aborted"),
}
_IN_MESSAGES: Final = {
    outcome: re.compile("|".join(phrases), re.IGNORECASE | re.MULTILINE)
    for outcome, phrases in _PHRASES.items()
}
"""How a message says that a call was given up, where the type of the error does not.

Go's SDK records the type of the outermost wrapper, such as ``*url.Error``, and JavaScript's a code,
such as ``23``. .NET's type for a time-out is that of a cancellation. The word "timeout" alone would
not do, since a message may be about a setting of that name."""


def of_span(
    attributes: Mapping[str, Any],
    message: str,
    *,
    failed: bool | None,
    client_errors: str | None = None,
) -> tuple[str, str | None]:
    """Return the outcome and the error of a span; `failed` and `message` come from its status.

    `failed` is ``None`` if the status is unset. The attributes have OpenTelemetry's names. The
    user's `client_errors` overrides the status of a span whose only fault is a code such as 404.
    """
    http = _http_code(attributes)
    grpc = next((grpc_code(attributes[name]) for name in _OF_GRPC if name in attributes), 0) or 0
    error = attributes.get("error.type") or attributes.get("exception.type")
    is_by_client = is_client_error(http) or is_client_error(grpc)
    if failed is None:
        failed = bool(attributes.get("error.type")) and not is_by_client
    failed = failed or str(attributes.get("error")).lower() == "true"
    if client_errors is not None and is_by_client:
        failed = client_errors == "error"
    # Servers leave the status unset if they refuse a request or its client gives up.
    if not (failed or http >= 500 or http in HTTP or grpc in GRPC or grpc in GRPC_SERVER_ERRORS):
        return "ok", None
    outcome = of_http(http) if http >= 400 else GRPC.get(grpc, "error")
    if error is None:
        error = f"HTTP {http}" if http >= 400 else message or (f"gRPC {grpc}" if grpc else None)
    if outcome == "error":
        outcome = of_error(str(error))
    if outcome in {"error", "cancelled"}:
        outcome = _of_message(message) or outcome
    return outcome, str(error or "error")


def add_exception(attributes: dict[str, Any], message: str, exception: Mapping[str, Any]) -> str:
    """Add the type of an exception to a span's attributes, and return the message for `of_span`.

    The first type counts. The cause may stand in the message of the status or of any exception.
    """
    if (kind := exception.get("exception.type")) is not None:
        attributes.setdefault("exception.type", kind)
    cause = exception.get("exception.message")
    # Without a type, the message is the name of the error, and stays as it is.
    has_type = attributes.get("error.type") or attributes.get("exception.type")
    return f"{message}\n{cause}" if cause and has_type else message


def _of_message(message: str) -> str | None:
    return next((name for name, phrases in _IN_MESSAGES.items() if phrases.search(message)), None)


def _http_code(attributes: Mapping[str, Any]) -> int:
    """Return the HTTP status code among the attributes, or 0."""
    for name in OF_HTTP:
        if name in attributes and str(attributes[name]).isdecimal():
            return int(attributes[name])
    return 0
