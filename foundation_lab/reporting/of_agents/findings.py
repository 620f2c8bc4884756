"""What became of the sessions and messages of agents, in sentences and key figures."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final, NamedTuple
from weakref import WeakKeyDictionary

import polars as pl

from foundation_lab.analytics.calls.session_causes import absences, ending_text, explain
from foundation_lab.analytics.investigation import Investigation, investigate
from foundation_lab.analytics.series.drift import drift_of
from foundation_lab.recording.sessions.table import noun_for, sessions_of
from foundation_lab.reporting.units import duration_text, share_text

if TYPE_CHECKING:
    from foundation_lab.analytics.calls.session_causes import Explanation
    from foundation_lab.recording.recording import Recording
    from foundation_lab.reporting.summary.summary import Summary

_INVESTIGATED: Final[WeakKeyDictionary[Recording, Investigation]] = WeakKeyDictionary()


class KeyFigure(NamedTuple):
    """The fields of a card in the report."""

    name: str
    value: str
    detail: str
    is_bad: bool = False


def key_figures(recording: Recording, summary: Summary) -> list[KeyFigure]:
    """Return how many sessions completed, how long they took, and how many messages were lost."""
    figures, sessions = [], recording.sessions
    if len(sessions):
        noun = noun_for(sessions["protocol"].unique())
        completed = sessions.filter(outcome="ok")["duration"]
        failed = len(sessions) - len(completed)
        running = sum(each.running for each in summary.protocols)
        detail = f"{failed:,} failed" + (f", {running:,} still running" if running else "")
        value = f"{len(completed):,} of {len(sessions):,}"
        figures.append(KeyFigure(f"{noun.capitalize()}s completed", value, detail, failed > 0))
        if len(completed) and not summary.requests.started:  # else a row has too many cards
            p50, p99 = (duration_text(completed.quantile(q, "linear")) for q in (0.5, 0.99))
            figures.append(KeyFigure("Median time to a result", p50, f"p99 {p99}"))
    if sent := sum(each.sent for each in summary.protocols):
        lost = sum(each.lost for each in summary.protocols)
        late = sum(each.late for each in summary.protocols)
        detail = f"of {sent:,} sent" + (f"; {late:,} more came after the end" if late else "")
        figures.append(KeyFigure("Messages lost", f"{lost:,}", detail))
    return figures


def changes_for_the_worse(recording: Recording) -> list[str]:
    """Describe a steady rise of the sessions' durations, and the period that stands out."""
    found = _investigation(recording)
    if found is None:
        return []
    noun, drift = noun_for(recording.sessions["protocol"].unique()), drift_of(recording.sessions)
    clauses, changes = [], []
    during, usual = found.during, found.before
    if drift is not None and drift.rises and drift.is_steady:
        first, last = duration_text(drift.first), duration_text(drift.last)
        clauses.append(f"the duration of {noun}s rose steadily from about {first} to {last}")
    elif during.p50 is not None and usual.p50 is not None and during.p50 > usual.p50:
        times = duration_text(during.p50), duration_text(usual.p50)
        changes.append(f"the median {noun} took {times[0]} instead of {times[1]}")
    if during.errors > usual.errors:
        shares = share_text(during.errors), share_text(usual.errors)
        changes.insert(0, f"{shares[0]} of the {noun}s failed instead of {shares[1]}")
    if changes and found.start is not None and found.end is not None:
        period = recording.clock.period(found.start, found.end)
        clauses.append(f"from {period}, {' and '.join(changes)}")
    return clauses


def reasons(recording: Recording, summary: Summary) -> list[tuple[str, str]]:
    """Return why sessions failed, and one explained session, as headings and sentences."""
    example = telling_session(recording)
    if example is None:
        return []
    noun = noun_for(recording.sessions["protocol"].unique())
    if example.session["outcome"] == "ok":
        return [] if summary.requests.started else [(f"Slowest {noun}", example.text)]
    return [(f"Failed {noun}s", _failures(recording)), (f"A failed {noun}", example.text)]


def telling_session(recording: Recording) -> Explanation | None:
    """Return a session with the most frequent error or, if none failed, the slowest.

    It is the middle one of the failures in the period that stands out, or else of all failures.
    """
    found = _investigation(recording)
    if found is None:
        return None
    ended = sessions_of(recording).ended
    failed = ended.drop_nulls("error")
    if failed.is_empty():
        return explain(recording, ended.sort("duration", maintain_order=True).row(-1, named=True))
    if found.start is not None:
        during = failed.filter(pl.col("time").is_between(found.start, found.end))
        failed = failed if during.is_empty() else during
    alike = failed.filter(error=Counter(failed["error"]).most_common(1)[0][0])
    return explain(recording, alike.row(len(alike) // 2, named=True))


def _investigation(recording: Recording) -> Investigation | None:
    """Return the investigation of the sessions as if they were requests, if there are any."""
    if recording.sessions.is_empty():
        return None
    if recording not in _INVESTIGATED:
        rows = recording.sessions.select("start", "time", "duration", "outcome", route="protocol")
        _INVESTIGATED[recording] = investigate(rows)
    return _INVESTIGATED[recording]


def _failures(recording: Recording) -> str:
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
        ("lost_messages", "Messages were lost"),
        ("lacked_agents", "An agent was down"),
    ):
        if count := int(failed[column].sum()):
            sentence = f"{text} in {count:,} of the {len(failed):,} that failed"
            if len(completed):
                sentence += f", and in {completed[column].sum():,} of the {len(completed):,} others"
            sentences.append(sentence)
    return " ".join(f"{each}." for each in sentences)


def _with_absent_agents(recording: Recording, ended: pl.DataFrame) -> pl.Series:
    """Return the numbers of the sessions during which one of their agents was absent."""
    members = pl.concat_list("agents", "service").alias("agent")
    invited = ended.select("number", "start", "time", members).explode("agent").sort("time")
    periods = absences(recording).select("agent", "end", time="start", has_begun=True)
    last_absence = invited.join_asof(periods, on="time", by="agent", check_sortedness=False)
    has_not_ended = pl.col("end").is_null() | (pl.col("end") > pl.col("start"))
    return last_absence.filter("has_begun", has_not_ended)["number"]
