"""Which kinds of processes are entities, and which are the sources and workers that serve them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.recording.entities.arrays import Array, keys, largest, smallest
from foundation_lab.recording.entities.tables import (
    items_of,
    once_per_recording,
    processes_of,
    requests_of,
)
from foundation_lab.recording.entities.waits import waits_of

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording

MANY: Final = 10
"""A process that hands on work at so many instants is a source, and one that takes so many items is
a worker, whatever else it does."""


class Roles(NamedTuple):
    """Masks over the kinds of processes.

    Attributes:
        is_worker: Its processes take one item after the other from a queue.
        is_part: Its processes can be parts of journeys: they end, and are no sources or workers.
        is_entity: They can also begin journeys, because several have ended.
    """

    is_worker: Array
    is_part: Array
    is_entity: Array


@once_per_recording
def roles_of(recording: Recording) -> Roles:
    """Return the roles of the kinds of processes in a recording."""
    processes = processes_of(recording)
    ends = processes.count_by_kind(np.flatnonzero(processes.end < np.inf))
    is_worker = _workers(recording, ends)
    is_part = (ends > 0) & ~is_worker & ~_sources(recording)
    return Roles(is_worker, is_part, is_part & (ends > 1))


def _workers(recording: Recording, ends: Array) -> Array:
    processes, items = processes_of(recording), items_of(recording)
    taken = np.flatnonzero(items.is_queued & items.is_taken)
    takes = processes.count_by_kind(items.taker[taken])
    takers = np.flatnonzero(np.bincount(items.taker[taken]))
    staff = processes.count_by_kind(takers)
    of_takers = len(ends), processes.kind[takers], processes.start[takers]
    began_together = smallest(*of_takers) == largest(*of_takers)
    is_worker = (takes > 0) & (
        (ends <= 1) | (takes >= MANY * staff) | (began_together & (takes > staff))
    )
    # A worker may leave the get to a sub-process, whose lifetime then includes the idle time.
    for_workers = taken[is_worker[processes.kind[items.taker[taken]]]]
    fetches = processes.count_by_kind(requests_of(recording).process[items.get[for_workers]])
    found: Array = is_worker | (fetches > 0)
    return found


def _sources(recording: Recording) -> Array:
    """Return the kinds that hand on work again and again, without waiting for it."""
    processes, items, waits = processes_of(recording), items_of(recording), waits_of(recording)
    children = np.flatnonzero(~processes.is_awaited & (processes.starter > 0))
    put = np.flatnonzero(items.is_queued & (items.putter > 0) & (waits.awaited_until == -np.inf))
    owner = np.append(processes.starter[children], items.putter[put])
    time = np.append(processes.start[children], items.start[put])
    target = np.append(processes.kind[children], len(processes.names) + items.store[put])

    def instants_reach(least: int, groups: Array) -> Array:
        """Return the kinds with at least so many instants for each process and group."""
        width = groups.max(initial=0) + 1
        instants = np.unique(keys(owner * width + groups, time)).real.astype(int)
        all_instants = processes.count_by_kind(instants // width)
        in_groups = processes.count_by_kind(np.unique(instants) // width)
        return (all_instants > 0) & (all_instants >= least * in_groups)

    is_chained = processes.count_by_kind(owner[processes.kind[owner] == target]) > 0
    only_generates = ~waits.is_customer & (is_chained | instants_reach(2, target))
    found: Array = only_generates | instants_reach(MANY, np.zeros_like(target))
    return found
