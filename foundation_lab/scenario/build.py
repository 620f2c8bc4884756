"""Builds a simulation from a validated scenario."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from foundation_lab.faults import Crash, Node
from foundation_lab.faults.injection import schedule_faults
from foundation_lab.faults.targets import full_name, targets_named
from foundation_lab.scenario.checks.call_graph import CallGraph
from foundation_lab.scenario.checks.fault_growth import is_unlimited, limit_load, limit_triggers
from foundation_lab.scenario.checks.fault_targets import (
    node_of,
    nodes_of,
)
from foundation_lab.scenario.checks.volume import call_rates
from foundation_lab.scenario.sections.faults import (
    ClockSkewSpec,
    LoadStepSpec,
    OnServices,
    PartitionSpec,
)
from foundation_lab.scenario.sections.services.recorded_times import REPLAYING, ServiceTimes
from foundation_lab.scenario.sections.services.server import with_endpoints
from foundation_lab.scenario.sections.services.service import Parts, call_through
from foundation_lab.scenario.sections.what_if.changes import is_what_if, with_what_ifs
from foundation_lab.simulation.engine import Simulation
from foundation_lab.simulation.node_clock import NodeClock

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from foundation_lab.agents import AgentRegistry
    from foundation_lab.recording.retention import Keep
    from foundation_lab.scenario.model import Scenario
    from foundation_lab.scenario.sections.base.workload_section import Properties
    from foundation_lab.scenario.sections.faults import FaultSection


def build(
    scenario: Scenario,
    *,
    keep: Keep | None = None,
    row_limit: int | None = None,
) -> Simulation:
    """Return a simulation of the scenario, ready to run.

    Args:
        scenario: The scenario; its tables must have been read, as `load_scenario` does.
        keep: Data to keep of the run, in place of the scenario's `keep`.
        row_limit: Maximum number of events in memory; further events are spilled to disk.
    """
    scenario = with_what_ifs(scenario)
    sim = Simulation(
        scenario.seed,
        name=scenario.name,
        start=scenario.start,
        keep=scenario.keep if keep is None else keep,
        row_limit=row_limit,
        draws=scenario.draws,
    )
    sim.load_limit_check.most_requests = scenario.max_requests
    sim.scenario = scenario.model_dump(mode="json", by_alias=True)
    if any(workload.kind == "replay" for workload in scenario.workloads.values()):
        REPLAYING[sim] = ServiceTimes()
    registry = None
    if scenario.agents is not None:
        from foundation_lab.scenario import build_agents  # noqa: PLC0415  (few scenarios have agents)

        is_needed = _has_supervised_agents(scenario)
        registry = build_agents.register_agents(sim, scenario.agents) if is_needed else None
    services = build_services(sim, scenario, registry)
    _set_clocks(sim, scenario, services)
    of_load = [fault for fault in scenario.faults if isinstance(fault, LoadStepSpec)]
    of_agents = [fault for fault in scenario.faults if _affects_agents(fault, services)]
    for fault in scenario.faults:
        if fault not in of_load and fault not in of_agents:
            _schedule(sim, scenario, fault, services)

    def through(path: Sequence[str], properties: Properties) -> Callable[[], Any]:
        return call_through(path, services.specs, services, properties)

    workloads = {
        client: workload.build(sim, client, through)
        for client, workload in scenario.workloads.items()
    }
    for fault in of_load:
        _schedule(sim, scenario, fault, workloads)
        rates = call_rates(scenario, scenario.workloads[fault.workload])
        limit_load(sim, scenario, fault, sum(rate for _, rate in rates))
    limit_triggers(sim, scenario)
    if scenario.agents is not None:
        if registry is None:
            registry = build_agents.register_agents(sim, scenario.agents)
        build_agents.start_sessions(sim, scenario.agents, registry)
        for fault in of_agents:
            _schedule(sim, scenario, fault, services)
    return sim


def build_services(
    sim: Simulation, scenario: Scenario, registry: AgentRegistry | None = None
) -> Parts:
    """Return the scenario's services by name, each built after the services that it refers to.

    `registry` is needed if a supervisor refers to an agent.
    """
    budgets = {name: budget.build(label=name) for name, budget in scenario.budgets.items()}
    services = Parts(with_endpoints(scenario.services), budgets, registry)
    services.recursive.update(filter(CallGraph(services.specs).cycle, services.specs))
    services.redrives_repeat = any(
        fault.tag() == "queue_redrive" and is_unlimited(fault) for fault in scenario.faults
    )
    if scenario.learned is not None:
        services.work_factor = scenario.learned.work_factor
    waiting = dict(services.specs)
    while waiting:
        name = next(
            name
            for name, spec in waiting.items()
            if waiting.keys().isdisjoint(part for _, part in spec.parts())
        )
        with sim.telemetry.context(node=node_of(name, scenario.nodes)):
            services[name] = waiting.pop(name).build(sim, name, services)
    return services


def _has_supervised_agents(scenario: Scenario) -> bool:
    parts = {part for spec in scenario.services.values() for _, part in spec.parts()}
    return not parts <= with_endpoints(scenario.services).keys()


def _affects_agents(fault: FaultSection, services: Mapping[str, Any]) -> bool:
    return any(name not in services for _, name in fault.targets())


def _schedule(
    sim: Simulation, scenario: Scenario, section: FaultSection, parts: Mapping[str, Any]
) -> None:
    fault = section.build()

    def named(name: str) -> list[Any]:
        # A service may share its name with an agent, and then takes precedence.
        exact = full_name(parts[name]) if name in parts else name
        # A rolling deploy restarts the members of its list, which need not support it themselves.
        return targets_named(sim, exact, Crash() if fault.collective else fault)

    target: Any
    match section:
        case LoadStepSpec():
            target = parts[section.workload]
        case ClockSkewSpec():
            target = [NodeClock.of(sim, name) for name in _clocks_of(section)]
        case PartitionSpec(groups=[*_]):
            (target,) = targets_named(sim, "", fault)
        case OnServices(node=str(node)):
            target = Node(node)
        case OnServices(services=[*names]):
            target = [each for name in names for each in named(name)]
        case OnServices():
            found = named(str(section.service))
            target = found if len(found) > 1 else found[0]
    is_left_out = sim.faults.leaves_own_out and not is_what_if(section, scenario)
    schedule_faults(sim, target, fault, section.time(), is_left_out=is_left_out)


def _clocks_of(fault: ClockSkewSpec) -> list[str]:
    """Return the names of the clocks that a fault skews: the node's clock, or one per service."""
    return [name for _, name in fault.targets()] if fault.node is None else [fault.node]


def _set_clocks(sim: Simulation, scenario: Scenario, services: Mapping[str, Any]) -> None:
    """Give services the clocks that faults will skew; all other services read the true time."""
    nodes = nodes_of(scenario)
    for fault in scenario.faults:
        if isinstance(fault, ClockSkewSpec):
            for clock in _clocks_of(fault):
                for name in nodes.get(clock, [clock]):
                    if hasattr(services[name], "clock"):
                        services[name].clock = NodeClock.of(sim, clock)
