"""`lab.reproduce` and `lab.feed_events`, which rerun a model or replay its recorded events."""

from __future__ import annotations

from typing import TYPE_CHECKING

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
from foundation_lab.errors import warn
from foundation_lab.experiments.models.source import (
    ModelFunction,
    function_of,
    repeatable,
    warn_of_edits,
)
from foundation_lab.experiments.models.stored import source_of_run
from foundation_lab.formatting import count_text
from foundation_lab.presentation.cells import sentence_cell
from foundation_lab.recording.difference import Difference, first_difference, note_on
from foundation_lab.recording.recording import Recording, opened
from foundation_lab.recording.replay import Player
from foundation_lab.scenario.alerts import notifications
from foundation_lab.scenario.alerts.alert_rules import recorded_rules, sample_interval

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from pathlib import Path

    from foundation_lab.alerting.notifying.recipients import Recipients
    from foundation_lab.alerting.on_series.rules import AlertRule, RecordingRule, RuleGroup
    from foundation_lab.telemetry.pattern import EventName
    from foundation_lab.telemetry.record import Record


class Replayed(msgspec.Struct, frozen=True):
    """The result of `lab.feed_events`.

    Attributes:
        delivered: Number of records delivered to the handlers.
        alerts: The alerts that the rules fired.
    """

    delivered: int
    alerts: AlertHistory

    def _repr_html_(self) -> str:
        delivered = sentence_cell(f"{count_text(self.delivered, 'event')} reached the handlers.")
        return delivered + self.alerts._repr_html_()


class Reproduction(msgspec.Struct, frozen=True):
    """The result of `lab.reproduce`.

    Attributes:
        recording: The new recording.
        difference: The first event that differs between the recordings, or ``None``. Events after
            the end of an interrupted run are not compared.
        note: An explanation if the difference is only rounding, as between operating systems. For a
            recording from another version, it lists what was not compared, or notes that the
            version may explain the difference.
    """

    recording: Recording
    difference: Difference | None
    note: str | None = None

    @property
    def identical(self) -> bool:
        """Whether the two recordings match in everything that both versions record."""
        return self.difference is None

    def _repr_html_(self) -> str:
        sentence = f"The run was reproduced: all {len(self.recording):,} events are identical."
        if self.difference is not None:
            sentence = f"The run was not reproduced: {' '.join(str(self.difference).split())}"
        return sentence_cell(sentence, self.note or "")


@explains_keywords
def reproduce(
    recording: Recording | str | Path, model: ModelFunction | None = None
) -> Reproduction:
    """Rerun the model behind a recording, and check that it produces the same events.

    Notifiers are replaced with in-memory ones of the same names, so a notification that was
    rejected in the original run is accepted in the rerun. See `first_difference` for what is
    compared.

    Args:
        recording: A recording, or its directory.
        model: The model function that produced a saved recording, or a reference such as
            ``"model.py:shop"``. It is run with the recorded arguments, seed and end time.

    Raises:
        InvalidRecording: If this version cannot run the recorded scenario, or the model is unknown.
            That is the case for imports, for runs of a bare `Simulation`, and for saved runs of a
            function when `model` is omitted.

    Examples:
        >>> from foundation_lab import lab
        >>> lab.reproduce(lab.run("first_run", until=1)).identical
        True
    """
    recording = _loaded(recording)
    if model is None:
        known = repeatable(recording)
        warn_of_edits(known)
        fresh = known.repeat()
    else:
        fresh = source_of_run(recording.facts, function_of(model), {}).repeat()
    difference = first_difference(recording, fresh)
    if recording.facts.status != "complete" and difference is not None and difference.left is None:
        difference = None  # the new run went further
    return Reproduction(fresh, difference, note_on(recording, fresh, difference))


@explains_keywords
def feed_events(
    recording: Recording | str | Path,
    *,
    handlers: Mapping[str, tuple[EventName, Callable[[Record], object]]] | None = None,
    rules: Sequence[ThresholdRule | PatternRule | AlertRule | RecordingRule | RuleGroup] = (),
    recipients: Recipients | None = None,
    prometheus: int | None = None,
) -> Replayed:
    """Replay recorded events to handlers and alert rules, at their original virtual times.

    The model itself is not rerun (use `run` or `reproduce` for that). Calling this function with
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
    recording = _loaded(recording)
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
    every = sample_interval(recorded_rules(facts.scenario))
    alerts = backtest(recording, rules, every=every, recipients=recipients, prometheus=prometheus)
    return Replayed(player.play(), alerts)


replay = feed_events
"""Older name of `feed_events`."""


def _loaded(recording: Recording | str | Path) -> Recording:
    recording = opened(recording)
    if not isinstance(recording, Recording):
        message = f"Expected a recording or its folder, got {type(recording).__name__}"
        raise TypeError(f"{message}. Use lab.run to create a recording.")
    return recording
