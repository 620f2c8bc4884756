"""Stops threads and event loops for good, without running another line of their code.

Python can end a greenlet or a coroutine only by raising an exception in it, which runs its
``finally`` blocks. So they stay suspended, and their memory is never freed. This happens to the
threads of a host that crashes, to the daemons that are unfinished at the end of their block, and to
all threads that are unfinished at the end of their test.
"""

from __future__ import annotations

import _socket
import asyncio
import ctypes
import gc
import multiprocessing.synchronize
import socketserver
import threading
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, Final
from weakref import WeakSet

from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.kill_owned import end_process
from foundation_lab.simulation.kernel.process import ABANDONED
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.simulation.kernel.waiting import DescribedWait, trigger
from foundation_lab.virtual_runtime.asyncio_loop.loop import VirtualLoop
from foundation_lab.virtual_runtime.patching.patches import replaced
from foundation_lab.virtual_runtime.real_io.peers import Socket
from foundation_lab.virtual_runtime.tasks.tasks import EventFuture
from foundation_lab.virtual_runtime.threads.body import mark_as_ended
from foundation_lab.virtual_runtime.threads.event_loops import forget_loop
from foundation_lab.virtual_runtime.threads.held_locks import release_all
from foundation_lab.virtual_runtime.threads.reachability import ids_in_use

if TYPE_CHECKING:
    from collections.abc import Iterable
    from types import FrameType

    from foundation_lab.virtual_runtime.threads.body import ThreadBody
    from foundation_lab.virtual_runtime.threads.scheduler import ThreadScheduler

MOST_SOCKETS: Final = 64
"""Open sockets of frozen threads before the unused ones are closed; macOS allows 256 files."""

_SOCKETS: Final[WeakSet[Any]] = WeakSet()
"""The sockets of the threads that were frozen since then."""

IN_A_CONDITION: Final = threading.Condition.wait.__code__
_IN_A_SHARED_CONDITION: Final = multiprocessing.synchronize.Condition.wait.__code__
_IN_A_SERVER: Final = socketserver.BaseServer.serve_forever.__code__


def freeze_thread(scheduler: ThreadScheduler, process: Any, thread: Any) -> None:
    """End the process of a thread; the running thread must wait next, and then ends."""
    sim, body = scheduler.sim, process.generator
    keep_forever(body)
    del scheduler._processes[process]
    scheduler._lasting.pop(process, None)
    if body is scheduler.running_body:
        Timer(sim, sim.now, partial(end_process, sim, process), first=True)
    else:
        leave_queues(lowlevel.awaited_by(process), body.frames())
        end_process(sim, process)
    if thread is not None:
        trigger(scheduler.end_of(thread))
        mark_as_ended(thread)


def freeze_loop(loop: VirtualLoop) -> None:
    """Withdraw a loop and its tasks, and end the calls of simulated services that they await."""
    if loop.is_closed():
        return
    sim, tasks = loop.sim, loop.pending_tasks()
    callbacks = [gc.get_referents(handle) for handle in loop.scheduled_handles()]
    keep_forever((loop, tasks, callbacks, files_of(vars(loop).get("_selector"))))
    for process in sim.living():
        if getattr(process.caller, "loop", None) is loop and process.is_alive:
            process.caller = ABANDONED
            end_process(sim, process)
    for task in tasks:
        asyncio._unregister_task(task)  # `all_tasks` would get slower with each crash
        if isinstance(task._fut_waiter, EventFuture):
            task._fut_waiter.cancel()
    loop.freeze()
    forget_loop(loop)


def release_holdings(scheduler: ThreadScheduler, body: ThreadBody, thread: Any) -> None:
    """Free what later code may need of a frozen thread: its locks, its server and its loop."""
    keep_forever(body)
    body.close_stacks()
    with replaced([(scheduler, "running_body", body)]):
        release_all(body)
    for frame in body.frames():
        _SOCKETS.update(_sockets_in(frame))
        if frame.f_code is _IN_A_SERVER:  # `shutdown` would wait for ever
            frame.f_locals["self"]._BaseServer__is_shut_down.set()
    if body.loop is not None:
        close_loop(body.loop)
    body.forget_simulation()
    if thread is not None:
        thread._invoke_excepthook = None  # the hook of a race search refers to its whole run


def close_unused_sockets(living: Iterable[ThreadBody]) -> None:
    """Close the sockets that only frozen threads have: a search could use up all files."""
    if sum(each.fileno() >= 0 for each in _SOCKETS) >= MOST_SOCKETS:
        in_use = ids_in_use(frame for body in living for frame in body.frames())
        for sock in [each for each in _SOCKETS if id(each) not in in_use]:
            _socket.socket.close(sock)  # not a method of the program's own subclass
        _SOCKETS.clear()


def _sockets_in(frame: FrameType) -> list[Any]:
    """Return the sockets in the variables of a function, and in the attributes of its object."""
    variables = frame.f_locals
    values = [*variables.values(), *gc.get_referents(variables.get("self"))]
    values += gc.get_referents(*(each for each in values if type(each) is dict))
    return [each for each in values if issubclass(type(each), Socket)]


def close_loop(loop: Any) -> None:
    """Close a loop whose thread is gone, since it would accept work that is never done."""
    keep_forever(asyncio.all_tasks(loop))
    loop._thread_id = None
    if isinstance(loop, VirtualLoop):
        keep_forever([gc.get_referents(handle) for handle in loop.scheduled_handles()])
        loop.freeze()
        loop.abandon()
    else:
        keep_forever((list(loop._ready), list(loop._scheduled)))
        loop.close()


def keep_forever(thing: object) -> None:
    """Keep an object even when the interpreter exits, which would finalise one in a variable."""
    ctypes.pythonapi.Py_IncRef(ctypes.py_object(thing))


def files_of(selector: Any) -> list[object]:
    """Return what a selector refers to, which includes the callbacks of an event loop."""
    return [] if selector is None else list((selector.get_map() or {}).values())


def leave_queues(target: object, frames: list[FrameType]) -> None:
    """Withdraw a waiting thread, so that a lock or a notification goes to a living one.

    Args:
        target: The event for which it waits.
        frames: Its frames; none if it has not begun.
    """
    if isinstance(target, DescribedWait) and target.on_abandon is not None:
        target.on_abandon()
    for frame in frames:
        if frame.f_code is IN_A_CONDITION:
            variables = frame.f_locals
            with suppress(KeyError, ValueError):
                variables["self"]._waiters.remove(variables["waiter"])
        elif frame.f_code is _IN_A_SHARED_CONDITION:  # `notify` waits for each sleeper to wake up
            frame.f_locals["self"]._woken_count.release()


def awaited_condition(frames: list[FrameType]) -> Any:
    """Return the `threading.Condition` in which a thread waits, or ``None``."""
    return next((each.f_locals["self"] for each in frames if each.f_code is IN_A_CONDITION), None)
