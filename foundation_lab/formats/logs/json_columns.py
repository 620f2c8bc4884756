"""Some keys of JSON objects as columns. Nested keys become headings such as ``request.uri``.

Blocks of lines with known keys are decoded by their `JsonLayout`. Other blocks, such as the first
or one with a damaged line, are decoded in full.
"""

from __future__ import annotations

import re
from contextlib import suppress
from itertools import chain, islice
from types import NoneType
from typing import TYPE_CHECKING, Any, Final, TypeAlias

import msgspec
import polars as pl

from foundation_lab.formats.attributes import json_texts
from foundation_lab.formats.documents import documents
from foundation_lab.formats.last_lines import is_cut_off
from foundation_lab.formats.logs.json_layout import FEW_TEXTS, JsonLayout, KeyHistory
from foundation_lab.formats.logs.lines import LINE, blocks
from foundation_lab.formats.tabular import tempo
from foundation_lab.formats.tabular.further_columns import further_heading
from foundation_lab.formats.tabular.span_tables import OBJECTS
from foundation_lab.tables.roles.columns import letters

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from pathlib import Path

    from foundation_lab.formats.attributes import AttributeFilter
    from foundation_lab.formats.contents import Contents

_Record: TypeAlias = dict[str, Any]

_BEGINS_OBJECT = re.compile(r'\s*\{|\S[^{]*\s\{"')
"""An object, also after a prefix such as ``web-1 |``. The code in a traceback is indented."""

_RECORDS = msgspec.json.Decoder(_Record)
_OBJECT_IN_LINE = rb"(?m)^(?:\w[^{\n]*)?\{.*\}\s*$"
"""Container runtimes and syslog write a prefix before the object."""
_RESPONSE = re.compile(
    rb'\s*\{(?:\s*"(?:data|events)"\s*:\s*\[\s*\{|[^\n]{0,2000}?"hits"\s*:\s*\[)'
)
_WRAPPING: Final = ("MESSAGE", "log", "message", "line")
"""The keys under which the journal, Docker, CloudWatch and Loki keep a line of another log."""
_OF_SPANS: Final = frozenset(letters(each) for names in OBJECTS.values() for each in names)
"""The keys of a span whose objects are kept whole."""
_BLOCK: Final = 1 << 16
"""The bytes in a block; so few that its objects stay in the processor's cache."""
_BLOCKS_IN_FULL: Final = 16
"""The number of blocks that are decoded in full after one did not fit."""
_MOST_FURTHER: Final = 60
"""The number of further keys that are read; some objects have ids as their keys."""
_ROWS: Final = 10_000
"""The number of rows from which Python's objects become a frame."""


class JsonColumns:
    """Reads the objects of one file.

    Args:
        wanted: The headings to read, whatever their case and separators.
        attributes: Selects the further keys that are read.

    Attributes:
        first_keys: The keys of the first object, for messages.
    """

    def __init__(self, wanted: Iterable[str], attributes: AttributeFilter) -> None:
        self._attributes = attributes
        self._further = 0
        self._wanted = set(map(letters, wanted))
        self._prefixes = {name[:n] for name in self._wanted for n in range(1, len(name) + 1)}
        self._seen = KeyHistory()
        self._has_spans = False
        self.first_keys = ""

    def read(
        self, path: Path, head: bytes, encoding: str | None, contents: Contents
    ) -> pl.DataFrame:
        """Return a row for each object of a file that begins with `head`, with its `LINE`."""
        texts = blocks(path, encoding, _BLOCK)
        # A list, objects on several lines, or a response of a server in each line
        if len(re.findall(_OBJECT_IN_LINE, head)) < 2 or _RESPONSE.match(head):
            found = documents(path, _text(texts).encode(), _Record, contents)
            return self._of_records([(at.removeprefix("line "), each) for at, each in found])
        frames = [frame for frame in self._of_lines(path, texts, contents) if len(frame)]
        return pl.concat(frames, how="diagonal_relaxed") if frames else pl.DataFrame()

    def of_texts(self, lines: pl.DataFrame) -> pl.DataFrame:
        """Return a row for each of some lines, as `read_lines` yields them, that has an object."""
        found = []
        for number, text in lines.select(LINE, "text").iter_rows():
            with suppress(ValueError, RecursionError):
                found.append((number, _RECORDS.decode(text[text.find("{") :])))
        return self._of_records(found)

    def _of_lines(
        self, path: Path, texts: Iterator[bytes], contents: Contents
    ) -> Iterator[pl.DataFrame]:
        first, layout = 1, None
        for text in texts:
            fits = layout is not None and layout.add(text)
            if layout is not None and (not fits or layout.rows >= _ROWS):
                first += len(frame := _taken(layout, first))
                yield frame
            if not fits:
                lines = _text([text, *islice(texts, _BLOCKS_IN_FULL - 1)]).split("\n")
                yield self._of_records(list(_records(path, lines, first, contents)))
                first, layout = first + len(lines), None
                with suppress(ValueError):
                    layout = JsonLayout(self._seen, _WRAPPING)
        if layout is not None:
            yield _taken(layout, first)

    def _of_records(self, found: list[tuple[Any, _Record]]) -> pl.DataFrame:
        """Return pairs of a line and an object as rows, and learn their keys."""
        records = [_opened(each) for _, each in found]
        self.first_keys = self.first_keys or ", ".join(records[0] if records else ())[:1000]
        self._has_spans = self._has_spans or any(map(_are_keys_of_span, set(map(tuple, records))))
        lines = pl.Series(LINE, [line for line, _ in found])
        return _frame(lines, self._columns(records, "", self._seen))

    def _columns(self, records: list[_Record], above: str, seen: KeyHistory) -> Iterator[pl.Series]:
        for key in dict.fromkeys(chain.from_iterable(records)):
            name = letters(above + key)
            if key not in seen.keys:
                seen.keys[key] = self._first_seen(above, key)
            below = seen.keys[key]
            if below.is_skipped:
                continue
            values = [record.get(key) for record in records]
            types = set(map(type, values)) - {NoneType}
            below.types |= types
            if types == {str} and len(below.texts) <= FEW_TEXTS:
                below.texts |= {each for each in values if each is not None}
            if dict in types:
                inner = [each if type(each) is dict else {} for each in values]
                yield from self._columns(inner, f"{above}{key}.", below)
            is_whole = key == tempo.STATISTICS or (self._has_spans and name in _OF_SPANS)
            if is_whole and types & {dict, list}:
                below.heading, below.is_further = above + key, False
                yield json_texts(values).alias(below.heading)
            elif name in self._wanted and types - {dict}:
                below.heading = above + key
                yield _series(below.heading, values, types)
            elif below.is_further and types and dict not in below.types:
                below.heading = further_heading(above + key)
                yield _series(below.heading, values, types, is_further=True)

    def _first_seen(self, above: str, key: str) -> KeyHistory:
        """Return whether a new key is read for a role, for an attribute, or not at all."""
        name = letters(above + key)
        if not letters(key):
            return KeyHistory(is_skipped=True)
        if self._has_spans and name in {*_OF_SPANS, "resource"}:
            return KeyHistory(is_further=True)
        is_further = name not in self._wanted and self._attributes.wants_field(above + key)
        self._further += is_further
        if is_further and self._further > _MOST_FURTHER:
            is_further = self._attributes.wants_surplus(above + key)
        return KeyHistory(
            is_skipped=not is_further and name not in self._prefixes, is_further=is_further
        )


def _are_keys_of_span(keys: Iterable[str]) -> bool:
    """Return whether an object is a span; a log record may have the id of a span, too."""
    names = set(map(letters, keys))
    is_of_console = names >= {"context", "starttime", "endtime", "name"}
    has_parent = "spanid" in names and not names.isdisjoint(("parentspanid", "parentid"))
    is_record = not names.isdisjoint(("message", "msg", "body"))
    return "spanattributes" in names or ((is_of_console or has_parent) and not is_record)


def _taken(layout: JsonLayout, first: int) -> pl.DataFrame:
    """Return the rows that a layout has collected, from some line on."""
    lines = pl.int_range(first, first + layout.rows, eager=True).alias(LINE)
    columns = (
        _series(seen.heading, each, seen.types, is_further=seen.is_further)
        for seen, each in layout.take()
    )
    return _frame(lines, columns)


def _series(
    heading: str | None, values: list[Any], types: set[type], *, is_further: bool = False
) -> pl.Series:
    """Return values of some types as numbers if all of them are, else as text."""
    if is_further and list in types:  # Go writes each header as a list
        values = [each[0] if type(each) is list and len(each) == 1 else each for each in values]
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
    path: Path, lines: list[str], first: int, contents: Contents
) -> Iterator[tuple[int, _Record]]:
    for number, line in enumerate(lines, first):
        try:
            yield number, _RECORDS.decode(line[line.find("{") :])
        except (ValueError, RecursionError):  # includes msgspec's
            if line.strip(" \t\r\0\x1a"):
                reason = f"expected a JSON object, got {line[:100]!r}"
                is_record = _BEGINS_OBJECT.match(line) is not None
                if number == first + len(lines) - 1 and is_cut_off(path, line):
                    is_record = False
                contents.skip(path, f"line {number}", reason, is_record=is_record)


def _text(texts: Iterable[bytes]) -> str:
    return b"\n".join(texts).decode(errors="replace")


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
