"""Two checks for inferred journeys that may not be an entity's time in the system.

They change no journey. They only tell the user to declare the entity; see `entities`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.formatting import first_few, share_text
from foundation_lab.presentation.prose import Note, code
from foundation_lab.recording.entities.arrays import Array, marked, pairs, spread
from foundation_lab.recording.entities.frames import OK
from foundation_lab.recording.entities.items import ends_of_items
from foundation_lab.recording.entities.journeys import roots_of
from foundation_lab.recording.entities.links import links_of
from foundation_lab.recording.entities.tables import (
    PUT,
    items_of,
    once_per_recording,
    processes_of,
    relations_of,
    requests_of,
)
from foundation_lab.recording.entities.waits import waits_of
from foundation_lab.recording.work.declared.entities import declared_work

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.recording.recording import Recording

_EVENT: Final = '`telemetry.emit("entity", duration=env.now - arrived, outcome="ok")`'

HOW_TO_DECLARE: Final = (
    'wrap all the steps of one entity in `with telemetry.span("entity"):`, or, if no single '
    f"process follows it, call {_EVENT} when it leaves"
)
_HOW_TO_DECLARE_ITEMS: Final = (
    f'call {_EVENT} wherever an item leaves, with `outcome="error"` if it is lost'
)

_MOST_NAMED: Final = 3
_NO_STORE: Final = -1


@once_per_recording
def doubts_of(run: Recording) -> dict[str, Note]:
    """Return a caveat for each process kind or store whose journeys are in doubt."""
    if run.facts.entities is None:
        return {}
    declared = first_few(map(code, declared_work(run)), _MOST_NAMED)
    return {
        name: Note(doubt.statement, f"see the declared stream {declared}") if declared else doubt
        for name, doubt in (*_mere_steps(run), *_early_ends(run))
    }


def _mere_steps(run: Recording) -> Iterator[tuple[str, Note]]:
    """Yield the process kinds whose journeys may begin after the entity has already waited.

    In the loop below, only `repair` ever ends, so it becomes the journey and the wait is lost::

        while True:
            with mechanic.request() as turn:
                yield turn
                yield env.process(repair(env))

    The same happens, without any recorded wait, if entities queue in a Python list.
    """
    processes, links, roots = processes_of(run), links_of(run), roots_of(run)
    roots = roots[roots < len(processes.kind)]
    requests = requests_of(run)
    is_put = requests.action == PUT
    is_claim = (requests.action >= 0) & ~is_put

    def kinds_of(some: Array) -> Array:
        return np.asarray(processes.count_by_kind(some) > 0)

    # The starter of a root is in no journey, and neither are its waits.
    claimants = requests.process[is_claim & (requests.process > 0)]
    follows_request = kinds_of(claimants)[processes.kind[processes.starter[roots]]]
    is_called_by_customer = kinds_of(roots[follows_request & processes.is_awaited[roots]])

    leads_on = kinds_of(roots[links.reach[roots] > links.end[roots]])
    # A lorry that refills a tank has nothing to wait for, unless its starter did that for it.
    is_read = marked(len(requests.names), requests.resource[is_claim])
    is_supplier = kinds_of(requests.process[is_put & is_read[requests.resource]])
    is_supplier &= ~kinds_of(roots[follows_request])
    requests_nothing = kinds_of(roots) & ~(waits_of(run).is_customer | leads_on | is_supplier)

    for kind in np.flatnonzero(is_called_by_customer | requests_nothing):
        name = processes.names[kind]
        reason = (
            "is called by a process whose waits are in no journey"
            if is_called_by_customer[kind]
            else "requests no resource"
        )
        statement = f"{code(name)} {reason}, so it may be only part of the time in the system"
        yield name, Note(statement, HOW_TO_DECLARE)


def _early_ends(run: Recording) -> Iterator[tuple[str, Note]]:
    """Yield the journeys whose items end at a store from which other items continue.

    Such an item counts as a success, but it may be scrap. Each item's *exit* is the last queue that
    it visits, together with the store, if any, in which it is then put away:

    - saw -> drill for most parts, but only saw for some: those end early.
    - drill -> `finished` for most parts, but drill -> nothing or `bin` for some: likewise.
    - test -> rework -> test for some parts: all of them have the same exit, so none ends early.
    """
    items, links, names = items_of(run), links_of(run), requests_of(run).names
    first_item = len(processes_of(run).kind)
    last_stay, final_store = _exits(run)
    has_ended = items.is_queued & np.isfinite(links.reach[first_item:])
    has_ended &= ends_of_items(run).ending[last_stay] == OK
    stay = np.flatnonzero(has_ended)
    stays = pl.DataFrame(
        {
            "stay": stay,
            "store": items.store[stay],
            "last_queue": items.store[last_stay[stay]],
            "final_store": final_store[last_stay[stay]],
            "is_last": last_stay[stay] == stay,
        }
    )
    others_continue = (pl.col("last_queue") != pl.col("store")).any().over("store")
    is_unusual = pl.col("final_store") != pl.col("final_store").mode().max().over("store")
    early = stays.filter("is_last", others_continue | is_unusual)
    if early.is_empty():
        return

    # Pass the store of each early end up to the start of its journey.
    ends_at = np.full(len(links.label), _NO_STORE)
    ends_at[first_item + early["stay"].to_numpy()] = early["store"].to_numpy()
    ends_at, roots = spread(ends_at, links.child, links.parent), roots_of(run)
    roots = roots[np.isfinite(links.reach[roots])]
    for label in np.unique(links.label[roots[ends_at[roots] != _NO_STORE]]):
        own = ends_at[roots[links.label[roots] == label]]
        stores = (code(names[store]) for store in np.unique(own[own != _NO_STORE]))
        statement = (
            f"{share_text(float(np.mean(own != _NO_STORE)))} of {code(links.names[label])} "
            f"journeys end early, after {first_few(stores, _MOST_NAMED)}, and count as successful "
            "although they may be scrap"
        )
        yield links.names[label], Note(statement, _HOW_TO_DECLARE_ITEMS)


def _exits(run: Recording) -> tuple[Array, Array]:
    """For each stay of an item, return its last stay in a queue, and where it is put away."""
    items = items_of(run)
    later, earlier = map(items.positions, pairs(relations_of(run).passed_on))
    is_known = (later >= 0) & (earlier >= 0)
    later, earlier = later[is_known], earlier[is_known]
    is_to_queue = items.is_queued[later]

    # `spread` carries maxima, so the stays are numbered in the order of their puts.
    by_time = np.lexsort((items.number, items.start))
    rank = spread(by_time.argsort(), later[is_to_queue][::-1], earlier[is_to_queue][::-1])
    final_store = np.full(len(items.store), _NO_STORE)
    final_store[earlier[~is_to_queue]] = items.store[later[~is_to_queue]]
    return by_time[rank], final_store
