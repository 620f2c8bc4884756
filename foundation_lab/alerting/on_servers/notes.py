"""What a backtest on a server rests on: where its data begin, the phase, and missing series."""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from foundation_lab.alerting.on_events.alert import Transition
from foundation_lab.alerting.on_series.notes import some
from foundation_lab.alerting.on_series.rules import AlertRule, RecordingRule, RuleGroup
from foundation_lab.alerting.on_servers.results import Results
from foundation_lab.alerting.on_servers.schedules import feeds
from foundation_lab.alerting.promql.blocks import LOOKBACK_MS
from foundation_lab.alerting.promql.evaluation import Supplied
from foundation_lab.alerting.promql.labels import NAME
from foundation_lab.errors import UnknownName
from foundation_lab.formats.servers.connection import Denied, Refused
from foundation_lab.formats.servers.period import QueryPeriod
from foundation_lab.formats.servers.prometheus import Prometheus
from foundation_lab.telemetry.promql.expression import Expression, as_expression, walk
from foundation_lab.telemetry.promql.selector import Selector
from foundation_lab.units.instants import passed

_PROBED: Final = 20
"""The number of metrics, besides ``up``, by which the beginning of the data is found."""

_SECOND: Final = 1000


def selectors_of(expression: Expression) -> list[Selector]:
    """Return the selectors in an expression, without their modifiers of time."""
    found = (each for each in walk(expression) if isinstance(each, Selector))
    return list(dict.fromkeys(Selector(each.name, each.matchers) for each in found))


def first_data(
    server: Prometheus, expressions: Iterable[Expression], period: QueryPeriod
) -> int | None:
    """Return the first millisecond of a period at which the server has data, to the second.

    Before that, its retention has removed them or it did not run, and ``absent`` would be true.
    """
    selectors = (each for expression in expressions for each in selectors_of(expression))
    metrics = dict.fromkeys(Selector(each.name) if each.name else each for each in selectors)
    probe = " or ".join(f"count({each})" for each in ("up", *list(metrics)[:_PROBED]))

    def first_step(first: int, last: int, step: int) -> int | None:
        for chunk in server.steps(probe, first, last, step):
            if chunk.failure:  # too many series; the rules will show if more is wrong
                return chunk.first
            if chunk.series:
                return min(int(each.times[0]) for each in chunk.series)
        return None

    if first_step(period.start, period.start, _SECOND) is not None:
        return period.start
    found = first_step(period.start, period.end, LOOKBACK_MS)
    near = period.end if found is None else found
    return first_step(max(near - LOOKBACK_MS, period.start), near, _SECOND) or found


def on_missing_series(
    server: Prometheus, groups: Sequence[RuleGroup], period: QueryPeriod
) -> Iterator[str]:
    """Yield notes on the selectors that match nothing in the server's parts of rules."""
    rules: dict[Selector, dict[str, None]] = defaultdict(dict)
    for rule in (rule for group in groups for rule in group.rules):
        for part in walk(as_expression(rule.expr)):
            if isinstance(part, Supplied):
                for selector in selectors_of(part.expression):
                    rules[selector][repr(rule.name)] = None
    try:
        missing = [each for each in rules if not server.names(period, str(each))]
        names = server.names(period) if missing else []
    except (Refused, Denied):  # a server may not list its metrics, or a proxy may forbid it
        return
    for selector in missing:
        note = f"{selector} matches no series"
        if selector.name and selector.name not in names:
            note = str(UnknownName.among("metric", selector.name, names))
        yield f"{note} (in {some(list(rules[selector]))})"


def on_patterns_of_names(groups: Sequence[RuleGroup]) -> Iterator[str]:
    """Yield notes on patterns that match recording rules, since the server evaluates patterns."""
    rules = [rule for group in groups for rule in group.rules]
    recorded = dict.fromkeys(rule.name for rule in rules if isinstance(rule, RecordingRule))
    for rule in rules:
        for selector in selectors_of(as_expression(rule.expr)):
            patterns = [each for each in selector.matchers if each.name == NAME]
            if selector.name or not patterns:
                continue
            if names := [name for name in recorded if all(p.accepts(name) for p in patterns)]:
                yield (
                    f"{selector} reads {some(names)} only where the server has recorded it; name "
                    f"the metric to use the recording rule as given (in {rule.name!r})"
                )


def uncertain_rules(groups: Sequence[RuleGroup]) -> list[str]:
    """Return the alert rules that read results with gaps, also through other rules."""
    rules = [rule for group in groups for rule in group.rules]
    found: dict[int, AlertRule | RecordingRule] = {}

    def has_gaps(part: Expression) -> bool:
        if isinstance(part, Supplied):
            return isinstance(part.supplier, Results) and part.supplier.has_gaps
        return isinstance(part, Selector) and any(feeds(rule, part) for rule in found.values())

    while new := {
        number: rule
        for number, rule in enumerate(rules)
        if number not in found and any(map(has_gaps, walk(as_expression(rule.expr))))
    }:
        found |= new
    return list(dict.fromkeys(rule.name for rule in found.values() if isinstance(rule, AlertRule)))


def unmatched(
    changes: Sequence[Transition], others: Sequence[Transition], until: float, tolerance: float
) -> list[Transition]:
    """Return the alerts that fired, but not at about the same times in another phase."""
    theirs: dict[str, list[tuple[float, float]]] = defaultdict(list)
    for alert, times in _fired(others, until):
        theirs[alert.alert_id.rpartition("#")[0]].append(times)
    alone = []
    for alert, (start, end) in _fired(changes, until):
        same = theirs[alert.alert_id.rpartition("#")[0]]
        place = bisect_left(same, (start - tolerance,))
        if (
            place < len(same)
            and max(same[place][0] - start, abs(same[place][1] - end)) <= tolerance
        ):
            del same[place]
        elif passed(tolerance, end) and passed(start + tolerance, until):
            alone.append(alert)  # nearer to an edge, its counterpart may be outside the period
    return alone


def _fired(
    changes: Sequence[Transition], until: float
) -> Iterator[tuple[Transition, tuple[float, float]]]:
    """Yield the last change of each alert that fired, with the times of its firing."""
    for last in {each.alert_id: each for each in changes}.values():
        if last.firing_at is not None:
            yield last, (last.firing_at, last.time if last.state == "resolved" else until)
