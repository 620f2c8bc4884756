"""Cut a stream of JSON documents into pieces that can be decoded one after the other.

A file of traces may be larger than the memory. It has either many documents, which are cut apart
at line breaks, or one document with a long list, which is cut into the items of that list.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Generator, Iterable, Iterator
from typing import Any, Final, NamedTuple

import msgspec
import numpy as np

SIZE = 1 << 20
"""The bytes that are collected before a cut; their copies stay in the processor's cache."""

LONGEST = 1 << 24
"""A longer document is cut into items. A collector's lines are shorter, and are read whole or not
at all; of a longer document that is damaged, the items before the damage are read."""

BETWEEN_DOCUMENTS: Final = re.compile(rb"[}\]]\r?\n(?=[{\[])")
"""The end of a document that another one follows; no valid JSON has this inside."""

_OPENING: Final = re.compile(rb'\s*((?:\{\s*"(\w+)"\s*:\s*){0,3})\[')
"""The beginning of a document up to its first list; the groups are the objects and the last key."""

GUESSED = 1 << 17
"""The bytes of items that are decoded together; their objects stay in the processor's cache."""

_BORDER: Final = re.compile(rb'(\}\s*,\s*\{\s*"\w+")(?:\s*:\s*"\w*"(\s*,\s*"\w+"))?')
"""The end of an item and the first key of the next; also its second key, if an id lies between."""

_TRAILING: Final = re.compile(r"trailing characters \(byte (\d+)\)")
_ANY: Final = msgspec.json.Decoder(msgspec.Raw)


class Lines(NamedTuple):
    """Whole documents, and the number of their first line."""

    text: bytes
    line: int = 1


class Item(NamedTuple):
    """An item of the list in a large document.

    Attributes:
        text: Its JSON.
        line: The first line of the document.
        number: Its place in the list, from 1.
        key: The key of the list; empty if the document is the list.
    """

    text: memoryview
    line: int
    number: int
    key: str


class Decoded(NamedTuple):
    """Consecutive items that were decoded together, with `line` and `number` of the first."""

    items: list[Any]
    line: int
    number: int


def pieces(
    parts: Iterable[bytes], decode: Callable[[str, bytes], list[Any]]
) -> Iterator[Lines | Item | Decoded]:
    """Yield the pieces of a text that arrives in parts.

    After the items of a large document comes the document itself, with those items removed.

    Finding the end of an item costs a pass over it. So `decode` gets the key of the list and a
    guess at many items, as a list in JSON. If it returns no items, they come one by one.
    """
    stream = _Stream(iter(parts))
    while stream.fill():
        if end := _last_cut(stream.text):
            yield Lines(stream.text[:end], stream.line)
            stream.drop(end)
        elif len(stream.text) >= LONGEST and (opening := _OPENING.match(stream.text)):
            yield from _items(stream, opening, decode)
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


def line_breaks(text: bytes | memoryview) -> int:
    """Return the number of line breaks in a text; faster than `bytes.count`."""
    return int(np.count_nonzero(np.frombuffer(text, np.uint8) == ord("\n")))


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

    def drop(self, end: int) -> None:
        """Remove the beginning of the text."""
        self.line += line_breaks(memoryview(self.text)[:end])
        self.text = self.text[end:]


def _last_cut(text: bytes) -> int:
    """Return where the last document of a text begins, if another one ends there; else 0."""
    end = len(text)
    while (end := text.rfind(b"\n", 0, end)) > 0:
        if text.startswith((b"{", b"["), end + 1):
            found = BETWEEN_DOCUMENTS.search(text, max(end - 2, 0), end + 2)
            if found:
                return found.end()
    return 0


def _items(
    stream: _Stream, opening: re.Match[bytes], decode: Callable[[str, bytes], list[Any]]
) -> Generator[Item | Decoded]:
    """Take the items of the list with which a stream begins, until it ends or one is damaged."""
    key, line, number = (opening[2] or b"").decode(), stream.line, 1
    begin, has_more = opening.end(), True
    next_guess = begin + 1  # a guess needs the end of an item, and a wrong one is not repeated
    while True:
        text = memoryview(stream.text)[begin:]
        if begin >= next_guess:
            end = _later_border(stream.text, begin)
            if end and (items := decode(key, b"[%s]" % text[: end - begin])):
                yield Decoded(items, line, number)
                number, begin = number + len(items), stream.text.index(b",", end) + 1
                continue
            next_guess = end or begin + GUESSED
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
            stream.drop(begin)
            begin, next_guess, has_more = 0, 1, stream.fill()
            continue
        follower = bytes(text[length : length + 1])
        if follower not in (b",", b"]"):
            break
        yield Item(text[:length], line, number, key)
        number, begin = number + 1, begin + length + (follower == b",")
    stream.drop(begin)
    stream.text = re.sub(rb"\s", b"", opening[0]) + stream.text


def _later_border(text: bytes, begin: int) -> int:
    """Return the end of a later item, or 0: a place that looks like the one before `begin`.

    The second key distinguishes Jaeger's traces from their spans.
    """
    border = _BORDER.match(text, max(text.rfind(b"}", 0, begin), 0))
    if border is None or border.end() < begin:
        return 0
    second_key = rb'\s*:\s*"\w*"' + re.escape(border[2]) if border[2] else b""
    alike = re.compile(re.escape(border[1]) + second_key)
    found = alike.search(text, min(begin + GUESSED, (begin + len(text)) // 2), begin + 2 * GUESSED)
    return found.start() + 1 if found else 0
