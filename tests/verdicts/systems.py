"""Small systems with random faults. A system's number decides everything about it."""

from __future__ import annotations

import json
import random
from copy import deepcopy
from dataclasses import dataclass, field

from foundation_lab import Simulation, Workload, lab, poisson
from tests import plain_arguments as plain
from tests.verdicts.defects import DEFECTS
from tests.verdicts.oracle import UNTIL
from tests.verdicts.teams import MEMBERS, PROTOCOLS, add_team

WRAPPERS = {
    "adaptive_limiter": {"limit": {"kind": "aimd", "initial": 20, "least": 12}},
    "bulkhead": {"max_concurrent": 8, "max_wait": None},
    "cache": {"ttl": 2},
    "circuit_breaker": {"failure_threshold": 5, "reset_timeout": 8},
    "client_rate_limiter": {},
    "connection_manager": {"size": 12},
    "fallback": {},
    "hedge": {"delay": 1},
    "load_shedder": {"max_concurrent": 12, "max_waiting": 10},
    "network_link": {"latency": 0.01},
    "rate_limiter": {"limit": {"kind": "token_bucket", "rate": 10, "capacity": 20}},
    "resource_manager": {"limits": {"tokens": 10}, "resource": "tokens", "wait": True},
    "retry": {"max_attempts": 3, "attempt_timeout": 3},
    "timeout": {"seconds": 4},
}
SERVERS = ("backend", "backend", "server", "load_balancer", "replica_set")
STEPS = {
    "cpu": {"kind": "processor_sharing", "concurrency": 8, "service_time": 0.01},
    "loop": {"kind": "event_loop", "steps": [{"cpu": 0.01}, {"io": 0.01}]},
}
"""The services that a server may call before its database."""

_LISTED = {*WRAPPERS, *SERVERS, *(each["kind"] for each in STEPS.values())}
_LISTED.add("outlier_detector")  # a key of its load balancer


def _others(classes):
    """Return plain keys for the kinds of service that have no entry above."""
    others = (cls for cls in classes if cls.kind not in _LISTED)
    return {cls.kind: plain.service_arguments(cls, __file__, seconds=0.01) for cls in others}


WRAPPERS |= _others(plain.WRAPPERS)
STEPS |= {kind: {"kind": kind, **keys} for kind, keys in _others(plain.SERVERS).items()}
FAULTS = (
    {"kind": "outage"},
    {"kind": "pause"},
    {"kind": "hang"},
    {"kind": "hang", "probability": 0.1},
    {"kind": "error_rate", "rate": 0.5},
    {"kind": "lost_response", "probability": 0.3},
    {"kind": "lost_request", "probability": 0.9},
    {"kind": "connection_reset", "probability": 0.7},
    {"kind": "slow_down", "factor": 6},
    {"kind": "latency", "delay": 0.002},
)
FAILOVER = [
    {"kind": "pause", "services": ["db"], "when": {"kind": "window", "start": 25, "duration": 50}},
    {
        "kind": "lost_response",
        "probability": 0.3,
        "services": ["db"],
        "when": {"kind": "once", "at": 100},
    },
]
"""An outage, whose long durations might hide the losses that follow it."""

SESSIONS = (
    {"kind": "majority_vote", "question": "Restock?", "choices": ["yes", "no"]},
    {"kind": "assignment", "task": "restock"},
)


@dataclass
class System:
    """The sections of a scenario, and what only a model function can add to them."""

    is_function: bool
    until: float = UNTIL
    services: dict = field(default_factory=dict)
    workloads: dict = field(default_factory=dict)
    agents: dict | None = None
    faults: list[dict] = field(default_factory=list)
    protocol: str | None = None
    defect: str | None = None
    change: tuple[str, str, object] | None = None
    delivered_share: float = 0

    def scenario(self, faults: list[dict], seed: int, **more: object) -> str:
        """Return the text of a scenario file."""
        head = {"name": "shop", "description": "A random system.", "horizon": self.until}
        parts = {"services": self.services, "workloads": self.workloads, "agents": self.agents}
        return json.dumps(head | parts | {"faults": faults, "seed": seed} | more)


def simulation_of(system, seed, *, faults, defect, change, keep):
    """Build a system as a model function does."""
    if change:
        service, setting, value = system.change
        system.services[service][setting] = value
    of_team = [fault for fault in faults if fault["services"][0] in MEMBERS]
    if system.workloads:
        of_services = [each for each in faults if each not in of_team]
        sim = lab.build(json.loads(system.scenario(of_services, seed=seed, keep=keep)))
    else:
        sim = Simulation(seed, name="team", keep=keep)
    if system.protocol:
        add_team(sim, system.protocol, of_team)
    if system.defect:
        DEFECTS[system.defect].plant(sim, is_broken=defect)
    if system.delivered_share:
        _add_deliveries(sim, system.delivered_share)
    return sim


def _add_deliveries(sim, share):
    """Add parcels, of which a share waits for the next van. No van leaves after the run."""
    vans = [sim.at(time) for time in range(5, UNTIL, 20)]
    choices = sim.stream("deliveries")

    def send():
        yield sim.timeout(0.05)
        if choices.random() < share:
            yield next((van for van in vans if not van.processed), sim.event())

    Workload(sim, "parcels", poisson(2), send)


def draw_system(number: int) -> System:
    """Return a shop, a team of agents or both, with one to three faults.

    Servers, wrappers and protocols take turns, so that a few dozen systems have all of them.
    """
    draw = random.Random(number)
    turn, is_odd = divmod(number, 2)
    system = System(is_function=bool(is_odd))
    if system.is_function:
        system.protocol = in_turn([*PROTOCOLS, None, None, None, None], turn)
        system.defect = in_turn(DEFECTS, turn)
    elif draw.random() < 0.4:
        sessions = {"protocol": draw.choice(SESSIONS), "interval": 2, "timeout": 1}
        system.agents = {"members": MEMBERS, "network": {"latency": 0.02}, "sessions": sessions}

    possible = []
    has_team = system.protocol or system.agents
    if has_team:
        victims = draw.sample(MEMBERS, draw.randint(1, len(MEMBERS)))
        if system.is_function:
            fault = {"kind": draw.choice(["partition", "pause"]), "when": _schedule(draw)}
        else:
            fault = _crash(draw)
        possible.append(fault | {"services": victims})
    # Without a workload, the one call of that defect would count as the system's requests.
    if not has_team or draw.random() < 0.8 or system.defect == "unstarted":
        possible += add_shop(system, draw, turn)
        if draw.random() < 0.4:
            possible += add_jobs(system, draw)
    system.faults = draw.sample(possible, min(draw.randint(1, 3), len(possible)))
    if number % 10 == 4 and "db" in system.services:
        system.faults = FAILOVER
    if number % 3 == 0:
        system.faults = list(map(_ending_after_the_run, system.faults))
    return system


def in_turn(choices, turn):
    return list(choices)[turn % len(choices)]


def _schedule(draw):
    """Return a short, a long, a repeated or a permanent period."""
    start = draw.randint(25, 45)
    return draw.choice(
        [
            {"kind": "window", "start": start, "duration": 8},
            {"kind": "window", "start": start, "duration": 50},
            {"kind": "periodic", "first": start, "every": 20, "duration": 8, "times": 3},
            {"kind": "once", "at": draw.choice([start, start, start + 85])},
        ]
    )


def _ending_after_the_run(fault):
    """Let a permanent fault end soon after the run, which must not acquit the work that it held."""
    if fault.get("when", {}).get("kind") != "once":
        return fault
    start = fault["when"]["at"]
    return fault | {"when": {"kind": "window", "start": start, "duration": UNTIL + 5 - start}}


def _crash(draw):
    return {"kind": "crash", "at": 40, "down_for": draw.choice([20, 55, 900])}


def add_shop(system, draw, turn, wrappers=WRAPPERS, servers=SERVERS):
    """Add the workload ``web`` and the services that it calls; return possible faults."""
    wrappers = dict.fromkeys(
        [in_turn(wrappers, turn), *draw.sample(list(wrappers), draw.randint(0, 2))]
    )
    system.services |= {kind: {"kind": kind, **WRAPPERS[kind]} for kind in wrappers}
    call = [*wrappers, _add_database(system.services, draw, in_turn(servers, turn))]
    arrivals = {"kind": draw.choice(["poisson", "poisson", "constant"]), "rate": 3}
    visit = [{"page": page, "call": call, "think_time": 0.5} for page in ("home", "cart", "pay")]
    workload = draw.choice(
        [
            {"kind": "open", "arrivals": arrivals, "call": call},
            {"kind": "open", "arrivals": arrivals, "call": call},
            {"kind": "closed_loop", "users": 5, "think_time": exponential(1.5), "call": call},
            {"kind": "paced", "connections": 8, "arrivals": arrivals, "call": call},
            {"kind": "sessions", "arrivals": arrivals | {"rate": 1}, "steps": visit},
        ]
    )
    system.workloads["web"] = workload | {"keys": {"kind": "uniform", "count": 50}}
    return [each | {"services": ["db"], "when": _schedule(draw)} for each in draw.sample(FAULTS, 2)]


def _add_database(services, draw, kind):
    """Add the service ``db``, and return the name by which requests reach it."""
    mean = draw.choice([0.05, 0.15, 0.3])
    heavy_tail = {"kind": "lognormal", "median": mean / 2, "sigma": 1.1}
    time = draw.choice([mean, exponential(mean), exponential(mean), heavy_tail])
    backend = {"kind": "backend", "concurrency": 2, "service_time": time}
    backend["abandoned"] = draw.choice(["served", "dropped"])
    backend["error_rate"] = draw.choice([0, 0, 0, 0, 0, 0.05])
    services["db"] = backend
    server = {"kind": "server", "workers": 6, "endpoints": {"buy": ["5ms", "db"]}}
    match kind:
        case "backend":
            services["keeper"] = {"kind": "supervisor", "children": ["db"]}
            return "db"
        case "load_balancer":
            services["spare"] = backend
            outliers = draw.choice([None, {"consecutive_failures": 5}])
            services["balancer"] = {"kind": kind, "hosts": ["db", "spare"], "outliers": outliers}
            return "balancer"
        case "server":
            services |= deepcopy(STEPS)
            services["monitor"] = {"kind": "health_monitor", "watch": [{"service": "db"}]}
            services["api"] = server | {"endpoints": {"buy": [draw.choice(list(STEPS)), "db"]}}
        case "replica_set":
            services["api"] = {"kind": kind, "backend": server, "replicas": 2}
            limits = {"minimum": 2, "maximum": 4}
            services["scaler"] = {"kind": "autoscaler", "replicas": "api", "target": 0.6} | limits
    return "api.buy"


def add_jobs(system, draw, rate=1):
    """Add a workload that publishes messages, and their consumer; return possible faults."""
    system.services |= {
        "jobs": {"kind": "queue", "max_deliveries": draw.choice([2, 1000]), "retry_delay": 2},
        "broker": {"kind": "broker", "queues": ["jobs"]},
        "mail": {"kind": "backend", "concurrency": 2, "service_time": exponential(0.4)},
        "worker": {"kind": "consumer", "queue": "jobs", "call": ["mail"], "concurrency": 2},
    }
    system.workloads["orders"] = {"arrivals": {"kind": "poisson", "rate": rate}, "call": ["jobs"]}
    return [
        _crash(draw) | {"services": ["worker"]},
        draw.choice(FAULTS) | {"services": ["mail"], "when": _schedule(draw)},
    ]


def exponential(mean):
    return {"kind": "exponential", "mean": mean}
