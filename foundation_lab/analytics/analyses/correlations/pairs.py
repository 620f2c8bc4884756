"""The table of correlated pairs in one run."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.analytics.analyses.correlations.correlation_significance import SIGNIFICANT

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.analyses.correlations.best_lags import Lagged
    from foundation_lab.analytics.stats.floats import Numbers

PAIRS: Final = {
    "first": pl.String,
    "second": pl.String,
    "lag": pl.Float64,
    "correlation": pl.Float64,
    "pairs": pl.Int64,
    "p_value": pl.Float64,
    "unshifted": pl.Float64,
    "is_lag_clear": pl.Boolean,
    "is_repeat": pl.Boolean,
}

IS_SIGNIFICANT: Final = (pl.col("p_value") < SIGNIFICANT).fill_null(value=False)


def table_of_pairs(
    names: Sequence[str], found: Lagged, window: float, **judged: Numbers
) -> pl.DataFrame:
    """Return the rows of some pairs; `judged` has their p-values and the last two columns."""
    labels = pl.Series(names, dtype=pl.String)
    columns = {
        "first": labels[found.pairs.first],
        "second": labels[found.pairs.second],
        "lag": found.pairs.lag * float(window),
        "correlation": found.correlation,
        "pairs": found.windows,
        "unshifted": found.unshifted,
    } | judged
    return pl.DataFrame({name: columns[name] for name in PAIRS}, PAIRS).fill_nan(None)


def as_stated(pairs: pl.DataFrame) -> pl.DataFrame:
    """Return the pairs as results state them: without the lags that are not clear."""
    return pairs.with_columns(
        lag=pl.when("is_lag_clear").then("lag").otherwise(0.0),
        correlation=pl.when("is_lag_clear").then("correlation").otherwise("unshifted"),
    )
