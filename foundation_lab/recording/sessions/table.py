"""One row for each session of agents, and the messages that belong to each session.

An id can be used again after its session has ended. So sessions are told apart by their `number`,
and an event belongs to the session with its id that was opened last before it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, NamedTuple
from weakref import WeakKeyDictionary

import polars as pl

from foundation_lab.recording.sessions import protocols
from foundation_lab.telemetry.events import coordination

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from foundation_lab.recording.recording import Recording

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

NO_RESULT: Final = "no_result"
"""The error of a session that fell silent without an event for its end."""

TOO_LATE: Final = "session_over"
"""The reason for which a message is dropped after the end of its session."""

_NOUNS: Final = {
    "majority_vote": "vote",
    "auction": "auction",
    "election": "election",
    "two_phase_commit": "transaction",
    "gossip": "rumour",
}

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
}


class Sessions(NamedTuple):
    """The sessions and messages of a recording.

    Attributes:
        all: The columns of `SCHEMA`, `number`, `agents` (those that were invited), `opened` (the
            sequence number of the first event) and `has_coordinator`. A session that is still
            running has no `outcome`.
        messages: The events of all sent messages, with the `number` of their session, if any, the
            time at which they `arrived`, and how many of their copies were `lost` and `late`.
    """

    all: pl.DataFrame
    messages: pl.DataFrame

    @property
    def ended(self) -> pl.DataFrame:
        """The rows of `all` that have an outcome, in the order in which they ended."""
        return self.all.drop_nulls("outcome").sort("sequence")

    def answers(self, sessions: pl.DataFrame) -> pl.DataFrame:
        """Return the messages that reached the leaders of some rows of `ended` in time.

        The column `wait` has the seconds from the start of the session to the arrival.
        """
        leaders = sessions.select("number", "start", end="time", to="service")
        in_time = self.messages.join(leaders, on=["number", "to"]).filter(
            pl.col("arrived") <= pl.col("end"),
            pl.col("late") == 0,
            pl.col("from") != pl.col("to"),
            pl.col("type") != protocols.RIVAL_CANDIDACY,
        )
        return in_time.with_columns(wait=pl.col("arrived") - pl.col("start"))


_FOUND: Final[WeakKeyDictionary[Recording, Sessions]] = WeakKeyDictionary()


def sessions_of(recording: Recording) -> Sessions:
    """Return the sessions and messages of a recording."""
    if recording not in _FOUND:
        _FOUND[recording] = _find(recording)
    return _FOUND[recording]


def ended_sessions(recording: Recording) -> pl.DataFrame:
    """Return `Recording.sessions`; this is quick for a recording without agents."""
    ends = (coordination.Completed.event_name, coordination.Failed.event_name)
    if not protocols.shapes_in(recording) and recording.counts.keys().isdisjoint(ends):
        return pl.DataFrame(schema=SCHEMA)
    return sessions_of(recording).ended.select(*SCHEMA)


def are_sessions(rows: pl.DataFrame) -> bool:
    """Return whether a frame has rows of `Recording.sessions`."""
    return {"session_id", "protocol", "outcome", "sequence"} <= set(rows.columns)


def noun_for(protocols: Iterable[str]) -> str:
    """Return the word for the sessions of some protocols.

    >>> noun_for(["majority_vote"]), noun_for(["majority_vote", "auction"])
    ('vote', 'session')
    """
    nouns = {_NOUNS.get(protocol, "session") for protocol in protocols}
    return nouns.pop() if len(nouns) == 1 else "session"


# -- Private ---------------------------------------------------------------------------------------


def _find(recording: Recording) -> Sessions:
    shapes = protocols.shapes_in(recording)
    sent = protocols.with_session_ids(recording.frame(coordination.MessageSent), shapes)
    ends = _endings(recording, sent, shapes)
    opened = _openings(recording, sent, shapes, ends).with_row_index("number")
    messages = _with_fates(recording, _with_numbers(sent, opened))

    first_ends = _with_numbers(ends, opened).unique("number", keep="first").drop("session_id")
    rows = opened.join(first_ends, on="number", how="left", maintain_order="left")
    rows = rows.join(_traffic(messages), on="number", how="left", maintain_order="left")
    rows = _with_silent_ends(rows, recording.horizon[1])
    # A coordinator that asked no agent is known only from the id that it gave to the session.
    name_in_id = pl.col("session_id").str.extract(r"^(.+)-\w+-\d+$")
    rows = rows.with_columns(
        pl.col("messages", "lost", "late").fill_null(0).cast(pl.Int64),
        service=pl.coalesce("service", "first_sender", name_in_id),
        agents=pl.coalesce("agents", "receivers"),
        outcome=_outcome(),
    )
    return Sessions(rows.select(*SCHEMA, "number", "agents", "opened", "has_coordinator"), messages)


def _endings(
    recording: Recording, sent: pl.DataFrame, shapes: list[protocols.Shape]
) -> pl.DataFrame:
    frames = [recording.frame(coordination.Completed), recording.frame(coordination.Failed)]
    frames += [protocols.endings(recording, sent, shape) for shape in shapes]
    return pl.concat(_typed(frame, _ENDING) for frame in frames).sort("sequence")


def _openings(
    recording: Recording, sent: pl.DataFrame, shapes: list[protocols.Shape], ends: pl.DataFrame
) -> pl.DataFrame:
    """Return the beginning of each session, also of those that began before the recording."""
    started = recording.frame(coordination.Started).with_columns(service=None, has_coordinator=True)
    frames = [started]
    for shape in shapes:
        first = protocols.openings(recording, sent, shape)
        frames.append(first.with_columns(protocol=pl.lit(shape.protocol), has_coordinator=False))
    known = pl.concat(
        _typed(frame.with_columns(opened="sequence", start="time"), _OPENING) for frame in frames
    ).sort("opened")

    timed_ends = _with_numbers(ends.drop_nulls("duration"), known.with_row_index("number"))
    earlier = timed_ends.filter(pl.col("number").is_null()).with_columns(
        opened=-1,
        start=pl.col("time") - pl.col("duration"),
        protocol=pl.lit(NO_PROTOCOL),
        has_coordinator=True,
    )
    return pl.concat([_typed(earlier, _OPENING), known])


def _typed(frame: pl.DataFrame, schema: Mapping[str, Any]) -> pl.DataFrame:
    """Return the columns of a schema; those that the frame lacks are null."""
    absent = dict.fromkeys(schema.keys() - frame.columns)
    return frame.with_columns(**absent).select(*schema).cast(pl.Schema(schema))


def _with_numbers(events: pl.DataFrame, opened: pl.DataFrame) -> pl.DataFrame:
    """Return events with the `number` of their session; both frames are in the order of events."""
    return events.join_asof(
        opened.select("session_id", "number", sequence="opened"),
        on="sequence",
        by="session_id",
        check_sortedness=False,
    )


def _with_fates(recording: Recording, sent: pl.DataFrame) -> pl.DataFrame:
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
    for fates in (drops, arrivals):
        sent = sent.join(fates, on="message_id", how="left", maintain_order="left")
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


def _with_silent_ends(rows: pl.DataFrame, end: float) -> pl.DataFrame:
    """End the sessions without a coordinator that have given up, at their last message.

    No event says so. A session has given up if it was opened anew, or if it has been silent for
    longer than it was active, and than any session of its protocol needed for a result.
    """
    rows = rows.with_columns(duration=pl.coalesce("duration", pl.col("time") - pl.col("start")))
    last_time = pl.coalesce("last_time", "start")
    patience = pl.max_horizontal(
        pl.col("duration").max().over("protocol"), last_time - pl.col("start")
    )
    is_over = (end - last_time > patience) | ~pl.col("session_id").is_last_distinct()
    gave_up = ~pl.col("has_coordinator") & pl.col("time").is_null() & is_over
    return rows.with_columns(
        time=pl.when(gave_up).then(last_time).otherwise("time"),
        sequence=pl.when(gave_up)
        .then(pl.coalesce("last_sequence", "opened"))
        .otherwise("sequence"),
        error=pl.when(gave_up).then(pl.lit(NO_RESULT)).otherwise("error"),
    )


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
