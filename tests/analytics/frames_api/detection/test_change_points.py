"""Change points, against a search through all divisions and on series whose changes are known."""

import numpy as np
import polars as pl
import pytest

from foundation_lab.analytics import change_points
from foundation_lab.analytics.stats.segmentation import best_division


def series(values):
    return pl.DataFrame({"time": np.arange(len(values)) * 60.0, "value": values})


def all_divisions(values, least, penalty):
    """Return the best division by dynamic programming over every part."""
    count = len(values)
    best, cuts = {0: -penalty}, {0: []}
    for end in range(least, count + 1):
        begins = [begin for begin in best if end - begin >= least]
        costs = {begin: np.var(values[begin:end]) * (end - begin) for begin in begins}
        options = [(best[begin] + cost + penalty, begin) for begin, cost in costs.items()]
        best[end], begin = min(options)
        cuts[end] = [*cuts[begin], end]
    return cuts[count][:-1]


def test_division_has_the_lowest_cost():
    chance = np.random.default_rng(2)
    for least in [2, 3, 5, 20] * 6:
        levels = np.repeat(chance.normal(0, 3, 6), chance.integers(3, 12, 6) + least // 2)
        values = levels + chance.normal(0, 1, len(levels))
        assert best_division(values, least, 5.0) == all_divisions(values, least, 5.0)


def test_constant_level_has_few_false_change_points():
    chance = np.random.default_rng(3)
    found = [len(change_points(series(chance.normal(5, 1, 100)))) for _ in range(200)]
    assert np.mean(np.array(found) > 0) < 0.05


def test_interval_contains_the_change_at_its_confidence_level():
    chance = np.random.default_rng(4)
    held = found = 0
    for _ in range(150):
        values = chance.normal(0, 1, 200) + 1.5 * (np.arange(200) >= 120)
        rows = change_points(series(values)).rows(named=True)
        if len(rows) == 1:
            found += 1
            held += rows[0]["low"] <= 120 * 60 <= rows[0]["high"]
    assert found > 140
    assert held / found > 0.92


def test_change_point_has_the_means_before_and_after():
    values = [1.0] * 20 + [5.0] * 30 + [2.0] * 10
    assert change_points(series(values)).select("time", "before", "after").rows() == [
        (1200, 1, 5),
        (3000, 5, 2),
    ]


PASSED = np.linspace(0, 1, 300)
GROWTHS = {
    "straight": PASSED,
    "square": PASSED**2,
    "exponential": np.exp(4 * PASSED - 4),
    "saturating": 1 - np.exp(-3 * PASSED),
}


def changes(values):
    return (change_points(series(values))["time"] // 60).to_list()


@pytest.mark.parametrize("noise", [0, 0.002, 0.02])
@pytest.mark.parametrize("shape", GROWTHS)
def test_smooth_growth_has_no_change(shape, noise):
    assert changes(np.random.default_rng(1).normal(GROWTHS[shape], noise)) == []


def test_growth_with_wandering_noise_has_no_change_and_the_caption_names_the_drift():
    rows = np.arange(600)
    wandering = np.random.default_rng(1).normal(0, 0.05, 600).cumsum()
    found = change_points(series(1000 + 2 * rows + 0.001 * rows**2 + wandering))
    assert found.is_empty()
    assert "drifts" in found._repr_html_()


@pytest.mark.parametrize(
    ("course", "expected"),
    [
        (PASSED + 0.2 * (PASSED > 0.6), [180]),
        ((2 * PASSED - 1).clip(0), [150]),
        ((4 * PASSED - 1).clip(0, 1), [75, 150]),
        (-np.abs(2 * PASSED - 0.8), [120]),
        ((4 * PASSED - 1).clip(0, 1) + 5 * (PASSED > 0.9), [75, 150, 270]),
    ],
    ids=["jump in growth", "start of a leak", "ramp", "peak", "ramp and step"],
)
def test_jumps_and_bends_of_a_drift_are_its_changes(course, expected):
    values = np.random.default_rng(1).normal(course, 0.01)
    assert changes(values) == pytest.approx(expected, abs=5)
    assert changes(1e9 + 1e3 * values) == changes(values)


def test_real_stairs_keep_their_steps():
    values = np.random.default_rng(1).normal(4.0 * (np.arange(200) // 25))
    assert changes(values) == pytest.approx(range(25, 200, 25), abs=1)


def test_date_column_gives_dates():
    values = [1.0] * 20 + [5.0] * 20
    frame = series(values).select(
        at=pl.datetime(2026, 1, 1) + pl.duration(seconds=pl.col("time")), value="value"
    )
    (change,) = change_points(frame, time="at").rows(named=True)
    assert str(change["time"]) == "2026-01-01 00:20:00"


@pytest.mark.parametrize("values", [[], [1.0], [1.0] * 50, [None, float("nan")]])
def test_series_without_changes_gives_no_rows(values):
    frame = series(pl.Series(values, dtype=pl.Float64))
    assert change_points(frame).columns == ["time", "low", "high", "before", "after"]
    assert change_points(frame).is_empty()


def test_the_column_may_have_any_name():
    load = pl.DataFrame({"time": range(40), "p50": [5, 6] * 10 + [9, 8] * 10})
    assert change_points(load, "p50")["time"].to_list() == [20]
