"""Formats times and values for the captions of search results."""

from __future__ import annotations

from typing import Any, Final

from foundation_lab.analytics.frames import Timed
from foundation_lab.clock import clock_in
from foundation_lab.formatting import rate_text, share_text, value_text
from foundation_lab.presentation.values import PER_SECOND, SECONDS, SHARE, Formatter

MOST_SENTENCES: Final = 4
"""The number of findings that a caption describes."""


def formatter_of(timed: Timed[Any]) -> Formatter:
    """Return the formatter for the times and values of some rows."""
    last = timed.rows["time"].cast(float).to_numpy().max(initial=0)
    clock = clock_in(timed.about.shown_unit, timed.origin or timed.about.start, float(last))
    return Formatter(clock, timed.about.in_model_time)


def when(timed: Timed[Any], time: float, end: float | None = None) -> str:
    """Return ``at ...`` for a moment on the scale of some rows, or ``from ... to ...``."""
    if timed.about.in_model_time:
        return f"at time {time:,g}" if end is None else f"from time {time:,g} to {end:,g}"
    clock = formatter_of(timed).clock
    if end is None:
        return f"at {clock.text(time)} {clock.zone}".rstrip()
    return f"from {clock.period(time, end)}"


def in_unit(value: float, unit: str) -> str:
    """Return a value of a result of `time_series`.

    >>> [in_unit(0.25, unit) for unit in ("s", "share", "1/s", "")]
    ['250 ms', '25 %', '0.25 per second', '0.25']
    """
    if unit == SHARE:
        return share_text(value)
    if unit == PER_SECOND:
        return rate_text(value, in_words=True)
    return value_text(value, is_seconds=unit == SECONDS)
