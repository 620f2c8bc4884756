"""Events with the interface of SimPy's, but less overhead.

An event is *pending*, then *triggered* (it has a value and a queue entry), then *processed* (its
waiters resume). SimPy's events have a list of callbacks, nearly always with one process in it.
These store that process itself, until `callbacks` is read.
"""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING, Any, Final, Self

import simpy
from simpy.core import StopSimulation
from simpy.events import NORMAL, PENDING

from foundation_lab.errors import SchedulingError
from foundation_lab.units.instants import reached
from foundation_lab.units.quantities import seconds

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Sequence

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.environment import Environment
    from foundation_lab.simulation.kernel.instant_hooks import InstantEndHook

GONE: Final = False
"""Value of `Event._waiter` after the event was processed or cancelled."""


class Event(simpy.Event):
    """An event that processes can wait for.

    `_waiter` is ``None``, a single process, an internal function of the engine, a list of
    callbacks, or `GONE`. A failed event always has a list, so the fast path for a single process
    need not check for failure.
    """

    __slots__ = ("_value", "_waiter", "env")

    env: Environment
    _ok = True

    def __init__(self, env: Environment) -> None:
        self.env = env
        self._waiter: Any = None
        self._value: Any = PENDING

    @property
    def callbacks(self) -> Any:
        """Functions called when the event is processed; ``None`` afterwards."""
        waiter = self._waiter
        if waiter is GONE:
            return None
        if type(waiter) is list:
            return waiter
        return self.make_list()

    @callbacks.setter
    def callbacks(self, calls: Any) -> None:
        self._waiter = GONE if calls is None else calls

    def make_list(self) -> list[Any]:
        """Return the waiters as a list of callbacks, creating it if necessary."""
        waiter = self._waiter
        if type(waiter) is not list:
            waiter = [] if waiter is None else [getattr(waiter, "_resume", waiter)]
            self._waiter = waiter
        return waiter

    @property
    def ok(self) -> bool:
        """Whether the event succeeded; raises `AttributeError` before it is triggered."""
        if self._value is PENDING:
            raise AttributeError(f"{self} has not been triggered yet")
        return self._ok

    def succeed(self, value: Any = None) -> Self:
        """Trigger the event with a value, which its waiters receive.

        Raises:
            RuntimeError: The event was already triggered.
        """
        if self._value is not PENDING:
            raise RuntimeError(f"{self} has already been triggered")
        self._value = value
        self.env._ready.append(self)
        return self

    def fail(self, exception: BaseException) -> Self:
        """Trigger the event with an exception, which is raised in its waiters.

        Raises:
            RuntimeError: The event was already triggered.
            TypeError: `exception` is not an exception.
        """
        if self._value is not PENDING:
            raise RuntimeError(f"{self} has already been triggered")
        if not isinstance(exception, BaseException):
            raise TypeError(f"{exception} is not an exception.")
        self._ok = False
        self._value = exception
        self.env.schedule(self)
        return self

    def __deepcopy__(self, _memo: object) -> Self:
        """Return the event itself: a copy of data that refers to it means the same event."""
        return self

    def __await__(self) -> Generator[Any, None, Any]:
        """Wait for the event in a coroutine; see `Simulation.as_future`."""
        return self.env.as_future(self).__await__()  # type: ignore[attr-defined,no-any-return]

    def __and__(self, other: simpy.Event) -> Condition:
        """Return a condition on both events."""
        return Condition(self.env, Condition.all_events, [self, other])

    def __or__(self, other: simpy.Event) -> Condition:
        """Return a condition on either event."""
        return Condition(self.env, Condition.any_events, [self, other])


class Timeout(Event, simpy.Timeout):
    """An event that happens after a delay in virtual seconds; waiting processes receive `value`.

    Raises:
        SchedulingError: The delay is negative or not a number.
    """

    __slots__ = ("_delay",)

    def __init__(self, env: Environment, delay: float, value: Any = None) -> None:
        delay = possible_delay(delay, env.now)
        self.env = env
        self._waiter = None
        self._value = value
        self._delay = delay
        env.schedule(self, NORMAL, delay)

    @classmethod
    def due(cls, env: Environment, delay: float, process: object) -> Self:
        """Return a timeout that `process` waits for; the caller puts it into the queue."""
        timeout = cls.__new__(cls)
        timeout.env = env
        timeout._waiter = process
        timeout._value = None
        timeout._delay = delay
        return timeout


class QuickTimeout(Timeout):
    """The class of the timeouts of `Simulation.timeout`, without a constructor for speed."""

    __init__ = object.__init__


QuickTimeout.__name__ = QuickTimeout.__qualname__ = "Timeout"


class AbsoluteTimeout(QuickTimeout):
    """A timeout at a given time, from `Simulation.at`."""


AbsoluteTimeout.__name__ = AbsoluteTimeout.__qualname__ = "Timeout"


class Condition(simpy.events.Condition, Event):
    """A condition on several events; see `simpy.events.Condition`."""


class AllOf(Condition, simpy.AllOf):
    """A condition that all of several events have happened."""


class AnyOf(Condition, simpy.AnyOf):
    """A condition that one of several events has happened."""


class Initialize(Event, simpy.events.Initialize):
    """The start of a process; created only if `Process.target` is read before the start."""

    def __init__(self, env: Environment, process: object) -> None:
        super().__init__(env)
        self._value = None
        self._waiter = process


class SimPyEntry:
    """Queue entry of an event that SimPy's own classes created."""

    __slots__ = ("event",)

    _value = None

    def __init__(self, event: simpy.Event) -> None:
        self.event = event

    @property
    def _waiter(self) -> Any:
        return GONE if self.event.callbacks is None else self._on_event

    @_waiter.setter
    def _waiter(self, gone: bool) -> None:
        """Do nothing: the event manages its own callbacks."""

    def _on_event(self, _place: SimPyEntry) -> None:
        calls = self.event.callbacks
        self.event.callbacks = None  # type: ignore[assignment]  # SimPy's mark of a processed event
        process_callbacks(self.event, calls)


class HookEntry:
    """Queue entry of an end-of-instant hook."""

    __slots__ = ("_before", "_hook", "_sim")

    _value = None
    _ok = True

    def __init__(self, hook: InstantEndHook, sim: Simulation) -> None:
        self._hook: InstantEndHook | None = hook
        self._sim = sim
        self._before = sim.now

    @property
    def _waiter(self) -> Any:
        """The callback for the engine, which reads this before it moves the clock."""
        if self._hook is None:
            return GONE
        self._before = self._sim.now
        return self._on_event

    @_waiter.setter
    def _waiter(self, gone: bool) -> None:
        """Ignore the engine's mark that the event was processed; `_on_event` handles it."""

    def leave(self) -> None:
        """Cancel the entry."""
        self._hook = None

    def _on_event(self, _entry: object) -> None:
        hook, self._hook = self._hook, None
        if hook is not None:
            hook.happen(self._before)


def process_callbacks(event: Any, calls: Sequence[Callable[[Any], object]]) -> None:
    """Call the callbacks of an event, and raise its exception if none of them handled it."""
    if hasattr(event, "_itself"):  # see `Process.make_list`
        del event._itself
    try:
        for call in calls:
            call(event)
    except StopSimulation:
        rest = calls[calls.index(call) + 1 :]
        if rest:
            event.callbacks = rest
            event.env.schedule(event, BEFORE_ALL)
        raise
    if not event._ok and not hasattr(event, "_defused"):
        raise event._value


def possible_delay(delay: float, now: float) -> float:
    """Return a valid delay in seconds; 0 if only a rounding error makes it negative.

    Raises:
        SchedulingError: The delay is negative or not a number.
    """
    # Other types, such as fractions, stay as they are, as in SimPy.
    if delay.__class__ not in _PLAIN and (
        isinstance(delay, str | timedelta)
        or getattr(getattr(delay, "dtype", None), "kind", None) in {"f", "m"}
    ):
        delay = float(delay) if isinstance(delay, float) else seconds(delay, "delay")
    if delay >= 0:
        return delay
    if reached(now, now + delay):
        return 0.0
    raise SchedulingError(f"Negative delay {delay!r}. Pass a number of seconds >= 0.")


_PLAIN: Final = (float, int)

BEFORE_ALL: Any = -1
"""Priority of the callbacks that a stopped run has left to call."""
