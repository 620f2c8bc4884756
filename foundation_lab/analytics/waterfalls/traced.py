"""The legs of a journey in a real system, which records spans but not the waits between them.

A span that starts after its parent has ended was handed over, so the gap is drawn as a wait. If it
repeats a failed span of the same parent, the gap since that failure is a retry delay.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING

import polars as pl

from foundation_lab.analytics.calls.call_trees import request_calls
from foundation_lab.analytics.waterfalls.legs import (
    IN_FLIGHT,
    NOT_RECORDED,
    Leg,
    LegTree,
    leg_of,
    wait_for,
)
from foundation_lab.recording.storage.row_numbers import ends_of_chains
from foundation_lab.recording.traces.attributes import shown_calls
from foundation_lab.recording.traces.call_table import served_calls
from foundation_lab.recording.work.declared.span_table import span_table
from foundation_lab.recording.work.kinds import MESSAGES, Work
from foundation_lab.stream_metrics.items import ROUNDING

if TYPE_CHECKING:
    from collections.abc import Collection, Hashable

    from foundation_lab.recording.events import Events


def journey_of_spans(run: Events, request: str | int | None) -> LegTree | None:
    """Return the spans of `telemetry.span` that belong with an id, by default the slowest ones."""
    spans = spans_as_work(run)
    if request is None and spans.is_empty():
        return None
    # Few spans have a correlation id, so the id of their outermost span stands in for it.
    parents = spans.select(pl.coalesce("parent", pl.int_range(pl.len()))).to_series()
    roots = ends_of_chains(parents.to_numpy(writable=True))
    grouped = spans.with_columns(pl.coalesce("correlation_id", "span_id").gather(roots))
    if request is None:
        request = _slowest_id(grouped)
    elif len(named := grouped.filter(has_id(spans, str(request)))):
        request = named["correlation_id"][0]
    rows = _with_id(grouped, request).to_dicts()
    legs = [leg_of(row["span_id"], row["parent_span_id"], row["name"], row) for row in rows]
    return _with_gaps(legs)._replace(id=str(request), noun="span")


def has_id(spans: pl.DataFrame, request: str) -> pl.Series:
    """Return which spans have an id as their own, or as their correlation id."""
    return (spans["span_id"] == request) | (spans["correlation_id"] == request)


def spans_as_work(run: Events) -> pl.DataFrame:
    """Return the `span_table` with an `outcome`."""
    outcome = pl.when("is_ok").then(pl.lit("ok")).when(~pl.col("is_ok")).then(pl.lit("error"))
    return span_table(run).with_columns(outcome=outcome)


def journey_of_calls(run: Events, request: str | int | None) -> LegTree | None:
    """Return an imported trace, with the traces of the consumers that link to it."""
    if run.calls.is_empty():
        return None
    calls = served_calls(run)
    links = _links(run, calls)
    request = _slowest_id(calls, links) if request is None else request
    own = request_calls(calls, None) if request is None else _with_id(calls, request)
    own, senders = _with_consumers(own, calls, links)
    return _of_calls(shown_calls(run, own), senders, request)


def journeys_of_calls(run: Events, requests: Collection[str]) -> dict[str, LegTree]:
    """Return `journey_of_calls` for each id that has calls."""
    if not requests or run.calls.is_empty():
        return {}
    calls = served_calls(run)
    links, found = _links(run, calls), {}
    wanted = calls.filter(pl.col("correlation_id").is_in(list(requests)))
    calls = shown_calls(run, _with_consumers(wanted, calls, links)[0])
    for request in wanted["correlation_id"].unique(maintain_order=True):
        found[request] = _of_calls(
            *_with_consumers(_with_id(calls, request), calls, links), request
        )
    return found


def _with_consumers(
    own: pl.DataFrame, calls: pl.DataFrame, links: pl.DataFrame
) -> tuple[pl.DataFrame, dict[int, int]]:
    """Add the traces that link to some calls, and return the sender of each linked span too."""
    senders: dict[int, int] = {}
    while len(new := links.filter(pl.col("sender").is_in(own["sequence"].implode()))):
        senders |= dict(new["sequence", "sender"].rows())
        links = links.join(new, "sequence", "anti")
        ids = pl.concat([own["correlation_id"], new["correlation_id"]])
        own = calls.filter(pl.col("correlation_id").is_in(ids.implode()))
    return own, senders


def _of_calls(calls: pl.DataFrame, senders: dict[int, int], request: object) -> LegTree:
    legs = [
        leg_of(key, senders.get(key, call["parent"]), call["service"], call)
        for key, call in zip(calls["sequence"], calls.to_dicts(), strict=True)
    ]
    return _with_gaps(legs)._replace(id=None if request is None else str(request))


def _links(run: Events, calls: pl.DataFrame) -> pl.DataFrame:
    """Return the consumers' spans with their `sender`, where that is in another trace.

    Of a link, an import keeps only when the sender ended. Senders that ended together are left out.
    """
    senders = calls.filter(kind="producer").select(
        sender="sequence", sender_id="correlation_id", sent=pl.col("time").round(9)
    )
    messages = Work(MESSAGES, run).ended
    return (
        messages.select("sequence", "correlation_id", "time", sent=pl.col("start").round(9))
        .join(senders.unique("sent", keep="none"), "sent", maintain_order="left")
        .filter(pl.col("sender_id") != pl.col("correlation_id"))
    )


def _slowest_id(spans: pl.DataFrame, links: pl.DataFrame | None = None) -> str | None:
    times = spans["correlation_id", "start", "time"].drop_nulls("correlation_id")
    if links is not None:
        times = times.vstack(links.select(correlation_id="sender_id", start="sent", time="time"))
    lengths = times.group_by("correlation_id", maintain_order=True).agg(
        length=pl.max("time") - pl.min("start")
    )
    return lengths["correlation_id"][lengths["length"].arg_max() or 0] if len(lengths) else None


def _with_id(spans: pl.DataFrame, request: object) -> pl.DataFrame:
    own = spans.filter(correlation_id=str(request))
    if own.is_empty():
        raise ValueError(
            f"No journey found for request={request!r}. Pass a 'correlation_id' or 'span_id' from "
            "run.work(), or omit it for the slowest journey."
        )
    return own


def _with_gaps(spans: list[Leg]) -> LegTree:
    spans = [span._replace(doubt=NOT_RECORDED) for span in spans]
    spans = sorted(spans, key=lambda span: (span.start, -span.end))
    ends = {span.key: span.end for span in spans}
    latest: dict[tuple[Hashable, str, str], Leg] = {}
    legs = []
    for span in spans:
        previous, gap = latest.get((span.parent, span.name, span.detail)), None
        if previous is not None and previous.has_failed:
            gap = wait_for(span.name, span.parent, previous.end, span.start, "retry delay")
        elif span.parent in ends:
            gap = wait_for(span.name, span.parent, ends[span.parent], span.start)
        legs += [gap, span] if gap and gap.end > gap.start + ROUNDING else [span]
        latest[span.parent, span.name, span.detail] = span

    # A caller that outlives a failed span has handled the failure, and so has a later attempt.
    final = [span for span in latest.values() if span.end > ends.get(span.parent, -math.inf)]
    last = max(spans, key=lambda span: span.end)
    failed = next((span for span in final if span.has_failed), spans[0]._replace(state="ok"))
    decisive = last if last.state == IN_FLIGHT else failed
    return LegTree(decisive._replace(name=spans[0].name, start=spans[0].start, end=last.end), legs)
