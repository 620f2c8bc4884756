"""The notifiers of a running simulation, and the notifications that they receive."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.alerting.notifying.http_notifier import HttpNotifier
from foundation_lab.alerting.notifying.notifiers import InMemoryNotifier, Notification, grouped
from foundation_lab.alerting.notifying.recipients import Recipients, unix_time
from foundation_lab.alerting.on_events.alert import description_of, labels_of
from foundation_lab.alerting.templates import Template
from foundation_lab.errors import warn_without_failing
from foundation_lab.telemetry.masking import message_of
from foundation_lab.telemetry.muting import may_notify

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from foundation_lab.alerting.notifying.http_notifier import Posted
    from foundation_lab.alerting.notifying.notifiers import Notifier
    from foundation_lab.alerting.notifying.routing import AlertDelivery
    from foundation_lab.alerting.on_events.rules import Rule
    from foundation_lab.alerting.on_series.rules import AlertRule
    from foundation_lab.recording.manifest.schema import SentNotification


class Dispatcher:
    """Passes notifications to notifiers, whose exceptions do not affect the simulation.

    Args:
        recipients: The notifiers, and the date of virtual time 0.
        is_muted: Whether stand-ins with the same names take the notifications.

    Attributes:
        failures: One line for each exception raised by a notifier, in order.

    Raises:
        ValueError: Two notifiers have the same name.
    """

    def __init__(self, recipients: Recipients, *, is_muted: bool = False) -> None:
        notifiers: Sequence[Notifier] = recipients.as_notifiers()
        if is_muted:
            notifiers = [InMemoryNotifier(notifier.name) for notifier in notifiers]
        self._epoch = None if recipients.start is None else unix_time(recipients.start)
        names = [notifier.name for notifier in notifiers]
        self.failures: list[str] = []
        self._skipped: set[str] = set()
        self._notifiers = dict(zip(names, notifiers, strict=True))
        if len(self._notifiers) < len(notifiers):
            raise ValueError(f"Notifier names must be unique, got {names}.")
        for notifier in notifiers:
            getattr(notifier, "begin", lambda: None)()
        self._earlier = {notifier.name: len(_results(notifier)) for notifier in notifiers}

    def deliver(self, delivery: AlertDelivery, rules: Mapping[str, Rule | AlertRule]) -> bool:
        """Return whether the notifier exists and has accepted the notification."""
        notifier = self._notifiers.get(delivery.notifier)
        if notifier is None:
            return False
        if not (may_notify() or _only_keeps(notifier)):
            self._warn_of_skipping(notifier.name)
            return True
        notification = notification_of(delivery, rules, self._epoch)
        return self._succeeds(notifier, lambda: notifier.notify(notification))

    def flush(self) -> None:
        """Flush all notifiers."""
        for notifier in self._notifiers.values():
            self._succeeds(notifier, notifier.flush)

    def sent(self) -> tuple[SentNotification, ...]:
        """Return the outcome of each notification that was sent to a server during this run."""
        found = [
            (name, posted)
            for name, notifier in self._notifiers.items()
            for posted in _results(notifier)[self._earlier[name] :]
        ]
        if not found:
            return ()
        from foundation_lab.recording.manifest.schema import SentNotification  # noqa: PLC0415  (slow)

        return tuple(
            SentNotification(
                notifier=name,
                state=about.state,
                alerts=tuple(each.alert_id for each in about.alerts or (about,)),
                time=about.time,
                attempts=posted.attempts,
                error=posted.error,
            )
            for name, posted in found
            for about in (posted.notification,)
        )

    def _warn_of_skipping(self, name: str) -> None:
        if name not in self._skipped:
            self._skipped.add(name)
            warn_without_failing(
                f"Notifier {name!r} is not called, because this run sends no notifications. To "
                "let the model react to alerts, handle the event 'alert.firing'.",
                UserWarning,
            )

    def _succeeds(self, notifier: Notifier, call: Callable[[], object]) -> bool:
        try:
            call()
        except Exception as error:  # noqa: BLE001  (isolation: no notifier breaks a simulation)
            self.failures.append(f"{notifier.name}: {type(error).__name__}: {message_of(error)}")
            return False
        return True


def notification_of(
    delivery: AlertDelivery, rules: Mapping[str, Rule | AlertRule], epoch: float | None = None
) -> Notification:
    """Return the notification of a delivery; `epoch` is the Unix time of virtual time 0."""
    alone = [
        Notification(
            state=about.state,
            alert_id=about.alert_id,
            rule=about.rule,
            key=about.key,
            severity=about.severity,
            description=description_of(rules[about.rule], about),
            value=about.value,
            time=delivery.time,
            level=delivery.level,
            reminder=delivery.reminder,
            labels=labels_of(rules[about.rule], about),
            annotations=about.annotations,
            firing_at=about.firing_at,
            resolved_at=about.time if about.state == "resolved" else None,
            epoch=epoch,
        )
        for about in delivery.alerts or [delivery.transition]
    ]
    whole = grouped(alone, delivery.group) if delivery.group else alone[0]
    data = {
        "Receiver": delivery.notifier,
        "Status": whole.state,
        "Alerts": [{"Labels": each.labels, "Annotations": each.annotations} for each in alone],
        "GroupLabels": delivery.group_labels,
        "CommonLabels": whole.labels,
        "CommonAnnotations": whole.annotations,
    }
    labels = {name: _rendered(text, data) for name, text in delivery.route_labels.items()}
    return whole._replace(
        group_labels=delivery.group_labels, route_labels=labels, reason=delivery.reason
    )


def _rendered(text: str, data: Mapping[str, object]) -> str:
    """Return a label of a route; a template that is not supported remains as it is written."""
    try:
        return Template.of(text).rendered(data, {"$": data})
    except ValueError:
        return text


def _only_keeps(notifier: Notifier) -> bool:
    """Return whether `notify` is one of ours, which send nothing. The user's may send at once."""
    method = getattr(notifier.notify, "__func__", None)
    return method in (InMemoryNotifier.notify, HttpNotifier.notify)


def _results(notifier: Notifier) -> list[Posted]:
    return notifier.results if isinstance(notifier, HttpNotifier) else []
