"""Pools of connections and locks, which a request holds across some of its steps.

Each is found by `ceilings`, over the intervals in which it would be held:

- A pool of HTTP connections: during each call, to one service or to all of them.
- A semaphore around such calls: the same, but the wait is in the caller's own time.
- A pool of a database: from a span such as ``connect``, which contains the wait, to the last
  statement or the end of the request. Without such spans, the wait is in the request's own time.
- A lock: the same from a statement that waits for it, such as an ``UPDATE`` of a hot row.

The calls within such an interval are replaced by a *hold*: a `Request` whose `holds` is set. It has
the wait between its `start` and its `begin`, and its own plan, as a real request has. So the later
steps of learning need to know about holds only when they write them.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from heapq import heappop, heappush
from itertools import compress, starmap, zip_longest
from operator import attrgetter
from typing import Final, NamedTuple

import numpy as np
from msgspec.structs import replace

from foundation_lab.learning.copies import copy_requests
from foundation_lab.learning.groups import column, group_by, number_labels
from foundation_lab.learning.limits.ceilings import (
    FEWEST_WAITS,
    Ceiling,
    Numbers,
    find_ceiling_behind_senders,
    quickest,
)
from foundation_lab.learning.limits.instances import chain_queues, find_instances
from foundation_lab.learning.limits.workers import Sender, has_workers, network_time
from foundation_lab.learning.policies import group_attempts
from foundation_lab.recording.traces.requests import TOLERANCE, Request, valid_name

_MORE_WAITS: Final = 1.2
"""A caller's pool must explain this many times the waits that its callees' workers do. With one
caller and one callee both explain the same waits, and workers are the more common limit.
At 0.6, four of the nine real recordings get a pool in the place of their workers."""

_LEAST_HANDOVER: Final = 0.01
"""A handover below this share of the time for which a connection is held changes no forecast."""


class InferredPool(NamedTuple):
    """A pool or a lock.

    Attributes:
        service: The service whose requests hold it.
        size: The number of connections behind one queue of that service; ``None`` if the traces
            show a pool, but not its size.
        is_lock: Whether it is a lock, which all replicas share.
        handover: The nanoseconds that a request loses if it gets its connection after a wait.
    """

    service: str
    size: int | None
    is_lock: bool = False
    handover: int = 0


class Held(NamedTuple):
    """Requests with their holds, and the pools and locks by name."""

    requests: list[Request]
    pools: dict[str, InferredPool]


class _Use(NamedTuple):
    """An interval in which a request may have held something.

    Attributes:
        caller: The request.
        calls: Its calls within the interval.
        asked: When it asked for the slot, or the earliest time at which it can have.
        start, end: The time in which it certainly had the slot, if there is one.
        until: The time at which it has released the slot at the latest.
    """

    caller: Request
    calls: list[Request]
    asked: int
    start: int
    end: int
    until: int

    @property
    def first(self) -> Request:
        return self.calls[0]

    @property
    def waits_in_a_call(self) -> bool:
        return self.asked == self.first.sent < self.start


class _Found(NamedTuple):
    uses: list[_Use]
    ceiling: Ceiling | None
    handover: int = 0

    @property
    def evidence(self) -> int:
        return 0 if self.ceiling is None else self.ceiling.evidence


def add_call_pools(held: Held, waits_for_worker: Callable[[Request], bool]) -> Held:
    """Add the pools that services use for their calls to other traced services."""
    found: list[tuple[str, _Found]] = []
    for service, callers, shifts in _find_callers(held.requests, _has_both_spans):
        pools = _find_pools(_list_callee_spans(callers), shifts, waits_for_worker)
        found += [(service, each) for each in pools]
    return _add_holds(held, found, "pool")


def add_semaphores(held: Held) -> Held:
    """Add the pools for such calls at which a request waits before its client's span begins."""
    found: list[tuple[str, _Found]] = []
    for service, callers, shifts in _find_callers(held.requests, _has_both_spans):
        uses = [use for each in callers for use in _list_client_spans(each)]
        found += [(service, each) for each in _find_pools(uses, shifts, lambda _: False)]
    return _add_holds(held, found, "pool")


def add_database_pools(held: Held, *, can_count: bool) -> Held:
    """Add the pools for services without spans; without `can_count`, their sizes stay unknown."""
    found: list[tuple[str, _Found]] = []
    for service, callers, shifts in _find_callers(held.requests, _is_statement):
        taken: set[Request] = set()  # a call belongs to one pool
        for database in _list_databases(callers):
            checkouts = [use for each in callers for use in _list_checkouts(each, database)]
            candidates = [checkouts] if checkouts else _list_borrowings(callers, database)
            best = _choose_best(candidates, shifts) if can_count else None
            if best is None and checkouts:
                best = _Found(checkouts, None)
            if best is not None:
                found.append((service, _drop_taken(best, taken)))
                taken.update(call for use in best.uses for call in use.calls)
    return _add_holds(held, found, "pool")


def add_locks(held: Held) -> Held:
    """Add the locks that a statement takes, and that are held until its transaction ends."""
    by_statement: dict[tuple[str, str], list[_Use]] = defaultdict(list)
    for caller in held.requests:
        if any(map(_is_statement, caller.calls)):
            for use in _list_statements(caller):
                by_statement[caller.service, use.first.target].append(use)

    locks = []
    for (service, _), uses in by_statement.items():
        # Statements of one name may touch different tables in different endpoints.
        for candidate in _list_whole_and_parts(uses, lambda use: use.caller.endpoint):
            best = _choose_best([candidate], None)
            # Any larger number is rather that of the pool around the statement.
            if best and best.ceiling and best.ceiling.number == 1:
                locks.append((service, best))
    locks.sort(key=lambda each: each[1].evidence, reverse=True)

    found = []
    locked: set[Request] = set()
    for service, lock in locks:
        callers = {use.caller for use in lock.uses}
        if locked.isdisjoint(callers):
            found.append((service, lock))
            locked |= callers
    return _add_holds(held, found, "lock")


def find_senders(requests: list[Request], services: set[str]) -> dict[Request, Sender]:
    """Return the senders of the calls to some services that have no span of a client.

    Such a call was sent at some time after its caller was ready for it.
    """
    senders = {}
    for caller in requests:
        calls = caller.calls
        if not calls or all(each.is_timed_by_caller for each in calls):
            continue
        for call, ready in zip(calls, _find_ready_times(caller), strict=True):
            if not call.is_timed_by_caller and call.service in services:
                kind = (caller.target, call.target, call is calls[0])
                senders[call] = Sender(call.sent - ready, kind)
    return senders


# -- The intervals ---------------------------------------------------------------------------------


def _find_callers(
    requests: list[Request], is_wanted: Callable[[Request], bool]
) -> Iterator[tuple[str, list[Request], dict[Request, int]]]:
    """Yield each service that makes wanted calls, with its requests and their shifts in time."""
    calling = {each.service for each in requests if any(map(is_wanted, each.calls))}
    real = [each for each in requests if each.has_span and each.holds is None]
    for service, own in group_by(real, attrgetter("service")).items():
        if service in calling and has_workers(own):
            callers, shifts = chain_queues(find_instances(own).queues)
            yield service, callers, dict(zip(callers, shifts.tolist(), strict=True))


def _list_callee_spans(callers: list[Request]) -> list[_Use]:
    """Return the callee's span of each call, with its retries, on the clock of the caller."""
    calls = []
    delays = []
    clocks = []
    for caller in callers:
        for attempts in _list_awaited_calls(caller):
            first = attempts[0]
            calls.append((caller, attempts))
            delays.append(first.start - first.sent)
            clocks.append((caller.instance, first.service, first.instance))
    if not calls:
        return []

    offsets = quickest(np.array(delays), number_labels(clocks)).tolist()
    uses = []
    for (caller, attempts), offset in zip(calls, offsets, strict=True):
        first, last = attempts[0], attempts[-1]
        start = min(first.start - offset, first.received)
        end = min(first.end - offset, first.received)
        uses.append(_Use(caller, attempts, first.sent, start, max(end, start), last.received))
    return uses


def _list_awaited_calls(caller: Request) -> list[list[Request]]:
    """Return the attempts of each call that has both spans and ended before its caller."""
    return [
        attempts
        for attempts in group_attempts(caller)
        if _has_both_spans(attempts[0]) and attempts[-1].received <= caller.end
    ]


def _list_client_spans(caller: Request) -> Iterator[_Use]:
    """Yield the client's span of each call, with its retries."""
    if not any(map(_has_both_spans, caller.calls)):
        return
    ready = dict(zip(caller.calls, _find_ready_times(caller), strict=True))
    for attempts in _list_awaited_calls(caller):
        first, end = attempts[0], attempts[-1].received
        yield _Use(caller, attempts, ready[first], first.sent, end, end)


def _has_both_spans(call: Request) -> bool:
    return call.has_span and call.has_workers and call.is_timed_by_caller and not call.is_detached


def _is_statement(call: Request) -> bool:
    return not call.has_span and call.has_workers and call.holds is None and not call.is_detached


def _list_databases(callers: list[Request]) -> list[str]:
    calls = (call for caller in callers for call in caller.calls)
    return list(dict.fromkeys(call.service for call in calls if _is_statement(call)))


def _locate_statements(caller: Request, database: str) -> list[int]:
    """Return the positions of the calls to a database; none if they need several connections."""
    places: list[int] = []
    previous = None
    for place, call in enumerate(caller.calls):
        if call.service != database or not _is_statement(call):
            continue
        if previous is not None and call.sent + TOLERANCE < previous.received:
            return []
        places.append(place)
        previous = call
    return places


def _make_use(caller: Request, first: int, last: int, asked: int, start: int) -> _Use:
    """Return the use that covers the calls from the position `first` to the position `last`."""
    calls = caller.calls[first : last + 1]
    later = caller.calls[last + 1 : last + 2]
    end = max(call.received for call in calls if not call.is_detached)
    until = later[0].sent if later else caller.end
    return _Use(caller, calls, asked, start, end, max(until, end))


def _list_checkouts(caller: Request, database: str) -> Iterator[_Use]:
    """Yield the time from each checkout to the last statement before the next one."""
    calls = caller.calls
    runs: list[list[int]] = []
    for place in _locate_statements(caller, database):
        if calls[place].is_checkout:
            runs.append([place])
        elif runs:
            runs[-1].append(place)
    for run in runs:
        checkout = calls[run[0]]
        if checkout.answer == "ok":
            yield _make_use(caller, run[0], run[-1], checkout.sent, checkout.received)


def _list_borrowings(callers: list[Request], database: str) -> list[list[_Use]]:
    """Return two candidates: each request borrows a connection, or each statement does."""
    per_request = []
    per_statement = []
    for caller in callers:
        places = _locate_statements(caller, database)
        if not places:
            continue
        ready = _find_ready_times(caller)
        for place in places:
            sent = caller.calls[place].sent
            per_statement.append(_make_use(caller, place, place, ready[place], sent))
        first, last = places[0], places[-1]
        per_request.append(_make_use(caller, first, last, ready[first], caller.calls[first].sent))
    if len(per_request) == len(per_statement):
        return [per_request]
    return [per_request, per_statement]


def _list_statements(caller: Request) -> Iterator[_Use]:
    """Yield the time from the first statement of each name to the last one in its database."""
    for database in _list_databases([caller]):
        places = _locate_statements(caller, database)
        seen = set()
        for place in places:
            call = caller.calls[place]
            if call.endpoint not in seen and not call.is_checkout:
                seen.add(call.endpoint)
                yield _make_use(caller, place, places[-1], call.sent, call.received)


def _find_ready_times(caller: Request) -> list[int]:
    """Return for each call when its caller had last received an answer, or had got its worker."""
    times = []
    ready = caller.begin
    pending: list[int] = []  # a heap of the times of answers
    for call in caller.calls:
        while pending and pending[0] <= call.sent + TOLERANCE:
            ready = max(ready, heappop(pending))
        times.append(min(ready, call.sent))
        if not call.is_detached:
            heappush(pending, call.received)
    return times


# -- Counting --------------------------------------------------------------------------------------


def _find_pools(
    uses: list[_Use], shifts: Mapping[Request, int], is_explained: Callable[[Request], bool]
) -> Iterator[_Found]:
    """Yield one pool for the calls to all services, or else those for single services."""
    for candidate in _list_whole_and_parts(uses, lambda use: use.first.service):
        ceiling = _find_ceiling(candidate, shifts)
        if ceiling is None:
            continue
        explained = sum(is_explained(use.first) for use in candidate)
        if np.count_nonzero(ceiling.waits) > _MORE_WAITS * explained:
            handover = _estimate_handover(candidate, ceiling)
            yield _Found(candidate, ceiling._replace(turnaround=0), handover)
            if candidate is uses:
                return


def _list_whole_and_parts(uses: list[_Use], key: Callable[[_Use], str]) -> list[list[_Use]]:
    """Return all uses together, and then those of each key if there are several."""
    parts = list(group_by(uses, key).values())
    return [uses, *parts] if len(parts) > 1 else parts


def _estimate_handover(uses: list[_Use], ceiling: Ceiling) -> int:
    """Return the part of the turnaround that the span of a call without a wait does not cover.

    A full pool may have to close a connection to one service and open one to another. Near its
    limit, nearly every call pays for that, although few of the recorded ones did.
    """
    starts, ends = column(uses, "start"), column(uses, "end")
    before = starts - column(uses, "asked") - ceiling.waits
    after = column(uses, "until") - ends
    handover = int(ceiling.turnaround - np.mean(before + after))
    mean_hold = np.mean(ends - starts)
    return handover if handover > _LEAST_HANDOVER * mean_hold else 0


def _choose_best(
    candidates: list[list[_Use]], shifts: Mapping[Request, int] | None
) -> _Found | None:
    """Return the candidate with the most evidence, released early or as late as possible."""
    found = []
    for uses in candidates:
        late = list(starmap(_release_late, zip_longest(uses, uses[1:])))
        found.append(_Found(uses, _find_ceiling(uses, shifts)))
        found.append(_Found(late, _find_ceiling(late, shifts)))
    best = max(found, key=lambda each: each.evidence)
    return best if best.ceiling else None


def _release_late(use: _Use, following: _Use | None) -> _Use:
    """Return a use that ends as late as possible, but before its request asks for a slot again.

    Otherwise, each statement of a loop would seem to wait for the one before it.
    """
    if following is not None and following.caller is use.caller:
        return use._replace(end=max(use.end, min(use.until, following.asked)))
    return use._replace(end=use.until)


def _find_ceiling(uses: list[_Use], shifts: Mapping[Request, int] | None) -> Ceiling | None:
    """Return the limit of each queue of a service; without `shifts`, that of all together."""
    if len(uses) <= FEWEST_WAITS:
        return None
    times: Numbers = np.array([(use.asked, use.start, use.end) for use in uses]).T
    if shifts is not None:
        times = times + [shifts[use.caller] for use in uses]
    kinds = number_labels((use.caller.endpoint, use.first.target) for use in uses)
    asked, starts, ends = times
    return find_ceiling_behind_senders(asked, starts, ends, kinds)


def _drop_taken(found: _Found, taken: set[Request]) -> _Found:
    """Return the uses without those that contain a call in `taken`."""
    is_free = np.array([taken.isdisjoint(use.calls) for use in found.uses])
    uses = list(compress(found.uses, is_free))
    ceiling = found.ceiling
    if ceiling is not None:
        ceiling = ceiling._replace(waits=ceiling.waits[is_free])
    return _Found(uses, ceiling)


# -- Holds -----------------------------------------------------------------------------------------


def _add_holds(held: Held, found: list[tuple[str, _Found]], word: str) -> Held:
    """Return copies of the requests in which the calls of each use are replaced by a hold."""
    if not found:
        return held
    copies = copy_requests(held.requests, lambda _: {})
    pools = dict(held.pools)
    taken = {*pools, *(each.service for each in held.requests)}
    holds = []
    for service, (uses, ceiling, handover) in found:
        if not uses:
            continue
        name = valid_name(f"{service}_{word}", taken)
        size = ceiling.number if ceiling else None
        pools[name] = InferredPool(service, size, is_lock=word == "lock", handover=handover)
        holds += _insert_holds(name, uses, ceiling, copies)
    requests = sorted([*copies.values(), *holds], key=lambda each: each.start)
    return Held(requests, pools)


def _insert_holds(
    name: str,
    uses: list[_Use],
    ceiling: Ceiling | None,
    copies: dict[Request, Request],
) -> list[Request]:
    """Put a hold in the place of the calls of each use, in the copies; return the holds."""
    waits = ceiling.waits.tolist() if ceiling else [0] * len(uses)
    after_end = _time_after_end(uses, ceiling)
    holds = {}  # by the first call of each
    inside: set[Request] = set()
    for use, wait in zip(uses, waits, strict=True):
        calls = [copies[call] for call in use.calls]
        copied = use._replace(caller=copies[use.caller], calls=calls)
        holds[copied.first] = _make_hold(copied, name, wait, after_end)
        inside.update(calls[1:])
    for caller in {copies[use.caller] for use in uses}:
        caller.calls = [holds.get(call, call) for call in caller.calls if call not in inside]
    return list(holds.values())


def _time_after_end(uses: list[_Use], ceiling: Ceiling | None) -> int:
    """Return for how long a slot is kept after the last call, as for a commit without a span.

    It is the part of the turnaround that the call which obtains the slot does not need.
    """
    if ceiling is None:
        return 0
    obtaining = [use.start - use.asked if use.waits_in_a_call else 0 for use in uses]
    without_waits = obtaining - ceiling.waits.clip(0, obtaining)
    needed = int(np.mean(without_waits))
    return max(ceiling.turnaround - needed, 0)


def _make_hold(use: _Use, name: str, wait: int, after_end: int) -> Request:
    """Return the hold of a use, and take the wait out of its first call, which is a copy."""
    caller, calls = use.caller, use.calls
    first, last = calls[0], calls[-1]
    if use.waits_in_a_call:
        start = first.sent
        if first.has_span:
            first.sent += max(min(wait, network_time(first)), 0)
        else:
            first.sent = first.start = first.begin = first.sent + wait
    else:
        start = first.sent - wait
    end = use.until if first.has_span else min(use.end + after_end, use.until)
    has_failed = last.answer != "ok" and caller.outcome != "ok"
    # Holds around single calls are kept apart, so that the readable form sees what they call.
    around = f" {first.target}" if first.has_span else ""
    return replace(
        caller,
        endpoint=f"{caller.endpoint} {name}{around}",
        holds=name,
        calls=calls,
        sent=start,
        start=start,
        begin=first.sent,
        end=end,
        received=end,
        outcome=caller.outcome if has_failed else "ok",
        answer="error" if has_failed else "ok",
        is_root=False,
        is_detached=False,
        is_timed_by_caller=True,
    )
