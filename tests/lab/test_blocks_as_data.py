"""A `lab.record` block stands for its only recording, and so does a finished SimPy environment."""

import pytest
import simpy

from foundation_lab import lab
from tests.lab.inputs import car_wash


def block_of(count):
    with lab.record() as runs:
        for seed in range(count):
            car_wash(seed)
    return runs


def test_a_block_with_one_recording_works_like_it():
    runs = block_of(1)
    expected = runs[0].summary()
    assert runs.summary().equals(expected)
    assert lab.percentiles(runs).frame.equals(expected)
    assert lab.percentiles({"only": runs}).frame.drop("run").equals(expected)
    assert lab.compare(runs, runs).frame.equals(lab.compare(runs[0], runs[0]).frame)


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize(("count", "remedy"), [(0, "nothing"), (2, r"runs\[0\]")])
def test_any_other_block_is_refused(count, remedy):
    runs = block_of(count)
    with pytest.raises(TypeError, match=remedy):
        lab.percentiles(runs)
    with pytest.raises(AttributeError, match=remedy):
        runs.summary()


def test_a_function_may_run_its_environment_before_returning_it():
    assert lab.replay(lab.run(car_wash), seed=0).summary().equals(block_of(1).summary())


@pytest.mark.parametrize("start", [0, 480])
def test_an_environment_that_has_not_run_needs_an_end(start):
    with pytest.raises(TypeError, match="until="):
        lab.run(lambda: simpy.Environment(start))
