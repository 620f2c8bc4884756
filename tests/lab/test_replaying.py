"""`lab.replay` reruns a run or a sweep with changes."""

import pytest
import simpy

from foundation_lab import lab
from foundation_lab.errors import InvalidRecording
from tests.scenario.bakery import TEXT

RATE = "workloads.orders.arrivals.rate"


def clinic(seed=1, minutes=1):
    env = simpy.Environment()
    desk = simpy.Resource(env)

    def patient():
        with desk.request() as turn:
            yield turn
            yield env.timeout(minutes)

    env.process(patient())
    return env


@pytest.mark.parametrize(
    "change",
    [
        {"overrides": {RATE: 9}},
        {"seed": 0},
        {"until": "3s"},
        {"variant": "slow"},
        {"variant": None},
    ],
)
def test_replay_equals_a_run_with_the_change(change):
    assert lab.replay(lab.run(TEXT), **change).digest == lab.run(TEXT, **change).digest


def test_saved_simpy_run_is_replayed_with_its_function(tmp_path):
    folder, change = lab.run(clinic, until=5).save(tmp_path / "run"), {"minutes": 2}
    expected = lab.run(clinic, until=5, overrides=change)
    assert lab.replay(folder, overrides=change, model=clinic).digest == expected.digest
    with pytest.raises(InvalidRecording, match="model=clinic"):
        lab.replay(folder, overrides=change)


@pytest.mark.parametrize("option", [{"handlers": {}}, {"rules": []}, {"prometheus": 2}])
def test_change_cannot_be_combined_with_feeding_events(option):
    with pytest.raises(TypeError, match="feed_events"):
        lab.replay("run", seed=0, **option)


def test_sweep_keeps_its_settings_seeds_and_options():
    options = {
        "vary": {RATE: [3, 5]},
        "seeds": [8, 2],
        "at_most": {"p99": 0.06},
        "warm_up": 1,
        "measure": lambda run: {"size": len(run)},
        "workers": 0,
        "progress": True,
    }
    first, second = "faults[0].start=3", "faults[0].duration=1"
    results = lab.sweep(TEXT, overrides=first, **options)
    again = lab.replay(results, overrides=second, until=5, variant="slow")
    both = lab.sweep(TEXT, overrides=[first, second], until=5, variants=True, **options)
    assert again.frame.equals(both.frame.filter(variant="slow"))
    assert again.workers == results.workers


def test_sweep_refuses_what_it_cannot_change(tmp_path):
    results = lab.sweep(TEXT, {RATE: [3]}, seeds=1, out=tmp_path)
    for change in ({"overrides": {RATE: 2}}, {"overrides": "seed=2"}, {"seed": 2}):
        with pytest.raises(ValueError, match=r"lab\.sweep"):
            lab.replay(results, **change)
    with pytest.raises(InvalidRecording, match=r"lab\.sweep"):
        lab.replay(tmp_path, until=2)
