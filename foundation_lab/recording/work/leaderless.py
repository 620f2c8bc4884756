"""The periods in which the members of an `Election` had no working leader.

Take five members, whose messages need 10 ms. Their leader `a` sends a *round* of heartbeats, one to
each follower, every 50 ms:

     9.98 s  `a` sends a round, which is heard at 9.99 s
    10.00 s  a partition cuts `a` off
    10.03 s  `a` sends the first round that nobody hears
    10.19 s  `b` times out and requests votes
    10.21 s  `b` is elected

The period lasts from 10.03 s to 10.21 s. An election's session begins with a request for votes, so
it shows only 20 of those 180 ms. It omits the time until the members notice their loss, as well as
any earlier terms that failed. A period here covers all of that. It ends with the next election, and
the start-up is none.

A leader works as long as its rounds are *good*, meaning that they reach a majority. Its own view is
no guide, since `a` still believes that it leads. The loss is dated by the earliest of three
*signs*: the round that follows the last good one, an *absence* such as a crash or a pause, or
*news* of a newer term. Had `a` crashed at 10.00 s, the period would begin exactly then. For a
partition, the start can be late by up to one heartbeat interval.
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
        # The leader counts itself, so a majority of five needs two of the four followers. Sorted,
        # with infinity for a lost heartbeat, the second hearing has the index (4 - 1) // 2 = 1.
        # Hearings at [9.99, 9.99, inf, inf] thus make a good round, and [9.99, inf, inf, inf] do
        # not.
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
            # The event does not name its cluster, but a round goes to all other members. Every
            # leader of one cluster therefore yields the same set.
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
        # A round that is heard only after the next election kept nobody from voting, so it is not
        # good. Search from the last good round, at 9.98 s, and not for the first bad one: a leader
        # that loses a round and then gets through again has stayed in office.
        good = np.flatnonzero(rounds["heard"].to_numpy() < end)
        last_good = rounds["time"][int(good[-1])] if len(good) else term.time
        later = rounds[int(good[-1]) + 1 if len(good) else 0 :]
        delay = np.max((rounds["heard"] - rounds["time"]).to_numpy()[good], initial=0)
        if is_last:  # the latest heartbeats may still be on their way
            # No later election confirms this loss, so allow a round twice the slowest delivery:
            # 20 ms. The round of 10.03 s proves nothing if the run ends at 10.04 s, but opens a
            # period if it ends at 10.06 s.
            later = later.filter(pl.col("time") < end - 2 * delay)
        # An absence before the last good round was survived. News counts only from the very last
        # round, good or not: such a message may be stale, and a leader that sends another round was
        # not deposed by it.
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
