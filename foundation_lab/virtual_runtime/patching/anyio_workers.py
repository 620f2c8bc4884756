"""Keeps anyio's worker threads in virtual time separate from those in real time.

These threads run the plain ``def`` endpoints of FastAPI and Starlette. Since version 4.17, anyio
has a single process-wide pool whose threads linger for 10 s after their last job. A simulation
would inherit real threads that ignore its clock, and would leak its own threads to the next
simulation.

In virtual time, each event loop's main task therefore gets a separate pool, which ends with it.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from contextvars import Context
from importlib import import_module
from importlib.machinery import ModuleSpec, PathFinder
from types import ModuleType
from typing import Any, Final, cast
from weakref import WeakKeyDictionary

from foundation_lab.virtual_runtime.patching.patches import SharedBlock, replaced_below_mocks

_BACKEND: Final = "anyio._backends._asyncio"

_PRIVATE_NAMES: Final = frozenset({"_threadpool", "WorkerThreadPool", "find_root_task"})
"""The private names that the replacement needs. Earlier versions have no pool to replace."""

_POOLS: Final[WeakKeyDictionary[Any, Any]] = WeakKeyDictionary()
"""The pools by their task, which may continue in a later run or test."""


@SharedBlock
@contextmanager
def separate_anyio_workers() -> Iterator[None]:
    """Replace anyio's pool for the duration of the block, even if anyio is imported inside it."""
    with ExitStack() as block:

        def replace_pool(backend: ModuleType) -> None:
            if vars(backend).keys() >= _PRIVATE_NAMES:
                # After a fork, anyio sets a new pool, which must be left in place like a mock.
                patch = backend, "_threadpool", _PoolOfEachTask(backend)
                block.enter_context(replaced_below_mocks([patch]))

        if _BACKEND in sys.modules:
            replace_pool(import_module(_BACKEND))  # waits if another thread is importing it
        else:
            block.enter_context(_AfterImport(replace_pool).installed())
        yield


class _AfterImport:
    """A finder for `sys.meta_path` that passes anyio's backend to a function once it is loaded."""

    def __init__(self, then: Callable[[ModuleType], None]) -> None:
        self._then = then

    @contextmanager
    def installed(self) -> Iterator[None]:
        sys.meta_path.insert(0, self)
        try:
            yield
        finally:
            if self in (sys.meta_path or ()):  # it is `None` while the interpreter exits
                sys.meta_path.remove(self)

    def find_spec(self, name: str, path: Any, _target: object = None, /) -> ModuleSpec | None:
        spec: Any = PathFinder.find_spec(name, path) if name == _BACKEND else None
        if spec is None:
            return None
        load = spec.loader.exec_module

        def load_and_report(module: ModuleType) -> None:
            del spec.loader.exec_module
            load(module)
            self._then(module)

        spec.loader.exec_module = load_and_report
        return cast("ModuleSpec", spec)


class _PoolOfEachTask:
    """Passes each job to the pool of the running loop's main task."""

    def __init__(self, backend: Any) -> None:
        self._backend = backend

    def submit(self, *args: Any, **options: Any) -> Any:
        task = self._backend.find_root_task()
        if task not in _POOLS:
            _POOLS[task] = self._backend.WorkerThreadPool(max_idle_time=None)  # so without timers
            task.add_done_callback(_end_pool, context=Context())
        return _POOLS[task].submit(*args, **options)


def _end_pool(task: Any) -> None:
    """Let the threads end after their jobs; `shutdown` would block the loop until then."""
    pool = _POOLS.pop(task)
    pool.max_idle_time = 0  # for those that are still busy
    for worker in list(pool.idle_workers):
        worker.queue.put_nowait(None)
