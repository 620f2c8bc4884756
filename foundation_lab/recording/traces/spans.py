"""Finds the spans that are requests, and the caller of each.

All steps work on a frame with a row for each span, in order of the start. Its column `parent` has
the row of the enclosing span.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from typing import TYPE_CHECKING, Any, Final

import numpy as np
import polars as pl

from foundation_lab.recording.call_roles import kinds_with_role
from foundation_lab.recording.traces import agents
from foundation_lab.recording.traces.attributes import attribute_values
from foundation_lab.recording.traces.missing_spans import usual_target
from foundation_lab.recording.traces.peers import PEERS
from foundation_lab.recording.traces.routes import without_ids
from foundation_lab.recording.traces.ticks import TICK, find_delays
from foundation_lab.recording.traces.trees import NO_ROW, Trees, codes_of, rows_of

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording
    from foundation_lab.recording.traces.trees import Numbers

NANO: Final = 1e-9
"""Times of requests are whole nanoseconds."""

_UNDER_WAY: Final = 0.05
"""The share of messages that may be under way at the end of a recording without a backlog."""

_RECEIVING: Final = ["server", "consumer"]
_SENDING: Final = ["client", "producer"]
"""The kinds of spans that OpenTelemetry defines for the two sides of a call."""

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


def requests_among(recording: Recording, calls: pl.DataFrame) -> tuple[pl.DataFrame, list[str]]:
    """Return the requests among some calls, each followed by those that it made, and remarks.

    The columns are fields of `Request`, `correlation_id`, and in `caller` a row or `NO_ROW`.

    Args:
        recording: The recording.
        calls: Some of its calls with durations, in order of their start.
    """
    trees = Trees(rows_of(calls["parent"].fill_null(-1).to_numpy(), calls["sequence"].to_numpy()))
    spans = _spans(recording, calls, trees)
    if recording.facts.files:
        spans = _unwrapped(_correct_ticks(spans, trees), trees)
    notes = _unhandled_messages(spans, kinds_with_role(recording, "queue"))
    return _requests(_with_targets(spans), trees), notes


def _spans(recording: Recording, calls: pl.DataFrame, trees: Trees) -> pl.DataFrame:
    def is_of(*kinds: str) -> pl.Expr:
        return _KIND.is_in(kinds).fill_null(value=False)

    operations = calls.select(pl.col("operation").unique())
    routes = operations.select(without_ids(pl.col("operation")))
    return calls.select(
        "sequence",
        "service",
        "outcome",
        "correlation_id",
        ((pl.col("start", "time") - pl.col("start").min()) / NANO).round().cast(pl.Int64),
        _KIND.fill_null(""),
        pl.col("operation").replace(operations["operation"], routes["operation"]),
        *_origins(recording, calls),
        parent=_or_null(trees.parents),
        children=pl.Series(trees.children),
        first_child=_or_null(trees.first_children()),
        # Its service works on a request.
        serves=is_of(*_RECEIVING, *kinds_with_role(recording, "server", "consumer")),
        # Its work came through a queue.
        is_queued=is_of("consumer", *kinds_with_role(recording, "consumer")),
        # It only passes on, delays or refuses a call.
        is_policy=is_of(*kinds_with_role(recording, "wrapper", "gate", "queue")),
        is_of_agent=is_of(*agents.KINDS) & bool(recording.facts.files),
    )


def _origins(recording: Recording, calls: pl.DataFrame) -> pl.DataFrame:
    """Return `instance`, `process` and `peer` of each call."""
    attributes = attribute_values(recording, ("k8s.pod.name", "service.instance.id", *PEERS))
    stated = attributes.lazy().select(
        "sequence", pod="k8s.pod.name", process="service.instance.id", peer=pl.coalesce(PEERS)
    )
    nodes = recording.lazy().select("sequence", "node")
    return (
        calls.lazy()
        .select("sequence")
        .join(nodes, on="sequence", how="left", maintain_order="left")
        .join(stated, on="sequence", how="left", maintain_order="left")
        .select("process", "peer", instance=pl.coalesce("pod", "node"))
        .collect()
    )


def _correct_ticks(spans: pl.DataFrame, trees: Trees) -> pl.DataFrame:
    clocks = _values(spans, pl.struct("service", "instance", "process").rank("dense"))
    starts, ends = spans["start"].to_numpy(), spans["time"].to_numpy()
    delays = find_delays(starts, ends, trees.parents, clocks)
    return spans.with_columns(start=starts + delays, time=ends + delays)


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
    """Add `callee` and `called`: the target of each client's span that has nothing inside.

    It is the endpoint that others of its name reach, or else its peer.
    """
    key = ("service", "operation", "peer", "within")
    clients = (
        spans.with_columns(within=_of("parent", "operation"))
        .with_row_index("row")
        .filter(_KIND == "client", _is_given("operation") | _is_given("peer"))
        .select("row", "children", *key)
    )
    inner = spans.select("parent", "serves", callee="service", called=_endpoint("operation"))
    answered = (
        clients.join(inner, left_on="row", right_on="parent", maintain_order="left_right")
        .filter((pl.col("callee") != pl.col("service")) | pl.col("serves"))
        .group_by(*key, "callee", "called", maintain_order=True)
        .len()
    )
    reached: dict[Any, Counter[tuple[str, str]]] = defaultdict(Counter)
    for *name, callee, called, number in answered.iter_rows():
        reached[tuple(name)][callee, called] = number

    empty = clients.filter(children=0).group_by(key).agg("row", pl.len())
    targets: list[tuple[str | None, str | None]] = []
    for service, operation, peer, within, number in empty.select(*key, "len").iter_rows():
        others = reached[service, operation, peer, within]
        usual = usual_target(others) if peer or others.total() > number else None
        targets.append(usual or ((peer, operation or _UNNAMED) if peer else (None, None)))
    found = pl.DataFrame(targets, {"callee": pl.String, "called": pl.String}, orient="row")

    groups = np.full(len(spans), NO_ROW)
    groups[empty["row"].explode().drop_nulls()] = np.repeat(np.arange(len(empty)), empty["len"])
    return spans.with_columns(found.select(pl.all().gather(_or_null(groups))))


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


def _usual_steps(spans: pl.DataFrame) -> Numbers:
    """Return which spans of senders are steps of a service, even where their parent is lost."""
    is_sender = _KIND.is_in(_SENDING)
    is_alone = is_sender & _IS_ROOT & _is_given("operation")
    if not spans.select(is_alone.any()).item():
        return np.zeros(len(spans), dtype=bool)
    same_service, *same_others = (pl.col(each).eq_missing(_of("parent", each)) for each in _NAME)
    is_nested = is_sender & same_service & ~pl.all_horizontal(same_others)
    rows = spans.select(*_NAME, alone=is_alone, nested=is_nested)
    alone, nested = pl.sum("alone").over(_NAME), pl.sum("nested").over(_NAME)
    return _values(rows, (alone > 0) & (nested > 2 * alone))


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
    sent, received = pl.col("start").gather(seen), pl.col("time").gather(seen)
    is_answered = pl.col("outcome").eq_missing("ok").gather(seen)
    length = (pl.col("time") - pl.col("start")).gather(order)
    outlasts = length > _OUTLASTING * (received - sent) + TICK
    is_message = pl.col("is_queued").gather(order) | (_KIND == "producer").gather(seen)
    answering = pl.when(is_answered).then(order).otherwise(seen)
    columns = {
        **{name: pl.col(name).gather(order) for name in ("sequence", "correlation_id", "outcome")},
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
    services, _ = codes_of(spans.select(service).to_series())

    is_step = _usual_steps(spans).copy()
    is_request = np.zeros(len(spans), dtype=bool)
    callers, clients = np.full(len(spans), NO_ROW), np.full(len(spans), NO_ROW)
    for depth, level in enumerate(trees.levels):
        if depth:
            parents = trees.parents[level]
            callers[level] = np.where(is_request[parents], parents, callers[parents])
            clients[level] = np.where(is_step[parents] & sends[parents], parents, NO_ROW)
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


def _or_null(rows: Numbers) -> pl.Series:
    return pl.Series(rows).replace(NO_ROW, None).cast(pl.get_index_type())


def _values(spans: pl.DataFrame, expression: pl.Expr) -> Numbers:
    return spans.select(expression).to_series().to_numpy()
