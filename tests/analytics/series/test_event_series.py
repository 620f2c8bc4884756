"""Event fields as time series, in the four analyses and in plots."""

import math
from datetime import timedelta
from decimal import Decimal

import numpy as np
import polars as pl
import pytest
import simpy

from foundation_lab import Simulation, Workload, lab, poisson, telemetry, timestamps
from foundation_lab.analytics.series.event_series import event_series
from foundation_lab.errors import UnknownName

SIZE, NOISE = "gpu.batch.size", "gpu.batch.noise"


def batches(seed=1):
    """Batches are four times as large, and as slow, from 100 s to 150 s."""
    sim = Simulation(seed=seed)
    draw = sim.stream("sizes")

    def handle():
        size = draw.uniform(4, 6) * (4 if 100 <= sim.now < 150 else 1)
        fields = {"noise": draw.random(), "card": draw.randrange(2), "limit": 32, "model": "small"}
        telemetry.emit("gpu.batch", size=size, tokens=size * draw.uniform(9, 11), **fields)
        yield size / 100

    Workload(sim, "chat", poisson(3), handle)
    return sim


@pytest.fixture(scope="module")
def run():
    return lab.run(batches, until=300)


def recorded(process, **options):
    with lab.record(**options) as runs:
        env = simpy.Environment()
        env.process(process(env))
        env.run()
    return runs[0]


def with_values(values, event="shop.sold", **options):
    def process(env):
        for value in values:
            yield env.timeout(1)
            telemetry.emit(event, amount=value, twice=2 * env.now)

    return recorded(process, **options)


def test_percentiles_equal_those_of_the_events(run):
    sizes = run.frame("gpu.batch").filter(pl.col("time").is_between(50, 200))["size"]
    result = lab.percentiles(run, series=SIZE, start=50, end=200, q=0.9)
    assert result.frame.rows() == [(SIZE, len(sizes), pytest.approx(np.quantile(sizes, 0.9)))]
    assert not result.cautions


def test_whole_numbers_name_the_groups(run):
    found = lab.percentiles(run, series=SIZE, by="card").frame["series", "count"]
    counts = run.frame("gpu.batch")["card"].value_counts().rows()
    assert dict(found.rows()) == {f"{SIZE} of {card:.0f}": count for card, count in counts}


@pytest.mark.parametrize("analysis", [lab.trends, lab.anomalies])
def test_only_the_field_that_changed_is_found(run, analysis):
    found = analysis(run, series=[NOISE, SIZE]).frame.filter(outcome="found")
    assert found["series"].to_list() == [SIZE]
    figures = found["start", "end", "baseline", "value"].row(0)
    assert figures == pytest.approx((100, 150, 5, 20), rel=0.05)


def test_each_offered_series_gets_a_verdict_or_a_caution(run):
    result = lab.correlations(run, series=[NOISE, SIZE, "gpu.batch.limit"])
    rows = result.frame["stream", "related", "outcome"].rows()
    assert rows == [("chat", SIZE, "found"), ("chat", NOISE, "not found")]
    assert result.frame["r"][0] > 0.95
    (caution,) = result.cautions
    assert "gpu.batch.limit" in caution
    assert SIZE not in caution


def test_an_offered_series_is_judged_by_the_metric_that_it_explains():
    """The median rises steadily, whereas every fifth request waits for a pause of random length."""
    sim = Simulation()
    pauses = np.random.default_rng(1).uniform(1, 1.5, 61)

    def handle():
        pause = pauses[int(sim.now // 5)]
        telemetry.emit("gc.ran", pause=pause)
        yield pause if round(sim.now * 5) % 5 == 0 else 0.001 + sim.now / 10_000

    Workload(sim, "chat", timestamps(np.arange(1500) / 5), handle)
    sim.run(until=300)
    assert lab.correlations(sim.recording).frame["metric"][0] == "p50"
    found = lab.correlations(sim.recording, series="gc.ran.pause").frame
    assert found["related", "outcome"].row(0) == ("gc.ran.pause", "found")


def test_fields_are_compared_with_each_other_if_one_is_the_stream(run):
    result = lab.correlations(run, stream=SIZE, series=[SIZE, NOISE, "gpu.batch.tokens"])
    rows = result.frame["series", "related", "outcome"].rows()
    assert rows == [(SIZE, "gpu.batch.tokens", "found"), (SIZE, NOISE, "not found")]


def test_fields_are_compared_with_each_other_in_a_run_without_streams():
    result = lab.correlations(
        with_values(range(40)), series=["shop.sold.amount", "shop.sold.twice"]
    )
    assert result.frame["r"].to_list() == [pytest.approx(1)]


@pytest.mark.parametrize("analysis", [lab.percentiles, lab.trends, lab.anomalies, lab.correlations])
def test_default_results_have_no_fields(run, analysis):
    assert "gpu.batch" not in analysis(run).frame.write_csv()


def test_a_sweep_pools_the_field():
    results = lab.sweep(batches, [{}], seeds=2, until=40, workers=0, progress=False)
    count = sum(results.recording(row).counts["gpu.batch"] for row in (0, 1))
    assert lab.percentiles(results, series=SIZE).frame["count"].to_list() == [count]
    assert lab.correlations(results, series=SIZE).frame["related"][0] == SIZE


@pytest.mark.parametrize(
    ("value", "number", "unit"),
    [(3, 3, ""), (Decimal("9.50"), 9.5, ""), (timedelta(minutes=2), 120, "s"), (True, 1, "")],
)
@pytest.mark.parametrize("event", ["shop.sold", "cache.hit", "sold"])
def test_any_number_of_any_event_is_a_series(event, value, number, unit):
    series = event_series(with_values([value], event), f"{event}.amount")
    assert (series.rows.rows(), series.unit) == ([(1, number)], unit)


def test_a_built_in_field_keeps_its_unit(run):
    assert event_series(run, "request.finished.duration").unit == "s"


def test_events_without_a_number_are_counted_in_a_caution():
    run = with_values([1, None, math.nan, math.inf, 3])
    result = lab.percentiles(run, series="shop.sold.amount")
    assert result.frame["count", "p50"].row(0) == (2, 2)
    assert "3 of 5" in result.cautions[0]


def test_the_warm_up_of_a_simpy_model_is_left_out():
    run = with_values([9, 9, 1, 2], warm_up=2.5)
    assert event_series(run, "shop.sold.amount").rows.rows() == [(3, 1), (4, 2)]


def test_the_field_of_a_span_is_dated_by_its_start_even_if_it_fails():
    def process(env):
        with pytest.raises(KeyError), telemetry.span("shop.pay", items=3):  # noqa: PT012  (a span)
            yield env.timeout(2)
            raise KeyError
        with telemetry.span("shop.pay") as span:
            yield env.timeout(5)
            span.set(items=4)

    assert event_series(recorded(process), "shop.pay.items").rows.rows() == [(0, 3), (2, 4)]
    units = [
        event_series(recorded(process), f"shop.pay.{one}").unit for one in ("items", "duration")
    ]
    assert units == ["", "s"]


@pytest.mark.parametrize("name", ["gpu.batch", "gpu.batch.sise", "gpu.bach.size"])
@pytest.mark.parametrize("read", [lab.trends, lab.correlations, lab.plot])
def test_a_wrong_name_suggests_the_series(run, read, name):
    with pytest.raises(UnknownName, match=SIZE):
        read(run, series=name)


@pytest.mark.parametrize(
    ("options", "remedy"),
    [
        ({"series": "gpu.batch.model"}, "by='model'"),
        ({"series": SIZE, "column": "noise"}, "series="),
        ({"series": SIZE, "stream": "chat"}, "`stream`"),
        ({"stream": SIZE}, "series="),
        ({"stream": "gpu.batch", "column": "size"}, SIZE),
    ],
)
def test_a_wrong_call_shows_its_remedy(run, options, remedy):
    with pytest.raises(ValueError, match=remedy):
        lab.trends(run, **options)


def test_a_dataframe_has_no_event_series(run):
    with pytest.raises(ValueError, match="column="):
        lab.trends(run.frame("gpu.batch"), series="size")


def test_a_plot_has_a_point_for_each_event(run):
    (trace,), events = lab.plot(run, SIZE).data, run.frame("gpu.batch")
    assert list(trace.x) == pytest.approx(events["time"].to_list(), abs=1e-3)
    assert list(trace.y) == pytest.approx(events["size"].to_list(), rel=1e-3)
    counts = sorted(len(trace.y) for trace in lab.plot(run, SIZE, by="card").data)
    assert counts == sorted(events["card"].value_counts()["count"])


def test_a_plot_scales_seconds_but_not_model_time(run):
    def process(env):
        with telemetry.span("job"):
            yield env.timeout(0.025)

    assert list(lab.plot(recorded(process), "job.duration").data[0].y) == [0.025]
    slowest = max(lab.plot(run, "request.finished.duration").data[0].y)
    assert slowest == pytest.approx(1000 * run.requests["duration"].max(), rel=1e-3)


def test_a_plot_compares_runs():
    runs = {"old": with_values([1, 2]), "new": with_values([3, 4])}
    traces = lab.plot(runs, "shop.sold.amount").data
    assert sorted(list(trace.y) for trace in traces) == [[1, 2], [3, 4]]
    assert list(lab.plot(runs["new"], "shop.sold.amount").data[0].y) == [3, 4]


def test_a_plot_of_several_runs_warns_about_a_name_that_it_ignores(run):
    with pytest.warns(UserWarning, match="gpu.bach"):
        lab.plot({"old": run, "new": run}, "gpu.bach.size")


def test_the_headline_names_the_highest_run_and_group():
    runs = {"low": with_values([1, 2]), "high": with_values([3, 4])}
    assert "`high`" in lab.percentiles(runs, series="shop.sold.amount").headline
    grouped = lab.percentiles(runs["low"], series="shop.sold.amount", by="twice")
    assert "`shop.sold.amount of 4`" in grouped.headline


def test_the_headline_mentions_an_offered_series_that_does_not_lead(run):
    assert NOISE in lab.correlations(run, series=NOISE).headline
    headline = lab.correlations(run, series=[NOISE, SIZE]).headline
    assert (headline.count(SIZE), headline.count(NOISE)) == (1, 0)


def test_the_plot_of_an_application_shows_the_time_of_day():
    with lab.record() as runs:
        for size in (1, 2):
            telemetry.emit("gpu.batch", size=size)
    figure = lab.plot(runs[0], SIZE)
    assert (figure.layout.xaxis.type, list(figure.data[0].y)) == ("date", [1, 2])
