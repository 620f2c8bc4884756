"""Settings, their number, and their names in tables."""

from itertools import count

import numpy as np
import polars as pl
import pytest

from foundation_lab import lab
from foundation_lab.experiments.harness.settings import column, grid, labels, require_few_enough
from tests.experiments.harness.models import shop, sweep_here


def test_last_name_changes_fastest_and_numbers_of_numpy_become_plain():
    assert [tuple(each.values()) for each in grid({"a": [1, 2], "b": [3, 4]})] == [
        (1, 3),
        (1, 4),
        (2, 3),
        (2, 4),
    ]
    assert type(grid([{"a": np.int8(1)}])[0]["a"]) is int


@pytest.mark.parametrize(
    ("arguments", "text"),
    [
        ({"vary": dict.fromkeys("abc", range(1000))}, "1,000,000,000 settings"),
        ({"vary": [{}] * 100_001}, "100,001 settings"),
        ({"vary": {"a": count()}}, "a exceeds the limit"),
        ({"seeds": 10**9}, "1,000,000,000 runs"),
        ({"seeds": range(10**12)}, "seeds exceeds the limit"),
        ({"vary": {"a": range(1001)}, "seeds": range(1000)}, "1,001,000 runs"),
    ],
)
def test_too_many_runs_are_refused_before_any_is_planned(tmp_path, arguments, text):
    with pytest.raises(ValueError, match=text):
        sweep_here(shop(tmp_path), **arguments)


def test_limits_include_their_value_and_apply_to_sensitivity():
    require_few_enough(100_000, 10)
    with pytest.raises(ValueError, match="120,000 settings"):
        lab.sensitivity(max, {"a": (0, 1), "b": (0, 1)}, trajectories=40_000)


@pytest.mark.parametrize(
    ("name", "values", "dtype"),
    [
        ("x", [True, None], pl.Boolean),
        ("x", [-(2**63), None], pl.Int64),
        ("x", [2**63], pl.Float64),
        ("x", [1, 0.5], pl.Float64),
        ("x", [None], pl.Float64),
        ("variant", [None], pl.String),
        ("x", ["a", None], pl.String),
    ],
)
def test_column_has_the_narrowest_type(name, values, dtype):
    found = column(name, values)
    assert (found.dtype, found.to_list()) == (dtype, values)


def test_labels_stay_distinct():
    assert labels([{"a.size": 1, "b.size": None}, {}]) == ["a.size=1, b.size=null", "baseline"]
    assert labels([{"variant": None}, {"variant": "baseline"}]) == [
        "baseline (no variant)",
        "baseline",
    ]
