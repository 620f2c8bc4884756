"""Outcomes of calls from status codes, status texts and the attributes of spans."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, Final

import polars as pl

if TYPE_CHECKING:
    from collections.abc import Mapping

HTTP: Final = {
    408: "timeout",
    429: "rejected",
    499: "cancelled",
    503: "rejected",
    504: "timeout",
}
"""The outcomes of HTTP status codes; 499 is nginx's code for a client that closed the connection.

Other codes from 400 on are errors, and lower ones are ``ok``."""

GRPC: Final = {1: "cancelled", 4: "timeout", 8: "rejected", 14: "rejected"}
"""The outcomes of gRPC status codes; 0 is ``ok``, and other codes are errors."""

_GRPC_NAMES: Final = (
    "ok", "cancelled", "unknown", "invalidargument", "deadlineexceeded", "notfound",
    "alreadyexists", "permissiondenied", "resourceexhausted", "failedprecondition", "aborted",
    "outofrange", "unimplemented", "internal", "unavailable", "dataloss", "unauthenticated",
)  # fmt: skip
_GRPC_CODES: Final = {"canceled": 1} | {
    spelling: code for code, name in enumerate(_GRPC_NAMES) for spelling in (name, str(code))
}
_GRPC_SERVER_ERRORS: Final = (2, 12, 13, 15)

_OF_HTTP: Final = ("http.response.status_code", "http.status_code")
_OF_GRPC: Final = (
    "rpc.status_code", "rpc.response.status_code", "rpc.grpc.status_code", "grpc.status_code",
)  # fmt: skip
OF_SPANS: Final = (*_OF_HTTP, *_OF_GRPC, "error.type", "exception.type")
"""The attributes that `of_span` reads."""

TEXTS: Final = {
    text: outcome
    for outcome, texts in {
        "ok": "ok unset success successful succeeded pass passed complete completed",
        "error": "error err fail failed failure exception",
        "timeout": "timeout timedout timed_out deadline_exceeded",
        "rejected": "rejected refused throttled rate_limited resource_exhausted unavailable",
        "cancelled": "cancelled canceled aborted",
    }.items()
    for text in texts.split()
}
"""Outcomes by text in lower case, with underscores between words."""


def of_http(code: int) -> str:
    """Return the outcome of an HTTP status code.

    >>> of_http(204), of_http(404), of_http(504)
    ('ok', 'error', 'timeout')
    """
    return HTTP.get(code, "error" if code >= 400 else "ok")


def of_span(attributes: Mapping[str, Any], message: str, *, failed: bool) -> tuple[str, str | None]:
    """Return the outcome and the error of a span; `failed` and `message` come from its status.

    The attributes have OpenTelemetry's names for status codes and errors.
    """
    http = _http_code(attributes)
    grpc = next((grpc_code(attributes[name]) for name in _OF_GRPC if name in attributes), 0) or 0
    error = attributes.get("error.type") or attributes.get("exception.type")
    # Servers leave the status unset if they refuse a request or its client gives up.
    if not (failed or http >= 500 or http in HTTP or grpc in GRPC or grpc in _GRPC_SERVER_ERRORS):
        return "ok", None
    outcome = of_http(http) if http >= 400 else GRPC.get(grpc, "error")
    if error is None:
        error = f"HTTP {http}" if http >= 400 else message or (f"gRPC {grpc}" if grpc else None)
    if outcome == "error":
        outcome = of_error(str(error))
    return outcome, str(error or "error")


def of_error(name: str) -> str:
    """Return the outcome of a call that failed with an error of this name.

    >>> of_error("ReadTimeout"), of_error("KeyError")
    ('timeout', 'error')
    """
    plain = name.lower().replace(" ", "").replace("_", "")
    if any(word in plain for word in ("timeout", "timedout", "deadlineexceeded")):
        return "timeout"
    return "cancelled" if "cancel" in plain else "error"


def grpc_code(status: object) -> int | None:
    """Return the number of a status of gRPC, or ``None`` for anything else.

    >>> grpc_code("DEADLINE_EXCEEDED"), grpc_code("NotFound"), grpc_code(14), grpc_code("fine")
    (4, 5, 14, None)
    """
    return _GRPC_CODES.get(str(status).lower().replace("_", ""))


def _http_code(attributes: Mapping[str, Any]) -> int:
    """Return the HTTP status code among the attributes, or 0."""
    for name in _OF_HTTP:
        if name in attributes and str(attributes[name]).isdecimal():
            return int(attributes[name])
    return 0


# -- Calls in a table, by its statuses, errors and flags -------------------------------------------

ROLES: Final = ("outcome", "success", "error", "attributes", "status_message", "flags")
"""The columns that determine an outcome."""

_HTTP_STATUS = re.compile(r"(?:HTTP\S*\s+)?([1-5]\d\d)(?:\.\d+)?(?:\s.*)?", re.IGNORECASE)
_NO_ERROR = ("", "-", "0", "none", "null", "false", "no", "ok")
_FLAGS = {"true": True, "yes": True, "1": True, "false": False, "no": False, "0": False}
_SUCCESS = {**_FLAGS, "success": True, "failure": False, "ok": True, "ko": False}
_OF_SPANS = {"": "ok", "0": "ok", "1": "ok", "2": "error"}
_BEFORE_VALUE = r"""(?:,\s*["']value["'])?\s*:\s*["']?"""
_ATTRIBUTE = rf"""["']({"|".join(map(re.escape, OF_SPANS))})["']{_BEFORE_VALUE}([\w.]+)"""
"""An attribute of a span in JSON, in a map of ClickHouse, or in Grafana's pairs."""


def outcomes_of(texts: pl.DataFrame, heading: str, *, spans: bool) -> pl.DataFrame:
    """Return the columns `outcome` and `error`; the outcome of an unknown status is null.

    Args:
        texts: One or more of `ROLES`.
        heading: The heading of the statuses.
        spans: Whether the rows are spans, whose status may be empty, 0, 1 or 2.
    """
    if "attributes" in texts:
        texts = texts.with_columns(pl.col("attributes").str.extract_all(_ATTRIBUTE).list.join(","))
    cases = texts.unique()
    statuses = cases["outcome"].drop_nulls() if "outcome" in cases else ()
    spans = spans and not any(map(_HTTP_STATUS.fullmatch, statuses))
    meanings = pl.DataFrame(
        [_meaning(case, heading.lower(), spans=spans) for case in cases.iter_rows(named=True)],
        {"outcome": pl.String, "error": pl.String},
        orient="row",
    )
    numbered = cases.with_row_index("case")
    parts = (
        part.join(numbered, texts.columns, "left", nulls_equal=True, maintain_order="left")["case"]
        for part in texts.iter_slices(250_000)  # a join of all rows at once takes much memory
    )
    return meanings[pl.concat(parts)]


def with_flags(texts: pl.DataFrame, operations: pl.Series | None) -> pl.DataFrame:
    """Replace Envoy's status 0, which means that no response was sent, by what its flags say."""
    flags = pl.col("flags")
    is_tcp = False if operations is None else operations.fill_null("- - -") == "- - -"
    meaning = (
        pl.when(pl.col("outcome").ne_missing("0")).then("outcome")
        .when(flags.str.contains("DC")).then(pl.lit("cancelled"))
        .when(flags.str.contains("UT|SI|DT")).then(pl.lit("timeout"))
        .when(flags.is_not_null()).then(pl.lit("error"))
        .when(is_tcp).then(pl.lit("ok"))
        .otherwise("outcome")
    )  # fmt: skip
    return texts.with_columns(outcome=meaning).drop("flags")


def _meaning(
    case: Mapping[str, str | None], heading: str, *, spans: bool
) -> tuple[str | None, str | None]:
    """Return the outcome and the error of one row."""
    status, error = case.get("outcome") or "", case.get("error")
    if (error or "").lower() in _NO_ERROR:
        error = None
    success = _SUCCESS.get((case.get("success") or "").lower())
    if success:
        return "ok", None
    outcome = _of_status(status, heading, spans=spans) if "outcome" in case else None
    if outcome == "ok" and success is False:
        return "error", error or "failed check"
    if spans and outcome in {"ok", "error"} and case.keys() & {"attributes", "status_message"}:
        attributes = dict(re.findall(_ATTRIBUTE, case.get("attributes") or ""))
        message = error or case.get("status_message") or ""
        return of_span(attributes, message, failed=outcome == "error")
    if outcome is not None:
        http = _HTTP_STATUS.fullmatch(status)
        named = f"HTTP {http[1]}" if http else status
        return outcome, error or (None if outcome in {"ok", status.lower()} else named)
    if error or success is False:
        error = error or status.removeprefix("Non HTTP response code: ") or None
        return of_error(error or ""), error
    return (None, f"status {status or '-'}") if "outcome" in case else ("ok", None)


def _of_status(text: str, heading: str, *, spans: bool) -> str | None:
    """Return the outcome that a status means, or ``None``."""
    status = _HTTP_STATUS.fullmatch(text)
    if status is not None:
        return of_http(int(status[1]))
    word = re.sub(r"[\s-]+", "_", text.lower()).removeprefix("status_code_")
    if word in TEXTS:
        return TEXTS[word]
    code = grpc_code(word) if "rpc" in heading or not word.isdecimal() else None
    if code is not None and (word != "unknown" or "rpc" in heading):
        return GRPC.get(code, "error") if code else "ok"
    about_failure = re.search(r"err|fail|exception", heading) is not None
    about_success = re.search(r"ok|succe|pass", heading) is not None
    if word in _FLAGS and about_failure != about_success:
        return "ok" if _FLAGS[word] == about_success else "error"
    return _OF_SPANS.get(word) if spans else None
