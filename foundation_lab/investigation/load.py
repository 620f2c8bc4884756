"""What raised the load of a service, and so filled its queue.

The load of its workers is the rate of arrivals times the time for which each holds a worker. Four
things raise it: more requests from outside, more calls for each request (as after misses of a
cache), more work of its own, and a callee that answers later. The largest factor is the cause.
"""

from __future__ import annotations

import math
import re
from collections import Counter
from collections.abc import Iterator, Mapping
from functools import cached_property
from itertools import chain
from typing import Any, Final, NamedTuple

import polars as pl

from foundation_lab.investigation.shapes import ENDPOINT, FEWEST_VISITS
from foundation_lab.investigation.traces import IS_ENTRY
from foundation_lab.investigation.z_scores import least_score, score_of_means
from foundation_lab.recording.missing_data.unknown_outcomes import HAS_FAILED
from foundation_lab.recording.traces.call_table import IS_SPAN
from foundation_lab.units.formatting import duration_text, share_text

NOTICEABLE: Final = 0.3
"""The relative increase from which a service can explain the problems of its callers."""

_CACHE: Final = r"(?i)cache|redis|valkey|dragonfly|hazelcast|infinispan"
"""Traces do not say what a cache is, so its name or that of its database system must."""

_OF_MISSES: Final = 0.25
"""The share of added calls that must be added misses. Lost hits give at least half, as the writes
after misses count as lookups; other reasons give none."""

_LONG_GAP: Final = 0.9
"""This quantile of the gaps between requests measures their rate. The mean would include the holes
between the parts of a period, and the median is 0 if requests come in bursts."""

IS_DURING: Final = pl.col("is_during")
"""Whether a row belongs to the period, not to the time that it is compared with."""


class Cause(NamedTuple):
    """A service that raised a load or a duration by a `factor`, and how, in words."""

    service: str
    factor: float
    reason: str


class _MoreCalls(NamedTuple):
    """An endpoint that calls a service more often for each of its requests.

    Attributes:
        caller, callee: The two services.
        cache: The cache after which it makes most of the added calls, if any.
        often: How often it calls, now and before, in words.
        added: The number of calls in the period beyond the usual ones.
        seconds: Their usual time, in all.
        slowdown: The factor by which that time prolongs the endpoint's requests.
    """

    caller: str
    callee: str
    cache: str | None
    often: str
    added: float
    seconds: float
    slowdown: float

    def as_cause(self, factor: float) -> Cause:
        if self.cache is None:
            return Cause(self.caller, factor, f"it called {self.callee} {self.often}")
        missed = f"after asking it, {self.caller} called {self.callee} {self.often}"
        return Cause(self.cache, factor, f"its hit ratio seems to have fallen: {missed}")


class VisitLoad:
    """The visits of services and their calls of other services, during a period and before it.

    Args:
        calls: The result of `annotate_calls`, with the column `is_during`.
        inner: The services that each one calls, directly or not.
    """

    def __init__(self, calls: pl.DataFrame, inner: Mapping[str, set[str]]) -> None:
        self._calls, self._inner = calls, inner

    def explain_queue(self, service: str, added_work: float) -> Cause | None:
        """Return what filled a queue, unless that is the service itself or traffic from outside.

        Args:
            service: The service with the queue.
            added_work: The seconds by which its own work for a request is known to have grown.
        """
        visits = self._visits.filter(service=service)
        before = visits.filter(~IS_DURING)
        # Medians leave out most of the waits that lie within spans.
        hold = before.select(pl.median("duration").over("operation").mean()).item()
        if not hold or not visits.filter(IS_DURING)["duration"].count():
            return None
        causes = [
            *self._find_slower_callees(service, visits, hold),
            *self._find_added_calls(service, visits, hold),
        ]
        least = max(1 + NOTICEABLE, 1 + added_work / hold, self._traffic_factor)
        cause = max(causes, key=lambda each: each.factor, default=None)
        if cause is None or cause.factor <= least:
            return None
        return cause._replace(reason=f"{cause.reason}, so requests queued at {service}")

    def find_lost_hits(self) -> list[Cause]:
        """Return the caches that miss more often; the factor is that of their callers' duration."""
        if not any(re.search(_CACHE, each) for called in self._inner.values() for each in called):
            return []
        return [each.as_cause(each.slowdown) for each in self._more_calls if each.cache]

    def _find_slower_callees(
        self, service: str, visits: pl.DataFrame, hold: float
    ) -> Iterator[Cause]:
        """Yield the callees whose calls take longer, with the factor on the time of a worker.

        Means count, since a callee that stalls delays only the few calls that are under way. A
        period lasts until the queue has drained, so its first half is also judged alone.
        """
        held, usual = pl.col("held"), _before("held").mean()
        made = self._made.filter(~pl.col("is_message"), service=service)
        # A new mix of operations is no slowdown.
        made = made.with_columns(excess=held - usual.over("callee", "operation")).drop_nulls(
            "excess"
        )
        is_early = pl.col("start") <= _during("start").median()
        first_half = made.filter(~IS_DURING | is_early)
        now = visits.filter(IS_DURING)
        calls = Counter(made.filter(IS_DURING)["callee"])
        # Calls side by side, and those in the background, hold a worker for less than their sum.
        most = now.select(pl.mean("duration")).item() - hold
        parts = (made, first_half)
        compared = (_compare_means(each, ["callee"], "excess", usual=usual) for each in parts)
        for row in chain.from_iterable(compared):
            added = min(row["mean"] * calls[row["callee"]] / len(now), most)
            seconds, before = duration_text(row["usual"] + row["mean"]), duration_text(row["usual"])
            reason = f"it kept {service} waiting for {seconds} per call instead of {before}"
            yield Cause(row["callee"], 1 + added / hold, reason)

    def _find_added_calls(self, service: str, visits: pl.DataFrame, hold: float) -> Iterator[Cause]:
        """Yield who added calls that the service makes, or that reach it."""
        count = len(visits.filter(IS_DURING))
        arrivals = _ratio_of_sides(visits) / _ratio_of_sides(self._requests)
        for more in self._more_calls:
            if more.caller == service and more.cache is not None:
                yield more.as_cause(1 + more.seconds / count / hold)
            elif service == more.callee or service in self._inner.get(more.callee, ()):
                received = self._made.filter(IS_DURING, callee=more.callee).height
                factor = received / max(received - more.added, 1)
                yield more.as_cause(min(factor, arrivals))

    @cached_property
    def _visits(self) -> pl.DataFrame:
        entries = self._calls.filter(IS_SPAN, IS_ENTRY)
        route = pl.col("route").fill_null("")
        return entries.select("visit", "service", "duration", "is_during", operation=route)

    @cached_property
    def _requests(self) -> pl.DataFrame:
        return self._calls.filter(pl.col("row") == pl.col("request")).select("start", "is_during")

    @cached_property
    def _traffic_factor(self) -> float:
        gap = pl.col("start").sort().diff().quantile(_LONG_GAP)
        gaps = dict(self._requests.group_by("is_during").agg(gap).iter_rows())
        before, during = gaps.get(False), gaps.get(True)
        return before / during if before and during else 1.0

    @cached_property
    def _made(self) -> pl.DataFrame:
        """The calls between services in order of their start, each with its calling visit.

        `held` is how long the callee kept its caller waiting. A caller that is short of CPU, or a
        slow network, delays both directions alike; so the way back is subtracted for each of them.
        """
        is_client = pl.col("callee").is_not_null()
        is_entry = IS_ENTRY & ~pl.col("is_answer")
        made = self._calls.filter(IS_SPAN, is_client | is_entry).select(
            "start",
            "duration",
            visit=pl.when(is_client).then("visit").otherwise("caller_visit"),
            callee=pl.coalesce("callee", "service"),
            held=pl.col("duration") - 2 * pl.col("inbound"),
            is_message=pl.col("kind").is_in(["producer", "consumer"]),
            has_failed=HAS_FAILED,
        )
        return made.join(self._visits.drop("duration"), on="visit").sort("visit", "start", "callee")

    @cached_property
    def _more_calls(self) -> list[_MoreCalls]:
        """The endpoints that call a service, other than a cache, more often than before."""
        callee, visit = pl.col("callee"), pl.col("visit")
        is_cache, is_first = callee.str.contains(_CACHE), visit.ne_missing(visit.shift())
        # Retries are the effect of a slow service, not its cause.
        is_retry = ~is_first & (callee == callee.shift()) & pl.col("has_failed").shift()
        lookups = self._made.filter(is_cache).group_by(visit).len("lookups")
        made = self._made.with_columns(
            cache=pl.when(~is_first, is_cache.shift()).then(callee.shift())
        ).filter(~is_retry, ~is_cache)

        usual = _before("duration").mean()
        sites = made.group_by(*ENDPOINT, callee).agg(
            pl.col("cache").drop_nulls().mode().min(), seconds=usual.fill_null(0)
        )
        counts = made.group_by(visit, callee).agg(calls=pl.len(), misses=pl.count("cache"))
        visits = (
            self._visits.join(sites, on=ENDPOINT)
            .join(counts, on=["visit", "callee"], how="left")
            .join(lookups, on="visit", how="left")
            .with_columns(pl.col("calls", "misses", "lookups").fill_null(0))
        )
        # A longer loop has more misses, too, but no more for each lookup.
        miss_ratio = _before("misses").sum() / _before("lookups").sum().clip(1)
        rows = _compare_means(
            visits,
            [*ENDPOINT, "callee"],
            "calls",
            cache=pl.first("cache"),
            seconds=pl.first("seconds"),
            most=pl.max("calls"),
            usual=usual,
            added_misses=_during("misses").mean() - miss_ratio * _during("lookups").mean(),
        )
        return [*map(_describe_more_calls, rows)]


def _describe_more_calls(row: dict[str, Any]) -> _MoreCalls:
    mean, before = row["mean"], row["mean_before"]
    often = f"{mean:.2f} times per request instead of {before:.2f}"
    if row["most"] == 1:
        often = f"in {share_text(mean)} of the requests instead of {share_text(before)}"
    more = mean - before
    return _MoreCalls(
        caller=row["service"],
        callee=row["callee"],
        cache=row["cache"] if row["added_misses"] > _OF_MISSES * more else None,
        often=often,
        added=more * row["count"],
        seconds=more * row["count"] * row["seconds"],
        slowdown=1 + more * row["seconds"] / (row["usual"] or math.inf),
    )


def _compare_means(
    rows: pl.DataFrame, keys: list[str], column: str, **more: pl.Expr
) -> Iterator[dict[str, Any]]:
    """Yield the groups in which the mean of a column rose beyond chance, by Welch's test."""
    now, before = _during(column), _before(column)
    groups = rows.group_by(keys).agg(
        mean=now.mean(),
        mean_before=before.mean(),
        count=now.len(),
        fewest=pl.min_horizontal(now.len(), before.len()),
        error=(now.var() / now.len() + before.var() / before.len()).sqrt(),
        **more,
    )
    tested = groups.filter(pl.col("fewest") >= FEWEST_VISITS).sort(keys)
    for row in tested.iter_rows(named=True):
        score = score_of_means(row["mean"] - row["mean_before"], row["error"], row["fewest"] + 1)
        if score > least_score(len(tested)):
            yield row


def _ratio_of_sides(rows: pl.DataFrame) -> float:
    """Return the number of rows during the period for each row before it."""
    during = int(rows["is_during"].sum())
    return max(during, 1) / max(len(rows) - during, 1)


def _during(column: str) -> pl.Expr:
    return pl.col(column).filter(IS_DURING)


def _before(column: str) -> pl.Expr:
    return pl.col(column).filter(~IS_DURING)
