"""Holds: all code of one owner, such as a paused agent, stands still, as after ``SIGSTOP``.

Nothing changes when a hold begins. Time passes and events are triggered as usual. But whenever a
process, a task, a timer or an exception is about to take a step, the kernel looks at its context.
If that is on hold, the step is put aside. At the end of the hold, these steps return to the front
of the queue, in their order.

A call that a held process has already made continues, because it runs at another service; see
`service_calls`. Only its result waits.
"""

from __future__ import annotations

from functools import partial
from types import GeneratorType
from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace
from simpy.events import PENDING
from simpy.resources.base import Get

from foundation_lab.simulation.kernel.events import GONE, Event
from foundation_lab.simulation.kernel.service_calls import is_at_a_service, open_call, stack_of
from foundation_lab.simulation.kernel.waiting import DescribedWait, FutureEnd, trigger
from foundation_lab.simulation.kernel.withdrawal import withdraw
from foundation_lab.units.instants import reached

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.telemetry.context import Context


class Hold:
    """The switch that stops the code of one owner, and the steps that wait for it.

    Args:
        env: The simulation.
        name: The name of the agent, for deadlock messages.

    Attributes:
        is_on: Whether the code stands still.
        is_forced: Whether a fault stops it. If not, a timer that may resume the owner still fires.
    """

    __slots__ = (
        "_env",
        "_lost",
        "_name",
        "_on_delay",
        "_over",
        "_since",
        "_steps",
        "_timers",
        "_workers",
        "is_forced",
        "is_on",
    )

    def __init__(self, env: Any, name: str) -> None:
        self._env = env
        self._name = name
        self._lost = 0.0  # the seconds of all earlier holds
        self._workers = 0
        self.is_on = self.is_forced = False
        if env is not None:
            env._has_holds = True

    @property
    def description(self) -> str:
        """What the held code waits for."""
        return f"agent {self._name!r} to resume"

    def begin(self, on_delay: Callable[[], object], *, is_forced: bool) -> None:
        """Stop the code unless it is stopped; the running one at its next wait.

        Args:
            on_delay: Called whenever the hold delays something, and now if it does so already.
            is_forced: Whether a fault stops it from now on.
        """
        self._on_delay, self.is_forced = on_delay, is_forced
        if not self.is_on:
            self.is_on = True
            self._since: float = self._env._now
            self._steps: list[Any] = []
            self._timers: list[Any] = []
            self._over = DescribedWait(self._env, self.description)
            self._env._holds[self] = None
        elif not is_forced:  # the fault has ended, but the model's own pause has not
            for timer in [each for each in self._timers if each.may_resume]:
                self._timers.remove(timer)
                self._steps.remove(timer)
                self._env._ready.append(timer)
        if self._steps or self._workers:
            on_delay()

    def end(self, last: object = None) -> None:
        """Let the code continue; the step that waited for the event `last` follows all others."""
        self.is_on = False
        self._lost += self._env._now - self._since
        del self._env._holds[self]
        steps, self._steps, self._timers = self._steps, [], []
        steps.sort(key=lambda step: step.__class__ is HeldStep and step.event is last)
        for step in steps:
            if step.__class__ is HeldStep:
                step.let_go()
        self._env._ready.extendleft(reversed(steps))
        trigger(self._over)

    def abort(self) -> None:
        """End the hold, if any, because its owner ends: the timers that it has kept never fire."""
        if self.is_on:
            for timer in self._timers:
                timer.cancel()
            self.end()

    def work(self, seconds: float) -> Generator[Any, Any, None]:
        """Wait until the hold has been off for some seconds (``yield from``)."""
        end = self._clock() + seconds
        self._workers += 1
        try:
            if seconds > 0:
                yield seconds
            while self.is_on or (self._lost and not reached(end, self._clock())):
                if self.is_on:
                    self._on_delay()
                    yield self._over
                else:
                    yield end - self._clock()
        finally:
            self._workers -= 1

    # -- for the kernel and the event loop -----------------------------------------------------

    def keep(self, entry: Any, *, is_timer: bool = False) -> None:
        """Keep an entry of the event queue, with its waiter, until the end of the hold."""
        self._steps.append(entry)
        if is_timer:
            self._timers.append(entry)
        self._on_delay()

    def defer(self, call: Callable[[], object], *, first: bool = False) -> None:
        """Call a function at the end of the hold; if `first`, before the steps held so far."""
        entry = Event(self._env)
        entry._value = None
        entry._waiter = lambda _entry: call()
        self._steps.insert(0 if first else len(self._steps), entry)
        self._on_delay()

    def advance(self, process: Any, event: Any, error: BaseException | None) -> Any:
        """Take the step of a held process as far as it is a service's; return what to wait for.

        Args:
            process: The process, which is the running one.
            event: The event that it has waited for.
            error: The exception to raise in it, if the event has failed.
        """
        call = open_call(process)
        if call is None:
            return self._hold_back(HeldStep(self, event, error))
        links = list(stack_of(process))
        callers = links[: links.index(call)]
        if not any(link.__class__ is GeneratorType for link in callers):
            return _step_of(process._generator, event, error)()  # it is nothing but the call
        # The generator of the call is resumed directly, so that its callers do not notice when it
        # returns. Later they get its result as an exception: `yield from` takes the value of a
        # `StopIteration` that comes out of the generator to which it delegates (PEP 380).
        step = _step_of(call, event, error)
        for link in callers:
            if hasattr(link, "bypassed"):
                step = link.bypassed(step)
        try:
            return step()
        except KeyboardInterrupt:
            raise
        except BaseException as ending:  # noqa: BLE001  (it is raised in the caller later)
            return self._hold_back(HeldStep(self, None, ending))

    def _clock(self) -> float:
        """Return the time on a clock that stops during holds."""
        now: float = self._since if self.is_on else self._env._now
        return now - self._lost

    def _hold_back(self, step: HeldStep) -> HeldStep:
        self.keep(step)
        return step


NEVER: Final = Hold(None, "")
"""The hold of code that a service runs for a caller; it is never on."""


def hold_for(context: Context) -> Hold:
    """Return the hold that can stop the code of a context. Nothing stops that of an ended owner."""
    hold: Hold = context.hold or NEVER
    if context.hold is None and context.owner is not None and not context.owner.over:
        hold = context.owner.hold
    return hold


def inherited_by_work_of(starter: Any) -> Context:
    """Return the context for a process or task that the running code starts.

    What a service starts during a call does not stand still with the caller.
    """
    context: Context = starter.context
    if hold_for(context) is not NEVER and is_at_a_service(starter):
        return replace(context, hold=NEVER)
    return context


class HeldStep(DescribedWait):
    """What a process waits for instead of an event that happened while the process was held.

    Attributes:
        event: That event; ``None`` for the end of a call to a service.
    """

    original = True
    _defused = True

    def __init__(self, hold: Hold, event: Any, error: BaseException | None) -> None:
        super().__init__(hold._env, hold.description)
        self.event: Any = event.event if event.__class__ is HeldStep else event
        self._waiter = []  # the fast path of the run loop cannot raise an exception
        self._ok = error is None
        self._outcome = event._value if error is None else error

    def let_go(self) -> None:
        """Trigger the event; the caller puts it into the queue."""
        self._value = self._outcome

    def has_result(self) -> bool:
        """Return whether the process is about to get something that an exception would lose."""
        is_due = self._value is not PENDING and self._waiter is not GONE
        return is_due and self._ok and isinstance(self.event, Get | FutureEnd)

    def abandon(self) -> None:
        """Release what a call has returned, because the process has stopped waiting."""
        if isinstance(self._outcome, StopIteration):
            withdraw(self._outcome.value)


def _step_of(generator: Any, event: Any, error: BaseException | None) -> Callable[[], Any]:
    if error is None:
        return partial(generator.send, event._value)
    return partial(generator.throw, error)
