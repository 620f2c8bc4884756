"""From the episodes of all series to incidents, ranked by harm, and the changes that are none.

Episodes that coincide are one change. The weight of an episode grows with its size and its length,
and falls with the share of the other time in which its series is high, too. The weights of
independent series add up. Among many series some always rise by chance, so the threshold for that
sum grows with their number.

The figures in this module are from 87 files with 128 labelled incidents. They hold metrics and
traces of Nezha (FSE 2023), latencies of Microsoft's cloud monitoring data set, and access logs made
from the traffic of the World Cup 1998 site and NASA-HTTP. The events that were planted in the logs
and in some of the traces are model-labelled.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Hashable, Sequence
from dataclasses import dataclass, replace
from typing import Final, Literal

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.anomalies.gaps import ArrivalGap, burst_after
from foundation_lab.investigation.period import FAILURE, Period
from foundation_lab.investigation.search import signals
from foundation_lab.investigation.search.episodes import (
    BASELINE,
    FAR_LONGER,
    LASTING,
    LEAST_SCORE,
    Episode,
    find_episodes,
)
from foundation_lab.investigation.search.windows import SignalTable

Kind = Literal["incident", "recurring", "warm-up", "shift", "drift", "mix", "queue", "slight"]

_UNIT: Final = 60.0
"""The seconds for which an episode must last to weigh its size, unless the recording is short.
With half of this, pauses in healthy traces gave five more false incidents."""

_MOST_UNITS: Final = 3
"""An episode gains no weight by lasting longer than so many units. With 2, four incidents were
lost; with more, only false ones were gained."""

_CALLS_PER_UNIT: Final = 4
"""A unit of time counts in full if it has so many calls, since a few slow ones are often far apart.
With 3, two healthy files of traces had an incident, and with 5, a real one was lost."""

_FEWEST_CHANCES: Final = 12
"""However short a recording is, so many of its series count: those of a small simulation."""

_FEWEST_OF_ROUTE: Final = 20
"""The requests that show a route to be slower. A few large downloads in a row gave 16 false
incidents in 23 access logs."""

_QUEUE_UNITS: Final = 2
_QUEUE_CALLS: Final = 150
_QUEUE_RISE: Final = math.log(3)
"""The limits of a queue that forms by chance. In 100 healthy simulations with servers that were up
to 70 % busy, the largest had 1.6 units, 86 requests and the factor 2.5."""

CLEARLY_SLOWER: Final = 1.5
"""The factor of latency that has the size 1. With 1.25, five more incidents were false, and with 2,
three were lost."""

_SLIGHT_RISE: Final = math.log(2)
"""The rise of a service's durations below which only other signals make an incident of it. A
service of healthy traces took 1.6 times as long for five minutes."""

_LEAST_OVERLAP: Final = 1 / FAR_LONGER
"""The share of the longer one that two episodes must have in common, unless they begin together."""

_SURE: Final = 1.5
"""The weight from which the confidence is high. No lighter change with a clear cause was false, but
healthy traces of a few minutes have many that weigh less."""

_HOUR: Final = 3_600.0
_DAY: Final = 24 * _HOUR

_DAILY_RISE: Final = math.log(3)
"""The largest rise that is put down to the daily load, or to that of a daily job."""

_SAME_TIME: Final = _HOUR / 2
"""By how much the start of a daily job may vary."""

_FEWEST_DAYS: Final = 2
_FEWEST_DAYS_OF_ERRORS: Final = 3
"""The days on which a change must recur to be a daily job. Errors need more, since two outages may
begin at the same hour, and to call them harmless would be the worse mistake."""

_ALWAYS_HARMFUL: Final = (signals.FAILURES, *signals.GAPS)


@dataclass(frozen=True, slots=True)
class EpisodeGroup:
    """Episodes that belong together.

    Attributes:
        start: When it began, in seconds.
        end: When it ended.
        episodes: The most harmful first, and then the heaviest.
        weight: Their weight as a multiple of what chance gives.
        kind: What it is; see `Investigation.other_changes`.
        is_spike: Whether it is an incident of the lesser sort that `spikes` describes.
    """

    start: float
    end: float
    episodes: tuple[Episode, ...]
    weight: float = 0.0
    kind: Kind = "incident"
    is_spike: bool = False

    @property
    def lead(self) -> Episode:
        """The episode that describes it best."""
        return self.episodes[0]

    @property
    def period(self) -> Period:
        """Its start and end."""
        return Period(self.start, self.end)

    @property
    def is_at_start(self) -> bool:
        """Whether the recording begins with it; the lull of a night may hide that in one series."""
        alike = [each for each in self.episodes if each.signal is self.lead.signal]
        is_shared = sum(each.is_at_start for each in alike) > len(alike) / 2
        return self.lead.is_at_start or (is_shared and self.lead.length > LASTING)

    @property
    def is_sure(self) -> bool:
        """Whether it lies far beyond chance."""
        return self.weight >= _SURE

    @property
    def is_disturbance(self) -> bool:
        """Whether its time is unfit to show what is usual."""
        return self.kind in {"incident", "warm-up", "recurring"}

    @property
    def suspects(self) -> list[Episode]:
        """The episodes within a service, the heaviest first."""
        inner = [each for each in self.episodes if each.signal not in signals.SEEN_BY_USERS]
        return [each for each in inner if each.service is not None]

    @property
    def harm(self) -> float:
        """The harm to requests, in failed requests; a route is part of its service."""
        sums: dict[Hashable, float] = defaultdict(float)
        for each in self.episodes:
            sums[each.signal, bool(each.name)] += _harm_of(each)
        by_signal = [max(sums[each, True], sums[each, False]) for each in signals.SEEN_BY_USERS]
        return sum(by_signal)


def find_changes(
    table: SignalTable, anomalies: Sequence[Episode] = (), *, is_simulated: bool = False
) -> list[EpisodeGroup]:
    """Return the incidents, the most harmful first, and then the other changes.

    Args:
        table: The series of a recording.
        anomalies: The unusual periods of its requests; each will be part of a change.
        is_simulated: Whether nothing happened before it, so that a bad start is an incident.
    """
    episodes = [each for series in table.series for each in find_episodes(series)]
    episodes = [_with_waiting(each, table) for each in episodes]
    episodes = [each for each in episodes if each.is_freeze or not each.is_usual]
    if is_simulated:  # the pauses of a simulated workload are part of its scenario
        episodes = [each for each in episodes if each.signal is not signals.SILENCE or each.waiting]
    return Detector(table, episodes, is_simulated=is_simulated).find_changes(anomalies)


class Detector:
    """Groups episodes into changes, and weighs and classifies these."""

    def __init__(
        self, table: SignalTable, episodes: list[Episode], *, is_simulated: bool = False
    ) -> None:
        self._is_simulated, self._length = is_simulated, table.end - table.start
        self._step, self._unit = table.step, unit_of(table)
        self._episodes = [each for each in episodes if not _is_few_downloads(each)]
        self._of_series: dict[Hashable, list[Episode]] = defaultdict(list)
        self._busy_units: dict[Hashable, set[int]] = defaultdict(set)
        for each in self._episodes:
            self._of_series[each.key].append(each)
            first, last = int(each.start / self._unit), int(each.end / self._unit)
            self._busy_units[_family_of(each)].update(range(first, last + 1))
        self._weights = {each: self._weigh(each) for each in self._episodes}
        timed = [each for each in table.series if each.signal is signals.LATENCY_METRIC]
        self._timed = {each.service for each in timed}
        self._threshold = _threshold_for(table, self._unit)

    def find_changes(self, anomalies: Sequence[Episode] = ()) -> list[EpisodeGroup]:
        """Return what `find_changes` does."""
        mix = [each for each in self._episodes if each.signal is signals.MIX and each.has_edge]
        others = [each for each in self._episodes if each.signal is not signals.MIX]
        groups = [*self._group(others), *self._group(mix)]
        weighed = [replace(each, weight=self._weigh_all(each)) for each in groups]
        changes = [self._with_kind(each) for each in weighed if each.weight >= 1]
        changes = [_confirmed(change, anomalies) for change in changes]
        for anomaly in anomalies:
            if not any(_shows(each, anomaly) for each in changes):
                changes.append(self._with_kind(self._as_change(anomaly), anomalies))
        changes = _with_whole_freezes(changes)
        jobs = [e for e in changes if e.kind == "recurring" and e.lead.signal is signals.MIX]
        changes = [replace(e, kind="mix") if _is_load_of_job(e, jobs) else e for e in changes]
        return sorted(changes, key=lambda each: (each.kind != "incident", -each.harm, -each.weight))

    def _as_change(self, anomaly: Episode) -> EpisodeGroup:
        """Return an anomaly with the episodes within it, which name its routes and services."""
        within = [each for each in self._episodes if _overlap_of(each, anomaly.period) == 1]
        within.sort(key=lambda each: (-_harm_of(each), -self._weights[each]))
        if anomaly.service or not any(each.signal is anomaly.signal for each in within):
            within.insert(0, anomaly)
        return EpisodeGroup(anomaly.start, anomaly.end, tuple(within), anomaly.score / LEAST_SCORE)

    def _with_kind(self, change: EpisodeGroup, anomalies: Sequence[Episode] = ()) -> EpisodeGroup:
        """Return a change with its kind; if it is an anomaly, the others show whether it recurs."""
        lead = change.lead
        alike = [each for each in anomalies if each.signal is lead.signal]
        kind = self._classify(change, alike or self._of_series[lead.key])
        is_slight = (
            lead in anomalies and lead.signal is signals.OWN_TIME and lead.rise < _SLIGHT_RISE
        )
        return replace(change, kind="slight" if is_slight else kind)

    def _weigh(self, episode: Episode) -> float:
        length = episode.length + self._step
        units = min(length / self._unit, _MOST_UNITS)
        if episode.signal.source == "traces" and not self._step:
            units = min(units, episode.observations / _CALLS_PER_UNIT)
            if _is_queue_by_chance(episode, length / self._unit):
                return 0.0
        # Without this discount, 100 incidents were false instead of 15.
        busy = (len(self._busy_units[_family_of(episode)]) - 1) * self._unit
        elsewhere = max(busy - length, 0) / max(self._length - length, self._unit)
        return _size_of(episode) * units * max(1 - elsewhere, 0)

    def _is_noticed(self, episode: Episode) -> bool:
        """Return whether users saw an episode, and it is large and long enough to matter."""
        if episode.signal is signals.LATENCY:
            return self._weights[episode] >= 1
        return episode.signal in _ALWAYS_HARMFUL

    def _group(self, episodes: list[Episode]) -> list[EpisodeGroup]:
        """Return changes without a weight; each has the bounds of what users noticed."""

        def rank(episode: Episode) -> tuple[float, bool, float]:
            harm = _harm_of(episode) if self._is_noticed(episode) else 0.0
            return -harm, episode.signal is signals.SHAPE, -self._weights[episode]

        changes: list[EpisodeGroup] = []
        for episode in sorted(episodes, key=rank):
            places = (n for n, each in enumerate(changes) if self._belongs_to(each, episode))
            if (place := next(places, None)) is None:
                changes.append(EpisodeGroup(episode.start, episode.end, (episode,)))
            else:
                changes[place] = self._extend(changes[place], episode)
        return changes

    def _belongs_to(self, change: EpisodeGroup, episode: Episode) -> bool:
        shared = min(episode.end, change.end) - max(episode.start, change.start) + self._step
        shorter, longer = sorted([episode.length, change.end - change.start])
        if shared <= 0:
            return False
        if shared > _LEAST_OVERLAP * (longer + self._step):
            return True
        if change.lead.is_at_start:  # a warm-up would hide an incident that begins near its end
            return False
        # Without this, two more periods were announced for the same incidents.
        begins_with_it = abs(episode.start - change.start) <= shorter + self._step
        # The requests that a freeze held up end together, and the services see only those ends.
        ends_with_it = (
            change.lead.signal is signals.LATENCY and abs(episode.end - change.end) <= shorter / 2
        )
        return begins_with_it or ends_with_it or (self._is_noticed(episode) and longer < LASTING)

    def _extend(self, change: EpisodeGroup, episode: Episode) -> EpisodeGroup:
        """Return a change with a further episode, which may show an earlier start or later end."""
        start, end = change.start, change.end
        is_comparable = episode.length < max(FAR_LONGER * (end - start), LASTING)
        is_comparable &= not (episode.is_at_start and episode.is_at_end)  # it leaves no usual time
        if self._is_noticed(episode) and not episode.name and is_comparable:
            start, end = min(start, episode.start), max(end, episode.end)
        elif is_comparable and self._shows_onset(episode, change):
            start = min(start, episode.start)
        return EpisodeGroup(start, end, (*change.episodes, episode))

    def _shows_onset(self, episode: Episode, change: EpisodeGroup) -> bool:
        """Return whether an episode is the first suspect, and a sure incident by itself.

        A service may be slow for a while before the requests as a whole show it.
        """
        is_first = episode.signal is signals.OWN_TIME and not change.suspects
        is_first &= not episode.is_at_start
        return is_first and self._weights[episode] >= _SURE * self._threshold

    def _weigh_all(self, change: EpisodeGroup) -> float:
        """Return the weight of a change as a multiple of what chance gives."""
        # Of each signal and service, only the heaviest episode counts; the others repeat it.
        heaviest: dict[tuple[signals.Signal, str | None], float] = defaultdict(float)
        # A lack of CPU slows a service and all its connections; a pause by chance hits only one.
        around_service: dict[str | None, float] = defaultdict(float)
        for each in change.episodes:
            weight = self._weights[each] * _overlap_of(each, change.period)
            if each.signal is signals.OWN_TIME:
                for service in filter(None, [each.service, each.name]):
                    around_service[service] += weight
            else:  # the shapes of all services follow the kind of work together
                key = each.signal, None if each.signal is signals.SHAPE else each.service
                heaviest[key] = max(heaviest[key], weight)
        for timed in self._timed:  # it was busy, but not slow; this gave six false incidents
            if (signals.LATENCY_METRIC, timed) not in heaviest:
                heaviest.pop((signals.RESOURCE_METRIC, timed), None)
        # Shapes confirm nothing else; added to other signals, they gave two false incidents.
        shape = heaviest.pop((signals.SHAPE, None), 0.0)
        total = sum(heaviest.values()) + max(around_service.values(), default=0.0)
        together = max(total, shape) / self._threshold
        alone = [self._weigh_alone(each) for each in change.episodes]
        if change.lead.signal is signals.LATENCY:
            together = min(together, self._weights[change.lead] / self._rank_of(change.lead))
        return max(together, *alone)

    def _weigh_alone(self, episode: Episode) -> float:
        """Return the weight of failures and of what all users saw; they need no other signal."""
        if episode.signal in _ALWAYS_HARMFUL:
            return episode.score / LEAST_SCORE
        if episode.signal is signals.OWN_FAILURES:  # users may not see it, so it counts half
            return episode.score / LEAST_SCORE / 2
        if episode.signal is signals.LATENCY and not episode.name:
            return self._weights[episode] / self._rank_of(episode)
        return 0.0

    def _rank_of(self, episode: Episode) -> int:
        """Return how many episodes of the series are as heavy; the k-th heaviest must weigh k.

        Without this rule, three more incidents were found, but 16 more were false.
        """
        weight = self._weights[episode]
        return sum(self._weights[each] >= weight for each in self._of_series[episode.key])

    def _classify(self, change: EpisodeGroup, others: list[Episode]) -> Kind:
        lead, seen = change.lead, {each.signal for each in change.episodes}
        has_errors = bool(seen & {signals.FAILURES, signals.ERROR_METRIC})
        is_lasting = lead.length > max(LASTING, BASELINE * self._step)
        if self._is_daily(lead, others, _FEWEST_DAYS_OF_ERRORS if has_errors else _FEWEST_DAYS):
            return "recurring"
        if lead.signal is signals.MIX:
            return "mix"
        if has_errors or lead.signal in signals.GAPS:
            return "incident"
        if is_lasting and not lead.has_edge and lead.rise < _DAILY_RISE:
            return "drift"
        if change.is_at_start and not self._is_simulated:
            return "shift" if is_lasting else "warm-up"
        is_slight = lead.rise < math.log(CLEARLY_SLOWER) or seen == {signals.RESOURCE_METRIC}
        return "shift" if is_lasting and lead.is_at_end and is_slight else "incident"

    def _is_daily(self, episode: Episode, others: list[Episode], fewest_days: int) -> bool:
        """Return whether the series does the same at this time on at least half of the days."""
        alike = [each for each in others if each.rise > episode.rise / 2]
        apart = np.array([each.start - episode.start for each in alike])
        days = np.round(apart / _DAY)
        is_on_time = np.abs(apart - days * _DAY) <= max(_SAME_TIME, self._step)
        return len(set(days[is_on_time])) >= max(fewest_days, self._length / _DAY / 2)


def unit_of(table: SignalTable) -> float:
    """Return the seconds for which an episode must last to weigh its size."""
    unit = min(_UNIT, (table.end - table.start) / BASELINE)
    return max(unit, 2 * table.width, 2 * table.step)


def _with_waiting(episode: Episode, table: SignalTable) -> Episode:
    """Return an episode; a gap gets its burst, and the bounds of requests that waited in it."""
    if episode.signal is not signals.SILENCE:
        return episode
    gap = ArrivalGap(episode.start, episode.end, episode.observations, math.exp(episode.rise))
    if burst := burst_after(gap, lambda start, end: table.count_starts(Period(start, end))):
        episode = episode._replace(burst=burst.extra, score=max(episode.score, burst.score))
    waiting = table.find_waiting(episode.period)
    if waiting.is_empty():
        return episode
    start, end, longest = waiting.select(pl.min("start"), pl.max("time", "duration")).row(0)
    return episode._replace(start=start, end=end, waiting=len(waiting), longest_wait=longest)


def _with_whole_freezes(changes: list[EpisodeGroup]) -> list[EpisodeGroup]:
    """Return the changes; each freeze takes in those that only show how the server caught up."""
    freezes = [each for each in changes if each.lead.is_freeze]
    others = [each for each in changes if not each.lead.is_freeze]
    whole = []
    for freeze in freezes:
        parts = [freeze, *(each for each in others if _is_aftermath(each, freeze.lead))]
        others = [each for each in others if each not in parts]
        episodes = tuple(episode for each in parts for episode in each.episodes)
        end, weight = max(each.end for each in parts), max(each.weight for each in parts)
        whole.append(replace(freeze, end=end, episodes=episodes, weight=weight))
    return [*whole, *others]


def _is_aftermath(change: EpisodeGroup, freeze: Episode) -> bool:
    begins_with_it = freeze.period.distance_to(change.start) <= freeze.length / 2
    return begins_with_it and change.period.length < FAR_LONGER * freeze.length


def _threshold_for(table: SignalTable, unit: float) -> float:
    """Return the weight that the heaviest change of a healthy recording may have.

    It grows with the logarithm of the number of series, as the largest of many values with an
    exponential tail does. A recording of a few minutes gives each series fewer chances.
    """
    series = max(sum(each.signal.is_noisy for each in table.series), math.e)
    chances = series * math.sqrt(min(unit / _UNIT, 1))
    return math.log(max(chances, min(series, _FEWEST_CHANCES)))


def _shows(change: EpisodeGroup, anomaly: Episode) -> bool:
    """Return whether a change covers an anomaly; a harmless one that is far longer does not."""
    is_comparable = change.period.length < FAR_LONGER * anomaly.length
    return change.period.overlaps(anomaly.period) and (change.is_disturbance or is_comparable)


def _confirmed(change: EpisodeGroup, anomalies: Sequence[Episode]) -> EpisodeGroup:
    """Return a change with at least the weight that its unusual period would have on its own.

    The weight of an episode falls as the recording grows, because the unit of time grows with it.
    But more healthy time makes a period of the requests clearer, not more doubtful.
    """
    weights = [
        anomaly.score / LEAST_SCORE
        for anomaly in anomalies
        if anomaly.signal is change.lead.signal and anomaly.service is None
        if _overlap_of(anomaly, change.period) == 1
    ]
    return replace(change, weight=max([change.weight, *weights]))


def _is_load_of_job(change: EpisodeGroup, jobs: list[EpisodeGroup]) -> bool:
    """Return whether an incident is only a slight slowdown for as long as a daily job runs."""
    is_slowdown = all(each.signal is signals.LATENCY for each in change.episodes)
    if change.kind != "incident" or not is_slowdown or change.lead.rise >= _DAILY_RISE:
        return False
    return any(
        min(job.end, change.end) - max(job.start, change.start)
        > max(job.period.length, change.period.length) / 2
        for job in jobs
    )


def _size_of(episode: Episode) -> float:
    """Return the rise of an episode as a multiple of one that clearly matters."""
    is_latency = episode.signal is signals.LATENCY
    return episode.rise / (math.log(CLEARLY_SLOWER) if is_latency else episode.signal.floor)


def _harm_of(episode: Episode) -> float:
    """Return the number of requests that failed or are missing, or what slow ones amount to.

    A request that is a hundred times as slow counts as a failure, one that is ten times as slow as
    a quarter of one, and one that is twice as slow as a fortieth.
    """
    if episode.signal is signals.LATENCY:
        return episode.observations * min(episode.rise / FAILURE, 1) ** 2
    if episode.signal in signals.SEEN_BY_USERS:
        return episode.observations * (episode.level - episode.usual)
    return 0.0


def _overlap_of(episode: Episode, period: Period) -> float:
    """Return 1 if an episode and a period share half of their time or more, and else less."""
    shared = min(episode.end, period.end) - max(episode.start, period.start)
    covered = max(episode.end, period.end) - min(episode.start, period.start)
    return min(2 * max(shared, 0) / covered, 1) if covered else 1.0


def _family_of(episode: Episode) -> Hashable:
    """Return what identifies the series that measure the same, as a service's p90 and p99 do."""
    return (episode.signal, episode.service) if episode.signal.source == "metrics" else episode.key


def _is_queue_by_chance(episode: Episode, units: float) -> bool:
    """Return whether an episode is no more than a queue that forms and dissolves by itself."""
    is_brief = units < _QUEUE_UNITS and episode.observations < _QUEUE_CALLS
    return episode.signal.is_noisy and is_brief and episode.rise < _QUEUE_RISE


def _is_few_downloads(episode: Episode) -> bool:
    is_of_route = episode.signal is signals.LATENCY and bool(episode.name)
    return is_of_route and episode.observations < _FEWEST_OF_ROUTE
