"""The statistics of a set of durations, and structs that have a field for each metric."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any, Final, TypeVar

import msgspec
import numpy as np
import polars as pl

from foundation_lab.analytics.results.description import Rate, Seconds, Share
from foundation_lab.recording.aggregates import aggregates
from foundation_lab.stream_metrics.measure import measure as measure_work
from foundation_lab.stream_metrics.metrics import LATENCIES, LATENCY_COLUMNS, METRICS, QUANTILES
from foundation_lab.stream_metrics.study import Study
from foundation_lab.stream_metrics.tally import Tally as WorkTally
from foundation_lab.units.values import COUNT, PER_SECOND, SECONDS, SHARE

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping

    from foundation_lab.stream_metrics.measure import Metrics


_Struct = TypeVar("_Struct", bound=msgspec.Struct)

_TYPES: Final[dict[str, Any]] = {COUNT: int, SECONDS: Seconds, PER_SECOND: Rate, SHARE: Share}


def with_metrics(names: Iterable[str]) -> Callable[[type[_Struct]], type[_Struct]]:
    """Return a decorator that gives a struct a field for each of these metrics that it lacks."""

    def extended(declared: type[_Struct]) -> Any:
        missing = [METRICS[name] for name in names if not hasattr(declared, name)]
        if not missing:
            return declared
        fields = [(each.name, _TYPES.get(each.unit, float) | None, None) for each in missing]
        module = declared.__module__
        return msgspec.defstruct(declared.__name__, fields, bases=(declared,), module=module)

    return extended


def known_figures(metrics: Metrics) -> dict[str, Any]:
    """Return the figures of a row of `measure`, with ``None`` for NaN."""
    return {name: None if math.isnan(value) else value for name, value in metrics.values.items()}


@with_metrics(LATENCIES)
class Latency(msgspec.Struct, frozen=True):
    """Statistics of a set of durations in seconds; ``None`` if the set is empty.

    Attributes:
        count: Number of durations.
        mean: Arithmetic mean.
        p50: Median; percentiles are interpolated as in `lab.percentiles`.
        p95: 95th percentile.
        p99: 99th percentile.
        max: Maximum.
    """

    count: int = 0
    mean: Seconds | None = None
    p50: Seconds | None = None
    p95: Seconds | None = None
    p99: Seconds | None = None
    max: Seconds | None = None

    @classmethod
    def of(cls, durations: pl.Series) -> Latency:
        """Return the statistics of some durations, ignoring missing values."""
        return _latencies_of([durations])[0]

    @classmethod
    def of_row(cls, metrics: Metrics, count: int) -> Latency:
        """Return the latencies in a row of `measure`."""
        figures = known_figures(metrics)
        return cls(count, **{name: figures[name] for name in LATENCIES})


def latencies(frame: pl.DataFrame, by: str, column: str = "duration") -> dict[str, Latency]:
    """Return the statistics of a column for each value of `by`, ignoring nulls."""
    groups = frame.group_by(by, maintain_order=True).agg(pl.col(column).cast(pl.Float64))
    return dict(zip(groups[by], _latencies_of(groups[column]), strict=True))


def _latencies_of(sets: Iterable[pl.Series]) -> list[Latency]:
    arrays = (durations.to_numpy().astype(np.float64) for durations in sets)
    tallies = [WorkTally.of_durations(values[~np.isnan(values)]) for values in arrays]
    study = Study.of(dict(enumerate(tallies)), (0, 0))
    rows = measure_work(study, "stream", metrics=("count", *LATENCIES)).rows
    return [Latency.of_row(row, row.count) for row in rows]


def latency_of(row: Mapping[str, Any]) -> Latency:
    """Return the statistics in a row of `Aggregates`. Percentiles that it lacks are ``None``."""
    sketched = {quantile: row.get(name) for name, quantile in aggregates.QUANTILES.items()}
    percentiles = {name: sketched.get(quantile) for name, quantile in QUANTILES.items()}
    return Latency(count=row["count"], mean=row["mean"], max=row["max"], **percentiles)


def metric_columns(names: Iterable[str]) -> str:
    """Return the `Description.columns` for the fields that `with_metrics` adds."""
    return ", ".join(f"{METRICS[name].label} = {name}" for name in names)


def percentile_columns(field: str, names: Iterable[str] = LATENCY_COLUMNS) -> str:
    """Return the `Description.columns` for the percentiles of a `Latency` field.

    >>> percentile_columns("wait", ["p50", "p99"])
    'p50 = wait.p50, p99 = wait.p99'
    """
    return ", ".join(f"{METRICS[name].label} = {field}.{name}" for name in names)
