"""Exploration: a simulation that varies the order of steps at one instant.

Processes and threads that start or resume change places, and so do sleeps of tasks that end
together, and messages that reach one agent. The ready tasks of a loop keep their order, because
asyncio guarantees it. Other function calls, such as those of timers, deadlines and ``call_soon``,
are never overtaken. Time and priority still come first. `Simulation` itself contains no code for
this and loses no speed.
"""

from __future__ import annotations

from hashlib import blake2b
from heapq import heappop
from itertools import count, islice, takewhile
from math import inf
from typing import TYPE_CHECKING, Any

import msgspec
from simpy.core import EmptySchedule
from simpy.events import NORMAL, Condition

from foundation_lab.simulation.engine import Simulation
from foundation_lab.simulation.kernel.event_queue import PRIORITIZED, PRIORITY
from foundation_lab.simulation.kernel.events import GONE, SimPyEntry, possible_delay
from foundation_lab.simulation.kernel.process import Process
from foundation_lab.simulation.kernel.run_loop import call_waiter, process_event
from foundation_lab.testing.trials.schedules import schedule_named
from foundation_lab.units.quantities import plain
from foundation_lab.virtual_runtime.asyncio_loop.loop import END_OF_SLEEP
from foundation_lab.virtual_runtime.tasks.blocking import is_of_a_loop
from foundation_lab.virtual_runtime.tasks.handles import SleepingTasks, SoonHandle
from foundation_lab.virtual_runtime.tasks.tasks import Task

if TYPE_CHECKING:
    import random
    from collections import deque
    from collections.abc import Callable, Iterable, Iterator

    import simpy

    from foundation_lab.simulation.kernel.events import Timeout
    from foundation_lab.testing.trials.schedules import Schedule
    from foundation_lab.units.quantities import Duration
    from foundation_lab.virtual_runtime.asyncio_loop.loop import VirtualLoop

LOOKED_AT = 256
"""Number of queue entries that a choice considers."""


class Deviation(msgspec.Struct, frozen=True):
    """A choice other than the first in the queue.

    Attributes:
        number: The number of the choice, from 0.
        time: The virtual time in seconds.
        first: The name of the process, task or message that came first.
        passed: The names of those that it overtook.
    """

    number: int
    time: float
    first: str
    passed: tuple[str, ...]

    def __str__(self) -> str:
        return (
            f"choice {self.number} at t={self.time:.9g}: {self.first} ran before "
            f"{', '.join(self.passed)}"
        )


class Exploration(Simulation):
    """A simulation that varies the order of simultaneous steps, to expose ordering bugs.

    - ``shuffle`` makes all orders equally likely.
    - ``pct`` gives processes random priorities and changes them at two points in the run, so one
      process may run far ahead (probabilistic concurrency testing: Burckhardt et al., ASPLOS 2010).
      Unlike the published algorithm, ``pct`` does not know the length of the run. A change is
      equally likely in each order of magnitude, up to the 10,000th choice.
    - Time and priority are respected. Timers, deadlines, interrupts and ``call_soon`` are never
      overtaken. Ready tasks keep the order that asyncio guarantees; only sleeps that expire
      together are reordered.
    - ``pytest --lab-search`` tries such changes one at a time, and shrinks a failure.
    - The same arguments produce the same choices; `schedule_digest` identifies them.
    - In pytest, the report of a failed test shows this digest and the first `deviations`.

    Args:
        seed: The seed of all random streams, including schedule and jitter.
        schedule: ``shuffle``, ``pct``, ``fifo``, or an object with the method `choose`.
        variant: Selects a different schedule for the same seed.
        jitter: Maximum random variation in process and task delays, as a fraction: 0.05 is 5 %.
            Timers and deadlines do not change.
        options: Other arguments of `Simulation`.

    Attributes:
        deviations: The choices that departed from first-in, first-out order.
        choices: Number of choices.

    Raises:
        ValueError: If the schedule is unknown, or `jitter` is outside [0, 1).

    Examples:
        >>> from foundation_lab import Exploration
        >>> sim, order = Exploration(seed=5, schedule="shuffle"), []
        >>> def customer(name):
        ...     yield 1.0
        ...     order.append(name)
        >>> processes = [sim.process(customer(name), name=name) for name in "abc"]
        >>> sim.run()
        >>> order
        ['b', 'c', 'a']
    """

    def __init__(
        self,
        seed: int = 0,
        *,
        schedule: str | Schedule = "shuffle",
        variant: int = 0,
        jitter: float = 0.0,
        **options: Any,
    ) -> None:
        if not 0 <= jitter < 1:
            message = f"jitter must be at least 0 and less than 1 (0.05 means 5%), got {jitter!r}"
            raise ValueError(message)
        super().__init__(seed, **options)
        self._eid = count(step=2)  # each sleep is an entry of its own: see `VirtualLoop.call_later`
        self.deviations: list[Deviation] = []
        self.choices = 0
        self._chooser = (
            schedule_named(schedule, self.stream(f"schedule.{schedule}.{variant}"))
            if isinstance(schedule, str)
            else schedule
        )
        self._jitter = plain(jitter)
        self._shaken: random.Random = self.stream(f"schedule.jitter.{variant}")
        self._log = blake2b(digest_size=16)

    @property
    def schedule_digest(self) -> str:
        """A hash of the scheduling choices so far, which identifies the order of a run."""
        return self._log.hexdigest()

    def timeout(self, delay: Duration = 0, value: Any = None) -> Timeout:
        """Return an event that occurs after `delay` seconds, changed by the jitter."""
        return super().timeout(self._shake(self._drawn(delay)), value)

    def schedule(self, event: simpy.Event, priority: int = NORMAL, delay: float = 0) -> None:
        """Put an event in the queue; see `Environment.schedule`. Its delay is subject to jitter."""
        super().schedule(event, priority, self._shake(delay))

    def event_loop(self, **options: Any) -> VirtualLoop:
        """Return the event loop; see `Simulation.event_loop`. Its sleeps are subject to jitter."""
        loop = super().event_loop(**options)
        if self._jitter and "call_later" not in vars(loop):
            later = loop.call_later

            def call_later(
                delay: float, callback: Callable[..., object], *args: Any, context: Any = None
            ) -> Any:
                seconds = self._shake(delay) if callback is END_OF_SLEEP else delay
                return later(seconds, callback, *args, context=context)

            loop.call_later = call_later  # type: ignore[method-assign]
        return loop

    # -- private -------------------------------------------------------------------------------

    def _shake(self, delay: float) -> float:
        if not self._jitter:
            return delay
        delay = possible_delay(delay, self._now)
        if not delay > 0:
            return delay
        return delay * (1 + self._shaken.uniform(-self._jitter, self._jitter))

    def _process(self, steps: Iterable[None], unknown: int = 0) -> None:  # noqa: ARG002
        """Process one event for each of the `steps`, as `process_events` does."""
        urgent, ready = self._urgent, self._ready
        try:
            for _ in steps:
                if urgent:
                    if urgent[0] is not PRIORITIZED:
                        self._put_first(urgent, list(starts(urgent)))
                    elif len(urgent) == 1:
                        self._put_first(ready, self._candidates())
                    process_event(self, urgent.popleft())
                elif ready:
                    self._put_first(ready, self._candidates())
                    process_event(self, ready.popleft())
                else:
                    self._next_instant()
        finally:
            self._active_proc = None

    def _next_instant(self) -> None:
        if self.peek() == inf:  # this also removes cancelled entries
            raise EmptySchedule
        time, rank, place = self._queue.gather(heappop(self._later))
        if 0 <= rank < PRIORITY and self._ready:
            self._now = time
            self._ready.appendleft(place)
            self._put_first(self._ready, self._candidates())
            process_event(self, self._ready.popleft())
            return
        waiter = place._waiter  # `HookEntry` requires that this is read before the clock moves
        place._waiter = GONE
        self._now = time
        if waiter.__class__ is Process:
            waiter._resume(place)
        else:
            call_waiter(self, waiter, place)

    def _candidates(self) -> list[tuple[int, Any]]:
        """Return what may come next, with the indexes in the queue."""
        return self._wake_ups() or arrivals(self._ready)

    def _wake_ups(self) -> list[tuple[int, Any]]:
        """Return the processes and tasks that may resume next, with their indexes in the queue."""
        found = wake_ups(self._ready)
        if self.coroutine_runner.loops_are_blocked:  # no process may overtake their callbacks
            found = takewhile(lambda one: not is_of_a_loop(self._ready[one[0]]), found)
        return list(found)

    def _put_first(self, queue: deque[Any], candidates: list[tuple[int, Any]]) -> None:
        if len(candidates) < 2:
            return
        number, self.choices = self.choices, self.choices + 1
        chosen = self._chooser.choose([actor for _, actor in candidates])
        self._log.update(f"{number} {chosen} of {len(candidates)} at {self._now!r};".encode())
        if chosen:
            place, first = candidates[chosen]
            passed = tuple(name_of(actor) for _, actor in candidates[:chosen])
            self.deviations.append(Deviation(number, float(self._now), name_of(first), passed))
            event = queue[place]
            del queue[place]
            queue.appendleft(event)


def starts(queue: Iterable[Any]) -> Iterator[tuple[int, Any]]:
    """Yield index and process of the starts at the front of a queue."""
    for place, event in enumerate(islice(queue, LOOKED_AT)):
        if event.__class__ is not Process or not event.is_alive:
            return
        yield place, event


def wake_ups(queue: Iterable[Any]) -> Iterator[tuple[int, Any]]:
    """Yield index and process or task of the wake-ups at the front of a queue.

    Of the ready tasks of a loop, only the first may come next.
    """
    loops_with_a_step = set()
    for place, event in enumerate(islice(queue, LOOKED_AT)):
        waiter = event.event.callbacks if event.__class__ is SimPyEntry else event._waiter
        if waiter is None or waiter is GONE:
            continue  # no process waits for it
        actor = actor_of(event, waiter)
        if actor is None:
            return
        if event.__class__ is SoonHandle:
            if event._loop in loops_with_a_step:
                continue
            loops_with_a_step.add(event._loop)
        yield place, actor


def arrivals(queue: Iterable[Any]) -> list[tuple[int, Any]]:
    """Return index and timer of the arrival at the front of a queue and of its alternatives.

    These are later arrivals at the same receiver, unless they must keep their order.
    """
    found: list[tuple[int, Any]] = []
    fifo_senders = set()
    for place, event in enumerate(islice(queue, LOOKED_AT)):
        if getattr(event, "_waiter", None) is GONE:
            continue
        receiver = getattr(event, "receiver", None)
        if receiver is None:
            break
        if found and receiver != found[0][1].receiver:
            continue
        if event.fifo_sender is None or event.fifo_sender not in fifo_senders:
            found.append((place, event))
            fifo_senders.add(event.fifo_sender)
    return found


def actor_of(event: Any, waiter: Any) -> Any:
    """Return the process or task that an event resumes, or ``None`` if it calls a function."""
    if waiter.__class__ is Process:
        return waiter
    if waiter.__class__ is list:
        owners = [getattr(call, "__self__", None) for call in waiter]
        return next((o for o in owners if isinstance(o, Process | Condition)), None)
    callback = getattr(event, "_callback", None)
    owner = getattr(callback, "__self__", None)
    if owner.__class__ is Task:
        return owner
    if event.__class__ is SleepingTasks:
        return sleeper(event[0])
    return sleeper(event._args[0]) if callback is END_OF_SLEEP else None  # a loop in debug mode


def sleeper(future: Any) -> Any:
    """Return the task that sleeps until a future is done, or the future if there is none."""
    owners = [getattr(call, "__self__", None) for call, _ in future._callbacks or ()]
    return next((owner for owner in owners if owner.__class__ is Task), future)


def name_of(actor: Any) -> str:
    """Return the name of a process or task."""
    name = getattr(actor, "name", None)
    if name is None:
        return "a condition" if isinstance(actor, Condition) else "a sleeper"
    return str(name)
