"""Messages between agents: their outcomes, the agents' work on them, and what each agent knew.

`messages` makes the frame that the other functions take, so that a part of it can be analysed, such
as that of one session.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, cast

import polars as pl

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.analytics.agents.traced_messages import traced_messages
from foundation_lab.analytics.inputs.arguments import require_columns
from foundation_lab.analytics.inputs.frames import Frame, Rows, as_polars, require_recording
from foundation_lab.analytics.results.captions import About, described
from foundation_lab.recording.event_causes.parents import nearest_causes
from foundation_lab.recording.events import Events
from foundation_lab.recording.inputs.ids import full_id
from foundation_lab.recording.inputs.opening import opens_paths
from foundation_lab.recording.sessions.table import TOO_LATE, sessions_of
from foundation_lab.telemetry.pattern import StoredName
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.units.clock import Moment

SCHEMA: Final = {
    "from": pl.String,
    "to": pl.String,
    "body": pl.String,
    "outcome": pl.String,
    "sent": pl.Float64,
    "kind": pl.String,
    "reason": pl.String,
    "work": pl.Float64,
    "arrived": pl.Float64,
    "handled": pl.Float64,
    "message_id": pl.String,
    "session_id": pl.String,
    "size": pl.Int64,
    "truth": pl.String,
    "after": pl.String,
    "round": pl.Int64,
    "correlation_id": pl.String,
    "sequence": pl.Int64,
    "began": pl.Int64,
}
"""The columns of the frame that `messages` returns; a printed frame shows the first four."""

_FAMILY: Final = "foundation.mabeam.coordination."


@explains_keywords
@opens_paths
def messages(
    recording: Events,
    *,
    agent: str | Iterable[str] | None = None,
    request: str | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
) -> pl.DataFrame:
    """Return one row per message between agents, in the order in which they were sent.

    In imported traces, each call of an agent, a tool or a model is a request at its start and a
    response at its end. Prompts are left out; `sequence` and `began` count the messages.

    Args:
        recording: The recording.
        agent: Only messages from or to this agent, or these agents.
        request: Only the messages with this `correlation_id`, or of this session of
            `Recording.sessions`; for a `message_id`, that message and all that it led to. An
            unambiguous prefix of an id is enough.
        start: Only messages sent at or after this time, such as ``"5m"`` or ``"12:05"``.
        end: Only messages sent before this time.

    Returns:
        A frame with these columns; times are virtual seconds, and null if it did not happen:

        - `message_id`, `session_id`, `from`, `to`, and `kind`, the message type
        - `sent`, `arrived`, `handled`: the times; of a duplicated message, those of the first copy
        - `outcome`: ``handled``, ``dropped``, ``waiting`` (for its receiver) or ``in_flight``
        - `reason`: why the message was dropped
        - `work`: seconds from the beginning of the receiver's work on the message to its end
        - `size` of the body in bytes, and its first characters as `body`
        - `truth`: the beginning of the original body, if the sender lied
        - `after`: the message whose arrival led to this one
        - `round`: the number of messages in this chain, 1 for the first
        - `correlation_id`, and the `sequence` of the sending
        - `began`: the number of events that were recorded before the receiver began its work

    Raises:
        ValueError: No message has this agent or request.

    Examples:
        >>> from foundation_lab import lab
        >>> recording = lab.run("agents_vote", until=15)
        >>> messages(recording, agent="ada").select("from", "to", "outcome").row(0)
        ('coordinator', 'ada', 'handled')
    """
    require_recording(recording)
    request = full_id(recording, request)
    start = None if start is None else recording.clock.seconds(start, "start")
    end = None if end is None else recording.clock.seconds(end, "end")
    if recording.facts.files and _FAMILY + "message_sent" not in recording.counts:
        traced = traced_messages(recording.calls)
        unknown = dict.fromkeys(SCHEMA.keys() - traced.columns)
        whole = traced.with_columns(**unknown).select(*SCHEMA).cast(pl.Schema(SCHEMA))
        return _described(
            select_messages(whole, agent=agent, request=request, start=start, end=end)
        )
    sent = _frame(recording, "message_sent")
    absent = [name for name in ("size", "body") if name not in sent.columns]
    sent = sent.with_columns(pl.lit(None).alias(name) for name in absent)
    arrived = _first(recording, "message_received", arrived="time")
    handled = _first(recording, "message_handled", handled="time", work="duration", began="began")
    dropped = _first(recording, "message_dropped", reason="reason")
    falsified = _first(recording, "message_falsified", truth="truth")
    joined = sent.rename({"time": "sent", "type": "kind"})
    for frame in (arrived, handled, dropped, falsified):
        joined = joined.join(frame, on="message_id", how="left", maintain_order="left")
    outcome = (
        pl.when(pl.col("handled").is_not_null())
        .then(pl.lit("handled"))
        .when(pl.col("reason").is_not_null())
        .then(pl.lit("dropped"))
        .when(pl.col("arrived").is_not_null())
        .then(pl.lit("waiting"))
        .otherwise(pl.lit("in_flight"))
    )
    after = leading_messages(recording, joined["sequence"])
    rounds: dict[str, int] = {}
    for message, before in zip(joined["message_id"], after, strict=True):
        rounds[message] = rounds.get(before, 0) + 1 if before is not None else 1
    whole = joined.with_columns(
        outcome=outcome,
        reason=pl.when(pl.col("handled").is_null()).then("reason"),
        after=pl.Series(after, dtype=pl.String),
        round=pl.Series(list(rounds.values()), dtype=pl.Int64),
    ).select(pl.col(name).cast(dtype) for name, dtype in SCHEMA.items())
    if request is not None and request not in whole["session_id"]:
        # In recordings of earlier revisions, the messages of an auction have no `session_id`.
        own = sessions_of(recording).messages.filter(session_id=request)["message_id"]
        if len(own):
            whole, request = whole.filter(pl.col("message_id").is_in(own.implode())), None
    return _described(select_messages(whole, agent=agent, request=request, start=start, end=end))


def select_messages(
    frame: pl.DataFrame,
    *,
    agent: str | Iterable[str] | None,
    request: str | None,
    start: float | None,
    end: float | None,
) -> pl.DataFrame:
    """Return the rows that pass the filters of `messages`."""
    wanted = pl.lit(value=True)
    if agent is not None:
        names = [agent] if isinstance(agent, str) else list(agent)
        known = {*frame["from"].unique(), *frame["to"].unique()}
        if not known.issuperset(names):
            message = (
                f"No messages found for agent={agent!r}. Agents with messages include "
                f"{sorted(known)[:10]}."
            )
            raise ValueError(message)
        wanted &= pl.col("from").is_in(names) | pl.col("to").is_in(names)
    if request is not None:
        wanted &= _of_request(frame, request)
    if start is not None:
        wanted &= (pl.col("sent") - start).round(9) >= 0
    if end is not None:
        wanted &= (pl.col("sent") - end).round(9) < 0
    return frame.filter(wanted)


@explains_keywords
@opens_paths
def agent_activity(messages: Rows[Frame]) -> Frame:
    """Return what each agent did: its messages, and its time at work.

    Args:
        messages: The frame of `messages`, or a part of it; of polars or pandas.

    Returns:
        One row per address in alphabetical order: `agent`; the numbers `sent`, `handled` and
        `dropped` (messages to it); `work`, the seconds of work on messages; `sent_bytes`.

    Raises:
        ValueError: A column is missing.

    Examples:
        >>> import polars as pl
        >>> frame = pl.DataFrame(
        ...     {
        ...         "from": ["a", "b"],
        ...         "to": ["b", "a"],
        ...         "outcome": ["handled", "dropped"],
        ...         "work": [2.0, None],
        ...         "size": [5, 3],
        ...     }
        ... )
        >>> agent_activity(frame).rows()
        [('a', 1, 0, 1, 0.0, 5), ('b', 1, 1, 0, 2.0, 3)]
    """
    rows, back = as_polars(_messages_of(messages))
    require_columns(rows, "messages", ("from", "to", "outcome", "work", "size"))
    sent = rows.group_by(agent="from").agg(
        sent=pl.len().cast(pl.Int64), sent_bytes=pl.col("size").sum()
    )
    got = rows.group_by(agent="to").agg(
        handled=(pl.col("outcome") == "handled").sum().cast(pl.Int64),
        dropped=(pl.col("outcome") == "dropped").sum().cast(pl.Int64),
        work=pl.col("work").sum(),
    )
    activity = back(
        sent.join(got, on="agent", how="full", coalesce=True)
        .select("agent", pl.col("sent", "handled", "dropped", "work", "sent_bytes").fill_null(0))
        .sort("agent")
    )
    about = About("agent_activity", "Messages of each agent", _counted(rows), seconds=["work"])
    return described(activity, about)


@explains_keywords
@opens_paths
def known_messages(recording: Events, agent: str, sequence: int | str) -> pl.DataFrame:
    """Return what an agent knew at an event, such as its decision: the messages that it had read.

    Args:
        recording: The recording.
        agent: The agent, a mailbox or a coordinator.
        sequence: The `sequence` of the event, or the `message_id` of a message that the agent sent.

    Returns:
        The rows of `messages` that the agent had received and begun to handle, sorted by when the
        handling began. They include the message that led to the event.

    Raises:
        ValueError: No message has this id.

    Examples:
        >>> from foundation_lab import lab
        >>> recording = lab.run("agents_vote", until=15)
        >>> vote = messages(recording).filter(pl.col("from") == "ada")["message_id"][0]
        >>> known_messages(recording, "ada", vote)["kind"].to_list()
        ['vote_request']
    """
    frame = messages(recording)
    if isinstance(sequence, str):
        found = frame.filter(message_id=sequence)["sequence"]
        if found.is_empty():
            message = (
                f"No message found for sequence={sequence!r}. Pass an event's sequence number or "
                "a message_id."
            )
            raise ValueError(message)
        sequence = int(found[0])
    (trigger,) = leading_messages(recording, [sequence])
    is_read = (pl.col("began") <= sequence).fill_null(value=False)
    if trigger is not None:
        is_read |= pl.col("message_id") == trigger
    known = frame.filter((pl.col("to") == agent) & is_read).sort("began", nulls_last=True)
    return _described(known, f"Messages that {agent} had read at event {sequence}")


def leading_messages(recording: Events, sequences: Iterable[int]) -> list[str | None]:
    """Return for each event, by `sequence`, the id of the last message whose arrival led to it."""
    received = _frame(recording, "message_received")
    arrivals = dict(zip(received["sequence"], received["message_id"], strict=True))
    nearest = nearest_causes(recording, received["sequence"])
    return [arrivals.get(each) for each in nearest[list(sequences)].tolist()]


# -- private ---------------------------------------------------------------------------------------


def _described(rows: pl.DataFrame, title: str = "Messages between agents") -> pl.DataFrame:
    return described(rows, About("messages", title, _counted(rows), seconds=["work"]))


def _counted(rows: pl.DataFrame) -> str:
    """Count messages as the report does: a dropped one is late if its session had ended."""
    dropped = int((rows["outcome"] == "dropped").sum())
    counts = {"dropped": dropped}
    if "reason" in rows.columns:
        reasons = rows.filter(outcome="dropped")["reason"].cast(pl.String)
        late = int((reasons == TOO_LATE).sum())
        counts = {"lost": dropped - late, "late": late}
    details = [f"{count:,} {name}" for name, count in counts.items() if count]
    return ", ".join([count_text(len(rows), "message"), *details])


def _messages_of(given: Rows[Frame]) -> Rows[Frame]:
    return cast("Frame", messages(given)) if isinstance(given, Events) else given


def _of_request(frame: pl.DataFrame, request: str) -> pl.Expr:
    require_columns(frame, "messages", ("message_id", "after", "session_id", "correlation_id"))
    chain = {request}
    for message_id, after in frame.select("message_id", "after").iter_rows():
        if after in chain:
            chain.add(message_id)
    has_id = pl.any_horizontal(pl.col("session_id", "correlation_id") == request)
    wanted = has_id | pl.col("message_id").is_in(list(chain))
    if frame.filter(wanted).is_empty():
        message = (
            f"No messages found for request={request!r}. Pass a correlation_id, session_id or "
            "message_id."
        )
        raise ValueError(message)
    return wanted


def _frame(recording: Events, event: str) -> pl.DataFrame:
    return recording.frame(StoredName(_FAMILY + event))


def _first(recording: Events, event: str, **columns: str) -> pl.DataFrame:
    """Return columns of the first event of each message, under new names."""
    frame = _frame(recording, event).unique("message_id", keep="first", maintain_order=True)
    return frame.select("message_id", **{name: pl.col(each) for name, each in columns.items()})
