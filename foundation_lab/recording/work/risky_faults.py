"""Finds until when an injected fault could have blocked work for good."""

from __future__ import annotations

import math
from collections import Counter
from typing import TYPE_CHECKING

from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.telemetry.events import fault
from foundation_lab.telemetry.fault_kinds import traits_of
from foundation_lab.telemetry.pattern import StoredName

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events


def last_risk(run: Events | Aggregates) -> float:
    """Return the last time at which an injected fault could block work permanently."""
    injected, cleared = (_faults(run, each.event_name) for each in (fault.Injected, fault.Cleared))
    active = Counter(kind for kind, _ in injected) - Counter(kind for kind, _ in cleared)
    if any(kind == "crash" or traits_of(kind).stops_calls for kind in active):
        return run.facts.until
    losses = (time for kind, time in cleared if traits_of(kind).loses_calls)
    return max(losses, default=-math.inf)


def _faults(run: Events | Aggregates, event: str) -> list[tuple[str, float]]:
    """Return the kind and time of fault events; aggregates keep only each service's last time."""
    if isinstance(run, Aggregates):
        return [
            (kind, service.last)
            for service in run.groups(event)
            for kind in Counter(service.labels.get("kind", {})).elements()
        ]
    if (rows := run._in_memory) is None:
        return run.frame(StoredName(event)).select("kind", "time").rows()
    codes, times = (rows.numbers(event, column).tolist() for column in ("kind", "time"))
    return list(zip(map(rows.text, codes), times, strict=True))
