"""Distribution of runs to an executor of the user, to worker processes, or to this process.

If one of these places breaks down or does not have the caller's code, the remaining runs move to
the next one, with a warning. This process always has the caller's code.

By default, the user's functions always run on workers, where they cannot change the caller's state.
A scenario has no such state and gives the same result anywhere, so small experiments on one stay in
this process.

Each local worker makes one run at a time. When a worker dies, the run that caused it is
therefore known, and the other workers continue.
"""

from __future__ import annotations

import math
import os
import pickle
import time
import warnings
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import BrokenExecutor, CancelledError, Executor, Future
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from queue import Empty, SimpleQueue
from typing import Any, Final, NamedTuple

from foundation_lab._interface.interrupts import raise_discarded_interrupt
from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.experiments.harness.executors import idle_workers, worker
from foundation_lab.experiments.harness.executors.model_transfer import (
    Finished,
    Mismatch,
    Shipment,
    pickled_values,
    watched_run,
)
from foundation_lab.experiments.harness.executors.pickler import pickled
from foundation_lab.experiments.harness.executors.process import Interpreter, usual_hash_seed
from foundation_lab.experiments.harness.run_cache.fingerprint import Fingerprint, VariablePath
from foundation_lab.experiments.harness.run_cache.inputs import Input, InputWatch
from foundation_lab.experiments.harness.settings import printable
from foundation_lab.experiments.harness.single_run import failure
from foundation_lab.simulation.checks.finished_runs import free_finished_runs
from foundation_lab.units.formatting import first_few

TRIES: Final = 3
"""How often a run is started before the death of its worker counts as its failure."""

TRIES_ON_DASK: Final = 2
"""The same after Dask's `KilledWorker`. Dask has tried several times itself, but not alone."""

DIED: Final = "its worker process died in every attempt; the run may crash or exhaust the memory"

MOST_SUBMITTED: Final = 1024
"""The default number of unfinished runs in an executor of the user."""

SMALL_VOLUME: Final = 50_000
"""Scenario runs with fewer requests in total finish before workers would have started."""

START_SECONDS: Final = 2.0
"""The CPU time after which scenario runs move to workers anyway, as their volume was misleading."""

POLL_SECONDS: Final = 0.5
"""The longest wait for a result. Ctrl-C on Windows and a closed Dask client do not end a wait."""


@dataclass(frozen=True)
class Workers:
    """The arguments `workers` and `executor` of an experiment, and whether it had a bar."""

    count: int | None = None
    executor: Executor | None = None
    has_bar: bool = True

    def __reduce__(self) -> tuple[type[Workers], tuple[object, ...]]:
        local = self.without_executor()  # an executor can be neither pickled nor copied
        return Workers, (local.count, None, local.has_bar)

    def without_executor(self) -> Workers:
        """Return local workers. With an executor, the count was that of a whole cluster."""
        return self if self.executor is None else Workers(has_bar=self.has_bar)

    def available(self) -> Workers:
        """Return the same workers, or local ones if the executor has been shut down since."""
        try:
            if self.executor is not None:
                self.executor.submit(int)
        except Exception:  # noqa: BLE001  (each executor has exceptions of its own)
            return self.without_executor()
        return self


@dataclass(eq=False)
class Job:
    """The runs of one setting.

    Attributes:
        run: Makes a run, given its seed.
        fingerprint: The state of the code and variables that `run` uses.
        volume: The estimated number of requests in a run; infinite if it calls the user's code.
    """

    run: Callable[[int], Outcome]
    fingerprint: Fingerprint
    volume: float = math.inf

    @cached_property
    def pickled(self) -> bytes:
        """The function `run` as bytes."""
        try:
            return pickled(self.run)
        except Exception as error:  # any exception of the user's objects
            raise TypeError(
                f"The function cannot be sent to a worker ({error}). Create unpicklable objects "
                "inside the function, or pass workers=0 to run it in this process."
            ) from error


@dataclass(eq=False)
class Task:
    """One run.

    Attributes:
        job: The setting.
        seed: The seed.
        tries: How often its worker or the executor failed.
        lost: Whether the executor failed, so that the outcome says nothing about the model.
    """

    job: Job
    seed: int
    tries: int = 0
    lost: bool = False


class _Submission(NamedTuple):
    """A task in an executor, and the variables whose values were sent with it."""

    task: Task
    executor: Any
    sent: frozenset[VariablePath]


class TaskPool:
    """Runs tasks.

    Args:
        workers: As for `lab.sweep`.
        executor: As for `lab.sweep`.
        code: Returns the fingerprint of the user's functions, without their arguments.
        package: The package that fingerprints count as the user's own.
        watches_inputs: Whether to report the inputs of each run.
        hash_seed: That of the worker processes, if not the usual one.
    """

    def __init__(
        self,
        workers: int | None,
        executor: Executor | None,
        code: Callable[[], Fingerprint],
        package: str | None = None,
        *,
        watches_inputs: bool = False,
        hash_seed: str | None = None,
    ) -> None:
        self._hash_seed = hash_seed or usual_hash_seed()
        self._workers, self._executor, self._package = workers, executor, package
        self._users_executor = executor
        self._watch = InputWatch() if watches_inputs else None
        self._experiment = os.urandom(16).hex()  # noqa: TID251  (unique among a cluster's clients)
        self._waiting: deque[Task] = deque()
        self._running: dict[Future[bytes], _Submission] = {}
        self._done: SimpleQueue[Future[bytes]] = SimpleQueue()
        self._idle_workers: list[Interpreter] = []
        self._reused_workers: set[Interpreter] = set()
        self._code = code
        self._seconds_here = 0.0
        self._variables_to_send: frozenset[VariablePath] = frozenset()
        self._values: bytes | None = None
        self._compared_inputs: set[Input] = set()

    @property
    def hash_seed(self) -> str | None:
        """The hash seed of the workers; ``None`` if the user's functions run in this process."""
        return None if self._stays_here(math.inf) else self._hash_seed

    def run(self, tasks: Sequence[Task]) -> Iterator[tuple[Task, Finished]]:
        """Yield each task with its result as soon as it has finished."""
        self._waiting = deque(tasks)
        volume = sum(task.job.volume for task in tasks)
        while self._waiting or self._running:
            if self._waiting and self._stays_here(volume):
                task = self._waiting.popleft()
                yield task, self._run_here(task)
                free_finished_runs()  # only now, or Ctrl-C in a collection would lose that run
            elif self._waiting and self._has_room(self._waiting[0]):
                self._submit(self._waiting.popleft())
            else:
                yield from self._wait()
            raise_discarded_interrupt()

    def close(self) -> None:
        """Cancel unfinished runs and release the local workers; the user's executor stays open."""
        for future, submission in self._running.items():
            if submission.executor is self._users_executor:
                with suppress(Exception):  # a closed client of Dask raises
                    future.cancel()
            else:
                submission.executor.close(kill=True)
        for process in self._idle_workers:
            if self._key is None:
                process.close()
            else:
                idle_workers.keep(process, self._key)
        worker.end_children(self._experiment)

    # -- Starting runs -------------------------------------------------------------------------

    def _stays_here(self, volume: float) -> bool:
        if self._executor is not None or self._workers is not None:
            return self._executor is None and self._workers == 0
        return volume < SMALL_VOLUME and self._seconds_here < START_SECONDS

    def _run_here(self, task: Task) -> Finished:
        worker.collect_garbage()
        began = time.process_time()
        finished = watched_run(task.job.run, task.seed, self._watch)
        self._seconds_here += time.process_time() - began
        return finished

    def _has_room(self, task: Task) -> bool:
        if self._executor is None:
            room = self._workers or self._cores
        elif task.tries:  # an executor may fail several runs because of one
            room = 1
        else:
            room = self._workers or MOST_SUBMITTED
        return len(self._running) < room

    @cached_property
    def _cores(self) -> int:
        import loky  # noqa: PLC0415  (only workers need it)

        return int(loky.cpu_count())

    def _submit(self, task: Task) -> None:
        shipment = self._shipment(task.job)
        parcel = worker.Parcel(self._experiment, pickle.dumps(shipment), self._hash_seed)
        executor = self._local_worker() if self._executor is None else self._executor
        try:
            future = _submit_to(executor, parcel, task.seed)
        except Exception as error:  # noqa: BLE001  (each executor has exceptions of its own)
            future = Future()  # the executor was closed
            future.set_exception(BrokenExecutor(error))
        self._running[future] = _Submission(task, executor, self._variables_to_send)
        future.add_done_callback(self._done.put)

    def _shipment(self, job: Job) -> Shipment:
        if self._values is None:
            self._values = pickled_values(self._variables_to_send)
        return Shipment(
            self._experiment,
            job.pickled,
            job.fingerprint,
            self._package,
            self._values,
            watches_inputs=self._watch is not None
            or (job.volume == math.inf and self._executor is None),
        )

    def _local_worker(self) -> Interpreter:
        if self._idle_workers:
            return self._idle_workers.pop()
        if process := idle_workers.take(self._key):
            self._reused_workers.add(process)
        return process or Interpreter(self._hash_seed)

    @cached_property
    def _key(self) -> object:
        # Stored runs must list all their inputs, including those that a process reads only once.
        if self._watch is not None:
            return None
        key = idle_workers.key_for(self._code())
        return key and (key, self._hash_seed)

    # -- Collecting runs -----------------------------------------------------------------------

    def _wait(self) -> Iterator[tuple[Task, Finished]]:
        """Yield the next finished task, if there is one soon."""
        try:
            future = self._done.get(timeout=POLL_SECONDS)
        except Empty:
            if _is_closed_client(self._executor):
                self._leave_executor("The connection to Dask's scheduler is closed")
            return
        submission = self._running.pop(future, None)
        if submission is None:  # its executor was left, and the task is made elsewhere
            return
        finished = self._result(future, submission)
        if finished is not None:
            yield submission.task, finished

    def _result(self, future: Future[bytes], submission: _Submission) -> Finished | None:
        """Return the result of a task, or ``None`` if the task is waiting again."""
        try:
            if future.cancelled():  # Dask would raise asyncio's error, which is not an `Exception`
                raise CancelledError  # noqa: TRY301
            answer: Finished | Mismatch = pickle.loads(future.result())  # noqa: S301  (our worker's)
        except Exception as error:  # noqa: BLE001  (each executor has exceptions of its own)
            return self._after_error(error, submission)
        if submission.executor is not self._users_executor:
            if isinstance(answer, Mismatch) and submission.executor in self._reused_workers:
                submission.executor.close()  # earlier runs have changed its modules
                self._waiting.appendleft(submission.task)
                return None
            self._idle_workers.append(submission.executor)
        if isinstance(answer, Mismatch):
            self._after_mismatch(answer, submission)
            return None
        if submission.executor is self._users_executor:
            self._compare_inputs(answer.inputs)
            return answer
        if any(each.kind in {"file", "folder", "unchecked"} for each in answer.inputs):
            self._key = None  # any library in the worker may have cached what it read
        return answer

    def _compare_inputs(self, inputs: list[Input]) -> None:
        """Warn of files and environment variables that differ between an executor and here.

        The runs stay in the executor, because a cluster may be meant to have values of its own.
        """
        new = [each for each in inputs if each not in self._compared_inputs]
        self._compared_inputs.update(new)
        if different := [each.subject for each in new if each.differs_here()]:
            listing = first_few(different, 1)
            _warn(
                f"The executor's workers read a different version of {listing} than this process, "
                "so their results may differ. Restart or update them, or omit executor=."
            )

    def _after_error(self, error: Exception, submission: _Submission) -> Finished | None:
        task = submission.task
        is_broken = isinstance(error, BrokenExecutor)
        is_killed = type(error).__name__ == "KilledWorker"
        if submission.executor is not self._users_executor:
            submission.executor.close(kill=True)
        elif is_broken or _is_closed_client(submission.executor):
            self._waiting.append(task)
            cause = str(error) or type(error).__name__
            self._leave_executor(f"The executor is broken ({cause})")
            return None
        task.tries += 1
        if task.tries < (TRIES_ON_DASK if is_killed else TRIES):
            self._waiting.append(task)
            return None
        has_died = is_broken or is_killed or isinstance(error, ChildProcessError)
        task.lost = not has_died
        return Finished(Outcome(DIED) if has_died else failure(error), [])

    def _after_mismatch(self, mismatch: Mismatch, submission: _Submission) -> None:
        self._waiting.appendleft(submission.task)
        if not mismatch.variables <= submission.sent:
            self._variables_to_send |= mismatch.variables
            self._values = None
        elif submission.executor is self._users_executor:
            self._leave_executor(f"The executor's workers {mismatch.reason}")
        elif self._workers != 0:
            self._workers = 0
            _warn(
                f"The workers {mismatch.reason}, so the remaining runs will execute sequentially "
                "in this process. If a file has changed since it was imported, restart Python."
            )

    def _leave_executor(self, reason: str) -> None:
        """Move the runs that the user's executor has not finished to local workers."""
        if self._executor is None:
            return
        self._executor = None
        if self._workers:  # it was the number of runs that a whole cluster makes at a time
            self._workers = min(self._workers, self._cores)
        for future in [each for each in self._running if not _has_succeeded(each)]:
            self._waiting.append(self._running.pop(future).task)
            with suppress(Exception):  # a closed client of Dask raises
                future.cancel()
        _warn(f"{reason}. The remaining runs will use local workers.")


def _warn(message: str) -> None:
    warnings.warn(printable(message), RuntimeWarning, stacklevel=1)


def _has_succeeded(future: Future[bytes]) -> bool:
    """Return whether a future holds its result. That of a Dask future is still on the cluster."""
    is_local = isinstance(future, Future)
    return is_local and future.done() and not future.cancelled() and future.exception() is None


def _dask_client(executor: Any) -> Any:
    """Return the client behind an executor of Dask, or ``None``."""
    is_of_dask = type(executor).__name__ == "ClientExecutor"
    if is_of_dask and {"_client", "_kwargs"} <= vars(executor).keys():
        return executor._client
    return None


def _is_closed_client(executor: Any) -> bool:
    """Return whether a client of Dask has given up its scheduler; its futures then never end."""
    client = _dask_client(executor)
    return client is not None and client.status in {"closing", "closed"}


def _submit_to(executor: Any, parcel: worker.Parcel, seed: int) -> Any:
    """Submit a run, and return its future.

    Dask gets it through the client: a future of its executor never ends if the result is lost with
    a worker and then fails. A pure call would get the failure of its earlier attempt.
    """
    client = _dask_client(executor)
    if client is None:
        return executor.submit(worker.run, parcel, seed)
    return client.submit(worker.run, parcel, seed, **executor._kwargs | {"pure": False})
