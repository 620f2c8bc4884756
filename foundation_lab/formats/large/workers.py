"""Run the steps of an import in this process, in worker processes, or on the user's executor."""

from __future__ import annotations

import signal
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import BrokenExecutor, Executor, Future
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final, Self, TypeVar

from foundation_lab.errors import TooLarge
from foundation_lab.output.memory import free_bytes

Result = TypeVar("Result")

PER_WORKER: Final = 600e6
"""The memory of a worker process at its peak, with a chunk or a slice."""

_IDLE_SECONDS: Final = 60
"""Workers end after so long without work, so that none outlives a process that was killed."""

_SUBMITTED: Final = 256
"""The number of unfinished steps on the user's executor, unless `workers` is given."""


@dataclass(frozen=True)
class Execution:
    """The arguments `workers`, `executor` and `scratch` of `read`."""

    workers: int | None = None
    executor: Executor | None = None
    scratch: Path | None = None

    @property
    def is_requested(self) -> bool:
        """Whether the user asked for other processes."""
        return bool(self.workers) or self.executor is not None


class ChunkWorkers:
    """Runs functions until the end of its ``with`` block; the user's executor stays open.

    Args:
        execution: The user's wishes.
        largest: The memory that the largest step needs; it limits the default number of workers.
    """

    def __init__(self, execution: Execution, largest: float) -> None:
        self._executor: Any = execution.executor
        self._is_own = False
        self._ahead = execution.workers or _SUBMITTED
        if self._executor is None and execution.workers != 0:
            self._start(execution.workers, max(largest, PER_WORKER))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        if self._is_own:
            self._executor.shutdown(kill_workers=kind is not None)

    def each(self, steps: Iterable[Callable[[], Result]]) -> Iterator[Result]:
        """Yield the results of functions in their order.

        Raises:
            TooLarge: A worker died.
        """
        if self._executor is None:
            yield from (step() for step in steps)
            return
        submitted: deque[Future[Result]] = deque()
        try:
            for step in steps:
                submitted.append(self._executor.submit(step))
                if len(submitted) >= self._ahead:
                    yield submitted.popleft().result()
            while submitted:
                yield submitted.popleft().result()
        except BrokenExecutor as error:
            raise TooLarge(
                "an import worker died, probably because it ran out of memory. Use fewer workers, "
                "a sample_rate or smaller files."
            ) from error
        finally:
            if not self._is_own:
                for future in submitted:
                    future.cancel()

    def _start(self, count: int | None, memory: float) -> None:
        import loky  # noqa: PLC0415  (only workers need it)

        if count is None:
            count = int(min(loky.cpu_count(), free_bytes() / memory - 1))  # one is for this process
            if count < 2:
                return
        self._executor = loky.ProcessPoolExecutor(
            count,
            timeout=_IDLE_SECONDS,
            initializer=_leave_interrupts_to_parent,
            env={"POLARS_MAX_THREADS": "1", "OPENBLAS_NUM_THREADS": "1"},
        )
        self._is_own = True
        self._ahead = 4 * count  # the others continue while one has a long step


def _leave_interrupts_to_parent() -> None:  # pragma: no cover  (in a worker)
    signal.signal(signal.SIGINT, signal.SIG_IGN)
