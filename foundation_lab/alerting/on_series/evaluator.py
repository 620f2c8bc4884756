"""Evaluation of rules over series at ticks, with the results of Prometheus.

A running simulation evaluates one tick after the other, a backtest thousands at once. The results
are equal.
"""

from __future__ import annotations

import re
from collections import Counter
from dataclasses import dataclass
from itertools import chain, repeat
from operator import attrgetter
from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.alerting.on_series.estimates import ConfirmingEvaluation, confirmed
from foundation_lab.alerting.on_series.missing_history import beginnings
from foundation_lab.alerting.on_series.notes import notes_on, time_text
from foundation_lab.alerting.on_series.plan import ALERTS, SINCE, GroupTicks, PlannedRule, planned
from foundation_lab.alerting.on_series.rules import (
    EVERY,
    AlertRule,
    RecordingRule,
    RuleGroup,
    default_interval,
    series_rules,
)
from foundation_lab.alerting.promql import PROMETHEUS
from foundation_lab.alerting.promql.blocks import STALE, Piece
from foundation_lab.alerting.promql.evaluation import Evaluation
from foundation_lab.alerting.promql.labels import NAME, Keys, labels_of
from foundation_lab.alerting.promql.parsing import parse
from foundation_lab.alerting.promql.store import SampleStore
from foundation_lab.alerting.promql.vectors import Vector, merged
from foundation_lab.alerting.templates.printing import QuerySample
from foundation_lab.telemetry.promql.expression import walk
from foundation_lab.telemetry.promql.selector import (
    WHOLE_PAST,
    Selector,
    Subquery,
    Window,
    reach,
)
from foundation_lab.units.clock import WallClock

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from foundation_lab.alerting.on_events.alert import State, Transition
    from foundation_lab.alerting.on_series.alerts import Active, SeriesAlerts
    from foundation_lab.alerting.on_series.estimates import Confirmations
    from foundation_lab.alerting.promql.blocks import Flags, Integers
    from foundation_lab.alerting.promql.labels import Labels
    from foundation_lab.alerting.promql.vectors import Fail
    from foundation_lab.telemetry.metrics.series import SeriesSource
    from foundation_lab.telemetry.promql.expression import Expression

_CELLS: Final = 100_000
"""About how many values an operation has at once, so that they fit into the processor's cache."""


@dataclass
class RuleFailure:
    """Ticks at which a rule had no result; its alerts keep their states meanwhile.

    Attributes:
        rule: The name of the rule.
        reason: Why the expression had no result.
        first: The time of the first such tick in seconds.
        ticks: The number of such ticks.
    """

    rule: str
    reason: str
    first: float
    ticks: int

    def __str__(self) -> str:
        return self.text(WallClock())

    def text(self, clock: WallClock) -> str:
        """Return the failure as a note, with the time on a clock."""
        when = f"{self.ticks} ticks from {time_text(clock, 1000 * self.first)} on"
        return f"rule {self.rule!r}: no result at {when}: {self.reason}"


class SeriesEvaluator:
    """Evaluates groups of rules over the series of a source.

    Args:
        groups: The groups, or single rules, which form one group.
        source: The series.
        every: The seconds between two samples, and between two evaluations of single rules.
        start: The time of the first tick or, if it is not a multiple of the interval, before it.
        interval: The interval of groups without their own; by default `default_interval`.
        prometheus: The major version of Prometheus.
        epoch: The Unix time of time 0.
        begins: For imported data, the time of their first sample; see `missing_history`.
        confirmations: The result of `confirmations` after an earlier evaluation of these rules.
        phases: For each group, the seconds from the multiples of its interval to its ticks.

    Attributes:
        rules: All alert rules.
        expressions: The expressions of all alert rules and recording rules.
        metrics: The metrics that the rules read from the source.
        failures: The rules that had no result at some ticks.
    """

    def __init__(
        self,
        groups: Sequence[RuleGroup | AlertRule | RecordingRule],
        source: SeriesSource,
        *,
        every: float = EVERY,
        start: float = 0.0,
        interval: float | None = None,
        prometheus: int = PROMETHEUS,
        epoch: float = 0.0,
        begins: float | None = None,
        confirmations: Confirmations | None = None,
        phases: Sequence[float] = (),
    ) -> None:
        usual = default_interval(every, prometheus) if interval is None else interval
        steps: list[PlannedRule] = []
        for group, phase in zip(
            series_rules(groups, every), chain(phases, repeat(0.0)), strict=False
        ):
            length = float(usual if group.interval is None else group.interval)
            schedule = GroupTicks(round(1000 * length), round(1000 * phase))
            steps += [
                PlannedRule(n, rule, group, schedule)
                for n, rule in enumerate(group.rules, len(steps))
            ]
        self._steps = steps
        _tell_apart([step.alerts for step in steps if step.alerts is not None])
        self._next = {s.schedule: s.schedule.first_from(round(start * 1000)) for s in steps}
        self.rules = tuple(step.rule for step in steps if isinstance(step.rule, AlertRule))
        self.expressions = [step.expression for step in steps]
        self.failures: list[RuleFailure] = []
        # A selector without a name may read what rules write.
        written = {ALERTS, SINCE, "", *(step.rule.name for step in steps if step.alerts is None)}
        self.metrics = sorted({each.name for step in steps for each in step.selectors} - written)
        self._querying = [step.alerts for step in steps if step.alerts and step.alerts.queries]
        reaches = [reach(step.expression) + step.offset / 1000 for step in steps]
        self._begins = None if begins is None else round(begins * 1000)
        self._confirmations = confirmations or {}
        imported = begins is not None
        longest = WHOLE_PAST if self._querying else max([0.0, *reaches])
        self._store = SampleStore(
            source,
            self.metrics,
            longest,
            usual,
            prometheus=prometheus,
            epoch=epoch,
            imported=imported,
        )
        self._every = round(every * 1000)
        self._late = 0  # milliseconds from an evaluation to its changes; see `finish`
        self._stages = planned(steps, self._store)
        self._shared = _shared(steps, written)

    @property
    def active(self) -> dict[str, State]:
        """The states of pending and firing alerts by alert id."""
        alerts = (each for step in self._steps if step.alerts for each in step.alerts.open.values())
        return {each.alert_id: "pending" if each.firing_at is None else "firing" for each in alerts}

    def notes(self, clock: WallClock) -> tuple[str, ...]:
        """Return, after `evaluate`, the notes on selectors without series, and the failures."""
        failures = (each.text(clock) for each in self.failures)
        return (*notes_on(self._steps, self._store, clock), *failures)

    def evaluate_at(self, tick: float) -> list[Transition]:
        """Evaluate the groups that are due at a tick, given in seconds; return the changes.

        Ticks ascend. Samples up to and including the tick are read from the source.
        """
        now = round(tick * 1000)
        due = {schedule: np.array([now]) for schedule, at in self._next.items() if at <= now}
        self._next |= {schedule: schedule.first_from(now + 1) for schedule in due}
        self._store.read(now, now, latest=True)
        transitions = self._block(due)
        self._store.forget(now)
        return transitions

    def evaluate(self, until: float) -> list[Transition]:
        """Evaluate all ticks up to and including a time in seconds; return the changes."""
        end = round(until * 1000)
        begin = min(self._next.values(), default=end + 1)
        self._store.read(begin, end)
        if self._begins is not None:
            for rule, beginning in beginnings(self._steps, self._store, self._begins).items():
                rule.beginning = beginning
        transitions: list[Transition] = []
        ticks = min(max(_CELLS // max(self._store.series, 1), 256), 4096)
        while begin <= end:
            stop = min(end + 1, begin + min(self._next).interval * ticks)
            due = {s: np.arange(at, stop, s.interval) for s, at in self._next.items() if at < stop}
            self._next |= {schedule: schedule.first_from(stop) for schedule in due}
            transitions += self._block(due)
            begin = min(self._next.values())
        return transitions

    def confirmations(self, until: float) -> Confirmations:
        """Return, after `evaluate`, what filled windows say of early alerts; see `estimates`."""
        end = round(until * 1000)
        return {
            condition: confirmed(condition, min(filled, end), self._store)
            for step in self._steps
            if step.beginning is not None and step.beginning.guessed
            for condition, filled in step.beginning.estimates.items()
        }

    def finish(self, until: float) -> list[Transition]:
        """Evaluate the groups that are due exactly when a run ends; return the changes.

        A run takes no sample at its end, so they are evaluated on the last samples, which they
        would never see otherwise. Version 2 leaves this tick out.
        """
        end, self._late = round(until * 1000), self._every
        if self._store.version == 2 or end < self._every:
            return []
        due = [s for s, at in self._next.items() if at == end and s.interval > self._every]
        return self._block(dict.fromkeys(due, np.array([end - self._every])))

    def _block(self, due: Mapping[GroupTicks, Integers]) -> list[Transition]:
        """Evaluate all rules at the ticks that are given for their schedules."""
        found: dict[int, list[Transition]] = {}
        evaluations: dict[tuple[GroupTicks, int], Evaluation] = {}
        with np.errstate(all="ignore"):
            for steps, tick_by_tick in self._stages:
                if not tick_by_tick:
                    self._run(steps, due, evaluations, found)
                    continue
                ticks: dict[int, dict[GroupTicks, Integers]] = {}
                for schedule in due.keys() & {step.schedule for step in steps}:
                    for tick in due[schedule].tolist():
                        ticks.setdefault(tick, {})[schedule] = np.array([tick])
                for tick in sorted(ticks):
                    self._run(steps, ticks[tick], {}, found)
            for alerts in self._querying:
                alerts.answer_queries(self._query)
        if not found:
            return []
        # Changes at the same tick stay in the order of the rules and labels.
        return sorted(chain(*(found[number] for number in sorted(found))), key=attrgetter("time"))

    def _run(
        self,
        steps: Iterable[PlannedRule],
        due: Mapping[GroupTicks, Integers],
        evaluations: dict[tuple[GroupTicks, int], Evaluation],
        found: dict[int, list[Transition]],
    ) -> None:
        """Add the changes of rules to `found`; rules with the same ticks share an evaluation."""
        for step in steps:
            if step.schedule in due:
                key = (step.schedule, step.offset)
                if key not in evaluations:
                    evaluations[key] = self._evaluation(due[step.schedule] - step.offset)
                if changes := self._step(step, evaluations[key]):
                    found.setdefault(step.number, []).extend(changes)

    def _evaluation(self, ticks: Integers) -> Evaluation:
        evaluation = Evaluation(self._store, ticks, self._shared)
        evaluation.now = ticks
        return evaluation

    def _query(self, time: int, text: str) -> list[QuerySample]:
        """Return the result of the function ``query`` of templates."""
        evaluation = self._evaluation(np.array([time]))
        keys, values, present = evaluation.vector(parse(text))
        if evaluation.failures:
            raise ValueError(*evaluation.failures)
        rows = sorted(np.flatnonzero(present[:, 0]).tolist(), key=keys.__getitem__)
        if order := re.match(r"\s*(?:(sort_desc|topk)|sort|bottomk)\b", text):
            rows.sort(key=lambda row: values[row, 0], reverse=bool(order[1]))
        return [QuerySample(dict(keys[row]), float(values[row, 0])) for row in rows]

    def _step(self, step: PlannedRule, evaluation: Evaluation) -> list[Transition]:
        """Evaluate one rule, write its series, and return the changes of its alerts."""
        ticks, alerts = evaluation.ticks, step.alerts
        vector = self._result(step, evaluation)
        if not (vector.keys or evaluation.failures or step.tables or (alerts and alerts.open)):
            return []
        if step.beginning is not None:
            vector = step.beginning.known(ticks, vector)
        vector = _labelled(step, vector, evaluation._fail)
        failed = np.zeros(len(ticks), bool)
        for each in evaluation.failures.values():
            failed |= each
        cleared: list[int] = []
        if step.limit:
            excess = vector.present.sum(axis=0) > step.limit
            evaluation._fail(excess, f"more series than the group's limit of {step.limit}")
            vector = vector._replace(present=vector.present & ~excess)
            cleared = np.flatnonzero(excess[~failed]).tolist()
            failed |= excess & (alerts is None)
        columns: Sequence[int] = range(len(ticks))
        if evaluation.failures:
            self._note(step.rule, evaluation)
            ticks, columns = ticks[~failed], np.flatnonzero(~failed).tolist()
            vector = Vector(vector.keys, vector.values[:, ~failed], vector.present[:, ~failed])
            if not len(ticks):
                return []
        if alerts is None:
            self._write(step, step.rule.name, ticks, vector)
            return []
        transitions, active = alerts.update(
            ticks + step.offset + self._late, vector, columns, cleared
        )
        if step.beginning is not None:
            step.beginning.see(transitions)
        self._write_alerts(step, ticks, active)
        return transitions

    def _result(self, step: PlannedRule, evaluation: Evaluation) -> Vector:
        """Return the series of a rule's expression; `evaluation` gets the failures."""
        evaluation.failures, evaluation.delays = {}, step.delays
        beginning = step.beginning
        if not self._confirmations or beginning is None or not beginning.estimates:
            return evaluation.vector(step.expression)
        own = ConfirmingEvaluation(self._store, evaluation.ticks, self._confirmations)
        own.failures, own.delays = evaluation.failures, step.delays
        vector = own.vector(step.expression)
        if own.refuted_until is not None:
            beginning.refuted_until = max(own.refuted_until, beginning.refuted_until or 0)
        return vector

    def _write_alerts(self, step: PlannedRule, ticks: Integers, active: Sequence[Active]) -> None:
        if ALERTS in step.tables:
            self._write(step, ALERTS, ticks, _states(active, len(ticks)))
        if SINCE in step.tables:
            self._write(step, SINCE, ticks, _since(active, len(ticks), self._store.epoch))

    def _write(self, step: PlannedRule, name: str, ticks: Integers, vector: Vector) -> None:
        """Add series to the store, with a stale marker where a series ends."""
        before = step.written.get(name, set())
        table, now = step.tables[name], set()
        pieces = []
        rows = {labels: row for row, labels in enumerate(vector.keys)}
        for labels in {*rows, *before}:
            row = rows.get(labels)
            present = np.zeros(len(ticks), bool) if row is None else vector.present[row]
            ended = ~present & np.concatenate([[labels in before], present[:-1]])
            kept = present | ended
            if kept.any():
                values = np.full(len(ticks), STALE)
                if row is not None:
                    values[present] = vector.values[row][present]
                pieces.append(Piece(labels, ticks[kept], values[kept]))
            if present[-1]:
                now.add(labels)
        table.extend(pieces)
        step.written[name] = now

    def _note(self, rule: AlertRule | RecordingRule, evaluation: Evaluation) -> None:
        noted = np.zeros(len(evaluation.ticks), bool)
        for reason, failed in evaluation.failures.items():
            ticks = failed & ~noted
            noted |= failed
            count = int(ticks.sum())
            if not count:
                continue
            known = [
                each for each in self.failures if (each.rule, each.reason) == (rule.name, reason)
            ]
            if known:
                known[0].ticks += count
            else:
                first = float(evaluation.ticks[ticks.argmax()]) / 1000
                self.failures.append(RuleFailure(rule.name, reason, first, count))


def _tell_apart(rules: Sequence[SeriesAlerts]) -> None:
    """Give the alerts of rules with the same name ids of their own."""
    names = Counter(each.rule.name for each in rules)
    known: Counter[tuple[str, Labels]] = Counter()
    for each in rules:
        if names[each.rule.name] > 1:
            each.name_all_labels()
            own = (each.rule.name, labels_of(each.rule.labels))
            each.twins = known[own]
            known[own] += 1


def _labelled(step: PlannedRule, vector: Vector, fail: Fail) -> Vector:
    """Return the series with the labels of the rule."""
    if step.alerts is not None:
        return step.alerts.labelled(vector, fail)
    own = {**step.rule.labels, NAME: step.rule.name}
    keys = Keys(labels_of({**dict(labels), **own}) for labels in vector.keys)
    return merged(vector._replace(keys=keys), fail)


def _shared(steps: Iterable[PlannedRule], written: set[str]) -> dict[int, int]:
    """Return ids of equal expressions that can be calculated once for all rules."""
    equal: dict[Expression, list[int]] = {}
    for step in steps:
        for part in walk(step.expression):
            names = {each.name for each in walk(part) if isinstance(each, Selector)}
            if names and not names & written and not isinstance(part, Window | Subquery):
                equal.setdefault(part, []).append(id(part))
    return {each: same[0] for same in equal.values() for each in same if len(same) > 1}


def _states(active: Sequence[Active], ticks: int) -> Vector:
    rows: dict[Labels, Flags] = {}
    for each in active:
        own = {**dict(each.labels), NAME: ALERTS, "alertstate": each.state}
        rows.setdefault(labels_of(own), np.zeros(ticks, bool))[each.begin : each.end] = True
    present = np.array(list(rows.values()), bool).reshape(-1, ticks)
    return Vector(Keys(rows), present.astype(float), present)


def _since(active: Sequence[Active], ticks: int, epoch: float) -> Vector:
    keys = Keys(dict.fromkeys(labels_of({**dict(e.labels), NAME: SINCE}) for e in active))
    values, present = np.zeros((len(keys), ticks)), np.zeros((len(keys), ticks), bool)
    for each in active:
        row = keys.row(labels_of({**dict(each.labels), NAME: SINCE}))
        values[row, each.begin : each.end] = (each.since / 1000 + epoch) // 1
        present[row, each.begin : each.end] = True
    return Vector(keys, values, present)
