"""Which settings are better or worse than the baseline."""

import numpy as np
import pytest

from foundation_lab.analytics.run_metrics.outcome import ClientWindow, Outcome
from foundation_lab.analytics.streams.account import idle
from foundation_lab.experiments.sweep.display.verdicts import (
    TimeSeries,
    final_success,
    in_order,
    judge,
)
from foundation_lab.recording.aggregates.sketch import Sample
from tests.experiments.made_up import results_of, shifted, simulated


@pytest.mark.parametrize(
    ("name", "baseline", "values", "expected"),
    [
        ("success", 0.5, [0.56, 0.54, 0.46, 0.44], ["better", "same", "same", "worse"]),
        ("goodput", 10, [12.1, 11.9, 8.4, 8.3], ["better", "same", "same", "worse"]),
        ("mean", 10, [12.1, 11.9, 7.9], ["worse", "same", "better"]),
        ("cost", -10, [-7.9, -11.9, -12.1, None], ["higher", "same", "lower", None]),
    ],
)
def test_with_one_seed_only_large_differences_count(name, baseline, values, expected):
    results = results_of(*([simulated(**{name: value})] for value in [baseline, *values]))
    (judged,) = judge(results, [name])
    assert judged.verdicts == [None, *expected]


@pytest.mark.parametrize(
    ("baseline_success", "success", "mean", "expected"),
    [
        (0.1, 0.9, 1, "better"),
        (1.0, 0.89, 1, "lower"),
        (0.9, 0.1, 9, "worse"),
        (0.89, 1.0, 9, "higher"),
    ],
)
def test_latency_is_neutral_if_the_faster_setting_failed_often(
    baseline_success, success, mean, expected
):
    baseline = [simulated(mean=5, success=each) for each in (1.0, baseline_success)]
    other = [simulated(mean=mean, success=each) for each in (1.0, success)]
    assert judge(results_of(baseline, other), ["mean"])[0].verdicts == [None, expected]


def test_marks_are_those_of_the_table_whatever_else_the_page_shows():
    def runs(on):
        p_values = {"success": 0.001, "mean": 0.002, "p99": 0.04, "goodput": 0.5}
        sizes = {"success": 0.001, "mean": 0.01, "p99": 0.01, "goodput": 0.001}
        return [
            Outcome(
                digest="d",
                figures={n: 0.95 + on * shifted(p, seed) * sizes[n] for n, p in p_values.items()}
                | {"in_flight": 0},
                clients=(idle("web", 1),),
                windows={"web": [ClientWindow(0, 1, 9, 5, 9, 4)]},
            )
            for seed in range(4)
        ]

    def verdicts(**options):
        return {each.metric.name: each.verdicts[1] for each in judge(results, (), **options)}

    results = results_of(runs(0), runs(1))
    assert results.summary().filter(metric="p99")["significant"][1]
    expected = {"final success": "same", "success": "better", "p99": "worse"}
    assert verdicts() == expected
    assert verdicts(tabulated=["success", "goodput", "p99"])["p99"] == "same"


def test_chosen_metrics_are_shown():
    results = results_of([simulated(cost=1)], chosen=["cost"])
    assert [each.metric.name for each in judge(results, ())] == ["cost"]


def test_course_sums_the_clients_and_ends_with_its_last_tenth():
    web = [(2 * n, 2 * n + 2, 4, 1 if n >= 54 else 4, 4, 3 * (n >= 54)) for n in range(60)]
    app = [(2 * n, 2 * n + 2, 6, 6, 6, 0) for n in range(60)]
    outcome = Outcome(windows={"web": web, "app": app})
    assert final_success(outcome) == 0.7
    assert np.array_equal(TimeSeries.of(outcome).throughput, [5] * 54 + [3.5] * 6)


@pytest.mark.parametrize(
    ("success", "first"), [(1, "app.mean"), (0.88, "app.mean"), (0.87, "web.success")]
)
def test_doubled_latency_weighs_as_much_as_the_failure_of_an_eighth(success, first):
    def run(success, mean):
        figures = {"web.success": success, "web.in_flight": 0, "app.mean": mean, "app.in_flight": 0}
        return Outcome(digest="d", figures=figures, samples={"app.latency": Sample.of(np.ones(1))})

    results = results_of([run(1.0, 1)], [run(success, 2)])
    assert in_order(results.metrics("web.success", "app.mean"), results)[0].name == first


def test_with_two_seeds_a_large_difference_must_also_be_significant():
    results = results_of(*([simulated(cost=cost) for cost in costs] for costs in ([1, 9], [30, 2])))
    assert judge(results, ["cost"])[0].verdicts == [None, "same"]
