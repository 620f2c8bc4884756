"""The incidents of long logs and metrics, and the changes that are none. Seed 1 unless stated."""

import re

import numpy as np
import polars as pl
import pytest

from foundation_lab import formats, lab
from foundation_lab.alerting import AlertRule, assess, backtest_series
from foundation_lab.investigation.search.episodes import Episode
from foundation_lab.investigation.search.incidents import EpisodeGroup
from foundation_lab.investigation.search.signals import LATENCY, SILENCE
from foundation_lab.investigation.timeline import describe_symptom
from foundation_lab.telemetry.metrics import Series
from tests.investigation.days import (
    DAY,
    HOUR,
    TIME,
    during,
    failing,
    slower,
    traffic,
    troubled_day,
)


def read(rows, folder):
    rows.sort("time").write_csv(folder / "calls.csv")
    return formats.read_calls(folder / "calls.csv", unit="s")


def periods(frame):
    return [pytest.approx(each, abs=150) for each in frame.select("start", "end").rows()]


@pytest.fixture(scope="module")
def troubled():
    return lab.investigate(troubled_day())


def test_incidents_are_ranked_by_harm_and_say_whom_they_hit(troubled):
    incidents = troubled.incidents
    expected = [(3 * HOUR, 4 * HOUR), (9 * HOUR, 10 * HOUR), (15 * HOUR, 15 * HOUR + 300)]
    assert sorted(incidents["start", "end"].rows()) == [pytest.approx(e, abs=90) for e in expected]
    assert incidents["harm"].is_sorted(descending=True)
    worst = incidents.row(0, named=True)
    assert worst["routes"] == ["GET /cart"]
    assert worst["harm"] == pytest.approx(15_000 / 24 / 3, rel=0.15)
    assert sorted(incidents["requests"]) == pytest.approx([52, 208, 625], rel=0.15)
    assert incidents["routes"].list.len().to_list() == [1, 0, 0]


def test_one_service_gives_a_sure_incident_but_no_cause(troubled):
    figures = troubled.incidents["confidence", "service", "cause_confidence", "evidence"]
    assert set(figures.rows()) == {("high", None, None, None)}


def test_incidents_are_given_to_the_assessment_of_rules_as_they_are(troubled):
    depth = Series("depth", {}, [0, 9 * HOUR + 60, 9 * HOUR + 240], [0, 9, 0])
    history = backtest_series([depth], [AlertRule("Deep", "depth > 1")], until=DAY)
    for frame in (troubled.incidents, troubled.incidents.drop("routes").to_pandas()):
        found = assess(history, frame).incidents
        assert found["alerts"].to_list() == [0, 1, 0]
        assert found["incident"][1].startswith("requests were slower")
    with pytest.raises(ValueError, match="'start' and 'end' columns"):
        assess(history, troubled.incidents.drop("end"))


def test_silence_is_an_incident(tmp_path):
    found = lab.investigate(read(traffic().filter(~during(12 * HOUR, 2400)), tmp_path))
    assert periods(found.incidents) == [(12 * HOUR, 12 * HOUR + 2400)]
    assert found.incidents["requests"][0] == pytest.approx(15_000 * 2400 / DAY, rel=0.2)
    assert "no request was recorded" in found.sentences[0]


def frozen_server(share, catching_up=0.06):
    """Return ten requests a second; of those in a pause of 6 s, a share begins after it."""
    rows = traffic(seconds=300, count=3_000).with_columns(start=TIME)
    is_paused = during(150, 6)
    is_kept = pl.int_range(pl.len()) % 10 < 10 * share
    rows = rows.filter(~is_paused | is_kept)
    rows = rows.with_columns(
        start=pl.when(is_paused).then(156 + (TIME - 150) / 6 * catching_up).otherwise(TIME)
    )
    return rows.with_columns(time=pl.col("start") + pl.col("duration")).sort("time")


@pytest.mark.parametrize("share", [1, 0.7])
def test_gap_with_a_burst_after_it_is_a_freeze(share, tmp_path):
    recording = read(frozen_server(share).drop("start"), tmp_path)
    found = lab.investigate(recording)
    assert (found.start, found.end) == pytest.approx((150, 156), abs=0.5)
    assert found.confidence == "high"
    burst = re.search(r"were due; (\d+) more than usual began", found.sentences[0])
    assert int(burst[1]) == pytest.approx(60 * share, abs=15)
    assert found.sentences[1].startswith("Requests probably waited for a paused server")


@pytest.mark.parametrize("share", [0, 0.3])
def test_gap_whose_requests_mostly_never_came_is_no_freeze(share):
    found = lab.investigate(frozen_server(share))
    assert found.sentences[0].endswith("were due.")
    assert "The system or its logging was down, or nothing reached it." in found.sentences


def test_server_with_few_workers_catches_up_slowly():
    assert "paused server" in str(lab.investigate(frozen_server(1, catching_up=4.5)))


def test_slightly_more_traffic_after_a_gap_is_no_burst():
    found = lab.investigate(frozen_server(1, catching_up=20))
    assert found.sentences[0].endswith("were due.")


def test_burst_in_a_sample_is_scaled_up():
    gap = Episode(SILENCE, None, "", 0, 6, 60, 1.0, 0.0, 2.0, 9.0, burst=50)
    symptom = describe_symptom(EpisodeGroup(0, 6, (gap,)), weight=10)
    assert "about 600 were due; 500 more than usual" in symptom


def test_search_promises_no_slowdown_where_one_may_pass_for_a_queue():
    independent = traffic(seconds=600, count=3_000)
    alike = independent.with_columns(pl.col("duration").rolling_mean(4, min_samples=1))
    assert "twice the latency" in lab.investigate(independent).reach
    assert "an outage" in (reach := lab.investigate(alike).reach)
    assert "latency" not in reach


def test_silence_goes_on_although_single_requests_get_through(tmp_path):
    single = traffic(count=2).with_columns(time=pl.Series([600.0, 1500.0]) + 12 * HOUR)
    rows = pl.concat([traffic().filter(~during(12 * HOUR, 2400)), single])
    found = lab.investigate(read(rows, tmp_path))
    assert periods(found.incidents) == [(12 * HOUR, 12 * HOUR + 2400)]
    assert found.incidents["requests"][0] == pytest.approx(15_000 * 2400 / DAY, rel=0.2)


def test_pauses_that_a_log_always_has_are_no_silence(tmp_path):
    in_bursts = traffic().filter(TIME % HOUR < 1200)
    assert lab.investigate(read(in_bursts, tmp_path)).incidents.is_empty()


@pytest.mark.grid
@pytest.mark.parametrize("seed", [1, 2, 3])
@pytest.mark.parametrize("swing", [0.3, 0.45])
def test_daily_rhythm_is_no_incident(swing, seed):
    rhythm = 1 - swing * (2 * np.pi * TIME / DAY).cos()
    rows = traffic(2 * DAY, seed=seed).with_columns(pl.col("duration") * rhythm)
    assert lab.investigate(rows).incidents.is_empty()


@pytest.mark.parametrize(
    ("kind", "when", "factor"),
    [
        ("recurring", (TIME % DAY).is_between(2 * HOUR, 3 * HOUR), 4),
        ("warm-up", TIME < 1800, 5),
        ("shift", TIME > DAY, 1.4),
        ("shift", TIME < DAY, 2),
    ],
    ids=["nightly job", "warm-up", "slightly slower release", "faster release"],
)
def test_harmless_change_is_listed_apart(tmp_path, kind, when, factor):
    found = lab.investigate(read(slower(traffic(3 * DAY, 8000), when, factor), tmp_path))
    assert found.incidents.is_empty()
    assert set(found.other_changes["kind"]) == {kind}
    assert found.sentences[0] == "No incident stands out."


def test_batch_on_its_own_slow_route_is_a_change_of_the_mix():
    batch = traffic(HOUR, 1200, seed=2).with_columns(
        TIME + 2 * HOUR, pl.col("duration") * 30, operation=pl.lit("GET /export")
    )
    found = lab.investigate(pl.concat([traffic(), batch]).sort("time"))
    assert found.incidents.is_empty()
    assert found.other_changes["kind"].to_list() == ["mix"]
    assert periods(found.other_changes) == [(2 * HOUR, 3 * HOUR)]


def test_steady_rise_is_not_called_unchanged():
    rows = traffic(600, 4000).with_columns(pl.col("duration") * (1 + TIME / 1200))
    assert "latency rose steadily from about" in str(lab.investigate(rows))


def test_calm_answer_names_an_outage_that_would_be_found():
    healthy = traffic()
    reach = lab.investigate(healthy).reach
    number, unit = reach.partition("an outage for ")[2].partition(",")[0].split()
    length = float(number) * {"s": 1, "min": 60}[unit]
    assert 20 < length <= 300
    assert len(lab.investigate(failing(healthy, during(DAY / 2, length))).incidents) == 1


def test_incidents_in_one_metric_do_not_hide_each_other(tmp_path):
    dice, minutes = np.random.default_rng(1), np.arange(360)
    is_high = (minutes - 40) % 120 < 12
    series = [
        pl.DataFrame({"minute": minutes, "service": name, "cpu_usage": usage})
        for name, factor in (("cart", 1), ("search", 1), ("pay", np.where(is_high, 30, 1)))
        for usage in [0.01 * factor * dice.lognormal(0, 0.05, len(minutes))]
    ]
    time = pl.datetime(2026, 3, 2, time_zone="UTC") + pl.duration(minutes="minute")
    pl.concat(series).select(time.alias("time"), "service", "cpu_usage").write_csv(
        tmp_path / "m.csv"
    )
    found = lab.investigate(formats.read(tmp_path / "m.csv")).incidents.sort("start")
    assert periods(found) == [(60 * first, 60 * (first + 11)) for first in (40, 160, 280)]
    assert set(found["service", "evidence"].rows()) == {("pay", "strong")}


def queue(load, seed, slowdown=1.0, delay=0.0):
    """Return 300 s of a queue with one server, which may have a fault from 150 s to 210 s."""
    dice = np.random.default_rng(seed)
    arrivals = np.cumsum(dice.exponential(0.1, 3000))
    has_fault = (arrivals > 150) & (arrivals < 210)
    work = dice.exponential(0.1 * load, 3000) * np.where(has_fault, slowdown, 1)
    # Lindley's recursion: a request ends after all the work since the server was last idle.
    done = np.cumsum(work)
    ends = done + np.maximum.accumulate(arrivals - (done - work)) + delay * has_fault
    columns = {"time": ends, "duration": ends - arrivals, "outcome": "ok", "service": "db"}
    return pl.DataFrame(columns).sort("time")


@pytest.mark.parametrize("load", [0.7, 0.9])
def test_queue_that_grows_by_chance_is_no_incident(load):
    found = [lab.investigate(queue(load, seed)) for seed in range(1, 4)]
    assert not any(len(each.incidents) for each in found)
    assert any("queue" in each.other_changes["kind"] for each in found)


@pytest.mark.parametrize("fault", [{"slowdown": 1.6}, {"slowdown": 3}, {"delay": 2}], ids=str)
def test_fault_of_a_busy_queue_is_an_incident(fault):
    found = lab.investigate(queue(0.7, 0, **fault))
    assert found.start == pytest.approx(160, abs=20)


def with_rhythm(rows):
    return rows.with_columns(pl.col("duration") * (1 - 0.25 * (2 * np.pi * TIME / DAY).cos()))


def test_release_on_the_slope_of_the_daily_rhythm_has_its_own_time():
    rows = with_rhythm(traffic())
    worse = lab.investigate(slower(rows, TIME > 8 * HOUR, 1.35)).other_changes
    assert periods(worse.filter(kind="shift")) == [(8 * HOUR, DAY)]
    better = lab.investigate(slower(rows, TIME > 9 * HOUR, 0.55)).other_changes
    assert periods(better.filter(kind="shift")) == [(0, 9 * HOUR)]


def test_slowness_that_most_routes_have_from_the_start_was_there_before():
    def episode(route, start):
        figures = 1000, 0.5, 0.0, 0.5, 20
        return Episode(LATENCY, "web", route, start, 11 * HOUR, *figures, is_at_start=not start)

    late, early = episode("", 3 * HOUR), [episode(route, 0) for route in ("/a", "/b")]
    assert EpisodeGroup(late.start, late.end, (late, *early)).is_at_start
    assert not EpisodeGroup(late.start, late.end, (late, early[0])).is_at_start


def test_night_after_a_weekend_is_no_silence(tmp_path):
    is_open = (TIME % DAY).is_between(8 * HOUR, 18 * HOUR) & ~during(3 * DAY, 2 * DAY)
    office = traffic(7 * DAY).filter(is_open)
    assert lab.investigate(read(office, tmp_path)).incidents.is_empty()


@pytest.mark.parametrize(("factor", "incidents"), [(2, 0), (8, 1)])
def test_slight_slowdown_during_a_nightly_batch_is_part_of_it(factor, incidents):
    nights = [
        traffic(1200, 200, seed=day).with_columns(
            TIME + day * DAY + 2 * HOUR, operation=pl.lit("/x")
        )
        for day in range(3)
    ]
    rows = slower(pl.concat([traffic(3 * DAY), *nights]), during(DAY + 2 * HOUR, 1200), factor)
    assert len(lab.investigate(rows.sort("time")).incidents) == incidents


def test_timeline_has_the_figures_of_the_first_sentence():
    is_failing = during(3 * DAY, 900) & (pl.int_range(pl.len()) % 3 > 0)
    found = lab.investigate(failing(traffic(7 * DAY, 30_000), is_failing))
    assert f", {found.incidents['symptom'][0]}." in found.sentences[0]
    assert found.incidents["requests"][0] == found.during.total


def test_few_requests_that_survive_an_outage_are_not_called_slower():
    is_survivor = pl.int_range(pl.len()) % 20 == 0
    rows = failing(traffic(), during(12 * HOUR, 300) & ~is_survivor)
    found = lab.investigate(slower(rows, during(12 * HOUR, 300), 1.6))
    assert "failed instead of" in found.sentences[0]
    assert "slower" not in found.sentences[0]


def test_service_that_fails_for_seconds_is_found_although_its_caller_hides_it():
    outer = traffic(1800, 9000).with_row_index("sequence").with_columns(pl.col("sequence") * 2)
    outer = outer.with_columns(outcome=pl.lit("ok"), parent=pl.lit(None, pl.UInt32))
    inner = outer.with_columns(
        pl.col("sequence") + 1, pl.col("duration") / 2, parent="sequence", service=pl.lit("mail")
    )
    found = lab.investigate(pl.concat([outer, failing(inner, during(900, 10))]))
    assert found.service == "mail"
    assert (found.start, found.end) == pytest.approx((900, 910), abs=2)
