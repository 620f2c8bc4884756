"""Each source as counts and sums by window. A window lasts for a second here."""

import math

import numpy as np
import polars as pl
import pytest

from foundation_lab.investigation.period import Period
from foundation_lab.investigation.search import signals
from foundation_lab.investigation.search.windows import WINDOWS, SignalTable
from tests.investigation.search.made import series, table

START = 100


@pytest.fixture
def made():
    return SignalTable(START, START + WINDOWS)


def windows(made, signal, name="", service="web"):
    """Return the first and last time after the start, the count and the total of each window."""
    (own,) = (each for each in made.series if each[:3] == (signal, service, name))
    rows = np.column_stack([own.first - START, own.last - START, own.counts, own.totals])
    return pytest.approx(rows, abs=1e-5)


def frame(columns, *rows, **constants):
    listed = pl.DataFrame(rows, columns.split(), orient="row")
    fixed = {name: pl.lit(value) for name, value in constants.items()}
    return listed.with_columns(pl.col("time").cast(pl.Float64) + START, **fixed)


def requests(*rows):
    return frame("time route outcome duration", *rows, service="web")


def test_requests_give_failures_latency_and_mix(made):
    sample = requests(*[(0, "/a", "ok", 0.099)] * 30, *[(0, "/b", "ok", 0.999)] * 30)
    sample = pl.concat([sample, requests(*[(0, "/rare", "ok", 0.009)] * 29)])
    rows = requests(
        (0.1, "/a", "ok", 0.199),
        (0.3, "/a", "error", 9.0),
        (0.5, "/b", "timeout", 9.0),
        (0.9, "/b", "ok", 2.999),
        (2.5, "/rare", "ok", -1.0),
    )
    made.add_requests(rows.lazy(), sample)
    assert {each.name for each in made.series} == {"", "/a", "/b"}
    assert windows(made, signals.FAILURES) == np.array([(0.3, 0.5, 4, 2), (2.5, 2.5, 1, 0)])
    assert windows(made, signals.LATENCY) == np.array(
        [(0.1, 0.9, 2, math.log(2 * 3)), (2.5, 2.5, 1, math.log(0.1))]
    )
    assert windows(made, signals.LATENCY, "/b") == np.array([(0.5, 0.9, 1, math.log(3))])
    assert windows(made, signals.MIX, "/a") == np.array([(0.1, 0.9, 4, 2), (2.5, 2.5, 1, 0)])


def test_only_route_has_no_series_beside_its_service(made):
    rows = requests(*[(0, "/a", "ok", 1.0)] * 30)
    made.add_requests(rows.lazy(), rows)
    assert [each[:3] for each in made.series] == [
        (signals.FAILURES, "web", ""),
        (signals.LATENCY, "web", ""),
        (signals.SILENCE, None, ""),
    ]


def test_fifty_most_frequent_routes_have_series(made):
    rows = requests(*[(0, f"/{n}", "ok", 1.0) for n in range(51) for _ in range(30 + (n != 7))])
    made.add_requests(rows.lazy(), rows)
    assert {each.name for each in made.series} == {""} | {f"/{n}" for n in range(51) if n != 7}


def test_durations_of_inner_calls_stand_in_for_self_times(made):
    rows = requests((0, "/a", "ok", 0.099), (0.5, "/a", "error", 1.0), (1, "/a", "ok", 0.399))
    made.add_durations(rows.lazy(), rows[:1])
    assert windows(made, signals.OWN_FAILURES) == np.array([(0, 1, 3, 1)])
    assert windows(made, signals.OWN_TIME) == np.array([(0, 1, 2, math.log(4))])


def test_self_times_are_summed_by_request_and_padded_by_a_tenth_of_a_request(made):
    calls = frame(
        "time request callee self_time failed is_wait",
        (0, 1, None, 1.0, False, False),
        (1, 2, None, 1.0, False, False),
        (1, 2, None, 50.0, False, True),
        (2, 3, None, 2.0, False, False),
        (3, 3, None, 3.0, False, False),
        (4, 4, None, 99.0, True, False),
        (5, 4, "db", 7.0, False, False),
        service="web",
        operation="get",
        request_duration=10.0,
    )
    made.add_calls(calls)
    assert windows(made, signals.OWN_TIME) == np.array(
        [(0, 0, 1, 0), (1, 1, 1, 0), (3, 3, 1, math.log(6 / 2))]
    )
    assert windows(made, signals.OWN_FAILURES) == np.array(
        [(0, 0, 1, 0), (1, 1, 1, 0), (3, 3, 1, 0), (4, 4, 1, 1)]
    )
    assert windows(made, signals.OWN_TIME, "web", "db") == np.array([(5, 5, 1, 0)])


def test_step_that_is_sometimes_missing_has_two_series(made):
    rows = [(0, "db", 1), (0, "db", None), (0, "db", 2), (0, "tax", 3)]
    made.add_steps(frame("time step place", *rows, service="web", operation="pay"))
    found = [(each.name, *each.counts, *each.totals) for each in made.series]
    assert found == [("pay → db", 3, 1), ("pay → db", 3, 2)]


def test_observations_outside_count_for_the_nearest_window(made):
    times = [(-5,), (0.9,), (1,), (WINDOWS - 1.5,), (WINDOWS - 1,), (WINDOWS + 5,)]
    made.add_arrivals(signals.SILENCE, frame("time", *times).lazy())
    assert made.series[0].counts.tolist() == [2, 1, 1, 2]


def test_wider_windows_hold_more_observations():
    wide = SignalTable(START, START + 2 * WINDOWS)
    wide.add_arrivals(signals.SILENCE, frame("time", (0,), (1,), (2,)).lazy())
    assert wide.series[0].counts.tolist() == [2, 1]


def test_errors_of_one_unit_count_once_and_calm_windows_are_kept(made):
    rows = [(1.2, 1), (1.4, 2), (1.6, 2), (2.5, 2)]
    made.add_errors(frame("time unit", *rows, service="web", name="full"))
    (found,) = made.series
    assert (len(found.totals), found.totals[1], found.totals.sum()) == (WINDOWS, 2, 2)
    assert found.first[:3] - START == pytest.approx([0, 1.2, 2])
    assert found.last[:3] - START == pytest.approx([1, 1.4, 3])


def test_samples_of_metrics_are_summed(made):
    samples = frame("time level", (0, 1.5), (0.5, 2.0), service="web", name="cpu")
    made.add_samples(signals.RESOURCE_METRIC, samples)
    assert windows(made, signals.RESOURCE_METRIC, "cpu") == np.array([(0, 0.5, 2, 3.5)])


def test_requests_of_a_period_are_those_of_the_windows_that_it_touches():
    whole, route = (series(np.zeros(9), signals.FAILURES, name=name) for name in ("", "/a"))
    made = table(whole, route, series(np.zeros(9)), whole._replace(service="db"))
    assert made.count_requests(Period(2.5, 4)) == 600
    assert made.count_requests(Period(2.6, 3.9)) == 200


def test_table_has_a_step_only_if_all_series_are_sampled():
    slow, fast = (series(np.zeros(5), count=1, width=width) for width in (60, 15))
    uneven = slow._replace(first=np.array([0, 10, 20, 32, 44.0]))
    assert table(slow, fast, series(np.zeros(1))).step == 15
    assert table(slow, series(np.zeros(2), count=1)).step == 1
    assert table(slow, series(np.zeros(5), count=2)).step == 0
    assert table(slow, uneven).step == table().step == 0
    assert table(slow, uneven._replace(signal=signals.ERROR_METRIC)).step == 11


def test_services_without_series_count_among_the_causes():
    made = table(series(np.zeros(1)), series(np.zeros(1), service=None))
    made.services.add("web")
    assert not made.has_several_services
    made.services.add("db")
    assert made.has_several_services


def test_windows_divide_the_recording_and_last_for_a_second_if_it_is_an_instant():
    assert SignalTable(5, 5 + 2 * WINDOWS).width == 2
    assert SignalTable(5, 5).width == 1
