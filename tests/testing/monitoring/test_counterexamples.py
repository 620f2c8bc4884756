"""The events of a violation are shown by the rule for a model's arguments."""

import pytest

from foundation_lab import Simulation, lab, telemetry, testing
from foundation_lab.errors import ModelDefect


def store(seed=1):
    sim = Simulation(seed)

    def write():
        for token in (734, 733):
            yield 1
            telemetry.emit("store.written", token=token, password="opensesame", auth="a1b2c3d4e5f6")

    sim.process(write())
    grows = telemetry.Invariant("fenced", "store.written", lambda a, b: b["token"] < a["token"])
    testing.monitor(sim, grows).attach()
    return sim


def test_a_fencing_token_is_shown_and_a_secret_is_not():
    with pytest.warns(ModelDefect):
        run = lab.run(store, until=5)
    (defect,) = run.facts.defects

    assert "store.written(token=734, " in defect.text
    assert "store.written(token=733, " in defect.text
    assert "opensesame" not in defect.text
    assert "a1b2c3d4e5f6" not in defect.text
    assert run.events[list(defect.events)]["time"].to_list() == [1, 2]
