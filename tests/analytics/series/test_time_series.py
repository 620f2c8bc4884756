"""The series of a run against its raw events, and those of frames against their values."""

from datetime import UTC, datetime, timedelta
from functools import cache

import numpy as np
import pandas as pd
import polars as pl
import pytest
from polars.testing import assert_frame_equal

from foundation_lab import (
    Backend,
    Consumer,
    ErrorRate,
    Queue,
    Server,
    Simulation,
    Window,
    Workload,
    analytics,
    exponential,
    formats,
    inject,
    lab,
    poisson,
)
from foundation_lab.analytics.streams.streams import streams_of
from foundation_lab.reporting.plotting import plot
from tests.analytics import kinds


@cache
def shop():
    """The one worker of `api` is overloaded, and its `db` fails from 10 to 20 s."""
    sim = Simulation(seed=1)
    db = Backend(sim, "db", concurrency=4, service_time=exponential(0.08))
    api = Server(sim, "api", workers=1)

    @api.endpoint
    def order(call):
        yield from call.work(0.02)
        yield from db.request()

    Workload(sim, "orders", poisson(12), order)
    Workload(sim, "reads", poisson(3), db.request)
    inject(sim, db, ErrorRate(rate=0.5), when=Window(start=10, duration=10))
    sim.run(until=40)
    return sim.recording


@cache
def table():
    return analytics.time_series(shop(), 10)


def values(name, rows=None):
    return (table() if rows is None else rows).filter(series=name)["value"].to_list()


def by_window(rows, figure, *, last_is_unknown=False):
    start = pl.col("time") - (pl.col("duration") if "duration" in rows else 0)
    windows = rows.group_by(window=start // 10).agg(value=figure).sort("window")
    *earlier, last = windows["value"]
    return pytest.approx([*earlier, None if last_is_unknown else last])


def test_a_stream_has_the_figures_of_its_own_requests():
    started = shop().frame("request.started").filter(client="orders")
    ended = shop().frame("request.finished").filter(client="orders")
    is_ok = pl.col("outcome") == "ok"
    assert len(started) > len(ended) + 20, "the rate must include requests that never ended"
    assert values("rate of orders") == by_window(started, pl.len() / 10)
    latency = pl.col("duration").filter(is_ok).mean()
    assert values("failures of orders") == by_window(ended, 1 - is_ok.mean(), last_is_unknown=True)
    assert values("latency of orders") == by_window(ended, latency, last_is_unknown=True)
    counts = table().filter(series="latency of orders")["count"]
    assert [*counts[:-1], None] == by_window(ended, is_ok.sum(), last_is_unknown=True)


def test_nested_calls_give_only_the_streams_of_their_requests():
    of_calls = analytics.time_series(shop().calls, 10)
    assert set(of_calls["subject"]) == {"orders", "reads"}
    *known, _ = values("latency of orders")  # only the run has the requests in flight
    assert values("latency of orders", of_calls)[:-1] == pytest.approx(known)


def test_open_work_is_the_mean_number_of_open_requests():
    started, ended = (
        shop().frame(event).filter(client="orders")["time"].to_numpy()
        for event in ("request.started", "request.finished")
    )
    moments = np.arange(0.0005, 40, 0.001)
    open_requests = started.searchsorted(moments) - ended.searchsorted(moments)
    expected = open_requests.reshape(4, -1).mean(1)
    assert values("open work of orders") == pytest.approx(expected, abs=0.01)


def test_own_time_leaves_out_the_calls_and_the_wait_for_a_worker():
    assert values("own time of api") == pytest.approx([0.02] * 4)
    served = shop().frame("backend.served").filter(outcome="ok")
    assert values("own time of db") == by_window(served, pl.mean("service_time"))
    assert max(values("queue of api")) > 20


def test_own_time_of_an_event_loop_leaves_out_the_wait_for_its_thread():
    run = lab.run("head_of_line", until=20)
    served = run.frame("event_loop.served")
    assert served["lag"].sum() > 1
    expected = by_window(served, (pl.col("cpu") + pl.col("io")).mean())
    assert values("own time of node", analytics.time_series(run, 10)) == expected


def test_own_time_of_a_consumer_leaves_out_the_time_in_the_queue():
    sim = Simulation(seed=1)
    jobs = Queue(sim, "jobs")

    def handle(_message):
        yield 0.25

    Consumer(sim, "worker", jobs, handle)
    Workload(sim, "jobs", poisson(5), lambda: jobs.publish("job"))
    sim.run(until=20)
    rows = analytics.time_series(sim.recording, 10)
    assert values("own time of worker", rows) == pytest.approx([0.25] * 2)
    assert values("latency of jobs (messages)", rows)[0] > 0.5
    assert values("latency of jobs (requests)", rows) == [0, 0]


def test_load_includes_the_calls_that_never_ended():
    assert values("load of api") == values("rate of orders")


def test_only_a_service_that_passes_errors_on_has_own_errors():
    assert values("errors of api")[1] > 0.3
    assert values("own errors of api") == [0] * 4
    assert values("own errors of db") == []


def test_utilisation_and_queue_are_those_of_resource_usage():
    usage = analytics.resource_usage(shop(), window=10).filter(resource="api")
    assert values("utilisation of api") == pytest.approx(usage["utilisation"].to_list())
    assert values("queue of api") == pytest.approx(usage["mean_queue"].to_list())


def test_refusals_are_those_of_the_service_that_refused():
    run = lab.run("limiter_boundary")
    rejected = len(run.requests.filter(outcome="rejected"))
    rows = analytics.time_series(run, 10)
    assert 10 * sum(values("refusals of gate", rows)) == pytest.approx(rejected) != 0


def test_a_short_rest_of_the_run_joins_the_last_window():
    rates = analytics.time_series(shop(), 13).filter(series="rate of reads")
    assert rates["time"].to_list() == [0, 13, 26]
    assert rates["value"][-1] == pytest.approx(rates["count"][-1] / 14)
    assert rates["count"].sum() == len(shop().frame("request.started").filter(client="reads"))


def test_a_burst_gets_windows_short_enough_to_show_its_course():
    open_work = analytics.time_series(lab.run("thundering_herd")).filter(measure="open work")
    assert open_work["value"].n_unique() >= 10


def test_longer_windows_of_the_table_weigh_each_value_by_its_count():
    fine = analytics.time_series(shop(), 2).filter(pl.col("time") < 30)  # all outcomes are known
    assert_frame_equal(analytics.time_series(fine), fine, check_exact=True)
    assert_frame_equal(
        analytics.time_series(fine, 10).select("time", "series", "value"),
        table().filter(pl.col("time") < 30).select("time", "series", "value"),
    )


def test_streams_have_their_words_and_their_rows():
    orders, reads = streams_of(shop())
    assert (orders.words, reads.noun) == ("requests of orders", "request")
    assert reads.ended.equals(shop().requests.filter(client="reads").drop("^root_.*$"))
    assert [stream.words for stream in streams_of(kinds.agents())] == ["votes of majority_vote"]


def test_the_units_of_a_simpy_model_are_not_seconds():
    rows = analytics.time_series(kinds.simpy_model())
    assert rows.filter(measure="latency")["unit"].unique().to_list() == ["model time"]
    assert "model" in plot(rows.filter(measure="latency")).panels[0].x.title


def test_traced_services_have_their_own_time():
    rows = analytics.time_series(kinds.traces(), "1d").filter(measure="own time")
    calls = analytics.self_times(kinds.traces()).filter(outcome="ok")
    totals = dict(calls.group_by("service").agg(pl.sum("self_time")).rows())
    found = dict(rows.select("subject", pl.col("value") * pl.col("count")).rows())
    assert found == pytest.approx(totals)


# -- Frames and metrics ----------------------------------------------------------------------------

DATES = [datetime(2026, 3, 2, 12, 3, tzinfo=UTC) + timedelta(minutes=5 * n) for n in range(6)]
WIDE = pl.DataFrame({"when": DATES, "cpu": [1.0, 2, 3, 4, 5, 6], "disk": [9.0, 8, 7, 6, 5, 4]})
LONG = WIDE.unpivot(index="when", variable_name="name")


@pytest.mark.parametrize(
    "frame",
    [WIDE, LONG, LONG.reverse(), WIDE.to_pandas().set_index("when"), LONG.to_pandas()],
    ids=["wide", "long", "reversed", "wide pandas", "long pandas"],
)
def test_regular_samples_keep_their_values_and_their_dates(frame):
    found = analytics.time_series(frame)
    assert isinstance(found, pd.DataFrame) == isinstance(frame, pd.DataFrame)
    rows = pl.from_pandas(found) if isinstance(found, pd.DataFrame) else found
    assert rows.select("time", "series", "value").sort("series", "time").rows() == LONG.rows()


def test_a_wide_frame_with_subjects_has_each_column_for_each_subject():
    hosts = pl.concat(WIDE.with_columns(host=pl.lit(name), port=80) for name in "ab")
    names = analytics.time_series(hosts)["series"].unique().sort()
    assert names.to_list() == ["cpu of a", "cpu of b", "disk of a", "disk of b"]


def test_samples_that_are_a_little_early_or_late_each_get_a_window():
    jitter = np.random.default_rng(1).uniform(-0.02, 0.02, 200)
    rows = analytics.time_series(pl.DataFrame({"time": 15 * np.arange(200) + jitter, "cpu": 1.0}))
    assert rows["count"].to_list() == [1] * 200


def test_a_counter_gives_its_rate_under_the_name_of_its_labels():
    samples = pl.DataFrame({"time": [0, 10, 20, 30], "host": "a", "hits_total": [0, 50, 70, 80]})
    rows = analytics.time_series(formats.read_series(samples))
    assert rows.select("series", "unit").unique().rows() == [("hits_total of host=a", "1/s")]
    assert rows["value"].to_list() == [5, 2, 1]


def test_a_frame_without_numbers_is_refused_with_a_remedy():
    with pytest.raises(ValueError, match=r"no numeric columns.*column="):
        analytics.time_series(WIDE.select("when", user_id=7))


@pytest.mark.parametrize("frame", [WIDE, WIDE.to_pandas().set_index("when").rename_axis(None)])
def test_an_error_lists_only_columns_that_the_user_has(frame):
    with pytest.raises(ValueError, match=r"columns: ('when', )?'cpu', 'disk'.$"):
        analytics.time_series(frame, column="xyz")


def test_a_recording_of_metrics_is_drawn_as_its_series():
    assert [panel.heading for panel in plot(kinds.metrics()).panels] == ["cpu", "queue"]


def test_plot_has_a_panel_for_each_measure_in_its_unit():
    chart = plot(table().filter(role="stream"))
    assert [(panel.heading, panel.y.unit) for panel in chart.panels] == [
        ("rate", "per second"),
        ("failures", "%"),
        ("latency", "s"),
        ("open work", ""),
    ]
    (line,) = [mark for mark in chart.marks if (mark.name, mark.panel) == ("orders", 1)]
    expected = np.array(values("failures of orders"), float)
    assert line.y / 100 == pytest.approx(expected, nan_ok=True)


@pytest.mark.parametrize(
    ("outcomes", "expected"),
    [([None] * 4, [None, None]), (["ok", "error", "ok", None], [0.5, None])],
)
def test_window_with_an_unknown_outcome_has_no_error_rate(outcomes, expected):
    rows = pl.DataFrame({"sequence": range(4), "time": [2.0, 3.0, 12.0, 19.0], "duration": 1.0})
    rows = rows.with_columns(outcome=pl.Series(outcomes, dtype=pl.String))
    assert analytics.time_series(rows, 10).filter(measure="failures")["value"].to_list() == expected
