"""Unusual periods of calls: injected faults are found, and healthy queues have none."""

import os
from datetime import UTC, datetime

import numpy as np
import polars as pl
import pytest

from foundation_lab import (
    Backend,
    ErrorRate,
    Server,
    Simulation,
    SlowDown,
    Window,
    Workload,
    exponential,
    formats,
    inject,
    lab,
    poisson,
)
from tests.analytics.analyses.anomalies.generated_calls import ROWS, calls, sojourns

TRIALS = int(os.environ.get("FOUNDATION_LAB_TRIALS", "10"))

FAULT = (ROWS >= 800) & (ROWS < 1000)


@pytest.fixture(scope="module")
def shop():
    sim = Simulation(seed=1)
    db = Backend(sim, "db", concurrency=16, service_time=exponential(mean=0.05))
    index = Backend(sim, "index", concurrency=16, service_time=0.005)
    api = Server(sim, "api", workers=64)

    @api.endpoint
    def search(_call):
        yield from index.request()
        yield from db.request()

    Workload(sim, "users", poisson(rate=8), search)
    inject(sim, db, SlowDown(factor=8), when=Window(start=40, duration=20))
    inject(sim, db, ErrorRate(rate=0.6), when=Window(start=110, duration=10))
    return lab.run(sim, until=150)


@pytest.fixture
def chance():
    return np.random.default_rng(7)


def periods(data, **options):
    rows = lab.anomalies(data, **options).frame.filter(outcome="found").sort("start", "metric")
    return [
        (start, end, "failing" if metric == "error_rate" else "slow")
        for start, end, metric in rows["start", "end", "metric"].rows()
    ]


def near(start, end, finding, within=3):
    return (pytest.approx(start, abs=within), pytest.approx(end, abs=within), finding)


def test_injected_faults_are_the_periods_of_a_recording_in_each_form(shop):
    expected = [near(40, 60, "slow"), near(110, 120, "failing")]
    assert periods(shop) == expected
    assert periods(shop.requests) == periods(shop.requests.to_pandas()) == expected


def test_short_slowdowns_that_recur_do_not_hide_each_other(chance):
    is_slow = np.isin(ROWS % 200, range(100, 120))
    is_slow &= ROWS % 6 > 0  # some calls do not need the slow part
    found = periods(calls(chance.lognormal(3, 0.5, 2000) * np.where(is_slow, 4, 1)))
    assert found == [near(start, start + 20, "slow", within=6) for start in range(100, 2000, 200)]


def test_freeze_begins_with_the_first_call_that_waited(chance):
    durations = chance.lognormal(3, 0.3, 2000) + 1000 * (1000 - ROWS) * FAULT
    assert periods(calls(durations)) == [near(800, 999, "slow", within=0.1)]


def after_pause(chance, users, seconds):
    """Return calls of 20 ms; none begins for a minute after some that take so many seconds."""
    durations = chance.lognormal(3, 0.3, 2000)
    durations[800 : 800 + users] = 1000 * seconds
    return calls(durations).filter(~pl.col("start").is_between(800 + users, 860))


@pytest.mark.parametrize("users", [1, 3])
def test_freeze_of_few_users_is_a_period(chance, users):
    found = lab.anomalies(after_pause(chance, users, 60)).frame
    assert found["start", "count", "value"].rows() == [(800, users, 60)]


@pytest.mark.parametrize("seconds", [0.02, 900], ids=["silence", "lasting connection"])
def test_pause_that_no_call_waited_for_is_no_freeze(chance, seconds):
    assert lab.anomalies(after_pause(chance, 1, seconds)).frame["metric"].to_list() == [
        "throughput"
    ]


def test_freeze_is_found_in_a_log_of_whole_seconds(chance):
    ends = np.delete(np.arange(3000) / 10, slice(1500, 1547))
    durations = np.where(ends == 154.7, 4.8, chance.lognormal(-3.5, 0.3, len(ends)))
    log = calls(1000 * durations).with_columns(time=ends // 1, start=ends // 1 - durations)
    assert periods(log) == [near(150, 154, "slow", within=1)]


@pytest.mark.parametrize(("every", "expected"), [(20, [(100, "found")]), (120, [])])
def test_slow_calls_that_end_together_are_a_period_unless_they_are_rare(chance, every, expected):
    is_held = np.isin(ROWS, 100 + every * np.arange(8))
    found = lab.anomalies(
        calls(np.where(is_held, 1000 * (1100 - ROWS), chance.lognormal(3, 1, 2000)))
    )
    assert found.frame["start", "outcome"].rows() == expected


def test_healthy_service_has_no_period_beside_the_faulty_one(shop):
    assert set(lab.anomalies(shop, by="service").frame["service"]) == {"api", "db"}


def test_healthy_calls_have_no_period_and_the_result_says_so(chance):
    durations = chance.lognormal(0, 0.1, 2000)
    durations[[300, 900, 902, 1500]] = 1000
    found = lab.anomalies(calls(durations, np.isin(ROWS, [700, 701, 702])))
    assert (found.outcome, len(found.frame)) == ("not found", 0)


@pytest.mark.parametrize("count", [1, 29])
def test_few_calls_are_not_called_healthy(count):
    found = lab.anomalies(calls(np.ones(count)))
    assert found.outcome == "undecided"
    assert "No anomalies" not in found.headline
    assert found.plot()


def test_one_incident_does_not_hide_the_others(chance):
    durations = chance.lognormal(0, 0.4, 2000)
    for start, end, factor in ((200, 400, 50), (900, 930, 5), (1500, 1530, 5)):
        durations[start:end] *= factor
    expected = [near(200, 399, "slow"), near(900, 929, "slow"), near(1500, 1529, "slow")]
    assert periods(calls(durations)) == expected


def test_short_outage_in_a_long_log_has_exact_edges(chance):
    failed = chance.random(100_000) < 0.002
    failed[61_234:61_300] = True
    assert periods(calls(np.ones(100_000), failed)) == [near(61_234, 61_299, "failing", within=9)]


def test_fault_that_lasts_for_most_of_the_time_is_the_period(chance):
    durations = chance.lognormal(0, 0.3, 2000) * np.where(ROWS >= 700, 3, 1)
    assert periods(calls(durations)) == [near(700, 1999, "slow")]


def test_slowness_and_failures_at_once_have_a_row_each(chance):
    frame = calls(chance.lognormal(2.0 * FAULT, 0.3), FAULT & (chance.random(2000) < 0.5))
    assert sorted(periods(frame), key=lambda row: row[2]) == [
        near(800, 999, finding, within=6) for finding in ("failing", "slow")
    ]


def test_more_calls_of_a_slow_route_slow_the_stream_but_no_route(chance):
    is_export = chance.random(2000) < np.where(FAULT, 0.9, 0.05)
    frame = calls(chance.lognormal(4.0 * is_export, 0.3), operation=np.where(is_export, "a", "b"))
    assert periods(frame, by="operation") == []
    assert len(periods(frame)) == 1


def test_steady_rise_is_left_to_trend_and_does_not_hide_a_period(chance):
    durations = chance.lognormal(0, 0.2, 2000) * np.linspace(1, 2, 2000)
    assert periods(calls(durations)) == []
    assert "gradually" in lab.anomalies(calls(durations)).headline
    assert periods(calls(durations * np.where(FAULT, 3, 1))) == [near(800, 999, "slow")]


def test_dated_calls_give_dates(chance):
    noon = datetime.fromisoformat("2026-03-02 12:00")
    frame = calls(np.ones(2000), FAULT).with_columns(
        **{name: noon + pl.duration(seconds=name) for name in ("start", "time")}
    )
    found = lab.anomalies(frame.sample(fraction=1, shuffle=True, seed=1))
    assert "between 12:13:20 and 12:16:39" in found.headline
    assert str(found.frame["start"][0]) == "2026-03-02 12:13:20"
    assert found.plot().layout.shapes


SYSTEMS = {
    "independent": lambda chance, fault: calls(chance.exponential(1 + 2.0 * fault)),
    "half busy": lambda chance, fault: calls(sojourns(chance, 0.5, 1 + 2.0 * fault)),
    "70 % busy": lambda chance, fault: calls(sojourns(chance, 0.7, 1 + 2.0 * fault)),
    "90 % busy": lambda chance, fault: calls(sojourns(chance, 0.9, 1 + 2.0 * fault)),
    "2 % fail": lambda chance, fault: calls(
        np.ones(len(ROWS)), chance.random(len(ROWS)) < 0.02 + 0.18 * fault
    ),
}


@pytest.mark.parametrize("kind", SYSTEMS)
def test_fault_is_found_and_chance_is_not(kind):
    """With `FOUNDATION_LAB_TRIALS=200` and `-s`, this prints the rates more precisely."""
    chance = np.random.default_rng(11)
    healthy, faulty = (
        [periods(SYSTEMS[kind](chance, fault)) for _ in range(TRIALS)]
        for fault in (0 * FAULT, FAULT)
    )
    false_alarms = np.mean([bool(each) for each in healthy])
    found = np.mean([any(start < 1000 and end > 800 for start, end, _ in each) for each in faulty])
    print(kind, false_alarms, found)  # noqa: T201 - for -s
    assert false_alarms <= 0.1
    assert found >= (0.3 if kind == "90 % busy" else 0.8)


def test_a_lucky_streak_does_not_split_a_period_of_failures():
    failed = FAULT & (ROWS % 5 < 2) & ~((ROWS >= 890) & (ROWS < 912))
    found = lab.anomalies(calls(np.full(len(ROWS), 0.1), failed))
    assert found.frame.sort("start")["start", "end"].rows() == [(800, 996.0001)]


def test_a_short_recovery_from_an_outage_splits_it():
    failed = FAULT & ~((ROWS >= 890) & (ROWS < 912))
    found = lab.anomalies(calls(np.full(len(ROWS), 0.1), failed))
    assert found.frame.sort("start")["start", "end"].rows() == [(800, 889.0001), (912, 999.0001)]


def test_periods_of_a_recording_with_a_date_have_clock_times():
    rows = calls(np.full(len(ROWS), 0.1), FAULT)
    ends = pl.lit(datetime(2026, 5, 4, 9, tzinfo=UTC)) + pl.duration(seconds="sequence")
    log = rows.select("outcome", time=ends, duration_ms=100)
    found = lab.anomalies(formats.read_calls(log))
    assert "between 09:13:20 and 09:16:39 UTC" in found.headline
    assert found.plot().layout.xaxis.type == "date"


@pytest.mark.parametrize("finding", ["slow", "failing"])
def test_clear_period_has_exactly_its_calls(chance, finding):
    durations = chance.lognormal(-3, 0.1, len(ROWS))
    if finding == "slow":
        earlier_failures = ROWS % 300 == 100  # these have no duration that counts
        frame = calls(np.where(FAULT, 20, 1) * durations, earlier_failures)
    else:
        frame = calls(durations, FAULT)
    assert periods(frame) == [(800, frame["time"][999], finding)]
