"""Requests: calls with the start, outcome and latency that the client observes.

Latency counts from the intended send time and includes the wait for a connection at the client.
Measured from the actual send time, it would omit the delay of exactly the slowest requests
("coordinated omission": Gil Tene, "How NOT to Measure Latency", 2015).
"""

from __future__ import annotations

import math
from functools import partial
from inspect import getgeneratorlocals
from typing import TYPE_CHECKING, Any, ClassVar

from msgspec.structs import replace

from foundation_lab.simulation.calls.invocation import error_name, invoke
from foundation_lab.simulation.checks.mistakes import hint_for, unstarted_call_in
from foundation_lab.simulation.open_work import OpenItem, stating
from foundation_lab.telemetry import events
from foundation_lab.telemetry.context import NO_CAUSE, Context, RequestAttributes
from foundation_lab.workloads.attributes import Attributes, drawing

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.kernel.process import Process
    from foundation_lab.simulation.resources.slots import Slots


class RequestCounter:
    """Counts the requests that a client has sent, and those that have ended.

    `draw` returns the attributes of a new request, if requests have any.
    """

    __slots__ = ("client", "finished", "finishes", "sent", "sim", "starts")

    def __init__(
        self, sim: Simulation, client: str, draw: Callable[[], dict[str, str]] | None = None
    ) -> None:
        self.sim = sim
        self.client = client
        self.sent = 0
        self.finished = 0
        self.starts: Callable[[str], object] = sim.telemetry.emitting(events.request.Started)
        if draw is not None:
            self.starts = partial(_start_described, sim, draw, self.starts)
        self.finishes = sim.telemetry.emitting(events.request.Finished)


def _start_described(
    sim: Simulation,
    draw: Callable[[], dict[str, str]],
    starts: Callable[[str], object],
    client: str,
) -> None:
    drawn = draw()
    _give_attributes(sim, RequestAttributes(drawn, client))
    starts(client)
    sim.telemetry.emit(events.request.Described(client, drawn))


def _give_attributes(sim: Simulation, attributes: RequestAttributes) -> None:
    emitter = sim.telemetry.running
    emitter.context = replace(emitter.context, attributes=attributes)


def request(
    sim: Simulation, client: str, call: Callable[[], Any], *, attributes: Attributes | None = None
) -> Generator[Any, Any, str]:
    """Make one request, and return its outcome (``yield from``).

    A failure of the simulated system is an outcome; a bug is raised. The request gets its own
    correlation id, unless it has no `attributes` and the running process already serves a request.

    Like a workload, this function emits ``request.started`` and ``request.finished``.

    Args:
        sim: The simulation.
        client: Name of the client.
        call: Makes the call; returns a generator, a SimPy event, or a plain value.
        attributes: Labels such as ``{"tenant": "acme"}``, as for a `Workload`.

    Returns:
        ``ok``, ``error``, ``timeout``, ``rejected`` or ``cancelled``.

    Examples:
        >>> from foundation_lab import Backend, Simulation, request
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1, error_rate=1)
        >>> sim.run(sim.process(request(sim, "web", db.request)))
        'error'
    """
    telemetry = sim.telemetry
    draw = None if attributes is None else drawing(sim, client, attributes)
    # A recording finds attributes by the correlation id, so other attributes need another id.
    is_new = draw is not None or telemetry.running.context.correlation_id is None
    with telemetry.context(correlation_id=sim.request_id_maker(client)() if is_new else None):
        if is_new:
            _give_attributes(sim, RequestAttributes({}, client))
        return (yield from entered(RequestCounter(sim, client, draw), call))


@stating(lambda own: OpenItem("requests", own["client"], float(own["started"])))
def entered(ledger: RequestCounter, call: Callable[[], Any]) -> Generator[Any, Any, str]:
    """Make one request, as `request` does, and count its end in a ledger."""
    sim, client, finishes = ledger.sim, ledger.client, ledger.finishes
    started = sim.now
    ledger.starts(client)
    failure: BaseException | None = None
    try:
        result = yield from invoke(call)
        if result is not None:
            if callable(result):
                from foundation_lab.simulation.checks import uncalled_functions  # noqa: PLC0415  (for a fast start)

                is_instant = sim.now == started
                uncalled_functions.check_request(
                    sim.end_of_run_checks, call, result, is_instant=is_instant
                )
            listed = unstarted_call_in(result) if type(result) in {list, tuple} else None
            del result
            if listed is not None and listed() is None:
                sim.end_of_run_checks.note_skipped_work(
                    f"A request from {client!r} returned a list or tuple of calls, which never "
                    "started. Write a function that makes each call with 'yield from'."
                )
    except sim.endings as error:
        failure = error
    except BaseException as error:
        ledger.finished += 1
        del ledger
        finishes(client, sim.outcome_of(error), error_name(error), sim.now - started)
        if isinstance(error, Exception) and not hint_for(error):
            error.add_note(
                f"Raised in a request from {client!r} at t={sim.now:g} s. Unexpected exceptions "
                "are treated as bugs and stop the run. To simulate a failure, raise a ServiceError "
                "such as BackendError, or declare this type with "
                f"Simulation(failures=({error_name(error)},))."
            )
        raise
    ledger.finished += 1
    del ledger  # `is_open` looks for it, also while the event is handled
    if failure is None:
        finishes(client, "ok", None, sim.now - started)
        return "ok"
    outcome = sim.outcome_of(failure)
    finishes(client, outcome, error_name(failure), sim.now - started)
    return outcome


def is_open(generator: Any, ledger: RequestCounter) -> bool:
    """Return whether a generator is an unfinished request of a ledger."""
    if getattr(generator, "gi_code", None) is not entered.__code__:
        return False
    return getgeneratorlocals(generator).get("ledger") is ledger


def over(
    connections: Slots,
    sim: Simulation,
    call: Callable[[], Any],
    delays: Callable[[float], int],
) -> Generator[Any, Any, Any]:
    """Make a call over one of several connections, first come, first served (``yield from``).

    If the call had to wait, `delays` is called with the seconds.
    """
    turn, delay = connections.claim(), None
    if turn is not None:
        arrival = sim.now
        yield from connections.wait(turn)
        delay = sim.now - arrival
    try:
        if delay is not None:
            delays(delay)
        return (yield from invoke(call))
    finally:
        connections.release()


# -- Base class of workloads -----------------------------------------------------------------------


class Sender:
    """Base class of workloads; arguments as for `Workload`."""

    kind: ClassVar[str] = "workload"

    def __init__(
        self,
        sim: Simulation,
        name: str,
        *,
        node: str | None = None,
        attributes: Attributes | None = None,
    ) -> None:
        draw = None if attributes is None else drawing(sim, name, attributes)
        self.sim = sim
        self.name = name
        sim.add(self)
        self._node = sim.telemetry.running.context.node if node is None else node
        self._ledger = RequestCounter(sim, name, draw)
        self._client_only = RequestAttributes({}, name)  # until a request has drawn its own
        self._asking: dict[Process, Generator[Any, Any, str]] = {}

    @property
    def sent(self) -> int:
        """Number of requests sent so far."""
        return self._ledger.sent

    @property
    def finished(self) -> int:
        """Number of requests that have ended, with any outcome."""
        return self._ledger.finished

    @property
    def in_flight(self) -> int:
        """Number of requests that have not ended."""
        return self._ledger.sent - self._ledger.finished

    @property
    def status(self) -> str:
        """Number of requests sent, in words."""
        return f"{self.sent:,} sent"

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold.

        Each request that was sent has ended, or a living process waits for it.
        """
        running = [process.generator for process in self.sim.living()]
        running += [each for process, each in self._asking.items() if process.is_alive]
        alive = sum(is_open(generator, self._ledger) for generator in running)
        if self.sent == self.finished + alive:
            return []
        return [f"{self.sent} sent, but {self.finished} finished and {alive} in flight"]

    # -- private -------------------------------------------------------------------------------

    def _request(self, call: Callable[[], Any]) -> Generator[Any, Any, str]:
        """Make a request in the running process, which continues afterwards."""
        process = self.sim.running_process("a request")
        generator = self._asking[process] = entered(self._ledger, call)
        self._ledger.sent += 1
        try:
            return (yield from generator)
        finally:
            del self._asking[process]

    def _on_its_own(self, process: Process, request_id: str) -> None:
        process.context = Context(self._node, request_id, attributes=self._client_only)
        process.cause = NO_CAUSE


def load_factor(factor: float) -> float:
    """Return a load factor if it is a finite number from 0; otherwise raise `ValueError`."""
    if not (math.isfinite(factor) and factor >= 0):
        message = (
            f"factor={factor!r} is invalid. "
            "Expected a finite number >= 0, where 1 is the normal load."
        )
        raise ValueError(message)
    return float(factor)
