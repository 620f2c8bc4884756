"""Tracks the model function that is running, so that its simulations can report defects to it."""

from __future__ import annotations

import threading
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final, Literal

from foundation_lab.telemetry.muting import notifying

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.recording.manifest.schema import Caution, Defect
    from foundation_lab.simulation.checks.unstarted_calls import CallWatch
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.simpy_recording.run import RecordedRun

Purpose = Literal["run", "experiment", "reproduction", "repeat"]
"""Why a model runs, which decides what becomes of its alerts.

A ``run`` sends them. In an ``experiment`` or a ``reproduction``, notifiers receive them, as the
model may count them, but nothing is sent to servers. In a ``repeat``, which the user did
not ask for, no notifier receives anything.
"""


@dataclass
class ModelCall:
    """One call of a model function, with the run of what it returns.

    Attributes:
        purpose: Why it is called.
        calls: The watch for its unstarted calls.
        last_run: The simulation that ran last; the function may return only its recording.
        last_plain_run: Likewise, the recorder of the plain SimPy environment that ran last.
        random_states: The global random generators as the function left them.
        defects: What the endings of its simulations have found.
        dead_tasks: The tasks whose exceptions are among these defects.
    """

    purpose: Purpose
    calls: CallWatch
    last_run: Simulation | None = None
    last_plain_run: RecordedRun | None = None
    random_states: list[Any] = field(default_factory=list)
    defects: list[Defect] = field(default_factory=list)
    dead_tasks: list[Any] = field(default_factory=list)

    @property
    def cautions(self) -> tuple[Caution, ...]:
        """The plausibility findings of the simulation that ran last."""
        return (
            () if self.last_run is None else self.last_run.end_of_run_checks.plausibility.cautions()
        )


@contextmanager
def calling(function: object, purpose: Purpose, package: str | None) -> Iterator[ModelCall]:
    """Mark the block as the call of a model function, which is defined in `package`."""
    from foundation_lab.simulation.checks.unstarted_calls import CallWatch  # noqa: PLC0415  (fast start)

    outer = _THREAD.call
    if outer is not None and (purpose == "run" or outer.purpose == "repeat"):
        purpose = outer.purpose
    call = _THREAD.call = ModelCall(purpose, CallWatch(package))
    try:
        call.calls.look_at(function)
        with notifying(is_allowed=purpose == "run"), call.calls.watching():
            yield call
    finally:
        _THREAD.call = outer
        for task in call.dead_tasks:
            task.exception()  # otherwise asyncio reports it again, at some later time
        if outer is not None:
            outer.defects += call.defects


def current_call() -> ModelCall | None:
    """Return the call of the model function that this thread is in, if any."""
    return _THREAD.call


class _Thread(threading.local):
    call: ModelCall | None = None


_THREAD: Final = _Thread()
