"""The calls in progress at a user's service, and what crashes and faults do to them."""

from __future__ import annotations

from collections.abc import Callable, Generator, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Any

import simpy
from simpy.events import Condition

from foundation_lab.errors import BackendError, ServiceDown
from foundation_lab.faults import Crash, Fault, Impairments, Outage
from foundation_lab.faults.fault import Injection
from foundation_lab.simulation.invocation import ignore_failure, invoke
from foundation_lab.simulation.kernel.process import Process
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.simulation.kernel.withdrawal import withdraw

if TYPE_CHECKING:
    from foundation_lab.services.service import Service


class Dropped(BaseException):
    """Ends the code of a call whose service has gone down; the caller gets `ServiceDown`.

    Like asyncio's `CancelledError`, it does not derive from `Exception`. Otherwise a retry or an
    ``except`` inside the call would catch it, and go on working for a service that is down.
    """


@dataclass(eq=False, slots=True)
class OpenCall:
    """A process that runs the code of a service.

    Attributes:
        process: The process.
        dropped: The exception that ends the call, once the service has gone down.
        faults: The faults that brought the service down.
        has_drawn_error: Whether the random draw for `ErrorRate` has been made for this call.
    """

    process: Process
    dropped: Dropped | None = None
    faults: list[Injection] = field(default_factory=list)
    has_drawn_error: bool = False


class OpenCalls:
    """Runs the calls of one service, and ends them when the service goes down.

    Args:
        service: The service.
        faults: The faults that it supports.
        drops_last: Whether calls are ended only after all other events of the instant, so that a
            service that fails them itself comes first.
    """

    def __init__(
        self, service: Service, faults: Iterable[type[Fault]], *, drops_last: bool
    ) -> None:
        self.impairments = Impairments(faults)
        self._service = service
        self._sim = service.sim
        self._subject = f"{service.kind} {service.name!r}"
        self._drops_last = drops_last
        self._calls: dict[object, OpenCall] = {}

    def is_new_caller(self) -> bool:
        """Return whether a process is running, and is not yet inside the service."""
        process = self._sim.active_process
        return isinstance(process, Process) and process not in self._calls

    @contextmanager
    def inside(self) -> Iterator[OpenCall]:
        """Count the running process as inside the service, so that `drop_all` reaches it."""
        process = self._sim.running_process(f"a call to {self._subject}")
        call = self._calls[process] = OpenCall(process)
        try:
            yield call
        finally:
            del self._calls[process]

    def round_trip(self, serve: Callable[[], Generator[Any, Any, Any]]) -> Generator[Any, Any, Any]:
        """Take a call to the service, serve it, and bring back the answer (``yield from``)."""
        impairments, in_transit = self.impairments, self._service._record_transit
        if impairments.active:
            yield from in_transit(impairments.arrive())
        try:
            result = yield from serve()
        except BackendError:  # an error is an answer, too
            yield from in_transit(impairments.answer())
            raise
        if impairments.active:
            yield from in_transit(impairments.answer())
        return result

    def run(self, work: Callable[[], Any], *, refused: bool = False) -> Generator[Any, Any, Any]:
        """Do the work of a call, and return its result (``yield from``).

        Args:
            work: The user's method, with its arguments.
            refused: Whether the call must fail at this instant, if the method does not fail it.

        Raises:
            BackendError: An error rate has struck the call.
            ServiceDown: The service is down, or went down.
        """
        with self.inside() as call:
            if refused:
                self._drop([call], "is down")
            try:
                if self.impairments.active and not refused:
                    yield from self._service._record_transit(self.impairments.hang())
                result = yield from invoke(work)
            except Dropped as dropped:
                raise self.failure(dropped) or dropped from None
            if (failure := self.failure(None)) is not None:
                raise failure
            return result

    def failure(self, error: BaseException | None) -> Exception | None:
        """Return the error with which a crash or a fault replaces the call's own result, if any.

        Args:
            error: The exception with which the call's own code has ended.
        """
        call = self._calls.get(self._sim.active_process)
        if call is None or (error is not None and error is not call.dropped):
            return None
        if call.dropped is not None:
            while call.faults:
                call.faults.pop(0).strike()
            return ServiceDown(str(call.dropped))
        if self.impairments.active and not call.has_drawn_error:
            call.has_drawn_error = True
            if self.impairments.draws_error():
                return BackendError(f"{self._subject} answered with an error")
        return None

    def fault_changed(self) -> None:
        """End all calls if an outage has begun."""
        if self.impairments.down:
            self.drop_all("is in an outage")

    def drop_all(self, why: str) -> None:
        """End all calls at this instant; `why` follows the service's name in their errors."""
        calls = [call for call in self._calls.values() if call.dropped is None]
        faults = [
            each
            for each in self._sim.faults.active.values()
            if each.target is self._service and isinstance(each.fault, Crash | Outage)
        ]
        for call in calls:
            call.faults += faults
        self._drop(calls, why)

    def _drop(self, calls: list[OpenCall], why: str) -> None:
        # The newest calls end first, or they would be granted the slots of the older ones.
        for call in reversed(calls):
            call.dropped = Dropped(f"{self._subject} {why}")
            end = partial(self._end, call, call.dropped)
            Timer(self._sim, self._sim.now, end, last=self._drops_last, first=not self._drops_last)

    def _end(self, call: OpenCall, dropped: Dropped) -> None:
        process = call.process
        process.take_result()
        if self._calls.get(process) is not call:
            return
        awaited = process._target
        process.deliver(dropped)
        if isinstance(awaited, simpy.Event) and _is_abandoned(awaited):
            # It must neither take an item nor end the run by failing.
            withdraw(awaited)
            awaited.callbacks.append(ignore_failure)


def _is_abandoned(event: simpy.Event) -> bool:
    """Return whether an event is still to come, although no process waits for it."""
    if event.processed:
        return False
    owners = (getattr(callback, "__self__", None) for callback in event.callbacks)
    return not any(isinstance(owner, Process | Condition) for owner in owners)
