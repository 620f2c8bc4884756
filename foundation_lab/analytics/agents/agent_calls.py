"""Attributes calls to the agents that made them, for the service map and the playback.

In `Recording.calls`, a call by an agent is a child of the request that sent the agent a message.
A map would then show ``client → db`` for a client that never calls `db`. Inserting a row for the
agent's work on that message turns this into ``client → protocol → agent → db``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.recording.calls.roles import has_role
from foundation_lab.recording.calls.table import SCHEMA
from foundation_lab.recording.event_causes.parents import nearest_causes
from foundation_lab.recording.sessions.table import sessions_of
from foundation_lab.recording.storage.lookups import columns_at
from foundation_lab.telemetry.events import coordination

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

AGENT: Final = "agent"
"""The kind of the inserted rows."""

_MOST_AGENTS: Final = 8
"""The number of agents that fit side by side in the service map."""


def with_agents_as_callers(
    recording: Events, calls: pl.DataFrame, most_agents: int = _MOST_AGENTS
) -> pl.DataFrame:
    """Return the calls, plus a row of the kind `AGENT` as the parent of each agent's calls.

    The parent of such a row is the session or message in `work_of_agents`. It is null if the agent
    acted on its own initiative, or if the message or the session was not finished. Beyond
    `most_agents` calling agents, those that call the same services share a name.
    """
    if recording.facts.files or coordination.MessageReceived.event_name not in recording.counts:
        return calls
    messages = _handled_messages(recording)
    made = _made_by_agents(recording, calls, messages)
    if made.is_empty():
        return calls
    # An agent handles one message at a time, so only the next one to finish can contain the call.
    made = made.sort("sequence").join_asof(
        messages,
        left_on="sequence",
        right_on="handled",
        by="agent",
        strategy="forward",
        check_sortedness=False,
    )
    is_inside = pl.col("began") <= pl.col("sequence")
    # The new rows are numbered after the last event, to differ from all calls and sessions.
    last = len(recording) - 1
    made = made.with_columns(
        row=pl.when(is_inside).then("handled").otherwise("sequence").rank("dense") + last
    ).cast({"row": pl.Int64})
    work = made.select(
        "correlation_id",
        sequence="row",
        parent=pl.when(is_inside).then("session"),
        start=pl.when(is_inside).then("since").otherwise("start"),
        time=pl.when(is_inside).then("until").otherwise("time"),
        service=pl.col("agent").replace(_shared_nodes(made, most_agents)),
        kind=pl.lit(AGENT),
        outcome=pl.lit("ok"),
    ).with_columns(duration=pl.col("time") - pl.col("start"))
    moved = calls.select(*SCHEMA).update(made.select("sequence", parent="row"), on="sequence")
    work = work.unique("sequence", keep="first", maintain_order=True)
    return pl.concat([moved, work], how="diagonal_relaxed")


def _made_by_agents(recording: Events, calls: pl.DataFrame, messages: pl.DataFrame) -> pl.DataFrame:
    """Return the outermost calls of agents, with the `agent` of each."""
    arrivals = recording.frame(coordination.MessageReceived, ["sequence", "message_id", "to"])
    nearest = nearest_causes(recording, arrivals["sequence"])
    is_own = pl.col("process").is_in(arrivals["to"].unique().implode())

    def places_of(sequences: pl.Series) -> pl.DataFrame:
        """Return the process of some events, and the arrival that led to each."""
        events = columns_at(recording, sequences.drop_nulls(), ["process"])
        arrival = pl.Series(nearest[events["sequence"].to_numpy()], dtype=pl.Int64)
        return events.with_columns(pl.col("process").cast(pl.String), arrival=arrival)

    # Most calls may have nothing to do with agents, and joining all of them takes much memory.
    places = places_of(calls["sequence"]).filter(is_own | (pl.col("arrival") >= 0))
    calls = calls.filter(pl.col("sequence").is_in(places["sequence"].implode()))
    outer = places_of(calls["parent"])
    handlers = arrivals.join(messages.unique("message_id", keep="last"), on="message_id")
    found = (
        calls.filter(~has_role("client", recording), ~has_role("consumer", recording))
        .join(places, on="sequence")
        .join(outer, left_on="parent", right_on="sequence", how="left", suffix="_outer")
        .filter(pl.col("process").ne_missing(pl.col("process_outer")))
        .join(handlers.select("to", "handled", arrival="sequence"), on="arrival", how="left")
    )
    # An agent's process has its name. A process that the agent starts may have any name, but its
    # causes lead back to the message that the agent is still handling. If the parent's causes lead
    # there too, the call is not the outermost one.
    is_outermost = pl.col("arrival").ne_missing(pl.col("arrival_outer"))
    is_delegated = is_outermost & (pl.col("sequence") < pl.col("handled"))
    agent = pl.when(is_own).then("process").when(is_delegated).then("to")
    return found.select(*calls.columns, agent=agent).drop_nulls("agent")


def _handled_messages(recording: Events) -> pl.DataFrame:
    """Return when an agent worked on each message, and the row that stands for its `session`."""
    sessions = sessions_of(recording)
    fields = ["sequence", "time", "to", "message_id", "duration", "began"]
    return (
        recording.frame(coordination.MessageHandled, fields)
        .join(sessions.messages.select("message_id", "number"), on="message_id", how="left")
        .join(sessions.ended.select("number", ended="sequence"), on="number", how="left")
        .select(
            "message_id",
            "began",
            agent="to",
            handled="sequence",
            since=pl.col("time") - pl.col("duration"),
            until="time",
            session=pl.when(pl.col("number").is_null()).then("sequence").otherwise("ended"),
        )
        .sort("handled")
    )


def _shared_nodes(made: pl.DataFrame, most_agents: int) -> dict[str, str]:
    """Return a name such as ``worker0 +19`` for each agent that shares its node."""
    callees = made.group_by("agent").agg(pl.col("service").unique().sort().str.join("\n"))
    if len(callees) <= most_agents:
        return {}
    teams = callees.group_by("service").agg(pl.col("agent").sort())["agent"].to_list()
    return {name: f"{team[0]} +{len(team) - 1:,}" for team in teams if team[1:] for name in team}
