"""The data that one run or dataframe contributes to a correlation analysis."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.analytics.analyses.correlations.best_lags import FEWEST_PAIRS
from foundation_lab.analytics.analyses.correlations.correlation_significance import varies
from foundation_lab.analytics.series import service_series, stream_series
from foundation_lab.analytics.series.grid import METRIC, SERVICE
from foundation_lab.analytics.stats.floats import DURATION_DIGITS
from foundation_lab.stream_metrics.metrics import KEY_LATENCIES

if TYPE_CHECKING:
    from collections import Counter
    from collections.abc import Collection, Mapping

    import polars as pl

    from foundation_lab.analytics.stats.floats import Numbers

LATENCIES: Final = KEY_LATENCIES

_METRICS: Final = {
    stream_series.RATE: "arrival_rate",
    stream_series.FAILURES: "error_rate",
    stream_series.LATENCY: "mean",
    stream_series.OPEN_WORK: "in_flight",
    service_series.OWN_TIME: "self_time",
    service_series.LOAD: "call_rate",
    service_series.ERRORS: "error_rate",
    service_series.OWN_ERRORS: "own_error_rate",
    service_series.REFUSALS: "rejections",
    service_series.QUEUE: "queue_length",
    service_series.LOSSES: "loss_rate",
}
"""Maps the measures of `time_series` to their names in results, where the two differ."""


class MetricSeries(NamedTuple):
    """One `metric` of a `subject` in each window, with NaN for gaps. Pairs refer to it by `name`.

    A dataframe column is measured separately for each stream, and can explain only that `owner`.
    So can a service's series that `is_of_own_calls`, which then replaces the one of all its calls.
    A series `is_offered` if the user named it as a possible explanation.
    """

    name: str
    subject: str
    metric: str
    role: str
    unit: str
    values: Numbers
    counts: Numbers
    owner: str | None = None
    is_offered: bool = False
    is_of_own_calls: bool = False

    @classmethod
    def of(cls, rows: pl.DataFrame) -> MetricSeries:
        """Build a series from its rows in `time_series`."""
        name, subject, measure, role, unit = (
            rows[column][0] for column in ("series", "subject", "measure", "role", "unit")
        )
        values, counts = rows["value"].to_numpy(), rows["count"].to_numpy()
        if role == METRIC:
            return cls(name, name, "value", role, unit, values, counts)
        metric = _METRICS.get(measure, measure)
        values = level_constant(values) if metric in {*LATENCIES, "self_time"} else values
        return cls(name, subject, metric, role, unit, values, counts)

    @property
    def is_inner_span(self) -> bool:
        """Whether it is a span's self time within the spans of its `owner`."""
        return self.owner is not None and self.role == SERVICE and not self.is_of_own_calls

    @property
    def known(self) -> Numbers:
        """The values without the gaps."""
        return np.asarray(self.values[np.isfinite(self.values)])

    @property
    def varies(self) -> bool:
        """Whether the series has at least two distinct values."""
        return varies(self.known)

    @property
    def spread(self) -> float:
        """The standard deviation of a latency, used to rank steady streams, or 0 otherwise."""
        return float(self.known.std()) if self.metric in LATENCIES and self.varies else 0.0

    @property
    def is_comparable(self) -> bool:
        """Whether the series has enough varying values to be correlated."""
        return len(self.known) >= FEWEST_PAIRS and self.varies


@dataclass(frozen=True)
class RunCorrelations:
    """The correlations in one run.

    Attributes:
        series: The series by name.
        pairs: Their correlations, with the columns of `pairs.PAIRS`.
        degradations: How much each stream metric degraded, by name. Empty if there are no streams,
            in which case all pairs are compared.
        origins: For each stream, its failures counted by origin. ``None`` means unknown.
        direct: The pairs that need no significance test; see `dependencies`.
        omitted: The number of stream metrics or series that were skipped as too many.
        callers: For each stream of an application's spans, the streams that wait for it.
        parts: For each stream of journeys, the streams that its journeys consist of.
    """

    series: Mapping[str, MetricSeries]
    pairs: pl.DataFrame
    degradations: Mapping[str, float] = field(default_factory=dict)
    origins: Mapping[str, Counter[str | None]] = field(default_factory=dict)
    direct: Collection[tuple[str, str]] = ()
    omitted: int = 0
    callers: Mapping[str, Collection[str]] = field(default_factory=dict)
    parts: Mapping[str, Collection[str]] = field(default_factory=dict)


def level_constant(durations: Numbers) -> Numbers:
    """Return the durations, rounded if they differ only by rounding errors."""
    rounded = durations.round(DURATION_DIGITS)
    return rounded if len(set(rounded[np.isfinite(rounded)])) == 1 else durations
