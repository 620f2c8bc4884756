"""Hashes each named part of a model separately, so that a warning can say what was edited.

This happens before and after individual runs, so it must be quick and free of side effects. Unlike
`fingerprint`, it imports nothing, samples long collections, and skips simulations and runs.
"""

from __future__ import annotations

import gc
import pickle
import sys
from collections import Counter, OrderedDict, defaultdict, deque
from functools import lru_cache, partial
from itertools import count, islice
from types import CodeType, FunctionType, GeneratorType, MethodType, SimpleNamespace
from typing import Any, Final, NamedTuple
from zlib import crc32

import numpy as np

from foundation_lab._user_code.bytecode import (
    ATTRIBUTE_LOADS,
    steps_of,
    subject_of,
    with_inner_code,
)
from foundation_lab._user_code.own_code import PRODUCT
from foundation_lab.errors import ignoring_warnings
from foundation_lab.experiments.harness.run_cache.caches import CACHED_FUNCTION
from foundation_lab.experiments.harness.run_cache.fingerprint import (
    _PLAIN,
    VariablePath,
    _content,
    _Graph,
    _Hasher,
    _members,
    package_of,
)

_DICTS: Final = (dict, defaultdict, OrderedDict, Counter)
_WITH_CONTENTS: Final = (CACHED_FUNCTION, GeneratorType, count)
_APPENDING_METHODS: Final = frozenset(
    {"append", "appendleft", "extend", "add", "setdefault", "write"}
)
_RUN_STATE_MODULES: Final = tuple(
    f"{PRODUCT}.{name}" for name in ("recording", "simulation.engine", "alerting.notifying")
)

_HELD: Final = " (held)"
"""Marks a function or class to which the model has a direct reference. The model keeps using it
even if its name is bound to a new definition."""

MARK: Final = "_lab_repeatable"
"""The attribute that `lab.repeatable` sets on a function. Setting it is no edit."""

CONTENTS: Final = " (contents)"
"""Ends the path of what a log or a cache holds. That is state, whoever has changed it."""

_MOST_ITEMS: Final = 1000
"""About this many items of a longer collection are hashed, which takes a few milliseconds."""

_MOST_LEVELS: Final = 4
"""The depth to which a variable is divided; below it, a value is one part."""


class VariablePart(NamedTuple):
    """A variable, or something within it: an attribute, a dict entry or a closure variable."""

    variable: str
    path: tuple[str, ...] = ()

    def __str__(self) -> str:
        return self.variable.removesuffix(_HELD) + "".join(self.path).removesuffix(CONTENTS)


def digests_of_parts(function: Any, arguments: dict[str, Any]) -> dict[VariablePart, bytes]:
    """Return the digest of each part of a model."""
    graph = _Graph(package_of(function))
    hasher = _PartHasher(graph)
    with ignoring_warnings():  # some objects warn when they are pickled
        hasher.divide(VariablePart(f"{getattr(function, '__name__', 'model')}{_HELD}"), function)
        hasher.digest(arguments)  # they are copies, but their functions may read variables
        while graph.pending:
            variable, value, _ = graph.pending.popleft()
            hasher.divide(VariablePart(str(variable)), value)
    return hasher.digests | {VariablePart("os.environ"): hasher.digest(graph.found.environment)}


def digest_of_definition(definition: object) -> bytes:
    """Return the digest of a function or class, without the global variables that it uses."""
    content = _members(definition) if isinstance(definition, type) else definition
    with ignoring_warnings():
        return _PartHasher(_Graph(package_of(definition))).digest(content)


def closure_of(function: FunctionType) -> dict[str, Any]:
    """Return the values of a function's closure variables by name."""
    contents = map(_content, function.__closure__ or ())
    return dict(zip(function.__code__.co_freevars, contents, strict=True))


class _PartHasher(_Hasher):
    """Hashes functions and classes by their content, whichever variables hold them now."""

    def __init__(self, graph: _Graph) -> None:
        super().__init__(graph, "the model")
        self.digests: dict[VariablePart, bytes] = {}
        self._filled: set[int] = set()
        self._classes: dict[str, Any] = {}

    def divide(self, part: VariablePart, value: Any, around: tuple[int, ...] = ()) -> None:
        """Add the digests of a value's parts; `around` has the ids of the values that hold it."""
        if id(value) in around:
            return
        outline, members = self._divided(value) if len(around) < _MOST_LEVELS else (value, {})
        if id(value) not in self._filled:
            self.digests[part] = self.digest(outline)
        if id(value) in self._filled or type(value) in _WITH_CONTENTS:
            self.digests[VariablePart(part.variable, (*part.path, CONTENTS))] = _digest_of_contents(
                value
            )
        for name, member in members.items():
            self.divide(
                VariablePart(part.variable, (*part.path, name)), member, (*around, id(value))
            )

    def _divided(self, value: Any) -> tuple[Any, dict[str, Any]]:
        """Split a value into an outline and its members, with keys such as ``.size``."""
        kind = type(value)
        if kind in _DICTS and len(value) <= _MOST_ITEMS and all(map(_is_name, value)):
            return list(value), {f"[{key!r}]": member for key, member in value.items()}
        outline, members = self._attributes(value)
        return [outline, list(members)], {f".{name}": each for name, each in members.items()}

    def _attributes(self, value: Any) -> tuple[Any, dict[str, Any]]:
        kind = type(value)
        if kind is FunctionType and self._graph.is_own(value.__globals__.get("__name__")):
            self._follow(value)
            defaults = [*(value.__defaults__ or ()), *(value.__kwdefaults__ or {}).values()]
            # A dict or a list among them may be a cache, which must not hide edits of the code.
            mutable = [each for each in defaults if type(each).__hash__ is None]
            fixed = [each for each in defaults if type(each).__hash__ is not None]
            attributes = {name: each for name, each in vars(value).items() if name != MARK}
            return [value.__code__, fixed], closure_of(value) | attributes | {"defaults": mutable}
        if kind is partial:
            return value.args, {"func": value.func, **value.keywords}
        if kind is MethodType:
            return value.__func__, {"self": value.__self__}
        if issubclass(kind, type) and self._graph.is_own(value.__module__):
            return value.__bases__, _members(value)
        is_plain_object = kind is SimpleNamespace or all(
            self._graph.is_own(base.__module__) and "__slots__" not in vars(base)
            for base in kind.__mro__[:-1] or [object]
        )
        return (kind, dict(getattr(value, "__dict__", {}))) if is_plain_object else (value, {})

    # -- Differences from the fingerprint of stored runs ---------------------------------------

    def _home(self, value: Any) -> None:  # noqa: ARG002  (a run keeps a function that is redefined)
        return None

    def _class(self, cls: type) -> list[Any]:
        variable = VariablePath(str(cls.__module__), cls.__qualname__)
        if self._graph.is_own(variable.module):
            self._graph.reach_global(
                self._classes, variable._replace(path=variable.path + _HELD), cls
            )
        return list(variable)

    def _follow(self, function: FunctionType) -> None:
        super()._follow(function)
        closure = closure_of(function)
        for name in _filled_variables(function.__code__):
            value = closure.get(name, function.__globals__.get(name))
            if type(value) in {*_DICTS, list, set, deque}:
                self._filled.add(id(value))

    def _describe(self, definition: FunctionType | type, namespace: dict[str, Any]) -> None:
        """Skip annotations, which may be slow to evaluate."""

    def _import(self, name: str) -> None:
        if name in sys.modules:
            super()._import(name)

    def _digest_of_object(self, value: Any) -> bytes:
        kind = type(value)
        if str(kind.__module__).startswith(_RUN_STATE_MODULES):
            value = [kind]
        elif kind is CACHED_FUNCTION:
            value = value.__wrapped__
        elif kind in {list, tuple} and {int, float}.issuperset(map(type, value)):
            value = [pickle.dumps(value)]  # fast enough for a million numbers
        elif kind is np.ndarray and not value.dtype.hasobject:
            content = np.ascontiguousarray(value).view(np.uint8).data
            value = [str(value.dtype), value.shape, crc32(content)]
        elif kind in {set, frozenset} and len(value) > 2 * _MOST_ITEMS:
            value = [hash(frozenset(value))]  # it is compared only within this process
        elif kind in {*_DICTS, list, tuple, deque} and len(value) > 2 * _MOST_ITEMS:
            items = value.items() if kind in _DICTS else value
            value = [len(value), *islice(items, 0, None, len(value) // _MOST_ITEMS)]
        return super()._digest_of_object(value)


def _digest_of_contents(value: Any) -> bytes:
    """Return a digest that changes if anything is added or replaced, valid within a process."""
    if type(value) is count:
        return repr(value).encode()
    held = gc.get_referents(value)  # of a cache with a limit or a generator, all that it holds
    # An address may be used again, so numbers and texts count by value.
    ends = (each if type(each) in _PLAIN else id(each) for each in held[-10 * _MOST_ITEMS :])
    size = value.cache_info().currsize if type(value) is CACHED_FUNCTION else len(held)
    return repr((size, hash(tuple(ends)))).encode()


def _is_name(key: object) -> bool:
    return type(key) is str and key.isidentifier()


@lru_cache(maxsize=1024)
def _filled_variables(function: CodeType) -> frozenset[str]:
    """Return the variables to which code adds, as in ``LOG.append(x)`` or ``CACHE[key] = x``."""
    names = set()
    for steps in map(steps_of, with_inner_code(function)):
        for index, step in enumerate(steps):
            subject = subject_of(steps, index) if step.opname == "STORE_SUBSCR" else None
            if step.opname in ATTRIBUTE_LOADS and step.argval in _APPENDING_METHODS:
                subject = index - 1
            if subject is not None and steps[subject].opname in {"LOAD_GLOBAL", "LOAD_DEREF"}:
                names.add(steps[subject].argval)
    return frozenset(names)
