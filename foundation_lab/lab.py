"""Run a scenario once or many times, reproduce a recorded run, and replay its events.

`sweep`, `find` and `sensitivity` run a scenario with many settings and seeds.
Functions import the scenario modules on first use because their models are slow to load.
"""

from __future__ import annotations

import warnings
from typing import TYPE_CHECKING, Any

import msgspec

from foundation_lab.alerting import (
    AlertHistory,
    InMemoryNotifier,
    Notifier,
    PatternRule,
    ThresholdRule,
    backtest,
)
from foundation_lab.alerting.promql import PROMETHEUS
from foundation_lab.alerting.recipients import Recipients, recipients_of
from foundation_lab.alerting.series_rules import alert_rules
from foundation_lab.errors import EventsNotKept
from foundation_lab.quantities import seconds
from foundation_lab.recording.difference import Difference, first_difference, version_note
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.replay import Player
from foundation_lab.recording.retention import require_events

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from datetime import timedelta
    from pathlib import Path

    from foundation_lab.alerting.series_rules import AlertRule, RecordingRule, RuleGroup
    from foundation_lab.experiments.search import find as find  # noqa: PLC0414
    from foundation_lab.experiments.sensitivity import sensitivity as sensitivity  # noqa: PLC0414
    from foundation_lab.experiments.sweep import sweep as sweep  # noqa: PLC0414
    from foundation_lab.learning.model import Form, Model
    from foundation_lab.recording.aggregates.aggregates import Aggregates
    from foundation_lab.reporting.views.live import LiveFigure
    from foundation_lab.scenario.model import Scenario
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.telemetry.pattern import EventName
    from foundation_lab.telemetry.record import Record


_EXPERIMENTS = ("find", "sensitivity", "sweep")
"""The functions of `experiments`, which are loaded on first use."""


def __getattr__(name: str) -> object:
    if name not in _EXPERIMENTS:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    from foundation_lab.experiments import search, sensitivity, sweep

    return {"find": search.find, "sensitivity": sensitivity.sensitivity, "sweep": sweep.sweep}[name]


def __dir__() -> list[str]:
    """List only what this module defines, for completion in notebooks."""
    own = (
        name for name, value in globals().items() if getattr(value, "__module__", "") == __name__
    )
    return [name for name in (*own, *_EXPERIMENTS) if not name.startswith("_")]


class Replayed(msgspec.Struct, frozen=True):
    """The result of `replay`.

    Attributes:
        delivered: The number of records that were delivered to the handlers.
        alerts: The alerts that the rules raised.
    """

    delivered: int
    alerts: AlertHistory


class Reproduction(msgspec.Struct, frozen=True):
    """The result of `reproduce`.

    Attributes:
        recording: The new recording.
        difference: The first event that differs between the recordings, or ``None``. Events after
            the end of an interrupted run are not compared.
        note: If another version made the recording: what was not compared, or that the version may
            explain the difference.
    """

    recording: Recording
    difference: Difference | None
    note: str | None = None

    @property
    def identical(self) -> bool:
        """Whether the new recording equals the old one in all that both versions record."""
        return self.difference is None


def run(
    scenario: str | Path | Scenario | Model,
    *,
    variant: str | None = None,
    overrides: Sequence[str] = (),
    seed: int | None = None,
    until: float | str | timedelta | None = None,
    row_limit: int | None = None,
    notifiers: Sequence[Notifier] = (),
    progress: bool | Callable[[float], object] | None = None,
    live: bool = False,
    notify: bool = False,
    recipients: Recipients | None = None,
) -> Recording:
    """Run a scenario to its horizon and return the recording.

    The first Ctrl-C stops the run between two events and returns the recording so far, with the
    status ``interrupted``.

    Args:
        scenario: A scenario, the path of its YAML file, the name of a bundled scenario, or the
            result of `learn`.
        variant: The name of a variant in the file. Without it, the baseline runs.
        overrides: Changes to the file, such as ``services.db.concurrency=8``.
        seed: Replaces the scenario's seed.
        until: Replaces the scenario's horizon: virtual seconds, or text such as ``"2h"``.
        row_limit: The number of events kept in memory; further events are written to disk during
            the run.
        notifiers: Receive the scenario's alerts. Without any, alerts are kept in memory. A
            notification to a name that is not among them counts as undelivered.
        progress: By default, notebooks and terminals show a bar with the remaining time after one
            second. ``False`` shows none; a function is called periodically with the virtual time.
        live: Whether they also show rate, failures, latency and backlog of the requests so far.
        notify: Whether the notifiers of the scenario send notifications after the run.
        recipients: Replaces the scenario's routes, inhibitions and silences and, if it has
            notifiers, those of the scenario.

    Raises:
        InvalidFile: The scenario is invalid or too large; the message lists every problem.
        ValueError: Two notifiers have the same name, or `overrides` or `variant` is given for a
            scenario that is not a file.
        EventsNotKept: The scenario keeps aggregates only; run it with `aggregate`.
        SimulationFailed: The model raised an exception; it carries the recording so far.

    Examples:
        >>> from foundation_lab import lab
        >>> lab.run("first_run", until="1s").counts["foundation.request.finished"]
        54
    """
    from foundation_lab.scenario.run import simulated
    from foundation_lab.scenario.volume import refuse_excessive_load

    chosen = _chosen(scenario, variant, overrides, seed, until)
    if chosen.keep != "events":
        message = (
            f"scenario {chosen.name!r} keeps {chosen.keep} only, so a run has no recording; call "
            "lab.aggregate, or set keep='events'"
        )
        raise EventsNotKept(message)
    refuse_excessive_load(chosen)
    chosen, notifiers = _with_recipients(chosen, notifiers, recipients)
    sim = simulated(
        chosen,
        chosen.horizon,
        row_limit=row_limit,
        notifiers=notifiers,
        progress=progress,
        live=_live_figure if live else None,
        notify=notify,
    )
    return sim.recording


def aggregate(
    scenario: str | Path | Scenario | Model,
    *,
    variant: str | None = None,
    overrides: Sequence[str] = (),
    seed: int | None = None,
    until: float | str | timedelta | None = None,
    notifiers: Sequence[Notifier] = (),
    progress: bool | Callable[[float], object] | None = None,
    live: bool = False,
    notify: bool = False,
    recipients: Recipients | None = None,
) -> Aggregates:
    """Run a scenario to its horizon and return its aggregates, without recording events.

    Memory use does not grow with the length of the run. The simulation and its aggregates are the
    same as in `run`, whatever the scenario says about what to keep. Arguments and errors are those
    of `run`, except that `SimulationFailed` carries the `aggregates` so far.

    Examples:
        >>> from foundation_lab import lab
        >>> lab.aggregate("first_run", until=1).counts["foundation.request.finished"]
        54
    """
    from foundation_lab.scenario.run import simulated
    from foundation_lab.scenario.volume import refuse_excessive_load

    chosen = _chosen(scenario, variant, overrides, seed, until)
    refuse_excessive_load(chosen)
    chosen, notifiers = _with_recipients(chosen, notifiers, recipients)
    sim = simulated(
        chosen,
        chosen.horizon,
        keep="aggregates",
        notifiers=notifiers,
        progress=progress,
        live=_live_figure if live else None,
        notify=notify,
    )
    return sim.aggregates


def _chosen(
    scenario: str | Path | Scenario | Model,
    variant: str | None,
    overrides: Sequence[str],
    seed: int | None,
    until: float | str | timedelta | None,
) -> Scenario:
    """Return the requested scenario with the changes applied."""
    from foundation_lab.scenario.load import load_scenario
    from foundation_lab.scenario.model import Scenario

    until = None if until is None else seconds(until, "until")
    if hasattr(scenario, "scenario"):  # a learned model; importing its class takes time
        return scenario.scenario(variant=variant, overrides=overrides, seed=seed, until=until)
    if isinstance(scenario, Scenario):
        if overrides or variant is not None:
            message = (
                f"overrides={list(overrides)!r} and variant={variant!r} change a file; change this "
                "scenario in Python"
            )
            raise ValueError(message)
        changes = {"seed": seed, "horizon": until}
        given = {key: value for key, value in changes.items() if value is not None}
        return Scenario.model_validate({**scenario.model_dump(), **given}) if given else scenario
    return load_scenario(scenario, variant=variant, overrides=overrides, seed=seed, until=until)


def _with_recipients(
    scenario: Scenario, notifiers: Sequence[Notifier], recipients: Recipients | None
) -> tuple[Scenario, Sequence[Notifier]]:
    """Return the scenario with the routes of the recipients, and their notifiers."""
    from foundation_lab.scenario.notifications import as_keys

    if recipients is None:
        return scenario, notifiers
    to = recipients_of(recipients, notifiers)
    return scenario.model_validate({**scenario.model_dump(), **as_keys(to)}), to.as_notifiers()


def read_rules(path: str | Path, note: Callable[[str], object] = warnings.warn) -> list[Any]:
    """Return the rules in a file, for `backtest`, `watch` or `replay`.

    Args:
        path: A rule file of Prometheus, a file with ``PrometheusRule`` or ``ConfigMap`` resources,
            or a file whose key ``rules`` lists rules as the ``alerts`` of a scenario do.
        note: Called with a line about each rule that is left out because it cannot be evaluated,
            and about each annotation that is not filled in; by default a warning.

    Raises:
        InvalidFile: The structure of the file is wrong, or none of its rules can be evaluated.
    """
    from foundation_lab.scenario.alert_rules import rules_in

    return rules_in(path, note)


def read_alertmanager(path: str | Path) -> Recipients:
    """Return the receivers, routes and inhibitions in an ``alertmanager.yml``.

    Each receiver is a notifier that keeps its notifications in memory; none is ever contacted. Only
    its name, kinds and ``send_resolved`` are read; ``global`` and ``templates`` are ignored. A
    receiver with several integrations counts each message once, and gets resolved alerts if one of
    them does. The file may be inside a ``Secret`` or ``ConfigMap`` of Kubernetes, or the ``config``
    in the values of a Helm chart. ``AlertmanagerConfig`` resources are not read.

    Raises:
        InvalidFile: The file is invalid; the message lists the problems with their lines.
    """
    from foundation_lab.scenario.alertmanager import recipients_in

    return recipients_in(path)


def finish(
    sim: Simulation,
    until: float | str | timedelta,
    *,
    progress: bool | Callable[[float], object] | None = None,
    live: bool = False,
    before_seal: Callable[[], object] | None = None,
) -> Recording:
    """Run a simulation until a time, seal its recording and return it.

    Args:
        sim: A simulation with its model already set up.
        until: The virtual time at which the run ends.
        progress: As in `run`.
        live: As in `run`.
        before_seal: Called after the run, while events can still be emitted.

    Raises:
        SimulationFailed: The model raised an exception or emitted an event that cannot be recorded;
            the exception carries the recording so far.
        EventsNotKept: The simulation keeps aggregates only; run it yourself and read
            `sim.aggregates`.

    Examples:
        >>> from foundation_lab import Simulation, lab
        >>> lab.finish(Simulation(), "2m").facts.until
        120.0
    """
    from foundation_lab.simulation.completion import complete

    require_events(sim.keep, sim.name)
    complete(
        sim,
        seconds(until, "until"),
        progress=progress,
        live=_live_figure if live else None,
        before_seal=before_seal,
    )
    return sim.recording


def learn(
    recording: Recording | str | Path, *, form: Form = "exact", sample_rate: float = 1.0
) -> Model:
    """Learn a scenario from traces. `run` takes the result, and its `save` writes the file.

    Args:
        recording: A recording of a run or of imported telemetry, its folder, or a file of traces.
        form: ``exact`` repeats the recorded requests; ``readable`` describes them with chances and
            quantiles that can be edited.
        sample_rate: The share of the traces that were kept: 0.1 for one in ten.

    Raises:
        InvalidRecording: The recording has no calls.
        InvalidFile: The file holds no telemetry.
        ValueError: `form` or `sample_rate` is invalid.

    Examples:
        >>> from foundation_lab import lab
        >>> model = lab.learn(lab.run("first_run", until=1))
        >>> lab.run(model).facts.status
        'complete'
    """
    from foundation_lab.learning.model import Model

    return Model(recording, form, sample_rate)


def reproduce(recording: Recording) -> Reproduction:
    """Run the scenario of a recording again and compare the recordings.

    In-memory notifiers with the same names replace the original ones, so a notification that was
    refused in the original run is not refused again. `first_difference` states what is compared.

    Raises:
        InvalidRecording: The recording holds no scenario, because its model was written in Python
            or it was imported from files, or a scenario that this version cannot use.

    Examples:
        >>> from foundation_lab import lab
        >>> lab.reproduce(lab.run("first_run", until=1)).identical
        True
    """
    from foundation_lab.scenario.run import repeated

    fresh = repeated(recording.facts)
    difference = first_difference(recording, fresh)
    if recording.facts.status != "complete" and difference is not None and difference.left is None:
        difference = None  # the new run went further
    return Reproduction(fresh, difference, version_note(recording, fresh, difference))


def replay(
    recording: Recording,
    *,
    handlers: Mapping[str, tuple[EventName, Callable[[Record], object]]] | None = None,
    rules: Sequence[ThresholdRule | PatternRule | AlertRule | RecordingRule | RuleGroup] = (),
    recipients: Recipients | None = None,
    prometheus: int | None = None,
) -> Replayed:
    """Feed the events of a recording, at their virtual times, to handlers and alert rules.

    Args:
        recording: The recording to replay.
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
        >>> _ = lab.replay(recording, handlers={"mine": ("request.finished", seen.append)})
        >>> len(seen), seen[0]["outcome"]
        (54, 'ok')
    """
    from foundation_lab.scenario import notifications
    from foundation_lab.scenario.alert_rules import recorded_rules, sample_interval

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


def _live_figure(sim: Simulation, until: float) -> LiveFigure:
    from foundation_lab.reporting.views.live import LiveFigure

    return LiveFigure(sim, until)
