"""Recognises a keyword that was meant as a time limit, although event checks treat it as a field.

It cannot simply become the limit, because some events do have a field named `timeout`.
"""

from __future__ import annotations

import re
from datetime import timedelta
from numbers import Real
from typing import Any, Final

from foundation_lab.units.quantities import seconds

_UNIT: Final = r"(_(s|secs?|seconds|ms))?"
_SURE: Final = re.compile(rf"(timeout|time_limit|within){_UNIT}")
_LIKELY: Final = re.compile(rf"(wait|max_wait|wait_for|deadline|during|until|seconds){_UNIT}")


def limit_in(keyword: str, value: Any) -> Any:
    """Return the value for `within` that an argument stands for, or ``None``.

    >>> limit_in("timeout", 2), limit_in("timeout_ms", 500), limit_in("timeout", True)
    (2, '500ms', None)
    """
    is_length = isinstance(value, Real | str | timedelta) and not isinstance(value, bool)
    if not is_length or not (is_surely_a_limit(keyword) or _LIKELY.fullmatch(keyword)):
        return None
    try:
        seconds(value)
    except ValueError:
        return None
    return f"{value}ms" if keyword.endswith("_ms") and isinstance(value, Real) else value


def is_surely_a_limit(keyword: str) -> bool:
    """Return whether a keyword is far more often a time limit than a field, unlike `wait`."""
    return _SURE.fullmatch(keyword) is not None
