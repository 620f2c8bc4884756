"""Detects components that are used in a simulation to which they do not belong.

This is easy to do in a notebook: one cell creates `sim` and `db`, and a later cell creates a new
`sim` but keeps using `db`. Checking every call would slow down all models, so we look for the
traces that the mistake leaves:

- A backend finds that its own simulation has no running process (`process.outside_a_process`).
- A process waits for a resource whose simulation never processes the grant (`check_waits`).
- A circuit breaker lets calls through, but emits its events to its own simulation (`_activity`).
- A fault target or a supervised service may leave no trace, so the code that receives one calls
  `warn_if_foreign`.
"""

from __future__ import annotations

import threading
from collections import deque
from contextlib import contextmanager
from itertools import islice
from typing import TYPE_CHECKING, Any, Final
from weakref import ref

from foundation_lab.errors import DoubtfulResult
from foundation_lab.simulation.checks.model_call import current_call
from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.process import USE_ONE_SIMULATION
from foundation_lab.telemetry.application.listeners import SIMULATIONS

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.simulation.engine import Simulation

# These limits only bound the cost of a run's checks, and the length of a message.
_MOST_EARLIER: Final = 16
_MOST_PROCESSES: Final = 100
_MOST_NAMED: Final = 3


class ForeignComponent(DoubtfulResult, RuntimeWarning):
    """A component was used in a simulation other than its own."""


def warn_if_foreign(sim: Simulation, *components: object) -> None:
    """Warn if any of the components belongs to a simulation other than `sim`."""
    for component in components:
        # Only components have a `kind`. Any other object may raise from its `__getattr__`, or be a
        # test harness whose `sim` has not been updated yet.
        owner = getattr(component, "sim", sim) if hasattr(type(component), "kind") else sim
        if owner is not sim and hasattr(owner, "end_of_run_checks"):
            _warn(sim, f"The {_title(component)} belongs to a different simulation.")


def warn_of_late_component(sim: Simulation, component: object) -> None:
    """Warn that a component was added to a simulation whose recording is closed."""
    _warn(sim, f"The {_title(component)} was added to a simulation that has already finished.")


class ForeignUse:
    """Checks whether the runs of one simulation use components of earlier ones."""

    def __init__(self, sim: Simulation) -> None:
        self._sim = sim
        self._runs = 0
        self._earlier = [
            (link, other.times_advanced)
            for link in _THREAD.simulations
            if (other := link()) is not None
        ]
        if current_call() is None:  # those of a model function end with its run
            # Collecting a simulation runs its processes' cleanup code, which looks like activity.
            # Python 3.15 clears a reference before that only if the reference has a callback.
            _THREAD.simulations.append(ref(sim, lambda _: None))

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Check a run. A model may run in thousands of steps, so only runs 1, 2, 4, ... count."""
        self._runs += 1
        if self._runs.bit_count() > 1:
            yield
            return
        before = {ref(other): _activity(other) for other in self._idle()}
        try:
            yield
        finally:
            for other in self._idle():
                self.check_waits(other)
                if before.get(ref(other)) not in {None, _activity(other)}:
                    self._warn_of_activity(other)

    def check_waits(self, other: Simulation | None = None) -> None:
        """Warn if a process waits for an event of `other`, by default of any other simulation."""
        for process in list(islice(lowlevel.live_processes(self._sim), _MOST_PROCESSES)):
            owner = getattr(lowlevel.awaited_by(process), "env", self._sim)
            if owner is not self._sim and other in (None, owner):
                _warn(
                    self._sim,
                    f"Process {process.name!r} is waiting for a resource or event that belongs to "
                    "a different simulation.",
                )

    def _idle(self) -> Iterator[Simulation]:
        """Yield the earlier simulations that have not run since this one was created."""
        listening = [each.bus for each in SIMULATIONS.copy()]
        # Simulations that are built together and then stepped by hand may be coupled on purpose.
        # That is impossible under `lab.run`, which runs one from start to end.
        is_managed = self._sim.end_of_run_checks.is_managed
        for link, runs in self._earlier:
            other = link() if runs or is_managed else None
            if (
                other is not None
                and other.times_advanced == runs
                and other.telemetry not in listening
            ):
                yield other

    def _warn_of_activity(self, other: Simulation) -> None:
        from foundation_lab.units.formatting import first_few  # noqa: PLC0415  (for a fast start)

        names = first_few(map(_title, other.components.values()), _MOST_NAMED)
        which = f" (the one with {names})" if names else ""
        _warn(
            self._sim,
            f"This run used part of an earlier simulation{which}, so its results may be wrong.",
        )


def _activity(sim: Simulation) -> tuple[int, int]:
    """Return the numbers of emitted and scheduled events, which are constant in an unused one."""
    # A simulation without components may just be collecting the events of an application.
    emitted = sim.telemetry.sequence + sim.telemetry._ignored if sim.components else 0
    return emitted, sim.count_scheduled()


def _title(component: Any) -> str:
    kind = str(getattr(component, "kind", "component")).replace("_", " ")
    return f"{kind} {getattr(component, 'name', type(component).__name__)!r}"


def _warn(sim: Simulation, problem: str) -> None:
    sim.end_of_run_checks.advise(f"{problem} {USE_ONE_SIMULATION}", ForeignComponent)


class _Thread(threading.local):
    def __init__(self) -> None:
        self.simulations: deque[ref[Simulation]] = deque(maxlen=_MOST_EARLIER)


_THREAD: Final = _Thread()
