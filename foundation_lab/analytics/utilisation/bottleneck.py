"""Finds the bottleneck, which is the resource whose enlargement would save the most time.

Each queue is charged to whatever limits it. That is its own resource, unless the holders are
blocked or starved. Suppose that while A has a queue, its holders spend a fraction *b* of their time
waiting, say for B, whose utilisation is *u*. Enlarging A can raise throughput by a factor of at
most 1 / *u*, because B is then saturated. Removing the holders' waits raises it by 1 / (1 - *b*).
If the second factor is larger, A's queue is charged to B. If B is a supply, such as a stock or an
empty queue, the charge moves on to a nearly full resource that its suppliers need. The resource
with the largest charge is the bottleneck, provided that slots can be added to it and that the
charge is a substantial fraction of the time that work spends in the system.

If A could not keep up even without those waits, no change to B ends its backlog. The question is
then only how much more B can serve, so *u* becomes A's share of what B's other users leave.

The largest charge is only an estimate of the largest saving, so no resource is named if other
evidence points elsewhere. See `_other_suspect`.

`blocking` measures *b* and *u*, and `time_in_system` measures that total time. `other_waits` adds
the waits that appear at no resource, such as those for a supply without suppliers.
`custom_services` adds the calls to services that do not say how long their jobs wait.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Final, NamedTuple

import msgspec
import numpy as np

from foundation_lab.analytics.utilisation.actors import Requesters
from foundation_lab.analytics.utilisation.blocking import (
    NEGLIGIBLE,
    Blocker,
    lacks_slots,
    links_of_holders,
    links_of_supplies,
)
from foundation_lab.analytics.utilisation.history import (
    OF_SIMPY,
    RATE_LIMITER,
    WITHOUT_SLOTS,
    Array,
    UsageHistory,
    UsedResource,
    ratio,
    rounding_error,
)
from foundation_lab.analytics.utilisation.statistics import Figures
from foundation_lab.analytics.utilisation.time_in_system import TimeInSystem
from foundation_lab.prose import code
from foundation_lab.recording.calls.roles import leaf_kinds, resource_kinds
from foundation_lab.telemetry.resource_facts import GRANTED, UNDECLARED, WAITING, WITHDRAWN
from foundation_lab.telemetry.store_facts import QUEUE
from foundation_lab.units.formatting import share_text

_SERVICES_PER_REJECTION: Final = 10
"""A rejection counts as a wait of this many mean service times. A rejection rate of 0.5 % then just
reaches `NEGLIGIBLE`."""

_NEARLY_FULL: Final = 0.9
"""A resource with this utilisation lets the throughput rise by a ninth at most."""

_LEAF_KINDS: Final = ("cores", "serial", RATE_LIMITER, *WITHOUT_SLOTS)
"""The kinds of resource other than servers whose holders cannot wait in another queue."""


class Bottleneck(msgspec.Struct, frozen=True):
    """The result of the search.

    Attributes:
        resource: The name of the bottleneck; ``None`` if there is none.
        waits_for: Maps each resource whose queue is caused by another resource to that resource.
        clauses: Remarks for the reader; if `resource` is ``None``, the reason why it is unknown.
        share: The share of the time in the system that is spent in the waits that it causes;
            ``None`` if the recording does not say when work began and ended.
        chain: The one of the `clauses` that says who else it holds up. JSON omits it.
    """

    resource: str | None = None
    waits_for: dict[str, str] = {}
    clauses: tuple[str, ...] = ()
    share: float | None = None
    chain: str | None = None


class _Evidence(NamedTuple):
    """What is known of each resource, and the amount of lost time that is `negligible`."""

    queues: Array
    causes: dict[int, Blocker]
    utilisations: Array
    negligible: float


def unknown_use(history: UsageHistory, figures: Figures) -> Bottleneck | None:
    """Return an unknown bottleneck if the use of a resource that may be it was not recorded."""
    has_waits = figures["mean_wait"] > NEGLIGIBLE * figures["mean_hold"]
    lacks_capacity = np.isnan(figures["capacity"]) & ~history.with_hidden_limits()
    is_unknown = np.isnan(figures["requests"]) | (lacks_capacity & has_waits)
    if not is_unknown.any():
        return None
    name = history.resources[is_unknown.argmax()].name
    return Bottleneck(None, {}, (f"the recording does not say how busy {code(name)} was",))


def unless_in_doubt(
    found: Bottleneck, resources: Sequence[UsedResource], figures: Figures
) -> Bottleneck:
    """Return an unknown bottleneck if more waits at a store without a role than at the one found.

    Either side of such a store may be the work. Its items may be jobs or goods, and those that wait
    for one may be customers or idle workers. A store from which nothing is taken holds up nothing.
    """
    is_unclear = np.array([each.kind == "store" and each.role is None for each in resources], bool)
    is_read = (figures["requests"] > 0) | (figures["taken_share"] > 0)
    longer_side = np.fmax(figures["mean_level"], figures["mean_queue"])
    unclear = np.nan_to_num(np.where(is_unclear & is_read, longer_side, 0))
    has_items_waiting = np.array([each.role == QUEUE for each in resources], bool)
    queues = np.where(has_items_waiting, figures["mean_level"], figures["mean_queue"])
    rival = queues[[each.name == found.resource for each in resources]].sum()
    if unclear.max(initial=0) <= rival:
        return found
    name = resources[int(unclear.argmax())].name
    reason = f'the store {code(name)} does not declare its role as "queue", "pool" or "stock"'
    return Bottleneck(None, {}, (reason,))


def find_bottleneck(
    history: UsageHistory,
    period: tuple[float, float],
    requesters: Callable[[], Requesters | None],
    time_in_system: Callable[[], TimeInSystem],
    replicas: Callable[[], Mapping[str, Collection[str]]] = dict,
) -> Bottleneck:
    """Return the bottleneck of a period.

    Args:
        history: The use of all resources.
        period: The start and the end.
        requesters: Returns the requesters, or ``None`` if the recording does not state them.
        time_in_system: Returns the time of all work.
        replicas: Returns the services behind each load balancer.
    """
    names, has_slots = [each.name for each in history.resources], ~history.having(*WITHOUT_SLOTS)
    steps, is_short = history.steps, lacks_slots(history)
    waited = history.integrals(steps.waiting * is_short, *period)
    losses = _losses(history, is_short, period)
    if not (waited.any() or losses.any()):
        return Bottleneck()
    held = history.integrals(np.where(has_slots[steps.resource], steps.level, 0), *period)
    of_work, at_supplies = time_in_system()
    waited = waited + at_supplies
    total = max(of_work, waited.sum(), (waited + held).max())
    lost = losses * _mean_service(history, total - waited.sum(), period)
    queues = np.where(waited + lost >= NEGLIGIBLE * held, waited + lost, 0)

    links: dict[int, list[Blocker]] = {}
    causes: dict[int, Blocker] = {}
    clauses, who = [], None
    may_be_blocked = (queues > 0) & ~_is_leaf(history)
    if may_be_blocked.any() and len(names) > 1:
        who = requesters()
        if who is not None and (who.of_spans[may_be_blocked[history.spans.resource]] >= 0).any():
            links = links_of_holders(history, period, who, may_be_blocked)
            load = _offered_load(history, period, held)
            causes = {at: cause for at, own in links.items() if (cause := _cause(own, load[at]))}
            if not has_slots.all():
                supplies = links_of_supplies(history, period, who.of_spans, queues * has_slots)
                causes |= {at: to for at, to in supplies.items() if to.utilisation >= _NEARLY_FULL}
        elif np.count_nonzero(queues) > 1 or not has_slots.all():
            clauses.append("the recording does not say whether its holders wait for another one")
    waits_for = {names[outer]: names[causes[outer].inner] for outer in causes if has_slots[outer]}

    roots, charges = _charged(queues, causes)
    found = int(charges.argmax())
    if not has_slots[found] or not charges[found] >= NEGLIGIBLE * total > 0:
        is_notable = charges[found] >= NEGLIGIBLE * total
        return Bottleneck(None, waits_for, _on_replies(history, found) if is_notable else ())
    # All the time in undeclared services may be waiting. They count together, as replicas would.
    unseen = history.integrals(steps.waiting, *period) + charges
    if unseen[history.in_role(UNDECLARED)].sum() > charges[found]:
        return Bottleneck(None, waits_for)
    busy = np.nan_to_num(ratio(held, _slot_seconds(history, period)))
    evidence = _Evidence(queues, causes, busy, NEGLIGIBLE * (total + lost.sum()))
    is_rival = _is_rival(history, found, replicas())
    if (other := _other_suspect(found, evidence, is_rival)) is not None:
        reason = f"the evidence points to both {code(names[found])} and {code(names[other])}"
        return Bottleneck(None, waits_for, (reason,))
    chain = _longest_held_up(history, found, evidence)
    clauses += chain
    if who is not None and found not in causes:
        clauses += _second_limit(history, period, who, found, links.get(found, []))
    share = float(waited[(roots == found) & (queues > 0)].sum() / total) if of_work else None
    return Bottleneck(names[found], waits_for, tuple(clauses), share, *chain)


def _charged(queues: Array, causes: dict[int, Blocker]) -> tuple[Array, Array]:
    """Return the resource to which each queue is charged, and the total charge of each resource."""
    roots = np.array([_root(each, causes) for each in range(len(queues))])
    return roots, np.bincount(roots, queues, len(queues))


def _other_suspect(found: int, evidence: _Evidence, is_rival: Array) -> int | None:
    """Return a resource to which other evidence points than the largest charge, if there is one."""
    queues, causes, utilisations, negligible = evidence
    roots, charges = _charged(queues, causes)

    # Mailers wait 14 % of their time for a database that is 87 % busy, so their backlog is charged
    # to it. But others use much of it, and the mailers take only 62 % of what is left for them.
    # Unless the database has a notable queue, the answer depends on which figure is used.
    certain = {
        outer: link
        for outer, link in causes.items()
        if not link.blocked or link.own_utilisation > 1 - link.blocked
    }
    other = int(_charged(queues, certain)[1].argmax())
    if is_rival[other] and queues[found] < negligible:
        return other

    # Work that no longer waits at one resource arrives sooner at the others. If one of them is
    # busier, or they already cause most of the waiting, the queue may only move there.
    busiest = np.zeros(len(queues))
    np.maximum.at(busiest, roots, utilisations)
    other = int((busiest * (charges >= negligible)).argmax())
    if is_rival[other] and charges[other] >= negligible and busiest[other] > busiest[found]:
        return other
    if charges[is_rival].sum() >= charges[~is_rival].sum():
        return int((charges * is_rival).argmax())
    return None


def _is_rival(history: UsageHistory, found: int, replicas: Mapping[str, Collection[str]]) -> Array:
    """Return whether each resource is another one, and not the same in another replica."""
    own = history.resources[found]
    fellows = {name for members in replicas.values() if own.service in members for name in members}
    is_rival = np.array([each.service not in fellows for each in history.resources])
    is_rival[found] = False
    return is_rival


def _on_replies(history: UsageHistory, found: int) -> tuple[str, ...]:
    """Return why the bottleneck is unknown if most waiting may be for the workers of a queue."""
    may_be_replies = history.having("other")[found] and history.in_role(QUEUE).any()
    return (
        (f"most of the waiting is for {history.resources[found].name}",) if may_be_replies else ()
    )


def _losses(history: UsageHistory, is_short: Array, period: tuple[float, float]) -> Array:
    """Return the service times that stand for the requests that each resource lost while short.

    A request that gives up counts once, besides its wait. One that a SimPy model withdraws at once
    was only a probe, or one of several alternatives.
    """
    spans, (first, last) = history.spans, period
    lost = spans.take((spans.phase == WITHDRAWN) & (spans.end >= first) & (spans.end <= last))
    if_rejected = np.where(history.having(*OF_SIMPY), 0, _SERVICES_PER_REJECTION)[lost.resource]
    when = history.steps.at(lost.resource, lost.start + rounding_error(first, last))
    return history.sums(lost.resource, is_short[when] * np.where(lost.length, 1, if_rejected))


def _mean_service(history: UsageHistory, served: float, period: tuple[float, float]) -> float:
    """Return the time that work did not wait, for each request to the most used resource."""
    spans, (first, last) = history.spans, period
    is_granted = (spans.phase == GRANTED) & (spans.end >= first) & (spans.end <= last)
    granted = history.sums(spans.resource, is_granted).max()
    return float(served / granted) if served > 0 and granted else last - first


def _is_leaf(history: UsageHistory) -> Array:
    """Return for each resource whether it has no holders that could wait in another queue."""
    servers = resource_kinds("server").keys() & leaf_kinds(None, "server")
    return history.having(*servers, *_LEAF_KINDS)


def _offered_load(history: UsageHistory, period: tuple[float, float], held: Array) -> Array:
    """Return the utilisation that each resource would need in order to serve all its requests."""
    spans, (first, last) = history.spans, period
    is_asked = (spans.phase <= WAITING) & (spans.start >= first) & (spans.start <= last)
    asked = history.sums(spans.resource, is_asked)
    granted = history.sums(spans.resource, is_asked & (spans.phase == GRANTED))
    return ratio(held * asked, granted * _slot_seconds(history, period))


def _slot_seconds(history: UsageHistory, period: tuple[float, float]) -> Array:
    return history.integrals(np.nan_to_num(history.steps.capacity, posinf=0), *period)


def _cause(links: list[Blocker], load: float) -> Blocker | None:
    """Return the link to what limits the throughput more than the held resource, if anything."""
    unblocked = 1 - sum(each.blocked for each in links)
    is_too_small = load * unblocked > 1
    limits = [
        each
        for each in links
        if each.blocked >= NEGLIGIBLE
        if (each.own_utilisation if is_too_small else each.utilisation) > unblocked
    ]
    return max(limits, key=lambda each: each.blocked, default=None)


def _root(resource: int, causes: dict[int, Blocker]) -> int:
    """Return the end of a chain of causes; in a cycle, the first resource that recurs."""
    seen = set()
    while resource in causes and resource not in seen:
        seen.add(resource)
        resource = causes[resource].inner
    return resource


def _longest_held_up(history: UsageHistory, found: int, evidence: _Evidence) -> list[str]:
    """Return a clause on the longest queue elsewhere that is charged to the bottleneck."""
    queues, causes = evidence.queues, evidence.causes
    behind = [each for each in causes if _root(each, causes) == found and queues[each]]
    if not behind:
        return []
    names = [code(each.name) for each in history.resources]
    outer = max(behind, key=lambda each: queues[each])
    clause = _cause_text(history.resources[outer], causes[outer], names)
    is_direct = causes[outer].inner == found
    return [clause if is_direct else f"{clause}, which {names[found]} holds up"]


def _cause_text(outer: UsedResource, link: Blocker, names: list[str]) -> str:
    name = code(outer.name)
    if not link.blocked:
        return f"the waits at {name} depend on {names[link.inner]}"
    share = share_text(round(link.blocked, 2))
    # What runs out at a queue of jobs is not its space, but those who take from it.
    takers = "workers" if outer.role == QUEUE else "consumers" if outer.kind == "consumers" else ""
    state = f"while the {takers} of {name} are all busy, they" if takers else ""
    state = state or f"while {name} is full, its holders"
    return f"{state} spend {share} of their time in the queue of {names[link.inner]}"


def _second_limit(
    history: UsageHistory,
    period: tuple[float, float],
    who: Requesters,
    found: int,
    links: list[Blocker],
) -> list[str]:
    """Return a clause on a resource that would limit the gain from enlarging the bottleneck.

    One whose own holders wait for the bottleneck is busy only because of that.
    """
    has_slots = ~history.having(*WITHOUT_SLOTS)
    busy = [link for link in links if has_slots[link.inner] and link.utilisation >= _NEARLY_FULL]
    is_busy = np.isin(np.arange(len(has_slots)), [link.inner for link in busy])
    may_wait = is_busy & ~_is_leaf(history)
    theirs = links_of_holders(history, period, who, may_wait) if may_wait.any() else {}
    return [
        f"its holders also need {code(history.resources[link.inner].name)}, "
        f"which is {share_text(link.utilisation)} busy then"
        for link in busy
        if not any(back.inner == found and back.blocked for back in theirs.get(link.inner, []))
    ][:1]
