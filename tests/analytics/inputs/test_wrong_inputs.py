"""An input of the wrong kind gets a message with a remedy, never an error of a library."""

import pandas as pd
import polars as pl
import pytest

from foundation_lab import analytics, lab
from foundation_lab.reporting import charts, views
from tests.analytics.bank import bank

CALLS = pl.DataFrame({"time": [1.0, 2.0], "duration": [0.1, 0.2], "outcome": "ok"})
BUDGET = pl.DataFrame({"time": [1.0, 2.0], "failed": [0, 1], "left": [1.0, 0.5]})


@pytest.mark.parametrize(
    ("chart", "remedy"),
    [
        (charts.error_budget, "result of alerting.error_budget"),
        (charts.assessment, "result of alerting.assess"),
        (charts.alert_settings, "result of alerting.assess"),
    ],
)
def test_chart_of_a_result_names_the_function_that_gives_it(chart, remedy):
    runs = [[bank()]] if chart is charts.error_budget else [bank(), [bank()]]  # it draws a run
    for given in CALLS, CALLS.lazy(), CALLS.to_pandas(), CALLS["duration"], *runs, None:
        with pytest.raises(TypeError, match=remedy):
            chart(given)


def test_each_of_several_error_budgets_is_checked():
    with pytest.raises(TypeError, match=r"budgets\['b'\] .*got Recording"):
        charts.error_budget({"a": BUDGET, "b": bank()})
    assert list(charts.error_budget([("a", BUDGET.lazy())]).data[0].y) == [100, 50]


@pytest.mark.parametrize(
    "function",
    [
        analytics.batch_means,
        analytics.confidence_interval,
        analytics.effective_sample_size,
        analytics.run_length,
        analytics.warm_up,
    ],
)
def test_analysis_of_values_asks_for_one_column(function):
    paths = [] if function is analytics.warm_up else ["runs/a"]  # it opens a saved sweep
    for given in CALLS.drop("outcome"), CALLS.lazy(), pd.DataFrame(), {"a": 1}, *paths:
        with pytest.raises((TypeError, ValueError), match="single numeric column"):
            function(given)


def test_frame_with_one_column_stands_for_its_values():
    expected = analytics.confidence_interval([0.1, 0.2])
    assert analytics.confidence_interval(CALLS.select("duration")) == expected


@pytest.mark.parametrize("function", [lab.investigate, charts.waterfall, views.explore])
def test_events_are_not_calls(function):
    with pytest.raises(TypeError, match=r"events, not calls.* the recording itself"):
        function(bank().events)


def test_calls_without_durations_can_be_shown():
    calls = CALLS.drop("duration")
    assert "duration is unknown" in charts.waterfall(calls).layout.annotations[0].text
    assert sum(views.explore(calls).data["total"]) == 2
