"""Where the periods of one run begin and end."""

import numpy as np
import polars as pl
import pytest

from foundation_lab import lab
from foundation_lab.analytics.analyses.anomalies.load_peaks import find_slow_peaks
from foundation_lab.analytics.analyses.anomalies.series_anomalies import search_series
from foundation_lab.analytics.analyses.anomalies.stream_anomalies import calls_of, search_work
from foundation_lab.analytics.analyses.anomalies.tails import find_slow_tails
from foundation_lab.stream_metrics.items import Items
from foundation_lab.telemetry import events as e
from tests.analytics.analyses.anomalies.by_hand import RUN, TIMES, during
from tests.reporting.worlds import play

NEVER = during(0, 0)


@pytest.mark.parametrize(
    ("first", "duration", "interval"),
    [(4, 0.5, (0, 53.5)), (6, 0.5, (6, 55.5)), (6, 0, (6, 56)), (6, 3, (6, 56))],
)
def test_an_outage_of_the_first_calls_begins_with_the_run_unless_they_are_late(
    first, duration, interval
):
    work = Items.finished(first + TIMES, np.full(600, duration), during(0, 50))
    (found,) = search_work(calls_of(work), (0, 610)).anomalies
    assert (found.start, found.end, found.levels) == (*interval, (0, 1))


@pytest.mark.parametrize(
    ("windows", "rate", "delay", "is_found"),
    [
        (4, 300, 1.7, True),
        (3, 300, 1.7, False),
        (4, 300, 1.5, False),
        (10, 130, 1.7, True),
        (20, 125, 1.7, False),
    ],
)
def test_a_load_peak_must_be_long_high_and_slow(windows, rate, delay, is_found):
    counts = np.repeat([100, rate, 100], [20, windows, 40 - windows])
    slowness = np.repeat(np.log(delay) * (counts > 100), counts)
    peaks = find_slow_peaks(np.repeat(np.arange(60.0), counts), slowness)
    calls = windows * rate
    score = pytest.approx(np.log(delay) / slowness.std() * np.sqrt(calls))
    assert [(one.calls[0], len(one.calls), one.score) for one in peaks] == [
        (2000, calls, score)
    ] * is_found


def slow_tails(slow, factor=3, usual=0.1):
    durations = np.full(5000, usual)
    durations[slow] *= factor
    calls = calls_of(Items.finished(np.arange(5000.0), durations, np.zeros(5000, bool)))
    found = find_slow_tails(calls, np.log(durations), np.zeros(5000))
    return [(one.calls[0], one.calls[-1]) for one in found]


@pytest.mark.parametrize(
    ("gap", "periods"), [(60, [(1000, 1260)]), (70, [(1000, 1100), (1170, 1270)])]
)
def test_a_long_gap_divides_a_slow_tail(gap, periods):
    burst = np.arange(1000, 1101, 5)
    assert slow_tails([*burst, *(burst + 100 + gap)]) == periods


def test_slow_calls_in_small_groups_are_one_period():
    slow = [start + lag for start in range(1000, 1601, 60) for lag in (0, 2, 4)]
    assert slow_tails(slow) == [(1000, 1604)]


@pytest.mark.parametrize(("wait", "least"), [(10, 2), (40, 6), (60, 15)])
def test_a_tail_must_rise_further_if_it_lasts_for_few_of_its_waits(wait, least):
    slow = np.arange(1000, 1101, 5)
    below, above = (slow_tails(slow, each, wait / each) for each in (least - 0.1, least + 0.1))
    assert (below, above) == ([], [(1000, 1100)])


def in_series(values):
    found = search_series(Items.finished(TIMES, values, NEVER), RUN, 1, only_rises=False)
    return [(each.kind, each.start, each.end, *each.levels) for each in found.anomalies]


@pytest.mark.parametrize("unit", [1e-3, 1, 1e3])
@pytest.mark.parametrize(("value", "kind"), [(2, "rise"), (-9, "drop")])
def test_a_series_may_be_negative(unit, value, kind):
    values = unit * np.where(during(300, 400), value, -5.0)
    assert in_series(values) == [(kind, 300, 400, -5 * unit, value * unit)]


@pytest.mark.parametrize("level", [-5.0, 0.0])
def test_a_constant_series_has_no_anomaly(level):
    assert in_series(np.full(600, level)) == []


@pytest.mark.parametrize(
    ("value", "kind"), [(105.1, None), (105.2, "rise"), (94.9, None), (94.8, "drop")]
)
def test_a_spike_lies_three_and_a_half_robust_deviations_from_its_neighbours(value, kind):
    values = np.where(during(301, 302), value, 99 + TIMES % 3)
    assert in_series(values) == ([(kind, 301, 302, 100, value)] if kind else [])


def test_an_opening_outage_is_dated_from_the_start_of_the_recording():
    failure, success = (
        e.request.Finished("web", *end, 0.5) for end in (("error", "Refused"), ("ok", None))
    )
    run = play([(time, failure if time < 50 else success) for time in range(3, 300)], until=300)
    found = lab.anomalies(run)
    assert found.frame["start", "end"].rows() == [(0, 49)]
    assert "was 100 % between 0 s and 49 s" in found.headline


def test_an_undecided_shift_lasts_until_the_end_of_the_series():
    walk = np.exp(0.15 * np.random.default_rng(0).normal(size=200).cumsum())
    found = lab.anomalies(pl.DataFrame({"time": TIMES[:200], "a": walk, "b": 1.0}))
    levels = np.median(walk[:50]), np.median(walk[50:])
    assert found.frame["start", "end", "baseline", "value"].row(0) == pytest.approx(
        (50, 199, *levels)
    )
    assert found.outcome == "undecided"
