"""Locks that the user's modules created before virtual time, such as ``LOCK = threading.Lock()``.

Such a lock is written in C and sees only one real thread. A `Lock` blocks all virtual threads when
one of them waits for it, and an `RLock` lets all of them in. When a block starts its first thread,
each of these locks is therefore replaced by a wrapper that waits in virtual time.

The real lock still decides who holds it. A reference that is not replaced therefore remains valid,
and real threads can use the lock as before.
"""

from __future__ import annotations

import _thread
import sys
import threading
from contextlib import ExitStack, suppress
from functools import partial
from types import GetSetDescriptorType, MemberDescriptorType, ModuleType
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.simulation.asyncio_loop.tasks import is_user_code
from foundation_lab.virtual_runtime.originals import TOOLS, ModuleSearch
from foundation_lab.virtual_runtime.patches import undone_by
from foundation_lab.virtual_runtime.threads.locks import ident_of_running
from foundation_lab.virtual_runtime.threads.real_loops import OlderLoop
from foundation_lab.virtual_runtime.threads.system_waits import Waits

if TYPE_CHECKING:
    from collections.abc import Iterator


def wrap_older_locks(waits: Waits) -> None:
    """Wrap the locks of the user's modules until the end of the block, unless that is done."""
    has_virtual_locks = waits.poller.is_of_a_suite and not waits.poller.has_real_locks
    if waits.older_locks is not None or has_virtual_locks:
        return
    waits.older_locks = ExitStack()
    waits.older_locks.enter_context(_wrap(_SEARCH.results()))


def wrap_locks_of_plugins() -> undone_by:
    """Wrap the locks of all loaded modules, also of libraries, until the end of the block."""
    return _wrap(ModuleSearch(_locks_of).results())


def _wrap(found: list[tuple[Any, str]]) -> undone_by:
    wrappers: dict[Any, OlderLock] = {}
    changed = []
    for place, name in found:
        lock = _attributes(place).get(name)
        if type(lock) in _WRAPPERS:
            wrapper = wrappers.setdefault(lock, _WRAPPERS[type(lock)](lock))
            changed.append((place, name, wrapper))
            _store(place, name, wrapper)

    def unwrap() -> None:
        for place, name, wrapper in changed:
            if _attributes(place).get(name) is wrapper:  # else the program has stored another lock
                _store(place, name, wrapper.real)

    return undone_by(unwrap)


class OlderLock:
    """The wrapper of a real `threading.Lock`."""

    def __init__(self, real: Any) -> None:
        self.real = real

    def __getattr__(self, name: str) -> Any:
        return getattr(object.__getattribute__(self, "real"), name)

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:  # noqa: FBT001, FBT002
        """Acquire the lock, and return whether that succeeded; see `threading.Lock`."""
        waits = Waits.active
        is_valid = timeout == -1 or (blocking and timeout >= 0)
        if waits is None or not waits.can_block() or not is_valid:
            return bool(self.real.acquire(blocking, timeout))
        attempt = partial(self._try_for, ident_of_running())
        if (is_taken := attempt()) or not blocking:
            return is_taken
        others = OlderLoop()  # a real thread may hold it
        limit = None if timeout == -1 else timeout
        return bool(waits.until(attempt, limit, "a lock of a module", hold=lambda: others or None))

    def __enter__(self) -> bool:
        return self.acquire()

    def __exit__(self, *_: object) -> None:
        self.real.release()

    def _try_for(self, _thread: int) -> bool:
        return bool(self.real.acquire(blocking=False))


class OlderRLock(OlderLock):
    """The wrapper of a real `threading.RLock`, which knows the virtual thread that holds it."""

    def __init__(self, real: Any) -> None:
        super().__init__(real)
        self._owner: int | None = ident_of_running()  # counts only while the lock is held

    def _try_for(self, thread: int) -> bool:
        if self._owner not in {None, thread} and self.real._is_owned():
            return False
        is_taken = super()._try_for(thread)
        self._owner = thread if is_taken else None
        return is_taken

    def _acquire_restore(self, state: tuple[int, int]) -> None:
        """Acquire the lock as often as before `threading.Condition.wait`."""
        for _ in range(state[0]):
            self.acquire()


def _locks_of_the_user(module: ModuleType, names: dict[str, Any]) -> Iterator[tuple[Any, str]]:
    if is_user_code(str(names.get("__file__"))):
        yield from _locks_of(module, names)


def _locks_of(module: ModuleType, names: dict[str, Any]) -> Iterator[tuple[Any, str]]:
    """Yield the names of locks in a module, and in its classes and objects."""
    called = str(names.get("__name__"))
    if called.partition(".")[0] in _SPARED:
        return
    owners = [each for each in list(names.values()) if _may_own_locks(each, called)]
    found = [(one, *each) for one in (module, *owners) for each in list(_attributes(one).items())]
    # A condition releases its lock without the wrapper.
    shared = [vars(each)["_lock"] for _, _, each in found if type(each) is threading.Condition]
    for place, name, value in found:
        if type(value) in _WRAPPERS and value not in shared:
            yield place, name


def _may_own_locks(value: Any, module: str) -> bool:
    kind = type(value)
    if issubclass(kind, type):
        return bool(_attributes(value).get("__module__") == module)
    is_of_python = str(kind.__module__).partition(".")[0] in sys.stdlib_module_names
    return not is_of_python and not issubclass(kind, ModuleType)


def _attributes(place: Any) -> Any:
    """Return the attributes of an object without running its code, which a lazy proxy has."""
    readers = (vars(kind).get("__dict__") for kind in type(place).__mro__)
    reader = next((each for each in readers if each is not None), None)
    if isinstance(reader, GetSetDescriptorType | MemberDescriptorType):
        with suppress(Exception):  # of a proxy that is written in C
            return reader.__get__(place)
    return {}


def _store(place: Any, name: str, value: object) -> None:
    if issubclass(type(place), type):
        type.__setattr__(place, name, value)
    else:
        _attributes(place)[name] = value


_WRAPPERS: Final[dict[type, type[OlderLock]]] = {
    _thread.LockType: OlderLock,
    _thread.RLock: OlderRLock,
}
_SPARED: Final = TOOLS | sys.stdlib_module_names | {"foundation_lab"}
_SEARCH: Final = ModuleSearch(_locks_of_the_user)
