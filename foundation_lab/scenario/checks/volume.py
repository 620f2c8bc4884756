"""Estimates and limits the number of requests, sessions and checks in a scenario before it runs."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.checks import repetitions
from foundation_lab.scenario.checks.call_graph import CallGraph
from foundation_lab.scenario.checks.fault_growth import FEWER_TIMES, self_triggered
from foundation_lab.scenario.checks.load_steps import load_factors, occurrences
from foundation_lab.scenario.sections.base.distributions import distribution
from foundation_lab.scenario.sections.base.section import Section
from foundation_lab.scenario.sections.recorded_traffic.section import ReplaySpec
from foundation_lab.scenario.sections.services.backend import BackendSpec
from foundation_lab.scenario.sections.services.health import HealthMonitorSpec, WatchSpec
from foundation_lab.scenario.sections.services.server import with_endpoints
from foundation_lab.scenario.sections.workloads import (
    ClosedLoopSpec,
    TraceReplaySpec,
    UserSessionsSpec,
)
from foundation_lab.units.quantities import MOST_OBJECTS
from foundation_lab.workloads.arrivals import (
    ConstantRate,
    Counts,
    Poisson,
    Timestamps,
    VaryingRate,
)
from foundation_lab.workloads.bursts import Bootstrap, Switching

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.scenario.model import Scenario
    from foundation_lab.scenario.sections.workloads import WorkloadSpec
    from foundation_lab.workloads.arrivals import Arrivals

LARGE = 1e7
"""Number of requests, sessions or checks above which a run takes minutes and causes a warning."""

PERIODS = (
    "health_interval", "health_check_interval", "housekeeping_period", "sync_period",
    "polling_interval",
)  # fmt: skip
"""Keys of services and agents with the period of a repeated activity in seconds."""

ENDLESS = 1e9
"""Number of repetitions that is refused even if it is only possible: such a run takes days."""

INNER_PERIODS = (*PERIODS, "interval", "keepalive_time", "resend_interval")
"""Keys with such a period at any depth of services and agents; the activity may pause."""

WITH_STEPS = "requests (including load steps)"
SELF_TRIGGERED = "self-triggered occurrences"
PERIODIC = "periods"
REMEDIES = {
    WITH_STEPS: "Reduce the factor, count or duration of the load steps",
    SELF_TRIGGERED: FEWER_TIMES,
    PERIODIC: "Increase the period",
    **repetitions.REMEDIES,
}

MAX_PAGES = 1000
"""Number of pages of a session that the estimate follows."""

SAMPLES = 1000
"""Number of instants at which a varying rate is sampled."""


class Volume(NamedTuple):
    """The estimated load from one part of a scenario up to the horizon.

    Attributes:
        part: The path of the part, such as ``workloads.web``.
        number: The estimated number.
        what: The unit of `number`, such as ``requests``, ``sessions`` or ``checks``.
    """

    part: str
    number: float
    what: str

    def __str__(self) -> str:
        return f"{self.part}: about {self.number:,.2g} {self.what}"


def volumes(scenario: Scenario) -> Iterator[Volume]:
    """Yield the volume of each workload, repeated fault and periodic check, and of sessions.

    Repetitions after failures are included if there are very many.
    """
    horizon = scenario.horizon
    for name in scenario.workloads:
        yield _of_workload(scenario, name)
    for index, fault in enumerate(scenario.faults):
        if (number := occurrences(fault.time(), horizon).number) > 1:
            yield Volume(f"faults.{index}", number, "occurrences")
        elif number := self_triggered(scenario, fault):
            yield Volume(f"faults.{index}", number, SELF_TRIGGERED)
    parts: list[tuple[str, Section]] = [
        (f"services.{name}", service) for name, service in scenario.services.items()
    ]
    if scenario.agents is not None:
        parts.append(("agents", scenario.agents))
        held = scenario.agents.sessions
        number = horizon / held.interval
        yield Volume("agents.sessions", min(number, held.times or number), "sessions")
    for path, part in parts:
        for key in PERIODS:
            period = getattr(part, key, None)
            if period is not None:
                yield Volume(f"{path}.{key}", horizon / period, "checks")
        if isinstance(part, HealthMonitorSpec):
            periods = [each.interval for each in part.watch if isinstance(each, WatchSpec)]
            yield Volume(f"{path}.watch", sum(horizon / period for period in periods), "checks")
    yield from _of_repetitions(scenario)


def refuse_excessive_load(scenario: Scenario) -> None:
    """Raise an error if a run of the scenario would take too long.

    Raises:
        InvalidFile: The volume of a part exceeds `max_requests`, or load steps add too many users.
    """
    limit = scenario.max_requests
    endless = [
        f"{volume} in {scenario.horizon:g} s would exceed the limit of {limit:g} per run. "
        f"{REMEDIES.get(volume.what, 'Lower the rate or the horizon')}, or raise max_requests."
        for volume in volumes(scenario)
        if volume.number > limit
    ]
    if problems := endless or list(_too_many_users(scenario)):
        raise InvalidFile(*problems)


def call_rates(scenario: Scenario, workload: WorkloadSpec) -> list[tuple[Sequence[str], float]]:
    """Return each call of a workload with its mean rate (1/s) over the run, without load steps."""
    visits = _visits(workload)
    rate = _requests(scenario, workload, scenario.horizon) / scenario.horizon / sum(visits)
    return [(call, rate * each) for (_, call), each in zip(workload.calls(), visits, strict=True)]


def _of_repetitions(scenario: Scenario) -> Iterator[Volume]:
    """Yield what tiny pauses and periods repeat; the estimates are rough, so only large ones."""
    graph = CallGraph(with_endpoints(scenario.services))
    for each in repetitions.repetitions(scenario, graph, partial(_rate_of, scenario, graph)):
        if each.expected > LARGE or each.possible > ENDLESS:
            yield Volume(each.part, max(each.expected, each.possible), each.what)
    for key in ("services", "agents"):
        for path, period in _inner_periods(getattr(scenario, key), (key,)):
            is_counted = path[-1] in PERIODS and len(path) == (3 if key == "services" else 2)
            is_counted |= "watch" in path or path == ("agents", "sessions", "interval")
            if not is_counted and period and scenario.horizon / period > ENDLESS:
                yield Volume(".".join(path), scenario.horizon / period, PERIODIC)


def _inner_periods(value: object, path: tuple[str, ...]) -> Iterator[tuple[tuple[str, ...], float]]:
    """Yield the path and the seconds of each of the `INNER_PERIODS` in a part of a scenario."""
    if isinstance(value, Section):
        for key, each in value:
            if key in INNER_PERIODS and isinstance(each, int | float):
                yield (*path, key), each
            elif key not in {"endpoints", "discipline"}:  # large, or with an interval of no timer
                yield from _inner_periods(each, (*path, key))
    elif isinstance(value, dict | list):
        for place, each in value.items() if isinstance(value, dict) else enumerate(value):
            yield from _inner_periods(each, (*path, str(place)))


def _rate_of(scenario: Scenario, graph: CallGraph, service: str) -> float:
    """Return the mean number of requests per second that reach a service."""
    return sum(
        rate * graph.visits[call[-1]].get(service, 0.0)
        for workload in scenario.workloads.values()
        for call, rate in call_rates(scenario, workload)
    )


def _too_many_users(scenario: Scenario) -> Iterator[str]:
    for name, workload in scenario.workloads.items():
        if isinstance(workload, ClosedLoopSpec):
            periods = load_factors(scenario, name, _closed_rate(scenario, workload))
            users = _users(workload) * max(factor for _, factor in periods)
            if users > MOST_OBJECTS:
                yield (
                    f"workloads.{name}: Load steps would create {users:.2g} users, but the limit "
                    f"is {MOST_OBJECTS:,}. {REMEDIES[WITH_STEPS]}."
                )


def _of_workload(scenario: Scenario, name: str) -> Volume:
    workload = scenario.workloads[name]
    plain = _requests(scenario, workload, scenario.horizon)
    periods = load_factors(scenario, name, plain / scenario.horizon)
    if isinstance(workload, ClosedLoopSpec):
        rates = {
            factor: _closed_rate(scenario, workload, factor) for factor in {f for _, f in periods}
        }
        number = sum(seconds * rates[factor] for seconds, factor in periods)
        number = max(number, _users(workload) * (max(rates) - 1))  # each new user sends one
    else:  # a factor makes the time of the arrivals pass faster
        number = _requests(scenario, workload, sum(seconds * factor for seconds, factor in periods))
    is_multiplied = len(periods) > 1 and number > 2 * plain
    caused, visits = CallGraph(with_endpoints(scenario.services)).requests(), _visits(workload)
    calls = zip(workload.calls(), visits, strict=True)
    number *= sum(caused[call[-1]] * times for (_, call), times in calls) / sum(visits)
    return Volume(f"workloads.{name}", number, WITH_STEPS if is_multiplied else "requests")


def _visits(workload: WorkloadSpec) -> list[float]:
    """Return the mean number of times that one arrival makes each of the workload's calls."""
    if isinstance(workload, ReplaySpec) and (traffic := workload.traffic()):
        return [count / len(traffic.requests) for count in traffic.counts()]
    if not isinstance(workload, UserSessionsSpec) or workload.pages is None:
        return [1.0 for _ in workload.calls()]
    visits = dict.fromkeys(workload.pages, 0.0)
    shares = {workload.start or next(iter(visits)): 1.0}
    for _ in range(MAX_PAGES):
        following: dict[str, float] = {}
        for page, share in shares.items():
            visits[page] += share
            for other, probability in (workload.links or {}).get(page, {}).items():
                following[other] = following.get(other, 0.0) + share * probability
        shares = {page: share for page, share in following.items() if round(share, 9)}
    return list(visits.values())


def _requests(scenario: Scenario, workload: WorkloadSpec, seconds: float) -> float:
    if isinstance(workload, ClosedLoopSpec):
        return seconds * _closed_rate(scenario, workload)
    if isinstance(workload, TraceReplaySpec):
        rows = workload.rows or []
        times = [time for time, _ in rows]
        period = (workload.period or max(times) - min(times)) / workload.speed if rows else 0.0
        rounds = seconds / period if period else 1.0
        return float(workload.scale) * len(rows) * min(rounds, workload.repeat or rounds)
    if isinstance(workload, ReplaySpec):
        traffic = workload.loaded_traffic()
        rounds = seconds * workload.speed / traffic.length
        return float(
            workload.scale * len(traffic.requests) * min(rounds, workload.repeat or rounds)
        )
    arrivals = workload.arrivals
    number = _number(arrivals.build(), seconds)
    if arrivals.kind == "spikes":  # samples of the rate may miss the peaks
        number = arrivals.rate * seconds
        for begin, length, peak in arrivals.peaks:
            number += peak * max(min(length, seconds - begin), 0)
    return number * sum(_visits(workload))


def _closed_rate(scenario: Scenario, workload: ClosedLoopSpec, factor: float = 1.0) -> float:
    """Return the maximum request rate (1/s) of a closed loop if no backend fails."""
    users = factor * _users(workload)
    targets = with_endpoints(scenario.services)
    end, seconds = targets[workload.call[-1]], CallGraph(targets).seconds(workload.call[-1])
    rates = [users / (distribution(workload.think_time).mean + seconds)]
    if isinstance(end, BackendSpec) and seconds > 0:
        rates.append(end.concurrency / seconds)
    return float(min(rates))


def _users(workload: ClosedLoopSpec) -> int:
    return int(max([workload.users, *(number for _, number in workload.stages)]))


def _number(arrivals: Arrivals, seconds: float) -> float:
    """Return the estimated number of arrivals within the first `seconds`."""
    number = 0.0
    match arrivals:
        case ConstantRate() | Poisson() | Switching() | Bootstrap():
            number = arrivals.volume.rate * seconds
        case VaryingRate():
            length = min(seconds, arrivals.end)
            instants = ((k + 0.5) * length / SAMPLES for k in range(SAMPLES))
            number = sum(map(arrivals.rate, instants)) * length / SAMPLES
        case Timestamps():
            number = sum(time < seconds for time in arrivals.seconds)
            number *= 1 if arrivals.period is None else max(1, seconds / arrivals.period)
        case Counts():
            rows = zip(arrivals.starts, arrivals.counts, strict=True)
            number = sum(count for start, count in rows if start < seconds)
            number *= 1 if arrivals.period is None else max(1, seconds / arrivals.period)
    return number
