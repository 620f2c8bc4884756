"""Finds the entities of a timed event that are still waiting in the stores of a SimPy model.

A timed event is emitted when an entity leaves, so it says nothing of those that never got that far.
No event links an item to an entity, but their times do. A part that took from 10 to 30 may have
been the item that lay in a store from 12 to 25, but not one that lay there from 30 to 90.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.analytics.streams.backlog import Backlog, backlog_of
from foundation_lab.analytics.streams.ledger import items_of
from foundation_lab.recording.work.custom_events import own_work_of
from foundation_lab.recording.work.kinds import QUEUED_ITEMS, Work
from foundation_lab.stream_metrics.items import ROUNDING
from foundation_lab.stream_metrics.periods import is_inside
from foundation_lab.telemetry.store_facts import QUEUE

if TYPE_CHECKING:
    from foundation_lab.stream_metrics.items import Items, Numbers
    from foundation_lab.stream_metrics.periods import Period

_MAJORITY: Final = 0.5
"""Not every item that was taken has left as an entity: some are scrap, or wait at a later stage."""


def waits_in_stores(work: Work, period: Period) -> Numbers:
    """Return the waits of the entities that entered a store in a period, and are still in it."""
    horizon, waits = work.recording.horizon, [np.empty(0)]
    for stays in _stores_passed_by(work):
        left = stays[stays.is_open]
        wait = left.elapsed
        # Under an overload, the newest item has not waited yet, but has the whole backlog ahead.
        if backlog_of(stays, *horizon) is Backlog.GROWING:
            pace = (horizon[1] - stays.start[0]) / (len(stays) - len(left))
            wait = wait + pace * np.arange(len(left))
        waits.append(wait[is_inside(left.start, horizon, *period)])
    return np.concatenate(waits)


def _stores_passed_by(work: Work) -> list[Items]:
    """Return the items of each store that the entities went through. Spans need none of this."""
    run = work.recording
    names = [store.name for store in run.facts.stores if store.role in {None, QUEUE}]
    events = own_work_of(run).get(work.kind.name) if names and not work.where else None
    if events is None or events.start is not None:
        return []
    entities, every = items_of(work), items_of(Work(QUEUED_ITEMS, run))
    return [stays for stays in map(every.of_group, names) if _lie_within(stays, entities)]


def _lie_within(stays: Items, entities: Items) -> bool:
    """Return whether most stays that ended before the last entity left were within some entity."""
    if not len(entities):
        return False
    stays = stays[~stays.is_open & (stays.end <= entities.end.max() + ROUNDING)]
    latest_ends = np.append(-np.inf, np.maximum.accumulate(entities.end))
    earlier = entities.start.searchsorted(stays.start + ROUNDING, "right")
    return bool((stays.end <= latest_ends[earlier] + ROUNDING).sum() > _MAJORITY * len(stays))
