"""The run loop: it takes the next event, moves the clock to its time, and resumes its process.

The process runs until it yields what it waits for next: an event or a number of seconds. An event
without a waiting process calls functions.
"""

from __future__ import annotations

import sys
from heapq import heappop, heappush
from itertools import islice, repeat
from sys import getrefcount
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, Final
from weakref import ref

import simpy
from simpy.core import EmptySchedule, StopSimulation
from simpy.events import URGENT

from foundation_lab._core import accelerated
from foundation_lab.errors import LivelockError, SchedulingError
from foundation_lab.simulation.kernel.event_queue import PRIORITIZED
from foundation_lab.simulation.kernel.events import GONE, Event, process_callbacks
from foundation_lab.simulation.kernel.process import Process
from foundation_lab.units.instants import NEAR

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from foundation_lab.simulation.environment import Environment

PROGRESS_EVERY = 4096
"""Number of steps between two progress reports, and between two looks for a storm."""

LOOK_EVERY = 65536
"""Number of steps between two checks that time advances."""

_LAST_USED: Final[list[Callable[[], Environment | None]]] = [lambda: None]
USES: Final = [0]
"""How often any environment was created or run."""
"""A weak reference to the environment that was created or run last."""


def _references_of_an_ended_process() -> int:
    """Return the reference count of an ended process to which only the engine refers."""
    process = object()
    holder = SimpleNamespace(process=process)
    return getrefcount(holder.process and process)


UNKNOWN: Final = 0 if sys.gettrace() else _references_of_an_ended_process()
"""Reference count of an ended process to which only the engine refers.

A tracer, such as a debugger's, may hold references of its own; then every end is an event.
"""


def run(
    env: Environment,
    until: float | simpy.Event | None,
    progress: Callable[[float], object] | None,
) -> Any:
    """Run until a time, an event, or the end; see `Environment.run`."""
    env.go_on()
    goal = _goal(env, until)
    if goal is not None:
        if goal.callbacks is None:
            return goal.value
        goal.callbacks.append(StopSimulation.callback)
    before, env.running = env.running, True
    try:
        process_until_stopped(env, progress)
    except StopSimulation as stop:
        return stop.args[0]
    except EmptySchedule:
        if goal is None:
            return None
        raise env.deadlock(f'"until" event was not triggered: {goal}') from None
    finally:
        env.running = before
        if goal is not None and goal.callbacks is not None:
            _forget(env, goal, timed=goal is not until)


def process_until_stopped(
    env: Environment, progress: Callable[[float], object] | None = None
) -> None:
    """Process events until the run is stopped or no events are left.

    Raises:
        LivelockError: Time has not advanced for too long; see `Environment.longest_instant`.
    """
    env.times_advanced += 1
    note_use(env)
    if getattr(env.step, "__func__", None) is not type(env)._step:
        while True:  # `step` was overridden, for example by a monitor
            for _ in range(PROGRESS_EVERY):
                env.step()
            _look_for_a_storm(env)
            if progress is not None:
                progress(env._now)
    every = LOOK_EVERY if progress is None else PROGRESS_EVERY
    instant, steps, alive = env._now, 0, len(env._living)
    while True:
        for _ in range(every // PROGRESS_EVERY):
            env._process(repeat(None, PROGRESS_EVERY))
            _look_for_a_storm(env)
        steps, alive = steps + every, max(alive, len(env._living))
        if env._now != instant:
            instant, steps, alive = env._now, 0, len(env._living)
        elif steps > env.longest_instant + 20 * alive:
            raise _livelock(env, steps)
        if progress is not None:
            progress(env._now)


def note_use(env: Environment) -> None:
    """Note that an environment is created or run, and so that the one before it was left."""
    USES[0] += 1
    env.times_used += 1
    before = _LAST_USED[0]()
    if before is not None and before is not env:
        before.was_left = True
    _LAST_USED[0] = ref(env)


def process_event(env: Environment, event: Any) -> None:
    """Process an urgent event or one with a custom priority."""
    if event is PRIORITIZED:
        if env.stopped:
            env._urgent.appendleft(PRIORITIZED)
            raise StopSimulation(None)
        event = env._queue.pop_prioritized()
    if event.__class__ is Process and event.is_alive:
        event.begin()
        return
    waiter = event._waiter
    event._waiter = GONE
    if waiter.__class__ is Process:
        waiter._resume(event)
    else:
        call_waiter(env, waiter, event)


def call_waiter(env: Environment, waiter: Any, event: Any) -> None:
    """Call the callbacks of an event."""
    env._active_proc = None
    if waiter.__class__ is list:
        process_callbacks(event, waiter)
    elif waiter:
        waiter(event)


@accelerated(
    Process=Process,
    EmptySchedule=EmptySchedule,
    process_event=process_event,
    call_waiter=call_waiter,
    NEAR=NEAR,
    UNKNOWN=UNKNOWN,
)
def process_events(  # noqa: C901, PLR0912, PLR0915  (a call would double the cost)
    env: Environment, steps: Iterable[None], unknown: int = UNKNOWN
) -> None:
    """Process as many events as there are `steps`.

    This is the hot path of every simulation. It handles processes that wait for one event after
    another; `Process` handles all other cases.

    The end of a process is an event that others can wait for. A process with at most `unknown`
    references has no waiters, and its end is skipped.
    """
    later, ready, urgent, sequence = env._later, env._ready, env._urgent, env._eid
    queue, living, holds, near = env._queue, env._living, env._holds, NEAR
    process: Any
    event: Any
    target: Any
    try:
        for _ in steps:
            if urgent:
                process = urgent.popleft()
                if process.__class__ is not Process:
                    process_event(env, process)
                    continue
                value = None  # the process starts
            elif ready:
                event = ready.popleft()
                process = event._waiter
                event._waiter = GONE
                if process is None:
                    continue
                if process.__class__ is not Process:
                    env._active_proc = None
                    if process.__class__ is list:
                        process_callbacks(event, process)
                    elif process:
                        process(event)
                    continue
                value = event._value
            else:
                try:
                    time, rank, process = heappop(later)
                except IndexError:
                    raise EmptySchedule from None
                if later and later[0][0] - time < near:
                    time, rank, process = queue.gather((time, rank, process))
                if process.__class__ is Process:  # a wait for a number of seconds
                    if process._target is not rank:
                        queue.cancelled -= 1
                        continue
                    env._now = time
                    value = None
                else:
                    event, process = process, process._waiter
                    if process is GONE:
                        queue.cancelled -= 1
                        continue
                    event._waiter = GONE
                    env._now = time
                    if process.__class__ is not Process:
                        call_waiter(env, process, event)
                        continue
                    value = event._value
            if holds and process._resume_if_held():
                continue
            env._active_proc = process
            try:
                target = process._generator.send(value)
            except StopIteration as stop:
                process._value = stop.value
                del living[process]
                env._active_proc = process  # counted below; a nested run clears it
                if getrefcount(process) > unknown:
                    ready.append(process)
                continue
            except BaseException as error:  # noqa: BLE001  (it becomes the process's value)
                process._fail(error)
                continue
            if target.__class__ is float:
                time = env._now + target
                if time > env._now:
                    process._target = rank = next(sequence)
                    heappush(later, (time, rank, process))
                    continue
            else:
                try:
                    if target._waiter is None:
                        target._waiter = process
                        process._target = target
                        continue
                except AttributeError:
                    pass  # not an event of this engine
            event = process._wait_for(target)
            if event is not None:
                process._resume(event)
    finally:
        env._active_proc = None


def _look_for_a_storm(env: Environment) -> None:
    scheduled = env.count_scheduled()
    env._storm_watch.look(max(scheduled, len(env._living)), env._now, PROGRESS_EVERY)


def _livelock(env: Environment, steps: int) -> LivelockError:
    waiters = (place._waiter for place in (*env._urgent, *env._ready))
    names = dict.fromkeys(each.name for each in waiters if isinstance(each, Process))
    message = (
        f"Virtual time has been stuck at t={env._now:g} for {steps:,} steps in "
        f"{', '.join(islice(names, 10)) or 'callbacks'}. Add a delay to each loop iteration, such "
        "as a think time or a retry delay."
    )
    return LivelockError(message)


def _goal(env: Environment, until: float | simpy.Event | None) -> simpy.Event | None:
    if until is None or isinstance(until, simpy.Event):
        return until
    until = until if isinstance(until, int) else float(until)
    if not until > env._now:
        message = f"until={until!r} must be greater than the current simulation time {env._now!r}"
        raise SchedulingError(message)
    goal = Event(env)
    goal._value = None
    # The clock may show an earlier time of the same instant, which differs only by rounding.
    goal.callbacks.append(lambda _goal: setattr(env, "now", max(env.now, until)))
    env.schedule_at(goal, until, URGENT)
    return goal


def _forget(env: Environment, goal: simpy.Event, *, timed: bool) -> None:
    """Remove the goal of an interrupted run, so that later runs do not stop there."""
    if timed:
        env.cancel(goal)
    elif StopSimulation.callback in goal.callbacks:
        goal.callbacks.remove(StopSimulation.callback)
