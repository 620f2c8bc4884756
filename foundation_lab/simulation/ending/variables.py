"""Notes the state of the user's variables, so that they can be put back after a model has run."""

from __future__ import annotations

import io
import re
import sys
from array import array
from collections import deque
from collections.abc import Iterator
from functools import cache, cached_property, partial, partialmethod
from itertools import count
from operator import is_
from types import (
    BuiltinMethodType,
    CellType,
    FunctionType,
    MemberDescriptorType,
    MethodType,
    ModuleType,
)
from typing import TYPE_CHECKING, Any, Final

from foundation_lab._user_code.bytecode import names_in
from foundation_lab._user_code.own_code import CYTHON, PRODUCT, is_own_module

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Mapping

    from foundation_lab.simulation.engine import Simulation

_MODULES_OF_HOLDERS: Final = frozenset(
    {"argparse", "collections", "queue", "types", "unittest.mock"}
)
"""Objects of these modules keep the user's data in plain attributes, like the user's own."""

_KNOWN_PACKAGES: Final = frozenset(
    {
        "__future__", "_abc", "_collections", "array", "builtins", "dataclasses", "functools",
        "logging", "numpy", "operator", "pandas", "polars", "random", "typing",
    }
)  # fmt: skip
"""The objects of these packages are put back, or hold nothing that a model changes."""

_MODULES_THAT_DRAW: Final = frozenset({"matplotlib.pyplot", "seaborn"})
"""Their functions draw on the current figure of the process."""

_CACHED_FUNCTION: Final = type(cache(abs))

_WRAPPED_PARTS: Final[dict[type, tuple[str, ...]]] = {
    MethodType: ("__self__", "__func__"),
    BuiltinMethodType: ("__self__",),
    partial: ("func", "args", "keywords"),
    partialmethod: ("func", "args", "keywords"),
    property: ("fget", "fset", "fdel"),
    cached_property: ("func",),
    staticmethod: ("__func__",),
    classmethod: ("__func__",),
}

_PLAIN_VALUES: Final = frozenset({type(None), bool, int, float, str, bytes})
_PLAIN_COLLECTIONS: Final = frozenset({dict, list, set, tuple})
_WHOLE_COUNTER: Final = re.compile(r"count\(-?\d+(, -?\d+)?\)")
_ABSENT: Final = object()


class Variables:
    """The present state of the collections and the user's objects that a function refers to.

    Attributes:
        can_be_restored: Whether all of them can be put back.
        has_hidden_state: Whether there are also objects of libraries that a run may change, such as
            a cached function or a generator of fake names. Their state is not noted.
    """

    def __init__(self, root: object, package: str | None) -> None:
        self.can_be_restored = True
        self.has_hidden_state = False
        self._counters: list[tuple[Callable[[object], object], count[Any]]] = []
        self._copies: dict[int, Any] = {}
        self._own_packages: dict[str | None, bool] = {package: True}
        self._restorers: list[Callable[[], object]] = []
        self._reached, pending = {id(root): root}, [root]
        while pending:
            for part in self._note(pending.pop()):
                if type(part) not in _PLAIN_VALUES and id(part) not in self._reached:
                    self._reached[id(part)] = part
                    pending.append(part)

    @property
    def objects(self) -> Iterable[object]:
        """All that was reached."""
        return self._reached.values()

    def hold(self, sim: Simulation) -> bool:
        """Return whether the simulation or one of its components is among the values."""
        return any(id(part) in self._reached for part in (sim, *sim.components.values()))

    def replace_counters(self) -> None:
        """Put a copy in place of each `itertools.count`, which cannot be set back."""
        copies = {id(counter): _copy_of_counter(counter) for _, counter in self._counters}
        for assign, counter in self._counters:
            assign(copies[id(counter)])

    def restore(self) -> None:
        """Put back what has changed."""
        for key, copy in self._copies.items():
            collection: Any = self._reached[key]
            if isinstance(collection, dict):
                _restore_dict(collection, copy)
            else:
                _restore_collection(collection, copy)
        for restore in self._restorers:
            restore()

    def _is_own(self, module: object) -> bool:
        package = str(module).partition(".")[0]
        if package not in self._own_packages:
            self._own_packages[package] = is_own_module(package)
        return self._own_packages[package]

    def _note(self, value: Any) -> Iterable[object]:
        """Note the state of one object, and return the objects that it refers to."""
        kind = type(value)
        if kind in _PLAIN_COLLECTIONS:  # a table of input may consist of a million of them
            return self._note_content(value)
        if kind is FunctionType:
            return self._note_function(value)
        if kind in _WRAPPED_PARTS:
            return [getattr(value, name) for name in _WRAPPED_PARTS[kind]]
        if kind is CellType:
            return self._note_attributes(value, ["cell_contents"])
        if kind is ModuleType or issubclass(kind, type):
            self.has_hidden_state |= value.__name__ in _MODULES_THAT_DRAW
            is_own = self._is_own(value.__name__ if kind is ModuleType else value.__module__)
            return self._note_namespace(value, vars(value)) if is_own else ()
        return self._note_object(value)

    def _note_object(self, value: object) -> Iterable[object]:
        kind = type(value)
        if _is_used_up_by_reading(value) and not self._is_own(kind.__module__):
            self.can_be_restored = False
        if kind.__module__ in _MODULES_OF_HOLDERS or self._is_own(kind.__module__):
            return [*self._note_content(value), *self._note_instance(value)]
        if str(kind.__module__).startswith("scipy.stats") and hasattr(kind, "random_state"):
            return self._note_attributes(value, ["random_state", "kwds"])  # a distribution
        self.has_hidden_state |= _may_hide_state(value)
        return self._note_content(value)

    def _without_counters(
        self, values: Mapping[Any, object], assign: Callable[[Any, Any], object]
    ) -> list[object]:
        """Note the variables that `replace_counters` changes, and return the other values."""
        others = []
        for name, value in values.items():
            if type(value) is count and _WHOLE_COUNTER.fullmatch(repr(value)):
                self._counters.append((partial(assign, name), value))
            else:
                others.append(value)
        return others

    def _note_function(self, function: FunctionType) -> Iterable[object]:
        is_ours = str(function.__module__).partition(".")[0] == PRODUCT
        if is_ours and "<locals>" not in function.__qualname__:  # its decorators hold only caches
            return ()
        parts: list[object] = [function.__closure__, function.__defaults__, function.__kwdefaults__]
        namespace = function.__globals__
        if self._is_own(namespace.get("__name__")):
            used = names_in(function)
            values = {name: namespace[name] for name in used if name in namespace}
            self._restorers.append(partial(_restore_globals, namespace, used, values))
            parts += [vars(function), *self._without_counters(values, namespace.__setitem__)]
            parts += [sys.modules.get(name) for name in used - values.keys()]  # imports in its body
        return parts

    def _note_namespace(self, owner: object, members: Mapping[str, object]) -> Iterable[object]:
        """Note the variables of a module, or the members of a class."""
        values = {
            name: member
            for name, member in members.items()
            if type(member) is FunctionType or not name.startswith("__")
        }
        names = set(members)

        def restore() -> None:
            for name in members.keys() - names:
                # An import adds a module to its package only once.
                if not name.startswith("__") and type(members[name]) is not ModuleType:
                    delattr(owner, name)
            for name, member in values.items():
                if members.get(name, _ABSENT) is not member:
                    setattr(owner, name, member)

        self._restorers.append(restore)
        bases = owner.__bases__ if isinstance(owner, type) else ()
        return [*self._without_counters(values, partial(setattr, owner)), *bases]

    def _note_content(self, value: Any) -> Iterable[object]:
        kind = type(value)
        if issubclass(kind, tuple | frozenset):
            return list(value)
        if issubclass(kind, dict):
            items = self._copies[id(value)] = dict(value.items())
            return [*items, *self._without_counters(items, value.__setitem__)]
        if issubclass(kind, list | deque | set):
            members = self._copies[id(value)] = list(value)
            return members
        if kind in (array, bytearray):
            self._restorers.append(partial(_restore_buffer, value, value[:]))
        return self._note_object_of_library(value)

    def _note_object_of_library(self, value: Any) -> Iterable[object]:
        kind = type(value)
        match str(kind.__module__).partition(".")[0], kind.__name__:
            case "random", "Random":
                self._restorers.append(partial(value.setstate, value.getstate()))
            case "numpy", "RandomState":
                self._restorers.append(partial(value.set_state, value.get_state()))
            case "numpy", "Generator":
                return [value.bit_generator]
            case "numpy", _ if hasattr(kind, "seed_seq"):  # a bit generator, such as PCG64
                self._restorers.append(partial(setattr, value, "state", value.state))
                return [value.seed_seq]
            case "numpy", "SeedSequence":  # it counts the generators that it has spawned
                self._restorers.append(partial(value.__setstate__, value.__reduce__()[2]))
            case "numpy", "ndarray" if value.flags.writeable and kind.__module__ == "numpy":
                self._restorers.append(partial(value.__setitem__, ..., value.copy()))
            case "pandas", "DataFrame" | "Series":
                self._restorers.append(partial(_restore_pandas, value, value.copy()))
        return ()

    def _note_instance(self, value: object) -> Iterable[object]:
        kind = type(value)
        slots = [
            name
            for base in kind.__mro__
            if self._is_own(base.__module__) and "__slots__" in vars(base)
            for name, member in vars(base).items()
            if type(member) is MemberDescriptorType
        ]
        attributes = object.__getattribute__(value, "__dict__") if kind.__dictoffset__ else None
        return [kind, attributes, *self._note_attributes(value, slots)]

    def _note_attributes(self, owner: object, names: Iterable[str]) -> Iterable[object]:
        values = {name: _attribute(owner, name) for name in names}

        def restore() -> None:
            for name, value in values.items():
                if value is not _ABSENT and _attribute(owner, name) is not value:
                    object.__setattr__(owner, name, value)  # also if the class is frozen

        self._restorers.append(restore)
        return self._without_counters(values, partial(object.__setattr__, owner))


def _attribute(owner: object, name: str) -> object:
    try:
        return object.__getattribute__(owner, name)
    except (AttributeError, ValueError):  # a slot or a cell without a value
        return _ABSENT


def _may_hide_state(value: object) -> bool:
    kind = type(value)
    if kind is _CACHED_FUNCTION:
        return True
    # Only an object that cannot change has a hash of its value, as paths and distributions do.
    is_immutable = kind.__hash__ not in (None, object.__hash__)
    package = str(kind.__module__).partition(".")[0]
    is_known = package in _KNOWN_PACKAGES or package.startswith(CYTHON)
    return not (is_immutable or is_known or isinstance(value, ModuleType))


def _is_used_up_by_reading(value: Any) -> bool:
    kind = type(value)
    if issubclass(kind, io.IOBase):
        return not value.closed
    if kind.__module__ == "unittest.mock":  # a mock only pretends to be an iterator
        return False
    return issubclass(kind, Iterator) or kind.__module__ == "_queue"


def _copy_of_counter(counter: count[Any]) -> count[int]:
    """Return a counter with the same start and step, which only its text reveals."""
    return count(*map(int, re.findall(r"-?\d+", repr(counter))))


def _are_same(first: Collection[object], second: Collection[object]) -> bool:
    return len(first) == len(second) and all(map(is_, first, second))


def _restore_globals(namespace: dict[str, Any], used: set[str], values: dict[str, Any]) -> None:
    for name in used - values.keys():
        namespace.pop(name, None)
    namespace.update(values)


def _restore_dict(mapping: dict[Any, Any], items: dict[Any, Any]) -> None:
    if not (_are_same(mapping, items) and _are_same(mapping.values(), items.values())):
        mapping.clear()
        mapping.update(items)


def _restore_buffer(buffer: Any, copy: Any) -> None:
    buffer[:] = copy


def _restore_pandas(table: Any, copy: Any) -> None:
    if not table.equals(copy):
        table.__setstate__(copy.__getstate__())


def _restore_collection(collection: list[Any] | deque[Any] | set[Any], members: list[Any]) -> None:
    if not _are_same(collection, members):
        collection.clear()
        (collection.update if isinstance(collection, set) else collection.extend)(members)
