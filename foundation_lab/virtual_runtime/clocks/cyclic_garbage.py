"""Tells live objects from cyclic garbage, without collecting the whole heap.

A collection takes a tenth of a second once pandas is imported, so two cheaper proofs come first.
`LivePath` proves that an object is alive. `references_from_garbage` proves the opposite, by
applying the collector's own method to the few objects that an ended simulation reaches.
"""

from __future__ import annotations

import gc
import inspect
import sys
from collections import Counter
from itertools import islice
from math import inf
from traceback import walk_stack
from types import ModuleType
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.virtual_runtime.clocks import readers

if TYPE_CHECKING:
    import weakref
    from collections.abc import Iterable

MOST_OBJECTS: Final = 20_000
"""Examining more objects than these takes about as long as a collection."""

MOST_REFERENCES: Final = 100_000
"""The limit of a search near the running modules, which then costs about one collection."""

COLLECTIONS_PER_SEARCH: Final = 10
"""Searching the whole heap in Python takes roughly as long as this many collections."""


class LivePath:
    """A chain of references from the imported modules to one of the values of a registry.

    The chain is stored as ids, so it keeps nothing alive, and is verified on each use. References
    from the registry itself do not count.
    """

    def __init__(self, registry: object) -> None:
        self._registry = registry
        self._ids: list[int] = []
        self._misses = 0
        self._is_hidden = False

    def leads_near(self, targets: set[int]) -> bool:
        """Return whether an object with one of these ids is close to what is left of the chain."""
        links: list[object] = [sys.modules]
        for key in self._ids:
            links += islice((part for part in gc.get_referents(links[-1]) if id(part) == key), 1)
        return any(self._is_near(link, targets) for link in reversed(links))

    def lead_to(self, targets: set[int]) -> None:
        """Try to find a chain to an object with one of these ids, which survived a collection.

        A chain only saves later collections, so finding it should not cost more than they would.
        Most kept times are a few references away from a running module, such as
        ``__main__.limiter.next_call``. Searching the whole heap can take seconds, so it waits
        until the collections have cost about as much.
        """
        if self._is_hidden:
            return
        if ids := self._search(_running_modules(), targets, most_references=MOST_REFERENCES):
            self._ids = ids
            return
        self._misses += 1
        if self._misses % COLLECTIONS_PER_SEARCH == 0:
            self._ids = self._search(sys.modules, targets)
            self._is_hidden = not self._ids  # only local variables or compiled code have them

    def _is_near(self, link: object, targets: set[int]) -> bool:
        return bool(self._search(link, targets, sample=readers.MOST_OBJECTS))

    def _search(
        self,
        start: object,
        targets: set[int],
        *,
        sample: int | None = None,
        most_references: float = inf,
    ) -> list[int]:
        """Return the ids along the shortest chain to a target, excluding `start`; empty if none.

        With `sample`, only that many objects are examined, and only the ends of large containers.
        """
        queue, parents = [start], {id(start): 0, id(self._registry): 0}
        references = 0
        for holder in islice(queue, sample):
            is_whole = sample is None or holder is start
            parts = gc.get_referents(holder) if is_whole else readers.parts_of(holder)
            references += len(parts)
            if references > most_references:
                break
            for part in reversed(parts):
                if id(part) in targets:
                    path = [id(part), id(holder)]
                    while parent := parents[path[-1]]:
                        path.append(parent)
                    return path[-2::-1]
                if type(part) not in (int, float, str) and id(part) not in parents:
                    parents[id(part)] = id(holder)
                    queue.append(part)
        return []


def _running_modules() -> list[object]:
    """Return the program's modules that have a frame on the current stack."""
    stack = walk_stack(inspect.currentframe())
    names = (str(frame.f_globals.get("__name__")) for frame, _ in stack)
    return [sys.modules.get(name) for name in names if not readers.is_machinery(name)]


def references_from_garbage(owners: Iterable[weakref.ref[Any]]) -> Counter[int]:
    """Return, by `id`, how often objects are referred to by garbage that the owners reach.

    The counts are never too high, but some garbage may be missed.
    """
    objects, parts = _reached_from(owners)
    inner = Counter(part for of_one in parts.values() for part in of_one)
    counts = zip(objects, map(sys.getrefcount, objects.values()), strict=True)
    alive = [key for key, count in counts if count - OWN_REFERENCES > inner[key]]
    while alive:
        alive += parts.pop(alive.pop(), ())
    return Counter(part for of_one in parts.values() for part in of_one)


OWN_REFERENCES: Final = max(map(sys.getrefcount, {0: float("0.5")}.values()))
"""The count that ``map(sys.getrefcount, ...)`` gives for a value that only a dictionary has."""


def _reached_from(
    owners: Iterable[weakref.ref[Any]],
) -> tuple[dict[int, object], dict[int, list[int]]]:
    """Return the objects that the owners reach, and the parts of each, all by `id`."""
    pending = [owner() for owner in owners]
    objects: dict[int, object] = {}
    parts: dict[int, list[int]] = {}
    while pending and len(objects) < MOST_OBJECTS:
        thing = pending.pop()
        kind = type(thing)
        is_lasting = issubclass(kind, type | ModuleType) or (kind is dict and "__spec__" in thing)  # type: ignore[operator]
        if id(thing) not in objects and not is_lasting and (referents := gc.get_referents(thing)):
            objects[id(thing)], parts[id(thing)] = thing, list(map(id, referents))
            pending += referents
    return objects, parts
