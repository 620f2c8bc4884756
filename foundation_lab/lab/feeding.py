"""`lab.feed_events` plays back the events of a recording."""

from __future__ import annotations

from typing import TYPE_CHECKING, TypeAlias

import msgspec

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.alerting import (
    AlertHistory,
    InMemoryNotifier,
    PatternRule,
    ThresholdRule,
    backtest,
)
from foundation_lab.alerting.on_series.rules import alert_rules
from foundation_lab.alerting.promql import PROMETHEUS
from foundation_lab.documents.blocks import Block, Paragraph
from foundation_lab.documents.html import for_notebook
from foundation_lab.errors import warn
from foundation_lab.lab.recordings import loaded
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.replay import Player
from foundation_lab.recording.time_arguments import seconds_for
from foundation_lab.scenario.sections.alerts import notifications
from foundation_lab.scenario.sections.alerts.alert_rules import recorded_rules, sample_interval
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from pathlib import Path

    from foundation_lab.alerting.notifying.recipients import Recipients
    from foundation_lab.alerting.on_series.rules import AlertRule, RecordingRule, RuleGroup
    from foundation_lab.telemetry.pattern import EventName
    from foundation_lab.telemetry.record import Record

_Handlers: TypeAlias = "Mapping[str, tuple[EventName, Callable[[Record], object]]]"
_Rules: TypeAlias = "Sequence[ThresholdRule | PatternRule | AlertRule | RecordingRule | RuleGroup]"


class Replayed(msgspec.Struct, frozen=True):
    """The result of `lab.feed_events`.

    Attributes:
        delivered: Number of records delivered to the handlers.
        alerts: The alerts that the rules fired.
    """

    delivered: int
    alerts: AlertHistory

    def _blocks(self) -> list[Block]:
        delivered = Paragraph([f"{count_text(self.delivered, 'event')} reached the handlers"])
        return [delivered, *self.alerts._blocks()]

    def _repr_html_(self) -> str:
        return for_notebook(self._blocks())


@explains_keywords
def feed_events(
    recording: Recording | str | Path,
    *,
    handlers: _Handlers | None = None,
    rules: _Rules = (),
    recipients: Recipients | None = None,
    prometheus: int | None = None,
) -> Replayed:
    """Replay recorded events to handlers and alert rules, at their original virtual times.

    The model itself is not rerun (use `replay` or `reproduce` for that). Calling this function with
    neither handlers nor rules only issues a warning.

    Args:
        recording: A recording, or its directory.
        handlers: Maps each handler id to an event pattern and a function that takes a `Record`.
        rules: Alert rules, evaluated as they would have been during the run. Alerts are routed to
            the run's notifiers, but nothing is sent.
        recipients: Notifiers, routes, inhibitions and silences to use instead of the run's.
        prometheus: Major Prometheus version. Defaults to that of the recorded scenario, or 3.

    Raises:
        UnknownName: If a pattern cannot match any event.
        ValueError: If two rules share a name.
        Exception: Any exception that a handler raises.

    Examples:
        >>> from foundation_lab import lab
        >>> recording, seen = lab.run("first_run", until=1), []
        >>> _ = lab.feed_events(recording, handlers={"mine": ("request.finished", seen.append)})
        >>> len(seen), seen[0]["outcome"]
        (54, 'ok')
    """
    recording = loaded(recording)
    if handlers is None and rules == ():
        message = (
            "The events were replayed without any rules or handlers, so no alert can fire. Pass "
            "rules= or handlers=. To rerun the model, call lab.reproduce(recording) or "
            "lab.run(recording)."
        )
        warn(message)
    player = Player(recording)
    for handler_id, (pattern, handler) in (handlers or {}).items():
        player.telemetry.attach(handler_id, pattern, handler, on_error="raise")
    facts = recording.facts
    if recipients is None:
        memory = [InMemoryNotifier(name) for name in facts.notifiers]
        recipients = notifications.recipients(facts.scenario, alert_rules(rules), memory)
    if prometheus is None:
        prometheus = (facts.scenario or {}).get("prometheus", PROMETHEUS)
    every = seconds_for(recording, sample_interval(recorded_rules(facts.scenario)))
    alerts = backtest(recording, rules, every=every, recipients=recipients, prometheus=prometheus)
    return Replayed(player.play(), alerts)
