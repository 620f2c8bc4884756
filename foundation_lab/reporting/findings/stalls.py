"""Names the likely cause of a stall, if a component never did any of its work."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.prose import code
from foundation_lab.telemetry.events import custom_service

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.analytics.run_tables.summary import Summary
    from foundation_lab.recording.recording import Recording
    from foundation_lab.reporting.findings.problems import Problem


def causes_of_stalls(run: Recording, summary: Summary, problems: list[Problem]) -> Iterator[str]:
    """Yield a line for each queue without deliveries, and each custom service without answers."""
    stalled = {each.group for each in problems if each.symptom == "stalled"}
    if not stalled:
        return
    for queue in summary.queues:
        if queue.name in stalled and not queue.delivered:
            yield f"{code(queue.name)} delivered no messages; check that it has a consumer"
    called = set(run.frame(custom_service.Started, ["service_id"])["service_id"].unique())
    answering = set(run.frame(custom_service.Finished, ["service_id"])["service_id"].unique())
    for name in sorted(called - answering):
        yield f"no call to {code(name)} finished; if it takes jobs, it must call `job.finish()`"
