"""Some keys of JSON objects as columns. Nested keys become headings such as ``request.uri``.

Most of a log's text is never needed, such as its headers. So the keys of the lines that were read
define a type whose decoder skips the other values. Only a block that does not fit this type, such
as one with a new key or a damaged line, is decoded in full.
"""

from __future__ import annotations

import re
from contextlib import suppress
from dataclasses import dataclass, field
from functools import reduce
from operator import attrgetter, or_
from types import NoneType
from typing import TYPE_CHECKING, Any, Final, TypeAlias

import msgspec
import polars as pl

from foundation_lab.formats.columns import letters
from foundation_lab.formats.documents import documents
from foundation_lab.formats.logs.lines import LINE, blocks

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from pathlib import Path

    from foundation_lab.formats.contents import Contents

_Record: TypeAlias = dict[str, Any]

_RECORDS = msgspec.json.Decoder(_Record)
_OBJECT_IN_LINE = rb"(?m)^(?:\w[^{\n]*)?\{.*\}\s*$"
"""Container runtimes and syslog write a prefix before the object."""
_WRAPPING: Final = ("MESSAGE", "log", "message", "line")
"""The keys under which the journal, Docker, CloudWatch and Loki keep a line of another log."""
_MOST_KEYS: Final = 300


@dataclass
class _Seen:
    """The types of the values of a key so far, and the keys of those that were objects."""

    types: set[type] = field(default_factory=set)
    keys: dict[str, _Seen] = field(default_factory=dict)


class JsonColumns:
    """Reads the objects of one file.

    Args:
        wanted: The headings to read, whatever their case and separators.

    Attributes:
        first_keys: The keys of the first object, for messages.
    """

    def __init__(self, wanted: Iterable[str]) -> None:
        self._wanted = set(map(letters, wanted))
        self._prefixes = {name[:n] for name in self._wanted for n in range(1, len(name) + 1)}
        self._seen = _Seen()
        self._decoder: msgspec.json.Decoder[Any] | None = None
        self.first_keys = ""

    def read(
        self, path: Path, head: bytes, encoding: str | None, contents: Contents
    ) -> pl.DataFrame:
        """Return a row for each object of a file that begins with `head`, with its `LINE`."""
        texts = blocks(path, encoding)
        if len(re.findall(_OBJECT_IN_LINE, head)) < 2:  # a list, or objects on several lines
            found = documents(path, "\n".join(texts).encode(), _Record, contents)
            return self._of_records([(at.removeprefix("line "), each) for at, each in found])
        frames, first = [], 1
        for text in texts:
            numbers = range(first, first + text.count("\n") + 1)
            first = numbers.stop
            frame = self._of_known_keys(text, numbers)
            if frame is None:
                frame = self._of_records(list(_records(path, text, numbers, contents)))
            frames += [frame] if len(frame) else []
        return pl.concat(frames, how="diagonal_relaxed") if frames else pl.DataFrame()

    def _of_records(self, found: list[tuple[Any, _Record]]) -> pl.DataFrame:
        """Return pairs of a line and an object as rows, and learn their keys."""
        records = [_opened(each) for _, each in found]
        self.first_keys = self.first_keys or ", ".join(records[0] if records else ())[:1000]
        lines = pl.Series(LINE, [line for line, _ in found])
        frame = _frame(lines, self._columns(records, "", self._seen))
        self._decoder = None
        with suppress(ValueError):  # no such type, or a key that msgspec cannot use as a name
            self._decoder = msgspec.json.Decoder(self._type(self._seen, ""))
        return frame

    def _of_known_keys(self, text: str, numbers: range) -> pl.DataFrame | None:
        """Return the rows of a block if each line is an object with known keys."""
        if self._decoder is None:
            return None
        try:
            objects = self._decoder.decode_lines(text)
        except (ValueError, RecursionError):
            return None
        if len(objects) != len(numbers):
            return None
        lines = pl.int_range(numbers.start, numbers.stop, eager=True).alias(LINE)
        frame = _frame(lines, self._fields(objects, "", self._seen))
        inner = [frame[key] for key in _WRAPPING if frame.schema.get(key) == pl.String]
        return None if any(each.str.starts_with("{").any() for each in inner) else frame

    def _leads_to_wanted(self, above: str, key: str) -> bool:
        return bool(letters(key)) and letters(above + key) in self._prefixes

    def _columns(self, records: list[_Record], above: str, seen: _Seen) -> Iterator[pl.Series]:
        for key in sorted(set().union(*records)):
            below = seen.keys.setdefault(key, _Seen())
            if not self._leads_to_wanted(above, key):
                continue
            values = [record.get(key) for record in records]
            types = set(map(type, values)) - {NoneType}
            below.types |= types
            if dict in types:
                inner = [each if type(each) is dict else {} for each in values]
                yield from self._columns(inner, f"{above}{key}.", below)
            name = letters(above + key)
            if name in self._wanted and (types - {dict} or name == "spanattributes"):
                yield _series(above + key, values, types)

    def _type(self, seen: _Seen, above: str) -> type[msgspec.Struct]:
        """Return the type of objects that have no other keys and types than those seen."""
        if len(seen.keys) > _MOST_KEYS or letters(above) == "spanattributes":
            raise ValueError
        fields: list[tuple[str, Any, Any]] = []
        for number, (key, below) in enumerate(seen.keys.items()):
            kind: Any = msgspec.Raw
            default = None
            if dict in below.types:
                kind = self._type(below, f"{above}{key}.")
                kind, default = kind | None, kind()
            elif self._leads_to_wanted(above, key):
                kind = reduce(or_, below.types, NoneType)
            fields.append((f"key{number}", kind, msgspec.field(default=default, name=key)))
        return msgspec.defstruct("Keys", fields, forbid_unknown_fields=True, frozen=True, gc=False)

    def _fields(self, objects: list[Any], above: str, seen: _Seen) -> Iterator[pl.Series]:
        for number, (key, below) in enumerate(seen.keys.items()):
            values = map(attrgetter(f"key{number}"), objects)
            if dict in below.types:
                empty = getattr(type(objects[0])(), f"key{number}")
                yield from self._fields([v or empty for v in values], f"{above}{key}.", below)
            elif below.types and letters(above + key) in self._wanted:
                yield _series(above + key, list(values), below.types)


def _series(heading: str, values: list[Any], types: set[type]) -> pl.Series:
    """Return values of some types as numbers if all of them are, else as text."""
    with suppress(OverflowError, TypeError):
        if types and types <= {int, float}:
            numbers = pl.Series(heading, values, pl.Float64 if float in types else pl.Int64)
            if types != {int, float} or not (numbers.abs() > 2**53).any():  # else digits are lost
                return numbers
    texts = values if types == {str} else [v if v is None else str(v) for v in values]
    return pl.Series(heading, texts, pl.String)


def _frame(lines: pl.Series, columns: Iterable[pl.Series]) -> pl.DataFrame:
    found = {LINE: lines}
    for column in columns:  # a key may be nested in some objects only
        known = found.get(column.name)
        found[column.name] = column if known is None else column.fill_null(known)
    return pl.DataFrame(found)


def _records(
    path: Path, text: str, numbers: range, contents: Contents
) -> Iterator[tuple[int, _Record]]:
    for number, line in zip(numbers, text.split("\n"), strict=True):
        try:
            yield number, _RECORDS.decode(line[line.find("{") :])
        except (ValueError, RecursionError):  # includes msgspec's
            if line.strip(" \t\r\0\x1a"):
                contents.skip(path, f"line {number}", f"no JSON object: {line[:100]!r}")


def _opened(record: _Record) -> _Record:
    """Add the keys of a wrapped line in JSON."""
    for key in _WRAPPING:
        if (inner := record.get(key)) is None:
            continue
        with suppress(ValueError, TypeError, RecursionError):
            if key == "MESSAGE" and isinstance(inner, list):  # a text with control characters
                record[key] = bytes(inner).decode(errors="replace")
            elif isinstance(inner, str) and inner.startswith("{"):
                # Any log has a "message"; its text must not replace the log's own values.
                own = record if key == "message" else {}
                record = record | _RECORDS.decode(inner) | own
    return record
