"""What faults did, as one run shows it: the work during them, beside the work before them."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Sequence
from itertools import groupby
from typing import Final

import numpy as np

from foundation_lab.analytics.fault_effects.comparison import (
    DELAYS,
    TAIL,
    WHOLE_RUN,
    Measure,
    Pair,
    compare,
)
from foundation_lab.analytics.fault_effects.degradation import (
    DEVIATIONS,
    FEW,
    NO_BAD_LUCK,
    TOLERANCE,
    is_due_to_mix,
    is_much_slower,
    is_worse,
)
from foundation_lab.analytics.fault_effects.end_to_end import EndToEnd
from foundation_lab.analytics.fault_effects.episodes import (
    FaultEpisode,
    Occurrence,
    WorkEffect,
    by_kind,
    overlapping,
    period_of,
    with_end_to_end,
)
from foundation_lab.analytics.fault_effects.recovery import FaultPeriod, Recovery
from foundation_lab.analytics.stats.short_arrays import median
from foundation_lab.analytics.streams.ledger import Ledger
from foundation_lab.stream_metrics.items import ROUNDING, Items

_LOSSES: tuple[Measure, ...] = ("errors", "unfinished")

FEWEST: Final = 3
"""Fewer failures or successes may be luck."""

_SIGNIFICANCE: Final = 0.01

_ENDING: Final = 0.1
"""The last share of a run, by which it is judged whether harm lasted."""


def episodes_within(
    ledger: Ledger, faults: Sequence[Occurrence], end_to_end: Sequence[EndToEnd] = ()
) -> list[FaultEpisode]:
    """Return the episodes as one run shows them.

    The `usual` work of each effect is that which ended before the first fault, since all later work
    may still suffer from one.
    """
    episodes, first = [], min(each.start for each in faults)
    streams, starts = compare(ledger, ledger), sorted(each.start for each in faults)
    usual = {
        pair: _ended_before(pair.after, first) for pair in (*streams, *(e.pair for e in end_to_end))
    }
    for _, groups in groupby(overlapping(faults), lambda group: {each.plan for each in group}):
        own = tuple(fault for group in groups for fault in group)
        following = bisect_right(starts, own[-1].start)
        period = period_of(own, min(starts[following : following + 1], default=ledger.horizon[1]))
        spans = observed_spans(own, period.until)
        effects = [_effect(stream, usual[stream], period, spans, first) for stream in streams]
        if all(effect.harmed in {(), ("rate",)} for effect in effects):
            # Load varies by itself, so a drop counts only beside other harm.
            effects = [effect._replace(harmed=(), recovery=Recovery(None)) for effect in effects]
        episode = FaultEpisode(own, period, by_kind(effects, period), tuple(effects))
        further = [
            _effect(pair, usual[pair], period, spans, first)._replace(of_kind=of_kind)
            for pair, of_kind, _ in end_to_end
        ]
        episodes.append(with_end_to_end(episode, further, end_to_end))
    return episodes


def observed_spans(faults: Sequence[Occurrence], until: float) -> list[tuple[float, float]]:
    """Return when some faults were on; those without a length, such as a flush, act afterwards."""
    if all(each.start == each.end for each in faults):
        return [(faults[0].start, until)]
    return [(each.start, each.end) for each in faults]


def overlaps_any(
    starts: np.ndarray, ends: np.ndarray, spans: Sequence[tuple[float, float]]
) -> np.ndarray:
    """Return whether each piece of work overlaps any of the spans."""
    firsts, lasts = np.sort(np.reshape(spans, (-1, 2)), axis=0).T
    # It does if more spans began before its end than had ended before its start.
    overlaps: np.ndarray = firsts.searchsorted(ends, "right") > lasts.searchsorted(starts, "right")
    return overlaps


def grossly_worse(whole: Pair, usual: Items, later: Items) -> tuple[Measure, ...]:
    """Return the measures by which some work is worse than usual, ignoring stray failures."""
    are_stray = later.is_failed.sum() < max(FEWEST, NO_BAD_LUCK * len(later))
    found = _worse_measures(whole, usual, later)
    return tuple(measure for measure in found if not (measure == "errors" and are_stray))


def _ended_before(items: Items, time: float) -> Items:
    return items[items.end < time]


def _effect(
    whole: Pair,
    usual: Items,
    period: FaultPeriod,
    spans: Sequence[tuple[float, float]],
    first_fault: float,
) -> WorkEffect:
    last_end = max(end for _, end in spans)
    items = whole.after.around(min(start for start, _ in spans), last_end)
    is_older_trouble = items.is_lost & (items.start < spans[0][0] - usual.longest_wait)
    during = items[overlaps_any(items.start, items.end, spans) & ~is_older_trouble]
    harmed = _worse_measures(whole, usual, during)
    if _are_background_failures(whole.after, usual, during):
        harmed = tuple(measure for measure in harmed if measure != "errors")
    if _starts_less_often(whole, first_fault, period.start, last_end):
        harmed = (*harmed, "rate")
    effect = WorkEffect(whole, harmed, Recovery(None), usual, during, whole)
    return effect._replace(recovery=_recovery(effect, period, first_fault)) if harmed else effect


def _are_background_failures(every: Items, usual: Items, during: Items) -> bool:
    """Return whether rare failures, which also occur later, may have spared the baseline."""
    failed = int(during.is_failed.sum())
    if not 0 < failed <= NO_BAD_LUCK * len(during) or failed == every.failures:
        return False
    return (len(during) / (len(during) + len(usual))) ** failed > _SIGNIFICANCE


def _recovery(effect: WorkEffect, period: FaultPeriod, first_fault: float) -> Recovery:
    """Return from when a stream was served as before the faults, if the run shows that."""
    whole, usual = effect.pair, effect.usual
    items, (begin, end) = whole.after, whole.horizons[1]
    later = items.begun_in(period.last_change - ROUNDING, period.until)
    ending = items.begun_in(max(end - _ENDING * (end - begin), period.last_change), np.inf)
    # A bad ending alone may be a busy spell that has nothing to do with the fault.
    if period.until == end and all(grossly_worse(whole, usual, work) for work in (ending, later)):
        return Recovery(None, is_lasting=True)
    if period.is_open or not len(usual) or "unfinished" in effect.harmed:
        return Recovery(None)
    later = later if period.until == end else later.between(period.last_change, period.until)
    lingering = _aftermath(effect, later, first_fault, period.until)
    rest = later[lingering:]
    if rest.is_ok.sum() < max(FEWEST, TOLERANCE * lingering) or grossly_worse(whole, usual, rest):
        return Recovery(None)
    time = float(rest.start[0]) if lingering or "rate" in effect.harmed else period.last_change
    # Users who still wait, or who come back one by one, send less work.
    checks = [*rest.start[FEW : 8 * FEW : FEW], period.until]
    is_thin = any(_starts_less_often(whole, first_fault, time, until) for until in checks)
    return Recovery(None if is_thin else time)


def _aftermath(effect: WorkEffect, later: Items, first_fault: float, until: float) -> int:
    """Return how many items after a fault were still degraded, as by a breaker or a backlog."""
    count = _change_point(effect, later)
    if not _worse_measures(effect.pair, effect.usual, later[:count]):
        return 0
    # A short baseline can be quiet by chance, so test again with the later work added to it.
    items, calm_from = effect.pair.after, np.append(later.start, np.inf)[count]
    head, first, last = items.start.searchsorted([first_fault, calm_from, until])
    earlier = np.flatnonzero(items[:head].end < first_fault)
    calm = items[np.union1d(earlier, first + np.flatnonzero(items[first:last].end < until))]
    if grossly_worse(effect.pair, calm, later[:count]):
        return count
    # Otherwise only the unbroken run of bad items directly after the fault counts.
    is_bad = later.is_failed | (later.elapsed > calm.elapsed.max() + ROUNDING)
    return int(np.logical_and.accumulate(is_bad[:count]).sum())


def _change_point(effect: WorkEffect, later: Items) -> int:
    """Return the index from which failed or slow items are about as rare as in the baseline."""
    usual = effect.usual
    slow = np.quantile(usual.elapsed, 1 - TAIL) + ROUNDING
    before, during, after = (
        work.is_failed | (work.elapsed > slow) for work in (usual, effect.affected, later)
    )
    peak = max(during.mean() if len(during) else 1, TOLERANCE)
    # The harm is over where the count of bad work is furthest above a nearly usual rate (CUSUM).
    level = before.mean() + TOLERANCE * (peak - before.mean())
    excess = np.append(0, np.cumsum(after - level))
    has_calmed = np.logical_or.accumulate(np.maximum.accumulate(excess) - excess > FEWEST)
    # A later peak must be higher by more than one item, which could be slow by chance.
    is_peak = ~np.append(after, False) & ~has_calmed
    return int(np.argmax(is_peak & (excess >= excess[is_peak].max() - 1)))


def _starts_less_often(whole: Pair, first_fault: float, start: float, end: float) -> bool:
    calm = whole.horizons[1][0], first_fault
    usual, later = whole.after.begun_in(*calm), whole.after.begun_in(start, end)
    pair = Pair(whole.kind, whole.group, usual, later, (calm, (start, end)))
    is_lower = len(later) * (calm[1] - calm[0]) < (1 - TOLERANCE) * len(usual) * (end - start)
    return len(usual) >= FEW and is_lower and bool(is_worse(pair, "rate", *WHOLE_RUN))


def _worse_measures(whole: Pair, usual: Items, later: Items) -> tuple[Measure, ...]:
    pair = Pair(whole.kind, whole.group, usual, later, whole.horizons)

    def rose(measure: Measure, by: float = 0) -> bool:
        values = (pair.values(measure, work)[1] for work in pair.runs)
        before, after = (own.mean() if len(own) else 0.0 for own in values)
        if after <= before + by:  # the noise costs far more to estimate than these means
            return False
        if measure in DELAYS and is_due_to_mix(pair, measure, *WHOLE_RUN).item():
            return False
        is_new = before == 0 and measure not in {"tail", "latency"}
        return is_new or bool(pair.overall(measure).is_clear(DEVIATIONS))

    losses = tuple(filter(rose, _LOSSES))
    is_slower = is_much_slower(later, usual) and rose("wait")
    if not is_slower and min(usual.is_ok.sum(), later.is_ok.sum()) >= FEW:
        has_p99 = usual.is_ok.sum() >= 1 / TAIL
        # A few instant successes in a short baseline lower its mean logarithm, but not its median.
        before, after = (median(work.latencies) for work in pair.runs)
        is_slower = after > (1 + TOLERANCE) * before and rose("latency", by=np.log1p(TOLERANCE))
        is_slower = is_slower or (has_p99 and rose("tail", by=TAIL))
    return (*losses, "wait") if is_slower else losses
