"""Names the stages in which a recording cannot separate waiting from service."""

from __future__ import annotations

from typing import Final

import polars as pl

from foundation_lab.analytics.toolkit import Note, code
from foundation_lab.stream_metrics.items import ROUNDING

UNDECLARED_JOBS: Final = "undeclared jobs"
"""A custom service does not say which jobs it is working on."""

PLAIN_EVENT: Final = "plain event"
"""A SimPy process waited for an event, which may end a queue as well as another's work."""

UNOBSERVED_RESOURCE: Final = "unobserved resource"
"""The model's own code may have waited at a SimPy resource whose use is not recorded."""

CALL_OF_PROCESS: Final = "call of process"
"""A SimPy process called a service outside any request, so the call cannot be followed."""

UNSEEN_SIGNAL: Final = "unseen signal"
"""A message was handled during its sender's self time, which may have been a wait for it."""

HELD_REQUEST: Final = "held request"
"""An agent kept a request, and replied later from other work, such as its main loop."""

UNKNOWN_TIMEOUT: Final = "unknown timeout"
"""A request to an agent got no reply. A delay that followed the timeout counts as part of it."""

UNFINISHED_HANDLER: Final = "unfinished handler"
"""A handler crashed or never ended, so it is unknown when its message left the mailbox."""

TIMER_OR_WORK: Final = "timer or work"
"""A user's session was ended by another process, which may have idled until a deadline."""

BATCH: Final = "batch"
"""A worker acknowledged several messages at once, and may have waited for its batch to fill."""


_CAUSES_AND_REMEDIES: Final = {
    UNDECLARED_JOBS: (
        "it does not record when it starts a job",
        "use `self.work(seconds, jobs=[job])` to separate them",
    ),
    PLAIN_EVENT: (
        "a process waits for a plain event there",
        (
            'mark the entity with `with telemetry.span("entity"):`, and each wait inside it with '
            '`with telemetry.span("entity.wait"):`'
        ),
    ),
    UNOBSERVED_RESOURCE: (
        "a SimPy resource was not observed",
        "create it in a service's `__init__`, or run the model inside `with lab.record():`",
    ),
    CALL_OF_PROCESS: (
        "SimPy processes call services outside any request",
        'start each entity with `sim.process(request(sim, "entity", function))`',
    ),
    UNSEEN_SIGNAL: (
        "it may have waited for a message that it sent to an agent",
        "if it does, use `agent.request` and reply from the handler",
    ),
    HELD_REQUEST: (
        "an agent defers its reply to a request",
        "reply from the handler to separate them",
    ),
    UNKNOWN_TIMEOUT: (
        "it is unknown when a request to an agent timed out",
        "wrap the request in a `Timeout` to separate them",
    ),
    UNFINISHED_HANDLER: ("a handler crashed or never ended", ""),
    TIMER_OR_WORK: (
        "a timer or another process ends the session",
        "for a deadline, use `PeerSession(..., timeout=)`",
    ),
    BATCH: (
        "a worker may hold messages until its batch is full",
        "batch in a `CustomService`, with `self.work(seconds, jobs=batch)`",
    ),
}


def caveat_on(stage: str, reason: str) -> Note:
    """Return the caveat for one of the `unseparated_stages`."""
    cause, remedy = _CAUSES_AND_REMEDIES[reason]
    return Note(
        f"waiting and service at {code(stage)} cannot be separated, because {cause}", remedy
    )


def unseparated_stages(steps: pl.DataFrame) -> dict[str, str]:
    """Return the stages whose time may be in the wrong phase, each with its main reason.

    Args:
        steps: The steps of some journeys, with the column `doubt`.

    Returns:
        One of this module's constants for each such stage, the longest doubtful time first.
    """
    length = pl.col("time") - pl.col("start")
    totals = (
        steps.filter(pl.col("doubt").is_not_null(), length > 2 * ROUNDING)
        .group_by("stage", "doubt")
        .agg(length=length.sum())
        .sort("length", "stage", "doubt", descending=[True, False, False])
    )
    return dict(totals.unique("stage", keep="first", maintain_order=True)["stage", "doubt"].rows())
