"""`lab.replay` and `lab.reproduce` rerun a model; `lab.feed_events` plays back its events."""

from __future__ import annotations

from os import PathLike
from typing import TYPE_CHECKING, Any, Final, TypeAlias, overload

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
from foundation_lab.documents.blocks import Block, Paragraph, Role
from foundation_lab.documents.html import for_notebook
from foundation_lab.errors import warn
from foundation_lab.experiments.models.source import (
    ModelFunction,
    function_of,
    model_to_repeat,
    warn_if_redefined,
    warn_of_edits,
)
from foundation_lab.experiments.models.stored import source_of_run
from foundation_lab.lab.running import run
from foundation_lab.recording.difference import Difference, first_difference, note_on
from foundation_lab.recording.inputs import opened, opened_result
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.replay import Player
from foundation_lab.recording.time_arguments import seconds_for
from foundation_lab.scenario.alerts import notifications
from foundation_lab.scenario.alerts.alert_rules import recorded_rules, sample_interval
from foundation_lab.simulation.ending.finished_runs import free_finished_runs
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from datetime import timedelta
    from pathlib import Path

    from foundation_lab.alerting.notifying.recipients import Recipients
    from foundation_lab.alerting.on_series.rules import AlertRule, RecordingRule, RuleGroup
    from foundation_lab.experiments.results import Results
    from foundation_lab.experiments.settings import Overrides
    from foundation_lab.faults.outside import Faults
    from foundation_lab.telemetry.pattern import EventName
    from foundation_lab.telemetry.record import Record

_Handlers: TypeAlias = "Mapping[str, tuple[EventName, Callable[[Record], object]]]"
_Rules: TypeAlias = "Sequence[ThresholdRule | PatternRule | AlertRule | RecordingRule | RuleGroup]"

_OMITTED: Final[Any] = msgspec.UNSET
"""Differs from ``None``, so that ``variant=None`` in a loop over variants reruns the baseline."""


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

    def _blocks(self) -> list[Block]:
        sentence = f"The run was reproduced: all {len(self.recording):,} events are identical."
        if self.difference is not None:
            sentence = f"The run was not reproduced: {' '.join(str(self.difference).split())}"
        return [Paragraph([sentence]), Paragraph([self.note or ""], Role.FOOTER)]

    def _repr_html_(self) -> str:
        return for_notebook(self._blocks())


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
        known = model_to_repeat(recording)
        warn_of_edits(known)
        warn_if_redefined(known)
        fresh = known.repeat(progress=True)
    else:
        fresh = source_of_run(recording.facts, function_of(model), {}).repeat(progress=True)
    free_finished_runs()
    difference = first_difference(recording, fresh)
    if recording.facts.status != "complete" and difference is not None and difference.left is None:
        difference = None  # the new run went further
    return Reproduction(fresh, difference, note_on(recording, fresh, difference))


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
    every = seconds_for(recording, sample_interval(recorded_rules(facts.scenario)))
    alerts = backtest(recording, rules, every=every, recipients=recipients, prometheus=prometheus)
    return Replayed(player.play(), alerts)


@overload
def replay(
    recording: Recording | str | Path,
    *,
    handlers: _Handlers | None = None,
    rules: _Rules = (),
    recipients: Recipients | None = None,
    prometheus: int | None = None,
) -> Replayed: ...
@overload
def replay(
    recording: Recording | str | Path,
    *,
    overrides: Overrides = ...,
    seed: int | None = None,
    until: float | str | timedelta | None = None,
    variant: str | None = None,
    model: ModelFunction | None = None,
    inject: Faults = (),
    faults: bool | None = None,
    progress: bool | Callable[[float], object] | None = None,
) -> Recording: ...
@overload
def replay(
    recording: Results,
    *,
    overrides: Overrides = ...,
    until: float | str | timedelta | None = None,
    variant: str | None = None,
    inject: Faults = (),
    faults: bool | None = None,
    progress: bool | Callable[[int, int], object] | None = None,
) -> Results: ...
@explains_keywords
def replay(
    recording: Recording | Results | str | Path,
    *,
    overrides: Overrides = _OMITTED,
    seed: int | None = _OMITTED,
    until: float | str | timedelta | None = _OMITTED,
    variant: str | None = _OMITTED,
    model: ModelFunction | None = _OMITTED,
    inject: Faults = _OMITTED,
    faults: bool | None = _OMITTED,
    progress: bool | Callable[..., object] | None = None,
    handlers: _Handlers | None = None,
    rules: _Rules = (),
    recipients: Recipients | None = None,
    prometheus: int | None = None,
) -> Recording | Results | Replayed:
    """Rerun the model behind a recording or a sweep, with changes.

    Everything that you do not change stays as it was, including the seed, so `compare` shows the
    effect of the change. A sweep keeps its settings, seeds and limits, and is not saved to `out`.
    No notifications are sent.

    If you pass none of the arguments from `overrides` to `faults`, a recording is not rerun.
    Its events are passed to `handlers` and `rules` instead, as by `feed_events`.

    Args:
        recording: A recording or its directory, or the results that `sweep` returned.
        overrides: Function arguments or scenario values to change. See `run`.
        seed: A different random seed, for a single run.
        until: A different end time, in seconds or as a string such as ``"2h"``.
        variant: Name of a scenario variant to apply.
        model: The model function that produced a saved recording. See `load`.
        inject: Faults to add to those of the run. See `run`.
        faults: Pass ``False`` to leave out the model's own faults, or ``True`` to restore them.
        progress: Whether a rerun shows a progress bar, or a callback. See `run`, or `sweep` for a
            sweep, whose own choice of a bar is the default.
        handlers: See `feed_events`.
        rules: See `feed_events`.
        recipients: See `feed_events`.
        prometheus: See `feed_events`.

    Returns:
        The new `Recording`, new `Results` for a sweep, or the `Replayed` from `feed_events`.

    Raises:
        InvalidRecording: If there is no model to rerun, as for an application, an import or a
            sweep that was loaded from disk.
        TypeError: If a change is combined with an argument of `feed_events`.
        ValueError: If you change something that the sweep varies.

    Examples:
        >>> from foundation_lab import lab
        >>> run = lab.run("first_run", until=1)
        >>> smaller = lab.replay(run, overrides={"services.db.concurrency": 1})
        >>> len(smaller.requests) < len(run.requests)
        True
    """
    options = {
        "overrides": overrides,
        "seed": seed,
        "until": until,
        "variant": variant,
        "model": model,
        "inject": inject,
        "faults": faults,
    }
    passed = {name: value for name, value in options.items() if value is not _OMITTED}
    changes: dict[str, Any] = {name: value for name, value in passed.items() if value is not None}
    feeds = rules != () or any(each is not None for each in (handlers, recipients, prometheus))
    if changes and feeds:
        name = next(iter(changes))
        raise TypeError(
            f"{name}= reruns the model, so it cannot be combined with handlers, rules or their "
            f"options. Use lab.feed_events(lab.replay(run, {name}=...), handlers=..., rules=...)."
        )
    if feeds or not passed:
        return feed_events(
            _loaded(recording),
            handlers=handlers,
            rules=rules,
            recipients=recipients,
            prometheus=prometheus,
        )
    return _rerun(recording, changes | {"progress": progress})


def _rerun(given: object, changes: dict[str, Any]) -> Recording | Results:
    subject = opened_result(given) if isinstance(given, str | PathLike) else opened(given)
    if isinstance(subject, Recording):
        return run(subject, **changes)

    from foundation_lab.experiments.results import Results  # noqa: PLC0415  (slow to import)
    from foundation_lab.experiments.sweep import sweep_again  # noqa: PLC0415  (slow to import)

    if not isinstance(subject, Results):
        raise _not_a_recording(type(subject).__name__)
    if refused := sorted(changes.keys() & {"seed", "model"}):
        raise ValueError(
            f"{refused[0]}= applies only to a single run, such as results.recording(0). For a "
            "sweep, call lab.sweep(model, vary, seeds=...)."
        )
    return sweep_again(subject, **changes)


def _loaded(given: object) -> Recording:
    recording = opened(given)
    if not isinstance(recording, Recording):
        raise _not_a_recording(type(recording).__name__)
    return recording


def _not_a_recording(kind: str) -> TypeError:
    message = f"Expected a recording or its folder, got {kind}"
    return TypeError(f"{message}. Use lab.run to create a recording.")
