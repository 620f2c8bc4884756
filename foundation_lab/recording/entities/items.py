"""The items in a SimPy model's queues as work, each lasting until its worker has finished."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.recording.entities.arrays import Array, largest
from foundation_lab.recording.entities.frames import (
    ERROR,
    OK,
    REMOVED,
    WITHDRAWN,
    after_warm_up,
    core_columns,
    finite,
    record_again,
    texts,
)
from foundation_lab.recording.entities.handling import handling_of
from foundation_lab.recording.entities.roles import roles_of
from foundation_lab.recording.entities.tables import (
    items_of,
    once_per_recording,
    processes_of,
    requests_of,
)
from foundation_lab.recording.entities.waits import waits_of

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording


def store_items(recording: Recording) -> pl.DataFrame:
    """Return the items that were put into queues after the warm-up.

    An item lasts from its put until its worker has finished with it. If the worker only dispatches
    it to a new process, it lasts until that process ends. `wait` is the time until the item was
    taken, and `part` identifies it for `steps`.

    Raises:
        ValueError: The recording is from an older version, and items may have been dispatched.
    """
    items, processes = items_of(recording), processes_of(recording)
    if recording.facts.entities is None:
        at_once = items.is_queued & items.is_taken & (handling_of(recording).done == items.left)
        if np.isin(
            items.left[at_once], processes.start[processes.start > processes.start.min()]
        ).any():
            raise record_again("item completion times")
    ends = ends_of_items(recording)
    chosen = np.flatnonzero(items.is_queued & after_warm_up(recording, items.start))
    chosen = chosen[np.lexsort((items.start[chosen], ends.end[chosen]))]
    store = texts("service", requests_of(recording).names, items.store[chosen])
    return pl.DataFrame(
        [
            *core_columns(recording, items.start[chosen], ends.end[chosen], ends.ending[chosen]),
            store,
            store.alias("resource"),
            finite("wait", items.left[chosen] - items.start[chosen]),
            pl.Series("part", len(processes.start) + chosen),
        ]
    )


class Ends(NamedTuple):
    """When and how each item ended.

    Attributes:
        own_ending: The outcome in the store or at the worker.
        end, ending: The end time and outcome, including any processes it was dispatched to.
    """

    own_ending: Array
    end: Array
    ending: Array


@once_per_recording
def ends_of_items(recording: Recording) -> Ends:
    """Return when and how each item in a recording ended."""
    items, processes = items_of(recording), processes_of(recording)
    handling = handling_of(recording)
    workers = np.array([items.taker, requests_of(recording).process[items.get]])
    has_crashed = (processes.has_failed[workers] & (processes.end[workers] == handling.done)).any(0)
    is_lost = ~items.is_taken | (processes.end[items.taker] < items.left)  # an abandoned get
    own_ending = np.select(
        [items.entered == np.inf, is_lost, has_crashed & ~handling.is_passed],
        [WITHDRAWN, REMOVED, ERROR],
        OK,
    )
    item, process = handling.item, handling.process
    is_dispatched = (
        handling.is_untouched[item]
        & ~processes.is_awaited[process]
        & roles_of(recording).is_part[processes.kind[process]]
    )
    item, process, size = item[is_dispatched], process[is_dispatched], len(own_ending)
    end = np.maximum(handling.done, largest(size, item, processes.end[process]))
    ending = np.maximum(own_ending, largest(size, item, waits_of(recording).ending[process]))
    return Ends(own_ending, end, ending.astype(int))
