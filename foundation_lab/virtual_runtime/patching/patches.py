"""Changes to the interpreter that last for a block, and end at once in a forked process.

A forked process has a copy of the simulation. If it stayed in virtual time, its first sleep would
run copies of all virtual threads of its parent.
"""

from __future__ import annotations

import gc
import os
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from functools import partial, wraps
from types import BuiltinMethodType, SimpleNamespace
from typing import Any, Final, TypeAlias

from foundation_lab.telemetry.real_threads import acquire_really, new_lock

Patch: TypeAlias = tuple[Any, str, Any]
"""A module, class or object, the name of an attribute, and its new value."""


class undone_by:  # noqa: N801  (used like a function; a generator would cost each test more)
    """Calls a function once: at the end of the block, or in a process that is forked before."""

    def __init__(self, undo: Callable[[], object]) -> None:
        self._undo = undo

    def __enter__(self) -> None:
        _PENDING[self] = self._undo

    def __exit__(self, *_: object) -> None:
        if _PENDING.pop(self, None) is not None:
            self._undo()


class replaced(undone_by):  # noqa: N801  (as its base)
    """Replaces attributes during the block, much faster than `mock.patch.object`."""

    def __init__(self, patches: Iterable[Patch]) -> None:
        self._patches = patches
        self._before: list[Patch] = []
        self._undo = partial(_restore, self._before)

    def __enter__(self) -> None:
        try:
            for place, name, value in self._patches:
                self._before.append((place, name, place.__dict__.get(name, _INHERITED)))
                setattr(place, name, value)
        except BaseException:
            self._undo()
            raise
        super().__enter__()


class replaced_below_mocks(replaced):  # noqa: N801  (as its base)
    """Like `replaced`, but a mock that has taken the place of a patch stays after the block."""

    def __init__(self, patches: Iterable[Patch]) -> None:
        super().__init__(patches)
        self._own: dict[tuple[Any, str], object] = {}
        self._undo = self._restore_own

    def __enter__(self) -> None:
        super().__enter__()
        self._own = {(place, name): vars(place)[name] for place, name, _ in self._before}

    def _restore_own(self) -> None:
        mocked = {key for key, own in self._own.items() if vars(key[0]).get(key[1]) is not own}
        _restore([each for each in self._before if each[:2] not in mocked])


class SharedBlock:
    """A block that several threads may be in: the first one enters it, and the last one leaves."""

    def __init__(self, block: Callable[[], AbstractContextManager[None]]) -> None:
        self._block = block
        self._lock = new_lock()
        self._users = 0
        self._entered = ExitStack()

    @contextmanager
    def __call__(self) -> Iterator[None]:
        """Be in the block."""
        self._count_users(1)
        with undone_by(partial(self._count_users, -1)):
            yield

    def _count_users(self, change: int) -> None:
        acquire_really(self._lock)
        try:
            if not self._users:
                self._entered.enter_context(self._block())
            self._users += change
            if not self._users:
                self._entered.close()
        finally:
            self._lock.release()


class MethodsInC:
    """The place at which to patch a class that is written in C, and refuses `setattr`."""

    __slots__ = ("__dict__", "_flush_caches")
    _flush_caches: Callable[[], None]

    def __init__(self, cls: type) -> None:
        import ctypes  # noqa: PLC0415  (not in every build of Python)

        modified = ctypes.PYFUNCTYPE(None, ctypes.py_object)(("PyType_Modified", ctypes.pythonapi))
        (attributes,) = gc.get_referents(vars(cls))
        object.__setattr__(self, "__dict__", attributes)
        object.__setattr__(self, "_flush_caches", partial(modified, cls))

    def __setattr__(self, name: str, value: object) -> None:
        """Replace a method of the class. This also works while the interpreter exits."""
        # Caches of the interpreter hold methods without a reference, so none may ever be freed.
        _KEPT.add(vars(self)[name])
        vars(self)[name] = value
        self._flush_caches()


class StoredMethod:
    """The patch of an attribute in which the instances of a class store a method written in C.

    Reading the attribute returns ``replace(method)``, also in instances that exist already.
    """

    def __init__(self, cls: type, name: str, replace: Callable[[Any], Any]) -> None:
        self._name = name
        self._replace = replace
        self._of_the_class: Any = vars(cls).get(name)

    def __get__(self, instance: object, owner: type) -> Any:
        stored = None if instance is None else vars(instance).get(self._name)
        if stored is not None:
            return self._replace(stored) if isinstance(stored, BuiltinMethodType) else stored
        if self._of_the_class is None:
            raise AttributeError(self._name)
        return self._of_the_class.__get__(instance, owner)

    def __set__(self, instance: object, method: object) -> None:
        vars(instance)[self._name] = method

    def __delete__(self, instance: object) -> None:
        del vars(instance)[self._name]


def outermost(block: Callable[[], Iterator[None]]) -> Callable[[], AbstractContextManager[None]]:
    """Make a context manager of a generator; inside of its own block, it does nothing."""
    state, enter = SimpleNamespace(is_open=False), contextmanager(block)

    @contextmanager
    def first() -> Iterator[None]:
        with replaced([(state, "is_open", True)]), enter():
            yield

    return wraps(block)(lambda: nullcontext() if state.is_open else first())


def _restore(before: list[Patch]) -> None:
    for place, name, value in reversed(before):
        if value is not _INHERITED:
            setattr(place, name, value)
        elif name in place.__dict__:
            delattr(place, name)


def _undo_all() -> None:
    while _PENDING:
        _PENDING.popitem()[1]()


_INHERITED: Final = object()
_KEPT: Final[set[object]] = set()
_PENDING: Final[dict[object, Callable[[], object]]] = {}

if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_undo_all)
