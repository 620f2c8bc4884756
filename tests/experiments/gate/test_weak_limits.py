"""A passing gate warns of a limit with the wrong unit or direction."""

import pytest
import simpy

from foundation_lab import lab
from foundation_lab.experiments.gate.api import IncompleteGate


def warnings_of(recwarn, model, **options):
    assert lab.gate(model, seeds=1, workers=0, **options)
    return [str(each.message) for each in recwarn if each.category is IncompleteGate]


@pytest.mark.parametrize(
    ("options", "remedy"),
    [
        ({"at_most": {"shop.p99": 500}}, '"500ms"'),
        ({"at_most": {"p99": "300"}}, '"300ms"'),  # as from the command line
        ({"at_most": {"mean": 2.1}, "each": True}, '"2.1ms"'),
        ({"at_least": {"p99": "1ms"}}, "at_most"),
        ({"at_least": {"shop.error_rate": 0}}, "at_most"),
    ],
)
def test_a_limit_that_any_degradation_meets_warns(recwarn, options, remedy):
    [warning] = warnings_of(recwarn, "first_run", until=2, **options)
    assert remedy in warning


@pytest.mark.parametrize(
    "options",
    [
        {"at_most": {"p99": 2, "p50": 1, "p95": "500s", "count": 500, "error_rate": 0.5}},
        {"at_most": {"error_rate": "100%", "db.utilisation": 1}, "at_least": {"count": 1}},
        {"at_most": {"p99": 1, "success": 1}, "at_least": {"p50": "1ms", "success": 0.5}},
        {"at_least": {"score.p50": 1}, "measure": lambda run: {"score": [2, 3]}},
        {"at_most": {"score.max": 500}, "measure": lambda run: {"score.max": 3}},
    ],
)
def test_deliberate_limits_do_not_warn(recwarn, options):
    assert warnings_of(recwarn, "first_run", until=2, **options) == []


def test_failures_do_not_make_a_run_seem_longer(recwarn):
    limits = {"p99": 3, "error_rate": "100%"}
    overrides = {"services.db.error_rate": 0.9}
    [warning] = warnings_of(recwarn, "first_run", until=2, at_most=limits, overrides=overrides)
    assert '"3ms"' in warning


def test_the_results_of_a_plain_function_are_custom_metrics(recwarn):
    limits = {"at_least": {"mean": 1}, "at_most": {"utilisation": 80}}
    assert warnings_of(recwarn, lambda seed: {"mean": 2, "utilisation": 70}, **limits) == []


def test_the_result_repeats_the_warning():
    with pytest.warns(IncompleteGate):
        verdicts = lab.gate("first_run", seeds=1, workers=0, until=2, at_most={"p99": 500})
    [caution] = verdicts.cautions
    assert '"500ms"' in caution


def test_simpy_time_is_not_taken_for_seconds(recwarn):
    def desk(seed):
        env = simpy.Environment()
        clerk = simpy.Resource(env)

        def visit():
            with clerk.request() as turn:
                yield turn
                yield env.timeout(1)

        env.process(visit())
        return env

    assert warnings_of(recwarn, desk, until=2, at_most={"resource_uses.p99": 500}) == []
