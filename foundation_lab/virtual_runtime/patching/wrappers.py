"""Replacements of functions that have the names, signatures and pickles of the originals.

`pickle` stores a function as its module and its name, and refuses one that it does not find there.
That concerns a replacement, and also the original, which code may have imported earlier.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial, update_wrapper
from importlib import import_module
from importlib.util import find_spec
from pkgutil import resolve_name
from types import BuiltinFunctionType, FunctionType, MethodType
from typing import Any, Final, Self

from foundation_lab.virtual_runtime.patching.patches import Patch, undone_by


def in_place_of(place: Any, name: str, function: Callable[..., Any]) -> Patch:
    """Return the patch that replaces a function of a module, or a method of a class.

    The replacement of a method must be a new function, since it gets the original's attributes.
    """
    original = getattr(place, name)
    is_method = isinstance(place, type)
    stand_in: Any = function if is_method else _StandIn(function)
    update_wrapper(stand_in, original, assigned=["__doc__"], updated=())
    stand_in.__name__ = name
    stand_in.__qualname__ = f"{place.__qualname__}.{name}" if is_method else name
    stand_in.__module__ = place.__module__ if is_method else getattr(place, "__name__", "")
    return place, name, stand_in


class _StandIn(partial[Any]):
    """The replacement of a function of a module; it adds no frame to the stack."""

    __name__: str
    __wrapped__: Any

    def __get__(self, instance: object, _owner: object = None) -> Any:
        """Become a method of a class that stores it, unless the original is written in C."""
        binds = instance is not None and hasattr(self.__wrapped__, "__code__")
        return MethodType(self, instance) if binds else self

    def __reduce__(self) -> Any:
        return resolve_name, (f"{self.__module__}:{self.__name__}",)

    def __copy__(self) -> Self:
        return self

    def __deepcopy__(self, _memo: object) -> Self:
        return self

    def __repr__(self) -> str:
        return f"<function {self.__module__}.{self.__name__} in virtual time>"


# -- The originals ---------------------------------------------------------------------------------


def picklable_originals() -> undone_by:
    """Let `pickle` find the originals in this module, from now until the end of the block."""
    moved = list(_ORIGINALS.values())
    homes = [each.__module__ for each in moved]

    def move_to(modules: list[str]) -> None:
        for function, module in zip(moved, modules, strict=True):
            function.__module__ = module

    move_to([__name__] * len(moved))
    return undone_by(partial(move_to, homes))


def __getattr__(name: str) -> Any:
    """Return an original function to `pickle`, in this process or in another one."""
    if name not in _ORIGINALS:
        raise AttributeError(name)
    return _ORIGINALS[name]


_FUNCTIONS: Final = FunctionType | BuiltinFunctionType
_ORIGINALS: Final[dict[str, Any]] = {
    function.__name__: function
    for module, names in (
        ("_signal", "pthread_sigmask"),
        ("_thread", "allocate_lock get_ident start_new_thread"),
        ("asyncio", "as_completed new_event_loop"),
        ("fcntl", "flock lockf"),
        ("os", "fdopen"),
        ("select", "select poll"),
        ("socket", "create_connection getaddrinfo"),
        ("threading", "RLock"),
    )
    if find_spec(module) is not None
    for name in names.split()
    if isinstance(function := getattr(import_module(module), name, None), _FUNCTIONS)
}
"""The functions that virtual time replaces in the very module that defines them."""
