"""Pairs the end-to-end streams of two runs, and finds the part that holds journeys up."""

from __future__ import annotations

import math
from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.analytics.fault_effects.comparison import MOST_GROUPS, Pair
from foundation_lab.analytics.streams.marking import USUAL, Thresholds
from foundation_lab.recording.work.kinds import JOURNEYS, REQUESTS
from foundation_lab.units.formatting import natural_order

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence

    from foundation_lab.analytics.streams.end_to_end import DerivedWork
    from foundation_lab.stream_metrics.items import Items

_MOST_CLIENTS: Final = 100
"""Pooled journeys hide a small client as its queue does, so they are pooled only to save time."""


class EndToEnd(NamedTuple):
    """An end-to-end stream in two runs, and all work of its kind.

    It `replaces_requests` if they are those of a publisher in both runs.
    """

    pair: Pair
    of_kind: Pair
    replaces_requests: bool = False


def pair_end_to_end(
    before: DerivedWork, after: DerivedWork, thresholds: Thresholds = USUAL
) -> list[EndToEnd]:
    """Pair the end-to-end streams that the analyses show for either run, if both runs have them."""
    found, horizons = [], (before.ledger.horizon, after.ledger.horizon)
    for name, kind in after.ledger.kinds.items():
        if name not in before.ledger.kinds:
            continue
        first, second = before.ledger.items[name], after.ledger.items[name]
        whole = Pair(kind, None, first, second, horizons, thresholds=thresholds)
        shown = {group for own, group in before.shown | after.shown if own == name}
        groups = sorted(shown.intersection(first.groups, second.groups))
        most = _MOST_CLIENTS if kind == JOURNEYS else MOST_GROUPS
        pairs = [whole] if len(groups) > most else map(whole.of_group, groups)
        for pair in pairs:
            unrelated = before.unrelated_to(kind, pair.group) & after.unrelated_to(kind, pair.group)
            replaces = _groups_of(pair) <= before.publishers & after.publishers
            found.append(EndToEnd(replace(pair, unrelated=frozenset(unrelated)), whole, replaces))
    return found


def publishers_in(streams: Sequence[EndToEnd]) -> tuple[str, ...]:
    """Return the clients whose requests some end-to-end streams replace."""
    own = (_groups_of(each.pair) for each in streams if each.replaces_requests)
    return tuple(sorted(set[str]().union(*own), key=natural_order))


def is_replaced(pair: Pair, publishers: Collection[str]) -> bool:
    """Return whether some work consists only of publishers' requests."""
    return bool(publishers) and pair.kind == REQUESTS and _groups_of(pair).issubset(publishers)


def place_of_delay(journeys: Pair, ordinary: Mapping[Pair, bool]) -> Pair | None:
    """Return the stream that holds most of the journeys' delay, although its own test missed it.

    A fault that slows a publisher shifts the start of every message, so the messages of two runs
    cannot be paired, and a busy queue's own noise hides a backlog. The journeys start at the same
    times, which makes theirs the sharper test. It counts only if another part of them is known to
    be harmed, so a harmless fault gets no second chance of a false alarm.

    `ordinary` says of each stream whether its own test found harm.
    """
    parts = [other for other in ordinary if _may_be_part_of(journeys, other)]
    if not any(ordinary[part] for part in parts):
        return None

    def seconds(pair: Pair) -> float:
        delay = _mean_wait(pair.after) - _mean_wait(pair.before)
        return delay * min(len(pair.after), len(journeys.after))

    largest = max((part for part in parts if seconds(part) > 0), key=seconds, default=None)
    is_missed = largest and not ordinary[largest] and seconds(largest) > seconds(journeys) / 2
    return largest if is_missed else None


def _may_be_part_of(own: Pair, other: Pair) -> bool:
    """Rule out other clients, and the queues and protocols that a journey never reaches."""
    if (other.kind.name, other.group) in own.unrelated:
        return False
    are_peers = other.kind == own.kind or other.kind.group == own.kind.group == REQUESTS.group
    return not are_peers or None in {own.group, other.group} or own.group == other.group


def _groups_of(pair: Pair) -> set[str]:
    return {*pair.before.groups, *pair.after.groups} if pair.group is None else {pair.group}


def _mean_wait(work: Items) -> float:
    waits = work.elapsed[~work.is_failed]
    return float(waits.mean()) if len(waits) else math.nan
