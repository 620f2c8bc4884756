"""The order in which rules over series are evaluated, so that most take many ticks at once.

At each tick, Prometheus evaluates rules in the order of their file: a rule sees what earlier rules
have written at this tick, and what later rules had written before. Here a rule is evaluated after
all rules that it reads, and the samples of later ones count with a delay of 1 ms. Only rules that
read each other in a cycle, and a few subqueries, need one tick after the other.
"""

from __future__ import annotations

from functools import reduce
from operator import and_
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.alerting.on_series.alerts import SeriesAlerts
from foundation_lab.alerting.on_series.rules import AlertRule
from foundation_lab.alerting.promql.blocks import MetricTable
from foundation_lab.alerting.promql.labels import ALERT, NAME, accepts
from foundation_lab.telemetry.promql.expression import walk
from foundation_lab.telemetry.promql.selector import Selector, Subquery

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.alerting.on_series.missing_history import Beginning
    from foundation_lab.alerting.on_series.rules import RecordingRule, RuleGroup
    from foundation_lab.alerting.promql.labels import Labels
    from foundation_lab.alerting.promql.store import SampleStore
    from foundation_lab.telemetry.promql.expression import Expression

ALERTS: Final = "ALERTS"
"""The metric that is 1 for each pending or firing alert."""

SINCE: Final = "ALERTS_FOR_STATE"
"""The metric with the time at which each alert began to be pending."""


class GroupTicks(NamedTuple):
    """The ticks of a group: `phase` milliseconds after each multiple of `interval`."""

    interval: int
    phase: int = 0

    def first_from(self, time: int) -> int:
        """Return the first tick at or after a time."""
        return time + (self.phase - time) % self.interval


class PlannedRule:
    """A rule in its group, with what it has written so far; times are in milliseconds.

    Attributes:
        number: The position among all rules.
        fixed: The labels that all its series have.
        tables: Where it writes each of its metrics; ``ALERTS`` only if a rule reads that.
        delays: As in `Evaluation`.
        written: The series of each metric at the last tick.
        beginning: For an alert rule on imported data, the effect of their missing past.
    """

    def __init__(
        self, number: int, rule: AlertRule | RecordingRule, group: RuleGroup, schedule: GroupTicks
    ) -> None:
        self.number = number
        self.rule = rule
        self.schedule = schedule
        self.offset = round(1000 * float(group.query_offset))
        self.limit = group.limit
        self.expression: Expression = rule.expr  # type: ignore[assignment]  # a text has been parsed
        self.alerts = SeriesAlerts(rule) if isinstance(rule, AlertRule) else None
        self.selectors = [each for each in walk(self.expression) if isinstance(each, Selector)]
        self.fixed = {name: text for name, text in rule.labels.items() if "{{" not in text}
        if self.alerts is not None:
            self.fixed[ALERT] = rule.name
        self.tables: dict[str, MetricTable] = {}
        self.delays: dict[MetricTable, int] = {}
        self.written: dict[str, set[Labels]] = {}
        self.beginning: Beginning | None = None


class Stage(NamedTuple):
    """Rules that are evaluated together, and whether they need one tick after the other."""

    steps: list[PlannedRule]
    tick_by_tick: bool


def planned(steps: Sequence[PlannedRule], store: SampleStore) -> list[Stage]:
    """Set the `tables` and `delays` of rules, and return the stages in the order of evaluation."""
    writers: dict[str, list[PlannedRule]] = {ALERTS: [], SINCE: []}
    for step in steps:
        for name in (step.rule.name,) if step.alerts is None else (ALERTS, SINCE):
            writers.setdefault(name, []).append(step)
    needs: dict[PlannedRule, set[PlannedRule]] = {step: set() for step in steps}
    for name, own in writers.items():
        readers = [(s, each) for s in steps for each in s.selectors if each.name in (name, "")]
        queried = any(s.alerts and s.alerts.may_query(name) for s in steps)
        store.written[name] = []
        for sharing in _by_table(own):
            table = MetricTable()
            reading = [
                step
                for step, selector in readers
                if any(_feeds({**w.fixed, NAME: name}, selector, store.version) for w in sharing)
            ]
            for step in reading:
                _connect(step, sharing, table, needs)
            if reading or queried or name not in (ALERTS, SINCE):
                store.written[name].append(table)
                for step in sharing:
                    step.tables[name] = table
    return _stages(needs)


def _by_table(writers: Sequence[PlannedRule]) -> list[list[PlannedRule]]:
    """Divide the rules that write a metric, so that different parts never write the same series."""
    found: dict[tuple[str, ...], list[PlannedRule]] = {}
    common = sorted(reduce(and_, (set(each.fixed) for each in writers))) if writers else []
    for step in writers:
        found.setdefault(tuple(step.fixed[name] for name in common), []).append(step)
    return list(found.values())


def _feeds(fixed: Mapping[str, str], selector: Selector, version: int) -> bool:
    """Return whether a selector may read series that have these labels."""
    decided = (each for each in selector.matchers if each.name in fixed)
    return all(accepts(each, fixed[each.name], version) for each in decided)


def _connect(
    reader: PlannedRule,
    writers: Sequence[PlannedRule],
    table: MetricTable,
    needs: Mapping[PlannedRule, set[PlannedRule]],
) -> None:
    """Note that a rule reads a table."""
    needs[reader].update(writers)
    delays = {each.offset - reader.offset + (each.number >= reader.number) for each in writers}
    if len(delays) > 1:  # one delay does not fit all writers, so they make a cycle with the reader
        for each in writers:
            needs[each].add(reader)
    elif (delay := delays.pop()) > 0:
        reader.delays[table] = delay


def _stages(needs: Mapping[PlannedRule, set[PlannedRule]]) -> list[Stage]:
    """Return the strongly connected components in topological order."""
    for middle, further in needs.items():  # Warshall's transitive closure
        for needed in needs.values():
            if middle in needed:
                needed.update(further)
    cycles: dict[frozenset[PlannedRule], list[PlannedRule]] = {}
    for step, needed in needs.items():
        cycles.setdefault(frozenset({step, *needed}), []).append(step)
    ordered = (cycles[key] for key in sorted(cycles, key=len))
    return [Stage(own, own[0] in needs[own[0]] or _subquery_varies(own[0])) for own in ordered]


def _subquery_varies(step: PlannedRule) -> bool:
    """Return whether the result of a subquery for the same time may differ from tick to tick."""
    return any(
        step.delays or part.at is not None or part.offset < 0
        for query in walk(step.expression)
        if isinstance(query, Subquery)
        for part in walk(query)
        if isinstance(part, Selector | Subquery)
    )
