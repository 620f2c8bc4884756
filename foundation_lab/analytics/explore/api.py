"""The four analyses as `lab` offers them."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, TypeAlias

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.analytics.explore import (
    anomalies as _anomalies,
    correlations as _correlations,
    percentiles as _percentiles,
    trends as _trends,
)
from foundation_lab.analytics.explore.dispatch import study_of
from foundation_lab.analytics.explore.result import Analysis
from foundation_lab.analytics.explore.source import Query
from foundation_lab.analytics.frames import Rows
from foundation_lab.analytics.quantiles import as_quantiles, quantile_names
from foundation_lab.analytics.runs import Runs, Sweep
from foundation_lab.clock import Moment

Data: TypeAlias = Rows[Any] | Runs[Any] | Sweep
Names: TypeAlias = str | Sequence[str] | None


@explains_keywords
def percentiles(
    data: Data,
    *,
    stream: Names = None,
    by: Names = None,
    start: Moment | None = None,
    end: Moment | None = None,
    column: str | None = None,
    time: str = "time",
    q: float | Sequence[float] = (0.5, 0.95, 0.99),
) -> Analysis:
    """Return the count, error rate, throughput and latency percentiles of each stream.

    A *stream* is the work of one client, queue, protocol or SimPy resource. Latency and throughput
    cover successes only, and stuck work counts as failed.

    Args:
        data: A run, a dict of runs, the results of `lab.sweep`, or a polars or pandas dataframe.
            A dataframe with a `duration` column holds requests, and its `outcome` is ``ok`` for a
            success. In any other dataframe, each numeric column is a series.
        stream: The streams or series to keep. With ``by="service"``, the services.
        by: Columns that subdivide each stream, such as ``route``. ``service`` selects the calls
            that each service received instead.
        start: Keep the work that started at this time or later: ``120``, ``"2m"`` or ``"12:05"``.
        end: Keep the work that started before this time.
        column: The column to analyse instead of `duration`, such as ``wait``.
        time: The time column of a dataframe.
        q: The quantiles, from 0 to 1.

    Returns:
        A result with the columns `stream`, `count`, `error_rate`, `throughput`, `p50`, `p95` and
        `p99`. A sweep pools its seeds, to within 1 %, and adds `p99_low` and `p99_high`.

    Raises:
        ValueError: A name is unknown, or the selection is empty.

    Examples:
        >>> from foundation_lab import lab
        >>> lab.percentiles(lab.run("first_run", until=10)).frame["stream"].to_list()
        ['shop']
    """
    quantiles = tuple(as_quantiles(q))
    quantile_names(quantiles)  # rejects invalid ones before a sweep is rerun
    query = Query(_names(stream), _names(by), start, end, column, time, quantiles)
    return _percentiles.conclude(study_of(data, query, _percentiles.examine))


@explains_keywords
def trends(
    data: Data,
    *,
    stream: Names = None,
    by: Names = None,
    start: Moment | None = None,
    end: Moment | None = None,
    column: str | None = None,
    time: str = "time",
) -> Analysis:
    """Return how the latency and error rate of each stream change over time.

    A metric is ``flat``, changes in a ``gradual`` way or in a ``step``, or has a ``temporary``
    change, which includes recurring peaks. Brief spikes and a warm-up are ignored.

    Args:
        data: A run, a dict of runs, the results of `lab.sweep`, or a polars or pandas dataframe.
            A dataframe with a `duration` column holds requests, and its `outcome` is ``ok`` for a
            success. In any other dataframe, each numeric column is a series.
        stream: The streams or series to keep. With ``by="service"``, the services.
        by: Columns that subdivide each stream, such as ``route``. ``service`` selects the calls
            that each service received instead.
        start: Keep the work that started at this time or later: ``120``, ``"2m"`` or ``"12:05"``.
        end: Keep the work that started before this time.
        column: The column to analyse instead of `duration`, such as ``wait``.
        time: The time column of a dataframe.

    Returns:
        A result with the columns `stream`, `metric`, `shape`, `start`, `end`, `baseline`, `value`,
        `slope` (per second; null unless gradual) and `outcome`. Each stream has a row for the
        latency percentile that moved most, and one for its error rate if that changed.

    Raises:
        ValueError: A name is unknown, the selection is empty, or the data have no times.

    Examples:
        >>> import polars as pl
        >>> from foundation_lab import lab
        >>> memory = pl.DataFrame({"time": range(20), "mib": range(100, 140, 2)})
        >>> lab.trends(memory).frame["shape", "slope"].row(0)
        ('gradual', 2.0)
    """
    query = Query(_names(stream), _names(by), start, end, column, time)
    return _trends.conclude(study_of(data, query, _trends.examine))


@explains_keywords
def correlations(
    data: Data,
    *,
    stream: Names = None,
    by: Names = None,
    start: Moment | None = None,
    end: Moment | None = None,
    column: str | None = None,
    time: str = "time",
) -> Analysis:
    """Return what explains each stream's error rate and latency, the most degraded stream first.

    Failures are counted by the service in which they began, if the data show it. Otherwise the
    error rate and the p50, mean and p99 latency are correlated with the self time, queue length,
    errors and load of each service. A correlation alone does not prove a cause.

    Args:
        data: A run, a dict of runs, the results of `lab.sweep`, or a polars or pandas dataframe.
            A dataframe with a `duration` column holds requests, which its other numeric columns
            may explain. In any other, each numeric column is a series, and all pairs are compared.
        stream: The streams or series to explain. They are still compared with all others.
        by: Columns that subdivide each stream, such as ``route``. ``service`` selects the calls
            that each service received instead.
        start: Keep the work that started at this time or later: ``120``, ``"2m"`` or ``"12:05"``.
        end: Keep the work that started before this time.
        column: The column to analyse instead of `duration`, such as ``wait``.
        time: The time column of a dataframe.

    Returns:
        A result with the columns `stream`, `metric`, `related`, `related_metric`, `r` (Pearson's
        coefficient), `failures` (those that began in `related`) and `outcome`. For series, it has
        up to 20 pairs, with `series`, `related`, `r`, `lag` (by which `related` leads) and
        `outcome`. The result's own outcome is that of its first row.

    Raises:
        ValueError: A name is unknown, the selection is empty, or requests have neither times nor
            other numeric columns.

    Examples:
        >>> from foundation_lab import lab
        >>> lab.correlations(lab.run("slow_payments")).frame["related"][0]
        'payments'
    """
    query = Query(_names(stream), _names(by), start, end, column, time)
    return _correlations.conclude(study_of(data, query, _correlations.examine))


@explains_keywords
def anomalies(
    data: Data,
    *,
    stream: Names = None,
    by: Names = None,
    start: Moment | None = None,
    end: Moment | None = None,
    column: str | None = None,
    time: str = "time",
) -> Analysis:
    """Return the intervals in which a stream or series departed from its baseline.

    A stream is searched for a raised error rate, typical latency and tail latency, and for a
    blockage. Stuck work counts as failed. A series is searched for rises and, unless it holds
    latencies or errors, for drops. In a sweep, more seeds reveal smaller anomalies.

    Args:
        data: A run, a dict of runs, the results of `lab.sweep`, or a polars or pandas dataframe.
            A dataframe with a `duration` column holds requests. In any other, each numeric column
            is a series.
        stream: The streams or series to keep. With ``by="service"``, the services.
        by: Columns that subdivide each stream, such as ``route``. ``service`` selects the calls
            that each service received instead.
        start: Keep the work that started at this time or later: ``120``, ``"2m"`` or ``"12:05"``.
        end: Keep the work that started before this time.
        column: The column to analyse instead of `duration`, such as ``wait``.
        time: The time column of a dataframe.

    Returns:
        A result with the columns `stream`, `metric` (the one that moved most), `start`, `end`,
        `baseline` (outside all anomalies), `value`, `count` and `outcome`; the largest change is
        first. Failures and a delay each have a row. A sweep adds the number of `seeds` over which
        the values are averaged; `start` and `end` are null if the time differs between seeds.

    Raises:
        ValueError: A name is unknown, the selection is empty, or the data have no times.

    Examples:
        >>> from foundation_lab import lab
        >>> found = lab.anomalies(lab.run("slow_payments"), stream="buyers")
        >>> found.outcome, round(found.frame["start"].min())
        ('found', 20)
    """
    query = Query(_names(stream), _names(by), start, end, column, time)
    return _anomalies.conclude(study_of(data, query, _anomalies.examine))


def _names(names: Names) -> tuple[str, ...]:
    return (names,) if isinstance(names, str) else tuple(() if names is None else names)
