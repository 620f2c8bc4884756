"""The numbers of an overview are those of the raw events and of the other analyses."""

import numpy as np
import polars as pl
import pytest
from polars.testing import assert_frame_equal

import foundation_lab as fl
from foundation_lab import analytics, lab
from tests.analytics import kinds
from tests.analytics.overview.models import depot_run, kiosk_run, of_durations, values
from tests.simulation.simpy_recording import stores

SHARED = ["stream", "count", "error_rate", "throughput", "p50", "p95", "p99"]
OF_RESOURCES = ["resource", "utilisation", "mean_wait", "mean_queue"]


def test_totals_of_a_run_that_is_worked_out_by_hand():
    found = lab.overview(kiosk_run(until=19.5))
    assert found.frame.to_dicts() == [
        {
            "run": "kiosk",
            "stream": "web",
            "count": 20,
            "failed": 4,
            "in_flight": 1,
            "error_rate": 4 / 20,
            "throughput": pytest.approx(15 / 19.5),
            **dict.fromkeys(["p50", "p95", "p99"], pytest.approx(0.5)),
        }
    ]
    busy = 15 * 0.5 + 0.25
    assert found.resources.select(OF_RESOURCES).rows() == [
        ("till", pytest.approx(busy / 2 / 19.5), 0, 0)
    ]


def test_series_of_a_run_that_is_worked_out_by_hand():
    found = lab.overview(kiosk_run(), window=4)
    assert found.series.columns == ["run", "kind", "name", "metric", "start", "end", "value"]
    assert found.series.select("start", "end").unique(maintain_order=True).rows() == [
        (start, start + 4) for start in range(0, 20, 4)
    ]
    assert dict(found.series.select("name", "kind").rows()) == {"web": "stream", "till": "resource"}
    expected = {
        ("web", "arrivals"): [1] * 5,
        ("web", "throughput"): [1, 1, 0.5, 0.5, 1],
        ("web", "error_rate"): [0, 0, 0.5, 0.5, 0],
        ("web", "p50"): [0.5] * 5,
        ("web", "p99"): [0.5] * 5,
        ("web", "in_flight"): [0.5, 0.5, 0.25, 0.25, 0.5],
        ("till", "utilisation"): [0.25, 0.25, 0.125, 0.125, 0.25],
        ("till", "mean_wait"): [0] * 5,
        ("till", "mean_queue"): [0] * 5,
        ("till", "mean_capacity"): [2] * 5,
    }
    assert set(found.series.select("name", "metric").rows()) == set(expected)
    for (name, metric), right in expected.items():
        assert values(found, name, metric) == pytest.approx(right), metric


def test_work_is_dated_by_its_start_and_is_in_flight_until_its_end():
    found = lab.overview(of_durations([0.5, 2.5, "Lost", 0.25], until=5), window=1)
    assert values(found, "web", "p99") == pytest.approx([0.5, 2.5, None, 0.25, None])
    assert values(found, "web", "error_rate") == [0, 0, 1, 0, None]
    assert values(found, "web", "in_flight") == pytest.approx([0.5, 1, 1, 0.75, 0])
    assert values(found, "web", "arrivals") == [1, 1, 1, 1, 0]


def test_work_from_before_the_interval_is_in_flight_but_not_counted():
    found = lab.overview(of_durations([3, "Early", 0.5, 0.5, "Late"], until=5), start=2, end=4)
    assert found.frame.select("count", "failed").rows() == [(2, 0)]
    assert np.mean(values(found, "web", "in_flight")) == pytest.approx(1)
    assert (found.series["start"].min(), found.series["end"].max()) == (2, 4)


@pytest.mark.parametrize("options", [{}, {"start": "25s", "end": 50}, {"stream": "parcels"}])
def test_tables_are_those_of_the_analyses(options):
    found = lab.overview(depot_run(), **options)
    expected = lab.percentiles(depot_run(), **options).frame
    assert_frame_equal(
        found.frame[SHARED], expected[SHARED], check_dtypes=False, check_row_order=False
    )
    period = {key: value for key, value in options.items() if key != "stream"}
    usage = analytics.resource_usage(depot_run(), **period)
    assert found.resources[OF_RESOURCES].sort("resource").rows() == [
        pytest.approx(row) for row in sorted(usage[OF_RESOURCES].rows())
    ]


@pytest.mark.parametrize("metric", ["error_rate", "throughput", "p50", "p99"])
def test_windows_are_those_of_percentiles(metric):
    found = lab.overview(depot_run(), start=3, window=7)
    expected = lab.percentiles(depot_run(), start=3, window=7).frame
    for (name,), rows in expected.partition_by("stream", as_dict=True).items():
        assert values(found, name, metric) == pytest.approx(rows[metric].fill_nan(None).to_list())


def test_arrivals_add_up_to_the_started_work():
    run = depot_run()
    found = lab.overview(run)
    started = dict(run.frame("request.started")["client"].value_counts().rows())
    started["parcels"] = len(run.frame("queue.published"))
    for name, count in started.items():
        row = found.frame.row(by_predicate=pl.col("stream") == name, named=True)
        assert row["count"] <= count <= row["count"] + row["in_flight"]
        assert sum(values(found, name, "arrivals")) == pytest.approx(count)  # windows of 1 s
    assert found.frame.filter(stream="parcels")["in_flight"].item() > 0


def test_a_message_that_awaits_redelivery_is_in_flight_but_not_queued():
    sim = fl.Simulation(1)
    jobs = fl.Queue(sim, "jobs", retry_delay=100)

    def fail(message):
        yield 0.1
        raise fl.BackendError

    fl.Consumer(sim, "worker", jobs, fail)
    fl.Workload(sim, "web", fl.timestamps([0, 1, 2]), lambda: jobs.publish("job"))
    found = lab.overview(lab.run(sim, until=10), window=5)
    assert (values(found, "jobs", "in_flight")[1], values(found, "jobs", "mean_queue")[1]) == (3, 0)


def test_runs_share_their_windows_and_keep_the_order_of_the_dict():
    found = lab.overview({"short": kiosk_run(until=9), "long": kiosk_run(until=200, seconds=0.25)})
    assert found.frame.select("run", "p50").rows() == [("short", 0.5), ("long", 0.25)]
    p50 = found.series.filter(metric="p50")
    assert p50.filter(run="short").select("start", "end").rows() == [(0, 5), (5, 9)]
    assert p50.filter(run="long")["start"].to_list() == list(range(0, 200, 5))


def test_a_store_that_is_a_queue_has_the_figures_of_its_items():
    run = stores.recorded(stores.overloaded)
    found, usage = lab.overview(run), analytics.resource_usage(run)
    columns = ["resource", "mean_item_wait", "mean_level"]
    assert found.resources[columns].rows() == usage[columns].rows()
    assert max(filter(None, values(found, usage["resource"][0], "mean_level"))) > 40


@pytest.mark.parametrize("name", [n for n in kinds.KINDS if n != "metrics"])
def test_every_kind_of_input_has_the_streams_of_percentiles(name):
    data = kinds.KINDS[name]()
    found, expected = lab.overview(data), lab.percentiles(data).frame
    columns = ["stream", "count", "p50", "p99"]
    assert set(found.frame[columns].rows()) == set(expected[columns].fill_nan(None).rows())
    assert found.plot().data


@pytest.mark.parametrize("first", [0, 14.99])
@pytest.mark.parametrize("metric", ["arrivals", "throughput"])
def test_sliver_of_a_window_is_no_peak(first, metric):
    starts = 1_772_452_800 + first + np.arange(601)
    log = pl.DataFrame({"start": starts, "duration_ms": 5, "status": 200})
    rates = lab.overview(log).series.filter(metric=metric)["value"]
    assert rates.to_list() == pytest.approx([1] * len(rates), rel=0.1)


def test_sliver_is_no_peak_of_load_where_edges_are_shared():
    def model(seed):
        sim = fl.Simulation(seed)
        fl.Workload(sim, "web", fl.constant_rate(1), lambda: None)
        return sim

    run, sweep = lab.run(model, until=60.01), lab.sweep(model, seeds=2, until=60.01, workers=1)
    for found in (lab.overview(run, window=10), lab.overview(sweep)):
        rates = found.series.filter(metric="arrivals")["value"]
        assert rates.fill_nan(None).max() == pytest.approx(1)
