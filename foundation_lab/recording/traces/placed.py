"""The calls of a recording as `learn`, `investigate`, the map and the waterfalls read them.

Spans do not say all that these need: who answered a client if no span did, which of two services
of one name is meant, and when a span really began. It is decided here, once for each recording.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final
from weakref import WeakKeyDictionary

import numpy as np
import polars as pl

from foundation_lab.recording.traces import agents
from foundation_lab.recording.traces.routes import remove_ids
from foundation_lab.recording.traces.services import identify_services
from foundation_lab.recording.traces.ticks import correct_ticks
from foundation_lab.recording.traces.trees import Trees, find_parents, or_null

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording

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

_PLACED: Final[WeakKeyDictionary[Recording, pl.DataFrame]] = WeakKeyDictionary()


def placed_calls(recording: Recording) -> pl.DataFrame:
    """Return `Recording.calls`, row by row, with what the whole recording says about each.

    - `start`, `time`: corrected for the tick of the process's clock; see `ticks`. They stay on that
      clock, so that requests can be compared; `skew.remove_skew` moves them to their request's.
    - `service`, `instance`, `process`, `peer`: see `services.identify_services`
    - `is_setup`: whether the span only opens a connection for a client's span or for no request
    - `is_start_up`: whether it belongs to what a process did before it began to serve
    - `callee`, `is_peer`: see `add_callees`
    """
    if recording not in _PLACED:
        calls = recording.calls.with_columns(identify_services(recording))
        calls = calls.with_columns(is_setup=False, is_start_up=False)
        has_spans = calls["parent"].count() or calls["kind"].n_unique() > 1  # a log has neither
        if recording.facts.files and has_spans:
            trees = Trees(find_parents(calls))
            calls = correct_ticks(calls, trees.parents)
            calls = calls.with_columns(_find_setup(calls, trees), _find_start_up(calls, trees))
        _PLACED[recording] = add_callees(calls)
    return _PLACED[recording]


def served_calls(recording: Recording) -> pl.DataFrame:
    """Return `placed_calls`, in which a request's call of a peer counts as a span of that peer."""
    is_served = pl.col("is_peer") & pl.col("parent").is_not_null()
    return placed_calls(recording).with_columns(
        service=pl.when(is_served).then("callee").otherwise("service"),
        kind=pl.when(is_served).then(pl.lit("server")).otherwise("kind"),
        callee=pl.when(~is_served).then("callee"),
    )


def add_callees(calls: pl.DataFrame) -> pl.DataFrame:
    """Add the `callee` of each client's span without child spans, if the callee is known.

    Collectors lose spans, and a service that is down writes none. The callee is then the service
    that usually answers the same call from the same place. If none ever does, it is the peer that
    the span names, such as a database, and `is_peer` is true.

    Args:
        calls: Calls with `peer` and `is_setup`.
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
        route=remove_ids(calls["operation"].cast(pl.String)),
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
    successes = (pl.col("outcome") == "ok").sum().over(site)
    is_same_call = pl.col("peer").is_not_null() | (pl.col("answers") > successes)
    found = (
        clients.filter("is_empty")
        .join(_count_answers(clients, inner, site), on=site, how="left", nulls_equal=True)
        .select("row", is_peer.alias("is_peer"), "peer", usual=pl.when(is_same_call).then("usual"))
        .select("row", "is_peer", callee=pl.when("is_peer").then("peer").otherwise("usual"))
    )
    rows = spans.select("row").join(found, on="row", how="left", maintain_order="left")
    return calls.with_columns(rows["callee"], rows["is_peer"].fill_null(value=False))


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
