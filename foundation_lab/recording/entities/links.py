"""Links each process and item to those that continue its journey.

Processes and items are both called *parts* and share one numbering: a process keeps its number, and
the items follow the last process.

Rework stays in its journey, but a process that starts the next one of its own kind does not pass
its journey on. If a worker only hands an item to a new process, the item ends with that process.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.recording.entities.arrays import Array, largest, marked, pairs, spread
from foundation_lab.recording.entities.handling import handling_of
from foundation_lab.recording.entities.roles import roles_of
from foundation_lab.recording.entities.tables import (
    PUT,
    items_of,
    once_per_recording,
    processes_of,
    relations_of,
    requests_of,
)
from foundation_lab.recording.entities.waits import waits_of

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording

_LAPS_OF_A_CLOSED_LOOP: Final = 2
"""A loop counts as closed if no entity has left it after this many laps on average."""


class Links(NamedTuple):
    """The parts of the journeys in a run.

    Attributes:
        names: The process kinds, followed by the resource names.
        label: For each part, the index of its name.
        start, end: For each part, its own start and end times.
        reach: For each part, the end time of the last part that continues it.
        is_root: For each part, whether it starts a journey.
        parent, child: Pairs of a part and one that continues it, latest first.
    """

    names: list[str]
    label: Array
    start: Array
    end: Array
    reach: Array
    is_root: Array
    parent: Array
    child: Array


@once_per_recording
def links_of(recording: Recording) -> Links:
    """Return the links between the parts in a recording."""
    processes, items = processes_of(recording), items_of(recording)
    handling, first_item = handling_of(recording), len(processes.kind)
    is_carrier, parent, child = _links_to_processes(recording)
    from_item = parent >= first_item
    is_for_item = spread(
        marked(first_item, child[from_item]), parent[~from_item], child[~from_item]
    )
    earlier, later = _links_to_items(recording, is_carrier & ~is_for_item)
    parent, child = np.append(parent, earlier), np.append(child, later)

    start, end = np.append(processes.start, items.start), np.append(processes.end, handling.done)
    # Once a worker has passed an item on, its sub-process is no longer working on that item.
    helps = processes.is_joined[handling.process]
    needed = largest(first_item, handling.process[helps], handling.done[handling.item[helps]])
    end[:first_item] = np.where(needed > -np.inf, np.minimum(processes.end, needed), processes.end)
    order = np.lexsort((-child, -start[child]))
    is_work = items.is_queued & ~waits_of(recording).is_reply[items.get]
    is_root = np.append(is_carrier, is_work) & ~marked(len(start), child)
    links = Links(
        names=[*processes.names, *requests_of(recording).names],
        label=np.append(processes.kind, len(processes.names) + items.store),
        start=start,
        end=end,
        reach=spread(end, child[order], parent[order]),
        is_root=is_root,
        parent=parent[order],
        child=child[order],
    )
    return _in_laps(links)


def _links_to_processes(recording: Recording) -> tuple[Array, Array, Array]:
    """Return whether each process is part of a journey, and the links that lead to processes."""
    processes, roles = processes_of(recording), roles_of(recording)
    handling, size = handling_of(recording), len(processes.kind)
    kind, starter, is_awaited = processes.kind, processes.starter, processes.is_awaited
    can_follow = np.where(is_awaited, ~roles.is_worker[kind], roles.is_part[kind])
    has_item = marked(size, handling.process)
    is_carrier = roles.is_entity[kind] | (has_item & can_follow)
    followers = np.flatnonzero(can_follow & (is_awaited | (kind != kind[starter])))
    is_carrier = spread(is_carrier, starter[followers], followers)

    has_parent = marked(size, followers) & is_carrier[starter]
    has_item &= ~has_parent & can_follow
    goes_on = is_awaited | _continuing_kinds(recording, has_parent, has_item)[kind]
    is_carrier &= goes_on | ~(has_parent | has_item)  # the others are background work
    by_starter = np.flatnonzero(has_parent & goes_on & is_carrier[starter])
    by_item = (has_item & goes_on)[handling.process]
    parent = np.append(starter[by_starter], size + handling.item[by_item])
    child = np.append(by_starter, handling.process[by_item])
    return is_carrier & (roles.is_entity[kind] | marked(size, child)), parent, child


def _continuing_kinds(recording: Recording, has_parent: Array, has_item: Array) -> Array:
    """Return the process kinds that continue the work for which they were started.

    Such processes request something, put into a queue, or mostly start when their parent ends.
    Timers and monitors do none of these things, and a process that only refills a stock is serving
    later entities.
    """
    processes, items, handling = (
        processes_of(recording),
        items_of(recording),
        handling_of(recording),
    )
    is_last_act = has_parent & (processes.start == processes.end[processes.starter])
    is_last_act &= ~_refilling_kinds(recording)[processes.kind]
    item, process = handling.item, handling.process
    is_handed = (processes.start[process] == handling.done[item]) & ~handling.is_passed[item]
    is_last_act |= has_item & marked(len(has_item), process[is_handed])
    is_decided = has_item | (has_parent & (processes.end[processes.starter] < np.inf))
    last_acts, decided = (
        processes.count_by_kind(np.flatnonzero(m)) for m in (is_last_act, is_decided)
    )
    enqueues = processes.count_by_kind(items.putter[items.is_queued]) > 0
    found: Array = waits_of(recording).is_customer | enqueues | (2 * last_acts > decided)
    return found


def _refilling_kinds(recording: Recording) -> Array:
    """Return the kinds that refill a pool, stock or container that their starters take from."""
    processes, requests = processes_of(recording), requests_of(recording)
    is_put, width = requests.action == PUT, len(requests.names)
    takes = (processes.kind[requests.process] * width + requests.resource)[~is_put]
    putters = requests.process[is_put]
    for_starters = processes.kind[processes.starter[putters]] * width + requests.resource[is_put]
    return processes.count_by_kind(putters[np.isin(for_starters, takes)]) > 0


def _links_to_items(recording: Recording, is_entity: Array) -> tuple[Array, Array]:
    """Link each item to the same object in an earlier queue, and to the entity that put it."""
    items, first_item = items_of(recording), len(is_entity)
    later, earlier = map(items.positions, pairs(relations_of(recording).passed_on))
    is_queued = np.append(items.is_queued, False)  # for an unknown item
    is_passed = is_queued[later] & is_queued[earlier]
    put = np.flatnonzero(items.is_queued & is_entity[items.putter])
    parent = np.append(first_item + earlier[is_passed], items.putter[put])
    return parent, first_item + np.append(later[is_passed], put)


def _in_laps(links: Links) -> Links:
    """Split the journeys in a closed loop into laps, each time they return to their start."""
    roots = np.flatnonzero(links.is_root)
    has_left = marked(len(links.names), links.label[roots[links.reach[roots] < np.inf]])
    reached = marked(len(links.names), links.label[links.child])
    may_be_closed = (reached & ~has_left)[links.label[roots]]
    for label in dict.fromkeys(links.label[roots[may_be_closed]].tolist()):
        is_first = links.is_root & (links.label == label)
        follows = spread(is_first, links.parent[::-1], links.child[::-1])
        is_return = follows[links.parent] & (links.label[links.child] == label)
        is_closed = np.isinf(links.reach[is_first]).all()
        if is_closed and is_return.sum() >= _LAPS_OF_A_CLOSED_LOOP * is_first.sum():
            parent, child = links.parent[~is_return], links.child[~is_return]
            is_root = links.is_root | marked(len(follows), links.child[is_return])
            reach = spread(links.end, child, parent)
            links = links._replace(reach=reach, is_root=is_root, parent=parent, child=child)
    return links
