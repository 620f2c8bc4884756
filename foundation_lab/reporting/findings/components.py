"""Problems that components report, such as an open circuit breaker or an alert."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.summaries import incidents
from foundation_lab.analytics.summaries.failures import on_unfinished_failures
from foundation_lab.analytics.summaries.fields import summaries
from foundation_lab.analytics.summaries.services.hosts import Server
from foundation_lab.analytics.summaries.services.limits import Queue
from foundation_lab.analytics.summaries.services.wrappers import Breaker
from foundation_lab.prose import code, sentences
from foundation_lab.recording.work.kinds import MESSAGES
from foundation_lab.reporting.findings import agents
from foundation_lab.reporting.findings.wording import LISTED, Line, listed
from foundation_lab.telemetry.events import custom_service, queue
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

    from foundation_lab.recording.recording import Recording
    from foundation_lab.reporting.findings.evidence import Evidence

_NOTABLE_SHARE_OF_RUN: Final = 0.01
"""If all workers are busy for less of a run, too few requests wait to move even the p99."""

_NOTABLE_SECONDS: Final = 10
"""In a long run, this much time without a free worker is an incident all the same."""

_LOSSES: Final = (
    ("Dead letters", "dead-lettered", queue.DeadLettered),
    ("Dropped messages", "dropped", queue.Dropped),
)


def other_trouble(evidence: Evidence, stated: Collection[str] = ()) -> list[str]:
    """Return the problems that components have reported.

    `stated` names the kinds of work whose losses the key findings already describe.
    """
    run = evidence.recording
    found = agents.trouble(run, stated)
    if still_open := [each.name for each in summaries(run, Breaker) if each.state == "open"]:
        found.append(f"the run ended with an open breaker ({_names(still_open)})")
    # A service may be down after scaling in, and a fault that is still on is in the fault table.
    faulted = {each.service for each in incidents.faults(run)}
    faulted -= {
        fault.target
        for each in evidence.faults.findings
        for fault in each.episode.faults
        if fault.is_open
    }
    stopped = [each.name for each in incidents.services(run) if each.status == "down"]
    if down := [name for name in stopped if name in faulted]:
        found.append(f"the run ended with {_names(down)} down")
    given_up = {
        each.name: count
        for each in summaries(run, Queue)
        if (count := each.dead_lettered + each.dropped - each.redriven) > 0
    }
    if given_up and MESSAGES.name not in stated:
        queues = f"the queue{'s' * (len(given_up) > 1)} {_names(given_up)}"
        found.append(f"{queues} gave up on {count_text(sum(given_up.values()), 'message')}")
    if alerts := [
        f"{code(each.rule)} at {run.clock.text(each.start)}" for each in incidents.alerts(run)
    ]:
        found.append(f"{count_text(len(alerts), 'alert')} fired ({listed(alerts, ', ')})")
    if undelivered := sum(each.undelivered for each in incidents.notifiers(run)):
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
                f"{run.clock.when(own['time'].to_list())} ({', '.join(reasons)})"
            )
        text = listed(clauses)
        if event is queue.DeadLettered and (moved := run.counts.get(queue.Redriven.event_name)):
            text += f"; {moved:,} went back in a redrive"
        lines.append((heading, f"{text}."))
    if lines and (unfinished := on_unfinished_failures(run, MESSAGES)):
        heading, text = lines.pop()
        lines.append((heading, sentences([text, *unfinished])))
    return lines


def causes_of_stalls(run: Recording, stalled: Collection[str | None]) -> Iterator[str]:
    """Yield a line for each queue without deliveries, and each custom service without answers."""
    if not stalled:
        return
    for each in summaries(run, Queue):
        if each.name in stalled and not each.delivered:
            yield f"{code(each.name)} delivered no messages; check that it has a consumer"
    called = set(run.frame(custom_service.Started, ["service_id"])["service_id"].unique())
    answering = set(run.frame(custom_service.Finished, ["service_id"])["service_id"].unique())
    for name in sorted(called - answering):
        yield f"no call to {code(name)} finished; if it takes jobs, it must call `job.finish()`"


def busy_workers(run: Recording) -> list[Line]:
    """Return what kept the workers of servers busy, if none was free for a notable time."""
    begin, end = run.horizon
    notable = min(_NOTABLE_SHARE_OF_RUN * (end - begin), _NOTABLE_SECONDS)
    busy = [server for server in summaries(run, Server) if (server.all_busy or 0) > notable]
    texts = [server.finding for server in busy if server.finding]
    return [("Workers", "\n".join(texts[:LISTED]))] if texts else []


def _names(names: Collection[str]) -> str:
    return listed([*map(code, names)], ", ")
