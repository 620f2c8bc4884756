"""The bottleneck: the resource whose enlargement saves the most waiting.

By Little's law, the longest mean queue causes the most waiting. But a resource may be full only
because its holders wait for another one, as patients keep a cubicle until a bed is free. So each
queue is followed to its cause.

Suppose that, while A has a queue, its holders spend a share *b* of their time in other queues,
among them that of B, whose utilisation is *u*. Enlarging A can raise the throughput by a factor of
at most 1 / *u*, because B is then saturated. Removing the other queues raises it by 1 / (1 - *b*).
If the second factor is larger, the queue of A is attributed to B.

The holders of a resource include the processes to which a hold was handed over. A store can be the
bottleneck only as a pool or a queue, which `of_stores` gives slots.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, NamedTuple

import msgspec
import numpy as np

from foundation_lab.analytics.usage.figures import Figures
from foundation_lab.analytics.usage.history import (
    OF_SIMPY,
    WITHOUT_SLOTS,
    Array,
    History,
    Integral,
    pairs,
    ratio,
    rounding_error,
)
from foundation_lab.formatting import share_text
from foundation_lab.telemetry.resource_facts import HOLDING, WITHDRAWN

NEGLIGIBLE: Final = 0.05
"""Waiting does not matter if it is less than this share of the time for which slots are held."""

_HOLDS_PER_REJECTION: Final = 10
"""A rejection counts as a wait of this many mean holding times. A rejection rate of 0.5 % then just
reaches `NEGLIGIBLE`."""

_NEARLY_FULL: Final = 0.9
"""A resource with this utilisation lets the throughput rise by a ninth at most."""

_SAMPLE_COUNT: Final = 200
"""A utilisation is sampled at this many instants, for a standard error of at most 3.5 points."""

_MOST_PAIRS: Final = 1_000_000
"""If there are more pairs of a hold and a wait than this, only a sample of the holds is used."""

_LEAF_KINDS: Final = ("backend", "event_loop", "cores", "serial")
"""These kinds of resource call no others, so their holders never wait in another queue."""


class Requesters(NamedTuple):
    """On whose behalf the waits and holds of a history took place, as numbers.

    Attributes:
        of_spans: The requester of each span; negative if it is unknown.
        handed_over: The spans of the holds that others carried on, once for each of them.
        carriers: Those others.
    """

    of_spans: Array
    handed_over: Array = np.empty(0, np.int64)
    carriers: Array = np.empty(0, np.int64)


class Link(NamedTuple):
    """A resource that the holders of another one use, while that one is full.

    Attributes:
        inner: The index of the resource that they use.
        blocked: The share of their time for which they wait for it.
        utilisation: Its utilisation at those times.
    """

    inner: int
    blocked: float
    utilisation: float


class Bottleneck(msgspec.Struct, frozen=True):
    """The result of the search.

    Attributes:
        resource: The name of the bottleneck; ``None`` if no waiting matters.
        waits_for: Maps each resource whose queue is caused by another resource to that resource.
        clauses: Remarks for the reader; if `resource` is ``None``, the reason why it is unknown.
    """

    resource: str | None = None
    waits_for: dict[str, str] = {}
    clauses: tuple[str, ...] = ()


def find_bottleneck(
    history: History,
    figures: Figures,
    period: tuple[float, float],
    requesters: Callable[[], Requesters | None],
) -> Bottleneck:
    """Return the bottleneck of a period.

    Args:
        history: The use of all resources.
        figures: Its figures in the period.
        period: The start and the end.
        requesters: Returns the requesters, or ``None`` if the recording does not state them.
    """
    names = [each.name for each in history.resources]
    pressure = _pressure(history, figures, *period)
    matters = (pressure > 0) & (pressure >= NEGLIGIBLE * figures["mean_level"])
    clauses = []
    is_unknown = np.isnan(figures["requests"]) | (
        np.isnan(figures["capacity"]) & (figures["mean_wait"] > NEGLIGIBLE * figures["mean_hold"])
    )
    if is_unknown.any():
        name = names[is_unknown.argmax()]
        return Bottleneck(None, {}, (f"the recording does not say how busy {name} was",))
    if not matters.any():
        return Bottleneck()

    links: dict[int, list[Link]] = {}
    may_be_blocked = matters & ~history.having(*_LEAF_KINDS)
    if may_be_blocked.any() and len(names) > 1:
        who = requesters()
        if who is not None and (who.of_spans[may_be_blocked[history.spans.resource]] >= 0).any():
            links = _links(history, figures, period, who, may_be_blocked)
        elif matters.sum() > 1:
            clauses.append("the recording does not say whether its holders wait for another one")
    has_slots = ~history.having(*WITHOUT_SLOTS)
    causes = {outer: cause for outer, own in links.items() if (cause := _cause(own, has_slots))}
    roots = np.array([_root(each, causes) for each in range(len(names))])
    found = int(history.sums(roots, np.where(matters, pressure, 0)).argmax())

    if behind := [each for each in causes if roots[each] == found]:
        outer = max(behind, key=lambda each: pressure[each])
        clause = f"{names[outer]} is full because {_waiting_text(causes[outer], names)}"
        is_direct = causes[outer].inner == found
        clauses.append(clause if is_direct else f"{clause}, which {names[found]} holds up")
    if found not in causes:
        clauses += _caveats(names[found], links.get(found, []), names, has_slots)
    waits_for = {names[outer]: names[link.inner] for outer, link in causes.items()}
    return Bottleneck(names[found], waits_for, tuple(clauses))


def _lacks_slots(history: History) -> Array:
    """Return for each step whether more slots would help. In a paused queue, they would not."""
    steps = history.steps
    is_shared = np.array([each.is_shared for each in history.resources], bool)
    any_wait_counts = (is_shared | history.having("resource"))[steps.resource]
    has_slots = ~history.having(*WITHOUT_SLOTS)[steps.resource]
    return np.asarray(has_slots & (steps.is_full | (any_wait_counts & (steps.waiting > 0))))


def _pressure(history: History, figures: Figures, first: float, last: float) -> Array:
    """Return the mean number of requests that wait because each resource lacks slots."""
    steps, spans, lacks_slots = history.steps, history.spans, _lacks_slots(history)
    waited = history.sums(steps.resource, steps.waiting * lacks_slots * steps.lengths(first, last))
    is_rejected = (spans.phase == WITHDRAWN) & (spans.length == 0)
    is_rejected &= ~history.having(*OF_SIMPY)[spans.resource]
    rejected = spans.take(is_rejected & (spans.end >= first) & (spans.end <= last))
    when = steps.at(rejected.resource, rejected.end + rounding_error(first, last))
    hold = np.where(np.isnan(figures["mean_hold"]), last - first, figures["mean_hold"])
    lost = history.sums(rejected.resource, lacks_slots[when]) * _HOLDS_PER_REJECTION * hold
    return ratio(waited + lost, np.full(len(waited), last - first))


def _links(
    history: History,
    figures: Figures,
    period: tuple[float, float],
    requesters: Requesters,
    may_be_blocked: Array,
) -> dict[int, list[Link]]:
    """Return, for each resource that may be blocked, the resources that its holders wait for.

    Each moment is weighted by the length of the outer resource's queue.
    """
    who = requesters.of_spans
    steps, spans, size = history.steps, history.spans, len(history.resources)
    weight = Integral(steps, _lacks_slots(history) * np.maximum(steps.waiting, 1), *period)
    holds = np.flatnonzero((spans.phase == HOLDING) & may_be_blocked[spans.resource] & (who >= 0))
    # A request on shared cores waits for a part of its hold. Publishers do not wait for consumers.
    is_shared = np.array([each.is_shared for each in history.resources])
    slowed = ratio(figures["mean_queue"], figures["mean_queue"] + figures["mean_level"])
    waiting = np.where(spans.phase < HOLDING, 1, np.nan_to_num(slowed * is_shared)[spans.resource])
    waits = np.flatnonzero(
        (waiting > 0) & ~history.having("consumers")[spans.resource] & (who >= 0)
    )
    holds, place, wait = _waits_during_holds(
        history, requesters, holds, waits, rounding_error(*period)
    )

    # Find the share of the holding time that is spent waiting, for each pair of resources.
    holders = spans.resource[holds]
    held = weight.between(holders, spans.start[holds], spans.end[holds])
    until = np.minimum(spans.end[wait], spans.end[holds][place])
    blocked = waiting[wait] * weight.between(holders[place], spans.start[wait], until)
    in_parallel = ratio(np.bincount(place, blocked, len(holds)), held)
    blocked /= np.fmax(in_parallel, 1)[place]  # parallel waits cannot exceed their hold
    keys, link = np.unique(holders[place] * size + spans.resource[wait], return_inverse=True)
    outer, inner = np.divmod(keys, size)
    shares = ratio(np.bincount(link, blocked, len(keys)), history.sums(holders, held)[outer])

    utilisations = _inner_utilisations(history, weight, outer, inner)
    found: dict[int, list[Link]] = {}
    columns = (each.tolist() for each in (outer, inner, np.nan_to_num(shares), utilisations))
    for holder, *fields in zip(*columns, strict=True):
        found.setdefault(holder, []).append(Link(*fields))
    return found


def _inner_utilisations(history: History, weight: Integral, outer: Array, inner: Array) -> Array:
    """Return the utilisation of each inner resource, sampled while its outer one lacks slots."""
    steps = history.steps
    instants = weight.times_of(outer, (np.arange(_SAMPLE_COUNT) + 0.5) / _SAMPLE_COUNT)
    sampled = steps.at(inner.repeat(_SAMPLE_COUNT), instants)
    in_use = np.nan_to_num(ratio(steps.level[sampled], steps.slots[sampled]))
    in_use[steps.capacity[sampled] == 0] = 1
    return np.asarray(in_use.reshape(-1, _SAMPLE_COUNT).mean(axis=1))


def _waits_during_holds(
    history: History, requesters: Requesters, holds: Array, waits: Array, error: float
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
    keys = pairs(who[waits], spans.start[waits])
    first = keys.searchsorted(pairs(holders, spans.start[row_holds] - error))
    counts = (keys.searchsorted(pairs(holders, spans.end[row_holds] - error)) - first).clip(0)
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


def _cause(links: list[Link], has_slots: Array) -> Link | None:
    """Return the link to a resource that limits the throughput more than the held one, if any."""
    links = [each for each in links if has_slots[each.inner]]
    unblocked = 1 - sum(each.blocked for each in links)
    limits = [each for each in links if each.blocked >= NEGLIGIBLE and each.utilisation > unblocked]
    return max(limits, key=lambda each: each.blocked, default=None)


def _root(resource: int, causes: dict[int, Link]) -> int:
    """Return the end of a chain of causes; in a cycle, the first resource that recurs."""
    seen = set()
    while resource in causes and resource not in seen:
        seen.add(resource)
        resource = causes[resource].inner
    return resource


def _caveats(name: str, links: list[Link], names: list[str], has_slots: Array) -> list[str]:
    """Return a clause on what would limit the gain from enlarging the bottleneck, if anything."""
    for link in links:
        if not has_slots[link.inner] and link.blocked > 1 - link.blocked:
            return [f"but {_waiting_text(link, names)}, so more of {name} may not help"]
        if has_slots[link.inner] and link.utilisation >= _NEARLY_FULL:
            other, busy = names[link.inner], share_text(link.utilisation)
            return [f"its holders also need {other}, which is {busy} busy then, so enlarge both"]
    return []


def _waiting_text(link: Link, names: list[str]) -> str:
    share = share_text(round(link.blocked, 2))
    return f"its holders spend {share} of their time in the queue of {names[link.inner]}"
