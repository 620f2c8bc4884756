"""Blocking calls in coroutines.

They hold up the event loop: as in reality, its callbacks are late, while threads and the rest of
the simulation continue.
"""

from __future__ import annotations

import asyncio
import socket
import sys
from contextlib import contextmanager
from functools import wraps
from math import inf
from typing import TYPE_CHECKING, Any, NamedTuple

from simpy.core import StopSimulation

from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.process import Process
from foundation_lab.simulation.kernel.waiting import describe_event
from foundation_lab.simulation.parallel_runs import turns
from foundation_lab.virtual_runtime.patching import patches
from foundation_lab.virtual_runtime.tasks.handles import SoonHandle, TimerHandle

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.simulation.engine import Simulation


def can_block_the_loop(sim: Simulation) -> bool:
    """Return whether the caller is a callback of one of the simulation's event loops."""
    is_in_a_loop = getattr(asyncio._get_running_loop(), "sim", None) is sim
    return is_in_a_loop and not isinstance(sim.active_process, Process)


def block_the_loop(sim: Simulation, event: Any) -> Any:
    """Run everything but event loops until an event has happened, and return its value.

    This is called from a callback of a loop. Callbacks that became due meanwhile run right after
    it, in their order; so does the end of the run.

    Raises:
        DeadlockError: Only event loops could trigger the event.
        BaseException: The exception of a failed event.
    """
    active, late, ending = sim.active_process, [], None
    coroutines = sim.coroutine_runner
    before, coroutines.loops_are_blocked = coroutines.loops_are_blocked, True
    try:
        while not lowlevel.is_done(event):
            if (callback := lowlevel.take_next(sim, is_of_a_loop)) is not None:
                late.append(callback)
                continue
            if sim.peek() == inf:
                blocker = "the event loop" if active is None else f"the task {active.name!r}"
                message = f"{blocker} blocks the loop while waiting for {describe_event(event)}"
                raise sim.deadlock(message)
            try:
                sim.step()
            except StopSimulation as stop:
                ending = stop
    finally:
        for callback in reversed(late):
            lowlevel.line_up(sim, callback, first=True)
        if ending is not None:  # end the run once more
            lowlevel.interject(sim, [StopSimulation.callback], *ending.args[:1])
        lowlevel.switch_to(sim, active)
        coroutines.loops_are_blocked = before
    if not event.ok:
        event.defused = True
        raise event.value
    return event.value


def is_of_a_loop(place: Any) -> bool:
    """Return whether a queue entry is a callback of an event loop."""
    is_handle = place.__class__ in {SoonHandle, TimerHandle}
    loop = place._loop if is_handle else getattr(lowlevel.waiter_of(place), "__self__", None)
    return bool(getattr(loop, "_is_held_up_by_blocking", False))


# -- Running loop of a thread ----------------------------------------------------------------------
#
# Nested loops and virtual threads share a thread: the one that takes over saves this state, and
# restores it when the other continues.


_swap_current_task: Any = getattr(asyncio.tasks, "_swap_current_task", None)  # from 3.12 on


class Running(NamedTuple):
    """The running event loop of the thread, its task, and its hooks for asynchronous generators."""

    loop: Any
    task: Any
    hooks: Any


def suspend_running_loop() -> Running:
    """Make no loop the running one, and return the previous state."""
    loop, task = asyncio._get_running_loop(), None
    if loop is not None and _swap_current_task is not None:
        task = asyncio.current_task(loop)
        if task is not None:  # Python 3.12 cannot swap None for None
            _swap_current_task(loop, None)
    running = Running(loop, task, sys.get_asyncgen_hooks())
    asyncio._set_running_loop(None)
    sys.set_asyncgen_hooks(None, None)
    return running


def resume_running_loop(running: Running) -> None:
    """Restore a previous state."""
    asyncio._set_running_loop(running.loop)
    if running.task is not None:
        _swap_current_task(running.loop, running.task)
    sys.set_asyncgen_hooks(*running.hooks)


# -- Connections of blocking code ------------------------------------------------------------------


@contextmanager
def refuse_blocking_clients(sim: Simulation, *, in_a_run: bool = False) -> Iterator[None]:
    """Refuse connections of blocking code to the hosts of the simulation during the block.

    Otherwise, the client would look up the host in the real network. In virtual time, such
    connections are possible, and `socket.create_connection` is replaced already.
    """
    connect: Any = socket.create_connection
    if getattr(connect, "__globals__", None) is not vars(socket):
        yield
        return

    @wraps(connect)
    def create_connection(address: Any, *args: Any, **options: Any) -> Any:
        if tuple(address) in sim.hosts:
            raise RuntimeError(
                f"{address[0]!r} is a simulated host, which blocking code can reach only in "
                "virtual time. Use the 'virtual_time' fixture, wrap the code in 'with "
                "virtual_time(sim):', or use an asynchronous client."
            )
        return connect(address, *args, **options)

    create_connection.__module__ = socket.__name__  # where pickle finds it
    patch = socket, "create_connection", create_connection
    with turns.replaced(*patch) if in_a_run else patches.replaced([patch]):  # a test takes no turn
        yield
