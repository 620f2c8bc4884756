"""The fault table, with a row for each fault episode and each stream that it degraded.

The episode determines which streams are significantly worse, and until when. All values are
computed by `measure` for the interval shown in the row, and may be an `OpenFigure`.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from typing import Literal, TypeAlias

from foundation_lab.analytics.fault_effects.comparison import MUCH_SLOWER, Pair
from foundation_lab.analytics.fault_effects.end_to_end import is_replaced
from foundation_lab.analytics.fault_effects.episodes import (
    FaultEpisode,
    Occurrence,
    WorkEffect,
    effect_within,
    lateness,
    period_of,
    recovery_from_lost_traffic,
)
from foundation_lab.analytics.fault_effects.periods import FEWEST, grossly_worse, observed_spans
from foundation_lab.analytics.fault_effects.recovery import FaultPeriod, Recovery
from foundation_lab.analytics.streams.end_to_end import derived_name, have_same_figures, is_derived
from foundation_lab.analytics.streams.significance import change_size
from foundation_lab.analytics.streams.unfinished import Unfinished, unfinished_in
from foundation_lab.recording.sessions.labels import noun_for
from foundation_lab.recording.work.kinds import JOURNEYS, MESSAGES, SESSIONS, Kind, end_to_end_name
from foundation_lab.stream_metrics.items import ROUNDING, Items
from foundation_lab.stream_metrics.measure import Metrics
from foundation_lab.stream_metrics.metrics import KEY_PERCENTILES, METRICS
from foundation_lab.stream_metrics.open_figures import measure_for_search, nearest
from foundation_lab.stream_metrics.study import Study

Baseline: TypeAlias = Literal["no faults", "other faults", "before"]
"""A rerun without any fault, a rerun with all faults but one, or the time before the first."""

Outcome: TypeAlias = Literal[
    "recovered", "left stuck work", "not recovered", "unknown", "no harm", "violation"
]


@dataclass(frozen=True)
class FaultRow:
    """The effect of a set of faults on one stream.

    Attributes:
        faults: The faults, which acted together.
        kind: The kind of work.
        group: The client, queue or protocol, or ``None`` for several combined.
        stream: The name of this work in a table.
        start: The start of the first fault, or of the earliest work that it interrupted.
        end: When the stream recovered, or else the end of the observation.
        compared_with: The source of the `baseline`.
        baseline_end: The end of the baseline interval, which equals `end` for a rerun.
        baseline: The metrics without the faults.
        metrics: The metrics with the faults, for work that started between `start` and `end`.
        effect: The test behind this row.
        is_isolated: False if reruns without single faults do not show which of them did the harm.
        culprits: The faults that its recovery waits for, if those are not all of them.
        violates: The rules that hold in a rerun without any one of the faults.
        may_violate: Whether the faults of the run violate a rule, but it is not known which do.
        publishers: The clients of the run that only publish.
    """

    faults: tuple[Occurrence, ...]
    kind: Kind
    group: str | None
    stream: str
    start: float
    end: float
    compared_with: Baseline
    baseline_end: float
    baseline: Metrics
    metrics: Metrics
    effect: WorkEffect = field(repr=False, compare=False)
    is_isolated: bool = True
    culprits: tuple[Occurrence, ...] = field(default=(), repr=False, compare=False)
    violates: tuple[str, ...] = ()
    may_violate: bool = False
    publishers: tuple[str, ...] = field(default=(), repr=False, compare=False)

    @property
    def is_of_publisher(self) -> bool:
        """Whether it has the journeys of one of the `publishers`."""
        return self.kind == JOURNEYS and self.group in self.publishers

    @property
    def is_harmed(self) -> bool:
        """Whether the stream is significantly worse than its baseline."""
        return bool(self.effect.harmed)

    @cached_property
    def is_trouble(self) -> bool:
        """Whether the degradation is more than a slight delay."""
        is_slower = any(
            self.worsening(metric) > math.log(MUCH_SLOWER) for metric in KEY_PERCENTILES
        )
        return self.effect.is_trouble or (self.is_harmed and is_slower)

    @property
    def may_be_chance(self) -> bool:
        """Whether its only harm is a stray failure or two, which no rerun has tied to the faults.

        One failed vote in eight reads as an error rate of 12.5 %, although a lossy network fails
        one now and then at any time.
        """
        failed = self.metrics.failed
        are_stray = failed < min(FEWEST, self.metrics.count / 2) and not self.metrics.stuck
        return self.compared_with == "before" and self.degraded == ["error_rate"] and are_stray

    @property
    def outcome(self) -> Outcome:
        """How the degradation ended."""
        if not self.is_harmed:
            if self.violates or self.may_violate:
                return "violation" if self.violates else "unknown"
            has_baseline = self.baseline.count or self.compared_with != "before"
            return "no harm" if has_baseline else "unknown"
        if self.effect.recovery.time is not None:
            return "recovered"
        if self.recovered_at is not None:
            return "left stuck work"
        return "not recovered" if self.effect.recovery.is_lasting else "unknown"

    @property
    def recovered_at(self) -> float | None:
        """When new work was again served as in the baseline, if the run shows a recovery."""
        faults = self.culprits or self.faults
        return _recovery_time(self.effect, faults) if self.is_harmed else None

    @property
    def unfinished(self) -> Unfinished:
        """The work from its interval that was still in flight at the end of the run."""
        pair = self.effect.pair.whole
        return unfinished_in(pair.after, pair.horizons[1], self.start, self.end)

    @cached_property
    def degraded(self) -> list[str]:
        """The metrics that degraded, largest change first."""
        harmed, found = self.effect.harmed, []

        def worse(*metrics: str, by: float = self.effect.pair.thresholds.harm) -> list[str]:
            return [metric for metric in metrics if self.worsening(metric) > math.log1p(by)]

        if "errors" in harmed or "unfinished" in harmed:
            found += worse("error_rate", by=0)
        if "wait" in harmed:  # a few victims show only in the mean
            found += worse(*KEY_PERCENTILES) or worse("mean")
        found.sort(key=self.worsening, reverse=True)
        if "rate" in harmed or (harmed and not found):  # prefer failures and delays if any
            found += worse("throughput")
        return found

    @property
    def size(self) -> float:
        """The largest change, weighted so that 9 failures in 10 rank below 500 in 1,000."""
        change = max(map(self.worsening, self.degraded[:1] or ("error_rate", *KEY_PERCENTILES)))
        return change * math.log1p(max(self.metrics.count, 1))

    def worsening(self, metric: str) -> float:
        """Return the `change_size` of a metric, positive if it became worse."""
        before, after = getattr(self.baseline, metric), getattr(self.metrics, metric)
        if metric == "error_rate" and not self.baseline.count:
            before = 0
        if metric != "error_rate":  # work that looks stuck is harmed, even if it may yet succeed
            before, after = nearest(before, after)
        return change_size(metric, before, after) * (-1 if metric == "throughput" else 1)


def fault_rows(episodes: Sequence[FaultEpisode], compared_with: Baseline) -> list[FaultRow]:
    """Return the rows for consecutive episodes, grouped by episode, worst first.

    If no ordinary stream was harmed, the one that changed most gets a row. End-to-end rows follow
    the others, unless only they show harm, or more than a slight delay.
    """
    groups, since = [], -math.inf
    for episode in episodes:
        ordinary = [effect for effect in episode.effects if not is_derived(effect.pair.kind)]
        harms = [harm for of_kind in ordinary for harm in _harms(episode, of_kind)]
        streams = [e for e in episode.of_pairs if group_of(e.pair) and not e.pair.is_new]
        harms, streams = (
            [each for each in effects if not is_replaced(each.pair, episode.publishers)]
            for effects in (harms, streams)
        )
        further = [effect for effect in episode.harmed_streams if is_derived(effect.pair.kind)]
        context = episode, compared_with, since, episodes[0].period.start
        rows, end_to_end = (
            sorted(_rows(effects, *context), key=_rank, reverse=True)
            for effects in (harms or streams or ordinary, further)
        )
        rows = (rows if harms else rows[:1]) + end_to_end
        groups.append(sorted(rows, key=lambda row: (row.is_harmed, row.is_trouble), reverse=True))
        since = max((row.end for row in rows if row.is_harmed), default=since)
    groups = sorted(filter(None, groups), key=lambda rows: _rank(rows[0]), reverse=True)
    return [row for rows in groups for row in rows]


def without_copies(rows: Sequence[FaultRow]) -> list[FaultRow]:
    """Return the rows to display, which omit a queue that only repeats a publisher's journeys."""
    return [row for row in rows if displayed_for(row, rows) is row]


def displayed_for(row: FaultRow, rows: Sequence[FaultRow]) -> FaultRow:
    """Return the journeys that a queue's row only repeats, or else the row itself."""
    same = (
        own
        for own in rows
        if row.kind == MESSAGES and own.is_of_publisher
        if (own.faults, own.compared_with) == (row.faults, row.compared_with)
        if have_same_figures(row.metrics.values, own.metrics.values)
    )
    return next(same, row)


def narrowed(row: FaultRow, episode: FaultEpisode, faults: Sequence[Occurrence]) -> FaultRow:
    """Return a row of an episode for some of its faults, whose times then decide its interval."""
    if len(faults) == len(row.faults):
        return row
    part = episode._replace(faults=tuple(faults), period=period_of(faults, episode.period.until))
    effect = effect_within(row.effect, part.period)
    if not effect.harmed:  # only its journeys or its whole kind of work show the harm
        return replace(row, faults=part.faults)
    return _rows([effect], part, row.compared_with, row.start, part.period.start)[0]


def with_recovery_of(own: FaultRow, row: FaultRow) -> FaultRow:
    """Return a joint row that ends as its `narrowed` one does, if it waited for a later fault."""
    ends_sooner = max(each.end for each in own.faults) < max(each.end for each in row.faults)
    if not ends_sooner or own.recovered_at is None:
        return row
    pair = own.effect.pair.whole
    before, after = (metrics_in(side, pair.horizons[1], row.start, own.end) for side in pair.runs)
    ending = {"end": own.end, "baseline_end": own.end, "effect": own.effect, "culprits": own.faults}
    return replace(row, **ending, baseline=before, metrics=after)  # type: ignore[arg-type]


def metrics_in(
    work: Items,
    horizon: tuple[float, float],
    start: float,
    end: float,
    metrics: Collection[str] = METRICS,
) -> Metrics:
    """Return the metrics of one side of a row."""
    study = Study.of({"": work}, horizon)
    return measure_for_search(study, periods=[(start, end)], metrics=metrics)[0]


def new_streams(episodes: Sequence[FaultEpisode]) -> list[tuple[Kind, str, int]]:
    """Return the streams that exist only with the faults, each with its number of items."""
    kinds = (each.of_kind for episode in episodes[:1] for each in episode.effects)
    return [
        (work.kind, group, len(work.after.of_group(group)))
        for work in kinds
        for group in work.after.groups
        if not is_derived(work.kind) and not len(work.before.of_group(group))
    ]


def _rank(row: FaultRow) -> tuple[bool, bool, bool, float, int]:
    """Return a sort key. A mere drop in arrivals ranks last, as its cause is usually upstream."""
    is_direct = row.effect.harmed != ("rate",)
    return row.is_harmed, row.is_trouble, is_direct, row.size, row.metrics.count


def _harms(episode: FaultEpisode, of_kind: WorkEffect) -> list[WorkEffect]:
    """Return the degraded streams of one kind, plus their combination if that reveals more."""
    whole, *tested = (each for each in episode.of_pairs if each.pair.kind == of_kind.pair.kind)
    victims = sorted((effect for effect in tested if effect.harmed), key=lateness)
    if whole.harmed and (not victims or whole.is_trouble > any(v.is_trouble for v in victims)):
        victims.append(whole)
    if victims:  # together, the streams may show a later recovery than any of them alone
        victims[-1] = victims[-1]._replace(recovery=of_kind.recovery)
    return [*victims, *_harms_to_untested_streams(whole, tested, episode.period)]


def _harms_to_untested_streams(
    whole: WorkEffect, tested: list[WorkEffect], period: FaultPeriod
) -> Iterator[WorkEffect]:
    """Yield severe degradation in new streams, and in those too numerous to be paired."""
    pooled = whole.pair.whole
    known = {group_of(effect.pair) for effect in (whole, *tested) if not effect.pair.is_new}
    for group in sorted({*pooled.before.groups, *pooled.after.groups} - known):
        pair = pooled.of_group(group)
        usual, affected = whole.usual.of_group(group), whole.affected.of_group(group)
        if harmed := grossly_worse(pair, usual, affected):
            recovery = Recovery(whole.recovery.time if whole.harmed else None)
            yield WorkEffect(pair, harmed, recovery, usual, affected, pooled)
        elif not whole.harmed and (back := recovery_from_lost_traffic(pair, period)):
            yield WorkEffect(pair, ("rate",), back, usual, affected, pooled)


def _rows(
    effects: Sequence[WorkEffect],
    episode: FaultEpisode,
    compared_with: Baseline,
    since: float,
    first_fault: float,
) -> list[FaultRow]:
    """Return the row of each effect. Their metrics are measured together."""
    if not effects:
        return []
    ordinary = (each.of_kind for each in episode.effects if not is_derived(each.pair.kind))
    uses = Counter(name for work in ordinary for name in work.after.groups)
    rows, before, after = [], [], []
    for effect in effects:
        pair = effect.pair.whole
        horizon, kind, group = pair.horizons[1], pair.kind, group_of(pair)
        start = _start_with_interrupted_work(effect, episode.period.start, since)
        calm = period = start, _end(effect, episode, compared_with)
        if compared_with == "before":
            calm = horizon[0], _start_with_interrupted_work(effect, first_fault, -math.inf)
        if group is not None and kind.name == SESSIONS.name:
            kind = kind._replace(noun=noun_for([group]))
        stream = episode.faults, kind, group, _name(kind, group, uses)
        rows.append(partial(FaultRow, *stream, *period, compared_with, calm[1], effect=effect))
        before.append((pair.before, horizon, calm))
        after.append((pair.after, horizon, period))
    sides = measure_for_search(Study.of_parts([*before, *after]), "setting")
    return [
        row(sides[place], sides[len(rows) + place], publishers=episode.publishers)
        for place, row in enumerate(rows)
    ]


def _name(kind: Kind, group: str | None, uses: Counter[str]) -> str:
    if kind == JOURNEYS and group is not None:
        return end_to_end_name(group)
    if is_derived(kind):
        return derived_name(kind, group, uses)
    name = f"all {kind.plural}" if group is None else group
    return f"{name} ({kind.plural})" if uses[name] > 1 else name


def group_of(pair: Pair) -> str | None:
    """Return the stream of some work, or ``None`` if it has several."""
    groups = {*pair.before.groups, *pair.after.groups}
    return groups.pop() if len(groups) == 1 else pair.group


def _start_with_interrupted_work(effect: WorkEffect, fault_start: float, since: float) -> float:
    """Return the start of a fault, or of the earliest in-flight work that it affected.

    Work that started before `since` belongs to an earlier episode.
    """
    earlier = effect.pair.whole.after.begun_in(since, fault_start - ROUNDING)
    in_flight = earlier[earlier.end >= fault_start - ROUNDING]
    ordinary = effect.usual.elapsed[~effect.usual.is_lost].max(initial=0)
    was_stuck = in_flight.is_lost & (fault_start - in_flight.start > (ordinary or math.inf))
    is_victim = in_flight.is_failed | (in_flight.elapsed > ordinary + ROUNDING)
    return float(in_flight.start[is_victim & ~was_stuck].min(initial=fault_start))


def _end(effect: WorkEffect, episode: FaultEpisode, compared_with: Baseline) -> float:
    period, time = episode.period, _recovery_time(effect, episode.faults)
    if effect.harmed and time is not None:
        stuck = effect.affected.start[effect.affected.is_lost]
        return float(max(time, stuck.max(initial=-math.inf) + 2 * ROUNDING))
    if effect.harmed and (effect.recovery.is_lasting or compared_with != "before"):
        return period.until
    return max(end for _, end in observed_spans(episode.faults, period.until))


def _recovery_time(effect: WorkEffect, faults: Sequence[Occurrence]) -> float | None:
    keeps_losing_work = any(fault.is_open for fault in faults)
    if effect.recovery.time is None and not keeps_losing_work:
        return effect.served_from
    return effect.recovery.time
