"""The legs of a request or a journey, and their arrangement as the rows of a waterfall."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Hashable, Sequence
from typing import Any, Final, NamedTuple

WAITING: Final = "waiting"
RETRY_DELAY: Final = "retry delay"
IN_FLIGHT: Final = "in flight"
"""The states of legs that have no outcome."""

_OFF_PATH_DISCOUNT: Final = 20
"""In the choice of legs, time beside the critical path counts a twentieth: it only breaks ties."""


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
        service: The service that was called, if it is a call.
        critical: The periods in which the request waited for this leg itself.
        is_timed: Whether its duration is known. If not, it starts when it ends.
    """

    key: Hashable
    parent: Hashable
    name: str
    start: float
    end: float
    state: str
    error: str | None = None
    service: str = ""
    critical: Sequence[tuple[float, float]] = ()
    is_timed: bool = True

    @property
    def has_failed(self) -> bool:
        """Whether it has an outcome other than ``ok``."""
        return self.state not in {"ok", WAITING, RETRY_DELAY, IN_FLIGHT}


class Trace(NamedTuple):
    """The `legs` of a request or a journey, and one for the `whole`, which `noun` describes."""

    whole: Leg
    legs: Sequence[Leg]
    noun: str = "journey"


class Row(NamedTuple):
    """A leg in a waterfall. The rows below any `rank` form a tree, so the others can be dropped."""

    leg: Leg
    depth: int
    rank: int


def leg_of(key: Hashable, parent: Hashable, name: str, work: dict[str, Any]) -> Leg:
    """Return a row with the columns of `Recording.work`. It has no outcome if it is unfinished."""
    if work["outcome"] is None:
        return Leg(key, parent, name, work["start"], math.inf, IN_FLIGHT)
    return Leg(key, parent, name, work["start"], work["time"], work["outcome"], work.get("error"))


def wait_for(stage: str, parent: Hashable, start: float, end: float) -> Leg:
    """Return a wait for a slot or a worker."""
    return Leg(None, parent, f"waiting for {stage}", start, end, WAITING)


def rows_of(trace: Trace, most: int) -> list[Row]:
    """Return up to `most` legs, each below its parent and in order of time.

    The leg that ends last is kept first, then failures, then those that the request waited for
    longest, each with its ancestors.
    """
    legs = trace.legs
    places = {leg.key: place for place, leg in enumerate(legs) if leg.key is not None}
    parents = [places.get(leg.parent) for leg in legs]
    last = max(legs, key=lambda leg: (leg.end, leg.start))

    def rank(place: int) -> tuple[bool, bool, float]:
        leg = legs[place]
        waited = sum(end - start for start, end in leg.critical)
        weight = waited + (leg.end - leg.start) / _OFF_PATH_DISCOUNT
        return leg is not last, not leg.has_failed, -round(weight, 9)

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

    ranks = dict(zip(ranking, range(most), strict=False))
    children = defaultdict(list)
    for place in sorted(ranks, key=lambda at: (round(legs[at].start, 9), at)):
        children[parents[place]].append(place)
    rows, pending = [], [(place, 0) for place in reversed(children[None])]
    while pending:
        place, depth = pending.pop()
        rows.append(Row(legs[place], depth, ranks[place]))
        pending += [(child, depth + 1) for child in reversed(children[place])]
    return rows
