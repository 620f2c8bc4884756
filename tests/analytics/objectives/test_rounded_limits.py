"""Figures are rounded to nanoseconds, which must not decide a verdict."""

import pytest

from foundation_lab import Simulation, Workload, lab, timestamps


@pytest.mark.filterwarnings("ignore:The gate passed")  # a lower limit cannot catch a rise
@pytest.mark.parametrize("latency", [0.1 + 4e-10, 0.1 - 4e-10])
@pytest.mark.parametrize("side", ["at_most", "at_least"])
def test_limit_copied_from_the_requests_is_met(latency, side):
    sim = Simulation()
    Workload(sim, "web", timestamps([1]), lambda: sim.sleep(latency))
    run = lab.run(sim, until=5)
    assert lab.gate(run, **{side: {"max": run.requests["duration"].max()}})
