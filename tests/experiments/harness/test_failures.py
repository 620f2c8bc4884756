"""A bug in a model is never hidden: it gives a warning, and every result says so first."""

import asyncio
import inspect
import json
import warnings

import pytest

from foundation_lab import Simulation, Workload, lab, timestamps
from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.errors import ModelFailed
from foundation_lab.experiments.harness.failures import line_of, shortfall
from foundation_lab.experiments.sweep.results import SettingRuns
from tests.experiments.failing import with_failing_runs
from tests.experiments.harness.models import sweep_here


def bug(*_):
    return (2).label


async def bug_in_a_coroutine():
    bug()


def bug_in_a_generator(sim):
    yield sim.timeout(1)
    bug()


LINE = inspect.getsourcelines(bug)[1] + 1
PLACE = f"(test_failures.py, line {LINE})"

STARTS = {
    "setup": bug,
    "callback": lambda sim: sim.call_in(1, bug),
    "process": lambda sim: sim.process(bug_in_a_generator(sim)),
    "coroutine": lambda sim: sim.process(bug_in_a_coroutine()),
    "request": lambda sim: Workload(sim, "web", timestamps([1]), bug_in_a_coroutine),
}


def model(seed, where):
    sim = Simulation(seed)
    if seed:
        STARTS[where](sim)
    return sim


def wait(seed, servers, **_):
    return bug() if servers == 2 and seed % 2 else 1 / servers + seed % 2 / 100


@pytest.mark.parametrize("where", STARTS)
def test_first_bug_gives_one_warning_with_its_line_setting_and_seed(where):
    with pytest.warns(ModelFailed) as warned:
        results = sweep_here(model, {"where": [where]}, seeds=3, until=2)
    (warning,) = warned
    assert f"model failed with where={where} and seed 1: " in str(warning.message)
    assert f"'label' {PLACE}\n    return (2).label" in str(warning.message)
    assert (warning.filename, warning.lineno) == (__file__, LINE)
    assert results.frame["status"].to_list() == ["complete", "failed", "failed"]


def test_bug_in_a_measure_of_a_scenario_gives_the_warning():
    with pytest.warns(ModelFailed, match=f"line {LINE}"):
        sweep_here("first_run", seeds=1, until=0.1, measure=bug)


def test_bug_on_a_worker_and_in_a_stored_run_gives_the_warning(tmp_path):
    for resumed in (0, 2):
        with pytest.warns(ModelFailed, match=f"servers=2 and seed 1: .*line {LINE}"):
            results = lab.sweep(wait, {"servers": [2]}, seeds=2, workers=1, out=tmp_path)
        assert results.resumed == resumed


def test_warning_is_an_error_in_tests_and_ends_the_sweep():
    done = []
    with pytest.raises(ModelFailed):
        sweep_here(wait, {"servers": [2]}, progress=lambda count, _: done.append(count))
    assert done == [1]


def test_each_sweep_warns_again():
    with warnings.catch_warnings(record=True) as warned:
        warnings.simplefilter("default")
        for _ in range(2):
            sweep_here(wait, {"servers": [2]}, seeds=2)
    assert len(warned) == 2


def test_warning_shows_no_secret():
    with pytest.warns(UserWarning, match="looks like a secret|failed") as warned:
        sweep_here(wait, {"servers": [2], "password": ["hunter2"]}, seeds=2)
    assert ModelFailed in {warning.category for warning in warned}
    assert not any("hunter2" in str(warning.message) for warning in warned)


@with_failing_runs
def test_shortfall_counts_the_runs_and_names_the_first_error():
    assert sweep_here(wait, {"servers": [1]}).shortfall == ""
    assert sweep_here(wait, {"servers": [1, 2]}, seeds=4).shortfall == (
        "2 of 8 runs failed, so the results are based on the other 6. First error (servers=2 "
        f"and seed 1): AttributeError: 'int' object has no attribute 'label' {PLACE}."
    )


@with_failing_runs
def test_find_says_first_that_runs_failed_and_does_not_accept_their_value():
    found = lab.find(wait, "servers", [1, 2, 3], "value", at_most=0.6, workers=0)
    assert found.value == 3
    (failures,) = found.cautions
    assert PLACE in failures
    assert "runs failed, so their values count as misses" in failures
    assert found.headline.endswith("runs failed.")
    assert not lab.find(wait, "servers", [1, 2], "value", at_most=0.6, workers=0)


@with_failing_runs
def test_gate_fails_although_the_surviving_runs_meet_the_limit():
    verdicts = lab.gate(wait, seeds=4, overrides={"servers": 2}, at_most={"value": 1}, workers=0)
    assert not verdicts
    assert verdicts.headline == "wait failed: 2 of 4 runs did not complete."


def test_shortfall_tells_failed_runs_from_those_that_did_not_finish():
    def text(*outcomes, **setting):
        return shortfall([SettingRuns(setting, None, [0, 1, 2], dict(enumerate(outcomes)))])

    assert text(Outcome()) == "2 of 3 runs did not finish, so the results are based on the other 1."
    assert text(Outcome("Why?\nBecause"), Outcome("Later")) == (
        "2 of 3 runs failed and 1 did not finish, so there are no results. First error "
        "(seed 0): Why?"
    )
    assert text(Outcome("Broken"), plan="a", limit=None, sizes=[1, 2]) == (
        "1 of 3 runs failed and 2 did not finish, so there are no results. First error "
        "(plan=a, limit=null, sizes=[1, 2] and seed 0): Broken."
    )


def place_of(function):
    with pytest.raises(Exception, match=r".") as raised:
        function()
    return line_of(raised.value)


def test_line_of_an_error_is_the_innermost_of_the_user_or_else_of_a_library():
    assert place_of(lambda: json.loads("{")).file == __file__
    with pytest.raises(ValueError, match="Expecting") as raised:
        json.loads("{")
    of_library = raised.value.with_traceback(raised.value.__traceback__.tb_next)
    assert line_of(of_library).file == json.decoder.__file__
    assert place_of(lambda: exec("1 / 0", {"__name__": "generated"})).file == __file__
    assert place_of(lambda: exec("1 / 0", {"__name__": "__main__"})).file == "<string>"


def test_line_of_a_group_is_that_of_its_first_error():
    async def both():
        async with asyncio.TaskGroup() as group:
            group.create_task(bug_in_a_coroutine())

    assert place_of(lambda: Simulation().run_async(both())).number == LINE
