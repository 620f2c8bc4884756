"""Waits that appear at no resource: waits for busy agents and for plain events.

These also keep a holder from working. They are therefore added to the history as waits at a
resource without slots, which can be blamed for a queue but cannot be the bottleneck.
"""

from __future__ import annotations

from typing import Final

import numpy as np
import polars as pl

from foundation_lab.analytics.utilisation.history import (
    Array,
    Capacities,
    Spans,
    Steps,
    UsageHistory,
    UsedResource,
)
from foundation_lab.recording.events import Events
from foundation_lab.recording.simpy_processes.arrays import OwnerIndex, marked
from foundation_lab.recording.simpy_processes.tables import processes_of, requests_of, sleeps_of
from foundation_lab.telemetry.events import coordination
from foundation_lab.telemetry.events.simpy import is_simpy_model
from foundation_lab.telemetry.resource_facts import GRANTED, WAITING

_AGENTS: Final = "busy agents"
_PROCESSES: Final = "other processes"


def with_other_waits(history: UsageHistory, recording: Events) -> UsageHistory:
    """Return a history that includes the waits that appear at no resource."""
    if coordination.Waited.event_name in recording.counts:
        began = pl.col("time") - pl.col("duration")
        waits = recording.frame(coordination.Waited, ["sequence", "time", "duration"])
        event, end, start = (
            each.to_numpy() for each in waits.select("sequence", "time", start=began)
        )
        return _with_waits_for(_AGENTS, history, start, end, event=event)
    if is_simpy_model(recording.counts) and recording.facts.entities is not None:
        return _with_signals(history, recording)
    return history


def _with_waits_for(
    name: str, history: UsageHistory, start: Array, end: Array, **who: Array
) -> UsageHistory:
    if not len(start):
        return history
    spans = Spans.of(np.zeros(len(start), np.int64), WAITING, start, end, **who)
    created = Capacities(np.zeros(1, np.int64), start.min(keepdims=True), np.ones(1))
    added = UsageHistory([UsedResource(name, "other", name)], spans, Steps.of(spans, created))
    return history.followed_by(added)


def _with_signals(history: UsageHistory, recording: Events) -> UsageHistory:
    """Add the waits for plain events, and treat waits at single-use stores the same way."""
    processes, requests = processes_of(recording), requests_of(recording)
    sleeps, spans = sleeps_of(recording), history.spans
    # A span is linked to its process by a request. Before its first one, a process holds nothing.
    has_asked, sleeper = marked(len(processes.kind), requests.principal), sleeps.process
    while (is_step := processes.is_awaited[sleeper] & ~has_asked[sleeper]).any():
        sleeper = np.where(is_step, processes.starter[sleeper], sleeper)
    just_after = np.nextafter(sleeps.start, np.inf)
    request = OwnerIndex(requests.principal, requests.asked).before(sleeper, just_after)
    is_known = request > 0

    is_get = history.having("store")[spans.resource] & ~spans.is_put
    is_only_get = is_get & (history.sums(spans.resource, is_get) == 1)[spans.resource]
    is_signal = is_only_get & (spans.phase == GRANTED)
    return _with_waits_for(
        _PROCESSES,
        history._replace(spans=spans.take(~is_signal)),
        np.append(sleeps.start[is_known], spans.start[is_signal]),
        np.append(sleeps.end[is_known], spans.end[is_signal]),
        request=np.append(request[is_known], spans.request[is_signal]),
    )
