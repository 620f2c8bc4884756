"""Copies the data that a model can reach, and puts it back.

Each object is copied shallowly and restored in place, so all references to it stay valid. That
needs a `_Keeper` for every place in which the object has state. An object with state that no keeper
covers, such as the position of a generator, cannot be put back; but see `copies`.
"""

# ruff: noqa: TID251  (the user's generators are copied, and nothing is drawn)
from __future__ import annotations

import gc
import pickle
import random
import re
import threading
from _thread import LockType
from array import array
from collections import OrderedDict, defaultdict, deque
from contextlib import suppress
from functools import partial
from operator import attrgetter, eq, is_, itemgetter, methodcaller
from types import (
    BuiltinFunctionType,
    CellType,
    FunctionType,
    GenericAlias,
    MappingProxyType,
    MemberDescriptorType,
    MethodType,
    MethodWrapperType,
    ModuleType,
    SimpleNamespace,
    UnionType,
)
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Self
from weakref import ref

import numpy as np

from foundation_lab.experiments.harness.run_cache.caches import CACHED_FUNCTION
from foundation_lab.experiments.harness.unasked_runs.copies import copier_of
from foundation_lab.experiments.harness.unasked_runs.reach import (
    ATOMS,
    HEAP_TYPE,
    Reach,
    Variable,
    Way,
    phrase_for,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

_IMMUTABLE_TYPE: Final = 1 << 8
"""The flag of a compiled class whose attributes cannot be set."""

_STATELESS: Final = frozenset(
    {
        *ATOMS,
        *(object, tuple, frozenset, SimpleNamespace, MappingProxyType, GenericAlias, UnionType),
        *(FunctionType, BuiltinFunctionType, MethodType, MethodWrapperType, CellType, ModuleType),
        *(partial, property, staticmethod, classmethod, attrgetter, itemgetter, methodcaller, ref),
        *(
            type,
            np.ufunc,
            np.random.Generator,
            type({}.keys()),
            type({}.values()),
            type({}.items()),
        ),
    }
)
"""Compiled classes whose state is fixed, or lies in a `__dict__` or in objects that they hold."""

_STATELESS_BY_NAME: Final = re.compile(
    r"\w+_descriptor|_tuplegetter|_ArrayFunctionDispatcher|cython_function_or_method"
    r"|Struct|_StructMixin|StructMeta|Factory|Generic"
)
"""The same for classes that have no public name, or none in every version."""


class Snapshot:
    """A copy of the data in a reach. Leaving a ``with`` block puts it back.

    Args:
        reach: What code can reach.
        visible: What the user can still see afterwards, if that is less. Other objects are ignored,
            unless a library's object that it cannot look into may hold them.

    Attributes:
        unrestorable: A phrase for each object that cannot be put back.
    """

    def __init__(self, reach: Reach, visible: Reach | None = None) -> None:
        self.unrestorable: set[str] = set()
        self._copies: list[_Copy] = []
        self._copiers: dict[int, Callable[[], object]] = {}
        self._holders: list[tuple[Variable, int]] = []
        self._add_variables(reach)
        self._add_data(reach, visible or reach)

    def __enter__(self) -> Self:
        self._lend_copies()
        return self

    def __exit__(self, *_: object) -> None:
        self._put_back()

    def rewind(self) -> None:
        """Put the data back for a while, within the block of a later snapshot."""
        self._put_back()
        self._lend_copies()

    @property
    def has_generators(self) -> bool:
        """Whether the data includes a random generator."""
        return any(copy.keeper in _OF_GENERATORS for copy in self._copies)

    def drawn_from(self) -> set[str]:
        """Return the names of the variables whose random generators have changed since."""
        copies = (copy for copy in self._copies if copy.keeper in _OF_GENERATORS)
        return {copy.name for copy in copies if any(copy.changed())}

    def shared_with(self, other: Reach) -> set[str]:
        """Return the names of the variables whose data other code can reach too."""
        places = {*other.ids, *other.classes, *other.variables}
        return {copy.name for copy in self._copies if not places.isdisjoint(copy.places)}

    def _add_data(self, reach: Reach, visible: Reach) -> None:
        ids = visible.ids | {id(_value_of(each)) for each in visible.copyable.values()}
        names = {id(each): way for way, batch in visible.objects for each in batch}
        found: list[tuple[Way, list[Any]]] = []
        whole: list[Any] = []
        for way, batch in reach.objects:
            if seen := [each for each in batch if id(each) in ids]:
                found.append((way_there := names.get(id(seen[0]), way), seen))
                if not _can_be_put_back(seen, reach):
                    self.unrestorable.add(phrase_for(seen[0], Way(way_there.variable)))
                    whole += seen
            if visible.impure and not way.is_in_library and len(seen) < len(batch):
                found.append((way, [each for each in batch if id(each) not in ids]))
        # Such an object must keep its parts too: a cycle whose list is emptied would just end.
        spared = Reach({"": whole}, None).ids
        for way, batch in found:
            if rest := [each for each in batch if id(each) not in spared]:
                self._add_objects(rest, way, reach)
        # The processes of a simulation cannot be wound back.
        for place in visible.of_simulations.keys() & reach.ids:
            self.unrestorable.add(f"a simulation that is kept in `{visible.of_simulations[place]}`")
        for name, cell in reach.set_cells.values():
            if id(cell) in ids:
                self._add(name, [cell], _CELL)

    def _add_variables(self, reach: Reach) -> None:
        for place, variable in (reach.set_variables | reach.copyable).items():
            self._add_variable(variable, place[0] if isinstance(variable.owner, type) else place)
        for variable in reach.copyable.values():
            value = _value_of(variable)
            self._copiers[id(value)] = copier_of(value)
            self._holders.append((variable, id(value)))
        for cls in reach.classes.values():
            self._add_attributes(cls, reach)

    def _add_attributes(self, owner: Any, reach: Reach) -> None:
        """Add the attributes of a class, a function or a module that code may assign."""
        if reach.set_attributes is None:
            self._add(owner.__name__, [owner], _NAMESPACE)
            return
        for name in reach.set_attributes:
            # An attribute that does not exist yet is of no use to any other code.
            place = id(owner) if name in vars(owner) else None
            self._add_variable(Variable(owner, name), place)

    def _add_variable(self, variable: Variable, place: object) -> None:
        owner, name = variable
        shown = name if isinstance(owner, dict) else f"{owner.__name__}.{name}"
        self._copies.append(
            _Copy(shown, [variable], _VARIABLE, [_read_variable(variable)], [place])
        )

    def _add_objects(self, batch: list[Any], way: Way, reach: Reach) -> None:
        kind = type(batch[0])
        if kind is FunctionType or issubclass(kind, ModuleType):
            for each in batch:
                self._add_attributes(each, reach)
        elif _has_state(kind, reach) and _can_be_put_back(batch, reach):
            for keeper in _keepers_of(kind) or ():
                self._add(way.variable, batch, keeper)

    def _add(self, name: str, targets: list[Any], keeper: _Keeper) -> None:
        states = list(map(keeper.read, targets))
        self._copies.append(_Copy(name, targets, keeper, states, list(map(id, targets))))

    def _put_back(self) -> None:
        for copy in self._copies:
            for target, state in copy.changed():
                copy.keeper.write(target, state)

    def _lend_copies(self) -> None:
        # Two variables may hold one counter, and then get one copy.
        copies = {original: copy() for original, copy in self._copiers.items()}
        for variable, original in self._holders:
            _write_variable(variable, [copies[original]])


def _are_identical(new: list[Any], old: list[Any]) -> bool:
    return len(new) == len(old) and all(map(is_, new, old))


class _Keeper(NamedTuple):
    """Reads and writes one part of an object's state, without calling any override of the user.

    With `is_in_place`, `is_same` takes the object itself, which saves a second copy of large data.
    """

    read: Callable[[Any], Any]
    write: Callable[[Any, Any], object]
    is_same: Callable[[Any, Any], bool] = _are_identical
    is_in_place: bool = False


class _Copy(NamedTuple):
    """A part of the state of some objects, and the `places` by which `Reach` knows them."""

    name: str
    targets: list[Any]
    keeper: _Keeper
    states: list[Any]
    places: list[object]

    def changed(self) -> Iterator[tuple[Any, Any]]:
        """Yield each object that has changed, with its old state."""
        read, _, is_same, is_in_place = self.keeper
        for target, state in zip(self.targets, self.states, strict=True):
            if not is_same(target if is_in_place else read(target), state):
                yield target, state


def _has_state(kind: type, reach: Reach) -> bool:
    """Return whether the instances of a class are data that the walk has looked into."""
    return reach.understands(kind) and not issubclass(kind, type | FunctionType | ModuleType)


def _can_be_put_back(batch: list[Any], reach: Reach) -> bool:
    """Return whether keepers cover all state of some objects of one class."""
    kind = type(batch[0])
    if not _has_state(kind, reach):
        return True
    if kind is CACHED_FUNCTION:  # without a limit, its results are in a plain dict
        return all(each.cache_parameters()["maxsize"] is None for each in batch)
    if issubclass(kind, ref):  # its callback may have removed it from a weak container for good
        return all(each.__callback__ is None for each in batch)
    if kind is np.ndarray:
        return not any(each.dtype.hasobject for each in batch)
    if issubclass(kind, np.random.BitGenerator) and "spawn" in reach.of_others:
        return False  # the number of its children is read-only
    # Any library's thread may be waiting on a condition, such as that of a queue.
    return kind is not threading.Condition and _keepers_of(kind) is not None


def _keepers_of(kind: Any) -> list[_Keeper] | None:
    """Return the keepers that cover all state of a class's instances, or ``None`` if none do."""
    if kind in {dict, list}:  # the usual large data, which has no overrides to avoid
        return [_OF_COMPILED_CLASSES[kind]._replace(read=kind.copy, is_in_place=True)]
    keepers = [_ATTRIBUTES] if kind.__dictoffset__ else []
    for base in kind.__mro__:
        if base in _OF_COMPILED_CLASSES:
            return [*keepers, _OF_COMPILED_CLASSES[base]]
        if _is_written_in_python(base):
            keepers += _slots_of(base)
        elif not _is_stateless(base):
            return None
    return keepers


def _is_written_in_python(cls: type) -> bool:
    has_compiled_constructor = type(vars(cls).get("__new__")) is BuiltinFunctionType
    is_mutable = cls.__flags__ & HEAP_TYPE and not cls.__flags__ & _IMMUTABLE_TYPE
    return bool(is_mutable) and not has_compiled_constructor


def _is_stateless(cls: type) -> bool:
    if cls in _STATELESS or cls is CACHED_FUNCTION or issubclass(cls, BaseException):
        return True
    return _STATELESS_BY_NAME.fullmatch(cls.__name__) is not None


# -- Variables -------------------------------------------------------------------------------------


def _value_of(variable: Variable) -> Any:
    return _read_variable(variable)[0]


def _read_variable(variable: Variable) -> list[Any]:
    owner, name = variable
    namespace = owner if isinstance(owner, dict) else vars(owner)
    return [namespace[name]] if name in namespace else []


def _write_variable(variable: Variable, old: list[Any]) -> None:
    owner, name = variable
    if isinstance(owner, type):
        if old:
            type.__setattr__(owner, name, *old)
        else:
            type.__delattr__(owner, name)
        return
    namespace = owner if isinstance(owner, dict) else vars(owner)
    if old:
        namespace[name] = old[0]
    else:
        del namespace[name]


def _write_namespace(owner: Any, members: dict[str, Any]) -> None:
    for name in vars(owner).keys() | members.keys():
        variable, state = Variable(owner, name), [members[name]] if name in members else []
        if not _are_identical(_read_variable(variable), state):
            _write_variable(variable, state)


def _write_cell(cell: CellType, old: list[Any]) -> None:
    if old:
        cell.cell_contents = old[0]
    else:
        del cell.cell_contents


def _slots_of(cls: type) -> Iterator[_Keeper]:
    for slot in vars(cls).values():
        if type(slot) is MemberDescriptorType:
            yield _Keeper(partial(_read_slot, slot), partial(_write_slot, slot))


def _read_slot(slot: Any, owner: object) -> list[Any]:
    with suppress(AttributeError):
        return [slot.__get__(owner)]
    return []


def _write_slot(slot: Any, owner: object, old: list[Any]) -> None:
    if old:
        slot.__set__(owner, *old)
    else:
        slot.__delete__(owner)


# -- Containers, arrays and random generators ------------------------------------------------------


def _have_identical_items(new: dict[Any, Any], old: dict[Any, Any]) -> bool:
    has_the_keys = len(new) == len(old) and all(map(is_, new, old))
    return has_the_keys and all(map(is_, new.values(), old.values()))


def _write_mapping(base: Any, mapping: Any, old: dict[Any, Any]) -> None:
    base.clear(mapping)
    for key, value in old.items():
        base.__setitem__(mapping, key, value)


def _mapping(base: Any) -> _Keeper:
    write = partial(_write_mapping, base)
    return _Keeper(lambda mapping: dict(base.items(mapping)), write, _have_identical_items)


def _collection(base: Any, fill: Callable[[Any, Any], object]) -> _Keeper:
    def write(collection: Any, old: list[Any]) -> None:
        base.clear(collection)
        fill(collection, old)

    return _Keeper(lambda collection: list(base.__iter__(collection)), write)


def _attributes_of(instance: object) -> Any:
    return object.__getattribute__(instance, "__dict__")


def _has_bytes(target: Any, old: bytes) -> bool:
    new: Any = np.asarray(target)  # a subclass may override anything
    if not new.flags.c_contiguous:
        return bool(new.tobytes() == old)
    return len(old) == new.nbytes and old.startswith(new)  # unlike ==, this reads the buffer


def _write_array(target: Any, old: bytes) -> None:
    if target.flags.writeable:  # or else it is a view, and changes back with its base
        np.copyto(target, np.frombuffer(old, target.dtype).reshape(target.shape))


def _write_numbers(numbers: array[Any], old: bytes) -> None:
    numbers[:] = array(numbers.typecode, old)


def _write_lock(lock: Any, was_locked: bool) -> None:  # noqa: FBT001  (as read)
    if was_locked:
        lock.acquire(blocking=False)
    else:
        lock.release()


def _pickled(read: Callable[[Any], Any], write: Callable[[Any, Any], object]) -> _Keeper:
    """Return the keeper of a state that holds arrays, which ``==`` cannot compare."""
    return _Keeper(
        lambda generator: pickle.dumps(read(generator)),
        lambda generator, old: write(generator, pickle.loads(old)),  # noqa: S301  (made just above)
        eq,
    )


_VARIABLE: Final = _Keeper(_read_variable, _write_variable)
_CELL: Final = _Keeper(gc.get_referents, _write_cell)
_NAMESPACE: Final = _Keeper(
    lambda owner: dict(vars(owner)), _write_namespace, _have_identical_items
)
_ATTRIBUTES: Final = _Keeper(
    lambda instance: _attributes_of(instance).copy(),
    lambda instance, old: _write_mapping(dict, _attributes_of(instance), old),
    _have_identical_items,
)

_RANDOM: Final = _Keeper(random.Random.getstate, random.Random.setstate, eq)
_RANDOM_STATE: Final = _pickled(
    methodcaller("get_state", legacy=False), lambda generator, old: generator.set_state(old)
)
_BIT_GENERATOR: Final = _pickled(attrgetter("state"), lambda bits, old: setattr(bits, "state", old))
_OF_GENERATORS: Final = (_RANDOM, _RANDOM_STATE, _BIT_GENERATOR)

_OF_COMPILED_CLASSES: Final[dict[type, _Keeper]] = {
    dict: _mapping(dict),
    defaultdict: _mapping(dict),
    OrderedDict: _mapping(OrderedDict),
    list: _collection(list, list.extend),
    deque: _collection(deque, deque.extend),
    bytearray: _collection(bytearray, bytearray.extend),
    set: _collection(set, set.update),
    np.ndarray: _Keeper(np.ndarray.tobytes, _write_array, _has_bytes, is_in_place=True),
    array: _Keeper(array.tobytes, _write_numbers, eq),
    LockType: _Keeper(methodcaller("locked"), _write_lock, eq),
    random.Random: _RANDOM,
    np.random.RandomState: _RANDOM_STATE,
    **dict.fromkeys(np.random.BitGenerator.__subclasses__(), _BIT_GENERATOR),
}
