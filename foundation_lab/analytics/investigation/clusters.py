"""Periods in which unusual calls of one service cluster, although most requests are as always.

A fault of the payment service hardly moves the mean of all requests. Here, each call is marked as
unusual or not, and a scan statistic finds the period in which the share of marked calls is least
likely to be chance: the one with the largest likelihood ratio of two binomial shares to one.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.investigation.shapes import ENDPOINT, RARE
from foundation_lab.analytics.investigation.traces import IS_WAIT
from foundation_lab.analytics.investigation.worst_period import (
    MOST_WINDOWS,
    SHARE_OF_NORMAL,
    Period,
)

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.floats import Numbers

_FACTORS: Final = (20, 5)
"""By which factors a time exceeds its median to be marked. The larger one needs fewer calls."""

TIMES_USUAL: Final = 5
"""By which factor the share of marked calls must exceed that outside the period."""

_TINY: Final = 1e-9
_SHARE_OF_REQUEST: Final = 0.1
_FEWEST_WINDOWS: Final = 3
_FEWEST_BEFORE: Final = 10
"""The observations before a period that show what is usual."""

_FALSE_ALARMS: Final = 0.05


def slow_clusters(calls: pl.DataFrame) -> list[Period]:
    """Return when a service, or the transit to it, failed or took five times as long as usual.

    Args:
        calls: The result of `traced`.
    """
    keys, own = ["service", "callee"], pl.col("self_time")
    calls = calls.filter(~IS_WAIT).with_columns(own.fill_null(0))
    if calls["caller"].count():
        calls = calls.group_by(*keys, "request", maintain_order=True).agg(
            pl.col("time", "request_duration", "failed").max(), own.sum(), began=pl.min("time")
        )
    else:
        calls = calls.with_columns(began="time")
    # The median of the beginning is the usual time if a fault affects most calls of a service.
    beginning = own.head((pl.len() * SHARE_OF_NORMAL).cast(int).clip(_FEWEST_BEFORE))
    usual = pl.min_horizontal(each.median().over(keys) for each in (own, beginning))
    calls = calls.select(
        *keys, "request", "request_duration", "began", "time", "failed", own,
        factor=(own + _TINY) / (usual + _TINY),
    )  # fmt: skip
    matters = own > _SHARE_OF_REQUEST * pl.col("request_duration")
    marks = [pl.col("failed") | (matters & (pl.col("factor") > each)) for each in _FACTORS]
    return [
        period
        for rows in (_with_all_connections(calls), calls)
        for mark in marks
        # Calls that wait in one queue are slow together, so each window is one observation.
        for period in clusters_of(rows.with_columns(mark=mark), keys, independent=1)
    ]


def shape_clusters(steps: pl.DataFrame, *, missing: bool) -> list[Period]:
    """Return when the visits of an endpoint had another shape than before.

    Args:
        steps: The result of `steps_of`.
        missing: Whether to look for usual steps that are missing, or else for new ones.
    """
    marked = steps.with_columns(mark=pl.col("place").is_null() == missing, began="time")
    return clusters_of(marked, [*ENDPOINT, "step"], independent=5)


def _with_all_connections(parts: pl.DataFrame) -> pl.DataFrame:
    """Return one row for each request and service, with the geometric mean of the factors.

    A lack of CPU slows a service and all its connections, while a pause by chance hits only one.
    """
    incoming = parts.drop_nulls("callee").with_columns(service="callee")
    return (
        pl.concat([parts if len(incoming) else parts.clear(), incoming])
        .group_by("service", "request")
        .agg(
            pl.min("began"),
            pl.max("time", "request_duration", "failed"),
            pl.sum("self_time"),
            pl.col("factor").log().mean().exp(),
        )
        .with_columns(callee=pl.lit(""))
    )


def clusters_of(rows: pl.DataFrame, keys: Sequence[str], independent: int) -> list[Period]:
    """Return the significant cluster of each series that has one, the clearest first.

    Args:
        rows: `began`, `time` and `mark` of each observation.
        keys: The columns that identify a series.
        independent: The largest number of observations for which a window counts.
    """
    time = pl.col("time")
    window = ((time - time.min()) / (time.max() - time.min()) * MOST_WINDOWS).floor()
    windows = (
        rows.group_by(*keys, window=window)
        .agg(pl.min("began"), time.max(), pl.mean("mark"), count=pl.len().clip(0, independent))
        .filter(
            (pl.col("mark") > 0).sum().over(keys) >= _FEWEST_WINDOWS, pl.min("mark").over(keys) < 1
        )
        .sort(*keys, "window")
    )
    periods = []
    series = windows.partition_by(keys)
    for own in series:
        first, last, ratio = _scan(own["mark"].to_numpy(), own["count"].to_numpy().astype(float))
        # Bonferroni's correction: a cluster could begin in any window of any series.
        if ratio > np.log(len(series) * len(own) / _FALSE_ALARMS):
            start, end = own["began"][first], own["time"][last - 1]
            normal = (-np.inf, start), (float(np.nextafter(end, np.inf)), np.inf)
            periods.append(Period(start, end, normal, ratio, is_cluster=True))
    return sorted(periods, key=lambda period: -period.severity)


def _scan(shares: Numbers, counts: Numbers) -> tuple[int, int, float]:
    """Return the best range of windows and the logarithm of its likelihood ratio, or 0."""
    sums = np.pad(np.cumsum([shares * counts, counts, shares > 0], axis=1), ((0, 0), (1, 0)))
    first, last = np.triu_indices(len(shares) + 1, 1)
    hits, count, marked = sums[:, last] - sums[:, first]
    all_hits, total, _ = sums[:, -1]
    other_hits, others = all_hits - hits, total - count
    is_possible = (
        (marked >= _FEWEST_WINDOWS)
        & (sums[1, first] >= _FEWEST_BEFORE)
        & (sums[0, first] <= RARE * sums[1, first])
        & (others >= SHARE_OF_NORMAL * total)
        & (other_hits <= RARE * others)
        & (hits * others >= TIMES_USUAL * other_hits * count)
    )
    split = _likelihood(hits, count) + _likelihood(other_hits, others)
    ratios = np.where(is_possible, split - _likelihood(all_hits, total), 0.0)
    best = ratios.argmax()
    return int(first[best]), int(last[best]), float(ratios[best])


def _likelihood(hits: Numbers, count: Numbers) -> Numbers:
    """Return the logarithm of the largest binomial likelihood."""
    share = np.clip(hits / np.maximum(count, 1), 1e-12, 1 - 1e-12)
    return np.asarray(hits * np.log(share) + (count - hits) * np.log1p(-share))
