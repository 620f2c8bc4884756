"""Series, charts and views agree with the raw events of a run that goes on beyond their end."""

from functools import cache

import numpy as np
import polars as pl
import pytest

from foundation_lab import (
    Backend,
    Simulation,
    Workload,
    analytics,
    constant_rate,
    exponential,
    lab,
)
from foundation_lab.reporting import charts, views
from foundation_lab.reporting.views.activity import activity
from foundation_lab.reporting.views.windows import ViewWindows
from tests.reporting.drawn import comparison

END, WINDOW = 60, 10
IS_OK = pl.col("outcome") == "ok"
LATENCY = pl.col("duration").filter(IS_OK)


def overloaded(seed=1):
    """Ten requests arrive per second, of which the database serves about seven."""
    sim = Simulation(seed=seed)
    db = Backend(sim, "db", concurrency=1, service_time=exponential(0.14), error_rate=0.2)
    Workload(sim, "web", constant_rate(10), db.request)
    return sim


@cache
def run():
    return lab.run(overloaded, seed=1, until=END)


@cache
def requests():
    """Return the requests that started during the run, each with its final outcome."""
    sim = overloaded()
    sim.run(until=3 * END)
    return sim.recording.requests.filter(pl.col("start").round(9) < END)


def expected(figure, time="start"):
    rows = requests().filter(pl.col(time).round(9) <= END)
    window = (pl.col(time).round(9) // WINDOW).clip(0, END // WINDOW - 1)
    values = rows.group_by(window=window).agg(value=figure).sort("window")["value"]
    return pytest.approx(values.to_list(), rel=1e-6)


@pytest.mark.parametrize("client", [None, "web"])
def test_series_describe_all_the_work_that_started_in_a_window(client):
    series = analytics.time_series(run(), WINDOW, client=client).filter(subject="web")
    assert series.filter(measure="failures")["value"].to_list() == expected(1 - IS_OK.mean())
    assert series.filter(measure="latency")["value"].to_list() == expected(LATENCY.mean())


def test_latency_is_drawn_by_start_and_throughput_by_end():
    p99 = expected(LATENCY.quantile(0.99, "linear"))
    throughput = expected(IS_OK.sum() / WINDOW, "time")
    assert list(charts.throughput(run(), window=WINDOW).data[0].y) == throughput
    upper, lower = comparison({"run": run()}, window=WINDOW).data
    assert (list(upper.y), list(lower.y)) == (throughput, p99)


@pytest.mark.parametrize("by", [(), "client"])
def test_heat_map_has_the_successes_by_their_start(by):
    cells = analytics.heat_map(run(), window=WINDOW, by=by)
    counts = cells.group_by("time", maintain_order=True).agg(pl.sum("count"))["count"]
    assert counts.to_list() == expected(IS_OK.sum())
    assert cells["high"].max() == pytest.approx(requests().select(LATENCY.max()).item())


@pytest.mark.parametrize("options", [{"outcome": "error"}, {"by": "outcome"}])
def test_heat_map_has_the_failures_on_request(options):
    cells = analytics.heat_map(run(), **options)
    cells = cells.filter(outcome="error") if "by" in options else cells
    assert cells["count"].sum() == len(run().requests.filter(~IS_OK))


def test_steady_state_takes_the_latencies():
    dropped, count = analytics.steady_state(run()).select("dropped", "count").row(0)
    assert dropped + count == requests().select(IS_OK.sum()).item()


def test_a_client_in_the_playback_has_the_error_rate_of_its_stream():
    windows = ViewWindows(run().horizon, run().clock, END // WINDOW)
    services = activity(run(), run().calls, windows).services
    web = next(service for service in services if service.name == "web")
    assert web.calls.errors.tolist() == expected(1 - IS_OK.mean())


def test_the_explorer_counts_finished_requests_by_their_start():
    data = views.explore(run()).data
    starts = eval(data["starts"], {"rows": run().requests})
    assert data["total"] == np.histogram(starts, data["edges"])[0].tolist()


def test_unknown_outcomes_give_a_gap_rather_than_a_falling_line():
    sim = overloaded()
    sim.run(until=END)
    cut = sim.recording
    latency = analytics.time_series(cut, WINDOW).filter(series="latency of web")["value"]
    assert (latency[0] > 0, latency[-1]) == (True, None)
    lows = np.array(comparison({"cut": cut}, window=WINDOW).data[1].y)
    exact = np.array(expected(LATENCY.quantile(0.99, "linear")).expected)
    assert np.isnan(lows[-1])
    assert lows[:4] == pytest.approx(exact[:4])
    assert not (lows > exact + 1e-6).any()
