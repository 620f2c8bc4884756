"""The end of all code that belongs to one owner, such as a crashed agent.

An owner is an object in the telemetry context, which processes and tasks inherit from what started
them. `terminate` closes the processes at once. Their cleanup code (``finally``, ``with``) runs, but
cannot wait: where it does, it ends. What they waited for at a resource or a store is withdrawn.
Tasks are cancelled, and cancelled again at each further wait.
"""

from __future__ import annotations

from contextlib import suppress
from types import GeneratorType
from typing import TYPE_CHECKING, Any, Final

from simpy.events import PENDING, Condition
from simpy.resources.base import Get, Put

from foundation_lab.simulation.kernel.holds import HeldStep
from foundation_lab.simulation.kernel.process import Process, ThrownError
from foundation_lab.simulation.kernel.waiting import FutureEnd
from foundation_lab.simulation.kernel.withdrawal import withdraw

if TYPE_CHECKING:
    from foundation_lab.simulation.engine import Simulation

MOST_WAITS: Final = 1000
"""How often cleanup code may try to wait before this counts as an endless loop."""


def terminate(sim: Simulation, owner: object) -> None:
    """End the processes and tasks of an owner; the running one ends at its next wait.

    Exceptions in the cleanup code of tasks are ignored: libraries do not expect this end, and a
    program that dies reports nothing. In processes only failures of the simulated system are
    ignored; any other exception there is a bug and ends the run.
    """
    loop = sim.coroutine_runner.loop
    tasks = [] if loop is None or loop.is_closed() else loop.pending_tasks()
    for task in tasks:
        emitter = getattr(task, "emitter", None)
        if emitter is not None and emitter.context.owner is owner:
            cancel_until_done(task)
    for process in [each for each in sim._living if each._context.owner is owner]:
        if process.is_alive:
            end_process(sim, process)


def close_all(sim: Simulation) -> None:
    """Run the cleanup code of all processes and tasks now, and not in some garbage collection."""
    loop: Any = sim.coroutine_runner.loop
    if loop is not None:
        generators = list(loop._asyncgens)  # or the loop would take them over as their tasks end
        for task in loop.pending_tasks():
            task._log_destroy_pending = False
            _close_one(sim, task.get_coro(), frame="cr_frame")
        for generator in generators:
            with suppress(Exception):
                generator.aclose().send(None)
    for process in sim.living():
        close(sim, process, process._generator, releases=False)


def end_process(sim: Simulation, process: Process) -> None:
    """End a process at once; if it is running, at its next wait."""
    if process is sim._active_proc or process._is_being_resumed:
        process._generator = _Closing(sim, process._generator)  # type: ignore[assignment]
        ThrownError(sim, GeneratorExit()).schedule(process)
        return
    error = _close_waiting(sim, process, process._generator)
    if error is not None:
        process._fail(error)
    elif process._value is PENDING:
        process._value = None
        del sim._living[process]
        sim._ready.append(process)


def end_work(sim: Simulation, process: Process, work: Any) -> None:
    """End a generator that a waiting process runs with ``yield from``, as if it had returned.

    The process continues at this instant.
    """
    if type(process._target) is FutureEnd:
        cancel_until_done(process._target.future)
    if process._is_being_resumed:
        error = close(sim, process, work)
    else:
        error = _close_waiting(sim, process, work)
        process._target = wake = sim.event()
        wake._waiter = process
        wake.succeed()
    if error is not None:
        raise error


def close(
    sim: Simulation, process: Process, work: Any, *, releases: bool = True
) -> BaseException | None:
    """Close a generator and those that it delegates to; return the bug in cleanup code, if any.

    If it `releases`, each ``with resource.request():`` gives its slot back.
    """
    bug: BaseException | None = None
    before, sim._active_proc = sim._active_proc, process
    try:
        for generator in reversed(_delegates(work)):
            bug = _close_one(sim, generator, releases=releases) or bug
    finally:
        sim._active_proc = before
    return bug


def cancel_until_done(task: Any) -> None:
    """Cancel a task now, and at each further wait."""
    task.add_done_callback(_ignore_failure)
    _cancel(task, MOST_WAITS)


# -- private ---------------------------------------------------------------------------------------


class _Killed(GeneratorExit):
    """Closes a generator, whose slots are released.

    SimPy's requests keep their slot on exactly `GeneratorExit`, which they take for a garbage
    collection after the run. For any subclass, they release it.
    """


_Killed.__name__ = "GeneratorExit"  # events record this name


class _Closing:
    """Replaces the generator of a running process that ends at its next wait."""

    def __init__(self, sim: Simulation, generator: Any) -> None:
        self._sim = sim
        self._generator = generator

    def send(self, _value: object) -> None:
        """Close the generator and end the process."""
        process: Any = self._sim._active_proc
        error = close(self._sim, process, self._generator)
        if error is not None:
            raise error
        raise StopIteration

    def throw(self, _error: object) -> None:
        """Do the same, whatever was to be raised."""
        self.send(None)


def _close_waiting(sim: Simulation, process: Process, work: Any) -> BaseException | None:
    """Close the work of a waiting process; a slot or an item that it has not seen goes back."""
    target = process._target
    if isinstance(target, HeldStep):
        target = target.event
    process._stop_waiting()
    error = close(sim, process, work)
    if isinstance(target, Get | Put | Condition):
        withdraw(target)
    return error


def _delegates(work: Any) -> list[Any]:
    """Return a generator and those that it delegates to with ``yield from``, the innermost last."""
    chain = []
    while hasattr(work, "close") and hasattr(work, "gi_frame"):
        chain.append(work)
        work = getattr(work, "gi_yieldfrom", None)
    return chain


def _close_one(
    sim: Simulation, generator: Any, *, releases: bool = False, frame: str = "gi_frame"
) -> BaseException | None:
    endings: tuple[type[BaseException], ...] = (GeneratorExit, StopIteration, *sim.endings)
    for _ in range(MOST_WAITS):
        try:
            if releases and generator.__class__ is GeneratorType:
                generator.throw(_Killed())
                continue  # the cleanup code waited, and is closed there
            generator.close()
        except endings:
            return None
        except RuntimeError as error:
            if getattr(generator, frame, None) is None:
                return error
            continue  # it waited, as above
        except BaseException as error:  # noqa: BLE001  (the caller reports it)
            return error
        return None
    return RuntimeError(
        f"Cannot close {generator.__name__}(), because it keeps yielding after GeneratorExit. Let "
        "that exception propagate."
    )


def _cancel(task: Any, left: int) -> None:
    if not task.done() and left:
        task.cancel("its agent has ended")
        task.get_loop().call_soon(_cancel, task, left - 1)


def _ignore_failure(task: Any) -> None:
    if not task.cancelled():
        task.exception()  # asyncio does not report an exception that was retrieved
