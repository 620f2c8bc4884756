"""A running experiment: the settings of one model, with workers, folder and progress."""

from __future__ import annotations

import inspect
import math
import warnings
from collections import Counter
from contextlib import ExitStack, suppress
from copy import deepcopy
from dataclasses import KW_ONLY, dataclass, field
from functools import cached_property, partial
from pathlib import PurePath
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Self, TypeAlias, cast

import numpy as np

from foundation_lab.experiments.forecasts.ranges import run_with_ends
from foundation_lab.experiments.layout import Layout
from foundation_lab.experiments.metrics import MET, metric_named
from foundation_lab.experiments.outcome import Outcome, run_once, without_requests
from foundation_lab.experiments.results import Results, Runs
from foundation_lab.experiments.reuse import store
from foundation_lab.experiments.reuse.fingerprint import Fingerprint, fingerprint, package_of
from foundation_lab.experiments.reuse.inputs import Input
from foundation_lab.experiments.reuse.installation import packages_digest, product_digest
from foundation_lab.experiments.running.pool import Job, Pool, Task
from foundation_lab.experiments.running.seeding import seeded
from foundation_lab.experiments.settings import INT64, labels, printable
from foundation_lab.output.progress import Progress
from foundation_lab.output.reservation import expanded, uninterrupted
from foundation_lab.output.scratch import DiskFull
from foundation_lab.quantities import seconds
from foundation_lab.recording.storage.parquet_folder import versions
from foundation_lab.reporting.units import count_text
from foundation_lab.simulation.arguments import whole_or_none
from foundation_lab.telemetry.events.simpy import is_simpy_model

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence
    from concurrent.futures import Executor
    from datetime import timedelta
    from pathlib import Path

    from foundation_lab.experiments.forecasts.basis import Basis
    from foundation_lab.experiments.metrics import Limit
    from foundation_lab.experiments.outcome import Model
    from foundation_lab.experiments.running.shipment import Finished
    from foundation_lab.experiments.scenario_model import ScenarioSource
    from foundation_lab.experiments.settings import Overrides, Setting
    from foundation_lab.learning.model import Model as LearnedModel
    from foundation_lab.recording.retention import Keep
    from foundation_lab.scenario.model import Scenario

Source: TypeAlias = "str | Path | Scenario | LearnedModel | Callable[..., Any]"
"""A scenario, its file or name, a learned model, or a function of a seed and a setting."""

_CALLER_OF_SWEEP: Final = 4
"""The stack level of the user's code, from a method that `Experiment.__exit__` calls."""


class TableNotWritten(RuntimeWarning):
    """The disk had no room for the table of results; the runs are saved and returned."""


class SameRuns(RuntimeWarning):
    """All seeds of a function gave the same run, so its intervals have no width."""


class _Entry(NamedTuple):
    """A setting as the pool and the folder know it."""

    job: Job
    label: str
    origin: store.Origin | None


@dataclass
class Experiment:
    """Runs settings of a model within a `with` block, which Ctrl-C ends without an exception.

    `lab.sweep` describes the arguments.

    Attributes:
        scenario: The scenario; ``None`` if the model is a function.
        limits, metrics: Those of the results; set them before the block.
        with_ranges: Whether the runs of a learned model get ranges; set it before `add`.
        results: The finished runs, after the block.
    """

    source: Source
    _: KW_ONLY
    overrides: Overrides = ()
    until: float | str | timedelta | None = None
    keep: Keep | None = None
    measure: Callable[[Any], Any] | None = None
    workers: int | None = None
    executor: Executor | None = None
    out: str | Path | None = None
    retry_failed: bool = False
    progress: bool | Callable[[int, int], object] = True

    def __post_init__(self) -> None:
        if hasattr(self.executor, "get_executor"):  # a client of Dask
            self.executor = cast("Any", self.executor).get_executor(pure=False)
        if self.executor is not None and not hasattr(self.executor, "submit"):
            raise TypeError(f"executor={self.executor!r}; give a concurrent.futures.Executor")
        self.workers = whole_or_none("workers", self.workers, 0)
        self.scenario = self._scenario()
        self.name = self._name()
        self.limits: Sequence[Limit] = ()
        self.metrics: Sequence[str] = ()
        self.with_ranges = True
        self.results = Results(self.name, [])

        self._function = self.source if self.scenario is None else None
        self._runs_users_code = self._function is not None or self.measure is not None
        self._package = package_of(self._function or self.measure)
        needs_inputs = self.out is not None or self.executor is not None
        watches_inputs = self._runs_users_code and needs_inputs
        self._pool = Pool(self.workers, self.executor, self._package, watches_inputs=watches_inputs)
        self._entries: dict[Runs, _Entry] = {}
        self._store: store.Store | None = None
        self._show: Callable[[int, int], object] | None = None
        self._resumed = self._done = self._planned = 0
        self._refusals: Counter[store.Refusal] = Counter()
        self._unchecked: str | None = None
        self._has_checked_metrics = False

    def add(self, setting: Setting) -> Runs:
        """Check a setting and return its runs, of which there are none yet."""
        if "seed" in setting:
            raise ValueError("the seed cannot be varied like a setting; give seeds instead")
        model: Model
        run: Callable[..., Outcome] = run_once
        is_unchanged = False
        if self.scenario is None:
            model = _Function(cast("Callable[..., Any]", self.source), setting)
            found = self._fingerprint(dict(setting))
        else:
            model = self.scenario.model(setting)
            is_unchanged = self.scenario.is_unchanged(model)
            if not self.with_ranges:
                model.basis = None
            if model.basis is not None:
                run = run_with_ends
            found = self._fingerprint(model)
        # The user's code may crash its process, so by default it never runs in this one.
        volume = math.inf if self._runs_users_code else model.volume
        job = Job(partial(run, model, self.measure), volume, found)
        origin = None
        if self.out is not None:
            origin = store.Origin(product_digest(), self._packages, found.digest)
        runs = Runs(setting, model, basis=model.basis, is_unchanged=is_unchanged)
        self._entries[runs] = _Entry(job, labels([setting])[0], origin)
        return runs

    def run(self, plan: Mapping[Runs, Iterable[int]]) -> None:
        """Run settings with further seeds; all settings get their first seed first."""
        runs_of: dict[Task, Runs] = {}
        turn_of: dict[Task, int] = {}
        for runs, seeds in plan.items():
            for seed in seeds:
                runs.seeds.append(seed)
                if not self._resume(runs, seed):
                    task = Task(self._entries[runs].job, seed)
                    runs_of[task], turn_of[task] = runs, len(runs.seeds)
        self._planned += len(runs_of)
        for task, finished in self._pool.run(sorted(runs_of, key=turn_of.__getitem__)):
            self._keep(runs_of[task], task, finished)
            self._check_metrics(finished.outcome)
            if self._show is not None:
                self._show(self._done, self._planned)

    def so_far(self) -> Results:
        """Return the results of the finished runs."""
        planned = [runs for runs in self._entries if runs.seeds]
        return Results(
            self.name,
            planned or list(self._entries),
            self.limits,
            self.metrics,
            resumed=self._resumed,
            notes=self._notes(),
        )

    def __enter__(self) -> Self:
        if not self._runs_users_code:  # only then are the metrics known in advance
            clients = {name for runs in self._entries for name in cast("Any", runs.model).clients}
            layouts = [runs.model.layout for runs in self._entries]
            consumers = [name for each in layouts for name in each.in_background + each.queues]
            self._check_metrics(without_requests(sorted(clients), consumers))
        with ExitStack() as stack:
            if self.out is not None:
                self._store = stack.enter_context(store.opened(expanded(self.out)))
            if self.progress is True:
                self._show = stack.enter_context(Progress(self.name, "runs")).update
            else:
                self._show = self.progress or None
            stack.callback(self._pool.close)
            self._resources = stack.pop_all()
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> bool:
        with self._resources:
            self.results = self.so_far()
            self.results.interrupted = kind is KeyboardInterrupt
            if self._store is not None and kind is None:
                self._write_table(self._store)
        if kind is None and self.scenario is None:
            self._warn_of_same_runs()
        return self.results.interrupted

    def _warn_of_same_runs(self) -> None:
        repeated = [runs.finished for runs in self._entries if len(runs.finished) > 1]
        if repeated and all(_are_the_same_run(outcomes) for outcomes in repeated):
            message = (
                f"all seeds gave the same run of {self.name}, so the intervals have no width. If "
                "the model sets a seed of its own, as in random.seed(42), remove it or use the "
                "argument `seed`; if it is not random, give seeds=1"
            )
            warnings.warn(printable(message), SameRuns, stacklevel=_CALLER_OF_SWEEP)

    # -- The model -----------------------------------------------------------------------------

    def _scenario(self) -> ScenarioSource | None:
        if callable(self.source):
            for name in ("overrides", "until", "keep"):
                if getattr(self, name):
                    raise ValueError(f"{name} changes a scenario; set it inside the function")
            return None
        if isinstance(self.source, str | PurePath) and str(self.source).endswith(".py"):
            raise ValueError(
                f"{self.source} is a script; in Python, give a function that runs it: "
                f"lab.sweep(lambda seed: lab.run({str(self.source)!r}, seed=seed))"
            )
        from foundation_lab.experiments.scenario_model import ScenarioSource  # noqa: PLC0415  (slow)

        if self.keep not in {None, "events", "aggregates"}:
            raise ValueError(f"keep={self.keep!r}; give 'events' or 'aggregates'")
        until = None if self.until is None else seconds(self.until, "until")
        keep = self.keep
        if keep is None and self.measure is not None:
            keep = "events"
        return ScenarioSource(self.source, self.overrides, until, keep)

    def _name(self) -> str:
        if self.scenario is not None:
            return self.scenario.baseline.name
        function = getattr(self.source, "func", self.source)  # of a `functools.partial`
        return str(getattr(function, "__name__", "model"))

    def _check_metrics(self, outcome: Outcome) -> None:
        """Report a misspelled metric with the first complete run, and not after the last."""
        if self._has_checked_metrics or outcome.error:
            return
        self._has_checked_metrics = True
        limited = [limit.metric for limit in self.limits]
        chosen = [name for name in self.metrics if not (name == MET and limited)]
        for name in [*chosen, *limited]:
            metric_named(name, [outcome])

    def _fingerprint(self, setting: object) -> Fingerprint:
        """Return the fingerprint of the user's functions together with one setting."""
        is_only_here = self.workers == 0 and self.executor is None
        if self.out is None and (is_only_here or not self._runs_users_code):
            return Fingerprint()
        return self._fingerprint_of_functions | fingerprint(setting, self._package)

    @cached_property
    def _fingerprint_of_functions(self) -> Fingerprint:
        """It is taken before the first run, which may change the variables of the functions."""
        return fingerprint([self._function, self.measure], self._package)

    @cached_property
    def _packages(self) -> str:
        """A digest of the packages that may affect a run; the user's code may use any of them."""
        others = packages_digest() if self._runs_users_code else np.__version__
        return fingerprint([versions(), others]).digest

    # -- The folder ----------------------------------------------------------------------------

    def _resume(self, runs: Runs, seed: int) -> bool:
        """Take a run from the folder, and return whether that was possible."""
        entry = self._entries[runs]
        if self._store is None or entry.origin is None:
            return False
        stored = self._store.look_up(entry.origin, entry.label, seed)
        if isinstance(stored, store.Refusal):
            self._count_refusal(stored)
        if not isinstance(stored, Outcome) or (stored.error and self.retry_failed):
            return False
        runs.outcomes[seed] = stored
        self._resumed += 1
        return True

    def _count_refusal(self, refusal: store.Refusal) -> None:
        if refusal.is_unchecked and not any(each.is_unchecked for each in self._refusals):
            message = f"the runs in {self.out} are made again, because {refusal.reason}"
            warnings.warn(printable(message), RuntimeWarning, stacklevel=1)
        self._refusals[refusal] += 1

    def _keep(self, runs: Runs, task: Task, finished: Finished) -> None:
        entry = self._entries[runs]
        unchecked = [Input("unchecked", reason) for reason in entry.job.fingerprint.unchecked[:1]]
        inputs = unchecked + finished.inputs
        with uninterrupted():
            runs.outcomes[task.seed] = finished.outcome
            self._done += 1
            if self._store is None or entry.origin is None or task.lost:
                return
            run = store.StoredRun(entry.origin, entry.label, task.seed, finished.outcome, inputs)
            self._store.add(run)
        reasons = (each.name for each in inputs if each.kind == "unchecked")
        self._unchecked = self._unchecked or next(reasons, None)

    def _notes(self) -> list[str]:
        """Return why stored runs were not used, or will not be."""
        notes = [
            f"{count_text(count, 'stored run')} not reused, because {refusal.reason}"
            for refusal, count in self._refusals.items()
        ]
        is_said = any(refusal.reason == self._unchecked for refusal in self._refusals)
        if self._unchecked is not None and not is_said:
            notes.append(f"the stored runs cannot be reused, because {self._unchecked}")
        if self._store is not None and self._store.damaged and self._planned:
            notes.append(
                f"{count_text(self._store.damaged, 'damaged line')} of {store.RUNS} ignored"
            )
        return notes

    def _write_table(self, folder: store.Store) -> None:
        try:
            folder.write_table(self.results.frame)
        except DiskFull as error:
            warnings.warn(f"{error}; the runs are saved", TableNotWritten, stacklevel=1)


def _are_the_same_run(outcomes: Sequence[Outcome]) -> bool:
    """Return whether outcomes are equal in a way that different runs are not by chance.

    Flags, counts and shares of 0 or 1 may well be the same in all of them.
    """
    first = outcomes[0]
    has_fraction = any(isinstance(each, float) and each % 1 > 0 for each in first.figures.values())
    is_telling = has_fraction or is_simpy_model(first.events)
    return is_telling and first.error is None and all(each == first for each in outcomes)


def next_seeds(runs: Runs, count: int, skip: int = 0) -> list[int]:
    """Return the seeds with which a setting reaches `count` runs; they wrap around at 64 bits."""
    first = runs.model.first_seed + skip
    numbers = range(len(runs.seeds), count)
    return [_wrapped(first + number) for number in numbers]


def _wrapped(seed: int) -> int:
    size = INT64.stop - INT64.start
    return INT64.start + (seed - INT64.start) % size


@dataclass
class _Function:
    """A function with the arguments of a setting."""

    function: Callable[..., Any]
    setting: Setting
    first_seed: int = 0
    volume: float = math.inf
    layout: Layout = field(default_factory=Layout)
    basis: Basis | None = None

    def __post_init__(self) -> None:
        try:
            self._call(inspect.signature(self.function).bind, 0, self.setting)
        except TypeError as error:
            arguments = ", ".join(["seed", *self.setting])
            message = f"the function must accept the arguments ({arguments}): {error}"
            raise TypeError(message) from None

    def run(self, seed: int, *, events: bool = False) -> Any:  # noqa: ARG002  (the function decides)
        setting = self.setting
        with suppress(TypeError):  # as in a worker, a run must not change the values of the next
            setting = deepcopy(setting)
        with seeded(seed):
            return self._call(self.function, seed, setting)

    def _call(self, function: Callable[..., Any], seed: int, setting: Setting) -> Any:
        named = inspect.signature(self.function).parameters.get("seed")
        if named is None or named.kind is named.POSITIONAL_ONLY:
            return function(seed, **setting)
        return function(seed=seed, **setting)
