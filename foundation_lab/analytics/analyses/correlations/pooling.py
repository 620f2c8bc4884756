"""Pools the correlations from several seeds. A single run passes through unchanged.

Two series may correlate by chance in one run, but not in the same way in most seeds. Correlations
are averaged as Fisher's z, which is approximately normally distributed.
"""

from __future__ import annotations

import math
from statistics import median, median_high
from typing import TYPE_CHECKING, Any, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.correlations.correlation_significance import SIGNIFICANT
from foundation_lab.analytics.analyses.correlations.pairs import IS_SIGNIFICANT, as_stated
from foundation_lab.analytics.streams.significance import mean_effect

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.analyses.correlations.evidence import RunCorrelations

POOLED: Final = {
    **dict.fromkeys(("first", "second"), pl.String),
    **dict.fromkeys(("lag", "correlation"), pl.Float64),
    "pairs": pl.Int64,
    **dict.fromkeys(("p_value", "low", "high"), pl.Float64),
    **dict.fromkeys(("significant", "is_repeat"), pl.Boolean),
    **dict.fromkeys(("agreeing", "seeds"), pl.Int64),
}

_NEGLIGIBLE: Final = 0.1
"""A weaker correlation explains less than 1 % of the variance.

With enough seeds, even two unrelated queues correlate significantly, because both start empty.
"""

_NEARLY_ONE: Final = 1 - 1e-9
"""Fisher's z of a perfect correlation is infinite."""


def pooled(settings: Sequence[Sequence[RunCorrelations]]) -> list[pl.DataFrame]:
    """Return the `POOLED` pairs for each setting, corrected for the total number of tests."""
    tables = [_of_setting([run.pairs for run in runs]) for runs in settings]
    tests = sum(table["p_value"].count() for table in tables)
    across = (pl.col("p_value") * tests).clip(upper_bound=1)
    # Two or three seeds have little power, but must not cancel what is significant in each alone.
    is_proved_alone = (pl.col("alone") < SIGNIFICANT) & (across >= SIGNIFICANT)
    is_one_run = pl.col("low").is_null()
    p_value = (
        pl.when(is_one_run).then("p_value").when(is_proved_alone).then("alone").otherwise(across)
    )
    matters = (pl.col("seeds") == 1) | (pl.col("correlation").abs() >= _NEGLIGIBLE)
    significant = pl.when(pl.col("p_value").is_not_null()).then(IS_SIGNIFICANT & matters)
    return [
        table.with_columns(p_value=p_value)
        .with_columns(significant=significant)
        .select(pl.col(name).cast(dtype) for name, dtype in POOLED.items())
        for table in tables
    ]


def _of_setting(runs: Sequence[pl.DataFrame]) -> pl.DataFrame:
    if runs and all(run.equals(runs[0]) for run in runs):  # identical runs are not replicates
        pairs = as_stated(runs[0]).drop_nulls("correlation")
        unknown = dict.fromkeys(("low", "high", "alone"), pl.lit(None, pl.Float64))
        seeds = len(runs)
        return pairs.with_columns(pl.col("pairs") * seeds, agreeing=seeds, seeds=seeds, **unknown)
    by_pair: dict[tuple[str, str], list[dict[str, Any]]] = {}
    for run in runs:
        for row in run.drop_nulls("unshifted").iter_rows(named=True):
            pair = row["first"], row["second"]
            if pair[::-1] in by_pair:  # which series comes first may differ between seeds
                by_pair[pair[::-1]].append(row | {"lag": -row["lag"]})
            else:
                by_pair.setdefault(pair, []).append(row)
    rows = [_of_pair(seeds, len(runs)) for seeds in by_pair.values()]
    return pl.DataFrame(rows, POOLED | {"alone": pl.Float64})


def _of_pair(rows: Sequence[dict[str, Any]], runs: int) -> dict[str, Any]:
    """Return a pooled row. `alone` is the p-value that most runs reach, if all agree in sign."""
    # The best of many lags is high by chance, so a lag counts only if it is clear in most seeds.
    lags = [row["lag"] if row["is_lag_clear"] else 0.0 for row in rows]
    lag = median(lags) if 2 * np.count_nonzero(lags) > len(rows) else 0.0
    values = [row["correlation" if lag and row["is_lag_clear"] else "unshifted"] for row in rows]
    scores = np.arctanh(np.clip(values, -_NEARLY_ONE, _NEARLY_ONE))
    *ends, p_value = mean_effect(scores, 1 - SIGNIFICANT)
    correlation, low, high = (None if end is None else math.tanh(end) for end in ends)
    agreeing = int((scores * scores.sum() > 0).sum())
    return rows[0] | {
        "lag": lag,
        "correlation": correlation,
        "pairs": sum(row["pairs"] for row in rows),
        "p_value": p_value,
        "alone": median_high(row["p_value"] for row in rows) if agreeing == runs else None,
        "low": low,
        "high": high,
        "is_repeat": 2 * sum(row["is_repeat"] for row in rows) >= len(rows),
        "agreeing": agreeing,
        "seeds": len(rows),
    }
