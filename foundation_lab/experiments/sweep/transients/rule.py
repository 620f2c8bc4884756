"""Decides where the latency curve, averaged over the seeds, levels off.

Averaging the seeds window by window (Welch's method) removes most of the noise and keeps the
initial transient, which they share. MSER then picks the cut-off on that curve. It returns one even
for a curve that never levels off, so the seeds are also used to test whether the rest is flat.
It also takes any rise in the first half for a transient, so injected faults are ruled out.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.analytics.analyses.anomalies.rotation import p_value_of_pattern
from foundation_lab.analytics.queueing.steady_state import warm_up as mser
from foundation_lab.analytics.stats.decision import is_large_change
from foundation_lab.recording.aggregates.intervals import LEAST_RUNS

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.experiments.sweep.transients.curves import Course, InjectedFault

SETTLED: Final = "settled"
NOT_SETTLED: Final = "not settled"
UNDECIDED: Final = "undecided"

_PERIODS: Final = 5
"""The test for flatness compares this many periods. Few long ones are nearly independent."""

FEWEST_WINDOWS: Final = 2 * _PERIODS
"""The test must still have a window in each period if half of the run is dropped."""

_SIGNIFICANCE: Final = 0.001
"""The level of that test. It is strict because every setting and stream is tested."""

_SUSPICION: Final = 0.05
"""Cycles that are significant only at this usual level leave the verdict undecided."""

_TOLERANCE: Final = 0.05
"""Periods within this fraction of each other count as level, however many seeds tell them apart.
It is the default precision of `steady_state`."""

_SURGE: Final = 2
"""A surge exceeds the highest window of the steady state by this factor, in most seeds."""


class Transient(NamedTuple):
    """What the curves of one stream show.

    Attributes:
        verdict: Whether they settle.
        end: The end of the warm-up, if they do.
        hidden: The faults that began within the warm-up.
        mistaken: The later faults that would have passed for a part of it.
        surge: When a surge within the warm-up began, if the curve was already level before it.
    """

    verdict: str
    end: float | None = None
    hidden: Sequence[InjectedFault] = ()
    mistaken: Sequence[InjectedFault] = ()
    surge: float | None = None


def transient_in(curves: Sequence[Course], faults: Sequence[InjectedFault]) -> Transient:
    """Return the warm-up in the curves of several seeds, without any effect of faults."""
    # A fault also delays the work in flight, which may belong to the window before it.
    window = curves[0].edges[1] - curves[0].edges[0]
    spans = [(max(fault.start - window, 0), 2 * fault.end - fault.start) for fault in faults]
    verdict, apparent = cut_off(curves)
    if apparent is not None:
        end = _without_faults(curves, apparent, [start for start, _ in spans])
    elif (calm := _cut_off_between(curves, spans)) is not None:
        end, apparent = calm, math.inf
    else:
        return Transient(verdict)
    hidden = [fault for fault in faults if fault.start < end]
    mistaken = [fault for fault in faults if end <= fault.start < apparent]
    surge = _onset_of_surge(curves, end) if end and not hidden else None
    return Transient(SETTLED, end, hidden, mistaken, surge)


def cut_off(curves: Sequence[Course]) -> tuple[str, float | None]:
    """Return the verdict on several seeds' curves, and the end of the warm-up if they settle."""
    shortest = min(curves, key=lambda curve: curve.edges[-1])
    edges, by_seed = shortest.edges, np.array([curve.at(shortest.middles) for curve in curves])
    average = _mean(by_seed, axis=0)
    filled = np.flatnonzero(np.isfinite(average))
    if len(filled) < FEWEST_WINDOWS:
        return UNDECIDED, None

    # Without noise, MSER would follow an exponential decay long after it has ceased to matter.
    curve = average[filled]
    latest = mser(curve, batch=1)
    dropped = next((start for start in range(latest) if _is_level(curve[start:])), latest)
    if dropped == len(filled) // 2:
        # MSER stops at the middle of the run. A trend takes it there, but so can noise. The test
        # skips the first quarter, where an ordinary transient would pass for a trend.
        later = by_seed[:, filled[dropped // 2 :]]
        return (NOT_SETTLED if _drifts(later) else UNDECIDED), None
    drifts = _drifts(by_seed[:, filled[dropped] :])
    if drifts is False:
        drifts = _cycles(by_seed[:, filled[dropped:]])
    if drifts is None:
        return UNDECIDED, None
    if drifts:
        return NOT_SETTLED, None
    return SETTLED, float(f"{edges[filled[dropped]]:.12g}") if dropped else 0.0


def _without_faults(curves: Sequence[Course], cut: float, starts: Sequence[float]) -> float:
    """Return the end of the warm-up, given a cut-off that faults may have delayed.

    Suppose that the curve is level from 20 s, a fault starts at 50 s, and MSER cuts at 74 s. With
    50 to 74 s blanked out, it cuts at 20 s. If the system had still been cold at 50 s, it would
    cut at the first window after the gap, which is 74 s again.
    """
    edges = curves[0].edges
    onsets = {float(edges[edges.searchsorted(start, "right") - 1]) for start in starts}
    for onset in sorted(onsets, reverse=True):
        if 0 < onset < cut:
            blanked = [_blanked(curve, onset, cut) for curve in curves]
            _, earlier = cut_off(blanked)
            if earlier is not None and earlier < onset and _stands_out(curves, blanked, earlier):
                curves, cut = blanked, earlier
    return cut


def _cut_off_between(
    curves: Sequence[Course], spans: Sequence[tuple[float, float]]
) -> float | None:
    """Return the end of the warm-up if only faults keep a curve from settling.

    The `spans` are blanked out: each fault, with as much time again for recovery. The curve must
    have settled before the first one, and be at the same level after each.
    """
    last = min(curve.edges[-1] for curve in curves)
    if not spans or max(end for _, end in spans) >= last:
        return None
    blanked = curves
    for span in set(spans):
        blanked = [_blanked(curve, *span) for curve in blanked]
    _, end = cut_off(blanked)
    is_calm = end is not None and end < min(spans)[0] and _stands_out(curves, blanked, end)
    return end if is_calm else None


def _stands_out(curves: Sequence[Course], blanked: Sequence[Course], since: float) -> bool:
    """Return whether the blanked windows stray further than all others from `since` on.

    Otherwise the fault did not reach this stream, and the gap only hides a part of its warm-up.
    """
    times = curves[0].middles[curves[0].edges[:-1] >= since]
    whole, rest = (
        _mean(np.array([curve.at(times) for curve in each]), axis=0) for each in (curves, blanked)
    )
    distances = np.nan_to_num(np.abs(whole - np.nanmedian(rest)))
    return bool(distances[np.isnan(rest)].max(initial=0) > distances[~np.isnan(rest)].max())


def _blanked(curve: Course, start: float, end: float) -> Course:
    is_inside = (start <= curve.middles) & (curve.middles < end)
    return curve._replace(values=np.where(is_inside, np.nan, curve.values))


def _onset_of_surge(curves: Sequence[Course], cut: float) -> float | None:
    """Return when a surge within the warm-up began, if the curve was already level before it.

    The cut-off stands, because only the user knows whether it was a rush hour or an echo of the
    start, such as the first expiry of a cache.
    """
    edges, middles = curves[0].edges, curves[0].middles
    by_seed = np.array([curve.at(middles) for curve in curves])
    is_known = np.isfinite(by_seed).any(axis=0)
    starts, typical = edges[:-1][is_known], np.nanmedian(by_seed[:, is_known], axis=0)
    early, highest = typical[starts < cut], typical[starts >= cut].max(initial=0)
    if not 0 < _SURGE * highest < early.max(initial=0):
        return None
    level = np.flatnonzero(early[: early.argmax()] <= highest)
    return float(starts[level[-1] + 1]) if len(level) >= _PERIODS else None


def _drifts(by_seed: Numbers) -> bool | None:
    """Return whether the seeds agree that the level changes; ``None`` if they cannot tell.

    This is a two-way analysis of variance of the mean in each seed and period. A random burst
    raises one seed's period and adds to the residuals, but overload or a rush hour raises them all.
    """
    from scipy.special import fdtri  # noqa: PLC0415  (heavy)

    periods = np.array_split(by_seed, _PERIODS, axis=1)
    means = np.column_stack([_mean(period, axis=1) for period in periods])
    means = means[np.isfinite(means).all(axis=1)]
    seeds = len(means)
    if seeds < LEAST_RUNS:
        return None
    levels = means.mean(axis=0)
    if _is_level(levels):
        return False
    residuals = means - levels - means.mean(axis=1, keepdims=True) + levels.mean()
    degrees = (_PERIODS - 1) * (seeds - 1)
    critical = fdtri(_PERIODS - 1, degrees, 1 - _SIGNIFICANCE)
    if seeds * levels.var(ddof=1) > critical * (residuals**2).sum() / degrees:
        return True
    # In a steady state, each run moves through the whole range of levels. At 100 % load, the runs
    # wander apart instead, and differ more from each other than over time.
    return None if means.mean(axis=1).var() > means.var(axis=1, ddof=1).mean() else False


def _cycles(by_seed: Numbers) -> bool | None:
    """Return whether the seeds share large, repeated swings; ``None`` if they cannot tell.

    Short cycles average out within the long periods of `_drifts`. Comparing quartiles ignores
    what is left of the transient, which the seeds share as well.
    """
    if not is_large_change(*np.quantile(_mean(by_seed, axis=0), [0.25, 0.75])):
        return False
    known = np.where(np.isfinite(by_seed), by_seed, np.nan)
    p_value = p_value_of_pattern(known, _SIGNIFICANCE, np.ones(known.shape))
    if p_value < _SIGNIFICANCE:
        return True
    return None if p_value < _SUSPICION else False


def _is_level(values: Numbers) -> bool:
    return bool(np.ptp(values) <= _TOLERANCE * abs(values.mean()))


def _mean(values: Numbers, axis: int) -> Numbers:
    """Return the means of the finite values, or NaN where there are none, without a warning."""
    is_known = np.isfinite(values)
    counts = is_known.sum(axis=axis)
    return np.asarray(values.sum(axis=axis, where=is_known) / np.where(counts, counts, np.nan))
