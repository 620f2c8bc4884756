"""The legs of a journey, which are the rows of its waterfall."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Hashable, Sequence
from typing import Any, Final, NamedTuple

WAITING: Final = "waiting"
RETRY_DELAY: Final = "retry delay"
IN_FLIGHT: Final = "in flight"
"""The states of legs that have no outcome."""


class Leg(NamedTuple):
    """A call, a delivery or a wait.

    Attributes:
        key: What other legs have as their `parent`; ``None`` if it has no children.
        parent: The key of the leg that started it. It may be unknown.
        name: The label of its row.
        start: When it started.
        end: When it ended; infinite if the run ended first.
        state: Its outcome, `WAITING`, `RETRY_DELAY` or `IN_FLIGHT`.
        error: Why it failed.
    """

    key: Hashable
    parent: Hashable
    name: str
    start: float
    end: float
    state: str
    error: str | None = None

    @property
    def has_failed(self) -> bool:
        """Whether it has an outcome other than ``ok``."""
        return self.state not in {"ok", WAITING, RETRY_DELAY, IN_FLIGHT}


class Journey(NamedTuple):
    """The `legs` of a journey, and one leg for the `whole` of it, which `noun` describes."""

    whole: Leg
    legs: Sequence[Leg]
    noun: str = "journey"


def leg_of(key: Hashable, parent: Hashable, name: str, work: dict[str, Any]) -> Leg:
    """Return a row with the columns of `Recording.work`. It has no outcome if it is unfinished."""
    if work["outcome"] is None:
        return Leg(key, parent, name, work["start"], math.inf, IN_FLIGHT)
    return Leg(key, parent, name, work["start"], work["time"], work["outcome"], work.get("error"))


def wait_for(stage: str, parent: Hashable, start: float, end: float) -> Leg:
    """Return a wait for a slot or a worker."""
    return Leg(None, parent, f"waiting for {stage}", start, end, WAITING)


def arranged(legs: Sequence[Leg], most: int) -> list[tuple[Leg, int]]:
    """Return up to `most` legs with their depths, each below its parent and in order of time.

    The leg that ends last is kept first, then failures, then the longest, each with its ancestors.
    """
    places = {leg.key: place for place, leg in enumerate(legs) if leg.key is not None}
    parents = [places.get(leg.parent) for leg in legs]
    last = max(legs, key=lambda leg: (leg.end, leg.start))

    def rank(place: int) -> tuple[bool, bool, float]:
        leg = legs[place]
        return leg is not last, not leg.has_failed, leg.start - leg.end

    ranking: dict[int, None] = {}
    for place in sorted(range(len(legs)), key=rank):
        chain: dict[int, None] = {}
        link: int | None = place
        while link is not None and link not in ranking:
            chain[link] = None
            if parents[link] in chain:  # the links between imported spans may form a cycle
                parents[link] = None
            link = parents[link]
        ranking |= dict.fromkeys(reversed(chain))

    children = defaultdict(list)
    for place in sorted(list(ranking)[:most], key=lambda at: (round(legs[at].start, 9), at)):
        children[parents[place]].append(place)
    rows, pending = [], [(place, 0) for place in reversed(children[None])]
    while pending:
        place, depth = pending.pop()
        rows.append((legs[place], depth))
        pending += [(child, depth + 1) for child in reversed(children[place])]
    return rows
