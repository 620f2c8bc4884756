"""Routes, inhibitions, silences and escalation steps as validated, immutable data."""

from __future__ import annotations

import math
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from typing import TYPE_CHECKING, Any

from foundation_lab.alerting.arguments import (
    as_length,
    convert_durations,
    given,
    is_whole,
    set_fields,
)
from foundation_lab.alerting.on_events.alert import match_all, matchers
from foundation_lab.units.instants import reached

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.alerting.notifying.time_intervals import TimeInterval
    from foundation_lab.telemetry.promql.selector import Matcher
    from foundation_lab.units.quantities import PositiveSeconds, Seconds, WholeOrZero

GROUP_WAIT = 30.0
"""Default of `Route.group_wait`, as in Alertmanager."""

GROUP_INTERVAL = 300.0
"""Default of `Route.group_interval`, as in Alertmanager."""

REPEAT_INTERVAL = 4 * 3600.0
"""Default of `Route.repeat_interval`, as in Alertmanager."""

REPEAT_LIMIT = 100
"""Default of `Route.repeat_limit`."""

ALL_LABELS = "..."
"""The name in `Route.group_by` that stands for all labels."""


@dataclass(frozen=True, kw_only=True)
class EscalationStep:
    """Notifies more people if alerts fire for long without being acknowledged.

    Everybody who was notified also learns of the resolution. A group escalates until all its firing
    alerts are acknowledged; see `Watch.acknowledge`.

    Args:
        after: Seconds since the first notification about the firing alerts.
        notifiers: The names of the notifiers that are notified then.

    Examples:
        >>> from foundation_lab.alerting import AlertRule, EscalationStep, Route, backtest_series
        >>> step = EscalationStep(after=300, notifiers=["lead"])
        >>> route = Route(notifiers=["pager"], escalation=[step])
        >>> history = backtest_series([], [AlertRule("Down", "1")], until=900, routes=[route])
        >>> history.deliveries.select("time", "notifier").rows()
        [(0.0, 'pager'), (300.0, 'lead')]
    """

    after: Seconds
    notifiers: Sequence[str]

    def __post_init__(self) -> None:
        """Validate the arguments."""
        set_fields(self, notifiers=_names(self.notifiers))
        convert_durations("EscalationStep", self, "after", may_be_zero=True)
        if not self.notifiers:
            message = f"The escalation after {self.after:g} s has no notifiers. Add at least one."
            raise ValueError(message)


@dataclass(frozen=True, kw_only=True)
class Route:
    """Selects the notifiers of alerts whose rules name none.

    All matching top-level routes apply. A route's child `routes` are tried in order, and the first
    match applies in place of its parent; with `continue_`, later children are tried too. A route
    inherits unset settings from its parent, except for matchers and time intervals.

    A route *groups* its alerts if it or a parent sets any of `group_by`, `group_wait`,
    `group_interval` and `repeat_interval`. It then sends one notification per group, as
    Alertmanager does. Any other route immediately sends one notification per alert. It sends
    reminders only if the alert's rule has a `repeat_interval`; an `AlertRule` has none.

    Groups behave as in Alertmanager 0.25. No notification is sent for an alert that is resolved
    before `group_wait` is over, or for the resolution of a muted alert. An empty `group_by` in a
    child route overrides the parent's, as in Alertmanager 0.31 and later. Matchers treat a missing
    label as an empty string. Labels of a route may have templates such as
    ``{{ .GroupLabels.team }}``.

    The severity of a group is the highest ``severity`` label among its firing alerts; alerts
    without this label do not affect it.

    Args:
        notifiers: Names of the notifiers.
        severities: Severities that match; empty for all.
        rules: Names of rules that match, where ``*`` stands for any text; empty for all.
        matchers: Label matchers such as ``service_id=~"db-.*"``, or a mapping of labels to values;
            all must match. Every alert has the labels ``alertname`` (the rule's name) and
            ``severity``. Its other labels are either the fields in the rule's `by` or the labels of
            the alert's series. The operators are ``=``, ``!=``, ``=~`` and ``!~``.
        routes: More specific routes.
        continue_: Whether the following routes of the same parent are tried after a match.
            In a scenario file, the key is ``continue``.
        group_by: The labels whose values make a group; ``"..."`` for all labels. An empty list
            makes one group of all alerts of the route.
        group_wait: Seconds from a group's first alert to its first notification. Defaults to 30.
        group_interval: Seconds between further notifications about changes. Defaults to 300.
        repeat_interval: Seconds after which a notification is repeated if nothing changed; it is
            repeated at the next multiple of `group_interval` after that. Defaults to 4 hours.
        repeat_limit: The largest number of repetitions without a change, so that an alert that is
            never resolved does not keep a run from ending. Defaults to 100.
        escalation: The steps while the alerts are not acknowledged. Unless the route groups, a
            rule's own `escalate_to` replaces them.
        mute_time_intervals: Recurring times at which the route notifies nobody.
        active_time_intervals: If given, the only times at which the route notifies.
        labels: Labels for its notifications, in addition to those of the parent. They affect
            neither matching nor grouping.
        send_resolved: Whether resolved alerts are notified. Defaults to true.

    Raises:
        ValueError: An argument is invalid.

    Examples:
        >>> from foundation_lab.alerting import AlertRule, Recipients, Route, backtest_series
        >>> pager = Route(notifiers=["pager"], matchers="alertname=Down")
        >>> to = Recipients(routes=[Route(notifiers=["chat"], group_wait=30, routes=[pager])])
        >>> history = backtest_series([], [AlertRule("Down", "1")], until=900, recipients=to)
        >>> history.deliveries.select("time", "notifier").rows()
        [(30.0, 'pager')]
    """

    notifiers: Sequence[str] = ()
    severities: Sequence[str] = ()
    rules: Sequence[str] = ()
    matchers: str | Mapping[str, str] | Sequence[str | Matcher] = ()
    routes: Sequence[Route] = ()
    continue_: bool = False
    group_by: Sequence[str] | None = None
    group_wait: Seconds | None = None
    group_interval: PositiveSeconds | None = None
    repeat_interval: PositiveSeconds | None = None
    repeat_limit: WholeOrZero | None = None
    escalation: Sequence[EscalationStep] | None = None
    mute_time_intervals: Sequence[TimeInterval] = ()
    active_time_intervals: Sequence[TimeInterval] = ()
    labels: Mapping[str, str] = field(default_factory=dict, hash=False)
    send_resolved: bool | None = None

    def __post_init__(self) -> None:
        """Normalise and validate the arguments."""
        set_fields(self, notifiers=_names(self.notifiers), matchers=matchers(self.matchers))
        set_fields(self, severities=_names(self.severities), rules=_names(self.rules))
        if self.group_by is not None:
            set_fields(self, group_by=_names(self.group_by))
        convert_durations("Route", self, *given(self, "group_wait"), may_be_zero=True)
        convert_durations("Route", self, *given(self, "group_interval", "repeat_interval"))
        if self.repeat_limit is not None and not is_whole(self.repeat_limit, 0):
            message = (
                f"Route: repeat_limit must be a non-negative integer, got {self.repeat_limit!r}."
            )
            raise ValueError(message)

    def matches(self, labels: Mapping[str, str]) -> bool:
        """Return whether the route itself matches an alert."""
        if self.severities and labels.get("severity", "") not in self.severities:
            return False
        name = labels.get("alertname", "")
        if self.rules and not any(fnmatchcase(name, pattern) for pattern in self.rules):
            return False
        return match_all(matchers(self.matchers), labels)


@dataclass(frozen=True, kw_only=True)
class Inhibit:
    """Mutes alerts while another alert fires, such as those of hosts behind a dead switch.

    An alert that matches both `source` and `target` is not muted by another such alert, nor by
    itself.

    An alert that still fires afterwards is notified then.

    Args:
        source: Matchers of the alerts that mute.
        target: Matchers of the alerts that are muted.
        equal: Labels that must have the same value in both alerts; missing counts as empty.

    Examples:
        >>> from foundation_lab.alerting import AlertRule, Inhibit, backtest_series
        >>> rules = [AlertRule(name, "vector(1)") for name in ("SwitchDown", "HostDown")]
        >>> behind = Inhibit(source="alertname=SwitchDown", target="alertname=HostDown")
        >>> history = backtest_series([], rules, until=60, notifiers=["pager"], inhibit=[behind])
        >>> history.deliveries["rule"].to_list()
        ['SwitchDown']
    """

    source: str | Mapping[str, str] | Sequence[str | Matcher]
    target: str | Mapping[str, str] | Sequence[str | Matcher]
    equal: Sequence[str] = ()

    def __post_init__(self) -> None:
        """Normalise and validate the arguments."""
        set_fields(
            self,
            source=matchers(self.source),
            target=matchers(self.target),
            equal=_names(self.equal),
        )


@dataclass(frozen=True, kw_only=True)
class Silence:
    """Mutes alerts for a time, such as that of a planned maintenance.

    An alert that still fires afterwards is notified then.

    Args:
        matchers: Matchers of the alerts; at least one.
        start: Virtual seconds from which the alerts are muted.
        end: Virtual seconds from which they are no longer muted.
        comment: Why the alerts are muted.

    Examples:
        >>> from foundation_lab.alerting import AlertRule, Recipients, Silence, backtest_series
        >>> repair = Silence(matchers="alertname=Down", start=0, end=600)
        >>> to = Recipients(["pager"], silences=[repair])
        >>> history = backtest_series([], [AlertRule("Down", "1")], until=900, recipients=to)
        >>> history.deliveries.select("time", "notifier").rows()
        [(600.0, 'pager')]
    """

    matchers: str | Mapping[str, str] | Sequence[str | Matcher]
    start: Seconds = 0.0
    end: float = math.inf
    comment: str = ""

    def __post_init__(self) -> None:
        """Normalise and validate the arguments."""
        set_fields(self, matchers=matchers(self.matchers))
        convert_durations("Silence", self, "start", may_be_zero=True)
        if not self.matchers:
            raise ValueError(
                "A silence without matchers would mute every alert. Add at least one matcher."
            )
        end = as_length(self.end)
        if math.isnan(end) or reached(end, self.start):
            raise ValueError(
                f"A silence must end after it starts, got start={self.start:g} and "
                f"end={self.end!r}."
            )
        set_fields(self, end=end)


@dataclass(frozen=True, slots=True)
class Policy:
    """The settings of a route with those of its parents.

    `wait`, `interval`, `repeat` and `limit` are the `group_wait`, `group_interval`,
    `repeat_interval` and `repeat_limit` of `Route`; `muted` and `active` are its time intervals.

    Attributes:
        path: The matchers from the top to the route, as text.
        group_by: The labels that make a group; ``None`` if each alert is notified at once.
        repeat: ``None`` for no repetitions.
    """

    path: str
    notifiers: tuple[str, ...]
    group_by: tuple[str, ...] | None = None
    wait: float = 0.0
    interval: float = 0.0
    repeat: float | None = None
    limit: int = 0
    escalation: tuple[EscalationStep, ...] = ()
    muted: Sequence[TimeInterval] = ()
    active: Sequence[TimeInterval] = ()
    labels: Mapping[str, str] = field(default_factory=dict)
    send_resolved: bool = True

    @property
    def is_plain(self) -> bool:
        """Whether the route notifies every change at once, at any time and without labels."""
        special = self.muted or self.active or self.labels or not self.send_resolved
        return self.group_by is None and not special

    def mutes(self, unix_time: float) -> bool:
        """Return whether the time intervals prevent notifications at a time."""
        if self.active and not any(each.contains(unix_time) for each in self.active):
            return True
        return any(each.contains(unix_time) for each in self.muted)


class RouteTree:
    """A top-level route with the settings that its routes inherit."""

    def __init__(
        self, route: Route, path: str = "", settings: Mapping[str, Any] | None = None
    ) -> None:
        own = {name: getattr(route, name) for name in _INHERITED}
        settings = {**(settings or {}), **{k: v for k, v in own.items() if v is not None}}
        settings["labels"] = {**settings.get("labels", {}), **route.labels}
        if route.notifiers:
            settings["notifiers"] = route.notifiers
        shown = ",".join(
            [
                *map(str, matchers(route.matchers)),
                *(f"severity={each}" for each in route.severities),
                *(f"rule={each}" for each in route.rules),
            ]
        )
        self.route = route
        self.policy = _policy(f"{path}{{{shown}}}", route, settings)
        self.routes = [RouteTree(each, f"{self.policy.path}/", settings) for each in route.routes]

    def policies(self, labels: Mapping[str, str]) -> list[Policy]:
        """Return the policies that apply to an alert; none if the route does not match."""
        if not self.route.matches(labels):
            return []
        found: list[Policy] = []
        for inner in self.routes:
            matched = inner.policies(labels)
            found += matched
            if matched and not inner.route.continue_:
                break
        return found or [self.policy]


_GROUPING = ("group_by", "group_wait", "group_interval", "repeat_interval")
_INHERITED = (*_GROUPING, "repeat_limit", "escalation", "send_resolved")


def _policy(path: str, route: Route, settings: Mapping[str, Any]) -> Policy:
    shared: dict[str, Any] = {
        "path": path,
        "notifiers": tuple(settings.get("notifiers", ())),
        "escalation": tuple(settings.get("escalation", ())),
        "muted": route.mute_time_intervals,
        "active": route.active_time_intervals,
        "labels": settings["labels"],
        "send_resolved": settings.get("send_resolved", True),
    }
    if not any(name in settings for name in _GROUPING):
        return Policy(**shared)
    return Policy(
        **shared,
        group_by=tuple(settings.get("group_by", ())),
        wait=settings.get("group_wait", GROUP_WAIT),
        interval=settings.get("group_interval", GROUP_INTERVAL),
        repeat=settings.get("repeat_interval", REPEAT_INTERVAL),
        limit=settings.get("repeat_limit", REPEAT_LIMIT),
    )


def _names(value: Sequence[str]) -> tuple[str, ...]:
    return (value,) if isinstance(value, str) else tuple(value)
