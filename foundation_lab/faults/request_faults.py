"""Faults of single requests: delays, errors, hangs, resets and losses."""

from __future__ import annotations

import math
from collections.abc import Collection, Sequence
from typing import TYPE_CHECKING, Any, ClassVar

from msgspec.structs import force_setattr

from foundation_lab.distributions.distribution import Distribution
from foundation_lab.faults.fault import Impairment, drawn, seconds_are_wrong, share_is_wrong
from foundation_lab.telemetry.fault_kinds import LOSS, Traits
from foundation_lab.units.quantities import Seconds, Share

if TYPE_CHECKING:
    import random
    from collections.abc import Iterator

    from foundation_lab.faults.fault import Wrong


class RequestFault(Impairment, frozen=True, kw_only=True):
    """Base class of faults that affect each request with some probability.

    Attributes:
        probability: Probability that a request is affected.
    """

    probability: Share = 1.0

    @property
    def chance(self) -> float:
        """The probability that a request is affected."""
        return self.probability

    def wrong(self) -> Iterator[Wrong]:
        """Return the invalid parameters."""
        yield from share_is_wrong("probability", self.probability)


class Latency(RequestFault, frozen=True, kw_only=True):
    """Delays requests on their way to the service. They do not occupy a slot while delayed.

    The parameters follow Toxiproxy's `latency` toxic (toxics/latency.go).

    Overlapping latency faults add up.

    Attributes:
        delay: Seconds of delay, as a number or a distribution.
        jitter: Maximum deviation from the delay in seconds, uniformly distributed in both
            directions. The total delay is never negative.

    Examples:
        >>> from foundation_lab import Backend, Latency, Simulation, inject, request
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1)
        >>> ids = inject(sim, db, Latency(delay=0.5))
        >>> sim.run(sim.process(request(sim, "web", db.request))), sim.now
        ('ok', 1.5)
    """

    kind: ClassVar[str] = "latency"

    delay: Seconds | Distribution
    jitter: Seconds = 0.0

    def wrong(self) -> Iterator[Wrong]:
        """Return the invalid parameters."""
        yield from RequestFault.wrong(self)
        yield from seconds_are_wrong("delay", self.delay)
        yield from seconds_are_wrong("jitter", self.jitter)

    def draw(self, stream: random.Random) -> float:
        """Return the delay of one request in seconds."""
        delay = drawn(self.delay, stream, "delay")
        if self.jitter:
            delay = max(0.0, delay + self.jitter * (2 * stream.random() - 1))
        return delay


class ErrorRate(Impairment, frozen=True, kw_only=True):
    """Makes requests fail at random, in addition to the service's own errors.

    A request is served, and then fails with `BackendError`.

    Attributes:
        rate: Probability that a request fails.

    Examples:
        >>> from foundation_lab import Backend, ErrorRate, Simulation, inject, request
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1)
        >>> ids = inject(sim, db, ErrorRate(rate=1))
        >>> sim.run(sim.process(request(sim, "web", db.request))), sim.now
        ('error', 1.0)
    """

    kind: ClassVar[str] = "error_rate"

    rate: Share

    @property
    def chance(self) -> float:
        """The probability that a request is affected."""
        return self.rate

    def wrong(self) -> Iterator[Wrong]:
        """Return the invalid parameters."""
        yield from share_is_wrong("rate", self.rate)


class Hang(RequestFault, frozen=True, kw_only=True):
    """Makes requests hang: each keeps its slot until the caller gives up.

    A request that continues after the fault is served in full.

    Attributes:
        release: Whether hung requests resume when the fault ends. Otherwise, they hang until the
            caller gives up or the service goes down.

    Examples:
        >>> from foundation_lab import Backend, Hang, Simulation, Window, inject, request
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1)
        >>> ids = inject(sim, db, Hang(), when=Window(start=0, duration=10))
        >>> sim.run(sim.process(request(sim, "web", db.request))), sim.now
        ('ok', 11.0)
    """

    kind: ClassVar[str] = "hang"

    release: bool = True


class Reset(RequestFault, frozen=True, kw_only=True):
    """Resets connections mid-request, discarding the work and freeing the slot.

    The caller gets `ConnectionReset`. A request is not affected if it finishes before its reset is
    due, or if the fault has ended by the time the reset is due.

    It has the same effect as Toxiproxy's `reset_peer` toxic.

    Attributes:
        after: Seconds of service before the reset, as a number or a distribution. By default, it is
            uniformly distributed over the service time.

    Examples:
        >>> from foundation_lab import Backend, Reset, Simulation, inject, request
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1)
        >>> ids = inject(sim, db, Reset(after=0.25))
        >>> sim.run(sim.process(request(sim, "web", db.request))), sim.now
        ('error', 0.25)
    """

    kind: ClassVar[str] = "connection_reset"

    after: Seconds | Distribution | None = None

    def wrong(self) -> Iterator[Wrong]:
        """Return the invalid parameters."""
        yield from RequestFault.wrong(self)
        yield from seconds_are_wrong("after", self.after)

    def instant(self, stream: random.Random, service_time: float) -> float:
        """Return the seconds of service before the reset."""
        if self.after is None:
            place = stream.random()
            return service_time * place if math.isfinite(service_time) else math.inf
        return drawn(self.after, stream, "after")


class Loss(RequestFault, frozen=True, kw_only=True):
    """Base class of faults that leave a caller without an answer.

    Attributes:
        detect_after: Seconds until the caller receives `ConnectionLost`. By default, the caller
            waits for its own timeout.
    """

    traits: ClassVar[Traits] = LOSS

    detect_after: Seconds | None = None

    def wrong(self) -> Iterator[Wrong]:
        """Return the invalid parameters."""
        yield from RequestFault.wrong(self)
        yield from seconds_are_wrong("detect_after", self.detect_after)

    def wrong_on(self, target: Any) -> Iterator[Wrong]:
        """Return the parameters that are invalid for this target."""
        if self.detect_after is not None and Duplication in target.impairments.takes:
            yield (
                "detect_after",
                self.detect_after,
                "Agents are not notified of lost messages, so omit this argument.",
            )


class LostRequest(Loss, frozen=True, kw_only=True):
    """Drops requests before they reach the service, so they cause no work and occupy no slot.

    Examples:
        >>> from foundation_lab import Backend, LostRequest, Simulation, inject, request
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1)
        >>> ids = inject(sim, db, LostRequest(detect_after=5))
        >>> sim.run(sim.process(request(sim, "web", db.request))), sim.now
        ('error', 5.0)
    """

    kind: ClassVar[str] = "lost_request"


class LostResponse(Loss, frozen=True, kw_only=True):
    """Drops responses. The request counts as served and frees its slot, but the caller waits.

    Examples:
        >>> from foundation_lab import Backend, LostResponse, Simulation, inject, request
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1)
        >>> ids = inject(sim, db, LostResponse(detect_after=5))
        >>> sim.run(sim.process(request(sim, "web", db.request))), sim.now
        ('error', 6.0)
    """

    kind: ClassVar[str] = "lost_response"


class Partition(Loss, frozen=True, kw_only=True):
    """Drops all requests and responses. They are not recovered when the partition heals.

    A request is lost if it is sent during the fault. A response is lost if it is returned during
    the fault.

    Attributes:
        groups: Splits a network of agents instead, as in ``[["n1"], ["n0", "n2"]]``. Messages
            between different groups are dropped, and an agent in no group keeps all its links.

    Examples:
        >>> from foundation_lab import Backend, Partition, Simulation, Window, inject, request
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1)
        >>> ids = inject(sim, db, Partition(detect_after=30), when=Window(start=0, duration=10))
        >>> sim.run(sim.process(request(sim, "web", db.request))), sim.now
        ('error', 30.0)
    """

    kind: ClassVar[str] = "partition"

    groups: Sequence[Sequence[str]] | None = None

    def __post_init__(self) -> None:
        """Convert the groups to tuples, so that the fault is hashable."""
        if self.groups is not None:
            force_setattr(self, "groups", _as_groups(self.groups))
        Loss.__post_init__(self)

    def wrong(self) -> Iterator[Wrong]:
        """Return the invalid parameters."""
        yield from Loss.wrong(self)
        if self.groups is None:
            return
        names = [name for group in self.groups for name in group]
        if len(self.groups) < 2 or not all(self.groups):
            yield "groups", self.groups, "Expected at least two groups, none of them empty."
        elif len(set(names)) < len(names):
            yield "groups", self.groups, "List each agent only once."


def _as_groups(given: Any) -> tuple[tuple[str, ...], ...]:
    def is_list(value: object) -> bool:
        return isinstance(value, Collection) and not isinstance(value, str)

    is_nested = is_list(given) and all(map(is_list, given))
    if not (is_nested and all(isinstance(name, str) for group in given for name in group)):
        raise TypeError(
            f"groups={given!r} is invalid. Pass lists of agents' names, as in [['a'], ['b', 'c']]."
        )
    # The order of a set differs between processes, and would reach the recording.
    return tuple(
        tuple(sorted(each) if isinstance(each, set | frozenset) else each) for each in given
    )


class Duplication(RequestFault, frozen=True, kw_only=True):
    """Delivers messages between agents a second time.

    Examples:
        >>> from foundation_lab import Duplication, Simulation, inject
        >>> from foundation_lab.agents import AgentRegistry, Network
        >>> sim = Simulation(seed=1)
        >>> network, heard = Network(sim, latency=0.1), []
        >>> registry = AgentRegistry(sim, network=network)
        >>> ada = registry.register("ada")
        >>> bela = registry.register("bela", behaviour=lambda _, got: heard.append(got.body))
        >>> ids = inject(sim, bela, Duplication())
        >>> timer = sim.call_at(1, lambda: network.send("ada", "bela", "order", "tea"))
        >>> sim.run(until=2)
        >>> heard
        ['tea', 'tea']
    """

    kind: ClassVar[str] = "duplication"
