"""The sessions of agents, by protocol."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, ClassVar

import msgspec
import polars as pl

from foundation_lab.analytics.results.description import Description
from foundation_lab.analytics.streams.account import Account
from foundation_lab.analytics.streams.latency import Latency, latencies
from foundation_lab.recording.cache.remembered import once_per_run
from foundation_lab.recording.sessions.table import (
    NO_PROTOCOL,
    TOO_LATE,
    has_peer_sessions,
    sessions_of,
)
from foundation_lab.recording.work.kinds import SESSIONS, work_named
from foundation_lab.telemetry import events

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events
    from foundation_lab.telemetry.event import Event


class Protocol(msgspec.Struct, frozen=True):
    """All sessions of one protocol.

    Attributes:
        protocol: The protocol.
        started: Started sessions.
        completed: Sessions that ended with a result.
        failed: Sessions that ended without a result, or are stuck.
        running: Sessions still running at the end of the recording.
        timeouts: Sessions that timed out.
        sent: Messages sent.
        received: Messages received.
        dropped: Messages that were not handled.
        late: Those of them that came after the end of their session.
        votes: Votes counted.
        results: Number of sessions by result.
        duration: Duration of successful sessions.
        message: Delivery time of received messages.
        lost: The dropped messages that were not late.
    """

    about: ClassVar = Description(
        "Coordination of agents",
        "protocol, started, completed, failed, running, timeouts, duration.mean, duration.p95, "
        "duration.max, sent, received, dropped, late, votes, message.mean, results, lost",
    )

    protocol: str
    started: int
    completed: int
    failed: int
    running: int
    timeouts: int
    sent: int
    received: int
    dropped: int
    late: int
    votes: int
    results: dict[str, int]
    duration: Latency
    message: Latency
    lost: int = 0


@once_per_run
def protocols(recording: Events) -> tuple[Protocol, ...]:
    """Return the sessions of each protocol, in order of the first session."""
    signs: tuple[type[Event], ...] = (*_EVENTS, _C.PeerStarted)
    if not any(event.event_name in recording.counts for event in signs):
        return ()
    names = _names(recording)
    of = {event: _with_protocol(recording, event, names) for event in _EVENTS}
    of = _with_uncoordinated(recording, of)
    counts = {
        event: dict(frame.group_by("protocol").len().iter_rows()) for event, frame in of.items()
    }
    late = Counter(of[_C.MessageDropped].filter(reason=TOO_LATE)["protocol"])
    sessions = Account(work_named(recording, SESSIONS.name))
    messages = latencies(of[_C.MessageReceived], "protocol")
    known = dict.fromkeys(name for frame in of.values() for name in frame["protocol"].to_list())

    def protocol(name: str) -> Protocol:
        def count(event: type[Event]) -> int:
            return int(counts[event].get(name, 0))

        measured = sessions.client(name)
        results = of[_C.Completed].filter(pl.col("protocol") == name)
        return Protocol(
            protocol=name,
            started=count(_C.Started),
            completed=count(_C.Completed),
            failed=measured.failed or 0,
            running=max(0, count(_C.Started) - count(_C.Completed) - count(_C.Failed)),
            timeouts=count(_C.Timeout),
            sent=count(_C.MessageSent),
            received=count(_C.MessageReceived),
            dropped=count(_C.MessageDropped),
            late=late.get(name, 0),
            votes=count(_C.Vote),
            results=dict(sorted(results.group_by("result").len().iter_rows())),
            duration=measured.latency,
            message=messages.get(name, Latency()),
            lost=count(_C.MessageDropped) - late.get(name, 0),
        )

    return tuple(protocol(name) for name in known)


_C = events.coordination
_EVENTS: tuple[type[Event], ...] = (
    _C.Started,
    _C.Completed,
    _C.Failed,
    _C.Timeout,
    _C.MessageSent,
    _C.MessageReceived,
    _C.MessageDropped,
    _C.Vote,
)


def _with_uncoordinated(
    recording: Events, of: dict[type[Event], pl.DataFrame]
) -> dict[type[Event], pl.DataFrame]:
    """Return the events with the sessions that have no coordinator, and with their messages."""
    if not has_peer_sessions(recording):
        return of
    found = sessions_of(recording)
    own = found.all.filter(~pl.col("has_coordinator"))
    sessions: dict[type[Event], pl.DataFrame] = {
        _C.Started: own,
        _C.Completed: own.filter(outcome="ok"),
        _C.Failed: own.filter(pl.col("outcome") != "ok"),
        _C.Timeout: own.filter(outcome="timeout"),
    }
    added = {
        event: pl.concat([of[event], rows.select("protocol", "duration", "result")], how="diagonal")
        for event, rows in sessions.items()
    }
    messages = found.messages.join(own, on="number").select("message_id", own="protocol")
    for event in (_C.MessageSent, _C.MessageReceived, _C.MessageDropped):
        rows = of[event].join(messages, on="message_id", how="left", maintain_order="left")
        added[event] = rows.with_columns(protocol=pl.coalesce("own", "protocol"))
    return of | added


def _names(recording: Events) -> pl.DataFrame:
    started = recording.frame(_C.Started, ["session_id", "protocol"])
    return started.unique("session_id", keep="first", maintain_order=True)


def _with_protocol(recording: Events, event: type[Event], names: pl.DataFrame) -> pl.DataFrame:
    frame = recording.frame(event)
    if "protocol" in frame.columns:
        return frame
    return frame.join(names, on="session_id", how="left", maintain_order="left").with_columns(
        pl.col("protocol").fill_null(NO_PROTOCOL)
    )
