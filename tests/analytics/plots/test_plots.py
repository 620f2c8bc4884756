"""Every result of an analysis has a figure."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import polars as pl
import pytest

from foundation_lab import Simulation, analytics, formats, lab
from foundation_lab.reporting import charts

LOAD = pl.DataFrame(
    {
        "timestamp": [datetime(2026, 3, 2, tzinfo=UTC) + timedelta(minutes=n) for n in range(300)],
        "cpu": [n % 7 + (50 if n > 200 else n % 3) for n in range(300)],
        "disk": [n % 7 + n % 5 for n in range(300)],
    }
)


@pytest.fixture(scope="module")
def calls(tmp_path_factory):
    """Return the calls of an access log."""
    log = tmp_path_factory.mktemp("log") / "access.csv"
    rows = [
        f"2026-03-02 12:{n // 60:02}:{n % 60:02},{('shop', 'stock')[n % 2]},{20 + n * n % 37},200"
        for n in range(600)
    ]
    log.write_text("\n".join(["timestamp,svc,ms,status", *rows]))
    return formats.read_calls(
        log, time="timestamp", service="svc", duration="ms", outcome="status"
    ).calls


RESULTS = {
    "Distribution over time": lambda c: analytics.heat_map(c, window="1m", bins=5, scale="log"),
    "Means": analytics.steady_state,
    "Services": analytics.service_map,
    "duration": lambda c: c.select("time", "duration"),
    "Series over time": lambda c: analytics.time_series(c, "1m"),
    "What the request waited for": analytics.critical_path,
    "Self time of the services": analytics.self_times,
}


@pytest.mark.parametrize("title", RESULTS)
def test_result_of_calls_is_recognised_by_its_columns(calls, title):
    result = RESULTS[title](calls)
    assert charts.plot(result).data
    for each in (result.clone(), result.lazy(), result.to_pandas()):  # these have only columns
        figure = charts.plot(each)
        assert figure.layout.title.text == title
        assert figure.data
    assert f">{title}</text>" in figure.svg()


def test_cells_of_a_heat_map_begin_at_the_start_of_their_window():
    calls = pl.DataFrame({"time": [1.0, 11.0], "duration": [1.0, 2.0]})
    assert list(charts.plot(analytics.heat_map(calls, window=10, bins=2)).data[0].x) == [0, 10, 20]
    dated = analytics.heat_map(LOAD, "cpu", window="1h", time="timestamp")
    assert len(charts.plot(dated).data[0].x) == 6


def test_crowded_map_writes_only_the_figures_of_failing_calls():
    pairs = pl.DataFrame({"service": list("abcdefghijklm"), "errors": [0.5] + [0.0] * 12})
    figure = charts.plot(pairs.with_columns(caller=pl.lit("web"), count=10, p50=0.1))
    written = [each.text for each in figure.layout.annotations if "·" in each.text]
    assert written == ["10 · 50 %<br>100 ms"]
    tooltips = [f"web → {name}<br>10 · 0 %<br>100 ms" for name in "bcdefghijklm"]
    assert [each.text[0] for each in figure.data[:-1] if each.text] == tooltips


def test_series_with_dates_as_text_is_drawn():
    texts = LOAD.with_columns(pl.col("timestamp").dt.strftime("%Y-%m-%d %H:%M:%S"))
    assert charts.plot(texts, column="cpu").layout.xaxis.title.text != "time (s)"


def test_text_that_is_no_date_is_refused():
    series = pl.DataFrame({"time": ["2026-03-02", "later"], "value": [1, 2]})
    with pytest.raises(ValueError, match="'later' in column 'time' as a date"):
        charts.plot(series)


def test_rows_that_are_left_out_are_counted_in_the_subtitle():
    calls = pl.DataFrame(
        {"time": range(100), "host": [n // 2 for n in range(100)], "duration": [1.0, 2.0] * 50}
    )
    for result, note in (
        (lab.percentiles(calls, by="host"), "the first 30 of 50 rows"),
        (analytics.heat_map(calls, by="host", bins=2), "the first 8 of 50 groups"),
    ):
        assert note in charts.plot(result).layout.title.subtitle.text


def test_windows_of_several_groups_have_a_line_each(calls):
    found = lab.percentiles(calls, window="1m", by="service").frame.drop("stream", strict=False)
    lines = charts.plot(found, column="count").data
    assert [(line.name, len(line.x)) for line in lines] == [("shop", 10), ("stock", 10)]


def test_groups_of_a_frame_have_a_line_each():
    load = pl.DataFrame({"time": [0, 0, 1, 1], "host": ["a", "b"] * 2, "cpu": [1, 9, 2, 8]})
    lines = [(line.name, list(line.y)) for line in charts.plot(load).data]
    assert lines == [("a", [1, 2]), ("b", [9, 8])]
    numbered = load.with_columns(host=pl.Series([1, 2] * 2))
    figure = charts.plot(numbered, column="cpu", by="host")
    assert [line.name for line in figure.data] == ["1", "2"]


def test_steps_of_a_request_are_bars_from_its_start():
    steps = pl.DataFrame(
        {
            "start": [10.0, 11.0, 13.0],
            "time": [11.0, 13.0, 14.0],
            "duration": [1.0, 2.0, 1.0],
            "kind": ["client", "backend", "client"],
            "service": ["web", "db", "web"],
            "outcome": ["ok"] * 3,
            "sequence": [2, 1, 2],
        }
    )
    (bars,) = charts.plot(steps).data
    assert list(bars.base) == [0, 1, 3]
    assert list(bars.x) == [1, 2, 1]
    assert list(bars.y) == ["client web", "backend db", "client web"]


def test_chain_of_events_is_drawn_by_service():
    rows = {"sequence": [0, 1], "time": [1.0, 2.0], "event": ["request", "retry"]}
    chain = analytics.causes(
        pl.DataFrame({**rows, "service": ["web", None], "cause": [None, 0]}), 1
    )
    (marks,) = charts.plot(chain).data
    assert list(zip(marks.x, marks.y, marks.text, strict=True)) == [
        (1, "web", "request"),
        (2, "-", "retry"),
    ]


def test_single_window_is_visible(calls):
    figure = charts.plot(analytics.time_series(calls, window="1h"))
    assert {line.mode for line in figure.data} == {"lines+markers"}


def test_unknown_column_is_refused():
    with pytest.raises(ValueError, match="column='gpu' is not in the dataframe"):
        charts.plot(LOAD, column="gpu")


def test_long_series_is_downsampled_and_keeps_its_extremes():
    values = pl.DataFrame({"time": range(100_000)}).with_columns(value=pl.col("time") % 10)
    values[54_321, "value"] = 99
    (line,) = charts.plot(values).data
    assert len(line.x) <= 2_000
    assert max(line.y) == 99


def test_investigation_without_finding_has_a_figure():
    figure = charts.plot(lab.investigate(Simulation().recording))
    assert figure.layout.title.text == "Too few requests to judge"


def test_replay_lies_over_its_original_and_a_later_period_follows_it():
    times = pl.int_range(1200, eager=True) / 10
    before = pl.DataFrame({"time": times, "duration": 0.1 + times % 1 / 100})
    after = before.with_columns(pl.col("duration") * 2)
    original, replay = charts.plot(lab.compare(before, after)).data
    assert (original.name, replay.name) == ("before", "after, a regression")
    assert list(original.x) == list(replay.x) == pytest.approx(range(5, 120, 10), abs=0.1)
    assert (original.y[0], replay.y[0]) == pytest.approx((104.5, 209), rel=0.02)
    later = charts.plot(lab.compare(before, after.with_columns(pl.col("time") + 120)))
    assert later.layout.xaxis.ticktext == ("before", "after")
