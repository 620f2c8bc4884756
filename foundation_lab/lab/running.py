"""Run a scenario or a simulation to its end.

The scenario modules are imported on first use because their models are slow to load.
"""

from __future__ import annotations

import warnings
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING, Any

import simpy

from foundation_lab.errors import EventsNotKept
from foundation_lab.quantities import seconds
from foundation_lab.recording.retention import require_events
from foundation_lab.simulation.engine import Simulation

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from datetime import timedelta

    from foundation_lab.alerting import Notifier, Recipients
    from foundation_lab.experiments.settings import Overrides
    from foundation_lab.learning.model import Model
    from foundation_lab.recording.aggregates.aggregates import Aggregates
    from foundation_lab.recording.recording import Recording
    from foundation_lab.reporting.views.live import LiveFigure
    from foundation_lab.scenario.model import Scenario


def run(
    scenario: str | Path | Scenario | Model | Simulation | Recording,
    *,
    variant: str | None = None,
    overrides: Overrides = (),
    seed: int | None = None,
    until: float | str | timedelta | None = None,
    row_limit: int | None = None,
    notifiers: Sequence[Notifier] = (),
    progress: bool | Callable[[float], object] | None = None,
    live: bool = False,
    notify: bool = False,
    recipients: Recipients | None = None,
    arguments: Sequence[object] = (),
    warm_up: float | None = None,
) -> Recording:
    """Run a simulation, a scenario or a SimPy script, and return the recording.

    A simulation runs until the time `until`, and its recording is then closed. A recording stands
    for the scenario that made it, with the same seed and length: without changes, the run repeats.

    A script runs as with ``python model.py``, but in this process and within `record`, with the
    seed 0 by default. If it runs several environments, the recording is that of the last one.

    The first Ctrl-C stops the run between two events and returns the recording so far, with the
    status ``interrupted``. A learned model that misses its own recording gives a warning.

    Args:
        scenario: A `Simulation`; a scenario, the path of its YAML file or the name of a bundled
            one; the recording of a scenario, or its folder; the result of `learn`; or the path of
            a script that ends in ``.py``.
        variant: The name of a variant in the file. Without it, the baseline runs.
        overrides: Changes to the scenario, such as ``{"services.db.concurrency": 8}``, or as one
            or more texts such as ``"services.db.concurrency=8"``.
        seed: Replaces the scenario's seed.
        until: Replaces the scenario's horizon: virtual seconds, or text such as ``"2h"``.
        row_limit: The number of events kept in memory; further events are written to disk during
            the run.
        notifiers: Receive the scenario's alerts. Without any, alerts are kept in memory. A
            notification to a name that is not among them counts as undelivered.
        progress: By default, notebooks and terminals show a progress bar with the remaining time
            once the run has taken one second. Pass ``False`` for no bar, or a function to be called
            periodically with the virtual time.
        live: Whether they also show rate, failures, latency and backlog of the requests so far.
        notify: Whether the notifiers of the scenario send notifications after the run.
        recipients: Replaces the scenario's routes, inhibitions and silences and, if it has
            notifiers, those of the scenario.
        arguments: The command-line arguments of a script.
        warm_up: The time from which the figures of a script's resources count.

    Raises:
        InvalidFile: The scenario is invalid or too large; the message lists every problem.
        ValueError: Two notifiers have the same name, an option does not apply to what is run, or a
            simulation has no `until` or was run to its end before.
        InvalidRecording: The recording holds no scenario.
        EventsNotKept: The scenario keeps aggregates only, and needs `aggregate`; or the script ran
            no environment.
        SimulationFailed: The model raised an exception; it carries the recording so far.

    Examples:
        >>> from foundation_lab import lab
        >>> first = lab.run("first_run", until="1s")
        >>> first.counts["foundation.request.finished"]
        54
        >>> lab.run(first).digest == first.digest
        True
    """
    if isinstance(scenario, str | Path) and str(scenario).endswith(".py"):
        from foundation_lab.lab.models import script_recording

        _refuse_options(
            "a scenario; a script sets this itself",
            variant=variant,
            overrides=overrides or None,
            until=until,
            row_limit=row_limit,
            notifiers=notifiers or None,
            live=live or None,
            notify=notify or None,
            recipients=recipients,
        )
        return script_recording(scenario, seed, arguments, warm_up)
    _refuse_options("a script that ends in .py", arguments=arguments or None, warm_up=warm_up)
    if isinstance(scenario, Simulation):
        _refuse_options(
            "a scenario; set this in the code that builds the simulation",
            variant=variant,
            overrides=overrides or None,
            seed=seed,
            row_limit=row_limit,
            notifiers=notifiers or None,
            notify=notify or None,
            recipients=recipients,
        )
        if until is None:
            raise ValueError("a simulation has no horizon: say when it ends, as in until='5m'")
        return finish(scenario, until, progress=progress, live=live)
    source, notifiers = _source(scenario, notifiers)
    chosen = _chosen(source, variant, overrides, seed, until)
    if chosen.keep != "events":
        message = (
            f"scenario {chosen.name!r} keeps {chosen.keep} only, so a run has no recording; call "
            "lab.aggregate, or set keep='events'"
        )
        raise EventsNotKept(message)
    sim = _simulated(
        chosen,
        notifiers,
        recipients,
        live=live,
        progress=progress,
        notify=notify,
        row_limit=row_limit,
    )
    return sim.recording


def aggregate(
    scenario: str | Path | Scenario | Model | Recording,
    *,
    variant: str | None = None,
    overrides: Overrides = (),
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
    same as in `run`, regardless of the scenario's keep setting. Arguments and errors are those of
    `run`, except that `SimulationFailed` carries the `aggregates` so far.

    Examples:
        >>> from foundation_lab import lab
        >>> lab.aggregate("first_run", until=1).counts["foundation.request.finished"]
        54
    """
    source, notifiers = _source(scenario, notifiers)
    chosen = _chosen(source, variant, overrides, seed, until)
    sim = _simulated(
        chosen,
        notifiers,
        recipients,
        live=live,
        progress=progress,
        notify=notify,
        keep="aggregates",
    )
    return sim.aggregates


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
    if sim.telemetry.sealed:
        message = (
            f"simulation {sim.name!r} was run to its end at t={sim.now:g} s, and records no more; "
            "build a new one for each run, or read sim.recording"
        )
        raise ValueError(message)
    complete(
        sim,
        seconds(until, "until"),
        progress=progress,
        live=_live_figure if live else None,
        before_seal=before_seal,
    )
    return sim.recording


def _refuse_options(owner: str, **options: object) -> None:
    for name, value in options.items():
        if value is not None:
            raise ValueError(f"{name}={value!r} is an option for {owner}")


def _source(
    given: Any, notifiers: Sequence[Notifier]
) -> tuple[str | Path | Scenario | Model, Sequence[Notifier]]:
    """Return what to run and whom to notify; a recording stands for its scenario and notifiers."""
    from foundation_lab.output.ownership import MANIFEST
    from foundation_lab.recording.recording import Recording
    from foundation_lab.scenario.run import recorded_scenario
    from foundation_lab.scenario.shipped import scenario_file

    if isinstance(given, str | Path) and (scenario_file(given) / MANIFEST).is_file():
        given = Recording.load(given)
    if not isinstance(given, Recording):
        return given, notifiers
    from foundation_lab.alerting import InMemoryNotifier

    facts = given.facts
    scenario = recorded_scenario(facts)
    horizon = facts.until if facts.status == "complete" else scenario.horizon
    as_recorded = scenario.model_copy(update={"horizon": horizon, "keep": "events"})
    return as_recorded, notifiers or [InMemoryNotifier(name) for name in facts.notifiers]


def _chosen(
    scenario: str | Path | Scenario | Model,
    variant: str | None,
    overrides: Overrides,
    seed: int | None,
    until: float | str | timedelta | None,
) -> Scenario:
    """Return the requested scenario with the changes applied."""
    from foundation_lab.experiments.scenario_model import ScenarioSource
    from foundation_lab.experiments.settings import VARIANT, override_texts
    from foundation_lab.scenario.load import load_scenario
    from foundation_lab.scenario.model import Scenario

    until = None if until is None else seconds(until, "until")
    texts = override_texts(overrides)
    if isinstance(scenario, str | PathLike):
        return load_scenario(scenario, variant=variant, overrides=texts, seed=seed, until=until)
    if isinstance(scenario, Scenario):
        if texts or variant is not None:
            scenario = ScenarioSource(scenario, texts).with_setting({VARIANT: variant})
        changes = {"seed": seed, "horizon": until}
        given = {key: value for key, value in changes.items() if value is not None}
        return Scenario.model_validate({**scenario.model_dump(), **given}) if given else scenario
    if callable(getattr(scenario, "scenario", None)):  # a learned model; its class is slow to load
        return scenario.scenario(variant=variant, overrides=texts, seed=seed, until=until)
    raise TypeError(f"a {type(scenario).__name__} cannot be run here; {_remedy(scenario)}")


def _remedy(given: object) -> str:
    """Return what to do with something that is not a scenario."""
    if isinstance(given, Simulation):
        return "build it with keep='aggregates', call sim.run(until=...), and read sim.aggregates"
    if isinstance(given, simpy.Environment):
        return "build and run a SimPy model inside 'with lab.record() as runs:'"
    if callable(given):
        return "call it, and give the simulation that it returns"
    return "give a simulation, a scenario, the path or name of one, or a recording"


def _simulated(
    scenario: Scenario,
    notifiers: Sequence[Notifier],
    recipients: Recipients | None,
    *,
    live: bool,
    **options: Any,
) -> Simulation:
    """Run a scenario to its horizon, with the routes and notifiers of the recipients."""
    from foundation_lab.scenario.checks.volume import refuse_excessive_load
    from foundation_lab.scenario.run import simulated

    refuse_excessive_load(scenario)
    if scenario.learned is not None and scenario.learned.misfit is not None:
        warnings.warn(scenario.learned.misfit.text, stacklevel=3)
    if recipients is not None:
        from foundation_lab.alerting.notifying.recipients import recipients_of
        from foundation_lab.scenario.alerts.notifications import as_keys

        to = recipients_of(recipients, notifiers)
        scenario = scenario.model_validate({**scenario.model_dump(), **as_keys(to)})
        notifiers = to.as_notifiers()
    figure = _live_figure if live else None
    return simulated(scenario, scenario.horizon, notifiers=notifiers, live=figure, **options)


def _live_figure(sim: Simulation, until: float) -> LiveFigure:
    from foundation_lab.reporting.views.live import LiveFigure

    return LiveFigure(sim, until)
