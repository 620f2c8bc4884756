"""The wire format of protobuf, for what its library cannot do.

Source: "Encoding" in the documentation of Protocol Buffers.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

# How a value is encoded, which the lowest three bits of its tag say.
_VARINT: Final = 0
EIGHT_BYTES: Final = 1
WITH_LENGTH: Final = 2
_FOUR_BYTES: Final = 5

_LONGEST_VARINT: Final = 10
"""The bytes of a number of 64 bits, at seven bits in each."""

_DIGIT: Final = 0x7F
"""The seven bits of a varint's byte that belong to its number."""

_CONTINUES: Final = 0x80
"""The eighth bit, which says that another byte follows."""

_ENCODING_BITS: Final = 3
"""The lowest bits of a tag, which name the encoding; the others are the number of the field."""

CUT_SHORT: Final = "the protobuf message is corrupt or truncated"


def varint_at(data: bytes, offset: int) -> tuple[int, int]:
    """Return the number at an offset, and the offset after it."""
    number = 0
    for count, byte in enumerate(data[offset : offset + _LONGEST_VARINT]):
        number |= (byte & _DIGIT) << (7 * count)
        if byte < _CONTINUES:
            return number, offset + count + 1
    raise ValueError(CUT_SHORT)


def fields_of(data: bytes) -> Iterator[tuple[int, int, Any]]:
    """Yield number, encoding and value of each field; a varint is an `int`, all else bytes."""
    offset = 0
    while offset < len(data):
        tag, offset = varint_at(data, offset)
        number, encoding = divmod(tag, 2**_ENCODING_BITS)
        if encoding == _VARINT:
            value, offset = varint_at(data, offset)
            yield number, encoding, value
            continue
        if encoding == WITH_LENGTH:
            length, offset = varint_at(data, offset)
        elif encoding in (EIGHT_BYTES, _FOUR_BYTES):
            length = 8 if encoding == EIGHT_BYTES else 4
        else:
            raise ValueError(CUT_SHORT)
        start, offset = offset, offset + length
        if offset > len(data):
            raise ValueError(CUT_SHORT)
        yield number, encoding, data[start:offset]


def encoded_field(number: int, value: int | bytes, encoding: int = WITH_LENGTH) -> bytes:
    r"""Return a field with a value as `fields_of` yields it.

    >>> encoded_field(1, 300), encoded_field(2, b"no")
    (b'\x08\xac\x02', b'\x12\x02no')
    """
    if isinstance(value, int):
        return _as_varint(number << _ENCODING_BITS | _VARINT) + _as_varint(value)
    length = _as_varint(len(value)) if encoding == WITH_LENGTH else b""
    return _as_varint(number << _ENCODING_BITS | encoding) + length + value


def with_valid_texts(message: bytes, descriptor: Any) -> bytes:
    """Return a message with U+FFFD for what is not UTF-8 in its texts, which the library refuses.

    Raises:
        ValueError: The message is damaged in another way.
    """
    known, parts = descriptor.fields_by_number, []
    for number, encoding, value in fields_of(message):
        field = known.get(number) if encoding == WITH_LENGTH else None
        valid = value
        if field is not None and field.type == field.TYPE_STRING:
            valid = value.decode(errors="replace").encode()
        elif field is not None and field.type == field.TYPE_MESSAGE:
            valid = with_valid_texts(value, field.message_type)
        parts.append(encoded_field(number, valid, encoding))
    return b"".join(parts)


def _as_varint(number: int) -> bytes:
    encoded = bytearray()
    while number >= _CONTINUES:
        encoded.append(number & _DIGIT | _CONTINUES)
        number >>= 7
    return bytes([*encoded, number])
