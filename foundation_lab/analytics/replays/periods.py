"""What can be said of faults without a repeat: the work during them, beside that of calm times."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import groupby
from typing import Final

import numpy as np

from foundation_lab.analytics.metrics.ledger import ROUNDING, Ledger, Pieces
from foundation_lab.analytics.replays.comparison import Measure, Pair, compare
from foundation_lab.analytics.replays.episodes import (
    Effect,
    Episode,
    Occurrence,
    by_kind,
    overlapping,
    period_of,
)
from foundation_lab.analytics.replays.recovery import Period, Recovery
from foundation_lab.analytics.replays.rule import DEVIATIONS, is_much_slower

_MEASURES: tuple[Measure, ...] = ("errors", "unfinished", "wait")

_ENDING: Final = 0.1
"""The last share of a run, by which it is judged whether harm lasted."""


def episodes_within(ledger: Ledger, faults: Sequence[Occurrence]) -> list[Episode]:
    """Return the episodes as one run shows them; it cannot show a recovery.

    The `usual` work of each effect is that which ended before the first fault, since all later work
    may still suffer from one.
    """
    episodes, first = [], min(each.start for each in faults)
    streams = compare(ledger, ledger)
    for _, groups in groupby(overlapping(faults), lambda group: {each.plan for each in group}):
        own = tuple(fault for group in groups for fault in group)
        later = [each.start for each in faults if each.start > own[-1].start]
        period = period_of(own, min(later, default=ledger.horizon[1]))
        spans = observed_spans(own, period.until)
        effects = [_effect(stream, period, spans, first) for stream in streams]
        episodes.append(Episode(own, period, by_kind(effects, period)))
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


def failing_spans(effect: Effect, episode: Episode) -> list[tuple[float, float]]:
    """Return the times after the faults of an episode in which some work still failed as in them.

    An open breaker, or a queue of doomed work, outlasts its fault. Each span begins when a fault
    ends, and has the work that began and ended within it.
    """
    if "errors" not in effect.harmed:
        return []
    pieces, groups = effect.pair.whole.after, overlapping(episode.faults)
    usual_share = effect.usual.is_failed.mean() if len(effect.usual) else 0
    halfway = (usual_share + effect.affected.is_failed.mean()) / 2
    spans, is_within = [], np.zeros(len(pieces), dtype=bool)
    next_starts = [*(group[0].start for group in groups[1:]), episode.period.until]
    for group, next_start in zip(groups, next_starts, strict=True):
        end = max(fault.end for fault in group)
        is_later = ~pieces.is_open & (pieces.start >= end - ROUNDING) & (pieces.end < next_start)
        order = np.argsort(pieces.end[is_later], kind="stable")
        # The failures are over where their sum is furthest above a share halfway back to usual.
        excess = np.cumsum(pieces.is_failed[is_later][order] - halfway)
        if excess.max(initial=0) > 0:
            last = float(pieces.end[is_later][order][np.argmax(excess)])
            spans.append((end, last))
            is_within |= is_later & (pieces.end <= last)
    is_worse = spans and "errors" in _worse_measures(effect.pair, effect.usual, pieces[is_within])
    return spans if is_worse else []


def _effect(
    whole: Pair, period: Period, spans: Sequence[tuple[float, float]], first_fault: float
) -> Effect:
    pieces, (begin, end) = whole.after, whole.horizons[1]
    usual = pieces[pieces.end < first_fault]
    is_older_trouble = pieces.is_overdue & (pieces.start < spans[0][0] - usual.wait.max(initial=0))
    during = pieces[overlaps_any(pieces.start, pieces.end, spans) & ~is_older_trouble]
    harmed = _worse_measures(whole, usual, during)
    # No sentence states this. It ranks a collapse first, as the comparison with a repeat does.
    ending = pieces[pieces.start >= max(end - _ENDING * (end - begin), period.last_change)]
    is_lasting = bool(harmed and period.until == end and _worse_measures(whole, usual, ending))
    return Effect(whole, harmed, Recovery(None, is_lasting), usual, during, whole)


def _worse_measures(whole: Pair, usual: Pieces, later: Pieces) -> tuple[Measure, ...]:
    pair = Pair(whole.kind, whole.group, usual, later, whole.horizons)

    def is_worse(measure: Measure) -> bool:
        if measure == "wait" and not is_much_slower(later, usual):
            return False
        found = pair.overall(measure)
        if not found.before > 0:  # there was no such trouble before, or no work at all
            return bool(found.after > 0)
        return bool(found.after > found.before and found.is_clear(DEVIATIONS))

    return tuple(filter(is_worse, _MEASURES))
