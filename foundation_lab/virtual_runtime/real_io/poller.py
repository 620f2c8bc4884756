"""Real files and processes in a simulation: when they are polled, and how long the clock waits.

The poller is an entry of the queue that checks all watches until nothing else is left at an
instant. Before the clock advances, it waits in real time for what may still arrive:

- Data between two sockets of the simulation arrives first, so it takes no virtual time.
- A process or thread outside of the simulation holds the clock; see `Grace`.
"""

from __future__ import annotations

import time
from dataclasses import dataclass
from functools import partial
from itertools import cycle
from math import inf
from selectors import EVENT_READ, SelectorKey
from typing import TYPE_CHECKING, Any, Final

from simpy.events import NORMAL

from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.event_queue import PRIORITIZED
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.virtual_runtime.real_io.peers import Peers

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.virtual_runtime.network.memory import MemoryNetwork

STANDSTILL: Final = 2.0
"""Real seconds for which the clock stands still while an answer from outside is awaited."""

PATIENCE: Final = 60.0
"""Real seconds after which an awaited answer no longer holds the clock."""

GRACE: Final = 0.05
"""Real seconds for which the clock stands still after an answer, which may be incomplete."""

IN_TRANSIT: Final = 0.25
"""Longest wait for data that the kernel has not delivered yet, in real seconds."""

LAST_GRACE: Final = 1.0
"""Real seconds to wait for any file when nothing is scheduled any more.

Once the code has started a process, which may have inherited any file, the wait is `PATIENCE`.
"""

# These are always real in this module; `partial` hides them from freezegun.
_monotonic, _sleep = partial(time.monotonic), partial(time.sleep)  # noqa: TID251


def poller_of(sim: Simulation) -> Poller:
    """Return the poller of a simulation."""
    coroutines = sim.coroutine_runner
    if coroutines.poller is None:
        coroutines.poller = Poller(sim)
    return coroutines.poller


class Grace:
    """The real time that is granted to something outside of the simulation.

    At first the clock stands still, so a prompt answer takes no virtual time. Then it keeps pace
    with real time, so timeouts expire, but never earlier than in reality. Finally it runs freely.

    Args:
        patience: Real seconds until the clock runs freely.
        standstill: Real seconds until it begins to keep pace.

    Attributes:
        spent: Real seconds waited so far.
    """

    def __init__(self, patience: float = PATIENCE, standstill: float = STANDSTILL) -> None:
        self.spent = 0.0
        self._patience = self._end = patience
        self._standstill = standstill

    def limit_to(self, timeout: float | None) -> None:
        """End the hold after the real duration of a timeout at the latest."""
        self._end = min(self._patience, inf if timeout is None else self.spent + timeout)

    def lasts(self, lead: float, silence: float) -> bool:
        """Return whether the next step of the clock must still wait.

        Args:
            lead: Seconds by which the step is longer than the real time waited for it.
            silence: Real seconds since any code of the simulation ran.
        """
        if lead == inf:  # a slow answer is not a deadlock
            return self._patience >= PATIENCE or silence < PATIENCE
        return self.spent < self._end and (self.spent < self._standstill or lead > 0)


@dataclass(eq=False)
class RealWait:
    """Something real that code waits for.

    Attributes:
        check: Polls it, and schedules the waiting code if it is ready.
        files: Returns its file descriptors.
        hold: Returns its hold on the clock, if it is outside of the simulation.
    """

    check: Callable[[], None]
    files: Callable[[], Iterable[int]] = tuple
    hold: Callable[[], Grace | None] = lambda: None


class Poller:
    """Polls the watches of a simulation, and keeps what its event loops share.

    Attributes:
        peers: Its sockets.
        network: Its in-memory network, once there is one; see `network_of`.
        endpoints: Its sockets in memory, once virtual time has made one.
        ports: Free ports for servers of loops that run side by side.
        current_loop: The main program's current loop between two blocks of virtual time.
        is_of_a_suite: Whether the simulation runs a whole suite that was written for real time.
        awaited_files: The files that loops watch only while they expect an answer.
        unanswered: The files that were watched in vain when nothing was scheduled any more.
        serves_in_memory: Whether even that suite's servers of asyncio on localhost are in memory.
        is_polling: Whether a watch is being checked.
    """

    def __init__(self, sim: Simulation) -> None:
        self.peers = Peers()
        self.network: MemoryNetwork | None = None
        self.endpoints: Any = None
        self.ports = cycle(range(61000, 2**16))  # above those that Linux assigns
        self.current_loop: Any = None
        self.is_of_a_suite = False
        self.awaited_files: set[int] = set()
        self.unanswered: list[int] = []
        self.serves_in_memory = False
        self.is_polling = False
        self._sim = sim
        self._watches: dict[RealWait, None] = {}
        self._holds: dict[int, Grace] = {}
        self._entry: PollEntry | None = None
        self._step, self._lead = (0.0, 0.0), 0.0

    def add(self, watch: RealWait) -> None:
        """Poll a watch from this instant on."""
        self._watches[watch] = None
        self.wake()

    def remove(self, watch: RealWait) -> None:
        """Stop polling a watch."""
        self._watches.pop(watch, None)
        if not self._watches:
            self._cancel()

    def wake(self) -> None:
        """Poll at this instant, because code may have used files between two runs."""
        entry, now = self._entry, self._sim.now
        if self._watches and (entry is None or entry.time != now):
            self._schedule(now)

    def poll(self) -> None:
        """Check all watches."""
        self.is_polling = True
        try:
            for watch in list(self._watches):
                watch.check()
        finally:
            self.is_polling = False

    def peek(self) -> float:
        """Return the time of the next event that is not a poll."""
        self._cancel()
        upcoming = self._sim.peek()
        self.wake()
        return upcoming

    def watches_the_outside(self) -> bool:
        """Return whether the clock would wait in real time for a file, a process or a thread."""
        files = (file for watch in self._watches for file in watch.files())
        return self.holds_the_clock() or not all(map(self.peers.is_in_memory, files))

    def holds_the_clock(self) -> bool:
        """Return whether an answer from outside is awaited; see `Grace`."""
        return any(watch.hold() is not None for watch in self._watches)

    # -- files of event loops, which read all the time and not only when they expect data ---------

    def note_request(self, file: int) -> None:
        """Expect an answer on a file."""
        self._holds[file] = Grace()

    def forget_request(self, file: int) -> None:
        """Expect nothing more on one of the `awaited_files`, which is no longer watched."""
        if file in self.awaited_files:
            self.awaited_files.remove(file)
            self._holds.pop(file, None)

    def note_answers(self, ready: Iterable[tuple[SelectorKey, int]]) -> None:
        """Expect at most the rest of an answer on the files that a selector has found readable."""
        for file in (key.fd for key, events in ready if events & EVENT_READ):
            is_first = file not in self._holds or self._holds[file]._patience == PATIENCE
            patience = PATIENCE if file in self.awaited_files else LAST_GRACE
            self._holds[file] = Grace(patience, GRACE if is_first else 0.0)

    def hold_of(self, files: Iterable[int]) -> Grace | None:
        """Return the longest hold of the files that lead outside."""
        outside = filter(self.peers.is_outside, files)
        holds = (self._holds.setdefault(file, Grace(LAST_GRACE, GRACE)) for file in outside)
        return max(holds, key=lambda hold: hold._end - hold.spent, default=None)

    # -- private -------------------------------------------------------------------------------

    def _schedule(self, time: float, priority: int = NORMAL) -> None:
        self._cancel()
        if self._watches and time < inf:
            self._entry = PollEntry(self._sim, time, priority, self._on_event)

    def _cancel(self) -> None:
        if self._entry is not None:
            self._entry.cancel()
            self._entry = None

    def _on_event(self) -> None:
        sim, self._entry = self._sim, None
        try:
            self.poll()
            if not self._is_busy():
                self._wait()
        finally:  # also after an exception of a signal handler
            upcoming, last = sim.peek(), lowlevel.custom_priority(sim)
            self._schedule(upcoming, NORMAL if last is None or self._is_busy() else last)

    def _is_busy(self) -> bool:
        """Return whether steps are due, other than those for the end of the instant."""
        sim = self._sim
        if lowlevel.ready_entries(sim):
            return True
        return any(entry is not PRIORITIZED for entry in lowlevel.due_entries(sim))

    def _wait(self) -> None:
        """Wait in real time until a watch is ready, or the clock may advance."""
        sim = self._sim
        step = sim.peek() - sim.now
        if self._step != (sim.now, step):
            self._step, self._lead = (sim.now, step), step
        watched = (file for watch in self._watches for file in watch.files())
        files = [file for file in watched if not self.peers.is_in_memory(file)]
        last_grace = PATIENCE if self.peers.has_started_processes else LAST_GRACE
        began = last = _monotonic()
        while True:
            waited = last - began
            in_transit = waited < IN_TRANSIT and self.peers.deliver(files, waited)
            self.poll()
            if self._is_busy():
                return
            holds = [hold for watch in self._watches if (hold := watch.hold()) is not None]
            is_final = step == inf and files and waited < last_grace
            if not (
                in_transit or is_final or any(hold.lasts(self._lead, waited) for hold in holds)
            ):
                self.unanswered = files if step == inf else []
                return
            _sleep(min(0.01, 0.00005 + waited / 8, self._lead if self._lead > 0 else inf))
            before, last = last, _monotonic()
            self._lead -= last - before
            for hold in holds:
                hold.spent += last - before


class PollEntry(Timer):
    """The poller's entry in the queue: a timer with any priority."""

    def __init__(self, sim: Any, time: float, priority: int, call: Callable[[], None]) -> None:
        self.env = sim
        self.time = time
        self._value = None
        self._call = call
        self._waiter = self._fire
        sim.schedule_at(self, time, priority)
