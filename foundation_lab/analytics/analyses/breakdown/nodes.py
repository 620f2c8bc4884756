"""The nodes of a journey's tree: calls, sessions, messages between agents and waits.

A node is a dict with the keys that `call_trees.path_steps` reads, and these:

- `origin`: the journey that it belongs to.
- `stage`: the service, queue, agent or protocol.
- `is_waiting`: whether its self time counts as waiting.
- `shown_as`, optional: the stage under which its service time is listed, if not its own.
- `doubt`, optional: why its self time may be either waiting or service; see `doubts`.

Its `sequence` is that of the event that ended it, or a negative number for a wait.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, TypeAlias

import polars as pl

from foundation_lab.analytics.analyses.breakdown import doubts
from foundation_lab.analytics.analyses.breakdown.waits import hedge_delays
from foundation_lab.recording.cache.remembered import once_per_run
from foundation_lab.recording.calls.roles import call_parts, has_role
from foundation_lab.recording.event_causes.origins import ANSWERS, NO_EVENT, publications_of
from foundation_lab.recording.sessions.table import sessions_of
from foundation_lab.recording.work.journeys.parts import with_origins
from foundation_lab.stream_metrics.items import ROUNDING
from foundation_lab.telemetry.events import coordination, hedge, queue

if TYPE_CHECKING:
    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.recording.events import Events

Node: TypeAlias = dict[str, Any]

SESSION: Final = "session"
MESSAGE: Final = "agent message"
EXCHANGE: Final = "exchange"
WAIT: Final = "wait"
"""The kinds of nodes that are not calls."""

BUILT_IN_PROTOCOLS: Final = {
    "assignment": ["task"],
    "auction": ["offer"],
    "contract_net": ["call"],
    "election": ["vote?", "pre_vote?"],
    "failure_detector": ["heartbeat"],
    "fenced_lease": ["request"],
    "gossip": ["rumour"],
    "majority_vote": ["vote_request"],
    "two_phase_commit": ["prepare"],
}
"""The types of the messages that open each one, since a user's protocol may have the same name."""


def as_wait(node: Node) -> Node:
    """Return a wait, given its `sequence`, `stage`, `start` and end `time`."""
    length = node["time"] - node["start"]
    return node | {"duration": length, "kind": WAIT, "outcome": "ok", "is_waiting": True}


def call_nodes(recording: Events, calls: pl.DataFrame) -> pl.DataFrame:
    """Return the calls as nodes. The stage of a consumer is its queue, as in `resource_usage`."""
    answers, published = _answered_publications(recording)
    publication = pl.col("sequence").replace_strict(
        answers, published, default=None, return_dtype=pl.Int64
    )
    calls = calls.with_columns(parent=pl.coalesce(publication, "parent"))
    callers = calls.select(parent="sequence", caller="service")
    nesting = [part.kind.name for part in call_parts(recording).values() if part.place == "start"]
    is_consumer = has_role("consumer", recording) & pl.col("caller").is_not_null()
    is_batched = pl.col("service").is_in(_batch_workers(recording))
    calls = _with_hedges_since_failures(recording, calls)
    return calls.join(callers, on="parent", how="left", maintain_order="left").select(
        "origin",
        "sequence",
        "parent",
        "start",
        "time",
        "duration",
        "kind",
        "outcome",
        "attempt",
        stage=pl.when(is_consumer).then("caller").otherwise("service"),
        is_waiting=has_role("gate", recording) | has_role("queue", recording),
        runs_code=pl.col("kind").is_in(nesting),
        doubt=pl.when(is_consumer & is_batched).then(pl.lit(doubts.BATCH)),
    )


def session_nodes(recording: Events, origins: pl.Series) -> pl.DataFrame:
    """Return the sessions that ended in the given journeys. `opened` is the first event of each."""
    sessions = sessions_of(recording)
    rows = with_origins(recording, sessions.all.drop_nulls(["sequence", "time"]))
    rows = rows.filter(pl.col("origin").is_in(origins.implode()))
    openers = pl.DataFrame(list(BUILT_IN_PROTOCOLS.items()), ["protocol", "type"], orient="row")
    built_in = (
        rows.select("number", "protocol")
        .join(openers.explode("type"), on="protocol")
        .join(sessions.messages, on=["number", "type"], how="semi")
    )
    return rows.select(
        *("origin", "sequence", "opened", "start", "time", "duration", "outcome"),
        *("number", "has_coordinator"),
        stage="protocol",
        kind=pl.lit(SESSION),
        is_waiting=False,
        runs_code=False,
        is_built_in=pl.col("number").is_in(built_in["number"].implode()),
    )


def message_nodes(recording: Events, origins: pl.Series) -> pl.DataFrame:
    """Return a node for each copy of the messages that were sent or handled in the given journeys.

    A node lasts from the event that sent the message (`opened`) to the end of its handling. In
    between, the message `arrived` with the event `received`, and its handling `began`. If it has
    not ended, `sequence` is its latest event and `time` is infinite. `number` is its session.

    A reply has no handler. It is taken by code that was already running, as in `Agent.request` or
    `Session.next`, and `taken_after` is the previous event of that code.
    """
    is_own, key = pl.col("origin").is_in(origins.implode()), "message_id"
    handled = recording.frame(
        coordination.MessageHandled, [key, "sequence", "time", "cause", "duration", "began"]
    )
    sent = sessions_of(recording).messages.select(
        key, "number", "from", "type", "body", stage="to", opened="sequence", start="time"
    )
    ids = pl.concat(
        with_origins(recording, rows, event).filter(is_own)[key]
        for rows, event in ((sent, "opened"), (handled, "sequence"))
    )
    is_wanted = pl.col(key).is_in(ids.implode())
    arrivals = (
        recording.frame(coordination.MessageReceived, [key, "sequence", "time"])
        .filter(is_wanted)
        .rename({"sequence": "received", "time": "arrived"})
    )
    dropped = recording.frame(coordination.MessageDropped, [key, "sequence", "time", "reason"])
    ends = [
        _with_takers(handled.filter(is_wanted), arrivals),
        dropped.filter(is_wanted).with_columns(outcome=pl.lit("error")),
    ]
    copy = pl.int_range(pl.len()).over(key).alias("copy")
    copies = arrivals.with_columns(copy).join(
        pl.concat(ends, how="diagonal").with_columns(copy), [key, "copy"], "full", coalesce=True
    )
    rows = (
        sent.filter(is_wanted)
        .join(copies, on=key, how="left")
        .sort("opened", "copy")
        .with_columns(
            pl.coalesce("sequence", "received", "opened"),
            pl.col("time").fill_null(float("inf")),
            # A reply may be sent on behalf of another journey, as when a lock is passed on.
            event=pl.when(outcome="ok").then("sequence").otherwise("opened"),
        )
    )
    return (
        with_origins(recording, rows, "event")
        .filter(is_own)
        .drop(key, "copy", "event")
        .with_columns(
            duration=pl.col("time") - pl.col("start"),
            kind=pl.lit(MESSAGE),
            is_waiting=False,
            runs_code=True,
        )
    )


def _with_hedges_since_failures(recording: Events, calls: pl.DataFrame) -> pl.DataFrame:
    """Let a winning attempt, which spans its whole call, start after the attempts that failed."""
    if hedge.Failed.event_name not in recording.counts:
        return calls
    delays = hedge_delays(recording)
    start = pl.col("sequence").replace_strict(
        delays["event"], delays["start"], default=pl.col("start"), return_dtype=pl.Float64
    )
    return calls.with_columns(start=start)


@once_per_run
def _answered_publications(recording: Events) -> tuple[Numbers, Numbers]:
    return publications_of(recording, *ANSWERS)


@once_per_run
def _batch_workers(recording: Events) -> list[str]:
    """Return the consumers in which one process acknowledged several messages at once."""
    if queue.Acknowledged.event_name not in recording.counts:
        return []
    columns = ["sequence", "cause", "time", "duration", "consumer", "process"]
    acks = recording.frame(queue.Acknowledged, columns).filter(pl.col("duration") > 0)
    is_together = pl.all_horizontal(
        pl.col(name) == pl.col(name).shift() for name in ("time", "process")
    )
    # Separate workers may share a name, and end together if they began together.
    follows = pl.col("cause") == pl.col("sequence").shift()
    is_batch = is_together & (follows | (pl.col("duration").diff().abs() > ROUNDING))
    return acks.filter(is_batch)["consumer"].unique().to_list()


def _with_takers(handled: pl.DataFrame, arrivals: pl.DataFrame) -> pl.DataFrame:
    """Return the ends of handling, the taken replies first, since a first copy is the one taken."""
    # A handler continues from the arrival of its message. Code that takes a reply reports it as
    # handled at once, so no event lies in between, and the cause is its own previous event.
    own_arrivals = arrivals.select("message_id", cause="received", follows_arrival=True)
    is_taken = (pl.col("began") == pl.col("sequence")) & pl.col("follows_arrival").is_null()
    return (
        handled.join(own_arrivals, on=["message_id", "cause"], how="left")
        .sort(~is_taken, "sequence")
        .select(
            *("message_id", "sequence", "time"),
            outcome=pl.lit("ok"),
            began=pl.col("time") - pl.col("duration"),
            taken_after=pl.when(is_taken).then(pl.col("cause").fill_null(NO_EVENT)),
        )
    )
