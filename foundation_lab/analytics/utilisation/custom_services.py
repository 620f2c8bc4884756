"""The use of custom services: the jobs of those that declare them, and the calls of the others."""

from __future__ import annotations

from collections.abc import Collection
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.utilisation.history import (
    PAUSED,
    Array,
    Capacities,
    Spans,
    Steps,
    UsageHistory,
    UsedResource,
)
from foundation_lab.telemetry.events import custom_service
from foundation_lab.telemetry.resource_facts import (
    BUFFERED,
    GRANTED,
    HOLDING,
    UNDECLARED,
    WAITING,
)
from foundation_lab.units.formatting import first_few, joined

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

_MOST_NAMED: Final = 3


def with_pauses(spans: Spans, is_of_job: Array, until: float) -> Spans:
    """Return spans in which the time between two turns of a job counts as its wait, not its hold.

    A job that arrives at 0, and is worked on from 1 to 2 and from 5 to 6, has these consecutive
    spans: granted 0-1, buffered 2-5 and holding 1-6. The lengths of the first and the last become 4
    and 2, so that the statistics of waits and holds are per job.
    """
    is_pause = is_of_job & (spans.phase == BUFFERED)
    if not is_pause.any():
        return spans
    job = (spans.phase < HOLDING).cumsum()
    lengths = np.minimum(spans.end[is_pause], until) - spans.start[is_pause]
    paused = np.bincount(job[is_pause], lengths, job[-1] + 1)[job]
    sign = is_of_job * np.select([spans.phase == GRANTED, spans.phase == HOLDING], [1, -1], 0)
    return spans._replace(
        phase=np.where(is_pause, PAUSED, spans.phase).astype(np.int8),
        length=np.where(sign, spans.length + sign * paused, spans.length).clip(0),
    )


def with_undeclared(
    history: UsageHistory, recording: Events, names: Collection[str]
) -> UsageHistory:
    """Add each call to an undeclared service as a wait at a resource without slots.

    Any part of such a call may be waiting. The service can thus be blamed for the queues in front
    of it, but cannot be the bottleneck.
    """
    if not names:
        return history
    # A process makes one call to a service at a time, so its n-th start belongs to its n-th end.
    caller = ["service_id", "process", "correlation_id"]
    starts, ends = (
        recording.frame(event, ["sequence", "time", *caller])
        .filter(pl.col("service_id").is_in(list(names)))
        .with_columns(call=pl.int_range(pl.len()).over(caller))
        for event in (custom_service.Started, custom_service.Finished)
    )
    numbers = {name: number for number, name in enumerate(sorted(names))}
    calls = starts.join(ends, [*caller, "call"], "left", nulls_equal=True, maintain_order="left")
    resource, start, end, event = (
        column.to_numpy()
        for column in calls.select(
            pl.col("service_id").replace_strict(numbers, return_dtype=pl.Int64),
            "time",
            pl.col("time_right").fill_null(np.inf),
            "sequence",
        )
    )
    spans, size = Spans.of(resource, WAITING, start, end, event=event), len(numbers)
    created = Capacities(np.arange(size), np.full(size, recording.horizon[0]), np.ones(size))
    resources = [
        UsedResource(name, "other", name, role=UNDECLARED, has_hidden_limit=True)
        for name in numbers
    ]
    return history.followed_by(UsageHistory(resources, spans, Steps.of(spans, created)))


def on_undeclared(names: Collection[str]) -> list[str]:
    """Return a clause on the services whose queues are not recorded, with the line to add."""
    if not names:
        return []
    listed = (
        first_few(sorted(names), _MOST_NAMED) if len(names) > _MOST_NAMED else joined(sorted(names))
    )
    subject = f"{listed} {'does' if len(names) == 1 else 'do'}"
    remedy = "call self.work(seconds, jobs=[job]) for every job to measure it"
    return [f"{subject} not record how long jobs wait; {remedy}"]
