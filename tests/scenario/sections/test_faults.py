"""Faults in scenario files: every kind with every schedule, and errors."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any, get_args

import pytest

from foundation_lab import faults, services as made
from foundation_lab.scenario.build import build
from foundation_lab.scenario.checks.fault_targets import service_class, supports
from foundation_lab.scenario.model import Scenario
from foundation_lab.scenario.sections.fault_kinds import KINDS
from foundation_lab.scenario.sections.faults import AnyWhen
from foundation_lab.scenario.sections.services import KINDS as SERVICES
from foundation_lab.services.service import Service
from tests.scenario.shop import line_of, wrong

if TYPE_CHECKING:
    from pathlib import Path

    from foundation_lab.simulation.engine import Simulation

FAULTS: list[dict[str, Any]] = [
    {"kind": "latency", "service": "db", "delay": 0.2, "jitter": 0.1, "probability": 0.5},
    {"kind": "latency", "service": "pool", "delay": {"kind": "exponential", "mean": 0.1}},
    {"kind": "error_rate", "services": ["db", "pool"], "rate": 0.5},
    {"kind": "hang", "service": "db", "probability": 0.2},
    {"kind": "hang", "service": "db", "release": False, "probability": 0.01},
    {"kind": "connection_reset", "service": "db"},
    {"kind": "connection_reset", "service": "db", "after": 0.01, "probability": 0.5},
    {"kind": "lost_request", "service": "db", "detect_after": 0.1},
    {"kind": "lost_response", "service": "db", "detect_after": 0, "probability": 0.5},
    {"kind": "partition", "node": "a", "detect_after": 0.1},
    {"kind": "outage", "service": "db"},
    {"kind": "pause", "node": "a"},
    {"kind": "slow_down", "services": ["db"], "factor": 3},
    {"kind": "slow_node", "node": "a", "factor": 0.5},
    {"kind": "slow_node", "node": "lab", "factor": 2},
    {"kind": "cpu_stress", "service": "db", "share": 0.5},
    {"kind": "capacity_loss", "service": "gate", "places": 1},
    {"kind": "capacity_loss", "node": "a", "share": 0.5},
    {"kind": "crash", "service": "db", "down_for": 0.5},
    {"kind": "crash", "service": "cache", "state": "durable"},
    {"kind": "crash", "node": "a", "down_for": 0.1},
    {"kind": "rolling_deploy", "services": ["db", "pool"], "down_for": 0.2, "max_unavailable": 2},
    {"kind": "rolling_deploy", "service": "many"},
    {"kind": "cache_flush", "service": "cache"},
    {"kind": "cache_flush", "node": "b"},
    {"kind": "queue_redrive", "service": "letters"},
    {"kind": "queue_redrive", "node": "c", "rate": 0.5, "to": "jobs"},
    {"kind": "load_step", "workload": "web", "factor": 2},
    {"kind": "load_step", "workload": "users", "factor": 0},
    {"kind": "clock_skew", "node": "b", "offset": -3600},
    {"kind": "clock_skew", "services": ["limit"], "drift": 0.5},
]

FAULTS_OF_AGENTS: list[dict[str, Any]] = [
    {"kind": "partition", "service": "ada -> bela"},
    {"kind": "duplication", "services": ["ada<->bela", "coordinator -> ada"], "probability": 0.5},
    {"kind": "latency", "service": "ada", "delay": 0.2},
    {"kind": "lost_response", "service": "ada", "probability": 0.5},
    {"kind": "pause", "service": "ada"},
    {"kind": "slow_down", "services": ["db", "ada"], "factor": 3},
    {"kind": "crash", "service": "ada", "down_for": 0.5},
    {"kind": "rolling_deploy", "services": ["ada", "db"], "down_for": 0.2},
]

WHENS: list[dict[str, Any]] = [
    {"kind": "once", "at": 2},
    {"kind": "once", "at": 0, "duration": {"kind": "constant", "value": 1}},
    {"kind": "window", "start": 2, "duration": 3},
    {"kind": "periodic", "every": 2, "first": 1, "duration": 0.5, "times": 3},
    {"kind": "periodic", "every": 3, "until": 7},
    {"kind": "poisson", "rate": 1, "start": 1, "duration": {"kind": "exponential", "mean": 1}},
    {"kind": "on_event", "event": "request.finished", "where": {"client": "web"}, "duration": 1},
    {"kind": "on_event", "event": "request", "delay": 1, "times": 2, "duration": 0.5},
]

WORLD: dict[str, Any] = {
    "name": "world",
    "description": "What faults can hit.",
    "seed": 3,
    "horizon": 10,
    "services": {
        "db": {"kind": "backend", "service_time": 0.05, "concurrency": 2, "queue_limit": 50},
        "pool": {"kind": "connection_manager", "size": 3, "checkout_timeout": 0.5},
        "gate": {"kind": "bulkhead", "max_concurrent": 3},
        "cache": {"kind": "cache", "ttl": 2},
        "limit": {
            "kind": "rate_limiter",
            "limit": {"kind": "token_bucket", "rate": 30, "capacity": 5},
        },
        "many": {
            "kind": "replica_set",
            "replicas": 2,
            "backend": {"kind": "backend", "service_time": 0.05},
        },
        "patience": {"kind": "timeout", "seconds": 1},
        "letters": {"kind": "queue"},
        "jobs": {"kind": "queue", "ttl": 0.5, "dead_letters": "letters"},
    },
    "nodes": {"a": ["db", "pool"], "b": ["cache"], "c": ["letters"]},
    "workloads": {
        "web": {
            "arrivals": {"kind": "poisson", "rate": 15},
            "call": ["patience", "limit", "gate", "pool", "db"],
        },
        "users": {
            "kind": "closed_loop",
            "users": 2,
            "think_time": 0.5,
            "call": ["patience", "cache", "many"],
            "keys": {"kind": "zipf", "count": 5},
        },
        "clerks": {"arrivals": {"kind": "constant", "rate": 2}, "call": ["jobs"]},
    },
}

AGENTS = {
    "members": ["ada", "bela"],
    "think_time": 0.1,
    "sessions": {
        "protocol": {"kind": "assignment", "task": "dig", "resend_interval": 0.3},
        "interval": 1,
        "timeout": 0.9,
    },
}


def world(*given: dict[str, Any], **changes: Any) -> Scenario:
    return Scenario.model_validate_json(json.dumps({**WORLD, "faults": given, **changes}))


def run(*given: dict[str, Any], **changes: Any) -> Simulation:
    sim = build(world(*given, **changes))
    sim.run(until=10)
    sim.check_invariants()
    return sim


def lasts_by_itself(fault: dict[str, Any]) -> bool:
    return KINDS[fault["kind"]].fault.has_own_length


@pytest.mark.parametrize("fault", FAULTS, ids=str)
@pytest.mark.grid
def test_every_fault_is_injected_with_every_schedule(
    fault: dict[str, Any],
) -> None:
    for when in WHENS:
        time = when
        if lasts_by_itself(fault):
            if when["kind"] == "window":
                continue
            time = {key: value for key, value in when.items() if key != "duration"}
        injected = run({**fault, "when": time}).recording.frame("fault.injected")
        assert injected.height >= 1, when
        assert set(injected["kind"]) == {fault["kind"]}


@pytest.mark.parametrize("fault", FAULTS_OF_AGENTS, ids=str)
def test_faults_of_agents_and_links_are_injected(fault: dict[str, Any]) -> None:
    time = {"at" if lasts_by_itself(fault) or fault["kind"] == "crash" else "start": 2}
    services = {"db": {"kind": "backend", "service_time": 0.02}}
    sim = run({**fault, **time}, services=services, nodes={}, workloads={}, agents=AGENTS)
    injected = sim.recording.frame("fault.injected")
    assert injected["time"].to_list() == [2.0] * injected.height
    ends = {"kind": fault["kind"], "service": fault.get("service")}
    if ends["service"] is not None:
        assert injected.select("kind", "service").row(0, named=True) == ends


def test_a_partition_of_a_link_has_the_given_directions() -> None:
    def lost(target: str) -> list[tuple[str, str]]:
        fault = {"kind": "partition", "service": target, "start": 0}
        sim = run(fault, services={}, nodes={}, workloads={}, agents=AGENTS)
        dropped = sim.recording.frame("mabeam.coordination.message_dropped")
        return sorted(set(dropped.filter(reason="partition").select("from", "to").rows()))

    assert lost("coordinator -> ada") == [("coordinator", "ada")]
    assert lost("ada -> coordinator") == [("ada", "coordinator")]
    assert lost("ada") == [("coordinator", "ada")]


@pytest.mark.parametrize("child", ["ada", {"service": "ada", "restart": "permanent"}], ids=str)
def test_a_supervisor_restarts_a_crashed_agent(child: str | dict[str, str]) -> None:
    services = {
        "above": {"kind": "supervisor", "children": ["keeper"]},
        "db": {"kind": "backend", "service_time": 0.02},
        "keeper": {"kind": "supervisor", "children": ["db", child], "restart_delay": 2},
    }
    crash = {"kind": "crash", "service": "ada", "at": 3.5}
    sim = run(crash, services=services, nodes={}, workloads={}, agents=AGENTS)
    restarts = sim.recording.frame("supervisor.child_restarting")
    assert restarts.select("service", "child", "time").rows() == [("keeper", "ada", 3.5)]
    sessions = sim.recording.frame("mabeam.coordination.completed")["time"]
    assert [int(time) for time in sessions] == [0, 1, 2, 3, 6, 7, 8, 9]


def test_specs_cover_every_fault_kind_and_schedule_kind() -> None:
    assert {fault["kind"] for fault in FAULTS + FAULTS_OF_AGENTS} == KINDS.keys()
    kinds = {
        get_args(each.model_fields["kind"].annotation)[0] for each in get_args(get_args(AnyWhen)[0])
    }
    assert {when["kind"] for when in WHENS} == kinds


def test_every_fault_class_has_a_kind_in_scenario_files() -> None:
    shipped = {
        each.kind
        for name in faults.__all__
        if isinstance(each := getattr(faults, name), type)
        and issubclass(each, faults.Fault)
        and each not in (faults.Fault, faults.Impairment)
    }
    assert shipped == KINDS.keys()
    assert all(spec.fault.kind == kind for kind, spec in KINDS.items())


def test_short_and_long_schedule_syntax_are_equivalent() -> None:
    outage = {"kind": "outage", "service": "db"}
    short = run({**outage, "start": 2, "duration": 3}).recording
    long = run({**outage, "when": {"kind": "window", "start": 2, "duration": 3}}).recording
    assert short.digest == long.digest
    crash = {"kind": "crash", "service": "db"}
    short = run({**crash, "at": 2}).recording
    assert short.digest == run({**crash, "when": {"kind": "once", "at": 2}}).recording.digest


def test_recorded_faults_can_be_loaded_again() -> None:
    given = world(*({**fault, "when": WHENS[0]} for fault in FAULTS))
    kept = build(given).recording.facts.scenario
    assert Scenario.model_validate_json(json.dumps(kept)) == given


def test_node_fault_affects_only_compatible_services_on_the_node() -> None:
    sim = run({"kind": "capacity_loss", "node": "a", "share": 0.5, "start": 1})
    assert sim.recording.frame("fault.injected")["service"].to_list() == ["db", "pool"]
    sim = run({"kind": "slow_node", "node": "lab", "factor": 2, "start": 1})
    assert all(name.startswith("many") for name in sim.recording.frame("fault.injected")["service"])


def test_events_carry_the_node_of_their_service() -> None:
    started = run().recording.frame("service.started")
    nodes = dict(started.select("service", "node").rows())
    assert (nodes["db"], nodes["cache"], nodes["limit"]) == ("a", "b", "lab")


def test_cache_entries_expire_later_after_the_node_clock_is_set_back() -> None:
    cache = {**WORLD["services"]["cache"], "ttl": 4}
    services = {**WORLD["services"], "cache": cache}
    skew = {"kind": "clock_skew", "node": "b", "offset": -100, "start": 3}
    right = run(services=services).recording.frame("cache.miss")
    late = run(skew, services=services).recording.frame("cache.miss")
    assert len(right) > len(late)
    assert late["time"].to_list()[-1] < right["time"].to_list()[-1]


def test_rate_limiter_with_a_fast_clock_allows_more_requests() -> None:
    skew = {"kind": "clock_skew", "service": "limit", "drift": 4.0, "start": 0}
    load = {"web": {**WORLD["workloads"]["web"], "arrivals": {"kind": "constant", "rate": 100}}}
    right = run(workloads=load).recording.counts["foundation.rate_limiter.allowed"]
    fast = run(skew, workloads=load).recording.counts["foundation.rate_limiter.allowed"]
    assert right == pytest.approx(305, abs=3)
    assert fast == pytest.approx(1000, abs=3)


def test_clock_skew_does_not_affect_services_on_other_nodes() -> None:
    sim = run({"kind": "clock_skew", "node": "b", "offset": 1, "start": 0})
    cache, limit = (
        sim.components[each] for each in (("cache", "cache"), ("rate_limiter", "limit"))
    )
    assert isinstance(cache, made.Cache)
    assert isinstance(limit, made.RateLimiter)
    assert (cache.clock.now, limit.clock.now) == (11, 10)


def test_load_step_with_factor_0_pauses_the_workload() -> None:
    step = {"kind": "load_step", "workload": "web", "factor": 0, "start": 2, "duration": 7}
    started = run(step).recording.frame("request.started").filter(client="web")
    assert not started["time"].is_between(2, 9, closed="right").any()
    assert started["time"].to_list()[-1] > 9


def test_supported_faults_are_known_before_the_service_is_built() -> None:
    found = {kind: service_class(spec.model_construct()) for kind, spec in SERVICES.items()}
    assert all(issubclass(cls, Service) for cls in found.values())
    bulkhead = SERVICES["bulkhead"].model_construct()
    can = [kind for kind, spec in KINDS.items() if supports(bulkhead, spec.fault)]
    assert can == ["capacity_loss", "crash"]


WRONG = [
    ("kind: latancy", "kind", "Did you mean 'latency'?"),
    ("kind: capacity_loss, service: db, start: 1, fraction: 0.5", "fraction", "mean 'share'?"),
    ("kind: hang, service: db, start: 1, ratio: 0.5", "ratio", "Did you mean 'probability'?"),
    ("kind: outage, service: db, start: 1, fraction: 0.5", "fraction", "Remove it"),
    ("kind: latency, service: db, start: 1", "delay", "Required key 'delay' is missing"),
    ("kind: latency, service: db, start: 1, delay: -1", "delay", "at least 0"),
    ("kind: hang, service: db, start: 1, probability: 2", "probability", "at most 1"),
    ("kind: cpu_stress, service: db, start: 1, share: 1", "share", "less than 1"),
    ("kind: capacity_loss, service: db, start: 1", "places", "Set either places or share"),
    ("kind: capacity_loss, service: db, start: 1, places: 0", "places", "at least 1"),
    ("kind: clock_skew, service: gate, start: 1", "offset", "non-zero offset or drift"),
    ("kind: clock_skew, service: gate, start: 1, drift: -1", "drift", "greater than -1"),
    ("kind: crash, service: db, at: 1, state: lost", "state", "one of the values"),
    ("kind: crash, service: db, at: 1, down_for: 0", "down_for", "greater than 0"),
    # Targets
    (
        "kind: outage, start: 1",
        "",
        "The fault has no target. Specify exactly one of 'service', 'services' and 'node'.",
    ),
    ("kind: outage, start: 1, service: db, node: a", "", "service and node are mutually exclusive"),
    ("kind: outage, start: 1, services: []", "services", "1 or more entries"),
    ("kind: outage, start: 1, services: [db, db]", "services[1]", "'db' is listed twice"),
    ("kind: outage, start: 1, services: [db, dbb]", "services[1]", "Did you mean 'db'?"),
    ("kind: outage, start: 1, service: pool", "service", "outage cannot be applied to 'pool'"),
    ("kind: outage, start: 1, node: edeg", "node", "Unknown node 'edeg'. Did you mean 'edge'"),
    ("kind: outage, start: 1, node: keep", "node", "No service on 'keep' supports outage ("),
    (
        "kind: pause, start: 1, service: agent-9",
        "service",
        "Unknown service or agent 'age",
    ),
    ("kind: pause, start: 1, service: a b", "service", "or a link between agents, such as a -> b"),
    ("kind: partition, start: 1, service: ada -> bob", "service", "Unknown agent 'bob'. Available"),
    ("kind: partition, start: 1, service: ada -> ada", "service", "links an agent to itself"),
    (
        "kind: pause, start: 1, service: ada -> coordinator",
        "service",
        "pause cannot be applied",
    ),
    (
        "kind: outage, start: 1, service: ada",
        "service",
        "Use latency, lost_request,",
    ),
    (
        "kind: lost_request, start: 1, service: ada, detect_after: 1",
        "detect_after",
        "does not apply to agents",
    ),
    ("kind: load_step, start: 1, factor: 2, workload: wbe", "workload", "Did you mean 'web'?"),
    ("kind: load_step, start: 1, factor: 2, service: db", "workload", "is missing"),
    ("kind: cache_flush, at: 1, service: db", "service", "'db', which is a backend"),
    ("kind: clock_skew, start: 1, offset: 1, service: db", "service", "'db', which is a backend"),
    ("kind: clock_skew, start: 1, offset: 1, service: price", "service", "'node: edge'"),
    ("kind: rolling_deploy, at: 1, service: db", "service", "replica_set, but 'db' is"),
    ("kind: rolling_deploy, at: 1, services: [db]", "down_for", "down_for is missing"),
    ("kind: rolling_deploy, at: 1, service: db, down_for: 1", "down_for", "Remove it"),
    ("kind: rolling_deploy, at: 1, node: edge", "node", "requires an order"),
    (
        "kind: queue_redrive, at: 1, service: db",
        "service",
        "'db', which is a backend",
    ),
    ("kind: queue_redrive, at: 1, service: letters, rate: 0", "rate", "greater than 0"),
    ("kind: queue_redrive, at: 1, service: letters, to: jbs", "to", "Unknown service 'jbs'"),
    (
        "kind: queue_redrive, at: 1, service: letters, to: db",
        "to",
        "must go to a queue",
    ),
    ("kind: queue_redrive, at: 1, service: letters, to: letters", "to", "into itself"),
    (
        "kind: queue_redrive, at: 1, node: post, to: letters",
        "to",
        "into itself",
    ),
    # Schedules
    (
        "kind: outage, service: db",
        "",
        "The fault has no start time. Set 'start' (and optionally 'duration'), or 'when'.",
    ),
    ("kind: cache_flush, service: db", "", "The fault has no start time. Set 'at' or 'when'."),
    ("kind: cache_flush, service: db, start: 1", "start", "Did you mean 'at'?"),
    (
        "kind: outage, service: db, start: 1, when: {kind: once, at: 1}",
        "",
        "'start' cannot be combined with 'when'",
    ),
    ("kind: outage, service: db, when: {kind: onse, at: 1}", "when.kind", "Did you mean 'once'?"),
    ("kind: outage, service: db, when: {kind: once, at: -1}", "when.at", "at least 0"),
    ("kind: outage, service: db, when: {kind: window, start: 1}", "when.duration", "is missing"),
    (
        "kind: outage, service: db, when: {kind: once, at: 1, duration: 0}",
        "when.duration",
        "greater than 0",
    ),
    ("kind: outage, service: db, when: {kind: periodic, every: 0}", "when.every", "than 0"),
    ("kind: outage, service: db, when: {kind: poisson, rate: 0}", "when.rate", "than 0"),
    (
        "kind: cache_flush, service: front, when: {kind: window, start: 1, duration: 2}",
        "when",
        "This fault determines its own duration. Use 'when: {kind: once, at: 1}'.",
    ),
    (
        "kind: outage, service: db, when: {kind: on_event, event: request.finishd}",
        "when.event",
        "'foundation.request.finished'",
    ),
    (
        "kind: outage, service: db, when: {kind: on_event, event: my.own.event}",
        "when.event",
        "my.own.event",
    ),
    (
        (
            "kind: outage, service: db, "
            "when: {kind: on_event, event: request.finished, where: {outcom: ok}}"
        ),
        "when.where.outcom",
        "outcome",
    ),
    (
        (
            "kind: outage, service: db, "
            "when: {kind: on_event, event: request.finished, where: {node: lab}}"
        ),
        "when.where.node",
        "context field 'node'",
    ),
    (
        "kind: outage, service: db, when: {kind: on_event, event: fault.cleared, times: null}",
        "when.times",
        "trigger itself forever",
    ),
    (
        (
            "kind: queue_redrive, service: letters, "
            "when: {kind: on_event, event: queue.redrive_ended, times: null}"
        ),
        "when.times",
        "trigger itself forever",
    ),
    (
        (
            "kind: load_step, workload: web, factor: 2, "
            "when: {kind: on_event, event: workload.load_changed, times: null}"
        ),
        "when.times",
        "trigger itself forever",
    ),
]


@pytest.mark.parametrize(("spec", "place", "says"), WRONG)
def test_invalid_fault_is_reported_with_its_path_and_line(
    tmp_path: Path, spec: str, place: str, says: str
) -> None:
    caches = "  front: {kind: cache, ttl: 1}\n  price: {kind: cache, ttl: 1}\n"
    more = f"{caches}  letters: {{kind: queue}}\n  keeper:\n"
    nodes = "nodes: {edge: [price, db], keep: [again], post: [letters]}\n\nworkloads:\n"
    found = wrong(
        tmp_path,
        ("  keeper:\n", more),
        ("workloads:\n", nodes),
        ("\nagents:\n", f"  - {{{spec}}}\n\nagents:\n"),
    )
    path = ".".join(filter(None, ["faults[4]", place]))
    assert path in [each.path for each in found]
    assert says in "".join(str(each) for each in found if each.path == path)
    assert found[0].line == line_of(tmp_path / "shop.yaml", f"{{{spec}}}")


@pytest.mark.parametrize(
    ("nodes", "path", "says"),
    [
        ("{a: [db, dbb]}", "nodes.a[1]", "Unknown service 'dbb'. Did you mean 'db'?"),
        ("{a: [db], b: [pool, db]}", "nodes.b[1]", "'db' is already on node 'a'"),
        ("{a: [db, db]}", "nodes.a[1]", "'db' is already on node 'a'"),
        ("{gate: [db]}", "nodes.gate", "service named 'gate' already exists"),
    ],
)
def test_invalid_nodes_are_reported_with_their_path_and_line(
    tmp_path: Path, nodes: str, path: str, says: str
) -> None:
    (found,) = wrong(tmp_path, ("workloads:\n", f"nodes: {nodes}\n\nworkloads:\n"))
    assert found.path == path
    assert says in found.message
    assert found.line == line_of(tmp_path / "shop.yaml", "nodes: ")
