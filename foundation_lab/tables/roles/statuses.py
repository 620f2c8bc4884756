"""The vocabulary of failure: the fields, status codes and words that say how work ended.

Files, dataframes, spans, events and the test guard all ask this module, so it imports no dataframe
library. `failure_marks` applies it to the columns of a table.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

_GRPC_STATUSES = ("grpc_code", "grpc_status", "grpc_status_code", "grpc_status_number")

FIELDS: Final = {
    "outcome": (
        "outcome", "status", "status_code", "http_status", "response_code", "http_status_code",
        "response_status", "response_status_code", "result_code", "http_response_status",
        "http_response_status_code", "res_status", "res_status_code", *_GRPC_STATUSES,
    ),
    "success": ("success",),
    "error": ("error", "error_type", "exception"),
    "failure": (
        "fault", "failed", "is_error", "has_error", "err", "err.type", "err.message",
        "error_message",
    ),
    "grpc": _GRPC_STATUSES,
    "ok": ("ok", "is_ok", "succeeded", "successful"),
}  # fmt: skip
"""The fields from which an import takes its outcomes, by role."""

SUGGESTIVE_FIELDS: Final = {
    "outcome": ("result", "state", "conclusion"),
    "ok": ("is_success", "passed"),
}
"""Further fields, which are enough for a caution or a suggestion but never change a count."""

HTTP: Final = {
    408: "timeout",
    429: "rejected",
    444: "rejected",
    499: "cancelled",
    503: "rejected",
    504: "timeout",
}
"""The outcomes of HTTP status codes.

nginx logs 444 if it closes the connection without a response, and 499 if the client does.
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
GRPC_SERVER_ERRORS: Final = (2, 12, 13, 15)
"""The codes beside those of `GRPC` that the server causes; the client causes the others."""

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

PENDING: Final = ("pending", "running", "in_progress", "in_flight")
SWITCHING_PROTOCOLS: Final = 101
"""The outcomes of work in flight, and the status of a connection. Neither is a finished request."""

STATUS_HEADING: Final = r"(.*(http|res\w*|reply|return|status))?code|.*status"
"""The `letters` of headings that may have HTTP statuses below them."""

HTTP_STATUS = re.compile(r"(?:HTTP\S*\s+)?([1-5]\d\d)(?:\.\d+)?(?:\s.*)?", re.IGNORECASE)
NO_ERROR: Final = (
    "", "-", "0", "0.0", "none", "null", "false", "no", "ok", "nil", "<nil>", "%!s(<nil>)",
    "<null>", "(null)", "undefined", "nan", "n/a", "[]", "success", "no error",
)  # fmt: skip
"""How programs and their languages write that there is no error."""
BOOLEANS = {"true": True, "yes": True, "1": True, "false": False, "no": False, "0": False}
SUCCESS = {**BOOLEANS, "success": True, "failure": False, "ok": True, "ko": False}

_ENUM_MEMBER: Final = re.compile(r"[A-Z]\w*\.(\w+)")
_NO_RESPONSE: Final = re.compile(r"0+|-\d+")
"""What clients log in place of a status if there was no response."""
_SIGN_OF_FAILURE: Final = re.compile(
    r"(error|fail|failure|exception|timed?_?out|cancell?|abort|crash|reject)(ed)?(?![a-z])"
    r"|killed|refused|denied|conn(ection)?_?reset|reset_by"
)
"""A sign must end its word, which finds ``ETIMEDOUT``, but not ``failover`` or ``cancellable``."""


def of_word(text: str) -> str | None:
    """Return the outcome that a word or the member of an enum means, or ``None`` if it is unknown.

    >>> of_word("Success"), of_word("timed out"), of_word("Result.FAILED"), of_word("shipped")
    ('ok', 'timeout', 'error', None)
    """
    text = text.strip('" ')  # a recording stores an enum as JSON text
    word = as_word(member[1] if (member := _ENUM_MEMBER.fullmatch(text)) else text)
    if word in SUCCESS and word not in BOOLEANS:
        return "ok" if SUCCESS[word] else "error"
    return TEXTS.get(word)


def means_failure(word: str) -> bool:
    """Return whether a word names any outcome other than success.

    >>> means_failure("failed"), means_failure("completed"), means_failure("shipped")
    (True, False, False)
    """
    return of_word(word) not in {"ok", None}


def suggests_failure(text: str) -> bool:
    """Return whether a status, even an unknown one, tells of a failure rather than of progress.

    Work without a duration may have failed, but it may just as well be waiting or running.

    >>> suggests_failure("ECONNRESET"), suggests_failure("000"), suggests_failure("running")
    (True, True, False)
    """
    words = as_word(re.sub(r"(?<=[a-z])(?=[A-Z])", " ", text))  # TimeoutExpired is two words
    has_sign = _NO_RESPONSE.fullmatch(text) or _SIGN_OF_FAILURE.search(words)
    return means_failure(text) or has_sign is not None


def describe_endings(texts: Iterable[str]) -> bool:
    """Return whether the values of a field say how work ended, rather than what it decided.

    A loan that is ``approved`` or ``refused`` was handled successfully either way. So beside
    unknown words, a rejection or a cancellation is not enough.

    >>> describe_endings(["done", "failed"]), describe_endings(["shipped", "cancelled"])
    (True, False)
    """
    outcomes = set(map(of_word, texts))
    return bool(outcomes & {"ok", "error", "timeout"} if None in outcomes else outcomes)


def are_measurements(texts: Iterable[str]) -> bool:
    """Return whether the values of a field such as ``error`` are numbers, some with fractions.

    >>> are_measurements(["-0.25", "3", "nan"]), are_measurements(["0.0", "1.0"])
    (True, False)
    """
    try:
        numbers = [float(text.replace(",", ".")) for text in texts if text.lower() not in NO_ERROR]
    except ValueError:
        return False
    return any(number % 1 > 0 for number in numbers)


def as_word(text: str) -> str:
    """Return a status in the spelling of `TEXTS`."""
    return re.sub(r"[\s-]+", "_", text.lower()).removeprefix("status_code_")


def is_client_error(code: int) -> bool:
    """Return whether an HTTP or gRPC status, such as 404, blames the client and not the server."""
    if code < len(_GRPC_NAMES):
        return code not in {0, *GRPC, *GRPC_SERVER_ERRORS}
    return 400 <= code < 500 and code not in HTTP


def of_http(code: int) -> str:
    """Return the outcome of an HTTP status code.

    >>> of_http(204), of_http(404), of_http(504)
    ('ok', 'error', 'timeout')
    """
    return HTTP.get(code, "error" if code >= 400 else "ok")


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
