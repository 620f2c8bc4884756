"""Summary of the availability of services, of injected faults and of fired alerts."""

from __future__ import annotations

import math
from collections.abc import Iterable
from typing import ClassVar

import msgspec
import polars as pl

from foundation_lab.analytics.results.description import Description, Seconds, Time
from foundation_lab.analytics.summaries.alert_causes import alert_causes
from foundation_lab.analytics.summaries.fields import FAMILIES, tally_of
from foundation_lab.recording.cache.remembered import once_per_run
from foundation_lab.recording.counts_over_time import alert_spans, down_spans, merge_spans
from foundation_lab.recording.events import Events
from foundation_lab.recording.faults.periods import fault_spans
from foundation_lab.telemetry import events
from foundation_lab.telemetry.event import Event


class Service(msgspec.Struct, frozen=True):
    """A service.

    Attributes:
        name: Its name.
        kind: Its kind: ``backend``, ``circuit_breaker``, ...
        pid: The id of its last incarnation.
        status: ``up`` or ``down`` at the end.
        restarts: Number of restarts.
        down_seconds: Seconds during which it was stopped or had an outage.
        health: The result of its last health check; ``None`` if there was none.
        events: Number of emitted events by name. Of services with the same name, each has the
            events of its own kind and those that belong to no kind.
    """

    about: ClassVar = Description(
        "Services",
        "service = name, kind, pid, status, health, restarts, downtime = down_seconds, "
        "events = emitted",
        note="A service is down while it is stopped or has an outage.",
    )

    name: str
    kind: str
    pid: str
    status: str
    restarts: int
    down_seconds: Seconds
    health: str | None
    events: dict[str, int]

    @property
    def emitted(self) -> int:
        """Number of emitted events."""
        return sum(self.events.values())


@once_per_run
def services(recording: Events) -> tuple[Service, ...]:
    """Return all services that emitted a start event, in order of their start."""
    key, tally = ["service", "kind"], tally_of(recording)

    def last(event: type[Event], column: str) -> dict[tuple[str, str], str]:
        rows = recording.frame(event, [*key, column])
        latest = rows.group_by(key, maintain_order=True).agg(pl.col(column).last())
        return {(name, kind): value for name, kind, value in latest.iter_rows()}

    started, restarted = last(events.service.Started, "pid"), last(events.service.Restarted, "pid")
    health, own = last(events.service.HealthCheck, "status"), _own_events(recording)
    spans = down_spans(recording)
    still_down = set(spans.filter("open").select(key).iter_rows())
    down = merge_spans(spans, key).group_by(key, maintain_order=True).agg(pl.col("duration").sum())
    down_seconds = {(name, kind): seconds for name, kind, seconds in down.iter_rows()}
    kinds: dict[str, list[str]] = {}
    for name, kind in started:
        kinds.setdefault(name, []).append(kind)

    def service(name: str, kind: str) -> Service:
        emitted = of_kind(tally.events(name), kind, kinds[name]) | own[name, kind]
        return Service(
            name=name,
            kind=kind,
            pid=restarted.get((name, kind), started[name, kind]),
            status="down" if (name, kind) in still_down else "up",
            restarts=emitted.get(events.service.Restarted.event_name, 0),
            down_seconds=down_seconds.get((name, kind), 0.0),
            health=health.get((name, kind)),
            events=dict(sorted(emitted.items())),
        )

    return tuple(service(name, kind) for name, kind in started)


def of_kind(counts: dict[str, int], kind: str, kinds: list[str]) -> dict[str, int]:
    """Return the counts without service events and without those of services of other `kinds`."""
    others = {f"foundation.{FAMILIES.get(k, k)}." for k in kinds if k != kind}
    foreign = ("foundation.service.", *sorted(others))
    return {event: count for event, count in counts.items() if not event.startswith(foreign)}


def _own_events(recording: Events) -> dict[tuple[str, str], dict[str, int]]:
    """Return the numbers of ``foundation.service.*`` events by service name and kind."""
    found: dict[tuple[str, str], dict[str, int]] = {}
    for event in (
        events.service.Started,
        events.service.Stopped,
        events.service.Restarted,
        events.service.HealthCheck,
    ):
        counted = recording.frame(event, ["service", "kind"]).group_by("service", "kind").len()
        for name, kind, count in counted.iter_rows():
            found.setdefault((name, kind), {})[event.event_name] = count
    return found


class Fault(msgspec.Struct, frozen=True):
    """One occurrence of a fault.

    Attributes:
        service: The affected service.
        fault_id: The id of the occurrence.
        kind: The kind of fault.
        parameters: Its parameters, as JSON.
        plan: The id of the first occurrence of the same fault.
        start: When the fault was injected, in virtual seconds.
        end: When it was cleared, or the end of the recording.
        duration: Seconds from start to end.
        open: Whether it was never cleared.
    """

    service: str
    fault_id: str
    kind: str
    parameters: str | None
    plan: str
    start: float
    end: float
    duration: float
    open: bool


class FaultPlan(msgspec.Struct, frozen=True):
    """All occurrences of one fault.

    Attributes:
        plan: The id of the first occurrence.
        service: The affected service.
        kind: The kind of fault.
        parameters: Its parameters, as JSON.
        times: Number of occurrences.
        start: Start of the first occurrence, in virtual seconds.
        end: When the last occurrence was cleared, or the end of the recording.
        duration: Seconds during which at least one occurrence was active.
        open: Whether an occurrence was never cleared.
    """

    about: ClassVar = Description(
        "Faults",
        "fault = kind, service, from = start, to = end, occurrences = times, duration, cleared, "
        "parameters, id = plan",
    )

    plan: str
    service: str
    kind: str
    parameters: str | None
    times: int
    start: Time
    end: Time
    duration: Seconds
    open: bool

    @property
    def cleared(self) -> str:
        """Whether every occurrence was cleared: yes or no."""
        return "no" if self.open else "yes"


class Alert(msgspec.Struct, frozen=True):
    """An alert that fired.

    Attributes:
        rule: The name of the rule.
        alert_id: The id of the alert.
        key: The group of the rule's `by` for which it fired.
        severity: Its severity.
        value: The value of the rule's metric when it fired.
        pending: When the condition began to hold, in virtual seconds; ``None`` if not recorded.
        start: When it fired.
        end: When it was resolved, or the end of the recording.
        duration: Seconds from start to end.
        open: Whether it was never resolved.
        notified: Notifications about this `alert_id` that were delivered.
        undelivered: Notifications that were refused or could not be delivered.
        cause: The fault or the event that led to it, as in `alert_causes`; equal for related
            alerts.
    """

    about: ClassVar = Description(
        "Alerts",
        "rule, key, severity, value, pending, fired = start, until = end, duration, resolved, "
        "notified, undelivered, cause",
    )

    rule: str
    alert_id: str
    key: str
    severity: str
    value: float | None
    pending: Time | None
    start: Time
    end: Time
    duration: Seconds
    open: bool
    notified: int
    undelivered: int
    cause: str | None = None

    @property
    def resolved(self) -> str:
        """Whether it was resolved: yes or no."""
        return "no" if self.open else "yes"


class Notifier(msgspec.Struct, frozen=True):
    """A notifier that alerts were sent to.

    Attributes:
        name: Its name.
        notifications: Notifications that it was to deliver.
        delivered: Those that it delivered.
        undelivered: Those that it refused or could not deliver.
        error: Why the last of these was not delivered; ``None`` if unknown.
    """

    about: ClassVar = Description(
        "Notifiers", "notifier = name, notifications, delivered, undelivered, error"
    )

    name: str
    notifications: int
    delivered: int
    undelivered: int
    error: str | None


@once_per_run
def faults(recording: Events) -> tuple[Fault, ...]:
    """Return all occurrences of faults in order of injection."""
    spans = fault_spans(recording).select(*Fault.__struct_fields__)
    return tuple(Fault(**row) for row in spans.iter_rows(named=True))


def fault_plans(found: Iterable[Fault]) -> tuple[FaultPlan, ...]:
    """Return one entry per fault with all its occurrences, in order of the first."""
    plans: dict[tuple[str, str], list[Fault]] = {}
    for fault in found:
        plans.setdefault((fault.service, fault.plan), []).append(fault)
    return tuple(
        FaultPlan(
            plan,
            service,
            same[0].kind,
            same[0].parameters,
            len(same),
            same[0].start,
            max(fault.end for fault in same),
            _covered(same),
            any(fault.open for fault in same),
        )
        for (service, plan), same in plans.items()
    )


def _covered(found: list[Fault]) -> float:
    """Return the seconds during which at least one fault was active; `found` is sorted by start."""
    total, until = 0.0, -math.inf
    for fault in found:
        total += max(0.0, fault.end - max(fault.start, until))
        until = max(until, fault.end)
    return total


@once_per_run
def alerts(recording: Events) -> tuple[Alert, ...]:
    """Return all alerts that fired, in order."""
    if events.alert.Firing.event_name not in recording.counts:
        return ()
    spans = alert_spans(recording).sort("start", maintain_order=True)
    notifications = _by_alert(recording)
    pending = recording.frame(events.alert.Pending, ["rule", "alert_id", "key", "time"]).rename(
        {"time": "pending"}
    )
    causes = alert_causes(recording).select("alert_id", "cause", start="time").unique()
    rows = (
        spans.join_asof(
            pending.sort("pending"),
            left_on="start",
            right_on="pending",
            by=["rule", "alert_id", "key"],
            check_sortedness=False,
        )
        .join(notifications, on="alert_id", how="left", maintain_order="left")
        .join(causes, on=["alert_id", "start"], how="left", maintain_order="left")
        .with_columns(pl.col("notified", "undelivered").fill_null(0))
        .select(*Alert.__struct_fields__)
    )
    return tuple(Alert(**row) for row in rows.iter_rows(named=True))


@once_per_run
def notifiers(recording: Events) -> tuple[Notifier, ...]:
    """Return the notifiers in the order of their names."""
    accepted = (
        recording.frame(events.alert.Notified, ["notifier", "delivered"])
        .group_by("notifier")
        .agg(count=pl.len(), refused=(~pl.col("delivered")).sum())
    )
    errors: dict[str, list[str]] = {}
    for sent in recording.facts.sent:
        if sent.error is not None:
            errors.setdefault(sent.notifier, []).append(sent.error)
    found = []
    for name, count, refused in accepted.sort("notifier").iter_rows():
        failed = errors.get(name, [])
        lost = refused + len(failed)
        found.append(Notifier(name, count, count - lost, lost, failed[-1] if failed else None))
    return tuple(found)


def _by_alert(recording: Events) -> pl.DataFrame:
    """Return the numbers of notifications about each alert, by whether they were delivered."""
    own = recording.frame(events.alert.Notified, ["alert_id", "delivered"])
    others = (
        recording.frame(events.alert.Grouped, ["alerts", "delivered", "alert_id"])
        .rename({"alert_id": "first"})
        .explode("alerts")
        .filter(pl.col("alerts") != pl.col("first"))
        .select("delivered", alert_id="alerts")
        .select(own.columns)
    )
    lost = [alert for sent in recording.facts.sent if sent.error for alert in sent.alerts]
    failed = pl.DataFrame({"alert_id": lost}, schema={"alert_id": pl.String})
    return (
        pl.concat([own, others])
        .group_by("alert_id")
        .agg(notified=pl.col("delivered").sum(), undelivered=(~pl.col("delivered")).sum())
        .join(failed.group_by("alert_id").agg(failed=pl.len()), on="alert_id", how="left")
        .with_columns(pl.col("failed").fill_null(0).cast(pl.Int64))
        .select(
            "alert_id",
            notified=pl.col("notified") - pl.col("failed"),
            undelivered=pl.col("undelivered") + pl.col("failed"),
        )
    )
