import math

import numpy as np
import polars as pl
import pytest
from foundation_lab.analytics.frames_api.detection.trailing_spread import trailing_spread
from hypothesis import given, strategies as st
from scipy import stats

from foundation_lab.analytics import anomalies

SEED = 20_260_105
QUIET = [9.0, 10.0, 11.0, 10.0, 9.0, 10.0, 11.0, 10.0, 9.0, 11.0]


def series(values: list[float]) -> pl.DataFrame:
    return pl.DataFrame({"time": [float(row) for row in range(len(values))], "value": values})


def test_scores_agree_with_median_and_mad_of_the_preceding_window() -> None:
    rng = np.random.default_rng(SEED)
    time = np.cumsum(rng.exponential(1.0, 300))
    value = rng.standard_t(2, 300)
    found = anomalies(pl.DataFrame({"time": time, "value": value}), "value", 50.0)
    expected = []
    for t, x in zip(time, value, strict=True):
        past = value[(time >= t - 50.0) & (time < t)]
        if len(past) >= 10:
            mad = stats.median_abs_deviation(past)
            score = (x - np.median(past)) / (1.4826 * mad)
            if abs(score) >= 3.5:
                expected.append((t, np.median(past), score, len(past)))
    rows = found.select("time", "baseline", "score", "points").rows()
    assert len(rows) > 5
    assert np.asarray(rows) == pytest.approx(np.asarray(expected))


def test_spike_has_a_signed_score() -> None:
    found = anomalies(series([*QUIET, 50.0, 10.0, -30.0]), "value")
    assert found["value"].to_list() == [50.0, -30.0]
    assert [math.copysign(1, score) for score in found["score"]] == [1, -1]


def test_baseline_excludes_points_at_the_same_instant() -> None:
    frame = pl.DataFrame({"time": [*map(float, range(10)), 10.0, 10.0], "value": [*QUIET, 90, 90]})
    found = anomalies(frame, "value")
    assert found["points"].to_list() == [10, 10]
    assert found["baseline"].to_list() == [10.0, 10.0]


def test_baseline_includes_points_up_to_exactly_one_window_old() -> None:
    found = anomalies(series([*QUIET, 50.0]), "value", window=5.0, min_points=5)
    assert found["points"].to_list() == [5]


def test_no_scores_below_min_points() -> None:
    assert anomalies(series([*QUIET[:9], 50.0]), "value").is_empty()
    assert anomalies(series([*QUIET, 50.0]), "value").height == 1


def test_anomalies_within_the_refractory_period_share_an_episode() -> None:
    times = [*map(float, range(10)), 10.0, 12.0, 14.9, 15.0, 40.0]
    frame = pl.DataFrame({"time": times, "value": [*QUIET, 90.0, 91.0, 92.0, 93.0, 94.0]})
    found = anomalies(frame, "value", refractory=5.0)
    assert found["episode"].to_list() == [0, 0, 0, 1, 2]
    assert found.filter("is_start")["time"].to_list() == [10.0, 15.0, 40.0]


def test_refractory_period_is_exact_despite_float_rounding() -> None:
    times = [row / 100 for row in range(10)]
    frame = pl.DataFrame({"time": [*times, 0.1, 0.3], "value": [*QUIET, 90.0, 90.0]})
    assert anomalies(frame, "value", refractory=0.2)["is_start"].to_list() == [True, True]


def test_without_a_refractory_period_every_anomaly_starts_an_episode() -> None:
    found = anomalies(series([*QUIET, 90.0, 91.0]), "value")
    assert found["is_start"].to_list() == [True, True]


def test_mean_absolute_deviation_replaces_a_mad_of_0() -> None:
    found = anomalies(series([5.0] * 9 + [15.0, 25.0]), "value", min_points=10)
    assert found["spread"].to_list() == pytest.approx([1.2533 * 1.0])
    assert found["score"].to_list() == pytest.approx([20.0 / 1.2533])


def test_mad_caused_by_float_rounding_counts_as_0() -> None:
    noisy = [0.3, 0.1 + 0.2] * 4
    found = anomalies(series([*noisy, 1.3, 1.3, 2.3]), "value", threshold=1.0)
    assert found["spread"].to_list() == pytest.approx([1.2533 * 0.2])


def test_change_after_constant_values_scores_infinity() -> None:
    found = anomalies(series([5.0] * 10 + [6.0]), "value")
    assert found["score"].to_list() == [math.inf]


def test_float_rounding_around_a_constant_is_no_anomaly() -> None:
    ticks = [0.1 * row for row in range(200)]
    steps = np.diff(ticks).tolist()
    assert len(set(steps)) > 1
    assert anomalies(series(steps), "value").is_empty()


@given(st.floats(-1e6, 1e6), st.integers(2, 40))
def test_a_constant_series_has_no_anomalies(value: float, rows: int) -> None:
    assert anomalies(series([value] * rows), "value", min_points=2).is_empty()


def test_groups_have_separate_baselines_and_rows_are_in_time_order() -> None:
    fast = series([*QUIET, 50.0]).with_columns(service=pl.lit("fast"))
    slow = series([100 * value for value in QUIET] + [1000.0]).with_columns(service=pl.lit("slow"))
    frame = pl.concat([slow, fast]).sort("time", maintain_order=True)
    found = anomalies(frame, "value", by="service")
    assert found.select("service", "value", "episode").rows() == [("fast", 50.0, 0)]
    both = frame.with_columns(
        value=pl.when(pl.col("value") == 1000.0, pl.col("time") == 10.0)
        .then(9e9)
        .otherwise("value")
    )
    assert anomalies(both, "value", by="service")["service"].to_list() == ["slow", "fast"]


def test_null_and_nan_are_ignored() -> None:
    found = anomalies(series([*QUIET, math.nan, 50.0]).with_columns(value=pl.col("value")), "value")
    assert found["points"].to_list() == [10]


def test_result_without_anomalies_has_all_columns() -> None:
    nothing = anomalies(series(QUIET).clear(), "value", by="time")
    assert nothing.columns == [
        "time",
        "value",
        "baseline",
        "spread",
        "score",
        "points",
        "episode",
        "is_start",
    ]
    assert nothing.schema["is_start"] == pl.Boolean


def by_hand(ticks, values, period):
    """Return what numpy makes of each window."""
    ticks, values = np.array(ticks), np.array(values, dtype=float)
    for tick in ticks:
        window = values[(ticks >= tick - period) & (ticks < tick)]
        if not len(window):
            yield math.nan, math.nan, 0
            continue
        deviations = np.abs(window - np.median(window))
        spread = np.median(deviations) * 1.4826
        if spread <= 1e-9 * abs(np.median(window)):
            spread = deviations.mean() * 1.2533
        yield np.median(window), spread, len(window)


@given(
    rows=st.lists(
        st.tuples(st.integers(0, 40), st.integers(-9, 9) | st.floats(-9, 9)), max_size=40
    ),
    period=st.integers(1, 50),
)
def test_it_is_the_median_and_the_spread_of_each_window(rows, period):
    rows.sort(key=lambda row: row[0])
    ticks, values = [row[0] for row in rows], [float(row[1]) for row in rows]
    found = list(trailing_spread(ticks, values, period))
    assert found == [pytest.approx(row, nan_ok=True) for row in by_hand(ticks, values, period)]


@pytest.mark.parametrize("kind", ["latencies", "counts"])
def test_healthy_skewed_values_have_few_anomalies(kind: str) -> None:
    rng = np.random.default_rng(SEED)
    values = rng.lognormal(0, 1, 5000) if kind == "latencies" else rng.poisson(0.3, 5000)
    healthy = series(values.tolist())
    assert anomalies(healthy, "value").height < 0.005 * len(healthy)
    assert anomalies(healthy, "value", 300).height > 0.03 * len(healthy)
    healthy[4000, "value"] = 100.0
    assert anomalies(healthy, "value")["value"].max() == 100


def test_selected_rows_have_the_scores_of_the_whole_series() -> None:
    rng = np.random.default_rng(SEED)
    frame = series([*rng.normal(0, 1, 500), 30.0, *rng.normal(0, 1, 500)])
    found, whole = anomalies(frame, "value"), anomalies(frame, "value", 300)
    assert 30.0 in found["value"]
    columns = ["time", "baseline", "spread", "score", "points"]
    assert set(found.select(columns).rows()) <= set(whole.select(columns).rows())
