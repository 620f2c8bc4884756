"""A Python function as a model.

It takes a seed and its parameters, and returns a simulation that has not run yet. It may instead
return a plain SimPy environment, or run its model itself and return the result.
"""

from __future__ import annotations

import inspect
import math
from contextlib import contextmanager, nullcontext
from contextvars import copy_context
from copy import copy
from dataclasses import dataclass, field, replace
from functools import cache, cached_property, partial
from typing import TYPE_CHECKING, Any, NoReturn, TypeVar, cast

import msgspec

from foundation_lab.errors import EventsNotKept, SimulationFailed, warn_without_failing
from foundation_lab.experiments.harness.arguments import (
    literal,
    noted,
    redacted,
    replacements_for,
    scalar,
)
from foundation_lab.experiments.harness.chance import continuing, sources_of_chance
from foundation_lab.experiments.harness.executors.copies import copied
from foundation_lab.experiments.harness.executors.seeding import seeded
from foundation_lab.experiments.harness.failures import UnusableModel, WithDefects
from foundation_lab.experiments.harness.models import dates, parameters, redefinitions
from foundation_lab.experiments.harness.models.edits import Definition, has_recordings
from foundation_lab.experiments.harness.models.environments import PlainRun, called, new_request
from foundation_lab.experiments.harness.run_cache.fingerprint import package_of
from foundation_lab.experiments.harness.settings import printable
from foundation_lab.experiments.harness.unasked_runs.permission import (
    ModelInputs,
    Permission,
    permission_to_continue,
    permission_to_repeat,
)
from foundation_lab.experiments.harness.warm_up import warmed_up
from foundation_lab.faults.outside import UNCHANGED, FaultChanges
from foundation_lab.output.reservation import whole_or_interrupted
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.declared_outcomes.declaring import redeclared
from foundation_lab.recording.frames.time_units import (
    has_unknown_unit,
    require_time_unit,
    unit_of_clock,
    with_time_unit,
)
from foundation_lab.recording.manifest.scenario_layout import ScenarioLayout
from foundation_lab.recording.manifest.schema import Facts, FunctionCall
from foundation_lab.recording.objectives.declaring import Objective
from foundation_lab.recording.objectives.stored import as_declared, with_applied
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.source_model import made_by
from foundation_lab.simulation.checks.end_of_run import as_defects
from foundation_lab.simulation.checks.model_call import ModelCall, Purpose, calling, current_call
from foundation_lab.simulation.checks.overrides import warn_of_ignored_overrides
from foundation_lab.simulation.creation import limiting_rows
from foundation_lab.simulation.drain.conclusion import Permit, drained
from foundation_lab.simulation.drain.engines import PlainEngine
from foundation_lab.simulation.engine import Simulation
from foundation_lab.simulation.parallel_runs.turns import replaced, turn, turn_of_a_model
from foundation_lab.simulation.run_to_end import complete
from foundation_lab.simulation.simpy_recording.block import Recordings, recorded
from foundation_lab.telemetry import masking
from foundation_lab.telemetry.events.simpy import has_simpy_events
from foundation_lab.telemetry.muting import notifying
from foundation_lab.units.instants import after, passed, reached
from foundation_lab.units.model_time import (
    TimeUnit,
    from_seconds,
    has_unit,
    is_scaled,
    on_model_clock,
    warn_if_unit_is_unknown,
)
from foundation_lab.virtual_runtime.patching.lost_waits import watching_lost_waits

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from contextlib import AbstractContextManager
    from datetime import timedelta

    import polars as pl
    import simpy

    from foundation_lab.experiments.harness.forecasts.basis import Basis
    from foundation_lab.experiments.harness.settings import Overrides, Setting
    from foundation_lab.recording.retention import Keep
    from foundation_lab.simulation.run_to_end import Live
    from foundation_lab.simulation.simpy_recording.run import RecordedRun

_T = TypeVar("_T")

_NEEDS_AN_END = (
    "The model function returned a SimPy environment that has not run. Pass until= to run it, or "
    "call env.run() before returning it."
)


@dataclass(frozen=True, eq=False)
class FunctionSource:
    """A function with its arguments; it is a `Source`, and the `Repeatable` of its recordings.

    Attributes:
        function: The function.
        arguments: Values of its parameters, other than the seed.
        seed: The seed; ``None`` leaves the function its default.
        until: The time until which its simulation is run, on the model's own clock.
        passing: How it gets the seed, once a run has shown that.
        obstacle: Why that run's simulation could not have been changed before it ran.
        cut_short_at: The time at which that run failed or was interrupted.
        definition: The code and the values that the function had in that run.
        earlier_edits: What had changed already when a stored run got its function back.
        notify: Whether its watches may send their alerts.
        objectives: Those that were applied to the recording that it stands for.
        named: What the names of its functions referred to when the user passed them.
        failures: The conditions of `Recording.with_failures` that were applied to that recording.
        time_unit: The unit of its clock, if the user passed one.
        until_in_seconds: The end as the user wrote it, if it was converted for a clock in seconds
            because no unit was passed. Only a run shows whether that was right.
        faults: The changes to its faults.
        warm_up: The end of the warm-up of its single runs, as the user wrote it.
        is_watched: Whether a `lab.record` block added SimPy events to its run. Reruns then need
            them too, or a comparison would say that the resources are gone.
        may_drain: Whether a run continues after its end, to follow its open work.
        hash_seed: That of the worker that made its run, if this process would make another run.
        request: Identifies the call of `lab` that runs it, also on a worker.
    """

    function: Callable[..., Any]
    arguments: Setting = field(default_factory=dict)
    seed: int | None = None
    until: float | None = None
    passing: parameters.Passing = None
    obstacle: str | None = None
    cut_short_at: float | None = None
    definition: Definition | None = None
    earlier_edits: tuple[str, ...] = ()
    notify: bool = True
    objectives: tuple[Objective, ...] = ()
    named: redefinitions.Definitions | None = None
    failures: tuple[pl.Expr, ...] = ()
    time_unit: TimeUnit | None = None
    until_in_seconds: object = None
    faults: FaultChanges = UNCHANGED
    warm_up: float | str | timedelta | None = None
    is_watched: bool = False
    may_drain: bool = True
    hash_seed: str | None = None
    request: bytes = field(default_factory=new_request)

    sweep = None

    @property
    def name(self) -> str:
        """The name of the function."""
        return parameters.name_of(self.function)

    @cached_property
    def call(self) -> FunctionCall:
        """The note that a recording keeps. It is taken before a run, which may change a default."""
        bound = self.function.keywords if isinstance(self.function, partial) else {}
        given = {**bound, **self.arguments}
        values = parameters.defaults_of(self.function) | given
        if seed := parameters.seed_parameter(self.function, self.passing):
            values.pop(seed.name, None)
        if self.until is not None and self._takes_until:
            values.pop("until", None)
        has_default_seed = self.seed is None and seed is not None and type(seed.default) is int
        return FunctionCall(
            self.name,
            {name: noted(name, value) for name, value in values.items()},
            self.seed,
            self.until,
            defaults=tuple(name for name in values if name not in given),
            literals={name: text for name in values if (text := literal(name, values[name]))},
            default_seed=self.effective_seed if has_default_seed else None,
            time_unit=self.time_unit,
        )

    def redacted(self, message: _T) -> _T:
        """Return a text, or a result with free texts, without the secrets among the arguments."""
        return redacted(message, {**parameters.defaults_of(self.function), **self.arguments})

    def changed(
        self, overrides: Overrides, until: float | None, seed: int | None, keep: Keep | None
    ) -> FunctionSource:
        """Return the model with further changes, which replace earlier ones of the same name."""
        if keep is not None:
            raise ValueError(
                "keep= applies only to scenarios. Set it inside the function, as in "
                "Simulation(keep=...)."
            )
        changes, end = parameters.arguments_in(overrides), self.until if until is None else until
        is_shadowed = "until" in changes and self._takes_until
        warn_of_ignored_overrides(changes, seed=seed, until=end if is_shadowed else None)
        arguments = {**self.arguments, **copied(changes)}
        named = redefinitions.definitions_of(self.function, *arguments.values())
        overridden_seed = arguments.pop("seed", self.seed)
        return replace(
            self,
            arguments=arguments,
            seed=overridden_seed if seed is None else scalar(seed),
            until=end,
            definition=None,
            earlier_edits=(),
            named=(self.named or {}) | named,
            hash_seed=None,
            request=new_request(),
        )

    def on_clock(self, until: object, time_unit: TimeUnit | None) -> FunctionSource:
        """Return the model with a time unit and an end; ``None`` leaves either as it is."""
        source = replace(self, time_unit=time_unit or self.time_unit)
        if until is None:
            return source
        is_assumed = source.time_unit is None and has_unit(until)
        end = on_model_clock(until, "until", source.time_unit)
        return replace(source, until=end, until_in_seconds=until if is_assumed else None)

    def with_failures(self, condition: pl.Expr) -> FunctionSource:
        """Return the model whose runs have a further declaration; see `Redeclaring`."""
        return replace(self, failures=(*self.failures, condition))

    def variants(self) -> NoReturn:
        """Raise `ValueError`, because a function has no variants."""
        raise ValueError(
            "Only scenarios have variants. Use vary= or overrides= to change a function's "
            "arguments."
        )

    def declared_for(self, setting: Setting) -> None:
        """Refuse the variant that a setting names; a function has no scenario."""
        if setting:
            self.variants()

    def model(self, setting: Setting, *, needs_events: bool = False) -> FunctionModel:  # noqa: ARG002  (the function decides)
        """Return the function with the arguments of a setting.

        Raises:
            TypeError: It does not accept them.
        """
        if self._takes_until:
            warn_of_ignored_overrides(setting, until=self.until)
        is_bare = self.until is None and self.seed is None and not self.arguments
        checked = replace(self, arguments={**self.arguments, **setting}).checked(guesses=is_bare)
        checked = replace(checked, warm_up=None)  # an experiment applies that itself
        return FunctionModel(checked, first_seed=0 if self.seed is None else self.seed)

    def is_unchanged(self, model: object) -> bool:  # noqa: ARG002  (part of `Source`)
        """Return ``False``: the baseline of a function is always its first setting."""
        return False

    def run(
        self,
        keep: Keep,
        variant: str | None,
        *,
        progress: bool | Callable[[float], object] | None = False,
        live: Live | None = None,
        notify: bool | None = None,
        row_limit: int | None = None,
        **options: Any,
    ) -> Recording | Aggregates:
        """Make one run in this process; `lab.run` describes the options."""
        for name, value in {"variant": variant, **options}.items():
            if value:
                message = (
                    f"{name}={value!r} applies only to scenarios. Configure this inside "
                    f"{self.name} instead."
                )
                raise ValueError(message)
        if keep == "aggregates" and self.warm_up is not None:
            raise ValueError("A warm-up needs individual events. Keep them, or omit the warm-up.")
        source = self if notify is None else replace(self, notify=notify)
        with turn(), limiting_rows(row_limit or None):  # other runs may change the definition
            source = source.checked()._as_defined_now()
            result, obstacle = source._result(
                "run", source._require_seed, progress=progress, live=live
            )
        self._require_run(result, keep)
        warn_if_unit_is_unknown("until", self.until_in_seconds, unit_of_clock(result))
        warn_if_unit_is_unknown("warm_up", self.warm_up, unit_of_clock(result))
        if keep == "aggregates":
            counted = (
                copy(result)
                if isinstance(result, Aggregates)
                else Aggregates.of(redeclared(result, self.failures))
            )
            counted.facts = source._with_call(counted.facts)
            return counted
        return source._with_origin(result, obstacle)

    def simulation(self, variant: str | None) -> Simulation:
        """Return the simulation that `run` would run, which sends no notifications."""
        if variant is not None:
            self.variants()
        source = self.checked()
        with notifying(is_allowed=False), source._redacting_errors(), source._surroundings():
            sim = source.build()
        if not isinstance(sim, Simulation):
            raise TypeError(
                f"{self.name} returned a value of type {type(sim).__name__}, so there is no "
                "simulation to build. Return a Simulation, which is also a SimPy environment."
            )
        if sim.times_advanced:
            raise TypeError(
                f"{self.name} already ran its simulation to t={sim.now:g} s. Return the simulation "
                "without running it."
            )
        source._require_seed(sim)
        sim.end_of_run_checks.is_silent = True
        return sim

    def warn_if_redefined(self) -> None:
        """Warn if a rerun is about to use a function that the user has since replaced."""
        names = redefinitions.redefined(self.named or {}, self.function, *self.arguments.values())
        if names:
            message = (
                f"The definition of {', '.join(names)} has changed since the original run, but "
                "this rerun still uses the old one. To use the new definition, start from "
                f"{self._as_code()}"
            )
            warn_without_failing(printable(message))

    def _as_code(self) -> str:
        """Return the call that runs the current version of the function with these arguments."""
        call = self.call
        texts = {**call.arguments, **(call.literals or {})}
        given = [f"{name!r}: {text}" for name, text in texts.items() if name not in call.defaults]
        overrides = f"{{{', '.join(given)}}}" if given else None
        options = {"overrides": overrides, "seed": self.seed, "until": self.until}
        options["warm_up"] = None if self.warm_up is None else repr(self.warm_up)
        keywords = [f"{name}={value}" for name, value in options.items() if value is not None]
        keywords += [str(self.faults.stored())] if self.faults else []
        return f"lab.run({', '.join([redefinitions.expression_for(self.function), *keywords])})"

    def edits(self) -> tuple[str, ...]:
        """Return what has changed in the model since its run; see `Repeatable`."""
        return self.earlier_edits + (() if self.definition is None else self.definition.edits())

    @property
    def subject(self) -> ModelInputs:
        """The function with the user's other objects that its runs get."""
        return ModelInputs(
            self.name, self.function, {**self.arguments, "inject": self.faults.added}
        )

    def permission_to_repeat(self) -> Permission:
        """Return whether the function may be called although the user has not asked for that."""
        return permission_to_repeat(self.subject)

    def repeat(
        self,
        prepare: Callable[[Any], object] | None = None,
        *,
        progress: bool | Callable[[float], object] = False,
        is_muted: bool = False,
    ) -> Recording:
        """Make the run of a recording again; see `Repeatable`.

        An unchanged repeat fills the model's notifiers in memory again, unless it `is_muted`. A
        changed one serves an analysis, so it leaves no trace if the model allows that.
        """
        if prepare is None and self.hash_seed is not None:
            run = self.with_its_hash_seed(FunctionSource.repeat)
            return self._as_defined_now()._with_origin(run, self.obstacle)
        if prepare is None:
            return self._repeat(None, progress, is_muted=is_muted)
        with turn():
            permission = self.permission_to_repeat()
            if permission.obstacle is not None:
                return self._repeat(prepare, progress, is_muted=True)
            with permission.without_trace() as quiet:
                shown = quiet.aloud(progress) if callable(progress) else False
                return self._repeat(prepare, shown, is_muted=True)

    def with_its_hash_seed(self, use: Callable[[FunctionSource], _T]) -> _T:
        """Call a function with this model, on a worker if its run needs another hash seed."""
        if self.hash_seed is None:
            return use(self)
        from foundation_lab.experiments.harness.executors.elsewhere import with_hash_seed  # noqa: PLC0415  (slow)

        # Only this process can tell what the user has edited.
        there = replace(
            self, hash_seed=None, definition=None, earlier_edits=self.edits(), named=None
        )
        return with_hash_seed(self.hash_seed, self.function, partial(use, there))

    def _repeat(
        self,
        prepare: Callable[[Any], object] | None,
        progress: bool | Callable[[float], object],  # noqa: FBT001  (as in `repeat`)
        *,
        is_muted: bool,
    ) -> Recording:
        purpose: Purpose = "repeat" if is_muted else "reproduction"
        if prepare is not None and self.obstacle is not None:
            raise ValueError(f"The run cannot be changed, because {self.obstacle}.")
        # The events at the last instant belong to a run that was cut short.
        end = None if self.cut_short_at is None else after(self.cut_short_at)
        source = self._as_defined_now()
        try:
            result, obstacle = source._result(purpose, prepare, end, progress=progress)
        except SimulationFailed as error:
            if end is None or error.recording is None:
                raise
            result, obstacle = error.recording, self.obstacle
        self._require_run(result, "events")
        recording: Recording = result
        if prepare is not None:
            return redeclared(recording, self.failures)
        return source._with_origin(recording, obstacle)

    # -- Calling the function ------------------------------------------------------------------

    def checked(self, *, guesses: bool = False) -> FunctionSource:
        """Return the model with its way of passing the seed, if the function accepts the call."""
        given = self._given()
        passing = self.passing or parameters.seed_passing(self.function, given, guesses=guesses)
        parameters.require_fit(self.function, given, passing)
        parameter = parameters.seed_parameter(self.function, passing)
        needs_seed = (
            self.seed is None and parameter is not None and parameter.default is parameter.empty
        )
        return replace(self, passing=passing, seed=0 if needs_seed else self.seed)

    def _as_defined_now(self) -> FunctionSource:
        definition = Definition(self.function, dict(self.arguments))
        source = replace(self, definition=definition, earlier_edits=())
        _ = source.call
        return source

    @property
    def _takes_until(self) -> bool:
        return "until" in inspect.signature(self.function).parameters

    def _given(self) -> Setting:
        """Return the arguments, with the end of the run if the function has a parameter for it."""
        if self.until is not None and self._takes_until:
            return {**self.arguments, "until": self.until}
        return self.arguments

    def build(self) -> Any:
        """Call the function, and return its result as it is."""
        with self.faults.applied(), self._noting_files():
            return parameters.call(self.function, self.seed, self.passing, copied(self._given()))

    def _noting_files(self) -> AbstractContextManager[None]:
        """Watch the files of a run that the user gets, and so may replay."""
        call = current_call()
        if self.definition is None or call is None or call.purpose in {"experiment", "repeat"}:
            return nullcontext()
        if not self.subject.reach().impure:  # it needs no audit hook, which could never be removed
            return nullcontext()
        return self.definition.noting_files()

    @property
    def effective_seed(self) -> int:
        """The seed that the function has; `random` and numpy get it, too."""
        if self.seed is not None:
            return self.seed
        parameter = parameters.seed_parameter(self.function, self.passing)
        return (
            parameter.default if parameter is not None and isinstance(parameter.default, int) else 0
        )

    def _require_seed(self, sim: Simulation) -> None:
        if self.passing is None and self.seed not in {None, sim.seed}:
            raise ValueError(
                f"Cannot apply seed={self.seed}, because {self.name} has no parameter `seed`. Add "
                "one and pass it on, as in Simulation(seed=seed)."
            )

    # -- Running what it returns ---------------------------------------------------------------

    def _result(
        self,
        purpose: Purpose,
        prepare: Callable[[Simulation], object] | None = None,
        end: float | None = None,
        **watching: Any,
    ) -> tuple[Any, str | None]:
        """Return the recording, aggregates or numbers of a run, and its `obstacle`."""
        date_readings, until = dates.date_readings(), self.until if end is None else end
        try:
            with self._calling(purpose) as call:
                result, obstacle = self._run(prepare, until, **watching)
                result = _concluded(result, call)
                # A context variable that the model sets later is part of its traces.
                if (sim := call.last_run) is not None:
                    permit = partial(self._permit, sim, result)
                    result = copy_context().run(_drained, result, sim, permit)
                elif (plain := call.last_plain_run) is not None and isinstance(result, Recording):
                    permit = partial(self._permit, plain.env, result)
                    result = copy_context().run(_drained_plain, result, plain, permit)
                result = warmed_up(self._in_seconds(result), self.warm_up)
        finally:
            if self.definition is not None:
                self.definition.settle()
        is_unchanged = purpose == "run" or (purpose != "experiment" and prepare is None)
        is_complete = isinstance(result, Recording) and result.facts.status == "complete"
        if is_unchanged and is_complete and end is None and dates.date_readings() > date_readings:
            dates.compare_with_earlier_run(self, result.digest)
        return result, obstacle

    @contextmanager
    def _permit(self, sim: simpy.Environment, result: object) -> Iterator[str | None]:
        """Yield why a simulation may not run on, or else let the block leave no trace."""
        if not self.may_drain:
            yield "the experiment does not need that"
            return
        with turn():
            permission = permission_to_continue(self.subject, sim, result)
            if permission.obstacle is not None:
                yield permission.obstacle
                return
            # Its draws say nothing about how the run was seeded, so they are collected apart.
            with permission.without_trace(), sources_of_chance(), self._surroundings():
                yield None

    def _in_seconds(self, result: Any) -> Any:
        """Apply the time unit to a run, and check that its end was read on the right clock."""
        if not isinstance(result, Recording | Aggregates):
            return result
        if isinstance(result, Recording) and has_unknown_unit(result):
            result = with_time_unit(result, self.time_unit)
        try:
            require_time_unit(result, self.time_unit, self.name)
        except ValueError as error:
            raise UnusableModel(str(error)) from None
        unit = unit_of_clock(result)
        if self.until_in_seconds is not None and is_scaled(unit):
            raise UnusableModel(
                f"Cannot apply until={self.until_in_seconds!r}, because {self.name} declares its "
                f"time unit only once it runs. Also pass time_unit={unit!r} here."
            )
        return result

    @contextmanager
    def _calling(self, purpose: Purpose) -> Iterator[ModelCall]:
        with (
            nullcontext() if purpose == "run" else whole_or_interrupted(),
            notifying(is_allowed=self.notify),
            self._redacting_errors(),
            calling((self.function, self.arguments), purpose, package_of(self.function)) as call,
            watching_lost_waits(),
        ):
            yield call

    @contextmanager
    def _redacting_errors(self) -> Iterator[None]:
        """Remove the secret arguments from an exception, and from any partial run that it has."""
        try:
            yield
        except Exception as error:
            for at, text in enumerate(error.args):
                if isinstance(text, str) and (shown := self.redacted(text)) != text:
                    error.args = (*error.args[:at], shown, *error.args[at + 1 :])
            if isinstance(error, SimulationFailed):  # the function may have called `lab` itself
                for run in (error.recording, error.aggregates):
                    if run is not None:
                        run.facts = self.redacted(run.facts)
            raise

    @contextmanager
    def _surroundings(self) -> Iterator[None]:
        """Fix the date and the global random generators, which the function's code may read.

        Its secret arguments are also kept out of the exceptions and log messages that are recorded.
        """
        arguments = {**parameters.defaults_of(self.function), **self.arguments}
        with (
            turn_of_a_model(),
            replaced(masking, "secret_arguments", cache(partial(replacements_for, arguments))),
            dates.at_a_fixed_time_of_day(self.function, *self.arguments.values()),
            seeded(self.effective_seed, self.function),
            continuing([] if (call := current_call()) is None else call.random_states),
        ):
            yield

    def _run(
        self, prepare: Callable[[Simulation], object] | None, end: float | None, **watching: Any
    ) -> tuple[Any, str | None]:
        obstacle: str | None = f"{self.name} runs its simulation itself, instead of returning it"
        with self._surroundings(), self._recording_block() if self.is_watched else nullcontext():
            returned = called(self, end)
            if isinstance(returned, Simulation):
                if not returned.times_advanced:
                    obstacle = None
                if prepare is not None:
                    prepare(returned)
                try:
                    self._finish(returned, end, **watching)
                except SimulationFailed as error:
                    if error.aggregates is not None:
                        error.aggregates.facts = self._with_call(error.aggregates.facts)
                    if error.recording is not None:
                        error.recording = self._with_origin(error.recording, obstacle)
                    raise
                _conclude_once(returned)
                return _kept_by(returned), obstacle
        if isinstance(returned, PlainRun):
            return self._of_plain_environment(returned, end), f"{self.name} is a plain SimPy model"
        return self._own_result(returned), obstacle

    def _finish(self, sim: Simulation, end: float | None, **watching: Any) -> None:
        """Run a simulation to the end, unless the function has done so."""
        if sim.times_advanced and (end is None or self._takes_until):
            return
        if end is None:
            raise UnusableModel(
                f"The simulation in {self.name} has not run and has no end time. Pass one, such as "
                "until='5m' or --until 5m."
            )
        if not (reached(end, sim.now) or sim.telemetry.sealed):
            complete(sim, end, **watching)
        elif not sim.times_advanced:
            raise UnusableModel(
                f"The simulation in {self.name} starts at t={sim.now:g} s, so it cannot run "
                f"until={end:g}. Pass a later time."
            )
        else:
            self._require_end_at(sim.now)

    def _recording_block(self) -> AbstractContextManager[Recordings]:
        return recorded(self.name, self.effective_seed, None, is_for_one_model=True)

    def _of_plain_environment(self, run: PlainRun, end: float | None) -> Recording:
        """Return the recording of a plain SimPy model, if it has run to the end."""
        # A clock that is past 0 has either run, or started late.
        if not any(each.facts.has_run for each in run.recordings):
            if end is None:
                raise TypeError(_NEEDS_AN_END)
            if passed(end, run.returned_at):
                raise UnusableModel(
                    f"The clock in {self.name} starts at t={run.returned_at:g}, so it cannot run "
                    f"until={end:g}. until is a point in time, so pass a later one."
                )
        if end is not None and reached(end, run.returned_at):
            self._require_end_at(run.returned_at)
        return self._only(run.recordings)

    def _own_result(self, returned: Any) -> Any:
        """Return the result of a function that has run its model itself."""
        if isinstance(returned, Recordings):
            returned = self._only(returned)
        is_run = isinstance(returned, Recording | Aggregates)
        if is_run and not returned.facts.has_run:
            raise UnusableModel(
                f"The simulation in {self.name} has not run, so it has no result. Return the "
                "simulation itself and pass an end time, such as until='5m' or --until 5m."
            )
        if self.until is None or self._takes_until or returned is None:
            return returned
        if not is_run:
            raise UnusableModel(
                f"Cannot apply until=, because {self.name} returns a value of type "
                f"{type(returned).__name__}. Return only the simulation or SimPy environment, "
                "without running it, or set the end time inside the function."
            )
        if self.until_in_seconds is None or not is_scaled(returned.facts.time_unit):
            self._require_end_at(from_seconds(returned.facts.until, returned.facts.time_unit))
        return returned

    def _only(self, recordings: Recordings) -> Recording:
        if len(recordings) != 1:
            count = len(recordings)
            raise TypeError(
                f"The model function ran {count} environments. Return a single recording, such as "
                "runs[0]."
            )
        recording: Recording = recordings[0]
        return recording

    def _require_run(self, result: object, keep: Keep) -> None:
        if isinstance(result, WithDefects):
            result = result.result
        if not isinstance(result, Recording | Aggregates):
            returned = "nothing" if result is None else f"a value of type {type(result).__name__}"
            raise TypeError(
                f"{self.name} returned {returned}, so there is no recording. Return the "
                "simulation or SimPy environment, or use lab.sweep to collect numbers from "
                "multiple runs."
            )
        if keep == "events" and isinstance(result, Aggregates):
            raise EventsNotKept(
                f"The simulation in {self.name} keeps aggregates only, so there is no recording. "
                "Use lab.aggregate (--keep aggregates on the command line), or create the "
                "simulation with keep='events'."
            )

    def _require_end_at(self, time: float) -> None:
        if self.until is not None and (passed(time, self.until) or passed(self.until, time)):
            raise UnusableModel(
                f"Cannot apply until={self.until:g}, because {self.name} already ran its "
                f"simulation to t={time:g}. Omit until=, or return the simulation without running "
                "it."
            )

    def _with_call(self, facts: Facts) -> Facts:
        facts = with_applied(as_declared(facts), self.objectives)
        if facts.failures is not None:
            failures = msgspec.structs.replace(facts.failures, is_applied=bool(self.failures))
            facts = msgspec.structs.replace(facts, failures=failures)
        # The function repeats any changes that it makes itself, by calling `lab`.
        changes = facts._fault_changes if self.faults else None
        return msgspec.structs.replace(
            self.redacted(facts), function=self.call, _fault_changes=changes
        )

    def _with_origin(self, recording: Recording, obstacle: str | None) -> Recording:
        """Return a copy of a recording that names this call as its origin, and can be run again."""
        recording = redeclared(recording, self.failures)
        annotated = copy(recording)  # the function may keep the original
        annotated.facts = facts = self._with_call(recording.facts)
        is_cut_short = facts.status != "complete" and self.until is not None
        cut_short_at = from_seconds(facts.until, facts.time_unit) if is_cut_short else None
        origin = replace(self, obstacle=obstacle, cut_short_at=cut_short_at, until_in_seconds=None)
        if obstacle is None and has_simpy_events(recording.counts):
            origin = replace(origin, is_watched=True)
        return made_by(origin, annotated)


@dataclass
class FunctionModel:
    """A function with the arguments of a setting, as the `Model` of an experiment."""

    source: FunctionSource
    first_seed: int
    volume: float = math.inf
    layout: ScenarioLayout = field(default_factory=ScenarioLayout)
    basis: Basis | None = None

    @property
    def call(self) -> FunctionCall:
        """The function's name and arguments."""
        return self.source.call

    @property
    def time_unit(self) -> TimeUnit | None:
        """The unit of the model's clock, if the user passed one."""
        return self.source.time_unit

    @property
    def faults(self) -> FaultChanges:
        """The changes to its faults."""
        return self.source.faults

    @property
    def takes_seed(self) -> bool:
        """Whether the function gets the seed as an argument."""
        return self.source.passing is not None

    @property
    def values(self) -> object:
        """All that decides a run, beside the seed and the code."""
        source = self.source
        call = dict(source.arguments), source.until, source.passing, source.time_unit
        failures = [each.meta.serialize() for each in source.failures]
        return call, source.faults, list(map(repr, source.objectives)), failures, source.may_drain

    def run(self, seed: int, *, events: bool = False) -> Any:
        """Return the recording, aggregates or numbers of a run; with `events`, of its repeat."""
        source = replace(self.source, seed=seed)
        if events or has_recordings(source.function):  # they need to know what this run changes
            source = source._as_defined_now()
        result, obstacle = source._result("reproduction" if events else "experiment")
        if not isinstance(result, Recording):
            return result
        # A function that only runs a scenario gives a recording that stands for that scenario.
        is_of_scenario = obstacle is not None and result.facts.scenario is not None
        if is_of_scenario and not (source.objectives or source.failures or source.faults):
            return result
        return source._with_origin(result, obstacle)

    def undrained(
        self, seed: int, prepare: Callable[[Simulation], object], until: float | None
    ) -> Recording | Aggregates | None:
        """Make a changed run, by default of the usual length, and leave its open work as it is.

        Return ``None`` if only a drain phase can show whether a task's exception is handled.
        """
        source = replace(self.source, seed=seed)
        with source._calling("repeat") as call:
            result, _ = source._run(prepare, source.until if until is None else until)
            result, sim = _concluded(result, call), cast("Simulation", call.last_run)
            if sim.end_of_run_checks.has_unawaited_tasks:
                return None
            return result if isinstance(result, Recording | Aggregates) else _kept_by(sim)


def _conclude_once(sim: Simulation) -> None:
    """Give a simulation its ending if the function has run it itself."""
    if not sim.telemetry.sealed:
        sim.end_of_run_checks.conclude()


def _concluded(result: Any, call: ModelCall) -> Any:
    """Return a function's result with what the ending found, which may be later than the result."""
    sim = call.last_run
    if sim is not None:
        _conclude_once(sim)
    found = [*call.defects, *as_defects("unstarted", call.calls.unstarted())]
    rules = {} if sim is None else dict(sim.end_of_run_checks.rules)
    if not isinstance(result, Recording | Aggregates):
        findings = tuple(dict.fromkeys(found)), call.cautions, rules
        return WithDefects(result, *findings) if any(findings) else result
    defects = tuple(dict.fromkeys([*result.facts.defects, *found]))
    sent = result.facts.sent if sim is None else sim.sent
    rules = result.facts._rules | rules
    if (defects, sent, rules) != (result.facts.defects, result.facts.sent, result.facts._rules):
        result = copy(result)  # the function may keep the original
        result.facts = msgspec.structs.replace(
            result.facts, defects=defects, sent=sent, _rules=rules
        )
    return result


def _drained(result: Any, sim: Simulation, permit: Permit) -> Any:
    """Return a result with what becomes of the suspect work and tasks of its simulation."""
    if isinstance(result, Recording | Aggregates):
        return drained(sim, result, permit)
    if not (isinstance(result, WithDefects) and sim.end_of_run_checks.has_unawaited_tasks):
        return result
    known = set(sim.end_of_run_checks.defects)
    facts = drained(sim, _kept_by(sim), permit).facts
    withdrawn = known - set(sim.end_of_run_checks.defects)
    defects = tuple(defect for defect in result.defects if defect not in withdrawn)
    cautions = tuple(dict.fromkeys([*result.cautions, *facts.cautions]))
    has_findings = defects or cautions or result.rules
    return result._replace(defects=defects, cautions=cautions) if has_findings else result.result


def _drained_plain(result: Recording, plain: RecordedRun, permit: Permit) -> Recording:
    """Return the recording of a plain SimPy model with what becomes of its open spans."""
    own = plain.in_own_unit
    if own is None or (len(own), own.facts.name) != (len(result), result.facts.name):
        return result
    if (longer := drained(PlainEngine(plain), own, permit)) is own:
        return result
    found = with_time_unit(longer, result.facts.time_unit).facts
    result = copy(result)  # the function may keep the original
    result.facts = msgspec.structs.replace(
        result.facts,
        followed=found.followed,
        is_drained=found.is_drained,
        estimates=found.estimates,
    )
    return result


def _kept_by(sim: Simulation) -> Recording | Aggregates:
    return sim.recording if sim.keep == "events" else sim.aggregates
