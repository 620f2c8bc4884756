"""Sibling functions take the same word for a window, a request, a period, a client, an outcome."""

import inspect
from datetime import timedelta

import polars as pl
import pytest
from polars.testing import assert_frame_equal

from foundation_lab import analytics, lab
from foundation_lab.errors import UnknownName
from foundation_lab.reporting import charts, views
from tests.captions import caption_of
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

OF_STREAMS = (lab.percentiles, lab.anomalies, lab.breakdown, lab.overview)
OF_ROWS = {
    name: function
    for name, function in SIBLINGS.items()
    if name.startswith("analytics.")
    and next(iter(inspect.signature(function).parameters)) in {"frame", "source"}
    and name != "analytics.littles_law"  # its `start` and `end` name columns
}
OVER_TIME = {"heat_map", "time_series"}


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
        and function.__module__ not in {verb.__module__ for verb in OF_STREAMS}
    ]
    assert odd == []


@pytest.mark.parametrize("name", OF_ROWS)
def test_every_analysis_of_rows_selects_them_and_says_so_to_help_and_type_checkers(name):
    analysis, requests = OF_ROWS[name], food_delivery().requests
    for word in ("client", "outcome", "start", "end"):
        assert word in parameters(inspect.unwrap(analysis))
        assert f"\n    {word}: " in inspect.getdoc(analysis)

    only = {"client": "orders", "outcome": "ok"}
    assert_same(analysis(requests, **only), analysis(requests.filter(**only)))
    in_period = analysis(requests, start=60, end="2m")
    if name.removeprefix("analytics.") in OVER_TIME:
        whole = analysis(requests)
        time = pl.col("time")
        assert 0 < len(in_period) < len(whole)
        assert_same(in_period, whole.filter(time.is_between(60, 120, closed="left")))
    else:
        assert_same(in_period, analysis(requests.filter(pl.col("start").is_between(60, 120))))


def test_recording_frame_of_pandas_and_dict_of_runs_give_the_same_selection():
    run, only = food_delivery(), {"client": "orders", "start": 30, "end": timedelta(seconds=50)}
    begun = run.requests.filter(pl.col("start").is_between(30, 50), client="orders")
    expected = analytics.steady_state(begun)["mean"][0]

    of_run = analytics.steady_state(run, **only)
    of_pandas = analytics.steady_state(run.to_pandas("requests"), **only)

    for table in (of_run, of_pandas):
        assert table["mean"][0] == pytest.approx(expected, abs=1e-6)
    assert "client='orders', start=30" in caption_of(of_run)
    of_dict = analytics.time_series({"a": run}, 10, **only)
    assert_frame_equal(of_dict.drop("run"), analytics.time_series(run, 10, **only))


def test_by_service_a_client_selects_the_calls_of_its_requests():
    table = analytics.steady_state(food_delivery(), by="service", client="menus")
    assert set(table["service"]) == {"menus", "menu_db", "api-0", "api-1", "api-2"}


@pytest.mark.parametrize(
    ("only", "error", "remedy"),
    [
        ({"client": "order"}, UnknownName, "'orders'"),
        ({"outcome": "failed"}, UnknownName, "ok, error, timeout"),
        ({"client": "orders", "start": 9, "end": 9}, ValueError, "is empty"),
        ({"until": 9}, TypeError, "valid arguments: .* end"),
    ],
)
def test_selection_without_a_meaning_is_refused(only, error, remedy):
    with pytest.raises(error, match=remedy):
        analytics.steady_state(food_delivery(), **only)


def test_charts_of_requests_take_the_same_selection():
    run = food_delivery()
    failed = run.requests.filter(pl.col("start").is_between(30, 50), outcome="error")

    (bars,) = charts.throughput(run, outcome="error", start=30, end=50, window=5).data

    assert sum(
        rate * width for rate, width in zip(bars.y, bars.width, strict=True)
    ) == pytest.approx(len(failed))
    with pytest.raises(TypeError, match="valid arguments"):
        charts.breakers(run, start=30)
