"""Cut rules into the parts that a server evaluates and those that are evaluated here.

The server gets the largest parts that read none of the series which the rules write themselves. It
knows stale markers and native histograms, which downloaded samples lack, and returns only the
series that meet a condition. If rules compare the same expression with several thresholds, the
server applies the loosest, and the others are applied here to that one answer.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import Any, Final, TypeAlias

from foundation_lab.alerting.on_series.plan import ALERTS, SINCE
from foundation_lab.alerting.on_series.rules import (
    AlertRule,
    RecordingRule,
    RuleGroup,
)
from foundation_lab.alerting.promql.evaluation import Supplied, Supplier
from foundation_lab.alerting.promql.signatures import type_of
from foundation_lab.telemetry.promql.expression import (
    Expression,
    Number,
    Operation,
    as_expression,
    walk,
)
from foundation_lab.telemetry.promql.selector import Selector, Subquery, Window

Ask: TypeAlias = "Callable[[Expression, float], Supplier]"
"""Returns the server's results for an expression that is read every so many seconds."""

_LOOSEST: Final = {">": min, ">=": min, "<": max, "<=": max}


class Cutter:
    """Cuts one of several sets of rules, which share the server's answers.

    Args:
        all_groups: The groups of all sets.
        usual: The step of subqueries that name none, in seconds.
    """

    def __init__(self, all_groups: Iterable[RuleGroup], usual: float) -> None:
        self._usual = usual
        self._thresholds: dict[tuple[Expression, str], set[float]] = defaultdict(set)
        for group in all_groups:
            for part in (each for rule in group.rules for each in walk(as_expression(rule.expr))):
                match part:
                    case Operation(operator, left, Number(value), as_number=False):
                        self._thresholds[left, operator].add(value)

    def cut(self, groups: Sequence[RuleGroup], ask: Ask) -> list[RuleGroup]:
        """Return groups in which the parts of the server are `Supplied`; each has its interval."""
        rules = [rule for group in groups for rule in group.rules]
        written = {ALERTS, SINCE, *(each.name for each in rules if isinstance(each, RecordingRule))}

        def of_rule(rule: AlertRule | RecordingRule, step: float) -> AlertRule | RecordingRule:
            expression = _at_tick(as_expression(rule.expr))
            return replace(rule, expr=self._cut(expression, step, written, ask))

        return [
            replace(group, rules=[of_rule(rule, interval_of(group)) for rule in group.rules])
            for group in groups
        ]

    def _cut(self, node: Expression, step: float, written: set[str], ask: Ask) -> Expression:
        parts = list(walk(node))
        names = {each.name for each in parts if isinstance(each, Selector)}
        if not names or isinstance(node, Window):
            return node
        if type_of(node) == "v" and not names & written:
            shared = [each for each in parts if self._loosest(each) is not None]
            if not shared:
                return Supplied(node, ask(node, step))
            if shared[0] is node and isinstance(node, Operation):
                loosest = replace(node, right=Number(self._loosest(node) or 0.0))
                return replace(node, left=Supplied(node.left, ask(loosest, step)))
        if isinstance(node, Subquery):
            step = self._usual if node.step is None else node.step
        return _with_parts(node, lambda part: self._cut(part, step, written, ask))

    def _loosest(self, node: Expression) -> float | None:
        """Return the threshold that most series meet, if a comparison is made with several."""
        match node:
            case Operation(operator, left, Number(), as_number=False) if operator in _LOOSEST:
                known = self._thresholds.get((left, operator), ())
                return _LOOSEST[operator](known) if len(known) > 1 else None
        return None


def interval_of(group: RuleGroup) -> float:
    """Return the seconds between the evaluations of a group that `schedules` has completed."""
    return float(group.interval or 0)


def without_unread(groups: Sequence[RuleGroup]) -> list[RuleGroup]:
    """Return groups without the recording rules on which no alert depends."""
    rules = [rule for group in groups for rule in group.rules]
    read: set[str] = set()
    pending: list[AlertRule | RecordingRule] = [r for r in rules if isinstance(r, AlertRule)]
    while pending:
        parts = walk(as_expression(pending.pop().expr))
        new = {each.name for each in parts if isinstance(each, Selector)} - read
        read |= new
        pending += [rule for rule in rules if isinstance(rule, RecordingRule) and rule.name in new]
    return [
        replace(group, rules=[r for r in group.rules if isinstance(r, AlertRule) or r.name in read])
        for group in groups
    ]


def _at_tick(node: Expression) -> Expression:
    """Remove ``@ start()`` and ``@ end()``: the tick in a rule, but an edge in a range of steps."""
    if isinstance(node, Selector | Subquery):
        return replace(node, at=None) if isinstance(node.at, str) else node
    return _with_parts(node, _at_tick)


def _with_parts(node: Any, changed: Callable[[Expression], Expression]) -> Expression:
    """Return an expression in which a function has replaced each direct part."""

    def of_field(value: Any) -> Any:
        if isinstance(value, tuple):
            return tuple(map(of_field, value))
        return changed(value) if isinstance(value, Expression) else value

    copy: Expression = replace(node, **{name: of_field(each) for name, each in vars(node).items()})
    return copy
