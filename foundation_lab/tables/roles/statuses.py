"""The status codes and words with which logs record how a request ended."""

from __future__ import annotations

import re
from typing import Final

HTTP: Final = {
    408: "timeout",
    429: "rejected",
    499: "cancelled",
    503: "rejected",
    504: "timeout",
}
"""The outcomes of HTTP status codes; 499 is nginx's code for a client that closed the connection.

Other codes from 400 on are errors, and lower ones are ``ok``."""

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
