"""The table of calls that `learn`, `investigate`, the service map and the waterfalls read.

Spans lack some of the information that these need: which service answered a client if no span
records it, which of two services with the same name is meant, when a span really started, and what
it waited for. This module infers all of that once per recording.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.recording.cache.remembered import once_per_recording
from foundation_lab.recording.calls.roles import has_role
from foundation_lab.recording.calls.table import has_consumers
from foundation_lab.recording.missing_data.unknown_outcomes import HAS_FAILED
from foundation_lab.recording.traces import agents
from foundation_lab.recording.traces.missing_spans import adopt_orphans, find_orphans
from foundation_lab.recording.traces.routes import remove_ids
from foundation_lab.recording.traces.self_times import add_waits, measure_own_times
from foundation_lab.recording.traces.services import identify_services
from foundation_lab.recording.traces.skew import remove_skew
from foundation_lab.recording.traces.span_order import correct_ticks
from foundation_lab.recording.traces.trees import NO_ROW, Trees, find_parents, or_null

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

RECEIVING: Final = ["server", "consumer"]
SENDING: Final = ["client", "producer"]
"""The kinds of spans that OpenTelemetry defines for the two sides of a call."""

IS_SPAN: Final = pl.col("kind").is_in([*RECEIVING, *SENDING, "internal", *agents.KINDS])
"""Whether a call has one of the kinds of OpenTelemetry, or is a traced agent, tool or model."""

_CONNECTING: Final = ["dns.lookup", "tcp.connect", "tls.connect", "ipc.connect"]
"""The spans in which the instrumentations of Node.js open a connection."""

_USUALLY: Final = 0.9
"""The share of answers that one service must give to count as the callee of unanswered calls. The
rest allows for spans that a collector has lost in between."""


@once_per_recording
def placed_calls(recording: Events) -> pl.DataFrame:
    """Return `Recording.calls`, row by row, with what the whole recording says about each.

    - `service`, `instance`, `process`, `peer`: see `services.identify_services`
    - `route`: the operation without ids
    - `start`, `time`: corrected for the tick of the process's clock, and on the clock of the
      request. Adding `skew` gives the process's own clock, on which its requests can be compared.
    - `is_orphan`: whether its parent was lost; `parent` is then that of `adopt_orphans`
    - `caller`: the service in which its parent ran
    - `callee`, `is_peer`: see `add_callees`
    - `is_setup`: whether the span only opens a connection for a client's span or for no request
    - `is_start_up`: whether it belongs to what a process did before it began to serve
    - `is_checkout`: whether it obtains a connection to its peer, from a pool or not
    - `own_time`: see `self_times.measure_own_times`. Setup spans count towards their parent.
    - `wait`: the seconds before a consumer began a message, or the own time of a wait for a pool
      or a limiter; null for other calls. No span shows a wait for a worker, so `learn` infers it,
      and the views take that of a simulation from its events.
    """
    calls = _add_routes(recording.calls.with_columns(identify_services(recording)))
    has_spans = calls["parent"].count() or calls["kind"].n_unique() > 1  # a log has neither
    calls = _repair_spans(calls) if recording.facts.files and has_spans else add_callees(calls)
    return _add_times(calls, recording)


def served_calls(recording: Events) -> pl.DataFrame:
    """Return `placed_calls`, in which a request's call of a peer counts as a span of that peer.

    A wait for a pool stays with the service that has the pool, since the peer does nothing in it.
    """
    is_served = pl.col("is_peer") & pl.col("parent").is_not_null() & pl.col("wait").is_null()
    return placed_calls(recording).with_columns(
        service=pl.when(is_served).then("callee").otherwise("service"),
        kind=pl.when(is_served).then(pl.lit("server")).otherwise("kind"),
        callee=pl.when(~is_served).then("callee"),
    )


def working_calls(recording: Events) -> pl.DataFrame:
    """Return `served_calls` without the polls of consumers that succeeded and contain nothing.

    A poll lasts until a message comes, so it is longest when its consumer has nothing to do. It is
    an outermost span that is no request: a client's, or of a sort that elsewhere holds a message.
    """
    calls = served_calls(recording)
    if not (recording.facts.files and has_consumers(calls)):
        return calls
    sequence, parent, kind = pl.col("sequence"), pl.col("parent"), pl.col("kind")
    holders = calls.filter(kind="consumer")["parent"].drop_nulls().implode()
    receives = (kind == "consumer") & sequence.is_in(holders).any().over("service", "operation")
    is_poll = (
        parent.is_null()
        & ~sequence.is_in(recording._requests["sequence"].implode())
        & ((kind == "client") | receives)
    )
    is_empty = ~sequence.is_in(parent.drop_nulls().implode()) & ~HAS_FAILED
    return calls.filter(~(is_poll & is_empty).fill_null(value=False))


def add_callees(calls: pl.DataFrame) -> pl.DataFrame:
    """Add the `callee` of each client's span without child spans, if the callee is known.

    Collectors lose spans, and a service that is down writes none. The callee is then the service
    that usually answers the same call from the same place. If none ever does, it is the peer that
    the span names, such as a database, and `is_peer` is true.

    Args:
        calls: Calls with `route`, `peer` and `is_setup`.
    """
    is_client = pl.col("kind") == "client"
    has_callees = calls["parent"].count() or calls["peer"].count()  # a log has neither
    if not has_callees or not calls.select(is_client.any()).item():
        return calls.with_columns(callee=pl.lit(None, pl.String), is_peer=False)

    spans = calls.select(
        "service",
        "kind",
        "peer",
        "outcome",
        "is_setup",
        "route",
        above=or_null(find_parents(calls)),
    ).with_row_index("row")
    inner = spans.filter(~pl.col("is_setup")).drop_nulls("above")
    clients = (
        spans.with_columns(within=pl.col("route").gather("above"))
        .filter(is_client, ~pl.col("is_setup"))
        .with_columns(is_empty=~pl.col("row").is_in(inner["above"].implode()))
    )

    site = ["service", "route", "peer", "within"]
    is_peer = pl.col("answers").is_null() & pl.col("peer").is_not_null()
    # Without a peer, one name may stand for calls of an untraced service, too; those succeed.
    successes = (~HAS_FAILED).sum().over(site)
    is_same_call = pl.col("peer").is_not_null() | (pl.col("answers") > successes)
    found = (
        clients.filter("is_empty")
        .join(_count_answers(clients, inner, site), on=site, how="left", nulls_equal=True)
        .select("row", is_peer.alias("is_peer"), "peer", usual=pl.when(is_same_call).then("usual"))
        .select("row", "is_peer", callee=pl.when("is_peer").then("peer").otherwise("usual"))
    )
    rows = spans.select("row").join(found, on="row", how="left", maintain_order="left")
    return calls.with_columns(rows["callee"], rows["is_peer"].fill_null(value=False))


def _add_routes(calls: pl.DataFrame) -> pl.DataFrame:
    """Add `route`, and the columns of `_repair_spans` for calls that need no repair."""
    routes = remove_ids(calls["operation"].cast(pl.String))
    marks = dict.fromkeys(("is_setup", "is_start_up", "is_orphan"), False)
    return calls.with_columns(route=routes, skew=0.0, **marks)


def _repair_spans(calls: pl.DataFrame) -> pl.DataFrame:
    trees = Trees(find_parents(calls))
    calls = correct_ticks(calls, trees.parents)
    marks = _find_setup(calls, trees), _find_start_up(calls, trees), find_orphans(calls)
    calls = add_callees(calls.with_columns(marks))
    return adopt_orphans(remove_skew(calls, trees), trees)


def _add_times(calls: pl.DataFrame, recording: Events) -> pl.DataFrame:
    parents = find_parents(calls)
    is_part_of_call = calls["is_setup"].to_numpy() & (parents != NO_ROW)
    own_times = measure_own_times(calls, np.where(is_part_of_call, NO_ROW, parents))
    calls = calls.with_columns(
        own_times * pl.Series(~is_part_of_call).cast(pl.Float64),
        caller=pl.coalesce("callee", "service").gather(or_null(parents)),
    )
    return add_waits(calls, parents, has_role("gate", recording))


def _count_answers(clients: pl.DataFrame, inner: pl.DataFrame, site: list[str]) -> pl.DataFrame:
    """Return for each site of calls its number of `answers`, and the `usual` service, if any."""
    answers = inner.filter(IS_SPAN).select(row="above", answering="service", inner_kind="kind")
    is_remote = (pl.col("answering") != pl.col("service")) | pl.col("inner_kind").is_in(RECEIVING)
    counts = clients.join(answers, on="row").filter(is_remote).group_by(*site, "answering").len()
    is_usual = pl.col("len") >= _USUALLY * pl.sum("len")
    usual = pl.col("answering").filter(is_usual).first()
    return counts.group_by(site).agg(answers=pl.sum("len"), usual=usual)


def _find_setup(calls: pl.DataFrame, trees: Trees) -> pl.Series:
    is_connecting = calls["operation"].is_in(_CONNECTING).fill_null(value=False)
    may_hold_setup = is_connecting | (calls["kind"] == "client")
    is_held = may_hold_setup.gather(or_null(trees.parents)).fill_null(value=True)
    holds_work = calls["sequence"].is_in(calls["parent"].filter(~is_connecting).implode())
    return (is_connecting & is_held & ~holds_work).alias("is_setup")


def _find_start_up(calls: pl.DataFrame, trees: Trees) -> pl.Series:
    """Return which spans belong to traces that a process ended before it got its first request.

    A job that also runs later is no part of the start-up.
    """
    process = ["service", "instance", "process"]
    is_received = pl.col("kind").is_in(RECEIVING)
    first_request = pl.col("start").filter(is_received).min().over(process)
    own_work = (
        calls.select(*process, "kind", "operation", "parent", "start", "time")
        .with_row_index("row")
        .with_columns(is_early=(pl.col("time") < first_request).fill_null(value=False))
        .filter(pl.col("parent").is_null(), ~is_received)
    )
    first_rows = own_work.filter(pl.col("is_early").all().over("service", "operation"))["row"]
    return pl.Series("is_start_up", np.isin(trees.roots(), first_rows.to_numpy()))
