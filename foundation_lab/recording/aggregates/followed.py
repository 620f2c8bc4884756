"""Keeps the work that was followed after a run in bounded memory, without its starts."""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np
from msgspec.structs import replace

from foundation_lab.recording.aggregates.sketch import places_of
from foundation_lab.stream_metrics.durations import Batch
from foundation_lab.stream_metrics.items import ROUNDING, UNKNOWN, State

if TYPE_CHECKING:
    from foundation_lab.recording.manifest.followed_work import FollowedWork, StateName
    from foundation_lab.recording.manifest.schema import Facts
    from foundation_lab.stream_metrics.items import Numbers


def condensed(facts: Facts) -> Facts:
    """Return the facts as aggregates keep them, in a size that does not grow with a backlog."""
    followed = (_in_buckets(each) for each in facts.followed if not each.sequels)
    return replace(facts, followed=tuple(followed))


def listed_in(followed: FollowedWork) -> dict[State, Batch]:
    """Return the final durations of all items but the `FollowedWork.rest`."""
    found = {}
    for name, pairs in _in_buckets(followed).buckets.items():
        counts, durations = unpacked(pairs)
        mean = float(np.average(durations, weights=counts))
        found[State[name]] = Batch(durations, counts.astype(int), mean)
    return found


def unknown_in(followed: FollowedWork, in_flight: int) -> int:
    """Return how many of a group's items have an unknown outcome."""
    counts = {state: batch.size for state, batch in listed_in(followed).items()}
    rest = in_flight - sum(counts.values()) if State[followed.rest] in UNKNOWN else 0
    return rest + sum(counts.get(state, 0) for state in UNKNOWN)


def started_from(time: float, followed: FollowedWork) -> FollowedWork:
    """Return a result in which the items that started before a time are merely cut off."""
    items: dict[StateName, bytes] = {"IN_FLIGHT": b""}
    for state, pairs in followed.items.items():
        rows = unpacked(pairs).T
        is_early = rows[:, 0] < time - ROUNDING
        items[state] = items.get(state, b"") + rows[~is_early].tobytes()
        items["IN_FLIGHT"] += rows[is_early].tobytes()
    return replace(followed, items=items)


def unpacked(pairs: bytes) -> Numbers:
    """Return the first and the second numbers of some `packed` pairs."""
    return np.frombuffer(pairs, "<f8").reshape(-1, 2).T


def _in_buckets(followed: FollowedWork) -> FollowedWork:
    buckets = dict(followed.buckets)
    for name, pairs in followed.items.items():
        if not pairs:
            continue
        durations = np.sort(unpacked(pairs)[1])
        places = places_of(durations)
        places[0] -= 1  # the extremes get buckets of their own, so that they stay exact
        places[-1] += 1
        _, firsts, counts = np.unique(places, return_index=True, return_counts=True)
        means = np.add.reduceat(durations, firsts) / counts
        buckets[name] = np.column_stack([counts, means]).astype("<f8").tobytes()
    return replace(followed, items={}, journeys={}, failures=(), buckets=buckets)
