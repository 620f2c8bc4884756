"""Finds the spans that are requests, and the caller of each.

All steps work on a frame with a row for each span, in order of the start. Its column `parent` has
the row of the enclosing span, and its times are on each process's own clock: a queue shows in the
order of a process's requests, whichever hosts sent them.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.recording.calls.roles import kinds_with_role
from foundation_lab.recording.missing_data.unknown_outcomes import HAS_FAILED
from foundation_lab.recording.traces import agents
from foundation_lab.recording.traces.call_table import RECEIVING, SENDING
from foundation_lab.recording.traces.span_order import NANO, TICK
from foundation_lab.recording.traces.trees import NO_ROW, Trees, codes_of, find_parents, or_null

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events
    from foundation_lab.recording.traces.trees import Numbers

_UNDER_WAY: Final = 0.05
"""The share of messages that may be under way at the end of a recording without a backlog."""

_NEARLY_ALWAYS: Final = 0.9
"""The share of a server's spans that wrap another one if a sidecar or middleware records them."""

_OUTLASTING: Final = 1.5
"""A span outlasts its client's if it is so many times as long, and a tick longer still."""

_UNNAMED: Final = "request"
"""The endpoint of a span without an operation."""

_NAME: Final = ("service", "kind", "operation")
"""The columns that are equal in spans which the same code has recorded."""

_KIND: Final = pl.col("kind")
_IS_ROOT: Final = pl.col("parent").is_null()


def requests_among(recording: Events, calls: pl.DataFrame) -> tuple[pl.DataFrame, list[str]]:
    """Return the requests among some calls, each followed by those that it made, and remarks.

    The columns are fields of `Request`, and in `caller` a row or `NO_ROW`.

    Args:
        recording: The recording.
        calls: Some of its `placed_calls` with durations, in order of their start.
    """
    trees = Trees(find_parents(calls))
    spans = _spans(recording, calls, trees)
    if recording.facts.files:
        spans = _unwrapped(spans, trees)
    notes = _unhandled_messages(spans, kinds_with_role(recording, "queue"))
    return _requests(_with_targets(spans), trees), notes


def _spans(recording: Events, calls: pl.DataFrame, trees: Trees) -> pl.DataFrame:
    def is_of(*kinds: str) -> pl.Expr:
        return _KIND.is_in(kinds).fill_null(value=False)

    own_clock = pl.col("start", "time") + pl.col("skew")
    origin = (pl.col("start") + pl.col("skew")).min()
    return calls.select(
        "sequence",
        "service",
        "outcome",
        ((own_clock - origin) / NANO).round().cast(pl.Int64),
        (pl.col("skew") / NANO).round().cast(pl.Int64),
        _KIND.fill_null(""),
        pl.col("route").alias("operation"),
        "instance",
        "process",
        *("peer", "caller", "is_orphan", "is_checkout"),
        # A simulated client has neither, and its call that reached nothing is no request.
        pl.when(_is_given("operation") | _is_given("peer")).then("callee"),
        parent=or_null(trees.parents),
        children=pl.Series(trees.children),
        first_child=or_null(trees.first_children()),
        # Its service works on a request.
        serves=is_of(*RECEIVING, *kinds_with_role(recording, "server", "consumer")),
        # Its work came through a queue.
        is_queued=is_of("consumer", *kinds_with_role(recording, "consumer")),
        # It only passes on, delays or refuses a call.
        is_policy=is_of(*kinds_with_role(recording, "wrapper", "gate", "queue")),
        is_of_agent=is_of(*agents.KINDS) & bool(recording.facts.files),
    )


def _unwrapped(spans: pl.DataFrame, trees: Trees) -> pl.DataFrame:
    """Make one request of two spans of a server, if the outer one nearly always wraps another.

    Sidecars and middleware record such spans. As two requests, they would hold two workers.
    """
    wraps = (
        (_KIND == "server")
        & (pl.col("children") == 1)
        & (_of("first_child", "kind") == "server")
        & (_of("first_child", "service") == pl.col("service"))
    )
    rows = spans.select(*_NAME, wraps=wraps.fill_null(value=False))
    if not rows["wraps"].any():
        return spans
    is_usual = pl.col("wraps").mean().over(_NAME) > _NEARLY_ALWAYS
    is_outer = _values(rows, pl.col("wraps") & is_usual)

    innermost = np.arange(len(spans))
    inner = trees.first_children()
    for level in reversed(trees.levels):
        outer = level[is_outer[level]]
        innermost[outer] = innermost[inner[outer]]
    is_wrapped = pl.lit(pl.Series(is_outer)).gather(pl.col("parent")).fill_null(value=False)
    return spans.with_columns(
        operation=spans["operation"].gather(innermost),
        kind=pl.when(is_wrapped).then(pl.lit("internal")).otherwise(_KIND),
        serves=pl.col("serves") & ~is_wrapped,
    )


def _unhandled_messages(spans: pl.DataFrame, queues: list[str]) -> list[str]:
    """Return a note for each queue with many messages that no consumer finished."""
    accepted = spans.filter(_KIND.is_in(queues), outcome="ok")
    totals = Counter(accepted["service"])
    unhandled = Counter(accepted.filter(children=0)["service"])
    return [
        f"Of {totals[queue]:,} messages of {queue}, {number:,} were not handled by the end of the "
        "recording; the model leaves them out."
        for queue, number in unhandled.items()
        if number > _UNDER_WAY * totals[queue]
    ]


def _with_targets(spans: pl.DataFrame) -> pl.DataFrame:
    """Add `called` where there is a `callee`: the endpoint that the same call usually reaches."""
    site = ["service", "operation", "peer", "within", "callee"]
    clients = spans.select(*site[:3], "callee", within=_of("parent", "operation"))
    reached = (
        spans.select(
            *(_of("parent", name) for name in site[:3]),
            within=clients["within"].gather(spans["parent"]),
            callee="service",
            called=_endpoint("operation"),
        )
        .filter(spans.select(_of("parent", "kind") == "client").to_series())
        .group_by(*site, "called", maintain_order=True)
        .len()
    )
    usual = reached.group_by(site).agg(pl.col("called").get(pl.col("len").arg_max()))
    found = clients.join(usual, on=site, how="left", nulls_equal=True, maintain_order="left")
    called = pl.coalesce(found["called"], _endpoint("operation"))
    return spans.with_columns(called=pl.when(pl.col("callee").is_not_null()).then(called))


def _workloads(spans: pl.DataFrame) -> list[str]:
    """Return the simulated clients that make one plain call; others are learned as services."""
    is_plain = (pl.col("children") == 1) & _of("first_child", "serves")
    return (
        spans.with_columns(is_plain=is_plain)
        .filter(_IS_ROOT, _KIND == "client", pl.col("operation").is_null(), pl.col("children") > 0)
        .group_by("service")
        .agg(pl.col("is_plain").all())
        .filter("is_plain")["service"]
        .to_list()
    )


def _requests(spans: pl.DataFrame, trees: Trees) -> pl.DataFrame:
    is_request, callers, clients = _roles(spans, trees)
    rows = trees.depth_first()
    rows = rows[is_request[rows]]
    numbers = np.full(len(spans), NO_ROW)
    numbers[rows] = np.arange(len(rows))
    order = pl.lit(pl.Series(rows))
    seen = pl.lit(pl.Series(np.where(clients[rows] == NO_ROW, rows, clients[rows])))

    # The caller's view is that of the client's span, if there is one.
    has_span = pl.col("callee").is_null()
    caller = pl.lit(or_null(callers[rows])).fill_null(seen)
    to_caller = pl.col("skew").gather(caller) - pl.col("skew").gather(seen)
    sent, received = (pl.col(name).gather(seen) + to_caller for name in ("start", "time"))
    is_answered = (~HAS_FAILED).gather(seen)
    length = (pl.col("time") - pl.col("start")).gather(order)
    outlasts = length > _OUTLASTING * (received - sent) + TICK
    is_message = pl.col("is_queued").gather(order) | (_KIND == "producer").gather(seen)
    answering = pl.when(is_answered).then(order).otherwise(seen)
    columns = {
        **{name: pl.col(name).gather(order) for name in ("sequence", "outcome", "is_checkout")},
        "service": pl.coalesce("callee", "service").gather(order),
        "endpoint": pl.coalesce("called", _endpoint("operation")).gather(order),
        "instance": pl.when(has_span).then("instance").gather(order),
        "process": pl.when(has_span).then("process").gather(order),
        "start": pl.col("start").gather(order),
        "end": pl.col("time").gather(order),
        "sent": sent,
        "received": received,
        "answer": pl.col("outcome").gather(answering),
        "is_timed_by_caller": ~has_span.gather(order) | (seen != order),
        "is_detached": is_message | (outlasts & is_answered),
        "has_span": has_span.gather(order),
        "has_workers": ~pl.col("is_of_agent").gather(order),
        "caller": pl.lit(pl.Series(np.where(callers == NO_ROW, NO_ROW, numbers[callers])[rows])),
    }
    # One column at a time needs less memory.
    return pl.DataFrame({name: spans.select(each).to_series() for name, each in columns.items()})


def _roles(spans: pl.DataFrame, trees: Trees) -> tuple[Numbers, Numbers, Numbers]:
    """Return for each span whether it is a request, and the rows of its caller and its client."""
    service = pl.coalesce("callee", "service")
    is_workload = (_KIND == "client") & service.is_in(_workloads(spans))
    passes_on = _values(spans, is_workload | pl.col("is_policy"))
    may_be_step = _values(spans, ~pl.col("serves") & pl.col("callee").is_null())
    sends = _values(spans, (_KIND == "producer") | (_KIND == "client") & (pl.col("children") == 1))
    is_producer = _values(spans, _KIND == "producer")
    is_statement = _values(spans, pl.col("callee").is_not_null())
    services, _ = codes_of(spans.select(service).to_series())

    is_inside = pl.col("caller") == pl.col("service")
    # A sender that usually lies within its own service is a step, even where its parent is lost.
    is_usual_step = _KIND.is_in(SENDING) & (is_inside.mean().over(_NAME) > 1 / 2)
    is_step = _values(spans, (pl.col("is_orphan") & is_usual_step).fill_null(value=False)).copy()
    is_request = np.zeros(len(spans), dtype=bool)
    callers, clients = np.full(len(spans), NO_ROW), np.full(len(spans), NO_ROW)
    for depth, level in enumerate(trees.levels):
        if depth:
            parents = trees.parents[level]
            callers[level] = np.where(is_request[parents], parents, callers[parents])
            # A producer waits for the statements that store its message; they are not the message.
            stores_message = is_producer[parents] & is_statement[level]
            is_sent = is_step[parents] & sends[parents] & ~stores_message
            clients[level] = np.where(is_sent, parents, NO_ROW)
            called = level[callers[level] != NO_ROW]
            is_step[called] = may_be_step[called] & (services[called] == services[callers[called]])
        is_request[level] = ~(passes_on[level] | is_step[level])
    return is_request, callers, clients


def _of(row: str, column: str) -> pl.Expr:
    """Return a column of the spans to which another column refers."""
    return pl.col(column).gather(pl.col(row))


def _is_given(column: str) -> pl.Expr:
    return pl.col(column).fill_null("") != ""


def _endpoint(column: str) -> pl.Expr:
    return pl.when(_is_given(column)).then(column).otherwise(pl.lit(_UNNAMED))


def _values(spans: pl.DataFrame, expression: pl.Expr) -> Numbers:
    return spans.select(expression).to_series().to_numpy()
