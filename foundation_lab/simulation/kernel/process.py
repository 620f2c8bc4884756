"""The process, which carries a telemetry context."""

from __future__ import annotations

from functools import partial
from numbers import Real
from types import GeneratorType, TracebackType
from typing import TYPE_CHECKING, Any, Final

import simpy
from simpy.events import NORMAL, PENDING

from foundation_lab._core import accelerated
from foundation_lab.errors import SchedulingError
from foundation_lab.simulation.kernel.events import GONE, Event, Initialize, Timeout
from foundation_lab.simulation.kernel.holds import HeldStep, hold_for, inherited_by_work_of
from foundation_lab.simulation.kernel.service_calls import is_at_a_service, open_call
from foundation_lab.simulation.kernel.waiting import AsyncWait, FutureEnd
from foundation_lab.telemetry.application.listeners import receiver
from foundation_lab.telemetry.context import UNRECORDED
from foundation_lab.units.quantities import as_seconds

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.telemetry.context import Context


USE_ONE_SIMULATION: Final = (
    "Create the simulation and all of its components together, in one function or notebook cell."
)
"""The remedy for a component that is used outside its own simulation."""

ABANDONED: Final = False
"""Value of `Process.caller` once the caller has stopped waiting."""

STARTING: Final = True
"""Value of `Process._target` until the process starts."""


class Process(Event, simpy.Process):
    """A SimPy process with a name, a telemetry context and the last event that caused it.

    It may yield an event, or a duration, which is cheaper and leaves no event after an interrupt:
    a number of seconds, text such as ``"10ms"``, or a distribution. A coroutine becomes a task,
    which an interrupt cancels; ``yield from sim.call(coroutine)`` also waits until it has ended.

    Args:
        env: The simulation.
        generator: The process generator.
        name: Name in recordings; by default that of the generator function.
        daemon: Whether it may still be waiting at the end of a run.

    Attributes:
        generator: The generator that the process runs.
        caller: The process or task that waits for the result, and takes over what the process holds
            at its end; `ABANDONED` once it has stopped waiting, ``None`` if there is none.
    """

    __slots__ = ("_context", "_generator", "_name", "_target", "cause", "origin")

    env: Simulation
    generator: Generator[Any, Any, Any]
    daemon = False
    caller: Any = None

    def __init__(
        self,
        env: Simulation,
        generator: Generator[Any, Any, Any],
        *,
        name: str | None = None,
        daemon: bool = False,
    ) -> None:
        if not hasattr(generator, "throw"):
            raise ValueError(f"{generator} is not a generator.")
        if name is not None and not isinstance(name, str):
            raise TypeError(f"Process name must be a string, got name={name!r}.")
        starter = env.telemetry.running
        Event.__init__(self, env)
        self._generator = generator
        self._name = name
        # The event that the process waits for; for a number of seconds, the rank of its entry.
        self._target: Any = STARTING
        self.origin = UNRECORDED
        self._context: Context = inherited_by_work_of(starter)
        self.cause: int = starter.cause
        if daemon:
            self.daemon = True
        env._urgent.append(self)
        env._living[self] = None

    def __init_subclass__(cls) -> None:
        """Raise `TypeError`: the engine recognises processes by their exact class."""
        message = (
            f"{cls.__qualname__} cannot subclass Process. Put the behaviour in a generator and "
            "pass it to sim.process()."
        )
        raise TypeError(message)

    @property
    @accelerated()
    def name(self) -> str:
        """Name in recordings."""
        if self._name is not None:
            return self._name
        return str(getattr(self._generator, "__name__", type(self._generator).__name__))

    @property
    @accelerated()
    def context(self) -> Context:
        """Telemetry context (node, correlation id, span); processes that it starts inherit it."""
        return self._context

    @context.setter
    @accelerated()
    def context(self, context: Context) -> None:
        self._context = context
        self.origin = UNRECORDED

    @property
    def target(self) -> Any:
        """The event that the process waits for; ``None`` when it has ended."""
        target = self._target
        if self._value is not PENDING:
            return None
        if self is self.env._active_proc:
            return target if isinstance(target, simpy.Event) else Initialize(self.env, GONE)
        if target is STARTING:
            target = self._target = self.env.start_event(self)
        elif type(target) is int:
            target = self._target = self.env.timeout_event(self, target)
        return target

    def make_list(self) -> list[Any]:
        """Return the waiters as a list of callbacks, creating it if necessary.

        As callbacks need not refer to the process, a reference to itself shows the engine that its
        end may be awaited. `process_callbacks` removes that reference.
        """
        self._itself = self
        return super().make_list()

    def begin(self) -> None:
        """Run the process to its first wait; called by the engine."""
        self._resume(_BEGIN)

    def when_ended(self, call: Callable[[Any], object]) -> None:
        """Call a function when the process ends, before the processes that wait for it resume."""
        self.callbacks.insert(0, call)

    def forget(self, call: Callable[[Any], object]) -> None:
        """Remove a function passed to `when_ended`."""
        if self._waiter is not GONE:
            self._waiter.remove(call)

    def forget_target(self, awaited: Process) -> None:
        """Drop the reference to an awaited process that has ended, and has this one as `caller`."""
        if self._target is awaited and awaited.processed:
            self._target = None

    # -- exceptions thrown into the process ----------------------------------------------------

    def interrupt(self, cause: object = None) -> None:
        """Raise `simpy.Interrupt` in the process where it waits, at the current instant.

        Raises:
            RuntimeError: The process has ended, or is the running one.
        """
        if self._value is not PENDING:
            if self.caller:  # the caller has taken over what the process was granted
                self.caller.interrupt(cause)
                return
            raise RuntimeError(f"{self} has terminated and cannot be interrupted.")
        if self is self.env.active_process:
            raise RuntimeError("A process is not allowed to interrupt itself.")
        Interruption(self.env, simpy.Interrupt(cause)).schedule(self)

    def throw(self, error: BaseException) -> None:
        """Raise `error` in the process where it waits, at the current instant.

        A timer or callback raises it immediately, another process once that process waits. While
        the awaited event is being processed, it is raised at the next wait.

        Raises:
            RuntimeError: The process has ended, or is the running one.
        """
        if not self.is_alive:
            raise RuntimeError(
                f"Cannot throw an exception into process {self.name!r}, because it has ended."
            )
        if self is self.env.active_process:
            raise RuntimeError(
                f"Process {self.name!r} cannot throw an exception into itself. Use 'raise' instead."
            )
        is_held = hold_for(self._context).is_on
        if self.env.active_process is None and not (self._is_being_resumed or is_held):
            self.deliver(error)
        else:
            ThrownError(self.env, error).schedule(self)

    def deliver(self, error: BaseException, still_due: Callable[[], bool] | None = None) -> None:
        """Raise `error` in the process immediately; called from timers and callbacks of the engine.

        A held process gets it when it continues, unless it waits in a call to a service: then the
        exception comes from that service.

        Args:
            error: The exception.
            still_due: Returns whether to raise the error; called after `take_result`.
        """
        self.take_result()
        hold = hold_for(self._context)
        if hold.is_on and open_call(self) is None:
            hold.defer(partial(self.deliver, error, still_due))
        elif still_due is None or still_due():
            ThrownError(self.env, error).raise_in(self)

    def take_result(self) -> None:
        """Resume the process with the result of a task that has just ended, if it awaits one.

        The result takes precedence over any exception: the task can no longer be cancelled, and
        what it was granted (a slot, a message) would be lost with its result. The same goes
        for an item that the process was granted while it was held.
        """
        while (
            self._value is PENDING
            and type(end := self._target) in {FutureEnd, HeldStep}
            and end.has_result()
        ):
            if end._waiter is self:
                end._waiter = None
            else:
                end._waiter.remove(self._resume)
            self._resume(end)

    # -- private -------------------------------------------------------------------------------

    @property
    def _is_being_resumed(self) -> bool:
        """Whether the event that the process waits for is being processed."""
        target = self._target
        return isinstance(target, simpy.Event) and target.callbacks is None

    def _stop_waiting(self) -> None:
        target = self._target
        if type(target) is int:
            self._target = None
            self.env._queue.count_cancelled()
        elif target is STARTING:
            self.env._urgent.remove(self)
        elif isinstance(target, Event):
            if target._waiter is self:
                target._waiter = None
            elif target._waiter is not GONE:
                target._waiter.remove(self._resume)
            if type(target) is ProcessTimeout and not target._waiter:
                self.env.cancel(target)  # nothing else waits for it
            elif isinstance(target, FutureEnd | HeldStep):
                target.abandon()
        elif isinstance(target, simpy.Event) and target.callbacks is not None:
            target.callbacks.remove(self._resume)

    def _resume_if_held(self) -> bool:
        """Take over a step from the run loop if the process is held; return whether it is."""
        if not hold_for(self._context).is_on:
            return False
        target = self._target
        self._resume(target if isinstance(target, Event) else _BEGIN)
        return True

    def _resume(self, event: Any) -> None:
        """Resume the process with the outcome of `event`, and run it until it has to wait."""
        env = self.env
        while event is not None:
            env._active_proc = self
            try:
                if env._holds and (hold := hold_for(self._context)).is_on:
                    target = hold.advance(self, event, None if event._ok else _taken(event))
                elif event._ok:
                    target = self._generator.send(event._value)
                else:
                    target = self._generator.throw(_taken(event))
            except StopIteration as stop:
                self._value = stop.value
                del env._living[self]
                env._ready.append(self)
                break
            except BaseException as error:  # noqa: BLE001  (it becomes the process's value)
                self._fail(error)
                break
            event = self._wait_for(target)
        env._active_proc = None

    def _fail(self, error: BaseException) -> None:
        """End the process with an exception, without the engine's frame that caught it."""
        trace = error.__traceback__
        error.__traceback__ = trace.tb_next if trace is not None else None
        self._end_with(error)

    def _end_with(self, error: BaseException) -> None:
        self._ok = False
        self._value = error
        del self.env._living[self]
        self.env.schedule(self)
        if isinstance(error, KeyboardInterrupt):  # Ctrl-C ends the run immediately
            self._defused = True
            self.env._active_proc = None
            raise error

    def _wait_for(self, target: Any) -> Any:  # noqa: C901, PLR0911  (one for each kind of value)
        """Make the process wait for the value that it yielded.

        Returns:
            The event if it was already processed, and the process can resume at once.
        """
        if isinstance(target, Event):
            waiter = target._waiter
            if waiter is GONE:
                return target
            if waiter is None:
                target._waiter = self
            else:
                (waiter if waiter.__class__ is list else target.callbacks).append(self._resume)
        elif target.__class__ is float and target > 0:
            target = ProcessTimeout.due(self.env, target, self)
            self.env.schedule(target, NORMAL, target._delay)
        elif isinstance(target, Real) and not isinstance(target, bool):
            seconds = target if isinstance(target, int) else float(target)
            try:
                target = ProcessTimeout(self.env, seconds)
            except SchedulingError as error:
                return ThrownError(self.env, error)
            target._waiter = self
        elif isinstance(target, simpy.Event):
            if target.callbacks is None:
                return target
            target.callbacks.append(self._resume)
        elif hasattr(target, "as_event"):  # an object that stands for an event
            return self._wait_for(target.as_event())
        elif (call := AsyncWait.of(target)) is not None:
            return self._wait_for(call.start(self.env))
        else:
            return self._wait_for(self._delay_in(target))
        self._target = target
        return None

    def _delay_in(self, target: object) -> float:
        """Return the seconds that a yielded text, `timedelta` or distribution stands for."""
        delay = as_seconds(self.env._drawn(target))
        if delay is not None and not isinstance(delay, bool):
            return delay
        remedy = "To call a service, use 'yield from'."
        if not hasattr(target, "throw") and not callable(target):
            remedy = "Write a duration as 0.01, '10ms' or exponential('10ms')."
        self.env._active_proc = None
        raise RuntimeError(
            f'Invalid yield value "{target}": process {self.name!r} may yield only a simulation '
            f"event or a duration. {remedy}"
        ).with_traceback(_traceback_of(self._generator))


# The two names share a slot, so the public one is as fast.
Process.generator = Process._generator  # type: ignore[misc]


def outside_a_process(sim: object, purpose: str) -> RuntimeError:
    """Return the error for a call that needs a running process of `sim`, and has none."""
    subject = f"A{purpose[1:]}" if purpose.startswith("a ") else purpose
    bus = receiver()
    if bus is not None and bus._clock is not sim and bus._clock._active_proc is not None:
        return RuntimeError(
            f"{subject} involves a component from a different simulation than the one that is "
            f"running. {USE_ONE_SIMULATION}"
        )
    return RuntimeError(f"{subject} needs a running process. Start one with sim.process(...).")


def _traceback_of(generator: object) -> TracebackType | None:
    """Return a traceback that leads to the ``yield`` at which a generator is suspended."""
    if not isinstance(generator, GeneratorType) or (frame := generator.gi_frame) is None:
        return None
    inner = _traceback_of(generator.gi_yieldfrom)
    return TracebackType(inner, frame, frame.f_lasti, frame.f_lineno)


class _Begin:
    """Stands for the event that starts a process, or ends its wait for a number of seconds."""

    _ok = True
    _value = None


_BEGIN: Final = _Begin()


class ProcessTimeout(Timeout):
    """A wait for a number of seconds; an interrupt cancels it unless others wait for it, too."""


ProcessTimeout.__name__ = ProcessTimeout.__qualname__ = "Timeout"


# -- Exceptions thrown into processes --------------------------------------------------------------


class ThrownError(Event):
    """An exception that is about to be raised in a process.

    Attributes:
        is_of_a_service: Whether it reaches the open call of a held process, as a preemption does.
    """

    original = True
    is_of_a_service = True

    def __init__(self, env: Any, error: BaseException) -> None:
        self.env = env
        self._waiter = None
        self._value = error
        self._ok = False
        self._defused = True

    def schedule(self, process: Process) -> None:
        """Schedule the exception for the current instant, ahead of other events."""
        self.is_of_a_service = bool(self.env._holds) and is_at_a_service(self.env._active_proc)
        self._waiter = lambda _event: self.raise_in(process)
        self.env._urgent.append(self)

    def raise_in(self, process: Process) -> None:
        """Raise the exception in the process, unless it has ended."""
        process.take_result()
        if process._value is not PENDING:
            return
        hold = hold_for(process._context)
        if hold.is_on and not (self.is_of_a_service and open_call(process)):
            hold.defer(partial(self.raise_in, process))
        else:
            process._stop_waiting()
            process._resume(self)


class MainProgramError(KeyboardInterrupt):
    """Carries an exception from a virtual thread to the main program."""

    def __init__(self, error: BaseException) -> None:
        super().__init__()
        self.error = error


class Interruption(ThrownError):
    """A scheduled interrupt; the process receives a copy whose cause is the original."""

    original = False


def fresh(event: Any) -> BaseException:
    """Return the exception of a failed event, as a separate copy for each waiting process.

    The constructor is not called, as its signature is unknown. Exceptions that store more than
    arguments and attributes (`OSError`, classes with slots) are not copied.
    """
    error: BaseException = event._value
    if getattr(event, "original", False) or not _is_plain(type(error)):
        return error
    copy = BaseException.__new__(type(error), *error.args)
    copy.__dict__.update(error.__dict__)
    copy.__cause__ = error
    return copy


def _taken(event: Any) -> BaseException:
    """Return the exception of a failed event for a process, which is then responsible for it."""
    event._defused = True
    return fresh(event)


def _is_plain(cls: type[BaseException]) -> bool:
    """Return whether exceptions of a class store nothing but arguments and attributes."""
    weak_reference = tuple.__itemsize__ if cls.__weakrefoffset__ > 0 else 0
    size = cls.__basicsize__ - weak_reference
    return issubclass(cls, Exception) and size == Exception.__basicsize__
