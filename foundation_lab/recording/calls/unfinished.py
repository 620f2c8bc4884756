"""The calls that were still in flight when a simulation ended.

`Recording.calls` has only those that ended. But an overloaded service that serves abandoned
requests may never catch up, and then most of the calls that timed out are missing there.
Two things tell of them: a start event without its end, and the open spans in a backend's facts.
A call that was cancelled in the queue of a limiter has no event either, and only a span.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.recording.cache.remembered import once_per_run
from foundation_lab.recording.calls.roles import call_parts, leaf_kinds, resource_kinds
from foundation_lab.recording.event_causes.parents import enclosing_brackets
from foundation_lab.recording.excerpt import excerpt, sequences_in_whole
from foundation_lab.recording.storage.lookups import events_with_ids
from foundation_lab.telemetry.resource_facts import NO_EVENT, SPAN_FIELDS, WITHDRAWN

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events
    from foundation_lab.telemetry.call_parts import CallPart

_SCHEMA: Final = {
    "service": pl.String,
    "kind": pl.String,
    "start": pl.Float64,
    "time": pl.Float64,
    "cause": pl.Int64,
}


def with_unfinished_calls(
    recording: Events, calls: pl.DataFrame, correlation_ids: pl.Series
) -> pl.DataFrame:
    """Add the unfinished calls of some requests to `calls`, as the parents of those within them.

    Their `time` is infinite unless they were cancelled, and no finished call has their `sequence`.
    """
    if not recording.facts.exact_parents:
        return calls
    parts = call_parts(recording)
    events = events_with_ids(recording, correlation_ids.drop_nulls())
    in_spans = _calls_without_events(recording)
    ids = _ids_with_unfinished_calls(events, parts, in_spans["cause"])
    if ids.is_empty():
        return calls

    part = excerpt(recording, ids)
    numbers = sequences_in_whole(part)
    own = part.lazy().select("time", "event", "service").collect().with_columns(sequence=numbers)
    is_asked = numbers.is_in(pl.concat([calls["sequence"], in_spans["cause"]]).implode())
    brackets = enclosing_brackets(part, is_asked.arg_true(), call_parts(part))
    brackets = brackets.with_columns(
        numbers.gather(brackets[name]).alias(name) for name in ("sequence", "parent", "inside")
    )
    started = brackets.filter("is_open").join(own, on="sequence")
    kinds = {name: each.kind.name for name, each in parts.items()}
    kind = pl.col("event").cast(pl.String).replace_strict(kinds, return_dtype=pl.String)
    started = started.select("sequence", "parent", "service", kind=kind, start="time")
    queued = in_spans.join(brackets, left_on="cause", right_on="sequence").select(
        "service",
        "kind",
        "start",
        "time",
        parent="inside",
        sequence=len(recording) + pl.int_range(pl.len()),
    )
    finished = calls.update(brackets["sequence", "parent"], on="sequence")
    return pl.concat(
        [finished, started.with_columns(time=math.inf), queued], how="diagonal_relaxed"
    )


@once_per_run
def _calls_without_events(recording: Events) -> pl.DataFrame:
    """Return the calls of which only a span tells, each with the last event before it."""
    leaves, wrappers = leaf_kinds(recording, "server"), resource_kinds("wrapper")
    kinds = {name: name for name in leaves} | {slots: kind.name for slots, kind in wrappers.items()}
    resources = [each for each in recording.facts.resources if each.kind in kinds]
    if not resources:
        return pl.DataFrame(schema=_SCHEMA)
    fields = [np.frombuffer(each.spans).reshape(-1, len(SPAN_FIELDS)) for each in resources]
    owners = np.arange(len(resources)).repeat([len(each) for each in fields])
    spans = pl.DataFrame(np.concatenate(fields), SPAN_FIELDS, orient="row").with_columns(
        service=pl.Series([each.name for each in resources]).gather(owners),
        kind=pl.Series([kinds[each.kind] for each in resources]).gather(owners),
    )
    at_backend = pl.col("kind").is_in(leaves)
    # A request in service also has the span of its wait, which says when it arrived.
    arrival = pl.when(at_backend).then(pl.col("start").min().over("service", "event"))
    is_open, is_withdrawn = pl.col("end") == math.inf, pl.col("phase") == WITHDRAWN
    return (
        spans.filter(pl.col("event") != NO_EVENT)
        .with_columns(start=arrival.otherwise("start"))
        .filter(pl.when(at_backend).then(is_open).otherwise(is_withdrawn))
        .select("service", "kind", "start", time="end", cause=pl.col("event").cast(pl.Int64))
    )


def _ids_with_unfinished_calls(
    events: pl.DataFrame, parts: dict[str, CallPart], causes: pl.Series
) -> pl.Series:
    """Return the correlation ids with more starts than ends, or with one of the `causes`."""

    def count(place: str) -> pl.Expr:
        names = [name for name, part in parts.items() if part.place == place]
        return pl.col("event").cast(pl.String).is_in(names).sum()

    is_open = (count("start") > count("end")) | pl.col("sequence").is_in(causes.implode()).any()
    return events.group_by("correlation_id").agg(is_open=is_open).filter("is_open").to_series()
