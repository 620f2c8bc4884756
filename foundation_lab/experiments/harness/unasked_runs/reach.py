"""Finds all code and data that a model can get at, and what among it is not known to be pure.

The walk follows the references that the garbage collector knows, so it runs none of the user's
code. A library's function is looked up in `pure`. The user's function is read instead::

    def order():
        ROWS.append(np.random.rand())

This reaches the value of `ROWS` and ``np.random.rand``, but nothing else in NumPy or in the user's
module. It also uses the attribute `append`, of an object that the code does not show.

Such attribute names decide which members of the user's own objects count. A process that holds a
`Shop` reaches ``Shop.order`` if some code names `order`, but not an `__init__` that read a file, or
a `save` that only the notebook calls. All members count if code names the class itself, if it uses
`getattr`, or if a library holds the object and so may call anything.

A living simulation can have a million objects, so they are visited in batches of one class.
"""

# ruff: noqa: TID251  (NumPy's generators are only recognised)
from __future__ import annotations

import builtins
import gc
import logging
import sys
from abc import ABC
from collections import defaultdict, deque
from contextlib import suppress
from contextvars import Context
from datetime import date, time, timedelta, tzinfo
from decimal import Decimal
from functools import cached_property, partial
from importlib import import_module
from importlib.util import resolve_name
from pathlib import PurePath
from re import Pattern
from types import (
    AsyncGeneratorType,
    BuiltinFunctionType,
    CellType,
    CodeType,
    CoroutineType,
    FrameType,
    FunctionType,
    GeneratorType,
    MethodType,
    MethodWrapperType,
    ModuleType,
    TracebackType,
)
from typing import TYPE_CHECKING, Any, Final, Generic, NamedTuple
from weakref import ref

import numpy as np
import simpy
from simpy.resources.base import BaseResource

from foundation_lab._user_code.own_code import PRODUCT, is_own_module
from foundation_lab.experiments.harness.run_cache.caches import CACHED_FUNCTION
from foundation_lab.experiments.harness.run_cache.fingerprint import (
    is_compiled,
    object_of_the_process,
)
from foundation_lab.experiments.harness.unasked_runs import copies, pure
from foundation_lab.experiments.harness.unasked_runs.code_names import Import, names_in

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

ATOMS: Final = frozenset({type(None), bool, int, float, complex, str, bytes})

HEAP_TYPE: Final = 1 << 9
"""The flag of a class that was created at run time, as none of the interpreter's own is."""

_CONSTANTS: Final = (
    *(range, slice, type(...), type(NotImplemented), Decimal, Pattern, date, time, timedelta),
    *(tzinfo, np.generic, np.dtype),
)

_WITH_HELPERS: Final = ("asyncio", "contextlib", "numpy", "weakref")
"""These libraries put private helpers into the objects that their pure functions return."""

_PLUMBING: Final = (CodeType, Context, FrameType, TracebackType)
"""These lead to the callers of the model, and not to anything that it uses."""

_OUT_OF_PLAY: Final = tuple(
    f"{PRODUCT}.{name}"
    for name in (
        "alerting.notifying.dispatch",
        "recording.aggregates",
        "recording.record",
        "recording.retention",
        "recording.storage",
        "simulation.checks",
        "testing.clocks",
        "virtual_runtime.clocks",
        "virtual_runtime.real_threads",
    )
)
"""Our modules whose objects hold only events, times and threads, or code that no such run calls."""

_RUNNING: Final = {
    GeneratorType: "gi_code",
    CoroutineType: "cr_code",
    AsyncGeneratorType: "ag_code",
}
_CONTAINERS: Final = (dict, list, tuple, set, frozenset, deque)
_PLAIN_BASES: Final = (object, ABC, Generic)
_CONSTRUCTORS: Final = frozenset({"__new__", "__init__", "__post_init__", "__init_subclass__"})
_CALLED_UNNAMED: Final = frozenset({"write", "flush"})
"""`print` and `json.dump` call these methods of their `file`."""

_READS_ANY_ATTRIBUTE: Final = frozenset(
    {"__dict__", "__getattribute__", "getattr", "vars"}
    | {"asdict", "astuple", "attrgetter", "methodcaller"}
)
_SETS_ANY_ATTRIBUTE: Final = frozenset({"__dict__", "__setattr__", "delattr", "setattr", "vars"})
_MAKES_ANOTHER: Final = frozenset({"__class__", "replace", "type"})


class Way(NamedTuple):
    """How an object was reached: through which variable, and whether a library holds it."""

    variable: str = ""
    is_in_library: bool = False

    @property
    def is_named(self) -> bool:
        """Whether the object is in one of the user's variables."""
        return bool(self.variable) and not self.is_in_library


class Variable(NamedTuple):
    """A global variable, or an attribute of a class. `owner` is the namespace or the class."""

    owner: Any
    name: str


class Reach:
    """All that can be reached from some objects.

    Args:
        roots: The objects, by the names that messages give them.
        package: A package that counts as the user's own, even if it is installed.
        enters_simulations: Whether to look into simulations and their components and events.
        avoids: Selects functions that are not looked into.

    Attributes:
        objects: The objects, in batches of one class.
        ids: Their ids.
        classes: The user's classes, and those of libraries that the user's code names.
        impure: A phrase such as "`open`" for each thing that is not known to be pure.
        variables: The global variables that code names, by the id of their namespace and name.
        set_variables: Those of them that it may assign.
        set_cells: The closure variables that it may assign.
        copyable: The variables whose value `can_be_copied`. It is not among the `objects`.
        of_simulations: The variable of each part of a simulation that was not entered, by its id.
        avoided: The functions that `avoids` selected.
        used: The attributes, functions and classes that code names.
        of_others: Those attributes whose object the code does not show.
    """

    def __init__(
        self,
        roots: dict[str, Any],
        package: str | None,
        *,
        enters_simulations: bool = False,
        avoids: Callable[[Any], bool] = lambda _: False,
    ) -> None:
        self.objects: list[tuple[Way, list[Any]]] = []
        self.ids: set[int] = set()
        self.classes: dict[int, type] = {}
        self.impure: set[str] = set()
        self.variables: dict[tuple[int, str], Variable] = {}
        self.set_variables: dict[tuple[int, str], Variable] = {}
        self.set_cells: dict[int, tuple[str, CellType]] = {}
        self.copyable: dict[tuple[int, str], Variable] = {}
        self.of_simulations: dict[int, str] = {}
        self.avoided: list[Any] = []
        self.used: set[str] = set()
        self.of_others: set[str] = set()
        self._enters_simulations, self._avoids = enters_simulations, avoids
        self._own_packages: dict[str | None, bool] = {package: True}
        self._packages: set[str] = set()
        self._set_attributes: set[str] = set()
        self._texts: set[str] = set()
        self._read_code: set[tuple[CodeType, int]] = set()
        self._whole_classes: set[type] = set()
        self._known_classes: set[type] = set()
        self._passed_modules: dict[ModuleType, set[str]] = {}
        self._unnamed: dict[tuple[type, str], list[Any]] = defaultdict(list)
        self._pending: dict[Way, list[Any]] = defaultdict(list)
        for name, value in roots.items():
            self._pending[Way(name)].append(value)
        self._walk()

    @property
    def set_attributes(self) -> set[str] | None:
        """The attributes that code may assign, or ``None`` if that may be any."""
        return self._set_attributes if self.used.isdisjoint(_SETS_ANY_ATTRIBUTE) else None

    def understands(self, kind: type) -> bool:
        """Return whether the walk looks into the instances of a class."""
        return self._is_own_class(kind) or kind is np.ufunc or self._is_pure(kind)

    def _walk(self) -> None:
        while self._pending:
            while self._pending:
                way = next(iter(self._pending))
                for kind, batch in _by_class(self._pending.pop(way)).items():
                    self._visit(kind, batch, way)
            self._follow_names()
        impure = pure.impure_attributes(self.of_others, self.set_attributes, self._packages)
        self.impure.update(f"`{name}`" for name in impure)

    def _follow_names(self) -> None:
        """Add the members of objects and modules that the code found so far may name."""
        reads_any = not self.used.isdisjoint(_READS_ANY_ATTRIBUTE)
        if reads_any or self.set_attributes is None:
            self.of_others |= self._texts
        if not self.used.isdisjoint(_MAKES_ANOTHER):
            self.used |= _CONSTRUCTORS
        for cls, name in list(self._unnamed):
            if reads_any or name in self.used or cls in self._whole_classes:
                self._pending[Way(name)] += self._unnamed.pop((cls, name))
        for module, followed in list(self._passed_modules.items()):
            names = self.of_others.intersection(dir(module))
            if reads_any and self._is_own(module.__name__):
                names = {name for name in vars(module) if not _is_special(name)}
            elif reads_any and not pure.is_wholly_pure(module.__name__):
                self.impure.add(f"`{module.__name__}`")
            for name in sorted(names - followed):
                followed.add(name)
                self._follow_path(module, (name,), module.__name__)

    def _is_own(self, module: object) -> bool:
        package = str(module).partition(".")[0]
        if package not in self._own_packages:
            self._own_packages[package] = is_own_module(package)
        return self._own_packages[package]

    def _is_own_class(self, cls: type) -> bool:
        """Return whether a class is the user's own, and has code that can be read."""
        return self._is_own(cls.__module__) and not is_compiled(cls)

    # -- Objects -------------------------------------------------------------------------------

    def _visit(self, kind: type, batch: list[Any], way: Way) -> None:
        # The way to an object matters even if it has been reached before in another way.
        if way.is_in_library:
            self._whole_classes.add(kind)
        elif way.variable and issubclass(kind, type | FunctionType | BuiltinFunctionType):
            self.used.update(each.__name__ for each in batch)
            self.classes |= {id(each): each for each in batch if issubclass(kind, type)}
        new = {id(each): each for each in batch if id(each) not in self.ids}
        if not new or self._is_leaf(kind):
            return
        if not self._enters_simulations and _is_of_a_simulation(kind):
            self.of_simulations |= dict.fromkeys(new, way.variable)
            return
        self.ids.update(new)
        batch = list(new.values())
        self.objects.append((way, batch))
        if kind in _CONTAINERS:
            self._pending[way] += gc.get_referents(*batch)
        elif kind is CellType:
            self._pending[Way(way.variable)] += gc.get_referents(*batch)
        elif kind in _RUNNING:
            self._visit_running(batch, way.variable if way.is_named else "")
        elif visit := self._visitor_of(kind):
            for each in batch:
                visit(each, way)
        else:
            self._visit_instances(kind, batch, way)

    def _is_leaf(self, kind: type) -> bool:
        module = str(kind.__module__)
        if kind in _PLUMBING or module.startswith(_OUT_OF_PLAY) or module == "typing":
            return not issubclass(kind, type)
        if issubclass(kind, (*_CONSTANTS, logging.Logger, PurePath)) and not self._is_own(module):
            self._note_library(module)
            return True
        return False

    def _visitor_of(self, kind: type) -> Callable[[Any, Way], None] | None:  # noqa: PLR0911  (a table)
        """Return the method for a class whose instances are not plain holders of references."""
        if kind in {FunctionType, CACHED_FUNCTION}:
            return self._visit_function
        if kind in {MethodType, MethodWrapperType, BuiltinFunctionType}:
            return self._visit_method
        if issubclass(kind, type):
            return self._visit_class
        if issubclass(kind, ModuleType):
            return self._visit_module
        if kind.__module__ == "builtins" and kind.__name__.endswith("_descriptor"):
            return self._visit_descriptor
        if kind.__name__ in {"_ArrayFunctionDispatcher", "cython_function_or_method"}:
            return self._visit_compiled_function
        return None

    def _visit_instances(self, kind: type, batch: list[Any], way: Way) -> None:
        if self._is_own_class(kind) and self._is_plain(kind):
            self._add_members_of(kind)
            for each in batch:
                for name, value in list(object.__getattribute__(each, "__dict__").items()):
                    if type(value) not in ATOMS:
                        self._unnamed[kind, name].append(value)
        elif self.understands(kind):
            self._note_library(kind.__module__)
            self._pending[Way(way.variable, is_in_library=True)] += self._parts_of(kind, batch)
        else:
            self.impure.add(phrase_for(batch[0], way))

    def _parts_of(self, kind: type, batch: list[Any]) -> list[Any]:  # noqa: PLR0911  (a table)
        if kind is np.ndarray:
            held = (each.ravel().tolist() for each in batch if each.dtype.hasobject)
            # What a read-only array views, such as a dataframe's column, cannot change through it.
            views = (each for each in batch if each.flags.writeable or type(each.base) is kind)
            return [*held, *(each.base for each in views)]
        if kind is np.random.Generator:
            return [each.bit_generator for each in batch]
        if issubclass(kind, np.random.RandomState | np.random.BitGenerator):
            return []
        if kind is np.ufunc:  # `frompyfunc` makes one of any function
            return gc.get_referents(*(each for each in batch if "vectorized" in each.__name__))
        if kind is cached_property:  # in Python 3.11, it also holds a lock
            return [each.func for each in batch]
        if issubclass(kind, ref):
            return [each() for each in batch]
        return gc.get_referents(*batch)

    # -- Classes -------------------------------------------------------------------------------

    def _visit_class(self, cls: type, _way: Way) -> None:
        if self._is_own_class(cls):
            self._whole_classes.update(cls.__mro__)
            self._add_members_of(cls)
        elif self._is_pure(cls):
            self._note_library(cls.__module__)
        else:
            self._note_impure(cls.__module__, cls.__name__)

    def _add_members_of(self, cls: type) -> None:
        """Add the members that Python calls by itself, and keep the others until they are named."""
        if cls in self._known_classes:
            return
        self._known_classes.add(cls)
        self._pending[Way()].append(type(cls))
        for base in cls.__mro__:
            if not self._is_own_class(base):
                self._pending[Way()].append(base)
                continue
            self.classes[id(base)] = base
            for name, member in list(vars(base).items()):
                self._add_member(cls, base, name, member)

    def _add_member(self, cls: type, base: type, name: str, member: Any) -> None:
        way = Way(f"{base.__name__}.{name}")
        if self._is_copyable(member):
            self.copyable[id(base), name] = Variable(base, name)
            self._unnamed[cls, name] += copies.parts_of(member)
        elif name == "__pydantic_core_schema__":  # it holds the validators and default factories
            self._unnamed[cls, "__init__"].append(member)
        elif name in _CALLED_UNNAMED or _is_special_method(name, member):
            self._pending[way].append(member)
        elif name in _CONSTRUCTORS or not (_is_special(name) or name == "_abc_impl"):
            self._unnamed[cls, name].append(member)

    def _is_plain(self, cls: type) -> bool:
        """Return whether a class of the user has neither slots nor a library's methods."""
        bases = [base for base in cls.__mro__ if base not in _PLAIN_BASES]
        return all(self._is_own_class(each) and "__slots__" not in vars(each) for each in bases)

    def _is_pure(self, cls: type) -> bool:
        if cls.__module__ == "builtins" and not cls.__flags__ & HEAP_TYPE:
            return True  # such as the iterators. Classes that are written in Rust name it too.
        return _is_pure_definition(cls.__module__, cls.__qualname__)

    def _visit_descriptor(self, descriptor: Any, way: Way) -> None:
        self._use(descriptor.__name__)
        if not self._is_own_class(descriptor.__objclass__):
            self._pending[way].append(descriptor.__objclass__)

    # -- Functions -----------------------------------------------------------------------------

    def _visit_function(self, function: Any, way: Way) -> None:
        if self._avoids(function):
            self.avoided.append(function)
            return
        is_defined_by_user = self._is_own(function.__module__)
        if type(function) is CACHED_FUNCTION and is_defined_by_user:
            self._pending[Way(function.__name__)] += gc.get_referents(function)
        elif type(function) is CACHED_FUNCTION:
            self._visit_compiled_function(function, way)
        elif function.__name__ == "__repr__" and function.__code__.co_filename.startswith("<attrs"):
            pass  # it uses a thread's own variable, only to notice cycles
        elif self._is_own(function.__globals__.get("__name__")):
            self._read(function.__code__, function.__globals__)
            self._add_parts_of(function, is_in_library=False)
        elif function.__code__.co_qualname == "singledispatch.<locals>.wrapper":
            self._pending[way] += function.registry.values()  # its cache is weak, and harmless
        else:
            # A decorator's wrapper has the name and the module of the function that it wraps.
            self._judge(function.__globals__.get("__name__"), function.__code__.co_qualname)
            if is_defined_by_user or "<locals>" in function.__qualname__:
                self._add_parts_of(function, is_in_library=True)
            else:
                self._judge(function.__module__, function.__qualname__)

    def _add_parts_of(self, function: FunctionType, *, is_in_library: bool) -> None:
        code = function.__code__
        for name, cell in zip(code.co_freevars, function.__closure__ or (), strict=True):
            if is_in_library:
                self._pending[Way(name, is_in_library=True)] += gc.get_referents(cell)
            else:
                self._pending[Way(name)].append(cell)
                if name in names_in(code).set_nonlocals:
                    self.set_cells[id(cell)] = name, cell
        defaults = [*(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values()]
        self._pending[Way(function.__name__)] += [*defaults, *vars(function).values()]

    def _visit_method(self, method: Any, way: Way) -> None:
        owner = method.__self__
        if owner is None or type(owner) is ModuleType:
            self._visit_compiled_function(method, way)
            return
        if object_of_the_process(owner) and type(owner).__name__.startswith("Random"):
            return  # a run has its own state of the global generators
        self._pending[Way(way.variable)].append(owner)
        function = getattr(method, "__func__", None)
        if type(function) is FunctionType and self._is_own(function.__module__):
            self._pending[way].append(function)
        else:
            self._use(str(getattr(method, "__name__", "")))

    def _visit_compiled_function(self, function: Any, _way: Way) -> None:
        self._judge(function.__module__, function.__qualname__)

    def _visit_running(self, batch: list[Any], variable: str) -> None:
        """Add the functions and the local variables of generators or coroutines."""
        code_of = _RUNNING[type(batch[0])]
        by_code = defaultdict(list)
        for each in batch:
            by_code[id(getattr(each, code_of))].append(each)
        for running in by_code.values():
            parts = gc.get_referents(*running)
            code = getattr(running[0], code_of)
            functions = (each for each in parts if type(each) is FunctionType)
            function = next((each for each in functions if each.__code__ is code), None)
            is_own = function is not None and self._is_own(function.__globals__.get("__name__"))
            self._pending[Way(variable, is_in_library=not is_own)] += parts

    # -- Code ----------------------------------------------------------------------------------

    def _read(self, code: CodeType, namespace: dict[str, Any]) -> None:
        if (code, id(namespace)) in self._read_code:
            return
        self._read_code.add((code, id(namespace)))
        names = names_in(code)
        self.used |= names.of_self | names.of_others
        self.of_others |= names.of_others
        self._set_attributes |= names.set_attributes
        self._texts |= names.texts
        if "__del__" in names.functions:  # it may run after the variables have been put back
            self.impure.add("`__del__`")
        for name in sorted(names.set_globals):
            self._follow_variable(namespace, name, [])  # the user can read what it holds
            self.set_variables[id(namespace), name] = Variable(namespace, name)
        for name, *attributes in sorted(names.paths):
            if name in namespace or name in names.set_globals:
                self._follow_variable(namespace, name, attributes)
            elif name in vars(builtins) and not _is_special(name):
                self._follow_path(builtins, [name, *attributes], name)
        for statement in sorted(names.imports):
            self._follow_import(statement, namespace)

    def _follow_variable(self, namespace: dict[str, Any], name: str, path: list[str]) -> None:
        variable = self.variables[id(namespace), name] = Variable(namespace, name)
        if self._is_copyable(value := namespace.get(name)):
            self.copyable[id(namespace), name] = variable
            self._pending[Way(name)] += copies.parts_of(value)
        else:
            self._follow_path(value, path, name)

    def _is_copyable(self, value: Any) -> bool:
        is_of_a_library = type(value) is CACHED_FUNCTION and not self._is_own(value.__module__)
        return copies.can_be_copied(value) and not is_of_a_library

    def _follow_path(self, value: Any, path: Iterable[str], variable: str) -> None:
        """Add the object that ``value.a.b`` names, as far as the path leads through modules."""
        name, *rest = [*path] or [""]
        if not (name and issubclass(type(value), ModuleType)):
            self._use(name, *rest)
            self._pending[Way(variable)].append(value)
        elif self._is_own(value.__name__):
            self._follow_variable(vars(value), name if name in vars(value) else "__getattr__", rest)
        elif not _begins_with_any((value.__name__, name, *rest), pure.PURE_PATHS):
            self._follow_into_library(value, name, rest)

    def _follow_into_library(self, module: ModuleType, name: str, rest: list[str]) -> None:
        # The name decides as well as the value, because virtual time replaces `os.read` and others.
        is_listed = module.__name__.startswith(PRODUCT) or pure.is_pure(module.__name__, name)
        member = getattr(module, name, None) if is_listed else vars(module).get(name, module)
        is_submodule = type(member) is ModuleType and member is not module
        if is_listed or is_submodule or type(member) in ATOMS or type(member) is np.ufunc:
            self._note_library(module.__name__)
            self._follow_path(member, rest, name)
        else:
            self._note_impure(module.__name__, name)

    def _follow_import(self, statement: Import, namespace: dict[str, Any]) -> None:
        name = statement.module
        with suppress(ImportError):  # the run fails there too
            name = resolve_name(name, namespace.get("__package__"))
            if not self._is_own(name) and (pure.is_pure(name, "") or pure.is_pure(*_split(name))):
                import_module(name)
        if name not in sys.modules:  # importing it would run its code
            self.impure.add(f"`{name}`")
        elif statement.members:
            for member in statement.members:
                self._follow_path(sys.modules[name], [member], member)
        else:
            self._pending[Way()] += [sys.modules[name], sys.modules.get(name.partition(".")[0])]

    def _visit_module(self, module: ModuleType, _way: Way) -> None:
        """Note a module that is passed around, so that any attribute in the code may be its."""
        self._passed_modules[module] = set()

    def _use(self, *attributes: str) -> None:
        self.used.update(attributes)
        self.of_others.update(attributes)

    def _judge(self, module: object, qualified_name: str) -> None:
        if _is_pure_definition(module, qualified_name):
            self._note_library(module)
        else:
            self._note_impure(module, qualified_name.partition(".")[0])

    def _note_library(self, module: object) -> None:
        self._packages.add(str(module).partition(".")[0].lstrip("_"))

    def _note_impure(self, module: object, name: str) -> None:
        package = str(module).partition(".")[0].lstrip("_")
        if str(module).startswith(f"{PRODUCT}.lab."):
            self.impure.add(f"`lab.{name}`")
        elif package in {"builtins", "io", "None", PRODUCT}:
            self.impure.add(f"`{name}`")
        else:
            self.impure.add(f"`{package}.{name}`")


def phrase_for(value: object, way: Way) -> str:
    """Return how a message names an object: "the `Connection` in `DB`", if that is known."""
    kind = type(value).__name__
    if way.is_named:
        return f"the `{kind}` in `{way.variable}`"
    return f"an object of type `{kind}`"


def _by_class(objects: list[Any]) -> dict[type, list[Any]]:
    batches = defaultdict(list)
    if not ATOMS.issuperset(map(type, objects)):  # quick for a million numbers
        for each in objects:
            if type(each) not in ATOMS:
                batches[type(each)].append(each)
    return batches


def _is_of_a_simulation(kind: type) -> bool:
    is_component = str(kind.__module__).startswith(PRODUCT) and hasattr(kind, "violations")
    return is_component or issubclass(kind, simpy.Environment | simpy.Event | BaseResource)


def _is_pure_definition(module: object, qualified_name: str) -> bool:
    """Judge a method or an inner function by its outermost name."""
    name = qualified_name.partition(".")[0]
    is_helper = name.startswith("_") and str(module).lstrip("_").startswith(_WITH_HELPERS)
    return is_helper or pure.is_pure(str(module), name)


def _is_special(name: str) -> bool:
    return name.startswith("__") and name.endswith("__")


def _is_special_method(name: str, member: object) -> bool:
    is_method = type(member) in {FunctionType, staticmethod, classmethod, partial}
    is_for_annotations = name.startswith("__annotate")  # from Python 3.14 on
    return is_method and _is_special(name) and name not in _CONSTRUCTORS and not is_for_annotations


def _begins_with_any(path: tuple[str, ...], beginnings: Iterable[tuple[str, ...]]) -> bool:
    return any(path[: len(each)] == each for each in beginnings)


def _split(module: str) -> tuple[str, str]:
    package, _, name = module.rpartition(".")
    return package, name
