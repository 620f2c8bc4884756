"""The trouble that components have stated, such as an open breaker or a missed objective."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.formatting import count_text
from foundation_lab.reporting.answer.wording import listed
from foundation_lab.reporting.of_agents import findings as of_agents

if TYPE_CHECKING:
    from foundation_lab.reporting.views.evidence import Evidence
    from foundation_lab.summary.summary import Summary

_IN_FLIGHT_FACTOR: Final = 2
"""Requests hang if this many times as many are in flight as the throughput and the longest latency
explain. The factor is a convention, and allows for a load that was above its mean at the end."""

_SPARE_REQUESTS: Final = 10
"""The further requests that may be in flight in a healthy run. Under a light load, Little's law
predicts less than one, but several may have arrived together just before the end."""


def other_trouble(evidence: Evidence, summary: Summary) -> list[str]:
    """Return the trouble that neither the latency nor the failures of requests show."""
    found, requests, run = [], summary.requests, summary.run
    if run.error is not None:
        found.append("the run ended with an error")
    found += of_agents.trouble(evidence.recording, summary)
    # By Little's law, the number of requests in flight is their rate times their latency.
    usual = (requests.throughput or 0) * (requests.latency.max or 0)
    if requests.in_flight > _IN_FLIGHT_FACTOR * usual + _SPARE_REQUESTS:
        found.append(f"{requests.in_flight:,} of {requests.started:,} requests never ended")
    faulted = {each.service for each in summary.faults}  # others may be down after scaling in
    if down := [s.name for s in summary.services if s.status == "down" and s.name in faulted]:
        found.append(f"down at the end: {listed(down, ', ')}")
    if still_open := [each.name for each in summary.breakers if each.state == "open"]:
        found.append(f"open at the end: {listed(still_open, ', ')}")
    if lost := sum(each.dead_lettered + each.dropped - each.redriven for each in summary.queues):
        found.append(f"queues gave up on {count_text(lost, 'message')}")
    if missed := [each.objective for each in summary.objectives if each.verdict == "missed"]:
        found.append(f"objective missed: {listed(missed, ', ')}")
    if summary.alerts:
        found.append(f"{count_text(len(summary.alerts), 'alert')} fired")
    if undelivered := sum(each.undelivered for each in summary.notifiers):
        found.append(f"{count_text(undelivered, 'notification')} did not arrive")
    return found
