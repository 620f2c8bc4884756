"""The metrics of an imported recording as series."""

from __future__ import annotations

import re
import struct
from typing import TYPE_CHECKING, Final

import msgspec
import polars as pl

from foundation_lab.recording.manifest.schema import SAMPLE
from foundation_lab.recording.metrics.prometheus_names import Labels
from foundation_lab.telemetry.metrics.series import Series

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.recording.events import Events

_STALE: float = struct.unpack(">d", bytes.fromhex("7ff0000000000002"))[0]
"""The NaN with which Prometheus marks a series as stale."""


SAMPLE_COLUMNS: Final[dict[str, pl.DataType]] = {
    "metric": pl.String(),
    "labels": pl.String(),
    "value": pl.Float64(),
    "alias": pl.String(),
    "stale": pl.Boolean(),  # the sample is a stale marker
    "stale_after": pl.Float64(),  # seconds until the series ends, if it does so without a marker
}
"""The columns of an imported sample, beside its time."""


class ImportedSeries:
    """The metrics of an imported recording; a `SeriesSource`.

    Downloads have no stale markers, so a series is stale from its first missing step or scrape
    on; the column `stale_after` of its last sample says when. In a table with headings such as
    ``up{job="a"}``, this applies where another series has a value. Series of other tables, and
    those without a regular interval, last as long as the lookback.

    OpenTelemetry's metrics have the names that Prometheus gives them by default. There is no
    `target_info`, and a point flagged as having no value makes its series stale. If processes
    without a `service.instance.id` export a series at the same time, attributes that distinguish
    them, such as `k8s.pod.name`, become labels.

    | OpenTelemetry | in rules |
    |---|---|
    | counter `http.sent` in `By` | `http_sent_bytes_total`, also `http_sent` |
    | histogram `db.wait` in `s` | `db_wait_seconds_bucket`, `_sum`, `_count`; also without unit |
    | attribute `http.route` | label `http_route` |
    | `service.namespace` and `service.name` | labels `job` and `service` |
    | `service.instance.id` | label `instance` |

    A response that ends at most five minutes before the other files, and does not begin after them,
    may simply have been downloaded earlier. Its series therefore continue, with a note if it also
    covers a shorter period.

    Args:
        recording: A recording that `formats.read` returned, also after it was saved and loaded.

    Examples:
        >>> import polars as pl
        >>> from foundation_lab import formats
        >>> recording = formats.read_series(pl.DataFrame({"time": [0, 60], "depth": [3, 8]}))
        >>> [each.values for each in formats.ImportedSeries(recording).select("depth", 0, 60)]
        [[3.0, 8.0]]
    """

    def __init__(self, recording: Events) -> None:
        empty = pl.DataFrame(schema={"time": pl.Float64(), **SAMPLE_COLUMNS})
        found = [recording.frame(SAMPLE)] if SAMPLE in recording.counts else []
        samples = pl.concat([empty, *found], how="diagonal")
        markers = samples.drop_nulls("stale_after").with_columns(
            time=(pl.col("time") + pl.col("stale_after")).round(9), stale=pl.lit(value=True)
        )
        if len(markers):
            samples = pl.concat([samples, markers]).sort("time", maintain_order=True)
        self._samples = samples

    @property
    def names(self) -> list[str]:
        """The names of all metrics as the files have them, sorted."""
        return self._samples["metric"].unique().sort().to_list()

    def select(self, name: str, start: float, end: float) -> Iterator[Series]:
        """Yield the series of a metric, with their samples in ``start <= time <= end``.

        Args:
            name: The metric, or its name in Prometheus.
            start: Seconds since the beginning of the recording.
            end: Seconds since the beginning of the recording.
        """
        wanted = [each for each in self.names if name in {each, re.sub(r"[^\w:]", "_", each)}]
        named = pl.col("metric").is_in(wanted) | (pl.col("alias") == name)
        samples = self._samples.filter(named, pl.col("time").is_between(start, end))
        for part in samples.partition_by("metric", "labels", maintain_order=True):
            metric, text, alias = part.select("metric", "labels", "alias").row(0)
            labels = msgspec.json.decode(text, type=dict[str, str])
            values = part["value"].fill_null(float("nan")).to_list()  # NaN is stored as null
            for row in part["stale"].arg_true():
                values[row] = _STALE
            yield Series(
                metric if metric in wanted or alias == "value" else name,
                labels if alias is None else Labels.of(labels),
                part["time"].to_list(),
                values,
            )
