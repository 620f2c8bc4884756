"""The tables of a report on agents: sessions by protocol, and messages by agent."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

import polars as pl

from foundation_lab.analytics.description import Column, Kind, columns_of
from foundation_lab.analytics.run_tables.summary import Protocol, Summary
from foundation_lab.analytics.streams.latency import percentile_columns
from foundation_lab.measures.metrics import KEY_PERCENTILES
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.sessions.absences import absences
from foundation_lab.recording.sessions.table import NO_PROTOCOL, sessions_of
from foundation_lab.reporting.agent_sections.models import token_tables
from foundation_lab.reporting.tables import MAX_ROWS, Table

_OF_PROTOCOLS: Final = (
    "protocol, sessions = started, completed, failed, open = running, "
    f"{percentile_columns('duration', KEY_PERCENTILES)}, messages = sent, lost, late, results"
)
_OF_AGENTS: Final[dict[str, Kind]] = {
    "agent": "text",
    "sessions led": "count",
    "invited": "count",
    "answered in time": "count",
    "p50 until its answer": "seconds",
    "sent": "count",
    "of them lost": "count",
    "of them late": "count",
    "lost on the way to it": "count",
    "down for": "seconds",
}
_OF_SESSIONS: Final = ("sessions led", "invited", "answered in time", "p50 until its answer")

_LOST_AND_LATE: Final = (
    "A message is lost if the network or an absent agent dropped it, and late if its session had "
    "ended. A vote ends as soon as it has a majority, so late votes are normal."
)


def for_agents(tables: Iterable[Table], recording: Recording, summary: Summary) -> list[Table]:
    """Return the tables of a summary, with those on agents and tokens instead of sessions."""
    shown = []
    for table in tables:
        is_replaced = table.name == "sessions"
        shown += [*_protocols(summary), *_agents(recording)] if is_replaced else [table]
    return [*shown, *token_tables(recording)]


def _protocols(summary: Summary) -> list[Table]:
    if not any(each.started or each.completed or each.failed for each in summary.protocols):
        return []
    columns = columns_of(Protocol, _OF_PROTOCOLS)
    rows = []
    for each in summary.protocols:
        name, *figures = (get(each) for _, get in columns)
        rows.append(("(other messages)" if name == NO_PROTOCOL else name, *figures))
    note = f"Durations exclude failed sessions. {_LOST_AND_LATE}"
    headings = tuple(column for column, _ in columns)
    return [Table("sessions", "Sessions by protocol", headings, tuple(rows), note)]


def _agents(recording: Recording) -> list[Table]:
    found = sessions_of(recording)
    messages, ended = found.messages, found.ended
    parts = [
        messages.group_by(agent="from").agg(
            pl.len().alias("sent"),
            pl.sum("lost").alias("of them lost"),
            pl.sum("late").alias("of them late"),
        ),
        messages.group_by(agent="to").agg(pl.sum("lost").alias("lost on the way to it")),
        ended.group_by(agent="service").len("sessions led"),
        _invitations(ended),
        _answers(found.answers(ended)),
        _time_down(recording),
    ]
    rows = pl.concat(part.select("agent") for part in parts).drop_nulls().unique().sort("agent")
    for part in parts:
        rows = rows.join(part, on="agent", how="left", maintain_order="left")
    counts = [name for name, kind in _OF_AGENTS.items() if kind == "count"]
    names = [name for name in _OF_AGENTS if len(ended) or name not in _OF_SESSIONS]
    rows = rows.with_columns(pl.col(counts).fill_null(0))
    # A page shows only the first rows of a long table, so those must be the agents in trouble.
    lost = pl.col("of them lost") + pl.col("lost on the way to it")
    order = [pl.col("sessions led")]
    if len(rows) > MAX_ROWS:
        order = [pl.col("down for").fill_null(0), *order, lost]
    rows = rows.sort(order, descending=True, maintain_order=True).select(names)
    columns = tuple(Column(name, _OF_AGENTS[name]) for name in names)
    note = "A reply is on time if it reached the session's leader before the session ended."
    table = Table(
        "agents", "Messages by agent", columns, tuple(rows.rows()), note * bool(len(ended))
    )
    return [table] if len(rows) else []


def _invitations(ended: pl.DataFrame) -> pl.DataFrame:
    members = ended.select("service", agent="agents").explode("agent")
    return (
        members.filter(pl.col("agent").ne_missing(pl.col("service")))
        .group_by("agent")
        .len("invited")
    )


def _answers(answers: pl.DataFrame) -> pl.DataFrame:
    """Return in how many sessions each agent answered in time, and how long after the start."""
    waits = answers.group_by("number", agent="from").agg(pl.min("wait"))
    return waits.group_by("agent").agg(
        pl.len().alias("answered in time"), pl.median("wait").alias("p50 until its answer")
    )


def _time_down(recording: Recording) -> pl.DataFrame:
    seconds = pl.col("end").fill_null(recording.horizon[1]) - pl.col("start")
    return absences(recording).group_by("agent").agg(seconds.sum().alias("down for"))
