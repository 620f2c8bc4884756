"""Notifications to PagerDuty, to Slack, and to receivers of Alertmanager's webhooks."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from hashlib import sha256
from typing import Any
from urllib.parse import quote
from uuid import uuid4  # noqa: TID251  (keeps runs with the same seed apart at PagerDuty)

from foundation_lab.alerting.notifying.http_notifier import HttpNotifier, WebhookNotifier
from foundation_lab.alerting.notifying.notifiers import Notification, headline, payload
from foundation_lab.alerting.notifying.secret import Secret, revealed
from foundation_lab.alerting.on_events.alert import shown
from foundation_lab.telemetry.muting import may_notify
from foundation_lab.units.formatting import truncated

# -- PagerDuty -------------------------------------------------------------------------------------


ENQUEUE = "https://events.pagerduty.com/v2/enqueue"

LONGEST_SUMMARY = 1024
LARGEST_EVENT = 512_000
"""Bytes of an event; the published limit is 512 KB."""

SEVERITIES = ("info", "warning", "error", "critical")
_SYNONYMS = {"none": "info", "debug": "info", "ticket": "warning"}

SOURCE_LABELS = (
    "service",
    "service_id",
    "service_name",
    "job",
    "instance",
    "host",
    "node",
    "client",
)
"""The labels that name the affected system, the best one first."""


class PagerDutyNotifier(HttpNotifier):
    """Opens a PagerDuty incident when an alert or group fires, and resolves it afterwards.

    The deduplication key of an incident is unique to the run, so even identical runs open separate
    incidents.

    It uses the Events API v2. Labels and annotations become details, and annotations that are web
    addresses become links. The severity ``ticket`` is sent as ``warning``; ``page``, unknown and
    missing ones as ``error``. Acknowledgements are not sent. If PagerDuty refuses an event, the
    error in `results` has its reason.

    Args:
        routing_key: The integration key of a service; best `Secret.from_env` or `Secret.from_file`.
        name: The name by which rules and routes refer to the notifier.
        source: The affected system; by default that in the labels of the alert, such as
            ``service``, ``job`` or ``instance``.
        url: The address of the Events API, such as that of another region.
        timeout: As in `HttpNotifier`.
        patience: As in `HttpNotifier`.

    Raises:
        ValueError: As in `HttpNotifier`, or the key is empty.

    Examples:
        >>> from foundation_lab.alerting import Notification, PagerDutyNotifier
        >>> note = Notification("firing", "Down#1", "Down", "", "page", "", None, 60)
        >>> PagerDutyNotifier("KEY").body(note)["payload"]["severity"]
        'error'
    """

    def __init__(
        self,
        routing_key: str | Secret,
        *,
        name: str = "pagerduty",
        source: str | None = None,
        url: str | Secret = ENQUEUE,
        timeout: float = 5.0,
        patience: float | None = None,
    ) -> None:
        super().__init__(url, name=name, timeout=timeout, patience=patience)
        self.source = source
        self._key = routing_key if isinstance(routing_key, Secret) else Secret(routing_key)
        self._run = uuid4().hex

    def begin(self) -> None:
        """Begin a new run: later alerts have incidents of their own."""
        if may_notify():  # an experiment must not change the keys that another thread is sending
            self._run = uuid4().hex

    def body(self, notification: Notification) -> dict[str, Any]:
        """Return the event for a notification."""
        action = "trigger" if notification.state == "firing" else "resolve"
        alert = sha256(notification.alert_id.encode()).hexdigest()
        event: dict[str, Any] = {
            "routing_key": revealed(self._key),
            "event_action": action,
            "dedup_key": f"foundation-lab/{self._run}/{alert[:32]}",
        }
        if action == "resolve":
            return event
        firing = [each for each in notification.alerts if each.state == "firing"] or [notification]
        details = payload(notification)
        event["payload"] = {
            "summary": truncated(headline(notification), LONGEST_SUMMARY),
            "source": truncated(self.source or _affected(firing), 255),
            "severity": max(map(_severity, firing), key=SEVERITIES.index),
            "component": notification.key,
            "group": notification.group,
            "class": notification.rule,
            "custom_details": details,
        }
        if notification.epoch is not None:
            event["payload"]["timestamp"] = _date(notification, notification.firing_at)
        if links := _links(notification):
            event["links"] = [{"href": url, "text": text} for url, text in links.items()]
        alerts = details.get("alerts", [])
        while alerts and len(json.dumps(event)) > LARGEST_EVENT:
            details["alerts"] = alerts = alerts[: len(alerts) // 2]
            details["omitted_alerts"] = len(notification.alerts) - len(alerts)
        length = LONGEST_SUMMARY
        while length > 16 and len(json.dumps(event)) > LARGEST_EVENT:
            event["payload"], length = _reduced(event["payload"], length), length // 2
        return event

    def _reason(self, response: str) -> str:
        """Return the message and the errors of an object, or a sentence such as that on a key."""
        try:
            refusal = json.loads(response)
        except (ValueError, RecursionError):
            return "" if "<" in response else response.strip()  # a gateway's page says no more
        if not isinstance(refusal, dict):
            return ""
        errors = refusal.get("errors")
        texts = [refusal.get("message"), *(errors if isinstance(errors, list) else [errors])]
        return "; ".join(each for each in texts if each and isinstance(each, str))

    def _secrets(self) -> list[str]:
        return [*super()._secrets(), revealed(self._key)]


def _severity(alert: Notification) -> str:
    word = alert.severity.lower()
    return word if word in SEVERITIES else _SYNONYMS.get(word, "error")


def _affected(alerts: list[Notification]) -> str:
    found = (next(filter(None, map(each.labels.get, SOURCE_LABELS)), "") for each in alerts)
    return ", ".join(dict.fromkeys(filter(None, found))) or "foundation-lab"


def _reduced(value: Any, length: int) -> Any:
    """Return JSON data in which no text and no mapping is longer than `length`."""
    if isinstance(value, dict):
        return {key[:length]: _reduced(value[key], length) for key in list(value)[:length]}
    return truncated(value, length) if isinstance(value, str) else value


# -- Slack -----------------------------------------------------------------------------------------


LONGEST_TEXT = 4000
"""Characters of a message that Slack shows as one."""

MOST_ALERTS = 10
"""Alerts of a group with a block of their own. Slack allows 50 blocks of 3,000 characters."""

LONGEST_BLOCKS = 12_000
"""Characters of all blocks as JSON. Slack's users report refusals from about 13,200."""


class SlackNotifier(HttpNotifier):
    """Posts a message to a Slack channel for each notification.

    Slack accepts about one message a second; the notifier waits as long as ``Retry-After`` says.

    A message has a headline, labels, annotations, links such as ``runbook_url``, and a block for
    each of the first ten alerts of a group. If the blocks would reach 12,000 characters, the last
    links and alerts are left out, and the message says how many.

    Args:
        url: The address of the incoming webhook, which is a secret; best `Secret.from_env` or
            `Secret.from_file`.
        name: The name by which rules and routes refer to the notifier.
        timeout: As in `HttpNotifier`.
        patience: As in `HttpNotifier`.

    Raises:
        ValueError: As in `HttpNotifier`.

    Examples:
        >>> from foundation_lab.alerting import Notification, SlackNotifier
        >>> note = Notification("firing", "Down#1", "Down", "", "page", "", None, 60)
        >>> SlackNotifier("https://chat.example/hook").body(note)["text"]
        '*FIRING Down (page) at 60 s*'
    """

    def __init__(
        self,
        url: str | Secret,
        *,
        name: str = "slack",
        timeout: float = 5.0,
        patience: float | None = None,
    ) -> None:
        super().__init__(url, name=name, timeout=timeout, patience=patience)

    def body(self, notification: Notification) -> dict[str, Any]:
        """Return the message for a notification: blocks, and a plain text for previews."""
        lines = [f"*{_escaped(truncated(headline(notification), 700))}*"]
        lines += [f"• {_escaped(truncated(headline(each), 300))}" for each in notification.alerts]
        length, count = 0, 0
        for line in lines:
            length += len(line) + 1
            if length > LONGEST_TEXT - 50:
                break
            count += 1
        kept = lines[: max(count, 1)]
        if len(kept) < len(lines):
            kept.append(f"… and {len(lines) - len(kept)} more alerts")
        return {"text": "\n".join(kept), "blocks": _blocks(notification)}


def _blocks(notification: Notification) -> list[dict[str, Any]]:
    """Return the headline and shared details, the links, and what differs between the alerts."""
    length = 3000
    while len(json.dumps(head := _described(notification, None, length))) > LONGEST_BLOCKS * 2 / 3:
        length //= 2  # JSON needs up to 12 characters for one that is not ASCII
    linked = (f"<{_escaped(url)}|{_escaped(text)}>" for url, text in _links(notification).items())
    links = [link for link in linked if len(link) <= 3000]
    alerts = notification.alerts if len(notification.alerts) > 1 else ()
    details = [_described(each, notification, 700) for each in alerts[:MOST_ALERTS]]
    link_count = len(links)
    while True:
        omitted = {"links": link_count - len(links), "alerts": len(alerts) - len(details)}
        notes = [f"… and {count} more {what}" for what, count in omitted.items() if count]
        blocks = _sections([head, *links, *details, *notes])
        if len(json.dumps(blocks)) < LONGEST_BLOCKS:
            return blocks
        # Shorten the longer list. The first link, usually the runbook, is the last to go.
        are_links_longer = len("".join(links[1:])) >= len("".join(details))
        (links if are_links_longer else details).pop()


def _sections(texts: list[str]) -> list[dict[str, Any]]:
    # With `verbatim`, a label such as @channel mentions nobody.
    return [
        {"type": "section", "text": {"type": "mrkdwn", "text": text, "verbatim": True}}
        for text in texts
    ]


def _described(alert: Notification, group: Notification | None, length: int) -> str:
    """Return an alert with the labels and annotations that it does not share with its group."""
    known = set() if group is None else {*group.labels.items(), *group.annotations.items()}
    pairs = (*alert.labels.items(), *alert.route_labels.items())
    links = _links(alert)
    title = truncated(headline(alert), length // 4)
    labels = ", ".join(f"{name}={text}" for name, text in pairs if (name, text) not in known)
    lines = [f"*{title}*", truncated(labels, length // 3)]
    lines += [
        truncated(f"{name}: {text}", length // 3)
        for name, text in alert.annotations.items()
        if (name, text) not in known and text not in title and _address(text) not in links
    ]
    return re.sub(r"&\w*…$", "…", truncated(_escaped("\n".join(filter(None, lines))), length))


def _escaped(text: str) -> str:
    return text.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")


# -- Webhooks of Alertmanager ----------------------------------------------------------------------


class AlertmanagerWebhookNotifier(WebhookNotifier):
    """Posts notifications as Alertmanager posts them to a webhook, in version 4 of its format.

    The notifier's name is sent as ``receiver``. Dates count from the simulation's start date, or
    from the beginning of 1970 if it has none. The arguments are those of `WebhookNotifier`.

    Examples:
        >>> from foundation_lab.alerting import AlertmanagerWebhookNotifier, Notification
        >>> note = Notification("firing", "Down#1", "Down", "", "page", "", None, 60)
        >>> AlertmanagerWebhookNotifier("https://bot.example/hook").body(note)["commonLabels"]
        {'alertname': 'Down', 'severity': 'page'}
    """

    def body(self, notification: Notification) -> dict[str, Any]:
        """Return the message for a notification; a single alert is a group by all its labels."""
        labels = _labels(notification)
        body = {
            "version": "4",
            "receiver": self.name,
            "status": notification.state,
            "groupKey": notification.group or f"{{}}:{shown(labels)}",
            "groupLabels": dict(notification.group_labels) if notification.group else labels,
            "commonLabels": labels,
            "commonAnnotations": _annotations(notification),
            "externalURL": "",
            "truncatedAlerts": 0,
            "alerts": [
                _alert(each)
                for each in sorted(notification.alerts or [notification], key=_position)
            ],
            "notification_reason": notification.reason or "unknown",
        }
        routed = dict(notification.route_labels)
        return {**body, "routeLabels": routed} if routed else body


def _position(alert: Notification) -> tuple[Any, ...]:
    """Return the key by which Alertmanager sorts alerts: job, instance, then all labels.

    Of two sets of equally many labels, the one that lacks the first name of the other comes first.
    """
    labels = _labels(alert)
    leading = [(name not in labels, labels.get(name, "")) for name in ("job", "instance")]
    descending = [([-ord(each) for each in name] + [0], labels[name]) for name in sorted(labels)]
    return (*leading, len(labels), descending)


def _alert(alert: Notification) -> dict[str, Any]:
    firing = alert.state == "firing"
    return {
        "status": alert.state,
        "labels": _labels(alert),
        "annotations": _annotations(alert),
        "startsAt": _date(alert, alert.firing_at),
        "endsAt": "0001-01-01T00:00:00Z" if firing else _date(alert, alert.resolved_at),
        "generatorURL": "",
        "fingerprint": _fingerprint(_labels(alert)),
    }


def _labels(alert: Notification) -> dict[str, str]:
    if alert.labels or alert.group:
        return dict(alert.labels)
    return {"alertname": alert.rule, "severity": alert.severity}


def _annotations(alert: Notification) -> dict[str, str]:
    return dict(alert.annotations or ({"summary": alert.description} if alert.description else {}))


def _fingerprint(labels: Mapping[str, str]) -> str:
    """Return the hash by which Alertmanager identifies an alert: FNV-1a with 64 bits."""
    found = 0xCBF29CE484222325
    for byte in b"".join(
        text.encode() + b"\xff" for pair in sorted(labels.items()) for text in pair
    ):
        found = (found ^ byte) * 0x100000001B3 % 2**64
    return f"{found:016x}"


# -- Links and dates -------------------------------------------------------------------------------


def _links(notification: Notification) -> dict[str, str]:
    """Return the titles of up to ten web addresses in annotations by address, runbooks first."""
    found = {
        _address(text): name.removesuffix("_url").capitalize()[:80]
        for alert in (notification, *notification.alerts)
        for name, text in alert.annotations.items()
        if re.fullmatch(r"https?://\S{1,2000}", text.strip())
    }
    return dict(sorted(found.items(), key=lambda link: "Runbook" not in link[1])[:10])


def _address(text: str) -> str:
    return quote(text.strip(), safe="%/:?#[]@!$&'()*+,;=")


def _date(notification: Notification, time: float | None) -> str:
    """Return a virtual time, by default that of the notification, as in RFC 3339."""
    since = (notification.epoch or 0.0) + (notification.time if time is None else time)
    date = datetime(1970, 1, 1, tzinfo=UTC) + timedelta(seconds=since)
    return date.isoformat(timespec="milliseconds").replace("+00:00", "Z")
