"""Read series in the JSON of Prometheus' API and of the programs that share it.

| program | JSON |
|---|---|
| ``/api/v1/query_range`` and ``/api/v1/query`` | an answer with ``resultType`` and ``result`` |
| ``promtool query -o json``, client libraries | the list in ``result`` alone |
| ``/api/v1/export`` of VictoriaMetrics | a line for each series, with ``timestamps`` in ms |
"""

from __future__ import annotations

import math
import re
from typing import TYPE_CHECKING, Any, Final

import msgspec

from foundation_lab.formats.documents import documents
from foundation_lab.formats.samples.parts import UNNAMED, SampleSource
from foundation_lab.units.clock import LATEST

if TYPE_CHECKING:
    from collections.abc import Iterable
    from pathlib import Path

    from foundation_lab.formats.contents import Contents

_OF_VICTORIA_METRICS: Final = re.compile(rb'"(?:isPartial|seriesFetched)"\s*:')
"""Keys that only the answers of VictoriaMetrics have. Its only NaN is the stale marker."""

_BARE_WORD: Final = re.compile(rb'"(?:[^"\\]|\\.)*"|(NaN|[+-]?Inf)')
"""A text, or a value that is not valid JSON but occurs in older exports of VictoriaMetrics."""


class _Series(msgspec.Struct):
    metric: dict[str, str]
    values: list[Any] | None = None
    value: Any = None
    timestamps: list[Any] | None = None
    histograms: list[Any] | None = None
    histogram: Any = None


class _Data(msgspec.Struct, rename="camel"):
    result_type: str
    result: list[msgspec.Raw]


_SERIES = msgspec.json.Decoder(_Series)


def read_prometheus(path: Path, text: bytes, contents: Contents) -> None:
    """Add the samples in answers to the contents; arguments as for `documents`."""
    nan_is_stale = _OF_VICTORIA_METRICS.search(text) is not None
    for position, data in documents(path, text, _Data, contents):
        contents.count(path, "answers without a series", not data.result)
        if data.result and data.result_type not in {"matrix", "vector"}:
            contents.skip(path, position, f"result type {data.result_type} contains no time series")
            continue
        # The vectors in a file are the steps of one period.
        source = SampleSource(path, "answer", position if data.result_type == "matrix" else "")
        for number, raw in enumerate(data.result, start=1):
            where = f"{position}, series {number}"
            with contents.skipping(path, where):
                _add(_SERIES.decode(raw), source, where, contents, nan_is_stale=nan_is_stale)


def read_listed_series(path: Path, text: bytes, contents: Contents) -> None:
    """Add series that are not wrapped in an answer; arguments as for `documents`."""
    if re.search(rb"[\[,](?:NaN|[+-]?Inf)[,\]]", text):
        text = _BARE_WORD.sub(lambda found: b'"%s"' % found[1] if found[1] else found[0], text)
    for position, series in documents(path, text, _Series, contents):
        is_export = series.timestamps is not None
        is_whole_file = is_export or series.values is None
        source = SampleSource(path, "answer", "" if is_whole_file else position.rpartition(",")[0])
        _add(series, source, position, contents, nan_is_stale=is_export)


def _add(
    series: _Series, source: SampleSource, where: str, contents: Contents, *, nan_is_stale: bool
) -> None:
    labels = dict(series.metric)
    name = labels.pop("__name__", UNNAMED)
    native = len(series.histograms or ()) + (series.histogram is not None)
    if native:
        reason = (
            f"{name} is a native histogram, which is not supported; query histogram_quantile or "
            "histogram_count instead"
        )
        contents.skip(source.path, where, reason, native)
    points: Iterable[Any] = series.values or ()
    unit, per_unit = "seconds", 1000
    if series.timestamps is not None:
        if len(series.timestamps) != len(series.values or ()):
            contents.skip(source.path, where, "the values and timestamps differ in length")
            return
        points = zip(series.timestamps, ("NaN" if v is None else v for v in points), strict=True)
        unit, per_unit = "milliseconds", 1
    elif series.values is None and not native:
        points = [series.value]
    times: list[int] = []
    values: list[float | None] = []
    for place, point in enumerate(points, start=1):
        try:
            time, value = _sample(point, per_unit)
        except (TypeError, ValueError, LookupError, OverflowError):
            reason = f"expected a timestamp in {unit} and a value, got {point!r}"
            contents.skip(source.path, f"{where}, value {place}", reason)
        else:
            times.append(time)
            values.append(None if nan_is_stale and math.isnan(value) else value)
    contents.add_series(name, labels, times, values, source=source)


def _sample(point: Any, milliseconds_per_unit: int) -> tuple[int, float]:
    """Return the time in nanoseconds, and the value."""
    time = round(float(point[0]) * milliseconds_per_unit) * 1_000_000
    if abs(time) > LATEST:
        raise ValueError("the timestamp is after the year 2262")
    return time, float(point[1])
