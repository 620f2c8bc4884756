"""Agents that do nothing: those whose messages wait or are ignored, and those that send none."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.recording.sessions.table import sessions_of
from foundation_lab.telemetry.events import agent, coordination
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

_SHARE_OF_RUN: Final = 0.1
"""The share of a run for which a stall must last. A shorter wait may be ordinary work that the end
of the run has cut off. The value is a convention."""

_SLOWEST_FACTOR: Final = 2
"""A stall must also last this many times as long as the slowest message that the agent has handled,
so that an agent which is always slow does not count as stalled."""

_MOST_NAMED: Final = 3
"""The agents that a clause names as examples; it counts all of them."""

_LOOP_IN_MAIN: Final = (
    ": on_start and startup_time must end first, so give an endless loop as main="
)

_REASONS: Final = {
    "starting": ("never finished starting", _LOOP_IN_MAIN),
    "busy": ("stayed busy in one handler", ""),
    "paused": ("stayed paused", ""),
    "suspended": ("stayed suspended", ""),
}
"""What a stalled agent did, and the remedy if one is known, by the agent's last state."""

_OTHER_REASON: Final = ("stopped taking messages", "")


def stalls(recording: Events) -> list[str]:
    """Return clauses on the agents that ignored messages or left them waiting, with the reasons."""
    clauses, stalled = [], _stalled(recording)
    for (state,), rows in stalled.group_by("state", maintain_order=True):
        what, remedy = _REASONS.get(state, _OTHER_REASON)
        waiting = count_text(int(rows["waiting"].sum()), "message")
        clauses.append(f"{_named(rows['to'])} {what}, which left {waiting} unhandled{remedy}")
    if "starting" not in stalled["state"] and len(absent := _invited_while_starting(recording)):
        clauses.append(f"{_named(absent)} never finished starting{_LOOP_IN_MAIN}")
    if len(ignoring := _lacking_a_handler(recording)):
        clauses.append(f"{_named(ignoring)} ignored messages: give a handler as behaviour=")
    return clauses


def silence(recording: Events) -> str | None:
    """Return a sentence if agents were registered, and no message was ever sent."""
    registered = recording.counts.get(agent.Registered.event_name)
    if not registered or coordination.MessageSent.event_name in recording.counts:
        return None
    return f"no message was sent, although the run has {count_text(registered, 'agent')}"


def _named(agents: pl.Series) -> str:
    names = ", ".join(agents.head(_MOST_NAMED)) + ", …" * (len(agents) > _MOST_NAMED)
    return f"{count_text(len(agents), 'agent')} ({names})"


def _lacking_a_handler(recording: Events) -> pl.Series:
    """Return the agents that ignored a type of message which no completed session has sent.

    An auction goes to every neighbour, also to those that are meant to have no part in it.
    """
    if agent.MessageIgnored.event_name not in recording.counts:
        return pl.Series([], dtype=pl.String)
    sessions = sessions_of(recording)
    completed = sessions.all.filter(outcome="ok")
    answered = sessions.messages.join(completed, on="number", how="semi")
    ignored = recording.frame(agent.MessageIgnored).join(answered, on="type", how="anti")
    return ignored["agent_id"].unique().sort()


def _last_changes(recording: Events) -> pl.DataFrame:
    return recording.frame(agent.StateChange).unique("agent_id", keep="last")


def _invited_while_starting(recording: Events) -> pl.Series:
    """Return the agents that a coordinator wanted, but that had long been starting at the end.

    A coordinator sends nothing to such an agent, so no waiting message shows its stall.
    """
    if coordination.Started.event_name not in recording.counts:
        return pl.Series([], dtype=pl.String)
    begin, end = recording.horizon
    starting = _last_changes(recording).filter(
        pl.col("to") == "starting", end - pl.col("time") > _SHARE_OF_RUN * (end - begin)
    )
    if starting.is_empty():
        return starting["agent_id"]
    invitations = recording.frame(coordination.Started).select(agent_id="agents", invited="time")
    missed = starting.join(invitations.explode("agent_id"), on="agent_id")
    return missed.filter(pl.col("invited") >= pl.col("time"))["agent_id"].unique().sort()


def _stalled(recording: Events) -> pl.DataFrame:
    """Return the address (`to`), the last `state` and the `waiting` messages of stalled agents."""
    handled_event = coordination.MessageHandled
    is_recorded = recording.facts.events_revision >= handled_event.added_in_revision
    if not is_recorded or coordination.MessageReceived.event_name not in recording.counts:
        return pl.DataFrame(schema={"to": pl.String, "state": pl.String, "waiting": pl.Int64})
    key = ["message_id", "to"]
    handled = recording.frame(handled_event, [*key, "time", "duration"])
    dropped = recording.frame(coordination.MessageDropped, key)
    received = recording.frame(coordination.MessageReceived, [*key, "time"])
    unfinished = received.join(handled, on=key, how="anti").join(dropped, on=key, how="anti")
    waits = unfinished.group_by("to").agg(waiting=pl.len(), oldest=pl.min("time"))
    work = handled.group_by("to").agg(last=pl.max("time"), slowest=pl.max("duration"))
    states = _last_changes(recording).select(state="to", to="agent_id")
    rows = waits.join(work, on="to", how="left").join(states, on="to", how="left")

    begin, end = recording.horizon
    is_starting = pl.col("state").eq_missing("starting")
    # A loop in on_start may get answers to its requests, which count as handled messages.
    since = pl.when(is_starting).then("oldest").otherwise(pl.max_horizontal("oldest", "last"))
    longest_usual_wait = pl.max_horizontal(
        _SLOWEST_FACTOR * pl.col("slowest"), _SHARE_OF_RUN * (end - begin)
    )
    being_handled = pl.when(is_starting).then(0).otherwise(1)  # this message is not waiting
    return rows.filter(end - since > longest_usual_wait, pl.col("waiting") > being_handled).sort(
        "to"
    )
