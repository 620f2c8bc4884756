"""Frees the events of finished simulations.

A simulation is a reference cycle of few objects, which refers to all its events. Python decides
when to collect cycles by counting objects rather than bytes, so it would keep dozens of runs of any
size. We count their events instead. Once its simulation is gone, a recording is freed as soon as
the user drops it.
"""

from __future__ import annotations

import gc
from typing import Final

from foundation_lab._interface.interrupts import collect
from foundation_lab.recording.retention import Snapshots
from foundation_lab.simulation.checks.model_call import current_call

MANY_EVENTS: Final = 1_000_000
"""The events that may wait for a collection. They take about 100 MB, and a collection takes a few
percent of the time in which they were simulated."""


def free_finished_runs() -> None:
    """Collect garbage if many events have been recorded since the last time.

    A collection runs the ``finally`` blocks of a finished model's processes. They may draw random
    numbers or emit events, so it is put off while this thread is inside a model function.
    """
    if Snapshots.new_events >= MANY_EVENTS and gc.isenabled() and current_call() is None:
        Snapshots.new_events = 0
        collect()
        for release in Snapshots.releases:
            release()
