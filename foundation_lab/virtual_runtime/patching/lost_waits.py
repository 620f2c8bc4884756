"""Watches a model for waits in which no virtual time passes, such as a real `time.sleep`."""

from collections.abc import Iterator
from contextlib import contextmanager

from foundation_lab.simulation.checks.plausibility import note_real_sleep, watching_waits
from foundation_lab.virtual_runtime.patching.clock_function import observing_sleeps


@contextmanager
def watching_lost_waits() -> Iterator[None]:
    """Report the real sleeps and unused waits of the processes that this thread runs meanwhile."""
    with watching_waits(), observing_sleeps(note_real_sleep):
        yield
