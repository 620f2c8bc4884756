"""JSON documents in a file: one or several, in lists or answers of APIs, with text above them."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final, TypeVar

import msgspec

from foundation_lab.formats.columns import HEADINGS, find

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from foundation_lab.formats.contents import Contents

Document = TypeVar("Document")

BEGINNING: Final = re.compile(rb'^([ \t]*)(?:\{\s*(?:"[^"]|\})|\[\s*[\[{\]])', re.MULTILINE)
"""The first line of a document; the group is its indentation."""

WRAPPERS: Final = (
    "data", "result", "response", "trace", "traces", "events", "logEvents", "hits", "_source",
)  # fmt: skip
"""The keys under which APIs return documents."""

_VISIBLE = re.compile(rb"[^\s\0\x1a,]")
_TRAILING = re.compile(r"trailing characters \(byte (\d+)\)")
_ANY = msgspec.json.Decoder(msgspec.Raw)
_LEVEL: msgspec.json.Decoder[list[msgspec.Raw] | dict[str, msgspec.Raw]] = msgspec.json.Decoder(
    list[msgspec.Raw] | dict[str, msgspec.Raw]
)


def documents(
    path: Path, text: bytes, kind: type[Document], contents: Contents
) -> Iterator[tuple[str, Document]]:
    """Yield the JSON objects of the type `kind` in a file, with their positions.

    `text` is the content of the file in UTF-8, and `contents` receives what cannot be read.
    """
    decoder = msgspec.json.Decoder(kind, strict=False)
    own = frozenset(getattr(kind, "__struct_encode_fields__", ()))
    for line, value in _values(path, text, contents):
        pending = [(f"line {line}", value)]
        while pending:
            position, raw = pending.pop()
            try:
                level = _LEVEL.decode(raw)
                if isinstance(level, list):
                    pending += [(f"{position}, item {n}", v) for n, v in enumerate(level, 1)][::-1]
                elif own.isdisjoint(level) and (inner := _wrapped(level, lists_only=not own)):
                    pending.append((position, inner))
                else:
                    yield position, decoder.decode(raw)
            except RecursionError as error:
                contents.skip(path, position, error)
            except (msgspec.DecodeError, UnicodeDecodeError) as error:
                contents.skip(path, position, f"unexpected content ({error})")


def _wrapped(level: dict[str, msgspec.Raw], *, lists_only: bool) -> msgspec.Raw | None:
    """Return what an answer of an API contains; a log record may have a key ``data`` itself."""
    for key in WRAPPERS:
        brackets = b"[" if lists_only and key not in {"hits", "_source"} else b"[{"
        if key in level and memoryview(level[key])[0] in brackets:
            is_record = lists_only and find(list(level), (*HEADINGS["time"], *HEADINGS["start"]))
            return None if is_record else level[key]
    return None


def _values(path: Path, text: bytes, contents: Contents) -> Iterator[tuple[int, msgspec.Raw]]:
    """Yield the outermost JSON values with the numbers of their first lines."""
    first = BEGINNING.search(text)
    offset, indentation = (first.start(), first[1]) if first else (0, b"")
    if text[:offset].strip():
        contents.note(path, "the text above the JSON was left out")
    following = re.compile(rb"\n%s[\[{]" % indentation)
    line, counted = 1, 0
    while visible := _VISIBLE.search(text, offset):
        offset = visible.start()
        line, counted = line + text.count(b"\n", counted, offset), offset
        try:
            value = _first_value(memoryview(text)[offset:])
        except (msgspec.DecodeError, RecursionError) as error:
            deep = isinstance(error, RecursionError)
            reason = error if deep else f"no JSON, was it cut short? ({error})"
            contents.skip(path, f"line {line}", reason)
            found = following.search(text, offset)
            offset = found.start() if found else len(text)
        else:
            offset += len(value)
            yield line, value


def _first_value(text: memoryview) -> msgspec.Raw:
    try:
        return _ANY.decode(text)
    except msgspec.DecodeError as error:
        end = _TRAILING.search(str(error))  # msgspec has no other way to decode a prefix
        if end is None:
            raise
        return _ANY.decode(text[: int(end[1]) - 1])
