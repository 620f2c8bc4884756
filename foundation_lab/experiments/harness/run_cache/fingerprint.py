"""A hash of a model, with all code and values of the user that it refers to.

A pickle would not do: it names imported functions without their code, contains the file names of
notebook cells, and orders sets differently in each process.

The model is the root of a graph. Its other nodes are *variables*: the global variables, functions
and classes of the user's modules, and the members of these classes. Each variable has a digest of
its own, so that a worker can say which of them it has in another state than the caller.

A change must keep two properties:

- Nothing is skipped silently. An object that cannot be read is listed in `Fingerprint.unchecked`.
- A digest depends on neither the process, nor line numbers, nor variables that are not used.
"""

from __future__ import annotations

import copyreg
import decimal
import enum
import hashlib
import importlib
import inspect
import os
import re
import struct
import sys
import threading
import weakref
from collections import deque
from collections.abc import Iterator, MappingView
from contextlib import suppress
from contextvars import ContextVar
from dataclasses import dataclass, field
from pathlib import PurePath
from types import (
    BuiltinFunctionType,
    CodeType,
    FunctionType,
    GetSetDescriptorType,
    MappingProxyType,
    MethodDescriptorType,
    MethodType,
    ModuleType,
    WrapperDescriptorType,
)
from typing import Any, Final, NamedTuple

from foundation_lab._user_code.own_code import PRODUCT, is_own_module
from foundation_lab.experiments.harness.run_cache.caches import CACHED_FUNCTION, entries_of
from foundation_lab.experiments.harness.run_cache.references import Uses, compiled_reading

MISSING: Final = "<missing variable>"
"""The value of a variable that does not exist."""

_PLAIN: Final = frozenset({type(None), bool, int, float, complex, str, bytes})
_LOCKS: Final = (type(threading.Lock()), type(threading.RLock()))

_MOST_COMPARED_RESULTS: Final = 100
"""The results of a cache that a worker compares after each run; more would slow short runs."""

_OBJECTS_OF_THE_PROCESS: Final = (
    ("os", "environ"),
    ("sys", "stdout"),
    ("sys", "stderr"),
    ("random", "_inst"),
    ("numpy.random.mtrand", "_rand"),
)
"""Objects that each process has once; ``from random import expovariate`` refers to one of them."""

_BOOKKEEPING: Final = re.compile(
    r"__(dict|weakref|module|doc|signature|slotnames|firstlineno|static_attributes)__"
    r"|__classdictcell__|__annotat\w+__|_abc_impl|_value2member_map_"
    r"|__pydantic_(?!fields__|decorators__)\w+"
)
"""Members that Python and pydantic derive from a class; they hold addresses, lines or caches."""

_ADDRESS: Final = re.compile(r" at 0x[0-9a-fA-F]+")


class VariablePath(NamedTuple):
    """A global variable of a module, or with a dotted path a member of one of its classes."""

    module: str
    path: str

    def __str__(self) -> str:
        return self.path if self.module == "__main__" else f"{self.module}.{self.path}"

    def owner(self) -> Any:
        """Return the module or class that has this variable, or `MISSING`."""
        outer = self.path.rpartition(".")[0]
        if outer:
            return VariablePath(self.module, outer).value()
        return sys.modules.get(self.module, MISSING)

    @property
    def name(self) -> str:
        """The name of the variable within its owner."""
        return self.path.rpartition(".")[2]

    def value(self) -> Any:
        """Return the value that the variable has in this process, or `MISSING`."""
        return getattr(self.owner(), "__dict__", {}).get(self.name, MISSING)


class VariableDigest(NamedTuple):
    """The digest of a variable, and whether its value contains functions of the user."""

    digest: str
    has_code: bool


@dataclass
class Fingerprint:
    """The hash of a model, and what was found on the way.

    Attributes:
        digest: A SHA-256 that changes when the model or one of its variables changes.
        variables: The variables that a worker gets by importing a module, and not from the caller.
        imports: The user's modules that are imported inside functions.
        environment: The environment variables that the user's functions name, with their values.
        unchecked: For each thing that the digest does not cover, the reason and a remedy.
        caches: The `cached_results` of the user's cached functions.
        uses_hashes: Whether it has a set, or code that may make one or call `hash`.
    """

    digest: str = ""
    variables: dict[VariablePath, VariableDigest] = field(default_factory=dict)
    imports: set[str] = field(default_factory=set)
    environment: dict[str, str] = field(default_factory=dict)
    unchecked: list[str] = field(default_factory=list)
    caches: dict[VariablePath, dict[bytes, bytes]] = field(default_factory=dict)
    uses_hashes: bool = False

    def __or__(self, other: Fingerprint) -> Fingerprint:
        """Return the fingerprint of two values together. The first one's variables count."""
        return Fingerprint(
            hashlib.sha256(f"{self.digest}{other.digest}".encode()).hexdigest(),
            other.variables | self.variables if other.variables else self.variables,
            self.imports | other.imports,
            self.environment | other.environment,
            self.unchecked + other.unchecked,
            other.caches | self.caches,
            self.uses_hashes or other.uses_hashes,
        )


def fingerprint(value: object, package: str | None = None) -> Fingerprint:
    """Return the fingerprint of a value and of everything that it refers to.

    The user's functions count with their code, defaults, attributes, closures and the global
    variables that they read. The user's modules count with all that they define; those that a
    function imports are imported here. Installed packages are not followed.

    Args:
        value: The model.
        package: A package that counts as the user's own, even if it is installed.
    """
    graph = _Graph(package)
    digests = [_Hasher(graph, "the model").digest(value), _decimal_settings()]
    while graph.pending:
        variable, content, is_imported = graph.pending.popleft()
        hasher = _Hasher(graph, str(variable))
        state = hasher.state(variable, content)
        digests.append(f"{variable}={state.digest}".encode())
        if is_imported and not hasher.is_rewritten:
            graph.found.variables[variable] = _state_of_path(variable) or state
    graph.found.caches = {
        home: cached_results(function, package) for home, function in graph.caches.items()
    }
    digests += map(str.encode, graph.descriptions)
    graph.found.digest = hashlib.sha256(b"\n".join(sorted(digests))).hexdigest()
    return graph.found


def state_of(variable: VariablePath, package: str | None) -> VariableDigest:
    """Return the state that a variable has in this process, as `fingerprint` computes it."""
    hasher = _Hasher(_Graph(package), str(variable))
    return _state_of_path(variable) or hasher.state(variable, variable.value())


def cached_results(function: Any, package: str | None) -> dict[bytes, bytes]:
    """Return the digests of the first results of a cached function, by those of their calls."""
    entries = entries_of(function)[:_MOST_COMPARED_RESULTS]
    digest = _Hasher(_Graph(package), function.__qualname__).digest
    return {digest(call): digest(result) for call, result in entries}


def package_of(function: object) -> str | None:
    """Return the package that defines a model function, unless it is Python or foundation-lab."""
    module = getattr(getattr(function, "func", function), "__module__", None) or ""
    package = module.partition(".")[0]
    return None if package == PRODUCT or package in sys.stdlib_module_names else package


def object_of_the_process(value: object) -> VariablePath | None:
    """Return the variable that holds a value, if each process has such an object of its own."""
    for module, name in _OBJECTS_OF_THE_PROCESS:
        if getattr(sys.modules.get(module), name, MISSING) is value:
            return VariablePath(module, name)
    return None


def _decimal_settings() -> bytes:
    context = decimal.getcontext().copy()
    context.clear_flags()  # they record past results
    return repr(context).encode()


def _state_of_path(variable: VariablePath) -> VariableDigest | None:
    """Return the state of an absolute path, as seen from its module's file.

    A worker may have the project in another folder, so ``Path(__file__).parent`` may differ.
    """
    value = variable.value()
    file = VariablePath(variable.module, "__file__").value()
    if not issubclass(type(value), str | PurePath) or file in {None, MISSING}:
        return None
    path = os.fspath(value)
    is_on_its_drive = PurePath(path).anchor == PurePath(file).anchor
    is_normal = path == os.path.normpath(path)  # `relpath` would drop other slashes and dots
    if not (is_on_its_drive and is_normal):
        return None
    relative = os.path.relpath(path, file)
    return VariableDigest(fingerprint(relative).digest, has_code=False)


# -- The graph of variables ------------------------------------------------------------------------


class _Graph:
    """The variables that have been reached, and those of them that are not hashed yet.

    Attributes:
        descriptions: The docstrings and annotations, from which an agent's tools are made. Their
            text may differ between processes, so it is no part of the states that workers compare.
    """

    def __init__(self, package: str | None) -> None:
        self.found = Fingerprint()
        self.pending: deque[tuple[VariablePath, Any, bool]] = deque()
        self.caches: dict[VariablePath, Any] = {}
        self.descriptions: set[str] = set()
        self._package = package
        self._reached: set[tuple[int, str]] = set()
        self._is_own: dict[str, bool] = {}

    def is_own(self, module: object) -> bool:
        """Return whether the module with this name is followed."""
        name = str(module)
        if name not in self._is_own:
            package, _, _ = name.partition(".")
            self._is_own[name] = package == self._package or is_own_module(name)
        return self._is_own[name]

    def reach(self, variable: VariablePath) -> None:
        """Add a variable of an imported module or of the main program."""
        self.reach_global(vars(sys.modules[variable.module]), variable, variable.value())

    def reach_global(self, namespace: dict[str, Any], variable: VariablePath, value: Any) -> None:
        """Add a variable of a namespace, which need not be that of an imported module."""
        if (id(namespace), variable.path) in self._reached:
            return
        self._reached.add((id(namespace), variable.path))
        is_module = namespace is getattr(sys.modules.get(variable.module), "__dict__", None)
        self.pending.append((variable, value, is_module and variable.module != "__main__"))

    def reach_arguments(self) -> None:
        """Add the arguments of the program, which workers get from the caller."""
        self.reach_global(vars(sys), VariablePath("sys", "argv"), sys.argv)

    def reach_cache(self, function: Any) -> None:
        """Add the results that `functools.cache` holds; they may come from files read earlier."""
        home = VariablePath(function.__module__, function.__qualname__)
        variable = home._replace(path=f"{home.path} (its cache)")
        self.reach_global(vars(function), variable, entries_of(function))
        self.caches[home] = function


# -- The digest of one variable --------------------------------------------------------------------


class _Hasher:
    """Hashes one value, and adds the variables that it refers to to the graph.

    Attributes:
        is_rewritten: Whether the value contains code that pytest has rewritten.
    """

    def __init__(self, graph: _Graph, label: str) -> None:
        self.is_rewritten = False
        self._graph, self._label = graph, label
        self._has_code = False
        # The objects are kept, so that no other object gets their id.
        self._known: dict[int, tuple[object, bytes]] = {}

    def state(self, variable: VariablePath, value: Any) -> VariableDigest:
        """Return the state of a variable. Where a function or class is defined, it counts whole."""
        try:
            is_defined_here = self._home(value) == variable
            content = self._definition(value, variable) if is_defined_here else value
        except Exception:  # noqa: BLE001  (the user's objects may raise anything)
            self._unreadable(value)
            content = None
        return VariableDigest(self.digest(content).hex(), self._has_code)

    def digest(self, value: Any) -> bytes:
        """Return the SHA-256 of a value."""
        if type(value) in _PLAIN:
            return hashlib.sha256(_as_bytes(value)).digest()
        if id(value) not in self._known:
            self._known[id(value)] = value, b"cycle"
            self._known[id(value)] = value, self._digest_of_object(value)
        return self._known[id(value)][1]

    def _digest_of_object(self, value: Any) -> bytes:
        kind = type(value)
        try:
            if _is_flat_sequence(value):
                parts = [ascii(value).encode()]  # many times faster for long lists of numbers
            else:
                parts = [self._digest_of_part(part) for part in self._parts(value)]
        except Exception:  # noqa: BLE001  (the user's objects may raise anything)
            self._unreadable(value)
            parts = []
        if kind in {set, frozenset}:
            parts.sort()
            self._graph.found.uses_hashes = True
        content = b"".join(parts)
        return hashlib.sha256(kind.__name__.encode() + content).digest()

    def _digest_of_part(self, part: Any) -> bytes:
        """Return the digest of a part. `Uses` sees no reader in a default or a `partial`."""
        if type(part) in {FunctionType, BuiltinFunctionType}:
            for reason in compiled_reading([str(part.__module__)], {part.__name__}):
                self._unchecked(reason)
        return self.digest(part)

    def _definition(self, value: FunctionType | type, home: VariablePath) -> list[Any]:
        if isinstance(value, type):
            return self._class_with_variables(value, home)
        return self._function(value)

    def _unreadable(self, value: Any) -> None:
        kind = type(value).__name__
        self._unchecked(
            f"contains a {kind}, whose state cannot be inspected; create it inside the function"
        )

    def _unchecked(self, reason: str) -> None:
        self._graph.found.unchecked.append(f"{self._label} {reason}")

    def _home(self, value: Any) -> VariablePath | None:
        """Return the variable that defines a function or class of the user, if there is one."""
        is_class = isinstance(value, type) and not is_compiled(value)
        is_definition = is_class or isinstance(value, FunctionType)
        if not is_definition or not self._graph.is_own(value.__module__):
            return None
        variable = VariablePath(value.__module__, value.__qualname__)
        return variable if variable.value() is value else None

    def _parts(self, value: Any) -> list[Any]:  # noqa: PLR0911  (one return for each kind)
        """Return the objects that make up a value."""
        if type(value) in {list, tuple, set, frozenset}:
            return list(value)
        if type(value) in {dict, MappingProxyType}:
            return list(value.items())
        if home := self._home(value):
            self._graph.reach(home)
            return list(home)
        if isinstance(value, FunctionType):
            return self._function(value)
        if isinstance(value, type):
            return self._class(value)
        if isinstance(value, ModuleType):
            return self._module(value)
        if isinstance(value, CACHED_FUNCTION):
            if self._graph.is_own(value.__module__):
                self._graph.reach_cache(value)
            return [value.__wrapped__]
        return self._instance(value)

    def _instance(self, value: Any) -> list[Any]:
        if variable := object_of_the_process(value):
            return list(variable)
        parts = _parts_without_pickle(value)
        if parts is not None:
            return parts
        if type(value).__name__ == "LazyFrame":
            self._unchecked(
                "contains a LazyFrame, which may read files later; call .collect() on it first"
            )
        parts = _parts_by_pickle(value)
        if self._graph.is_own(type(value).__module__):  # the class may pickle less than it holds
            parts += [type(value), getattr(value, "__dict__", None)]
        return parts

    def _module(self, module: ModuleType) -> list[Any]:
        name = module.__name__
        if self._graph.is_own(name):
            namespace = vars(module)
            for key, value in list(namespace.items()):
                is_of_python = key.startswith("__") and not inspect.isfunction(value)
                if key.isidentifier() and not is_of_python:
                    self._graph.reach_global(namespace, VariablePath(name, key), value)
        return [name]

    def _class(self, cls: type) -> list[Any]:
        """Return the parts of a class that is not the value of its own name in a user's module."""
        variable = VariablePath(str(cls.__module__), cls.__qualname__)
        is_of_product = variable.module.partition(".")[0] == PRODUCT
        if is_of_product or variable.value() is cls:
            return list(variable)
        if is_compiled(cls):
            return [cls.__qualname__]
        self._describe(cls, getattr(sys.modules.get(variable.module), "__dict__", {}))
        return [*_outline(cls), _members(cls)]

    def _class_with_variables(self, cls: type, home: VariablePath) -> list[Any]:
        """Return the parts of a class whose members are variables, so that each can be sent."""
        self._has_code = True
        self._describe(cls, vars(sys.modules[home.module]))
        names = sorted(_members(cls))
        for name in names:
            self._graph.reach(VariablePath(home.module, f"{home.path}.{name}"))
        return [*_outline(cls), names]

    def _function(self, function: FunctionType) -> list[Any]:
        # A decorator's wrapper has the `__module__` of the function that it wraps.
        is_own = self._graph.is_own(function.__globals__.get("__name__"))
        if is_own:
            self._has_code = True
            self._follow(function)
            self._describe(function, function.__globals__)
        elif self._is_of_library(function):
            return [function.__module__, function.__qualname__, function.__code__]
        closure = [_content(cell) for cell in function.__closure__ or ()]
        defaults = [function.__defaults__, function.__kwdefaults__]
        return [function.__code__, defaults, closure, vars(function)]

    def _describe(self, definition: FunctionType | type, namespace: dict[str, Any]) -> None:
        """Add a docstring and annotations, and the user's classes that the annotations name."""
        annotations = ""
        with suppress(NameError):  # from Python 3.14 on, they are evaluated here
            annotations = ascii(inspect.get_annotations(definition))
        text = f"{definition.__qualname__} {annotations} {definition.__doc__!a}"
        self._graph.descriptions.add(_ADDRESS.sub("", text))
        for value in map(namespace.get, re.findall(r"\w+", annotations)):
            if isinstance(value, type) and (home := self._home(value)):
                self._graph.reach(home)

    def _is_of_library(self, function: FunctionType) -> bool:
        variable = VariablePath(str(function.__module__), function.__qualname__)
        return not self._graph.is_own(variable.module) and variable.value() is function

    def _follow(self, function: FunctionType) -> None:
        """Add all that the code of a function names: variables, modules and the environment."""
        namespace = function.__globals__
        module = str(namespace.get("__name__"))
        uses = Uses(function)
        self.is_rewritten |= uses.is_rewritten
        self._graph.found.uses_hashes |= uses.uses_hashes
        for name in uses.variables:
            value = namespace.get(name, MISSING)
            self._graph.reach_global(namespace, VariablePath(module, name), value)
        for name in uses.imports():
            self._import(name)
        for reason in uses.unchecked():
            self._unchecked(reason)
        self._graph.found.environment |= uses.environment()
        if uses.reads_arguments:
            self._graph.reach_arguments()

    def _import(self, name: str) -> None:
        if not self._graph.is_own(name):
            return
        try:
            module = importlib.import_module(name)
        except (Exception, SystemExit):  # noqa: BLE001  (the run reports it, or has the module)
            return
        self._graph.found.imports.add(name)
        self._module(module)


def _is_flat_sequence(value: Any) -> bool:
    return type(value) in {list, tuple} and _PLAIN.issuperset(map(type, value))


def is_compiled(cls: type) -> bool:
    """Return whether a class is written in C, Cython or Rust; then it has no members to edit."""
    kinds = GetSetDescriptorType | MethodDescriptorType | WrapperDescriptorType
    descriptors = [each for each in _members(cls).values() if isinstance(each, kinds)]
    return any(each.__objclass__ is cls for each in descriptors)


def _outline(cls: type) -> list[Any]:
    """Return what a class has beside its members; msgspec keeps defaults outside of these."""
    defaults = [getattr(each, "factory", each) for each in getattr(cls, "__struct_defaults__", ())]
    return [cls.__qualname__, type(cls), cls.__bases__, defaults]


def _members(cls: type) -> dict[str, Any]:
    return {name: value for name, value in vars(cls).items() if not _BOOKKEEPING.fullmatch(name)}


def _parts_without_pickle(value: Any) -> list[Any] | None:  # noqa: C901, PLR0911  (a table)
    """Return the parts of an object that pickle refuses or describes too little, else ``None``."""
    match value:
        case CodeType():
            names = [value.co_names, value.co_varnames, value.co_freevars, value.co_cellvars]
            arguments = [value.co_argcount, value.co_posonlyargcount, value.co_kwonlyargcount]
            return [value.co_code, value.co_exceptiontable, value.co_consts, names, arguments]
        case MethodType():
            return [value.__func__, value.__self__]
        case staticmethod() | classmethod():
            return [value.__func__]
        case property():
            return [value.fget, value.fset, value.fdel]
        case enum.Enum():
            return [type(value), value.name, value.value]
        case set() | frozenset():  # of a subclass; pickle would list them in the order of hashes
            return [type(value), frozenset(value), getattr(value, "__dict__", None)]
        case MappingView():
            return [list(value)]  # type: ignore[call-overload]
        case weakref.ref():
            return [value()]
        case ContextVar():
            return [value.name, value.get(MISSING)]
        case struct.Struct():
            return [value.format]
    if type(value).__name__ == "Decorator" and type(value).__module__.startswith("pydantic."):
        return [value.cls_var_name, value.func, value.info]  # without the address of its class
    return [] if isinstance(value, _LOCKS) else None


def _parts_by_pickle(value: Any) -> list[Any]:
    reducer = copyreg.dispatch_table.get(type(value))
    reduced = value.__reduce_ex__(4) if reducer is None else reducer(value)
    if isinstance(reduced, str):  # the name of a global variable
        return [getattr(value, "__module__", None), reduced, getattr(value, "__wrapped__", None)]
    return [list(each) if isinstance(each, Iterator) else each for each in reduced]


def _content(cell: Any) -> Any:
    try:
        return cell.cell_contents
    except ValueError:  # a variable that has no value yet
        return MISSING


def _as_bytes(value: Any) -> bytes:
    if isinstance(value, bytes):
        return b"b" + value
    text = hex(value) if type(value) is int else ascii(value)  # Python limits decimal digits
    return text.encode()
