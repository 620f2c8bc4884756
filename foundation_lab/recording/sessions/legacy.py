"""Infers the sessions without a coordinator in recordings of revisions 0 to 3.

In those revisions, auctions, elections and similar protocols emitted an event only for a result.
Their sessions are reconstructed from their messages, each of which begins with the subject of its
session: the item, task, transaction, term or rumour. Users' messages may have the same types, so a
protocol is considered only if its event occurs in the recording. New protocols need no changes
here.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab.telemetry.events.coordination import PeerStarted
from foundation_lab.telemetry.pattern import StoredName

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

NO_RESULT: Final = "no_result"
"""The error of a session that fell silent without an event for its end."""

_RECORDED_LETTERS: Final = 60
"""Subjects are compared by their beginning, because only 80 characters of a body are recorded."""

_FIRST_OF_LIST: Final = r'^\[("(?:[^"\\]|\\.)*"|[^,\]"]+)'


class Shape(NamedTuple):
    """How the sessions of a protocol appear in a recording.

    Attributes:
        protocol: Its name.
        event: The event of a result.
        subject: The field of this event that names the subject.
        result: The field that names the result.
        opening: The type of the messages that open a session.
        others: The types of its other messages.
        can_reopen: Whether a later opening with the same subject begins a new session.
    """

    protocol: str
    event: str
    subject: str
    result: str
    opening: str
    others: tuple[str, ...]
    can_reopen: bool = False

    def session_id(self, subject: pl.Expr) -> pl.Expr:
        """Return the id of the session about a subject, such as ``auction-vase``."""
        return f"{self.protocol}-" + subject.cast(pl.String).str.head(_RECORDED_LETTERS)


_AUCTION: Final = Shape(
    protocol="auction",
    event="foundation.auction.sold",
    subject="item",
    result="buyer",
    opening="offer",
    others=("bid", "won", "lost"),
    can_reopen=True,
)
_CONTRACT_NET: Final = Shape(
    protocol="contract_net",
    event="foundation.contract_net.awarded",
    subject="task",
    result="contractor",
    opening="call",
    others=("propose", "refuse", "accept", "reject", "done"),
    can_reopen=True,
)
_ELECTION: Final = Shape(
    protocol="election",
    event="foundation.election.elected",
    subject="term",
    result="agent_id",
    opening="vote?",
    others=("vote",),
)
_COMMIT: Final = Shape(
    protocol="two_phase_commit",
    event="foundation.two_phase_commit.ended",
    subject="transaction",
    result="outcome",
    opening="prepare",
    others=("yes", "no", "outcome?", "commit", "abort"),
)
_GOSSIP: Final = Shape(
    protocol="gossip",
    event="foundation.gossip.informed",
    subject="rumour",
    result="rumour",
    opening="rumour",
    others=(),
)

RIVAL_CANDIDACY: Final = _ELECTION.opening
"""The only message that reaches the leader of a session and does not answer it."""


def shapes_in(recording: Events) -> list[Shape]:
    """Return the protocols that have had a result in a recording of an earlier revision."""
    if recording.facts.events_revision >= PeerStarted.added_in_revision:
        return []
    every = (_AUCTION, _CONTRACT_NET, _ELECTION, _COMMIT, _GOSSIP)
    return [shape for shape in every if shape.event in recording.counts]


def with_session_ids(sent: pl.DataFrame, shapes: list[Shape]) -> pl.DataFrame:
    """Return the events of sent messages, with a `session_id` for those of some protocols."""
    if not shapes or "body" not in sent.columns:
        return sent
    first_of_list = pl.col("body").str.extract(_FIRST_OF_LIST).str.json_path_match("$")
    subject = pl.coalesce(first_of_list, "body")
    for shape in shapes:
        is_own = pl.col("type").is_in([shape.opening, *shape.others]) & (pl.col("session_id") == "")
        found = pl.when(is_own).then(shape.session_id(subject))
        sent = sent.with_columns(session_id=pl.coalesce(found, "session_id"))
    return sent


def openings(recording: Events, sent: pl.DataFrame, shape: Shape) -> pl.DataFrame:
    """Return the first event of each session, with its `session_id` and the `service` that led it.

    Args:
        recording: The recording.
        sent: The result of `with_session_ids`.
        shape: The protocol.
    """
    if shape is _GOSSIP:  # a rumour begins when the first agent knows it, a round before a message
        first = _results(recording, shape).with_columns(service="agent_id")
    else:
        is_own = pl.col("session_id").str.starts_with(f"{shape.protocol}-")
        first = sent.filter(is_own, type=shape.opening).with_columns(service="from")
    key = ["session_id", "time"] if shape.can_reopen else ["session_id"]
    return first.unique(key, keep="first", maintain_order=True)


def endings(recording: Events, sent: pl.DataFrame, shape: Shape) -> pl.DataFrame:
    """Return the events that ended sessions, with `session_id`, `result` and `error`."""
    results = _results(recording, shape).with_columns(
        result=pl.col(shape.result), error=pl.lit(None, pl.String)
    )
    if shape is _COMMIT:  # each participant ends its part, but the coordinator decides
        leaders = openings(recording, sent, shape).select("session_id", agent_id="service")
        decisions = results.join(leaders, on=["session_id", "agent_id"], how="semi")
        is_aborted = pl.col("result") == "abort"
        return decisions.with_columns(
            error=pl.when(is_aborted).then(pl.lit("aborted")),
            result=pl.when(~is_aborted).then("result"),
        )
    if shape is _GOSSIP:  # it has succeeded when all agents that ever gossip know the rumour
        everyone = {*results["agent_id"], *sent.filter(type=shape.opening)["to"].unique()}
        informed = pl.col("agent_id").is_first_distinct().cum_sum().over("session_id")
        return results.filter(informed == len(everyone)).with_columns(result=pl.lit("all informed"))
    return results


def with_silent_ends(rows: pl.DataFrame, end: float) -> pl.DataFrame:
    """End the sessions without a coordinator that have given up, at their last message.

    No event says so. A session has given up if it was opened anew, or if it has been silent for
    longer than it was active, and than any session of its protocol needed for a result.
    """
    rows = rows.with_columns(duration=pl.coalesce("duration", pl.col("time") - pl.col("start")))
    last_time = pl.coalesce("last_time", "start")
    longest_usual_silence = pl.max_horizontal(
        pl.col("duration").max().over("protocol"), last_time - pl.col("start")
    )
    is_over = (end - last_time > longest_usual_silence) | ~pl.col("session_id").is_last_distinct()
    gave_up = ~pl.col("has_coordinator") & pl.col("time").is_null() & is_over
    return rows.with_columns(
        time=pl.when(gave_up).then(last_time).otherwise("time"),
        sequence=pl.when(gave_up)
        .then(pl.coalesce("last_sequence", "opened"))
        .otherwise("sequence"),
        error=pl.when(gave_up).then(pl.lit(NO_RESULT)).otherwise("error"),
    )


def _results(recording: Events, shape: Shape) -> pl.DataFrame:
    return recording.frame(StoredName(shape.event)).with_columns(
        session_id=shape.session_id(pl.col(shape.subject))
    )
