"""Collects the user's functions, classes and modules that a model or a simulation refers to.

It follows the references that the garbage collector knows, so it runs none of the user's code.
"""

from __future__ import annotations

import gc
from collections import deque
from collections.abc import Collection, Iterable
from functools import partial
from itertools import islice
from types import CellType, CoroutineType, FunctionType, GeneratorType, MethodType, ModuleType
from typing import Any, Final

from foundation_lab._user_code.bytecode import with_inner_code
from foundation_lab._user_code.own_code import PRODUCT, is_own_module

_HOLDERS: Final = (CellType, CoroutineType, GeneratorType, MethodType, partial, staticmethod)
_SEQUENCES: Final = (list, tuple, deque)

_PARTS_OF_A_MODEL: Final = tuple(
    f"{PRODUCT}.{part}"
    for part in (
        *("agents", "faults", "services", "simulation", "testing.trials", "workloads"),
        *("virtual_runtime.asyncio_loop", "virtual_runtime.network", "virtual_runtime.tasks"),
    )
)

_WITH_LAZY_SERVICES: Final = (PRODUCT, f"{PRODUCT}.services")

_ITEMS_AT_EACH_END: Final = 32
"""Only the first and last items of a long collection are searched. Such a collection holds data, or
many components with the same code."""


class UserCode:
    """The user's code that can be reached from an object.

    Args:
        root: A function or a simulation.
        package: A package that counts as the user's own, even if it is installed.

    Attributes:
        functions: The functions and methods.
        owners: The classes and modules.
    """

    def __init__(self, root: object, package: str | None) -> None:
        self.functions: list[FunctionType] = []
        self.owners: list[type | ModuleType] = []
        self._own_packages: dict[str | None, bool] = {package: True}
        reached, pending = {id(root): root}, [root]
        while pending:
            for part in filter(gc.is_tracked, self._parts_of(pending.pop())):
                if id(part) not in reached:
                    reached[id(part)] = part
                    pending.append(part)

    def _is_own(self, module: object) -> bool:
        package = str(module).partition(".")[0]
        if package not in self._own_packages:
            self._own_packages[package] = is_own_module(package)
        return self._own_packages[package]

    def _parts_of(self, value: Any) -> Iterable[object]:
        kind = type(value)
        if kind is dict:
            return [*_ends_of(value), *_ends_of(value.values())]
        if kind in _SEQUENCES:
            return _ends_of(value)
        if kind is FunctionType:
            return self._parts_of_function(value)
        if kind is ModuleType or issubclass(kind, type):
            return self._members_of(value)
        module = str(kind.__module__)
        is_followed = (
            kind in _HOLDERS or module.startswith(_PARTS_OF_A_MODEL) or self._is_own(module)
        )
        return _ends_of(gc.get_referents(value)) if is_followed else ()

    def _parts_of_function(self, function: FunctionType) -> Iterable[object]:
        held = [function.__closure__, function.__defaults__]
        namespace = function.__globals__
        if not self._is_own(namespace.get("__name__")):
            return held
        self.functions.append(function)
        names = [name for code in with_inner_code(function.__code__) for name in code.co_names]
        used = list(map(namespace.get, names))
        _load_lazy_names(used, names)
        return [*held, *used]

    def _members_of(self, owner: type | ModuleType) -> Iterable[object]:
        if not self._is_own(owner.__module__ if isinstance(owner, type) else owner.__name__):
            return ()
        self.owners.append(owner)
        return [*vars(owner).values(), *(owner.__bases__ if isinstance(owner, type) else ())]


def _load_lazy_names(values: Iterable[object], names: Collection[str]) -> None:
    """Import the classes that code such as ``fl.Queue`` would import only when it runs.

    Otherwise the calls of their methods would be watched only from a process's second run on.
    """
    for value in values:
        if type(value) is ModuleType and value.__name__ in _WITH_LAZY_SERVICES:
            for name in sorted({*names} & {*value.__all__}):
                if name[0].isupper():
                    getattr(value, name)


def _ends_of(items: Any) -> list[object]:
    if len(items) <= 2 * _ITEMS_AT_EACH_END:
        return list(items)
    return [*islice(items, _ITEMS_AT_EACH_END), *islice(reversed(items), _ITEMS_AT_EACH_END)]
