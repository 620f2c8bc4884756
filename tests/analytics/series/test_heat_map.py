"""The heat map, against numpy."""

import numpy as np
import polars as pl
import pytest

from foundation_lab.analytics import heat_map


@pytest.fixture
def calls():
    chance = np.random.default_rng(7)
    return pl.DataFrame(
        {
            "time": chance.uniform(0, 600, 900),
            "service": chance.choice(["db", "web"], 900),
            "duration": np.round(chance.lognormal(0, 1, 900), 2),
            "outcome": chance.choice(["ok", "error", "rejected"], 900, p=[0.8, 0.1, 0.1]),
        }
    )


@pytest.mark.parametrize("bins", [10, [0.0, 0.5, 1.0, 3.0]])
def test_groups_share_the_bins_of_numpy(calls, bins):
    found = heat_map(calls, window=600, by="service", bins=bins)
    edges = np.histogram_bin_edges(calls["duration"], bins)
    for (service,), part in calls.partition_by("service", as_dict=True).items():
        counts = np.histogram(part["duration"], edges)[0]
        mine = found.filter(service=service)
        assert mine["count"].to_list() == counts.tolist()
        assert mine["low"].to_list() == pytest.approx(edges[:-1])


def test_logarithmic_intervals_have_equal_ratios_and_leave_out_zeros(calls):
    found = heat_map(
        pl.concat([calls, calls.with_columns(duration=0.0)]), window=600, bins=8, scale="log"
    )
    ratios = (found["high"] / found["low"]).to_list()
    assert ratios == pytest.approx([ratios[0]] * 8)
    assert found["count"].sum() == 900


def test_a_heat_map_is_the_histogram_of_each_window(calls):
    found = heat_map(calls, window="2m", bins=6)
    edges = np.histogram_bin_edges(calls["duration"], 6)
    counts = np.histogram2d(calls["time"], calls["duration"], [np.arange(0, 601, 120), edges])[0]
    assert found["count"].to_numpy().reshape(5, 6).tolist() == counts.tolist()
    assert found["time"].unique().sort().to_list() == [0, 120, 240, 360, 480]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"bins": 0}, "bins=0 .* integer >= 1"),
        ({"bins": [3, 1]}, "increasing order"),
        ({"scale": "square"}, "one of: linear, log"),
        ({"by": "low"}, "'low' is not a column"),
    ],
)
def test_impossible_intervals_are_refused(calls, options, message):
    with pytest.raises(ValueError, match=message):
        heat_map(calls, **options)
