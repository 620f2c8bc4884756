"""Which run comes next: an earlier one, with one more disturbance in the situation tried least.

A *situation* is a kind of disturbance at a place, whatever the actor and the time: a line of a
thread; or where the task with a limit waits, whether it is woken, and which step ran last.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from operator import attrgetter
from typing import TYPE_CHECKING, Final

from foundation_lab.testing.searching.points import Point

if TYPE_CHECKING:
    import random
    from collections.abc import Collection

    from foundation_lab.testing.searching.points import Site
    from foundation_lab.testing.searching.run import Survey

DEPTH: Final = 3
"""The most disturbances in one run. Nearly all known races need one or two."""

PRIVATE: Final = 4.0
"""How much less often a line is tried if one thread alone uses its object."""

NAP: Final = 2.0
"""How much less often a nap is tried than a hold, to which it is mostly equal."""

OVERLAP: Final = 0.4
"""The same factor for lines that ran while a thread was held, if that made two threads run a line
that had run only once. Something that should happen once may then be about to happen twice."""

MOST_OPTIONS: Final = 32
"""Disturbed runs that a situation remembers for each depth; it bounds time and memory."""


@dataclass(slots=True)
class _Option:
    """The offers of a site in an earlier run that have not been tried."""

    earlier: tuple[Point, ...]
    site: str
    offers: range | list[int]


@dataclass(slots=True, eq=False)
class _Situation:
    """The options in a situation by depth; the situation with the lowest price is tried next."""

    subject: tuple[object, ...]
    weight: float
    options: list[list[_Option]] = field(default_factory=lambda: [[] for _ in range(DEPTH)])
    tried: int = 0
    price: float = 0.0


class Guidance:
    """Chooses the disturbances of each run from the points that earlier runs offered.

    Args:
        stream: The source of random numbers.
        without: The kinds of disturbance to leave out.
        ordinary: Kinds with places that another search tries. This one only adds them to others.

    Attributes:
        is_complete: Whether no option has been forgotten or left out.
    """

    def __init__(
        self, stream: random.Random, without: Collection[str], ordinary: Collection[object] = ()
    ) -> None:
        self.is_complete = not ordinary
        self._ordinary = ordinary
        self._stream = stream
        self._without = frozenset(without)
        self._situations: dict[tuple[object, ...], _Situation] = {}
        self._open: dict[_Situation, None] = {}
        self._failures: Counter[tuple[object, ...]] = Counter()
        self._repeated_lines: set[object] = set()
        self._overlaps = 0

    def next_points(self) -> tuple[Point, ...] | None:
        """Return the disturbances of the next run, or ``None`` if all have been tried."""
        if not self._open:
            return None
        situation = min(self._open, key=attrgetter("price"))
        options = next(filter(None, situation.options))
        index = self._stream.randrange(len(options))
        option = options[index]
        offers = option.offers = list(option.offers)
        nth = offers.pop(self._stream.randrange(len(offers)))
        if not offers:
            del options[index]
        situation.tried += 1
        self._set_price(situation)
        return (*option.earlier, Point(option.site, nth))

    def learn(self, run: Survey) -> None:
        """Add the points of a run that has passed."""
        earlier, has_failed = run.outcome.points, run.outcome.failure is not None
        if earlier:
            self._count_failures(run.outcome.taken[-1].subject, has_failed=has_failed)
        if has_failed or len(earlier) >= DEPTH or not run.is_as_planned:
            return
        is_new_overlap = bool(earlier) and not run.common_lines <= self._repeated_lines
        self._repeated_lines |= run.repeated_lines
        self._overlaps += is_new_overlap
        skipped = self._without if run.takes_time else self._without | {"nap"}
        for site in run.sites.values():
            is_ordinary = (site.kind, site.place) in self._ordinary
            is_left_out = site.kind in skipped or (is_ordinary and not earlier)
            if site.offers == site.open_after or is_left_out:
                continue
            first = site.open_after + 1
            weight = (1.0 if site.is_shared else PRIVATE) * (NAP if site.kind == "nap" else 1.0)
            if is_new_overlap and site.kind == "hold" and site.overlap_until >= first:
                during = _Option(earlier, site.name, range(first, site.overlap_until + 1))
                self._add(site, during, weight * OVERLAP, self._overlaps)
                first = site.overlap_until + 1
            if first <= site.offers:
                self._add(site, _Option(earlier, site.name, range(first, site.offers + 1)), weight)

    def _add(self, site: Site, option: _Option, weight: float, overlap: int = 0) -> None:
        key = site.kind, site.place, overlap
        situation = self._situations.get(key)
        if situation is None:
            situation = self._situations[key] = _Situation(site.subject, weight)
        options = situation.options[len(option.earlier)]
        is_cheaper = not options or weight < situation.weight
        if len(options) < MOST_OPTIONS or not option.earlier:
            options.append(option)
        else:
            options[self._stream.randrange(MOST_OPTIONS)] = option
            self.is_complete = False
        if is_cheaper:
            situation.weight = min(weight, situation.weight)
            self._set_price(situation)

    def _count_failures(self, subject: tuple[object, ...], *, has_failed: bool) -> None:
        """Try a subject less often while it fails each run, as the overall limit of a test does."""
        before = self._failures[subject]
        self._failures[subject] = before + 1 if has_failed else 0
        if before or has_failed:
            for situation in [one for one in self._open if one.subject == subject]:
                self._set_price(situation)

    def _set_price(self, situation: _Situation) -> None:
        depth = next((n for n, options in enumerate(situation.options, 1) if options), None)
        if depth is None:
            self._open.pop(situation, None)
            return
        effort = situation.tried + depth + self._stream.random()
        situation.price = effort * situation.weight * (1 + self._failures[situation.subject])
        self._open[situation] = None
