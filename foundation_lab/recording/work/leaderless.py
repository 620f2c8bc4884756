"""The periods in which the members of an `Election` had no working leader.

An election's session begins with a request for votes, and so omits the time until the members
notice their loss, as well as any earlier terms that failed. A period here covers all of that. It
ends with the next election, and the start-up is none.

A leader works as long as its heartbeats reach a majority. With one every 50 ms, and the last such
round at 10.00 s, it was lost by 10.05 s. If it crashed or learned of a newer term at 10.02 s, that
is the time. Otherwise, as in a partition, it is the time of the first round that failed.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.recording.sessions.absences import absences
from foundation_lab.recording.work.rows import CORE
from foundation_lab.telemetry.events import coordination
from foundation_lab.telemetry.pattern import StoredName

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.recording.recording import Recording

NAME: Final = "leaderless"
ELECTED: Final = "foundation.election.elected"

_DEPOSING: Final = ("vote?", "newer_term", "heartbeat")
"""The types of the messages that can tell a leader of a newer term."""


class _Term(NamedTuple):
    """The election of a leader, and the members that it leads."""

    sequence: int
    time: float
    leader: str
    members: frozenset[str]


def periods(recording: Recording) -> pl.DataFrame:
    """Return the `CORE` columns and the `lost_leader`; the last period may have no end."""
    rows = []
    history = _History(recording)
    for terms in history.clusters():
        for term, successor in zip(terms, [*terms[1:], None], strict=True):
            end = recording.horizon[1] if successor is None else successor.time
            if (start := history.loss_of(term, end, is_last=successor is None)) is not None:
                row = {"start": start, "service": NAME, "lost_leader": term.leader}
                if successor is not None:
                    ending = {"sequence": successor.sequence, "time": end, "outcome": "ok"}
                    row |= {**ending, "duration": end - start}
                rows.append(row)
    return pl.DataFrame(rows, schema=CORE | {"lost_leader": pl.String})


class _History:
    """What each leader of a run sent, received and went through."""

    def __init__(self, run: Recording) -> None:
        self._elected = run.frame(StoredName(ELECTED))
        columns = ["message_id", "time", "from", "to", "type"]
        sent = run.frame(coordination.MessageSent, columns).filter(type="heartbeat")
        handled = run.frame(coordination.MessageHandled, columns)
        hearings = handled.group_by("message_id").agg(heard=pl.min("time"))
        rounds = (
            sent.join(hearings, "message_id", "left", maintain_order="left")
            .group_by("from", "time", maintain_order=True)
            .agg("to", heard=pl.col("heard").fill_null(np.inf).sort().get((pl.len() - 1) // 2))
        )  # `heard` is when it had reached enough followers for a majority
        self._rounds = rounds.partition_by("from", as_dict=True)
        self._no_rounds = rounds.clear()
        deposing = handled.filter(pl.col("type").is_in(_DEPOSING)).select("time", agent="to")
        self._news = deposing.partition_by("agent", as_dict=True)
        self._absences = (
            absences(run).select("agent", time="start").partition_by("agent", as_dict=True)
        )

    def clusters(self) -> Iterator[list[_Term]]:
        """Yield the terms of each group of members, in order of time."""
        found = defaultdict(list)
        for event in self._elected.iter_rows(named=True):
            leader = event["agent_id"]
            followers = (
                self._rounds.get((leader,), self._no_rounds)["to"][:1].explode().drop_nulls()
            )
            members = frozenset([leader, *followers])
            found[members].append(_Term(event["sequence"], event["time"], leader, members))
        yield from found.values()

    def loss_of(self, term: _Term, end: float, *, is_last: bool) -> float | None:
        """Return when a leader stopped working, if it did so before `end`."""
        rounds = self._rounds.get((term.leader,), self._no_rounds)
        rounds = rounds[slice(*rounds["time"].to_numpy().searchsorted([term.time, end]))]
        good = np.flatnonzero(rounds["heard"].to_numpy() < end)
        last_good = rounds["time"][int(good[-1])] if len(good) else term.time
        later = rounds[int(good[-1]) + 1 if len(good) else 0 :]
        delay = np.max((rounds["heard"] - rounds["time"]).to_numpy()[good], initial=0)
        if is_last:  # the latest heartbeats may still be on their way
            later = later.filter(pl.col("time") < end - 2 * delay)
        signs = [
            *later["time"][:1],
            *_first_since(self._absences, term.leader, last_good),
            *_first_since(self._news, term.leader, rounds["time"][-1] if len(rounds) else end),
        ]
        loss = min(signs, default=end)
        return float(loss) if loss < end else None


def _first_since(rows: dict[tuple[str, ...], pl.DataFrame], agent: str, time: float) -> list[float]:
    if (agent,) not in rows:
        return []
    times = rows[agent,]["time"]
    return times[times.search_sorted(time, "left") :][:1].to_list()
