"""The windows that `window=` and `every=` lay over a period."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING, Final, TypeAlias

from foundation_lab.analytics.inputs.arguments import positive_seconds
from foundation_lab.stream_metrics.items import DECIMALS, ROUNDING

if TYPE_CHECKING:
    from foundation_lab.analytics.inputs.calendar_windows import Calendar

Length: TypeAlias = float | str | timedelta

MOST_WINDOWS: Final = 200_000
"""The limit for all streams together. It allows two streams for a day at one window per second."""

_MOST_VALUES: Final = 500_000_000
"""Each window sorts its own values, and sorting this many takes about ten seconds."""


class TooManyWindows(ValueError):
    """The arguments are at fault rather than one run, so a sweep need not try its other runs."""


@dataclass(frozen=True)
class Windows:
    """Windows of equal `length`, whose starts are `step` apart. Both are in seconds."""

    length: float
    step: float

    @classmethod
    def of(cls, window: Length | None, every: Length | None) -> Windows | None:
        """Parse the arguments of an analysis. As in polars, each defaults to the other."""
        given = {"window": window, "every": every}
        lengths = [positive_seconds(name, one) for name, one in given.items() if one is not None]
        return cls(lengths[0], lengths[-1]) if lengths else None

    @property
    def decimals(self) -> int:
        """The decimal places that tell the edges apart; 0 if they are whole seconds apart."""
        if self.length % 1 == self.step % 1 == 0:
            return 0
        return max(2 - math.floor(math.log10(min(self.length, self.step))), 1)

    def over(
        self,
        period: tuple[float, float],
        origin: float,
        cutoff: float = -math.inf,
        calendar: Calendar | None = None,
    ) -> dict[int, tuple[float, float]]:
        """Return the start and end of each window in a period, numbered from 0 at `origin`.

        Windows are cut off at the end of the period, or at a later `cutoff`. In that case, the
        period's last instant needs a window too. A `calendar` lets days follow the local clock,
        and its first window may have to reach back to the start of the period.

        >>> Windows(4.0, 4.0).over((5.0, 10.0), origin=0.0)
        {1: (4.0, 8.0), 2: (8.0, 10.0)}
        >>> Windows(4.0, 4.0).over((5.0, 8.0), origin=0.0, cutoff=math.inf)
        {1: (4.0, 8.0), 2: (8.0, 12.0)}
        """
        if calendar is None:
            return self._evenly_over(period, origin, cutoff)
        first, last, start = map(calendar.local, (*period, origin))
        end = calendar.local(cutoff) if math.isfinite(cutoff) else cutoff
        found = {
            number: (calendar.actual(low), min(calendar.actual(high), max(period[1], cutoff)))
            for number, (low, high) in self._evenly_over((first, last), start, end).items()
        }
        if 0 in found:
            found[0] = min(origin, period[0]), found[0][1]
        return found

    def _evenly_over(
        self, period: tuple[float, float], origin: float, cutoff: float
    ) -> dict[int, tuple[float, float]]:
        first, last = period
        skipped = max(math.floor((first + ROUNDING - origin - self.length) / self.step) + 1, 0)
        total = max(math.ceil((last - ROUNDING - origin) / self.step), 1)
        if cutoff > last + ROUNDING:
            total, last = math.floor((last + ROUNDING - origin) / self.step) + 1, cutoff
        self.require_few((total - skipped) * self.step)
        starts = {number: origin + number * self.step for number in range(skipped, total)}
        # Rounded like start times, so the fourth window of 0.1 s starts at exactly 0.3.
        return {
            number: (round(start, DECIMALS), min(round(start + self.length, DECIMALS), last))
            for number, start in starts.items()
        }

    def require_few(self, seconds: float, sizes: Sequence[int] = (0,)) -> None:
        """Raise `TooManyWindows` if the windows would take too long to compute.

        Args:
            seconds: The time to cover.
            sizes: The number of values in each stream of each run.
        """
        argument = "window" if self.step == self.length else "every"
        remedy = f"Increase `{argument}`, or select less data with `stream`, `start` or `end`."
        if (count := len(sizes) * seconds / self.step) > MOST_WINDOWS:
            raise TooManyWindows(
                f"{argument}={self.step:g} gives {count:,.0f} windows in total, but the limit is "
                f"{MOST_WINDOWS:,}. {remedy}"
            )
        values, overlap = sum(sizes), min(self.length, seconds) / self.step
        if (overlap - 1) * values > _MOST_VALUES:
            raise TooManyWindows(
                f"{argument}={self.step:g} puts each of {values:,} values in {overlap:,.0f} "
                f"windows, which would take too long. {remedy}"
            )
