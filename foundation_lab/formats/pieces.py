"""Cut a stream of JSON documents into pieces that can be decoded one after the other.

A file of traces may be larger than the memory. It has either many documents, which are cut apart
at line breaks, or one document with a long list, which is cut into the items of that list.
"""

from __future__ import annotations

import io
import re
from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec

if TYPE_CHECKING:
    from collections.abc import Generator, Iterable, Iterator, Sequence

SIZE = 1 << 21
"""The bytes that are collected before a cut. From 1 to 4 MB, the speed is the same."""

LONGEST = 1 << 24
"""A longer document is cut into items. A collector's lines are shorter, and are read whole or not
at all; of a longer document that is damaged, the items before the damage are read."""

BETWEEN_DOCUMENTS: Final = re.compile(rb"[}\]]\r?\n(?=[{\[])")
"""The end of a document that another one follows; no valid JSON has this inside."""

_OPENING: Final = re.compile(rb'\s*((?:\{\s*"(\w+)"\s*:\s*){0,3})\[')
"""The beginning of a document up to its first list; the groups are the objects and the last key."""

_SHORT_ITEM: Final = 1 << 12
"""Shorter items, such as single spans, are cut apart many at once; it takes a third of the time."""

_MANY_ITEMS: Final = 1 << 18
"""The bytes of such items that are cut apart at once."""

_NEXT_ITEM: Final = re.compile(rb'[}\]]\s*,[\s\[]*\{\s*"\w+"')
"""The end of an item and the next one up to its first key."""

_TRAILING: Final = re.compile(r"trailing characters \(byte (\d+)\)")
_ANY: Final = msgspec.json.Decoder(msgspec.Raw)
_LIST: Final = msgspec.json.Decoder(list[msgspec.Raw])


class Lines(NamedTuple):
    """Whole documents, and the number of their first line."""

    text: bytes
    line: int = 1


class Items(NamedTuple):
    """Consecutive items of the list in a large document.

    Attributes:
        texts: The JSON of each.
        line: The first line of the document.
        first: The place of the first one in the list, from 1.
        key: The key of the list; empty if the document is the list.
    """

    texts: Sequence[memoryview | msgspec.Raw]
    line: int
    first: int
    key: str


def pieces(parts: Iterable[bytes]) -> Iterator[Lines | Items]:
    """Yield the pieces of a text that arrives in parts.

    After the items of a large document comes the document itself, with those items removed.
    """
    stream = _Stream(iter(parts))
    while stream.fill():
        if end := _last_cut(stream.text):
            line = stream.line
            yield Lines(stream.take(end), line)
        elif len(stream.text) >= LONGEST and (opening := _OPENING.match(stream.text)):
            yield from _items(stream, opening)
    yield Lines(stream.text, stream.line)


def length_of_value(text: memoryview) -> int:
    """Return the length of the JSON value with which a text begins, with the space around it.

    Errors are those of msgspec.
    """
    try:
        _ANY.decode(text)
    except msgspec.DecodeError as error:
        end = _TRAILING.search(str(error))  # msgspec has no other way to decode a prefix
        if end is None:
            raise
        return int(end[1]) - 1
    return len(text)


def line_breaks(text: bytes) -> int:
    """Return the number of line breaks in a text; for long lines, faster than `bytes.count`."""
    lines = sum(1 for _ in io.BytesIO(text))
    return lines - (bool(text) and not text.endswith(b"\n"))


class _Stream:
    """The part of a text that has arrived and was not yet taken, and its first line."""

    def __init__(self, parts: Iterator[bytes]) -> None:
        self._parts = parts
        self.text = b""
        self.line = 1

    def fill(self) -> bool:
        """Add at least `SIZE` bytes, and return whether there were that many.

        The text also doubles, so that a long one without a cut is searched only a few times.
        """
        missing, added = max(SIZE, len(self.text)), [self.text]
        while missing > 0 and (part := next(self._parts, None)) is not None:
            added.append(part)
            missing -= len(part)
        self.text = b"".join(added)
        return missing <= 0

    def take(self, end: int) -> bytes:
        """Remove the beginning of the text, and return it."""
        taken, self.text = self.text[:end], self.text[end:]
        self.line += line_breaks(taken)
        return taken


def _last_cut(text: bytes) -> int:
    """Return where the last document of a text begins, if another one ends there; else 0."""
    end = len(text)
    while (end := text.rfind(b"\n", 0, end)) > 0:
        if text.startswith((b"{", b"["), end + 1):
            found = BETWEEN_DOCUMENTS.search(text, max(end - 2, 0), end + 2)
            if found:
                return found.end()
    return 0


def _like_next(text: bytes, begin: int) -> int:
    """Guess where a later item ends: at a place that looks like the one just before `begin`.

    Returns 0 if there is none.
    """
    border = _NEXT_ITEM.match(text, begin - len(b"},"))
    return text.rfind(border[0], begin, begin + _MANY_ITEMS) + 1 if border else 0


def _items(stream: _Stream, opening: re.Match[bytes]) -> Generator[Items]:
    """Take the items of the list with which a stream begins, until it ends or one is damaged."""
    key, line, number = (opening[2] or b"").decode(), stream.line, 0
    stream.take(opening.end())
    begin, has_more = 0, True
    singly = 0  # the bytes that are cut item by item, because a guess at many was wrong
    while True:
        text = memoryview(stream.text)[begin:]
        try:
            length = length_of_value(text)
            is_cut_short = length == len(text)  # what follows the item has not arrived
        except (msgspec.DecodeError, RecursionError) as error:
            if "truncated" not in str(error):
                break
            is_cut_short = True
        if is_cut_short and not has_more:
            break
        if is_cut_short:
            stream.take(begin)
            begin, has_more = 0, stream.fill()
            continue
        follower = bytes(text[length : length + 1])
        if follower not in (b",", b"]"):
            break
        yield Items([text[:length]], line, number + 1, key)
        number, begin = number + 1, begin + length + (follower == b",")
        singly -= length
        if length < _SHORT_ITEM and singly <= 0 and (alike := _like_next(stream.text, begin)):
            try:
                texts = _LIST.decode(b"[%s]" % stream.text[begin:alike])
            except (msgspec.DecodeError, RecursionError):
                singly = alike - begin
            else:
                yield Items(texts, line, number + 1, key)
                number, begin = number + len(texts), stream.text.index(b",", alike) + 1
    stream.take(begin)
    stream.text = re.sub(rb"\s", b"", opening[0]) + stream.text
