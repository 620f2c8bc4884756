import math

import numpy as np
import polars as pl
import pytest
from hypothesis import given, strategies as st
from scipy import stats

from foundation_lab.analytics import percentiles

FINITE = st.floats(min_value=-1e9, max_value=1e9)


@given(
    values=st.lists(FINITE, min_size=1, max_size=50),
    q=st.lists(st.sampled_from([0.0, 0.1, 0.5, 0.9, 0.999, 1.0]), min_size=1, unique=True),
)
def test_percentiles_agree_with_numpy(values: list[float], q: list[float]) -> None:
    row = percentiles(pl.DataFrame({"duration": values}), q=q).row(0)
    expected = [len(values), np.mean(values), min(values), max(values), *np.quantile(values, q)]
    assert row == pytest.approx(expected, rel=1e-9, abs=1e-6)


def test_columns_are_named_after_their_percentile() -> None:
    table = percentiles(pl.DataFrame({"duration": [1.0]}), q=(0.07, 0.5, 0.999, 0.9999))
    assert table.columns == ["count", "mean", "min", "max", "p7", "p50", "p99_9", "p99_99"]


def test_groups_are_in_order_of_first_appearance() -> None:
    calls = pl.DataFrame(
        {
            "service": ["web", "db", "web", None],
            "node": ["n1", "n1", "n1", "n2"],
            "duration": [1, 5, 3, 7],
        }
    )
    table = percentiles(calls, by=["service", "node"], q=(0.5,))
    assert table.select("service", "node", "count", "p50").rows() == [
        ("web", "n1", 2, 2.0),
        ("db", "n1", 1, 5.0),
        (None, "n2", 1, 7.0),
    ]


def test_null_and_nan_are_ignored() -> None:
    calls = pl.DataFrame({"duration": [None, 1.0, math.nan, 3.0]})
    assert percentiles(calls, q=(0.5,)).row(0) == (2, 2.0, 1.0, 3.0, 2.0)


def test_group_without_values_has_count_0_and_null_percentiles() -> None:
    calls = pl.DataFrame({"service": ["db"], "duration": [None]})
    assert percentiles(calls, by="service", q=(0.5,)).row(0) == ("db", 0, None, None, None, None)


def test_empty_frame_has_count_0() -> None:
    empty = pl.DataFrame(schema={"service": pl.String, "duration": pl.Float64})
    assert percentiles(empty, q=(0.5,)).row(0) == (0, None, None, None, None)
    assert percentiles(empty, by="service").is_empty()


@pytest.mark.parametrize("count", [1, 5, 40, 1000])
@pytest.mark.parametrize("q", [0.05, 0.5, 0.99])
def test_intervals_are_those_of_scipy(count: int, q: float) -> None:
    values = np.random.default_rng(count).lognormal(0, 1, count)
    calls = pl.DataFrame({"service": ["db"] * count, "duration": values})
    found = percentiles(calls, by="service", q=(q,), confidence=0.9)
    expected = stats.quantile_test(values, p=q).confidence_interval(0.9)
    ends = [None if math.isnan(end) else end for end in expected]
    assert list(found.row(0)[-2:]) == ends


def test_several_runs_get_the_intervals_of_each():
    rows = pl.DataFrame({"duration": range(1, 11)})
    found = percentiles({"before": rows}, q=0.5, confidence=0.95)
    assert found["p50_low", "p50_high"].row(0) == (2, 9)  # as in the tables of the sign test
