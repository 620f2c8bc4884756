"""By how much, and for how long, the work of a run was worse than that of its twin.

Once a fault has changed the order of random draws, single pieces of work have no counterpart in the
twin. So this module compares cumulative sums, as a CUSUM chart does. The *excess* at a time is the
sum over the work that has begun by then, less the same sum of the twin.

The excess rises while a fault has an effect. Afterwards it is constant if both runs draw the same
random numbers for the same work again. Otherwise, it *drifts* like a random walk, and an effect
counts only if it is much larger than this drift.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
import polars as pl

if TYPE_CHECKING:
    from numpy.typing import NDArray

    from foundation_lab.recording.work.kinds import Work
    from foundation_lab.reporting.impact.faults import InjectedFault

    Floats = NDArray[np.float64]

_MEASURES: Final = {"failed": 1, "wait": 1, "count": -1}
"""The columns that are summed, each with the sign of an excess that does harm."""

_LEAST_DEVIATIONS: Final = 5.0
"""The standard deviations of the drift that an excess must exceed to count as an effect.

The largest excess of a whole run is tested, so the usual 3 are not enough. Of 140 comparisons of
independent runs without a fault, 31 exceeded 3, 9 exceeded 4, and 3 exceeded 5.
"""

_BATCHES: Final = 12
"""The equal parts of a run whose sums show how much it fluctuates (the method of batch means). Few
batches keep each one long, and so nearly independent of the next; 10 to 30 are conventional."""

_RECOVERY_WINDOW: Final = 20
"""The pieces of work, of both runs together, over which the excess must have stopped growing.

With only a few, some quick requests within an effect would pass for its end. The value is a
convention.
"""

_LAST_SHARE: Final = 0.05
"""The last part of a run, as a share of the time since the fault began, that shows no recovery.

The excess stops growing when the run ends, whether or not the effect is over. So a recovery counts
only if some time follows it. The value is a convention.
"""

_ROUNDING: Final = 1e-9
"""Times that differ by less than this many seconds are equal."""

_ORDER_DIGITS: Final = 7
"""Starts are rounded to this many decimals for sorting. That is much coarser than `_ROUNDING`, so
that work which begins together has the same order in both runs."""


class Excess(NamedTuple):
    """How the work of a run differs from that of its twin.

    Attributes:
        differs: Whether any piece of work differs.
        is_clear: Whether the difference is more than drift.
        is_harm: Whether it is clear, and the run is the worse of the two.
        recovered: The time from which new work was served as in the twin; ``None`` if never.
    """

    differs: bool
    is_clear: bool
    is_harm: bool
    recovered: float | None


def rows_of(work: Work, until: float, ended: pl.DataFrame | None = None) -> pl.DataFrame:
    """Return the work that began up to a time, by its `start`.

    The other columns are those of `_MEASURES`, `end` and `outcome`. Work that had not ended by then
    has no `end` and no `outcome`, and has waited until that time. A caller that has the ended rows
    already gives them as `ended`, because `work.ended` loads all calls of a long run.
    """
    ended = work.ended if ended is None else ended
    columns = ["time", "outcome", "duration"]
    began = (pl.col("time") - pl.col("duration").fill_null(0)).alias("start")
    every = pl.concat([ended.select(began, *columns), work.unfinished.select("start", *columns)])
    has_ended = pl.col("time") <= until
    outcome = pl.when(has_ended).then(pl.col("outcome").fill_null("error"))
    return (
        every.filter(pl.col("start") <= until)
        .select(
            "start",
            end=pl.when(has_ended).then("time"),
            outcome=outcome,
            failed=(outcome != "ok").fill_null(value=False).cast(pl.Float64),
            wait=pl.when(has_ended)
            .then("duration")
            .otherwise(until - pl.col("start"))
            .fill_null(0),
            count=pl.lit(1.0),
        )
        .sort(pl.col("start").round(_ORDER_DIGITS), "wait")
    )


def are_equal(rows: pl.DataFrame, others: pl.DataFrame) -> bool:
    """Return whether two results of `rows_of`, or parts of them, hold the same work."""
    if len(rows) != len(others) or not rows["outcome"].equals(others["outcome"]):
        return False
    gaps = (rows.select("start", "wait") - others.select("start", "wait")).to_numpy()
    return bool(np.all(np.abs(gaps) < _ROUNDING))


def excess_of(run: pl.DataFrame, twin: pl.DataFrame, fault: InjectedFault, until: float) -> Excess:
    """Compare the results of `rows_of` for a run and its twin."""
    # The effect of a fault that is still on can end as soon as the fault has begun.
    last_start = fault.spans[-1][0]
    fault_end = last_start if fault.is_open else fault.end
    run, twin = (each.filter(pl.col("end").fill_null(until) >= fault.start) for each in (run, twin))
    if are_equal(run, twin):
        return Excess(differs=False, is_clear=False, is_harm=False, recovered=fault_end)

    latest_recovery = until - _LAST_SHARE * (until - fault.start)
    ends_alike = _ends_alike(run, twin, max(latest_recovery, fault_end))
    starts = np.sort(np.concatenate([run["start"], twin["start"]])) + _ROUNDING
    # The first work after a fault without a length, such as a flush, is the first that can show it.
    has_no_length = fault_end == fault.start
    first_window_end = starts[min(_RECOVERY_WINDOW, len(starts)) - 1]
    earliest = max(fault_end, first_window_end) if has_no_length else fault_end
    times = np.append(earliest, starts[starts > earliest])

    ends_of_harm: list[float] = []
    ends_of_gain: list[float] = []
    for column, harmful_sign in _MEASURES.items():
        excess = _sums(run, column, times) - _sums(twin, column, times)
        # Drift grows with the square root of the time, and an effect grows faster while it lasts.
        # So this score peaks near the end of the effect.
        score = excess / np.sqrt(np.maximum(times - fault.start, _ROUNDING))
        peak = int(np.argmax(np.abs(score)))
        drift = 0.0 if ends_alike else _drift(run, twin, column, (fault.start, times[peak]), until)
        exceeds_drift = abs(score[peak]) > _LEAST_DEVIATIONS * drift
        exceeds_rounding = abs(excess[peak]) > len(starts) * _ROUNDING
        if exceeds_drift and exceeds_rounding:
            sign = np.sign(excess[peak])
            settled = _end_of_growth(times[peak:], sign * excess[peak:], drift)
            ends = ends_of_harm if sign == harmful_sign else ends_of_gain
            ends.append(fault_end if settled == earliest else settled)

    recovered = max([fault_end, *(ends_of_harm or ends_of_gain)])
    is_clear = bool(ends_of_harm or ends_of_gain)
    has_recovered = recovered < latest_recovery or recovered == fault_end < until or not is_clear
    return Excess(
        differs=True,
        is_clear=is_clear,
        is_harm=bool(ends_of_harm),
        recovered=recovered if has_recovered else None,
    )


def _sums(rows: pl.DataFrame, column: str, times: Floats) -> Floats:
    """Return the sum of a column over the work that has begun by each time."""
    totals = np.append(0.0, np.cumsum(rows[column].to_numpy()))
    sums: Floats = totals[np.searchsorted(rows["start"].to_numpy(), times, "right")]
    return sums


def _ends_alike(run: pl.DataFrame, twin: pl.DataFrame, since: float) -> bool:
    """Return whether some work began after a time, and all of it is the same in both twins."""
    last, others = (each.filter(pl.col("start") > since) for each in (run, twin))
    return len(last) > 0 and are_equal(last, others)


def _drift(
    run: pl.DataFrame, twin: pl.DataFrame, column: str, rise: tuple[float, float], until: float
) -> float:
    """Return the standard deviation of the excess that drift alone adds in a second."""
    start, peak = rise
    # At worst, the two runs fluctuate independently, which doubles the variance of one run. The
    # differences between neighbouring batches of the twin have that variance, and no trend.
    edges = np.linspace(start, until, _BATCHES + 1)
    of_twin = np.diff(_sums(twin, column, edges), n=2)
    variance_per_second = np.mean(of_twin**2) / (edges[1] - edges[0])
    if until - peak >= peak - start:  # the rest of the run is long enough to show the real drift
        edges = np.linspace(peak, until, _BATCHES + 1)
        steps = np.diff(_sums(run, column, edges) - _sums(twin, column, edges))
        variance_per_second = min(variance_per_second, np.sum(steps**2) / (until - peak))
    return float(np.sqrt(variance_per_second))


def _end_of_growth(times: Floats, excess: Floats, drift: float) -> float:
    """Return the first of the times from which the excess grows by no more than it drifts.

    The times begin at the peak of the score, where the effect has fallen to half its mean. Taking
    the peak itself would cut off a fading backlog: after a pause of a queue at 75 % load, the peak
    came after 25 s, but the runs differed for 38 s.
    """
    later = np.minimum(np.arange(len(times)) + _RECOVERY_WINDOW, len(times) - 1)
    by_chance = drift * np.sqrt(times[later] - times) + _RECOVERY_WINDOW * _ROUNDING
    return float(times[np.argmax(excess[later] - excess <= by_chance)])
