"""The headline names only those overlapping faults that did the harm."""

import pytest

from foundation_lab import (
    Backend,
    LostRequest,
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


def test_a_permanent_bystander_does_not_keep_a_stream_from_recovering():
    def model(seed=1):
        sim = harbour(seed, ["kiosk down 22 999"])
        tug = sim.components["backend", "tug"]
        inject(sim, tug, LostRequest(probability=0.5), when=Window(start=20, duration=5))
        return sim

    row = lab.impact(lab.run(model, until=60)).table.row(0, named=True)
    assert (row["outcome"], row["recovered_at"]) == ("left stuck work", row["end"])
    assert row["end"] == pytest.approx(25, abs=0.5)
