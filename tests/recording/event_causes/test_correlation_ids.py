"""Matching events by correlation id, which uses numbers in memory and a join on disk."""

import pytest

from foundation_lab import Simulation
from foundation_lab.recording.calls.table import first_with_same_id
from foundation_lab.recording.recording import Recording


@pytest.fixture(params=["memory", "disk"])
def run(request, tmp_path):
    sim = Simulation(seed=1)
    for name in ("a", None, "b", "a", "c", None, "b"):
        with sim.telemetry.context(correlation_id=name):
            sim.telemetry.emit("shop.step", {}, {})
    if request.param == "memory":
        return sim.recording
    return Recording.load(sim.recording.save(tmp_path / "run"))


def test_first_match_is_found_and_missing_ids_match_nothing(run):
    steps = run.frame("shop.step")
    assert first_with_same_id(run, steps, steps[:4]).to_list() == [0, None, 2, 0, None, None, 2]


def test_nothing_matches_an_empty_frame(run):
    steps = run.frame("shop.step")
    assert first_with_same_id(run, steps, steps.clear()).to_list() == [None] * 7


def test_ids_that_share_half_of_their_digits_are_told_apart():
    ids = ["0" * 32, "0" * 31 + "1", "order", None, "1" + "0" * 31]
    sim = Simulation()
    for own in ids * 2:
        with sim.telemetry.context(correlation_id=own):
            sim.telemetry.emit("shop.sold", {}, {})
    assert sim.recording._in_memory.first_of_each_id().tolist() == [0, 1, 2, -1, 4] * 2
