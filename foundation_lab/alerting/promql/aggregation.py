"""Aggregates over the series of a vector, such as ``sum by (host)``."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, cast

import numpy as np

from foundation_lab.alerting.promql.labels import NAME, Keys, labels_of, only, without
from foundation_lab.alerting.promql.over_time import quantiles, rounded_off
from foundation_lab.alerting.promql.vectors import Vector, groups_of
from foundation_lab.telemetry.promql.notation import number_text

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.alerting.promql.blocks import Flags, Floats
    from foundation_lab.alerting.promql.labels import Labels
    from foundation_lab.telemetry.promql.expression import Aggregation, Text


def aggregated(vector: Vector, node: Aggregation, share: Floats | None, version: int) -> Vector:
    """Return an aggregate for each group of series; `share` is the parameter of ``quantile``."""
    functions = AGGREGATES if version == 2 else _OF_VERSION_3
    keys, groups = groups_of(vector.keys, node.labels, drop=node.without)
    ticks = vector.values.shape[1]
    values, present = np.empty((len(keys), ticks)), np.empty((len(keys), ticks), bool)
    for row, group in enumerate(groups):
        part, there = vector.values[group], vector.present[group]
        present[row] = there.any(axis=0)
        if share is not None:
            values[row] = quantiles(part.T, there.T, share)
        else:
            values[row] = functions[node.operator](part, there)
    return Vector(keys, values, present)


def extreme_series(vector: Vector, node: Aggregation, count: Floats) -> Vector:
    """Return the series with the largest values of each group (``topk``), or the smallest ones.

    Of series with the same value, those with the first labels are returned.
    """
    present = np.zeros_like(vector.present)
    for rows in groups_of(vector.keys, node.labels, drop=node.without)[1]:
        values, there = vector.values[rows], vector.present[rows]
        ranked = -values if node.operator == "topk" else values
        order = np.lexsort((ranked, np.isnan(values), ~there), axis=0)
        present[rows] = there & (np.argsort(order, axis=0) < np.trunc(count))
    return vector._replace(present=present)


def counted_values(vector: Vector, node: Aggregation) -> Vector:
    """Return the number of series with each value, which becomes a label (``count_values``)."""
    name, ticks = cast("Text", node.parameter).value, vector.values.shape[1]
    found: dict[Labels, Floats] = {}
    for labels, values, there in zip(*vector, strict=True):
        own = without(labels, (NAME, *node.labels)) if node.without else only(labels, node.labels)
        for value in np.unique(values[there]):
            same = np.isnan(values) if np.isnan(value) else values == value
            text = np.format_float_positional(value, trim="-")
            key = labels_of({**dict(own), name: text if np.isfinite(value) else number_text(value)})
            found.setdefault(key, np.zeros(ticks))[there & same] += 1
    counts = np.array(list(found.values())).reshape(-1, ticks)
    return Vector(Keys(found), counts, counts > 0)


def _sum(values: Floats, there: Flags) -> Floats:
    if values.shape[1] == 1:  # numpy would add a single column in another order than rows
        total = 0.0
        for value, is_there in zip(values[:, 0].tolist(), there[:, 0].tolist(), strict=True):
            total += value if is_there else 0.0
        return np.array([total])
    found: Floats = np.where(there, values, 0.0).sum(axis=0)
    return found


def _mean(values: Floats, there: Flags) -> Floats:
    """Return the mean, updated series by series: exact if all values are equal."""
    found = np.zeros(values.shape[1])
    count = np.zeros(values.shape[1])
    for value, is_there in zip(values, there, strict=True):
        count = count + is_there
        step = value / count - found / count
        step = np.where(np.isinf(found) & ((value == found) | np.isfinite(value)), 0.0, step)
        found = np.where(is_there, found + step, found)
    return found


def _variance(values: Floats, there: Flags) -> Floats:
    """Return the population variance by Welford's method."""
    found, count, squares = (np.zeros(values.shape[1]) for _ in range(3))
    for value, is_there in zip(values, there, strict=True):
        count = count + is_there
        first = is_there & (count == 1)  # no distance from the first value, even infinity
        found = np.where(first, value, found)
        distance = value - found
        centre = found + distance / count
        squares = np.where(is_there & ~first, squares + distance * (value - centre), squares)
        found = np.where(is_there, centre, found)
    return squares / count


def _compensated_sum(values: Floats, there: Flags) -> Floats:
    """Return the sum with its rounding errors added back (Kahan and Neumaier)."""
    values = np.where(there, values, 0.0)
    running = np.cumsum(values, axis=0)
    if len(values) < 3:
        return cast("Floats", running[-1])
    lost = np.cumsum(rounded_off(running[:-1], values[1:], running[1:]), axis=0)[-1]
    found: Floats = np.where(np.isfinite(lost), running[-1] + lost, running[-1])
    return found


def _compensated_mean(values: Floats, there: Flags) -> Floats:
    found: Floats = _compensated_sum(values, there) / there.sum(axis=0)
    overflown = ~np.isfinite(found) & there.any(axis=0)
    return np.where(overflown, _mean(values, there), found) if overflown.any() else found


def _finite_variance(values: Floats, there: Flags) -> Floats:
    """Return the population variance; NaN also if the only value is infinite or NaN."""
    return np.where((there & ~np.isfinite(values)).any(axis=0), np.nan, _variance(values, there))


AGGREGATES: Final[dict[str, Callable[[Floats, Flags], Floats]]] = {
    "sum": _sum,
    "avg": _mean,
    "min": lambda values, there: np.fmin.reduce(np.where(there, values, np.nan)),
    "max": lambda values, there: np.fmax.reduce(np.where(there, values, np.nan)),
    "count": lambda _, there: there.sum(axis=0).astype(float),
    "group": lambda _, there: np.ones(there.shape[1]),
    "stdvar": _variance,
    "stddev": lambda values, there: np.sqrt(_variance(values, there)),
}


_OF_VERSION_3: Final[dict[str, Callable[[Floats, Flags], Floats]]] = {
    **AGGREGATES,
    "sum": _compensated_sum,
    "avg": _compensated_mean,
    "stdvar": _finite_variance,
    "stddev": lambda values, there: np.sqrt(_finite_variance(values, there)),
}
