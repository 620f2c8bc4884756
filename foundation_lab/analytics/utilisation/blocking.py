"""Measures what the holders of a resource wait for while it has a queue."""

from __future__ import annotations

from typing import Final, NamedTuple

import numpy as np

from foundation_lab.analytics.utilisation.actors import Requesters
from foundation_lab.analytics.utilisation.history import (
    PAUSED,
    RATE_LIMITER,
    WITHOUT_SLOTS,
    Array,
    Integral,
    UsageHistory,
    ratio,
    rounding_error,
)
from foundation_lab.recording.simpy_processes.arrays import keys
from foundation_lab.telemetry.resource_facts import HOLDING
from foundation_lab.telemetry.store_facts import QUEUE

NEGLIGIBLE: Final = 0.05
"""Waiting does not matter if it is less than this share of the time that it is a part of."""

_SAMPLE_COUNT: Final = 200
"""A utilisation is sampled at this many instants, for a standard error of at most 3.5 points."""

_LEAST_USE_OF_A_SUPPLY: Final = 0.75
"""Holders that wait for a supply for the rest of their time are starved, even without a backlog."""

_MOST_PAIRS: Final = 1_000_000
"""If there are more pairs of a hold and a wait than this, only a sample of the holds is used."""


class Blocker(NamedTuple):
    """A resource that the holders of another resource use while the latter is full.

    Attributes:
        inner: The index of the resource that they use.
        blocked: The fraction of their time that they spend waiting for it.
        utilisation: Its utilisation at those times.
        own_share: The fraction of that utilisation which is due to them, and not to other users.
    """

    inner: int
    blocked: float
    utilisation: float
    own_share: float = 1

    @property
    def own_utilisation(self) -> float:
        """The fraction that they use of the capacity that other users leave.

        If they keep a disk 6 % busy and others keep it 88 % busy, they use half of the 12 % that is
        left. So they could double their throughput, although the disk is 94 % busy.
        """
        own = self.utilisation * self.own_share
        return own / (own + 1 - self.utilisation) if self.utilisation < 1 else self.utilisation


def lacks_slots(history: UsageHistory) -> Array:
    """Return for each step whether more slots would help. In a paused queue, they would not."""
    steps = history.steps
    is_shared = np.array([each.is_shared for each in history.resources], bool)
    any_wait_counts = (is_shared | history.having("resource"))[steps.resource]
    has_slots = ~history.having(*WITHOUT_SLOTS)[steps.resource]
    is_short = has_slots & (steps.is_full | (any_wait_counts & (steps.waiting > 0)))
    is_held_back = (steps.waiting > 0) & (steps.level > 0)
    is_short |= history.with_hidden_limits()[steps.resource] & is_held_back
    return np.asarray(is_short | history.having(RATE_LIMITER)[steps.resource])


def links_of_holders(
    history: UsageHistory,
    period: tuple[float, float],
    requesters: Requesters,
    may_be_blocked: Array,
) -> dict[int, list[Blocker]]:
    """For each resource that may be blocked, return the resources that its holders wait for.

    Time is weighted by the length of the outer resource's queue.
    """
    who = requesters.of_spans
    steps, spans, size = history.steps, history.spans, len(history.resources)
    # Others may turn requests away, but the workers of an empty queue are idle, whatever they do.
    least = ~history.in_role(QUEUE)[steps.resource]
    weight = Integral(steps, lacks_slots(history) * np.maximum(steps.waiting, least), *period)
    holds = np.flatnonzero((spans.phase == HOLDING) & may_be_blocked[spans.resource] & (who >= 0))
    # A request on shared cores waits for a part of its hold. Publishers do not wait for consumers.
    is_shared = np.array([each.is_shared for each in history.resources])
    queued = history.integrals(steps.waiting, *period)
    slowed = ratio(queued, queued + history.integrals(steps.level, *period))
    is_wait = (spans.phase < HOLDING) | (spans.phase == PAUSED)
    waiting = np.where(is_wait, 1, np.nan_to_num(slowed * is_shared)[spans.resource])
    waits = np.flatnonzero(
        (waiting > 0) & ~history.having("consumers")[spans.resource] & (who >= 0)
    )
    every_hold = holds
    holds, place, wait = _waits_during_holds(
        history, requesters, holds, waits, rounding_error(*period)
    )

    # For each pair of resources, find the fraction of the holding time that is spent waiting.
    holders = spans.resource[holds]
    held = weight.between(holders, spans.start[holds], spans.end[holds])
    until = np.minimum(spans.end[wait], spans.end[holds][place])
    blocked = waiting[wait] * weight.between(holders[place], spans.start[wait], until)
    in_parallel = ratio(np.bincount(place, blocked, len(holds)), held)
    blocked /= np.fmax(in_parallel, 1)[place]  # parallel waits cannot exceed their hold
    pairs, pair = np.unique(holders[place] * size + spans.resource[wait], return_inverse=True)
    outer, inner = np.divmod(pairs, size)
    shares = ratio(np.bincount(pair, blocked, len(pairs)), history.sums(holders, held)[outer])

    # A supply has something to spare only while its users have no backlog.
    backlog = history.integrals(steps.waiting > 0, *period) / (period[1] - period[0])
    utilisations = np.where(
        (history.having(*WITHOUT_SLOTS) & ~history.with_hidden_limits())[inner],
        backlog[outer].clip(min=_LEAST_USE_OF_A_SUPPLY),
        _inner_utilisations(history, weight, outer, inner),
    )
    found: dict[int, list[Blocker]] = {}
    columns = (each.tolist() for each in (outer, inner, np.nan_to_num(shares), utilisations))
    for holder, *fields in zip(*columns, strict=True):
        link = Blocker(*fields)
        if link.blocked >= NEGLIGIBLE:  # no other link can be a cause, and this is costly
            own = every_hold[spans.resource[every_hold] == holder]
            link = link._replace(own_share=_own_share(history, requesters, weight, own, link.inner))
        found.setdefault(holder, []).append(link)
    return found


def links_of_supplies(
    history: UsageHistory, period: tuple[float, float], who: Array, queues: Array
) -> dict[int, Blocker]:
    """Return, for each store or container without slots, the resource that its suppliers need.

    The suppliers are those that put while others wait to get, or that get while others wait to put.

    Args:
        history: The use of all resources.
        period: The start and the end.
        who: The requester of each span.
        queues: The size of each resource's queue; if suppliers hold several, the longest is taken.
    """
    spans, steps = history.spans, history.steps
    by_queue = queues.argsort(kind="stable")
    rank = np.where(queues > 0, by_queue.argsort(), -1)
    is_hold = (spans.phase == HOLDING) & (who >= 0)
    held = np.full(who.max(initial=0) + 2, -1)
    np.maximum.at(held, who[is_hold], rank[spans.resource[is_hold]])

    # The puts and the gets of a queue belong to two resources of one name.
    _, store = np.unique([each.name for each in history.resources], return_inverse=True)
    needed = np.full((len(store), 2), -1)
    is_request = (spans.phase < HOLDING) & (spans.request >= 0)  # not the wait of an item
    asks = spans.take(is_request)
    np.maximum.at(needed, (store[asks.resource], 1 * asks.is_put), held[who[is_request]])
    is_empty = history.sums(asks.resource, np.where(asks.is_put, -1, 1) * asks.lengths(*period)) > 0
    of_suppliers = needed[store, 1 * is_empty]
    outer = np.flatnonzero(history.having(*WITHOUT_SLOTS) & (of_suppliers >= 0))
    inner = by_queue[of_suppliers[outer]]
    weight = Integral(steps, steps.waiting, *period)
    utilisations = _inner_utilisations(history, weight, outer, inner)
    columns = (each.tolist() for each in (outer, inner, utilisations))
    return {supply: Blocker(used, 0, busy) for supply, used, busy in zip(*columns, strict=True)}


def _own_share(
    history: UsageHistory, requesters: Requesters, weight: Integral, holds: Array, inner: int
) -> float:
    """Return the fraction of the inner resource's use that began within holds of an outer one."""
    spans = history.spans
    uses = np.flatnonzero((spans.phase == HOLDING) & (spans.resource == inner))
    known = uses[requesters.of_spans[uses] >= 0]
    searched, _, own = _waits_during_holds(
        history, requesters, holds, known, rounding_error(*weight.period)
    )

    def time_of(chosen: Array) -> float:
        outer = np.full(len(chosen), spans.resource[holds[0]])
        return float(weight.between(outer, spans.start[chosen], spans.end[chosen]).sum())

    if not (own_time := time_of(np.unique(own))):  # a supply or a rate limiter is not held
        return 1
    return min(own_time * len(holds) / len(searched) / time_of(uses), 1)


def _inner_utilisations(
    history: UsageHistory, weight: Integral, outer: Array, inner: Array
) -> Array:
    """Return the utilisation of each inner resource, sampled while its outer one lacks slots."""
    steps = history.steps
    instants = weight.times_of(outer, (np.arange(_SAMPLE_COUNT) + 0.5) / _SAMPLE_COUNT)
    sampled = steps.at(inner.repeat(_SAMPLE_COUNT), instants)
    in_use = np.nan_to_num(ratio(steps.level[sampled], steps.slots[sampled]))
    in_use[steps.capacity[sampled] == 0] = 1
    in_use[history.with_hidden_limits()[steps.resource[sampled]] & (steps.waiting[sampled] > 0)] = 1
    return np.asarray(in_use.reshape(-1, _SAMPLE_COUNT).mean(axis=1))


def _waits_during_holds(
    history: UsageHistory, requesters: Requesters, holds: Array, waits: Array, error: float
) -> tuple[Array, Array, Array]:
    """Return the waits for other resources that the holders began during each hold.

    Returns:
        The holds that were searched, and two arrays with an entry for each wait that was found:
        the position of its hold in the first array, and its own index in the spans.
    """
    spans, who = history.spans, requesters.of_spans
    is_searched = np.isin(requesters.handed_over, holds)
    # There is a row for each holder of each hold.
    row_holds = np.append(holds, requesters.handed_over[is_searched])
    holders = np.append(who[holds], requesters.carriers[is_searched])
    waits = waits[np.lexsort((spans.start[waits], who[waits]))]
    of_waits = keys(who[waits], spans.start[waits])
    first = of_waits.searchsorted(keys(holders, spans.start[row_holds] - error))
    counts = (of_waits.searchsorted(keys(holders, spans.end[row_holds] - error)) - first).clip(0)
    stride = int(counts.sum()) // _MOST_PAIRS + 1
    holds = holds[spans.resource[holds].argsort(kind="stable")[::stride]]
    place_of_span = np.full(len(who), -1)
    place_of_span[holds] = np.arange(len(holds))
    counts[place_of_span[row_holds] < 0] = 0

    row = np.arange(len(row_holds)).repeat(counts)
    rank_within_row = np.arange(len(row)) - (counts.cumsum() - counts)[row]
    wait, hold = waits[first[row] + rank_within_row], row_holds[row]
    is_other = spans.resource[wait] != spans.resource[hold]
    # Before and after its part of a hold, a worker waits for its next job, which delays no one.
    is_idle = history.having(*WITHOUT_SLOTS)[spans.resource[wait]] & np.isin(
        hold, requesters.handed_over
    )
    is_blocked = is_other & ~is_idle
    return holds, place_of_span[hold[is_blocked]], wait[is_blocked]
