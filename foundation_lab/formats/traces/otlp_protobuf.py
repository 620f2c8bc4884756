"""Recognise OpenTelemetry's protobuf, and cut a file into resources for `otlp_messages`.

A file holds the body of a request, several bodies in a row, or bodies that each follow their
length, as the collector's file exporter and gRPC write them. It does not say which signal a
resource has. So this module walks the outer fields itself; OpenTelemetry's library does the rest.

Source: the field numbers of OTLP 1.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Final

from foundation_lab.formats.traces.protobuf_wire import (
    CUT_SHORT,
    EIGHT_BYTES,
    WITH_LENGTH,
    fields_of,
    varint_at,
)

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from foundation_lab.formats.contents import Contents
    from foundation_lab.formats.traces.otlp_messages import Signal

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
    from foundation_lab.formats.traces.otlp_messages import OtlpReader  # noqa: PLC0415  (slow to import)

    reader, number = OtlpReader(path, contents), 1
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
            length, offset = varint_at(head, size + 1)
            fits = not size or int.from_bytes(head[:size]) >= offset + length - size
            if head[offset : offset + 1] == _FIRST_FIELD:  # the attributes are optional
                length, start = varint_at(head, offset + 1)
                offset = start + length
                _check_attributes(head[start:offset])
        except ValueError:
            continue
        if fits and head[offset : offset + 1] == _SECOND_FIELD:
            return size
    return None


def _check_attributes(resource: bytes) -> None:
    """Raise `ValueError` unless the first field of a message holds pairs of a key and a value."""
    for number, encoding, pair in fields_of(resource):
        if number == 1 and encoding != WITH_LENGTH:
            raise ValueError(CUT_SHORT)
        if number == 1:
            deque(fields_of(pair), maxlen=0)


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
        raise ValueError(CUT_SHORT)


def _signal_of(resource: bytes) -> Signal | None:
    """Return what a resource holds; ``None`` if it holds nothing.

    Requests do not say so, but the fields of the first item differ: a span has its times in the
    fields 7 and 8, and only a span and a metric have bytes or text in the field 1.
    """
    items = (item for scope in _repeated(resource, 2) for item in _repeated(scope, 2))
    first = next(items, None)
    if first is None:
        return None
    encodings = {number: encoding for number, encoding, _ in fields_of(first)}
    if EIGHT_BYTES in (encodings.get(7), encodings.get(8)):
        return "traces"
    return "metrics" if encodings.get(1) == WITH_LENGTH else "logs"


def _repeated(data: bytes, wanted: int) -> Iterator[bytes]:
    """Yield the messages in one field."""
    for number, encoding, value in fields_of(data):
        if number == wanted and encoding == WITH_LENGTH:
            yield value
