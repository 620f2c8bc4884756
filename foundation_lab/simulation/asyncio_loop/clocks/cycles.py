"""Finds out whether some objects are cyclic garbage, without a collection of the whole heap.

An ended simulation refers to itself, so it keeps its rate limiters until the next collection. That
takes a tenth of a second once pandas is imported. This module applies the collector's own method to
the few objects that a simulation reaches: what has no reference from outside of them is garbage.
"""

from __future__ import annotations

import gc
import sys
from collections import Counter
from types import ModuleType
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    import weakref
    from collections.abc import Iterable

MOST_OBJECTS: Final = 20_000
"""Examining more objects than these takes about as long as a collection."""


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
