"""The signal bus delivers each signal to all its subscribers."""

from __future__ import annotations

from collections.abc import Callable
from itertools import count
from typing import TYPE_CHECKING, Any, ClassVar

import msgspec
import simpy

from foundation_lab.agents.agent import Agent
from foundation_lab.agents.network.participant import give
from foundation_lab.distributions.distribution import as_distribution
from foundation_lab.errors import UnknownName
from foundation_lab.simulation.calls.invocation import error_name, invoke
from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.waiting import DescribedWait
from foundation_lab.telemetry import events
from foundation_lab.units.quantities import Seconds, converts_arguments

if TYPE_CHECKING:
    from collections.abc import Generator

    from foundation_lab.distributions.distribution import Distribution
    from foundation_lab.simulation.engine import Simulation


class Signal(msgspec.Struct):
    """A published signal.

    Attributes:
        signal: The signal's name.
        signal_id: The signal's id, unique within its bus.
        body: The content.
        published_at: The virtual time of publication.
        subscribers: The subscribers that receive the signal.
        pending: The subscribers that have not handled it yet.
        failures: The errors of subscribers that could not handle it, by subscriber.
    """

    signal: str
    signal_id: str
    body: Any
    published_at: float
    subscribers: tuple[str, ...]
    pending: list[str]
    failures: dict[str, str]
    _sim: Any
    _processed: DescribedWait | None

    @property
    def processed(self) -> DescribedWait:
        """The event that all subscribers have handled the signal; ``yield`` it to wait."""
        if self._processed is not None:
            return self._processed
        past = DescribedWait(self._sim, f"signal {self.signal_id}")
        lowlevel.mark_triggered(past, self)
        lowlevel.mark_done(past)
        return past

    def _drop_event(self, _event: DescribedWait) -> None:
        self._processed = None  # its value is this signal, so the two would wait for a collection


class Subscription(msgspec.Struct, frozen=True):
    """A subscription to signals.

    Attributes:
        subscriber: An agent's id, or any other name.
        signal: The name of a signal, its first words, or ``*`` for all signals.
        handler: Called with each matching signal.
        agent: The agent, if the subscriber is one.
    """

    subscriber: str
    signal: str
    handler: Callable[[Signal], Any]
    agent: Agent | None


class SignalBus:
    """Delivers signals to subscribers.

    Args:
        sim: The simulation.
        name: The bus's name; unique among signal buses.
        latency: Seconds from publication to delivery: a number or a distribution, with a separate
            random stream for each subscriber.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.agents import SignalBus
        >>> sim = Simulation(seed=1)
        >>> bus = SignalBus(sim, latency=0.5)
        >>> _ = bus.subscribe("audit", "order", lambda signal: print(sim.now, signal.body))
        >>> _ = bus.publish("order.paid", 42)
        >>> sim.run()
        0.5 42
    """

    kind: ClassVar[str] = "signal_bus"
    Processed = events.signal.Processed

    @converts_arguments
    def __init__(
        self, sim: Simulation, name: str = "signals", *, latency: Seconds | Distribution = 0.0
    ) -> None:
        self.sim = sim
        self.name = name
        self.latency = as_distribution(latency, "latency")
        self.in_flight: dict[str, Signal] = {}
        self._ids = count(1)
        self._subscriptions: dict[str, Subscription] = {}
        sim.add(self)

    def subscribe(
        self, subscriber: str | Agent, signal: str, handler: Callable[[Signal], Any]
    ) -> None:
        """Call `handler` with every matching signal.

        If the handler fails or is interrupted (``cancelled``), the signal's `failures` records
        this. Any other exception is a bug and ends the run.

        Args:
            subscriber: A name, or an agent; an agent that is not running receives no signals.
            signal: The name of a signal, its first words, or ``*`` for all signals.
            handler: Returns a generator, a SimPy event, or a plain value.

        Raises:
            ValueError: The subscriber already has a subscription.
        """
        agent = subscriber if isinstance(subscriber, Agent) else None
        name = subscriber.agent_id if isinstance(subscriber, Agent) else subscriber
        if name in self._subscriptions:
            message = (
                f"{name!r} is already subscribed to signal bus {self.name!r}. "
                "Unsubscribe it first, or use a different name."
            )
            raise ValueError(message)
        self._subscriptions[name] = Subscription(name, signal, handler, agent)

    def unsubscribe(self, subscriber: str) -> None:
        """Cancel a subscription; signals in transit still arrive.

        Raises:
            UnknownName: The subscriber does not exist.
        """
        if subscriber not in self._subscriptions:
            raise UnknownName.among("subscriber", subscriber, self._subscriptions)
        del self._subscriptions[subscriber]

    def publish(self, signal: str, body: Any = None) -> Signal:
        """Send a signal to its subscribers and return it.

        Each subscriber handles the signal in its own process. ``signal.processed`` is emitted when
        all have finished, or at once if there are no subscribers.
        """
        receivers = [s for s in self._subscriptions.values() if covers(s.signal, signal)]
        names = [receiver.subscriber for receiver in receivers]
        signal_id = f"{self.name}-{next(self._ids)}"
        published = Signal(
            signal=signal,
            signal_id=signal_id,
            body=body,
            published_at=self.sim.now,
            subscribers=tuple(names),
            pending=names,
            failures={},
            _sim=self.sim,
            _processed=self.sim.wait(f"signal {signal_id} ({signal}) to be processed"),
        )
        self.in_flight[signal_id] = published
        for receiver in receivers:
            node = None if receiver.agent is None else receiver.agent.node
            with self.sim.telemetry.context(node=node):
                process = self.sim.process(
                    self._carry(published, receiver), name=receiver.subscriber
                )
                give(process, None)
        if not receivers:
            self._finish(published)
        return published

    # -- Component -----------------------------------------------------------------------------

    @property
    def status(self) -> str:
        """The number of signals in transit."""
        return f"{len(self.in_flight)} in flight"

    def violations(self) -> list[str]:
        """Return one sentence for each violated invariant."""
        return [
            f"signal {signal.signal_id} is in flight, but all subscribers have handled it"
            for signal in self.in_flight.values()
            if not signal.pending
        ]

    def __repr__(self) -> str:
        return f"<SignalBus {self.name!r}: {len(self._subscriptions)} subscribers, {self.status}>"

    # -- Private -------------------------------------------------------------------------------

    def _carry(self, signal: Signal, receiver: Subscription) -> Generator[Any, Any, None]:
        stream = self.sim.stream(f"signals.{self.name}.latency.{receiver.subscriber}")
        agent, life = receiver.agent, None
        try:
            yield self.sim.timeout(self.latency.sample(stream))
            if agent is not None and not agent.alive:
                signal.failures[receiver.subscriber] = f"receiver_{agent.state.value}"
            else:
                if agent is not None:
                    life = agent.adopt(self.sim.active_process)
                    if life.hold.is_on:
                        yield 0  # ends when the agent resumes
                yield from invoke(lambda: receiver.handler(signal))
        except self.sim.failures as error:
            signal.failures[receiver.subscriber] = error_name(error)
        except simpy.Interrupt:
            signal.failures[receiver.subscriber] = "cancelled"
        except GeneratorExit:
            if agent is None or life is None or not life.over:
                raise  # the simulation is being deleted
            signal.failures[receiver.subscriber] = f"receiver_{agent.state.value}"
        signal.pending.remove(receiver.subscriber)
        if not signal.pending:
            self._finish(signal)

    def _finish(self, signal: Signal) -> None:
        del self.in_flight[signal.signal_id]
        signal.processed.succeed(signal).callbacks.append(signal._drop_event)
        self.sim.telemetry.emit(
            events.signal.Processed(
                signal.signal,
                signal.signal_id,
                len(signal.subscribers),
                self.sim.now - signal.published_at,
            )
        )


def covers(wanted: str, signal: str) -> bool:
    """Return whether a subscription to `wanted` includes `signal`.

    >>> covers("order", "order.placed"), covers("order", "orders.placed"), covers("*", "any")
    (True, False, True)
    """
    return wanted in ("*", signal) or signal.startswith(f"{wanted}.")
