"""Summaries of services that wrap calls, such as circuit breakers, retries and caches."""

from __future__ import annotations

from typing import ClassVar

import polars as pl

from foundation_lab.analytics.results.description import Description, Seconds, Share
from foundation_lab.analytics.streams.latency import Latency
from foundation_lab.analytics.summaries.fields import (
    Others,
    ServiceSummary,
    count,
    counts,
    latency,
    of,
    other,
    ratio,
)
from foundation_lab.recording.counts_over_time import breaker_spans, has_breakers
from foundation_lab.recording.events import Events
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.telemetry import events as e

_FIRST = pl.col("attempt") == 1


class Breaker(ServiceSummary, frozen=True):
    """A circuit breaker.

    Attributes:
        state: Its state at the end: one of `services.State`, or ``down``.
        seconds: Seconds spent in each state.
        opened: Number of times that it opened.
        calls: Admitted calls.
        succeeded: Calls that succeeded.
        failed: Calls that counted as failures, including timeouts.
        timeouts: Calls that exceeded the time limit.
        ignored: Calls whose outcome counted neither as success nor as failure.
        rejected: Rejected calls.
    """

    table: ClassVar = "breakers"
    about: ClassVar = Description(
        "Circuit breakers",
        "breaker = name, state = hyphenated_state, opened, calls, succeeded, failed, timeouts, "
        "ignored, rejected, time closed = seconds.closed, time open = seconds.open, "
        "time half-open = seconds.half_open, downtime = seconds.down",
        kind="circuit_breaker",
    )

    state: str = other("closed")
    seconds: dict[str, Seconds] = other({})
    opened: int = of(e.circuit_breaker.StateChange, (pl.col("to") == "open").sum())
    calls: int = count(e.circuit_breaker.CallStart)
    succeeded: int = count(e.circuit_breaker.CallSuccess)
    failed: int = count(e.circuit_breaker.CallFailure)
    timeouts: int = count(e.circuit_breaker.CallTimeout)
    ignored: int = count(e.circuit_breaker.CallIgnored)
    rejected: int = count(e.circuit_breaker.CallRejected)

    @property
    def hyphenated_state(self) -> str:
        """The state as tables show it."""
        return self.state.replace("_", "-")

    @classmethod
    def others(cls, recording: Events, names: list[str]) -> Others:  # noqa: ARG003
        """Return the states of all breakers, also of those without calls."""
        if not has_breakers(whole_run(recording)):
            return {}
        spans = breaker_spans(whole_run(recording))
        if whole_run(recording) is not recording:  # a period does not begin with a closed breaker
            since, until = recording.facts.since, recording.facts.until
            spans = spans.filter(pl.col("start") < until).with_columns(
                duration=pl.col("end").clip(since, until) - pl.col("start").clip(since, until)
            )
        last = spans.group_by("service", maintain_order=True).agg(pl.last("state"))
        found: Others = {name: {"state": state, "seconds": {}} for name, state in last.iter_rows()}
        lasting = spans.filter(pl.col("duration") > 0)
        totals = lasting.group_by("service", "state", maintain_order=True).agg(pl.sum("duration"))
        for name, state, seconds in totals.iter_rows():
            found[name]["seconds"][state] = seconds
        return found


class Retry(ServiceSummary, frozen=True):
    """A service that retries failed calls.

    Attributes:
        calls: Calls received, which is the number of first attempts.
        attempts: Attempts in total.
        attempts_per_call: `attempts` / `calls`; 1 if nothing was retried.
        succeeded: Calls that succeeded, at the first or a later attempt.
        recovered: Calls that succeeded only after the first attempt.
        failed_attempts: Attempts that failed.
        exhausted: Calls that failed because no attempt was left.
        ignored: Calls that ended with an error that is not retried.
        backoff_seconds: Total time between attempts, in seconds.
    """

    table: ClassVar = "retries"
    about: ClassVar = Description(
        "Retries",
        "retry = name, calls, attempts, attempts_per_call, succeeded, recovered, failed_attempts, "
        "exhausted, ignored, backoff = backoff_seconds",
        kind="retry",
    )

    calls: int = of(e.retry.AttemptStart, _FIRST.sum())
    attempts: int = count(e.retry.AttemptStart)
    attempts_per_call: float | None = ratio("attempts", "calls")
    succeeded: int = count(e.retry.AttemptSuccess)
    recovered: int = of(e.retry.AttemptSuccess, (~_FIRST).sum())
    failed_attempts: int = count(e.retry.AttemptFailure)
    exhausted: int = count(e.retry.Exhausted)
    ignored: int = count(e.retry.IgnoredError)
    backoff_seconds: Seconds = of(e.retry.Backoff, pl.col("delay").sum(), 0.0)


class Hedge(ServiceSummary, frozen=True):
    """A service that hedges calls: it starts another attempt if the first one is slow.

    Attributes:
        calls: Calls received, which is the number of first attempts.
        attempts: Attempts in total.
        hedged: Calls with a second attempt.
        hedged_share: `hedged` / `calls`.
        won: Calls that succeeded.
        won_by_hedge: Calls that succeeded with a later attempt than the first.
        win_share: `won_by_hedge` / `hedged`.
        failed: Attempts that failed.
        cancelled: Attempts that were cancelled.
        cancelled_seconds: Total duration of cancelled attempts: the cost of hedging.
        exhausted: Times that the budget allowed no further attempt.
        duration: Duration of successful calls.
    """

    table: ClassVar = "hedges"
    about: ClassVar = Description(
        "Hedges",
        "hedge = name, calls, attempts, hedged, hedged_share, won, won_by_hedge, win_share, "
        "failed, cancelled, cancelled time = cancelled_seconds, exhausted, duration.mean, "
        "duration.p99",
        kind="hedge",
    )

    calls: int = of(e.hedge.Started, _FIRST.sum())
    attempts: int = count(e.hedge.Started)
    hedged: int = of(e.hedge.Started, (pl.col("attempt") == 2).sum())
    hedged_share: Share | None = ratio("hedged", "calls")
    won: int = count(e.hedge.Won)
    won_by_hedge: int = of(e.hedge.Won, (pl.col("attempt") > 1).sum())
    win_share: Share | None = ratio("won_by_hedge", "hedged")
    failed: int = count(e.hedge.Failed)
    cancelled: int = count(e.hedge.Cancelled)
    cancelled_seconds: Seconds = of(e.hedge.Cancelled, pl.col("duration").sum(), 0.0)
    exhausted: int = count(e.hedge.BudgetExhausted)
    duration: Latency = latency(e.hedge.Won)


class Timeout(ServiceSummary, frozen=True):
    """A timeout.

    Attributes:
        calls: Calls that ended or timed out.
        timed_out: Calls that timed out.
        timed_out_share: `timed_out` / `calls`.
        ghosts: Calls that kept running after they had timed out.
        duration: Duration of the calls that ended in time.
    """

    table: ClassVar = "timeouts"
    about: ClassVar = Description(
        "Timeouts",
        "timeout = name, calls, timed_out, timed_out_share, orphaned calls = ghosts, "
        "duration.mean, duration.p95, duration.p99, duration.max",
        kind="timeout",
    )

    calls: int = count(e.timeout.TimedOut, e.timeout.Finished)
    timed_out: int = count(e.timeout.TimedOut)
    timed_out_share: Share | None = ratio("timed_out", "calls")
    ghosts: int = of(e.timeout.TimedOut, pl.col("ghost").sum())
    duration: Latency = latency(e.timeout.Finished)


class Fallback(ServiceSummary, frozen=True):
    """A fallback.

    Attributes:
        calls: Calls in total.
        used: Failed calls that were answered by the fallback.
        used_share: `used` / `calls`.
        errors: Number of these calls by error, in order of first occurrence.
    """

    table: ClassVar = "fallbacks"
    about: ClassVar = Description(
        "Fallbacks", "fallback = name, calls, used, used_share, errors", kind="fallback"
    )

    calls: int = count(e.fallback.Used, e.fallback.Passed)
    used: int = count(e.fallback.Used)
    used_share: Share | None = ratio("used", "calls")
    errors: dict[str, int] = counts("error", e.fallback.Used)


class Cache(ServiceSummary, frozen=True):
    """A cache.

    Attributes:
        hits: Calls whose key was cached, including cached errors.
        misses: Calls whose key was not cached.
        hit_ratio: `hits` / (`hits` + `misses`); ``None`` without calls.
        negative_hits: Hits that returned a cached error.
        joined: Misses that waited for a load in progress instead of starting one.
        loads: Misses that started a load.
        puts: Stored values.
        peak_size: Largest number of keys right after a value was stored.
        evicted: Number of evicted keys by reason.
        age: Age of the returned values.
    """

    table: ClassVar = "caches"
    about: ClassVar = Description(
        "Caches",
        "cache = name, hits, misses, hit_ratio, negative_hits, loads, coalesced = joined, puts, "
        "peak_size, evicted, age.mean, age.max",
        kind="cache",
    )

    hits: int = count(e.cache.Hit)
    misses: int = count(e.cache.Miss)
    hit_ratio: Share | None = ratio("hits", "hits", "misses")
    negative_hits: int = of(e.cache.Hit, pl.col("negative").sum())
    joined: int = of(e.cache.Miss, pl.col("joined").sum())
    loads: int = of(e.cache.Miss, (~pl.col("joined")).sum())
    puts: int = count(e.cache.Put)
    peak_size: int = of(e.cache.Put, pl.col("size").max())
    evicted: dict[str, int] = counts("reason", e.cache.Evicted)
    age: Latency = latency(e.cache.Hit, "age")
