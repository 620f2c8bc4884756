"""Notifiers: recipients of notifications about firing and resolved alerts.

Delivery must not influence the simulation. A notifier therefore only *accepts* notifications during
a run, and does everything that depends on the outside world in `flush`, after the run. The field
``delivered`` of ``foundation.alert.notified`` means that the notifier accepted the notification, so
the digest of a recording does not depend on a server; the `results` of notifiers that send requests
have their outcomes.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from math import isfinite
from typing import Any, NamedTuple, Protocol

from foundation_lab.telemetry.promql.notation import number_text

SEVERITIES = ("", "none", "debug", "info", "ticket", "warning", "error", "page", "critical")
"""Severities in ascending order; any other one ranks between ``warning`` and ``error``."""

_PAYLOAD_FIELDS = (
    "state", "alert_id", "rule", "key", "severity", "description", "value", "time", "level",
    "reminder", "group", "alerts",
)  # fmt: skip


class Notification(NamedTuple):
    """A message about a firing or resolved alert, or about a group of alerts.

    In a message about a group, `rule`, `key`, `description`, `labels` and `annotations` hold what
    all alerts share, and `severity` is the highest one.

    Severities ascend from ``info`` over ``ticket``, ``warning``, unknown ones, ``error`` and
    ``page`` to ``critical``.

    Attributes:
        state: ``firing`` or ``resolved``; a group is resolved if all its alerts are.
        alert_id: The alert's id, or the name of the group.
        rule: The rule's name.
        key: The group of the rule's `by`; empty without `by`.
        severity: Such as ``warning`` or ``critical``; empty if the alert has none.
        description: The rule's description.
        value: The value of the rule's metric; ``None`` if it has none.
        time: Virtual seconds at which the notification is sent.
        level: 0, or the number of the escalation step that added the notifier, from 1.
        reminder: 0 for the first notification, then 1, 2, ...
        group: The name of the group; empty for a single alert.
        alerts: A notification for each alert of the group.
        labels: The labels of the alert, with ``alertname``.
        annotations: Its annotations, such as ``summary`` and ``runbook_url``.
        firing_at: Virtual seconds at which it began to fire.
        resolved_at: Virtual seconds at which it was resolved; ``None`` while it fires.
        epoch: The Unix time of virtual time 0; ``None`` if the run has no date.
        group_labels: The labels that make the group.
        route_labels: The labels of the route.
        reason: Why it is sent, in the words of Alertmanager, such as ``new alerts added``.
    """

    state: str
    alert_id: str
    rule: str
    key: str
    severity: str
    description: str
    value: float | None
    time: float
    level: int = 0
    reminder: int = 0
    group: str = ""
    alerts: tuple[Notification, ...] = ()
    labels: Mapping[str, str] = {}
    annotations: Mapping[str, str] = {}
    firing_at: float | None = None
    resolved_at: float | None = None
    epoch: float | None = None
    group_labels: Mapping[str, str] = {}
    route_labels: Mapping[str, str] = {}
    reason: str = ""


def grouped(alerts: Sequence[Notification], group: str) -> Notification:
    """Return one notification about the alerts of a group."""
    concerned = [each for each in alerts if each.state == "firing"] or alerts
    return concerned[0]._replace(
        alert_id=group,
        rule=_shared(each.rule for each in alerts),
        key=_shared(each.key for each in alerts),
        severity=max((each.severity for each in concerned), key=_rank),
        description=_shared(each.description for each in alerts),
        value=None,
        group=group,
        alerts=tuple(alerts),
        labels=_common([each.labels for each in alerts]),
        annotations=_common([each.annotations for each in alerts]),
    )


def payload(notification: Notification) -> dict[str, Any]:
    """Return the JSON object that a webhook receives for a notification.

    JSON has no infinity and no NaN. Such a value is a text, as in the answers of Prometheus.
    """
    fields = {"version": 1} | {name: getattr(notification, name) for name in _PAYLOAD_FIELDS}
    for name in ("labels", "annotations", "route_labels"):
        if texts := getattr(notification, name):
            fields[name] = dict(texts)
    if notification.value is not None and not isfinite(notification.value):
        fields["value"] = number_text(notification.value)
    if notification.group:
        return {**fields, "alerts": [payload(each) for each in notification.alerts]}
    del fields["group"], fields["alerts"]
    return fields


def _shared(values: Iterable[str]) -> str:
    """Return the only value; an empty text if there are several."""
    different = set(values)
    return different.pop() if len(different) == 1 else ""


def _common(mappings: Sequence[Mapping[str, str]]) -> dict[str, str]:
    return {k: v for k, v in mappings[0].items() if all(each.get(k) == v for each in mappings)}


def _rank(severity: str) -> float:
    word = severity.lower()
    return SEVERITIES.index(word) if word in SEVERITIES else SEVERITIES.index("error") - 0.5


class Notifier(Protocol):
    """A recipient of notifications. Its exceptions are caught and do not affect the simulation."""

    @property
    def name(self) -> str:
        """The name by which rules and routes refer to the notifier."""

    def notify(self, notification: Notification) -> None:
        """Accept a notification, or raise an exception."""

    def flush(self) -> None:
        """Do the work that was deferred until the end of the run."""


class InMemoryNotifier:
    """Appends each notification to the list `notifications`."""

    def __init__(self, name: str = "memory") -> None:
        self.name = name
        self.notifications: list[Notification] = []

    def notify(self, notification: Notification) -> None:
        """Append a notification to the list."""
        self.notifications.append(notification)

    def flush(self) -> None:
        """Do nothing; no work is deferred."""

    def __repr__(self) -> str:
        return f"<InMemoryNotifier {self.name!r}: {len(self.notifications)} notifications>"


class Receiver(InMemoryNotifier):
    """A receiver in a configuration of Alertmanager. It is never contacted.

    Attributes:
        kinds: Its integrations, such as ``slack`` or ``email``. Without any, nobody is notified.
    """

    def __init__(self, name: str, kinds: Sequence[str]) -> None:
        super().__init__(name)
        self.kinds = tuple(kinds)


# -- Texts for people ------------------------------------------------------------------------------


def headline(notification: Notification) -> str:
    """Return a notification in one line.

    >>> from foundation_lab.alerting import Notification
    >>> headline(Notification("firing", "errors/db#1", "errors", "db", "critical", "", 0.4, 61.5))
    'FIRING errors/db (critical) at 61.5 s: value 0.4'
    """
    alerts = notification.alerts
    about = notification.rule or "several rules"
    if notification.key:
        about += f"/{notification.key}"
    if alerts:
        count = sum(each.state == "firing" for each in alerts) or len(alerts)
        about += f", {count} alert{'' if count == 1 else 's'}"
    facts = [notification.description] if notification.description else []
    if notification.value is not None:
        facts.append(f"value {notification.value:g}")
    if notification.level:
        facts.append(f"escalated to level {notification.level}")
    if notification.reminder:
        facts.append(f"reminder {notification.reminder}")
    text = f"{notification.state.upper()} {about}"
    if notification.severity:
        text += f" ({notification.severity})"
    return f"{text} at {notification.time:g} s" + (f": {', '.join(facts)}" if facts else "")
