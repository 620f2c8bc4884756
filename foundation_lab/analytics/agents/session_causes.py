"""Why a session of agents ended as it did: its lost and late messages, and the absent agents."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import polars as pl

from foundation_lab.recording.sessions.absences import absences
from foundation_lab.recording.sessions.labels import ending_text, noun_for
from foundation_lab.recording.sessions.legacy import NO_RESULT
from foundation_lab.recording.sessions.table import TOO_LATE, later_ends, sessions_of
from foundation_lab.recording.texts.secrets import without_secrets
from foundation_lab.telemetry import events
from foundation_lab.units.formatting import count_text, duration_text, first_few
from foundation_lab.units.instants import passed

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events
    from foundation_lab.recording.sessions.table import Sessions

Row = dict[str, Any]

_MOST_NAMED: Final = 8
"""The messages or agents that one sentence names; the others are counted."""

_HEADINGS: Final = {
    "lost": "Lost",
    "late": "Too late",
    "down": "Down",
    "busy": "Not available",
    "silent": "Reached, but sent no answer in time",
    "unannounced": "Lost after the end",
}
_REASONS: Final = {"loss": "", "receiver_failed": " (the receiver was down)"}


class Obstacle(NamedTuple):
    """An event that stood in the way of a session.

    Attributes:
        kind: ``lost``, ``late``, ``down``, ``busy``, ``silent``, or ``unannounced`` for a message
            that was lost after the end, such as the award of a tender.
        agent: The agent whose contribution it concerns.
        sequence: The event.
        text: The message or the agent, in words.
        state: For the kind ``busy``, the state in which the agent could not join.
    """

    kind: str
    agent: str
    sequence: int
    text: str
    state: str | None = None


class Explanation(NamedTuple):
    """A session, its messages, how it ended as a sentence, and what stood in its way.

    An open session has the `time` and the `sequence` of the end of the recording. `other_losses`
    counts the messages of its agents that were lost meanwhile, and belong to no session. `waited`
    is the time for which the session queued for its agents, if it did.
    """

    session: Row
    messages: pl.DataFrame
    outcome: str
    obstacles: list[Obstacle]
    other_losses: int = 0
    waited: float | None = None

    @property
    def text(self) -> str:
        """The outcome, and one sentence for each kind of obstacle."""
        sentences = [self.outcome]
        for kind, heading in _HEADINGS.items():
            if texts := [each.text for each in self.obstacles if each.kind == kind]:
                sentences.append(f"{heading}: {listed(texts)}.")
        if self.waited is not None:
            sentences.append(f"It waited {duration_text(self.waited)} for its agents.")
        elif self._has_failed_without_busy_agents():
            sentences.append("To wait for busy agents, pass wait_for_agents=True.")
        if self.other_losses:
            lost = count_text(self.other_losses, "message")
            sentences.append(f"Meanwhile, its agents lost {lost} outside of any session.")
        elif not self.obstacles:
            sentences.append("No message was lost, and no agent was down.")
        if not self.obstacles and self.session["error"] == NO_RESULT:
            sentences.append("Its deadline is not recorded, so answers may have missed it.")
        return " ".join(sentences)

    def _has_failed_without_busy_agents(self) -> bool:
        has_failed = self.session["has_coordinator"] and self.session["error"] is not None
        return has_failed and any(each.state == "busy" for each in self.obstacles)


def session_named(recording: Events, name: str, column: str = "session_id") -> Row | None:
    """Return the session with an id, if any; of several, the last that failed, or else the last."""
    named = sessions_of(recording).all.filter(pl.col(column) == name)
    if named.is_empty():
        return None
    failed = named.filter(pl.col("outcome") != "ok")
    return (named if failed.is_empty() else failed).row(-1, named=True)


def details_of(found: Explanation) -> dict[int, str]:
    """Return a text for the first and the last event of a session and for its obstacles."""
    details = {found.session["opened"]: f"{found.session['session_id']} begins"}
    details |= {each.sequence: f"{_HEADINGS[each.kind]}: {each.text}" for each in found.obstacles}
    is_open = found.session["outcome"] is None
    details[found.session["opened" if is_open else "sequence"]] = found.outcome
    return details


def explain(recording: Events, session: Row) -> Explanation:
    """Return the explanation of a row of `Sessions.all`."""
    every = sessions_of(recording)
    if session["outcome"] is None:
        end = float(recording._extent[1])
        session = session | {"time": end, "duration": end - session["start"]}
        session["sequence"] = len(recording)
    messages = every.messages.filter(number=session["number"])
    leader = session["service"]
    invited = [agent for agent in session["agents"] or () if agent != leader]
    own = every.all.filter(number=session["number"])
    in_time = every.answers(own.with_columns(time=pl.lit(session["time"])))
    answered = set(in_time["from"]) & set(invited)

    failures = _lost_and_late(recording, session, messages)
    expects_answers = _expects_answers(every, session)
    awaited = set(invited) - answered if expects_answers else set()
    obstacles = [each for each in failures if each.kind != "late" or each.agent in awaited]
    obstacles += _absences(recording, session, [*invited, leader])
    down = {each.agent for each in obstacles if each.kind == "down"}
    obstacles += _silent(recording, session, messages, awaited - down)
    count = f"{len(answered):,} of {len(invited):,}" if invited and expects_answers else ""
    outcome = _outcome(recording, session, count) + _contradictions(recording, session)
    other_losses = _other_losses(every, session, [*invited, leader])
    waited = _waited(recording, session)
    return Explanation(session, messages, without_secrets(outcome), obstacles, other_losses, waited)


def lost_results(recording: Events) -> pl.DataFrame:
    """Return `number`, `to` and `type` of the messages with a result that never got through.

    Such a message is sent at the moment at which its session completes. It is not lost if a copy or
    a repetition reached its receiver.
    """
    every = sessions_of(recording)
    # A rumour has no result to announce; it only spreads on.
    completed = every.ended.filter(pl.col("outcome") == "ok", pl.col("protocol") != "gossip")
    messages = every.messages.join(
        completed.select("number", end="time", leader="service"), on="number", maintain_order="left"
    )
    keys = ["number", "to", "type"]
    reasons = recording.frame(events.coordination.MessageDropped, ["message_id", "reason"])
    unhandled = reasons.filter(pl.col("reason").cast(pl.String).str.starts_with("receiver"))
    is_lost = (pl.col("lost") > 0) & (
        pl.col("arrived").is_null() | pl.col("message_id").is_in(unhandled["message_id"].implode())
    )
    announcements = messages.filter(
        pl.col("time") == pl.col("end"), pl.col("to").ne_missing(pl.col("leader"))
    )
    delivered = messages.filter(~is_lost)
    lost = announcements.join(delivered, on=keys, how="anti", maintain_order="left")
    return lost.select(keys).unique(maintain_order=True)


def listed(texts: list[str]) -> str:
    """Return the first texts as a list in words, in which equal ones are counted."""
    counted = [text if n == 1 else f"{text} ({n} times)" for text, n in Counter(texts).items()]
    return first_few(counted, _MOST_NAMED)


# -- Private ---------------------------------------------------------------------------------------


def _outcome(recording: Events, session: Row, answered: str) -> str:
    error, clock = session["error"], recording.clock
    subject = f"The {noun_for([session['protocol']])} {session['session_id']!r}"
    if session["outcome"] is None:
        began, age = clock.text(session["start"]), duration_text(session["duration"])
        text = f"{subject}, begun at {began}, was still open at the end, after {age}"
    elif error == NO_RESULT:
        text = f"{subject}, begun at {clock.text(session['start'])}, {ending_text(error)}"
    else:
        ending = ending_text(error)
        when = f"at {clock.text(session['time'])}, after {duration_text(session['duration'])}"
        text = f"{subject} {ending} {when}"
    if session["detail"]:
        text += f": {session['detail'].removesuffix('.')}"
    if session["outcome"] != "ok" and session["result"]:
        text += f"; it had {session['result']}"
    if answered:
        text += f"; {answered} agents had answered"
    votes = recording.frame(events.coordination.Vote).filter(
        pl.col("sequence").is_between(session["opened"], session["sequence"]),
        session_id=session["session_id"],
    )
    tally = [f"{count:,} for {choice}" for choice, count in Counter(votes["choice"]).most_common()]
    return f"{text} ({listed(tally)})." if tally else f"{text}."


def _waited(recording: Events, session: Row) -> float | None:
    waits = recording.frame(events.coordination.Waited).filter(
        pl.col("sequence").is_between(session["opened"], session["sequence"]),
        session_id=session["session_id"],
    )
    return None if waits.is_empty() else float(waits["duration"][0])


def _expects_answers(every: Sessions, session: Row) -> bool:
    """Return whether agents answer the leader in a protocol; a rumour or a token only moves on."""
    if session["protocol"] == "gossip":
        return False
    if session["has_coordinator"]:
        return True
    leaders = every.all.filter(protocol=session["protocol"]).select("number", to="service")
    return not every.messages.join(leaders, on=["number", "to"], how="semi").is_empty()


def _contradictions(recording: Events, session: Row) -> str:
    """Return a sentence on the later ends of a session, after a space; nothing if there is none."""
    later = later_ends(recording).filter(number=session["number"])
    texts = []
    for result, error, time in later.select("result", "error", "time").iter_rows():
        end = f"the result {result!r}" if error is None else f"the error {error!r}"
        texts.append(f"with {end} at {recording.clock.text(time)}")
    first = f"Its result was {session['result']!r}, but it" if session["error"] is None else "It"
    return f" {first} was ended again {listed(texts)}." if texts else ""


def _other_losses(every: Sessions, session: Row, agents: list[str]) -> int:
    """Count the lost messages that a protocol may have forgotten to send as part of a session."""
    if session["has_coordinator"] or session["outcome"] == "ok":
        return 0
    return every.messages.filter(
        pl.col("number").is_null(),
        pl.col("lost") > 0,
        pl.col("from").is_in(agents) | pl.col("to").is_in(agents),
        pl.col("sequence").is_between(session["opened"], session["sequence"]),
    ).height


def _lost_and_late(recording: Events, session: Row, messages: pl.DataFrame) -> list[Obstacle]:
    """Return the lost messages, and those that were sent before the end but arrived after it."""
    drops = recording.frame(events.coordination.MessageDropped).select(
        "message_id", "reason", dropped="time", drop="sequence"
    )
    fates = messages.join(
        drops.unique("message_id", keep="first"), on="message_id", how="left", maintain_order="left"
    )
    obstacles = []
    for each in fates.iter_rows(named=True):
        agent = each["from"] if each["to"] == session["service"] else each["to"]
        name = f"{each['type']} {_route(each, session['service'])}"
        arrival = each["dropped"] if each["arrived"] is None else each["arrived"]
        # An answer can be late even if it was sent after the end; what announces the result cannot.
        follows_end = each["sequence"] > session["sequence"] and each["to"] != session["service"]
        if each["lost"] and (each["arrived"] is None or each["reason"].startswith("receiver")):
            reason = _REASONS.get(each["reason"], f" ({each['reason'].replace('_', ' ')})")
            kind = "unannounced" if follows_end else "lost"
            obstacles.append(Obstacle(kind, agent, each["drop"], name + reason))
        elif follows_end:
            continue
        elif session["error"] == NO_RESULT or session["outcome"] is None:
            continue  # without the time of the end, no message can be called late
        elif arrival is None:
            obstacles.append(Obstacle("late", agent, each["sequence"], f"{name} (never arrived)"))
        elif passed(session["time"], arrival) or _was_refused(each):
            delay = duration_text(max(arrival - session["time"], 0))
            event = each["sequence"] if each["drop"] is None else each["drop"]
            obstacles.append(Obstacle("late", agent, event, f"{name} (by {delay})"))
    return obstacles


def _was_refused(message: Row) -> bool:
    return message["arrived"] is None and message["reason"] == TOO_LATE


def _route(message: Row, leader: str) -> str:
    if message["from"] == leader:
        return f"to {message['to']}"
    receiver = "" if message["to"] == leader else f" to {message['to']}"
    return f"from {message['from']}{receiver}"


def _absences(recording: Events, session: Row, agents: list[str]) -> list[Obstacle]:
    """Return the agents that were absent at some time of the session, each once."""
    periods = absences(recording).filter(
        pl.col("agent").is_in(agents),
        pl.col("start") <= session["time"],
        pl.col("end").is_null() | (pl.col("end") > session["start"]),
    )
    obstacles = []
    for each in periods.unique("agent", keep="first", maintain_order=True).iter_rows(named=True):
        state = "crashed" if each["state"] == "failed" else each["state"]
        text = f"{each['agent']} ({state} at {recording.clock.text(each['start'])})"
        obstacles.append(Obstacle("down", each["agent"], each["sequence"], text))
    return obstacles


def _silent(
    recording: Events, session: Row, messages: pl.DataFrame, agents: set[str]
) -> list[Obstacle]:
    """Return those of some agents that sent nothing in time, although no message failed them."""
    before_end = messages.filter(pl.col("sequence") <= session["sequence"])
    reached = before_end.filter(pl.col("arrived") <= session["time"]).unique("to", keep="first")
    requests = dict(reached.select("to", "sequence").iter_rows())
    changes = recording.frame(events.agent.StateChange).filter(
        pl.col("sequence") < session["opened"],
        pl.col("correlation_id").ne_missing(pl.lit(session["correlation_id"], pl.String))
        | (not session["has_coordinator"]),
    )
    earlier = changes.unique("agent_id", keep="last").select("agent_id", "to", "sequence")
    states = {agent: (state, sequence) for agent, state, sequence in earlier.iter_rows()}
    asked, obstacles = set(before_end["to"]), []
    for agent in sorted(agents - set(before_end["from"])):
        state, change = states.get(agent, ("idle", None))
        if agent in requests:
            obstacles.append(Obstacle("silent", agent, requests[agent], agent))
        elif agent not in asked and state != "idle":
            obstacles.append(Obstacle("busy", agent, change, f"{agent} ({state})", state))
    return obstacles
