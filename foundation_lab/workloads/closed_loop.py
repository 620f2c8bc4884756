"""A closed loop: users who wait for each response, think, and send the next request.

The load depends on the responses: with N users, a mean response time R and a mean think time Z, the
throughput is N / (R + Z) (the interactive response time law; Lazowska and others, "Quantitative
System Performance", 1984, section 3.4). Slow responses slow the users down, so queues stay short,
unlike those of an open loop (`Workload`).
"""

from __future__ import annotations

import math
from itertools import count
from typing import TYPE_CHECKING, Any

import simpy

from foundation_lab.distributions.distribution import as_distribution
from foundation_lab.simulation.arguments import a_function
from foundation_lab.simulation.checks.foreign import warn_if_foreign
from foundation_lab.telemetry import events
from foundation_lab.units.instants import reached
from foundation_lab.units.quantities import (
    MOST_OBJECTS,
    Duration,
    ManyOrZero,
    Seconds,
    converts_arguments,
    many,
    positive,
)
from foundation_lab.workloads.request import Sender, load_factor

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterator, Sequence

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.kernel.process import Process
    from foundation_lab.simulation.kernel.timer import Timer
    from foundation_lab.workloads.attributes import Attributes


class _User:
    """A user who sends requests and thinks in turn."""

    __slots__ = ("leaving", "owed", "process", "thinking")

    process: Process

    def __init__(self) -> None:
        self.leaving = False
        self.owed = False  # waits for a last response
        self.thinking = False


class ClosedLoop(Sender):
    """Users who send a request, wait for the response, think, and repeat.

    By default, new users send a request immediately. They think after each response, regardless of
    its outcome. When the user count drops, the newest users leave first: immediately if they are
    thinking, or otherwise after their response.

    A user whose think time ends exactly when the count drops sends no further request.

    Args:
        sim: The simulation.
        name: Name of the workload, recorded as `client` in its events.
        users: Initial number of users.
        call: Function that makes one request. Returns a generator, a SimPy event or a plain value.
        think_time: Seconds from a response to the next request, as a number or a distribution.
        think_first: Whether new users think before their first request, so that they do not all
            send it simultaneously.
        stages: Rows of [seconds, users]. Each stage ramps the user count linearly to `users` over
            that many seconds, or changes it immediately if the duration is 0.
        node: Simulated node that the requests run on.
        attributes: Labels that follow each request's work, for `by=` and `Fair`. Map each name to a
            fixed value, or to a mapping of values to weights from which each request draws one.

    Raises:
        ValueError: A workload with this name already exists, or a number is out of range.

    Examples:
        >>> from foundation_lab import Backend, ClosedLoop, Simulation
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1, concurrency=5)
        >>> users = ClosedLoop(sim, "users", users=5, think_time=4, call=db.request)
        >>> sim.run(until=100)
        >>> users.finished  # 5 users / (1 s + 4 s) = 1 request/s
        100
    """

    @converts_arguments
    def __init__(
        self,
        sim: Simulation,
        name: str,
        *,
        users: ManyOrZero,
        call: Callable[[], Any],
        think_time: Duration = 0.0,
        think_first: bool = False,
        stages: Sequence[tuple[Seconds, ManyOrZero]] = (),
        node: str | None = None,
        attributes: Attributes | None = None,
    ) -> None:
        warn_if_foreign(sim, getattr(call, "__self__", None))
        for target in (users, *(target for _, target in stages)):
            many("users", target, 0)
        for seconds, _ in stages:
            positive("seconds", seconds, zero=True)
        self.think_time = as_distribution(think_time, "think_time")
        a_function("call", call, "Pass a function that takes no arguments, such as db.request.")
        super().__init__(sim, name, node=node, attributes=attributes)
        self.call = call
        self.think_first = think_first
        self._stream = sim.stream(f"workload.{name}.think_time")
        self._numbers = count()
        self._users: list[_User] = []
        self._leaving = 0
        self._wanted = users
        self._factor = 1.0
        self._running = True
        self._ramp: Timer | None = None
        self._adjust()
        if stages:
            self._follow(_ramps(sim.now, users, stages))

    @property
    def users(self) -> int:
        """Number of users, without those who are leaving."""
        return len(self._users)

    @property
    def leaving(self) -> int:
        """Number of users who leave after the response to their last request."""
        return self._leaving

    @property
    def status(self) -> str:
        """Number of users and of requests sent, in words."""
        return f"{self.users} users, {self.sent:,} sent"

    @converts_arguments
    def set_users(self, users: int) -> None:
        """Change the number of users now, and cancel remaining stages.

        Raises:
            ValueError: `users` is not a whole number from 0.
        """
        self._forget_ramp()
        self._wanted = many("users", users, 0)
        self._adjust()

    @converts_arguments
    def ramp_to(self, users: int, seconds: Seconds) -> None:
        """Change the number of users evenly within some seconds, and cancel remaining stages.

        Users join or leave one at a time, the last one at the end.

        Raises:
            ValueError: A number is out of range.
        """
        self._forget_ramp()
        self._follow(_ramps(self.sim.now, self._wanted, [(seconds, many("users", users, 0))]))

    @converts_arguments
    def change_load(self, factor: float) -> None:
        """Multiply the requested number of users by `factor`, rounded; 0 removes all users.

        Raises:
            ValueError: The factor is negative or not finite, or makes more than a million users.
        """
        users = self._wanted * load_factor(factor)
        if users > MOST_OBJECTS:
            raise ValueError(
                f"Scaling workload {self.name!r} by {factor:.2g} would require {users:.2g} users, "
                f"but the limit is {MOST_OBJECTS:,}. Use a smaller factor or fewer load steps."
            )
        self._factor = load_factor(factor)
        self._set()

    def stop(self) -> None:
        """Remove all users until `start`; they still wait for responses to requests in flight."""
        if self._running:
            self._running = False
            self._set()

    def start(self) -> None:
        """Bring the users back after a `stop`."""
        if not self._running:
            self._running = True
            self._set()

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        broken = super().violations()
        alive = sum(user.process.is_alive for user in self._users)
        if alive != len(self._users):
            broken.append(f"{len(self._users)} users, but {alive} running processes")
        if not 0 <= self.in_flight <= len(self._users) + self._leaving:
            broken.append(f"{self.users} users have {self.in_flight} requests in flight")
        return broken

    # -- private -------------------------------------------------------------------------------

    def _set(self) -> None:
        self._adjust()
        factor = self._factor if self._running else 0.0
        self.sim.telemetry.emit(events.workload.LoadChanged(self.name, factor))

    def _adjust(self) -> None:
        """Add or remove users to reach the target number."""
        target = math.floor(self._wanted * self._factor + 0.5) if self._running else 0
        before = len(self._users)
        while len(self._users) < target:
            user = _User()
            user.process = self.sim.process(self._live(user), name=self.name)
            self._users.append(user)
        gone = self._users[target:]
        del self._users[target:]
        for user in gone:
            user.leaving = True
            if user.thinking:
                user.process.interrupt("leaves")
            else:
                user.owed = True
                self._leaving += 1
        if before != len(self._users):
            self.sim.telemetry.emit(
                events.workload.UsersChanged(self.name, self.users, self.leaving)
            )

    def _live(self, user: _User) -> Generator[Any, Any, None]:
        next_id = self.sim.request_id_maker(self.name, next(self._numbers))
        try:
            if self.think_first and not user.leaving:
                yield from self._think(user)
            while not user.leaving:
                self._on_its_own(user.process, next_id())
                yield from self._request(self.call)
                if not user.leaving:
                    yield from self._think(user)
        finally:
            self._leaving -= user.owed

    def _think(self, user: _User) -> Generator[Any, Any, None]:
        seconds = self.think_time.sample(self._stream)
        user.thinking = True
        try:
            yield seconds
        except simpy.Interrupt:
            if not user.leaving:
                raise
        finally:
            user.thinking = False

    def _follow(self, plan: Iterator[tuple[float, int]]) -> None:
        """Apply each step of a plan at its time."""
        for time, users in plan:
            if not reached(time, self.sim.now):
                self._ramp = self.sim.call_at(time, lambda n=users: self._step(n, plan))  # type: ignore[misc]
                return
            self._wanted = users
            self._adjust()
        self._ramp = None

    def _step(self, users: int, plan: Iterator[tuple[float, int]]) -> None:
        self._wanted = users
        self._adjust()
        self._follow(plan)

    def _forget_ramp(self) -> None:
        if self._ramp is not None:
            self._ramp.cancel()
            self._ramp = None


def _ramps(
    start: float, users: int, stages: Sequence[tuple[float, int]]
) -> Iterator[tuple[float, int]]:
    """Yield the time and the number of users of each change by one user."""
    for seconds, target in stages:
        steps = abs(target - users)
        sign = 1 if target > users else -1
        for step in range(1, steps + 1):
            yield start + seconds * step / steps, users + sign * step
        start += seconds
        users = target
