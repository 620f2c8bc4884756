"""Network link between a caller and a service."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any, ClassVar

from foundation_lab.distributions.distribution import as_distribution
from foundation_lab.errors import ConnectionLost, DeadlinePassed
from foundation_lab.faults import (
    Impairments,
    Latency,
    LostRequest,
    LostResponse,
    Partition,
    Reset,
    broken,
)
from foundation_lab.services.service import CountingService
from foundation_lab.simulation.calls.invocation import invoke
from foundation_lab.simulation.kernel.service_calls import entrance
from foundation_lab.simulation.open_work import stating_call
from foundation_lab.telemetry import events
from foundation_lab.units.quantities import Duration, PositiveSeconds, Share, converts_arguments

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.faults import Fault
    from foundation_lab.simulation.engine import Simulation


class NetworkLink(CountingService):
    """A network link between a caller and a service, with latency and packet loss.

    Supported faults: `Latency` (once per call, on the way to the service), `LostRequest`,
    `LostResponse`, `Reset` and `Partition`. A `Reset` with `after` set lets the service work for
    that many seconds, then breaks the connection and cancels the work. Without `after`, it breaks
    the connection when the response is sent.

    A call goes through five stages: (1) faults on the way to the service (`LostRequest`,
    `Partition`, `Latency`); (2) latency and loss of the request; (3) the service's work; (4) faults
    on the way back (`LostResponse`, `Partition`); (5) latency and loss of the response. For each
    message, latency is drawn first and loss second, from the random streams
    ``network_link.<name>.latency`` and ``.loss``. `ConnectionLost` and `DeadlinePassed` do not
    travel back, because no caller is left to receive them.

    ``network_link.lost`` reports only the link's own `loss`; a message that a fault drops appears
    as ``fault.struck``. After a lost response, the service has already done its work.

    Args:
        sim: The simulation.
        name: Name of the link, recorded as `service_id` in its events.
        latency: One-way latency in seconds, as a number or a distribution.
        loss: Probability from 0 to 1 that a message is lost, applied in each direction.
        detect_after: Seconds until a lost message raises `ConnectionLost` in the caller. By
            default, the loss is never detected.

    Examples:
        >>> from foundation_lab import Backend, NetworkLink, Simulation
        >>> sim = Simulation(seed=1)
        >>> db, net = Backend(sim, "db", service_time=1), NetworkLink(sim, "net", latency=0.25)
        >>> answer = sim.run(sim.process(net.call(db.request)))
        >>> sim.now  # round trip plus service time
        1.5
    """

    kind: ClassVar[str] = "network_link"
    _traits = ("slows",)
    CallStarted = events.network_link.Started
    Finished = events.network_link.Finished
    Delivered = events.network_link.Delivered
    Lost = events.network_link.Lost
    possible_faults: ClassVar[tuple[type[Fault], ...]] = (
        Latency,
        LostRequest,
        LostResponse,
        Reset,
        Partition,
    )

    @converts_arguments
    def __init__(
        self,
        sim: Simulation,
        name: str,
        *,
        latency: Duration = 0.0,
        loss: Share = 0.0,
        detect_after: PositiveSeconds | None = None,
    ) -> None:
        self.loss = loss
        self.latency = as_distribution(latency, "latency")
        self.detect_after = detect_after
        self.in_flight = 0
        self.impairments = Impairments(self.possible_faults)
        self._times = sim.stream(f"network_link.{name}.latency")
        self._losses = sim.stream(f"network_link.{name}.loss")
        super().__init__(sim, name)
        self._delivers = sim.telemetry.emitting(events.network_link.Delivered)

    @entrance
    @stating_call("_arrived")
    def call(self, fn: Callable[[], Any]) -> Generator[Any, Any, Any]:
        """Call `fn` at the far end of the link (``yield from``).

        Returns:
            The result of `fn`. An error of `fn` travels back over the link, too.

        Raises:
            ConnectionLost: A message was lost, and the caller has detected it.
            ConnectionReset: A fault broke the connection.
            ServiceDown: The link is down. Calls already in progress continue.
        """
        _arrived = self.sim.now
        with self.ending_with(events.network_link.Finished):
            self._emit(events.network_link.Started(self.name))
            self.require_up()
            self.in_flight += 1
            try:
                return (yield from self._there_and_back(fn))
            finally:
                self.in_flight -= 1

    def fault_changed(self) -> None:
        """Do nothing: each message checks the active faults itself."""

    # -- private -------------------------------------------------------------------------------

    def _there_and_back(self, fn: Callable[[], Any]) -> Generator[Any, Any, Any]:
        """Take a call through its five stages (``yield from``)."""
        if self.impairments.active:
            yield from self.impairments.arrive()
        yield from self._pass("request")
        result, error = None, None
        try:
            result = yield from self._at_the_far_end(fn)
        except self.sim.failures as raised:
            if isinstance(raised, DeadlinePassed | ConnectionLost):
                raise  # no answer: the caller or the connection is gone
            error = raised
        if self.impairments.active:
            yield from self.impairments.answer()
        yield from self._pass("answer")
        if error is not None:
            try:
                raise error
            finally:
                del error  # its traceback refers to this frame
        return result

    def _pass(self, direction: str) -> Generator[Any, Any, None]:
        """Deliver or lose a message in one direction (``yield from``)."""
        seconds = self.latency.sample(self._times)
        if self.loss and self._losses.random() < self.loss:
            self._emit(events.network_link.Lost(self.name, direction))
            if self.detect_after is None:
                yield self.sim.wait(f"an answer over link {self.name!r}: the {direction} was lost")
            else:
                yield self.detect_after
            raise ConnectionLost(f"link {self.name!r} lost the {direction}")
        if seconds > 0:
            yield seconds
        self._delivers(self.name, direction, seconds)

    def _at_the_far_end(self, fn: Callable[[], Any]) -> Generator[Any, Any, Any]:
        """Call `fn` over a connection that a fault may reset (``yield from``)."""
        resets = self.impairments.resets(math.inf) if self.impairments.active else []
        if not resets:
            return (yield from invoke(fn))
        after, first = min((instant, number) for number, (instant, _) in enumerate(resets))
        called_off = DeadlinePassed(f"link {self.name!r} was reset")
        if math.isfinite(after):
            try:
                with self.sim.deadline(after, called_off):
                    return (yield from invoke(fn))
            except DeadlinePassed as error:
                if error is not called_off:
                    raise
        else:
            yield from invoke(fn)
        raise broken(resets[first][1])
