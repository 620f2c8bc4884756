"""The main loops that the guide defines, but does not run, do what it says."""

import pytest

from foundation_lab import Crash, Simulation, Workload, analytics, inject, timestamps
from tests.manual.blocks import blocks_of, run_python


@pytest.fixture(scope="module")
def guide():
    names = {"__name__": "docs"}
    for block in blocks_of("guide/custom"):
        if block.language == "python":
            run_python(block, names)
    return names


def test_short_job_preempts_a_long_one(guide):
    sim, sizes = Simulation(), iter([5, 1])
    cpu = guide["ShortestRemaining"](sim, "cpu")
    Workload(sim, "jobs", timestamps([0, 2]), lambda: cpu.request(next(sizes)))
    sim.run(until=10)
    assert sim.recording.requests.select("start", "time").rows() == [(2, 3), (0, 6)]


def test_fourth_job_waits_for_one_of_three_workers(guide):
    sim = Simulation()
    Workload(sim, "jobs", timestamps([0] * 4), guide["Encoder"](sim, "encoder").request)
    sim.run(until=8)
    (usage,) = analytics.resource_usage(sim.recording).iter_rows(named=True)
    assert (usage["capacity"], usage["utilisation"], usage["mean_wait"]) == (3, 4 / 24, 1 / 4)


def test_crash_leaves_no_extra_workers_behind(guide):
    sim = Simulation()
    encoder = guide["Encoder"](sim, "encoder")
    inject(sim, encoder, Crash(start=1, down_for=1))
    Workload(sim, "jobs", timestamps([3] * 4), encoder.request)
    sim.run(until=8)
    assert sim.recording.requests["duration"].to_list() == [1, 1, 1, 2]
