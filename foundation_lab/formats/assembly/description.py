"""The totals of imported telemetry in words, so that the user can check what was understood."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.formats.non_requests import IN_FLIGHT
from foundation_lab.formats.schema import CALL, LOG, MODEL_CALL, REQUEST, SAMPLE
from foundation_lab.recording.manifest.schema import FAILED_CALLS
from foundation_lab.recording.missing_data.unknown_outcomes import have_failed
from foundation_lab.recording.traces.agents import KINDS
from foundation_lab.recording.work import checks
from foundation_lab.units.formatting import count_text, duration_text, first_few, share_text

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.recording.recording import Recording

LISTED: Final = 12
"""The largest number of services or metrics that are named."""


def totals(recording: Recording) -> Iterator[str]:
    """Yield lines on the rows and their period, on services, failures, durations and metrics.

    Only the durations are loaded at once, so the recording may be larger than the memory.
    """
    counts = recording.counts
    tables = [recording.lazy_table(name) for name in (REQUEST, CALL) if name in counts]
    calls = [table.select("service", "kind", "outcome", "duration") for table in tables]
    services = _counts(calls, pl.col("service"))
    called, records = counts.get(REQUEST, 0) + counts.get(CALL, 0), counts.get(LOG, 0)
    metrics = {}
    if SAMPLE in counts:
        name = pl.col("metric")
        if "alias" in recording.schema(SAMPLE):
            name = pl.col("alias").replace("value", None).fill_null(name)
        metrics = _counts([recording.lazy_table(SAMPLE)], name)
    known = (REQUEST, CALL, LOG, MODEL_CALL, SAMPLE, IN_FLIGHT, *checks.NOUNS)
    events = {name: count for name, count in counts.items() if name not in known}
    samples = count_text(counts.get(SAMPLE, 0), "sample")
    parts = (
        services and f"{count_text(called, 'call')} of {count_text(len(services), 'service')}",
        records and count_text(records, "log record"),
        events and count_text(sum(events.values()), "named event"),
        metrics and f"{samples} of {count_text(len(metrics), 'metric')}",
        _period(recording.facts.start, recording.facts.until),
    )
    yield ", ".join(str(part) for part in parts if part)
    if services:
        yield f"services: {_listed(services)}"
        failures = _counts(calls, pl.col("outcome").fill_null("ok"))
        failures.pop("ok", None)
        failed = sum(failures.values())
        share = f"{FAILED_CALLS} {failed:,} of {called:,} ({share_text(failed / called)})"
        if recording.facts.unknown_outcomes:
            share = f"{FAILED_CALLS} at least {failed:,}" if failed else f"{FAILED_CALLS} unknown"
        yield f"{share}: {_listed(failures)}" if failed else share
        durations = pl.concat(calls).select("duration").collect(engine="streaming")
        duration = pl.col("duration")
        median, longest = durations.select(duration.median(), longest=duration.max()).row(0)
        if median is not None:
            yield f"durations: median {duration_text(median)}, longest {duration_text(longest)}"
        yield from _agents(recording, pl.concat(calls))
    yield from _checks(recording)
    if IN_FLIGHT in counts:
        yield f"calls that were still in flight, left out: {counts[IN_FLIGHT]:,}"
    if events:
        yield f"events: {_listed(events)}"
    if metrics:
        yield f"metrics: {_listed(metrics)}"


def _checks(recording: Recording) -> Iterator[str]:
    for name in filter(recording.counts.__contains__, checks.NOUNS):
        count = recording.counts[name]
        failed = count - _counts([recording.lazy_table(name)], pl.col("outcome")).get("ok", 0)
        yield f"{name}: {failed:,} of {count:,} failed ({share_text(failed / count)})"


def _counts(tables: list[pl.LazyFrame], name: pl.Expr) -> dict[str, int]:
    if not tables:
        return {}
    names = pl.concat(tables).select(name=name).drop_nulls()
    counts = names.group_by("name").len().collect(engine="streaming").rows()
    return dict(sorted(counts, key=lambda each: (-each[1], each[0])))


def _listed(counts: dict[str, int]) -> str:
    return first_few((f"{name} ({count:,})" for name, count in counts.items()), LISTED)


def _period(start: str | None, seconds: float) -> str:
    if start is None:
        return f"in {duration_text(seconds)} without dates"
    first = datetime.fromisoformat(start)
    last = first + timedelta(seconds=seconds)
    day = "" if last.date() == first.date() else f"{last.date()} "
    return f"{first:%Y-%m-%d %H:%M:%S} to {day}{last:%H:%M:%S} UTC"


def _agents(recording: Recording, calls: pl.LazyFrame) -> Iterator[str]:
    """Yield lines on what was found and what is unknown; `calls` has `service` and `kind`."""
    parts = calls.filter(pl.col("kind").is_in(KINDS)).select("kind", "service").unique()
    kinds = parts.collect(engine="streaming")["kind"].to_list()
    if kinds:
        counts = {kind: kinds.count(kind) for kind in KINDS}
        listed = ", ".join(f"{n:,} {kind}{'s' * (n != 1)}" for kind, n in counts.items() if n)
        yield f"among the services: {listed}"
    if MODEL_CALL in recording.counts:
        yield "; ".join(_usage(recording.lazy_table(MODEL_CALL).collect()))


def _usage(calls: pl.DataFrame) -> Iterator[str]:
    yield f"calls of models: {len(calls):,}"
    prompt, completion, cost = calls["prompt_tokens"], calls["completion_tokens"], calls["cost"]
    is_answered = ~have_failed(calls)
    if prompt.count() or completion.count():
        yield f"{int(prompt.sum()) + int(completion.sum()):,} tokens"
    if unmetered := (prompt + completion).filter(is_answered).null_count():
        yield f"{unmetered:,} without counts of tokens"
    if unpriced := cost.filter(is_answered).null_count():
        yield f"{unpriced:,} without a cost (model_usage takes prices)"
    elif cost.count():
        yield f"{cost.sum():,.4f} US dollars"
    if "attempt" not in calls or calls["attempt"].has_nulls():
        yield "retries unknown (they need spans of HTTP requests)"
