"""A request keeps its key and priority on every way to a server."""

import pytest

from foundation_lab import lab
from foundation_lab.scenario.model import Scenario

APP = {"kind": "server", "workers": 9, "endpoints": {"get": [{"call": ["shed", "cache", "db"]}]}}
LOOP = {"kind": "event_loop", "steps": [{"cpu": 0.001}]}
BROKEN = {"kind": "backend", "service_time": 0, "error_rate": 1}


def balancer(*hosts):
    return {"kind": "load_balancer", "hosts": list(hosts)}


WAYS = {
    "direct": ({}, ["app"]),
    "balancer": ({"front": balancer("app")}, ["front"]),
    "endpoint of a balancer": ({"front": balancer("app")}, ["front.get"]),
    "endpoint as a host": ({"front": balancer("app.get")}, ["front"]),
    "two balancers": ({"inner": balancer("app"), "front": balancer("inner")}, ["front"]),
    "unlike hosts": ({"loop": LOOP, "front": balancer("loop", "app")}, ["front"]),
    "replica set": ({"front": {"kind": "replica_set", "replicas": 2, "backend": APP}}, ["front"]),
    "fallback": ({"old": BROKEN, "front": {"kind": "fallback", "ask": "app"}}, ["front", "old"]),
    "queue beside a server": (
        {
            "jobs": {"kind": "queue"},
            "worker": {"kind": "consumer", "queue": "jobs", "call": ["app"]},
            "front": balancer("jobs", "app"),
        },
        ["front"],
    ),
}


@pytest.mark.parametrize("way", WAYS)
def test_request_keeps_its_key_and_priority(way):
    more, call = WAYS[way]
    services = {
        "db": {"kind": "backend", "service_time": 0.001},
        "cache": {"kind": "cache", "ttl": 60},
        "shed": {"kind": "load_shedder", "max_concurrent": 9},
        "app": APP,
    }
    web = {
        "arrivals": {"kind": "constant", "rate": 10},
        "call": call,
        "keys": {"kind": "uniform", "count": 1_000_000},
        "priority": 3,
        "deadline": 5,
    }
    data = {"name": "a", "description": "b", "seed": 1, "horizon": 2.05}
    recording = lab.run(
        Scenario.model_validate(data | {"services": services | more, "workloads": {"web": web}})
    )
    priorities = recording.frame("load_shed.admitted")["priority"]
    assert len(priorities) >= 10
    assert set(priorities) == {3}
    assert recording.frame("cache.miss")["key"].n_unique() == len(priorities)
