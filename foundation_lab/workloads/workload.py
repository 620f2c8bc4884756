"""Open-loop workloads, in which requests arrive whether or not earlier ones have finished.

Each request runs as a separate process with a new correlation id, and emits ``request.started`` and
``request.finished``.
"""

from __future__ import annotations

import math
from functools import partial
from typing import TYPE_CHECKING, Any

from foundation_lab.simulation.arguments import a_function, whole_or_none, with_method
from foundation_lab.simulation.checks.foreign import warn_if_foreign
from foundation_lab.simulation.resources.slots import Slots
from foundation_lab.telemetry import events
from foundation_lab.telemetry.context import NO_CAUSE, Context
from foundation_lab.units.instants import reached
from foundation_lab.units.quantities import Many, checks_itself, converts_arguments
from foundation_lab.workloads.arrivals import Volume
from foundation_lab.workloads.request import Sender, entered, load_factor, over, request

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.kernel.timer import Timer
    from foundation_lab.simulation.kernel.waiting import DescribedWait
    from foundation_lab.workloads.arrivals import Arrivals
    from foundation_lab.workloads.attributes import Attributes


__all__ = ["Workload", "request"]


class _Repaced(Exception):
    """Interrupts the wait for an arrival when the pace changes for the first time."""

    def __init__(self, pace: Pace) -> None:
        super().__init__()
        self.pace = pace


class Workload(Sender):
    """An open-loop load generator that sends requests according to an arrival process.

    Requests keep arriving whether or not earlier ones have finished, so a slow service builds up a
    backlog. Each request emits ``request.started`` and ``request.finished``, from which latency,
    throughput and error rate are computed. Arrivals begin as soon as the simulation runs.

    Args:
        sim: The simulation.
        name: Name of the workload, recorded as `client` in its events.
        arrivals: Arrival process that determines when requests are sent.
        call: Zero-argument function that makes one request, such as ``db.request``. It may return a
            generator, a SimPy event or a plain value.
        node: Simulated node on which the requests run.
        max_in_flight: Maximum number of concurrent requests. Further requests queue at the client
            in arrival order, and the wait counts towards their latency. Unlimited by default.
        attributes: Labels that follow each request's work, for `by=` and `Fair`. Map each name to a
            fixed value, or to a mapping of values to weights from which each request draws one.

    Raises:
        ValueError: If another workload has the same name (they would share a random stream), or
            `max_in_flight` is not a positive integer.
        TypeError: If `arrivals` is not an arrival process, or `call` is not callable.

    Examples:
        >>> from foundation_lab import Backend, Simulation, Workload, constant_rate
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1.5)  # too slow for one request per second
        >>> web = Workload(sim, "web", constant_rate(1), db.request)
        >>> sim.run(until=6)
        >>> sim.recording.frame("request.finished")["duration"].to_list(), web.in_flight
        ([1.5, 2.0, 2.5], 2)

    See Also:
        `poisson`, `constant_rate` and `piecewise` create arrival processes. `PacedUsers` models a
        load generator with a fixed number of connections.
    """

    @converts_arguments
    @checks_itself("max_in_flight")
    def __init__(
        self,
        sim: Simulation,
        name: str,
        arrivals: Arrivals,
        call: Callable[[], Any],
        *,
        node: str | None = None,
        max_in_flight: Many | None = None,
        attributes: Attributes | None = None,
    ) -> None:
        warn_if_foreign(sim, getattr(call, "__self__", None))
        with_method(
            "arrivals",
            arrivals,
            "times",
            "Pass an arrival process, such as poisson(rate) or constant_rate(rate).",
        )
        a_function("call", call, "Pass a function that takes no arguments, such as db.request.")
        whole_or_none("max_in_flight", max_in_flight)
        super().__init__(sim, name, node=node, attributes=attributes)
        self.call = call
        self._arrivals = arrivals
        self._stream = sim.stream(f"workload.{name}.arrivals")
        self._next_id = sim.request_id_maker(name)
        self._pace: Pace | None = None
        self._begun = False
        self._turn: DescribedWait | None = None
        self._timer: Timer | None = None
        self._time = 0.0
        self._connections: list[Slots] = []
        if max_in_flight is not None:
            self._connections = [Slots(sim, max_in_flight, f"a connection of workload {name!r}")]
            self._delays = partial(sim.telemetry.emitting(events.request.Delayed), name)
        volume = getattr(arrivals, "volume", None)  # the user's class may mean something else
        self._volume = volume if isinstance(volume, Volume) else Volume(0.0)
        self.process = sim.process(self._send(), name=f"{name}.arrivals", daemon=True)
        sim.load_limit_check.declare(name, self._load_until)

    # -- the load ------------------------------------------------------------------------------

    @property
    def load(self) -> float:
        """The current load factor, or 0 while the workload is stopped."""
        return 1.0 if self._pace is None else self._pace.speed

    @converts_arguments
    def change_load(self, factor: float) -> None:
        """Scale the arrival rate to `factor` times its original value. 0 pauses arrivals.

        The time remaining until the next arrival is rescaled, so Poisson arrivals stay Poisson at
        the new rate. An arrival that is due at the current instant still occurs, and after a pause
        the wait resumes where it left off. A time-varying rate profile also plays `factor` times as
        fast.

        The workload draws the same random numbers as before, and other workloads are unaffected.

        Raises:
            ValueError: If `factor` is negative or not finite, or the new rate is absurd.

        Examples:
            >>> from foundation_lab import Simulation, Workload, constant_rate
            >>> sim = Simulation(seed=1)
            >>> web = Workload(sim, "web", constant_rate(1), lambda: None)
            >>> timer = sim.call_at(2.5, lambda: web.change_load(2))
            >>> sim.run(until=4)
            >>> sim.recording.frame("request.started")["time"].to_list()
            [1.0, 2.0, 2.75, 3.25, 3.75]
        """
        self._repace(factor=load_factor(factor))

    def stop(self) -> None:
        """Pause arrivals until `start` is called. In-flight requests continue.

        The load factor is preserved, so `start` resumes at the rate last set by `change_load`.
        """
        if self._pace is None or self._pace.running:
            self._repace(running=False)

    def start(self) -> None:
        """Resume arrivals after `stop`."""
        if self._pace is not None and not self._pace.running:
            self._repace(running=True)

    def violations(self) -> list[str]:
        """Return a message for each violated invariant."""
        return [
            *super().violations(),
            *(v for line in self._connections for v in line.violations()),
        ]

    # -- private -------------------------------------------------------------------------------

    def _send(self) -> Generator[Any, Any, None]:
        sim, arrive = self.sim, self._arrive
        self._begun = True
        for time in self._arrivals.times(self._stream, sim.now):
            pace = self._pace
            if pace is None:
                now = sim.now
                gap = time - now
                try:
                    yield gap if now + gap == time else sim.at(time)
                except _Repaced as notice:
                    yield from self._until(time, notice.pace)
            else:
                yield from self._until(time, pace)
            arrive()

    def _arrive(self) -> None:
        """Start a request in its own process."""
        self._start(self.call)

    def _start(self, call: Callable[[], Any]) -> None:
        if self._connections:
            line = self._connections[self._ledger.sent % len(self._connections)]
            call = partial(over, line, self.sim, call, self._delays)
        sim, ledger = self.sim, self._ledger
        process = sim.process(entered(ledger, call), name=self.name)
        # It has not emitted yet. Keywords would make this slower.
        process._context = Context(self._node, self._next_id(), None, None, None, self._client_only)
        process.cause = NO_CAUSE
        ledger.sent += 1

    def _until(self, time: float, pace: Pace) -> Generator[Any, Any, None]:
        """Wait until the operational time is `time`, even if the pace changes."""
        self._time = time
        self._turn = self.sim.wait(f"the next arrival of workload {self.name!r}")
        self._set_timer(pace, self._turn)
        yield self._turn
        self._turn = self._timer = None

    def _set_timer(self, pace: Pace, turn: DescribedWait) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        due = pace.due(self._time)
        if due < math.inf:
            self._timer = self.sim.call_at(due, turn.succeed)

    def _repace(self, *, factor: float | None = None, running: bool | None = None) -> None:
        pace, now = self._pace, self.sim.now
        if pace is None:
            pace = self._pace = Pace(now)
            if self._begun and self.process.is_alive:
                self.process.throw(_Repaced(pace))
        pace.change(now, factor=factor, running=running)
        self.sim.load_limit_check.declare(self.name, self._load_until)
        if self._turn is not None and not self._turn.triggered:
            self._set_timer(pace, self._turn)
        self.sim.telemetry.emit(events.workload.LoadChanged(self.name, self.load))

    def _load_until(self, end: float) -> Volume:
        """Return the current rate, and how long it lasts in a run that ends at a time."""
        if not (self.load and self.process.is_alive):
            return Volume(0.0)
        # A load step that ends changes the load, which is then checked again.
        steps = (each for each in self.sim.faults.active.values() if each.target is self)
        end = min([end, *(each.began[0] + each.length for each in steps)])
        rate, seconds = self._volume
        return Volume(rate * self.load, min(end - self.sim.now, seconds / self.load))


# -- Pacing ----------------------------------------------------------------------------------------
#
# Arrivals happen in operational time, which runs twice as fast as virtual time at a factor of 2 and
# stands still at 0. A change of pace rescales the rest of the gap to the next arrival. A Poisson
# process stays one, with the new rate, and draws the same random numbers as without the change:
# only the times of the requests differ.


class Pace:
    """Converts between virtual and operational time, from the last change of pace on.

    Both times are equal at `now`, when the object is created.
    """

    def __init__(self, now: float) -> None:
        self.factor = 1.0
        self.running = True
        self._since = now
        self._reached = now

    @property
    def speed(self) -> float:
        """Operational seconds per second of virtual time."""
        return self.factor if self.running else 0.0

    def operational(self, now: float) -> float:
        """Return the operational time at a virtual time, which is not before the last change."""
        return self._reached + (now - self._since) * self.speed

    def due(self, time: float) -> float:
        """Return the virtual time of an operational time; infinity if it is never reached.

        For a time that was reached before the last change, return the time of that change.
        """
        if reached(time, self._reached):
            return self._since
        return self._since + (time - self._reached) / self.speed if self.speed else math.inf

    def change(
        self, now: float, *, factor: float | None = None, running: bool | None = None
    ) -> None:
        """Change the factor, stop, or resume at a virtual time."""
        self._reached, self._since = self.operational(now), now
        if factor is not None:
            self.factor = factor
        if running is not None:
            self.running = running


# -- Paced users -----------------------------------------------------------------------------------
#
# A load generator with few connections sends late while the server is slow. Measured from the
# actual send time, a stall affects only as many requests as there are connections; measured from
# the intended time, as here and in wrk2, it affects all that should have been sent meanwhile.
# Source: Gil Tene, wrk2 (github.com/giltene/wrk2), README.


class PacedUsers(Workload):
    """Sends requests on a schedule over a fixed number of connections, like a load generator.

    A request whose connection is busy waits at the client in FIFO order. Its latency is measured
    from the scheduled time, and ``request.delayed`` records how late it was sent.

    A load generator that measures from the actual send time would report ``duration - delay``.

    Args:
        sim: The simulation.
        name: Name of the workload, recorded as `client` in its events.
        connections: Maximum number of concurrent requests.
        arrivals: Scheduled send times, such as a constant rate.
        call: Function that makes one request. Returns a generator, a SimPy event or a plain value.
        pinned: Whether request k uses connection k modulo `connections`, as in wrk2, where each
            connection has its own schedule. Otherwise it uses the first free one.
        node: Simulated node that the requests run on.
        attributes: Labels that follow each request's work, for `by=` and `Fair`. Map each name to a
            fixed value, or to a mapping of values to weights from which each request draws one.

    Raises:
        ValueError: A workload with this name already exists, or `connections` is not a positive
            integer.

    Examples:
        >>> from foundation_lab import Backend, PacedUsers, Simulation, constant_rate
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1.5)
        >>> load = PacedUsers(sim, "load", 1, constant_rate(1), db.request)
        >>> sim.run(until=6)
        >>> sim.recording.frame("request.finished")["duration"].to_list()
        [1.5, 2.0, 2.5]
        >>> sim.recording.frame("request.delayed")["delay"].to_list()
        [0.5, 1.0, 1.5]
    """

    @converts_arguments
    def __init__(
        self,
        sim: Simulation,
        name: str,
        connections: Many,
        arrivals: Arrivals,
        call: Callable[[], Any],
        *,
        pinned: bool = False,
        node: str | None = None,
        attributes: Attributes | None = None,
    ) -> None:
        super().__init__(
            sim, name, arrivals, call, node=node, attributes=attributes, max_in_flight=connections
        )
        if pinned:
            words = f"its connection of workload {name!r}"
            self._connections = [Slots(sim, 1, words) for _ in range(connections)]
