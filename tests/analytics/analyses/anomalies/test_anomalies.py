"""`lab.anomalies` on data whose anomalies are known."""

from dataclasses import replace
from functools import cache

import numpy as np
import polars as pl
import pytest

from foundation_lab import (
    Backend,
    ClosedLoop,
    Simulation,
    SlowDown,
    Window,
    Workload,
    constant_rate,
    inject,
    lab,
    lognormal,
    poisson,
)
from foundation_lab.analytics.analyses.anomalies.findings import measure_inside
from foundation_lab.analytics.analyses.anomalies.profiles import Profile
from foundation_lab.stream_metrics.items import Items, State
from foundation_lab.stream_metrics.measure import measure_stream
from tests.experiments.harness.models import sweep_here

TIMES = np.arange(1200.0)


def during(start, end):
    return (start <= TIMES) & (end > TIMES)


def requests(durations=0.1, failed=0, starts=TIMES, client="web"):
    outcome = np.where(np.broadcast_to(failed, len(starts)), "error", "ok")
    columns = {"start": starts, "time": starts + durations, "duration": durations}
    return pl.DataFrame({**columns, "outcome": outcome, "client": client}).with_row_index(
        "sequence"
    )


def series(**columns):
    return pl.DataFrame({"time": TIMES, **columns})


def noise(seed=0, sigma=0.2):
    return np.random.default_rng(seed).lognormal(0, sigma, len(TIMES))


def rows(data):
    return lab.anomalies(data).frame["metric", "start", "end", "baseline", "value", "count"].rows()


def queue(gaps, work):
    walk = np.append(0, np.cumsum(work[:-1] - gaps[1:]))
    return requests(walk - np.minimum.accumulate(walk) + work, starts=gaps.cumsum())


# -- Streams ---------------------------------------------------------------------------------------


def test_failures_and_a_delay_have_a_row_each_and_the_larger_is_first():
    frame = requests(np.where(during(300, 600), 0.5, 0.125), during(450, 480))
    found = lab.anomalies(frame)
    assert found.frame.rows() == [
        ("web", "error_rate", 450, 479.5, 0, 1, 30, "found"),
        ("web", "p50", 300, 599.5, 0.125, 0.5, 300, "found"),
    ]
    assert found.headline == "`web` error rate rose from 0 % to 100 % between 450 s and 480 s."
    assert (found.outcome, found.cautions) == ("found", ())
    errors, latency = found._plot.curves
    assert (errors.values.max(), errors.spans) == (1, [(450, 479.5)])
    assert (np.nanmax(latency.values), latency.spans) == (0.5, [(300, 599.5)])


@pytest.mark.parametrize("unit", [1e-3, 1, 3600])
def test_slow_tail_has_the_p99_of_exactly_its_interval(unit):
    durations = 0.1 * noise() + 0.8 * (during(400, 700) & (TIMES % 12 == 0))
    frame = requests(unit * durations, starts=unit * TIMES)
    ((metric, start, end, baseline, value, count),) = rows(frame)
    assert (metric, start, count) == ("p99", 408 * unit, 289)
    assert lab.percentiles(frame, start=start, end=end).frame["p99", "count"].row(0) == (
        value,
        count,
    )
    assert baseline == pytest.approx(unit * np.quantile(durations[~during(408, 697)], 0.99))


@pytest.mark.parametrize(("slow", "count"), [(0.19, 0), (0.21, 2)])
def test_tail_must_double_and_its_episodes_stay_apart(slow, count):
    is_slow = (during(300, 450) | during(650, 800)) & (TIMES % 8 == 0)
    assert len(rows(requests(np.where(is_slow, slow, 0.1)))) == count


def test_slow_tail_is_drawn_as_the_p99():
    found = lab.anomalies(requests(0.1 + 0.4 * (during(400, 700) & (TIMES % 12 == 0))))
    assert np.nanmax(found.plot().data[0].y) == pytest.approx(500)


def test_mean_is_named_if_neither_percentile_moves():
    is_miss = np.where(during(300, 600), TIMES % 3 == 0, TIMES % 50 == 25)
    ((metric, *_, value, _),) = rows(requests(0.5 * is_miss))
    assert (metric, value) == ("mean", pytest.approx(0.5 / 3, rel=0.02))


def test_interval_includes_a_last_failure_that_took_no_time():
    frame = requests(0.1 * ~during(300, 330), during(300, 330))
    assert rows(frame) == [("error_rate", 300, 330, 0, 1, 30)]


@pytest.mark.parametrize(
    ("starts", "ending"),
    [
        ((300, 600, 900), "3 periods, about 5 min apart)."),
        ((300, 450, 900), "(largest of 3 periods)."),
    ],
)
def test_recurring_pauses_are_counted(starts, ending):
    found = lab.anomalies(requests(0.01 + 0.5 * sum(during(start, start + 9) for start in starts)))
    assert sorted(found.frame["start"]) == list(starts)
    assert found.headline.endswith(ending)


def test_brief_dip_does_not_split_a_delay():
    frame = requests(0.1 + 0.4 * (during(300, 390) | during(420, 510)))
    assert rows(frame) == [("p50", 300, 509.5, 0.1, 0.5, 210)]


def test_growing_error_rate_is_found():
    failed = np.diff(((TIMES - 500).clip(0) / 2000).cumsum() // 1, prepend=0) > 0
    found = lab.anomalies(requests(failed=failed))
    assert (found.outcome, found.frame["end"].max()) == ("found", pytest.approx(1199, abs=5))


@pytest.mark.parametrize(("gap", "count"), [(0.4, 1), (1, 0)])
def test_wandering_latency_counts_if_it_follows_a_load_peak(gap, count):
    durations = np.exp(np.sin(TIMES / 15) + 0.6 * during(400, 780)) / 100
    assert (
        len(rows(requests(durations, starts=np.where(during(400, 780), gap, 1).cumsum()))) == count
    )


def test_outage_of_many_small_clients_is_found_in_their_pool():
    frame = requests(failed=during(300, 330), client=(TIMES % 50).astype(str))
    assert lab.anomalies(frame).frame["stream", "start", "count"].rows() == [
        ("all requests", 300, 30)
    ]


@pytest.mark.parametrize(("every", "expected"), [(1, ["big"]), (5, ["all requests", "big"])])
def test_pool_has_a_row_if_its_streams_show_few_of_the_failures(every, expected):
    clients = np.where((TIMES % every == 0) & (TIMES > 20), "big", (TIMES % 50).astype(str))
    found = lab.anomalies(requests(failed=during(300, 360), client=clients))
    assert found.frame["stream"].to_list() == expected


@pytest.mark.filterwarnings("ignore:Some figures (only have bounds|may be too good)")
@pytest.mark.parametrize(
    ("users", "expected"),
    [(0, ("error_rate", 30, 60, 0, 1)), (2, ("throughput", 30, 60, 238 / 30, 2 / 30))],
)
def test_hang_is_dated(users, expected):
    def model(seed):
        sim = Simulation(seed)
        db = Backend(sim, "db", concurrency=4, service_time=0.25)

        def call():
            if sim.now >= 30:
                yield sim.event()
            yield from db.request()

        if users:
            ClosedLoop(sim, "web", users=users, call=call)
        else:
            Workload(sim, "web", constant_rate(4), call)
        return sim

    run = lab.run(model, until=60)
    assert [row[:5] for row in rows(run)] == [expected]


def test_a_drop_in_traffic_is_cleared_only_of_what_was_tested():
    log = requests().filter(
        ~pl.col("time").is_between(400, 700) | (pl.int_range(pl.len()) % 2 == 0)
    )
    assert lab.anomalies(log).headline == "No anomalies found in latency or error rate."
    assert lab.anomalies(log.drop("outcome")).headline == "No anomalies found in latency."


def test_nothing_found_hides_neither_constant_errors_nor_a_drift():
    found = lab.anomalies(requests(np.geomspace(0.2, 0.1, 1200), TIMES % 4 == 0))
    assert found.headline == (
        "No anomalies found in latency or error rate, but `web` error rate is 25 % overall."
    )
    assert found.cautions[1] == "`web` latency falls gradually; see `lab.trends`."
    assert (found.outcome, len(found._plot.curves)) == ("not found", 3)


@pytest.mark.parametrize(
    ("count", "outcome"), [(1, "undecided"), (29, "undecided"), (30, "not found")]
)
def test_too_little_data_is_undecided(count, outcome):
    assert lab.anomalies(requests().head(count)).outcome == outcome


def test_backlogs_of_a_heavy_tailed_queue_have_no_row():
    results = [
        lab.anomalies(
            queue(np.random.default_rng(seed).exponential(5, 1200), noise(seed + 50, 1.5))
        )
        for seed in range(10)
    ]
    assert sum(found.frame.is_empty() for found in results) >= 9
    assert sum("ordinary queueing" in str(found.cautions) for found in results) >= 3


def heavy_tailed(seed, fault_at=None):
    """With seed 8, a backlog forms by chance."""
    sim = Simulation(seed)
    db = Backend(sim, "db", service_time=lognormal(0.03, 1.5), concurrency=3)
    Workload(sim, "web", poisson(14), db.request)
    if fault_at is not None:
        inject(sim, db, SlowDown(factor=1.001), when=Window(start=fault_at, duration=1))
    return sim


@pytest.mark.parametrize(("fault_at", "is_found"), [(1, False), (18, True), (117, False)])
def test_backlog_during_a_recorded_fault_is_found(fault_at, is_found):
    run = lab.run(heavy_tailed, overrides={"fault_at": fault_at}, seed=8, until=119)
    assert lab.anomalies(run).outcome == ("found" if is_found else "undecided")
    assert lab.anomalies(run).frame.is_empty() != is_found
    assert lab.anomalies(run, by="client").outcome == lab.anomalies(run).outcome


def slowed(seed, factor=4, start=60, duration=5):
    sim = Simulation(seed)
    db = Backend(sim, "db", service_time=lognormal(0.153, 0.3), concurrency=2)
    Workload(sim, "web", poisson(10), db.request)
    inject(sim, db, SlowDown(factor=factor), when=Window(start=start, duration=duration))
    return sim


def test_sharp_rise_without_a_heavy_tail_needs_no_recorded_fault():
    log = lab.run(slowed, seed=89, until=180).requests.select("start", "time", "duration")
    other = requests(starts=TIMES * 0.15, client="api")[*log.columns, "client"]
    found = lab.anomalies(pl.concat([log.with_columns(client=pl.lit("web")), other]))
    assert (found.outcome, found.frame["start"].item()) == ("found", pytest.approx(60, abs=2))


def test_latency_includes_work_that_finished_after_the_run():
    run = lab.run(slowed, overrides={"factor": 8, "start": 168, "duration": 30}, until=180)
    ((metric, start, end, baseline, value, count),) = rows(run)
    assert (end, value > run.requests["duration"].max()) == (180, True)
    assert lab.percentiles(run, start=start).frame[metric, "count"].row(0) == (value, count)
    assert lab.percentiles(run, end=start).frame[metric].item() == baseline


@pytest.mark.parametrize(("peak", "count"), [(50, 0), (80, 1)])
def test_backlog_of_one_among_many_replicas_counts_if_it_is_huge(peak, count):
    is_hit = during(500, 800) & (TIMES % 20 == 0)
    assert len(rows(requests(np.where(is_hit, peak * (TIMES - 400) / 400, 4.0)))) == count


@pytest.mark.parametrize("cause", ["arrivals", "service", "pause"])
def test_moderate_backlog_with_a_cause_is_found(cause):
    gaps, work = np.random.default_rng(1).exponential(1, (2, 1200)) * [[2], [1]]
    gaps /= 1 + 4 * during(600, 660) * (cause == "arrivals")
    work *= 1 + 2 * during(600, 660) * (cause == "service")
    work[600] += 45 * (cause == "pause")
    ((_, start, *_),) = rows(queue(gaps, work))
    assert start == pytest.approx(gaps[:600].sum(), abs=60)


# -- Series ----------------------------------------------------------------------------------------


@pytest.mark.parametrize("level", [-50, 0, 20, 90, 300])
@pytest.mark.parametrize(("start", "end"), [(600, 601), (0, 60), (600, 960), (450, 1170)])
def test_series_is_searched_in_both_directions(level, start, end):
    frame = series(speed=np.where(during(start, end), level, 100.0))
    assert rows(frame) == [("value", start, end, 100, level, end - start)]


@pytest.mark.parametrize(("start", "level"), [(6, 0), (30, 9), (66, 50), (120, 0), (280, 0)])
def test_early_drop_that_lasts_is_the_anomaly(start, level):
    frame = series(speed=np.where(during(0, start), 100.0, level))
    assert rows(frame) == [("value", start, 1199, 100, level, 1200 - start)]


@pytest.mark.parametrize("knots", [(0, 10, 199, 200), (-1, 0, 140, 200)])
def test_series_that_ramps_up_or_fades_before_it_dies(knots):
    *_, (_, start, end, _, value, _) = sorted(
        rows(series(speed=np.interp(TIMES, knots, [0, 100, 100, 0])))
    )
    assert (start, end, value) == (pytest.approx(200, abs=6), 1199, 0)


@pytest.mark.parametrize(
    "values",
    [
        np.where(during(0, 30), 100, 11),
        100 * ~during(0, 120),
        1 + 100 * np.exp(-TIMES / 20),
        100 * (during(0, 120) | during(600, 720)),
    ],
)
def test_warm_up_or_first_burst_is_not_the_baseline(values):
    found = lab.anomalies(series(speed=values)).frame
    assert found["start"].min() == 0
    assert found["count"].sum() <= 240


@pytest.mark.parametrize("name", ["latency_ms", "errors", "db p99"])
def test_drop_of_latency_or_errors_is_no_anomaly(name):
    assert rows(series(**{name: np.where(during(600, 720), 20, 100)})) == []


def test_noise_and_rare_counts_are_no_anomalies():
    frame = series(size=noise(sigma=1), restarts=1 * (TIMES == 70), offset=np.log(noise()))
    assert lab.anomalies(frame).outcome == "not found"


# -- Sweeps ----------------------------------------------------------------------------------------


def slightly_slow(seed):
    return 0.1 * noise(seed) * (1 + 0.15 * during(400, 600))


@cache
def sweep(durations, seeds):
    return sweep_here(lambda seed: {"time": TIMES, "duration": durations(seed)}, seeds=range(seeds))


def test_more_seeds_reveal_a_small_change():
    assert rows(sweep(slightly_slow, 1)) == []
    runs = np.array([slightly_slow(seed) for seed in range(8)])
    ((metric, start, end, *levels, count),) = rows(sweep(slightly_slow, 8))
    assert (start, end, count) == pytest.approx((400, 600, 1600), abs=0.6)
    parts = runs[:, ~during(400, 600)], runs[:, 400:600]
    assert levels == pytest.approx(
        [np.percentile(part, int(metric[1:]), 1).mean() for part in parts]
    )


def test_pause_that_is_shorter_than_a_window_keeps_its_times():
    results = sweep(lambda seed: 0.125 + (1 + seed) * during(603, 612), 3)
    assert rows(results) == [("p50", 603, 612, 0.125, 2.125, 27)]


def test_incidents_at_random_times_are_counted():
    found = lab.anomalies(
        sweep(lambda seed: 1.0 + 4 * during(450 * seed + 90, 450 * seed + 120), 4)
    )
    assert found.frame[:, 1:].rows() == [("p50", None, None, 1, 5, 90, "found", 3)]
    assert found.headline.endswith("rose from 1 to 5 at varying times in 3 of 4 seeds.")


def test_profile_restores_the_metrics_of_full_windows():
    work, horizon = Items.finished(TIMES, noise(sigma=1), TIMES % 7 == 0), (0, 18_000)
    is_late = TIMES % 70 == 1
    work = replace(
        work.with_state(is_late, State.LATE_OK), final=np.where(is_late, 50, work.elapsed)
    )
    restored = Profile.of(work, horizon, TIMES, {}).restored()
    exact, condensed = measure_stream(work, horizon, 300, 900), measure_inside(restored, 300, 900)
    assert (condensed.count, condensed.failed) == (exact.count, exact.failed)
    for name in ("mean", "p50", "p95", "p99"):
        assert condensed.values[name] == pytest.approx(exact.values[name], rel=0.03)
