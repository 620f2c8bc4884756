"""The calls that were still in flight when a simulation ended.

`Recording.calls` has only those that ended. But an overloaded service that serves abandoned
requests may never catch up, and then most of the calls that timed out are missing there.
Two things tell of them: a start event without its end, and the open spans in a backend's facts.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.recording.call_roles import call_parts
from foundation_lab.recording.excerpt import excerpt, sequences_in_whole
from foundation_lab.recording.parents import enclosing_brackets
from foundation_lab.telemetry.resource_facts import NO_EVENT, SPAN_FIELDS

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events
    from foundation_lab.telemetry.call_parts import CallPart

_OPEN_REQUESTS: Final = {
    "service": pl.String,
    "kind": pl.String,
    "start": pl.Float64,
    "cause": pl.Int64,
}


def with_unfinished_calls(
    recording: Events, calls: pl.DataFrame, correlation_ids: pl.Series
) -> pl.DataFrame:
    """Add the unfinished calls of some requests to `calls`, as the parents of those within them.

    Their `time` is infinite, and their `sequence` is one that no finished call has.
    """
    if not recording.facts.exact_parents:
        return calls
    parts = call_parts(recording)
    is_wanted = pl.col("correlation_id").is_in(correlation_ids.drop_nulls().implode())
    events = recording.lazy().filter(is_wanted).select("sequence", "event", "correlation_id")
    at_backends = _open_at_backends(recording)
    ids = _ids_with_unfinished_calls(events.collect(), parts, at_backends["cause"])
    if ids.is_empty():
        return calls

    part = excerpt(recording, ids)
    numbers = sequences_in_whole(part)
    own = part.lazy().select("time", "event", "service").collect().with_columns(sequence=numbers)
    is_asked = numbers.is_in(pl.concat([calls["sequence"], at_backends["cause"]]).implode())
    brackets = enclosing_brackets(part, is_asked.arg_true(), call_parts(part))
    brackets = brackets.with_columns(
        numbers.gather(brackets[name]).alias(name) for name in ("sequence", "parent", "inside")
    )
    started = brackets.filter("is_open").join(own, on="sequence")
    kinds = {name: each.kind.name for name, each in parts.items()}
    kind = pl.col("event").cast(pl.String).replace_strict(kinds, return_dtype=pl.String)
    started = started.select("sequence", "parent", "service", kind=kind, start="time")
    queued = at_backends.join(brackets, left_on="cause", right_on="sequence").select(
        "service",
        "kind",
        "start",
        parent="inside",
        sequence=len(recording) + pl.int_range(pl.len()),
    )
    unfinished = pl.concat([started, queued], how="diagonal_relaxed").with_columns(time=math.inf)
    finished = calls.update(brackets["sequence", "parent"], on="sequence")
    return pl.concat([finished, unfinished], how="diagonal_relaxed")


def _open_at_backends(recording: Events) -> pl.DataFrame:
    """Return the requests that backends still had, each with the last event before it."""
    found = [pl.DataFrame(schema=_OPEN_REQUESTS)]
    for facts in recording.facts.resources:
        if facts.kind != "backend":
            continue
        fields = np.frombuffer(facts.spans).reshape(-1, len(SPAN_FIELDS))
        spans = pl.DataFrame(fields, SPAN_FIELDS, orient="row").filter(pl.col("event") != NO_EVENT)
        # A request in service also has the span of its wait, which says when it arrived.
        spans = spans.with_columns(pl.col("start").min().over("event")).filter(end=math.inf)
        found.append(
            spans.select(
                service=pl.repeat(facts.name, pl.len(), dtype=pl.String),
                kind=pl.repeat(facts.kind, pl.len(), dtype=pl.String),
                start="start",
                cause=pl.col("event").cast(pl.Int64),
            )
        )
    return pl.concat(found)


def _ids_with_unfinished_calls(
    events: pl.DataFrame, parts: dict[str, CallPart], causes: pl.Series
) -> pl.Series:
    """Return the correlation ids with more starts than ends, or with one of the `causes`."""

    def count(place: str) -> pl.Expr:
        names = [name for name, part in parts.items() if part.place == place]
        return pl.col("event").cast(pl.String).is_in(names).sum()

    is_open = (count("start") > count("end")) | pl.col("sequence").is_in(causes.implode()).any()
    return events.group_by("correlation_id").agg(is_open=is_open).filter("is_open").to_series()
