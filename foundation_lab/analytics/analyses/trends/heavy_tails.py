"""Tests a series for drift if a few huge values would decide its means."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.trends.fitting import likelihood_of
from foundation_lab.analytics.analyses.trends.templates import LINE_PENALTY, Shape
from foundation_lab.analytics.stats.floats import rescaled

if TYPE_CHECKING:
    from foundation_lab.analytics.analyses.trends.change import TrendChange
    from foundation_lab.analytics.stats.floats import Numbers

_HEAVY: Final = 1.5
"""A heavy tail makes the standard deviation this many interquartile ranges, twice the normal."""


def has_heavy_tail(values: Numbers) -> bool:
    """Return whether values vary far more than their middle half suggests."""
    values = rescaled(values)  # their squares may overflow
    low, high = np.quantile(values, [0.25, 0.75])
    return bool(high > low and values.std() > _HEAVY * (high - low))


def tested_by_ranks(change: TrendChange, values: Numbers) -> TrendChange:
    """Raise the score of a gradual change to that of a line through the ranks of all values.

    Ranks are less noisy than medians, and are numerous enough to tell a drift from slow noise.
    """
    if change.fit is None or change.shape is not Shape.GRADUAL:
        return change
    ranks, line = pl.Series(values).rank().to_numpy(), np.arange(len(values), dtype=float)
    score = likelihood_of(ranks, line) - likelihood_of(ranks, np.zeros_like(line)) - LINE_PENALTY
    return change._replace(fit=change.fit._replace(score=max(score, change.fit.score)))
