"""Peak EWMA: the load-balancing algorithm that weighs hosts by their measured latency."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

from foundation_lab.services.load_balancer.algorithm import PowerOfTwo
from foundation_lab.simulation.sums import sum_in_order
from foundation_lab.units.quantities import PositiveSeconds, converts_arguments

if TYPE_CHECKING:
    from foundation_lab.services.load_balancer.hosts import Host

PENALTY: Final = (2**63 - 1 >> 16) / 1e9
"""Cost of a host with active requests but no known latency, in seconds: 39 hours."""

FORGOTTEN: Final = 1e-9
"""Decayed latencies below this many seconds count as unknown."""


class PeakLatency:
    """Moving average of the latency of one host, sensitive to peaks.

    A latency above the average replaces the average. A lower one is averaged in with the weight
    1 - exp(-Δt / τ), where Δt is the time since the last update and τ is `decay_time`. Each call
    of `at` is an update with a latency of 0 s, so the average decays with time, not with the number
    of responses.

    Source: Twitter's Finagle, com.twitter.finagle.loadbalancer.PeakEwma; Linkerd's is the same.

    Examples:
        >>> latency = PeakLatency(10.0, now=0.0)
        >>> latency.observe(2.0, now=0.0)
        >>> [round(latency.at(now), 3) for now in (0, 10, 20)]  # 2, 2/e, 2/e²
        [2.0, 0.736, 0.271]
    """

    __slots__ = ("_decay_time", "_seconds", "_seen")

    def __init__(self, decay_time: float, now: float) -> None:
        self._decay_time = decay_time
        self._seconds = 0.0
        self._seen = now

    def observe(self, duration: float, now: float) -> None:
        """Update the average with a request that took `duration` seconds."""
        if duration > self._seconds:
            self._seconds = duration
        elif now > self._seen:
            kept = math.exp((self._seen - now) / self._decay_time)
            self._seconds = self._seconds * kept + duration * (1 - kept)
        self._seen = now

    def at(self, now: float) -> float:
        """Return the decayed average in seconds; 0 if it is unknown."""
        self.observe(0.0, now)
        return self._seconds


def cost(latency: float, active: int) -> float:
    """Return the cost of one more request: latency times active requests, including the new one.

    A host with unknown latency costs nothing while it is idle, so that it gets a first request.
    While that request is active, the host costs more than any other, so that it is not overloaded.

    Examples:
        >>> cost(0.5, active=3), cost(0.0, active=0), cost(0.0, active=1) > 100_000
        (2.0, 0.0, True)
    """
    if latency == 0 and active:
        return PENALTY + active
    return latency * (active + 1)


class PeakEwma(PowerOfTwo):
    """Peak EWMA: picks the better of two random hosts by latency * (active requests + 1).

    A latency above a host's estimate replaces the estimate immediately. A lower one is averaged in
    with the weight ``1 - exp(-t / decay_time)``, where t is the time in seconds since the last
    update. Each comparison of hosts also averages in a latency of 0, so estimates decay over time.
    A host that has not responded yet has a cost of 0 while idle, and a penalty cost of 39 hours
    while it has active requests. If the hosts' weights differ, a host that has not responded gets
    the mean latency of the others instead.

    All requests count, including failed and interrupted ones, as in Finagle. A host that fails fast
    therefore seems fast; use an `OutlierDetector` to eject it.

    Args:
        decay_time: Seconds for a latency peak to decay to 1/e (37%). Finagle's default is 10 s.

    Examples:
        >>> from foundation_lab import Backend, LoadBalancer, PeakEwma, Simulation, Workload
        >>> from foundation_lab import constant_rate
        >>> sim = Simulation(seed=1)
        >>> hosts = [Backend(sim, "a", service_time=0.01), Backend(sim, "b", service_time=0.1)]
        >>> web = LoadBalancer(sim, "web", hosts, algorithm=PeakEwma(decay_time=10))
        >>> clients = Workload(sim, "clients", constant_rate(5), web.request)
        >>> sim.run(until=20)
        >>> sim.recording.frame(LoadBalancer.Picked)["host"].value_counts(sort=True).rows()
        [('a', 98), ('b', 1)]
    """

    name = "peak_ewma"

    @converts_arguments
    def __init__(self, decay_time: PositiveSeconds = 10.0) -> None:
        super().__init__()
        self.decay_time = decay_time
        self._latencies: dict[Host, PeakLatency] = {}

    def load(self, host: Host, now: float) -> float:
        """Return the load to compare: the `cost`."""
        return cost(self._latency(host, now), host.active)

    def loads(self, hosts: tuple[Host, ...], now: float) -> list[float]:
        """Return the load of each host: its latency times its active requests and the next one.

        A host with unknown latency gets the mean of the known latencies, so that its share of
        requests follows its weight.
        """
        latencies = [self._latency(host, now) for host in hosts]
        known = [latency for latency in latencies if latency >= FORGOTTEN]
        usual = sum_in_order(known) / len(known) if known else 1.0
        return [
            (latency if latency >= FORGOTTEN else usual) * (host.active + 1)
            for latency, host in zip(latencies, hosts, strict=True)
        ]

    def _latency(self, host: Host, now: float) -> float:
        latency = self._latencies.get(host)
        return 0.0 if latency is None else latency.at(now)

    def ended(self, host: Host, duration: float, now: float) -> None:
        """Update the latency of the host, whether the request succeeded or not."""
        latency = self._latencies.get(host)
        if latency is None:
            latency = self._latencies[host] = PeakLatency(self.decay_time, now)
        latency.observe(duration, now)

    def forget(self, host: Host) -> None:
        """Delete the state of a removed host."""
        super().forget(host)
        self._latencies.pop(host, None)

    def forget_all(self) -> None:
        """Delete the credit and the latencies of all hosts."""
        super().forget_all()
        self._latencies.clear()
