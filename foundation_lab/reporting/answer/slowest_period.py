"""The period in which the successful work of a run took longest.

The run is cut into the same windows as in the report's picture. The period begins as the window
with the highest mean duration, and extends to both sides while the mean stays above half of that
peak, counted from the median window (the full width at half maximum). This describes the run, and
claims nothing about a cause or about chance.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab.formatting import duration_text, window_for

if TYPE_CHECKING:
    from foundation_lab.clock import Clock
    from foundation_lab.recording.recording import Recording
    from foundation_lab.recording.work.kinds import Kind

_FEWEST_IN_PEAK: Final = 5
"""The pieces of work that a window needs to be the peak. Otherwise, a single slow request in a
quiet window would be reported as a period."""


class SlowPeriod(NamedTuple):
    """A period, with the mean duration of the work that ended in it, and of all other work.

    `peaks` counts the periods that reach half its height, including itself.
    """

    start: float
    end: float
    mean: float
    usual: float
    peaks: int

    def text(self, kind: Kind, clock: Clock) -> str:
        """Return a clause that describes it."""
        mean, usual = duration_text(self.mean), duration_text(self.usual)
        alike = f" (one of {self.peaks:,} such peaks)" if self.peaks > 1 else ""
        return (
            f"the slowest period was {clock.period(self.start, self.end)}, "
            f"when a {kind.noun} took {mean} on average instead of {usual}{alike}"
        )


def slowest_period(recording: Recording, ended: pl.DataFrame) -> SlowPeriod | None:
    """Return the slowest period; ``None`` if there is too little work, or all took equally long."""
    begin, end = recording.horizon
    if begin == end:
        return None
    width = window_for(len(ended), end - begin)
    rows = ended.filter(outcome="ok").drop_nulls("duration")
    # As in the picture, a remainder of less than half a window joins the window before it.
    latest = end - width / 2
    number = ((pl.min_horizontal("time", latest) - begin) // width).cast(pl.Int64)
    rows = rows.select("duration", window=number)
    windows = rows.group_by("window").agg(pl.mean("duration"), pl.len()).sort("window")
    candidates = windows.filter(pl.col("len") >= _FEWEST_IN_PEAK)
    if candidates.is_empty():
        return None
    peak, highest, _ = candidates.sort("duration", maintain_order=True).row(-1)

    half_maximum = (highest + pl.median("duration")) / 2
    above = set(windows.filter(pl.col("duration") > half_maximum)["window"])
    first = last = peak
    while first - 1 in above:
        first -= 1
    while last + 1 in above:
        last += 1

    is_inside = pl.col("window").is_between(first, last)
    mean, usual = rows.select(
        mean=pl.col("duration").filter(is_inside).mean(),
        usual=pl.col("duration").filter(~is_inside).mean(),
    ).row(0)
    if usual is None or mean < usual or duration_text(mean) == duration_text(usual):
        return None
    peaks = sum(each - 1 not in above for each in above)
    until = begin + (last + 1) * width
    is_last = until > latest
    return SlowPeriod(begin + first * width, end if is_last else until, mean, usual, peaks)
