"""Recognise OpenTelemetry's protobuf, and cut a file into resources for `otlp_messages`.

A file holds the body of a request, several bodies in a row, or bodies that each follow their
length, as the collector's file exporter and gRPC write them. It does not say which signal a
resource has. So this module walks the outer fields itself; OpenTelemetry's library does the rest.

Sources: "Encoding" in the documentation of Protocol Buffers; the field numbers of OTLP 1.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from foundation_lab.formats.contents import Contents
    from foundation_lab.formats.traces.otlp_messages import Signal

# How a value is encoded, which the lowest three bits of its tag say.
_VARINT: Final = 0
_EIGHT_BYTES: Final = 1
_WITH_LENGTH: Final = 2
_FOUR_BYTES: Final = 5

_LONGEST_VARINT: Final = 10
"""The bytes of a number of 64 bits, at seven bits in each."""

_FIRST_FIELD: Final = b"\x0a"
_SECOND_FIELD: Final = b"\x12"
"""The tags of the fields 1 and 2, if these are messages."""

_PREFIXES: Final = (0, 4, 5)
"""Bytes before each body: none, the collector's length, or gRPC's flag and length."""


def is_protobuf(head: bytes) -> bool:
    """Return whether a file begins as a request of OTLP does."""
    return _prefix_size(head) is not None


def read_otlp_protobuf(path: Path, content: bytes, contents: Contents) -> None:
    """Add the spans, log records and metrics in a file of protobuf to the contents."""
    from foundation_lab.formats.traces.otlp_messages import Reader  # noqa: PLC0415  (slow to import)

    reader, number = Reader(path, contents), 1
    try:
        for signal, resource in _resources(content):
            reader.read(f"resource {number}", signal, resource)
            number += 1
    except ValueError as error:
        contents.skip(path, f"resource {number} and all after it", error)
    reader.finish()


def _resources(content: bytes) -> Iterator[tuple[Signal, bytes]]:
    """Yield each resource in a file that holds something, with its signal.

    Raises:
        ValueError: The file is damaged or cut short after the resources that were yielded.
    """
    for body in _bodies(content):
        for resource in _repeated(body, 1):
            if signal := _signal_of(resource):
                yield signal, resource


def _prefix_size(head: bytes) -> int | None:
    """Return the size of the prefix after which a resource and its first scope begin."""
    for size in _PREFIXES:
        if head[size : size + 1] != _FIRST_FIELD:
            continue
        try:
            length, offset = _varint(head, size + 1)
            fits = not size or int.from_bytes(head[:size]) >= offset + length - size
            if head[offset : offset + 1] == _FIRST_FIELD:  # the attributes are optional
                length, start = _varint(head, offset + 1)
                offset = start + length
                _check_attributes(head[start:offset])
        except ValueError:
            continue
        if fits and head[offset : offset + 1] == _SECOND_FIELD:
            return size
    return None


def _check_attributes(resource: bytes) -> None:
    """Raise `ValueError` unless the first field of a message holds pairs of a key and a value."""
    for number, encoding, pair in _fields(resource):
        if number == 1 and encoding != _WITH_LENGTH:
            raise ValueError(_CUT_SHORT)
        if number == 1:
            deque(_fields(pair), maxlen=0)


def _bodies(content: bytes) -> Iterator[bytes]:
    size = _prefix_size(content)
    if not size:
        yield content
        return
    offset = 0
    while offset < len(content):
        start = offset + size
        offset = start + int.from_bytes(content[offset:start])
        yield content[start:offset]
    if offset > len(content):
        raise ValueError(_CUT_SHORT)


def _signal_of(resource: bytes) -> Signal | None:
    """Return what a resource holds; ``None`` if it holds nothing.

    Requests do not say so, but the fields of the first item differ: a span has its times in the
    fields 7 and 8, and only a span and a metric have bytes or text in the field 1.
    """
    items = (item for scope in _repeated(resource, 2) for item in _repeated(scope, 2))
    first = next(items, None)
    if first is None:
        return None
    encodings = {number: encoding for number, encoding, _ in _fields(first)}
    if _EIGHT_BYTES in (encodings.get(7), encodings.get(8)):
        return "traces"
    return "metrics" if encodings.get(1) == _WITH_LENGTH else "logs"


# -- The wire format -------------------------------------------------------------------------------

_CUT_SHORT: Final = "the protobuf is damaged or cut short"


def _varint(data: bytes, offset: int) -> tuple[int, int]:
    """Return the number at an offset, and the offset after it."""
    number = 0
    for count, byte in enumerate(data[offset : offset + _LONGEST_VARINT]):
        number |= (byte & 0x7F) << (7 * count)
        if byte < 0x80:
            return number, offset + count + 1
    raise ValueError(_CUT_SHORT)


def _fields(data: bytes) -> Iterator[tuple[int, int, Any]]:
    """Yield number, encoding and value of each field; a varint is an `int`, all else bytes."""
    offset = 0
    while offset < len(data):
        tag, offset = _varint(data, offset)
        number, encoding = tag >> 3, tag & 7
        if encoding == _VARINT:
            value, offset = _varint(data, offset)
            yield number, encoding, value
            continue
        if encoding == _WITH_LENGTH:
            length, offset = _varint(data, offset)
        elif encoding in (_EIGHT_BYTES, _FOUR_BYTES):
            length = 8 if encoding == _EIGHT_BYTES else 4
        else:
            raise ValueError(_CUT_SHORT)
        start, offset = offset, offset + length
        if offset > len(data):
            raise ValueError(_CUT_SHORT)
        yield number, encoding, data[start:offset]


def _repeated(data: bytes, wanted: int) -> Iterator[bytes]:
    """Yield the messages in one field."""
    for number, encoding, value in _fields(data):
        if number == wanted and encoding == _WITH_LENGTH:
            yield value
