"""Fast decoding of JSON lines whose keys and types are known from earlier lines.

Most of a log's text is never needed, such as its headers. The keys that were seen therefore define
a type whose decoder skips the other values. It refuses lines with new keys or types.
"""

from __future__ import annotations

from collections.abc import Container, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from functools import reduce
from operator import attrgetter, or_
from types import NoneType
from typing import Any, Final, Literal

import msgspec
import numpy as np

FEW_TEXTS: Final = 20
"""The largest number of different texts of a key that are shared instead of created per line."""

_MOST_KEYS: Final = 300


@dataclass
class KeyHistory:
    """What earlier lines had under one key.

    Attributes:
        heading: The heading of its column, if it is read.
        is_skipped: Whether neither the key nor one below it is read.
        is_further: Whether it is read only as an attribute.
        types: The types of its values.
        texts: Its texts; more than `FEW_TEXTS` only show that there are many.
        keys: The keys of the values that were objects, in the order of the file.
    """

    heading: str | None = None
    is_skipped: bool = False
    is_further: bool = False
    types: set[type] = field(default_factory=set)
    texts: set[str] = field(default_factory=set)
    keys: dict[str, KeyHistory] = field(default_factory=dict)


class JsonLayout:
    """Collects the values of lines like those that were seen.

    Args:
        seen: The keys of earlier lines.
        wrapping: The headings of texts that may be JSON themselves; such lines are refused.

    Attributes:
        rows: The number of lines that were added and not yet taken.

    Raises:
        ValueError: No type describes the lines, or msgspec cannot use a key as a name.
    """

    def __init__(self, seen: KeyHistory, wrapping: Container[str | None]) -> None:
        self._usual, self._any = (
            msgspec.json.Decoder(_type(seen, usual_texts=each)) for each in (True, False)
        )
        self._columns = dict(_columns(seen, ""))
        self._wrapping = [path for path, each in self._columns.items() if each.heading in wrapping]
        self._values: dict[str, list[Any]] = {path: [] for path in self._columns}
        self.rows = 0

    def add(self, text: bytes) -> bool:
        """Add the lines of a block if all of them fit; return whether they do."""
        objects = self._objects(text)
        line_ends = np.count_nonzero(np.frombuffer(text, np.uint8) == ord("\n"))
        if len(objects) != line_ends + 1:
            return False
        if any(str(v).startswith("{") for path in self._wrapping for v in _values(objects, path)):
            return False
        for path, values in self._values.items():
            values.extend(_values(objects, path))
        self.rows += len(objects)
        return True

    def take(self) -> list[tuple[KeyHistory, list[Any]]]:
        """Remove and return the values of each column."""
        found = [(seen, self._values[path]) for path, seen in self._columns.items()]
        self._values, self.rows = {path: [] for path in self._columns}, 0
        return found

    def _objects(self, text: bytes) -> list[Any]:
        for decoder in (self._usual, self._any):
            with suppress(ValueError, RecursionError):
                return decoder.decode_lines(text)
        return []


def _type(seen: KeyHistory, *, usual_texts: bool) -> type[msgspec.Struct]:
    """Return the type of objects with the keys and types that were seen, or also their texts."""
    if len(seen.keys) > _MOST_KEYS or seen.heading:
        raise ValueError
    fields: list[tuple[str, Any, Any]] = []
    for number, (key, below) in enumerate(seen.keys.items()):
        kind: Any = reduce(or_, below.types, NoneType)
        if below.is_skipped:
            kind = msgspec.Raw
        elif dict in below.types:
            kind = _type(below, usual_texts=usual_texts) | None
        elif usual_texts and 0 < len(below.texts) <= FEW_TEXTS:
            kind = Literal[tuple(below.texts)] | None
        fields.append((f"key{number}", kind, msgspec.field(default=None, name=key)))
    return msgspec.defstruct("Keys", fields, forbid_unknown_fields=True, gc=False)


def _columns(seen: KeyHistory, above: str) -> Iterator[tuple[str, KeyHistory]]:
    """Yield the keys that are read, each with the path of its attribute."""
    for number, below in enumerate(seen.keys.values()):
        if below.heading:
            yield f"{above}key{number}", below
        yield from _columns(below, f"{above}key{number}.")


def _values(objects: list[Any], path: str) -> list[Any]:
    try:
        return list(map(attrgetter(path), objects))
    except AttributeError:  # an enclosing object is missing
        for name in path.split("."):
            objects = [getattr(each, name, None) for each in objects]
        return objects
