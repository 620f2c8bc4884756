"""The analyses of a dict of runs, and their plots."""

from functools import partial

import msgspec
import numpy as np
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
from foundation_lab.analytics.inputs.rows import TAKE_RUNS
from foundation_lab.analytics.inputs.runs import stacked
from foundation_lab.analytics.results.captions import About, about_of, described
from foundation_lab.charts.svg.page import picture
from foundation_lab.reporting import summarise
from foundation_lab.reporting.plotting import plot
from tests.analytics import kinds
from tests.captions import caption_of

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


@pytest.mark.parametrize("name", TAKE_RUNS)
def test_each_run_has_the_rows_that_it_has_alone_and_is_named_in_the_plot(runs, name):
    analysis = getattr(analytics, name)
    found = analysis(runs)
    assert found.columns[0] == "run"
    for key, run in runs.items():
        assert_frame_equal(found.filter(run=key).drop("run"), analysis(run))
    of_each = {key: analysis(run) for key, run in runs.items()}
    for result in (found, found.filter(pl.col("run") != "well"), of_each):
        chart = plot(result)
        drawn = picture(chart).replace(chart.subtitle, "")
        assert "late" in drawn.replace("translate", "")
        assert "early" in drawn


@pytest.mark.parametrize(
    ("keys", "column"), [([10, 2], [10, 2]), ([1, 0.5], [1, 0.5]), ([None, 5], ["None", "5"])]
)
def test_keys_keep_their_order_and_stay_numbers_if_all_are(keys, column):
    found = analytics.time_series(dict.fromkeys(keys, SERIES), window=100)
    assert found["run"].to_list() == column
    assert [mark.name for mark in plot(found).marks] == list(map(str, found["run"]))


def test_the_column_run_may_be_named_among_the_groups(runs):
    found = analytics.time_series(runs, by=["run", "service"])
    assert_frame_equal(found, analytics.time_series(runs, by="service"))


def test_a_plot_says_what_it_cannot_draw_together(runs):
    with pytest.warns(UserWarning, match="first run is drawn"):
        plot(runs["late"], runs["well"])
    with pytest.raises(TypeError, match="Plot them separately"):
        plot({name: analytics.heat_map(run.requests) for name, run in runs.items()})


def test_frames_of_pandas_give_a_frame_of_pandas(runs):
    found = analytics.time_series({name: run.to_pandas("requests") for name, run in runs.items()})
    assert isinstance(found, pd.DataFrame)
    assert list(found["run"].unique()) == list(runs)


def test_errors_name_their_run(requests):
    with pytest.raises(ValueError, match="the run 'other'"):
        analytics.time_series(requests | {"other": SERIES.drop("value")})


def test_a_unit_is_stated_only_if_all_runs_have_it():
    timed = described(SERIES, About(is_seconds=True, seconds=["value"]))
    assert about_of(stacked({"a": timed, "b": timed})).seconds == ["value"]
    about = about_of(stacked({"a": timed, "b": described(SERIES, About())}))
    assert (about.is_seconds, about.seconds) == (False, [])


def test_runs_that_do_not_fit_into_one_frame_are_refused(runs):
    dated = SERIES.with_columns(pl.from_epoch("time"))
    for given, reason in (
        ({}, "is empty"),
        ({1: SERIES, "1": SERIES}, "not unique"),
        ({"value": [1, 2]}, "or a dataframe, got list"),
        ({"a": SERIES, "b": dated}, "same time type"),
        (runs | {"b": kinds.simpy_model()}, "time unit"),
        (list(runs.values()), "pass a dict"),
    ):
        with pytest.raises((TypeError, ValueError), match=reason):
            analytics.time_series(given)
    with pytest.raises(ValueError, match="column named 'run'"):
        analytics.time_series({"a": SERIES.with_columns(run=1)}, by="run")
    for function in (analytics.heat_map, summarise):
        with pytest.raises(TypeError, match=r"one, such as runs\['late'\]"):
            function(runs)
    with pytest.raises(ValueError, match="different kinds of results"):
        plot({"a": analytics.time_series(SERIES), "b": analytics.resource_usage(runs["well"])})


def test_the_end_of_a_shorter_run_is_not_drawn_as_an_outage(runs):
    chart = plot(analytics.time_series(runs, window=10))
    rates = next(mark.y for mark in chart.marks if mark.name == "well")
    assert np.nanmin(rates) > 7


@pytest.mark.parametrize("kind", sorted(kinds.KINDS.keys() - {"sweep"}))
def test_a_dict_of_runs_is_drawn_with_lines_for_each(kind):
    chart = plot(dict.fromkeys([1, 2], kinds.KINDS[kind]()))
    assert {mark.name.split()[-1] for mark in chart.marks if mark.in_legend} == {"1", "2"}


@pytest.mark.parametrize(("count", "left_out"), [(6, False), (7, True)])
def test_the_caption_describes_only_the_first_six_runs(count, left_out):
    results = {n: described(SERIES, About(notes=(f"it has {n}",))) for n in range(1, count + 1)}
    caption = caption_of(stacked(results))
    assert f"in {count} runs" in caption
    assert ("Run 6:" in caption, "Run 7:" in caption) == (True, False)
    assert ("and 1 more" in caption) == ("first 6" in caption) == left_out


def test_runs_with_the_same_note_share_it():
    leak = described(SERIES, About(notes=("it leaks",)))
    assert "Runs 'a', 'b': " in caption_of(stacked({"a": leak, "b": leak, "c": SERIES}))


def test_lazy_frames_give_a_lazy_frame():
    assert isinstance(analytics.time_series({"a": SERIES.lazy()}), pl.LazyFrame)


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


def test_every_option_holds_for_each_run():
    analysis = partial(analytics.time_series, window=4, column="value", by="host", time="at")
    found = analysis({"only": UNUSUAL}, start=3, end=35)
    assert_frame_equal(found.drop("run"), analysis(UNUSUAL, start=3, end=35))


def test_plot_of_runs_takes_a_column_groups_and_a_time():
    chart = plot({"only": UNUSUAL}, column="code", by="host", time="at")
    assert len(chart.panels) == 2
    assert max(np.nanmax(mark.y) for mark in chart.marks) == UNUSUAL["code"].max()


def test_the_caption_names_the_sample_of_a_run():
    sampled = run_with(99, 0.01, until=3)
    sampled.facts = msgspec.structs.replace(sampled.facts, sample_rate=0.25)
    assert "1 trace in 4" in about_of(analytics.time_series({"a": sampled}, by="service")).rows
