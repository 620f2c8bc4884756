"""Notes how far a failed comparison was off, so that a report gives no advice that cannot help."""

from __future__ import annotations

from contextlib import suppress
from datetime import datetime, timedelta
from typing import Any, Final

import pytest

_TINY: Final = 0.01
"""The seconds that a test's reads of the clock might add up to, at one microsecond each."""

IS_NEAR_MISS: Final = pytest.StashKey[bool]()
"""Whether the last failed comparison of the running test was off by at most a tiny time."""


def pytest_assertrepr_compare(config: pytest.Config, left: object, right: object) -> None:
    """Note whether the two sides of a failed comparison are nearly equal times."""
    pairs = zip(_values(left), _values(right), strict=False)
    gaps = [gap for pair in pairs if (gap := _seconds_between(*pair)) is not None]
    config.stash[IS_NEAR_MISS] = bool(gaps) and max(gaps) <= _TINY


def _values(side: Any) -> Any:
    """Return the items of a list, or else the value itself, without any `pytest.approx`."""
    if type(side).__name__.startswith("Approx") and type(side).__module__.startswith("_pytest."):
        side = side.expected
    return side if type(side) in {list, tuple} else [side]


def _seconds_between(left: Any, right: Any) -> float | None:
    kinds = {type(left), type(right)}  # the operators of a subclass would be the test's own code
    with suppress(TypeError, OverflowError):  # only one time has a zone, or an integer is huge
        if kinds in ({float}, {float, int}):  # two integers may be nanoseconds
            return float(abs(left - right))
        if kinds in ({timedelta}, {datetime}):
            return float(abs(left - right).total_seconds())
    return None
