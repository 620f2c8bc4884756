"""Rules on pairs of events, and the defects of a run."""

import pytest

from foundation_lab import Simulation, lab
from foundation_lab.errors import ModelDefect
from foundation_lab.telemetry import Invariant
from foundation_lab.testing import judge, monitor, never_after


def lock(seed=1, steps=("taken", "freed", "taken")):
    sim = Simulation(seed)
    for second, step in enumerate(steps):
        sim.call_at(second, lambda step=step: sim.telemetry.emit(f"lock.{step}", key="a"))
    monitor(sim, never_after("lock.taken", "lock.taken", until="lock.freed")).attach()
    return sim


healthy = lab.run(lock, until=5)
with pytest.warns(ModelDefect):
    broken = lab.run(healthy, overrides={"steps": ("taken", "taken")})
assert healthy.facts.defects == ()
assert [each.kind for each in broken.facts.defects] == ["violation"]

apart = Invariant("2 s apart", "lock.taken", lambda first, then: then["time"] - first["time"] < 2, by="key", consecutive=True)
assert [verdict.holds for run in (healthy, broken) for verdict in judge(run, apart)] == [True, False]
