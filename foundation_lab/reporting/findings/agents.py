"""What became of the sessions and messages of agents, in sentences."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection
from typing import Final

import polars as pl

from foundation_lab.analytics.agents import idle_agents
from foundation_lab.analytics.agents.session_causes import (
    lost_results,
)
from foundation_lab.analytics.agents.session_example import (
    example_session,
    overdue_sessions,
    role_of,
)
from foundation_lab.analytics.streams.account import Account, requests_in
from foundation_lab.analytics.summaries.failures import on_unfinished_failures
from foundation_lab.analytics.summaries.protocols import protocols
from foundation_lab.analytics.summaries.tokens import failed_calls
from foundation_lab.prose import code
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.sessions.absences import absences
from foundation_lab.recording.sessions.labels import ending_text, noun_for
from foundation_lab.recording.sessions.table import TOO_LATE, later_ends, open_sessions, sessions_of
from foundation_lab.recording.texts.secrets import without_secrets
from foundation_lab.recording.work.kinds import SESSIONS, work_named
from foundation_lab.telemetry.events import agent, coordination, fault
from foundation_lab.units.formatting import count_text, duration_text

_NAMED: Final = 2
"""The number of reasons for failures that the answer describes."""

_WHY_LOST: Final = {
    "loss": "in the network",
    "partition": "in a partition",
    "no_link": "for lack of a link",
    "request_over": "as replies to requests that were over",
}
"""How messages were lost, by the reason of their drop. All others are states of receivers."""


def trouble(recording: Recording, stated: Collection[str] = ()) -> list[str]:
    """Return what went wrong with agents, their sessions and their language models, as clauses.

    `stated` names the kinds of work whose losses the answer has described already.
    """
    clauses = [] if "sessions" in stated else [*_failed(recording), *_left_open(recording)]
    clauses += idle_agents.stalls(recording)
    # Without sessions, no outcome shows the effect of lost messages.
    lost = sum(each.lost for each in protocols(recording)) if recording.sessions.is_empty() else 0
    if lost and "agent_messages" not in stated:
        sent = sum(each.sent for each in protocols(recording))
        clauses.append(f"agents lost {lost:,} of {count_text(sent, 'message')} {_how(recording)}")
    if agent.StateChange.event_name in recording.counts:
        states = recording.frame(agent.StateChange).unique("agent_id", keep="last")
        if down := states.filter(to="failed").height:
            clauses.append(f"{count_text(down, 'agent')} crashed and stayed down")
    failed = None if "model_calls" in stated else failed_calls(recording)
    # A simulation's findings trace failed requests to their cause, which an import's do not.
    if failed and not (recording.facts.is_simulated and _has_requests(recording)):
        clauses.append(failed)
    return clauses


def reasons(recording: Recording) -> list[tuple[str, str]]:
    """Return why sessions failed, and one explained session, as headings and sentences."""
    example = example_session(recording)
    if example is None:
        return []
    noun = noun_for(sessions_of(recording).all["protocol"].unique())
    role = role_of(recording, example)
    if role == "The slowest":
        return [] if _has_requests(recording) else [(f"Slowest {noun}", example.text)]
    lines = []
    if recording.sessions["error"].count():
        lines.append((f"Failed {noun}s", _failures(recording, noun)))
    return [*lines, (f"{role} {noun}", example.text)]


def unannounced(recording: Recording) -> list[str]:
    """Return a sentence on the completed sessions whose result did not reach an agent, if any."""
    if recording.sessions.is_empty() or (lost := lost_results(recording)).is_empty():
        return []
    completed = recording.sessions.filter(outcome="ok")
    noun = f"completed {noun_for(completed['protocol'].unique())}"
    part = f"{lost['number'].n_unique():,} of {count_text(len(completed), noun)}"
    types = ", ".join(f"{count:,} {name}" for name, count in Counter(lost["type"]).most_common())
    return [without_secrets(f"In {part}, a message with the result was lost ({types}).")]


def _has_requests(recording: Recording) -> bool:
    total, _ = requests_in(recording)
    return bool(total.started)


def _failed(recording: Recording) -> list[str]:
    """Count the sessions that failed, and name their most frequent reasons."""
    sessions, warm_up = recording.sessions, recording.facts.warm_up
    if warm_up is not None:
        sessions = sessions.filter(pl.col("start") >= warm_up)
    failed = sessions.drop_nulls("error")
    if failed.is_empty():
        return []
    common = Counter(failed.select("protocol", "error").iter_rows()).most_common(_NAMED)
    texts = [
        f"{_counted(count, protocol)} {ending_text(error)}" for (protocol, error), count in common
    ]
    count, total = len(failed), len(sessions)
    measured = Account(work_named(recording, SESSIONS.name), warm_up).total
    if measured.failed is not None and measured.failed > count:
        texts.append(f"{measured.failed - count:,} more unfinished at the end")
        count, total = measured.failed, measured.count
    share = f"{count:,} of {count_text(total, 'session')}"
    scope = _scope(recording, failed["time"])
    return [without_secrets(f"{share} of agents failed {scope} ({', '.join(texts)})")]


def _scope(recording: Recording, times: pl.Series) -> str:
    """Return when something happened."""
    # After the sentences on faults, a count with times would read as further trouble.
    has_faults = fault.Injected.event_name in recording.counts
    return "in the whole run" if has_faults else recording.clock.when(times.to_list())


def _how(recording: Recording) -> str:
    """Return when messages were lost, and how many in which way."""
    drops = recording.frame(coordination.MessageDropped, ["time", "reason"])
    drops = drops.filter(pl.col("reason") != TOO_LATE)
    ways = Counter(
        _WHY_LOST.get(reason, "at receivers that could not take them") for reason in drops["reason"]
    )
    counts = ", ".join(f"{count:,} {way}" for way, count in ways.most_common())
    return f"{_scope(recording, drops['time'])} ({counts})"


def _counted(count: int, protocol: str) -> str:
    """Return words such as ``3 votes``, or "3 sessions of `swim`" for a user's own protocol."""
    noun = noun_for([protocol])
    return count_text(count, noun) + (f" of {code(protocol)}" if noun == "session" else "")


def _left_open(recording: Recording) -> list[str]:
    """Describe the open sessions, if some of them are overdue."""
    overdue = overdue_sessions(recording)
    if overdue.is_empty():
        return []
    oldest, count = overdue.row(0, named=True), len(open_sessions(recording))
    sessions = f"{count_text(count, 'session')} of agents {'was' if count == 1 else 'were'}"
    age = f"{oldest['session_id']!r} for {duration_text(oldest['age'])}"
    progress = f" (it had {oldest['result']})" if oldest["result"] else ""
    return [without_secrets(f"{sessions} still open at the end, {age}{progress}")]


def ended_twice(recording: Recording) -> list[str]:
    """Return a clause on the sessions that have two results, if there are any."""
    count = later_ends(recording)["number"].n_unique()
    return [f"{count_text(count, 'session')} ended twice, in different ways"] if count else []


def _failures(recording: Recording, noun: str) -> str:
    """Count the errors, and compare the obstacles of failed sessions with those of the others."""
    ended = sessions_of(recording).ended
    ended = ended.with_columns(
        is_failed=pl.col("outcome") != "ok",
        lost_messages=pl.col("lost") > 0,
        lacked_agents=pl.col("number").is_in(_with_absent_agents(recording, ended).implode()),
    )
    errors = Counter(ended["error"].drop_nulls()).most_common()
    sentences = [", ".join(f"{count:,} {ending_text(error)}" for error, count in errors)]
    failed, completed = ended.filter("is_failed"), ended.filter(~pl.col("is_failed"))
    for column, text in (
        ("lost_messages", "Agent messages were lost"),
        ("lacked_agents", "An agent was down"),
    ):
        if count := int(failed[column].sum()):
            sentence = f"{text} in {count:,} of {count_text(len(failed), f'failed {noun}')}"
            if len(completed):
                others = count_text(len(completed), f"successful {noun}")
                sentence += f", and in {completed[column].sum():,} of {others}"
            sentences.append(sentence)
    sentences += (each.capitalize() for each in on_unfinished_failures(recording, SESSIONS))
    return without_secrets(" ".join(f"{each}." for each in sentences))


def _with_absent_agents(recording: Recording, ended: pl.DataFrame) -> pl.Series:
    """Return the numbers of the sessions during which one of their agents was absent."""
    members = pl.concat_list("agents", "service").alias("agent")
    invited = ended.select("number", "start", "time", members).explode("agent").sort("time")
    periods = absences(recording).select("agent", "end", time="start", has_begun=True)
    last_absence = invited.join_asof(periods, on="time", by="agent", check_sortedness=False)
    has_not_ended = pl.col("end").is_null() | (pl.col("end") > pl.col("start"))
    return last_absence.filter("has_begun", has_not_ended)["number"]
