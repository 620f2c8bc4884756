"""The headline names only those overlapping faults that did the harm."""

import pytest

from foundation_lab import (
    Backend,
    Outage,
    Simulation,
    SlowDown,
    Window,
    Workload,
    constant_rate,
    inject,
    lab,
)

FAULTS = {"down": Outage, "slow": lambda: SlowDown(factor=8), "mild": lambda: SlowDown(factor=1.02)}


def harbour(seed=1, faults=()):
    sim = Simulation(seed)
    services = {
        name: Backend(sim, name, service_time=0.05, concurrency=20)
        for name in ("pilot", "tug", "crane", "kiosk")
    }

    def dock():
        for name in ("pilot", "tug", "crane"):
            yield from services[name].request()

    Workload(sim, "ships", constant_rate(4), dock)
    for name, kind, start, duration in map(str.split, faults):
        when = Window(start=int(start), duration=int(duration))
        inject(sim, services[name], FAULTS[kind](), when=when)
    return sim


@pytest.mark.parametrize(
    ("faults", "culprits"),
    [
        (["tug down 20 10", "kiosk down 15 10"], ["tug"]),
        (["tug slow 20 10", "crane mild 5 40"], ["tug"]),
        (["tug down 20 10", "crane down 28 10", "kiosk down 15 30"], ["tug", "crane"]),
        (["tug down 20 10", "crane down 20 10"], ["tug", "crane"]),
        (["tug down 20 15", "crane down 20 15", "pilot down 33 6"], ["pilot", "tug", "crane"]),
        (["tug down 20 10", "crane down 20 10", "kiosk down 15 30"], ["tug", "crane"]),
        (["tug down 20 10", "crane down 22 5", "kiosk down 15 30"], ["tug", "crane"]),
    ],
)
def test_only_culprits_are_named(faults, culprits):
    impact = lab.impact(lab.run(harbour, until=60, overrides={"faults": faults}))
    names = [fault.split()[0] for fault in faults]
    assert {name for name in names if name in impact.headline} == set(culprits)
    assert all(name in impact.table["fault"][0] for name in names)
