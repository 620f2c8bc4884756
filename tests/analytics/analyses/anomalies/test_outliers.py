"""`lab.anomalies` on time series with spikes, cycles and noise."""

import numpy as np
import polars as pl
import pytest
from scipy.signal import lfilter

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.analytics.analyses.anomalies.novelty import _distances, novelty
from tests.experiments.harness.models import sweep_here

STEP = 300
DAY = 288


def series(values, step=STEP):
    return pl.DataFrame({"time": step * np.arange(len(values)), "value": values})


def periods(frame, **options):
    """Return the numbers of each anomaly's first row and of the row after its last."""
    found = lab.anomalies(frame, **options).frame.filter(outcome="found").sort("start")
    return [
        (start // STEP, start // STEP + count) for start, count in found["start", "count"].rows()
    ]


def starts(values):
    return [start for start, _ in periods(series(values))]


def wandering(chance, size):
    return np.exp(lfilter([0.5], [1, -0.8], chance.normal(size=size)))


@pytest.fixture
def chance():
    return np.random.default_rng(5)


def test_a_spike_and_a_shift_have_a_row_each(chance):
    values = chance.normal(100, 5, 4000)
    values[2500:2503] += 60
    values[3000:3400] += 80
    assert periods(series(values)) == [(2500, 2503), (3000, 3400)]


@pytest.mark.parametrize("size", [50, -50])
@pytest.mark.parametrize("spikes", [[200, 600, 1000, 1350], [100, 150, 260, 330, 420, 500]])
def test_a_spike_does_not_hide_the_next_ones(chance, spikes, size):
    values = chance.normal(10, 1, 1440)
    values[spikes] += size
    assert starts(values) == spikes


def test_a_weak_spike_does_not_hide_a_strong_one_soon_after(chance):
    values = chance.normal(10, 1, 3000)
    values[[2000, 2010]] += [9, 500]
    assert starts(values) == [2000, 2010]


def test_a_long_incident_does_not_hide_weaker_spikes(chance):
    values, spikes = chance.lognormal(0, 0.2, 1440), [530, 860, 1050, 1400]
    values[200:260] *= 50
    values[spikes] *= 10
    assert starts(values) == [200, *spikes]


@pytest.mark.parametrize("ground", ["cycle", "jump", "zero", "constant"])
def test_spikes_are_found_on_a_level_that_moves_or_has_no_noise(chance, ground):
    rows, spikes = np.arange(2880), [300, 940, 1400, 2000, 2650]
    values = {
        "cycle": chance.normal(50 + 20 * np.sin(rows / 1440 * 2 * np.pi)),
        "jump": chance.normal(10 + 40 * (rows >= 800)),
        "zero": np.zeros(2880),
        "constant": np.full(2880, 0.02),
    }[ground]
    values[spikes] += 50
    assert set(starts(values)) - {800} == set(spikes)


def test_a_spike_is_compared_with_the_values_just_before_it(chance):
    values = chance.normal(np.linspace(100, 1000, 3000))
    values[500] += 100
    found = lab.anomalies(series(values))
    assert found.frame["start", "baseline", "value"].rows() == [
        (500 * STEP, np.median(values[400:500]), values[500])
    ]
    assert " rose " in found.headline


@pytest.mark.parametrize("length", [1, 40])
def test_a_nightly_job_counts_once_and_an_extra_one_counts_too(chance, length):
    values = chance.normal(10, 1, 8 * DAY)
    for night in range(8):
        values[night * DAY + 200 :][:length] += 50
    values[6 * DAY + 100] += 90
    assert periods(series(values)) == [(200, 200 + length), (6 * DAY + 100, 6 * DAY + 101)]


def test_outages_at_irregular_times_all_count(chance):
    values, outages = chance.normal(10, 1, 3000), [300, 800, 1100, 1900, 2600]
    for start in outages:
        values[start : start + 40] -= 9
    assert periods(series(values)) == [(start, start + 40) for start in outages]


def test_a_missing_daily_peak_is_an_anomaly(chance):
    values = 20 + 10 * np.sin(np.arange(10 * DAY) / DAY * 2 * np.pi)
    values[8 * DAY : 8 * DAY + DAY // 2] = 20
    (start,) = [row for row in starts(chance.normal(values, 0.2)) if row > DAY]
    assert 8 * DAY <= start < 8 * DAY + 24


def test_a_spike_that_breaks_the_rhythm_is_an_anomaly():
    values = np.zeros(3000)
    values[50::50] = values[2010] = 20
    assert [row for row in starts(values) if row > 500] == [2010]


def test_a_step_on_a_slope_has_one_row_and_hides_no_later_spike(chance):
    values = chance.normal(np.linspace(10_000, 10_100, 3000))
    values[2000:] += 30
    values[2001:] += 100
    values[2500] += 200
    found = [period for period in periods(series(values)) if period[0] > 1500]
    assert found == [(2000, 3000), (2500, 2501)]


def test_a_shift_includes_its_flanks_and_its_recovery_has_no_row(chance):
    values = chance.normal(10, 0.1, 3000)
    values[2000:2300] = 5000
    values[[1998, 1999, 2300]] = 12
    assert periods(series(values)) == [(1998, 2301)]


def test_the_end_of_an_opening_shift_has_no_row(chance):
    values = chance.normal(10, 1, 1200)
    values[:100] -= 9
    assert periods(series(values)) == [(0, 100)]


@pytest.mark.parametrize(("size", "length"), [(300, 20), (1500, 100), (1500, 400), (8000, 300)])
@pytest.mark.parametrize("level", [0, 50, 1000])
def test_a_burst_of_variance_is_found(chance, size, length, level):
    values, begin = chance.normal(size=size), size * 3 // 5
    values[begin : begin + length] *= 8
    found = starts(level + values)
    assert begin <= found[0] < begin + 20
    assert found[-1] < begin + length


def test_an_oscillation_is_not_a_change_of_level(chance):
    values = chance.normal(50, 1, 1500)
    values[900:940] += np.tile([20, -20], 20)
    found = lab.anomalies(series(values)).frame
    assert found["start"].is_between(900 * STEP, 910 * STEP).all()
    assert found["value"].to_list() == values[(found["start"] // STEP).cast(int)].tolist() != []
    assert (found["count"] == 1).all()


def test_a_drop_that_also_swings_is_a_change_of_level(chance):
    values = chance.normal(50, 1, 1500)
    values[900:941] += np.resize([-30, 5], 41)
    assert (900, 941) in periods(series(values))


def test_a_dip_in_latency_is_no_anomaly(chance):
    values = chance.normal(100, 1, 500)
    values[300] = 10
    assert starts(values) == [300]
    assert periods(series(values).rename({"value": "latency_ms"})) == []


def test_a_clear_spike_is_found_among_many_series(chance):
    values = chance.normal(100, 1, 500)
    values[300] = 110
    others = {f"other{number}": 1 for number in range(99)}
    assert periods(series(values).with_columns(**others)) == [(300, 301)]


def test_a_short_wandering_series_has_no_chance_outliers(chance):
    found = [lab.anomalies(series(wandering(chance, 50))).frame for _ in range(20)]
    assert sum((rows["count"] < 5).any() for rows in found) <= 2


def test_a_new_extreme_must_stand_out_from_an_intermittent_past():
    values = np.tile([0.0] * 12 + [10.0] * 8, 50)
    values[[615, 815]] = 13, 30
    assert [row for row in starts(values) if row > 200] == [815]


def test_a_counter_has_an_anomaly_only_when_it_is_reset(chance):
    counts = chance.poisson(5, 2000).cumsum()
    assert starts(counts) == []
    counts[1200:] -= counts[1200]
    assert starts(counts) == [1200]


@pytest.mark.parametrize("shape", ["normal", "exponential", "lognormal", "poisson"])
def test_noise_has_no_anomaly(chance, shape):
    assert lab.anomalies(series(getattr(chance, shape)(size=5000))).outcome == "not found"


def test_counts_that_are_mostly_equal_have_no_bursts(chance):
    assert not any(starts(chance.poisson(0.6, 1500)) for _ in range(15))
    assert not any(starts(chance.normal(9, 0.45, 1500).round()) for _ in range(15))


def test_a_wandering_series_has_few_outliers_and_fewer_among_many(chance):
    values = wandering(chance, 10_000)
    alone = len(starts(values))
    beside_others = series(values).with_columns(**dict.fromkeys("abcdefghi", 1))
    assert len(periods(beside_others)) < alone / 2 < 10


def test_chance_outliers_of_a_sweep_are_no_finding():
    def model(seed):
        return series(wandering(np.random.default_rng(seed), 2000)).to_dict()

    assert all(len(lab.anomalies(pl.DataFrame(model(seed))).frame) for seed in range(5))
    assert lab.anomalies(sweep_here(model, seeds=range(5))).outcome == "not found"


def test_the_waits_of_a_healthy_queue_have_no_outliers():
    sim = fl.Simulation(1)
    jobs, db = fl.Queue(sim, "jobs"), fl.Backend(sim, "db", service_time=fl.exponential(0.07))
    fl.Consumer(sim, "worker", jobs, lambda _: db.request())
    fl.Workload(sim, "web", fl.poisson(10), lambda: jobs.publish("job"))
    run = lab.run(sim, until=100)
    assert lab.anomalies(run, series="queue.delivered.wait").outcome == "not found"


def test_frequent_cache_misses_are_no_anomalies(chance):
    assert starts(chance.normal(10, 1, 6000) + 100 * (chance.random(6000) < 0.015)) == []


@pytest.mark.parametrize("size", [40, 400])
def test_rounding_errors_are_no_anomaly(size):
    assert starts(np.diff(0.1 * np.arange(size))) == []


@pytest.mark.parametrize(("size", "row"), [(11, 10), (40, 25), (100, 50), (300, 0), (300, 30)])
def test_a_spike_is_found_early_or_in_a_short_series(chance, size, row):
    values = chance.normal(10, 1, size)
    values[row] += 30
    assert starts(values) == [row]
    assert not lab.anomalies(series(values)).cautions


def test_an_early_outlier_of_a_smooth_series_is_compared_with_what_follows():
    values = 100 + 50 * np.sin(np.arange(2000) / 300)
    values[3] += 40
    assert 3 in starts(values)


def test_a_spike_is_found_among_nulls_and_right_after_a_gap(chance):
    values = chance.normal(10, 1, 2000)
    values[::7] = np.nan
    values[[900, 1500]] += 30
    frame = series(values).fill_nan(None).filter(~pl.int_range(2000).is_between(500, 899))
    assert periods(frame) == [(900, 901), (1500, 1501)]


@pytest.mark.parametrize("unit", [1e-12, 1e12])
def test_the_unit_does_not_matter(chance, unit):
    values = wandering(chance, 3000)
    assert starts(unit * values) == starts(values) != []


def test_each_group_has_a_past_of_its_own(chance):
    small, large = chance.normal(10, 1, 500), chance.normal(1000, 1, 500)
    small[300] = 1000
    hosts = {"a": small, "b": large}
    frame = pl.concat(series(own).with_columns(host=pl.lit(name)) for name, own in hosts.items())
    found = lab.anomalies(frame, by="host").frame
    assert found["series", "start"].rows() == [("a", 300 * STEP)]


def test_a_new_extreme_is_scored_by_the_range_of_its_past():
    values = np.tile([10.0, 20, 15, 12], 100)
    values[300] = 25
    values[100:110] = 20  # an earlier new pattern, beside which this one is slight
    assert novelty(values, np.arange(400.0))[300] == pytest.approx(1.5 / 1.05)


def test_a_segment_is_about_as_far_from_its_past_as_from_the_nearest_segments(chance):
    values = chance.normal(size=2500)
    segments = np.lib.stride_tricks.sliding_window_view(values, 24)
    for number in (1049, 1113, 2073):  # each begins a batch, so its past ends right before it
        past = np.linalg.norm(segments[number - 1000 : number] - segments[number], axis=1)
        nearest = np.sort(past.reshape(40, 25).min(axis=1))[:2]
        assert _distances(values)[number + 23] == pytest.approx(nearest.mean())
