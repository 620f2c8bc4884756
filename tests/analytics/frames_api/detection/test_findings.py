"""What `anomalies` and `change_points` conclude, and of which stream or series they say it."""

import numpy as np
import polars as pl
import pytest

from foundation_lab import (
    Backend,
    Consumer,
    ErrorRate,
    Queue,
    Simulation,
    SlowDown,
    Window,
    Workload,
    inject,
    lab,
    lognormal,
    poisson,
)
from foundation_lab.analytics import anomalies, change_points, conclusion, time_series
from tests.analytics.analyses.anomalies.generated_calls import ROWS, calls, sojourns


@pytest.fixture
def chance():
    return np.random.default_rng(5)


@pytest.fixture(scope="module")
def shop():
    """Return a run in which orders fail from 20 s to 30 s, and mails are slow from 40 s to 50 s."""
    sim = Simulation(seed=1)
    payments, menu, mailer = (
        Backend(sim, name, concurrency=50, service_time=lognormal(median=0.02, sigma=0.2))
        for name in ("payments", "menu", "mailer")
    )
    mails = Queue(sim, "mails")

    def browse():
        yield from menu.request()
        yield from mails.publish("news")

    Workload(sim, "orders", poisson(rate=4), payments.request)
    Workload(sim, "visits", poisson(rate=8), browse)
    Consumer(sim, "sender", mails, lambda _: mailer.request(), concurrency=50)
    inject(sim, payments, ErrorRate(rate=1), when=Window(start=20, duration=10))
    inject(sim, mailer, SlowDown(factor=10), when=Window(start=40, duration=10))
    return lab.run(sim, until=60)


def series(values):
    return pl.DataFrame({"time": np.arange(len(values), dtype=float), "value": values})


def wandering(chance):
    """Return durations that swing widely, and are three times as long in the second half."""
    return np.exp(np.sin(ROWS / 20) + chance.normal(0, 0.1, len(ROWS))) * (1 + 2 * (ROWS >= 1000))


# -- Periods ---------------------------------------------------------------------------------------


def test_collapse_after_a_calm_beginning_is_a_period(chance):
    failing = anomalies(calls(np.ones(2000), ROWS >= 100))
    slow = anomalies(calls(chance.lognormal(0, 0.3, 2000) * np.where(ROWS >= 100, 4, 1)))
    assert failing["time", "count", "finding"].rows() == [(100, 1900, "failing")]
    assert slow["time", "count", "finding"].rows() == [(100, 1900, "slow")]
    assert conclusion(slow).outcome == "found"


@pytest.mark.parametrize(
    ("every", "said"), [(4, "`requests` error rate is 25 % overall"), (50, "")]
)
def test_high_share_of_failures_is_stated_although_it_is_no_period(every, said):
    found = anomalies(calls(np.ones(2000), ROWS % every == 0))
    assert conclusion(found)[:2] == ("not found", (f"{said}.",) if said else ())


def test_large_rise_that_may_be_chance_is_undecided(chance):
    found = anomalies(calls(wandering(chance)))
    assert (len(found), conclusion(found).outcome) == (0, "undecided")
    assert "between 1,000 s and 1,999 s, but this may be random variation" in str(found)
    assert "o anomalies" not in found._repr_html_() + lab.plot(found).to_json()


def test_plateau_at_the_level_of_the_usual_tail_is_found(chance):
    durations = chance.lognormal(0, 0.2, 2000) * np.where(ROWS % 50 == 0, 30, 1)
    durations[800:900] = 30
    found = anomalies(calls(durations))
    assert (len(found), conclusion(found).outcome) == (1, "found")


def test_healthy_queues_are_seldom_undecided(chance):
    outcomes = [conclusion(anomalies(calls(sojourns(chance, 0.7)))).outcome for _ in range(10)]
    assert outcomes.count("not found") >= 9


def test_period_is_told_of_its_stream_and_keeps_the_figures_of_all_requests(shop):
    for source in (shop, shop.requests):
        found = anomalies(source)
        failing = found.row(0, named=True)
        assert (failing["stream"], failing["stream_error_ratio"]) == ("orders", 1)
        assert failing["error_ratio"] == pytest.approx(1 / 3, abs=0.1)
        assert conclusion(found).caption.startswith(lab.anomalies(source).headline)


def test_period_of_another_kind_of_work_follows(shop):
    found = anomalies(shop)
    slow = found.row(1, named=True)
    assert (len(found), slow["stream"], slow["correlation_id"]) == (2, "mails", None)
    assert (slow["time"], slow["duration"]) == pytest.approx((40, 0.2), rel=0.1)
    figure = lab.plot(found)
    headings = [note.text for note in figure.layout.annotations if ": " in note.text]
    highest = dict(
        zip(
            headings,
            (np.nanmax(trace.y) for trace in figure.data if trace.mode == "lines"),
            strict=True,
        )
    )
    assert list(highest) == [
        "orders: failed (%)",
        "mails: median duration (ms)",
        "visits: median duration (ms)",
    ]
    assert list(highest.values())[:2] == pytest.approx([100, 200], rel=0.1)


# -- The first values ------------------------------------------------------------------------------


def test_first_values_are_flagged_no_more_often_than_the_others(chance):
    frames = [series(chance.lognormal(3, 0.8, 300)) for _ in range(10)]
    times = pl.concat(anomalies(frame, "value") for frame in frames)["time"]
    assert (times < 58).sum() <= 6  # the distance from the median alone flags about 30


@pytest.mark.parametrize("rows", [slice(3, 4), slice(30, 31), slice(30, 300)])
def test_early_spike_or_step_is_found(chance, rows):
    values = chance.normal(10, 1, 300)
    values[rows] += 30
    assert rows.start in list(anomalies(series(values), "value")["time"])


def test_values_that_nothing_can_be_compared_with_are_not_called_usual():
    assert conclusion(anomalies(series([1.0, 90.0]), "value")).outcome == "undecided"
    said = conclusion(anomalies(series([1.0] * 15), "value"))
    assert said.outcome == "not found"
    assert "10 values could not be tested" in said.caption


# -- Changes ---------------------------------------------------------------------------------------


def test_long_series_is_searched_in_windows(chance):
    values = chance.exponential(np.where(np.arange(50_000) >= 31_234, 2.0, 1.0))
    ((time, low, high, before, after),) = change_points(series(values)).rows()
    assert low <= 31_234 <= high < low + 1000
    assert (before, after) == (values[: int(time)].mean(), values[int(time) :].mean())


def test_incident_whose_values_vary_widely_has_both_its_changes():
    found = change_points(lab.run("slow_payments").requests)
    assert [any(abs(time - edge) < 5 for time in found["time"]) for edge in (20, 62)] == [True] * 2
    assert "mean duration of the requests of buyers rose" in conclusion(found).caption


def test_large_change_that_may_be_chance_is_undecided():
    found = change_points(series(np.exp(np.sin(ROWS[:200] / 4) + np.sin(ROWS[:200] / 32) * 0.8)))
    assert (len(found), conclusion(found).outcome) == (0, "undecided")
    assert "o change" not in found._repr_html_() + lab.plot(found).to_json()


def test_interval_is_wider_and_has_a_caution_if_values_are_correlated(chance):
    noise = chance.normal(0, 1, 1000)
    smooth = np.convolve(noise, np.ones(9) / 3, "same")
    plain, correlated = (
        change_points(series(own + 2 * (ROWS[:1000] >= 500))) for own in (noise, smooth)
    )
    assert correlated["high"][0] - correlated["low"][0] > 2 * (plain["high"][0] - plain["low"][0])
    assert conclusion(plain).cautions == ()
    assert "may be too narrow" in str(correlated)


def test_interval_holds_the_moment_at_which_a_queue_began_to_fill(chance):
    waits = sojourns(chance, 0.8, np.where(ROWS >= 1000, 1.5, 1))
    assert change_points(series(waits[::4]))["low"][0] <= 250


def test_changes_of_runs_with_different_streams_are_drawn(shop):
    found = change_points({"shop": shop, "single": lab.run("first_run", until=2)})
    assert set(found["run"]) == {"shop"}
    assert lab.plot(found).layout.shapes


def test_changes_of_one_stream_are_named_and_failures_are_not_denied(shop):
    found = change_points(shop)
    of_mails = found.filter(stream="mails")
    assert of_mails["time"].to_list() == pytest.approx([40, 50], abs=1)
    assert "`orders` error rate rose from 0 % to 100 %" in str(found)
    levels = [trace.y for trace in lab.plot(found).data if trace.name == "level"]
    assert max(levels[-1]) == pytest.approx(1000 * of_mails["after"][0])


# -- Several series --------------------------------------------------------------------------------


def test_table_of_series_needs_no_further_argument(shop):
    table = time_series(shop, window=0.5)
    found = anomalies(table)
    assert "`failures of orders` rose from 0 % to 100 %" in conclusion(found).caption
    changed = set(change_points(table)["series"])
    assert {"failures of orders", "latency of mails"} <= changed & set(found["series"])
    assert "latency of visits" not in changed | set(found["series"])
    assert "failures of orders (share)" in lab.plot(found).to_json()


@pytest.mark.parametrize("form", ["wide", "long", "pandas", "recording"])
def test_each_series_of_a_frame_or_a_file_is_searched(chance, form, tmp_path):
    cpu = chance.normal(50, 1, 200) + 30 * (ROWS[:200] >= 120)
    dates = pl.datetime(2026, 1, 1) + pl.duration(minutes=pl.int_range(200))
    source = pl.select(time=dates, cpu=pl.Series(cpu), memory=pl.Series(chance.normal(900, 5, 200)))
    if form == "long":
        source = source.unpivot(index="time", variable_name="name")
    elif form == "pandas":
        source = source.to_pandas().set_index("time")
    elif form == "recording":
        source.write_csv(tmp_path / "metrics.csv")
        source = lab.read(tmp_path / "metrics.csv")
    for found in (anomalies(source), change_points(source)):
        assert list(found["series"]) == ["cpu"]
        assert "02:00" in conclusion(found).caption
        assert lab.plot(found).layout.shapes


def test_column_that_names_successive_phases_does_not_split_a_series():
    frame = series([1.0] * 20 + [5.0] * 20).with_columns(version=pl.Series(["a"] * 20 + ["b"] * 20))
    assert change_points(frame)["time"].to_list() == [20]
    assert change_points(frame, by="version").is_empty()
