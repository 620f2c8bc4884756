"""Pickling of the classes of msgspec, such as events and faults, that a worker cannot import.

cloudpickle creates an empty class and then sets its attributes. msgspec fixes the fields, their
defaults and the options when a class is created, so these have to arrive first.
"""

from __future__ import annotations

import inspect
import os
import sys
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from types import GetSetDescriptorType, MemberDescriptorType
from typing import Any, Final, get_type_hints
from weakref import WeakKeyDictionary, WeakValueDictionary

import msgspec

_OPTIONS: Final = (
    "frozen", "eq", "order", "array_like", "gc", "omit_defaults", "repr_omit_defaults",
    "forbid_unknown_fields", "weakref", "dict", "cache_hash", "tag", "tag_field",
)  # fmt: skip

_READ_AT_CREATION: Final = ("__post_init__", "__orig_bases__")
"""Beside these, the `__init_subclass__` of a base may read constants, such as `event_name`."""

_GENERATED: Final = ("__struct_", "__msgspec_", "__slots__", "__annotat", "_abc_")
"""The beginnings of the attributes that the new class gets by itself."""

_WITH_FORWARD_REFERENCES: Final = 3
"""The value of `annotationlib.Format.FORWARDREF`, which tolerates names that are not defined."""

# One class must remain one class, in however many pickles it arrives.
_IDENTIFIERS: Final[WeakKeyDictionary[type, str]] = WeakKeyDictionary()
_CLASSES: Final[WeakValueDictionary[str, type]] = WeakValueDictionary()


def is_struct_class(value: object) -> bool:
    """Return whether a value is a subclass of `msgspec.Struct`."""
    return isinstance(value, msgspec.StructMeta)


def reduced(cls: Any) -> tuple[Any, ...]:
    """Return how to rebuild a class, as ``__reduce__`` does.

    Methods and annotations follow as its state, because they may refer to the class itself.
    """
    identifier = _IDENTIFIERS.setdefault(cls, os.urandom(16).hex())  # noqa: TID251  (no run sees it)
    _CLASSES[identifier] = cls
    annotations = _own_annotations(cls)
    fields = {name: field for name, field in _fields(cls).items() if name in annotations}
    options = {name: getattr(cls.__struct_config__, name) for name in _OPTIONS}
    options["kw_only"] = any(name not in cls.__match_args__ for name in fields)
    members = {
        name: value
        for name, value in vars(cls).items()
        if not name.startswith(_GENERATED)
        and not isinstance(value, MemberDescriptorType | GetSetDescriptorType)
    }
    namespace = {
        name: value
        for name, value in members.items()
        if name in _READ_AT_CREATION or type(value) in {str, bool, int}
    }
    namespace["__qualname__"] = cls.__qualname__
    metaclass: Any = type(cls)
    create = partial(metaclass, cls.__name__, cls.__bases__, **options)
    state = members | {"__annotations__": annotations}
    return _created, (identifier, create, namespace, fields), state, None, None, _set_members


def _own_annotations(cls: type) -> dict[str, Any]:
    """Return the annotations as objects, since a worker lacks the names that a text would use."""
    if sys.version_info >= (3, 14):
        own = inspect.get_annotations(cls, format=_WITH_FORWARD_REFERENCES)
    else:
        own = vars(cls).get("__annotations__", {})
    with suppress(NameError, TypeError):  # they need not be valid types, unless they are read
        hints = get_type_hints(cls, include_extras=True)
        return {name: hints[name] for name in own}
    return dict(own)


def _fields(cls: Any) -> dict[str, dict[str, Any]]:
    """Return the arguments of `msgspec.field` for each field."""
    names = zip(cls.__struct_fields__, cls.__struct_encode_fields__, strict=True)
    fields: dict[str, dict[str, Any]] = {name: {"name": encoded} for name, encoded in names}
    last_first = zip(reversed(fields.values()), reversed(cls.__struct_defaults__), strict=False)
    for field, default in last_first:
        if type(default).__name__ == "Factory" and type(default).__module__ == "msgspec._core":
            field["default_factory"] = default.factory
        elif default is not msgspec.NODEFAULT:
            field["default"] = default
    return fields


# -- In the worker ---------------------------------------------------------------------------------


def _created(
    identifier: str,
    create: Callable[[dict[str, Any]], type],
    namespace: dict[str, Any],
    fields: dict[str, dict[str, Any]],
) -> type:
    cls = _CLASSES.get(identifier)
    if cls is None:
        body = namespace | {field: msgspec.field(**fields[field]) for field in fields}
        body["__annotations__"] = dict.fromkeys(fields, Any)
        cls = _CLASSES[identifier] = create(body)
    return cls


def _set_members(cls: type, members: dict[str, Any]) -> None:
    for name, value in members.items():
        setattr(cls, name, value)
