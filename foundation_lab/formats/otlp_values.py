"""Attributes and ids in OpenTelemetry's JSON."""

from __future__ import annotations

import base64
import binascii
import re
from functools import lru_cache
from typing import Any, Final

import msgspec

_ZEROS: Final = re.compile(",0+,")

_SHORT_ARRAY: Final = 1000
"""The bytes of an array that is remembered. Short ones, such as headers, recur in many spans."""


class Value(msgspec.Struct, rename="camel", gc=False):
    """A value of any type: one of the fields is set, or none for a null."""

    string_value: str | None = None
    int_value: int | None = None
    double_value: float | None = None
    bool_value: bool | None = None
    bytes_value: str | None = None
    array_value: msgspec.Raw = msgspec.Raw()  # decoded by `value_of`
    kvlist_value: Mapping | None = None


class KeyValue(msgspec.Struct, gc=False):
    """An attribute."""

    key: str
    value: Value | None = None


class Array(msgspec.Struct, gc=False):
    """A list of values."""

    values: list[Value] | None = None


class Mapping(msgspec.Struct, gc=False):
    """Values by name."""

    values: list[KeyValue] | None = None


Attributes = list[KeyValue] | None


def plain(attributes: Attributes) -> dict[str, Any]:
    """Return attributes as plain values by name."""
    values = {}
    for each in attributes or ():
        value = each.value
        # Most values are texts or whole numbers, and a call for each would cost a tenth more.
        values[each.key] = (value and (value.string_value or value.int_value)) or value_of(value)
    return values


def identifier(text: str | None) -> str:
    """Return an id in lower-case hex; protobuf's own JSON encoding writes base64.

    >>> identifier("5B8EFFF798038103"), identifier("W47/95gDgQM=")
    ('5b8efff798038103', '5b8efff798038103')
    """
    if not text or not text.strip("0"):
        return ""
    if text.endswith("="):
        try:
            return base64.b64decode(text, validate=True).hex()
        except binascii.Error:
            pass
    return text.lower()


def identifiers(texts: list[str | None]) -> list[str | None]:
    """Return `identifier` of each text, or ``None`` for no id. Most need no change, and no call.

    >>> identifiers(["5b8e", "", None]), identifiers(["5B8E", "0000"])
    (['5b8e', None, None], ['5b8e', None])
    """
    joined = f",{','.join(filter(None, texts))},"
    if "=" in joined or joined != joined.lower() or _ZEROS.search(joined):
        return [identifier(text) or None for text in texts]
    return [text or None for text in texts] if "" in texts else texts


def value_of(value: Value | None) -> Any:
    """Return a plain value; equal arrays may be the same list, which must not be changed."""
    if value is None or value.string_value is not None:
        return value and value.string_value
    if text := bytes(value.array_value):
        items = _remembered_items(text) if len(text) <= _SHORT_ARRAY else _items(text)
        if items is not None:
            return items
    if value.kvlist_value is not None:
        return plain(value.kvlist_value.values)
    for each in (value.int_value, value.double_value, value.bool_value):
        if each is not None:
            return each
    return value.bytes_value


def _items(text: bytes) -> list[Any] | None:
    array = _ARRAYS.decode(text)
    return None if array is None else [value_of(each) for each in array.values or ()]


_ARRAYS: Final = msgspec.json.Decoder(Array | None, strict=False)
_remembered_items = lru_cache(maxsize=1000)(_items)
