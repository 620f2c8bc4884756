"""The statistics of durations."""

import math

import numpy as np
import polars as pl
import pytest

from foundation_lab.analytics.streams.latency import Latency, latencies


@pytest.mark.parametrize("count", [0, 1, 2, 17, 1000])
def test_latency_of_one_series_has_the_bits_of_the_grouped_one(count):
    values = [*np.random.default_rng(count).exponential(size=count).tolist(), None, math.nan]
    frame = pl.DataFrame({"duration": pl.Series(values, dtype=pl.Float64), "client": "web"})
    assert Latency.of(frame["duration"]) == latencies(frame, "client")["web"]
