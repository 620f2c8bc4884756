"""Reproduce a recorded run, or feed its events to handlers; `lab` exports these names."""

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
    """The result of `feed_events`.

    Attributes:
        delivered: The number of records that were delivered to the handlers.
        alerts: The alerts that the rules raised.
    """

    delivered: int
    alerts: AlertHistory

    def _repr_html_(self) -> str:
        delivered = sentence_cell(f"{count_text(self.delivered, 'event')} reached the handlers.")
        return delivered + self.alerts._repr_html_()


class Reproduction(msgspec.Struct, frozen=True):
    """The result of `reproduce`.

    Attributes:
        recording: The new recording.
        difference: The first event that differs between the recordings, or ``None``. Events after
            the end of an interrupted run are not compared.
        note: That the difference is only rounding, as between operating systems. If another version
            made the recording: what was not compared, or that it may explain the difference.
    """

    recording: Recording
    difference: Difference | None
    note: str | None = None

    @property
    def identical(self) -> bool:
        """Whether the new recording equals the old one in all that both versions record."""
        return self.difference is None

    def _repr_html_(self) -> str:
        sentence = f"The run is reproduced: all {len(self.recording):,} events are the same."
        if self.difference is not None:
            sentence = f"The run is not reproduced: {' '.join(str(self.difference).split())}"
        return sentence_cell(sentence, self.note or "")


@explains_keywords
def reproduce(
    recording: Recording | str | Path, model: ModelFunction | None = None
) -> Reproduction:
    """Run the model of a recording, or of its folder, again and compare the recordings.

    In-memory notifiers with the same names replace the original ones, so a notification that a
    notifier refused in the original run is now accepted. See `first_difference` for what is
    compared.

    Args:
        recording: The recording, or its folder.
        model: The function that made a saved recording, or its place such as ``"model.py:shop"``.
            It gets the recorded arguments, seed and end.

    Raises:
        InvalidRecording: The recording holds a scenario that this version cannot use, or its model
            is not known: it was imported from files, made from a `Simulation`, or made by a
            function and then saved, and `model` is missing.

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
    """Feed the events of a recording, at their virtual times, to handlers and alert rules.

    The model does not run again; `reproduce` and `run` do that. A call without handlers and rules
    does nothing, and warns.

    Args:
        recording: The recording with the events, or its folder.
        handlers: For each handler id, an event pattern and a function that takes a `Record`.
        rules: Alert rules, evaluated as they would have been during the run. Their alerts go to the
            notifiers of the run; nothing is sent.
        recipients: Replaces the notifiers, routes, inhibitions and silences of the run.
        prometheus: The major version of Prometheus; by default that of the recorded scenario, or 3.

    Raises:
        UnknownName: A pattern cannot match any event.
        ValueError: Two rules have the same name.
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
            "the events were fed to nothing, so no alert can fire: give rules= or handlers=. To "
            "run the model again, call lab.reproduce(recording) or lab.run(recording)"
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
        message = f"give a recording or its folder, not a {type(recording).__name__}"
        raise TypeError(f"{message}; lab.run returns a recording")
    return recording
