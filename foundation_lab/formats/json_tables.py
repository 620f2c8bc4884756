"""Tables in JSON: the data frames of Grafana, and the metrics that CloudWatch's API returns."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Any

import msgspec
import polars as pl

from foundation_lab.formats.documents import documents

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping
    from pathlib import Path

    from foundation_lab.formats.contents import Contents


class _Config(msgspec.Struct):
    legend: str = msgspec.field(default="", name="displayNameFromDS")


class _Field(msgspec.Struct):
    name: str = ""
    type: str = ""
    labels: dict[str, str] | None = None
    config: _Config | None = None


class _Schema(msgspec.Struct, rename="camel"):
    name: str = ""
    ref_id: str = ""
    fields: list[_Field] = []


class _Values(msgspec.Struct):
    values: list[list[Any]] = []


class _Grafana(msgspec.Struct):
    """A data frame, or an answer of ``/api/ds/query`` that contains some."""

    schema: _Schema | None = None
    data: _Values | None = None
    frames: list[_Grafana] = []
    results: dict[str, _Grafana] = {}

    def tables(self, *, several: bool = False) -> Iterator[dict[str, list[Any]]]:
        for each in (*self.frames, *self.results.values()):
            yield from each.tables(several=several or len(self.results) > 1)
        if self.schema and self.data:
            name = self.schema.name or (self.schema.ref_id if several else "")
            headings = (_heading(each, name) for each in self.schema.fields)
            yield dict(zip(headings, self.data.values, strict=False))


class _CloudWatch(msgspec.Struct, rename="pascal"):
    """An answer of ``get-metric-data`` or ``get-metric-statistics``."""

    id: str = ""
    label: str = "value"
    timestamps: list[Any] = []
    values: list[Any] = []
    datapoints: list[dict[str, Any]] = []
    metric_data_results: list[_CloudWatch] = []

    def tables(self) -> Iterator[dict[str, list[Any]]]:
        ids = {(each.label, each.id) for each in self.metric_data_results}
        labels = Counter(label for label, _ in ids)
        for each in (*self.metric_data_results, self):
            selector = f'{{id="{each.id}"}}' if labels[each.label] > 1 else ""
            yield {"time": each.timestamps, each.label + selector: each.values}
        points = [
            point | (more if isinstance(more := point.get("ExtendedStatistics"), dict) else {})
            for point in self.datapoints
        ]
        statistics = set().union(*points) - {"Timestamp", "Unit", "ExtendedStatistics"}
        headings = {f'{self.label}{{statistic="{each}"}}': each for each in sorted(statistics)}
        columns = {"time": "Timestamp", **headings}
        yield {heading: [point.get(key) for point in points] for heading, key in columns.items()}


def json_tables(
    path: Path, text: bytes, contents: Contents, *, grafana: bool
) -> Iterator[pl.DataFrame]:
    """Yield the tables with rows in a file of Grafana or CloudWatch, with all columns as text."""
    kind: Any = _Grafana if grafana else _CloudWatch
    for position, document in documents(path, text, kind, contents):
        for columns in document.tables():
            if len(set(map(len, columns.values()))) > 1:
                contents.skip(path, position, f"columns of different lengths: {', '.join(columns)}")
            elif any(columns.values()):
                yield _frame(columns)


def _heading(field: _Field, frame: str) -> str:
    name = "time" if field.type == "time" else field.name
    if name == "Value":
        legend = field.config.legend if field.config and not field.labels else ""
        name = (legend or frame).partition("{")[0] or name
    labels = ",".join(f'{key}="{value}"' for key, value in (field.labels or {}).items())
    return f"{name}{{{labels}}}" if labels else name


def _frame(columns: Mapping[str, list[Any]]) -> pl.DataFrame:
    texts = {name: [v if v is None else str(v) for v in each] for name, each in columns.items()}
    return pl.DataFrame(texts, dict.fromkeys(texts, pl.String))
