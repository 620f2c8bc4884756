"""What every verb of `lab` runs: a scenario or a function, with the changes that were asked for.

Only this module tells the kinds of model apart. Scenarios are slow to load, and are imported on
first use.
"""

# ruff: noqa: PLC0415

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, replace
from inspect import signature
from os import PathLike
from typing import TYPE_CHECKING, Any, TypeAlias, TypeVar, cast

import simpy

from foundation_lab._shell_hints.model_files import model_reference
from foundation_lab.errors import InvalidRecording, SimulationFailed, warn
from foundation_lab.experiments.harness.models import stored
from foundation_lab.experiments.harness.models.carried_state import require_same_start
from foundation_lab.experiments.harness.models.dates import may_depend_on_the_date
from foundation_lab.experiments.harness.models.files import function_at, reference_in
from foundation_lab.experiments.harness.models.function import FunctionSource
from foundation_lab.experiments.harness.models.parameters import arguments_in
from foundation_lab.experiments.harness.warm_up import checked_warm_up, with_warm_up
from foundation_lab.output.ownership import is_saved
from foundation_lab.output.reservation import expanded
from foundation_lab.recording.inputs.opening import opened
from foundation_lab.recording.objectives.stored import applied_to
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.source_model import made_by, model_of, obstacle_to_redeclaring
from foundation_lab.scenario.inline import is_inline
from foundation_lab.simulation.checks.overrides import warn_of_ignored_overrides
from foundation_lab.simulation.engine import Simulation
from foundation_lab.simulation.parallel_runs.turns import turn
from foundation_lab.units.model_time import TimeUnit, checked_unit, from_seconds, is_scaled
from foundation_lab.units.quantities import seconds

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping
    from datetime import timedelta
    from pathlib import Path

    from foundation_lab.experiments.harness.models.scenario import ScenarioSource
    from foundation_lab.experiments.harness.settings import Overrides
    from foundation_lab.faults.outside import Faults
    from foundation_lab.learning.model import Model as LearnedModel
    from foundation_lab.recording.retention import Keep
    from foundation_lab.recording.source_model import Repeatable
    from foundation_lab.scenario.model import Scenario
    from foundation_lab.scenario.run import RecordedScenario

_T = TypeVar("_T")

Runnable: TypeAlias = (
    "str | Path | Mapping[str, Any] | Scenario | LearnedModel | Callable[..., Any] | Recording"
    " | Prepared"
)
"""A scenario (also its file, name, dict or text), a learned model, a function, or a recording."""

ModelFunction: TypeAlias = "Callable[..., Any] | str | Path"
"""A model function, or its place, such as ``model.py:shop``."""


Source: TypeAlias = "FunctionSource | ScenarioSource"
"""A model that can be run again. Both classes have the same methods."""


@dataclass(frozen=True)
class Prepared:
    """A source that already has its overrides and end time. One verb passes it to another."""

    source: Source


def source_of(
    given: Runnable,
    overrides: Overrides = (),
    until: float | str | timedelta | None = None,
    *,
    seed: int | None = None,
    keep: Keep | None = None,
    time_unit: TimeUnit | None = None,
) -> Source:
    """Return a model with changes; `lab.run` and `lab.sweep` describe the arguments.

    A recording stands for its model, with the seed, the values and the end of its run.

    Raises:
        InvalidRecording: The model of a recording is not known.
        TypeError: `given` is not a model.
    """
    end = None if until is None else seconds(until, "until")
    unit = checked_unit(time_unit)
    if isinstance(given, Prepared):
        return on_clock(given.source, None, unit).changed((), None, None, keep)
    given = resolved(given)
    if callable(given):
        return on_clock(FunctionSource(given), until, unit).changed(overrides, None, seed, keep)
    recorded = _recorded_model(given) if isinstance(given, Recording) else None
    if isinstance(given, Recording) and (obstacle := obstacle_to_redeclaring(given)):
        raise InvalidRecording(f"The recording {obstacle}.")
    objectives = applied_to(given.facts) if isinstance(given, Recording) else ()
    if isinstance(recorded, FunctionSource):
        warn_of_edits(recorded)
        require_same_start(cast("Recording", given))
        unit = unit or cast("Recording", given).facts.time_unit
        source = recorded.on_clock(until, unit).changed(overrides, None, seed, keep)
        source.warn_if_redefined()
        return replace(source, objectives=objectives, notify=False)

    _require_seconds(unit)
    warn_of_ignored_overrides(overrides, seed=seed, horizon=end)

    from foundation_lab.experiments.harness.models.scenario import ScenarioSource
    from foundation_lab.scenario.model import Scenario

    if recorded is not None:
        inherited = recorded.notifiers(), objectives, recorded.faults
        return ScenarioSource(recorded.scenario(), overrides, end, keep, seed, *inherited)
    is_learned = callable(getattr(given, "scenario", None))  # its class is slow to load
    if not (is_learned or is_inline(given) or isinstance(given, str | PathLike | Scenario)):
        raise TypeError(
            f"Cannot use an object of type {type(given).__name__} as a model here. {_remedy(given)}"
        )
    return ScenarioSource(given, overrides, end, keep, seed)  # type: ignore[arg-type]


def with_faults(source: Source, inject: Faults, faults: bool | None) -> Source:  # noqa: FBT001  (as in `lab`)
    """Return a model with further changes to its faults; `lab.run` describes the arguments."""
    if faults is not None and has_parameter_for_faults(source):
        raise TypeError(
            f"faults={faults!r} is ambiguous, because {source.name} has its own parameter "
            f"`faults`. To set that, pass overrides={{'faults': {faults!r}}}."
        )
    changes = source.faults.updated(inject, faults)
    return replace(source, faults=changes) if changes or source.faults else source


def warming_up(source: Source, warm_up: float | str | timedelta | None) -> Source:
    """Return a model function whose runs have a warm-up; 0 removes that of its recording."""
    if warm_up is None:
        return source
    return replace(cast("FunctionSource", source), warm_up=checked_warm_up(warm_up) and warm_up)


def as_measured(rerun: Recording, warm_up: float | None) -> Recording:
    """Return the rerun of an experiment's run with its warm-up, so that their figures agree."""
    if warm_up is None or warm_up >= rerun.facts.until:  # an exception may have ended it early
        return rerun
    model, warmed = model_of(rerun), with_warm_up(rerun, warm_up)
    if isinstance(model, FunctionSource):
        model = replace(model, warm_up=from_seconds(warm_up, rerun.facts.time_unit))
    return warmed if model is None else made_by(model, warmed)


def has_parameter_for_faults(source: Source) -> bool:
    """Return whether a user who passes `faults=` may mean a parameter of the model function."""
    return source.function is not None and "faults" in signature(source.function).parameters


def on_clock(
    source: Source, until: float | str | timedelta | None, time_unit: TimeUnit | None
) -> Source:
    """Return a model with a time unit, and with an end as the user wrote it."""
    if isinstance(source, FunctionSource):
        return source.on_clock(until, time_unit)
    _require_seconds(time_unit)
    return source if until is None else source.changed((), seconds(until, "until"), None, None)


def _require_seconds(time_unit: TimeUnit | None) -> None:
    if is_scaled(time_unit):
        raise ValueError(
            f"time_unit={time_unit!r} applies only to a plain SimPy model. A scenario counts in "
            "seconds, and accepts durations such as 5m."
        )


def resolved(given: Runnable) -> Runnable:
    """Return the function at ``file.py:name``, the recording in a folder, or else the argument."""
    if is_inline(given):
        return given
    if not isinstance(given, str | PathLike):
        return cast("Runnable", opened(given))  # it may be a `lab.record` block
    if reference := reference_in(given):
        return function_at(reference)
    if str(given).endswith(".py"):
        raise ValueError(
            f"{given} is a script. Specify its model function, as in {model_reference(given)}. In "
            "Python, you can also wrap the script: "
            f"lab.sweep(lambda seed: lab.run({str(given)!r}, seed=seed))"
        )
    module, colon, name = str(given).rpartition(":")
    if colon and expanded(f"{module}.py").is_file():
        raise ValueError(f"{given}: the file extension is missing. Use {module}.py:{name}.")
    from foundation_lab.scenario.shipped import scenario_file, shipped_function

    if place := shipped_function(given):
        return function_of(place)
    return Recording.load(given) if is_saved(scenario_file(given)) else given


def function_of(model: ModelFunction) -> Callable[..., Any]:
    """Return the function that the user supplies for a stored run or sweep."""
    if reference := reference_in(model):
        return function_at(reference)
    if isinstance(model, Recording):
        raise TypeError(
            "Expected a model function, got Recording. To compare two runs, use "
            "lab.compare(run, other_run)."
        )
    if not callable(model):
        given = model if isinstance(model, str | PathLike) else type(model).__name__
        raise TypeError(
            f"Expected a model function, got {given}. Pass the function without calling it, or a "
            "reference such as model.py:shop."
        )
    return model


def with_function(run: Any, model: ModelFunction, overrides: Overrides = ()) -> Recording:
    """Return a recording, or the one in a folder, that stands for a function; see `lab.load`."""
    is_model = reference_in(run) or not isinstance(run, str | PathLike | Recording)
    if is_model or is_inline(run):
        raise TypeError(
            "The second argument (model) applies only when rerunning a saved run. Pass the "
            "end time as until=..., and parameters as overrides={'model': value}."
        )
    return stored.joined(opened(run), function_of(model), arguments_in(overrides))


def model_to_repeat(recording: Recording) -> Repeatable:
    """Return the model of a recording; unlike `model_of`, also the scenario of a stored one.

    A run that has read the date is repeated once if it may be, which warns if its repeats cannot
    equal it.

    Raises:
        InvalidRecording: The model is not known; the message says why, and gives a remedy.
    """
    model = _recorded_model(recording)
    if isinstance(model, FunctionSource) and may_depend_on_the_date(model):
        with turn(), suppress(SimulationFailed):  # the caller's own repeat reports that
            permission = model.permission_to_repeat()
            if permission.obstacle is None:
                with permission.without_trace():
                    model.repeat(is_muted=True)
    return model


def where_it_ran(recording: Recording, rerun: Callable[[Recording], _T]) -> _T:
    """Call a function that reruns a recording's model, in a process that has the run's hash seed.

    That may be a worker, so the function must return all that it learns.
    """
    model = model_of(recording)
    if not isinstance(model, FunctionSource):
        return rerun(recording)
    return model.with_its_hash_seed(lambda there: rerun(made_by(there, recording)))


def obstacle_to_unasked_rerun(recording: Recording) -> str | None:
    """Return why the model of a recording runs again only on request, as a clause."""
    model = model_of(recording)
    return model.permission_to_repeat().obstacle if isinstance(model, FunctionSource) else None


def warn_of_edits(model: Repeatable) -> None:
    """Warn if the model of a recording is no longer the one that made it."""
    if edits := model.edits():
        warn(
            f"The model has changed since this recording was made: {', '.join(edits)}. The new run "
            "includes that edit in addition to the changes you requested. Undo the edit, or run "
            "the function again and replay that run."
        )


def warn_if_redefined(model: Repeatable | Source) -> None:
    """Warn if a model is a function whose name now refers to different code."""
    if isinstance(model, FunctionSource):
        model.warn_if_redefined()


def _recorded_model(recording: Recording) -> FunctionSource | RecordedScenario:
    model, facts = model_of(recording), recording.facts
    if isinstance(model, FunctionSource):
        return model
    if facts.function is not None:
        raise stored.lacks_function(facts, facts.function)

    from foundation_lab.scenario.run import RecordedScenario, require_scenario

    require_scenario(facts)
    return (
        replace(model, facts=facts) if type(model) is RecordedScenario else RecordedScenario(facts)
    )


def _remedy(given: object) -> str:
    """Return what to do with something that is not a model."""
    if isinstance(given, Simulation):
        return (
            "Pass the function that builds it, without calling it. If you only need one run's "
            "aggregates, create it with keep='aggregates', run it, and read sim.aggregates."
        )
    if isinstance(given, simpy.Environment):
        return (
            "Pass the function that builds it, or build and run the SimPy model inside 'with "
            "lab.record() as runs:'."
        )
    return "Pass a simulation, a function, a recording, or a scenario (a path, name, dict or text)."
