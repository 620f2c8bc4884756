"""`lab.trends` finds the shape of a change, and measures it by the common definitions."""

import numpy as np
import polars as pl
import pytest

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.analytics.analyses.trends import wording
from foundation_lab.analytics.analyses.trends.findings import find_trends
from foundation_lab.analytics.analyses.trends.history import (
    Topic,
    TrendSubject,
    histories_of,
    replicates,
)
from foundation_lab.recording.frames.dataframes import Backdrop
from foundation_lab.reporting.plotting import plot
from foundation_lab.stream_metrics.items import State
from tests.analytics.analyses.trends.work import as_work

T = np.arange(401.0)
STARTS = np.arange(4001) / 10
INCIDENT = (T >= 100) & (T < 160)


def of_series(values):
    return lab.trends(pl.DataFrame({"time": T[: len(values)], "x": values}))


def noise(seed=1, sigma=0.3):
    return np.random.default_rng(seed).lognormal(-2, sigma, len(STARTS))


def requests(durations, failed=STARTS < 0, stream="web"):
    outcome = np.where(np.broadcast_to(failed, STARTS.shape), "error", "ok")
    return pl.DataFrame(
        {"time": STARTS, "duration": durations, "outcome": outcome, "stream": stream}
    )


def of_seeds(runs, starts=STARTS, is_ok=STARTS >= 0):
    topic = Topic("web", "latency", "s")
    seeds = histories_of(
        [TrendSubject(topic, as_work(starts, run, is_ok)) for run in runs], (0, 400)
    )
    return find_trends([replicates(seeds, "")])


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        (0 * T, ("flat", 0, 400, 0, 0, None)),
        (T, ("gradual", 0, 400, 19.5, 380, 1)),
        (-2 * T, ("gradual", 0, 400, -39, -760, -2)),
        (T.clip(min=200), ("gradual", 200, 400, 200, 380, 1)),
        (T.clip(max=200), ("gradual", 0, 200, 19.5, 200, 1)),
        (T + 1e6 * (T == 205), ("gradual", 0, 400, 19.5, 380, 1)),
        ([1, 3, 5, 7, 9], ("gradual", 0, 4, 1, 9, 2)),
        (5.0 * (T < 200), ("step", 200, 400, 5, 0, None)),
        (1 + 9 * (T >= 10), ("step", 10, 400, 1, 10, None)),
        (1 + 9 * (T >= 380), ("step", 380, 400, 1, 10, None)),
        (1 + 4 * INCIDENT, ("temporary", 100, 160, 1, 5, None)),
        (5 - 5 * INCIDENT, ("temporary", 100, 160, 5, 0, None)),
        (1 + 4 * INCIDENT + 5 * (abs(T - 314.5) < 15), ("temporary", 300, 330, 1, 6, None)),
    ],
)
def test_shape_times_and_values(values, expected):
    frame = of_series(values).frame
    assert frame.drop("series", "metric", "outcome").row(0) == pytest.approx(expected)
    assert frame["outcome"][0] == ("not found" if expected[0] == "flat" else "found")


@pytest.mark.parametrize(
    ("values", "headline"),
    [
        (0 * T, "shows no trend"),
        ([1, 2, 3, 4], "has too few values over time to test for a trend"),
        (T, "gradually rose from 19.5 to 380 (+60/min)"),
        (5.0 * (T < 200), "fell from 5 to 0 in a step at about 200 s"),
        (1 + 4 * INCIDENT, "temporarily rose from 1 to 5 (100–160 s)"),
        (1 + (T % 100 >= 70), "repeatedly rose from 1 to 2 (largest change: 70–100 s)"),
    ],
)
def test_headlines(values, headline):
    result = of_series(values)
    assert (result.headline, result.cautions) == (f"`x` {headline}.", ())


def test_too_few_values_have_no_shape():
    assert of_series([1, 2, 3]).frame["shape", "outcome"].row(0) == (None, "undecided")


@pytest.mark.parametrize("start", [0, 200, 380])
def test_spike_is_only_a_caution(start):
    result = of_series(1 + 8 * (T.clip(max=399) // 10 == start // 10))
    assert result.outcome == "not found"
    assert f"peaked at 9 ({start}–{start + 10} s)" in result.cautions[0]


@pytest.mark.parametrize(("slope", "shape"), [(0, "flat"), (0.02, "gradual")])
def test_frequent_spikes_do_not_hide_a_leak(slope, shape):
    chance = np.random.default_rng(1)
    values = chance.normal(100 + slope * T) + 500 * (chance.random(len(T)) < 0.04)
    row = of_series(values).frame.row(0, named=True)
    assert (row["shape"], row["slope"] or 0) == (shape, pytest.approx(slope, rel=0.1))


def test_partial_recovery_is_a_caution():
    assert "had not settled" in of_series(1 + 19 * INCIDENT + 2 * (T >= 160)).cautions[0]


def test_cold_start_is_no_trend():
    assert of_series(1 + (40 - T).clip(min=0) / 20).outcome == "not found"


@pytest.mark.parametrize("peaks", [90 * INCIDENT, 3 * np.sin(T / 10)])
def test_peaks_do_not_hide_growth(peaks):
    assert of_series(10 + T / 100 + peaks).frame["slope"][0] == pytest.approx(0.01, rel=0.1)


def test_tail_is_named_if_it_moved_most():
    durations = noise() + (STARTS >= 200) * (np.arange(len(STARTS)) % 30 == 0)
    row = lab.trends(requests(durations)).frame["metric", "shape", "baseline", "value"].row(0)
    expected = [np.quantile(half, 0.99) for half in np.split(durations, [2000])]
    assert row == pytest.approx(("p99", "step", *expected))


def test_largest_change_is_first_and_a_small_one_is_reported():
    late = STARTS >= 200
    slower = requests(noise(sigma=0.02) * (1 + late / 20), stream="api")
    frame = lab.trends(pl.concat([slower, requests(noise(), late)])).frame
    assert frame["stream", "metric", "shape"].rows() == [
        ("web", "error_rate", "step"),
        ("api", "p50", "step"),
        ("web", "p50", "flat"),
    ]
    assert frame["value"][2] == pytest.approx(np.median(noise()[~late]))


def test_a_few_failures_are_no_change():
    result = lab.trends(requests(noise(), np.isin(STARTS, [105, 115, 125])))
    assert (result.outcome, result.cautions) == ("not found", ())


def test_healthy_busy_queues_are_flat():
    outcomes = []
    for seed in range(10):
        service, gaps = np.random.default_rng(seed).exponential([[0.08], [0.1]], (2, len(STARTS)))
        walk = np.cumsum(service - gaps)
        outcomes.append(of_seeds([walk - np.minimum.accumulate(walk) + service]).outcome)
    assert outcomes.count("not found") >= 9


def test_growing_traffic_does_not_raise_the_tail():
    runs = [noise(seed, sigma=1) for seed in range(10)]
    assert of_seeds(runs, starts=20 * np.sqrt(STARTS)).outcome == "not found"


def test_more_seeds_find_a_smaller_change_unless_they_are_identical():
    runs = [noise(seed) * (1 + STARTS / 10_000) for seed in range(8)]
    assert of_seeds(runs[:1] * 8).outcome == "not found"
    change = of_seeds(runs).rows[0].change
    assert change.shape == "gradual"
    assert change.value == pytest.approx(np.median([run[3600:] for run in runs]), rel=0.01)


def test_error_rates_of_seeds_are_pooled():
    is_ok = (STARTS < 200) | (np.arange(len(STARTS)) % 4 != 1)
    change = of_seeds([noise(1), noise(2)], is_ok=is_ok).rows[0].change
    assert change[:5] == pytest.approx(("step", 200, 400, 0, 500 / 2001))


def test_steps_at_different_times_do_not_average_to_a_slope():
    trends = of_seeds([noise(at) * (1 + 2 * (at <= STARTS)) for at in (320, 80, 500, 200)])
    assert trends.rows[0].change[:2] == ("step", 200)
    assert wording.headline(trends).endswith("in 3 of 4 seeds")
    assert "differs between seeds" in wording.cautions(trends)[0]


def test_large_change_in_one_of_several_seeds_is_undecided():
    trends = of_seeds([noise(seed) * (1 + (seed == 0) * STARTS / 10) for seed in range(5)])
    assert trends.outcome == "undecided"
    assert wording.headline(trends).endswith("not statistically significant")


def test_initial_backlog_drains():
    starts = np.append(np.zeros(200), T)
    waits = np.append(np.arange(200), 200 - 0.4 * T)
    frame = pl.DataFrame({"start": starts, "time": starts + waits, "duration": waits})
    assert lab.trends(frame).frame["slope"][0] == pytest.approx(-0.4)


def test_overload_is_measured_until_the_work_no_longer_finishes():
    def overloaded():
        sim = fl.Simulation(1)
        fl.Workload(sim, "web", fl.poisson(20), fl.Backend(sim, "db", service_time=0.075).request)
        return sim

    followed = lab.trends(lab.run(overloaded, until=100))
    assert followed.frame["end", "slope"].row(0) == pytest.approx((100, 0.5), rel=0.2)
    with pytest.warns(fl.errors.EstimatedSuccess):
        result = lab.trends(lab.run(overloaded(), until=100))
    assert result.frame["end", "slope"].row(0) == pytest.approx((67, 0.5), rel=0.2)
    assert "never finished" in result.footer


def test_rejections_are_not_taken_for_speed():
    def quota(seed=1):
        sim = fl.Simulation(seed)
        limit = fl.RateLimiter(sim, "quota", lambda: fl.TokenBucket(rate=10, capacity=10))
        api = fl.Backend(sim, "api", service_time=fl.lognormal(0.08, 0.4), concurrency=16)
        fl.Workload(sim, "web", fl.ramp(5, 16, 300), lambda: limit.call(api.request))
        return sim

    for data in (lab.run(quota, until=300), lab.sweep(quota, seeds=2, until=300, workers=0)):
        result = lab.trends(data)
        assert result.frame["metric", "shape"].rows() == [
            ("error_rate", "gradual"),
            ("p50", "flat"),
        ]


def test_step_is_drawn_as_a_step():
    fitted = plot(lab.trends(pl.DataFrame({"time": T, "x": 1.0 + (T >= 100)}))).marks[-1]
    assert list(fitted.x) == pytest.approx(range(5, 400, 10))
    assert list(fitted.y) == pytest.approx([1] * 10 + [2] * 30)


def with_fault(fault, start, *, seed=2, median=0.05, sigma=0.5, workers=4):
    def model():
        sim = fl.Simulation(seed)
        db = fl.Backend(sim, "db", service_time=fl.lognormal(median, sigma), concurrency=workers)
        fl.Workload(sim, "web", fl.poisson(10), db.request)
        fl.inject(sim, db, fault, when=fl.Window(start=start, duration=999))
        return sim

    return lab.run(model, until=180)


@pytest.mark.parametrize(("start", "outcome"), [(168, "found"), (175.5, "undecided")])
def test_run_that_ends_degraded(start, outcome):
    run = with_fault(fl.SlowDown(factor=20), start)
    row = lab.trends(run).frame.row(0, named=True)
    assert row["outcome"] == outcome
    assert row["value"] == pytest.approx(lab.percentiles(run, start=row["start"]).frame["p50"][0])


@pytest.mark.parametrize(("last", "outcome"), [(3, "not found"), (3.1, "undecided")])
def test_high_last_window_may_be_a_step(last, outcome):
    assert of_series(np.where(T >= 390, last, 1)).outcome == outcome


@pytest.mark.parametrize(("usual", "outcome"), [(0.1, "undecided"), (30.0, "not found")])
def test_unfinished_work_matters_if_it_is_unusually_old(usual, outcome):
    is_open = STARTS >= 385
    work = as_work(STARTS, np.where(is_open, 400 - STARTS, usual), STARTS >= 0)
    subject = TrendSubject(Topic("web", "latency", "s"), work.with_state(is_open, State.IN_FLIGHT))
    trends = find_trends([histories_of([subject], (0, 400))])
    assert trends.outcome == outcome
    assert ("older than usual" in wording.headline(trends)) == (outcome == "undecided")


@pytest.mark.parametrize("worst", [10, 100])
def test_worst_window_belongs_to_its_incident(worst):
    values = 1 + 4 * INCIDENT + worst * (T // 10 == 10) + 90 * (T // 10 == 30)
    result, mean = of_series(values), values[INCIDENT].mean()
    assert result.frame["start", "end", "value"].row(0) == pytest.approx((100, 160, mean))
    assert list(plot(result).marks[-1].y) == pytest.approx([1] * 10 + [mean] * 6 + [1] * 24)


def test_fitted_line_bridges_a_spike():
    fitted = plot(of_series(T + 1e6 * (T == 205))).marks[-1]
    assert list(fitted.y) == pytest.approx(np.arange(4.5, 400, 10), abs=0.5)


@pytest.mark.parametrize(("end", "shape"), [(400, "step"), (200, "temporary")])
def test_change_during_a_fault_needs_less_evidence(end, shape):
    window = T.clip(max=399) // 10
    values = 100 + (-1) ** window + 1.6 * ((window >= 10) & (window < end / 10))
    given = [TrendSubject(Topic("x", "", ""), as_work(T, values, T >= 0))], (0, 400)
    began, ended = (100.0, "db", "1", "Latency", "", ""), (end, "db", "1")
    faults = Backdrop(
        (0, 400), is_imported=False, injected=(began,), cleared=(ended,), has_time_unit=False
    )
    known, unknown = (histories_of(*given, own)[0].tracks["value"].change for own in (faults, None))
    assert known[:3] == (shape, 100, end)
    assert known.p_value < unknown.p_value / 5


def test_lasting_rise_in_a_noisy_queue_is_never_flat():
    run = with_fault(fl.Latency(delay=0.5), 60, seed=28, median=0.069, sigma=1.3, workers=2)
    assert lab.trends(run).outcome != "not found"
    assert lab.trends(run.work("requests").select("time", "duration")).outcome != "not found"


def test_fastest_work_shows_a_step_that_queueing_hides():
    waits = np.random.default_rng(1).exponential(2, 41)[STARTS.astype(int) // 10]
    durations = noise() + waits * (np.arange(len(STARTS)) % 4 > 0) + (STARTS >= 100) / 2
    row = lab.trends(requests(durations)).frame["shape", "start", "value", "outcome"].row(0)
    assert row == pytest.approx(("step", 100, np.median(durations[1000:]), "found"))


def test_groups_are_drawn_under_their_headline():
    result = lab.trends(pl.DataFrame({"time": T, "value": T, "host": T % 2}), by="host")
    assert "gradually rose" in plot(result).finding


def test_tiny_drift_among_spikes_is_found():
    frame = pl.DataFrame(
        {"time": T, "x": 10 + T / 1000 + 50 * np.isin(T, [35, 85, 175, 215, 295, 345])}
    )
    assert lab.trends(frame).frame["slope"][0] == pytest.approx(0.001, rel=0.01)


def test_healthy_heavy_tails_get_no_caution_about_a_peak():
    def store(seed=1):
        sim = fl.Simulation(seed)
        db = fl.Backend(sim, "db", service_time=fl.lognormal(0.08, 1.5), concurrency=4)
        fl.Workload(sim, "web", fl.poisson(10), db.request)
        return sim

    runs = (lab.run(store, until=300, seed=seed) for seed in range(31, 41))
    assert sum(bool(lab.trends(run).cautions) for run in runs) <= 1


@pytest.mark.parametrize(("start", "cautions"), [(40, 1), (37, 0), (43, 0)])
def test_a_peak_during_a_fault_needs_no_confirmation(start, cautions):
    """The peak at 40–42 s is too short for `lab.anomalies`. The fault only marks a period."""
    sim = fl.Simulation(1)
    times = fl.exponential(0.05)
    db = fl.Backend(sim, "db", concurrency=20, service_time=times)
    fl.Workload(sim, "web", fl.poisson(10), db.request)
    fl.inject(sim, fl.Backend(sim, "spare", service_time=1), fl.Pause(start=start, duration=2))
    sim.call_at(40, lambda: setattr(db, "service_time", fl.exponential(0.5)))
    sim.call_at(42, lambda: setattr(db, "service_time", times))
    run = lab.run(sim, until=100)
    assert lab.anomalies(run).outcome == "not found"
    assert len(lab.trends(run).cautions) == cautions


def test_a_peak_that_other_seeds_do_not_have_gets_no_caution():
    """Errors do not slow this service, whose queue has random waves as the load nears its limit."""
    ramp = {"kind": "ramp", "start_rate": 3, "end_rate": 17, "duration": 300}
    scenario = {
        "name": "ramp",
        "description": "Errors under a rising load.",
        "seed": 111,
        "horizon": 300,
        "services": {
            "db": {
                "kind": "backend",
                "concurrency": 1,
                "service_time": {"kind": "exponential", "mean": 0.05},
            }
        },
        "workloads": {"web": {"arrivals": ramp, "call": ["db"]}},
        "faults": [
            {"kind": "error_rate", "service": "db", "start": 150, "duration": 30, "rate": 0.2}
        ],
    }
    run = lab.run(scenario)
    medians = lab.percentiles(run, window=7.5).frame
    peak = medians.row(medians["p50"].arg_max(), named=True)
    reruns = [
        lab.percentiles(lab.replay(run, seed=seed), start=peak["start"], end=peak["end"]).frame
        for seed in range(5)
    ]
    assert peak["p50"] > 2 * pl.concat(reruns)["p50"].median()
    assert not lab.trends(run).cautions


def test_a_stream_has_the_same_history_alone_and_beside_a_backlog():
    topic = Topic("web", "latency", "s")
    rising = as_work(STARTS, noise() * (1 + STARTS / 200), STARTS >= 0)
    backlog = as_work(STARTS, noise(2), STARTS >= 0).with_state(STARTS >= 350, State.DRAINING)
    subjects = [TrendSubject(topic, backlog), TrendSubject(topic, rising)]
    for subject, together in zip(subjects, histories_of(subjects, (0, 400)), strict=True):
        (alone,) = histories_of([subject], (0, 400))
        np.testing.assert_equal(together.tally.count, alone.tally.count)
        for metric, track in alone.tracks.items():
            np.testing.assert_equal(together.tracks[metric].windows.values, track.windows.values)
            assert together.tracks[metric].overall == track.overall
            assert together.tracks[metric].change[:5] == track.change[:5]
