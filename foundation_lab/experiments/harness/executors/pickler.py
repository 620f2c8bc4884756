"""Extends cloudpickle to the objects that models in notebooks and scripts commonly use."""

from __future__ import annotations

import importlib
import io
import sys
from contextlib import suppress
from functools import cached_property, lru_cache
from types import CodeType, FunctionType, ModuleType
from typing import Any

import cloudpickle

from foundation_lab._user_code.bytecode import with_inner_code
from foundation_lab._user_code.own_code import is_own_module
from foundation_lab.experiments.harness.executors import structs
from foundation_lab.experiments.harness.executors.copies import reduced_as_it_is
from foundation_lab.experiments.harness.run_cache.caches import CACHED_FUNCTION
from foundation_lab.experiments.harness.run_cache.fingerprint import (
    VariablePath,
    object_of_the_process,
)


def pickled(value: object) -> bytes:
    """Pickle a value, even if it is defined in a notebook."""
    file = io.BytesIO()
    Pickler(file).dump(value)
    return file.getvalue()


class Pickler(cloudpickle.Pickler):  # type: ignore[misc]
    """Pickles by value whatever a worker cannot import."""

    def reducer_override(self, value: Any) -> Any:  # noqa: PLR0911  (one for each kind)
        """Return how to rebuild a value, as ``__reduce__`` does."""
        # `random.seed` in a worker would not seed a copy of the caller's generator.
        if variable := object_of_the_process(value):
            return _imported, tuple(variable)
        if isinstance(value, CACHED_FUNCTION) and not self._is_importable(value):
            return _with_cache, (value.__wrapped__, value.cache_parameters())
        if type(value) is ModuleType and (value.__name__ == "__main__" or _is_displaced(value)):
            # cloudpickle makes this dict the globals of the module's functions.
            shared = self.globals_ref.setdefault(id(vars(value)), {})
            state = {name: each for name, each in vars(value).items() if name != "__builtins__"}
            return _CopiedModule, (shared,), state | {"__loader__": None, "__spec__": None}
        if structs.is_struct_class(value) and not self._is_importable(value):
            return structs.reduced(value)
        if type(value) is cached_property:  # in Python 3.11, it holds a lock
            return cached_property, (value.func,), {"attrname": value.attrname}
        if isinstance(value, CodeType):
            _, arguments = self.dispatch_table[CodeType](value)
            return _code_in_file, (value.co_filename, arguments)
        reduced = reduced_as_it_is(value) or super().reducer_override(value)
        if type(value) is FunctionType and reduced is not NotImplemented:
            create, arguments, *rest = reduced
            return _after_importing, (_submodules(value), create, arguments), *rest
        return reduced

    def _is_importable(self, definition: Any) -> bool:
        home = VariablePath(str(definition.__module__), getattr(definition, "__qualname__", ""))
        return home.module != "__main__" and home.value() is definition


def _submodules(function: FunctionType) -> list[str]:
    """Return the submodules that a function uses, including nested code that cloudpickle skips."""
    names = {name for code in with_inner_code(function.__code__) for name in code.co_names}
    used = map(function.__globals__.get, names)
    modules = [each.__name__ for each in used if type(each) is ModuleType]
    for module in modules:
        modules += sys.modules.keys() & {f"{module}.{name}" for name in names}
    return sorted(name for name in modules if "." in name and not is_own_module(name))


def _is_displaced(module: ModuleType) -> bool:
    """Return whether importing a user module's name would yield a different module, or none."""
    return sys.modules.get(module.__name__) is not module and is_own_module(module.__name__)


# -- In the worker ---------------------------------------------------------------------------------

copied_caches: dict[VariablePath, Any] = {}
"""The cached functions of a script or notebook in the current run; no module has them here."""


class _CopiedModule:
    """Stands in for a module that a worker cannot import. A real module's dict cannot be set."""

    def __init__(self, variables: dict[str, Any]) -> None:
        self.__dict__ = variables


def _imported(module: str, name: str) -> Any:
    return getattr(importlib.import_module(module), name)


def _after_importing(modules: list[str], create: Any, arguments: tuple[Any, ...]) -> Any:
    for module in modules:
        with suppress(ImportError):  # the function may never reach that line
            __import__(module)  # unlike `import_module`, this raises an audit event
    return create(*arguments)


def _code_in_file(file: str, arguments: tuple[Any, ...]) -> CodeType:
    """Rebuild a code object with its file name, which errors show and cloudpickle may omit."""
    return CodeType(*arguments).replace(co_filename=file)


def _with_cache(function: Any, parameters: dict[str, Any]) -> Any:
    cached = lru_cache(**parameters)(function)
    home = VariablePath(cached.__module__, getattr(cached, "__qualname__", ""))
    copied_caches.setdefault(home, cached)  # pickle keeps the first copy of a recursive function
    return cached
