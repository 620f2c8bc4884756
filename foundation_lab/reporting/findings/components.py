"""Problems that components report, such as an open circuit breaker or a missed objective."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.calls import agent_findings as of_agents
from foundation_lab.prose import code
from foundation_lab.recording.work.kinds import MESSAGES
from foundation_lab.reporting.findings.wording import Line, listed
from foundation_lab.reporting.phrases import when
from foundation_lab.telemetry.events import queue
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from collections.abc import Collection

    from foundation_lab.analytics.run_tables.summary import Summary
    from foundation_lab.recording.recording import Recording
    from foundation_lab.reporting.findings.evidence import Evidence

_LOSSES: Final = (
    ("Dead letters", "dead-lettered", queue.DeadLettered),
    ("Dropped messages", "dropped", queue.Dropped),
)


def other_trouble(evidence: Evidence, summary: Summary, stated: Collection[str] = ()) -> list[str]:
    """Return the problems that components have reported.

    `stated` names the kinds of work whose losses the key findings already describe.
    """
    found = of_agents.trouble(evidence.recording, summary, stated)
    if still_open := [each.name for each in summary.breakers if each.state == "open"]:
        found.append(f"the run ended with an open breaker ({_names(still_open)})")
    # A service may be down after scaling in, and a fault that is still on is in the fault table.
    faulted = {each.service for each in summary.faults}
    faulted -= {
        fault.target
        for each in evidence.faults.findings
        for fault in each.episode.faults
        if fault.is_open
    }
    if down := [s.name for s in summary.services if s.status == "down" and s.name in faulted]:
        found.append(f"the run ended with {_names(down)} down")
    given_up = {
        each.name: count
        for each in summary.queues
        if (count := each.dead_lettered + each.dropped - each.redriven) > 0
    }
    if given_up and MESSAGES.name not in stated:
        queues = f"the queue{'s' * (len(given_up) > 1)} {_names(given_up)}"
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


def lost_messages(run: Recording) -> list[Line]:
    """Return the messages that each queue gave up on, with the times and the reasons."""
    lines = []
    for heading, verb, event in _LOSSES:
        if event.event_name not in run.counts:
            continue
        rows = run.frame(event, ["service_id", "time", "reason"])
        clauses = []
        for own in sorted(rows.partition_by("service_id"), key=len, reverse=True):
            counts = Counter(own["reason"]).most_common()
            reasons = [
                reason.replace("_", " ") + (f": {count:,}" if len(counts) > 1 else "")
                for reason, count in counts
            ]
            clauses.append(
                f"{code(own['service_id'][0])} {verb} {count_text(len(own), 'message')} "
                f"{when(own['time'], run.clock)} ({', '.join(reasons)})"
            )
        text = listed(clauses)
        if event is queue.DeadLettered and (moved := run.counts.get(queue.Redriven.event_name)):
            text += f"; {moved:,} went back in a redrive"
        lines.append((heading, f"{text}."))
    return lines


def _names(names: Collection[str]) -> str:
    return listed([*map(code, names)], ", ")
