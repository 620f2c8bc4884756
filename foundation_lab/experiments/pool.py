"""Distribution of runs to this process, to worker processes, or to an executor of the user.

Each local worker is an executor of its own with one run at a time. When a worker dies, the run
that caused it is therefore known, and the other workers continue.
"""

from __future__ import annotations

import pickle
import time
import warnings
from collections import deque
from concurrent.futures import BrokenExecutor, Future
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property, partial
from queue import Empty, SimpleQueue
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.experiments import worker
from foundation_lab.experiments.outcome import Outcome, failure

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from concurrent.futures import Executor

TRIES: Final = 3
"""How often a run is started before the death of its worker counts as its failure."""

DIED: Final = "its worker process died in every attempt; the run may crash or exhaust the memory"

MOST_SUBMITTED: Final = 1024
"""The default number of unfinished runs in an executor of the user."""

SMALL_VOLUME: Final = 20_000
START_SECONDS: Final = 2.0
"""By default, runs with few requests in total use this process, for at most so many seconds."""


@dataclass
class Job:
    """A function that runs one setting with a seed, and the estimated requests of a run."""

    run: Callable[[int], Outcome]
    volume: float

    @cached_property
    def packed(self) -> bytes:
        """The function as bytes, also if a notebook defines it."""
        import cloudpickle  # noqa: PLC0415  (only workers need it)

        try:
            return bytes(cloudpickle.dumps(self.run))
        except Exception as error:  # any exception of the user's objects
            message = (
                f"the function cannot be sent to a worker ({error}); create such objects inside "
                "the function, or give workers=0 to run it in this process"
            )
            raise TypeError(message) from error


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


class Pool:
    """Runs tasks; `workers` and `executor` are those of `lab.sweep`."""

    def __init__(self, workers: int | None, executor: Executor | None) -> None:
        self._workers, self._executor = workers, executor
        self._idle: list[Any] = []
        self._running: dict[Future[bytes], tuple[Task, Any]] = {}
        self._done: SimpleQueue[Future[bytes]] = SimpleQueue()
        self._pipe: tuple[Any, ...] = ()
        self._seconds_here = 0.0
        self._given = executor

    def run(self, tasks: Sequence[Task]) -> Iterator[tuple[Task, Outcome]]:
        """Yield each task with its outcome as soon as it has finished."""
        waiting = deque(tasks)
        small = self._workers is None and sum(task.job.volume for task in tasks) < SMALL_VOLUME
        while waiting and self._stays_here(small=small):
            worker.collect_garbage()
            task, began = waiting.popleft(), time.process_time()
            yield task, task.job.run(task.seed)
            self._seconds_here += time.process_time() - began
        while waiting or self._running:
            while waiting and self._has_room(waiting[0]):
                self._submit(waiting.popleft())
            with suppress(Empty):  # on Windows, Ctrl-C does not end a wait without a timeout
                task, outcome = self._collect(self._done.get(timeout=0.5))
                if outcome is None:
                    waiting.append(task)
                else:
                    yield task, outcome

    def close(self) -> None:
        """Cancel unfinished runs and end the local workers; the user's executor stays open."""
        for future, (_, executor) in self._running.items():
            if executor is self._given:
                future.cancel()
            else:
                executor.shutdown(kill_workers=True)
        for executor in self._idle:
            executor.shutdown()
        for end in self._pipe:
            end.close()

    # -- Private -------------------------------------------------------------------------------

    def _stays_here(self, *, small: bool) -> bool:
        quick = small and not self._pipe and self._seconds_here < START_SECONDS
        return self._executor is None and (self._workers == 0 or quick)

    def _has_room(self, task: Task) -> bool:
        if self._executor is None:
            return len(self._running) < (self._workers or self._cores)
        # An executor may fail several runs because of one, so each is repeated alone.
        return len(self._running) < (1 if task.tries else self._workers or MOST_SUBMITTED)

    @cached_property
    def _cores(self) -> int:
        import loky  # noqa: PLC0415  (only workers need it)

        return int(loky.cpu_count())

    def _submit(self, task: Task) -> None:
        packed = task.job.packed
        executor = self._local_worker() if self._executor is None else self._executor
        try:
            future = _submitter(executor)(packed, task.seed)
        except BrokenExecutor as error:  # a worker died while it was idle
            future = Future()
            future.set_exception(error)
        self._running[future] = task, executor
        future.add_done_callback(self._done.put)

    def _local_worker(self) -> Any:
        from multiprocessing import Pipe  # noqa: PLC0415  (only workers need it)

        if self._idle:
            return self._idle.pop()
        self._pipe = self._pipe or Pipe(duplex=False)
        return worker.new_process(self._pipe[0])

    def _collect(self, future: Future[bytes]) -> tuple[Task, Outcome | None]:
        """Return a finished task with its outcome, or with ``None`` if it must be repeated."""
        task, executor = self._running.pop(future)
        try:
            outcome: Outcome = pickle.loads(future.result())  # noqa: S301  (from our own worker)
        except Exception as error:  # noqa: BLE001  (each executor has exceptions of its own)
            return task, self._after(error, task, executor)
        if executor is not self._given:
            self._idle.append(executor)
        return task, outcome

    def _after(self, error: Exception, task: Task, executor: Executor) -> Outcome | None:
        broken = isinstance(error, BrokenExecutor)
        if executor is not self._given:
            executor.shutdown()
        elif broken and self._executor is not None:
            self._executor = None
            message = f"the executor is broken ({error}); the remaining runs use local workers"
            warnings.warn(message, RuntimeWarning, stacklevel=1)
        task.tries += 1
        killed = type(error).__name__ == "KilledWorker"  # Dask has tried several times itself
        if task.tries < (2 if killed else TRIES):
            return None
        task.lost = not (broken or killed or isinstance(error, ChildProcessError))
        return failure(error) if task.lost else Outcome(DIED)


def _submitter(executor: Any) -> Any:
    """Return the function that submits a packed function and a seed to an executor.

    For Dask, this is that of the client: a future of its executor never ends if the result is lost
    with a worker and then fails. A pure call would get the failure of its earlier attempt.
    """
    if (
        type(executor).__name__ == "ClientExecutor"
        and {"_client", "_kwargs"} <= vars(executor).keys()
    ):
        options = executor._kwargs | {"pure": False}
        return partial(executor._client.submit, worker.run_in_child, **options)
    return partial(executor.submit, worker.run_packed)
