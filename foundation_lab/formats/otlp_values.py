"""Attributes and ids in OpenTelemetry's JSON."""

from __future__ import annotations

import base64
import binascii
import re
from typing import Any, Final

import msgspec

SPAN_KINDS: Final = ("internal", "server", "client", "producer", "consumer")
"""The kinds of spans; OpenTelemetry numbers them from 1."""

_ZEROS: Final = re.compile(",0+,")


class Value(msgspec.Struct, rename="camel", gc=False):
    """A value of any type: one of the fields is set, or none for a null."""

    string_value: str | None = None
    int_value: int | None = None
    double_value: float | None = None
    bool_value: bool | None = None
    bytes_value: str | None = None
    array_value: Array | None = None
    kvlist_value: Mapping | None = None


class KeyValue(msgspec.Struct, gc=False):
    """An attribute."""

    key: str
    value: Value | None = None


class Array(msgspec.Struct):
    """A list of values."""

    values: list[Value] | None = None


class Mapping(msgspec.Struct):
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
    """Return a plain value."""
    if value is None or value.string_value is not None:
        return value and value.string_value
    if value.array_value is not None:
        return [value_of(each) for each in value.array_value.values or ()]
    if value.kvlist_value is not None:
        return plain(value.kvlist_value.values)
    for each in (value.int_value, value.double_value, value.bool_value):
        if each is not None:
            return each
    return value.bytes_value
