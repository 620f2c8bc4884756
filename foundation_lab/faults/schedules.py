"""Schedules, which determine when an injected fault is active.

A fault starts and ends before anything else that is due at the same instant, so it is active at its
start time but not at its end time.

If the simulation has a wall-clock `start`, then `at`, `start`, `first` and `until` also accept
dates and times of day, such as ``"02:00"``. A time of day means its next occurrence after the fault
is injected or, for `until`, after the schedule starts.
"""

from __future__ import annotations

import math
from functools import partial
from itertools import count
from typing import TYPE_CHECKING, Any, Protocol, Self

import msgspec
from msgspec.structs import force_setattr, replace

from foundation_lab._interface.suggestions import ExplainsKeywords
from foundation_lab.distributions.distribution import Distribution
from foundation_lab.faults.fault import drawn, number_is_wrong, seconds_are_wrong
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.telemetry.pattern import dotted
from foundation_lab.units.clock import WallClock, clock_time
from foundation_lab.units.instants import reached
from foundation_lab.units.quantities import (
    PositivePerSecond,
    PositiveSeconds,
    Seconds,
    Whole,
    convert_fields,
)

if TYPE_CHECKING:
    import random
    from collections.abc import Iterator

    from foundation_lab.faults.fault import Wrong
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.telemetry.record import Record


class Begin(Protocol):
    """The type of functions that begin a fault."""

    def __call__(self, seconds: float, cause: int | None = None) -> None:
        """Begin the fault for some seconds; `cause` is the number of the triggering event."""


class When(msgspec.Struct, frozen=True, kw_only=True, metaclass=ExplainsKeywords):
    """Base class for fault schedules.

    Attributes:
        duration: Duration of each occurrence in seconds, as a number or a distribution. Unlimited
            by default.
    """

    duration: PositiveSeconds | Distribution = math.inf

    def __post_init__(self) -> None:
        """Convert numbers and lengths of time; clock times stay until `in_seconds`."""
        kept = self._clock_times()
        for name in kept:
            force_setattr(self, name, 0.0)
        convert_fields(self)
        for name, value in kept.items():
            force_setattr(self, name, value)

    def in_seconds(self, sim: Simulation) -> Self:
        """Return the schedule with virtual seconds in place of times of day and dates.

        Raises:
            ValueError: The simulation has no wall-clock start.
        """
        times, after = self._clock_times(), sim.now
        for name, value in times.items():
            times[name] = after = WallClock.of(sim.start).next(value, name, after)
        return replace(self, **times) if times else self

    def _clock_times(self) -> dict[str, Any]:
        names = [
            each for each in ("at", "start", "first", "until") if each in self.__struct_fields__
        ]
        return {name: getattr(self, name) for name in names if clock_time(getattr(self, name))}

    @property
    def label(self) -> str:
        """The part of the fault's id that distinguishes it from others of its kind and service."""
        return f"{self.earliest:.15g}"

    @property
    def earliest(self) -> float:
        """The earliest virtual time at which the fault begins; infinity if unknown."""
        return math.inf

    def wrong(self, now: float) -> Iterator[Wrong]:  # noqa: ARG002  (used by subclasses)
        """Return the parameters that are invalid at this virtual time."""
        if isinstance(self.duration, str):
            yield from seconds_are_wrong("duration", self.duration)
        if isinstance(self.duration, int | float) and not self.duration > 0:
            yield "duration", self.duration, "Expected a duration > 0."

    def schedule(
        self, sim: Simulation, stream: random.Random, handler_id: str, begin: Begin
    ) -> None:
        """Call `begin` whenever the fault is due; random numbers come from `stream`."""
        raise NotImplementedError


class Once(When, frozen=True, kw_only=True):
    """A single occurrence, which may last indefinitely.

    Attributes:
        at: Start of the fault in seconds.

    Examples:
        >>> from foundation_lab import Backend, Once, Outage, Simulation, inject
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1)
        >>> ids = inject(sim, db, Outage(), when=Once(at=60))
        >>> sim.run()
        >>> sim.recording.frame("fault.injected")["time"].to_list()
        [60.0]
    """

    at: Seconds

    @property
    def earliest(self) -> float:
        """The time of the beginning."""
        return self.at

    def schedule(
        self,
        sim: Simulation,
        stream: random.Random,
        handler_id: str,  # noqa: ARG002  (no event handler)
        begin: Begin,
    ) -> None:
        """Set a timer."""
        Timer(sim, self.at, lambda: begin(drawn(self.duration, stream)), first=True)


class Window(When, frozen=True, kw_only=True):
    """A schedule that activates a fault once, for a finite duration.

    Pass it as `when` to `inject`, with both `start` and `duration`. For a fault that never ends,
    use `Once`.

    Attributes:
        start: Time at which the fault starts, in seconds.

    Examples:
        >>> from foundation_lab import Backend, Outage, Simulation, Window, inject
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1)
        >>> ids = inject(sim, db, Outage(), when=Window(start="1m", duration="30s"))
        >>> sim.run()
        >>> sim.recording.frame("fault.cleared")["time"].to_list()
        [90.0]
    """

    start: Seconds

    @property
    def earliest(self) -> float:
        """The start time, in seconds."""
        return self.start

    def wrong(self, now: float) -> Iterator[Wrong]:
        """Return the invalid parameters."""
        yield from When.wrong(self, now)
        if self.duration == math.inf:
            yield (
                "duration",
                self.duration,
                "A Window must have a finite duration. For a permanent fault, use Once(at=...).",
            )

    def schedule(
        self, sim: Simulation, stream: random.Random, handler_id: str, begin: Begin
    ) -> None:
        """Set a timer."""
        Once(at=self.start, duration=self.duration).schedule(sim, stream, handler_id, begin)


class Recurring(When, frozen=True, kw_only=True):
    """Base class of schedules that repeat.

    Without `times` and `until` a schedule never ends: run the simulation with ``until``.

    Attributes:
        times: Maximum number of occurrences. Unlimited by default.
        until: No occurrence starts at or after this time, in seconds. Unlimited by default.
    """

    times: Whole | None = None
    until: PositiveSeconds = math.inf

    def wrong(self, now: float) -> Iterator[Wrong]:
        """Return the invalid parameters."""
        yield from When.wrong(self, now)
        yield from _times_are_wrong(self.times)
        if reached(self.until, now):
            yield "until", self.until, f"It must be later than the current time, {now:g} s."

    def instants(self, stream: random.Random, now: float) -> Iterator[float]:
        """Return an infinite iterator of the times at which the fault begins."""
        raise NotImplementedError

    def schedule(
        self,
        sim: Simulation,
        stream: random.Random,
        handler_id: str,  # noqa: ARG002  (no event handler)
        begin: Begin,
    ) -> None:
        """Set a timer for the first occurrence, which sets that of the next."""
        instants = self.instants(stream, sim.now)
        rounds = count() if self.times is None else iter(range(self.times))

        def set_timer() -> None:
            if next(rounds, None) is not None and not reached(self.until, due := next(instants)):
                Timer(sim, due, strike, first=True)

        def strike() -> None:
            begin(drawn(self.duration, stream))
            set_timer()

        set_timer()


class Periodic(Recurring, frozen=True, kw_only=True):
    """Occurrences at regular intervals: ``first``, ``first + every``, ``first + 2 * every``, ...

    Attributes:
        every: Seconds from the start of one occurrence to the next.
        first: Start of the first occurrence in seconds. Defaults to one interval.

    Examples:
        >>> from foundation_lab import Backend, Outage, Periodic, Simulation, inject
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1)
        >>> ids = inject(sim, db, Outage(), when=Periodic(every=60, duration=5, times=3))
        >>> sim.run()
        >>> sim.recording.frame("fault.injected")["time"].to_list()
        [60.0, 120.0, 180.0]
    """

    every: PositiveSeconds
    first: Seconds | None = None

    @property
    def earliest(self) -> float:
        """The time of the first occurrence."""
        return self.every if self.first is None else self.first

    def wrong(self, now: float) -> Iterator[Wrong]:
        """Return the invalid parameters."""
        yield from Recurring.wrong(self, now)
        yield from seconds_are_wrong("every", self.every, zero=False)

    def instants(self, stream: random.Random, now: float) -> Iterator[float]:  # noqa: ARG002
        """Return an infinite iterator of the times at which the fault begins."""
        return (self.earliest + number * self.every for number in count())


class Poisson(Recurring, frozen=True, kw_only=True):
    """Occurrences at random times, following a Poisson process. They may overlap.

    Attributes:
        rate: Mean number of occurrences per second.
        start: Earliest time in seconds at which an occurrence can start.

    Examples:
        >>> from foundation_lab import Backend, Outage, Poisson, Simulation, inject
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1)
        >>> ids = inject(sim, db, Outage(), when=Poisson(rate=1 / 60, duration=5, times=3))
        >>> sim.run()
        >>> sim.recording.frame("fault.injected")["time"].round().to_list()
        [45.0, 82.0, 83.0]
    """

    rate: PositivePerSecond
    start: Seconds = 0.0

    @property
    def label(self) -> str:
        """A fixed word, as the times are random."""
        return "poisson"

    def wrong(self, now: float) -> Iterator[Wrong]:
        """Return the invalid parameters."""
        yield from Recurring.wrong(self, now)
        yield from number_is_wrong("rate", self.rate)
        yield from seconds_are_wrong("start", self.start)

    def instants(self, stream: random.Random, now: float) -> Iterator[float]:
        """Return an infinite iterator of the times at which the fault begins."""
        time = max(self.start, now)
        while True:
            time -= math.log(1.0 - stream.random()) / self.rate
            yield time


class OnEvent(When, frozen=True, kw_only=True):
    """Occurrences triggered by an event. No fault is triggered while telemetry is disabled.

    Attributes:
        event: The class, name or name pattern of the event.
        where: Field values that the event must match.
        delay: Seconds from the event to the fault.
        times: Maximum number of occurrences, or null (``None``) for no limit.

    Examples:
        >>> from foundation_lab import Backend, OnEvent, Service, Simulation, SlowDown, inject
        >>> sim = Simulation(seed=1)
        >>> db, cache = Backend(sim, "db", service_time=1), Service(sim, "cache")
        >>> after_the_cache = OnEvent(event="service.stopped", where={"service": "cache"}, delay=2)
        >>> ids = inject(sim, db, SlowDown(factor=5), when=after_the_cache)
        >>> timer = sim.call_at(60, cache.kill)
        >>> sim.run()
        >>> sim.recording.frame("fault.injected")["time"].to_list()
        [62.0]
    """

    event: Any
    where: dict[str, Any] = msgspec.field(default_factory=dict)
    delay: Seconds = 0.0
    times: Whole | None = 1

    @property
    def label(self) -> str:
        """The name of the event."""
        return f"on {dotted(self.event).removeprefix('foundation.')}"

    def wrong(self, now: float) -> Iterator[Wrong]:
        """Return the invalid parameters."""
        yield from When.wrong(self, now)
        yield from seconds_are_wrong("delay", self.delay)
        yield from _times_are_wrong(self.times)

    def schedule(
        self, sim: Simulation, stream: random.Random, handler_id: str, begin: Begin
    ) -> None:
        """Attach an event handler that begins the fault."""
        rounds = count(1)

        def notice(record: Record) -> None:
            if next(rounds) == self.times:
                sim.telemetry.detach(handler_id)
            Timer(sim, sim.now + self.delay, partial(strike, record.sequence), first=True)

        def strike(cause: int) -> None:
            begin(drawn(self.duration, stream), cause)

        sim.telemetry.attach(
            handler_id, self.event, notice, where=self.where or None, on_error="raise"
        )


def first_chance(when: When) -> float:
    """Return the time before which a fault cannot begin, even a random one; infinity if unknown."""
    return when.start if isinstance(when, Poisson) else when.earliest


def _times_are_wrong(times: int | None) -> Iterator[Wrong]:
    if times is not None and not (isinstance(times, int) and times >= 1):
        yield "times", times, "Expected an integer >= 1."
