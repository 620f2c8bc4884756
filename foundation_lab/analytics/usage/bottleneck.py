"""The bottleneck: the resource whose enlargement saves the most waiting.

By Little's law, the longest mean queue causes the most waiting. But a resource may be full only
because its holders wait for another one, as patients keep a cubicle until a bed is free. So each
queue is followed to its cause. Suppose that, while A has a queue, its holders spend a share *b* of
their time in other queues, and that B has the utilisation *u*. More of A can raise the throughput
by a factor of 1 / *u* at most, and the end of those queues by 1 / (1 - *b*). If the second is
larger, the queue of A counts for B.

A store is never the bottleneck, because those that wait for its items may be idle workers.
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
"""A rejection weighs as much as a wait of this many holds. A loss of 0.5 % is then `NEGLIGIBLE`."""

_NEARLY_FULL: Final = 0.9
"""A resource with this utilisation lets the throughput rise by a ninth at most."""

_INSTANTS: Final = 200
"""The instants at which a utilisation is sampled; its standard error is at most 3.5 points."""

_MOST_PAIRS: Final = 1_000_000
"""The pairs of a hold and a wait that are compared. Beyond this, a sample of the holds is used."""

_CALL_NOTHING: Final = ("backend", "event_loop", "cores", "serial")


class Link(NamedTuple):
    """A resource that the holders of another one use, while that one is full.

    Attributes:
        inner: The number of the resource that they use.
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
        waits_for: For each resource whose queue is due to another one, the name of that.
        clauses: What else a reader must know; without a resource, why the bottleneck is unknown.
    """

    resource: str | None = None
    waits_for: dict[str, str] = {}
    clauses: tuple[str, ...] = ()


def find_bottleneck(
    history: History,
    figures: Figures,
    period: tuple[float, float],
    requesters: Callable[[], Array | None],
) -> Bottleneck:
    """Return the bottleneck of a period.

    Args:
        history: The history.
        figures: Its figures in the period.
        period: The start and the end.
        requesters: Returns who made the request of each span, as a number that is negative if that
            is unknown; or ``None`` if the recording does not say.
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
    may_be_blocked = matters & ~history.having(*_CALL_NOTHING)
    if may_be_blocked.any() and len(names) > 1:
        who = requesters()
        if who is not None and (who[may_be_blocked[history.spans.resource]] >= 0).any():
            links = _links(history, figures, period, who, may_be_blocked)
        elif matters.sum() > 1:
            clauses.append("the recording does not say whether its holders wait for another one")
    has_slots = ~history.having(*WITHOUT_SLOTS)
    causes = {outer: cause for outer, own in links.items() if (cause := _cause(own, has_slots))}
    roots = np.array([_root(each, causes) for each in range(len(names))])
    found = int(history.sums(roots, np.where(matters, pressure, 0)).argmax())

    if behind := [each for each in causes if roots[each] == found]:
        outer = max(behind, key=lambda each: pressure[each])
        clause = f"{names[outer]} is full because {_waiting(causes[outer], names)}"
        is_direct = causes[outer].inner == found
        clauses.append(clause if is_direct else f"{clause}, which {names[found]} holds up")
    if found not in causes:
        clauses += _limits(names[found], links.get(found, []), names, has_slots)
    waits_for = {names[outer]: names[link.inner] for outer, link in causes.items()}
    return Bottleneck(names[found], waits_for, tuple(clauses))


def _is_short(history: History) -> Array:
    """Return for each step whether slots are lacking; not so in a paused queue, for example."""
    steps = history.steps
    is_shared = np.array([each.is_shared for each in history.resources], bool)
    any_wait_counts = (is_shared | history.having("resource"))[steps.resource]
    has_slots = ~history.having(*WITHOUT_SLOTS)[steps.resource]
    return np.asarray(has_slots & (steps.is_full | (any_wait_counts & (steps.waiting > 0))))


def _pressure(history: History, figures: Figures, first: float, last: float) -> Array:
    """Return the mean number of requests that wait because each resource lacks slots."""
    steps, spans, is_short = history.steps, history.spans, _is_short(history)
    waited = history.sums(steps.resource, steps.waiting * is_short * steps.lengths(first, last))
    is_rejected = (spans.phase == WITHDRAWN) & (spans.length == 0)
    is_rejected &= ~history.having(*OF_SIMPY)[spans.resource]
    rejected = spans.take(is_rejected & (spans.end >= first) & (spans.end <= last))
    when = steps.at(rejected.resource, rejected.end + rounding_error(first, last))
    hold = np.where(np.isnan(figures["mean_hold"]), last - first, figures["mean_hold"])
    lost = history.sums(rejected.resource, is_short[when]) * _HOLDS_PER_REJECTION * hold
    return ratio(waited + lost, np.full(len(waited), last - first))


def _links(
    history: History, figures: Figures, period: tuple[float, float], who: Array, outers: Array
) -> dict[int, list[Link]]:
    """Return what the holders of some resources use. Times weigh by the length of the queue."""
    steps, spans, size = history.steps, history.spans, len(history.resources)
    weight = Integral(steps, _is_short(history) * np.maximum(steps.waiting, 1), *period)
    holds = np.flatnonzero((spans.phase == HOLDING) & outers[spans.resource] & (who >= 0))
    # A request on shared cores waits for a part of its hold. Publishers do not wait for consumers.
    is_shared = np.array([each.is_shared for each in history.resources])
    slowed = ratio(figures["mean_queue"], figures["mean_queue"] + figures["mean_level"])
    waiting = np.where(spans.phase < HOLDING, 1, np.nan_to_num(slowed * is_shared)[spans.resource])
    waits = np.flatnonzero(
        (waiting > 0) & ~history.having("consumers")[spans.resource] & (who >= 0)
    )
    holds, place, wait = _nested(history, who, holds, waits, rounding_error(*period))

    holders = spans.resource[holds]
    held = weight.between(holders, spans.start[holds], spans.end[holds])
    until = np.minimum(spans.end[wait], spans.end[holds][place])
    blocked = waiting[wait] * weight.between(holders[place], spans.start[wait], until)
    in_parallel = ratio(np.bincount(place, blocked, len(holds)), held)
    blocked /= np.fmax(in_parallel, 1)[place]
    keys, link = np.unique(holders[place] * size + spans.resource[wait], return_inverse=True)
    outer, inner = np.divmod(keys, size)
    shares = ratio(np.bincount(link, blocked, len(keys)), history.sums(holders, held)[outer])

    instants = weight.times_of(outer, (np.arange(_INSTANTS) + 0.5) / _INSTANTS)
    sampled = steps.at(inner.repeat(_INSTANTS), instants)
    in_use = np.nan_to_num(ratio(steps.level[sampled], steps.slots[sampled]))
    in_use[steps.capacity[sampled] == 0] = 1
    utilisations = in_use.reshape(-1, _INSTANTS).mean(axis=1)
    found: dict[int, list[Link]] = {}
    columns = (each.tolist() for each in (outer, inner, np.nan_to_num(shares), utilisations))
    for holder, *fields in zip(*columns, strict=True):
        found.setdefault(holder, []).append(Link(*fields))
    return found


def _nested(
    history: History, who: Array, holds: Array, waits: Array, error: float
) -> tuple[Array, Array, Array]:
    """Return the waits for other resources that a requester began during each of its holds.

    Returns:
        The holds that were searched; and for each pair the place of its hold in them, and its wait.
    """
    spans = history.spans
    waits = waits[np.lexsort((spans.start[waits], who[waits]))]
    keys = pairs(who[waits], spans.start[waits])
    first = keys.searchsorted(pairs(who[holds], spans.start[holds] - error))
    counts = (keys.searchsorted(pairs(who[holds], spans.end[holds] - error)) - first).clip(0)
    stride = int(counts.sum()) // _MOST_PAIRS + 1
    sample = spans.resource[holds].argsort(kind="stable")[::stride]
    holds, first, counts = holds[sample], first[sample], counts[sample]
    place = np.arange(len(holds)).repeat(counts)
    wait = waits[first[place] + np.arange(len(place)) - (counts.cumsum() - counts)[place]]
    is_other = spans.resource[wait] != spans.resource[holds][place]
    return holds, place[is_other], wait[is_other]


def _cause(links: list[Link], has_slots: Array) -> Link | None:
    """Return the resource that limits the holders more than their own one does, if any."""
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


def _limits(name: str, links: list[Link], names: list[str], has_slots: Array) -> list[str]:
    """Return a clause on what would limit the gain from enlarging the bottleneck, if anything."""
    for link in links:
        if not has_slots[link.inner] and link.blocked > 1 - link.blocked:
            return [f"but {_waiting(link, names)}, so more of {name} may not help"]
        if has_slots[link.inner] and link.utilisation >= _NEARLY_FULL:
            other, busy = names[link.inner], share_text(link.utilisation)
            return [f"its holders also need {other}, which is {busy} busy then, so enlarge both"]
    return []


def _waiting(link: Link, names: list[str]) -> str:
    share = share_text(round(link.blocked, 2))
    return f"its holders spend {share} of their time in the queue of {names[link.inner]}"
