"""Chooses windows that are short enough to tell the lags up to `max_lag` apart."""

from __future__ import annotations

from typing import Final

from foundation_lab.units.formatting import nice_width

_STEPS: Final = 30
"""The most lags in each direction. More would make the test stricter, and the windows noisier."""

_MOST_WINDOWS: Final = 100_000
"""The limit for all subjects together, which allows one stream a day at one window per second."""


def window_for_lags(max_lag: float, span: float, values: int, subjects: int) -> float:
    """Return a round length, which on average holds at least one of the `values` of a subject.

    >>> [window_for_lags(20, 3600, values, subjects=1) for values in (18_000, 1_000)]
    [1.0, 5.0]
    """
    windows = max(min(values - 1, _MOST_WINDOWS // subjects), 1)
    return max(nice_width(max_lag, _STEPS), nice_width(span, windows))
