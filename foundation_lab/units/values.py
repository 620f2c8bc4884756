"""Units, and the formatting of values and times."""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple, TypeGuard

from foundation_lab.units.clock import WallClock
from foundation_lab.units.formatting import (
    SECOND,
    duration_text,
    number_text,
    rate_text,
    share_text,
)

SECONDS: Final = "s"
PER_SECOND: Final = "1/s"
SHARE: Final = "share"
NUMBER: Final = ""
"""The units of metrics. `NUMBER` also stands for an unknown unit."""

COUNT: Final = "count"
COEFFICIENT: Final = "coefficient"
TIME: Final = "time"
TEXT: Final = "text"
"""The units of other columns: an integer, a correlation, a point in time, and a name or label."""

SLOPE: Final = "unit/s"
"""The change per second of a value, in the unit of its row."""

MISSING: Final = "—"

_NUMERALS: Final = "0123456789.,"

_PERIODS: Final = {"day": 86_400, "h": 3_600, "min": 60}


class Bounds(NamedTuple):
    """The least and the most that a figure can be, given the work whose outcome is unknown."""

    low: float
    high: float


class OpenFigure(float):
    """A number that stands in for a figure of which only the `bounds` are known."""

    bounds: Bounds

    @classmethod
    def between(cls, low: float, high: float, number: float | None = None) -> OpenFigure:
        """Return the figure with these bounds. It sorts as `number`, or else as the lower one."""
        figure = cls(low if number is None else number)
        figure.bounds = Bounds(low, high)
        return figure


def is_number(value: object) -> TypeGuard[float]:
    """Return whether a value is a number, other than NaN or a truth value."""
    if isinstance(value, bool) or not isinstance(value, int | float):
        return False
    return not (isinstance(value, float) and math.isnan(value))


def range_text(low: float | None, high: float | None, text: Callable[[Any], str]) -> str:
    """Return `Formatter.bounds`, given the function that formats one value."""
    first, last = text(low), text(None if high == math.inf else high)
    if first in {last, MISSING}:
        return first
    if last == MISSING:
        return f"at least {first}"
    symbol = last.lstrip(_NUMERALS)
    if first.lstrip(_NUMERALS) == symbol:
        first = first.removesuffix(symbol)
    return f"{first}–{last}"


@dataclass(frozen=True)
class Formatter:
    """Formats the values of one run.

    Attributes:
        clock: The run's length, and its wall-clock time if it has one.
        in_model_time: Whether the run is a SimPy model, whose times have no unit.
        decimals: The decimal places of times. By default, large times are rounded to seconds.

    >>> write = Formatter(WallClock(None, 300))
    >>> write.change(0.06, 5.07, SECONDS), write.span(120, 160), write.slope(1e-4, SECONDS)
    ('60 ms → 5.07 s', '120–160 s', '+6 ms/min')
    """

    clock: WallClock = field(default_factory=WallClock)
    in_model_time: bool = False
    decimals: int = 0

    def value(self, value: Any, unit: str) -> str:  # noqa: PLR0911  (one for each unit)
        """Format a value with its unit. ``None`` and NaN become a dash."""
        if isinstance(value, OpenFigure):
            return self.bounds(*value.bounds, unit)
        if value is None or (isinstance(value, float) and math.isnan(value)):
            return MISSING
        if unit in {TEXT, COEFFICIENT}:
            return str(value) if unit == TEXT else f"{value:.2f}"
        if unit == TIME:
            return self.time(value)
        if unit == SHARE:
            return share_text(value)
        if unit == SECONDS and not self.in_model_time:
            return duration_text(value)
        return self.rate(value) if unit == PER_SECOND else number_text(value)

    def rate(self, per_second: float, like: float = 0) -> str:
        """Format a rate, with the unit that suits `like` if that is given."""
        if self.in_model_time:
            return f"{number_text(per_second)}/unit"
        if self.clock.unit is None:
            return f"{number_text(per_second)}/s"
        # Zero suits any unit, but "0/s" would be odd among the hours of a long run.
        return rate_text(per_second, like=like or per_second or 1 / self.clock.unit.seconds)

    def change(self, before: float | None, after: float | None, unit: str) -> str:
        """Return ``before → after``, or a single value if both are formatted identically."""
        return " → ".join(self.before_and_after(before, after, unit))

    def before_and_after(self, before: float | None, after: float | None, unit: str) -> list[str]:
        """Return the one or two values of a `change`."""
        texts = [self.value(before, unit), self.value(after, unit)]
        is_open = isinstance(before, OpenFigure) or isinstance(after, OpenFigure)
        if unit == PER_SECOND and is_number(before) and is_number(after) and not is_open:
            texts = [self.rate(each, like=max(before, after)) for each in (before, after)]
        return list(dict.fromkeys(texts))

    def bounds(self, low: float | None, high: float | None, unit: str) -> str:
        """Return the range of a figure that work of unknown outcome could still change.

        Bounds that are formatted identically give a single value.

        >>> write = Formatter()
        >>> write.bounds(66, math.inf, SECONDS), write.bounds(0.05, 0.12, SHARE)
        ('at least 66 s', '5–12 %')
        >>> write.bounds(0.8, 1.5, SECONDS), write.bounds(2, 2.0001, SECONDS)
        ('800 ms–1.5 s', '2 s')
        """
        return range_text(low, high, lambda bound: self.value(bound, unit))

    def slope(self, per_second: float, unit: str) -> str:
        """Return a slope per second, minute, hour or day, whichever suits the run's length."""
        fitting = (period for period in _PERIODS.items() if period[1] <= self.clock.length)
        name, seconds = ("unit", 1) if self.in_model_time else next(fitting, ("s", 1))
        size = self.value(abs(per_second) * seconds, unit)
        return f"{'-' if per_second < 0 else '+'}{size}/{name}"

    def time(self, seconds: float) -> str:
        """Return a point in time: ``120 s``, ``12:02:00``, or ``t=120`` in a SimPy model."""
        if self.in_model_time:
            return f"t={self._number(seconds)}"
        if not self.decimals:
            return self.clock.text(seconds)
        if self.clock.start is None:
            unit = self.clock.unit or SECOND
            # A longer unit needs as many more decimals as its seconds have digits.
            places = self.decimals + math.ceil(math.log10(unit.seconds))
            return f"{round(seconds / unit.seconds, places):,.15g} {unit.symbol}"
        return self.clock.instant(seconds).time().isoformat("milliseconds")

    def span(self, start: float, end: float) -> str:
        """Return a time interval, such as ``120–160 s``."""
        if self.in_model_time:
            return f"{self.time(start)}–{self._number(end)}"
        first = self.time(start).removesuffix(f" {(self.clock.unit or SECOND).symbol}")
        return f"{first}–{self.time(end)} {self.clock.zone}".rstrip()

    def _number(self, time: float) -> str:
        return f"{round(time, self.decimals):,.15g}" if self.decimals else number_text(time)
