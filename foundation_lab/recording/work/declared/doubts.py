"""Flags the inferred journeys that may not be an entity's time in the system.

A journey may be only a step or a branch of an entity, or it may end early. The checks change no
journey. They only tell the user to declare the entity; see `entities`.
"""

from __future__ import annotations

from itertools import chain
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.formatting import first_few, share_text
from foundation_lab.presentation.prose import Note, code
from foundation_lab.recording.entities.arrays import (
    Array,
    Timeline,
    marked,
    pairs,
    smallest,
    spread,
)
from foundation_lab.recording.entities.frames import OK
from foundation_lab.recording.entities.handling import handling_of
from foundation_lab.recording.entities.items import ends_of_items
from foundation_lab.recording.entities.journeys import journeys, roots_of
from foundation_lab.recording.entities.links import links_of
from foundation_lab.recording.entities.polling import informed_gets
from foundation_lab.recording.entities.tables import (
    GET,
    PUT,
    items_of,
    once_per_recording,
    processes_of,
    relations_of,
    requests_of,
)
from foundation_lab.recording.entities.waits import waits_of
from foundation_lab.recording.work.custom_events import own_rows, own_work_of
from foundation_lab.recording.work.declared.entities import declared_work, leading_work
from foundation_lab.recording.work.declared.lost_races import timed_out_journeys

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

_SAME_MEAN: Final = 0.01
"""Equal journeys can still differ a little in their means, as the run cuts off different ones."""

_MOST_NAMED: Final = 3
_NO_STORE: Final = -1


@once_per_recording
def doubts_of(run: Recording) -> dict[str, Note]:
    """Return a caveat for each process kind or store whose journeys are in doubt."""
    if run.facts.entities is None:
        return {}
    checks = _started_ahead, _contradicted, _unserved, _mere_steps, _polled, _branches, _early_ends
    doubts = dict(chain.from_iterable(check(run) for check in checks))
    if not (declared := first_few(map(code, declared_work(run)), _MOST_NAMED)):
        return doubts | timed_out_journeys(run)
    advice = f"see the declared stream {declared}"
    doubts = {name: Note(doubt.statement, advice) for name, doubt in doubts.items()}
    return doubts | timed_out_journeys(run)


def _started_ahead(run: Recording) -> Iterator[tuple[str, Note]]:
    """Yield the kinds whose processes all start together, but make their first request apart.

    That is how a timetable is often modelled: each process first sleeps until its arrival.
    """
    processes, requests, roots = processes_of(run), requests_of(run), roots_of(run)
    is_made = requests.action >= 0
    first = smallest(len(processes.kind), requests.principal[is_made], requests.asked[is_made])
    roots = roots[roots < len(processes.kind)]
    roots = roots[np.isfinite(first[roots])]
    for kind in np.unique(processes.kind[roots]):
        own = roots[processes.kind[roots] == kind]
        if not np.ptp(processes.start[own]) and np.ptp(first[own]):
            yield processes.names[kind], on_common_start(processes.names[kind])


def on_common_start(name: str) -> Note:
    """Return the caveat for a kind of process that may sleep until its arrival."""
    return Note(
        f"all {code(name)} processes start together, so their durations include any delay before "
        "they arrive",
        "start each process on arrival instead",
    )


def _contradicted(run: Recording) -> Iterator[tuple[str, Note]]:
    """Yield the journeys whose mean differs from that of every entity declared with an event.

    Such an event has no breakdown, so the inferred journeys would otherwise stand in for it.
    """
    kinds = [own_work_of(run)[name] for name in leading_work(run)]
    if not kinds or any(work.start is not None for work in kinds):
        return
    is_counted = (pl.col("outcome") == "ok") & (pl.col("start") >= (run.facts.warm_up or -np.inf))
    mean = pl.col("duration").filter(is_counted).mean()
    declared = np.array([own_rows(run, work).select(mean).item() for work in kinds], float)
    inferred = journeys(run).group_by("client", maintain_order=True).agg(mean).drop_nulls()
    names = [
        name
        for name, value in inferred.iter_rows()
        if not np.isclose(value, declared, rtol=_SAME_MEAN, atol=0).any()
    ]
    listed = first_few(map(code, names), _MOST_NAMED)
    statement = f"the inferred {listed} journeys do not match the declared durations"
    yield from dict.fromkeys(names, Note(statement)).items()


def _unserved(run: Recording) -> Iterator[tuple[str, Note]]:
    """Yield the kinds that leave all requests to a successor, and sometimes start none."""
    processes, links, roots = processes_of(run), links_of(run), roots_of(run)
    roots = roots[roots < len(processes.kind)]
    roots = roots[~waits_of(run).is_customer[processes.kind[roots]]]
    leads_on = marked(len(links.label), links.parent)[roots]
    stops = ~leads_on & np.isfinite(links.end[roots]) & ~processes.has_failed[roots]
    going, stopping = (processes.count_by_kind(roots[mask]) for mask in (leads_on, stops))
    for kind in np.flatnonzero((going > 0) & (stopping > 0)):
        name, share = processes.names[kind], stopping[kind] / (going[kind] + stopping[kind])
        statement = (
            f"{share_text(float(share))} of {code(name)} journeys use no resource, and count as "
            "successful although they may have been turned away"
        )
        yield name, Note(statement, _HOW_TO_DECLARE_ITEMS)


def _mere_steps(run: Recording) -> Iterator[tuple[str, Note]]:
    """Yield the process kinds whose journeys may be only a step in the life of an entity."""
    processes, roots = processes_of(run), roots_of(run)
    roots = roots[roots < len(processes.kind)]
    reasons = {
        "runs as a step of a longer process": _steps_of_loops(run, roots),
        "sometimes starts just as its predecessor ends": _successors(run, roots),
        "requests no resource": _bare_delays(run, roots),
    }
    explained: set[str] = set()
    for reason, doubted in reasons.items():
        kinds = (processes.names[kind] for kind in np.unique(processes.kind[doubted]))
        if names := [name for name in kinds if name not in explained]:
            explained.update(names)
            listed = "each of " * (len(names) > 1) + first_few(map(code, names), _MOST_NAMED)
            statement = f"{listed} {reason}, so it may be only part of the time in the system"
            yield from dict.fromkeys(names, Note(statement, HOW_TO_DECLARE)).items()


def _steps_of_loops(run: Recording, roots: Array) -> Array:
    """Return the roots whose caller, which is in no journey, also waits elsewhere.

    In the loop below, only `repair` ever ends, so it becomes the journey and the wait is lost::

        while True:
            with mechanic.request() as turn:
                yield turn
                yield env.process(repair(env))

    The caller may also leave its requests to several sub-processes, such as `load` and `dump`.
    These legs never repeat back to back, unlike the independent jobs of a closed-loop user.
    """
    processes, requests = processes_of(run), requests_of(run)
    called = roots[processes.is_awaited[roots]]
    claims = np.flatnonzero(_is_claim(run))[::-1]
    first_resource = np.full(len(processes.kind), -1)
    first_resource[requests.process[claims]] = requests.resource[claims]

    legs = called[first_resource[called] >= 0]
    legs = legs[np.argsort(processes.starter[legs], kind="stable")]
    earlier, later = legs[:-1], legs[1:]
    is_pair = processes.starter[earlier] == processes.starter[later]
    is_repeat = is_pair & (first_resource[earlier] == first_resource[later])
    has_pairs, has_repeats = (
        processes.count_by_kind(processes.starter[later[mask]]) > 0 for mask in (is_pair, is_repeat)
    )
    is_longer = _requesting_kinds(run) | (has_pairs & ~has_repeats)
    return np.asarray(called[is_longer[processes.kind[processes.starter[called]]]])


def _successors(run: Recording, roots: Array) -> Array:
    """Return the roots that seem to be called from a waiting list, whose time is in no journey.

    Such a process is started by the source if a server is free. Otherwise, another process of its
    kind starts it on leaving, with ``env.process(serve(waiting.pop(0)))``.
    """
    processes = processes_of(run)
    kind, starter = processes.kind, processes.starter
    is_of_source = (kind != kind[starter]) & (starter > 0)
    has_source = processes.count_by_kind(np.flatnonzero(is_of_source)) > 0
    is_successor = (kind == kind[starter]) & (processes.start == processes.end[starter])
    return np.asarray(roots[(is_successor & has_source[kind])[roots]])


def _bare_delays(run: Recording, roots: Array) -> Array:
    """Return the roots whose kind requests nothing and leads to nothing; any queue is unseen."""
    processes, requests, links = processes_of(run), requests_of(run), links_of(run)

    def kinds_of(some: Array) -> Array:
        return np.asarray(processes.count_by_kind(some) > 0)

    leads_on = kinds_of(roots[links.reach[roots] > links.end[roots]])
    # A lorry that refills a tank has nothing to wait for, unless its starter did that for it.
    is_read = marked(len(requests.names), requests.resource[_is_claim(run)])
    is_supplier = kinds_of(requests.process[(requests.action == PUT) & is_read[requests.resource]])
    follows_request = _requesting_kinds(run)[processes.kind[processes.starter[roots]]]
    is_supplier &= ~kinds_of(roots[follows_request])
    is_bare = ~(waits_of(run).is_customer | leads_on | is_supplier)
    return np.asarray(roots[is_bare[processes.kind[roots]]])


def _requesting_kinds(run: Recording) -> Array:
    """Return the kinds that make requests themselves, rather than through sub-processes."""
    claimants = requests_of(run).process[_is_claim(run)]
    return np.asarray(processes_of(run).count_by_kind(claimants[claimants > 0]) > 0)


def _is_claim(run: Recording) -> Array:
    """Return which requests ask for a slot, an item or an amount."""
    action = requests_of(run).action
    return np.asarray((action >= 0) & (action != PUT))


def _polled(run: Recording) -> Iterator[tuple[str, Note]]:
    """Yield the journeys with items that seem to last until a polling worker takes the next."""
    items, requests = items_of(run), requests_of(run)
    stays = np.flatnonzero(np.isin(items.get, informed_gets(run)))
    if not len(stays):
        return
    gets = requests.at_queues(GET)
    waiters = requests.principal[gets[(requests.answered > requests.asked)[gets]]]
    stays = stays[~np.isin(items.taker[stays], waiters)]  # such as one that assembles two parts
    taker, left = items.taker[stays], items.left[stays]
    stays = stays[handling_of(run).done[stays] == Timeline(taker, left).time_after(taker, left)]
    for name, stores in _stores_by_journey(run, stays):
        statement = (
            f"the workers of {_listed(run, stores)} may poll, so {code(name)} journeys may include "
            "their idle time"
        )
        yield name, Note(statement, _HOW_TO_DECLARE_ITEMS)


def _branches(run: Recording) -> Iterator[tuple[str, Note]]:
    """Yield the journeys that a source starts in several stores at once, perhaps for one entity."""
    items, links, roots = items_of(run), links_of(run), roots_of(run)
    first_item = len(processes_of(run).kind)
    roots = roots[roots >= first_item]
    starts = pl.DataFrame(
        {
            "label": links.label[roots],
            "putter": items.putter[roots - first_item],
            "time": items.start[roots - first_item],
        }
    )
    is_by_process = pl.col("putter") > 0  # as opposed to the code that fills stores before the run
    together = starts.filter(is_by_process, pl.col("label").n_unique().over("putter", "time") > 1)
    names = [links.names[label] for label in together["label"].unique().sort()]
    statement = (
        f"{first_few(map(code, names), _MOST_NAMED)} journeys start together, so they may be "
        "branches of one entity"
    )
    yield from dict.fromkeys(names, Note(statement, _HOW_TO_DECLARE_ITEMS)).items()


def _early_ends(run: Recording) -> Iterator[tuple[str, Note]]:
    """Yield the journeys whose items end at a store from which other items continue.

    Such an item counts as a success, but it may be scrap. Each item's *exit* is the last queue that
    it visits, together with the store, if any, in which it is then put away:

    - saw -> drill for most parts, but only saw for some: those end early.
    - drill -> `finished` for most parts, but drill -> nothing or `bin` for some: likewise.
    - test -> rework -> test for some parts: all of them have the same exit, so none ends early.
    """
    items, links = items_of(run), links_of(run)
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
    for name, stores in _stores_by_journey(run, early["stay"].to_numpy()):
        statement = (
            f"{share_text(float(np.mean(stores != _NO_STORE)))} of {code(name)} journeys end "
            f"early, after {_listed(run, stores)}, and count as successful although they may be "
            "scrap"
        )
        yield name, Note(statement, _HOW_TO_DECLARE_ITEMS)


def _stores_by_journey(run: Recording, stays: Array) -> Iterator[tuple[str, Array]]:
    """Yield each kind of journey that has some of these stays, and each journey's store, if any."""
    if not len(stays):
        return
    links, roots = links_of(run), roots_of(run)
    stores = np.full(len(links.label), _NO_STORE)
    stores[len(processes_of(run).kind) + stays] = items_of(run).store[stays]
    stores = spread(stores, links.child, links.parent)  # up to the start of the journey
    roots = roots[np.isfinite(links.reach[roots])]
    for label in np.unique(links.label[roots[stores[roots] != _NO_STORE]]):
        yield links.names[label], stores[roots[links.label[roots] == label]]


def _listed(run: Recording, stores: Array) -> str:
    names = (requests_of(run).names[store] for store in np.unique(stores[stores != _NO_STORE]))
    return first_few(map(code, names), _MOST_NAMED)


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
