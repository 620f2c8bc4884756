"""Routing of alerts to notifiers.

The router is a pure state machine from transitions and time to deliveries, so a running simulation
and a backtest send the same notifications. It decides which groups an alert belongs to;
`AlertGroup` decides when a group notifies. An alert that is notified at once is a group of its own:
each of its notifiers receives one notification when it fires and one when it is resolved.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from heapq import heappop, heappush
from typing import TYPE_CHECKING

from foundation_lab.alerting.notifying.groups import NEVER, AlertGroup, Member, Muting
from foundation_lab.alerting.notifying.recipients import Recipients, unix_time
from foundation_lab.alerting.notifying.routes import (
    ALL_LABELS,
    EscalationStep,
    Policy,
    Route,
    RouteTree,
)
from foundation_lab.alerting.on_events.alert import labels_of, shown
from foundation_lab.alerting.on_events.rules import unique
from foundation_lab.errors import UnknownName
from foundation_lab.units.instants import reached

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence

    from foundation_lab.alerting.notifying.groups import Notice
    from foundation_lab.alerting.on_events.alert import Labels, Transition
    from foundation_lab.alerting.on_events.rules import PatternRule, Rule, ThresholdRule
    from foundation_lab.alerting.on_series.rules import AlertRule


@dataclass(frozen=True, slots=True)
class AlertDelivery:
    """A notification to one notifier, about one alert or a group of alerts.

    Attributes:
        time: Virtual seconds.
        transition: The transition to ``firing`` or ``resolved`` that the notification reports. For
            a group, it is that of the first firing alert, or of the first alert if all are
            resolved.
        notifier: The notifier's name.
        level: 0, or the number of the escalation step that added the notifier, from 1.
        reminder: 0 for the first notification, then 1, 2, ...
        group: The name of the group; empty for a single alert that is notified at once.
        alerts: All alerts of the group; empty without a group.
        group_labels: The labels that make the group.
        route_labels: The `labels` of the route; templates are not filled in yet.
        reason: As in `Notification`.
    """

    time: float
    transition: Transition
    notifier: str
    level: int = 0
    reminder: int = 0
    group: str = ""
    alerts: tuple[Transition, ...] = ()
    group_labels: Mapping[str, str] = field(default_factory=dict, compare=False)
    route_labels: Mapping[str, str] = field(default_factory=dict, compare=False)
    reason: str = field(default="", compare=False)

    @property
    def firing(self) -> list[Transition]:
        """The alerts in the notification that fire."""
        return [each for each in self.alerts or [self.transition] if each.state == "firing"]


class Router:
    """Turns alert transitions into deliveries.

    Args:
        rules: The rules whose alerts are routed.
        to: The recipients. If there are no routes and a rule has no `notifiers`, its alerts go to
            every notifier except the rule's `escalate_to`.

    Raises:
        UnknownName: A rule or route names a notifier that the recipients lack, unless they have
            none at all.
    """

    def __init__(
        self, rules: Sequence[ThresholdRule | PatternRule | AlertRule], to: Recipients
    ) -> None:
        self._rules = {rule.name: rule for rule in unique(rules)}
        self._trees = [RouteTree(route) for route in to.routes]
        self._notifiers = to.names
        self._muting = Muting(to.inhibit, to.silences, unix_time(to.start))
        self._groups: dict[tuple[int | str, str], _Scheduled] = {}
        self._firing: dict[str, _Routed] = {}
        self._heap: list[tuple[float, int, _Scheduled]] = []
        self._opened = 0
        for name in notifiers_named(rules, to.routes) if to.names else ():
            if name not in to.names:
                raise UnknownName.among("notifier", name, to.names)

    @property
    def next_deadline(self) -> float | None:
        """When the next notification may be due without a transition; ``None`` if none is."""
        heap = self._heap
        while heap and heap[0][2].due != heap[0][0]:
            heappop(heap)
        return heap[0][0] if heap else None

    def route(self, transition: Transition) -> list[AlertDelivery]:
        """Return the deliveries that a transition causes immediately."""
        alert_id, time = transition.alert_id, transition.time
        if transition.state == "firing" and alert_id not in self._firing:
            labels = labels_of(self._rules[transition.rule], transition)
            self._muting.fired(alert_id, labels)
            joined = self._joined(transition, labels)
            self._firing[alert_id] = _Routed(transition, joined)
            return self._put(transition, labels, joined)
        if transition.state == "resolved" and alert_id in self._firing:
            labels = labels_of(self._rules[transition.rule], transition)
            joined = self._firing.pop(alert_id).joined
            deliveries = self._put(transition, labels, joined)
            for each, _ in joined:
                if not each.group.name:
                    del self._groups[each.key]
            if self._muting.resolved(alert_id):
                for each in list(self._groups.values()):
                    deliveries += self._sent(each, each.group.recheck(time))
            return deliveries
        return []

    def advance(self, time: float) -> list[AlertDelivery]:
        """Return the notifications that are due by `time`, with their due times."""
        deliveries: list[AlertDelivery] = []
        due = self.next_deadline
        while due is not None and reached(due, time):
            scheduled = heappop(self._heap)[2]
            scheduled.due = NEVER
            deliveries += self._sent(scheduled, scheduled.group.advance(due))
            due = self.next_deadline
        return deliveries

    def acknowledge(self, alert_id: str) -> list[Transition]:
        """Acknowledge a firing alert, or all of a group; return the transitions to ``firing``.

        That stops the escalation and the repetitions. An alert that was acknowledged before is not
        returned again.

        Args:
            alert_id: The id of the alert, or the name of the group.

        Raises:
            UnknownName: No alert with this id is firing, and no group has this name.
        """
        wanted = [
            routed
            for each_id, routed in self._firing.items()
            if alert_id and alert_id in {each_id, *(each.group.name for each, _ in routed.joined)}
        ]
        if not wanted:
            raise UnknownName.among("firing alert", alert_id, self._firing)
        for routed in wanted:
            for each, key in routed.joined:
                each.group.acknowledge(key)
                self._schedule(each)
        found = [routed.firing for routed in wanted if not routed.acknowledged]
        for routed in wanted:
            routed.acknowledged = True
        return found

    # -- private -------------------------------------------------------------------------------

    def _put(
        self, transition: Transition, labels: Labels, joined: Iterable[tuple[_Scheduled, str]]
    ) -> list[AlertDelivery]:
        member = Member(transition, labels)
        return [
            delivery
            for each, key in joined
            for delivery in self._sent(each, each.group.put(key, member, transition.time))
        ]

    def _joined(self, transition: Transition, labels: Labels) -> list[tuple[_Scheduled, str]]:
        """Return the groups of an alert, each with the alert's key in it."""
        rule = self._rules[transition.rule]
        policies = [policy for tree in self._trees for policy in tree.policies(labels)]
        if rule.notifiers:
            policies = []
        alert_id, joined = transition.alert_id, []
        plain = [policy for policy in policies if policy.is_plain]
        if plain or rule.notifiers or rule.escalate_to or (self._notifiers and not self._trees):
            joined.append((self._group((alert_id, ""), self._own(rule, plain), {}), alert_id))
        for number, policy in enumerate(policies):
            if policy.group_by is not None:
                every = ALL_LABELS in policy.group_by
                common = {k: v for k, v in labels.items() if every or k in policy.group_by}
                group = self._group((id(policy), shown(common)), policy, common)
                joined.append((group, shown(labels)))
            elif not policy.is_plain:
                own = replace(policy, repeat=rule.repeat_interval, limit=rule.repeat_limit)
                joined.append((self._group((alert_id, str(number)), own, {}), alert_id))
        return joined

    def _own(self, rule: Rule | AlertRule, at_once: Sequence[Policy]) -> Policy:
        """Return the policy for the notifications that an alert's changes cause at once."""
        names = rule.notifiers
        if not names and self._trees:
            names = [name for policy in at_once for name in policy.notifiers]
        elif not names:
            names = [name for name in self._notifiers if name != rule.escalate_to]
        steps = [step for policy in at_once for step in policy.escalation]
        if rule.escalate_to is not None and rule.escalate_after is not None:
            steps = [EscalationStep(after=rule.escalate_after, notifiers=[rule.escalate_to])]
        return Policy(
            path="",
            notifiers=tuple(dict.fromkeys(names)),
            repeat=rule.repeat_interval,
            limit=rule.repeat_limit,
            escalation=tuple(sorted(steps, key=lambda step: step.after)),
        )

    def _group(self, key: tuple[int | str, str], policy: Policy, labels: Labels) -> _Scheduled:
        if key not in self._groups:
            name = "" if policy.group_by is None else f"{policy.path}:{key[1]}"
            self._opened += 1
            self._groups[key] = _Scheduled(
                AlertGroup(name, policy, self._muting), self._opened, key, labels
            )
        return self._groups[key]

    def _sent(self, scheduled: _Scheduled, notices: Iterable[Notice]) -> list[AlertDelivery]:
        self._schedule(scheduled)
        group = scheduled.group.name
        labels = scheduled.labels, scheduled.group.policy.labels
        deliveries = []
        for time, levels, alerts, reminder, reason in notices:
            about = next((each for each in alerts if each.state == "firing"), alerts[0])
            deliveries += [
                AlertDelivery(
                    time,
                    about,
                    name,
                    level,
                    reminder,
                    group,
                    alerts if group else (),
                    *labels,
                    reason,
                )
                for name, level in levels.items()
            ]
        return deliveries

    def _schedule(self, scheduled: _Scheduled) -> None:
        due = scheduled.group.next_deadline
        if due != scheduled.due:
            scheduled.due = due
            if due != NEVER:
                heappush(self._heap, (due, scheduled.number, scheduled))


@dataclass(slots=True)
class _Scheduled:
    """A group with the deadline under which it stands in the heap."""

    group: AlertGroup
    number: int
    key: tuple[int | str, str]
    labels: Labels
    due: float = NEVER

    def __lt__(self, other: _Scheduled) -> bool:
        return self.number < other.number


@dataclass(slots=True)
class _Routed:
    """A firing alert with its groups, and its key in each of them."""

    firing: Transition
    joined: list[tuple[_Scheduled, str]]
    acknowledged: bool = False


def notifiers_named(rules: Iterable[Rule | AlertRule], routes: Iterable[Route]) -> Iterator[str]:
    """Yield the name of each notifier that rules and routes refer to."""
    for rule in rules:
        yield from rule.notifiers
        if rule.escalate_to is not None:
            yield rule.escalate_to
    for route in routes:
        yield from route.notifiers
        for step in route.escalation or ():
            yield from step.notifiers
        yield from notifiers_named((), route.routes)
