"""Trouble beside the failures and the latency of the main work, such as a missed objective."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.replays.backlog import is_backlog_in_queue
from foundation_lab.formatting import count_text, duration_text
from foundation_lab.recording.work.kinds import AGENT_MESSAGES, MESSAGES, SESSIONS, work_of
from foundation_lab.reporting.answer.streams import subjects_of, whole_of
from foundation_lab.reporting.answer.wording import listed
from foundation_lab.reporting.of_agents import findings as of_agents
from foundation_lab.summary.judge import NOTABLE_SHARE, TOO_LONG

if TYPE_CHECKING:
    from collections.abc import Collection

    from foundation_lab.recording.work.kinds import Work
    from foundation_lab.reporting.views.evidence import Evidence
    from foundation_lab.summary.summary import Summary

_FEWEST_HELD_UP: Final = 10
"""Fewer pieces of slow work are long jobs, and not an outage that the end of the run has hidden."""


def grave_trouble(evidence: Evidence, summary: Summary) -> list[str]:
    """Return clauses on what a reader must know first: an error, a standstill or a dispute."""
    run = evidence.recording
    found = ["the run ended with an error"] if summary.run.error is not None else []
    found += of_agents.ended_twice(run)
    for work in timed_work(evidence):
        plural = work.kind.plural
        stopped = {
            name: each.standstill
            for name, each in work.open_work.items()
            if each.standstill is not None
        }
        if work.standstill is not None:
            words = whole_of(evidence, work.kind).words
            found.append(f"{words} stood still from {run.clock.text(work.standstill)}")
        elif stopped:
            since = run.clock.text(max(stopped.values()))
            found.append(f"the {plural} of {listed(list(stopped), ', ')} stood still from {since}")
    return found


def overdue_work(evidence: Evidence, stated: Collection[str] = ()) -> list[str]:
    """Return a clause on each kind of work that should long have ended, unless it is `stated`."""
    clauses = []
    for work in timed_work(evidence):
        # `other_trouble` describes open sessions, with their progress.
        if work.kind.name not in {*stated, SESSIONS.name} and len(work.overdue):
            clauses += _never_ended(evidence, work)
        if len(too_long := work.too_long) >= _FEWEST_HELD_UP:
            groups = listed(too_long["group"].unique(maintain_order=True).to_list(), ", ")
            clauses.append(f"{work.kind.counted(len(too_long))} of {groups} {TOO_LONG}")
        if len(work.late) < _FEWEST_HELD_UP:
            continue
        total = len(work.late) + len(work.timings)
        if len(work.late) > NOTABLE_SHARE * total:
            counted = whole_of(evidence, work.kind).counted(total)
            longest = duration_text(max(work.late["duration"]))
            clauses.append(
                f"{len(work.late):,} of {counted} were held up beyond the end "
                f"of the run (the slowest took {longest})"
            )
    return clauses


def backlogs(summary: Summary) -> list[str]:
    """Return a clause on the service at which most work still waited at the end, if many did."""
    crowded = [
        (usage.still_waiting, usage)
        for usage in summary.usage
        if usage.still_waiting and is_backlog_in_queue(usage.still_waiting, usage.requests)
    ]
    if not crowded:
        return []
    waiting, usage = max(crowded, key=lambda pair: pair[0])
    total, work = usage.requests, f"calls to {usage.resource}"
    for queue in summary.queues:
        if queue.name == usage.resource:
            # A message that is delivered again has waited twice, but is one message.
            total = max(queue.published, waiting) if queue.redelivered else total
            work = f"messages of {queue.name}"
    return [f"the run ended with a backlog: {waiting:,} of {total:,} {work} still waited"]


def other_trouble(evidence: Evidence, summary: Summary, stated: Collection[str] = ()) -> list[str]:
    """Return the trouble that components have stated.

    `stated` names the kinds of work whose losses the answer has described already.
    """
    found = of_agents.trouble(evidence.recording, summary, stated)
    if still_open := [each.name for each in summary.breakers if each.state == "open"]:
        found.append(f"the run ended with an open breaker ({listed(still_open, ', ')})")
    # A service may be down after scaling in, and a fault that is still on has its own sentence.
    faulted = {each.service for each in summary.faults}
    faulted -= {
        fault.target
        for each in evidence.faults.findings
        for fault in each.episode.faults
        if fault.is_open
    }
    if down := [s.name for s in summary.services if s.status == "down" and s.name in faulted]:
        found.append(f"the run ended with {listed(down, ', ')} down")
    given_up = {
        queue.name: count
        for queue in summary.queues
        if (count := queue.dead_lettered + queue.dropped - queue.redriven) > 0
    }
    if given_up and MESSAGES.name not in stated:
        queues = f"the queue{'s' * (len(given_up) > 1)} {listed(list(given_up), ', ')}"
        found.append(f"{queues} gave up on {count_text(sum(given_up.values()), 'message')}")
    if missed := [each.objective for each in summary.objectives if each.verdict == "missed"]:
        found.append(
            f"the run missed {count_text(len(missed), 'objective')} ({listed(missed, ', ')})"
        )
    if summary.alerts:
        found.append(f"{count_text(len(summary.alerts), 'alert')} fired")
    if undelivered := sum(each.undelivered for each in summary.notifiers):
        found.append(f"{count_text(undelivered, 'notification')} did not arrive")
    return found


def timed_work(evidence: Evidence) -> list[Work]:
    """Return the work in seconds; `of_agents` describes the messages that agents left unread."""
    every = work_of(evidence.recording)
    return [each for each in every if each.in_seconds and each.kind != AGENT_MESSAGES]


def _never_ended(evidence: Evidence, work: Work) -> list[str]:
    """Return a clause on the overdue work of each stream."""
    overdue = work.overdue.select("start", group=work.groups_of(work.overdue))
    clauses = []
    for subject in subjects_of(
        evidence, work, overdue["group"].unique(maintain_order=True).to_list()
    ):
        own, ended = (
            rows if subject.group is None else rows.filter(group=subject.group)
            for rows in (overdue, work.timings)
        )
        age = duration_text(evidence.recording.horizon[1] - own["start"][0])
        judged = subject.counted(len(own) + len(ended))
        clauses.append(f"{len(own):,} of {judged} never ended (the oldest waited {age})")
    return clauses
