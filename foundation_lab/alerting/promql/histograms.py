"""Functions of PromQL over histograms."""

from __future__ import annotations

from dataclasses import replace
from functools import lru_cache
from typing import TYPE_CHECKING, Final, cast

import numpy as np

from foundation_lab.alerting.promql.labels import Keys, without
from foundation_lab.alerting.promql.vectors import Vector, merged
from foundation_lab.telemetry.promql.expression import (
    Aggregation,
    Call,
    Expression,
    Operation,
)
from foundation_lab.telemetry.promql.selector import Selector, Subquery, Window

if TYPE_CHECKING:
    from foundation_lab.alerting.promql.blocks import Floats
    from foundation_lab.alerting.promql.labels import Labels
    from foundation_lab.alerting.promql.vectors import Fail

OF_NATIVE: Final = ("histogram_avg", "histogram_count", "histogram_sum")
"""The functions that Prometheus has for native histograms only."""


def classic_form(call: Call) -> Expression | None:
    """Return a function of native histograms as one of classic histograms with the same names.

    ``None`` if the call has no such form.

    >>> from foundation_lab.alerting.promql.parsing import parse
    >>> print(classic_form(parse("histogram_quantile(0.9, sum(rate(seconds[5m])))")))
    histogram_quantile(0.9, sum by (le) (rate(seconds_bucket[5m])))
    """
    *numbers, series = call.arguments
    try:
        if numbers:
            return Call(call.function, (*numbers, _classic(series, "_bucket")))
        if call.function == "histogram_avg":
            return _classic(series, "_sum") / _classic(series, "_count")
        return _classic(series, call.function.removeprefix("histogram")) * 1  # drops the name
    except LookupError:
        return None


def _classic(node: Expression, suffix: str) -> Expression:
    match node:
        case Selector() if node.name:
            return replace(node, name=node.name + suffix)
        case Window() | Subquery():
            return replace(node, series=cast("Selector", _classic(node.series, suffix)))
        case Call(function="rate" | "irate" | "increase" | "delta" | "last_over_time"):
            return replace(node, arguments=(_classic(node.arguments[0], suffix),))
        case Aggregation(operator="sum" | "avg") if "le" not in node.labels:
            labels = node.labels if node.without else (*node.labels, "le")
            return replace(node, series=_classic(node.series, suffix), labels=labels)
        case Operation(operator="+" | "-" | "or", on=False):
            return replace(
                node, left=_classic(node.left, suffix), right=_classic(node.right, suffix)
            )
    raise LookupError(node)


def of_buckets(name: str, numbers: Floats, vector: Vector, fail: Fail) -> Vector:
    """Return ``histogram_quantile`` or ``histogram_fraction``, interpolated within buckets.

    `numbers` has a row for each scalar argument.
    """
    function = _quantile if name == "histogram_quantile" else _fraction
    keys, histograms = _histograms_of(vector.keys)
    values = np.full((len(histograms), numbers.shape[1]), np.nan)
    present = np.zeros(values.shape, bool)
    for target, buckets in enumerate(histograms):
        bounds, rows = (np.array(part) for part in zip(*buckets, strict=True))
        there = vector.present[rows]
        present[target] = there.any(axis=0)
        if there.all():
            values[target] = function(numbers, bounds, vector.values[rows])
            continue
        # Buckets may be missing at some ticks: each set of existing buckets is a histogram.
        patterns, which = np.unique(there, axis=1, return_inverse=True)
        for number, pattern in enumerate(patterns.T):
            if pattern.any():
                ticks = np.flatnonzero(which.ravel() == number)
                counts = vector.values[rows][pattern][:, ticks]
                values[target, ticks] = function(numbers[:, ticks], bounds[pattern], counts)
    return merged(Vector(keys.unnamed, values, present), fail)


@lru_cache(maxsize=2**8)
def _histograms_of(keys: Keys) -> tuple[Keys, list[list[tuple[float, int]]]]:
    """Return the labels of histograms, and the upper bound and row of their buckets, ascending."""
    buckets: dict[Labels, list[tuple[float, int]]] = {}
    for row, labels in enumerate(keys):
        bound = _bound(dict(labels).get("le", ""))
        if bound is not None:
            buckets.setdefault(without(labels, ("le",)), []).append((bound, row))
    return Keys(buckets), [sorted(pairs) for pairs in buckets.values()]


def _bound(text: str) -> float | None:
    try:
        return float(text)
    except ValueError:
        return None


def _fraction(limits: Floats, bounds: Floats, counts: Floats) -> Floats:
    """Return the share of observations between two limits, from cumulative counts."""
    if bounds[-1] != np.inf:
        return np.full(limits.shape[1], np.nan)
    ends, rows = np.unique(bounds, return_index=True)
    counts = np.add.reduceat(counts, rows, axis=0)
    starts = [0.0 if ends[0] > 0 else -np.inf, *ends[:-1]]
    below = np.zeros(limits.shape)
    for start, end, count in zip(starts, ends, np.diff(counts, axis=0, prepend=0), strict=True):
        # The observations in a bucket of infinite width are at its infinite end.
        inside = limits > start if np.isinf(start) else (limits - start) / (end - start)
        below += count * np.where(limits >= end, 1.0, np.where(limits > start, inside, 0.0))
    found = np.maximum(below[1] - below[0], 0) / counts[-1]
    return np.where(np.isnan(limits).any(axis=0), np.nan, found)


def _quantile(numbers: Floats, bounds: Floats, counts: Floats) -> Floats:
    """Return a quantile from cumulative counts, one column for each tick."""
    share = numbers[0]
    if bounds[-1] != np.inf:
        return np.full(len(share), np.nan)
    distinct, begins = np.unique(bounds, return_index=True)
    counts = np.maximum.accumulate(np.add.reduceat(counts, begins, axis=0), axis=0)
    if len(distinct) < 2:
        return np.full(len(share), np.nan)
    whole = counts[-1]
    rank = share * whole
    reached = counts[:-1] >= rank
    bucket = np.where(reached.any(axis=0), reached.argmax(axis=0), len(distinct) - 1)
    ticks = np.arange(len(share))
    below = np.maximum(bucket - 1, 0)
    start = np.where(bucket > 0, distinct[below], 0.0)
    before = np.where(bucket > 0, counts[below, ticks], 0.0)
    found = start + (distinct[bucket] - start) * (
        (rank - before) / (counts[bucket, ticks] - before)
    )
    found = np.where((bucket == 0) & (distinct[0] <= 0), distinct[0], found)
    found = np.where(bucket == len(distinct) - 1, distinct[-2], found)
    found = np.where((whole == 0) | np.isnan(share), np.nan, found)
    return np.where(share < 0, -np.inf, np.where(share > 1, np.inf, found))
