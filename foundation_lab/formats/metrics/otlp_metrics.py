"""Read OpenTelemetry's metrics as the series that Prometheus stores.

| metric | samples |
|---|---|
| gauge, sum | `name` |
| histogram | `name_bucket` with the label `le`, `name_sum`, `name_count` |
| summary | `name` with the label `quantile`, `name_sum`, `name_count` |

Buckets contain the counts of all lower ones. Sums and histograms that were exported as changes
(delta temporality) become totals.
"""

from __future__ import annotations

from functools import lru_cache
from itertools import accumulate
from typing import TYPE_CHECKING, Any, Final

import msgspec
import numpy as np

from foundation_lab.formats.otlp_values import Attributes, plain
from foundation_lab.formats.samples.parts import SampleSource, pairs_of
from foundation_lab.recording.metrics.prometheus_names import metric_name, target_labels
from foundation_lab.units.clock import LATEST

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping
    from pathlib import Path

    from foundation_lab.formats.contents import Contents

NO_VALUE: Final = 1
"""The flag of a point that marks its series as stale."""

CHANGES: Final = (1, "1", "AGGREGATION_TEMPORALITY_DELTA")


class _Quantile(msgspec.Struct, rename="camel"):
    quantile: float = 0.0
    value: float = 0.0


class _Point(msgspec.Struct, rename="camel"):
    time_unix_nano: int = 0
    start_time_unix_nano: int | None = None
    attributes: Attributes = None
    flags: int = 0
    as_double: float | str | None = None
    as_int: int | None = None
    count: int | None = None
    sum: float | None = None
    bucket_counts: list[int] | None = None
    explicit_bounds: list[float] | None = None
    quantile_values: list[_Quantile] | None = None


class _Data(msgspec.Struct, rename="camel"):
    data_points: list[_Point] | None = None
    aggregation_temporality: int | str | None = 0
    is_monotonic: bool = False


class _Metric(msgspec.Struct, rename="camel"):
    name: str = ""
    unit: str | None = None
    gauge: _Data | None = None
    sum: _Data | None = None
    histogram: _Data | None = None
    summary: _Data | None = None


_METRICS = msgspec.json.Decoder(_Metric, strict=False)


def read_metric(
    path: Path, resource: Mapping[str, Any], scope: str, contents: Contents, raw: msgspec.Raw
) -> None:
    """Add the values of a metric to the contents.

    The labels ``job``, ``instance`` and ``service`` come from `resource`, the attributes of the
    process that exported it. `scope` is the name of the library that measured.

    Raises:
        ValueError: The metric has no name, no time, or an unknown type.
    """
    metric = _METRICS.decode(raw)
    data = metric.gauge or metric.sum or metric.histogram or metric.summary
    if not metric.name or data is None:
        raise ValueError(
            f"{metric.name or 'unnamed metric'}: expected a gauge, sum, histogram or summary"
        )
    are_changes = data.aggregation_temporality in CHANGES
    service, target = resource.get("service.name"), target_labels(resource)
    kind = "counter" if data.is_monotonic else "gauge" if metric.gauge else "other"
    alias = metric_name(metric.name, metric.unit or "", kind)
    source, process = SampleSource(path, "export"), pairs_of(resource)
    for point in data.data_points or ():
        if not 0 < point.time_unix_nano <= LATEST:
            raise ValueError(f"{metric.name}: a data point has no timestamp")
        labels = {"service": service, **target, **plain(point.attributes)}
        # Forked workers have equal attributes, but each counts from its own start.
        start = None if are_changes or metric.gauge else point.start_time_unix_nano
        counter = pairs_of({"otel.scope.name": scope, "start_time": start or None})
        for suffix, more, value in _values(metric, point):
            contents.add_series(
                metric.name + suffix,
                {**labels, **more},
                [point.time_unix_nano],
                [None if point.flags & NO_VALUE else value],
                are_changes=are_changes,
                alias=alias + suffix,
                source=source,
                process=process,
                counter=counter,
            )


def _values(metric: _Metric, point: _Point) -> Iterator[tuple[str, dict[str, str], float]]:
    """Yield the suffix of the name, the additional labels and the value of each sample."""
    stale = point.flags & NO_VALUE
    if metric.gauge or metric.sum:
        value = point.as_double if point.as_int is None else point.as_int
        if value is not None or stale:
            yield "", {}, float(value or 0)
        return
    for each in point.quantile_values or ():
        yield "", {"quantile": _digits(each.quantile)}, each.value
    counts = point.bucket_counts or []
    count = sum(counts) if point.count is None else point.count  # protobuf leaves out zeros
    if metric.histogram:
        known = point.explicit_bounds if counts or not count else None
        bounds = [*map(_digits, known or ()), "+Inf"]
        totals = accumulate(counts) if counts else [count] * len(bounds)
        for bound, total in zip(bounds, totals, strict=True):
            yield "_bucket", {"le": bound}, float(total)
    if point.sum is not None or metric.summary or not count:
        yield "_sum", {}, point.sum or 0.0
    yield "_count", {}, float(count)


@lru_cache(maxsize=1000)  # each point repeats the bounds
def _digits(number: float) -> str:
    """Return a number with all its digits and no exponent."""
    return np.format_float_positional(number, trim="-")
