"""The tables on agents: sessions by protocol, and messages by agent."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

import msgspec
import polars as pl

from foundation_lab.analytics.results.description import Description, tabulate
from foundation_lab.analytics.streams.latency import percentile_columns
from foundation_lab.analytics.summaries.protocols import Protocol, protocols
from foundation_lab.documents.table import Table
from foundation_lab.recording.frames.time_units import formatter_of
from foundation_lab.recording.sessions.absences import absences
from foundation_lab.recording.sessions.table import NO_PROTOCOL, sessions_of
from foundation_lab.stream_metrics.metrics import KEY_PERCENTILES
from foundation_lab.units.values import COUNT, SECONDS, TEXT

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

SESSIONS: Final = Description(
    "Sessions by protocol",
    "protocol, sessions = started, completed, failed, open = running, "
    f"{percentile_columns('duration', KEY_PERCENTILES)}, messages = sent, lost, late, results",
    note="Durations exclude failed sessions. A message is lost if the network or an absent agent "
    "dropped it, and late if its session had ended. A vote ends as soon as it has a majority, so "
    "late votes are normal.",
)

_OF_SESSIONS: Final = {
    **dict.fromkeys(("sessions led", "invitations", "on-time replies"), COUNT),
    "p50 reply time": SECONDS,
}
_UNITS: Final = {
    "agent": TEXT,
    **_OF_SESSIONS,
    **dict.fromkeys(("sent", "outbound lost", "outbound late", "inbound lost"), COUNT),
    "downtime": SECONDS,
}

_MANY_AGENTS: Final = 200
"""A page shows no more rows than this, so with more agents, those in trouble must come first."""


def sessions_table(recording: Events) -> Table:
    """Return the sessions of each protocol. There are no rows if agents only sent messages."""
    found = protocols(recording)
    if not any(each.started or each.completed or each.failed for each in found):
        found = ()
    names = {NO_PROTOCOL: "(other messages)"}
    rows = [
        msgspec.structs.replace(each, protocol=names.get(each.protocol, each.protocol))
        for each in found
    ]
    return tabulate(Protocol, rows, formatter_of(recording), SESSIONS)


def agents_table(recording: Events) -> Table:
    """Return the sessions and the messages of each agent."""
    if not protocols(recording):
        return Table()
    found = sessions_of(recording)
    messages, ended = found.messages, found.ended
    parts = [
        messages.group_by(agent="from").agg(
            pl.len().alias("sent"),
            pl.sum("lost").alias("outbound lost"),
            pl.sum("late").alias("outbound late"),
        ),
        messages.group_by(agent="to").agg(pl.sum("lost").alias("inbound lost")),
        ended.group_by(agent="service").len("sessions led"),
        _invitations(ended),
        _answers(found.answers(ended)),
        _time_down(recording),
    ]
    rows = pl.concat(part.select("agent") for part in parts).drop_nulls().unique().sort("agent")
    for part in parts:
        rows = rows.join(part, on="agent", how="left", maintain_order="left")
    counts = [name for name, unit in _UNITS.items() if unit == COUNT]
    order = [pl.col("sessions led")]
    if len(rows) > _MANY_AGENTS:
        lost = pl.col("outbound lost") + pl.col("inbound lost")
        order = [pl.col("downtime").fill_null(0), *order, lost]
    rows = rows.with_columns(pl.col(counts).fill_null(0))
    rows = rows.sort(order, descending=True, maintain_order=True).select(*_UNITS)
    table = Table.of_frame(rows, _UNITS, write=formatter_of(recording))
    if ended.is_empty():
        return table.without(_OF_SESSIONS)
    note = "a reply is on time if it reached the session's leader before the session ended"
    return replace(table, notes=[note])


def _invitations(ended: pl.DataFrame) -> pl.DataFrame:
    members = ended.select("service", agent="agents").explode("agent")
    return (
        members.filter(pl.col("agent").ne_missing(pl.col("service")))
        .group_by("agent")
        .len("invitations")
    )


def _answers(answers: pl.DataFrame) -> pl.DataFrame:
    """Return in how many sessions each agent answered in time, and how long after the start."""
    waits = answers.group_by("number", agent="from").agg(pl.min("wait"))
    return waits.group_by("agent").agg(
        pl.len().alias("on-time replies"), pl.median("wait").alias("p50 reply time")
    )


def _time_down(recording: Events) -> pl.DataFrame:
    seconds = pl.col("end").fill_null(recording.horizon[1]) - pl.col("start")
    return absences(recording).group_by("agent").agg(seconds.sum().alias("downtime"))
