"""What a single run of a queue can and cannot decide."""

import numpy as np
import polars as pl
import pytest

from foundation_lab import (
    Backend,
    Consumer,
    Queue,
    Simulation,
    Workload,
    diurnal,
    exponential,
    lab,
    lognormal,
    piecewise,
    sinusoidal,
)
from tests.analytics.analyses.anomalies.by_hand import TIMES, during
from tests.analytics.analyses.anomalies.queues import run_of
from tests.twins.questions import Twin
from tests.twins.ways import WAYS


def log(durations, failed=0):
    outcome = np.where(np.broadcast_to(failed, len(TIMES)), "error", "ok")
    columns = {"start": TIMES, "time": TIMES + durations, "duration": durations}
    return pl.DataFrame(columns | {"outcome": outcome})


def test_rejections_of_a_steady_queue_are_undecided_or_routine():
    runs = [run_of(seed, limit=10) for seed in (0, 4, 6, 7)]
    outcomes = [lab.anomalies(run).outcome for run in runs]
    assert outcomes == ["undecided", "not found", "not found", "undecided"]


@pytest.mark.parametrize("incident", ["outage", "slow"])
def test_an_incident_in_a_bounded_queue_is_found(incident):
    rows = lab.anomalies(run_of(limit=10, incident=incident)).frame
    starts = rows.filter(outcome="found", metric="error_rate")["start"]
    assert starts.is_between(100, 105).any()


def test_calls_that_time_out_in_an_idle_system_are_no_backlog():
    hangs = during(200, 260) & (TIMES % 3 == 0)
    assert lab.anomalies(log(np.where(hangs, 30, 0.1), hangs)).outcome == "found"


def canteen(seed):
    sim = Simulation(seed)
    cooks = Backend(sim, "cooks", service_time=lognormal(0.55, 0.4), concurrency=8)
    kitchen = Queue(sim, "kitchen", visibility_timeout=None)
    Consumer(sim, "staff", kitchen, lambda _: cooks.request(), concurrency=3)
    Workload(sim, "orders", diurnal(0.5, 6, peak=100, period=200), lambda: kitchen.publish("meal"))
    return sim


def test_daily_overloads_are_not_merged_across_the_night():
    found = lab.anomalies(lab.run(canteen, seed=3, until=600))
    assert found.outcome == "found"
    assert (found.frame["end"] - found.frame["start"]).max() < 200


def test_an_overload_in_every_short_cycle_is_undecided():
    found = lab.anomalies(run_of(1, cycle=40))
    assert (found.outcome, len(found.frame)) == ("undecided", 7)
    assert (found.frame["start"] % 40).is_between(10, 22).all()


def test_slow_service_that_drains_like_a_backlog_is_undecided():
    found = lab.anomalies(Twin(WAYS["resources"], 2095).run).frame
    ((start, outcome),) = found.filter(stream="saw")["start", "outcome"].rows()
    assert (5.4 < start < 11, outcome) == (True, "undecided")


@pytest.mark.parametrize(
    ("length", "overload", "starts"), [(9, 8, [300, 90]), (30, 8, [90, 300]), (9, 1.9, [90, 300])]
)
def test_a_blip_does_not_outrank_a_long_overload(length, overload, starts):
    factors = np.select([during(90, 90 + length), during(300, 450)], [12, overload], 1)
    assert lab.anomalies(log(0.01 * factors)).frame["start"].to_list() == starts


@pytest.mark.parametrize(("wait", "outcome"), [(0.01, "undecided"), (0, "found")])
def test_rejections_may_come_from_another_streams_backlog_if_successes_waited(wait, outcome):
    frame = log(0.1 + wait * during(190, 230), during(200, 209) & (TIMES % 3 != 1))
    assert lab.anomalies(frame).outcome == outcome


def test_a_load_cycle_does_not_depend_on_the_time_unit():
    frame = run_of(1, cycle=40).requests.select("start", "time", "duration")
    assert len(lab.anomalies(frame / 1000).frame) == len(lab.anomalies(frame).frame) > 1


@pytest.mark.parametrize(
    ("load", "service_time", "limit", "seed"),
    [
        (piecewise([(0, 4), (100, 7.5), (160, 4)]), 0.13, 8, 4),
        (piecewise([(0, 4), (100, 14), (105, 4)]), 0.13, 10, 3),
        (piecewise([(0, 2), (300, 8)], between="linear"), 0.13, 10, 1),
        (sinusoidal(5, 4, 50), 0.15, 8, 33),
    ],
    ids=["rush hour", "spike", "ramp", "cycle"],
)
def test_brief_rejections_under_raised_load_are_found(load, service_time, limit, seed):
    sim = Simulation(seed)
    db = Backend(sim, "db", service_time=exponential(service_time), queue_limit=limit)
    Workload(sim, "web", load, db.request)
    rows = lab.anomalies(lab.run(sim, until=300)).frame
    assert set(rows.filter(metric="error_rate")["outcome"]) == {"found"}
