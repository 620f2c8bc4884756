"""The calls in progress at a user's service, and what crashes and faults do to them."""

from __future__ import annotations

from collections.abc import Callable, Generator, Iterable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from types import GeneratorType
from typing import TYPE_CHECKING, Any

import msgspec
import simpy
from simpy.events import Condition

from foundation_lab.errors import BackendError, ServiceDown
from foundation_lab.faults import Crash, Fault, Impairments, Outage
from foundation_lab.faults.fault import Injection
from foundation_lab.simulation.calls.invocation import error_name, ignore_failure, waiting_for
from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.process import Process
from foundation_lab.simulation.kernel.service_calls import entrance
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.simulation.kernel.withdrawal import withdraw
from foundation_lab.simulation.open_work import CALLS, OpenItem, stating
from foundation_lab.telemetry import events

if TYPE_CHECKING:
    from foundation_lab.services.service import Service


class Dropped(BaseException):
    """Ends the code of a call whose service has gone down; the caller gets `ServiceDown`.

    Like asyncio's `CancelledError`, it does not derive from `Exception`. Otherwise a retry or an
    ``except`` inside the call would catch it, and go on working for a service that is down.
    """


class OpenCall(msgspec.Struct, eq=False):
    """A process that runs the code of a service.

    Attributes:
        process: The process.
        dropped: The exception that ends the call, once the service has gone down.
        faults: The faults that brought the service down.
        has_drawn_error: Whether the random draw for `ErrorRate` has been made for this call.
    """

    process: Process
    dropped: Dropped | None = None
    faults: list[Injection] = []
    has_drawn_error: bool = False


def _is_given_no_function(variables: Mapping[str, Any]) -> bool:
    """Return whether a call of `OpenCalls.serve` runs none of its caller's code."""
    work = variables["work"]
    return not any(map(callable, (*work.args[1:], *work.keywords.values())))


class OpenCalls:
    """Runs the calls of one service, and ends them when the service goes down.

    Args:
        service: The service.
        faults: The faults that it supports.
        records: Whether to emit the start and the end of each call, and to refuse calls while the
            service is down. Otherwise the service's own methods do that.

    Attributes:
        open: The call of each process that is inside the service.
        on_peak: Is given the process of the newest call, just before another call sets a record
            for the number of open calls. If calls queue anywhere, that process is in the queue.
    """

    def __init__(self, service: Service, faults: Iterable[type[Fault]], *, records: bool) -> None:
        self.impairments = Impairments(faults)
        self.open: dict[object, OpenCall] = {}
        self.on_peak: Callable[[Process], None] | None = None
        self._peak = 0
        self.sim = sim = service.sim
        self._service = service
        self._subject = f"{service.kind} {service.name!r}"
        self._records = records
        if records:
            self._starts = sim.telemetry.emitting(events.custom_service.Started)
            self._finishes = sim.telemetry.emitting(events.custom_service.Finished)

    @contextmanager
    def inside(self) -> Iterator[None]:
        """Count the running process as inside the service, so that `drop_all` reaches it."""
        process = self.sim.running_process(f"a call to {self._subject}")
        self.open[process] = OpenCall(process)
        try:
            yield
        finally:
            del self.open[process]

    @partial(entrance, when=_is_given_no_function)
    @stating(lambda own: OpenItem(CALLS, own["service"].name, float(own["began"])))
    def serve(  # noqa: C901, PLR0912  (not split: more generators would double the cost)
        self,
        process: Process,
        operation: str,
        work: partial[Any],
        checks_up: bool,  # noqa: FBT001  (faster by position)
    ) -> Generator[Any, Any, Any]:
        """Take a call to the service, do its work, and bring back the answer (``yield from``).

        A method that records its calls runs even while the service is down, to record the refusal.

        Args:
            process: The running process.
            operation: The name of the user's method.
            work: The method, with its arguments.
            checks_up: Whether the method reads `up`. It may then answer while the service is down,
                as a cache does that passes calls on.

        Raises:
            BackendError: An error rate has struck the call.
            ServiceDown: The service is down, or went down.
        """
        sim, service, impairments = self.sim, self._service, self.impairments
        began = sim.now
        try:
            if self._records:
                self._starts(service.name, operation)
            if impairments.active:
                yield from service._record_transit(impairments.arrive())
            try:
                if self._records:
                    service.require_up()
                if len(self.open) > self._peak:
                    self._pass_peak()
                call = self.open[process] = OpenCall(process)
                try:
                    if impairments.down or not (service.up or checks_up):
                        self._drop([call], "is down")
                    elif impairments.active:
                        yield from service._record_transit(impairments.hang())
                    steps = work()
                    result = yield from (
                        steps if steps.__class__ is GeneratorType else waiting_for(steps)
                    )
                except Dropped as dropped:
                    raise self.failure(dropped) or dropped from None
                else:
                    may_fail = impairments.active or call.dropped is not None
                    if may_fail and (failure := self.failure(None)) is not None:
                        raise failure
                finally:
                    del self.open[process]
            except BackendError:  # an error is an answer, too
                yield from service._record_transit(impairments.answer())
                raise
            if impairments.active:
                yield from service._record_transit(impairments.answer())
        except BaseException as raised:
            if self._records:
                outcome, error = sim.outcome_of(raised), error_name(raised)
                self._finishes(service.name, operation, outcome, error, sim.now - began)
            if isinstance(raised, Exception):
                sim.failure_origins.note(service, raised, wraps=operation == "call")
            raise
        if self._records:
            self._finishes(service.name, operation, "ok", None, sim.now - began)
        return result

    def failure(self, error: BaseException | None) -> Exception | None:
        """Return the error with which a crash or a fault replaces the call's own result, if any.

        Args:
            error: The exception with which the call's own code has ended.
        """
        call = self.open.get(self.sim.active_process)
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
        calls = [call for call in self.open.values() if call.dropped is None]
        faults = [
            each
            for each in self.sim.faults.active.values()
            if each.target is self._service and isinstance(each.fault, Crash | Outage)
        ]
        for call in calls:
            call.faults += faults
        self._drop(calls, why)

    def _pass_peak(self) -> None:
        self._peak = len(self.open)
        if self.on_peak is not None:
            self.on_peak(next(reversed(self.open.values())).process)

    def _drop(self, calls: list[OpenCall], why: str) -> None:
        # The newest calls end first, or they would be granted the slots of the older ones.
        for call in reversed(calls):
            call.dropped = Dropped(f"{self._subject} {why}")
            end = partial(self._end, call, call.dropped)
            # A service that records its calls may fail them itself, and must come first.
            Timer(self.sim, self.sim.now, end, last=not self._records, first=self._records)

    def _end(self, call: OpenCall, dropped: Dropped) -> None:
        process = call.process
        process.take_result()
        if self.open.get(process) is not call:
            return
        awaited = lowlevel.awaited_by(process)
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
