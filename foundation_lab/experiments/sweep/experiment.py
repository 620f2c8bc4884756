"""A running experiment: the settings of one model, with workers, folder and progress."""

from __future__ import annotations

import math
import warnings
from collections import Counter, deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Executor
from contextlib import ExitStack, suppress
from dataclasses import KW_ONLY, dataclass
from datetime import timedelta
from functools import cache, cached_property, partial
from pathlib import Path
from typing import Any, Final, NamedTuple, Self, cast

import numpy as np

from foundation_lab._interface.interrupts import heeding_interrupts
from foundation_lab.analytics.run_metrics.journeys import Wanted, wanted_for
from foundation_lab.analytics.run_metrics.metrics import (
    MET,
    each_value_of,
    metric_named,
    require_one_meaning,
)
from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.analytics.run_metrics.own_values import collisions
from foundation_lab.analytics.run_metrics.requested import is_only_in_events, unmeasured
from foundation_lab.analytics.run_metrics.resources import may_be_of_a_service
from foundation_lab.analytics.verdicts.limits import Limit, limits_of, require_values, warn_of_units
from foundation_lab.errors import (
    DoubtfulResult,
    EstimatedSuccess,
    ModelDefect,
    RunInterrupted,
    UnknownName,
    _Notice,
    warn,
    warn_without_failing,
)
from foundation_lab.experiments.harness.arguments import redacted
from foundation_lab.experiments.harness.executors import worker_warnings
from foundation_lab.experiments.harness.executors.kept_runs import shelves_of
from foundation_lab.experiments.harness.executors.model_transfer import Finished
from foundation_lab.experiments.harness.executors.pool import Job, Task, TaskPool, Workers
from foundation_lab.experiments.harness.failures import UnusableModel, warn_of_failure
from foundation_lab.experiments.harness.forecasts.ranges import run_with_ends
from foundation_lab.experiments.harness.models.carried_state import Check, checked_run, forget_start
from foundation_lab.experiments.harness.models.function import FunctionModel
from foundation_lab.experiments.harness.models.source import Runnable, source_of, with_faults
from foundation_lab.experiments.harness.run_cache import store
from foundation_lab.experiments.harness.run_cache.fingerprint import (
    Fingerprint,
    fingerprint,
    package_of,
)
from foundation_lab.experiments.harness.run_cache.inputs import Input
from foundation_lab.experiments.harness.run_cache.installation import (
    packages_digest,
    product_digest,
)
from foundation_lab.experiments.harness.settings import (
    INT64,
    Masks,
    Overrides,
    Setting,
    how_to_show,
    labels,
    printable,
)
from foundation_lab.experiments.harness.single_run import BoundModel, run_once, without_requests
from foundation_lab.experiments.harness.warm_up import checked_warm_up
from foundation_lab.experiments.sweep import saved
from foundation_lab.experiments.sweep.cautions.failed_runs import on_estimates
from foundation_lab.experiments.sweep.results import Results, SettingRuns
from foundation_lab.faults.outside import Faults
from foundation_lab.output.ownership import RUNS
from foundation_lab.output.progress import Progress
from foundation_lab.output.reservation import expanded, uninterrupted
from foundation_lab.output.scratch import DiskFull
from foundation_lab.recording.objectives.declaring import Limits
from foundation_lab.recording.objectives.parts import selection_in
from foundation_lab.recording.retention import Keep
from foundation_lab.recording.storage.parquet_folder import versions
from foundation_lab.simulation.arguments import whole_or_none
from foundation_lab.simulation.checks.plausibility import warn_of_lost_waits
from foundation_lab.units.formatting import count_text
from foundation_lab.units.model_time import (
    TimeUnit,
    from_seconds,
    has_unit,
    in_seconds,
    warn_if_unit_is_unknown,
    warn_if_warm_up_is_idle,
)


class TableNotWritten(RuntimeWarning):
    """The disk had no room for the table of results; the runs are saved and returned."""


_SEEDS_TO_COMPARE: Final = 10
"""A long experiment is checked for a fixed seed or a misspelled attribute after this many seeds."""


class SameRuns(DoubtfulResult, RuntimeWarning):
    """All seeds of a function gave the same run, so its intervals have no width."""


class _Entry(NamedTuple):
    """A setting as the pool and the folder know it."""

    job: Job
    label: str
    origin: store.CodeDigests | None


@dataclass
class Experiment:
    """Runs settings of a model within a `with` block, which Ctrl-C ends without an exception.

    `lab.sweep` describes the arguments.

    Attributes:
        source: The model, with the changes for all runs.
        limits, metrics: Those of the results; set them before `add`.
        with_ranges: Whether the runs of a learned model get ranges; set it before `add`.
        precise: That of the results; set it within the block.
        expects_failures: Whether failed runs and defects are findings, which need no warning.
        ends_on_refusal: Whether a run that the model refuses ends the experiment, or only fails.
        saves_results: Whether `lab.load` can open the folder. Otherwise it only serves to resume.
        masks: Hides the secrets among the settings.
        results: The finished runs, after the block.
    """

    given: Runnable
    _: KW_ONLY
    overrides: Overrides = ()
    until: float | str | timedelta | None = None
    warm_up: float | str | timedelta | None = None
    keep: Keep | None = None
    measure: Callable[[Any], Any] | None = None
    journeys: bool = False
    workers: int | None = None
    executor: Executor | None = None
    out: str | Path | None = None
    retry_failed: bool = False
    progress: bool | Callable[[int, int], object] = True
    time_unit: TimeUnit | None = None
    inject: Faults = ()
    faults: bool | None = None

    def __post_init__(self) -> None:
        if hasattr(self.executor, "get_executor"):  # a client of Dask
            self.executor = cast("Any", self.executor).get_executor(pure=False)
        if self.executor is not None and not hasattr(self.executor, "submit"):
            raise TypeError(
                f"executor must be a concurrent.futures.Executor, got {self.executor!r}."
            )
        self.workers = whole_or_none("workers", self.workers, 0)
        if self.keep not in {None, "events", "aggregates"}:
            raise ValueError(f"keep={self.keep!r} is invalid. Expected 'events' or 'aggregates'.")
        source = source_of(
            self.given, self.overrides, self.until, keep=self.keep, time_unit=self.time_unit
        )
        self.source = with_faults(source, self.inject, self.faults)
        self.name = self.source.name
        self.limits: Sequence[Limit] = ()
        self._given_limits: tuple[Limits | None, Limits | None] = None, None
        self.metrics: Sequence[str] = ()
        self.with_ranges = True
        self.expects_failures = False
        self.ends_on_refusal = self.saves_results = True
        self._unsaved = 0
        self.precise: bool | None = None
        self.masks = Masks(how_to_show)
        self.results = Results(self.name, [])

        self._function = self.source.function
        if self.warm_up is None:  # a recording also stands for the warm-up of its run
            self.warm_up = self.source.warm_up
        self._warm_up = checked_warm_up(self.warm_up)
        self._warm_up_key = self._warm_up and (self._warm_up, has_unit(self.warm_up))
        self._runs_users_code = self._function is not None or self.measure is not None
        self._package = package_of(self._function or self.measure)
        # This is taken before the first run, which may change the variables of the functions. A
        # method would form a cycle with the pool, and keep the runs after the results are dropped.
        self._fingerprint_of_functions = cache(
            partial(fingerprint, [self._function, self.measure], self._package)
        )
        needs_inputs = self.out is not None or self.executor is not None
        watches_inputs = self._runs_users_code and needs_inputs
        self._pool = TaskPool(
            self.workers,
            self.executor,
            self._fingerprint_of_functions,
            self._package,
            watches_inputs=watches_inputs,
        )
        self._entries: dict[SettingRuns, _Entry] = {}
        self._store: store.CacheFolder | None = None
        self._show: Callable[[int, int], object] | None = None
        self._resumed = self._done = self._planned = 0
        self._refusals: Counter[store.MissReason] = Counter()
        self._passed_on: set[worker_warnings.Forwarded] = set()
        self._unchecked: str | None = None
        self._has_checked_metrics = self._has_warned_of_failure = self._knows_unit = False

    def set_limits(self, at_most: Limits | None, at_least: Limits | None) -> None:
        """Set the limits that each run must meet."""
        self.limits, self._given_limits = limits_of(at_most, at_least), (at_most, at_least)

    def add(self, setting: Setting) -> SettingRuns:
        """Check a setting and return its runs, of which there are none yet."""
        if "seed" in setting:
            raise ValueError("The seed cannot be varied like a parameter. Pass seeds= instead.")
        needs_events = self.measure is not None or self._warm_up is not None
        model = self.source.model(setting, needs_events=needs_events)
        if self._journeys_of(model) or self._reads_events(model):
            model = self.source.model(setting, needs_events=True)
        return self.add_model(setting, model)

    def add_model(self, setting: Setting, model: BoundModel) -> SettingRuns:
        """Like `add`, for a model that the caller has derived from `source`."""
        journeys, is_unchanged = self._journeys_of(model), self.source.is_unchanged(model)
        if not self.with_ranges:
            model.basis = None
        run: Callable[..., Outcome] = run_once if model.basis is None else run_with_ends
        warm_up = self._warm_up and self.warm_up  # as written, since only a run shows its unit
        found = self._fingerprint((model.values, self._warm_up_key, journeys))
        volume = math.inf if self._runs_users_code else model.volume
        options: dict[str, Any] = {"warm_up": warm_up, "journeys": journeys}
        options["metrics"] = self._named_metrics
        if isinstance(model, FunctionModel):
            options["run"] = checked_run
        job = Job(partial(run, model, self.measure, **options), found, volume)
        origin = None
        if self.out is not None:
            origin = store.CodeDigests(product_digest(), self._packages, found.digest)
        shown = self.masks.shown(setting)
        secrets = {name: value for name, value in setting.items() if shown[name] is not value}
        runs = SettingRuns(
            shown, model, basis=model.basis, is_unchanged=is_unchanged, secrets=secrets
        )
        runs.warm_up = self._warm_up
        self._entries[runs] = _Entry(job, labels([shown])[0], origin)
        return runs

    def keep_runs(self) -> None:
        """Keep the runs of the settings so far, for the analyses of the results."""
        shelves = shelves_of(list(self._entries))
        for entry, shelf in zip(self._entries.values(), shelves, strict=True):
            if shelf is not None:
                entry.job.run = partial(cast("Any", entry.job.run), keep=shelf.put)

    def run(self, plan: Mapping[SettingRuns, Iterable[int]]) -> None:
        """Run settings with further seeds; all settings get their first seed first."""
        runs_of: dict[Task, SettingRuns] = {}
        turn_of: dict[Task, int] = {}
        for runs, seeds in plan.items():
            for seed in seeds:
                runs.seeds.append(seed)
                if not self._resume(runs, seed):
                    task = Task(self._entries[runs].job, seed)
                    runs_of[task], turn_of[task] = runs, len(runs.seeds)
        self._planned += len(runs_of)
        if runs_of and self.progress is True and self._show is not None:
            self._show(self._done, self._planned)  # a callback hears only of finished runs
        tasks = sorted(runs_of, key=turn_of.__getitem__)
        if self._function is not None and self._planned > 1:
            self._add_checks(tasks, runs_of)
        for task, answer in self._pool.run(tasks):
            finished = _without_secrets(answer, runs_of[task])
            if finished.outcome.is_refusal and self.ends_on_refusal:
                raise UnusableModel(finished.outcome.error)
            self._keep(runs_of[task], task, finished)
            if self._done == _SEEDS_TO_COMPARE * len(plan):
                self._require_independent_runs()
                self._check_selections()
            self._pass_on(finished.warnings)
            self._warn_of_first_failure(runs_of[task], task.seed)
            self._check_metrics(finished.outcome)
            self._apply_unit(finished.outcome)
            if self._show is not None:
                self._show(self._done, self._planned)
        self._require_independent_runs()
        self._check_selections()

    def _add_checks(self, tasks: Sequence[Task], runs_of: Mapping[Task, SettingRuns]) -> None:
        """Choose the runs that show whether a function's runs depend on each other."""
        lasts = {runs_of[task]: task for task in tasks}
        checks: dict[Task, Check] = dict.fromkeys(lasts.values(), "last")
        if tasks and not self._done:
            checks[tasks[0]] = "first"
        for task, check in checks.items():
            run = partial(cast("Any", task.job.run), run=partial(checked_run, check=check))
            task.job = Job(run, task.job.fingerprint, task.job.volume)

    def run_unsaved(
        self, like: SettingRuns, calls: Iterable[tuple[Callable[[int], Outcome], int]]
    ) -> Iterator[Outcome]:
        """Yield the results of functions with their seeds, in order, and keep none of them.

        The functions may use the user's code of the setting `like`.
        """
        job = self._entries[like].job
        tasks = [Task(Job(call, job.fingerprint, job.volume), seed) for call, seed in calls]
        self._planned += len(tasks)
        due, early = deque(tasks), {}
        for task, finished in self._pool.run(tasks):
            early[task] = finished.outcome
            self._done += 1
            self._unsaved += 1
            self._pass_on(finished.warnings)
            while due and due[0] in early:
                yield early.pop(due.popleft())
            if self._show is not None:
                self._show(self._done, self._planned)

    @property
    def finished_runs(self) -> int:
        """The number of finished runs, including those of `run_unsaved`."""
        return sum(len(runs.outcomes) for runs in self._entries) + self._unsaved

    @property
    def hash_seed(self) -> str | None:
        """The hash seed of the runs of a model function; ``None`` if it is that of this process."""
        return self._pool.hash_seed

    def so_far(self) -> Results:
        """Return the results of the finished runs."""
        planned = [runs for runs in self._entries if runs.seeds]
        return Results(
            self.name,
            planned or list(self._entries),
            self.limits,
            self.metrics,
            resumed=self._resumed,
            precise=self.precise,
            notes=list(self._notes()),
            workers=Workers(self.workers, self.executor, has_bar=self.progress is True),
        )

    def __enter__(self) -> Self:
        # The metrics of a scenario are known in advance, but for those of resources and journeys.
        services = {name for runs in self._entries for name in runs.model.layout.services}
        if not (
            self._runs_users_code
            or any(may_be_of_a_service(name, services) for name in self._named_metrics)
            or any(self._journeys_of(runs.model) for runs in self._entries)
            or any(self._reads_events(runs.model) for runs in self._entries)
        ):
            clients = {name for runs in self._entries for name in cast("Any", runs.model).clients}
            consumers = [name for runs in self._entries for name in runs.model.layout.consumers]
            self._check_metrics(without_requests(sorted(clients), consumers))
        with ExitStack() as stack:
            stack.enter_context(heeding_interrupts())
            if self.out is not None:
                self._store = stack.enter_context(store.opened(expanded(self.out)))
            if self.progress is True:
                self._show = stack.enter_context(Progress(self.name, "runs", delay=0)).update
            else:
                self._show = self.progress or None
            stack.callback(self._pool.close)
            stack.callback(forget_start, self.source)
            self._resources = stack.pop_all()
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> bool:
        with self._resources:
            self.results = self.so_far()
            self.results.interrupted = kind is KeyboardInterrupt
            if self._store is not None and kind is None and self.saves_results:
                self._write_results(self._store)
        if kind is None:
            self._warn_at_end()
        if self.results.interrupted:
            self._warn_of_interrupt()
        return self.results.interrupted

    def _warn_at_end(self) -> None:
        if self._function is not None and not self.expects_failures:
            self._warn_of_same_runs()
        self._warn_of_idle_warm_up()
        self._warn_of_collisions()
        warn_of_lost_waits(caution for run in self.results._outcomes for caution in run.cautions)
        if not self.expects_failures:
            self._warn_of_first_defect()
            finished = {entry.label: runs.finished for runs, entry in self._entries.items()}
            for caution in on_estimates(finished):
                warn_without_failing(printable(caution), EstimatedSuccess)

    def _warn_of_interrupt(self) -> None:
        done = count_text(self.finished_runs, "run")
        message = f"{self.name} was interrupted after {done}, so the results are incomplete."
        # The results say so too, so a test that interrupts a sweep on purpose is still right.
        warn_without_failing(_Notice(printable(message)), RunInterrupted)

    def _pass_on(self, of_worker: Iterable[worker_warnings.Forwarded]) -> None:
        for warning in of_worker:
            if warning not in self._passed_on and len(self._passed_on) < worker_warnings.MOST:
                self._passed_on.add(warning)
                warning.give()

    def _warn_of_first_failure(self, runs: SettingRuns, seed: int) -> None:
        outcome = runs.outcomes[seed]
        failed = next((each for each in (outcome, *outcome.ends) if each.error), None)
        if failed is not None and not (self._has_warned_of_failure or self.expects_failures):
            self._has_warned_of_failure = True
            warn_of_failure(self.name, runs.setting, seed, failed)

    def _warn_of_first_defect(self) -> None:
        for runs, entry in self._entries.items():
            for seed, outcome in runs.complete.items():
                if defects := outcome.defects:
                    run = f"{self.name} ({entry.label}, seed {seed})"
                    warn(printable(f"{run}: {defects[0].text}"), ModelDefect)
                    return

    def _warn_of_idle_warm_up(self) -> None:
        if self._warm_up is not None and (outcomes := self.results._outcomes):
            latest = max(outcomes, key=lambda outcome: outcome.since)
            times = (from_seconds(time, latest.time_unit) for time in (self._warm_up, latest.since))
            warn_if_warm_up_is_idle(*times)

    def _warn_of_collisions(self) -> None:
        if found := dict.fromkeys(
            text for run in self.results._outcomes for text in collisions(run)
        ):
            warn(printable(f"{' '.join(found)} Use a different name to avoid the conflict."))

    def _require_independent_runs(self) -> None:
        """Refuse a model that sets its own seed, whose one sample would pass for many."""
        settings = [runs.finished for runs in self._entries if len(runs.finished) > 1]
        # If any setting varies, the fixed seed serves another purpose, such as a random layout.
        are_equal = all(run == first for first, *others in settings for run in others)
        if are_equal and any(first.chance is not None for first, *_ in settings):
            raise UnusableModel(
                f"{self.name} sets its own random seed, so all seeds gave the same run. Remove "
                "the hard-coded seed, such as random.seed(42), or use the function's `seed` "
                "parameter. For a single run, pass seeds=1."
            )

    def _warn_of_same_runs(self) -> None:
        repeated = [runs for runs in self._entries if len(runs.finished) > 1]
        if not repeated or not all(runs.are_all_the_same for runs in repeated):
            return
        remedy = (
            "If the model hard-codes a seed, as in random.seed(42), remove it or use the `seed` "
            "argument"
        )
        if not repeated[0].model.takes_seed:
            remedy = "Add a `seed` parameter and pass it on, as in Simulation(seed=seed)"
        message = (
            f"All seeds gave the same run of {self.name}, so the confidence intervals have "
            f"zero width. {remedy}. If the model has no randomness, pass seeds=1."
        )
        warn(printable(message), SameRuns)

    # -- The model -----------------------------------------------------------------------------

    @property
    def _named_metrics(self) -> list[str]:
        return [*self.metrics, *(limit.metric for limit in self.limits)]

    def _journeys_of(self, model: BoundModel) -> Wanted:
        """Return whether the runs of a model measure journeys."""
        taken = {*getattr(model, "clients", ()), *model.layout.consumers}
        wanted = wanted_for(self._named_metrics, taken, is_asked=self.journeys)
        if wanted and self.keep == "aggregates":
            raise ValueError(
                "Measuring journeys requires individual events. Remove keep='aggregates'."
            )
        return wanted

    def _reads_events(self, model: BoundModel) -> bool:
        """Return whether a scenario must keep its events for a metric that was named."""
        protocols, servers = getattr(model, "protocols", ()), model.layout.in_background
        return any(is_only_in_events(name, protocols, servers) for name in self._named_metrics)

    def _check_metrics(self, outcome: Outcome) -> None:
        """Report a misspelled metric with the first complete run, and not after the last."""
        for name in self._named_metrics:
            require_one_meaning(name, [outcome])
        if self._has_checked_metrics or outcome.error:
            return
        self._has_checked_metrics = True
        limited = [limit.metric for limit in self.limits]
        chosen = [name for name in self.metrics if not (name == MET and limited)]
        for name in [*chosen, *limited]:
            if not selection_in(name):
                metric_named(name, [outcome])
        require_values(*self._given_limits, outcome)

    def _check_selections(self) -> None:
        """Report a misspelled attribute or value. One run is not enough, since it may lack one."""
        for name in filter(selection_in, self._named_metrics):
            outcomes = [run for runs in self._entries for run in runs.finished]
            metric_named(each_value_of(name, outcomes)[0], outcomes)

    def _apply_unit(self, outcome: Outcome) -> None:
        """Read the limits and the warm-up on the model's clock, once a run has shown its unit."""
        if self._knows_unit or outcome.error:
            return
        self._knows_unit = True
        until = getattr(self.source, "until_in_seconds", None)  # a scenario has seconds anyway
        warn_if_unit_is_unknown("until", until, outcome.unit_of_clock)
        warn_of_units(*self._given_limits, outcome)
        if outcome.time_unit is not None and self.limits:
            self.limits = limits_of(*self._given_limits, outcome)
        if self._warm_up is not None:
            warn_if_unit_is_unknown("warm_up", self.warm_up, outcome.unit_of_clock)
            self._warm_up = in_seconds(self.warm_up, "warm_up", outcome.time_unit)
            for runs in self._entries:
                runs.warm_up = self._warm_up

    def _fingerprint(self, setting: object) -> Fingerprint:
        """Return the fingerprint of the user's functions together with one setting."""
        is_only_here = self.workers == 0 and self.executor is None
        if self.out is None and (is_only_here or not self._runs_users_code):
            return Fingerprint()
        return self._fingerprint_of_functions() | fingerprint(setting, self._package)

    @cached_property
    def _packages(self) -> str:
        """A digest of the packages that may affect a run; the user's code may use any of them."""
        others = packages_digest() if self._runs_users_code else np.__version__
        return fingerprint([versions(), others]).digest

    # -- The folder ----------------------------------------------------------------------------

    def _resume(self, runs: SettingRuns, seed: int) -> bool:
        """Take a run from the folder, and return whether that was possible."""
        entry = self._entries[runs]
        if self._store is None or entry.origin is None:
            return False
        stored = self._store.look_up(entry.origin, entry.label, seed)
        if isinstance(stored, store.MissReason):
            self._count_refusal(stored)
        if not isinstance(stored, Outcome) or (stored.error and self.retry_failed):
            return False
        keeps_events = getattr(runs.model, "keep", "events") == "events"
        if keeps_events and unmeasured(self._named_metrics, stored):
            return False
        runs.outcomes[seed] = stored
        self._resumed += 1
        if stored.error is None:
            with suppress(UnknownName):  # another run may have it
                require_values(*self._given_limits, stored)
        self._apply_unit(stored)
        self._warn_of_first_failure(runs, seed)
        return True

    def _count_refusal(self, refusal: store.MissReason) -> None:
        if refusal.is_unchecked and not any(each.is_unchecked for each in self._refusals):
            message = f"The runs saved in {self.out} will be rerun, because {refusal.reason}."
            warnings.warn(printable(message), RuntimeWarning, stacklevel=1)
        self._refusals[refusal] += 1

    def _keep(self, runs: SettingRuns, task: Task, finished: Finished) -> None:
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
            notes.append(f"{count_text(self._store.damaged, 'damaged line')} of {RUNS} ignored")
        return notes

    def _write_results(self, folder: store.CacheFolder) -> None:
        try:
            folder.write_table(self.results.frame)
            folder.write_results(saved.encoded(self.results))
        except DiskFull as error:
            warnings.warn(
                f"{str(error).removesuffix('.')}. The individual runs were saved.",
                TableNotWritten,
                stacklevel=1,
            )


def next_seeds(runs: SettingRuns, count: int, skip: int = 0) -> list[int]:
    """Return the seeds with which a setting reaches `count` runs; they wrap around at 64 bits."""
    first = runs.model.first_seed + skip
    numbers = range(len(runs.seeds), count)
    return [_wrapped(first + number) for number in numbers]


def _without_secrets(finished: Finished, runs: SettingRuns) -> Finished:
    if isinstance(runs.model, FunctionModel):
        return runs.model.source.redacted(finished)
    return redacted(finished, runs.secrets)


def _wrapped(seed: int) -> int:
    size = INT64.stop - INT64.start
    return INT64.start + (seed - INT64.start) % size
