"""Which run comes next: an earlier one, with one more disturbance in the situation tried least.

A *situation* is a kind of disturbance at a place, whatever the actor and the time: a line of a
thread; or where the task with a limit waits, whether it is woken, and which step ran last. A hold
while another thread is held, an *overlap*, is a situation apart. Weights only order the runs.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.testing.races.accesses import Traits
from foundation_lab.testing.trials.points import Point

if TYPE_CHECKING:
    import random
    from collections.abc import Collection

    from foundation_lab.testing.races.run import RunSurvey, Taken
    from foundation_lab.testing.trials.points import Site

DEPTH: Final = 3
"""The most disturbances in one run. Nearly all known races need one or two."""

PRIVATE: Final = 4.0
"""How much less often a line is tried if one thread alone uses its object."""

QUIET: Final = 2.5
"""The same factor for a line that names nothing which another thread changes or relies on."""

LOOP: Final = 0.3
"""The same factor for a loop over something that another thread changes. A dict or a set that
changes its size raises an error there, and the GIL does switch threads in loops."""

FRAGILE: Final = 0.05
"""The weight of an offer in such a loop if its container has really changed its size later. A
line may loop over hundreds of objects, of which only one is ever changed; these come first."""

ORDINARY: Final = 2.0
"""The same factor for a situation that another search of the test tries, too."""

NAP: Final = 2.0
"""How much less often a nap is tried than a hold, to which it is mostly equal."""

OVERLAP: Final = 0.4
"""The same factor for lines that ran while a thread was held, if that made two threads run a line
that had run only once. Something that should happen once may then be about to happen twice."""

ANY_OVERLAP: Final = 0.7
"""The weight of a line that conflicts with other threads, while one of them is held."""

AFTER_A_CHANGE: Final = 1.3
"""The lowest price of a line whose thread has just changed what a held one is about to use. A hold
there lets the other see the change before it is completed or undone."""

OVERLAP_RUNS: Final = 10
"""Runs after which the lines of one overlap are tried half as often; there may be thousands."""

MOST_OPTIONS: Final = 32
"""Disturbed runs that a situation remembers for each depth; it bounds time and memory."""


_ANY: Final = "any"
"""The name of the group with the weight `ANY_OVERLAP`."""

_FRAGILE: Final = "fragile"
"""The name of the group with the weight `FRAGILE`, which shares its runs with the overlaps."""

_UNREAD: Final = Traits(is_contested=True)
"""Stands for a line that only later runs have reached, and for places that are no lines."""


class _Overlap(NamedTuple):
    """A group of situations in which a thread is held already, and the weight of one."""

    name: object
    weight: float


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
    overlap: object
    options: list[list[_Option]] = field(default_factory=lambda: [[] for _ in range(DEPTH)])
    tried: int = 0
    price: float = 0.0


class Guidance:
    """Chooses the disturbances of each run from the points that earlier runs offered.

    Args:
        stream: The source of random numbers.
        without: The kinds of disturbance to leave out.
        ordinary: Kinds with places that another search of the test tries, too.

    Attributes:
        is_complete: Whether no option has been forgotten.
    """

    def __init__(
        self, stream: random.Random, without: Collection[str], ordinary: Collection[object] = ()
    ) -> None:
        self.is_complete = True
        self._ordinary = ordinary
        self._stream = stream
        self._without = frozenset(without)
        self._situations: dict[tuple[object, ...], _Situation] = {}
        self._open: dict[_Situation, None] = {}
        self._failures: Counter[tuple[object, ...]] = Counter()
        self._repeated_lines: set[object] = set()
        self._traits: dict[object, Traits] = {}
        self._overlaps = 0
        self._runs_of_overlaps: Counter[object] = Counter()

    def next_points(self) -> tuple[Point, ...] | None:
        """Return the disturbances of the next run, or ``None`` if all have been tried."""
        if not self._open:
            return None
        # Most races need one hold, so overlaps get at most every other run.
        runs = self._runs_of_overlaps
        may_overlap = 2 * runs[None] > runs.total()
        due = [one for one in self._open if may_overlap or one.overlap is None]
        situation = min(due or self._open, key=self._present_price)
        self._runs_of_overlaps[situation.overlap] += 1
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

    def learn(self, run: RunSurvey) -> None:
        """Add the points of a run that has passed."""
        earlier, has_failed = run.outcome.points, run.outcome.failure is not None
        if earlier:
            self._count_failures(run.outcome.taken[-1].subject, has_failed=has_failed)
        if has_failed or len(earlier) >= DEPTH or not run.is_as_planned:
            return
        is_new_overlap = bool(earlier) and not run.common_lines <= self._repeated_lines
        self._repeated_lines |= run.repeated_lines
        for place, traits in run.traits.items():
            self._traits[place] = traits.joined(self._traits.get(place, traits))
        self._overlaps += is_new_overlap
        skipped = self._without if run.takes_time else self._without | {"nap"}
        for site in run.sites.values():
            if site.offers and site.kind not in skipped:
                overlap = self._overlap(site, run.outcome.taken, is_new=is_new_overlap)
                self._add_site(site, earlier, overlap)

    def _weight(self, site: Site) -> float:
        traits = self._traits.get(site.place, _UNREAD)
        weight = (1.0 if site.is_shared else PRIVATE) * (1.0 if traits.is_contested else QUIET)
        weight *= LOOP if traits.is_contested and traits.iterates else 1.0
        return weight * (NAP if site.kind == "nap" else 1.0)

    def _overlap(self, site: Site, taken: tuple[Taken, ...], *, is_new: bool) -> _Overlap | None:
        """Return why a site is worth a further hold while a thread is held, if it is."""
        if site.kind != "hold" or site.overlap_until <= site.open_after:
            return None
        held = taken[-1].subject[1:]
        traits = self._traits.get(site.place, _UNREAD)
        if not traits.just_changed.isdisjoint(self._traits.get(held, _UNREAD).used):
            return _Overlap(held, AFTER_A_CHANGE / (len(taken) + 1))
        if is_new:
            return _Overlap(self._overlaps, OVERLAP * self._weight(site))
        return _Overlap(_ANY, ANY_OVERLAP) if site.is_shared and traits.is_contested else None

    def _add_site(self, site: Site, earlier: tuple[Point, ...], overlap: _Overlap | None) -> None:
        """Add the offers of a site; those during an overlap are a situation apart."""
        first = site.open_after + 1
        if overlap is not None:
            during = _Option(earlier, site.name, range(first, site.overlap_until + 1))
            self._add(site, during, overlap.weight, overlap.name)
            first = site.overlap_until + 1
        is_ordinary = (site.kind, site.place) in self._ordinary
        weight = self._weight(site) * (ORDINARY if is_ordinary else 1.0)
        known = self._situations.get((site.kind, site.place, None))
        offers: range | list[int] = range(first, site.offers + 1)
        if fragile := set(site.fragile):
            self._add(site, _Option(earlier, site.name, sorted(fragile)), FRAGILE, _FRAGILE)
            offers = [nth for nth in offers if nth not in fragile]
        if offers:
            self._add(site, _Option(earlier, site.name, offers), weight)
        elif known is not None and weight < known.weight:
            known.weight = weight
            self._set_price(known)

    def _present_price(self, situation: _Situation) -> float:
        if situation.overlap is None or situation.overlap is _ANY:
            return situation.price
        return situation.price * (1 + self._runs_of_overlaps[situation.overlap] / OVERLAP_RUNS)

    def _add(self, site: Site, option: _Option, weight: float, overlap: object = None) -> None:
        key = site.kind, site.place, overlap
        situation = self._situations.get(key)
        if situation is None:
            situation = self._situations[key] = _Situation(site.subject, weight, overlap)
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
