"""Random systems that behave differently after their run, which must not change any verdict."""

from __future__ import annotations

import random

from tests.verdicts.oracle import UNTIL
from tests.verdicts.systems import System, add_shop

PATIENT_WRAPPERS = ("bulkhead", "cache", "circuit_breaker", "fallback", "hedge", "network_link")
"""These neither time out nor shed load, so the whole stream stalls with the database."""


def draw_stalled_system(number: int) -> System:
    """Return a shop whose database stops answering, and answers again after the run."""
    draw = random.Random(f"stalled {number}")
    system = System(is_function=bool(number % 2))
    add_shop(system, draw, number, PATIENT_WRAPPERS, servers=("backend", "server"))
    start = draw.randint(60, 120)
    delay = UNTIL - start + draw.choice([5, 50, 150])
    when = {"kind": "once", "at": start}
    system.faults = [{"kind": "latency", "delay": delay, "services": ["db"], "when": when}]
    return system


def draw_timetabled_system(number: int) -> System:
    """Return a shop with a mild fault, and deliveries whose timetable ends with the run."""
    draw = random.Random(f"timetabled {number}")
    system = System(is_function=True, delivered_share=draw.choice([0.3, 0.6, 1]))
    add_shop(system, draw, number)
    when = {"kind": "window", "start": draw.randint(25, 45), "duration": draw.choice([8, UNTIL])}
    system.faults = [{"kind": "latency", "delay": 0.002, "services": ["db"], "when": when}]
    return system
