"""How busy the workers are that take from the queues of a SimPy model.

A worker is busy from its first item on, except while it waits in a get, a put or a request. Being
starved or blocked by a full store is thus not busy, and a batch occupies one worker::

    yield rack.get()        # idle
    yield env.timeout(3)    # busy
    yield belt.put(part)    # blocked

This holds only for workers that spend their idle time in a get. One that polls sleeps in a timeout,
which looks just like work. If a queue has such a worker, its utilisation stays unknown.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.analytics.usage.history import (
    Array,
    Capacities,
    History,
    Resource,
    Spans,
    Steps,
)
from foundation_lab.formatting import first_few
from foundation_lab.recording.entities.arrays import Timeline, covered, marked, smallest
from foundation_lab.recording.entities.handling import handling_of
from foundation_lab.recording.entities.polling import informed_gets
from foundation_lab.recording.entities.roles import roles_of
from foundation_lab.recording.entities.tables import (
    GET,
    items_of,
    once_per_recording,
    processes_of,
    relations_of,
    requests_of,
    sleeps_of,
)
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.telemetry.resource_facts import HOLDING
from foundation_lab.telemetry.store_facts import QUEUE

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording

_MOST_UNCLEAR: Final = 0.01
"""The share of a worker's busy time that may be waits for plain events, which are ambiguous."""


class Staff(NamedTuple):
    """The workers of one queue.

    Attributes:
        functions: The names of their processes.
        size: The largest number of them at any time.
    """

    functions: tuple[str, ...]
    size: int

    def text(self, store: str, *details: str) -> str:
        """Return a phrase such as ``the 2 workers that take from rack (press, 75 % busy)``."""
        who = "worker that takes" if self.size == 1 else f"{self.size:,} workers that take"
        return f"the {who} from {store} ({', '.join([first_few(self.functions, 3), *details])})"


class StoreWorkers(NamedTuple):
    """The workers of all queues.

    Attributes:
        staff: The workers of each queue, by the name of its store.
        history: A resource for each queue whose utilisation is known, with its workers as slots.
    """

    staff: dict[str, Staff]
    history: History


class _Periods(NamedTuple):
    """Periods of time, each of a process."""

    process: Array
    start: Array
    end: Array

    def take(self, rows: Array) -> _Periods:
        return _Periods(*(column[rows] for column in self))

    def contain(self, process: Array, time: Array) -> Array:
        """Return whether each time lies in a period of its process. These must not overlap."""
        found = Timeline(self.process, self.start).before(process, np.nextafter(time, np.inf))
        return np.asarray(time < np.append(self.end, -np.inf)[found])


def store_workers(recording: Recording) -> StoreWorkers | None:
    """Return the workers of a whole run; ``None`` if it has no queue, or does not show them."""
    has_queues = any(store.role == QUEUE for store in recording.facts.stores)
    return _store_workers(recording) if has_queues and recording.facts.entities else None


def staff_of(recording: Recording) -> dict[str, Staff]:
    """Return the workers of each queue in a run, or in the run that a period belongs to."""
    found = store_workers(whole_run(recording))
    return {} if found is None else found.staff


@once_per_recording
def _store_workers(recording: Recording) -> StoreWorkers:
    processes, requests = processes_of(recording), requests_of(recording)
    items = items_of(recording)
    gets, taken = requests.at_queues(GET), np.flatnonzero(items.is_queued & items.is_taken)
    # A worker that never gets an item still shows by its get.
    size = len(processes.kind)
    store, worker = np.divmod(
        np.union1d(
            requests.resource[gets] * size + requests.principal[gets],
            items.store[taken] * size + items.taker[taken],
        ),
        size,
    )
    first_take = smallest(size, items.taker[taken], items.left[taken])
    waits, overtaken = _waits(recording)
    busy = _outside(waits, first_take, processes.end)
    # Customers that take one item each are no staff, and process 0 is outside the model.
    is_unclear = (first_take < np.inf) & ~roles_of(recording).is_worker[processes.kind]
    is_unclear[0] = True
    has_no_number = marked(len(requests.names), store[is_unclear[worker]])
    is_unclear |= _prefetches(recording, gets, overtaken) | _polls(recording, gets, busy)
    is_unclear |= _waits_for_events(recording, busy)

    resources: list[Resource] = []
    staff, spans, capacities = {}, [], []
    for number in np.unique(store[~has_no_number[store]]):
        name, own = requests.names[number], worker[store == number]
        times, counts = _head_counts(processes.start[own], processes.end[own])
        functions = dict.fromkeys(processes.names[kind] for kind in processes.kind[own])
        staff[name] = Staff(tuple(functions), int(counts.max()))
        periods = busy.take(np.isin(busy.process, own))
        # Takers that spend no time themselves hand the work on, as a dispatcher does.
        if len(periods.start) and not is_unclear[own].any():
            place = len(resources)
            resources.append(Resource(name, "resource", name))
            spans.append(Spans.of(np.full(len(periods.start), place), HOLDING, *periods[1:]))
            capacities.append((np.full(len(times), place), times, counts))
    none = np.zeros(0, int)
    holds = Spans.joined([Spans.of(none, HOLDING, np.zeros(0), np.zeros(0)), *spans])
    slots = Capacities(
        *map(np.concatenate, zip((none, none, none * 1.0), *capacities, strict=True))
    )
    return StoreWorkers(staff, History(resources, holds, Steps.of(holds, slots)))


def _head_counts(starts: Array, ends: Array) -> tuple[Array, Array]:
    """Return the times at which workers start or end, and how many there are from then on."""
    times = np.union1d(starts, ends[ends < np.inf])
    started, ended = (np.sort(each).searchsorted(times, "right") for each in (starts, ends))
    return times, (started - ended).astype(float)


def _waits(recording: Recording) -> tuple[_Periods, Array]:
    """Return the periods in which processes waited for requests, and the requests they did not.

    A process has not waited for a request, such as a put without ``yield``, if it was busy when the
    answer came or made another request meanwhile.
    """
    requests = requests_of(recording)
    lasting = np.flatnonzero((requests.action >= 0) & (requests.answered > requests.asked))
    waits = _Periods(requests.principal, requests.asked, requests.answered).take(lasting)
    next_request = Timeline(requests.principal, requests.asked).time_after(*waits[:2])
    has_waited = requests.is_attended[lasting] & (next_request >= waits.end)
    return waits.take(has_waited), lasting[~has_waited]


def _outside(waits: _Periods, first: Array, last: Array) -> _Periods:
    """Return the periods of each process from `first` to `last` that none of its waits covers."""
    active = np.flatnonzero(first < last)
    waits = waits.take((first < last)[waits.process])
    # Treat the time before and after as two more waits, and count the waits in progress. Every wait
    # ends, if only at infinity, so each process begins with a count of 0.
    never = np.full(len(active), np.inf)
    process = np.tile(np.concatenate([waits.process, active, active]), 2)
    time = np.concatenate([waits.start, -never, last[active], waits.end, first[active], never])
    order = np.lexsort((time, process))
    in_progress = np.repeat([1, -1], len(time) // 2)[order].cumsum()
    process, time = process[order], time[order]
    is_free = (in_progress[:-1] == 0) & (process[:-1] == process[1:]) & (time[:-1] < time[1:])
    return _Periods(process[:-1], time[:-1], time[1:]).take(is_free)


def _prefetches(recording: Recording, gets: Array, overtaken: Array) -> Array:
    """Return whether each process has done something else while one of its gets was pending."""
    workers = requests_of(recording).principal[np.intersect1d(gets, overtaken)]
    return marked(len(processes_of(recording).kind), workers)


def _polls(recording: Recording, gets: Array, busy: _Periods) -> Array:
    """Return whether each process may have slept in a timeout for lack of items."""
    processes, requests = processes_of(recording), requests_of(recording)
    items = items_of(recording)
    size, taken = len(processes.kind), np.flatnonzero(items.is_queued & items.is_taken)
    numbers, looked = np.frombuffer(relations_of(recording).looks).reshape(-1, 2).T
    item = items.positions(numbers.astype(int))
    item, looked = item[item >= 0], looked[item >= 0]

    # A poller comes away with nothing, from a look or a get, and then lets time pass. So does a
    # worker that stops filling its batch, but that one still has items to work on.
    in_vain = gets[~requests.is_granted[gets]]
    process = np.append(items.taker[item], requests.principal[in_vain])
    time = np.append(looked, requests.answered[in_vain])
    takes = Timeline(items.taker[taken], items.left[taken], taken)
    held = takes.before(process, np.nextafter(time, np.inf))
    has_items = (held >= 0) & (handling_of(recording).done[held] > time)
    sleeps_empty_handed = marked(size, process[busy.contain(process, time) & ~has_items])

    # A worker that has never waited in a get is either always busy, or checks before it asks. The
    # latter is likely if it did not ask as soon as it started, or if it has emptied the store by
    # taking several items at once, as a collector does before it sleeps until its next round.
    has_waited = marked(size, requests.principal[gets[(requests.answered > requests.asked)[gets]]])
    first_take = smallest(size, items.taker[taken], items.left[taken])
    taker = items.taker[item]
    has_drained = takes.at(taker, looked) != takes.before(taker, np.nextafter(looked, np.inf))
    may_check = marked(size, taker[has_drained & (looked == items.left[item])])
    may_check |= first_take > processes.start
    is_informed = marked(size, requests.principal[informed_gets(recording)])
    found: Array = sleeps_empty_handed | (may_check & ~has_waited) | is_informed
    return found


def _waits_for_events(recording: Recording, busy: _Periods) -> Array:
    """Return whether plain events fill part of each process's busy time. They may mean idleness."""
    processes, sleeps, until = processes_of(recording), sleeps_of(recording), recording.facts.until
    size, sleeper = len(processes.kind), sleeps.process
    is_worker = roles_of(recording).is_worker[processes.kind]
    while (is_step := processes.is_awaited[sleeper] & ~is_worker[sleeper]).any():
        sleeper = np.where(is_step, processes.starter[sleeper], sleeper)

    def total(*parts: _Periods) -> Array:
        process, start, end = map(np.concatenate, zip(*parts, strict=True))
        return covered(size, process, start, end.clip(max=until))

    asleep = _Periods(sleeper, sleeps.start, sleeps.end)
    overlap = total(busy) + total(asleep) - total(busy, asleep)
    return np.asarray(overlap > _MOST_UNCLEAR * total(busy) + 1e-9 * total(asleep))
