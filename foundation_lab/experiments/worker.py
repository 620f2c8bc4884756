"""The code that runs in worker processes. It imports little, so that it takes effect early."""

from __future__ import annotations

import atexit
import gc
import os
import pickle
import signal
import threading
import time
from concurrent.futures import BrokenExecutor
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from multiprocessing.connection import Connection

GC_THRESHOLD: Final = 100_000
"""Allocations between garbage collections. With Python's default, they take a fifth of a run."""

IDLE_SECONDS: Final = 30
"""How long the child process of a cluster's worker waits for another run."""

_THREADS: Final = ("POLARS_MAX_THREADS", "OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS")

_next_collection = 0.0
_of_thread = threading.local()


def new_process(parent: Connection, idle_seconds: float | None = None) -> Any:
    """Return an executor with one process, which ends when the other end of a pipe closes."""
    import loky  # noqa: PLC0415  (only workers need it)

    threads = {name: os.environ.get(name, "1") for name in _THREADS}
    return loky.ProcessPoolExecutor(
        1, timeout=idle_seconds, initializer=start, initargs=(parent,), env=threads
    )


def start(parent: Connection) -> None:
    """Leave Ctrl-C to the parent, and end this process when the parent's end of a pipe closes."""

    def end_with_parent() -> None:  # pragma: no cover  (the process ends without a report)
        with suppress(EOFError, OSError):
            parent.recv_bytes()
        os._exit(1)

    signal.signal(signal.SIGINT, signal.SIG_IGN)
    threading.Thread(target=end_with_parent, daemon=True).start()
    gc.set_threshold(GC_THRESHOLD)
    atexit.register(gc.freeze)


def run_packed(function: bytes, seed: int) -> bytes:
    """Call a function that cloudpickle packed, and pickle its result; any executor sends bytes."""
    collect_garbage()
    return pickle.dumps(pickle.loads(function)(seed))  # noqa: S301  (from the user's own process)


def run_in_child(function: bytes, seed: int) -> bytes:
    """Call `run_packed` in a process of this thread, so that a crash costs a cluster no worker.

    Raises:
        ChildProcessError: The process died.
    """
    import multiprocessing  # noqa: PLC0415  (only workers need it)

    if not hasattr(_of_thread, "child"):
        # Python forbids children of daemons, as Dask's workers are, because they could outlive it.
        multiprocessing.current_process().daemon = False
        _of_thread.pipe = multiprocessing.Pipe(duplex=False)
        _of_thread.child = new_process(_of_thread.pipe[0], IDLE_SECONDS)
    try:
        return bytes(_of_thread.child.submit(run_packed, function, seed).result())
    except BrokenExecutor as error:
        vars(_of_thread).pop("child").shutdown()
        raise ChildProcessError(str(error)) from None


def collect_garbage() -> None:
    """Free earlier runs, using at most a twentieth of the CPU time.

    A finished simulation is a cycle of few objects with large arrays, so Python frees it late.
    """
    global _next_collection  # noqa: PLW0603  (one for the process)
    began = time.process_time()
    if not _next_collection:
        _next_collection = began + 1
    elif began >= _next_collection:
        gc.collect()
        _next_collection = began + 20 * (time.process_time() - began)
