"""Checks of the sentences on agents, their sessions and their messages."""

from __future__ import annotations

import math
from collections import Counter

from tests.verdicts.sentences.figures import require
from tests.verdicts.sentences.reader import TYPES, items, list_of, reads
from tests.verdicts.tally import Tally

SENT, RECEIVED, HANDLED, DROPPED = (
    f"mabeam.coordination.message_{verb}" for verb in ("sent", "received", "handled", "dropped")
)

ENDINGS = {
    "completed": None,
    "timed out": "timeout",
    "got cancelled": "cancelled",
    "found no majority": "no_majority",
    "aborted": "aborted",
    "lost an agent": "agent_lost",
    "missed the reserve": "reserve_missed",
    "had no bid by the deadline": "no_bids",
    "got only refusals": "all_refused",
    "ended without a leader": "no_leader",
    "found no quorum": "no_quorum",
    "died out": "died_out",
    "ended in a suspicion": "suspected",
}
ABSENT = {"failed", "stopped", "paused", "suspended", "unregistered"}
STALLS = {
    "never finished starting": "starting",
    "stayed busy in one handler": "busy",
    "stayed paused": "paused",
    "stayed suspended": "suspended",
}
WAYS_TO_BE_LOST = {
    "in the network": "loss",
    "in a partition": "partition",
    "as replies to requests that were over": "request_over",
    "at receivers that could not take them": "receiver",
}

TYPES |= {
    "ending": "|".join(ENDINGS) + r"|failed with \w+",
    "stall": "|".join(STALLS),
    "way": "|".join(WAYS_TO_BE_LOST),
    "type": r"\w+\??",
    "label": r"[^']+",
    "reason": r"[a-z][a-z ]*",
}
_WHEN = "<in the whole run|from {first:time} to {last:time}|at {moment:time}>"
_ENDED = "{count}[ {work}] {ending}"
_TYPE = "{count} {type}"
_VOTES = "{count} for {choice:name}"
_WAY = "{count} {way}"
_MESSAGE = "{type}[ from {sender:name}][ to {receiver:name}]"
_REPEATED = "[ ({times:count} times)]"
_LOST = _MESSAGE + "[ ({reason})]" + _REPEATED
_LATE = _MESSAGE + " (<never arrived|by {delay:duration}>)" + _REPEATED
_DOWN = "{name} ({state:name} at {time})"
_BUSY = "{name} ({state:name})"
TYPES |= {
    "endings": list_of(_ENDED),
    "types": list_of(_TYPE),
    "votes": list_of(_VOTES),
    "ways": list_of(_WAY),
    "lost": list_of(_LOST),
    "late": list_of(_LATE),
    "down": list_of(_DOWN),
    "busy": list_of(_BUSY),
}

# -- All sessions ----------------------------------------------------------------------------------


@reads(
    "{count} of {total:count} session[s] of agents failed "
    + _WHEN
    + " ({endings}[, {more:count} more unfinished at the end])"
)
def failed_sessions(scene, count, total, endings, more, **when):
    times = sorted(session.end for session in _ended(scene) if session.failed)
    tally = Tally.of(scene.run, "sessions")
    if more:
        more.lies_between(*(tally.count("fails_late") + lost for lost in tally.lost))
        total.lies_between(*tally.judged)
    else:
        total.equals(len(_ended(scene)))
    count.equals(len(times) + (more.value if more else 0))
    _check_when(times, **when)
    _check_endings(scene, endings)


@reads("{endings}")
def all_endings(scene, endings):
    failed = sum(session.failed for session in _ended(scene))
    require(_check_endings(scene, endings) == failed, f"{failed} failed")


_AMONG = (
    " in {count} of {failed:count} failed {work}"
    "[, and in {also:count} of {others:count} successful {kind:work}]"
)


@reads("Agent messages were lost" + _AMONG)
def sessions_with_losses(scene, **figures):
    _check_among(scene, lambda session: bool(_losses(scene, session)), **figures)


@reads("An agent was down" + _AMONG)
def sessions_with_absences(scene, **figures):
    _check_among(scene, lambda session: bool(_absences(scene, session)), **figures)


@reads("In {count} of {total:count} completed {work}, a message with the result was lost ({types})")
def lost_results(scene, count, total, types):
    completed = [session for session in _ended(scene) if session.ok]
    total.equals(len(completed))
    lost = [_lost_results(scene, session) for session in completed]
    count.equals(sum(map(bool, lost)))
    by_type = Counter(kind for of_session in lost for _, kind in of_session)
    for item in items(_TYPE, types):
        item["count"].equals(by_type[item["type"]])


@reads(
    "{count} session[s] of agents <was|were> still open at the end, '{label}' for {age:duration}"
)
def open_sessions(scene, count, label, age):
    still_open = [session for session in scene.run.pieces("sessions") if session.end is None]
    count.equals(len(still_open))
    named = [session for session in still_open if session.first["session_id"] == label]
    scene.session = age.equals_that_of(named, lambda session: session.age)[0]


@reads(
    "it had reached {reached:count} of {goal:count}",
    "(it had reached {reached:count} of {goal:count})",
)
def progress(scene, reached, goal):
    *_, last = {}, *_rows_of(scene, scene.session, "mabeam.coordination.peer_progressed")
    reached.equals(last.get("reached"))
    goal.equals(last.get("goal"))


@reads("{count} session[s] ended twice, in different ways")
def ended_twice(scene, count):
    rows = scene.run.rows("mabeam.coordination.peer_ended_again")
    count.equals(len({row["session_id"] for row in rows}))


# -- Agents ----------------------------------------------------------------------------------------


@reads("agents lost {count} of {total:count} message[s] " + _WHEN + " ({ways})")
def lost_messages(scene, count, total, ways, **when):
    _check_when([row["time"] for row in lost_drops(scene.run)], **when)
    reasons = [row["reason"] for row in lost_drops(scene.run)]
    count.equals(len(reasons))
    total.equals(len(scene.run.rows(SENT)))
    for item in items(_WAY, ways):
        item["count"].equals(sum(why.startswith(WAYS_TO_BE_LOST[item["way"]]) for why in reasons))


@reads("{count} agent[s] crashed and stayed down")
def crashed_agents(scene, count):
    count.equals(list(_last_states(scene).values()).count("failed"))


@reads(
    "{count} agent[s] ({names}) <{stall}|stopped taking messages>, "
    "which left {left:count} message[s] unhandled"
)
def stalled_agents(scene, count, names, stall, left):
    names, states = names.split(", "), _last_states(scene)
    count.equals(len(names))
    require(
        not stall or all(states[name] == STALLS[stall] for name in names), f"they were {states}"
    )
    done = {(row["message_id"], row["to"]) for row in scene.run.rows(HANDLED, DROPPED)}
    received = [row for row in scene.run.rows(RECEIVED) if row["to"] in names]
    left.equals(sum((row["message_id"], row["to"]) not in done for row in received))


# -- One session -----------------------------------------------------------------------------------


@reads("The {work} '{label}' {ending} at {end:time}, after {took:duration}")
def ended_session(scene, label, ending, end, took):
    named = [session for session in _ended(scene) if session.first["session_id"] == label]
    named = end.equals_that_of(named, lambda session: session.end)
    session = scene.session = took.equals_that_of(named, lambda session: session.age)[-1]
    require(session.last.get("error") == _error(ending), f"it ended with {session.last}")
    return (session.last.get("detail") or "").removesuffix(".")


@reads(
    "The {work} '{label}', begun at {start:time}, was still open at the end, after {age:duration}"
)
def open_session(scene, label, start, age):
    every = scene.run.pieces("sessions")
    named = [
        session for session in every if session.first["session_id"] == label and not session.last
    ]
    scene.session = start.equals_that_of(named, lambda session: session.start)[-1]
    age.equals(scene.session.age)


@reads("{count} of {total:count} agents had answered")
def answers(scene, count, total):
    session = scene.session
    invited = set(session.first["agents"] or ()) - {_leader(session)}
    if not invited:  # the protocol did not list them, so they are those that got a message
        invited = {row["to"] for row in _rows_of(scene, session, SENT)} - {_leader(session)}
    total.equals(len(invited))
    # Of the answers that arrive at the instant of the end, the leader reads only those it needs.
    earlier, in_time = (_answered(scene, session, margin) & invited for margin in (1e-8, 0))
    count.lies_between(len(earlier), len(in_time))


@reads("({votes})")
def votes(scene, votes):
    cast = _rows_of(scene, scene.session, "mabeam.coordination.vote")
    for item in items(_VOTES, votes):
        item["count"].equals(sum(row["choice"] == item["choice"] for row in cast))


@reads("Lost[ after the end]: {lost}[ and {more:count} more]")
def lost_in_a_session(scene, lost, more):
    losses, listed = _losses(scene, scene.session), items(_LOST, lost)
    for item in listed:
        alike = _messages_like(losses, item)
        require(alike, f"no such message was lost: {item}")
        if item["times"]:
            item["times"].lies_between(2, len(alike))
    if more:
        more.lies_between(1, len(losses) - len(listed))


@reads("It was ended again with the <result '{result:name}'|error '{error:name}'> at {time}")
def later_end(scene, result, error, time):
    require(not scene.session.ok, "its first result is left out")
    rows = _rows_of(scene, scene.session, "mabeam.coordination.peer_ended_again")
    alike = [row for row in rows if row["error"] == error and result in {None, row["result"]}]
    time.equals_that_of(alike, lambda row: row["time"])


@reads("Too late: {late}")
def late_in_a_session(scene, late):
    session = scene.session
    arrivals = _rows_of(scene, session, RECEIVED, DROPPED)
    for item in items(_LATE, late):
        if item["delay"]:
            alike = _messages_like(arrivals, item)
            item["delay"].equals_that_of(alike, lambda row: row["time"] - session.end)
        else:
            sent = {
                row["message_id"] for row in _messages_like(_rows_of(scene, session, SENT), item)
            }
            require(sent - {row["message_id"] for row in arrivals}, f"it arrived: {item}")


@reads("Down: {down}")
def absent_agents(scene, down):
    for item in items(_DOWN, down):
        state = {"crashed": "failed"}.get(item["state"], item["state"])
        own = [row for row in _absences(scene, scene.session) if row["agent_id"] == item["name"]]
        item["time"].equals_that_of([row for row in own if row["to"] == state], lambda r: r["time"])


@reads("Not available: {busy}")
def unavailable_agents(scene, busy):
    states = _last_states(scene, before=scene.session.first["sequence"])
    for item in items(_BUSY, busy):
        require(states.get(item["name"]) == item["state"], f"the states were {states}")


@reads("To wait for busy agents, pass wait_for_agents=True")
def option_to_wait(scene):
    require(not scene.session.ok, "the session has completed")
    states = _last_states(scene, before=scene.session.first["sequence"])
    require("busy" in states.values(), f"the states were {states}")


@reads("Reached, but sent no answer in time: {names}")
def silent_agents(scene, names):
    reached = {row["to"] for row in _rows_of(scene, scene.session, RECEIVED)}
    silent = reached - _answered(scene, scene.session)
    require(silent >= set(names.split(", ")), f"only {silent} were")


@reads("Meanwhile, its agents lost {count} message[s] outside of any session")
def losses_beside_a_session(scene, count):
    session = scene.session
    sent = [row for row in scene.run.rows(SENT) if not row["session_id"]]
    meanwhile = {r["message_id"] for r in sent if 0 <= r["time"] - session.start <= session.age}
    count.lies_between(1, len(meanwhile & {row["message_id"] for row in lost_drops(scene.run)}))


@reads("No message was lost, and no agent was down")
def no_obstacle(scene):
    require(not _losses(scene, scene.session), "a message was lost")
    require(not _absences(scene, scene.session), "an agent was down")


def lost_drops(run):
    """Return the drops of messages, without those that only came after their session."""
    return [row for row in run.rows(DROPPED) if row["reason"] != "session_over"]


def _ended(scene):
    return [session for session in scene.run.pieces("sessions") if session.end is not None]


def _error(ending):
    return ENDINGS.get(ending, ending.removeprefix("failed with "))


def _check_when(times, first, last, moment):
    if first or moment:
        (first or moment).equals(min(times, default=None))
        (last or moment).equals(max(times, default=None))


def _check_endings(scene, endings):
    errors = Counter(session.last.get("error") for session in _ended(scene))
    listed = items(_ENDED, endings)
    for item in listed:
        item["count"].equals(errors[_error(item["ending"])])
    return sum(item["count"].value for item in listed)


def _check_among(scene, applies, *, count, failed, also, others, **_):
    bad, good = ([s for s in _ended(scene) if s.ok == is_ok] for is_ok in (False, True))
    failed.equals(len(bad))
    count.equals(sum(map(applies, bad)))
    require(bool(others) == bool(good), f"{len(good)} completed")
    if others:
        others.equals(len(good))
        also.equals(sum(map(applies, good)))


def _rows_of(scene, session, *events):
    """Return the events of a session, up to the next one with the same id."""
    name, first = session.first["session_id"], session.first["sequence"]
    openings = scene.run.rows(session.first["event"], session_id=name)
    last = min((row["sequence"] for row in openings if row["sequence"] > first), default=math.inf)
    return [
        row for row in scene.run.rows(*events, session_id=name) if first < row["sequence"] < last
    ]


def _leader(session):
    return session.first.get("agent_id", "coordinator")


def _answered(scene, session, margin=0):
    rows = _rows_of(scene, session, RECEIVED)
    end = session.start + session.age - margin
    return {r["from"] for r in rows if r["to"] == _leader(session) and r["time"] <= end}


def _losses(scene, session):
    return [row for row in _rows_of(scene, session, DROPPED) if row["reason"] != "session_over"]


def _lost_results(scene, session):
    """Return the receiver and the type of what was sent at the end, and never got through."""
    sent = _rows_of(scene, session, SENT)
    lost = {row["message_id"] for row in _losses(scene, session)}
    through = {(row["to"], row["type"]) for row in sent if row["message_id"] not in lost}
    announced = {(row["to"], row["type"]) for row in sent if row["time"] == session.end}
    return {(to, kind) for to, kind in announced - through if to != _leader(session)}


def _messages_like(rows, item):
    fields = {"type": item["type"], "from": item["sender"], "to": item["receiver"]}
    return [row for row in rows if all(value in {None, row[key]} for key, value in fields.items())]


def _absences(scene, session):
    """Return the changes by which agents of a session were absent at some time of it."""
    agents = {*(session.first["agents"] or ()), _leader(session)}
    agents |= (
        set() if session.first["agents"] else {r["to"] for r in _rows_of(scene, session, SENT)}
    )
    found = []
    for agent in agents:
        changes = scene.run.rows("mabeam.agent.state_change", agent_id=agent)
        ends = [*(row["time"] for row in changes[1:]), math.inf]
        found += [
            row
            for row, end in zip(changes, ends, strict=False)
            if row["to"] in ABSENT
            if row["time"] <= session.start + session.age and end > session.start
        ]
    return found


def _last_states(scene, before=math.inf):
    changes = scene.run.rows("mabeam.agent.state_change")
    return {row["agent_id"]: row["to"] for row in changes if row["sequence"] < before}
