"""The exploratory analyses in `lab`: percentiles, histogram, trends and correlations."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import Literal

from foundation_lab.analytics.analyses import referrals
from foundation_lab.analytics.analyses.correlations import analysis as _correlations
from foundation_lab.analytics.analyses.histogram import analysis as _histogram
from foundation_lab.analytics.analyses.percentiles import analysis as _percentiles, over_time
from foundation_lab.analytics.analyses.trends import analysis as _trends
from foundation_lab.analytics.inputs.arguments import require_not_negative
from foundation_lab.analytics.stats.quantiles import NumberList, as_quantiles
from foundation_lab.analytics.toolkit import (
    Analysis,
    Data,
    Failed,
    Length,
    Moment,
    Names,
    Query,
    Windows,
    as_names,
    explains_keywords,
    opens_paths,
    study_of,
    survey_of,
)
from foundation_lab.units.quantities import many, seconds


@explains_keywords
@opens_paths
def percentiles(
    data: Data,
    *,
    stream: Names = None,
    series: Names = None,
    by: Names = None,
    start: Moment | None = None,
    end: Moment | None = None,
    column: str | None = None,
    time: str = "time",
    kind: Literal["requests", "series"] | None = None,
    failed: Failed = None,
    q: float | NumberList = Query.quantiles,
    window: Length | None = None,
    every: Length | None = None,
) -> Analysis:
    """Compute latency percentiles, error rate and throughput for each stream.

    A *stream* is the work of one client, queue, protocol or SimPy resource. Count, error rate and
    latency describe the work that started in the period, and throughput the successes that ended in
    it. Latency includes only successful work, and stuck work counts as failed.

    Args:
        data: A recording, a dict of recordings, the results of `lab.sweep`, the path of a saved run
            or a log, or a polars or pandas dataframe. A request log is read like its file, and a
            dataframe with a `duration` column as requests, where an `outcome` of ``ok`` marks a
            success. Otherwise, each numeric column is a time series.
        stream: Streams, services or series to include. Defaults to all streams.
        series: Event fields to analyse instead of a run's streams, such as ``"gpu.batch.size"``
            for ``emit("gpu.batch", size=n)``.
        by: Columns to group each stream by, such as ``route``, or attributes of the requests, such
            as ``tenant``. Pass ``"service"`` to analyse the calls that each service received.
        start: Include only work that started at or after this time, such as ``120`` (seconds),
            ``"2m"`` or ``"12:05"``.
        end: Include only work that started before this time.
        column: Column to analyse, such as ``wait``. Defaults to `duration`.
        time: Name of the time column in a dataframe. By default, it is detected as in `lab.read`.
        kind: Pass ``"requests"`` if each row of a dataframe is a request although it has no status.
            `column` is then its latency, in the unit given by its name (``latency_ms``), its dtype
            or a known tool. Pass ``"series"`` to read a request log's numbers as time series.
        failed: Which rows are failed requests: a boolean column's name, Series or array, a polars
            expression, or a function of the dataframe. Implies ``kind="requests"``.
        q: Quantiles to compute, from 0 to 1. Defaults to p50, p95 and p99.
        window: Window size, such as ``"30s"``, for one row per stream and window. Windows
            count from `start`, or else from midnight if the data has dates, as in
            `analytics.time_series`, or else from the start of the run. They are cut off at its
            end, but not at the last sample of a time series.
        every: Time between the starts of windows. Defaults to `window`. A shorter step gives
            moving averages and percentiles.

    Returns:
        An `Analysis` whose frame has the columns `stream`, `count`, `error_rate`, `throughput`,
        `p50`, `p95` and `p99`. For a sweep, the seeds are pooled, and `p99_low` and `p99_high` are
        added. Windows add `start`, `end` and `mean`, and have null latencies if nothing succeeded.
        A figure that work of unknown outcome leaves open is null, and has its bounds in further
        columns, such as `p99_at_least` and `p99_at_most`.

    Raises:
        ValueError: If a name is unknown, the selection is empty, or there would be more than
            200,000 windows in total.

    Examples:
        >>> from foundation_lab import lab
        >>> run = lab.run("first_run", until=10)
        >>> lab.percentiles(run).frame["stream"].to_list()
        ['shop']
        >>> lab.percentiles(run, window="4s").frame["start", "end"].rows()
        [(0.0, 4.0), (4.0, 8.0), (8.0, 10.0)]

    See Also:
        `trends` tests whether latency changes over time, and `breakdown` shows where it is spent.

    Notes:
        With ``by="service"``, every call that a service received counts once, and clients are
        left out. A load balancer's call lasts as long as that to its host, and a backend's includes
        network faults. A fallback has no duration, and no error rate if its substitute is a call.
        A client rate limiter records nothing until it has first been throttled.

        A sweep's interval needs five values above the percentile. Beyond 10 million items in total,
        its percentiles are accurate to within 1%.

        With `series`, a span's field is dated by the start of the span. Events in which the field
        is not a number are skipped, with a caution.
    """
    quantiles = as_quantiles(q)
    query = Query(
        as_names(stream), as_names(by), start, end, column, time, quantiles, as_names(series)
    )
    query = replace(query, kind=kind, failed=failed, windows=Windows.of(window, every))
    if query.windows is None:
        query = replace(query, has_intervals=True)
        return _percentiles.conclude(*study_of("percentiles", data, query))
    return over_time.conclude(*study_of("percentiles", data, query), query.windows)


@explains_keywords
@opens_paths
def histogram(
    data: Data,
    *,
    bins: int = Query.bins,
    stream: Names = None,
    series: Names = None,
    by: Names = None,
    start: Moment | None = None,
    end: Moment | None = None,
    column: str | None = None,
    time: str = "time",
    kind: Literal["requests", "series"] | None = None,
    failed: Failed = None,
) -> Analysis:
    """Count each stream's latencies in equal bins between its minimum and maximum.

    As in `percentiles`, only successful work has a latency.

    Args:
        data: A recording, a dict of recordings, the results of `lab.sweep`, the path of a saved run
            or a log, or a polars or pandas dataframe. A request log is read like its file, and a
            dataframe with a `duration` column as requests, where an `outcome` of ``ok`` marks a
            success. Otherwise, each numeric column is a time series.
        bins: Number of bins for each stream. A stream with constant latency gets one bin.
        stream: Streams, services or series to include. Defaults to all streams.
        series: Event fields to analyse instead of a run's streams, such as ``"gpu.batch.size"``
            for ``emit("gpu.batch", size=n)``.
        by: Columns to group each stream by, such as ``route``, or attributes of the requests, such
            as ``tenant``. Pass ``"service"`` to analyse the calls that each service received.
        start: Include only work that started at or after this time, such as ``120`` (seconds),
            ``"2m"`` or ``"12:05"``.
        end: Include only work that started before this time.
        column: Column to analyse, such as ``wait``. Defaults to `duration`.
        time: Name of the time column in a dataframe. By default, it is detected as in `lab.read`.
        kind: Pass ``"requests"`` if each row of a dataframe is a request although it has no status.
            `column` is then its latency, in the unit given by its name (``latency_ms``), its dtype
            or a known tool. Pass ``"series"`` to read a request log's numbers as time series.
        failed: Which rows are failed requests: a boolean column's name, Series or array, a polars
            expression, or a function of the dataframe. Implies ``kind="requests"``.

    Returns:
        An `Analysis` whose frame has the columns `stream`, `low`, `high` and `count`. As in NumPy,
        only the last bin includes its upper edge. For a sweep, the seeds are pooled.

    Raises:
        ValueError: If a name is unknown, the selection is empty, or there would be more than
            500,000 bins in total.

    Examples:
        >>> import polars as pl
        >>> from foundation_lab import lab
        >>> requests = pl.DataFrame({"duration": [1.0, 1.5, 3.0], "outcome": "ok"})
        >>> lab.histogram(requests, bins=2).frame["low", "high", "count"].rows()
        [(1.0, 2.0, 2), (2.0, 3.0, 1)]
    """
    query = Query(as_names(stream), as_names(by), start, end, column, time, series=as_names(series))
    bins = many("bins", bins, most=_histogram.MOST_BINS)
    query = replace(query, kind=kind, failed=failed, bins=bins)
    return _histogram.conclude(*study_of("histogram", data, query))


@explains_keywords
@opens_paths
def trends(
    data: Data,
    *,
    stream: Names = None,
    series: Names = None,
    by: Names = None,
    start: Moment | None = None,
    end: Moment | None = None,
    column: str | None = None,
    time: str = "time",
    kind: Literal["requests", "series"] | None = None,
    failed: Failed = None,
) -> Analysis:
    """Detect how each stream's latency and error rate change over time.

    Each metric is classified as ``flat``, a ``gradual`` drift, a ``step`` change, or a
    ``temporary`` change, which includes recurring peaks. Brief spikes and the warm-up period are
    ignored. A stream with a growing backlog is never flat: if its finished work shows no change, it
    has no shape and is ``undecided``.

    Args:
        data: A recording, a dict of recordings, the results of `lab.sweep`, the path of a saved run
            or a log, or a polars or pandas dataframe. A request log is read like its file, and a
            dataframe with a `duration` column as requests, where an `outcome` of ``ok`` marks a
            success. Otherwise, each numeric column is a time series.
        stream: Streams, services or series to include. Defaults to all streams.
        series: Event fields to analyse instead of a run's streams, such as ``"gpu.batch.size"``
            for ``emit("gpu.batch", size=n)``.
        by: Columns to group each stream by, such as ``route``, or attributes of the requests, such
            as ``tenant``. Pass ``"service"`` to analyse the calls that each service received.
        start: Include only work that started at or after this time, such as ``120`` (seconds),
            ``"2m"`` or ``"12:05"``.
        end: Include only work that started before this time.
        column: Column to analyse, such as ``wait``. Defaults to `duration`.
        time: Name of the time column in a dataframe. By default, it is detected as in `lab.read`.
        kind: Pass ``"requests"`` if each row of a dataframe is a request although it has no status.
            `column` is then its latency, in the unit given by its name (``latency_ms``), its dtype
            or a known tool. Pass ``"series"`` to read a request log's numbers as time series.
        failed: Which rows are failed requests: a boolean column's name, Series or array, a polars
            expression, or a function of the dataframe. Implies ``kind="requests"``.

    Returns:
        An `Analysis` whose frame has the columns `stream`, `metric`, `shape`, `start`, `end`,
        `baseline`, `value`, `slope` (per second, for gradual changes only) and `outcome`. Each
        stream has one row for the latency percentile that changed most, and another for its error
        rate if that changed. A time series with several steps has a row for each, with the levels
        just before and after it, and a ``gradual`` row if it also drifts between them.

    Raises:
        ValueError: If a name is unknown, the selection is empty, or the data has no timestamps.

    Examples:
        >>> import polars as pl
        >>> from foundation_lab import lab
        >>> memory = pl.DataFrame({"time": range(20), "mib": range(100, 140, 2)})
        >>> lab.trends(memory).frame["shape", "slope"].row(0)
        ('gradual', 2.0)

    See Also:
        `anomalies` finds individual incidents.

    Notes:
        The shape decides which periods the two levels describe:

        | `shape` | `baseline` | `value` |
        |---|---|---|
        | ``flat`` | The whole run | The whole run |
        | ``gradual`` | Before `start`, or the first tenth | After `end`, or the last tenth |
        | ``step`` | Before `start` | `start` to `end` |
        | ``temporary`` | The first calm period | `start` to `end` of the highest peak |

        A time series is described by its means, or by its medians if spikes hide the change.
        Any significant change is ``found``, however small, at a 5% level that all streams share.
        A sweep gets one shape for all seeds, or the median seed's if their timing differs.

        The start of a run is a warm-up if it fades within the first 15%, and a step if it ends
        abruptly. Growth can hide a peak, which `lab.anomalies` still finds. With a very heavy
        tail, one seed can make a sweep's trend ``temporary``.
    """
    query = Query(as_names(stream), as_names(by), start, end, column, time, series=as_names(series))
    query = replace(query, kind=kind, failed=failed)
    confirm = partial(referrals.first_shown_by_anomalies, data, query)
    return _trends.conclude(survey_of("trends", data, query, _trends.examine), confirm)


@explains_keywords
@opens_paths
def correlations(
    data: Data,
    *,
    stream: Names = None,
    series: Names = None,
    by: Names = None,
    start: Moment | None = None,
    end: Moment | None = None,
    column: str | None = None,
    time: str = "time",
    kind: Literal["requests", "series"] | None = None,
    failed: Failed = None,
    max_lag: Length | None = None,
) -> Analysis:
    """Find the services whose behaviour correlates with each stream's errors and latency.

    Where the data allows, failures are traced to the service in which they originated. Otherwise,
    the stream's error rate and its p50, mean and p99 latency are correlated with each service's
    own latency, queue length, errors and load. The most degraded stream comes first. A correlation
    alone does not establish a cause. Tracing needs a known origin for most of the failures.

    Args:
        data: A recording, a dict of recordings, the results of `lab.sweep`, the path of a saved run
            or a log, or a polars or pandas dataframe. A request log is read like its file, and a
            dataframe with a `duration` column as requests. With such a column or with `kind`, the
            other numeric columns are possible explanations. In any other dataframe, each numeric
            column is a time series, and every pair is compared.
        stream: Streams or series to explain. They are still compared with all the others.
        series: Event fields to test as explanations, such as ``"gpu.batch.size"`` for
            ``emit("gpu.batch", size=n)``. Each gets a row, even if it does not correlate. They are
            compared with each other if `stream` names one of them, or the run has no streams.
        by: Columns to group each stream by, such as ``route``, or attributes of the requests, such
            as ``tenant``. Pass ``"service"`` to analyse the calls that each service received.
        start: Include only work that started at or after this time, such as ``120`` (seconds),
            ``"2m"`` or ``"12:05"``.
        end: Include only work that started before this time.
        column: Column to analyse, such as ``wait``. Defaults to `duration`.
        time: Name of the time column in a dataframe. By default, it is detected as in `lab.read`.
        kind: Pass ``"requests"`` if each row of a dataframe is a request although it has no status.
            `column` is then its latency, in the unit given by its name (``latency_ms``), its dtype
            or a known tool. Pass ``"series"`` to read a request log's numbers as time series.
        failed: Which rows are failed requests: a boolean column's name, Series or array, a polars
            expression, or a function of the dataframe. Implies ``kind="requests"``.
        max_lag: Longest lag to try in either direction, such as ``"30s"``. A lag is reported only
            if it fits clearly better than none. Windows shrink to as little as a thirtieth of it,
            if there is enough data. By default, streams are compared without lags, and time
            series at up to 60 windows or a quarter of their length.

    Returns:
        An `Analysis` whose frame has the columns `stream`, `metric`, `related`, `related_metric`,
        `r` (the Pearson coefficient), `failures` (the number that originated in `related`) and
        `outcome`. `max_lag` adds `lag`, which is how far `related` leads. For time series, it lists
        up to 20 pairs with `series`, `related`, `r`, `lag` and `outcome`. The overall outcome is
        that of the first row.

    Raises:
        ValueError: If a name is unknown, the selection is empty, or the requests have neither
            timestamps nor other numeric columns.

    Examples:
        >>> from foundation_lab import lab
        >>> lab.correlations(lab.run("slow_payments")).frame["related"][0]
        'payments'

    See Also:
        `impact` measures the effect of injected faults by rerunning without them.
    """
    query = Query(
        as_names(stream), as_names(by), start, end, column, time, offered=as_names(series)
    )
    query = replace(query, kind=kind, failed=failed)
    if max_lag is None:
        return _correlations.conclude(survey_of("correlations", data, query, _correlations.examine))
    longest = require_not_negative("max_lag", seconds(max_lag, "max_lag"))
    examine = partial(_correlations.examine, max_lag=longest)
    return _correlations.conclude(survey_of("correlations", data, query, examine), max_lag=longest)
