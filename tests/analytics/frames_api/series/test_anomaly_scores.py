"""Scores of anomalies, on series whose anomalies are known."""

import numpy as np
import polars as pl
import pytest

from foundation_lab.analytics import anomalies, anomaly_scores


def series(values, **columns):
    return pl.DataFrame({"time": np.arange(len(values)) * 60.0, "value": values, **columns})


def found(frame, **options):
    """Return the rows that are anomalies."""
    scores = anomaly_scores(frame, "value", **options)
    return np.flatnonzero(scores["score"].fill_null(0).to_numpy() > 1).tolist()


@pytest.fixture
def chance():
    return np.random.default_rng(5)


def test_spike_and_level_shift_are_detected(chance):
    values = chance.normal(100, 5, 4000)
    values[2500] += 60
    values[3400:] += 40
    flagged = found(series(values))
    assert 2500 in flagged
    assert any(3400 <= row < 3424 for row in flagged)
    assert len([row for row in flagged if 1200 <= row < 2500]) <= 2


@pytest.mark.parametrize("shape", ["normal", "exponential", "lognormal", "counts"])
def test_healthy_series_has_few_false_positives(chance, shape):
    draw = {
        "normal": lambda n: chance.normal(0, 1, n),
        "exponential": lambda n: chance.exponential(1, n),
        "lognormal": lambda n: chance.lognormal(0, 1, n),
        "counts": lambda n: chance.poisson(0.1, n),
    }[shape]
    assert len(found(series(draw(20_000)))) < 20_000 * 0.003


def test_lasting_fault_is_one_anomaly(chance):
    values = chance.normal(10, 1, 3000)
    values[2000:] += 40
    assert [row for row in found(series(values)) if row >= 2000] == [2000]


def test_value_outside_the_range_of_earlier_ones_is_an_anomaly(chance):
    values = chance.normal(10, 1, 3000)
    values[1900:2000] += chance.normal(0, 20, 100)  # unlike anything before and after
    values[2900] = 120
    assert 2900 in found(series(values))


def test_slow_growth_is_no_anomaly():
    assert [row for row in found(series(np.arange(3000.0))) if row > 200] == []


def test_rounding_errors_are_no_anomaly():
    values = np.full(400, 0.3)
    values[200] = 0.1 + 0.2  # 0.30000000000000004
    assert found(series(values)) == []


def test_regular_errors_are_no_anomaly():
    values = np.zeros(2000)
    values[::50] = 1
    assert [row for row in found(series(values)) if row > 200] == []


def test_weak_anomaly_does_not_mask_a_later_strong_one(chance):
    values = chance.normal(10, 1, 3000)
    values[2000] += 8
    values[2040] += 500
    flagged = found(series(values))
    assert {2000, 2040} <= set(flagged)


@pytest.mark.parametrize("size", [50, -50])
@pytest.mark.parametrize("spikes", [[200, 600, 1000, 1300], [100, 150, 260, 330, 420, 500]])
def test_spike_does_not_hide_the_next_ones(chance, spikes, size):
    values = chance.normal(10, 1, 1440)
    values[spikes] = 10 + size
    assert set(spikes) <= set(found(series(values)))
    assert set(spikes) <= set(anomalies(series(values), "value")["time"] // 60)


def test_long_and_strong_fault_does_not_hide_weaker_spikes(chance):
    latencies, spikes = chance.lognormal(0, 0.2, 1440), [500, 800, 1100, 1400]
    latencies[200:260] *= 50
    latencies[spikes] *= 10
    assert set(spikes) <= set(found(series(latencies)))


@pytest.mark.parametrize("ground", ["daily cycle", "jump", "no errors", "fixed latency"])
def test_spikes_are_seen_on_a_level_that_moves_or_has_no_noise(chance, ground):
    minutes, spikes = np.arange(2880), [300, 900, 1400, 2000, 2600]
    values = {
        "daily cycle": chance.normal(50 + 20 * np.sin(minutes / 1440 * 2 * np.pi)),
        "jump": chance.normal(40 * (minutes > 400)),
        "no errors": np.zeros(2880),
        "fixed latency": np.full(2880, 0.02),
    }[ground]
    values[spikes] += 50
    assert set(spikes) <= set(anomalies(series(values), "value")["time"] // 60)


def test_single_rare_events_are_no_spikes():
    counts = np.zeros(3000)
    counts[100::250] = 1
    assert found(series(counts)) == [100]


def test_nightly_job_is_an_anomaly_once_and_another_spike_is_one_too(chance):
    values = chance.normal(10, 1, 5 * 288)
    values[[200, 489, 775, 1064, 1200]] = 60
    every_five_minutes = series(values).with_columns(pl.col("time") * 5)
    assert [row for row in found(every_five_minutes) if values[row] == 60] == [200, 1200]


def test_frequent_cache_misses_are_no_spikes(chance):
    values = chance.normal(10, 1, 6000) + 100 * (chance.random(6000) < 0.015)
    assert len([row for row in found(series(values)) if row > 1200]) <= 5


def test_recovery_after_a_fault_is_no_anomaly(chance):
    values = chance.normal(10, 1, 3000)
    values[2000:2300] += 490
    flagged = found(series(values))
    assert any(2000 <= row < 2024 for row in flagged)
    assert [row for row in flagged if row >= 2324] == []


def test_daily_pattern_is_expected_and_its_absence_is_an_anomaly(chance):
    day = 10 * np.sin(np.linspace(0, 2 * np.pi, 288, endpoint=False))
    values = np.tile(day, 10) + chance.normal(0, 0.2, 2880)
    values[288 * 8 : 288 * 8 + 144] = chance.normal(0, 0.2, 144)
    flagged = [row for row in found(series(values)) if row > 576]
    assert flagged
    assert all(288 * 8 <= row < 288 * 8 + 168 for row in flagged)


def test_band_contains_the_expected_value(chance):
    values = chance.normal(10, 1, 3000)
    values[2500] = 90
    scores = anomaly_scores(series(values), "value")
    (spike,) = scores[2500].to_dicts()
    assert spike["low"] < spike["expected"] < spike["high"] < 90
    later = scores[1500:2500]
    inside = later.select(pl.col("value").is_between("low", "high").mean()).item()
    assert inside > 0.99


def test_result_has_the_frame_type_of_the_input(chance):
    frame = series(chance.normal(0, 1, 200))
    scores = anomaly_scores(frame, "value")
    assert anomaly_scores(frame.lazy(), "value").collect().equals(scores)
    pandas = anomaly_scores(frame.to_pandas(), "value")
    assert pandas["score"].dropna().tolist() == scores["score"].drop_nulls().to_list()


def test_text_dates_in_another_column_are_accepted(chance):
    frame = series(chance.normal(0, 1, 200))
    dated = frame.select(
        timestamp=pl.datetime_range(
            pl.datetime(2026, 1, 1), pl.datetime(2026, 1, 1, 3, 19), "1m", eager=False
        ).dt.to_string("%Y-%m-%d %H:%M:%S"),
        value="value",
    )
    scores = anomaly_scores(dated, "value", time="timestamp")["score"]
    assert scores.equals(anomaly_scores(frame, "value")["score"])


def test_groups_have_separate_scores_and_missing_values_have_none(chance):
    first, second = chance.normal(0, 1, 300), chance.normal(1000, 1, 300)
    mixed = np.column_stack([first, second]).ravel()
    frame = series(mixed, service=["a", "b"] * 300)
    by_service = anomaly_scores(frame, "value", by="service")
    alone = anomaly_scores(series(first), "value")["score"]
    assert by_service.filter(service="a")["score"].equals(alone)

    gaps = series([None, *first, float("nan")])
    assert anomaly_scores(gaps, "value")["score"][1:-1].equals(alone)


@pytest.mark.parametrize("rows", [0, 1, 57])
def test_short_series_has_no_scores(rows):
    scores = anomaly_scores(series([1.0] * rows), "value")
    assert scores["score"].null_count() == rows


@pytest.mark.parametrize(
    ("frame", "options", "message"),
    [
        ({"time": ["today"], "value": [1]}, {}, "'today' .* a date"),
        ({"time": [1], "value": ["a"]}, {}, "must be numeric, got String"),
        ({"at": [1], "value": [1]}, {}, "time='time' is not a column"),
        ({"time": [1], "value": [1], "score": [1]}, {}, "column 'score' conflicts"),
    ],
)
def test_invalid_input_is_rejected_with_a_remedy(frame, options, message):
    with pytest.raises(ValueError, match=message):
        anomaly_scores(pl.DataFrame(frame), "value", **options)


def test_input_must_be_a_frame():
    with pytest.raises(TypeError, match="DataFrame, got list"):
        anomaly_scores([1, 2], "value")
