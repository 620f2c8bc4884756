"""Copies of a model's values as plain data, made without calling any of their methods.

A value in `ram` may be anything, and its `==`, `hash`, `repr` or attributes may raise or have side
effects. So containers are read through the methods of their built-in base, and the user's objects
through their `__dict__` and slots. Objects of libraries are opaque. Only the copies, which consist
of built-in types, are ever compared or shown.
"""

from __future__ import annotations

import gc
from collections import ChainMap, UserDict, UserList, deque
from contextlib import suppress
from datetime import date, datetime, timedelta
from decimal import Decimal
from enum import Enum
from fractions import Fraction
from functools import lru_cache, partial
from itertools import chain
from operator import is_
from pathlib import PosixPath, WindowsPath
from types import GetSetDescriptorType, MemberDescriptorType, SimpleNamespace
from typing import TYPE_CHECKING, Any, Final
from uuid import UUID

from foundation_lab._user_code.own_code import PRODUCT, is_own_module

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Mapping

Path = tuple[Any, ...]
"""The keys that lead to a value, such as ``("ram", "decided", 1)``."""

FEW: Final = 16
"""A container with at most so many members is always copied whole."""

_SCALARS: Final = frozenset({type(None), bool, int, float, str, bytes})
_CONSTANTS: Final = frozenset({date, datetime, timedelta, Fraction, range, PosixPath, WindowsPath})
_AS_SCALAR: Final[dict[type, Callable[[Any], Any]]] = {
    str: str.__str__,
    int: int.__int__,
    float: float.__float__,
    bytes: bytes.__bytes__,
    UUID: UUID.__str__,
}
_CONTAINERS: Final[tuple[Any, ...]] = (dict, list, tuple, deque, set, frozenset)
_HOLDERS: Final = (SimpleNamespace, UserDict, UserList, ChainMap)
"""Library classes that only hold the user's data in their attributes."""

_SIMULATORS: Final = frozenset({PRODUCT, "simpy"})
"""Their objects lead to the whole simulation, also if they are of a user's subclass."""

_TABLES: Final = frozenset(
    {"numpy.ndarray", "pandas.DataFrame", "pandas.Series", "polars.DataFrame", "polars.Series"}
)

_MOST_LEVELS: Final = 12
"""Deeper data is opaque, so that a linked list cannot exhaust the stack."""

_MOST_BYTES: Final = 100_000
"""A change within a larger array is not noticed."""

_MOST_REPEATED: Final = 50
"""A larger value appears only at the first place that refers to it. Otherwise the copy of a graph
would grow with the number of its paths."""


class Opaque:
    """Stands for a value that is not looked into. Only its content, if any, can change."""

    __slots__ = ("_content",)

    def __init__(self, content: object) -> None:
        self._content = content

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Opaque) and self._identity() == other._identity()

    def __hash__(self) -> int:
        return hash(self._identity())

    def __reduce__(self) -> tuple[Any, ...]:
        return _opaque, self._identity()  # a worker may send it, and its class has no module

    def _identity(self) -> tuple[str, object]:
        return type(self).__name__, self._content


class ChangeDetector:
    """Notices whether any of some containers has changed, at the speed of C.

    It compares their members by identity, which runs no code of theirs. A member that is replaced
    by an equal one counts as a change, so a comparison of copies must follow.

    Args:
        containers: Mutable objects, each of which is looked into one level deep.
        probes: Functions that return plain data about whatever else may change.
    """

    def __init__(self, containers: list[Any], probes: list[Callable[[], object]]) -> None:
        self.containers, self.probes = containers, probes
        self._dicts = [each for each in containers if issubclass(type(each), dict)]
        self._sized = [each for each in containers if type(each) in _CONTAINERS]
        self._members, self._facts = self._look()

    def is_current(self) -> bool:
        """Return whether everything is as it was."""
        members, facts = self._look()
        return facts == self._facts and all(map(is_, members, self._members))

    def _look(self) -> tuple[list[Any], list[object]]:
        members = gc.get_referents(*self.containers)
        members += chain.from_iterable(map(dict.keys, self._dicts))  # it may omit text keys
        return members, [len(members), *map(len, self._sized), *[each() for each in self.probes]]


class Copy:
    """A copy of one value, in which an object is the dict of its attributes.

    Args:
        source: The value.
        path: Its place.
        parts: For the places of some large containers, the only keys to copy.

    Attributes:
        value: The copy.
        size: The number of members, at all levels.
        sizes: The same for each container that has more than a `FEW` members, by its place.
        snapshot: Notices a change in place. A value that cannot have one has none.
    """

    def __init__(
        self, source: Any, path: Path = (), parts: Mapping[Path, Collection[Any]] | None = None
    ) -> None:
        self.source = source
        self.size = 1
        self.sizes: dict[Path, int] = {}
        self._parts = parts or {}
        self._containers: list[Any] = []
        self._probes: list[Callable[[], object]] = []
        self._places: dict[int, Path] = {id(source): path}
        self._small: dict[int, tuple[Any, int]] = {}
        self.value = self._copy(source, path)
        self.snapshot = None
        if self._containers or self._probes:
            self.snapshot = ChangeDetector(self._containers, self._probes)

    def _copy(self, value: Any, path: Path) -> Any:
        kind: type = type(value)
        if kind in _SCALARS:
            return value
        if kind is tuple and len(value) <= FEW and _SCALARS.issuperset(map(type, value)):
            return value
        base = _base_of(kind)
        if base is None:
            return self._leaf(value)
        if id(value) in self._small:
            copied, size = self._small[id(value)]
            self.size += size
            return copied
        if self._places.setdefault(id(value), path) != path or len(path) > _MOST_LEVELS:
            return _opaque(kind.__name__)
        before = self.size
        copied = self._with_members(value, base, path)
        if (size := self.size - before) <= _MOST_REPEATED:
            self._small[id(value)] = copied, size
        if size > FEW and base is not object and base.__len__(value) > FEW:
            self.sizes[path] = size
        return copied

    def _leaf(self, value: Any) -> Any:
        kind: type = type(value)
        if not _is_table(kind):
            return _constant(value, None)
        self._probes.append(partial(_of_table, value))
        return _of_table(value)

    def _with_members(self, value: Any, base: Any, path: Path) -> Any:
        if base is object:
            self._containers += [value, *_attributes_of(value)]
            return self._of_members(_fields_of(value), path)
        if path in self._parts:
            keys = self._parts[path]
            self._probes.append(lambda: list(map(id, part_of(value, keys).values())))
            members = part_of(value, keys)
            self._containers.append(members)  # which keeps them alive, and so their ids unique
            return set(members) if base in {set, frozenset} else self._of_members(members, path)
        if base not in {tuple, frozenset}:
            self._containers.append(value)
        if base is dict:
            return self._of_members(with_plain_keys(value), path)
        items = list(base.__iter__(value))
        if base in {set, frozenset}:
            self.size += len(items)
            return set(map(_key, items))
        copies = self._of_members(dict(enumerate(items)), path).values()
        return tuple(copies) if base is tuple else list(copies)

    def _of_members(self, members: dict[Any, Any], path: Path) -> dict[Any, Any]:
        self.size += len(members)
        inner = [(key, each) for key, each in members.items() if type(each) not in _SCALARS]
        # All get their places first, or peers that refer to each other would nest in the first.
        for key, each in inner:
            self._places.setdefault(id(each), (*path, key))
        return members | {key: self._copy(each, (*path, key)) for key, each in inner}


def is_scalar(value: object) -> bool:
    """Return whether a value is a number, a text or the like, which has no members."""
    return type(value) in _SCALARS


def with_plain_keys(mapping: dict[Any, Any]) -> dict[Any, Any]:
    """Return the items of a dict, under copies of their keys."""
    if _SCALARS.issuperset(map(type, dict.keys(mapping))):
        return dict(dict.items(mapping))
    return {_key(key): member for key, member in dict.items(mapping)}


def part_of(container: Any, keys: Iterable[Any]) -> dict[Any, Any]:
    """Return the members of a container that have some keys or positions.

    >>> part_of({"a": 1, "b": 2}, ["b", 0]), part_of(["x", "y"], ["b", 0])
    ({'b': 2}, {0: 'x'})
    """
    kind: type = type(container)
    base = _base_of(kind)
    if base is dict:
        return {k: dict.__getitem__(container, k) for k in keys if dict.__contains__(container, k)}
    if base in {set, frozenset}:
        return {key: key for key in keys if base.__contains__(container, key)}
    positions = range(base.__len__(container))
    return {k: base.__getitem__(container, k) for k in keys if type(k) is int and k in positions}


@lru_cache(maxsize=1024)
def _base_of(kind: Any) -> Any:
    """Return the built-in container that a class is, `object` if it has fields, or else `None`."""
    if issubclass(kind, (Enum, type, *_AS_SCALAR)):
        return None
    base = next((each for each in _CONTAINERS if issubclass(kind, each)), None)
    if base is not None and not (base is tuple and _declared_fields(kind)):
        return base
    if any(_package_of(each) in _SIMULATORS or _is_table(each) for each in kind.__mro__):
        return None
    is_data = _declared_fields(kind) is not None or issubclass(kind, _HOLDERS)
    return object if is_data or is_own_module(kind.__module__) else None


def _package_of(kind: type) -> str:
    return str(kind.__module__).partition(".")[0]


@lru_cache(maxsize=1024)
def _declared_fields(kind: type) -> tuple[str, ...] | None:
    """Return the fields of a dataclass, a structure or a named tuple."""
    for names in map(vars, kind.__mro__):
        if "__dataclass_fields__" in names:  # one that `repr` omits may be a secret
            return tuple(name for name, each in names["__dataclass_fields__"].items() if each.repr)
        if "__struct_fields__" in names and type(names["__struct_fields__"]) is tuple:
            return names["__struct_fields__"]
        if "_fields" in names and issubclass(kind, tuple):
            return tuple(names["_fields"])
    return None


@lru_cache(maxsize=1024)
def _descriptors(kind: type) -> dict[str, Any]:
    """Return the slots of a class and its `__dict__`, which are read without any Python code."""
    return {
        name: each
        for owner in reversed(kind.__mro__)
        for name, each in vars(owner).items()
        if (type(each) is MemberDescriptorType and not name.startswith("__"))
        or (name == "__dict__" and type(each) in {GetSetDescriptorType, MemberDescriptorType})
    }


def _attributes_of(value: object) -> list[dict[str, Any]]:
    """Return the `__dict__` of an object, if it has one."""
    kind: type = type(value)
    descriptor = _descriptors(kind).get("__dict__")
    return [] if descriptor is None else [descriptor.__get__(value)]


def _fields_of(value: Any) -> dict[Any, Any]:
    kind: Any = type(value)
    declared = _declared_fields(kind)
    if issubclass(kind, tuple):
        return dict(zip(declared or (), tuple.__iter__(value), strict=False))
    fields = {}
    for name, descriptor in _descriptors(kind).items():
        with suppress(AttributeError):  # an empty slot
            fields[name] = descriptor.__get__(value)
    fields |= with_plain_keys(fields.pop("__dict__", {}))
    if declared is None:
        return fields
    return {name: fields[name] for name in declared if name in fields}


def _key(value: Any, level: int = 0) -> Any:
    """Return a hashable copy of a key or of a set's member. A record becomes a tuple."""
    kind: type = type(value)
    if kind in _SCALARS:
        return value
    base = _base_of(kind) if level < _MOST_LEVELS // 3 else None
    if base in {tuple, frozenset}:
        return base(_key(each, level + 1) for each in base.__iter__(value))
    if base is object and _declared_fields(kind):
        return tuple(_key(each, level + 1) for each in _fields_of(value).values())
    return _constant(value, id(value))


def _constant(value: Any, identity: int | None) -> Any:
    """Return a value without members as one of a built-in type, or else as an opaque one."""
    kind: type = type(value)
    if kind in _CONSTANTS or issubclass(kind, Enum) or (kind is Decimal and value.is_finite()):
        return value
    for base, convert in _AS_SCALAR.items():
        if issubclass(kind, base):
            return convert(value)
    is_of_numpy = _package_of(kind) == "numpy" and "generic" in (e.__name__ for e in kind.__mro__)
    if is_of_numpy and is_scalar(item := value.item()):
        return item
    return _opaque(kind.__name__, identity)


@lru_cache(maxsize=1024)
def _is_table(kind: type) -> bool:
    return kind is bytearray or f"{_package_of(kind)}.{kind.__name__}" in _TABLES


def _of_table(table: Any) -> Opaque:
    """Return an array or a frame with its shape. Of a frame, only a replacement is noticed."""
    name = type(table).__name__
    if name == "bytearray":
        return _opaque(name, hash(bytes(table[:_MOST_BYTES])) + len(table))
    content = id(table)
    if name == "ndarray" and table.nbytes <= _MOST_BYTES:
        content = hash(table.tobytes())
    return _opaque(f"{name} of {' x '.join(f'{each:,}' for each in table.shape or (1,))}", content)


def _opaque(label: str, content: object = None) -> Opaque:
    return _opaque_class(label)(content)


@lru_cache(maxsize=1024)
def _opaque_class(label: str) -> type[Opaque]:
    """Return a class that is named by a label, since an object is shown as ``<its class>``."""
    return type(label, (Opaque,), {"__slots__": ()})
