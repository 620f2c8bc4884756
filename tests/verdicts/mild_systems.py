"""Systems as users have them: several clients, background errors, and mild faults in long runs.

On such systems a wrong figure does not stand out, and a verdict is close to its threshold.
"""

from __future__ import annotations

import random

from tests.verdicts.systems import SESSIONS, WRAPPERS, System, add_jobs, exponential, in_turn
from tests.verdicts.teams import MEMBERS

CALLS = 900
"""About so many calls reach the database in a run, whatever its length."""

GUARDS = (
    [],
    ["retry"],
    ["timeout"],
    ["retry", "circuit_breaker"],
    ["fallback", "timeout"],
    ["hedge"],
    ["cache"],
)
"""The wrappers around the calls of the client ``web``, the outermost first."""

FAULTS = (
    {"kind": "error_rate", "rate": 0.9},
    {"kind": "slow_down", "factor": 2},
    {"kind": "outage"},
    {"kind": "error_rate", "rate": 0.25},
    {"kind": "pause"},
    {"kind": "lost_response", "probability": 0.1},
    {"kind": "slow_down", "factor": 4},
    {"kind": "latency", "delay": 0.1},
    {"kind": "connection_reset", "probability": 0.1},
)


def draw_mild_system(number: int) -> System:
    """Return a shop with one or two mild faults, and a change of its configuration."""
    draw = random.Random(f"mild {number}")
    until = draw.choice([300, 600, 900])
    rate = CALLS / until
    system = System(is_function=number % 4 == 3, until=until)
    mean = round(draw.choice([0.3, 0.8, 1.3]) / rate / 2, 3)
    guards = in_turn(GUARDS, number)
    system.services = {kind: {"kind": kind, **WRAPPERS[kind]} for kind in guards}
    system.services["db"] = {
        "kind": "backend",
        "concurrency": 2,
        "service_time": exponential(mean),
        "error_rate": in_turn([0.1, 0, 0.02], number),
    }
    _add_clients(system, draw, rate, guards)
    if system.is_function:
        system.protocol = "approval"
    elif draw.random() < 0.2:
        sessions = {"protocol": draw.choice(SESSIONS), "interval": until / 60, "timeout": 1}
        network = {"latency": 0.02, "loss": 0.05}
        system.agents = {"members": MEMBERS, "network": network, "sessions": sessions}
    elif draw.random() < 0.3:
        add_jobs(system, draw, rate=rate / 5)

    first = in_turn(FAULTS, number) | {"services": ["db"], "when": _period(draw, until, 0.2)}
    system.faults = [first]
    if draw.random() < 0.4:
        system.faults.append(_second_fault(system, draw))
    system.change = draw.choice(_changes(system, mean))
    return system


def _add_clients(system, draw, rate, guards):
    clients = ["web", *draw.sample(["app", "reports"], draw.randint(0, 2))]
    for client in clients:
        share = 1 if len(clients) == 1 else 0.6 if client == "web" else 0.3
        workload = {"arrivals": {"kind": "poisson", "rate": share * rate}}
        if client == "reports":
            think_time = exponential(2 / (share * rate))
            workload = {"kind": "closed_loop", "users": 2, "think_time": think_time}
        call = [*guards, "db"] if client == "web" else ["db"]
        system.workloads[client] = workload | {
            "call": call,
            "keys": {"kind": "uniform", "count": 5},
        }


def _period(draw, until, earliest):
    """Return a period of a few seconds to a tenth of the run, or now and then a permanent one."""
    start = round(until * draw.uniform(earliest, earliest + 0.1))
    if draw.random() < 0.1:
        return {"kind": "once", "at": start + until * 0.2}
    return {"kind": "window", "start": start, "duration": draw.choice([5, 10, 20, until / 10])}


def _second_fault(system, draw):
    when = _period(draw, system.until, draw.choice([0.2, 0.6]))
    if system.is_function:
        return {"kind": "partition", "services": MEMBERS[:2], "when": when}
    target = "mail" if "mail" in system.services else "db"
    return draw.choice(FAULTS) | {"services": [target], "when": when}


def _changes(system, mean):
    """Return possible changes, each as a service, one of its settings and the new value."""
    changes = [
        ("db", "concurrency", 1),
        ("db", "concurrency", 4),
        ("db", "service_time", exponential(2.5 * mean)),
        ("db", "error_rate", 0.05),
        ("db", "error_rate", 0.2),
        ("timeout", "seconds", mean),
        ("retry", "max_attempts", 1),
        ("cache", "ttl", 60),
        ("mail", "service_time", exponential(system.until / 60)),
    ]
    return [change for change in changes if change[0] in system.services]
