"""Every public analysis and chart gives the same values for polars, pandas and a recording."""

import dataclasses
import inspect
from datetime import timedelta
from functools import cache

import msgspec
import numpy as np
import pandas as pd
import polars as pl
import pytest
from polars.testing import assert_frame_equal

from foundation_lab import analytics, formats, lab
from foundation_lab.analytics.calls.recordings import as_recording
from foundation_lab.reporting import charts, views
from tests.plain_arguments import plain_arguments

START = pd.Timestamp("2026-03-02 10:00", tz="UTC")


@cache
def recording():
    return lab.run("failing_database", until=4)


@cache
def slowed():
    """Return 20 minutes of a log; in the last third, version 2 of one route is 5 times slower."""
    draw = np.random.default_rng(1)
    count = 3000
    ends = np.sort(draw.uniform(0, 1200, count))
    paths, versions = draw.choice(["/cart", "/users/"], count), draw.choice(["v1", "v2"], count)
    is_slow = (ends > 800) & (paths == "/cart") & (versions == "v2")
    rows = {
        "time": START.timestamp() + ends,
        "duration_ms": draw.lognormal(3, 0.2, count) * np.where(is_slow, 5, 1),
        "path": [path if path == "/cart" else f"{path}{n}" for n, path in enumerate(paths)],
        "status": 200,
        "version": versions,
    }
    return formats.read_calls(pl.DataFrame(rows))


# -- The forms in which users hold the same rows ---------------------------------------------------

TIMES = ("time", "start", "end")


def lengths(frame, names):
    return frame.assign(**{n: pd.to_timedelta(frame[n], unit="s") for n in names if n in frame})


def with_timedeltas(rows):
    frame = lengths(rows.to_pandas(), (*TIMES, "duration"))
    return frame.set_index("time") if "time" in frame else frame


def with_categories(frame):
    texts = [name for name in frame if pd.api.types.infer_dtype(frame[name]) == "string"]
    return frame.astype(dict.fromkeys(texts, "category"))


def with_two_levels(frame):
    levels = [name for name in ("service", "time") if name in frame]
    return frame.set_index(levels) if levels else frame


FORMS = {
    "nullable, with two levels": lambda rows: with_two_levels(rows.to_pandas().convert_dtypes()),
    "arrow": lambda rows: rows.to_pandas(use_pyarrow_extension_array=True),
    "objects": lambda rows: rows.to_pandas().astype(object),
    "timedeltas and categories": lambda rows: with_categories(with_timedeltas(rows)),
    "categories of polars": lambda rows: rows.cast({pl.String: pl.Categorical}),
}


# -- One call of each public function --------------------------------------------------------------


def calls():
    return recording().calls


def events():
    return recording().events.head(400)


def struck():
    return events().select("correlation_id", fault_id=pl.lit("hang")).drop_nulls().head(1)


MESSAGES = pl.DataFrame(
    {"from": ["a", "b"], "to": ["b", "a"], "outcome": "handled", "work": [1.0, None], "size": 3}
)
BUDGET = pl.DataFrame({"time": [60.0, 120.0], "total": 9.0, "failed": 1.0, "left": [0.5, 0.25]})

OF_CALLS = {
    "heat_map": lambda f, x: f(x, window=1, bins=[0, 0.0123, 9]),
    "investigate": lambda f, x: f(x, start=2),
    "littles_law": lambda f, x: f(x, horizon=(1, 3)),
    "steady_state": lambda f, x: f(x, by="service"),
    "time_series": lambda f, x: f(x, 1, by="service"),
    "throughput": lambda f, x: f(x, window=1, wall_clock=False),
}
"""The functions that take calls, and so a recording, too. Those without options are added below."""

OF_OTHER_FRAMES = {
    "affected": lambda f, form: f(form(events()), form(struck()), "hang"),
    "agent_activity": lambda f, form: f(form(MESSAGES)),
    "causes": lambda f, form: f(form(events()), 200),
    "correlate": lambda f, form: f(form(calls().head(20)), form(struck())),
    "effects": lambda f, form: f(form(events()), 200),
    "journeys": lambda f, form: f(form(events())),
    "compare": lambda f, form: f(form(calls().head(160)), form(calls().tail(160))),
    "error_budget": lambda f, form: f(form(BUDGET)),
    "plot": lambda f, form: f(form(calls().select("time", "duration"))),
    **dict.fromkeys(
        ("batch_means", "confidence_interval", "effective_sample_size", "run_length", "warm_up"),
        lambda f, form: f(form(calls().select("duration"))["duration"]),
    ),
}

OF_EVENTS = {
    "known_messages": ("ada", 1),
    **dict.fromkeys(("messages", "model_usage", "sequence_diagram", "worker_pools"), ()),
    **dict.fromkeys(("breakers", "coordination", "event_rates", "hit_ratio", "incidents"), ()),
    **dict.fromkeys(("queue_depth", "resource_usage", "utilisation"), ()),
}
"""The functions that need a recording's events, with their further arguments."""

PUBLIC = {
    name: each
    for module in (analytics, charts)
    for name in module.__all__
    if inspect.isfunction(each := getattr(module, name))
} | {"compare": lab.compare, "investigate": lab.investigate}


def takes_rows(function):
    """Return whether the first argument is more than a number or the result of an assessment."""
    first = next(iter(inspect.signature(function).parameters.values()))
    is_number = first.annotation in {"float", "int", "Sequence[float]"}
    return not is_number and first.annotation not in {"Assessment", "Investigation"}


def with_plain_arguments(function, rows):
    advice = f"add a call to OF_CALLS, OF_OTHER_FRAMES or OF_EVENTS in {__file__}"
    return function(rows, **plain_arguments(function, after=1, otherwise=advice))


LISTED = {PUBLIC[name] for name in (*OF_CALLS, *OF_OTHER_FRAMES, *OF_EVENTS)}  # with aliases
OF_CALLS |= {
    name: with_plain_arguments
    for name, each in PUBLIC.items()
    if takes_rows(each) and each not in LISTED
}


def test_every_listed_function_takes_rows():
    assert [each for each in LISTED if not takes_rows(each)] == []


@cache
def calls_in(form):
    return form(calls())


def run(name, form):
    if name in OF_CALLS:
        return OF_CALLS[name](PUBLIC[name], calls_in(form))
    return OF_OTHER_FRAMES[name](PUBLIC[name], form)


@cache
def expected_of(name):
    return run(name, lambda rows: rows)


def in_seconds(frame, origin):
    """Return a frame of polars with text and floats; it does not use the product's conversion."""
    frame = frame if isinstance(frame, pl.DataFrame) else pl.from_pandas(frame)
    epoch = 0 if origin is None else pd.Timestamp(origin).value
    return frame.with_columns(
        (pl.col(pl.Datetime).dt.epoch("ns") - epoch) / 1e9,
        pl.col(pl.Duration).dt.total_nanoseconds() / 1e9,
        pl.col(pl.Categorical).cast(pl.String),
    )


def parts_of(result):
    """Return the texts and numbers of a result that is not a frame; of a chart, its values."""
    if isinstance(result, lab.Investigation):
        return [result.status, str(result.service), *result.during, *result.before]
    if isinstance(result, analytics.Changes):
        return result.sentences
    if hasattr(result, "to_plotly_json"):
        values = (t.x if getattr(t, "orientation", None) == "h" else t.y for t in result.data)
        drawn = [each for own in values if own is not None for each in own if each is not None]
        in_ms = result.layout.yaxis.title.text == "duration (ms)"  # timedeltas have a known unit
        return [each / 1000 for each in drawn] if in_ms else drawn
    if dataclasses.is_dataclass(result):
        return list(dataclasses.astuple(result))
    return np.ravel(result).tolist()


def assert_same(found, expected, origin=None):
    """Assert equal values; dates and timedeltas are rounded to nanoseconds or microseconds."""
    if not isinstance(expected, pl.DataFrame):
        assert parts_of(expected)
        least = 1e-4 if hasattr(expected, "to_plotly_json") else 1e-8  # charts use smaller units
        for own, wanted in zip(parts_of(found), parts_of(expected), strict=True):
            is_text = isinstance(wanted, str)
            assert own == (wanted if is_text else pytest.approx(wanted, 1e-5, least, nan_ok=True))
        return
    assert not expected.is_empty()
    rows = in_seconds(found, origin).select(expected.columns)
    rows = rows.cast(
        {name: dtype for name, dtype in expected.schema.items() if not dtype.is_float()}
    )
    assert_frame_equal(rows, expected, check_dtypes=False, rel_tol=1e-5, abs_tol=2e-6)


@pytest.mark.parametrize("name", [*OF_CALLS, *OF_OTHER_FRAMES])
@pytest.mark.grid
def test_every_form_of_a_frame_gives_the_same_values(name):
    for title, form in FORMS.items():
        found, expected = run(name, form), expected_of(name)
        if isinstance(expected, pl.DataFrame):
            assert isinstance(found, pl.DataFrame if "polars" in title else pd.DataFrame)
        try:
            assert_same(found, expected)
        except AssertionError as error:
            error.add_note(f"The form of the frame: {title}")
            raise


@pytest.mark.parametrize("name", OF_CALLS)
def test_a_recording_and_its_calls_for_pandas_give_the_same_values(name):
    is_of_requests = name in {"heat_map", "littles_law", "steady_state"}  # unlike for its calls
    expected = OF_CALLS[name](PUBLIC[name], recording().calls if is_of_requests else recording())
    if name not in charts.__all__:  # the seconds after the last call are only in the recording
        assert_same(expected_of(name), expected)
    if name == "waterfall":  # only the recording tells waiting from working
        expected = OF_CALLS[name](PUBLIC[name], recording().calls)
    found = OF_CALLS[name](PUBLIC[name], recording().to_pandas("calls"))
    assert_same(found, expected, recording().facts.start)


@pytest.mark.parametrize("name", OF_EVENTS)
def test_a_function_of_events_asks_for_the_recording(name):
    with pytest.raises(TypeError, match=r"got DataFrame.*the recording itself"):
        PUBLIC[name](pd.DataFrame({"time": [1.0]}), *OF_EVENTS[name])


def test_a_recording_stands_for_its_events_where_events_are_needed():
    for function in (analytics.causes, analytics.effects):
        assert function(recording(), 200).equals(function(recording().events, 200))
    assert analytics.journeys(recording()).equals(analytics.journeys(recording().events))
    assert analytics.agent_activity(recording()).is_empty()
    assert analytics.affected(recording(), recording(), "none").columns == events().columns


@pytest.mark.parametrize("name", ["critical_path", "heat_map", "time_series"])
def test_the_result_for_dates_and_for_timedeltas_can_be_drawn(name):
    expected = charts.plot(expected_of(name))
    dated = recording().to_pandas("calls")[calls().drop("time").columns]
    for frame in (dated, with_timedeltas(calls())):
        assert_same(charts.plot(OF_CALLS[name](PUBLIC[name], frame)), expected)


# -- Series, and times of every resolution ---------------------------------------------------------

STEP = pl.DataFrame({"time": np.arange(60) * 60.0, "cpu": [2.0, 3.0] * 15 + [8.0, 9.0] * 15})
OF_SERIES = {
    "heat map": lambda x, **column: analytics.heat_map(x, window="10min", bins=2, **column),
    "steady state": analytics.steady_state,
    "percentiles": lambda x, **column: lab.percentiles(x, window="10min", **column).frame.drop(
        "series", "stream", strict=False
    ),
}


@pytest.mark.parametrize("name", OF_SERIES)
@pytest.mark.parametrize(
    ("unit", "zone", "label", "index"),
    [
        ("s", None, None, None),
        ("ms", "Europe/Berlin", "cpu", "ts"),
        ("us", "+05:30", 0, "time"),
        ("ns", "-03:30", ("cpu", "max"), None),
    ],
)
def test_a_series_of_any_resolution_and_zone_is_its_own_column(name, unit, zone, label, index):
    dates = (START + pd.to_timedelta(STEP["time"], unit="s")).tz_convert(zone).as_unit(unit)
    lengths = pd.to_timedelta(STEP["cpu"], unit="s").as_unit(unit)
    expected = OF_SERIES[name](STEP, column="cpu")
    for values in (STEP["cpu"].to_numpy(), lengths.array):
        series = pd.Series(values, dates.rename(index), name=label)
        assert_same(OF_SERIES[name](series), expected, START)


def test_bins_and_lists_of_timedeltas_are_seconds():
    edges = pd.to_timedelta([0, 5, 10], unit="s")
    for bins in (edges, list(edges), edges.to_series(), [timedelta(seconds=s) for s in (0, 5, 10)]):
        assert analytics.heat_map(STEP, "cpu", "1h", bins=bins)["count"].to_list() == [30, 30]
    with pytest.raises(ValueError, match="got dates"):
        analytics.warm_up(START + edges)


def test_rows_come_back_with_their_timedeltas_and_categories():
    frame = with_timedeltas(calls().head(9)).astype({"service": "category"})
    found = analytics.self_times(frame)
    assert found["duration"].tolist() == frame["duration"].tolist()
    assert found["service"].dtype == frame["service"].dtype


def test_columns_may_have_numbers_as_names():
    frame = STEP.with_columns(host=pl.lit("a")).to_pandas().set_axis([0, 1, 2], axis=1)
    assert analytics.time_series(frame, "1h", column=1, by=2, time=0)["value"].item() == 5.5


def test_dates_beside_seconds_are_refused():
    mixed = recording().dated(calls(), "time")
    with pytest.raises(ValueError, match=r"'time' .Datetime.* and 'start' .Float64"):
        analytics.self_times(mixed)


# -- The calls of a recording in pandas ------------------------------------------------------------


def test_calls_are_ready_for_resample():
    frame = slowed().to_pandas("calls")
    assert frame.index[0] - START < pd.Timedelta("5s")
    assert set(frame["route"]) == {"/cart", "/users/{id}"}
    slowest = frame.resample("1min")["duration"].quantile(0.9)
    (change,) = lab.trends(slowest.rename("p90")).frame["start"]
    assert abs(change - START - pd.Timedelta("13min")) <= pd.Timedelta("1min")
    assert analytics.time_series(slowest, "5min")["time"][0] == START


def test_a_run_without_a_wall_clock_has_timedeltas():
    run = lab.run("first_run", until=1)
    run.facts = msgspec.structs.replace(run.facts, start=None)
    assert run.to_pandas("requests").resample("500ms").size().sum() == 54


def test_a_renamed_aggregate_is_analysed_as_a_series():
    p90 = slowed().to_pandas("requests").resample("20s")["duration"].quantile(0.9)
    found = lab.anomalies(p90.rename("p90"))
    assert (found.outcome, found.frame["metric"][0]) == ("found", "value")


def test_a_filtered_frame_keeps_the_windows_of_its_recording():
    frame = recording().to_pandas("calls")
    found = analytics.heat_map(frame[frame["sequence"] > 400], window=1)
    expected = analytics.heat_map(calls().filter(pl.col("sequence") > 400), window=1)
    assert_same(found, expected, recording().facts.start)


@pytest.mark.parametrize("days", [-7, 7])
def test_a_frame_whose_times_were_moved_loses_no_rows(days):
    moved = recording().to_pandas("calls").shift(days, freq="D")
    assert analytics.heat_map(moved, bins=1)["count"].sum() == len(moved)


def test_investigate_gives_the_same_answer_for_the_frame():
    expected = lab.investigate(slowed()).sentences
    assert "route = /cart and version = v2" in " ".join(expected)
    frame = slowed().to_pandas("calls")
    assert lab.investigate(frame).sentences == expected
    own = pd.DataFrame(frame[["duration", "outcome", "version"]].assign(path=frame["operation"]))
    assert "route = /cart and version = v2" in str(lab.investigate(own))
    assert lab.investigate(frame[frame["version"] == "v1"]).status == "unchanged"


@pytest.mark.parametrize(
    ("columns", "message"),
    [
        ({"start": [1.0], "time": [2.0], "duration": [1000.0]}, "not match the time from 'start'"),
        (
            {"time": [1.0, 2.0], "sequence": [1, 1], "parent": None, "outcome": "ok"},
            "'sequence' contains duplicates",
        ),
        ({"time": [START, pd.NaT]}, "contains null"),
        ({"time": [1.0], "p99": [2.0]}, "'duration' or 'outcome'"),
    ],
)
def test_calls_that_would_be_misread_are_refused(columns, message):
    with pytest.raises(ValueError, match=message):
        lab.investigate(pd.DataFrame(columns))


@pytest.mark.parametrize("function", [lab.investigate, charts.throughput, views.explore])
def test_windows_of_a_resampled_frame_do_not_count_as_calls(function):
    means = recording().to_pandas("requests").resample("1s")["duration"].mean()
    with pytest.raises(TypeError, match=r"one row per call.* before resample"):
        function(means)


@pytest.mark.parametrize(
    "columns",
    [
        {"time": [1.0, 2.0], "duration_s": 0.25, "status": [200, 500]},
        {"time": [1.0, 2.0], "latency_ms": 250.0},
        {"time": [1.0, 2.0], "duration_s": 0.25, "outcome": ["pass", "fail"]},
        {"time": [1_772_445_600_000, 1_772_445_601_000], "duration": 0.25},
    ],
)
def test_calls_with_other_headings_or_times_are_not_misread(columns):
    calls = as_recording(pd.DataFrame(columns)).requests
    has_failure = "status" in columns or "outcome" in columns
    assert calls["duration"].to_list() == [0.25, 0.25]
    assert calls["start"].diff()[1] == pytest.approx(1)
    assert (calls["outcome"] != "ok").to_list() == ([False, True] if has_failure else [None] * 2)


@pytest.mark.parametrize("others", [{"status": [500]}, {"outcome": [500]}])
def test_a_log_whose_unit_is_unknown_is_refused(others):
    with pytest.raises(ValueError, match="unit"):
        lab.investigate(pd.DataFrame({"time": [1.0], "duration": [1.0]} | others))


def test_calls_without_services_have_no_cause():
    durations = np.random.default_rng(1).exponential(0.02, 3000)
    durations[1500:2000] += 0.5
    series = pd.Series(durations, pd.date_range(START, periods=3000, freq="100ms"))
    answer = str(lab.investigate(series))
    assert "requests were slower" in answer
    assert "the cause is unknown" in answer


def test_explore_counts_the_same_requests_in_a_frame():
    expected, found = views.explore(recording()), views.explore(recording().to_pandas("calls"))
    assert found.data["total"] == expected.data["total"]
    assert sum(found.data["total"]) > 50


def test_calls_without_rows_are_too_few():
    nothing = slowed().to_pandas("calls")[:0]
    assert lab.investigate(nothing).status == "too few"
    assert "No request finished" in charts.throughput(nothing).layout.annotations[0].text


def test_the_zone_of_the_index_is_that_of_the_answer():
    frame = slowed().to_pandas("calls")[:50].tz_convert("Asia/Tokyo")
    found = lab.investigate(frame)
    assert (found.clock.zone, found.clock.start) == ("UTC+09:00", slowed().clock.start)


def test_a_series_of_calls_holds_seconds_unless_its_name_says_otherwise():
    series = pd.Series([0.25] * 3, pd.date_range(START, periods=3), name="latency")
    assert lab.investigate(series).during.p50 == 0.25
    assert lab.compare(series, series).requests == (3, 3)
    with pytest.raises(ValueError, match=r"'latency_ms' .* other than seconds"):
        lab.investigate(series.rename("latency_ms"))


@pytest.mark.parametrize("time", ["time", "timestamp", "start"])
def test_seconds_since_1970_are_dates(time):
    ends = START.timestamp() + np.arange(1.0, 9.0)
    frame = pd.DataFrame({time: ends - (time == "start"), "duration": 1.0})
    found = lab.investigate(frame)
    assert (found.clock.start, found.clock.length, found.during.p50) == (START, 8, 1)


def test_dated_and_with_attributes_keep_the_index_and_the_types():
    frame = slowed().calls.to_pandas().iloc[[7, 3]].astype({"service": "category"})
    dated, described = slowed().dated(frame), slowed().with_attributes(frame)
    expected = slowed().dated(slowed().with_attributes())[[7, 3]]
    assert dated["time"].tolist() == expected["time"].to_list()
    assert described["version"].tolist() == expected["version"].to_list()
    for each in (dated, described):
        assert (each.index.tolist(), each["service"].dtype) == ([7, 3], "category")
    assert frame["time"].dtype == float
    series = slowed().dated(frame.set_index("time")["duration"])
    assert (series.name, series.index.tolist()) == ("duration", expected["time"].to_list())
