"""Estimates how often a scenario repeats something after a failure: deliveries, attempts, requests.

A call that fails at once takes no time. Only the pause before its repetition then lets the clock
advance, so a tiny pause makes a run that never ends, although it has few requests.
"""

from __future__ import annotations

import math
from statistics import median
from typing import TYPE_CHECKING, Any, NamedTuple

from foundation_lab.scenario.checks.load_steps import occurrences
from foundation_lab.scenario.sections.base.distributions import distribution
from foundation_lab.scenario.sections.services.server import behind
from foundation_lab.scenario.sections.workloads import ClosedLoopSpec
from foundation_lab.simulation.engine import Simulation

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from foundation_lab.scenario.checks.call_graph import CallGraph
    from foundation_lab.scenario.model import Scenario

UNLIMITED = 1_000_000
"""The number of attempts or deliveries from which a limit is meant as "until it works"."""

LATE_ATTEMPTS = range(900, 1000)
"""The attempts whose delays stand for those of a long loop; by then a backoff is at its cap."""

TINY_PAUSE = 1e-5
"""Seconds below which a pause is shorter than any round trip, so it cannot be meant to wait."""


class Repetitions(NamedTuple):
    """How often one part of a scenario repeats a call up to the horizon.

    Attributes:
        part: The path of the key that sets the pause.
        expected: The number for the failures that the scenario states: outages, crashes, error
            rates of 1, and tiny timeouts.
        possible: The number for a single message or call, if it fails at once all the time; for
            all messages if a tiny pause follows a service that may refuse them.
        what: The unit of the numbers.
    """

    part: str
    expected: float
    possible: float
    what: str


DELIVERIES = "deliveries of failing messages"
ATTEMPTS = "attempts of a failing call"
FAILING_REQUESTS = "requests that fail immediately"

REMEDIES = {
    DELIVERIES: "Increase retry_delay or lower max_deliveries",
    ATTEMPTS: "Increase the delay or lower max_attempts",
    FAILING_REQUESTS: "Increase think_time",
}


def repetitions(
    scenario: Scenario, graph: CallGraph, rate_of: Callable[[str], float]
) -> Iterator[Repetitions]:
    """Yield the repetitions of each consumer, retry, hedge and closed loop.

    Args:
        scenario: The scenario.
        graph: Its calls.
        rate_of: Returns the mean number of requests per second that reach a service.
    """
    horizon = scenario.horizon
    service: Any
    for name, service in scenario.services.items():
        if service.tag() == "consumer":
            yield _deliveries(scenario, name, graph, rate_of)
        elif service.tag() == "retry" and service.max_attempts >= UNLIMITED:
            cap = math.inf if service.max_delay is None else service.max_delay
            pause = min(_late_delay(service.backoff), cap)
            possible = _rounds(service.total_timeout or horizon, pause)
            yield Repetitions(f"services.{name}.backoff", 0.0, possible, ATTEMPTS)
        elif service.tag() == "hedge" and service.max_attempts >= UNLIMITED:
            possible = _rounds(horizon, service.delay)
            yield Repetitions(f"services.{name}.delay", 0.0, possible, ATTEMPTS)
    for name, workload in scenario.workloads.items():
        if isinstance(workload, ClosedLoopSpec):
            pause = distribution(workload.think_time).mean
            seconds_down = _seconds_down(scenario, workload.call, graph, pause)
            expected = workload.users * _rounds(seconds_down, pause)
            yield Repetitions(f"workloads.{name}.think_time", expected, 0.0, FAILING_REQUESTS)


def _deliveries(
    scenario: Scenario, name: str, graph: CallGraph, rate_of: Callable[[str], float]
) -> Repetitions:
    consumer: Any = scenario.services[name]
    scalers = (each for each in scenario.services.values() if each.tag() == "autoscaler")
    sizes = [consumer.concurrency, *(each.maximum for each in scalers if each.replicas == name)]
    queue: Any = scenario.services[consumer.queue]
    pause, end = _late_delay(queue.retry_delay), consumer.call[-1]
    lifetime = min(scenario.horizon, queue.ttl or math.inf)

    def in_a_period(seconds: float, work: float) -> float:
        """Return the deliveries in a period in which each fails after `work` seconds."""
        each = _rounds(min(seconds, lifetime), pause + work, queue.max_deliveries)
        if not each:
            return 0.0
        messages = rate_of(consumer.queue) * seconds / 2  # the mean number that has piled up
        handled = max(sizes) * seconds / work if work else math.inf
        return float(min(messages * each, handled))

    expected = in_a_period(_seconds_down(scenario, consumer.call, graph, pause), 0.0)
    policies: list[Any] = [scenario.services[name] for name in consumer.call[:-1]]
    timeout = min((each.seconds for each in policies if each.tag() == "timeout"), default=math.inf)
    hosts = behind(end.partition(".")[0], scenario.services)
    work = graph.seconds(end)
    always_times_out = timeout < min(work, TINY_PAUSE)
    if always_times_out or all(getattr(host, "error_rate", 0) == 1 for host in hosts):
        expected += in_a_period(scenario.horizon, min(timeout, work))
    possible = _rounds(lifetime, pause, queue.max_deliveries)
    if pause < TINY_PAUSE and any("refuses" in each.traits for each in policies):
        possible = max(possible, in_a_period(scenario.horizon, 0.0))
    return Repetitions(f"services.{consumer.queue}.retry_delay", expected, possible, DELIVERIES)


def _rounds(seconds: float, pause: float, most: float | None = None) -> float:
    """Return the number of pauses in some seconds; 0 without a pause, which a run detects."""
    limit = math.inf if most is None or most >= UNLIMITED else most
    return min(seconds / pause, limit) if pause else 0.0


def _late_delay(delay: Any) -> float:
    """Return the usual seconds of a number or a backoff, after many failures."""
    if isinstance(delay, int | float):
        return delay
    backoff, stream = delay.build().begin(), Simulation().stream("backoff")
    delays = [0.0]
    for attempt in range(1, LATE_ATTEMPTS.stop):
        delays.append(backoff.delay(attempt, delays[-1], stream))
    return median(delays[LATE_ATTEMPTS.start :])


def _seconds_down(scenario: Scenario, call: Sequence[str], graph: CallGraph, pause: float) -> float:
    """Return for how long outages and crashes make a call fail at once.

    Services behind the last one count only with a tiny pause, since a fallback may hide them.
    """
    end = call[-1]
    looks_behind = pause < TINY_PAUSE and not graph.own_seconds(end)
    reached = [*call, *graph.visits[end]] if looks_behind else call
    names = {name.partition(".")[0] for name in reached}
    is_supervised = any(each.tag() == "supervisor" for each in scenario.services.values())
    seconds = 0.0
    fault: Any
    for fault in scenario.faults:
        if fault.tag() not in {"outage", "crash"}:
            continue
        targets = {fault.service, *(fault.services or ()), *scenario.nodes.get(fault.node, ())}
        if names & targets:
            when = occurrences(fault.time(), scenario.horizon)
            length = getattr(fault, "down_for", None) or when.duration
            if fault.tag() == "crash" and length == math.inf and is_supervised:
                length = 0.0  # the supervisor restarts the service
            seconds += when.number * min(length, max(scenario.horizon - when.first, 0))
    return min(seconds, scenario.horizon)
