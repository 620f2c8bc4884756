"""Change points, against a search through all divisions and on series whose changes are known."""

import numpy as np
import polars as pl
import pytest

from foundation_lab.analytics import change_points
from foundation_lab.analytics.series.segmentation import best_division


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
