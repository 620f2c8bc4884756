"""Finds all differences between two runs, in either direction, by the `degradation` rule.

If one run has faults that the other lacks, the degradations are taken from their `episodes`, so
they match what `impact` reports. Any other change is tested over the whole run. In a replay, it is
also tested in each part of the run, since a long run would dilute a brief degradation.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

import numpy as np

from foundation_lab.analytics.fault_effects.arrivals import has_lost_traffic
from foundation_lab.analytics.fault_effects.comparison import DELAYS, WHOLE_RUN, Measure, Pair
from foundation_lab.analytics.fault_effects.degradation import (
    DEVIATIONS,
    NO_BAD_LUCK,
    is_harmed,
    is_much_slower,
    is_worse,
    leaves_overdue_work,
    looks_worse,
)
from foundation_lab.analytics.fault_effects.episodes import Occurrence, WorkEffect, episodes_of
from foundation_lab.analytics.fault_effects.recovery import MEASURES
from foundation_lab.analytics.stats.autocorrelation import BATCHES
from foundation_lab.stream_metrics.items import ROUNDING
from foundation_lab.units.formatting import nice_width

_SLOW_SPELLS: Final = 60
"""A queue shows its noise only over about this many independent spells. With fewer, the calmer run
may have had no slow one, so a difference needs more deviations. Among 60 pairs of very busy queues,
30 gave 13 false alarms and 60 gave 10; 120 gave 6, but changed the verdict on a true change."""

_LONGEST_WAVE: Final = 15
"""One wave of waiting can last this many spells by chance. In 13 pairs of seeds, one run of a
busy queue had clearly more outliers than the other; in 12 of these, they filled 5 to 15 spells."""

_OUTLIERS: Final = 2
"""With a heavy tail, this many unlucky draws can dominate a mean."""

_FEWEST: Final = 10
"""Fewer durations say too little of their own noise; a single election would have none at all."""


class Shift(NamedTuple):
    """A measure that is worse in one of two runs.

    Attributes:
        pair: The work in the first and in the second run.
        measure: What differs.
        is_harm: Whether the second run is the worse one.
        period: When the work that differs began; ``None`` if the whole run shows the difference.
        is_of_faults: Whether it is the effect of faults that only the worse run has.
    """

    pair: Pair
    measure: Measure
    is_harm: bool
    period: tuple[float, float] | None
    is_of_faults: bool = False

    def shows_in(self, part: Pair) -> bool:
        """Return whether one stream of its work moved as far, and in the same direction."""
        return looks_worse(part if self.is_harm else part.swapped, self.measure, self.period)


def shifts_of(
    pairs: Sequence[Pair],
    removed: Sequence[Occurrence] = (),
    added: Sequence[Occurrence] = (),
    *,
    is_replay: bool,
    strictness: float = 1,
) -> list[Shift]:
    """Return the harms and then the improvements; swapping the runs swaps the two.

    Args:
        pairs: The work of both runs.
        removed: The faults that only the first run has.
        added: Those that only the second run has.
        is_replay: Whether the runs have the same seed.
        strictness: A factor for the deviations that a change needs if no fault explains it.
    """
    if removed and added and not is_replay:  # the seed may have drawn their times
        removed = added = ()
    first_fault = min((fault.start for fault in (*removed, *added)), default=None)
    faults_explain_all = first_fault is not None and are_equal_until(pairs, first_fault)

    shifts = []
    for is_harm, faults in ((True, added), (False, removed)):
        seen = [pair if is_harm else pair.swapped for pair in pairs]
        episodes = episodes_of(seen, faults) if faults and seen else []
        for place, (pair, seen_pair) in enumerate(zip(pairs, seen, strict=True)):
            effects = [(episode.period.start, episode.of_pairs[place]) for episode in episodes]
            of_faults = dict(_harms_of_faults(seen_pair, effects))
            others = {}
            if pair.differs and not seen_pair.is_new and not (faults and faults_explain_all):
                in_parts = is_replay and first_fault is None
                others = dict(_other_harms(seen_pair, strictness * DEVIATIONS, in_parts=in_parts))
                if in_parts and "rate" not in others:
                    others |= _lost_traffic(seen_pair)
            shifts += [
                Shift(pair, measure, is_harm, period, measure in of_faults)
                for measure, period in (others | of_faults).items()
                if measure in of_faults or not _is_due_to_outliers(seen_pair, measure, period)
            ]
    return shifts


def are_equal_until(pairs: Sequence[Pair], time: float) -> bool:
    """Return whether the same work ended in both runs before some time."""
    earlier = (pair.between(pair.horizons[1][0], time) for pair in pairs)
    # Some kinds of work are recorded only at their end, which a fault may prevent.
    return all(
        pair.before[~pair.before.is_open].equals(pair.after[~pair.after.is_open])
        for pair in earlier
    )


_Harms = Iterator[tuple[Measure, tuple[float, float] | None]]


def _harms_of_faults(pair: Pair, effects: Sequence[tuple[float, WorkEffect]]) -> _Harms:
    """Yield the harms of some effects, each given with its start; the worst effect comes last."""
    for start, effect in sorted(effects, key=lambda item: item[1].severity):
        for measure in effect.harmed:
            if measure == "unfinished" or looks_worse(pair, measure, None):
                yield measure, None
                continue
            period = _period_of(pair, measure, start, effect)
            # Work that was still waiting when the next fault began may have failed since.
            if measure != "wait" or not _is_no_slower(pair, period):
                yield measure, period
    if any("wait" in effect.harmed for _, effect in effects):  # which part of the work waited?
        yield from ((delay, None) for delay in DELAYS if is_harmed(pair, delay, *WHOLE_RUN))


def _is_no_slower(pair: Pair, period: tuple[float, float]) -> bool:
    """Return whether the mean wait in a period did not rise; False if a run has no such work."""
    waits = pair.within("wait", *np.reshape(period, (2, 1)))
    return bool((waits.after <= waits.before).item())


def _period_of(
    pair: Pair, measure: Measure, start: float, effect: WorkEffect
) -> tuple[float, float]:
    """Return the period of an effect, or else the longest part of it in which the harm is large.

    It begins before the faults if only the work that was already under way shows the harm.
    """
    end = effect.recovery.time
    if end is None or end == start:
        end = pair.horizons[1][1]
    first = min([start, *effect.affected.start[:1]])
    ends = start + (end - start) / 2 ** np.arange(len(effect.affected).bit_length() + 1)
    starts, ends = np.tile([start, first], len(ends)), np.repeat(ends, 2)
    place = np.argmax(is_harmed(pair, measure, starts, ends, deviations=0))
    return float(starts[place]), float(ends[place])


def _other_harms(pair: Pair, deviations: float, *, in_parts: bool) -> _Harms:
    """Yield the harms of a change that does not say when it acts."""
    if leaves_overdue_work(pair):
        yield "unfinished", None
    delays = DELAYS if min(map(len, pair.runs)) >= _FEWEST else ()
    measures: tuple[Measure, ...] = ("errors", *delays, "rate")
    few = NO_BAD_LUCK * len(pair.after)
    of_whole_run = [
        measure
        for measure in measures
        # Margins are costly, so they are only computed for a measure that is worse at all.
        if is_worse(pair, measure, *WHOLE_RUN, deviations=0)
        if is_harmed(pair, measure, *WHOLE_RUN, deviations * _margins(pair, measure, *WHOLE_RUN))
        # Even without noise, a few unlucky items among hundreds are no regression.
        if measure != "errors" or _extra(pair, "errors") > min(deviations, few)
        if measure != "tail" or not _may_be_one_wave(pair)
    ]
    yield from ((measure, None) for measure in of_whole_run)
    for measure in MEASURES if in_parts and delays else ():
        is_known = bool({*(DELAYS if measure == "wait" else [measure])} & {*of_whole_run})
        if not is_known and (period := _harmed_part(pair, measure, deviations)):
            yield measure, period


def _harmed_part(pair: Pair, measure: Measure, least: float) -> tuple[float, float] | None:
    """Return the longest stretch of the parts of a run in which a measure is worse."""
    starts, ends = _parts(pair)
    if not len(starts) or not is_worse(pair, measure, starts, ends, deviations=0).any():
        return None
    deviations = least * _margins(pair, measure, starts, ends)
    # Nothing points at one part, so the few failures of sparse work may be bad luck here.
    is_clear = pair.within(measure, starts, ends).is_clear(deviations)
    places = np.flatnonzero(is_clear & is_harmed(pair, measure, starts, ends, deviations))
    if measure == "wait":  # in step, any change of a queue shifts some parts by a fifth
        parts = (pair.begun_in(starts[place], ends[place]) for place in places)
        places = places[[is_much_slower(part.after, part.before) for part in parts]]
    if measure == "errors":
        parts = (pair.begun_in(starts[place], ends[place]) for place in places)
        places = places[[_extra(part, "errors") > least for part in parts]]
    return _longest_stretch(starts, ends, places)


def _lost_traffic(pair: Pair) -> _Harms:
    """Yield the traffic that a replay lost in the whole run, or else in its longest stretch."""
    starts, ends = _parts(pair)
    if not len(starts):
        return
    if looks_worse(pair, "rate", None) and has_lost_traffic(pair, starts[0], ends[-1]):
        yield "rate", None
        return
    is_lost = [has_lost_traffic(pair, *part) for part in zip(starts, ends, strict=True)]
    if period := _longest_stretch(starts, ends, np.flatnonzero(is_lost)):
        yield "rate", period


def _parts(pair: Pair) -> tuple[np.ndarray, np.ndarray]:
    """Return the starts and ends of about `BATCHES` parts of the time that both runs cover."""
    first = max(start for start, _ in pair.horizons)
    last = min(end for _, end in pair.horizons)
    if not first < last < math.inf:
        return np.empty(0), np.empty(0)
    width = nice_width(last - first, BATCHES)
    starts = first + width * np.arange(max(math.floor((last - first) / width), 1))
    return starts, np.append(starts[1:], last)


def _longest_stretch(
    starts: np.ndarray, ends: np.ndarray, places: np.ndarray
) -> tuple[float, float] | None:
    if not len(places):
        return None
    longest = max(np.split(places, np.flatnonzero(np.diff(places) > 1) + 1), key=len)
    return float(starts[longest[0]]), float(ends[longest[-1]])


def _extra(pair: Pair, measure: Measure) -> float:
    """Return how many more failures or outliers the second run has than the first run's share."""
    shares = pair.overall(measure)
    rise = np.nan_to_num(shares.after - np.nan_to_num(shares.before))
    return float(rise.item()) * len(pair.after)


def _may_be_one_wave(pair: Pair) -> bool:
    """Return whether the further outliers fit into one long wave of waiting in a busy queue.

    The calmer run has had no such wave, so its noise does not show how many outliers one brings.
    """
    has_other_draws = pair.overall("tail").noise.item() > 0
    return has_other_draws and _extra(pair, "tail") <= _LONGEST_WAVE * (pair.spell - 1)


def _is_due_to_outliers(pair: Pair, measure: Measure, period: tuple[float, float] | None) -> bool:
    """Return whether a longer mean wait depends on a few draws that the other run did not make."""
    if measure != "wait" or not pair.overall(measure).noise.item() > ROUNDING:
        return False
    part = pair.begun_in(*period or (-math.inf, math.inf))
    kept = np.argsort(part.after.elapsed * part.after.is_ok)[:-_OUTLIERS]
    trimmed = replace(part, after=part.after[np.sort(kept)])
    return not is_harmed(trimmed, measure, *WHOLE_RUN, DEVIATIONS / 2).item()


def _margins(pair: Pair, measure: Measure, starts: np.ndarray, ends: np.ndarray) -> np.ndarray:
    """Return by which factor each period needs more deviations, since no fault points at it."""
    if measure in {"latency", "rate"}:  # one slow spell hardly changes these
        return np.ones(len(starts))
    counts = np.minimum(
        *(run.start.searchsorted(ends) - run.start.searchsorted(starts) for run in pair.runs)
    )
    margins: np.ndarray = 1 + _SLOW_SPELLS * (pair.spell - 1) / np.maximum(counts, 1)
    if measure == "errors":  # nor does it fail so much of all the work
        found = pair.within(measure, starts, ends)
        is_gross = (found.after - found.before) * counts > NO_BAD_LUCK * len(pair.after)
        margins = np.where(is_gross, 1, margins)
    return margins
