"""What a replay changed in the settings of its run."""

import msgspec
import pytest

from foundation_lab import Simulation
from foundation_lab.analytics.comparisons.settings import is_same_model, replay_of
from foundation_lab.recording.manifest.schema import Facts


def run_of(scenario):
    run = Simulation(seed=1).recording
    run.facts = msgspec.structs.replace(run.facts, scenario=scenario)
    return run


@pytest.mark.parametrize(
    ("old", "new", "text"),
    [
        ([1, 2], [1, 3.0], "a.1=3"),
        ([1], [1, 2], "a changed"),
        (None, {"b": 1}, "a added"),
        (1, None, "the default of a"),
        ("", 40 * "x", "a=" + 40 * "x"),
        ("", 41 * "x", "a changed"),
        ([0] * 5, [1] * 5, "a.0=1, a.1=1, a.2=1 and 2 more"),
    ],
)
def test_a_few_short_settings_are_named_with_their_new_values(old, new, text):
    assert replay_of(run_of({"a": old}), run_of({"a": new}), differs=True).change == text


def test_scenarios_are_the_same_model_if_they_have_the_same_name():
    shop = Facts("shop", scenario={"a": 1})
    assert is_same_model(shop, Facts("shop", scenario={"a": 2}))
    assert not is_same_model(shop, Facts("bank", scenario={"a": 1}))
