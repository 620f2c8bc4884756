"""Takes snapshots of a running model, for another thread to save.

A model records its events without a lock, so only its own thread may read them. It does so between
two steps of its event loop, and schedules and emits nothing, which keeps the digest unchanged.
"""

from __future__ import annotations

from traceback import walk_stack
from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from foundation_lab.recording.recording import Recording
from foundation_lab.telemetry.application.listeners import EMITTING
from foundation_lab.virtual_runtime.patching.originals import CLOCKS, running_thread

if TYPE_CHECKING:
    from types import FrameType

    from foundation_lab.simulation.simpy_recording.run import RecordedRun

SPACING: Final = 10
"""Unrequested snapshots are this many times their duration apart, so they cost at most 10%."""

_RECORDING_CODE: Final = (
    *("foundation_lab.recording.", "foundation_lab.telemetry.bus", "simpy.resources."),
    *(
        "foundation_lab.simulation.resources.watching.",
        "foundation_lab.simulation.simpy_recording.run",
    ),
)
"""Modules during whose calls a model's events and facts may disagree."""


class ModelSnapshots:
    """Snapshots a model on request and whenever its `run` method ends, until `close`.

    Attributes:
        is_requested: Any thread may set this to get a snapshot after the next step.
    """

    def __init__(self, run: RecordedRun) -> None:
        self._latest: Recording | None = None
        self.is_requested = False
        self._run = run
        self._thread = running_thread()
        self._not_before = 0.0
        self._is_closed = False
        # A `Simulation` makes its steps in batches, unless `step` is overridden.
        self._method = "_process" if run.env is run.sim else "step"
        self._step = getattr(run.env, self._method)
        self._was_overridden = self._method in vars(run.env)
        setattr(run.env, self._method, self._step_and_snapshot)

    @property
    def latest(self) -> Recording | None:
        """The newest snapshot, if any. A model that `lab.run` has finished takes no more steps."""
        return self._latest if self._run._final is None else self._run._final

    @property
    def is_in_this_thread(self) -> bool:
        """Whether the caller made the model's latest step, and may therefore call `take`."""
        return self._thread == running_thread()

    def is_consistent(self, frame: FrameType | None) -> bool:
        """Return whether the model's thread, interrupted in `frame`, is between two events."""
        recorder = self._run.sim.recorder
        if sum(table.rows for table in recorder.tables.values()) != recorder.rows - recorder.first:
            return False  # generated emitters append an event's fields and its stamp separately
        modules = (str(each.f_globals.get("__name__")) for each, _ in walk_stack(frame))
        return not any(module.startswith(_RECORDING_CODE) for module in modules)

    def take(self) -> None:
        """Update `latest`. Unlike `RecordedRun.recording`, this leaves new resources unnamed."""
        self.is_requested = False
        run, recorder, began = self._run, self._run.sim.recorder, CLOCKS["perf_counter"]()
        with EMITTING, recorder.deferring_mismatches():  # the model's own threads may emit
            facts = run.sim.recording_facts()
            if run.sim is not run.env:
                facts = replace(facts, until=float(run._now()), has_run=True)
            self._latest = run.in_seconds(Recording.of(recorder, facts))
        self._not_before = began + SPACING * (CLOCKS["perf_counter"]() - began)

    def close(self) -> None:
        """Restore the environment's method, unless the model has wrapped it in turn."""
        self._is_closed, self._latest, env = True, None, self._run.env
        if getattr(env, self._method) == self._step_and_snapshot:
            delattr(env, self._method)
            if self._was_overridden:
                setattr(env, self._method, self._step)

    def _step_and_snapshot(self, *arguments: Any, **options: Any) -> Any:
        self._thread = running_thread()
        try:
            return self._step(*arguments, **options)
        except Exception:  # SimPy ends every run with an exception, and no step may follow
            self.is_requested |= CLOCKS["perf_counter"]() >= self._not_before
            raise
        finally:
            if self.is_requested and not self._is_closed:
                self.take()
