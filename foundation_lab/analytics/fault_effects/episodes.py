"""What the faults of a run did, by comparison with the same run without them.

Take a run of 100 s with 10 requests per second, and three faults:

    fault       what happens to the requests                   episode
    20 to 30 s  those from 20 s on take ten times as long      first
    35 to 37 s  they stay that slow until 44 s                 first, recovered at 44 s
    70 to 80 s  all 100 fail                                   second, recovered at 80 s

An *episode* begins with a fault, and includes all faults that begin before the system has
recovered. So its faults are one cause, and the comparison shows their joint effect. Here, one
replay cannot tell how much of the delay at 40 s is left over from the first fault.

- A *piece* is one work item, and a *pair* holds the same stream in the runs without and with the
  faults. Each kind of work has a pair for all its streams together, and usually one for each.
- An *effect* is what one episode did to one pair. Its figures cover the work from the first fault
  to the recovery: 240 requests in the first episode, and 100 in the second.
- Work is *harmed* if `degradation` finds it worse. *Trouble* is harm beyond a slight delay.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from functools import partial
from itertools import groupby, pairwise
from statistics import median
from typing import Final, NamedTuple

import numpy as np

from foundation_lab.analytics.fault_effects.arrivals import has_lost_traffic, is_same_sequence
from foundation_lab.analytics.fault_effects.comparison import DELAYS, Measure, Pair
from foundation_lab.analytics.fault_effects.degradation import (
    DEVIATIONS,
    TOLERANCE,
    is_much_slower,
    looks_worse,
)
from foundation_lab.analytics.fault_effects.end_to_end import (
    EndToEnd,
    place_of_delay,
    publishers_in,
)
from foundation_lab.analytics.fault_effects.recovery import (
    MEASURES,
    FaultPeriod,
    Recovery,
    harmed_measures,
    recovery_of,
)
from foundation_lab.analytics.stats.short_arrays import quantiles_of
from foundation_lab.analytics.streams.end_to_end import is_derived
from foundation_lab.stream_metrics.items import Items

_NEGLIGIBLE: Final = 0.02
"""Figures that differ by less than this share, such as 334 ms and 333 ms, show no effect."""

_MOST_HARMLESS: Final = 3
"""More harmless episodes, such as those of a rolling restart, are not worth a statement each."""

_WEIGHT_OF_DELAY: Final = 0.2
"""In a ranking, work that was only slow counts as this much of a failure. The value is a
convention: a delay must last five times as long as an outage to be the graver fault."""

_MOST_STREAMS: Final = 3
"""More harmed streams of one kind are described together; a chart has no room for each."""


class Occurrence(NamedTuple):
    """One time that a fault was on at one target; an open one ends with the run."""

    plan: str
    kind: str
    target: str
    start: float
    end: float
    is_open: bool


class WorkEffect(NamedTuple):
    """What some faults did to some work.

    Attributes:
        pair: The work without and with the faults.
        harmed: The measures that are clearly worse.
        recovery: When they no longer were.
        usual: The work from the first fault to the recovery, in the run without the faults.
        affected: The same in the run with them.
        of_kind: All work of this kind in both runs; `pair` may have only one client.
        group: The client, queue or protocol by which a chart names this work. It is ``None``
            for several of them together, and for the only one of a run.
        of_streams: The effects on single streams of this kind, if they add to this one.
        served_from: If some work is lost for good: from when the rest was served as usual.
    """

    pair: Pair
    harmed: tuple[Measure, ...]
    recovery: Recovery
    usual: Items
    affected: Items
    of_kind: Pair
    group: str | None = None
    of_streams: tuple[WorkEffect, ...] = ()
    served_from: float | None = None

    @property
    def severity(self) -> float:
        """The share of this work in the whole run that was harmed, to rank effects by."""
        if not self.harmed:
            return 0.0
        # A lost request counts as 1, and one slower than the usual p95 as `_WEIGHT_OF_DELAY`. By
        # that definition 5 % of healthy work is slow, so the usual score of 0.01 is subtracted. The
        # example's 240 slow requests score 240 * (0.2 - 0.01) = 45.6, and its 100 failures 99. Out
        # of 1,000 requests, the severities are 0.046 and 0.099.
        slow_from = quantiles_of(self.usual.elapsed, [0.95])[0] if len(self.usual) else math.inf

        def spoilt(items: Items) -> float:
            is_lost = items.is_failed | items.is_lost
            weights = np.where(is_lost, 1, _WEIGHT_OF_DELAY * (items.elapsed > slow_from))
            return float(weights.mean()) if len(items) else 0.0

        missing = max(len(self.usual) - len(self.affected), 0) if "rate" in self.harmed else 0
        # Users who hang lose their further requests. Other missing work mostly follows from a
        # failure elsewhere, which should come first.
        weight = 1 if "unfinished" in self.harmed else _WEIGHT_OF_DELAY**2
        # Shares are compared, since the usual work may be that of an earlier and longer period.
        worse = (spoilt(self.affected) - spoilt(self.usual)) * len(self.affected)
        extra = max(worse, _WEIGHT_OF_DELAY) + weight * missing
        return extra / max(len(self.pair.whole.before), len(self.pair.whole.after))

    @property
    def is_trouble(self) -> bool:
        """Whether the harm is more than a slight delay."""
        if self.harmed != ("wait",) or not len(self.usual):
            return bool(self.harmed)
        return is_much_slower(self.affected, self.usual)

    @property
    def is_negligible(self) -> bool:
        """Whether the work went practically as without the faults, so that no figure is of use."""
        usual, affected = self.usual, self.affected
        if not (len(usual) and len(affected)):
            return len(usual) == len(affected)
        # The timeouts of failures can dominate the mean, and hide a delay of the other work.
        served = [run.elapsed[~run.is_failed] for run in (affected, usual)]
        return bool(
            affected.is_failed.sum() == usual.is_failed.sum()
            and affected.is_lost.sum() == usual.is_lost.sum()
            and math.isclose(len(affected), len(usual), rel_tol=_NEGLIGIBLE)
            and math.isclose(affected.elapsed.mean(), usual.elapsed.mean(), rel_tol=_NEGLIGIBLE)
            and math.isclose(
                *(waits.sum() / max(len(waits), 1) for waits in served), rel_tol=_NEGLIGIBLE
            )
            and affected.elapsed.max() <= (1 + TOLERANCE) * usual.elapsed.max()
        )

    @property
    def is_clear(self) -> bool:
        """Whether the runs differ by more than noise, however little and in either direction."""
        differences = map(self.pair.overall, MEASURES)
        return bool(self.harmed) or any(each.is_clear(DEVIATIONS).item() for each in differences)


class FaultEpisode(NamedTuple):
    """Some faults, and their `effects` on each kind of work, the worst first.

    `of_pairs` has the effect on each pair that was compared, and so also on each client.
    `end_to_end` has that on each end-to-end stream; `effects` includes the harmed ones.
    The journeys of the `publishers` take the place of their requests.
    """

    faults: tuple[Occurrence, ...]
    period: FaultPeriod
    effects: tuple[WorkEffect, ...]
    of_pairs: tuple[WorkEffect, ...] = ()
    end_to_end: tuple[WorkEffect, ...] = ()
    publishers: tuple[str, ...] = ()

    @property
    def harms(self) -> list[WorkEffect]:
        """The effects on the work that was harmed."""
        return [each for each in self.effects if each.harmed]

    @property
    def harmed_streams(self) -> list[WorkEffect]:
        """The effects on each harmed client, queue or protocol, the worst first."""
        streams = [stream for kind in self.harms for stream in kind.of_streams or (kind,)]
        return sorted(streams, key=lambda each: (each.is_trouble, each.severity), reverse=True)

    @property
    def recovered(self) -> float | None:
        """From when all work was served as without the faults; ``None`` unless that is shown."""
        times = [each.recovery.time for each in self.harms or self.effects]
        known = [each for each in times if each is not None]
        return max(known) if len(known) == len(times) else None

    @property
    def end(self) -> float:
        """When both the faults and their effects were over, or else the end of the run."""
        if self.recovered is None or self.period.is_open:
            return self.period.until
        return self.recovered


def episodes_of(
    pairs: Sequence[Pair], faults: Iterable[Occurrence], end_to_end: Sequence[EndToEnd] = ()
) -> list[FaultEpisode]:
    """Return the episodes in order of time, given the comparison with a run without any fault.

    Successive episodes of the same recurring faults count as one, and so do many harmless ones.
    """
    groups, examine = overlapping(faults), partial(episode_of, pairs, end_to_end=end_to_end)
    found: list[FaultEpisode] = []
    pending: list[Occurrence] = []
    next_starts = [*(each[0].start for each in groups[1:]), math.inf]
    # Whether a fault opens a new episode depends on the recovery from the earlier ones, so grow
    # each episode until it recovers. Examined up to 35 s, the example's first fault shows no
    # recovery and stays pending. The first two together, examined up to 70 s, recover at 44 s.
    for group, next_start in zip(groups, next_starts, strict=True):
        pending += group
        episode = examine(pending, next_start)
        if episode.recovered is not None or group is groups[-1]:
            found.append(episode)
            pending = []
    found = _joined(examine, found, [{fault.plan for fault in each.faults} for each in found])
    if sum(not each.harms for each in found) <= _MOST_HARMLESS:
        return found
    # Each harmful episode has a unique key, so only harmless neighbours are merged.
    return _joined(examine, found, [each.period if each.harms else None for each in found])


def episode_of(
    pairs: Sequence[Pair],
    faults: Sequence[Occurrence],
    next_start: float = math.inf,
    end_to_end: Sequence[EndToEnd] = (),
) -> FaultEpisode:
    """Return what some faults did, up to the start of the next episode."""
    period = period_of(faults, min(next_start, pairs[0].horizons[1][1]))
    period = period._replace(is_recurring=math.isinf(next_start) and _recur(faults, period.until))
    # `between` shows the work as it stood at the next fault. A request that starts at 69.9 s and is
    # killed at 70 s is then still in flight, and is not charged to the earlier episode.
    effects = [_effect(each.between(period.start, next_start), period) for each in pairs]
    further = [
        _effect(pair.between(period.start, next_start), period)._replace(of_kind=of_kind)
        for pair, of_kind, _ in end_to_end
    ]
    for journeys in further:
        effects = _with_delay_of(journeys, effects, period)
    episode = FaultEpisode(tuple(faults), period, by_kind(effects, period), tuple(effects))
    return with_end_to_end(episode, further, end_to_end)


def with_end_to_end(
    episode: FaultEpisode, further: Sequence[WorkEffect], streams: Sequence[EndToEnd]
) -> FaultEpisode:
    """Add the `further` effects, one on each of some end-to-end streams."""
    # Journeys start with their requests, whose own row reports lost traffic, if they have one.
    harms = [
        effect._replace(group=effect.pair.group)
        for effect, stream in zip(further, streams, strict=True)
        if effect.harmed and (effect.harmed != ("rate",) or stream.replaces_requests)
    ]
    effects = list(episode.effects)
    for _, own in groupby(harms, lambda each: each.pair.kind):
        victims = sorted((_unless_unfinished(each, episode.period) for each in own), key=lateness)
        effects.append(victims[-1]._replace(of_streams=tuple(victims)))
    effects.sort(key=lambda each: (each.is_trouble, bool(each.harmed)), reverse=True)
    return episode._replace(
        effects=tuple(effects), end_to_end=tuple(further), publishers=publishers_in(streams)
    )


def effect_within(effect: WorkEffect, period: FaultPeriod) -> WorkEffect:
    """Return the effect on the same work for the period of only some of its faults."""
    pair = effect.pair.whole
    end = period.until if period.until < pair.horizons[1][1] else math.inf
    found = _effect(pair.between(period.start, end), period)._replace(of_kind=effect.of_kind)
    return _unless_unfinished(found, period) if is_derived(pair.kind) else found


def _with_delay_of(
    journeys: WorkEffect, effects: list[WorkEffect], period: FaultPeriod
) -> list[WorkEffect]:
    """Count a stream as harmed if it holds up journeys that are clearly much slower."""
    if "wait" not in journeys.harmed or not is_much_slower(journeys.affected, journeys.usual):
        return effects
    end = lateness(journeys)[1]
    kinds = Counter(effect.pair.kind for effect in effects)
    streams = [each for each in effects if each.pair.group or kinds[each.pair.kind] == 1]
    parts = {each.pair.begun_in(-math.inf, end): each for each in streams}
    are_harmed = {part: bool(effect.harmed) for part, effect in parts.items()}
    if (place := place_of_delay(journeys.pair.begun_in(-math.inf, end), are_harmed)) is None:
        return effects
    missed, recovery = parts[place], journeys.recovery
    rest = end, period.until
    if recovery.time is not None and any(looks_worse(missed.pair, each, rest) for each in DELAYS):
        recovery = Recovery(None)  # a later fault can drown a backlog in noise
    usual, affected = _until_recovery(missed.pair, period, recovery)
    harm = missed._replace(harmed=("wait",), recovery=recovery, usual=usual, affected=affected)
    return [harm if effect is missed else effect for effect in effects]


def _unless_unfinished(effect: WorkEffect, period: FaultPeriod) -> WorkEffect:
    """Withhold a recovery while journeys from before it are still in flight at the end.

    Even if they end later, the run does not show a recovery.
    """
    if effect.recovery.time is None:
        return effect
    work = effect.pair.whole.after.begun_in(period.start, effect.recovery.time)
    is_left = work.is_open & (work.elapsed > effect.usual.elapsed.max(initial=0))
    return effect._replace(recovery=Recovery(None)) if is_left.any() else effect


def recovery_from_lost_traffic(pair: Pair, period: FaultPeriod) -> Recovery | None:
    """Return when the traffic was back, or ``None`` if `arrivals` finds no loss."""
    end = period.until if period.is_open else period.last_change
    if not has_lost_traffic(pair, period.start, end):
        return None
    if period.is_open or has_lost_traffic(pair, (end + period.until) / 2, period.until):
        return Recovery(None, is_lasting=True)
    return Recovery(end) if is_same_sequence(pair.whole) else recovery_of(pair, period, ("rate",))


def by_kind(effects: Sequence[WorkEffect], period: FaultPeriod) -> tuple[WorkEffect, ...]:
    """Return one effect for each kind of work, the worst first, given one for each pair."""
    named = [
        effect._replace(group=_group_to_name(effect.pair, is_only_work=len(effects) == 1))
        for effect in effects
    ]
    of_kinds = [_of_kind(period, *own) for _, own in groupby(named, lambda each: each.pair.kind)]
    of_kinds.sort(
        key=lambda each: (each.is_trouble, each.severity, each.pair.differs), reverse=True
    )
    return tuple(of_kinds)


def period_of(faults: Sequence[Occurrence], until: float) -> FaultPeriod:
    """Return the times of some faults."""
    return FaultPeriod(
        start=min(each.start for each in faults),
        last_start=max(each.start for each in faults),
        last_change=max(each.start if each.is_open else each.end for each in faults),
        until=until,
        is_open=any(each.is_open for each in faults),
    )


def overlapping(faults: Iterable[Occurrence]) -> list[list[Occurrence]]:
    """Return the groups of faults that have no time without a fault between them."""
    groups: list[list[Occurrence]] = []
    end = -math.inf
    for fault in sorted(faults, key=lambda each: each.start):
        if fault.start > end:
            groups.append([])
        groups[-1].append(fault)
        end = max(end, fault.end)
    return groups


def lateness(effect: WorkEffect) -> tuple[bool, float]:
    """Return a key that sorts effects by their recovery; an unknown one is later than any time."""
    time = effect.recovery.time
    return effect.recovery.is_lasting, math.inf if time is None else time


def _recur(faults: Sequence[Occurrence], until: float) -> bool:
    """Return whether the calm at the end is no longer than the pauses of a recurring fault."""
    last = max(faults, key=lambda each: each.start)
    own = [each for each in faults if each.plan == last.plan]
    # A 2 s fault at 10, 30, 50 and 70 s pauses for 18 s. A run that ends at 80 s has only reached
    # another pause, which proves no recovery. One that ends at 95 s has outlasted the pattern.
    pauses = [later.start - earlier.end for earlier, later in pairwise(own)]
    return len(pauses) > 1 and until - last.end <= median(pauses)


def _effect(pair: Pair, period: FaultPeriod) -> WorkEffect:
    def until(recovery: Recovery, harmed: tuple[Measure, ...] = ()) -> WorkEffect:
        return WorkEffect(
            pair, harmed, recovery, *_until_recovery(pair, period, recovery), pair.whole
        )

    if not pair.is_new and (harmed := harmed_measures(pair, period)):
        effect = until(recovery_of(pair, period, harmed), harmed)
        if "unfinished" in harmed:
            return effect._replace(served_from=_recovery_of_the_rest(pair, period, harmed))
        # Without noise, a few early items can show a delay that is negligible overall.
        if harmed != ("wait",) or not effect.is_negligible:
            return effect
    if recovery := recovery_from_lost_traffic(pair, period):
        return until(recovery, ("rate",))
    if period.is_open and not (unending := until(Recovery(None))).is_negligible:
        return unending  # a fault that is still on may do harm that is too small to be seen
    return until(Recovery(period.last_change))


def _until_recovery(pair: Pair, period: FaultPeriod, recovery: Recovery) -> tuple[Items, Items]:
    """Return the work of both runs that began before a recovery."""
    # A fault without a length, which did no harm, is judged by all that follows it.
    last = math.inf if recovery.time in {None, period.start} else recovery.time
    return pair.before.begun_in(-math.inf, last), pair.after.begun_in(-math.inf, last)


def _recovery_of_the_rest(
    pair: Pair, period: FaultPeriod, harmed: tuple[Measure, ...]
) -> float | None:
    """Return from when new work was served as usual, although some earlier work never ended."""
    if period.is_open:  # losses go on, and the latest of them are not yet overdue
        ended = replace(pair, after=pair.after[~pair.after.is_open])
        is_mostly_served = ended.after.is_ok.sum() > (1 - TOLERANCE) * pair.before.is_ok.sum()
        return period.start if is_mostly_served and not harmed_measures(ended, period) else None
    # If the example's outage only made five requests hang forever, it would never count as
    # recovered. Without those five, the work is back to normal at 80 s, which tells a few losses
    # from a collapse. The search starts no earlier than the last loss, since removing it must not
    # make its time look healthy.
    lost = pair.after.is_lost
    rest = replace(pair, after=pair.after[~lost])
    since_last_loss = period._replace(
        last_change=pair.after.start[lost].max(initial=period.last_change)
    )
    measures = tuple(measure for measure in harmed if measure != "unfinished")
    # Users who wait for ever send nothing more, so the rate must be back, too.
    time = recovery_of(rest, since_last_loss, (*measures, "rate")).time
    is_served = time is not None and (rest.after.is_ok & (rest.after.start >= time)).any()
    return time if is_served else None


def _group_to_name(pair: Pair, *, is_only_work: bool) -> str | None:
    """Return the stream of a pair, unless it has several, or the run has no other."""
    if pair.group is not None:
        return pair.group
    groups = {*pair.before.groups, *pair.after.groups}
    return groups.pop() if len(groups) == 1 and not is_only_work else None


def _of_kind(period: FaultPeriod, whole: WorkEffect, *groups: WorkEffect) -> WorkEffect:
    """Return the effect on a kind of work, which has recovered only when all its groups have."""
    harms = [each for each in (whole, *groups) if each.harmed]
    if not harms:
        return whole

    # The pooled figures can look normal while a small client still suffers, so the latest recovery
    # counts, whichever effect is shown.
    last = max(harms, key=lateness).recovery

    def until_last(effect: WorkEffect) -> WorkEffect:
        """Return an effect whose figures reach to the recovery that is stated beside them."""
        if effect.recovery == last:
            return effect
        usual, affected = _until_recovery(effect.pair, period, last)
        return effect._replace(recovery=last, usual=usual, affected=affected)

    victims = sorted((each for each in groups if each.harmed), key=lateness)
    preferred = victims[0] if len(victims) == 1 else whole
    shown = max(harms, key=lambda each: (each.is_trouble, each is preferred, each.severity))
    # Streams that are too small to show trouble singly may show it together.
    tell_all = any(each.is_trouble for each in victims) or not whole.is_trouble
    streams: tuple[WorkEffect, ...] = ()
    if 1 < len(victims) <= _MOST_STREAMS and tell_all:
        victims[-1] = until_last(victims[-1])
        streams = tuple(victim._replace(of_kind=whole.of_kind) for victim in victims)
    return until_last(shown)._replace(of_kind=whole.of_kind, of_streams=streams)


def _joined(
    examine: Callable[[Sequence[Occurrence], float], FaultEpisode],
    episodes: list[FaultEpisode],
    keys: Sequence[object],
) -> list[FaultEpisode]:
    """Return the episodes after joining the neighbours that have equal keys."""
    joined = []
    for _, places in groupby(range(len(episodes)), keys.__getitem__):
        alike = [episodes[place] for place in places]
        if len(alike) > 1:
            next_start = math.inf if alike[-1] is episodes[-1] else alike[-1].period.until
            faults = [fault for each in alike for fault in each.faults]
            one = examine(faults, next_start)
            # The calm times between short harms must not dilute them until they seem harmless.
            if _degree(one) >= max(map(_degree, alike)):
                alike = [one]
        joined += alike
    return joined


def _degree(episode: FaultEpisode) -> tuple[bool, bool]:
    worst = episode.effects[0]
    return worst.is_trouble, bool(worst.harmed)
