"""Decides which end-to-end streams a comparison shows in addition to the ordinary ones.

A journey consists of requests, messages and other work, so it usually repeats what their rows say.
If 100 journeys take 5 s longer because 100 messages wait 5 s longer, the queue's row is enough. But
if they are slower because of a background call or an added stage, no other row accounts for the
500 s, and the journeys get their own. Failures are accounted for in the same way.
"""

from __future__ import annotations

import math
from dataclasses import replace
from typing import TYPE_CHECKING, Final, Literal, NamedTuple, TypeAlias

from foundation_lab.analytics.fault_effects.comparison import MOST_GROUPS, Pair
from foundation_lab.analytics.fault_effects.degradation import TOLERANCE
from foundation_lab.analytics.streams.marking import USUAL, Thresholds
from foundation_lab.recording.work.kinds import REQUESTS

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Sequence

    from foundation_lab.analytics.streams.end_to_end import DerivedWork
    from foundation_lab.measures.items import Items
    from foundation_lab.recording.work.kinds import Kind

Topic: TypeAlias = Literal["delay", "failures", "traffic"]

_TOPICS: Final[dict[str, Topic]] = {
    "errors": "failures",
    "unfinished": "failures",
    "rate": "traffic",
}


class EndToEnd(NamedTuple):
    """An end-to-end stream in two runs, and all work of its kind."""

    pair: Pair
    of_kind: Pair


class Account(NamedTuple):
    """How much one stream changed.

    Attributes:
        kind, group: The stream. `group` is ``None`` for all work of the kind.
        items: The number of items in the second run.
        per_item: The change in their mean time in system, and in the fraction that fails or hangs.
        reported: The measures or metrics whose change passed its test.
        unrelated: As in `Pair`.
    """

    kind: Kind
    group: str | None
    items: float
    per_item: dict[Topic, float]
    reported: Collection[str]
    unrelated: Collection[tuple[str, str]] = ()

    @classmethod
    def of(cls, pair: Pair, reported: Collection[str]) -> Account:
        """Return the account of the work in a pair."""
        before, after = map(_per_item, pair.runs)
        changes = {topic: after[topic] - before[topic] for topic in before}
        return cls(pair.kind, pair.group, len(pair.after), changes, reported, pair.unrelated)


def topic_of(measure: str) -> Topic:
    """Return what a measure or a tested metric is about."""
    return _TOPICS.get(measure, "delay")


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
        pairs = [whole] if len(groups) > MOST_GROUPS else map(whole.of_group, groups)
        for pair in pairs:
            unrelated = before.unrelated_to(kind, pair.group) & after.unrelated_to(kind, pair.group)
            found.append(EndToEnd(replace(pair, unrelated=frozenset(unrelated)), whole))
    return found


def additions(candidates: Iterable[Account], ordinary: Sequence[Account]) -> list[set[Topic]]:
    """Return for each end-to-end stream the topics on which it shows what no earlier row does."""
    others, found = list(ordinary), []
    for own in candidates:
        parts = [other for other in others if _may_be_part_of(own, other)]
        topics = {*map(topic_of, own.reported)} & own.per_item.keys()
        found.append({topic for topic in topics if _is_unaccounted_for(own, parts, topic)})
        if found[-1]:
            others.append(own)
    return found


def place_of_delay(journeys: Account, ordinary: Sequence[Account]) -> Account | None:
    """Return the stream that holds most of the journeys' delay, although its own test missed it.

    A fault that slows a publisher shifts the start of every message, so the messages of two runs
    cannot be paired, and a busy queue's own noise hides a backlog. The journeys start at the same
    times, which makes theirs the sharper test. It counts only if another part of them is known to
    be harmed, so a harmless fault gets no second chance of a false alarm.
    """
    parts = [other for other in ordinary if _may_be_part_of(journeys, other)]
    if not any(part.reported for part in parts):
        return None

    def seconds(account: Account) -> float:
        return account.per_item["delay"] * min(account.items, journeys.items)

    largest = max((part for part in parts if seconds(part) > 0), key=seconds, default=None)
    is_missed = largest and not largest.reported and seconds(largest) > seconds(journeys) / 2
    return largest if is_missed else None


def _may_be_part_of(own: Account, other: Account) -> bool:
    """Rule out other clients, and the queues and protocols that a journey never reaches."""
    if (other.kind.name, other.group) in own.unrelated:
        return False
    are_peers = other.kind == own.kind or other.kind.group == own.kind.group == REQUESTS.group
    return not are_peers or None in {own.group, other.group} or own.group == other.group


def _is_unaccounted_for(own: Account, parts: Sequence[Account], topic: Topic) -> bool:
    change = own.per_item[topic] * own.items
    reported = unreported = 0.0
    for part in parts:
        if part.per_item[topic] * change > 0:
            if part.reported:
                reported += part.per_item[topic] * part.items / change
            else:
                unreported += part.per_item[topic] * min(part.items, own.items) / change
    # A change that lies almost wholly in streams where it was judged to be noise is that same
    # noise. Reporting it here would give every false alarm a second chance.
    return reported < 1 / 2 and reported + unreported < 1 - TOLERANCE


def _per_item(work: Items) -> dict[Topic, float]:
    waits, is_lost = work.elapsed[~work.is_failed], work.is_failed | work.is_lost
    return {
        "delay": float(waits.mean()) if len(waits) else math.nan,
        "failures": float(is_lost.mean()) if len(work) else 0.0,
    }
