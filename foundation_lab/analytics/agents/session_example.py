"""The session by which a report or a diagram explains a run."""

from __future__ import annotations

from collections import Counter

import polars as pl

from foundation_lab.analytics.agents.session_causes import Explanation, explain
from foundation_lab.recording.events import Events
from foundation_lab.recording.sessions.table import later_ends, open_sessions, sessions_of
from foundation_lab.recording.work.kinds import SESSIONS, Work


def example_session(recording: Events, *, with_messages: bool = False) -> Explanation | None:
    """Return the session that explains most about a run; ``None`` if none ended or is overdue.

    A session that ended twice comes first. Next is the middle one of the sessions with the most
    frequent error, then the oldest overdue session, and last the slowest one. A diagram needs one
    `with_messages`, which a vote that fails at once, as all agents are busy, does not have.
    """
    overdue = overdue_sessions(recording)
    if recording.sessions.is_empty() and overdue.is_empty():
        return None
    every = sessions_of(recording)
    ended = every.ended
    if with_messages and ended["messages"].sum():
        ended = ended.filter(pl.col("messages") > 0)
    disputed = ended.filter(pl.col("number").is_in(later_ends(recording)["number"].implode()))
    if len(disputed):
        return explain(recording, disputed.row(0, named=True))
    failed = ended.drop_nulls("error")
    if failed.is_empty() and len(overdue):
        oldest = every.open.filter(session_id=overdue["session_id"][0])
        return explain(recording, oldest.row(0, named=True))
    if failed.is_empty():
        return explain(recording, ended.sort("duration", maintain_order=True).row(-1, named=True))
    alike = failed.filter(error=Counter(failed["error"]).most_common(1)[0][0])
    return explain(recording, alike.row(len(alike) // 2, named=True))


def role_of(recording: Events, example: Explanation) -> str:
    """Return the words before the noun of the result of `example_session`, such as ``A failed``."""
    if example.session["outcome"] != "ok":
        return "An open" if example.session["outcome"] is None else "A failed"
    is_disputed = example.session["number"] in later_ends(recording)["number"]
    return "A disputed" if is_disputed else "The slowest"


def overdue_sessions(recording: Events) -> pl.DataFrame:
    """Return the rows of `open_sessions` that should have ended by now, the oldest first."""
    if (sessions := open_sessions(recording)).is_empty():
        return sessions
    overdue, keys = Work(SESSIONS, recording).overdue, ["session_id", "start"]
    return sessions.join(overdue, on=keys, how="semi", maintain_order="left")
