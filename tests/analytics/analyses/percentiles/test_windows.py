"""`lab.percentiles` with `window` and `every`."""

import pickle
import re
from datetime import timedelta

import numpy as np
import polars as pl
import pytest

from foundation_lab import lab
from foundation_lab.errors import UnknownName
from tests.lab.inputs import QUIET, car_wash, depot, depot_run, depot_sweep, request_log

INPUTS = {
    "run": (depot_run, {}),
    "moving": (depot_run, {"every": 10, "start": 7, "end": 50, "q": [0.25, 0.999]}),
    "gaps": (depot_run, {"every": 40}),
    "services": (depot_run, {"by": "service"}),
    "excerpt": (lambda: depot_run().between(12, 55), {}),
    "dict": (lambda: {"four": depot_run(), "one": depot_run(1)}, {}),
    "sweep": (depot_sweep, {}),
    "warm-up": (lambda: lab.sweep(depot, seeds=2, until=60, warm_up=10, **QUIET), {}),
    "simpy": (lambda: lab.run(car_wash), {}),
    "seeds of unequal length": (lambda: lab.sweep(car_wash, seeds=4, **QUIET), {}),
    "log": (request_log, {"failed": pl.col("status") >= 500}),
    "series": (lambda: pl.DataFrame({"time": range(51), "depth": np.arange(51) % 7}), {}),
}


def requests(starts, duration=1.0, outcome="ok", **columns):
    return pl.DataFrame({"time": starts, "duration": duration, "outcome": outcome, **columns})


@pytest.mark.parametrize("kind", INPUTS)
def test_each_row_equals_the_percentiles_of_its_interval(kind):
    make, options = INPUTS[kind]
    data = make()
    result = lab.percentiles(data, window=25, **options)
    keys = result.frame.columns[: result.frame.columns.index("start")]
    windows = result.frame.partition_by("start", "end", as_dict=True)
    assert len(windows) > 1
    for (start, end), rows in windows.items():
        alone = lab.percentiles(data, **options | {"start": start, "end": end, "every": None}).frame
        expected = [pytest.approx(row) for row in alone.sort(keys).to_dicts()]
        assert rows.drop("start", "end", "mean").sort(keys).to_dicts() == expected
    assert pickle.loads(pickle.dumps(result)).plot().data


def test_the_moving_average_is_that_of_the_successes_in_all_seeds():
    sweep = depot_sweep()
    runs = [sweep.recording(row) for row in (0, 1)]
    for data, own in [(sweep, runs), (runs[0], runs[:1])]:
        frame = lab.percentiles(data, stream="web", window=20, every=5).frame
        rows = pl.concat(run.requests for run in own).filter(client="web", outcome="ok")
        expected = rows.filter(pl.col("start").is_between(5, 25))["duration"].mean()
        assert frame.filter(start=5)["mean"][0] == pytest.approx(expected)


@pytest.mark.parametrize("kind", ["stream", "column"])
def test_moving_averages_and_percentiles_agree_with_numpy(kind):
    if kind == "stream":
        data, options = depot_run(), {"stream": "web"}
        times, values = data.requests.filter(client="web", outcome="ok")["start", "duration"]
    else:
        times, values = np.arange(0.25, 60, 0.5), np.random.default_rng(1).normal(size=120)
        data, options = pl.DataFrame({"time": times, "a": values, "b": 1}), {"column": "a"}
    times, values = np.asarray(times), np.asarray(values)
    frame = lab.percentiles(data, window=20, every=5, q=0.9, **options).frame
    assert len(frame) > 10
    for start, mean, p90 in frame["start", "mean", "p90"].rows():
        inside = values[(start <= times) & (times < start + 20)]
        assert (mean, p90) == pytest.approx((inside.mean(), np.quantile(inside, 0.9)))


@pytest.mark.parametrize(
    ("times", "options", "expected"),
    [
        ([0, 4, 10], {"window": timedelta(seconds=4)}, [(0, 4, 1), (4, 8, 1), (8, 10, 1)]),
        ([0, 4, 10], {"every": "5s"}, [(0, 5, 2), (5, 10, 1)]),
        ([0, 4, 10], {"window": "1h"}, [(0, 10, 3)]),
        ([0, 4, 10], {"window": 8, "every": 4}, [(0, 8, 2), (4, 10, 2), (8, 10, 1)]),
        ([5, 7, 10], {"window": 4, "start": 0}, [(4, 8, 2), (8, 10, 1)]),
        ([4, 7, 10], {"window": 4, "start": 0}, [(4, 8, 2), (8, 10, 1)]),
        ([0.1, 0.3, 0.4], {"window": 0.1}, [(0.1, 0.2, 1), (0.2, 0.3, 0), (0.3, 0.4, 2)]),
        ([3, 3], {"window": 4}, [(3, 3, 2)]),
    ],
)
def test_windows_begin_at_the_start_and_are_cut_at_the_end(times, options, expected):
    frame = lab.percentiles(requests(times), **options).frame
    assert frame["start", "end", "count"].rows() == expected


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({"window": 1}, [(0, 1, 1), (1, 2, 2), (2, 3, 3), (3, 4, 4), (4, 5, 100)]),
        ({"window": 2, "every": 1, "start": 2}, [(2, 4, 3.5), (3, 5, 52), (4, 6, 100)]),
        ({"window": 3}, [(0, 3, 2), (3, 6, 52)]),
        ({"window": 1, "every": 3}, [(0, 1, 1), (3, 4, 4)]),
        ({"window": 2, "end": 3}, [(0, 2, 1.5), (2, 3, 3)]),
        ({"window": 2, "end": 4}, [(0, 2, 1.5), (2, 4, 3.5)]),
        ({"window": 2, "end": 5}, [(0, 2, 1.5), (2, 4, 3.5), (4, 5, 100)]),
    ],
)
@pytest.mark.parametrize("step", [0.1, 86_400])
def test_every_window_of_a_series_is_half_open(options, expected, step):
    days = pl.DataFrame({"time": step * np.arange(5), "x": [1, 2, 3, 4, 100]})
    frame = lab.percentiles(days, **{name: step * one for name, one in options.items()}).frame
    rows = frame.select(pl.col("start", "end") / step, "mean").rows()
    assert rows == [pytest.approx(row) for row in expected]


def test_an_interval_of_a_series_is_half_open_at_its_last_sample():
    days = pl.DataFrame({"time": range(5), "x": [1, 2, 3, 4, 100]})
    assert lab.percentiles(days, end=4, q=1).frame.row(0)[1:] == (4, 4)
    assert lab.percentiles(days, start=4, q=1).frame.row(0)[1:] == (1, 100)
    with pytest.raises(ValueError, match="selects nothing"):
        lab.percentiles(days, start=5)


def test_a_window_without_successes_is_a_gap_in_the_table_and_the_plot():
    result = lab.percentiles(depot_run(), stream="web", window=10)
    outage = result.frame.filter(start=20)
    assert outage["error_rate", "throughput", "mean", "p99"].row(0) == (1, 0, None, None)
    lines = {trace.name: trace for trace in result.plot().data}
    for name in ("mean", "p50", "p95", "p99"):
        assert list(lines[name].x) == [5, 15, 25, 35, 45, 55]
        np.testing.assert_allclose(lines[name].y, result.frame[name] * 1000, rtol=1e-3)
    assert lines["error rate"].y[2] == 100
    assert lines["error rate"].yaxis != lines["p99"].yaxis


def test_a_plot_can_select_a_metric_and_a_stream():
    result = lab.percentiles({"four": depot_run(), "one": depot_run(1)}, window=20)
    figure = result.plot("office", column="throughput")
    four, one = (trace for trace in figure.data if "throughput" in trace.name)
    assert list(one.y) == result.frame.filter(run="one", stream="office")["throughput"].to_list()
    assert four.line.color != one.line.color
    assert not [trace for trace in result.plot("office").data if "error" in trace.name]
    with pytest.raises(UnknownName):
        result.plot("p90")
    with pytest.warns(UserWarning, match="stream="):
        lab.percentiles(depot_run()).plot("office")


@pytest.mark.parametrize(("q", "order"), [(0.99, "cba"), (0.1, "bca")])
def test_the_headline_and_the_table_show_the_worst_windows(q, order):
    rows = pl.concat(
        [
            requests([0, 100], stream="a"),
            requests([10], outcome="error", stream="a"),
            requests([70], duration=9.0, stream="b"),
            requests([40] * 3, outcome=["error", "error", "ok"], stream="c"),
        ]
    )
    result = lab.percentiles(rows, window=1, q=q)
    assert "".join(result.frame["stream"].unique(maintain_order=True)) == order
    worst = {"b": "70", "c": "40"}
    assert re.findall(r"(\d+)–", result.headline) == [worst[name] for name in order[:2]]
    shown = {tuple(row[:2]) for row in result._card.table.layout().rows}
    assert {("b", "70 s"), ("c", "40 s")} <= shown
    assert "rows," not in result.plot().to_json()


def test_the_headline_names_no_window_if_all_are_equal():
    assert not re.search(r"\d–\d", lab.percentiles(requests(range(9)), window=3).headline)


def test_the_footer_states_the_unit_of_the_windows_and_what_the_durations_are():
    footer = lab.percentiles(lab.run(car_wash), window=20).footer
    assert "20 units" in footer
    assert "lifetime (`car`)" in footer


@pytest.mark.parametrize("name", ["p99_9", "p99.9", "p999"])
def test_a_plot_accepts_every_spelling_of_a_percentile(name):
    figure = lab.percentiles(requests(range(9)), window=3, q=[0.5, 0.999]).plot(name)
    assert [trace.name for trace in figure.data] == ["p99.9"]


def test_series_in_different_units_do_not_compete_for_the_headline():
    samples = pl.DataFrame({"time": range(9), "load": 0.5, "bytes": 1e6})
    assert "load" in lab.percentiles(samples, window=3).headline


def test_short_windows_have_distinct_times_in_the_table():
    table = lab.percentiles(requests([1000, 1001]), window="250ms")._card.table.layout()
    assert [row[1] for row in table.rows] == ["1,000 s", "1,000.25 s", "1,000.5 s", "1,000.75 s"]


@pytest.mark.parametrize("length", [0, -1, float("nan"), float("inf"), "often", "1ms", 1e-320])
@pytest.mark.parametrize("argument", ["window", "every"])
def test_an_absurd_length_is_refused(argument, length):
    with pytest.raises(ValueError, match=f"{argument}="):
        lab.percentiles(depot_run(), **{"window": 10, argument: length})


def test_an_absurd_overlap_is_refused():
    with pytest.raises(ValueError, match="every="):
        lab.percentiles(requests(range(50_000)), window=20_000, every=1)


def test_a_sweep_refuses_too_many_windows_after_one_rerun(monkeypatch, built_seeds):
    monkeypatch.setenv("FOUNDATION_LAB_KEEP_RUNS", "off")
    sweep = lab.sweep(depot, seeds=3, until=10, **QUIET)
    built_seeds.clear()
    with pytest.raises(ValueError, match="300,000"):
        lab.percentiles(sweep, stream="web", window=1e-4)
    assert len(set(built_seeds)) == 1


def test_windows_require_times():
    with pytest.raises(ValueError, match="time"):
        lab.percentiles(pl.DataFrame({"duration": [1.0, 2.0]}), window=1)


def test_a_log_has_the_windows_of_its_import():
    log = request_log()
    found, imported = (lab.percentiles(each, window=60, every=20) for each in (log, lab.read(log)))
    assert found.frame.equals(imported.frame)
