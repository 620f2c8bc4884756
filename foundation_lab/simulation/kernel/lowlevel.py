"""The kernel's interface for code that extends it, such as event loops, threads and test clocks.

Models and most components need only the public methods of `Simulation`, its events and its
processes. This module has the few operations that go further, so that only the kernel knows how it
stores things. `tests/kernel_access.py` forbids its private attributes elsewhere, and lists the hot
paths that inline them. Nothing here checks its arguments, and none of it is for users.

The queue holds *entries*. An entry is an event, a process that starts or ends a sleep, or any
object with the attributes `_waiter` and `_value`, such as a handle of an event loop. At its turn,
the kernel marks it as done and calls its *waiter* with it. This makes a call overtake a timeout
that is already due:

>>> from foundation_lab import Simulation
>>> from foundation_lab.simulation.kernel import lowlevel
>>> sim = Simulation()
>>> sim.timeout(0).callbacks.append(lambda _: print("timeout"))
>>> entry = sim.event()
>>> lowlevel.mark_triggered(entry, "first")
>>> lowlevel.set_waiter(entry, lambda event: print(event.value))
>>> lowlevel.line_up(sim, entry, first=True)
>>> sim.run()
first
timeout
>>> lowlevel.is_done(entry)
True
"""

from __future__ import annotations

from heapq import heapify, heappop, heappush
from typing import TYPE_CHECKING, Any

from simpy.events import NORMAL, PENDING

from foundation_lab.simulation.kernel.event_queue import PRIORITY
from foundation_lab.simulation.kernel.events import GONE, Event
from foundation_lab.simulation.kernel.process import Process

if TYPE_CHECKING:
    from collections import deque
    from collections.abc import Callable, Collection, Iterable, Sequence

    import simpy

    from foundation_lab.simulation.environment import Environment
    from foundation_lab.simulation.kernel.event_queue import Entry


# -- The clock and the processes -------------------------------------------------------------------


def set_clock(env: Environment, time: float) -> None:
    """Move the clock forwards or backwards without processing an entry; skip none that is due."""
    env._now = time


def switch_to(env: Environment, process: Any) -> Any:
    """Make a process, a task's emitter or ``None`` the active one; return the previous one."""
    previous, env._active_proc = env._active_proc, process
    return previous


def live_processes(env: Environment) -> Collection[Process]:
    """Return a view of the living processes. Unlike `Environment.living`, it copies nothing."""
    return env._living


def set_hidden(process: Process, *, hidden: bool) -> None:
    """Leave a waiting process out of the living ones, or add it again, as the last."""
    if hidden:
        del process.env._living[process]
    else:
        process.env._living[process] = None


def awaited_by(process: simpy.Process) -> Any:
    """Return what a process waits for, or last waited for.

    Unlike `Process.target`, this creates no event, and so leaves the queue as it is. The result is
    `STARTING` before the start, and a rank during a wait for a number of seconds.
    """
    return process._target


def generator_of(process: object) -> Any:
    """Return the generator of a process, even of SimPy's own, and ``None`` for anything else."""
    return getattr(process, "_generator", None)


# -- Entries ---------------------------------------------------------------------------------------


def waiter_of(entry: object) -> Any:
    """Return the process, function or list of callbacks that waits for an entry, if any.

    Unlike `Event.callbacks`, this keeps a single process on the kernel's fast path.
    """
    return getattr(entry, "_waiter", None)


def process_of(entry: object) -> Process | None:
    """Return the process that an entry starts or resumes, if nothing else waits for it."""
    process = entry if entry.__class__ is Process else waiter_of(entry)
    return process if isinstance(process, Process) else None


def set_waiter(entry: Any, waiter: Callable[[Any], object]) -> None:
    """Make a function the only waiter of an entry, which may have been done."""
    entry._waiter = waiter


def is_done(entry: Any) -> bool:
    """Return whether an entry was processed or cancelled."""
    return entry._waiter is GONE


def mark_done(entry: Any) -> None:
    """Make the kernel skip an entry; see `cancel_later` for one of a later instant."""
    entry._waiter = GONE


def mark_triggered(event: simpy.Event, value: object = None) -> None:
    """Give an event its value without scheduling it."""
    event._value = value


def mark_pending(event: simpy.Event) -> None:
    """Take back the value of an event, so that it can be triggered again."""
    event._value = PENDING


# -- Reading the queue -----------------------------------------------------------------------------


def ready_entries(env: Environment) -> deque[Any]:
    """Return the line of this instant's entries with the normal priority, which is not a copy."""
    return env._ready


def due_entries(env: Environment) -> tuple[Any, ...]:
    """Return the urgent entries of this instant, followed by the ready ones."""
    return (*env._urgent, *env._ready)


def later_entries(env: Environment) -> Sequence[Entry]:
    """Return a view of time, rank and entry for later instants; only the first is in order."""
    return env._later


def custom_priority(env: Environment) -> int | None:
    """Return the first priority at this instant that is neither urgent nor normal, if any."""
    prioritized = env._queue.prioritized
    return prioritized[0][0] // PRIORITY + NORMAL if prioritized else None


def next_rank(env: simpy.Environment) -> int:
    """Return a sequence number between those of all earlier and all later entries."""
    return next(env._eid)


# -- Changing the queue ----------------------------------------------------------------------------


def line_up(env: Environment, entry: object, *, first: bool = False) -> None:
    """Add an entry after the ready ones, or before them. Real threads may call this."""
    if first:
        env._ready.appendleft(entry)
    else:
        env._ready.append(entry)


def interject(env: Environment, waiter: Any, value: object = None) -> None:
    """Call a waiter with an event of a value, before any other step. Signal handlers may do so."""
    event = Event(env)
    event._value, event._waiter = value, waiter
    env._urgent.appendleft(event)


def cancel_later(env: Environment, entry: Any) -> None:
    """Cancel an entry of a later instant, which then neither moves the clock nor prolongs a run."""
    entry._waiter = GONE
    env._queue.count_cancelled()


def take_next(env: Environment, is_wanted: Callable[[Any], bool]) -> Any:
    """Remove and return the first ready entry, or else the next one in time, if it is wanted.

    The clock does not move. Returns ``None`` if nothing was removed.
    """
    env.peek()  # removes cancelled entries
    if env._ready:
        return env._ready.popleft() if is_wanted(env._ready[0]) else None
    if not env._urgent and env._later and is_wanted(env._later[0][2]):
        return heappop(env._later)[2]
    return None


def take_later(env: Environment, is_wanted: Callable[[Any], bool]) -> list[Entry]:
    """Remove some entries of later instants, and return them in order, for `put_back`."""
    later = env._later
    taken = sorted(each for each in later if is_wanted(each[2]))
    later[:] = [each for each in later if not is_wanted(each[2])]
    heapify(later)
    return taken


def put_back(env: Environment, taken: Iterable[Entry]) -> None:
    """Undo `take_later`. Entries whose time has come follow the ready ones."""
    for time, rank, entry in taken:
        if time > env._now:
            heappush(env._later, (time, rank, entry))
        else:
            env._ready.append(entry)
