"""The analyses of a dict of runs, and their plots."""

from functools import partial

import msgspec
import pandas as pd
import polars as pl
import pytest
from polars.testing import assert_frame_equal

from foundation_lab import (
    Backend,
    ErrorRate,
    Simulation,
    Window,
    Workload,
    analytics,
    exponential,
    inject,
    lab,
    poisson,
)
from foundation_lab.analytics.display import About, about_of, described
from foundation_lab.analytics.runs import stacked
from foundation_lab.analytics.subjects import TAKE_RUNS
from foundation_lab.formatting import duration_text
from foundation_lab.reporting import summarise
from foundation_lab.reporting.drawing.marks import Box
from foundation_lab.reporting.result_plots.plots import plot
from foundation_lab.reporting.svg.page import picture
from tests.analytics import kinds

OPTIONS = {
    "lag_correlation": {"first": "start", "second": "duration", "window": 1, "max_lag": 2},
    "red_metrics": {"window": 5, "q": 0.8},
    "percentiles": {"by": "outcome", "confidence": 0.9},
}
SERIES = pl.DataFrame({"time": range(100), "value": [1.0, 2.0, 3.0, 2.0] * 25})


def run_with(fault_at, service_time, until=60):
    sim = Simulation(seed=1)
    db = Backend(sim, "db", concurrency=8, service_time=exponential(mean=service_time))

    def page():
        yield 1
        yield from db.request()

    Workload(sim, "web", poisson(rate=10), page)
    inject(sim, db, ErrorRate(rate=1), when=Window(start=fault_at, duration=10))
    return lab.run(sim, until=until)


@pytest.fixture(scope="module")
def runs():
    return {"late": run_with(41, 0.01), "well": run_with(99, 0.02, 42), "early": run_with(11, 0.04)}


@pytest.fixture(scope="module")
def requests(runs):
    return {name: run.requests for name, run in runs.items()}


@pytest.mark.parametrize("name", [name for name in TAKE_RUNS if name != "trend"])
def test_each_run_has_the_rows_that_it_has_alone_and_is_named_in_the_plot(runs, requests, name):
    given = runs if name == "resource_usage" else requests
    if name == "change_points":  # the faults change no durations, which would leave no rows
        slower = pl.col("duration") + (pl.col("time") > 20)
        given = {key: rows.with_columns(slower) for key, rows in given.items()}
    analysis = partial(getattr(analytics, name), **OPTIONS.get(name, {}))
    found = analysis(given)
    assert found.columns[0] == "run"
    for key, rows in given.items():
        assert_frame_equal(found.filter(run=key).drop("run"), analysis(rows))
    for result in (found, found.filter(pl.col("run") != "well")):
        chart = plot(result)
        drawn = picture(chart).replace(chart.subtitle, "")
        assert "late" in drawn.replace("translate", "")
        assert "early" in drawn


def test_the_trend_of_several_runs_is_a_frame_whose_caption_names_the_rising_one():
    found = analytics.trend({"flat": SERIES, "leak": SERIES.with_columns(value=2 * pl.col("time"))})
    assert found.select("run", "slope_per_second").rows() == [("flat", 0), ("leak", 2)]
    assert "`value` gradually rose from 9 to 189" in about_of(found).caption


@pytest.mark.parametrize(
    ("keys", "column"), [([10, 2], [10, 2]), ([1, 0.5], [1, 0.5]), ([None, 5], ["None", "5"])]
)
def test_keys_keep_their_order_and_stay_numbers_if_all_are(keys, column):
    found = analytics.percentiles(dict.fromkeys(keys, SERIES), "value")
    assert found["run"].to_list() == column
    assert list(plot(found).marks[0].y) == list(map(str, found["run"]))


def test_the_column_run_may_be_named_among_the_groups(runs):
    found = analytics.percentiles(runs, by=["run", "service"])
    assert_frame_equal(found, analytics.percentiles(runs, by="service"))


def test_a_plot_says_what_it_cannot_draw_together(runs):
    with pytest.warns(UserWarning, match="first run is drawn"):
        plot(runs["late"], runs["well"])
    with pytest.raises(TypeError, match="Plot them separately"):
        plot({name: analytics.histogram(run.requests) for name, run in runs.items()})


def test_frames_of_pandas_give_a_frame_of_pandas(runs):
    found = analytics.anomalies({name: run.to_pandas("requests") for name, run in runs.items()})
    assert isinstance(found, pd.DataFrame)
    assert list(found["run"]) == ["late", "early"]
    assert "2 unusual periods" in picture(plot(found))


def test_the_caption_of_nested_calls_describes_the_table_and_then_the_requests(runs):
    run = runs["late"]
    with pytest.warns(UserWarning, match="nested calls"):
        found = analytics.percentiles(run, q=0.25)
    assert_frame_equal(found, analytics.percentiles(run.calls, q=0.25))
    p25 = duration_text(run.requests.filter(outcome="ok")["duration"].quantile(0.25, "linear"))
    of_table, of_requests = about_of(found).lead
    assert of_table.endswith(duration_text(found["p25"].item()))
    assert of_requests == f"`web` latency excluding failures: p25 {p25}"
    assert about_of(analytics.percentiles(run, by="service")).caption.startswith("Percentiles")


def test_nested_calls_give_one_warning_whose_remedy_works(runs):
    with pytest.warns(UserWarning, match="nested") as caught:
        found = analytics.percentiles(runs)
    (warning,) = caught
    assert warning.filename == __file__
    assert "late" in about_of(found).lead[0]
    remedy = eval(str(warning.message).partition("; pass ")[2], {"runs": runs})
    assert analytics.percentiles(remedy)["min"].min() >= 1


def test_warnings_and_errors_name_their_run(requests):
    with pytest.warns(UserWarning, match="^run 'idle': this recording has no calls"):
        analytics.percentiles(requests | {"idle": Simulation().recording})
    with pytest.raises(ValueError, match="the run 'other'"):
        analytics.percentiles(requests | {"other": SERIES.drop("value")})


def test_a_unit_is_stated_only_if_all_runs_have_it(requests):
    assert about_of(analytics.percentiles(requests)).seconds
    milliseconds = requests["late"].select(pl.col("duration") * 1000)
    about = about_of(analytics.percentiles(requests | {"other": milliseconds}))
    assert (about.is_seconds, about.seconds) == (False, [])


def test_runs_that_do_not_fit_into_one_frame_are_refused(runs, requests):
    dated = SERIES.with_columns(pl.from_epoch("time"))
    for given, reason in (
        ({}, "is empty"),
        ({1: SERIES, "1": SERIES}, "not unique"),
        ({"value": [1, 2]}, "or a dataframe, got list"),
        ({"a": SERIES, "b": dated}, "same time type"),
        (requests | {"b": SERIES}, "different kinds"),
        (runs | {"b": kinds.simpy_model()}, "time unit"),
        (list(runs.values()), "pass a dict"),
    ):
        with pytest.raises((TypeError, ValueError), match=reason):
            analytics.tumbling(given, column="value")
    with pytest.raises(ValueError, match="column named 'run'"):
        analytics.cdf({"a": SERIES.with_columns(run=1)}, "value", by="run")
    for function in (analytics.histogram, analytics.compare, summarise):
        with pytest.raises(TypeError, match=r"one, such as runs\['late'\]"):
            function(runs)
    with pytest.raises(ValueError, match="Filter by run"):
        analytics.best_lag(analytics.lag_correlation(requests, **OPTIONS["lag_correlation"]))


def test_unusual_periods_are_drawn_in_the_row_of_their_run(runs):
    chart = plot(analytics.anomalies(runs))
    names = chart.panels[-1].y.tick_labels
    boxes = [each for each in chart.guides if isinstance(each, Box)]
    drawn = {names[round(box.start.y)]: (round(box.start.x), round(box.end.x)) for box in boxes}
    assert names == list(runs)
    assert drawn == {"late": (40, 51), "early": (10, 21)}


def test_a_pair_has_one_row_of_correlations_whatever_its_order():
    rows = SERIES.select("time", a=(pl.col("time") ** 3) % 101).with_columns(b="a")
    given = {"with": rows, "against": rows.select("time", -pl.col("b"), "a")}
    (heat,) = plot(analytics.correlations(given, max_lag=0)).marks
    assert (heat.x, heat.y) == (["with", "against"], ["a with b"])
    assert heat.labels.tolist() == [["1.00", "-1.00"]]


def test_the_runs_of_a_service_are_drawn_next_to_each_other(runs):
    results = {name: analytics.percentiles(run, by="service") for name, run in runs.items()}
    medians = plot(results).marks[0]
    assert list(medians.y[:3]) == ["db late", "db well", "db early"]
    assert list(medians.x[:3]) == [each["p50"][0] for each in results.values()]


def test_the_end_of_a_shorter_run_is_not_drawn_as_an_outage(requests):
    chart = plot(analytics.red_metrics(requests, window=10))
    rates = next(mark.y for mark in chart.marks if mark.name == "well")
    assert pl.Series(rates).min() > 7


@pytest.mark.parametrize("kind", ["nested", "agents", "broker", "simpy_model", "traces", "pandas"])
def test_a_dict_of_runs_is_drawn_with_a_line_for_each(kind):
    chart = plot(dict.fromkeys([1, 2], kinds.KINDS[kind]()))
    assert [mark.name for mark in chart.marks if mark.in_legend] == ["1", "2"]


@pytest.mark.parametrize(("count", "left_out"), [(6, False), (7, True)])
def test_the_caption_describes_only_the_first_six_runs(count, left_out):
    given = {n: SERIES.head(8).with_columns(value=n * pl.col("time")) for n in range(1, count + 1)}
    caption = about_of(analytics.trend(given)).caption
    assert f"in {count} runs" in caption
    assert ("Run 6:" in caption, "Run 7:" in caption) == (True, False)
    assert ("and 1 more" in caption) == ("first 6" in caption) == left_out


def test_runs_with_the_same_note_share_it():
    leak = SERIES.with_columns(value="time")
    assert (
        "Runs 'a', 'b': " in about_of(analytics.trend({"a": leak, "b": leak, "c": SERIES})).caption
    )


def test_lazy_frames_give_a_lazy_frame():
    assert isinstance(analytics.percentiles({"a": SERIES.lazy()}, "value"), pl.LazyFrame)


def test_a_column_that_one_run_lacks_is_null_and_only_a_common_date_is_kept():
    first = described(
        pl.DataFrame({"a": [1]}), About(start="2026-01-01", span=5, main_columns=("a",))
    )
    second = described(
        pl.DataFrame({"b": [2]}), About(start="2026-01-02", span=9, main_columns=("b",))
    )
    found = stacked({"x": first, "y": second})
    about = about_of(found)
    assert found.rows() == [("x", 1, None), ("y", None, 2)]
    assert (about.start, about.span, about.main_columns) == (None, 9, ("run", "a", "b"))
    assert about_of(stacked({"x": first, "y": first})).start == "2026-01-01"


UNUSUAL = (
    pl.select(at=pl.int_range(40))
    .filter(~pl.col("at").is_between(20, 29))
    .with_columns(
        value=pl.col("at") ** 2 % 7 + pl.col("at") / 10,
        host=pl.col("at") % 2,
        code=pl.col("at") % 3,
    )
)
LAGS = {"first": "value", "second": "code", "max_lag": 2}


@pytest.mark.parametrize(
    ("name", "options"),
    [
        (
            "tumbling",
            {
                "column": "value",
                "by": "host",
                "start": 3,
                "end": 35,
                "q": 0.7,
                "fill": False,
                "width": 4,
            },
        ),
        ("red_metrics", {"column": "value", "by": "host", "outcome": "code", "success": 0}),
        (
            "anomalies",
            {
                "column": "value",
                "window": 20,
                "threshold": 0.3,
                "refractory": 9,
                "by": "host",
                "min_points": 3,
                "min_deviation": 3,
            },
        ),
        ("lag_correlation", LAGS | {"width": 2, "min_pairs": 15}),
        ("correlations", {"column": ["value", "code"], "window": 1, "max_lag": 0}),
        ("trends", {"by": "host", "confidence": 0.5}),
    ],
)
def test_every_option_holds_for_each_run(name, options):
    analysis = partial(getattr(analytics, name), time="at", **options)
    assert_frame_equal(analysis({"only": UNUSUAL}).drop("run"), analysis(UNUSUAL))


def test_trends_percentiles_and_plots_of_runs_take_their_options():
    given, options = {"only": UNUSUAL}, {"confidence": 0.5, "time": "at"}
    assert analytics.trend(given, **options)["low"][0] == analytics.trend(UNUSUAL, **options).low
    assert "p70" in analytics.percentiles(given, "value", q=0.7).columns
    chart = plot(given, column="code", by="host", time="at")
    assert "code" in chart.title
    assert len({each.name for each in chart.marks}) == 2


def test_the_caption_names_the_sample_of_a_run():
    sampled = run_with(99, 0.01, until=3)
    sampled.facts = msgspec.structs.replace(sampled.facts, sample_rate=0.25)
    assert "1 trace in 4" in about_of(analytics.percentiles({"a": sampled}, by="service")).rows


def test_each_run_has_a_distribution_for_each_group():
    assert set(analytics.cdf({"only": UNUSUAL}, "value", by="host")["host"]) == {0, 1}


def test_runs_need_distinct_names_and_results_of_one_kind():
    rows = pl.DataFrame({"duration": [1.0, 2.0], "size": 3})
    with pytest.raises(ValueError, match="not unique"):
        analytics.percentiles({1: rows, "1": rows})
    with pytest.raises(ValueError, match="different kinds of results"):
        stacked({name: analytics.percentiles(rows, name) for name in rows.columns})
