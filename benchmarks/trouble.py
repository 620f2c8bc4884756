"""How often the report announces trouble in runs with faults, and how often in healthy runs.

``python benchmarks/trouble.py [FIRST_SEED [ROUNDS]]``. There are twelve systems, each with three
faults that its users would notice. In each round, a system runs once with each fault, and three
times without any. Several of the healthy systems have slow periods by design: a busy queue, a cold
cache, a rising load, a daily cycle and a batch job.
"""

import json
import sys
from collections.abc import Iterator
from itertools import count
from typing import Any, NamedTuple

from foundation_lab import lab
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.opening import answer
from foundation_lab.reporting.findings.wording import Answer
from foundation_lab.scenario.model import Scenario

Keys = dict[str, Any]
"""A part of a scenario."""

HOUR = 3_600
MAJORITY = ["ada", "ben", "cem"]


class System(NamedTuple):
    scenario: Keys
    faults: list[Keys]


def exponential(mean: float) -> Keys:
    return {"kind": "exponential", "mean": mean}


def backend(mean: float, slots: int = 1) -> Keys:
    return {"kind": "backend", "concurrency": slots, "service_time": exponential(mean)}


def server(workers: int, *steps: object) -> Keys:
    return {"kind": "server", "workers": workers, "endpoints": {"get": list(steps)}}


def client(rate: float, *call: str) -> Keys:
    return {"arrivals": {"kind": "poisson", "rate": rate}, "call": list(call)}


def fault(kind: str, service: str, start: float = 150, duration: float = 40, **size: float) -> Keys:
    return {"kind": kind, "service": service, "start": start, "duration": duration, **size}


def one_database(mean: float, workload: Keys, slots: int = 1) -> Keys:
    return {"services": {"db": backend(mean, slots)}, "workloads": {"web": workload}}


def faults_of_database(slowness: float, **period: float) -> list[Keys]:
    return [
        fault("slow_down", "db", factor=slowness, **period),
        fault("error_rate", "db", rate=0.2, **period),
        fault("outage", "db", **period),
    ]


CHAIN = {
    "services": {
        "api": server(32, "2ms", "orders.get"),
        "orders": server(8, {"work": exponential(0.02)}, "db"),
        "db": backend(0.06),
    },
    "workloads": {"web": client(10, "api.get")},
}
FAN_OUT = {
    "services": {
        "api": server(32, "2ms", {"parallel": ["search", "prices", "db"]}),
        "search": backend(0.04, slots=2),
        "prices": backend(0.02, slots=2),
        "db": backend(0.05),
    },
    "workloads": {"web": client(8, "api.get")},
}
CACHE = {
    "services": {"front": {"kind": "cache", "ttl": HOUR}, "db": backend(0.08, slots=2)},
    "workloads": {"web": client(15, "front", "db") | {"keys": {"kind": "zipf", "count": 1_000}}},
}
BATCH_JOB = {
    "services": {"db": backend(0.05, slots=2)},
    "workloads": {
        "web": client(10, "db"),
        "batch": {
            "arrivals": {"kind": "timestamps", "seconds": [40] * 200, "period": 100},
            "call": ["db"],
            "max_in_flight": 4,
        },
    },
}
MESSAGES = {
    "services": {
        "jobs": {"kind": "queue"},
        "worker": {"kind": "consumer", "queue": "jobs", "call": ["db"], "concurrency": 2},
        "db": backend(0.1, slots=4),
    },
    "workloads": {"web": client(10, "jobs")},
}
VOTES = {
    "horizon": 600,
    "agents": {
        "members": [*MAJORITY, "dan", "eva"],
        "capabilities": ["vote"],
        "think_time": {"kind": "lognormal", "median": 0.2, "sigma": 0.6},
        "network": {"latency": exponential(0.05), "loss": 0.02},
        "sessions": {
            "protocol": {
                "kind": "majority_vote",
                "question": "Deploy?",
                "choices": ["yes", "no"],
                "resend_interval": 0.5,
            },
            "interval": 5,
            "timeout": 3,
        },
    },
}
USERS = {"kind": "closed_loop", "users": 15, "think_time": exponential(1), "call": ["db"]}
RAMP = {"kind": "ramp", "start_rate": 3, "end_rate": 17, "duration": 300}
DAILY_CYCLE = {"kind": "diurnal", "low": 0.008, "high": 0.06}

SYSTEMS = {
    "queue at 50 %": System(one_database(0.05, client(10, "db")), faults_of_database(2)),
    "queue at 75 %": System(one_database(0.075, client(10, "db")), faults_of_database(1.5)),
    "queue at 90 %": System(one_database(0.09, client(10, "db")), faults_of_database(1.5)),
    "closed loop": System(one_database(0.06, USERS), faults_of_database(2)),
    "rising load": System(
        one_database(0.05, {"arrivals": RAMP, "call": ["db"]}), faults_of_database(3, start=100)
    ),
    "daily cycle": System(
        one_database(12, {"arrivals": DAILY_CYCLE, "call": ["db"]}) | {"horizon": 48 * HOUR},
        faults_of_database(4, start=25 * HOUR, duration=2 * HOUR),
    ),
    "batch job": System(BATCH_JOB, faults_of_database(4, start=180)),
    "messages": System(MESSAGES, faults_of_database(4)),
    "chain of servers": System(
        CHAIN,
        [
            fault("slow_down", "db", factor=2),
            fault("latency", "orders", delay=0.3),
            fault("pause", "db", duration=8),
        ],
    ),
    "fan-out": System(
        FAN_OUT,
        [
            fault("slow_down", "prices", factor=8),
            fault("error_rate", "search", rate=0.2),
            fault("latency", "db", delay=0.3),
        ],
    ),
    "cache": System(
        CACHE,
        [
            {"kind": "cache_flush", "service": "front", "at": 180},
            fault("slow_down", "db", factor=6),
            fault("outage", "db"),
        ],
    ),
    "votes": System(
        VOTES,
        [
            {"kind": "crash", "services": MAJORITY, "at": 200, "down_for": 150},
            {"kind": "slow_down", "services": MAJORITY, "start": 200, "duration": 200, "factor": 5},
            {"kind": "partition", "services": MAJORITY, "start": 200, "duration": 120},
        ],
    ),
}


def answer_of(system: System, seed: int, faults: list[Keys]) -> Answer:
    """Run a system, and return the statement with which its report begins."""
    defaults = {"name": "trial", "description": "Is there trouble?", "horizon": 300}
    keys = defaults | system.scenario | {"seed": seed, "faults": faults}
    run = lab.run(Scenario.model_validate_json(json.dumps(keys)), progress=False)
    return answer(Evidence(run))


def trials(first: int, rounds: int) -> Iterator[tuple[str, list[Keys], int]]:
    """Yield the system, the faults and the seed of each run; no two runs share a seed."""
    unused = count(first)
    for _ in range(rounds):
        for name, system in SYSTEMS.items():
            for one_fault in system.faults:
                yield name, [one_fault], next(unused)
                yield name, [], next(unused)


def main(first: int = 0, rounds: int = 1) -> None:
    with_faults, healthy = [], []
    for name, faults, seed in trials(first, rounds):
        said = answer_of(SYSTEMS[name], seed, faults)
        (with_faults if faults else healthy).append(said.is_trouble)
        if said.is_trouble != bool(faults):
            print(f"{name}, seed {seed}: {said.card.headline}")
    print(f"runs with a fault: trouble in {sum(with_faults)} of {len(with_faults)}")
    print(f"healthy runs: trouble in {sum(healthy)} of {len(healthy)}")


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
