"""A fault in any kind of service is attributed to it, and a model can be learned from any."""

import pytest

from foundation_lab import analytics, lab
from foundation_lab.scenario.model import Scenario
from foundation_lab.scenario.sections.services import KINDS
from foundation_lab.scenario.sections.services.service import CallPosition
from tests.plain_arguments import plain_arguments, service_arguments

DB = {"kind": "backend", "concurrency": 8, "service_time": {"kind": "exponential", "mean": 0.02}}
WORKER = {"kind": "consumer", "queue": "it", "concurrency": 4, "call": ["db"]}

AROUND_DB = [
    kind for kind, section in KINDS.items() if section.call_position is CallPosition.WRAPPER
]

KEYS = {
    "bulkhead": {"max_concurrent": 4, "max_wait": None},
    "cache": {"ttl": 0.2},
    "connection_manager": {"size": 4},
    "network_link": {"latency": 0.001},
    "rate_limiter": {"limit": {"kind": "token_bucket", "rate": 100, "capacity": 100}},
    "resource_manager": {"limits": {"licence": 4}},
    "timeout": {"seconds": 1},
}
"""The keys of the kinds that wrap a call, if plain values do not let the requests pass."""

AT_THE_END = {
    "backend": {"it": DB | {"concurrency": 4}},
    "event_loop": {"it": {"workers": 4, "steps": [{"cpu": 0.02}]}},
    "load_balancer": {"it": {"hosts": ["db"]}},
    "queue": {"it": {}, "worker": WORKER},
    "replica_set": {"it": {"replicas": 2, "backend": DB}},
    "server": {"it": {"workers": 4, "endpoints": {"get": [0.02, "db"]}}},
}
"""For each kind that ends a call, its keys as `it`, and further services."""

AT_THE_END |= {
    kind: {"it": service_arguments(section.origins[0], f"AT_THE_END in {__file__}", seconds=0.02)}
    for kind, section in KINDS.items()
    if section.call_position is CallPosition.END and kind not in AT_THE_END
}

BEHIND_A_QUEUE = {
    "broker": (
        {
            "jobs": {"kind": "queue"},
            "worker": WORKER | {"queue": "jobs"},
            "it": {"kind": "broker", "queues": ["jobs"]},
        },
        "jobs",  # a broker takes no calls: its queues go down with it
    ),
    "consumer": ({"jobs": {"kind": "queue"}, "it": WORKER | {"queue": "jobs"}}, "it"),
}
"""For each kind that works with the queue `jobs`, the services, and the one to be named."""

WITHOUT_CALLS = {"autoscaler", "health_monitor", "supervisor"}
"""The kinds through which no request passes."""

ADVICE = (
    "each call needs an event at its start and one at its end, also while the service is down; "
    f"if the service hinders 50 requests per second, give it other KEYS in {__file__}"
)

LOST = {"probability": 0.5, "detect_after": 0.1}
FAULTS = {
    "capacity_loss": {"share": 0.75},
    "connection_reset": {"after": 0.005},
    "cpu_stress": {"share": 0.8},
    "error_rate": {"rate": 0.5},
    "hang": {"probability": 0.5, "release": False},
    "latency": {"delay": 0.3},
    "lost_request": LOST,
    "lost_response": LOST,
    "outage": {},
    "partition": LOST,
    "pause": {},
    "slow_down": {"factor": 5},
    "slow_node": {"factor": 5},
}
"""The keys of the faults that some kind of service supports."""


def run(services, call, *faults, horizon=12):
    """Run 50 requests per second with a time limit; they pass a server, as most calls do."""
    api = {"kind": "server", "workers": 200, "endpoints": {"get": [0.001, {"call": call}]}}
    web = {
        "arrivals": {"kind": "poisson", "rate": 50},
        "call": ["limit", "api"],
        "keys": {"kind": "uniform", "count": 100},
    }
    data = {
        "name": "shop",
        "description": "Which service is named?",
        "seed": 1,
        "horizon": horizon,
        "services": {"db": DB, "api": api, "limit": {"kind": "timeout", "seconds": 1}, **services},
        "workloads": {"web": web},
        "faults": list(faults),
    }
    return lab.run(Scenario.model_validate(data))


def with_kind(kind):
    """Return services among which `it` has the kind, and the call that passes through it."""
    if kind in AROUND_DB:
        advice = f"add {kind!r} to KEYS in {__file__}"
        keys = KEYS.get(kind) or plain_arguments(KINDS[kind].origins[0], after=2, otherwise=advice)
        return {"it": {"kind": kind, **keys}}, ["it", "db"]
    services = AT_THE_END[kind]
    return services | {"it": {**services["it"], "kind": kind}}, ["it"]


def crash(service):
    return {"kind": "crash", "service": service, "at": 6, "down_for": 3}


def test_every_kind_of_service_has_an_entry():
    listed = [*AROUND_DB, *AT_THE_END, *BEHIND_A_QUEUE, *WITHOUT_CALLS]
    advice = f"add the kind to AT_THE_END, BEHIND_A_QUEUE or WITHOUT_CALLS in {__file__}"
    assert sorted(KINDS) == sorted(listed), advice
    assert {KINDS[kind].call_position for kind in WITHOUT_CALLS} == {CallPosition.OUTSIDE}


@pytest.mark.grid
@pytest.mark.parametrize("kind", [*AROUND_DB, *AT_THE_END])
def test_service_that_crashes_is_named(kind):
    assert lab.investigate(run(*with_kind(kind), crash("it"))).service == "it", ADVICE


@pytest.mark.parametrize("kind", BEHIND_A_QUEUE)
def test_crash_behind_a_queue_is_named(kind):
    services, named = BEHIND_A_QUEUE[kind]
    found = lab.investigate(run(services, ["jobs"], crash("it")))
    assert found.service == named


@pytest.mark.grid
@pytest.mark.parametrize(
    ("kind", "fault"),
    [
        (kind, fault.kind)
        for kind, section in KINDS.items()
        for fault in section.origins[0].possible_faults
    ],
)
def test_service_with_a_fault_that_it_supports_is_named(kind, fault):
    injected = {"kind": fault, "service": "it", "start": 6, "duration": 3, **FAULTS[fault]}
    assert lab.investigate(run(*with_kind(kind), injected)).service == "it", ADVICE


@pytest.mark.grid
@pytest.mark.parametrize("kind", [*AROUND_DB, "load_balancer", "queue", "server"])
@pytest.mark.parametrize("fault", ["error_rate", "slow_down"])
def test_service_is_not_named_for_a_fault_behind_it(kind, fault):
    injected = {"kind": fault, "service": "db", "start": 6, "duration": 3, **FAULTS[fault]}
    assert lab.investigate(run(*with_kind(kind), injected)).service == "db", ADVICE


@pytest.mark.grid
@pytest.mark.parametrize("kind", [*AROUND_DB, *AT_THE_END])
@pytest.mark.parametrize("form", ["exact", "readable"])
def test_model_that_is_learned_from_a_run_has_its_requests(kind, form, monkeypatch):
    monkeypatch.setattr("foundation_lab.learning.model._LEAST_REQUESTS", 0)
    recorded = run(*with_kind(kind))
    modelled = lab.run(lab.learn(recorded, form=form))
    before, after = (analytics.requests(each.calls) for each in (recorded, modelled))
    assert len(after) == pytest.approx(len(before), rel=0.15), ADVICE
    if kind != "hedge":  # its attempts are learned as parallel calls, which all have to end
        mean = before["duration"].mean()
        assert after["duration"].mean() == pytest.approx(mean, rel=0.15), ADVICE
