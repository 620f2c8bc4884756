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
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from foundation_lab.experiments.reuse.inputs import THREAD_LIMITS
from foundation_lab.simulation.kernel.garbage import GC_THRESHOLD

if TYPE_CHECKING:
    from multiprocessing.connection import Connection

GC_PERIOD: Final = 20
"""The CPU time between two full collections, in multiples of their duration: they take 5 %."""

FIRST_GC_SECONDS: Final = 1
"""The CPU time before the first full collection; shorter sweeps leave little garbage."""

IDLE_SECONDS: Final = 30
"""How long the child process of a cluster's worker waits for another run."""


class Parcel(NamedTuple):
    """A pickled `Shipment`, which any executor can send, and the identifier of its experiment."""

    experiment: str
    shipment: bytes


class _Child(NamedTuple):
    """The process that makes the runs of one thread, and the pipe that keeps it alive."""

    experiment: str
    executor: Any
    pipe: tuple[Any, Any]

    def end(self) -> None:
        self.executor.shutdown(kill_workers=True)
        for end in self.pipe:
            end.close()


_children: dict[int, _Child] = {}
_next_collection = 0.0


def run(parcel: Parcel, seed: int) -> bytes:
    """Make a run, and return the pickled answer of `Shipment.run`.

    A run changes the state of its process, such as `random` and the clocks. So a thread of a pool
    or of a Dask worker makes its runs in a child process. A crash then costs a cluster no worker.

    Raises:
        ChildProcessError: The child process died.
    """
    if threading.current_thread() is not threading.main_thread():
        return _run_in_child(parcel, seed)
    collect_garbage()
    shipment = pickle.loads(parcel.shipment)  # noqa: S301  (from the user's own process)
    return pickle.dumps(shipment.run(seed))


def new_process(parent: Connection, idle_seconds: float | None = None) -> Any:
    """Return an executor with one process, which ends when the other end of a pipe closes."""
    import loky  # noqa: PLC0415  (only workers need it)

    limits = {name: os.environ.get(name, "1") for name in THREAD_LIMITS}
    return loky.ProcessPoolExecutor(
        1, timeout=idle_seconds, initializer=start, initargs=(parent,), env=limits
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


def end_children(experiment: str) -> None:
    """End the processes that threads of this process started for an experiment."""
    for thread, child in list(_children.items()):
        if child.experiment == experiment:
            _end_child(thread)


def collect_garbage() -> None:
    """Free earlier runs, if it is time for that.

    A finished simulation is a cycle of few objects with large arrays, so Python frees it late.
    """
    global _next_collection  # noqa: PLW0603  (one for the process)
    began = time.process_time()
    if not _next_collection:
        _next_collection = began + FIRST_GC_SECONDS
    elif began >= _next_collection:
        gc.collect()
        duration = time.process_time() - began
        _next_collection = began + GC_PERIOD * duration


def _run_in_child(parcel: Parcel, seed: int) -> bytes:
    thread = threading.get_ident()
    child = _children.get(thread)
    # Each experiment gets a new child, which imports the user's modules as they are now.
    if child is None or child.experiment != parcel.experiment:
        _end_child(thread)
        child = _children[thread] = _new_child(parcel.experiment)
    try:
        return bytes(child.executor.submit(run, parcel, seed).result())
    except BrokenExecutor as error:
        _end_child(thread)
        raise ChildProcessError(str(error)) from None


def _new_child(experiment: str) -> _Child:
    import multiprocessing  # noqa: PLC0415  (only workers need it)

    # Python forbids children of daemons, as Dask's workers are, because they could outlive it.
    multiprocessing.current_process().daemon = False
    pipe = multiprocessing.Pipe(duplex=False)
    return _Child(experiment, new_process(pipe[0], IDLE_SECONDS), pipe)


def _end_child(thread: int) -> None:
    if child := _children.pop(thread, None):
        child.end()
