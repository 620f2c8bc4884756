"""Infers when a worker finished with an item that it took from a queue.

A worker has finished with an item when it passes the same object on, or otherwise when it asks for
the next item. The second rule needs three corrections: the worker may be collecting a batch, it may
alternate between stores, or it may be idle before it asks because it is polling or waiting for a
slot that the next item needs.

For example, parcels arrive at times 1, 2, 3 and 4. A packer takes two, packs them for 3 time units,
and repeats. Each of its gets is an *ask*, and it has *resumed* when it makes the next one::

    parcel   asked   answered   resumed   done
    a            0          1         1      5
    b            1          2         5      5
    c            5          5         5      8
    d            5          5         8      8

The second rule alone would say that a and c took no time. But the packer always takes exactly two
parcels before it works, so these are batches, and a and c are done together with b and d.

Arrays are indexed either by item or by ask. A missing time is -inf where times are combined with a
maximum, and inf where they are combined with a minimum, so it never wins.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.recording.entities.arrays import (
    Array,
    Timeline,
    largest,
    marked,
    pairs,
    smallest,
)
from foundation_lab.recording.entities.roles import roles_of
from foundation_lab.recording.entities.tables import (
    GET,
    SLOT,
    items_of,
    once_per_recording,
    processes_of,
    relations_of,
    requests_of,
    sleeps_of,
)

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording

_LONGEST_RECIPE: Final = 32
"""The maximum number of items that an assembler is assumed to take for one product.

It bounds the search for a repeating pattern in `_next_turns`, which makes one pass per candidate
length. The value is a rule of thumb, not derived.
"""


class Handling(NamedTuple):
    """How workers handled the items in queues.

    Attributes:
        done: For each item, when its worker finished with it, or when it was removed.
        is_passed: For each item, whether its worker passed it on to another store.
        is_untouched: For each item, whether its worker spent no time on it other than waiting.
        item, process: Pairs of an item and a process that its worker started for it.
    """

    done: Array
    is_passed: Array
    is_untouched: Array
    item: Array
    process: Array


class _Asks(NamedTuple):
    """Attempts to take an item from a queue: gets, and direct removals without a get.

    Attributes:
        item: The item obtained, or -1.
        was_last: Whether the store was empty afterwards.
    """

    taker: Array
    store: Array
    asked: Array
    answered: Array
    item: Array
    was_last: Array

    def take(self, chosen: Array) -> _Asks:
        return _Asks(*(column[chosen] for column in self))


@once_per_recording
def handling_of(recording: Recording) -> Handling:
    """Return how the items in a recording were handled."""
    items, processes = items_of(recording), processes_of(recording)
    size = len(items.number)
    if not items.is_queued.any():
        no, none = np.zeros(size, bool), np.zeros(0, int)
        return Handling(items.left, no, no, none, none)
    asks = _asks_of(recording)

    def by_item(values: Array, defaults: Array) -> Array:
        found = np.append(defaults, defaults[:1])  # the extra entry absorbs gets with no item
        found[asks.item] = values
        return found[:size]

    def by_ask(times: Array) -> Array:
        found: Array = np.append(times, -np.inf)[asks.item]
        return found

    # Step 1: find when the worker was ready for more, and which processes it started until then.
    process, item, is_latest = _started_for(recording)
    start = processes.start[process]
    at_once = item[is_latest & (start == items.left[item]) & ~processes.is_awaited[process]]
    resumed = np.minimum(_resumed(recording, asks), _found_empty(recording, at_once)[asks.item])
    # An item's first process may start late, once the worker stops waiting for a fuller batch.
    is_first = smallest(size, item, start)[item] == start
    was_put_aside = by_item(resumed == asks.answered, np.zeros(size, bool))[item] & is_first
    is_handed = is_latest & ((start <= by_item(resumed, items.left)[item]) | was_put_aside)
    handed = by_ask(largest(size, item[is_handed], start[is_handed]))
    # Step 2: find when each ask's item was finished. A put of the same object is direct evidence,
    # so it overrides the inferred times.
    passed_at = _passed_at(recording)
    passed, is_passed = by_ask(passed_at), passed_at > -np.inf
    worked = _before_next_slot(recording, asks, resumed)
    finished = np.where(passed > -np.inf, passed, np.maximum(worked, handed))
    # Step 3: an ask after which the worker did nothing may belong to a batch with the next one.
    is_final = (worked > asks.answered) | (handed > -np.inf) | (passed == asks.answered)
    last = _last_of_batches(recording, asks, is_final, passed, np.maximum(passed, handed) > resumed)

    done = np.where(is_passed, passed_at, by_item(finished[last], items.left))
    is_untouched = by_item(_only_waited(recording, asks, finished)[last], is_passed) & ~is_passed
    # Step 4: pair the items with the processes that continue their journeys.
    # An item from another store is part of the same product if the worker keeps it just as long.
    is_given_away = marked(size, item[is_handed & ~processes.is_awaited[process]])
    until = largest(len(processes.end), process[is_handed], done[item[is_handed]])[process]
    is_joint = ~is_latest & ~is_given_away[item] & (done[item] >= until) & (until > -np.inf)
    chosen = (is_handed | is_joint) & (start <= done[item])
    # Items that were never taken get distinct negative numbers, so that they share no batch.
    batch = by_item(last, -1 - np.arange(size))
    pairs_found = _for_batches(recording, batch, item[chosen], process[chosen])
    return Handling(done, is_passed, is_untouched, *pairs_found)


def _started_for(recording: Recording) -> tuple[Array, Array, Array]:
    """Pair each process with its starter's last item from each queue, and mark the latest."""
    items, processes = items_of(recording), processes_of(recording)
    process, numbers = pairs(relations_of(recording).started_for)
    item, is_worker = items.positions(numbers), roles_of(recording).is_worker[processes.kind]
    is_of_worker = is_worker[items.taker[item]] & ~is_worker[process]
    chosen = (item >= 0) & items.is_queued[item] & items.is_taken[item] & is_of_worker
    process, item = process[chosen], item[chosen]
    # The pairs of one process are adjacent, and the last of them has the latest item.
    return process, item, process != np.append(process[1:], [0])


def _passed_at(recording: Recording) -> Array:
    """Return when each item's worker passed it on with a put, or -inf if it did not."""
    items, requests = items_of(recording), requests_of(recording)
    numbers, earlier_numbers = pairs(relations_of(recording).passed_on)
    later, earlier = items.positions(numbers), items.positions(earlier_numbers)
    put = numbers.clip(0)
    putter = np.where(numbers > 0, requests.principal[put], items.putter[later])
    time = np.where(numbers > 0, requests.asked[put], items.start[later])
    # A worker that has made another request since then did not wait for its put.
    went_on = largest(
        len(processes_of(recording).kind), requests.principal, np.arange(len(requests.asked))
    )
    is_pending = requests.answered[put] == np.inf
    is_blocked = (numbers > 0) & requests.is_attended[put] & ~(is_pending & (went_on[putter] > put))
    time = np.where(is_blocked, requests.answered[put], time)
    is_own = (earlier >= 0) & (putter == items.taker[earlier]) & items.is_taken[earlier]
    return largest(len(items.number), earlier[is_own], time[is_own])


def _asks_of(recording: Recording) -> _Asks:
    """Return all asks, sorted by taker, store and time."""
    items, requests = items_of(recording), requests_of(recording)
    gets = requests.at_queues(GET)
    item_of = np.full(len(requests.asked), -1)
    item_of[items.get] = np.arange(len(items.get))
    popped = np.flatnonzero(items.is_queued & items.is_taken & (items.get == 0))
    asks = _Asks(
        taker=np.append(requests.principal[gets], items.taker[popped]),
        store=np.append(requests.resource[gets], items.store[popped]),
        asked=np.append(requests.asked[gets], items.left[popped]),
        answered=np.append(requests.answered[gets], items.left[popped]),
        item=np.append(item_of[gets], popped),
        was_last=np.append(requests.level[gets] == 0, np.ones(len(popped), bool)),
    )
    return asks.take(np.lexsort((asks.asked, asks.store, asks.taker)))


def _has_next(asks: _Asks) -> Array:
    """Return whether each ask is followed by another with the same taker and store."""
    found = np.zeros(len(asks.taker), bool)
    found[:-1] = (asks.taker[1:] == asks.taker[:-1]) & (asks.store[1:] == asks.store[:-1])
    return found


def _resumed(recording: Recording, asks: _Asks) -> Array:
    """Return when the taker was ready for another item after each ask."""
    processes, has_next = processes_of(recording), _has_next(asks)
    # Asks are sorted by taker and store, so the next row is the next ask at the same store. A
    # worker with several stores may be ready sooner, when it turns to another one.
    resumed = np.where(has_next, np.roll(asks.asked, -1), _stopped(recording, asks))
    stores = np.bincount(asks.taker[~has_next], minlength=len(processes.end))
    for taker in np.flatnonzero((stores > 1) & roles_of(recording).is_worker[processes.kind]):
        own = np.arange(*asks.taker.searchsorted([taker, taker + 1]))
        own = own[np.argsort(asks.asked[own], kind="stable")]
        resumed[own] = np.minimum(resumed[own], _next_turns(asks.take(own)))
    # A taker that is not recorded, or that prefetches, is assumed to spend no time on an item.
    return np.where(asks.taker > 0, np.maximum(resumed, asks.answered), asks.answered)


def _stopped(recording: Recording, asks: _Asks) -> Array:
    """Return when each ask's taker ended, or blocked forever."""
    processes, requests, sleeps = (
        processes_of(recording),
        requests_of(recording),
        sleeps_of(recording),
    )
    size, for_ever, is_get = len(processes.end), sleeps.end == np.inf, requests.action == GET
    stopped = smallest(size, sleeps.process[for_ever], sleeps.start[for_ever])
    is_fed = marked(len(requests.names), items_of(recording).store) | (requests.roles == "")
    in_vain = is_get & (requests.answered == np.inf) & ~is_fed[requests.resource]
    starved = smallest(size, requests.principal[in_vain], requests.asked[in_vain])[asks.taker]
    starved[starved <= asks.answered] = np.inf  # it is still missing a part
    found: Array = np.minimum(np.minimum(processes.end, stopped)[asks.taker], starved)
    return found


def _next_turns(asks: _Asks) -> Array:
    """Return when a worker that serves several stores next returned to one after working."""
    stores, size = asks.store, len(asks.store)
    lengths = range(2, min(size // 2, _LONGEST_RECIPE) + 1)
    # An assembler visits its stores in a fixed cycle: frame, wheel, wheel, frame, wheel, wheel
    # equals itself shifted by 3. A worker that merely takes what is available could show a cycle
    # too, but it would never have to wait for an item.
    recipe = next((each for each in lengths if (stores[each:] == stores[:-each]).all()), None)
    if recipe and (asks.answered > asks.asked).any():  # these items all go into one product
        next_product = (np.arange(size) // recipe + 1) * recipe
        asked_again: Array = np.append(asks.asked, np.inf)[next_product.clip(max=size)]
        return asked_again
    # Otherwise, a gap between all answers so far and the next ask is work. The reversed running
    # minimum assigns each ask the end of the first such gap after it.
    next_ask = np.append(asks.asked[1:], np.inf)
    after_work = np.where(next_ask > np.maximum.accumulate(asks.answered), next_ask, np.inf)
    return np.minimum.accumulate(after_work[::-1])[::-1]


def _found_empty(recording: Recording, dispatched: Array) -> Array:
    """Return when each item's worker next found the store empty, padded for index -1."""
    items, size = items_of(recording), len(items_of(recording).left) + 1
    numbers, times = np.frombuffer(relations_of(recording).looks).reshape(-1, 2).T
    item = items.positions(numbers.astype(int))
    # A poll at the instant of the take precedes the work, unless the item was dispatched.
    is_after = (item >= 0) & ((times > items.left[item]) | marked(size, dispatched)[item])
    return smallest(size, item[is_after], times[is_after])


def _before_next_slot(recording: Recording, asks: _Asks, resumed: Array) -> Array:
    """Return when the work ended, excluding any wait for a slot that the next item needs."""
    requests = requests_of(recording)
    is_kept = (requests.asked < requests.answered) & (requests.answered < requests.released)
    kept = np.flatnonzero((requests.action == SLOT) & requests.is_granted & is_kept)
    # A slot that was granted just as the worker asked again, and then held, is for the next item.
    slot = Timeline(requests.principal[kept], requests.answered[kept], kept).at(asks.taker, resumed)
    is_for_next = (slot >= 0) & (requests.asked[slot] >= asks.answered)
    return np.where(is_for_next, requests.asked[slot], resumed)


def _last_of_batches(
    recording: Recording, asks: _Asks, is_final: Array, passed: Array, is_kept: Array
) -> Array:
    """Map each ask to the last ask of its batch, or to itself if its worker does not batch.

    A worker that discards items also takes several in a row without pausing. The difference is that
    a real batch ends only when it is full, when the worker stops waiting for more, or when the
    store is empty and the workers never wait for more.

    Args:
        recording: The recording.
        asks: The asks in the recording.
        is_final: Whether the worker did something before it asked again.
        passed: When the worker passed the item on, or -inf if it did not.
        is_kept: Whether the worker handed the item on after asking again, which proves a batch.
    """
    places = np.arange(len(is_final))
    # Cut the asks into candidate batches. For the parcels in the module docstring, `is_final` is
    # [no, yes, no, yes], so `batch` is [0, 0, 1, 1] and `sizes` is [2, 2].
    is_last = is_final | ~_has_next(asks)
    lasts = np.flatnonzero(is_last)
    batch: Array = np.cumsum(is_last) - is_last
    sizes = np.bincount(batch[asks.item >= 0], minlength=len(lasts))
    # A crew is all workers of one kind at one store. They run the same code, so they are judged
    # together, and the largest candidate among them is taken as the full batch size.
    kinds = processes_of(recording).kind[asks.taker[lasts]]
    _, crew = np.unique(
        kinds * (asks.store.max(initial=0) + 1) + asks.store[lasts], return_inverse=True
    )
    crews = crew.max(initial=0) + 1
    is_complete = is_final[lasts] & (sizes > 0) & (asks.answered[lasts] < np.inf)
    full = largest(crews, crew[is_complete], sizes[is_complete])
    is_later = ~np.roll(is_last, 1) & (asks.answered > asks.asked) & (asks.item >= 0)
    waits_for_more = marked(crews, crew[batch[is_later]])
    is_explained = (sizes == full[crew]) | (asks.item[lasts] < 0)
    is_explained |= asks.was_last[lasts] & ~waits_for_more[crew]
    is_explained &= passed[lasts] == -np.inf  # otherwise it would pass the others on, too
    # One short candidate without an explanation suggests discarding, and rules out the whole crew.
    has_batches = (full > 0) & ~marked(crews, crew[is_complete & ~is_explained])
    has_batches |= marked(crews, crew[batch[is_kept]])
    return np.where(has_batches[crew[batch]], lasts[batch], places)


def _only_waited(recording: Recording, asks: _Asks, finished: Array) -> Array:
    """Return whether the only time that passed after each ask was spent in a single wait."""
    requests = requests_of(recording)
    is_wait = (requests.answered > requests.asked) & requests.is_attended & (requests.action >= 0)
    waits = np.flatnonzero(is_wait)
    by_start = Timeline(requests.principal[waits], requests.asked[waits], waits)
    wait = by_start.at(asks.taker, asks.answered)
    return finished <= np.where(wait >= 0, requests.answered[wait], asks.answered)


def _for_batches(
    recording: Recording, batch: Array, item: Array, process: Array
) -> tuple[Array, Array]:
    """Expand (item, process) pairs from one item of a batch to the rest of it.

    A process is assigned to the whole batch, unless it received specific items as arguments.
    """
    order = np.argsort(batch, kind="stable")
    first, end = (batch[order].searchsorted(batch[item], side) for side in ("left", "right"))
    sizes = end - first
    # Concatenate range(size) for all pairs: sizes [2, 3] become [0, 1, 0, 1, 2].
    within = np.arange(sizes.sum()) - (np.cumsum(sizes) - sizes).repeat(sizes)
    item, process = order[first.repeat(sizes) + within], process.repeat(sizes)
    receivers, numbers = pairs(relations_of(recording).started_with)
    is_given = Timeline(receivers, items_of(recording).positions(numbers)).at(process, item) >= 0
    has_own = Timeline(process[is_given], batch[item[is_given]]).at(process, batch[item]) >= 0
    return item[is_given | ~has_own], process[is_given | ~has_own]
