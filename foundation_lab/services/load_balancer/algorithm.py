"""Load-balancing algorithms: each picks the host of the next request.

An algorithm keeps its own state for each host, but has no clock: the balancer passes the time.
Names follow the systems that the algorithms come from: nginx (smooth weighted round robin), Envoy
(weights of the least-request policy) and Finagle (two choices).
"""

from __future__ import annotations

from bisect import bisect_right
from itertools import accumulate
from operator import add, truediv
from typing import TYPE_CHECKING, ClassVar

from foundation_lab.simulation.sums import sum_in_order
from foundation_lab.units.quantities import positive

if TYPE_CHECKING:
    import random
    from collections.abc import Iterable

    from foundation_lab.services.load_balancer.hosts import Host


Key = str | int | bytes
"""Routing key of a request; hashing algorithms send equal keys to the same host."""


class Algorithm:
    """Base class for load-balancing algorithms. Subclasses only need to implement `pick`.

    To learn from responses, also override `ended`.

    Attributes:
        name: The name of the algorithm in `LoadBalancer` and in scenario files.
        weighs: Whether the algorithm supports weights.
        warms: Whether the algorithm supports slow start.

    Examples:
        >>> from foundation_lab import Algorithm, Backend, LoadBalancer, Simulation
        >>> class FirstIdle(Algorithm):
        ...     def pick(self, hosts, now, key, stream):
        ...         return next((host for host in hosts if not host.active), hosts[-1])
        >>> sim = Simulation(seed=1)
        >>> hosts = [Backend(sim, name, service_time=1) for name in "ab"]
        >>> balancer = LoadBalancer(sim, "front", hosts, algorithm=FirstIdle())
        >>> requests = [sim.process(balancer.request()) for _ in range(3)]
        >>> sim.run()
        >>> sim.recording.frame(LoadBalancer.Picked)["host"].to_list()
        ['a', 'b', 'b']
    """

    name: ClassVar[str] = ""
    weighs: ClassVar[bool] = True
    warms: ClassVar[bool] = True

    def pick(
        self, hosts: tuple[Host, ...], now: float, key: Key | None, stream: random.Random
    ) -> Host:
        """Return the host for the next request.

        Args:
            hosts: The available hosts, at least one. The balancer passes the same tuple until a
                host or a weight changes. Each has a `name`, a `weight`, the number of its `active`
                requests, and as its `target` the backend itself.
            now: The virtual time in seconds.
            key: The routing key of the request.
            stream: The random number generator.
        """
        raise NotImplementedError(
            f"{type(self).__name__} must implement pick(self, hosts, now, key, stream) and return "
            "one of the hosts."
        )

    def ended(self, host: Host, duration: float, now: float) -> None:
        """Record that a request ended after `duration` seconds, successfully or not."""

    def forget(self, host: Host) -> None:
        """Delete the state of a removed host."""

    def forget_all(self) -> None:
        """Delete the state of all hosts."""

    def checked_weight(self, host: str, weight: float) -> float:
        """Return the weight if it is valid for a host.

        Raises:
            ValueError: The weight is not above 0, or the algorithm does not support weights.
        """
        if weight != 1 and not self.weighs:
            raise ValueError(
                f"Host {host!r} has weight={weight!r}, but {self.name} does not support weights. "
                "Use algorithm='weighted'."
            )
        return positive("weight", weight)

    def check_slow_start(self, seconds: float | None) -> None:
        """Check that the algorithm supports slow start, unless `seconds` is ``None``.

        Raises:
            ValueError: The algorithm does not support slow start.
        """
        if seconds is not None and not self.warms:
            raise ValueError(
                f"slow_start={seconds!r} is not supported by {self.name}. "
                "Remove it, or use a different algorithm."
            )


class Weights:
    """The weights of hosts, which are read again only if they may have changed.

    Attributes:
        values: The weight of each host.
        sums: The running totals of the weights.
        are_equal: Whether all hosts have the same weight.
    """

    def __init__(self) -> None:
        self.values: list[float] = []
        self.sums: list[float] = []
        self.are_equal = True
        self._hosts: tuple[Host, ...] = ()
        self._warming: list[int] = []

    def update(self, hosts: tuple[Host, ...], now: float) -> None:
        """Take the current weights of the hosts."""
        if hosts is not self._hosts:  # the balancer passes a new tuple after each change
            self._hosts = hosts
            self.values = [host.weight for host in hosts]
            self._warming = list(range(len(hosts)))
        if self._warming:
            for index in self._warming:
                self.values[index] = hosts[index].weight_at(now)
            self._warming = [at for at in self._warming if hosts[at].warming_since is not None]
            self.sums = list(accumulate(self.values))
            self.are_equal = len(set(self.values)) == 1


class RandomPick(Algorithm):
    """Picks a random host, with a probability proportional to its weight."""

    name = "random"

    def __init__(self) -> None:
        self._weights = Weights()

    def pick(
        self,
        hosts: tuple[Host, ...],
        now: float,
        key: Key | None,  # noqa: ARG002  (part of the interface)
        stream: random.Random,
    ) -> Host:
        """Return the host for the next request."""
        weights = self._weights
        weights.update(hosts, now)
        if weights.are_equal:
            return hosts[int(stream.random() * len(hosts))]
        place = stream.random() * weights.sums[-1]
        return hosts[bisect_right(weights.sums, place, hi=len(hosts) - 1)]


class RoundRobin(Algorithm):
    """Picks the hosts in turn, without weights."""

    name = "round_robin"
    weighs = False
    warms = False

    def __init__(self) -> None:
        self._next = 0

    def pick(
        self,
        hosts: tuple[Host, ...],
        now: float,  # noqa: ARG002  (part of the interface)
        key: Key | None,  # noqa: ARG002
        stream: random.Random,  # noqa: ARG002
    ) -> Host:
        """Return the host for the next request."""
        index = self._next if self._next < len(hosts) else 0
        self._next = index + 1
        return hosts[index]

    def forget_all(self) -> None:
        """Restart with the first host."""
        self._next = 0


class SmoothRound:
    """Smooth weighted round robin: spreads the picks of each host evenly over a round.

    Every pick adds its weight to the credit of each host. The host with the highest credit (the
    first of equals) is picked, and the sum of the weights is subtracted from its credit. Hosts out
    of rotation keep their credit. Source: nginx, src/http/ngx_http_upstream_round_robin.c, and its
    commit 52327e0627f4.
    """

    def __init__(self) -> None:
        self._hosts: tuple[Host, ...] = ()
        self._credits: list[float] = []  # of those hosts
        self._set_aside: dict[Host, float] = {}

    def pick(self, hosts: tuple[Host, ...], weights: Iterable[float], total: float) -> Host:
        """Return the next host; the weights, whose sum is `total`, may change between picks."""
        if hosts is not self._hosts:
            self._change_to(hosts)
        self._credits = list(map(add, self._credits, weights))
        best = self._credits.index(max(self._credits))
        self._credits[best] -= total
        return hosts[best]

    def forget(self, host: Host) -> None:
        """Delete the credit of a removed host."""
        self._change_to(())
        self._set_aside.pop(host, None)

    def clear(self) -> None:
        """Delete the credit of all hosts."""
        self._hosts, self._credits, self._set_aside = (), [], {}

    def _change_to(self, hosts: tuple[Host, ...]) -> None:
        self._set_aside.update(zip(self._hosts, self._credits, strict=True))
        self._hosts = hosts
        self._credits = [self._set_aside.pop(host, 0.0) for host in hosts]


class _Scheduled(Algorithm):
    """Base class of algorithms with a `SmoothRound`."""

    def __init__(self) -> None:
        self._schedule = SmoothRound()
        self._weights = Weights()

    def forget(self, host: Host) -> None:
        """Delete the state of a removed host."""
        self._schedule.forget(host)

    def forget_all(self) -> None:
        """Delete the credit of all hosts."""
        self._schedule.clear()


class SmoothWeighted(_Scheduled):
    """Picks hosts by weighted round robin, as in nginx; see `SmoothRound`."""

    name = "weighted"

    def pick(
        self,
        hosts: tuple[Host, ...],
        now: float,
        key: Key | None,  # noqa: ARG002  (part of the interface)
        stream: random.Random,  # noqa: ARG002
    ) -> Host:
        """Return the host for the next request."""
        weights = self._weights
        weights.update(hosts, now)
        return self._schedule.pick(hosts, weights.values, weights.sums[-1])


class LeastRequest(_Scheduled):
    """Base class of algorithms that compare the load of hosts.

    If all weights are equal, `least` picks the host. Otherwise a `SmoothRound` does, with the
    weight of each host divided by its load, so that a host with a small weight still gets some
    requests.
    Source: Envoy, "Weighted least request"
    (https://www.envoyproxy.io/docs/envoy/latest/intro/arch_overview/upstream/load_balancing/load_balancers),
    with its default `active_request_bias` of 1.
    """

    def pick(
        self,
        hosts: tuple[Host, ...],
        now: float,
        key: Key | None,  # noqa: ARG002  (part of the interface)
        stream: random.Random,
    ) -> Host:
        """Return the host for the next request."""
        weights = self._weights
        weights.update(hosts, now)
        if weights.are_equal:
            self._schedule.clear()
            return self.least(hosts, now, stream)
        effective = list(map(truediv, weights.values, self.loads(hosts, now)))
        # Normalised, so that credit keeps its value when the load changes.
        total = sum_in_order(effective)
        shares = [weight / total for weight in effective]
        return self._schedule.pick(hosts, shares, sum_in_order(shares))

    def least(self, hosts: tuple[Host, ...], now: float, stream: random.Random) -> Host:
        """Return the host with the least load among all hosts or a sample."""
        raise NotImplementedError

    def loads(self, hosts: tuple[Host, ...], now: float) -> list[float]:  # noqa: ARG002
        """Return the load of each host: its active requests including the next one."""
        return [host.active + 1.0 for host in hosts]


class LeastLoaded(LeastRequest):
    """Picks the host with the fewest active requests ("join the shortest queue").

    Ties are broken at random.
    """

    name = "least_loaded"

    def least(
        self,
        hosts: tuple[Host, ...],
        now: float,  # noqa: ARG002  (part of the interface)
        stream: random.Random,
    ) -> Host:
        """Return the host with the fewest active requests."""
        fewest = min({host.active for host in hosts})
        best = [host for host in hosts if host.active == fewest]
        return best[0] if len(best) == 1 else best[int(stream.random() * len(best))]


class PowerOfTwo(LeastRequest):
    """Picks the less loaded of two random hosts; the first one if their loads are equal.

    The two hosts are always different, as in Finagle (finagle-core,
    loadbalancer/p2c/P2CPick.scala). Source of the idea: Mitzenmacher, "The power of two choices in
    randomized load balancing", 1996.
    """

    name = "power_of_two"

    def least(self, hosts: tuple[Host, ...], now: float, stream: random.Random) -> Host:
        """Return the less loaded of two random hosts."""
        count = len(hosts)
        if count == 1:
            return hosts[0]
        first = int(stream.random() * count)
        second = int(stream.random() * (count - 1))
        one, other = hosts[first], hosts[second + (second >= first)]
        return one if self.load(one, now) <= self.load(other, now) else other

    def load(self, host: Host, now: float) -> float:  # noqa: ARG002  (subclasses use the time)
        """Return the load to compare: the number of active requests."""
        return host.active
