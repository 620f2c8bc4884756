"""The journeys in a SimPy model, which measure each entity's time in the system.

A journey starts with a process or a queued item, and ends with the last part that continues it. See
`links` for how these parts are found.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np
import polars as pl

from foundation_lab.recording.entities.arrays import Array, marked, spread
from foundation_lab.recording.entities.frames import (
    ERROR,
    OK,
    after_warm_up,
    core_columns,
    finite,
    record_again,
    texts,
)
from foundation_lab.recording.entities.items import ends_of_items
from foundation_lab.recording.entities.links import links_of
from foundation_lab.recording.entities.tables import items_of, processes_of
from foundation_lab.recording.entities.waits import waits_of
from foundation_lab.telemetry.events import simpy

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording


def has_journeys(recording: Recording) -> bool:
    """Return whether a recording has the data that `journeys` needs. Those from 0.6.0 do not."""
    return recording.facts.entities is not None


def journeys(recording: Recording) -> pl.DataFrame:
    """Return the journeys that started after the warm-up.

    `client` and `service` contain the kind of the first process or the name of the first store.
    `response_time` is the duration of that process or item, and `part` identifies it for `steps`.

    Raises:
        ValueError: The recording is from an older version.
    """
    is_of_model = any(name.startswith(simpy.PREFIX) for name in recording.counts)
    if is_of_model and not has_journeys(recording):
        raise record_again("journeys")
    links, processes = links_of(recording), processes_of(recording)
    roots = roots_of(recording)
    roots = roots[np.lexsort((links.start[roots], links.reach[roots]))]
    start, first_end = links.start[roots], np.append(processes.end, ends_of_items(recording).end)
    end = np.maximum(links.reach[roots], first_end[roots])
    name = texts("service", links.names, links.label[roots])
    return pl.DataFrame(
        [
            *core_columns(recording, start, end, _endings(recording)[roots]),
            name,
            name.alias("client"),
            finite("response_time", first_end[roots] - start),
            pl.Series("part", roots),
        ]
    )


def roots_of(recording: Recording) -> Array:
    """Return the first part of each journey. Process kinds that take no time start none."""
    links = links_of(recording)
    roots = np.flatnonzero(links.is_root)
    takes_time = marked(
        len(links.names), links.label[roots[links.reach[roots] > links.start[roots]]]
    )
    counts = takes_time[links.label[roots]] | (roots >= len(processes_of(recording).end))
    return np.asarray(roots[counts & after_warm_up(recording, links.start[roots])])


def _endings(recording: Recording) -> Array:
    """Return each part's worst outcome, including those of the parts that it depends on."""
    links, waits, items = links_of(recording), waits_of(recording), items_of(recording)
    parent, child = links.parent, links.child
    ending = np.append(waits.ending, ends_of_items(recording).own_ending)
    # If a child is awaited or ends first, its parent determines the outcome.
    is_awaited = np.append(processes_of(recording).is_awaited, waits.awaited_until > -np.inf)
    is_minor = is_awaited[child] | (links.end[child] < links.end[parent])
    ending[child[is_minor]] = OK
    # Giving up is not final if the entity is later served elsewhere.
    has_given_up = (ending[parent] != OK) & (ending[parent] != ERROR)
    goes_on = has_given_up & (links.start[child] >= links.end[parent])
    if goes_on.any():
        is_served = spread(np.append(waits.is_served, items.is_taken), child, parent)
        ending[parent[goes_on & is_served[child]]] = OK
    return spread(ending, child, parent)
