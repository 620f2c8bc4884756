"""Finds the process kinds that await themselves, so that one entity is several of their processes.

A route, a retry or rework is often written like this::

    def packet(hop):
        yield from cross(routers[hop])
        if hop + 1 < len(routers):
            yield env.process(packet(hop + 1))
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np

from foundation_lab.recording.entities.arrays import Array, marked, spread
from foundation_lab.recording.entities.journeys import roots_of
from foundation_lab.recording.entities.links import links_of
from foundation_lab.recording.entities.tables import Processes, once_per_recording, processes_of

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording


@once_per_recording
def recursive_kinds(recording: Recording) -> dict[str, list[str]]:
    """Return each such kind, with the names of the journeys that include its inner processes."""
    processes, links, found = processes_of(recording), links_of(recording), {}
    awaited = np.flatnonzero(processes.is_awaited)
    has_callees = processes.count_by_kind(processes.starter[awaited]) > 0
    for kind in np.flatnonzero(has_callees & (processes.count_by_kind(awaited) > 0)).tolist():
        inner = marked(len(links.label), _inner_processes(processes, awaited, kind))
        roots = roots_of(recording)
        roots = roots[spread(inner, links.child, links.parent)[roots]]
        if clients := [links.names[label] for label in np.unique(links.label[roots])]:
            found[processes.names[kind]] = clients
    return found


def _inner_processes(processes: Processes, awaited: Array, kind: int) -> Array:
    """Return the processes of a kind that another of it awaits, perhaps through other kinds."""
    is_of_kind = processes.kind == kind
    is_within = spread(is_of_kind, processes.starter[awaited], awaited)
    return np.asarray(awaited[is_of_kind[awaited] & is_within[processes.starter[awaited]]])
