"""The unfinished requests of a model without clients, whose processes call services directly.

No event marks the start of such a request, so each service states its open calls when the run ends.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.recording.cache.remembered import once_per_recording
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.storage.columnwise import conformed
from foundation_lab.recording.work.rows import CORE
from foundation_lab.telemetry.events import queue
from foundation_lab.telemetry.resource_facts import GRANTED, HOLDING, SPAN_FIELDS, WAITING

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events
    from foundation_lab.recording.manifest.schema import Facts
    from foundation_lab.telemetry.resource_facts import ResourceFacts

_RARELY: Final = 0.1
"""A service with a smaller share of outermost calls is an inner one. Even that has a few, since a
call has no parent until the one around it has ended."""


@once_per_recording
def open_calls(recording: Events) -> pl.DataFrame:
    """Return the outermost calls that have not ended, the oldest first."""
    if (whole := whole_run(recording)) is not recording:
        since, until = recording.horizon
        return open_calls(whole).filter(pl.col("start").is_between(since, until, closed="left"))
    arrivals = recording.facts.open_calls
    if arrivals is None:
        arrivals = _from_slots(recording.facts)
    pairs = [(start, name) for name in _outermost(recording, arrivals) for start in arrivals[name]]
    schema = {name: CORE[name] for name in ("start", "service")}
    return conformed(
        pl.DataFrame(sorted(pairs), schema, orient="row"), CORE | {"client": pl.String}
    )


def _from_slots(facts: Facts) -> dict[str, tuple[float, ...]]:
    """Return the open calls of a run up to version 0.11.0, which stored only the use of slots."""
    serving = (each for each in facts.resources if each.kind in {"backend", "server"})
    return {each.name: found for each in serving if (found := _arrivals(each))}


def _arrivals(resource: ResourceFacts) -> tuple[float, ...]:
    """Return when each request arrived that still waits for a slot or has one."""
    spans = np.frombuffer(resource.spans).reshape(-1, len(SPAN_FIELDS))
    phase, start, end, _ = spans.T
    holding_since = start[np.isinf(end) & (phase == HOLDING)]
    waits_until = defaultdict(list)
    for _, arrived, granted, _ in spans[(phase == GRANTED) & np.isin(end, holding_since)].tolist():
        waits_until[granted].append(arrived)
    served = [(waits_until[since] or [since]).pop() for since in holding_since.tolist()]
    return (*served, *start[np.isinf(end) & (phase == WAITING)].tolist())


def _outermost(recording: Events, arrivals: dict[str, tuple[float, ...]]) -> list[str]:
    """Return the services whose open calls each stand for a different request."""
    if not arrivals or queue.Delivered.event_name in recording.counts:
        return []  # the calls of consumers count as unfinished messages
    shares = recording.calls.group_by("service").agg(pl.col("parent").is_null().mean())
    # Older runs have the calls of all levels, so there any nested call rules a service out.
    least = 1 if recording.facts.open_calls is None else _RARELY
    nested = set(shares.filter(pl.col("parent") < least)["service"])
    # One request may have calls at several inner services, so only the longest queue counts.
    busiest = max(arrivals, key=lambda name: len(arrivals[name]))
    return [name for name in arrivals if name not in nested] or [busiest]
