"""Closed-form queueing models with a limited number of users."""

from __future__ import annotations

from collections.abc import Iterable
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

_LARGE = 1e200  # weights are scaled down from here on, long before a float overflows at 1e308


class ClosedQueue(NamedTuple):
    """Steady state of a queue with a fixed number of users.

    Attributes:
        throughput: Completed services per second.
        utilisation: Fraction of the servers that are busy, 0 to 1.
        mean_time: Mean response time in seconds, waiting and service.
        mean_number: Mean number of users who wait or are served; the others think.
        idle_probability: Fraction of the time in which all users think, 0 to 1.
    """

    throughput: float
    utilisation: float
    mean_time: float
    mean_number: float
    idle_probability: float

    def _blocks(self) -> list[Block]:
        return steady_state_of(self, "the queue with its users")

    def _repr_html_(self) -> str:
        return for_notebook(self._blocks())


@explains_keywords
def machine_repairman(
    users: int, think_time: float | str | timedelta, service_rate: float, servers: int = 1
) -> ClosedQueue:
    """Return the steady state of M/M/c//N: N users alternate between thinking and a request.

    Think times and service times are exponential. With one server, this is the machine repairman
    model.

    Source: Kleinrock, "Queueing Systems" volume 1 (1975), section 3.9 on the finite population:
    with k users at the servers, requests arrive at the rate (N - k) / Z and complete at the rate
    min(k, c) mu. The mean time follows from the interactive response time law.

    Args:
        users: N, 1 or more.
        think_time: Z, mean seconds between a response and the next request, above 0.
        service_rate: Services per second of one busy server, above 0.
        servers: Number of servers, 1 or more.

    Raises:
        ValueError: An argument is out of range.

    Examples:
        A single user never waits: 3 s of thinking alternate with 1 s of service.

        >>> queue = machine_repairman(users=1, think_time=3.0, service_rate=1.0)
        >>> queue.throughput, queue.utilisation, queue.mean_time, queue.mean_number
        (0.25, 0.25, 1.0, 0.25)
    """
    users = require_count("users", users, least=1)
    servers = require_count("servers", servers, least=1)
    think_time = positive_seconds("think_time", think_time)
    service_rate = require_positive("service_rate", service_rate)
    shares = _birth_and_death(
        (users - busy + 1) / (think_time * min(busy, servers) * service_rate)
        for busy in range(1, users + 1)
    )
    serving = sum(min(k, servers) * share for k, share in enumerate(shares))
    throughput = serving * service_rate
    return ClosedQueue(
        throughput=throughput,
        utilisation=serving / servers,
        mean_time=interactive_response_time(users, throughput, think_time),
        mean_number=users - throughput * think_time,
        idle_probability=shares[0],
    )


@explains_keywords
def interactive_response_time(
    users: int, throughput: float, think_time: float | str | timedelta
) -> float:
    """Return the mean response time R = N / X - Z of N users in a closed loop.

    It holds for all distributions. Source: Lazowska and others, "Quantitative System Performance"
    (1984), section 3.4: Little's law for the whole loop.

    Args:
        users: N, 1 or more.
        throughput: X, responses per second, above 0.
        think_time: Z, mean seconds between a response and the next request, 0 or more.

    Raises:
        ValueError: An argument is out of range.

    Examples:
        >>> interactive_response_time(users=10, throughput=2.0, think_time=4.0)
        1.0
    """
    users = require_count("users", users, least=1)
    throughput = require_positive("throughput", throughput)
    think_time = require_not_negative("think_time", seconds(think_time, "think_time"))
    return users / throughput - think_time


def _birth_and_death(ratios: Iterable[float]) -> list[float]:
    """Return the fraction of the time that a birth-death chain spends in each state.

    Args:
        ratios: For each state but the first: the rate into it, divided by the rate back.
    """
    weights = [1.0]
    for ratio in ratios:
        weights.append(weights[-1] * ratio)
        if weights[-1] > _LARGE:
            weights = [weight / _LARGE for weight in weights]
    total = sum(weights)
    return [weight / total for weight in weights]
