"""One row for each session of agents, and the messages that belong to each session.

An id can be used again after its session has ended. So sessions are told apart by their `number`,
and an event belongs to the session with its id that was opened last before it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, NamedTuple

import polars as pl

from foundation_lab.recording.cache.remembered import once_per_recording
from foundation_lab.recording.sessions import legacy as guessed
from foundation_lab.recording.storage.columnwise import conformed, empty
from foundation_lab.recording.storage.lookups import columns_at, events_with_ids
from foundation_lab.recording.storage.row_numbers import or_null, rows_of
from foundation_lab.telemetry.events import coordination
from foundation_lab.telemetry.pattern import StoredName

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.recording.events import Events
    from foundation_lab.telemetry.event import Event

SCHEMA: Final = {
    "session_id": pl.String,
    "protocol": pl.String,
    "outcome": pl.String,
    "duration": pl.Float64,
    "result": pl.String,
    "error": pl.String,
    "messages": pl.Int64,
    "lost": pl.Int64,
    "late": pl.Int64,
    "start": pl.Float64,
    "time": pl.Float64,
    "service": pl.String,
    "correlation_id": pl.String,
    "sequence": pl.Int64,
}
"""The columns of the frame; `Recording.sessions` describes them."""

NO_PROTOCOL: Final = "(unknown)"
"""The protocol of sessions whose start is not in the recording."""

TOO_LATE: Final = "session_over"
"""The reason for which a message is dropped after the end of its session."""

_PREFIX: Final = "foundation.mabeam.coordination."

_STARTS: Final = (coordination.Started, coordination.PeerStarted)
_ENDS: Final = (
    coordination.Completed,
    coordination.Failed,
    coordination.PeerCompleted,
    coordination.PeerFailed,
)

_OPENING: Final = {
    "session_id": pl.String,
    "opened": pl.Int64,
    "start": pl.Float64,
    "protocol": pl.String,
    "service": pl.String,
    "correlation_id": pl.String,
    "agents": pl.List(pl.String),
    "has_coordinator": pl.Boolean,
}
_ENDING: Final = {
    "session_id": pl.String,
    "sequence": pl.Int64,
    "time": pl.Float64,
    "duration": pl.Float64,
    "result": pl.String,
    "error": pl.String,
    "detail": pl.String,
}


class Sessions(NamedTuple):
    """The sessions and messages of a recording.

    Attributes:
        all: The columns of `SCHEMA`, `number`, `agents` (those that were invited), `opened` (the
            sequence number of the first event), `has_coordinator`, and the `detail` of a failure. A
            session that is still open has no `outcome`.
        messages: The events of all sent messages, with the `number` of their session, if any, the
            time at which they `arrived`, and how many of their copies were `lost` and `late`.
    """

    all: pl.DataFrame
    messages: pl.DataFrame

    @property
    def ended(self) -> pl.DataFrame:
        """The rows of `all` that have an outcome, in the order in which they ended."""
        return self.all.drop_nulls("outcome").sort("sequence")

    @property
    def open(self) -> pl.DataFrame:
        """The rows of `all` that have not ended, in the order in which they began."""
        return self.all.filter(pl.col("outcome").is_null())

    def answers(self, sessions: pl.DataFrame) -> pl.DataFrame:
        """Return the messages that reached the leaders of some rows of `ended` in time.

        The column `wait` has the seconds from the start of the session to the arrival.
        """
        leaders = sessions.select("number", "start", end="time", to="service")
        in_time = self.messages.join(leaders, on=["number", "to"]).filter(
            pl.col("arrived") <= pl.col("end"),
            pl.col("late") == 0,
            pl.col("from") != pl.col("to"),
            pl.col("type") != guessed.RIVAL_CANDIDACY,
        )
        return in_time.with_columns(wait=pl.col("arrived") - pl.col("start"))


def timeline_of(recording: Events) -> pl.DataFrame:
    """Return when each session began and how it ended, if possible without reading any messages.

    These are the rows of `Sessions.all`, but do not rely on `service`, `agents`, `result` or the
    message counts.
    """
    return sessions_of(recording).all if guessed.shapes_in(recording) else _timeline(recording)


@once_per_recording
def sessions_of(recording: Events) -> Sessions:
    """Return the sessions and messages of a recording."""
    return _find(recording)


def may_have_sessions(recording: Events, signs: Iterable[type[Event]] = _STARTS + _ENDS) -> bool:
    """Return False, at no cost, if no session has one of some events."""
    names = (event.event_name for event in signs)
    return bool(guessed.shapes_in(recording)) or not recording.counts.keys().isdisjoint(names)


def ended_sessions(recording: Events) -> pl.DataFrame:
    """Return `Recording.sessions`; this is quick for a recording without agents."""
    if not may_have_sessions(recording, _ENDS):
        return empty(SCHEMA)
    return sessions_of(recording).ended.select(*SCHEMA)


def unfinished_sessions(recording: Events) -> pl.DataFrame:
    """Return the sessions without an outcome; this is quick for a recording without agents."""
    if not may_have_sessions(recording, _STARTS):
        return empty(SCHEMA)
    if not timeline_of(recording)["outcome"].has_nulls():
        return empty(SCHEMA)
    return sessions_of(recording).open.select(*SCHEMA)


def open_sessions(recording: Events) -> pl.DataFrame:
    """Return `Recording.open_sessions`."""
    rows = unfinished_sessions(recording)
    age = (recording.horizon[1] - pl.col("start")).alias("age")
    traffic = ("messages", "lost", "late")
    return rows.select("session_id", "protocol", "start", age, "result", *traffic, "service")


def with_ids_of_requests(recording: Events, sessions: pl.DataFrame) -> pl.DataFrame:
    """Return rows of `Sessions.all` with the `correlation_id` of the request that began each.

    A coordinator gives a session an id of its own, so only the cause of its first event names the
    request. A session that no request began keeps its id.
    """
    if coordination.Started.event_name not in recording.counts or sessions.is_empty():
        return sessions
    own_ids = recording.frame(coordination.Started, ["correlation_id"]).to_series()
    wanted = own_ids.filter(own_ids.is_in(sessions["correlation_id"].implode()))
    first_events = events_with_ids(recording, wanted).unique("correlation_id", keep="first")
    causes = columns_at(recording, first_events["cause"], ["correlation_id"])
    causes = causes.filter(~pl.col("correlation_id").is_in(own_ids.implode()))
    ids = first_events.join(causes.select(cause="sequence", of_request="correlation_id"), "cause")
    return sessions.with_columns(
        pl.col("correlation_id").replace(ids["correlation_id"], ids["of_request"])
    )


def failed_sessions(recording: Events) -> pl.DataFrame:
    """Return the failed rows of `Sessions.ended`, `with_ids_of_requests`."""
    failed = sessions_of(recording).ended.filter(pl.col("outcome") != "ok")
    return with_ids_of_requests(recording, failed)


def has_peer_sessions(recording: Events) -> bool:
    """Return whether a recording has the start of a session without a coordinator."""
    is_stated = coordination.PeerStarted.event_name in recording.counts
    return is_stated or bool(guessed.shapes_in(recording))


def later_ends(recording: Events) -> pl.DataFrame:
    """Return the ends that contradict the first end of a session, with the session's `number`."""
    events = recording.frame(coordination.PeerEndedAgain)
    if events.is_empty():
        return events.with_columns(number=pl.lit(None, pl.UInt32))
    # The id may belong to a later session by then, so the age says which one is meant.
    events = events.with_columns(start=pl.col("time") - pl.col("age")).sort("start", "sequence")
    sessions = sessions_of(recording).ended.select("session_id", "number", "start").sort("start")
    return events.join_asof(
        sessions, on="start", by="session_id", strategy="nearest", check_sortedness=False
    ).sort("sequence")


def starts_of_sessions(recording: Events) -> pl.DataFrame:
    """Return the `sequence` of each event of a session, and the `start` of that session."""
    events = [
        recording.frame(StoredName(name), ["sequence", "session_id"])
        for name in recording.counts
        if name.startswith(_PREFIX) and "session_id" in recording.schema(name)
    ]
    if not events:
        return pl.DataFrame(schema={"sequence": pl.Int64, "start": pl.Float64})
    sessions = sessions_of(recording).all
    numbered = _with_numbers(pl.concat(events).sort("sequence"), sessions)
    return numbered.join(sessions.select("number", "start"), on="number").select(
        "sequence", "start"
    )


def are_sessions(rows: pl.DataFrame) -> bool:
    """Return whether a frame has rows of `Recording.sessions`."""
    return {"session_id", "protocol", "outcome", "sequence"} <= set(rows.columns)


# -- Private ---------------------------------------------------------------------------------------


def _find(recording: Events) -> Sessions:
    shapes, rows = guessed.shapes_in(recording), _timeline(recording)
    messages = _with_deliveries(recording, _with_numbers(_sent(recording, shapes), rows))
    rows = rows.join(_traffic(messages), on="number", how="left", maintain_order="left")
    if shapes:
        rows = guessed.with_silent_ends(rows, recording.horizon[1])
    rows = _with_progress(recording, rows)
    # A coordinator that asked no agent is known only from the id that it gave to the session.
    name_in_id = pl.col("session_id").str.extract(r"^(.+)-\w+-\d+$")
    rows = rows.with_columns(
        pl.col("messages", "lost", "late").fill_null(0).cast(pl.Int64),
        service=pl.coalesce("service", "first_sender", name_in_id),
        agents=pl.coalesce("agents", "receivers"),
        outcome=_outcome(),
    )
    further = ("number", "agents", "opened", "has_coordinator", "detail")
    return Sessions(rows[[*SCHEMA, *further]], messages)


@once_per_recording
def _timeline(recording: Events) -> pl.DataFrame:
    """Return the numbered `_OPENING` of each session, with its first `_ENDING` and `outcome`."""
    shapes = guessed.shapes_in(recording)
    sent = _sent(recording, shapes) if shapes else pl.DataFrame()
    opened = _openings(recording, sent, shapes).with_row_index("number")
    ends = _with_numbers(_endings(recording, sent, shapes), opened)
    if ends["number"].has_nulls():
        opened = pl.concat([_earlier_openings(ends), opened.drop("number")]).with_row_index(
            "number"
        )
        ends = _with_numbers(ends.drop("number"), opened).drop_nulls("number")
    firsts = rows_of(opened["number"].to_numpy(), ends["number"].to_numpy())
    first_ends = ends[[name for name in _ENDING if name != "session_id"]][or_null(firsts)]
    return opened.hstack(first_ends).with_columns(outcome=_outcome())


def _sent(recording: Events, shapes: list[guessed.Shape]) -> pl.DataFrame:
    return guessed.with_session_ids(recording.frame(coordination.MessageSent), shapes)


def _endings(recording: Events, sent: pl.DataFrame, shapes: list[guessed.Shape]) -> pl.DataFrame:
    frames = [recording.frame(event) for event in _ENDS if event.event_name in recording.counts]
    frames += [guessed.endings(recording, sent, shape) for shape in shapes]
    typed = [conformed(frame, _ENDING) for frame in frames]
    return pl.concat([empty(_ENDING), *typed]).sort("sequence")


def _openings(recording: Events, sent: pl.DataFrame, shapes: list[guessed.Shape]) -> pl.DataFrame:
    """Return the beginning of each session that began within the recording."""

    def typed(rows: pl.DataFrame, **given: Any) -> pl.DataFrame:
        return conformed(rows, _OPENING, opened=rows["sequence"], start=rows["time"], **given)

    frames = [typed(recording.frame(coordination.Started), service=None, has_coordinator=True)]
    if coordination.PeerStarted.event_name in recording.counts:
        among_peers = recording.frame(coordination.PeerStarted).with_columns(
            service="agent_id", agents=pl.when(pl.col("agents").list.len() > 0).then("agents")
        )
        frames.append(typed(among_peers, has_coordinator=False))
    for shape in shapes:
        first = guessed.openings(recording, sent, shape)
        frames.append(typed(first, protocol=shape.protocol, has_coordinator=False))
    return frames[0] if len(frames) == 1 else pl.concat(frames).sort("opened")


def _earlier_openings(ends: pl.DataFrame) -> pl.DataFrame:
    """Return the beginnings of the sessions that began before the recording, from their ends."""
    lone = ends.filter(pl.col("number").is_null()).drop_nulls("duration")
    start = lone["time"] - lone["duration"]
    return conformed(
        lone, _OPENING, opened=-1, start=start, protocol=NO_PROTOCOL, has_coordinator=True
    )


def _with_numbers(events: pl.DataFrame, opened: pl.DataFrame) -> pl.DataFrame:
    """Return events with the `number` of their session; both frames are in the order of events."""
    return events.join_asof(
        opened["session_id", "number"].hstack([opened["opened"].alias("sequence")]),
        on="sequence",
        by="session_id",
        check_sortedness=False,
    )


def _with_deliveries(recording: Events, sent: pl.DataFrame) -> pl.DataFrame:
    """Add to each sent message when it `arrived`, and how many copies were `lost` and `late`."""
    is_late = pl.col("reason") == TOO_LATE
    drops = (
        recording.frame(coordination.MessageDropped, ["message_id", "reason"])
        .group_by("message_id")
        .agg(lost=(~is_late).sum(), late=is_late.sum())
    )
    arrivals = (
        recording.frame(coordination.MessageReceived, ["message_id", "time"])
        .group_by("message_id")
        .agg(arrived=pl.col("time").min())
    )
    for outcomes in (drops, arrivals):
        sent = sent.join(outcomes, on="message_id", how="left", maintain_order="left")
    return sent.with_columns(pl.col("lost", "late").fill_null(0).cast(pl.Int64))


def _traffic(messages: pl.DataFrame) -> pl.DataFrame:
    return messages.group_by("number").agg(
        pl.col("lost", "late").sum(),
        messages=pl.len(),
        first_sender=pl.col("from").first(),
        receivers=pl.col("to").unique(maintain_order=True),
        last_time=pl.max_horizontal("time", "arrived").max(),
        last_sequence=pl.col("sequence").last(),
    )


def _with_progress(recording: Events, rows: pl.DataFrame) -> pl.DataFrame:
    """Give the sessions without a result the last progress that they stated, as their `result`."""
    if coordination.PeerProgressed.event_name not in recording.counts:
        return rows
    stated = _with_numbers(recording.frame(coordination.PeerProgressed), rows)
    last = stated.unique("number", keep="last").select(
        "number", progress=pl.format("reached {} of {}", "reached", "goal")
    )
    rows = rows.join(last, on="number", how="left", maintain_order="left")
    return rows.with_columns(result=pl.coalesce("result", "progress"))


def _outcome() -> pl.Expr:
    """Return the outcome in the words of calls; it is null while a session runs."""
    error = pl.col("error")
    return (
        pl.when(error.is_in(["timeout", "cancelled"]))
        .then(error)
        .when(error.is_not_null())
        .then(pl.lit("error"))
        .when(pl.col("time").is_not_null())
        .then(pl.lit("ok"))
    )
