"""Classifies process kinds as entities, or as the sources and workers that serve them.

SimPy does not say what a process represents, so the role is inferred from its behaviour. Suppose
that a door starts 200 shoppers, one per second. Each shopper uses a till and puts a parcel in a
store, from which 3 clerks take the parcels::

    kind      processes   items taken   hand-offs per process   role
    door              1             0   at 200 instants         source
    shopper         200             0   at 1 instant            entity
    clerk             3           200   none                    worker

Only a shopper's lifetime is a time in the system. The door and the clerks live for about as long as
the run, so counting them as part of a journey would make that journey last as long, too.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.recording.entities.arrays import Array, keys, largest, smallest
from foundation_lab.recording.entities.tables import (
    PUT,
    Processes,
    items_of,
    once_per_recording,
    processes_of,
    requests_of,
)
from foundation_lab.recording.entities.waits import waits_of
from foundation_lab.telemetry.store_facts import QUEUE

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording

MANY: Final = 10
"""The count at which a process becomes a source or a worker, whatever else it does.

A source hands off work at this many distinct instants, and a worker takes this many items. The
value is a rule of thumb, not derived: it must exceed the few items that one entity handles. Below
it, a source or a worker needs further evidence, such as all of its processes starting together.
"""


class Roles(NamedTuple):
    """Boolean masks over the process kinds.

    Attributes:
        is_worker: Processes of this kind take one item after another from a queue.
        is_part: They can be part of a journey: they end, and are neither sources nor workers.
        is_entity: They can also start a journey, because more than one has ended.
    """

    is_worker: Array
    is_part: Array
    is_entity: Array


@once_per_recording
def roles_of(recording: Recording) -> Roles:
    """Return the role of each process kind in a recording."""
    processes = processes_of(recording)
    ends = processes.count_by_kind(np.flatnonzero(processes.end < np.inf))
    is_worker = _workers(recording, ends)
    is_part = (ends > 0) & ~is_worker & ~_sources(recording)
    # A process that starts a worker and requests nothing only launches workers; it is no entity.
    employs = processes.count_by_kind(processes.starter[is_worker[processes.kind]]) > 0
    is_part &= ~employs | waits_of(recording).is_customer
    return Roles(is_worker, is_part, is_part & (ends > 1))


def _workers(recording: Recording, ends: Array) -> Array:
    """Return the process kinds that serve a queue, given how many of each kind have ended."""
    processes, items = processes_of(recording), items_of(recording)
    taken = np.flatnonzero(items.is_queued & items.is_taken)
    takes = processes.count_by_kind(items.taker[taken])
    takers = np.flatnonzero(np.bincount(items.taker[taken]))
    staff = processes.count_by_kind(takers)
    began_together = _began_together(processes, takers)
    # Entities may take items too, so a worker needs one of three signs. Its processes run forever
    # or are unique (at most one has ended). Or each takes many items: 3 clerks with 200 parcels
    # have takes = 200 and staff = 3, whereas 200 customers who collect one each have takes = staff.
    # Or they started together, like a shift, and at least one came back for a second item.
    is_worker = (takes > 0) & (
        (ends <= 1) | (takes >= MANY * staff) | (began_together & (takes > staff))
    )
    # A worker may delegate the get to a sub-process, whose lifetime then includes the idle time.
    for_workers = taken[is_worker[processes.kind[items.taker[taken]]]]
    fetches = processes.count_by_kind(requests_of(recording).process[items.get[for_workers]])
    found: Array = is_worker | (fetches > 0)
    return found


def _sources(recording: Recording) -> Array:
    """Return the process kinds that repeatedly hand off work without waiting for it."""
    processes, requests = processes_of(recording), requests_of(recording)
    items, waits = items_of(recording), waits_of(recording)
    # There are three ways to hand off work: start a process and not await it, queue an item and not
    # wait for a reply, or add to a stock. `owner`, `time` and `target` list them in that order.
    children = np.flatnonzero(~processes.is_awaited & (processes.starter > 0))
    queued = np.flatnonzero(items.is_queued & (waits.awaited_until == -np.inf))
    stocked = np.flatnonzero(
        (requests.action == PUT) & (requests.roles != QUEUE)[requests.resource]
    )
    owner = np.concatenate(
        [processes.starter[children], items.putter[queued], requests.process[stocked]]
    )
    time = np.concatenate([processes.start[children], items.start[queued], requests.asked[stocked]])
    stores = np.append(items.store[queued], requests.resource[stocked])
    # Stores are numbered after the process kinds, so that one integer identifies either.
    target = np.append(processes.kind[children], len(processes.names) + stores)

    def mean_instants(groups: Array, chosen: slice) -> Array:
        """Return, per kind, the mean number of distinct instants per process and group."""
        # Count instants, not hand-offs: an order that starts five subtasks at once is no source.
        # Each (owner, group) pair is packed into one integer, and `// width` recovers the owner.
        width = groups.max(initial=0) + 1
        instants = np.unique(keys(owner * width + groups, time)[chosen]).real.astype(int)
        in_groups = processes.count_by_kind(np.unique(instants) // width)
        means: Array = processes.count_by_kind(instants // width) / in_groups.clip(1)
        return means

    # Count per target, because an entity that visits three stores puts only once into each, whereas
    # a source keeps feeding the same one. A mean of 2 is the least that shows a loop. For kinds
    # that started together, and so are unlikely to be arrivals, any repetition is enough.
    repeats = mean_instants(target, slice(None))
    began_together = _began_together(processes, np.arange(len(processes.kind)))
    successors = np.flatnonzero(processes.kind[processes.starter] == processes.kind)
    generates = (repeats >= 2) | (began_together & (repeats > 1))
    # A source may also loop by starting its own successor.
    generates |= processes.count_by_kind(successors) > 0
    of_work = slice(len(children) + len(queued))  # a customer may return many things
    is_prolific = mean_instants(np.zeros_like(target), of_work) >= MANY
    # A kind that requests resources is probably an entity, unless it hands off work very often.
    found: Array = (generates & ~waits.is_customer) | is_prolific
    return found


def _began_together(processes: Processes, some: Array) -> Array:
    """Return the kinds whose processes in `some` all started together, unlike arrivals."""
    starts = len(processes.names), processes.kind[some], processes.start[some]
    found: Array = smallest(*starts) == largest(*starts)
    return found
