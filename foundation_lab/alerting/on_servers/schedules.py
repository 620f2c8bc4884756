"""When a server evaluates groups of rules, and how long before a period a backtest must begin.

Prometheus evaluates each group at a fixed offset within its interval, the *phase*, which it derives
from a hash of the group's file and name. So the phase is known only of a deployed group.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime
from typing import TYPE_CHECKING, Final

from foundation_lab.alerting.on_series.plan import ALERTS, SINCE
from foundation_lab.alerting.on_series.rules import AlertRule
from foundation_lab.alerting.on_servers.pushdown import interval_of
from foundation_lab.alerting.promql.labels import ALERT
from foundation_lab.telemetry.promql.expression import as_expression, walk
from foundation_lab.telemetry.promql.selector import WHOLE_PAST, Selector, reach

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.alerting.on_series.rules import RecordingRule, RuleGroup
    from foundation_lab.formats.servers.prometheus import ServerGroup

_LATEST_START: Final = 1000
"""The milliseconds by which a busy server may begin an evaluation late."""


def with_interval(group: RuleGroup, deployed: Sequence[ServerGroup], usual: float) -> RuleGroup:
    """Return a group with its own interval, or else that of the deployed group or the server."""
    if group.interval is not None:
        return group
    twin = _twin(group, deployed)
    return replace(group, interval=usual if twin is None else twin.interval)


def phase_of(group: RuleGroup, deployed: Sequence[ServerGroup]) -> int | None:
    """Return the milliseconds after each multiple of its interval at which a group is evaluated."""
    twin, interval = _twin(group, deployed), round(1000 * interval_of(group))
    began = None if twin is None else _milliseconds(twin.last_evaluation)
    if twin is None or began is None or round(1000 * twin.interval) != interval:
        return None
    # An evaluation begins a little after its tick. An alert states the tick itself, unless it was
    # restored after a restart.
    ticks = (_milliseconds(a.active_at) for rule in twin.rules or () for a in rule.alerts or ())
    delays = ((began - tick) % interval for tick in ticks if tick is not None)
    return (began - min((each for each in delays if each < _LATEST_START), default=0)) % interval


def lead_of(groups: Sequence[RuleGroup]) -> float:
    """Return the seconds of evaluation after which groups that are cut have their true state.

    That is the longest chain of `for`, `keep_firing_for` and windows over the rules' own series.
    """
    rules = [(rule, group) for group in groups for rule in group.rules]
    known: dict[int, float] = {}

    def lead(number: int) -> float:
        if number not in known:
            known[number] = 0.0  # for rules that read each other
            rule, group = rules[number]
            expression = as_expression(rule.expr)
            selectors = [each for each in walk(expression) if isinstance(each, Selector)]
            writers = [n for n, (r, _) in enumerate(rules) if any(feeds(r, s) for s in selectors)]
            waits = (rule.for_, rule.keep_firing_for) if isinstance(rule, AlertRule) else ()
            own = sum(map(float, (*waits, group.query_offset))) + 2 * interval_of(group)
            back = reach(expression) if reach(expression) < WHOLE_PAST else 0.0
            known[number] = own + back + max(map(lead, writers), default=0.0)
        return known[number]

    return max(map(lead, range(len(rules))), default=0.0)


def feeds(rule: AlertRule | RecordingRule, selector: Selector) -> bool:
    """Return whether a selector reads series that a rule writes."""
    if not isinstance(rule, AlertRule):
        return selector.name == rule.name
    of_name = (each for each in selector.matchers if each.name == ALERT)
    return selector.name in (ALERTS, SINCE) and all(each.accepts(rule.name) for each in of_name)


def _twin(group: RuleGroup, deployed: Sequence[ServerGroup]) -> ServerGroup | None:
    """Return the deployed group with the same name; of several, that with most of its rules."""
    names = {rule.name for rule in group.rules}
    return max(
        (each for each in deployed if each.name == group.name and each.interval > 0),
        key=lambda each: len(names.intersection(rule.name for rule in each.rules or ())),
        default=None,
    )


def _milliseconds(date: str) -> int | None:
    """Return a date of the API; a group that was never evaluated has one in the year 1."""
    try:
        instant = datetime.fromisoformat(date)
    except ValueError:
        return None
    return round(instant.timestamp() * 1e6) // 1000 if instant.year > 1970 else None
