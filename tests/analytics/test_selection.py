"""Sibling functions take the same word for a window, a request, a period, a client, an outcome."""

import inspect
from datetime import timedelta

import polars as pl
import pytest
from polars.testing import assert_frame_equal

from foundation_lab import analytics, lab
from foundation_lab.errors import UnknownName
from foundation_lab.reporting import charts, views
from tests.food_delivery import food_delivery

SIBLINGS = {
    f"{module.__name__.rpartition('.')[2]}.{name}": function
    for module in (analytics, charts, views, lab)
    for name in module.__all__
    if inspect.isfunction(function := getattr(module, name))
}
OTHER_WORDS = {
    "window": {"width", "interval", "step", "freq"},
    "request": {"correlation_id", "sequence", "request_id", "trace_id", "session_id", "session"},
    "start": {"since", "begin", "from_"},
    "end": {"stop", "to"},
    "client": {"workload", "stream"},
    "outcome": {"status"},
}
OF_ONE_EVENT = {"analytics.effects", "analytics.known_messages"}
"""Their `sequence` is always that of an event, and never a request."""

OF_ROWS = {
    name: function
    for name, function in SIBLINGS.items()
    if name.startswith("analytics.")
    and next(iter(inspect.signature(function).parameters)) in {"frame", "source"}
    and name != "analytics.littles_law"  # its `start` and `end` name columns
}
ARGUMENTS = {
    "analytics.lag_correlation": {
        "first": "duration",
        "second": "start",
        "window": 1,
        "max_lag": 2,
    },
    "analytics.ewma": {"column": "duration", "half_life": 5},
    "analytics.moving_average": {"column": "duration", "window": 5},
    "analytics.baseline": {"column": "duration", "window": 5},
    "analytics.align": {"column": "duration", "window": 5, "by": "client"},
}
OVER_TIME = {"red_metrics", "heat_map", "ewma", "moving_average", "baseline", "time_series"}


def parameters(function):
    return inspect.signature(function).parameters


def assert_same(first, second):
    if isinstance(first, pl.DataFrame):
        assert_frame_equal(first, second)
    else:
        assert first == second


@pytest.mark.parametrize("word", OTHER_WORDS)
def test_no_sibling_has_only_another_word_for_an_idea(word):
    odd = [
        name
        for name, function in SIBLINGS.items()
        if parameters(function).keys() & OTHER_WORDS[word]
        and word not in parameters(function)
        and name not in OF_ONE_EVENT
        # Their `stream` may be a queue.
        and function.__module__
        not in {verb.__module__ for verb in (lab.percentiles, lab.breakdown, lab.overview)}
    ]
    assert odd == []


@pytest.mark.parametrize("name", OF_ROWS)
def test_every_analysis_of_rows_selects_them_and_says_so_to_help_and_type_checkers(name):
    analysis, requests = OF_ROWS[name], food_delivery().requests
    for word in ("client", "outcome", "start", "end"):
        assert word in parameters(inspect.unwrap(analysis))
        assert f"\n    {word}: " in inspect.getdoc(analysis)

    arguments = ARGUMENTS.get(name, {})
    only = {"client": "orders"} | ({} if analysis is analytics.red_metrics else {"outcome": "ok"})
    assert_same(
        analysis(requests, **only, **arguments), analysis(requests.filter(**only), **arguments)
    )
    if analysis in {analytics.tumbling, analytics.align}:  # there, the period places the windows
        return
    in_period = analysis(requests, start=60, end="2m", **arguments)
    if name.removeprefix("analytics.") in OVER_TIME:
        whole = analysis(requests, **arguments)
        time = pl.col("time" if "time" in whole else "start")
        assert 0 < len(in_period) < len(whole)
        assert_same(in_period, whole.filter(time.is_between(60, 120, closed="left")))
    else:
        assert_same(
            in_period, analysis(requests.filter(pl.col("start").is_between(60, 120)), **arguments)
        )


def test_recording_frame_of_pandas_and_dict_of_runs_give_the_same_selection():
    run, only = food_delivery(), {"client": "orders", "start": 30, "end": timedelta(seconds=50)}
    begun = run.requests.filter(pl.col("start").is_between(30, 50), client="orders")
    expected = (len(begun), pytest.approx(begun["duration"].mean(), abs=1e-6))

    of_run = analytics.percentiles(run, **only)
    of_pandas = analytics.percentiles(run.to_pandas("requests"), **only)
    of_dict = analytics.percentiles({"a": run}, **only)

    for table in (of_run, of_pandas, of_dict):
        assert (table["count"][0], table["mean"][0]) == expected
    assert "client='orders', start=30" in analytics.conclusion(of_run).caption


def test_by_service_a_client_selects_the_calls_of_its_requests():
    table = analytics.percentiles(food_delivery(), by="service", client="menus")
    assert set(table["service"]) == {"menus", "menu_db", "api-0", "api-1", "api-2"}


@pytest.mark.parametrize(
    ("only", "error", "remedy"),
    [
        ({"client": "order"}, UnknownName, "'orders'"),
        ({"outcome": "failed"}, UnknownName, "ok, error, timeout"),
        ({"client": "orders", "start": 9, "end": 9}, ValueError, "must be after start"),
        ({"until": 9}, TypeError, "did you mean end"),
    ],
)
def test_selection_without_a_meaning_is_refused(only, error, remedy):
    with pytest.raises(error, match=remedy):
        analytics.percentiles(food_delivery(), **only)


def test_charts_of_requests_take_the_same_selection():
    run = food_delivery()
    failed = run.requests.filter(pl.col("start").is_between(30, 50), outcome="error")

    (bars,) = charts.throughput(run, outcome="error", start=30, end=50, window=5).data
    times = charts.latency(run, client="menus", start=30, end=50, window=5).data[0].x

    assert sum(
        rate * width for rate, width in zip(bars.y, bars.width, strict=True)
    ) == pytest.approx(len(failed))
    assert 30 < min(times) < max(times) < 50
    with pytest.raises(TypeError, match=r"run\.between"):
        charts.breakers(run, start=30)
