"""The entry point of a run on a worker, whether that is local or belongs to the user's executor."""

from __future__ import annotations

import pickle
import threading
import time
from typing import Final, NamedTuple

from foundation_lab._interface.interrupts import collect
from foundation_lab.experiments.harness.executors import idle_workers
from foundation_lab.experiments.harness.executors.process import Interpreter
from foundation_lab.simulation.checks.finished_runs import free_finished_runs

GC_PERIOD: Final = 20
"""The CPU time between two full collections, in multiples of their duration: they take 5 %."""

FIRST_GC_SECONDS: Final = 1
"""The CPU time before the first full collection; shorter sweeps leave little garbage."""

IDLE_SECONDS: Final = 30
"""How long the child process of a cluster's worker waits for another run."""


class Parcel(NamedTuple):
    """A pickled `Shipment`, which any executor can send, with its experiment's id and hash seed."""

    experiment: str
    shipment: bytes
    hash_seed: str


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
    answer = pickle.dumps(shipment.run(seed))
    free_finished_runs()
    return answer


def end_children(experiment: str) -> None:
    """End the processes that threads of this process started for an experiment."""
    while child := idle_workers.take(experiment):
        child.close()


def collect_garbage() -> None:
    """Free earlier runs, if it is time for that.

    `free_finished_runs` counts only recorded events, but a model may have large arrays of its own.
    """
    global _next_collection  # noqa: PLW0603  (one for the process)
    began = time.process_time()
    if not _next_collection:
        _next_collection = began + FIRST_GC_SECONDS
    elif began >= _next_collection:
        collect()
        duration = time.process_time() - began
        _next_collection = began + GC_PERIOD * duration


def _run_in_child(parcel: Parcel, seed: int) -> bytes:
    # Each experiment gets new children, which import the user's modules as they are now.
    child = idle_workers.take(parcel.experiment) or Interpreter(parcel.hash_seed)
    answer = child.call(run, parcel, seed)
    idle_workers.keep(child, parcel.experiment, IDLE_SECONDS)
    return answer
