"""Detects that a model's name now refers to different code, as after editing its notebook cell.

A run holds its function, so a rerun uses the old definition. This is the opposite of `edits`, which
finds the changes that a rerun does pick up.

Each function that a model holds was defined under a global name: its own, or that of the class or
factory around it. Before the run, `definitions_of` hashes the values of those names. A name is
redefined if it later holds a new version of the function, and has a different hash.
"""

from __future__ import annotations

import sys
from contextlib import suppress
from functools import partial
from inspect import getattr_static
from types import CodeType, FunctionType, MethodType
from typing import Any, Final, TypeAlias
from weakref import WeakKeyDictionary

from foundation_lab._user_code.bytecode import with_inner_code
from foundation_lab.experiments.harness.run_cache.fingerprint import VariablePath
from foundation_lab.experiments.harness.run_cache.parts import closure_of, digest_of_definition

Definitions: TypeAlias = dict[VariablePath, bytes]
"""The digest of the function or class that each global name referred to."""

_FIRST_DIGESTS: Final[WeakKeyDictionary[Any, bytes]] = WeakKeyDictionary()
"""The digest of each definition before its first run, which may change a default or a closure."""


def definitions_of(*held: object) -> Definitions:
    """Return the definitions behind a model or its arguments, except those already replaced."""
    return {
        _home(function): _digest(_current(function))
        for function in _functions_in(*held)
        if _is_current(function)
    }


def redefined(before: Definitions, *held: object) -> list[str]:
    """Return the names among `before` that now refer to different code."""
    names = {
        str(_home(function))
        for function in _functions_in(*held)
        if _home(function) in before
        and _versions_of(function)
        and not _is_current(function)
        and _digest(_current(function)) != before[_home(function)]
    }
    return sorted(names)


def expression_for(model: Any) -> str:  # noqa: PLR0911  (one for each kind)
    """Return the code for a model's current version, without the keywords of a `partial`."""
    if isinstance(model, partial):
        inner = expression_for(model.func)
        return f"partial({inner}, ...)" if model.args else inner
    if isinstance(model, MethodType):
        owner = model.__self__
        name = owner.__name__ if isinstance(owner, type) else f"{type(owner).__name__}(...)"
        return f"{name}.{model.__name__}"
    if (wrapped := getattr_static(model, "__wrapped__", None)) is not None:
        return expression_for(wrapped)
    if not isinstance(model, FunctionType):
        return f"{type(model).__name__}(...)"
    path = model.__code__.co_qualname
    if "<locals>" not in path:
        return str(_home(model)._replace(path=path))
    for function in _functions_in(model):  # a decorator's wrapper has the name of what it wraps
        if any(each.__code__.co_qualname == path for each in _functions_in(_current(function))):
            return str(_home(function))
    return f"{_home(model)}(...)"


def _functions_in(*values: object) -> list[FunctionType]:
    """Return the functions that values hold directly, rather than through a global name."""
    found: dict[int, object] = {}
    pending = list(values)
    while pending:
        value = pending.pop()
        if id(value) not in found:
            found[id(value)] = value
            pending += _held_by(value)
    return [each for each in found.values() if type(each) is FunctionType]


def _held_by(value: Any) -> list[object]:
    kind = type(value)  # `isinstance` would evaluate a lazy proxy
    if kind is FunctionType:
        return [*closure_of(value).values(), vars(value).get("__wrapped__")]
    if issubclass(kind, partial):
        return [value.func, *value.args, *value.keywords.values()]
    if kind is MethodType:
        return [value.__func__, type(value.__self__)]
    if kind in (staticmethod, classmethod):
        return [value.__func__]
    if issubclass(kind, type):
        methods = FunctionType, staticmethod, classmethod
        return [each for each in vars(value).values() if type(each) in methods]
    return [kind, getattr_static(value, "__wrapped__", None)] if callable(value) else []


def _home(function: FunctionType) -> VariablePath:
    """Return the global name that a function was defined under; `wraps` cannot change its code."""
    module = function.__globals__.get("__name__", "__main__")
    return VariablePath(module, function.__code__.co_qualname.partition(".")[0])


def _current(function: FunctionType) -> object:
    """Return what that name refers to now, also if its file was imported as a new module."""
    home, namespace = _home(function), function.__globals__
    imported = getattr(sys.modules.get(home.module), "__dict__", {})
    is_same_file = "__file__" in namespace and imported.get("__file__") == namespace["__file__"]
    return (imported if is_same_file else namespace).get(home.path)


def _versions_of(function: FunctionType) -> list[CodeType]:
    """Return the code that now has a function's place. An import from elsewhere is unrelated."""
    return [
        code
        for each in _functions_in(_current(function))
        if _home(each) == _home(function)
        for code in with_inner_code(each.__code__)
        if code.co_qualname == function.__code__.co_qualname
    ]


def _is_current(function: FunctionType) -> bool:
    """Return whether its source was not compiled again; a `def` in a loop reuses its code."""
    return any(code is function.__code__ for code in _versions_of(function))


def _digest(definition: object) -> bytes:
    with suppress(TypeError):  # a decorator may return an object without a hash
        if definition not in _FIRST_DIGESTS:
            _FIRST_DIGESTS[definition] = digest_of_definition(definition)
        return _FIRST_DIGESTS[definition]
    return digest_of_definition(definition)
