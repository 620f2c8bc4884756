"""Closed-form queueing models, for comparison with a simulation."""

from __future__ import annotations

from datetime import timedelta
from typing import NamedTuple

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.analytics.inputs.arguments import (
    positive_seconds,
    require_count,
    require_not_negative,
    require_positive,
)
from foundation_lab.analytics.queueing.figures import steady_state_of
from foundation_lab.documents.blocks import Block
from foundation_lab.documents.html import for_notebook
from foundation_lab.units.quantities import seconds


class QueueFigures(NamedTuple):
    """Steady state of a queue.

    Attributes:
        utilisation: Fraction of the servers that are busy, 0 to 1.
        wait_probability: Fraction of arrivals that have to wait, 0 to 1.
        mean_wait: Mean seconds between arrival and start of service.
        mean_time: Mean seconds in the system, waiting and service.
        mean_waiting: Mean length of the queue.
        mean_number: Mean number of arrivals in the system, waiting and in service.
    """

    utilisation: float
    wait_probability: float
    mean_wait: float
    mean_time: float
    mean_waiting: float
    mean_number: float

    def _blocks(self) -> list[Block]:
        return steady_state_of(self, "the queue")

    def _repr_html_(self) -> str:
        return for_notebook(self._blocks())


@explains_keywords
def erlang_b(offered_load: float, servers: int) -> float:
    """Return the fraction of arrivals that M/G/c/c rejects because all servers are busy.

    Source: Erlang (1917), by the recursion B(c) = a B(c - 1) / (c + a B(c - 1)), B(0) = 1, which
    does not overflow.

    Args:
        offered_load: Arrival rate times mean service time, in erlangs, 0 or more.
        servers: Number of servers, 0 or more.

    Raises:
        ValueError: The load is negative, or `servers` is not an integer of 0 or more.

    Examples:
        >>> erlang_b(offered_load=1.0, servers=2)
        0.2
    """
    offered_load = require_not_negative("offered_load", offered_load)
    servers = require_count("servers", servers, least=0)
    blocked = 1.0
    for count in range(1, servers + 1):
        blocked = offered_load * blocked / (count + offered_load * blocked)
    return blocked


@explains_keywords
def erlang_c(offered_load: float, servers: int) -> float:
    """Return the fraction of arrivals that have to wait in M/M/c.

    Source: Erlang (1917), through Erlang B: C = B / (1 - rho (1 - B)) with rho = load / servers.

    Args:
        offered_load: Arrival rate times mean service time, in erlangs, from 0 to below `servers`.
        servers: Number of servers, 1 or more.

    Raises:
        ValueError: The load is negative or reaches `servers`, or `servers` is not an integer of 1
            or more.

    Examples:
        >>> round(erlang_c(offered_load=1.0, servers=2), 12) == round(1 / 3, 12)
        True
    """
    offered_load = require_not_negative("offered_load", offered_load)
    servers = require_count("servers", servers, least=1)
    if offered_load >= servers:
        raise ValueError(
            f"offered_load={offered_load!r} must be less than servers={servers!r}, or the queue "
            "grows without limit. Add servers or reduce the load."
        )
    blocked = erlang_b(offered_load, servers)
    return blocked / (1 - offered_load / servers * (1 - blocked))


@explains_keywords
def mmc(arrival_rate: float, service_rate: float, servers: int) -> QueueFigures:
    """Return the steady state of M/M/c: Poisson arrivals, exponential service, unlimited queue.

    Source: Kleinrock, "Queueing Systems" volume 1 (1975): W_q = C / (c mu - lambda), and Little's
    law for the rest.

    Args:
        arrival_rate: Arrivals per second, from 0 to below `service_rate` times `servers`.
        service_rate: Services per second of one busy server, above 0.
        servers: Number of servers, 1 or more.

    Raises:
        ValueError: An argument is out of range, or the queue would grow without limit.

    Examples:
        >>> queue = mmc(arrival_rate=1.0, service_rate=1.0, servers=2)
        >>> queue.utilisation, round(queue.wait_probability, 6), round(queue.mean_wait, 6)
        (0.5, 0.333333, 0.333333)
    """
    arrival_rate = require_not_negative("arrival_rate", arrival_rate)
    service_rate = require_positive("service_rate", service_rate)
    servers = require_count("servers", servers, least=1)
    load = arrival_rate / service_rate
    waits = erlang_c(load, servers)
    mean_wait = waits / (servers * service_rate - arrival_rate)
    return _queue(arrival_rate, load / servers, waits, mean_wait, 1 / service_rate)


@explains_keywords
def mg1(
    arrival_rate: float, mean_service: float | str | timedelta, squared_variation: float
) -> QueueFigures:
    """Return the steady state of M/G/1: Poisson arrivals, one server, any distribution of service.

    The means hold for every non-preemptive queue discipline that ignores service times: first in
    first out, last in first out, random.

    Source: Pollaczek (1930) and Khinchine (1932): W_q = lambda E[S^2] / (2 (1 - rho)) with
    E[S^2] = (1 + c^2) E[S]^2.

    Args:
        arrival_rate: Arrivals per second, 0 or more.
        mean_service: Mean service time in seconds, above 0.
        squared_variation: c^2, the variance of the service time divided by the square of its mean:
            0 if constant, 1 if exponential, 1/k for Erlang-k, exp(sigma^2) - 1 for log-normal.

    Raises:
        ValueError: An argument is out of range, or the queue would grow without limit.

    Examples:
        >>> mg1(arrival_rate=1.0, mean_service=0.5, squared_variation=1.0).mean_wait
        0.5
    """
    arrival_rate = require_not_negative("arrival_rate", arrival_rate)
    mean_service = positive_seconds("mean_service", mean_service)
    load = _load(arrival_rate, mean_service)
    squared_variation = require_not_negative("squared_variation", squared_variation)
    remaining = arrival_rate * (1 + squared_variation) * mean_service**2 / 2
    return _queue(arrival_rate, load, load, remaining / (1 - load), mean_service)


@explains_keywords
def processor_sharing(
    arrival_rate: float,
    mean_service: float | str | timedelta,
    work: float | str | timedelta | None = None,
) -> float:
    """Return the mean seconds in the system of M/G/1-PS, where all arrivals share one server.

    Only the mean of the service time matters, not its distribution.

    Source: Kleinrock, "Queueing Systems" volume 2 (1976), section 4.4: T(x) = x / (1 - rho) for an
    arrival with x seconds of work.

    Args:
        arrival_rate: Arrivals per second, 0 or more.
        mean_service: Mean service time in seconds of an arrival that is alone, above 0.
        work: x, to get the mean for arrivals with this much work; by default `mean_service`.

    Raises:
        ValueError: An argument is out of range, or the server would be overloaded.

    Examples:
        >>> processor_sharing(arrival_rate=1.0, mean_service=0.5)
        1.0
    """
    arrival_rate = require_not_negative("arrival_rate", arrival_rate)
    mean_service = positive_seconds("mean_service", mean_service)
    load = _load(arrival_rate, mean_service)
    if work is None:
        work = mean_service
    work = require_not_negative("work", seconds(work, "work"))
    return work / (1 - load)


def _queue(
    rate: float, utilisation: float, waits: float, wait: float, service: float
) -> QueueFigures:
    """Return the steady state for a mean wait and service time; Little's law gives the lengths."""
    return QueueFigures(
        utilisation, waits, wait, wait + service, rate * wait, rate * (wait + service)
    )


def _load(arrival_rate: float, mean_service: float) -> float:
    load = arrival_rate * mean_service
    if load >= 1:
        raise ValueError(
            f"arrival_rate={arrival_rate!r} times mean_service={mean_service!r} must be less than "
            "1, or the queue grows without limit. Reduce one of them."
        )
    return load
