"""Traces the failed and unfinished work behind a run's requests back to its clients.

Totals cannot say whether 6 failed votes are the 6 failed `fleet` requests that an objective allows,
or went unnoticed while 6 other requests failed. So this is counted while the events still exist.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final, Literal

import msgspec
import polars as pl

from foundation_lab.recording.storage.columnwise import conformed
from foundation_lab.recording.work.journeys import parts
from foundation_lab.recording.work.journeys.rows import journeys
from foundation_lab.recording.work.kinds import AGENT_MESSAGES, MESSAGES, SESSIONS, Kind, Work
from foundation_lab.stream_metrics.items import LOST, UNKNOWN
from foundation_lab.telemetry.events import queue

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.recording.recording import Recording

OF_AGENTS: Final = (SESSIONS.name, AGENT_MESSAGES.name)
"""The kinds of work for which journeys tell handled failures from lost work."""

_REDRIVEN: Final = "redriven"
"""The outcome of a dead letter that was sent back, where it is a new message."""

_ITEM: Final = {name: parts.SCHEMA[name] for name in ("origin", "name", "start", "time", "outcome")}


class Traced(msgspec.Struct, frozen=True):
    """Some downstream work that did not succeed, and what that meant for its client.

    Attributes:
        kind: The name of its kind.
        group: Its queue or protocol.
        client: The client whose journeys it belongs to.
        effect: ``request`` if it failed or got stuck and so did the request, ``journey`` if only
            the journey did, and ``none`` if neither did. It is ``handled`` if agents or their
            caller recovered or it was redriven, and ``pending`` if it is merely unfinished.
        count: The number of items.
        is_unknown: Whether their outcome is unknown. The `effect` is then that of their loss.
    """

    kind: str
    group: str
    client: str
    effect: Literal["request", "journey", "none", "handled", "pending"]
    count: int
    is_unknown: bool = False


def trace(run: Recording, kinds: Sequence[Kind]) -> Iterator[Traced]:
    """Yield the work of some kinds that had not succeeded by the end of a simulated run."""
    requests = parts.requests(run).unique("origin", keep="first", maintain_order=True)
    owners = (
        journeys(run)
        .select("origin", "client", "failed_in")
        .join(requests.select("origin", answer="outcome"), "origin", "left")
    )
    callers = pl.concat([requests["origin"], parts.messages(run)["origin"]])
    has_caller = pl.col("origin").is_in(callers.implode())
    for kind in kinds:
        work = Work(kind, run)
        # An agent's own loop has no request whose success could show that a failed session was
        # handled. A lost message is only a means to an end, and matters if a journey failed.
        can_be_handled = (
            has_caller if kind.name == SESSIONS.name else pl.lit(kind == AGENT_MESSAGES)
        )
        is_open = pl.col("outcome").is_null()
        is_unanswered = pl.col("answer").is_null() & pl.col("origin").is_in(
            requests["origin"].implode()
        )
        effect = (
            pl.when(is_open & ~pl.col("is_stuck"))
            .then(pl.lit("pending"))
            .when(pl.col("outcome") == _REDRIVEN)
            .then(pl.lit("handled"))
            .when((pl.col("answer") != "ok") | (is_open & is_unanswered))
            .then(pl.lit("request"))
            .when(is_open | pl.col("failed_in").is_not_null())
            .then(pl.lit("journey"))
            .when(can_be_handled)
            .then(pl.lit("handled"))
            .otherwise(pl.lit("none"))
        )
        counts = (
            _unsuccessful(work)
            .join(owners, "origin", "left")
            .group_by("name", pl.col("client").fill_null(""), effect.alias("effect"), "is_unknown")
            .len()
            .select("name", "client", "effect", "len", "is_unknown")
        )
        yield from (Traced(kind.name, *row) for row in sorted(counts.rows()))


def callers_of(run: Recording, service: str) -> tuple[str, ...]:
    """Return the clients whose journeys reached a service."""
    events = run.lazy().filter(pl.col("service") == service).select("sequence").collect()
    reached = parts.with_origins(run, events, "sequence")
    requests = parts.request_starts(run).join(reached, "origin", "semi")
    return tuple(sorted(requests["client"].unique()))


def _unsuccessful(work: Work) -> pl.DataFrame:
    """Return the items after the warm-up that failed or are unfinished.

    They are marked as `is_stuck` if they were lost or may be, and then as `is_unknown` if they may.
    """
    is_counted = pl.col("start") >= (work.recording.facts.warm_up or -math.inf)
    items = _items(work).filter(pl.col("outcome").ne_missing("ok"), is_counted)
    # No event tells of a failure after the end of the run, so it is traced like stuck work.
    stuck = (
        work.final_states.filter(pl.col("state").is_in([*LOST, *UNKNOWN]))
        .group_by("start", name="group")
        .agg(is_unknown=pl.col("state").is_in(UNKNOWN).all())
    )
    items = items.join(stuck, ["name", "start"], "left")
    return items.with_columns(
        is_stuck=pl.col("is_unknown").is_not_null(),
        is_unknown=pl.col("is_unknown").fill_null(value=False) & pl.col("outcome").is_null(),
    )


def _items(work: Work) -> pl.DataFrame:
    """Return the work with the origin of its journey. Unfinished spans have none."""
    run = work.recording
    if work.kind.name == SESSIONS.name:
        return parts.sessions(run).select(*_ITEM)
    if work.kind == AGENT_MESSAGES:
        caused = parts.agent_messages(run)
        others = work.ended.join(caused, "sequence", "anti")  # such as heartbeats
        others = conformed(others, _ITEM, name=work.groups_of(others))
        return pl.concat([caused.select(*_ITEM), others])
    if work.kind == MESSAGES:
        refused = run.frame(queue.Refused, ["sequence", "time", "service_id", "outcome"])
        refused = parts.with_origins(run, refused, "sequence")
        published = parts.messages(run)
        if queue.Redriven.event_name in run.counts:
            is_redriven = pl.col("sequence").is_in(parts.redriven_letters(run).implode())
            outcome = pl.when(is_redriven).then(pl.lit(_REDRIVEN)).otherwise("outcome")
            published = published.with_columns(outcome=outcome)
        published = published.select(*_ITEM)
        return pl.concat(
            [
                published,
                conformed(refused, _ITEM, name=refused["service_id"], start=refused["time"]),
            ]
        )
    ended = parts.with_origins(run, work.ended, "sequence")
    return conformed(ended, _ITEM, name=work.groups_of(ended))
