"""Tells live objects from cyclic garbage, without collecting the whole heap.

A collection takes a tenth of a second once pandas is imported, so two cheaper proofs come first.
`LivePath` proves that an object is alive. `references_from_garbage` proves the opposite, by
applying the collector's own method to the few objects that an ended simulation reaches.
"""

from __future__ import annotations

import gc
import sys
from collections import Counter
from itertools import islice
from types import ModuleType
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.simulation.asyncio_loop.clocks import readers

if TYPE_CHECKING:
    import weakref
    from collections.abc import Iterable

MOST_OBJECTS: Final = 20_000
"""Examining more objects than these takes about as long as a collection."""


class LivePath:
    """A chain of references from the imported modules to one of the values of a registry.

    The chain is stored as ids, so it keeps nothing alive, and is verified on each use. References
    from the registry itself do not count.
    """

    def __init__(self, registry: object) -> None:
        self._registry = registry
        self._ids: list[int] = []
        self._is_hidden = False

    def leads_near(self, targets: set[int]) -> bool:
        """Return whether an object with one of these ids is close to what is left of the chain."""
        links: list[object] = [sys.modules]
        for key in self._ids:
            links += islice((part for part in gc.get_referents(links[-1]) if id(part) == key), 1)
        return any(self._search(link, targets, readers.MOST_OBJECTS) for link in reversed(links))

    def lead_to(self, targets: set[int]) -> None:
        """Search the heap for the shortest chain to an object with one of these ids."""
        if not self._is_hidden:
            self._ids = self._search(sys.modules, targets, limit=None)
            self._is_hidden = not self._ids  # only local variables or compiled code have them

    def _search(self, start: object, targets: set[int], limit: int | None) -> list[int]:
        queue, parents = [start], {id(start): 0, id(self._registry): 0}
        for holder in islice(queue, limit):
            is_whole = limit is None or holder is start
            for part in reversed(
                gc.get_referents(holder) if is_whole else readers.parts_of(holder)
            ):
                if id(part) in targets:
                    path = [id(part), id(holder)]
                    while parent := parents[path[-1]]:
                        path.append(parent)
                    return path[-2::-1]
                if type(part) not in (int, float, str) and id(part) not in parents:
                    parents[id(part)] = id(holder)
                    queue.append(part)
        return []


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
