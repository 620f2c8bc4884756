"""Services in scenario files: every key reaches the service and has its effect."""

from __future__ import annotations

import inspect
from typing import TYPE_CHECKING, Any, get_args

import polars as pl
import pytest

from foundation_lab import errors, services as made
from foundation_lab.errors import ServiceError
from foundation_lab.scenario.build import build, build_services
from foundation_lab.scenario.model import Scenario
from foundation_lab.scenario.sections.services import KINDS
from foundation_lab.scenario.sections.services.service import ErrorName
from foundation_lab.services import breaker_presets, pool_presets
from foundation_lab.simulation.engine import Simulation
from tests.plain_arguments import SERVICES
from tests.scenario.parts import BACKEND, scenario
from tests.scenario.shop import line_of, wrong

if TYPE_CHECKING:
    from pathlib import Path

OTHERWISE_SAID: dict[str, set[str]] = {
    "cache": {"clock"},  # set by the clock_skew fault
    "rate_limiter": {"clock"},
    "circuit_breaker": {"counting"},  # `window`
    "consumer": {"handler"},  # `call`
    "fallback": {"value", "function", "call"},  # `ask`; workloads ignore returned values
    "replica_set": {"make", "balancer"},  # `backend`, and the keys of the load balancer
    "retry": {"retry_if_result"},  # workloads ignore returned values
    "client_rate_limiter": {"rate"},  # the keys of the algorithm that adapts it
}
"""Constructor arguments that have a key of another name in scenario files, or none."""

CLASSES = {
    getattr(made, name).kind: getattr(made, name)
    for name in made.__all__
    if isinstance(getattr(made, name), type) and issubclass(getattr(made, name), made.Service)
} | {"backend": made.Backend, "processor_sharing": made.ProcessorSharing}


def one(spec: dict[str, Any], **others: Any) -> Any:
    """Return the service that is built from a spec."""
    return build_services(Simulation(1), scenario(services={"x": spec, **others}))["x"]


def frame(sim: Simulation, event: str) -> pl.DataFrame:
    return sim.recording.frame(event)


def poisson(rate: float, *call: str, **more: Any) -> dict[str, Any]:
    return {"arrivals": {"kind": "poisson", "rate": rate}, "call": list(call), **more}


def steady(rate: float, *call: str, **more: Any) -> dict[str, Any]:
    return {"arrivals": {"kind": "constant", "rate": rate}, "call": list(call), **more}


@pytest.mark.parametrize("kind", KINDS)
def test_every_data_argument_of_a_service_has_a_scenario_key(kind: str) -> None:
    arguments = set(inspect.signature(CLASSES[kind].__init__).parameters)
    arguments -= {"self", "sim", "name", *OTHERWISE_SAID.get(kind, ())}
    advice = f"declare the key in a section, or add the argument to OTHERWISE_SAID in {__file__}"
    assert arguments <= KINDS[kind].model_fields.keys(), advice


def test_files_name_the_errors_of_services_but_not_those_of_sessions() -> None:
    names = set(get_args(ErrorName))
    assert names >= {"ServiceError", "BackendError", "CheckoutTimeout", "CoordinationError"}
    assert names.isdisjoint({"AgentLost", "SessionFailed", "InvalidFile"})
    assert all(issubclass(getattr(errors, name), ServiceError) for name in names)


def test_every_built_in_service_but_the_outlier_detector_is_a_kind() -> None:
    built = tuple(section.origins[0] for section in KINDS.values())
    without_kind = [cls for cls in SERVICES if not any(issubclass(each, cls) for each in built)]
    advice = (
        "give the class a `kind` of its own; if it takes no calls, write a section for it, and "
        "list that in foundation_lab/scenario/sections/services/__init__.py"
    )
    assert without_kind == [made.CustomService, made.OutlierDetector], advice


# Priorities and deadlines


@pytest.mark.parametrize(
    "front",
    [
        pytest.param([], id="the backend itself"),
        pytest.param(["front"], id="behind a load balancer"),
        pytest.param(["shed"], id="in a load shedder"),
    ],
)
def test_requests_with_higher_priority_are_served_first(front: list[str]) -> None:
    services = {
        "ranked": {"kind": "backend", "service_time": 0.1, "discipline": "priority"},
        "front": {"kind": "load_balancer", "hosts": ["ranked"]},
        "shed": {"kind": "load_shedder", "max_concurrent": 1, "discipline": "priority"},
    }
    end = {"front": ["front"], "shed": ["shed", "db"]}[front[0]] if front else ["ranked"]
    workloads = {
        "many": steady(11, *end, priority=5),
        "few": steady(1, *end, priority=-5),
    }
    sim = build(scenario(services=services, workloads=workloads))
    sim.run(until=30)
    took = frame(sim, "request.finished").filter(pl.col("time") > 20).group_by("client")
    latency = dict(took.agg(pl.col("duration").max()).iter_rows())
    assert latency["few"] <= 0.2 + 1e-9
    assert latency["many"] > 1
    sim.check_invariants()


def test_deadline_is_relative_to_the_start_of_each_request() -> None:
    spec = {"kind": "backend", "service_time": 1, "discipline": "deadline_aware"}
    sim = build(
        scenario(
            services={"slow": spec, "front": {"kind": "load_balancer", "hosts": ["slow"]}},
            workloads={"web": steady(2, "front", deadline=3.0)},
        )
    )
    sim.run(until=60)
    expired = frame(sim, "load_shed.expired")
    assert expired.height > 5
    assert expired["wait"].min() == pytest.approx(3.0)
    served = frame(sim, "backend.served")
    assert max(served["wait"].to_list()) < 3


def test_deadline_is_not_passed_to_hosts_that_do_not_support_it() -> None:
    services = {
        "loop": {"kind": "event_loop", "steps": [{"cpu": 0.01}]},
        "front": {"kind": "load_balancer", "hosts": ["loop", "db"]},
        "set": {"kind": "replica_set", "backend": {"kind": "event_loop", "steps": [{"io": 0.1}]}},
    }
    workloads = {
        "a": steady(2, "front", deadline=1.0, priority=1),
        "b": steady(2, "set", deadline=1.0),
        "c": steady(2, "loop", deadline=1.0),
    }
    sim = build(scenario(services=services, workloads=workloads))
    sim.run(until=10)
    assert set(frame(sim, "request.finished")["outcome"]) == {"ok"}


# Queues


def test_request_to_a_queue_publishes_a_message_that_a_consumer_handles() -> None:
    services = {
        "jobs": {"kind": "queue"},
        "worker": {"kind": "consumer", "queue": "jobs", "call": ["db"], "concurrency": 2},
    }
    keys = {"kind": "uniform", "count": 3}
    workload = steady(5, "jobs", keys=keys)
    sim = build(scenario(services=services, workloads={"web": workload}))
    sim.run(until=10)
    finished, published = frame(sim, "request.finished"), frame(sim, "queue.published")
    assert set(finished["outcome"]) == {"ok"}
    assert set(finished["duration"]) == {0.0}
    assert set(published["key"]) == {"key-1", "key-2", "key-3"}
    served = sim.recording.events.filter(pl.col("event") == "foundation.backend.served")
    assert served.height == frame(sim, "queue.acknowledged").height > 40
    assert set(served["correlation_id"]) <= set(published["correlation_id"])
    sim.check_invariants()


def test_messages_are_delivered_in_order_of_request_priority() -> None:
    services = {
        "jobs": {"kind": "queue"},
        "worker": {"kind": "consumer", "queue": "jobs", "call": ["db"]},
    }
    workloads = {
        "many": steady(20, "jobs", priority=3),
        "few": steady(1, "jobs", priority=1),
    }
    sim = build(scenario(services=services, workloads=workloads))
    sim.run(until=20)
    few = frame(sim, "request.started").filter(pl.col("client") == "few")["correlation_id"]
    delivered = frame(sim, "queue.delivered")
    waits = delivered.filter(pl.col("correlation_id").is_in(few.to_list()))["wait"]
    assert len(waits) == 19
    assert max(waits.to_list()) <= 0.1 + 1e-9


def test_message_that_cannot_be_handled_is_dead_lettered() -> None:
    services: dict[str, Any] = {
        "broken": {"kind": "backend", "service_time": 0.01, "error_rate": 1},
        "jobs": {
            "kind": "queue",
            "max_deliveries": 3,
            "dead_letters": "morgue",
            "retry_delay": 0.1,
        },
        "morgue": {"kind": "queue"},
        "worker": {"kind": "consumer", "queue": "jobs", "call": ["again", "broken"]},
        "again": {"kind": "retry", "max_attempts": 2, "backoff": {"kind": "fixed", "seconds": 0}},
    }
    arrivals = {"kind": "timestamps", "seconds": [1]}
    workload = {"arrivals": arrivals, "call": ["jobs"]}
    sim = build(scenario(services=services, workloads={"web": workload}))
    sim.run(until=10)
    assert frame(sim, "backend.served").height == 6
    assert frame(sim, "queue.dead_lettered").select("service_id", "to", "deliveries").rows() == [
        ("jobs", "morgue", 3)
    ]
    services["worker"]["reject_on"] = ["BackendError"]
    sim = build(scenario(services=services, workloads={"web": workload}))
    sim.run(until=10)
    assert frame(sim, "queue.dead_lettered")["deliveries"].to_list() == [1]


def test_fallback_can_publish_to_a_queue() -> None:
    services = {
        "broken": {"kind": "backend", "service_time": 0.01, "error_rate": 1},
        "later": {"kind": "queue"},
        "park": {"kind": "fallback", "ask": "later"},
    }
    sim = build(scenario(services=services, workloads={"web": steady(2, "park", "broken")}))
    sim.run(until=5)
    assert set(frame(sim, "request.finished")["outcome"]) == {"ok"}
    assert frame(sim, "queue.published").height == frame(sim, "request.finished").height


def test_durable_queue_keeps_its_messages_when_the_broker_restarts() -> None:
    services: dict[str, Any] = {
        "jobs": {"kind": "queue"},
        "gone": {"kind": "queue", "durable": False},
        "rabbit": {"kind": "broker", "queues": ["jobs", "gone"]},
        "keeper": {"kind": "supervisor", "children": ["rabbit"], "restart_delay": 2},
    }
    workloads = {"a": steady(1, "jobs"), "b": steady(1, "gone")}
    crash = {"kind": "crash", "service": "rabbit", "at": 5.5}
    sim = build(scenario(services=services, workloads=workloads, faults=[crash]))
    sim.run(until=8.5)
    queues: Any = [sim.components["queue", name] for name in ("jobs", "gone")]
    assert [queue.up for queue in queues] == [True, True]
    assert [queue.depth for queue in queues] == [6, 1]
    outcomes = frame(sim, "request.finished").group_by("outcome").len()
    assert dict(outcomes.iter_rows()) == {"ok": 12, "error": 4}
    sim.check_invariants()


# Presets


@pytest.mark.parametrize("name", ["resilience4j", "polly", "finagle"])
def test_breaker_preset_equals_the_python_preset(name: str) -> None:
    wanted: dict[str, Any] = getattr(breaker_presets, name)()
    breaker = made.CircuitBreaker(Simulation(1), "x", **wanted)
    built = one({"kind": "circuit_breaker", "preset": name})
    for attribute in (
        "reset_timeout",
        "half_open_calls",
        "half_open_max_wait",
        "slow_call_duration",
        "call_timeout",
    ):
        assert getattr(built, attribute) == getattr(breaker, attribute)
    spec = scenario(services={"x": {"kind": "circuit_breaker", "preset": name}}).services["x"]
    window, counting = spec.window, wanted.get("counting")  # type: ignore[union-attr]
    assert (window is None) == (counting is None)
    if window is not None and counting is not None:
        keys = type(window).model_fields.keys() - {"kind"}
        assert {key: getattr(window, key) for key in keys} == {
            key: getattr(counting, key) for key in keys
        }
    assert spec.automatic_half_open == wanted.get("automatic_half_open", True)  # type: ignore[union-attr]
    assert spec.half_open_rule == wanted.get("half_open_rule", "every")  # type: ignore[union-attr]


@pytest.mark.parametrize("name", ["hikaricp", "sqlalchemy_queue_pool"])
def test_pool_preset_equals_the_python_preset(name: str) -> None:
    spec: Any = scenario(services={"x": {"kind": "connection_manager", "preset": name}})
    wanted = getattr(pool_presets, name)()
    assert {key: getattr(spec.services["x"], key) for key in wanted} == wanted
    assert one({"kind": "connection_manager", "preset": name}).size == wanted["size"]


def test_explicit_keys_take_precedence_over_the_preset() -> None:
    pool = one({"kind": "connection_manager", "preset": "hikaricp", "size": 3, "order": "fifo"})
    assert (pool.size, pool.checkout_timeout) == (3, 30.0)
    breaker = {"kind": "circuit_breaker", "preset": "finagle", "reset_timeout": 7}
    assert one(breaker).reset_timeout == 7
    plain: Any = scenario(
        services={
            "x": {"kind": "circuit_breaker", "preset": "resilience4j", "failure_threshold": 2}
        }
    ).services["x"]
    assert (plain.window, plain.half_open_rule, plain.half_open_calls) == (None, "every", 10)


@pytest.mark.parametrize(
    "spec",
    [
        {"kind": "circuit_breaker", "preset": "finagle"},
        {"kind": "circuit_breaker", "preset": "resilience4j", "failure_threshold": 2},
        {"kind": "circuit_breaker", "preset": "polly", "window": None},
        {"kind": "connection_manager", "preset": "hikaricp", "size": 3},
    ],
    ids=str,
)
def test_serialised_scenario_with_a_preset_can_be_loaded_again(
    spec: dict[str, Any],
) -> None:
    given = scenario(services={"x": spec})
    kept = given.model_dump_json(by_alias=True)
    assert Scenario.model_validate_json(kept) == given


# Selection of errors


def test_retry_repeats_only_calls_that_failed_with_listed_errors() -> None:
    broken = {"kind": "backend", "service_time": 0.01, "error_rate": 1}
    for retry_on, attempts in ((["TimedOut"], 1), (["TimedOut", "BackendError"], 3)):
        again = {"kind": "retry", "retry_on": retry_on, "backoff": {"kind": "fixed", "seconds": 0}}
        arrivals = {"kind": "timestamps", "seconds": [1]}
        workload = {"arrivals": arrivals, "call": ["again", "broken"]}
        services = {"broken": broken, "again": again}
        sim = build(scenario(services=services, workloads={"web": workload}))
        sim.run(until=5)
        assert frame(sim, "backend.served").height == attempts


@pytest.mark.parametrize(
    ("says", "event"),
    [
        ({"failure_on": ["TimedOut"]}, "circuit_breaker.call_ignored"),
        (
            {"failure_on": ["ServiceError"], "ignore": ["BackendError"]},
            "circuit_breaker.call_ignored",
        ),
        ({"failure_on": ["BackendError"]}, "circuit_breaker.call_failure"),
    ],
)
def test_breaker_counts_only_listed_errors_as_failures(says: dict[str, Any], event: str) -> None:
    services = {
        "broken": {"kind": "backend", "service_time": 0.01, "error_rate": 1},
        "breaker": {"kind": "circuit_breaker", "failure_threshold": 1000, **says},
    }
    sim = build(scenario(services=services, workloads={"web": steady(2, "breaker", "broken")}))
    sim.run(until=5)
    assert frame(sim, event).height == frame(sim, "backend.served").height > 5


def test_fallback_handles_only_listed_errors() -> None:
    services = {
        "broken": {"kind": "backend", "service_time": 0.01, "error_rate": 1},
        "instead": {"kind": "fallback", "on": ["Rejected"]},
    }
    sim = build(scenario(services=services, workloads={"web": steady(2, "instead", "broken")}))
    sim.run(until=5)
    assert set(frame(sim, "request.finished")["outcome"]) == {"error"}


# Limits


def test_rate_limiter_delays_calls_up_to_max_wait() -> None:
    limit = {"kind": "token_bucket", "rate": 1, "capacity": 1}
    gate = {"kind": "rate_limiter", "limit": limit, "max_wait": 2.5}
    sim = build(scenario(services={"gate": gate}, workloads={"web": steady(2, "gate", "db")}))
    sim.run(until=30)
    finished = frame(sim, "request.finished")
    assert set(finished["outcome"]) == {"ok", "rejected"}
    slowest = max(finished.filter(pl.col("outcome") == "ok")["duration"].to_list())
    assert 2 < slowest <= 2.6 + 1e-9
    sim.check_invariants()


def test_each_call_takes_the_configured_number_of_permits() -> None:
    limit = {"kind": "fixed_window", "limit": 6, "window": 1000}
    gate = {"kind": "rate_limiter", "limit": limit, "amount": 2}
    sim = build(scenario(services={"gate": gate}, workloads={"web": steady(2, "gate", "db")}))
    sim.run(until=10)
    assert frame(sim, "backend.served").height == 3


def test_calls_acquire_a_token_of_the_configured_resource() -> None:
    services = {
        "slow": {"kind": "backend", "service_time": 1, "concurrency": 100},
        "seats": {
            "kind": "resource_manager",
            "limits": {"chairs": 1, "tables": 3},
            "resource": "tables",
            "wait": False,
        },
    }
    sim = build(scenario(services=services, workloads={"web": poisson(20, "seats", "slow")}))
    sim.run(until=10)
    acquired = frame(sim, "resource.acquired")
    assert set(acquired["resource"]) == {"tables"}
    assert set(frame(sim, "request.finished")["outcome"]) == {"ok", "rejected"}
    assert 20 <= acquired.height <= 31
    sim.check_invariants()


def test_breaker_stays_open_for_the_retry_after_time_of_the_error() -> None:
    services = {
        "gate": {
            "kind": "rate_limiter",
            "limit": {"kind": "fixed_window", "limit": 1, "window": 9},
        },
        "breaker": {"kind": "circuit_breaker", "failure_threshold": 1, "use_retry_after": True},
    }
    sim = build(
        scenario(
            services=services, workloads={"web": steady(1, "breaker", "gate", "db")}, horizon=30
        )
    )
    sim.run(until=25)
    changes = frame(sim, "circuit_breaker.state_change").select("time", "to").rows()
    assert changes[:3] == [(2, "open"), (9, "half_open"), (9.1, "closed")]


def test_adaptive_limiter_uses_the_configured_algorithm() -> None:
    inner = {"kind": "gradient2", "initial": 7, "least": 2, "queue_size": 1}
    limiter: made.AdaptiveLimiter = one(
        {"kind": "adaptive_limiter", "limit": {"kind": "windowed", "inner": inner, "size": 3}}
    )
    limit = limiter.algorithm
    assert isinstance(limit, made.WindowedLimit)
    assert (limit.size, limit.percentile) == (3, None)
    assert isinstance(limit.inner, made.Gradient2Limit)
    assert (limit.inner.limit, limit.inner.least, limit.inner.queue_size) == (7, 2, 1)


# Supervision and health


def test_rest_for_one_supervisor_restarts_later_children_after_the_backoff() -> None:
    keeper = {
        "kind": "supervisor",
        "children": ["a", {"service": "b", "restart": "permanent", "shutdown": 1}, "c"],
        "strategy": "rest_for_one",
        "restart_delay": {"kind": "exponential", "base": 1},
        "intensity": 10,
        "period": 1000,
    }
    services = {"a": BACKEND, "b": BACKEND, "c": BACKEND, "keeper": keeper}
    faults = [{"kind": "crash", "service": "b", "at": at} for at in (2, 5)]
    sim = build(scenario(services=services, faults=faults, horizon=20))
    sim.run(until=20)
    restarted = frame(sim, "service.restarted").select("time", "service").rows()
    assert restarted == [(3, "b"), (3, "c"), (7, "b"), (7, "c")]


def test_health_monitor_reports_services_that_lost_a_dependency() -> None:
    watch = ["db", {"service": "shop", "depends_on": ["db"], "interval": 1}]
    services = {"shop": BACKEND, "eye": {"kind": "health_monitor", "watch": watch}}
    sim = build(scenario(services=services, faults=[{"kind": "crash", "service": "db", "at": 4}]))
    sim.run(until=10)
    lost = frame(sim, "health.dependency_lost").select("time", "service", "dependency").rows()
    assert lost == [(4, "shop", "db")]
    checks = dict(frame(sim, "health.checked").group_by("service").len().iter_rows())
    assert checks["shop"] == 10


def test_each_replica_has_its_own_queue_discipline() -> None:
    backend = {"kind": "backend", "service_time": 0.1, "discipline": {"kind": "lifo", "longest": 3}}
    replicas: made.ReplicaSet = one({"kind": "replica_set", "backend": backend, "replicas": 2})
    first, second = (b.discipline for b in replicas.backends() if isinstance(b, made.Backend))
    assert first is not second


def test_autoscaler_scales_event_loops_by_utilisation() -> None:
    services = {
        "loops": {
            "kind": "replica_set",
            "backend": {"kind": "event_loop", "steps": [{"cpu": 0.1}]},
        },
        "scaler": {
            "kind": "autoscaler",
            "replicas": "loops",
            "target": 0.5,
            "sync_period": 5,
        },
    }
    sim = build(scenario(services=services, workloads={"web": poisson(15, "loops")}))
    sim.run(until=60)
    loops: Any = sim.components["replica_set", "loops"]
    assert loops.ready >= 3
    sim.check_invariants()


def test_runs_with_the_same_seed_have_the_same_digest() -> None:
    digests = set()
    for _ in range(2):
        services: dict[str, Any] = {
            "link": {"kind": "network_link", "latency": {"kind": "exponential", "mean": 0.01}},
            "shed": {"kind": "load_shedder", "max_concurrent": 2, "discipline": "codel"},
            "limiter": {"kind": "adaptive_limiter"},
        }
        workload = poisson(30, "link", "limiter", "shed", "db", priority=1, deadline=1)
        sim = build(scenario(services=services, workloads={"web": workload}))
        sim.run(until=10)
        digests.add(sim.recording.digest)
    assert len(digests) == 1


# Invalid specs

REFUSED = [
    ("backend, service_time: 1, discipline: lif", "discipline", "'lifo'?"),
    (
        "backend, service_time: 1, discipline: {kind: adaptive_lifo}",
        "discipline.threshold",
        "is missing",
    ),
    (
        "backend, service_time: 1, discipline: {kind: codel, order: {kind: lif}}",
        "discipline.order.kind",
        "'lifo'?",
    ),
    (
        "backend, service_time: 1, discipline: {kind: deadline_aware, earliest_first: true, order: lifo}",  # noqa: E501
        "discipline.earliest_first",
        "earliest_first and order are mutually exclusive",
    ),
    ("backend, service_time: 1, line: {kind: codel, ordr: lifo}", "line.ordr", "'order'?"),
    (
        "load_shedder, max_concurrent: 1, line: lifo, discipline: lifo",
        "line",
        "'line' is an older name for 'discipline'. Specify only one of them",
    ),
    ("backend, service_time: 1, warm_up: {seconds: 1, factor: 0}", "warm_up.factor", "than 0"),
    ("event_loop, steps: []", "steps", "1 or more entries"),
    ("event_loop, steps: [{cpu: 1, io: 2}]", "steps[0]", "one of 'cpu' and 'io'"),
    ("event_loop, steps: [{}]", "steps[0]", "{cpu: 0.01} or {io: 0.1}"),
    ("retry, retry_on: [TimeOut]", "retry_on[0]", "'TimedOut'?"),
    ("hedge, delay: 1, non_fatal: []", "non_fatal", "1 or more entries"),
    ("connection_manager", "size", "Required key 'size' is missing"),
    ("connection_manager, preset: hikaricp, max_overflow: 1", "", "increase 'size'"),
    ("connection_manager, size: 3, min_idle: 1, connect_time: 1", "", "opened_by: pool"),
    ("connection_manager, size: 3, min_idle: 1, connect_failure: 1", "", "opened_by: pool"),
    ("circuit_breaker, preset: poly", "preset", "'polly'?"),
    ("circuit_breaker, max_retry_after: 3", "", "use_retry_after: true"),
    (
        "circuit_breaker, use_retry_after: true, reset_backoff: {kind: fixed, seconds: 1}",
        "",
        "Remove one",
    ),
    (
        "supervisor, children: [{service: db, significant: true}]",
        "children[0].significant",
        "restart: transient",
    ),
    (
        "supervisor, children: [{service: db, restart: transient, significant: true}]",
        "children[0].significant",
        "requires auto_shutdown",
    ),
    ("supervisor, children: [{service: dbb}]", "children[0].service", "'db'?"),
    (
        "supervisor, children: [db, {service: db}]",
        "children[1].service",
        "already supervised",
    ),
    ("supervisor, children: [{service: db, shutdown: brutal}]", "children[0].shutdown", "_kill'?"),
    ("health_monitor, watch: [db, db]", "watch[1]", "'db' is watched twice"),
    (
        "health_monitor, watch: [db, {service: pool, depends_on: [dbb]}]",
        "watch[1].depends_on[0]",
        "Did you mean 'db'?",
    ),
    (
        "health_monitor, watch: [{service: pool, depends_on: [zebra]}]",
        "watch[0].depends_on[0]",
        "Add it to 'watch'",
    ),
    ("queue, dead_letters: db", "dead_letters", "go to a queue, but 'db' is a backend"),
    ("queue, dead_letters: x", "dead_letters", "'x' refers back to 'x'"),
    (
        "broker, queues: [db]",
        "queues[0]",
        "A broker can only contain queues, but 'db' is a backend",
    ),
    ("consumer, queue: pool, call: [db]", "queue", "from a queue, but 'pool' is a"),
    ("consumer, queue: q, call: [db]", "queue", "Unknown service 'q'"),
    ("consumer, queue: pool, call: [dbb]", "call[0]", "Did you mean 'db'?"),
    ("resource_manager, limits: {a: 1, b: 2}", "", "one of: a, b"),
    ("resource_manager, limits: {seats: 1}, resource: seat", "", "Did you mean 'seats'?"),
    ("resource_manager, limits: {seats: 1}, resource: cups", "", "Available: seats"),
    ("resource_manager, limits: {seats: 0}", "limits.seats", "at least 1"),
    (
        "resource_manager, limits: {a: 1}, wait: false, timeout: 1",
        "",
        "'timeout' has no effect with 'wait: false'",
    ),
    (
        "rate_limiter, limit: {kind: token_bucket, rate: 1, capacity: 2}, amount: 3",
        "",
        "amount is 3, but token_bucket grants at most 2 at once",
    ),
    ("load_shedder, max_concurrent: 1, thresholds: {one: 1}", "thresholds.one", "an integer"),
    ("load_shedder, max_concurrent: 1, thresholds: {1: -1}", "thresholds.1", "at least 0"),
    ("adaptive_limiter, limit: {kind: aimd, least: 5, most: 4}", "limit.least", "Swap"),
    (
        "adaptive_limiter, limit: {kind: windowed, inner: {kind: vega}}",
        "limit.inner.kind",
        "'vegas'?",
    ),
    ("client_rate_limiter, beta: 1", "beta", "less than 1"),
    ("network_link, loss: 2", "loss", "at most 1"),
    (
        "load_balancer, hosts: [db], algorithm: {kind: maglev, table_size: 8}",
        "algorithm.table_size",
        "a prime number",
    ),
    (
        "replica_set, backend: {kind: queue}",
        "backend.kind",
        "Available: backend, processor_sharing",
    ),
]


@pytest.mark.parametrize(("spec", "place", "says"), REFUSED)
def test_invalid_service_is_reported_with_its_path_and_line(
    tmp_path: Path, spec: str, place: str, says: str
) -> None:
    found = wrong(tmp_path, ("  keeper:\n", f"  x: {{kind: {spec}}}\n  keeper:\n"))
    by_path = {each.path: each for each in found}
    problem = by_path[f"services.x.{place}".rstrip(".")]
    assert says in str(problem)
    assert problem.line == line_of(tmp_path / "shop.yaml", "  x: {")


def test_invalid_consumer_call_is_reported_with_its_path(tmp_path: Path) -> None:
    jobs = "  jobs: {kind: queue}\n"
    for call, place, says in (
        ("[pool]", "[0]", "one of these kinds: backend, "),
        ("[db, db]", "[0]", "the last service: circuit_breaker, "),
    ):
        x = f"  x: {{kind: consumer, queue: jobs, call: {call}}}\n"
        (found,) = wrong(tmp_path, ("  keeper:\n", f"{jobs}{x}  keeper:\n"))
        assert found.path == f"services.x.call{place}"
        assert says in found.message


def test_autoscaler_rejects_replicas_without_a_concurrency_limit(tmp_path: Path) -> None:
    many = "  many: {kind: replica_set, backend: {kind: processor_sharing, service_time: 1}}\n"
    x = "  x: {kind: autoscaler, replicas: many, target: 1}\n"
    (found,) = wrong(tmp_path, ("  keeper:\n", f"{many}{x}  keeper:\n"))
    assert found.path == "services.x.replicas"
    assert "backend.concurrency" in found.message


def test_invalid_workload_priority_and_deadline_are_rejected(tmp_path: Path) -> None:
    (found,) = wrong(tmp_path, ("node: edge", "priority: high"))
    assert (found.path, "an integer" in found.message) == ("workloads.web.priority", True)
    (found,) = wrong(tmp_path, ("node: edge", "deadline: 0"))
    assert found.path == "workloads.web.deadline"
