"""Finds anomalies in one stream of one run: error rate, typical and tail latency, and stalls."""

from __future__ import annotations

import math
from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.anomalies.backlogs import (
    are_random_overflows,
    has_heavy_tail,
    is_random_backlog,
)
from foundation_lab.analytics.analyses.anomalies.findings import (
    ERROR_RATE,
    RISE,
    THROUGHPUT,
    Anomaly,
    Findings,
    Interval,
    PlotWindows,
    measure_inside,
    measure_outside,
    strictness,
)
from foundation_lab.analytics.analyses.anomalies.gaps import waits_through
from foundation_lab.analytics.analyses.anomalies.load_peaks import find_slow_peaks
from foundation_lab.analytics.analyses.anomalies.near_misses import find_near_misses
from foundation_lab.analytics.analyses.anomalies.profiles import Profile
from foundation_lab.analytics.analyses.anomalies.tails import find_slow_tails
from foundation_lab.analytics.analyses.anomalies.unusual_periods import (
    FAILING,
    OF_FAILURES,
    SLOW,
    Calls,
    PeriodSearch,
    UnusualPeriod,
    find_periods,
    merge_overlaps,
    outside,
)
from foundation_lab.analytics.stats.decision import Conclusion, is_large_change
from foundation_lab.analytics.stats.excursions import (
    FEWEST_AFFECTED,
    FEWEST_VALUES,
    MOST_BLOCKS,
    OF_LOGARITHMS,
    find_undecided,
    without_drift,
)
from foundation_lab.analytics.stats.mann_kendall import trend_direction
from foundation_lab.analytics.stats.short_arrays import quantiles_of, row_means
from foundation_lab.analytics.stats.waits import wait_scale
from foundation_lab.analytics.streams.significance import mean_effect
from foundation_lab.analytics.toolkit import Replicate
from foundation_lab.recording.faults.periods import fault_spans
from foundation_lab.stream_metrics.durations import percentiles_of
from foundation_lab.stream_metrics.items import ROUNDING, Items, State

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.recording.frames.dataframes import Backdrop

_FEWEST_BLOCKS: Final = 200
"""Enough blocks to detect a period that contains 1 % of a stream's work."""

_BLOCKED: Final = 10
"""A stream is blocked once it has waited this many times its p99 and missed as many completions."""

_SECTIONS: Final = 10
_CONFIDENCE: Final = 0.99

_BRIEF_DIP: Final = 0.5
"""Two slow periods are merged if the gap between them is shorter than this fraction of both."""

_LEAST_SCORE: Final = 4
"""The minimum z-score for an undecided rise, assuming independent values."""

_IN_WINDOW: Final = 20
_MOST_WINDOWS: Final = 60
"""The minimum mean number of calls per window in a plot, and the maximum number of windows."""


class _Candidate(NamedTuple):
    kind: str
    period: UnusualPeriod
    outcome: Conclusion
    may_be_backlog: bool = False


def calls_of(work: Items, route: int = 0, *, has_ends: bool = True) -> Calls:
    """Convert work items to calls. Set `has_ends` if durations and times have the same unit."""
    is_timed = ~work.is_open | work.has_latency
    return Calls(
        work.start,
        work.end if has_ends else work.start,
        np.where(is_timed, work.duration, np.nan),
        np.where(work.is_open & ~work.is_lost, np.nan, ~work.is_ok),
        np.full(len(work), route),
    )


def is_late(calls: Calls) -> Numbers:
    """Return which calls succeeded in the drain phase: they have a latency, but no outcome."""
    return np.asarray(np.isnan(calls.failed) & ~np.isnan(calls.duration))


def after_drain(calls: Calls) -> Calls:
    """Return the calls as they were after the drain phase, when the late ones had succeeded."""
    late = is_late(calls)
    ends = np.where(late, calls.start + calls.duration, calls.end)
    return replace(calls, end=ends, failed=np.where(late, 0.0, calls.failed))


def blocks_for(subjects: int) -> int:
    """Return the number of blocks per subject for `find_excursions`, limiting the total cost."""
    return min(max(2 * MOST_BLOCKS // max(subjects, 1), _FEWEST_BLOCKS), MOST_BLOCKS)


def search_work(
    calls: Calls,
    horizon: Interval,
    subjects: int = 1,
    blocks: int = MOST_BLOCKS,
    *,
    backdrop: Backdrop | None = None,
    whole: Replicate | None = None,
    silences: Sequence[Interval] = (),
) -> Findings:
    """Search the calls of one subject out of `subjects`. `backdrop` lists the run's faults.

    The findings are measured on the `whole` stream, which by default consists of `calls`. They
    include its `silences`, unless one is a freeze that the calls show themselves.
    """
    order = calls.order()
    has_outcome = (~np.isnan(calls.failed) | is_late(calls))[order]
    order = np.append(order[has_outcome], order[~has_outcome])
    calls = calls[order]
    # Late calls are searched like any success, but the metrics count only their latency.
    drained = after_drain(calls)
    judged = drained[: has_outcome.sum()]
    scale = wait_scale(judged.start[judged.has_latency], judged.duration[judged.has_latency])
    judged = replace(judged, duration=judged.duration + scale)

    search = find_periods(judged, blocks)
    residuals = without_drift(search.slowness, search.drift, row_means)
    candidates = _candidates(_all_periods(judged, search, residuals), judged.start)
    blockage = _blockage(calls, horizon)
    if blockage and not any(
        each.kind == ERROR_RATE and each.period.end > blockage.begin for each in candidates
    ):
        candidates.append(_Candidate(THROUGHPUT, blockage, Conclusion.FOUND))
    candidates = candidates or _undecided(judged.failed, residuals, subjects)
    is_sharp = any(SLOW in each.findings for each in search.periods)
    candidates = _with_doubts(candidates, drained, subjects, backdrop, is_sharp=is_sharp)
    if not any(each.outcome is Conclusion.FOUND for each in candidates):
        is_new = outside([each.period for each in candidates if each.kind == RISE], len(calls))
        candidates += [
            _Candidate(RISE, UnusualPeriod(own, 0.0, frozenset()), Conclusion.UNDECIDED)
            for own in find_near_misses(judged, search.slowness)
            if is_new[own].all()
        ]

    work = _as_work(calls, horizon)
    starts = np.sort(judged.start, kind="stable")
    intervals = [_interval(calls[each.period.calls], starts, horizon) for each in candidates]
    last_open = work.start[work.is_open].max(initial=-np.inf)
    # An anomaly followed only by unfinished work lasts until the end of the run.
    intervals = [
        (start, horizon[1] if starts[-1] < end <= last_open else end) for start, end in intervals
    ]
    run = whole or Replicate({"": work}, horizon)
    silences = [each for each in silences if not _is_known_freeze(each, calls, intervals)]
    baseline = measure_outside(run, [*intervals, *silences])
    anomalies = [
        Anomaly(
            kind,
            *interval,
            [measure_inside(run, *interval)],
            [baseline],
            outcome,
            may_be_backlog=may_be_backlog,
            wait_scale=scale,
        )
        for (kind, _, outcome, may_be_backlog), interval in zip(candidates, intervals, strict=True)
    ]
    anomalies += [
        Anomaly(THROUGHPUT, *each, [measure_inside(run, *each)], [baseline], is_silence=True)
        for each in silences
    ]
    timed = residuals[judged.has_latency]
    tail = quantiles_of(timed, [0.99])[0] if len(timed) else 0.0
    is_in_tail = np.heaviside(residuals - tail, 0)
    signals = {"error_rate": judged.failed, "p50": search.slowness, "p99": is_in_tail}
    windows = min(max(len(work) // _IN_WINDOW, _IN_WINDOW), _MOST_WINDOWS)
    return Findings(
        [_unless_small(anomaly) for anomaly in anomalies if anomaly.size > 0],
        baseline,
        len(judged) >= FEWEST_VALUES,
        _confirmed_drift(search),
        PlotWindows.of(run, anomalies, windows),
        Profile.of(work, horizon, judged.start, signals),
        wait_scale=scale,
    )


def _all_periods(calls: Calls, search: PeriodSearch, slowness: Numbers) -> list[UnusualPeriod]:
    """Add slow tails, load peaks and growing error rates to the sharply delimited periods."""
    rest = np.where(outside(search.periods, len(calls)), search.slowness, np.nan)
    periods = [*search.periods, *find_slow_tails(calls, rest, search.drift)]
    is_usual = outside(periods, len(calls))
    peaks = find_slow_peaks(calls.start, np.where(is_usual, slowness, np.nan))
    periods += [peak for peak in peaks if is_usual[peak.calls].all()]
    if not any(FAILING in each.findings for each in periods):
        periods += _sustained_failures(calls.failed)
    return periods


def _sustained_failures(failed: Numbers) -> list[UnusualPeriod]:
    """Return a large, lasting rise in the error rate if its sections consistently show it."""
    rise = find_undecided(failed, OF_FAILURES)
    if rise is None or failed[rise].sum() < FEWEST_VALUES:
        return []
    sections = np.array([own.mean() for own in np.array_split(failed[rise], _SECTIONS)])
    usual = float(np.delete(failed, rise).mean())
    low = mean_effect(sections, _CONFIDENCE, are_sections=True).low
    if low is None or low <= 2 * usual:
        return []
    return [
        UnusualPeriod(np.arange(rise.start, rise.stop), _score(failed, rise), frozenset({FAILING}))
    ]


def _as_work(calls: Calls, horizon: Interval) -> Items:
    calls = calls[np.argsort(calls.start, kind="stable")]
    is_open, is_failed = _is_open(calls, horizon), calls.failed == 1
    work = Items.finished(calls.start, calls.duration, is_failed)
    work = work.with_state(is_open, State.IN_FLIGHT).with_state(is_open & is_failed, State.STUCK)
    return work.with_state(is_open & ~np.isnan(calls.duration), State.LATE_OK)


def _is_open(calls: Calls, horizon: Interval) -> Numbers:
    is_stuck = (calls.failed == 1) & np.isnan(calls.duration) & (calls.end >= horizon[1] - ROUNDING)
    return np.asarray(is_stuck | np.isnan(calls.failed))


def _candidates(periods: list[UnusualPeriod], starts: Numbers) -> list[_Candidate]:
    """Merge the periods by kind, so that failures and slowdowns are timed separately."""
    failing, slow = ([own for own in periods if each in own.findings] for each in (FAILING, SLOW))
    return [
        *(_Candidate(ERROR_RATE, own, Conclusion.FOUND) for own in merge_overlaps(failing)),
        *(_Candidate(RISE, own, Conclusion.FOUND) for own in _across_dips(slow, starts)),
    ]


def _across_dips(periods: list[UnusualPeriod], starts: Numbers) -> list[UnusualPeriod]:
    """Merge slow periods across brief dips.

    Few calls arrive in the night between two daily peaks, so a dip must also be short in time.
    """
    merged: list[UnusualPeriod] = []
    for period in sorted(periods, key=lambda own: own.begin):
        pair = [*merged[-1:], period]
        gap = starts[period.begin] - starts[pair[0].end - 1]
        is_brief = gap <= _BRIEF_DIP * max(np.ptp(starts[own.calls]) for own in pair)
        merged[-1:] = merge_overlaps(pair, _BRIEF_DIP if is_brief else 0)
    return merged


def _with_doubts(
    candidates: list[_Candidate],
    calls: Calls,
    subjects: int,
    backdrop: Backdrop | None,
    *,
    is_sharp: bool,
) -> list[_Candidate]:
    """Downgrade the candidates that ordinary queueing can explain."""
    is_usual = outside([each.period for each in candidates], len(calls))
    doubts = _possible_backlogs(candidates, calls, is_usual, subjects, backdrop)
    if not any(doubts):
        return candidates
    # The search for sharp rises already accounts for queueing, unless the tail is heavy.
    is_proven = is_sharp and not has_heavy_tail(calls.duration[is_usual & calls.has_latency])
    # If most failures lie outside the clusters, overflowing is this queue's normal behaviour.
    is_routine = np.nansum(calls.failed[is_usual]) > np.nansum(calls.failed[~is_usual])
    # If one cluster has a cause, such as a burst at a rate limiter, smaller ones may share it.
    has_incident = any(
        each.kind == ERROR_RATE and not is_doubted
        for each, is_doubted in zip(candidates, doubts, strict=True)
    )
    outcomes = {
        RISE: Conclusion.FOUND if is_proven else Conclusion.UNDECIDED,
        ERROR_RATE: Conclusion.of(is_significant=has_incident, is_large=not is_routine),
    }
    return [
        each._replace(outcome=outcomes[each.kind], may_be_backlog=True) if is_doubted else each
        for each, is_doubted in zip(candidates, doubts, strict=True)
    ]


def _possible_backlogs(
    candidates: list[_Candidate],
    calls: Calls,
    is_usual: Numbers,
    subjects: int,
    backdrop: Backdrop | None,
) -> list[bool]:
    """Return which candidates have no evident cause, such as a fault, more load or slow service."""
    clusters = [each.period.calls for each in candidates if each.kind == ERROR_RATE]
    overflows = iter(are_random_overflows(calls, clusters, is_usual))
    are_random = [
        next(overflows) if each.kind == ERROR_RATE else each.kind == RISE for each in candidates
    ]
    are_random = [
        is_random and not _meets_fault(calls[each.period.calls], backdrop)
        for each, is_random in zip(candidates, are_random, strict=True)
    ]
    rises = [each.period.calls for each in candidates if each.kind == RISE]
    if all(are_random) and all(is_random_backlog(calls, own, is_usual, subjects) for own in rises):
        return are_random
    # There was an incident, and any rise may be its aftermath. Only separate clusters are in doubt.
    incidents = [
        each.period
        for each, is_random in zip(candidates, are_random, strict=True)
        if each.kind == RISE or not is_random
    ]
    is_apart = outside(incidents, len(calls))
    return [bool(is_apart[each.period.calls].all()) for each in candidates]


def _unless_small(anomaly: Anomaly) -> Anomaly:
    """Dismiss a possible backlog that is neither significant nor large."""
    is_doubted = anomaly.may_be_backlog and anomaly.outcome is Conclusion.UNDECIDED
    return (
        anomaly._replace(outcome=Conclusion.NOT_FOUND)
        if is_doubted and not anomaly.is_large
        else anomaly
    )


def _meets_fault(calls: Calls, backdrop: Backdrop | None) -> bool:
    """Return whether a recorded fault was active while `calls` were in flight."""
    if backdrop is None:
        return False
    faults = fault_spans(backdrop)
    starts, ends = faults["start"].to_numpy(), faults["end"].to_numpy()
    return bool(np.any((starts <= calls.end.max()) & (ends >= calls.start.min())))


def _blockage(calls: Calls, horizon: Interval) -> UnusualPeriod | None:
    """Return the final calls as a period if none of them finished for a long time.

    There may be very few such calls, because users who are waiting for a reply send no more.
    """
    is_open = _is_open(calls, horizon)
    waiting = np.flatnonzero(is_open & (calls.start >= calls.start[~is_open].max(initial=-np.inf)))
    ended = (calls.end - calls.start)[~is_open]
    if len(ended) < _BLOCKED or not len(waiting):
        return None
    since = float(calls.start[waiting].min())
    silence, elapsed = min(horizon[1], calls.end[waiting].max()) - since, since - horizon[0]
    due = len(ended) * silence / elapsed if elapsed > 0 else 0.0
    if due < _BLOCKED or silence < _BLOCKED * percentiles_of(ended, [0.99])[0]:
        return None
    # After a burst, the newest calls wait while older ones still complete at the usual rate.
    completed = int(np.sum((calls.failed == 0) & (calls.end > since)))
    if not is_large_change(due, min(completed, due)):
        return None
    finding = FAILING if np.any(calls.failed[waiting] == 1) else SLOW
    return UnusualPeriod(waiting, math.sqrt(due), frozenset({finding}))


def _is_known_freeze(silence: Interval, calls: Calls, anomalies: Sequence[Interval]) -> bool:
    """Return whether calls waited through a silence, and an anomaly covers its middle."""
    if not any(start <= sum(silence) / 2 < end for start, end in anomalies):
        return False
    return bool(
        pl.select(waits_through(*silence, pl.lit(calls.start), pl.lit(calls.end)).any()).item()
    )


def _undecided(failed: Numbers, slowness: Numbers, subjects: int) -> list[_Candidate]:
    """Return a large, lasting rise in the error rate or, failing that, in latency."""
    for kind, values, scale in ((ERROR_RATE, failed, OF_FAILURES), (RISE, slowness, OF_LOGARITHMS)):
        known = np.flatnonzero(~np.isnan(values))
        rise = find_undecided(values[known] / strictness(subjects), scale)
        if (
            rise
            and np.count_nonzero(values) >= FEWEST_AFFECTED
            and _score(values[known], rise) >= _LEAST_SCORE
        ):
            return [
                _Candidate(kind, UnusualPeriod(known[rise], 0.0, frozenset()), Conclusion.UNDECIDED)
            ]
    return []


def _score(values: Numbers, rise: slice) -> float:
    inside, usual = values[rise], np.delete(values, rise)
    error = values.std() * math.sqrt(1 / len(inside) + 1 / len(usual))
    return float((inside.mean() - usual.mean()) / error)


def _interval(calls: Calls, starts: Numbers, horizon: Interval) -> Interval:
    """Return the interval from the first start until the calls ended or the next one started."""
    last, ended = calls.start.max() + 2 * ROUNDING, calls.end.max()
    if ended <= last:  # the last call took no time, but must lie within the interval
        ended = calls.start.max() + np.ptp(calls.start) / max(len(calls) - 1, 1)
    following = starts[starts.searchsorted(last, "right") :][:1].min(initial=horizon[1])
    first, end = calls.start.min(), ended if last < ended < following - ROUNDING else following
    # If the run began only a few typical gaps before its first call, extend the interval to there.
    is_opening = first <= starts[0] and (first - horizon[0]) * len(calls) < 5 * (end - first)
    return float(min(first, horizon[0]) if is_opening else first), float(end)


def _confirmed_drift(search: PeriodSearch) -> float:
    """Return the total drift if a trend test confirms it, since noise alone can tilt a line."""
    is_known = ~np.isnan(search.slowness)
    change = float(search.drift[is_known][-1]) if is_known.any() else 0.0
    if abs(change) < OF_LOGARITHMS.least_rise:
        return 0.0
    values = search.slowness[is_known][:: is_known.sum() // MOST_BLOCKS + 1]
    places = np.arange(len(values), dtype=np.float64)
    return change if trend_direction(places, values, 0.95) else 0.0
