"""The table of windows: every source as counts and sums by series and window of time.

Each source is reduced by one aggregation, which polars can stream. So the table has the same form
for a simulation of seconds and for an import that is larger than the memory.

A request counts in the window in which it began. After a freeze, all waiting requests end together,
so their ends would show a gap and a single slow window.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import cached_property
from typing import Final

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.anomalies.gaps import waits_through
from foundation_lab.analytics.stats.floats import Numbers
from foundation_lab.investigation.period import Period
from foundation_lab.investigation.search import signals
from foundation_lab.investigation.search.signals import Signal, SignalSeries
from foundation_lab.investigation.shapes import ENDPOINT
from foundation_lab.investigation.traces import IS_WAIT
from foundation_lab.recording.missing_data.unknown_outcomes import HAS_FAILED

WINDOWS = 4320
"""Twenty seconds each for a day, so that an outage of a minute fills two of them."""

_MOST_ROUTES: Final = 50
_MOST_MESSAGES: Final = 200
"""The most frequent routes and error messages have series of their own. These limits bound the
time of the search; the other routes still count for their service."""

_FEWEST_OF_ROUTE: Final = 30
"""Fewer requests do not show what is usual for a route and also a change."""

_NEGLIGIBLE: Final = 0.1
"""The share of the median request that is added to the self times, so that a service that is too
fast to matter cannot stand out."""

_TICK: Final = 0.001
"""The seconds that are added to each duration, since logs round them to milliseconds."""

_TICK_OF_SPANS: Final = 1e-6
"""The same for self times, since spans have microseconds."""

_JITTER: Final = 0.1
"""The share of their step by which the times of regular samples vary; arrivals vary far more."""

_UNFINISHED: Final = 4
"""Nine in ten calls end within so many medians, even if their logarithms have the deviation 1."""

_INSTANTS: Final = 1e6
"""A rate is searched as a share of instants, of which a window has so many."""

_TIME: Final = pl.col("time")
_START: Final = _TIME - pl.col("duration").fill_nan(None).fill_null(0).clip(0)
_ROUTE: Final = ("service", "route")
_KEYS: Final = ("service", "name")


class SignalTable:
    """The series of a recording.

    Attributes:
        start: The start of the first window, in seconds.
        end: The end of the last one. Observations outside count for the nearest window.
        width: The length of a window.
        series: The series that were added.
        services: Further services that are known, although they have no series.
    """

    def __init__(self, start: float, end: float) -> None:
        self.start, self.end = start, end
        self.width = (end - start) / WINDOWS or 1.0
        self.series: list[SignalSeries] = []
        self.services: set[str] = set()
        self._requests = pl.LazyFrame(schema=dict.fromkeys(("start", "time", "duration"), float))

    @cached_property
    def step(self) -> float:
        """The seconds between samples if all series are sampled at regular times, and else 0."""
        repeated = [each for each in self.series if len(each.first) > 1]
        return min(map(_step_of, repeated)) if repeated and all(map(_step_of, repeated)) else 0.0

    @property
    def has_several_services(self) -> bool:
        """Whether there is a choice among causes."""
        return len({each.service for each in self.series if each.service} | self.services) > 1

    def count_requests(self, period: Period) -> float:
        """Return the number of requests in the windows that a period touches."""
        count = 0.0
        for each in self.series:
            if each.signal is signals.FAILURES and not each.name:
                count += each.counts[(each.last >= period.start) & (each.first <= period.end)].sum()
        return count

    def find_waiting(self, gap: Period) -> pl.DataFrame:
        """Return `start`, `time` and `duration` of the requests that waited through a gap."""
        has_waited = waits_through(gap.start, gap.end, pl.col("start"), _TIME)
        return self._requests.filter(has_waited).collect(engine="streaming")

    def count_starts(self, period: Period) -> int:
        """Return the number of requests that began in a period."""
        inside = self._requests.filter(pl.col("start").is_between(period.start, period.end))
        return int(inside.select(pl.len()).collect(engine="streaming").item())

    def add_requests(self, requests: pl.LazyFrame, sample: pl.DataFrame) -> None:
        """Add failures and latency by service and by route, the mix of routes, and arrivals.

        Args:
            requests: `time`, `service`, `route`, `outcome` and `duration`.
            sample: All or some of them; they show what is usual for each route.
        """
        sums = self._sum_by_route(requests, sample)
        by_service = _sum_by_service(sums)
        has_siblings = pl.col("name").n_unique().over("service") > 1
        by_route = sums.filter(has_siblings).drop_nulls("name")
        for rows in (by_service, by_route):
            of_failures = rows.with_columns(  # so that an outage has exact edges in wide windows
                first=pl.coalesce("first_failure", "first"),
                last=pl.coalesce("last_failure", "last"),
            )
            self._add(signals.FAILURES, of_failures, total="failed")
            self._add(signals.LATENCY, rows, total="slowness", count="timed")
        self._add_mix(by_service, by_route)
        self._requests = requests.select("time", "duration", start=_START)
        self.add_arrivals(signals.SILENCE, self._requests.select(time="start"))

    def add_durations(self, calls: pl.LazyFrame, sample: pl.DataFrame) -> None:
        """Add inner calls whose parents are not loaded; their durations stand in for self times."""
        rows = _sum_by_service(self._sum_by_route(calls, sample))
        self._add(signals.OWN_FAILURES, rows, total="failed")
        self._add(signals.OWN_TIME, rows, total="slowness", count="timed")

    def add_calls(self, calls: pl.DataFrame) -> None:
        """Add the time and the failures of each service and connection; see `annotate_calls`."""
        calls = calls.filter(~IS_WAIT)
        typical = calls.select(pl.median("request_duration")).item() or 0.0
        parts = calls.group_by("service", "callee", "request").agg(
            pl.max("time", "failed"), pl.sum("self_time"), pl.first("operation")
        )
        padded = pl.col("self_time") + _NEGLIGIBLE * typical + _TICK_OF_SPANS
        own = pl.when(~pl.col("failed")).then(padded.log())
        is_transit = pl.col("callee").is_not_null()
        rows = parts.select(
            "time",
            "failed",
            slowness=own - own.median().over("service", "callee", "operation"),
            service=pl.coalesce("callee", "service"),
            name=pl.when(is_transit).then("service").otherwise(pl.lit("")),
        )
        sums = self._sum(rows.lazy(), pl.sum("failed", "slowness"), timed=pl.count("slowness"))
        self._add(signals.OWN_FAILURES, sums, total="failed")
        self._add(signals.OWN_TIME, sums, total="slowness", count="timed")

    def add_steps(self, steps: pl.DataFrame) -> None:
        """Add how often each step of `list_steps` is missing, and how often it is made."""
        is_missing = pl.col("place").is_null()
        varying = steps.filter(is_missing.any().over(*ENDPOINT, "step"))
        name = pl.format("{} → {}", "operation", "step")
        rows = varying.lazy().with_columns(name=name)
        sums = self._sum(rows, missing=is_missing.sum(), made=pl.count("place"))
        self._add(signals.SHAPE, sums, total="missing")
        self._add(signals.SHAPE, sums, total="made")

    def add_arrivals(self, signal: Signal, rows: pl.LazyFrame) -> None:
        """Add the series in which gaps are searched, given the `time` of requests or records."""
        whole = rows.select("time", service=pl.lit(None, pl.String), name=pl.lit(""))
        self._add(signal, self._sum(whole), total="count")

    def add_errors(self, errors: pl.DataFrame) -> None:
        """Add the rate of each error message, given `time`, `service`, `name` and `unit`."""
        frequent = errors.group_by(_KEYS).len().sort("len", *_KEYS).tail(_MOST_MESSAGES)
        # A burst of lines in one request or second counts once.
        distinct = errors.unique([*_KEYS, "unit"], keep="first", maintain_order=True)
        rows = distinct.join(frequent, on=_KEYS, how="semi", nulls_equal=True)
        starts = self.start + self.width * np.arange(WINDOWS)
        for (service, name), own in _split(self._sum(rows.lazy())):
            first, last, totals = starts.copy(), starts + self.width, np.zeros(WINDOWS)
            busy = own["window"]
            first[busy], last[busy], totals[busy] = own["first"], own["last"], own["count"]
            counts = np.full(WINDOWS, _INSTANTS)
            series = SignalSeries(signals.LOGGED_ERROR, service, name, first, last, counts, totals)
            self.series.append(series)

    def add_samples(self, signal: Signal, samples: pl.DataFrame) -> None:
        """Add metrics, given `time`, `service`, `name` and a logarithm as `level`."""
        self._add(signal, self._sum(samples.lazy(), pl.sum("level")), total="level")

    def _sum_by_route(self, calls: pl.LazyFrame, sample: pl.DataFrame) -> pl.DataFrame:
        """Return the sums by route and window; `name` is null for all rare routes together."""
        is_ok = ~HAS_FAILED
        logarithm = pl.when(is_ok).then((pl.col("duration").clip(0) + _TICK).log())
        routes = sample.group_by(_ROUTE).agg(pl.len(), usual=logarithm.median())
        routes = routes.sort("len", *_ROUTE, descending=True)
        is_frequent = (pl.int_range(pl.len()) < _MOST_ROUTES) & (pl.col("len") >= _FEWEST_OF_ROUTE)
        routes = routes.with_columns(name=pl.when(is_frequent).then("route"))
        rows = calls.join(routes.lazy(), on=_ROUTE, how="left", nulls_equal=True)
        # A log holds what ended within it. So it has only the slow calls of those that began before
        # its first end, and only the fast ones of those that began just before its last.
        first_end = sample.select(pl.min("time")).item() or self.start
        start = pl.when(_START.ge(first_end)).then(_START).otherwise(_TIME)
        is_last = start + _UNFINISHED * pl.col("usual").exp() > self.end
        slowness = logarithm - pl.col("usual")
        slowness = pl.when(is_last).then(slowness.clip(0)).otherwise(slowness)
        rows = rows.with_columns(failed=~is_ok, slowness=slowness)
        return self._sum(
            rows,
            pl.sum("failed", "slowness"),
            timed=pl.count("slowness"),
            first_failure=pl.when("failed").then(start).min(),
            last_failure=pl.when("failed").then(_TIME).max(),
            start=start,
        )

    def _add_mix(self, by_service: pl.DataFrame, by_route: pl.DataFrame) -> None:
        routes = by_route.select(_KEYS).unique()
        own = by_route.select(*_KEYS, "window", own="count")
        every_window = by_service.drop("name").join(routes, on="service")
        rows = every_window.join(own, on=[*_KEYS, "window"], how="left")
        self._add(signals.MIX, rows.with_columns(pl.col("own").fill_null(0)), total="own")

    def _sum(
        self, rows: pl.LazyFrame, *figures: pl.Expr, start: pl.Expr = _TIME, **named: pl.Expr
    ) -> pl.DataFrame:
        """Return `first`, `last`, `count` and further figures by `service`, `name` and `window`."""
        window = ((start - self.start) / self.width).floor().clip(0, WINDOWS - 1).cast(pl.Int64)
        groups = rows.group_by(*_KEYS, window=window)
        sums = groups.agg(*figures, **named, first=start.min(), last=_TIME.max(), count=pl.len())
        return sums.collect(engine="streaming")

    def _add(self, signal: Signal, sums: pl.DataFrame, total: str, count: str = "count") -> None:
        # The last digits of a sum depend on the order in which the threads add.
        totals = pl.col(total).cast(pl.Float64).round(6)
        counts = pl.col(count).cast(pl.Float64)
        rows = sums.select(*_KEYS, "window", "first", "last", counts=counts, totals=totals)
        for (service, name), own in _split(rows.filter(pl.col("counts") > 0)):
            arrays = [own[column] for column in ("first", "last", "counts", "totals")]
            self.series.append(SignalSeries(signal, service, name, *arrays))


def _sum_by_service(by_route: pl.DataFrame) -> pl.DataFrame:
    sums = by_route.group_by("service", "window").agg(
        pl.min("first", "first_failure"),
        pl.max("last", "last_failure"),
        pl.sum("count", "failed", "timed", "slowness"),
    )
    return sums.with_columns(name=pl.lit(""))


def _step_of(series: SignalSeries) -> float:
    """Return the usual time between the samples of a series, or 0 if its observations are not."""
    low, middle, high = np.quantile(np.diff(series.first), (0.25, 0.5, 0.75))
    is_regular = high - low <= _JITTER * middle and series.counts.max() == 1
    return float(middle) if is_regular or series.signal.source == "metrics" else 0.0


def _split(sums: pl.DataFrame) -> Iterator[tuple[tuple[str | None, str], dict[str, Numbers]]]:
    """Yield the service and name of each series with its windows by column, in a fixed order."""
    # Sorting all rows by their texts would take several times as long.
    by_window = sums.sort("window")
    columns = {column.name: column.to_numpy() for column in by_window.drop(_KEYS)}
    groups = by_window.with_row_index("rows").group_by(_KEYS).agg("rows").sort(_KEYS)
    for key, rows in zip(groups.select(_KEYS).iter_rows(), groups["rows"], strict=True):
        indices = rows.to_numpy()
        yield key, {name: values[indices] for name, values in columns.items()}
