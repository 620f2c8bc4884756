"""The unfinished requests of a model without clients, whose processes call services directly.

No event marks the start of such a request. But a backend or a server knows who was waiting or being
served when the run ended, and stores that in its `ResourceFacts`.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.remembered import once_per_recording
from foundation_lab.recording.storage.columnwise import conformed
from foundation_lab.recording.work.rows import CORE
from foundation_lab.telemetry.events import queue
from foundation_lab.telemetry.resource_facts import GRANTED, HOLDING, SPAN_FIELDS, WAITING

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events
    from foundation_lab.telemetry.resource_facts import ResourceFacts

_SERVING: Final = frozenset({"backend", "server"})
"""The kinds of resource at which a call stays until it ends."""


@once_per_recording
def open_calls(recording: Events) -> pl.DataFrame:
    """Return the outermost calls that have not ended, the oldest first."""
    if (whole := whole_run(recording)) is not recording:
        since, until = recording.horizon
        return open_calls(whole).filter(pl.col("start").is_between(since, until, closed="left"))
    resources = (each for each in recording.facts.resources if each.kind in _SERVING)
    arrivals = {each.name: found for each in resources if (found := _arrivals(each))}
    pairs = [(start, name) for name in _outermost(recording, arrivals) for start in arrivals[name]]
    schema = {name: CORE[name] for name in ("start", "service")}
    return conformed(
        pl.DataFrame(sorted(pairs), schema, orient="row"), CORE | {"client": pl.String}
    )


def _arrivals(resource: ResourceFacts) -> list[float]:
    """Return when each request arrived that still waits for a slot or has one."""
    spans = np.frombuffer(resource.spans).reshape(-1, len(SPAN_FIELDS))
    phase, start, end, _ = spans.T
    holding_since = start[np.isinf(end) & (phase == HOLDING)]
    waits_until = defaultdict(list)
    for _, arrived, granted, _ in spans[(phase == GRANTED) & np.isin(end, holding_since)].tolist():
        waits_until[granted].append(arrived)
    served = [(waits_until[since] or [since]).pop() for since in holding_since.tolist()]
    return [*served, *start[np.isinf(end) & (phase == WAITING)].tolist()]


def _outermost(recording: Events, arrivals: dict[str, list[float]]) -> list[str]:
    """Return the resources whose open calls each stand for a different request."""
    if not arrivals or queue.Delivered.event_name in recording.counts:
        return []  # the calls of consumers count as unfinished messages
    nested = set(recording.calls.drop_nulls("parent")["service"].unique())
    # Behind policies such as retries, every call is nested. One request may then have calls at
    # several resources, so only the longest queue counts.
    busiest = max(arrivals, key=lambda name: len(arrivals[name]))
    return [name for name in arrivals if name not in nested] or [busiest]
