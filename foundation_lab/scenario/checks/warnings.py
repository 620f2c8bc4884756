"""Warnings about scenarios that are valid, but probably not what their author meant."""

from __future__ import annotations

from collections import defaultdict
from math import inf
from typing import TYPE_CHECKING, Any

from foundation_lab.errors import UnknownName
from foundation_lab.faults.injection import has_effect
from foundation_lab.faults.schedules import first_chance
from foundation_lab.scenario.checks.call_graph import CallGraph
from foundation_lab.scenario.checks.fault_growth import is_unlimited
from foundation_lab.scenario.checks.load_steps import power
from foundation_lab.scenario.checks.volume import LARGE, call_rates, volumes
from foundation_lab.scenario.sections.base.distributions import distribution
from foundation_lab.scenario.sections.faults import LoadStepSpec, OnEventSpec
from foundation_lab.scenario.sections.services import kinds_with
from foundation_lab.scenario.sections.services.backend import FairSpec
from foundation_lab.scenario.sections.services.message_loops import message_loop
from foundation_lab.scenario.sections.services.server import with_endpoints
from foundation_lab.scenario.sections.services.steps import own_seconds
from foundation_lab.simulation.checks.plausibility import starts_too_late

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.scenario.model import Scenario
    from foundation_lab.scenario.sections.services.service import ServiceSection
    from foundation_lab.scenario.sections.workloads import WorkloadSpec

    Targets = dict[str, ServiceSection]

INTENDED_OVERLOAD = 10
"""Multiple of the capacity below which an overload counts as intended if something limits it."""


def scenario_warnings(scenario: Scenario) -> Iterator[str]:
    """Yield a warning for each cause of a long run or of misleading results."""
    yield from _of_untested_faults(scenario)
    yield from _of_fair_queues(scenario)
    yield from load_warnings(scenario)


def load_warnings(scenario: Scenario) -> Iterator[str]:
    """Yield the warnings about load, which matter before a run because it may never finish."""
    for volume in volumes(scenario):
        if LARGE < volume.number <= scenario.max_requests:
            yield f"{volume} in {scenario.horizon:g} s"
    yield from _of_faults(scenario)
    yield from _of_caches(scenario)
    targets = with_endpoints(scenario.services)
    yield from _of_overload(scenario, targets)
    for name, service in scenario.services.items():
        if service.tag() == "consumer" and (loop := message_loop(name, targets)):
            yield f"services.{name}: Messages may loop forever ({' -> '.join(loop)})."


def _of_untested_faults(scenario: Scenario) -> Iterator[str]:
    """Predict the plausibility cautions of a run, with the same rules."""
    for number, fault in enumerate(scenario.faults):
        begins = first_chance(fault.time())
        if starts_too_late(begins, scenario.horizon):
            yield (
                f"faults.{number}: The {fault.tag()} fault never occurs, because it starts at "
                f"{begins:g} s and the run ends at horizon={scenario.horizon:g}. Start it "
                "earlier, or extend the run."
            )
        if fault.tag() == "capacity_loss" and not has_effect(
            fault.build(), _server(scenario, fault.service)
        ):
            yield (
                f"faults.{number}: capacity_loss has no effect, because {fault.service!r} has "
                "unlimited workers. Set 'workers' on that service."
            )


def _of_fair_queues(scenario: Scenario) -> Iterator[str]:
    """Find the attributes and tenants that a fair queue names, but no workload has."""
    declared: dict[str, list[str]] = defaultdict(list)
    for client, workload in scenario.workloads.items():
        for name, values in ({"client": client} | (workload.attributes or {})).items():
            declared[name] += [values] if isinstance(values, str) else values
    for name, service in scenario.services.items():
        if (fair := _fair_in(getattr(service, "backend", service))) is None:
            continue
        if fair.by not in declared:
            yield (
                f"services.{name}: Fair queueing has no effect, because no workload has the "
                f"attribute {fair.by!r}. Correct 'by', or add 'attributes: {{{fair.by}: acme}}'."
            )
            continue
        for tenant in fair.weights or ():
            if tenant not in declared[fair.by]:
                unknown = UnknownName.among(fair.by, tenant, declared[fair.by])
                yield f"services.{name}: A weight has no effect: {unknown}"


def _fair_in(service: object) -> FairSpec | None:
    discipline: Any = getattr(service, "discipline", None)
    while hasattr(discipline, "order"):
        discipline = discipline.order
    if discipline == "fair":
        return FairSpec(kind="fair")
    return discipline if isinstance(discipline, FairSpec) else None


def _of_faults(scenario: Scenario) -> Iterator[str]:
    for number, fault in enumerate(scenario.faults):
        when = fault.when
        if isinstance(when, OnEventSpec) and not when.where and when.repeats_on(("fault",)):
            yield (
                f"faults.{number}: The {fault.tag()} fault can trigger itself, so its occurrences "
                "can multiply. Set when.times, or use 'where' to match only other faults."
            )
        repeats = (
            when
            and when.kind in {"on_event", "poisson"}
            and when.times != 1
            and when.duration is None
        )
        if when and repeats and isinstance(fault, LoadStepSpec) and fault.factor > 1:
            times = when.times or 10
            yield (
                f"faults.{number}: Load steps that never end multiply: {times} steps produce "
                f"{_figure(power(fault.factor, times))} times the load. Set when.duration."
            )
        elif isinstance(fault, LoadStepSpec) and fault.factor > 1 and is_unlimited(fault):
            yield (
                f"faults.{number}: Load steps can multiply if the extra load triggers further "
                "steps. Set when.times."
            )


def _server(scenario: Scenario, name: str) -> object:
    service = scenario.services.get(name)
    return getattr(service, "backend", service)


def _of_caches(scenario: Scenario) -> Iterator[str]:
    for client, workload in scenario.workloads.items():
        if _keys(workload) is not None:
            continue
        rates: dict[str, float] = defaultdict(float)
        for call, rate in _calls(scenario, workload):
            for name in call:
                rates[name] += rate
        for name, rate in rates.items():
            cache = scenario.services.get(name)
            if cache is not None and cache.tag() == "cache" and rate:
                yield (
                    f"workloads.{client}: All requests have the same key, so cache {name!r} loads "
                    f"only one value every {cache.ttl:g} s at {_figure(rate)} requests/s. Add "
                    "'keys: {kind: zipf, count: 1000}', or 'keys: null' if this is intended."
                )


def _of_overload(scenario: Scenario, services: Targets) -> Iterator[str]:
    visits = CallGraph(services, without={"cache", *kinds_with("limits")}).visits
    offered: dict[str, float] = defaultdict(float)
    limited, cached = set(), set()
    for workload in scenario.workloads.values():
        if workload.kind == "closed_loop":  # its users wait for the service
            continue
        for call, rate in _calls(scenario, workload):
            end, passing = call[-1], rate
            for service in (services[name] for name in call):
                if "limits" in service.traits or getattr(service, "queue_limit", None) is not None:
                    limited.add(end)
                if service.tag() != "cache":
                    continue
                if (keys := _keys(workload)) is None:
                    cached.add(end)
                else:  # each miss is followed by the hits of one time to live
                    passing /= 1 + passing * service.ttl / keys
            _offer(offered, passing, visits[end])
    for name, rate in offered.items():
        capacity = _capacity(services, name)
        if capacity and round(rate / capacity, 2) > (INTENDED_OVERLOAD if name in limited else 1):
            yield (
                f"services.{name}: The load{' before the cache' if name in cached else ''} is "
                f"{_figure(rate / capacity)} times its capacity ({_figure(rate)} requests/s "
                f"arrive, but it can serve {_figure(capacity)}/s). Lower the rate, add capacity, "
                "or check the time units (20 means 20 s, not 20ms)."
            )


def _offer(offered: dict[str, float], rate: float, visits: dict[str, float]) -> None:
    for name, times in visits.items():
        offered[name] += rate * times


def _calls(scenario: Scenario, workload: WorkloadSpec) -> Iterator[tuple[Sequence[str], float]]:
    """Yield the calls of a workload with their rates, each continued by a queue's consumers."""
    consumers = [each for each in scenario.services.values() if each.tag() == "consumer"]
    for call, rate in call_rates(scenario, workload):
        rests = [each.call for each in consumers if each.queue == call[-1]] or [[]]
        for rest in rests:
            yield [*call, *rest], rate / len(rests)


def _keys(workload: WorkloadSpec) -> int | None:
    """Return the number of different keys of a workload; ``None`` if the file does not say."""
    if workload.keys is not None:
        return workload.keys.count
    recorded = {key for _, key in getattr(workload, "rows", None) or ()} - {None}
    return len(recorded) or (1 if "keys" in workload.model_fields_set else None)


def _capacity(services: Targets, name: str, endpoint: str | None = None) -> float:
    """Return the requests per second that a service can serve; infinity if it is not known."""
    service, copies = services[name], 1
    if service.tag() == "endpoint":
        return _capacity(services, service.service, service.endpoint)
    if service.tag() == "load_balancer":
        return sum(_capacity(services, host, endpoint) for host in service.hosts)
    if service.tag() == "replica_set":
        scalers = (each for each in services.values() if each.tag() == "autoscaler")
        copies = max(
            [service.replicas, *(each.maximum for each in scalers if each.replicas == name)]
        )
        service = service.backend
    match service.tag():
        case "backend":
            slots, work = service.concurrency, [service.service_time]
        case "processor_sharing":
            slots, work = min(service.cores, service.concurrency or inf), [service.service_time]
        case "event_loop":
            slots, work = service.workers, [step.cpu for step in service.steps if step.cpu]
        case "server":
            steps = service.endpoints[endpoint or next(iter(service.endpoints))]
            slots, work = _parallel_work(service), [float(own_seconds(steps, delays=False))]
        case _:
            return inf
    seconds = sum(distribution(each).mean for each in work)
    return copies * slots / seconds if seconds else inf


def _parallel_work(server: ServiceSection) -> float:
    """Return the seconds of own work that a server can do in one second."""
    by_the_lock = 1 / server.serial if server.serial else inf
    return float(min(server.workers or inf, server.cores or inf, by_the_lock))


def _figure(number: float) -> str:
    return f"{number:,.0f}" if 100 <= number < 10**9 else f"{number:.3g}"
