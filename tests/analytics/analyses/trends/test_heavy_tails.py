"""`lab.trends` finds drift in very skewed noise, and does not invent it."""

import numpy as np
import polars as pl
import pytest

from foundation_lab import lab

T = np.arange(1000.0)


def count_found(growth):
    frames = (
        pl.DataFrame({"time": T, "x": np.random.default_rng(seed).lognormal(growth * T / 1000, 2)})
        for seed in range(30)
    )
    return sum(lab.trends(frame).outcome == "found" for frame in frames)


@pytest.mark.parametrize("growth", [1, -1])
def test_drift_in_skewed_noise_is_found(growth):
    assert count_found(growth) >= 27


def test_skewed_noise_has_no_trend():
    assert count_found(0) <= 1
