"""The event queue, in SimPy's order of (time, priority, sequence)."""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from heapq import heapify, heappop, heappush
from itertools import accumulate, filterfalse
from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final

import simpy
from simpy.core import StopSimulation
from simpy.events import NORMAL

from foundation_lab._core import accelerated
from foundation_lab.simulation.kernel.events import (
    GONE,
    AbsoluteTimeout,
    Event,
    HookEntry,
    SimPyEntry,
)
from foundation_lab.simulation.kernel.process import Process, ProcessTimeout
from foundation_lab.simulation.kernel.timer import FEW_CANCELLED, Timer
from foundation_lab.units.instants import NEAR, coincide

if TYPE_CHECKING:
    from foundation_lab.simulation.environment import Environment

Entry = tuple[float, int, Any]
"""Entry of the heap: time, rank, and an event or process.

The rank is the sequence number, offset by priority; it also identifies a process's wait for a
number of seconds.
"""

PRIORITY: Final = 2**62
"""Distance between the ranks of two priorities; sequence numbers never reach it."""


class EventQueue(Sequence[tuple[float, int, int, Any]]):
    """The scheduled events of an environment.

    Most events happen at the instant in which they are scheduled, and need no heap. As a sequence,
    the queue has SimPy's layout: time, priority, sequence number, event. Events triggered at this
    instant have the sequence number 0. As in SimPy's heap, only the first entry is in order.

    Attributes:
        later: Heap of future events.
        urgent: Events of the current instant with the priority `URGENT`, first in, first out.
        ready: Those with the priority `NORMAL`, first in, first out.
        prioritized: Heap of those with another priority: rank and event.
        cancelled: Number of cancelled entries in `later`.
    """

    __slots__ = ("_env", "cancelled", "later", "prioritized", "ready", "urgent")

    def __init__(self, env: Environment) -> None:
        self._env = env
        self.later: list[Entry] = []
        self.urgent: deque[Any] = deque()
        self.ready: deque[Any] = deque()
        self.prioritized: list[tuple[int, Any]] = []
        self.cancelled = 0

    def add(self, event: Any, rank: int) -> None:
        """Add an event of the current instant."""
        if 0 <= rank < PRIORITY:
            self.ready.append(event)
        elif -PRIORITY <= rank < 0:
            self.urgent.append(event)
        else:
            if not self.prioritized:
                self.urgent.appendleft(PRIORITIZED)
            heappush(self.prioritized, (rank, event))

    def next_time(self) -> float:
        """Remove cancelled events, and return the time of the next event, or infinity."""
        if self.prioritized:
            self._sweep_prioritized()
        urgent, ready, later = self.urgent, self.ready, self.later
        while ready and ready[0]._waiter is GONE:
            ready.popleft()
        if ready or any(event is not STOP and event._waiter is not GONE for event in urgent):
            return self._env._now
        while later and _is_cancelled(later[0]):
            heappop(later)
            self.cancelled -= 1
        return later[0][0] if later else simpy.core.Infinity

    def count_cancelled(self) -> None:
        """Count a cancelled event; clean the heap when most of its entries are cancelled."""
        self.cancelled += 1
        if self.cancelled > FEW_CANCELLED and 2 * self.cancelled > len(self.later):
            self.later[:] = filterfalse(_is_cancelled, self.later)
            heapify(self.later)
            self.cancelled = 0

    def pop_prioritized(self) -> Any:
        """Return the next event of this instant when some have custom priorities."""
        prioritized = self.prioritized
        if prioritized[0][0] > 0 and self.urgent:
            event = self.urgent.popleft()
        elif prioritized[0][0] > 0 and self.ready:
            event = self.ready.popleft()
        else:
            event = heappop(prioritized)[1]
        if prioritized:
            self.urgent.appendleft(PRIORITIZED)
        return event

    @accelerated(Process=Process, NEAR=NEAR)
    def gather(self, first: Entry) -> Entry:
        """Move the heap's entries for an instant to the queues of the current instant.

        Args:
            first: The entry that was just taken from the heap.

        Returns:
            The entry to process first: not always `first`, as sums of floats can miss an instant by
            their last bits; see `coincide`.
        """
        later, time = self.later, first[0]
        entries = [first]
        while later and coincide(time, later[0][0]):
            entries.append(heappop(later))
        if len(entries) == 1:
            return first
        alive = [entry for entry in entries if not _is_cancelled(entry)]
        if not alive:
            self.cancelled -= len(entries) - 1
            return first
        self.cancelled -= len(entries) - len(alive)
        if any(entry[0] != time for entry in alive):
            alive = self._of_one_instant(alive)
        time = self._env._now = alive[0][0]
        for shown, rank, event in alive[1:]:
            if shown > time and 0 <= rank < PRIORITY:
                self.ready.append(ClockStep(self._env, shown))
                time = shown
            self._add_due(event, rank)
        return alive[0]

    # -- SimPy's layout ------------------------------------------------------------------------

    def __len__(self) -> int:
        """Return the number of scheduled events."""
        self.next_time()  # removes cancelled events
        markers = sum(isinstance(event, _Marker) for event in self.urgent)
        present = len(self.urgent) - markers + len(self.ready) + len(self.prioritized)
        return present + len(self.later)

    def __bool__(self) -> bool:
        """Return whether an event is scheduled."""
        return self.next_time() < simpy.core.Infinity

    def __getitem__(self, index: Any) -> Any:
        """Return an entry, or several for a slice."""
        self.next_time()
        now = self._env._now
        due = [(0, event) for event in self.urgent if not isinstance(event, _Marker)]
        due += [(1, event) for event in self.ready]
        present = [(now, place * PRIORITY - PRIORITY, event) for place, event in due]
        present += [(now, rank, event) for rank, event in self.prioritized]
        if index == 0 and (present or self.later):
            return _as_in_simpy(min(present, key=itemgetter(1)) if present else self.later[0])
        later = [entry for entry in sorted(self.later) if not _is_cancelled(entry)]
        present.sort(key=itemgetter(1))
        return [_as_in_simpy(entry) for entry in (*present, *later)][index]

    # -- private -------------------------------------------------------------------------------

    def _add_due(self, event: Any, rank: int) -> None:
        """Add an event of the heap, or a process whose wait ends, to the current instant."""
        if event.__class__ is Process:
            event._target = ProcessTimeout.due(self._env, 0.0, event)
            event = event._target
        self.add(event, rank)

    def _of_one_instant(self, entries: list[Entry]) -> list[Entry]:
        """Return the entries that happen now, in order; the times differ only in the last bits.

        The others return to the heap. A model that SimPy could run behaves as it does there.
        """
        later = self.later
        steps = [entry for entry in entries if not _is_hook(entry)]
        if steps and not any(map(_is_native, steps)):
            time, last = steps[0][0], steps[-1][0]
            entries = [*steps, *((last, *entry[1:]) for entry in entries if _is_hook(entry))]
            for entry in entries:
                if entry[0] != time:
                    heappush(later, entry)
            return [entry for entry in entries if entry[0] == time]
        entries.sort(key=itemgetter(1))
        end = entries[0]
        if end[1] >= 0 or isinstance(end[2], Timer):
            return _in_step(entries)
        # A run ends here; the next one starts with the others.
        for moment, rank, event in entries[1:]:
            heappush(later, (max(moment, end[0]), rank, event))
        return [end]

    def _sweep_prioritized(self) -> None:
        """Remove cancelled events among those with custom priorities."""
        self.prioritized = [entry for entry in self.prioritized if entry[1]._waiter is not GONE]
        heapify(self.prioritized)
        if not self.prioritized and PRIORITIZED in self.urgent:
            self.urgent.remove(PRIORITIZED)


class ClockStep(Event):
    """Advances the clock by the last bits of a time within an instant."""

    def __init__(self, env: Environment, time: float) -> None:
        self.env = env
        self._value = time
        self._waiter: Any = self._move

    def _move(self, _event: Event) -> None:
        self.env._now = max(self.env._now, self._value)


class _Marker:
    """Queue entry that ends a run (`STOP`) or announces custom priorities (`PRIORITIZED`)."""

    __slots__ = ()
    ok = True
    value = None

    @property
    def _waiter(self) -> Any:
        return StopSimulation.callback

    @_waiter.setter
    def _waiter(self, gone: bool) -> None:
        """Ignore the value: markers are reused."""


STOP: Final = _Marker()
PRIORITIZED: Final = _Marker()


def _as_in_simpy(entry: Entry) -> tuple[float, int, int, Any]:
    """Return an entry in SimPy's layout."""
    time, rank, due = entry
    if due.__class__ is Process and due.is_alive:
        due = due.target
    elif due.__class__ is SimPyEntry:
        due = due.event
    return time, rank // PRIORITY + NORMAL, rank % PRIORITY, due


def _is_native(entry: Entry) -> bool:
    """Return whether an entry was scheduled by a feature that SimPy lacks."""
    event = entry[2]
    return isinstance(event, Process | Timer | AbsoluteTimeout) or not isinstance(
        event, Event | SimPyEntry
    )


def _is_hook(entry: Entry) -> bool:
    """Return whether an entry observes the end of its instant, and is not a step of the model."""
    return entry[2].__class__ is HookEntry


def _in_step(entries: list[Entry]) -> list[Entry]:
    """Return the entries of one instant with the times that the clock shows for them.

    The clock never goes back, and never shows less than the time of an entry, except for timers:
    these may only observe, and a model must behave the same whether or not it is observed.
    """
    earliest: float = simpy.core.Infinity
    times = []
    for time, _, event in reversed(entries):
        if event.__class__ is HookEntry or isinstance(event, Timer):
            times.append(min(earliest, time))
        else:
            times.append(time)
            earliest = min(earliest, time)
    shown = accumulate(reversed(times), max)
    return [(time, rank, event) for time, (_, rank, event) in zip(shown, entries, strict=True)]


@accelerated(Process=Process)
def _is_cancelled(entry: Entry) -> bool:
    """Return whether an entry of the heap was cancelled."""
    _, rank, event = entry
    if event.__class__ is Process:
        return event._target is not rank
    return event._waiter is GONE
