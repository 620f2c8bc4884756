"""Correlates every pair in a set of series, each at its best lag."""

from __future__ import annotations

import math
from typing import Final

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.correlations.best_lags import best_lags
from foundation_lab.analytics.analyses.correlations.compared_series import Compared
from foundation_lab.analytics.analyses.correlations.correlation_significance import (
    SIGNIFICANT,
    Significance,
)
from foundation_lab.analytics.analyses.correlations.evidence import MetricSeries, RunCorrelations
from foundation_lab.analytics.analyses.correlations.pairs import PAIRS, table_of_pairs
from foundation_lab.analytics.series.grid import METRIC
from foundation_lab.analytics.toolkit import NUMBER

_MOST_LAGS: Final = 60
"""The lags that are tried in each direction by default. Each one makes the test stricter."""

_VALUES_PER_LAG: Final = 4
"""The default lags also reach at most a quarter of the series, so that most values have a pair."""

_EXACT: Final = 0.9999
"""Measured series correlate less than this. From here on, one is computed from the other, as the
idle share is from the busy one."""


def compare_all(compared: Compared, max_lag: float | None) -> RunCorrelations:
    """Return the correlations of all pairs of some series."""
    series = {}
    for column in compared.series:
        name, values = column.name, column.cast(pl.Float64).to_numpy()
        unit = compared.units.get(name, NUMBER)
        series[name] = MetricSeries(name, name, "value", METRIC, unit, values, np.isfinite(values))
    return RunCorrelations(series, _all_pairs(compared, max_lag))


def lag_steps(max_lag: float | None, window: float, windows: int) -> int:
    """Return the largest lag to try, in windows."""
    if max_lag is None:
        return min(_MOST_LAGS, windows // _VALUES_PER_LAG)
    return min(math.floor(max_lag / window + 1e-9), max(windows - 1, 0))


def _all_pairs(compared: Compared, max_lag: float | None) -> pl.DataFrame:
    """Return each pair of series at its best lag, the most significant first."""
    steps = lag_steps(max_lag, compared.window, compared.series.height)
    values, names = compared.values(steps), compared.series.columns
    if len(values) < 2 or not values.size:
        return pl.DataFrame(schema=PAIRS)
    found = best_lags(values, steps)
    tried = (2 * steps + 1) * len(found.correlation)
    test = Significance(values)
    chances = test.p_values(found.pairs, found.correlation, found.windows, tried)
    pairs = table_of_pairs(
        names,
        found,
        compared.window,
        p_value=chances,
        is_lag_clear=test.better_lags(found) & (chances < SIGNIFICANT),
        is_repeat=np.abs(found.unshifted) >= _EXACT,
    )
    by_strength = ["p_value", pl.col("correlation").abs()]
    return pairs.sort(by_strength, descending=[False, True], nulls_last=True, maintain_order=True)
