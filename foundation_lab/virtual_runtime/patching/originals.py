"""The original clocks and locks of the standard library, and the names that are bound to them.

After ``from threading import Lock`` a module has its own name for the lock, which must be patched,
too. Modules are searched when their number has changed, and each only if it has new names.
"""

from __future__ import annotations

import _thread
import gc
import queue
import select
import signal
import sys
import threading
import time
from contextlib import suppress
from functools import cache
from importlib import import_module
from importlib.util import find_spec
from types import BuiltinFunctionType, ModuleType
from typing import TYPE_CHECKING, Any, Final, Generic, TypeVar
from weakref import WeakKeyDictionary

from foundation_lab.simulation.randomness.streams import REPORTERS

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping

    from foundation_lab.virtual_runtime.patching.patches import Patch

running_thread: Final = _thread.get_ident
fcntl: Final[Any] = import_module("fcntl") if find_spec("fcntl") else None
c_api: Final[Any] = getattr(find_spec("_ctypes") and import_module("ctypes"), "pythonapi", None)

TOOLS: Final = frozenset(
    {
        *("_pytest", "pytest", "pluggy", "xdist", "execnet", "pytest_timeout", "pytest_cov"),
        *("pytest_benchmark", "coverage", "hypothesis", "polars", "trio"),
        *("debugpy", "pydevd", "_pydevd_bundle", "_pydev_bundle", "ipykernel", "jupyter_client"),
        *REPORTERS,
    }
)
"""Packages that measure and wait in real time, with real threads."""


def _function_of_time(name: str) -> Any:
    """Return a C function of `time`, even if a mock has taken its name."""

    def is_original(value: Any) -> bool:
        return type(value) is BuiltinFunctionType and value.__name__ == name

    named = getattr(time, name)
    return named if is_original(named) else next(filter(is_original, gc.get_referrers(time)), named)


CLOCKS: Final[dict[str, Any]] = {
    name: _function_of_time(name)
    for name in (
        *("sleep", "time", "time_ns", "monotonic", "monotonic_ns"),
        *("perf_counter", "perf_counter_ns", "clock_gettime", "clock_gettime_ns"),
        *("localtime", "gmtime", "ctime", "asctime", "strftime"),
    )
    if hasattr(time, name)
}
"""The functions of `time` that read the clock or sleep."""


Found = TypeVar("Found")


class ModuleSearch(Generic[Found]):
    """A search in all loaded modules, which is repeated only for modules with new names.

    `search` returns the results for a module and its names.
    """

    def __init__(self, search: Callable[[Any, dict[str, Any]], Iterable[Found]]) -> None:
        self._search = search
        self._modules: WeakKeyDictionary[Any, tuple[int, list[Found]]] = WeakKeyDictionary()
        self._searched: object = None
        self._latest: object = None  # kept alive, so that no later module gets its `id`
        self._found: list[Found] = []

    def results(self) -> list[Found]:
        """Return the results of all modules; some may be outdated or repeated."""
        loaded: object = object()
        with suppress(RuntimeError):  # a real thread is importing
            self._latest = next(reversed(sys.modules.values()))
            loaded = len(sys.modules), id(self._latest)
        if loaded != self._searched:
            self._found = [each for one in list(sys.modules.values()) for each in self._of(one)]
            self._searched = loaded
        # Scripts and notebooks gain names without any new module.
        return [*self._found, *self._of(sys.modules.get("__main__"))]

    def _of(self, module: Any) -> list[Found]:
        # `isinstance` and `vars` would make lazy proxies import what they stand for.
        if not issubclass(type(module), ModuleType):
            return []
        names = object.__getattribute__(module, "__dict__")
        known = self._modules.get(module)
        if known is None or known[0] != len(names):
            known = self._modules[module] = len(names), list(self._search(module, names))
        return known[1]


class Aliases:
    """The names that loaded modules and their classes have for some objects.

    Args:
        originals: The objects, by their module and their name there.
        spared: Packages whose names are left out.
        equivalents: Further objects that get the value of one of these names, by that name.
    """

    def __init__(
        self,
        originals: Mapping[tuple[Any, str], Any],
        spared: frozenset[str],
        equivalents: Mapping[tuple[Any, str], Any] | None = None,
    ) -> None:
        self._originals = [*originals.items(), *(equivalents or {}).items()]
        self._homes = {id(value): home for home, value in self._originals}
        self._spared = spared | {"foundation_lab"}
        self._aliases = ModuleSearch(self._search)

    def patches(self) -> Iterator[Patch]:
        """Yield the patches that bind each alias to the present value of the original name."""
        for place, name, home in self._aliases.results():
            if self._homes.get(id(_unwrapped(vars(place).get(name)))) == home:
                value = getattr(*home)
                yield place, name, staticmethod(value) if isinstance(place, type) else value

    def _search(self, module: Any, names: dict[str, Any]) -> Iterator[Patch]:
        called, homes = str(names.get("__name__", "")), self._homes
        if called.partition(".")[0] in self._spared:
            return
        for name, value in list(names.items()):
            if id(value) in homes:
                yield module, name, homes[id(value)]
            elif issubclass(type(value), type) and vars(value).get("__module__") == called:
                for inner, held in list(vars(value).items()):
                    if home := homes.get(id(_unwrapped(held))):
                        yield value, inner, home


def _unwrapped(value: Any) -> Any:
    return value.__func__ if type(value) is staticmethod else value


PRIMITIVES: Final = Aliases(
    {
        (module, name): getattr(module, name)
        for module, names in (
            (threading, ("Lock", "RLock", "get_ident", "local")),
            (queue, ("SimpleQueue",)),
            (select, ("select", "poll", "epoll")),
            (signal, ("alarm", "setitimer", "getitimer", "pthread_kill")),
            (c_api, ("PyThreadState_SetAsyncExc",)),
            (fcntl, ("flock", "lockf")),
        )
        for name in names
        if hasattr(module, name)
    },
    TOOLS | sys.stdlib_module_names | {"greenlet"},
    {(threading, "RLock"): _thread.RLock},
)
"""Aliases of locks, queues and waits that are written in C, and work in real time only."""


def patches_of_copies() -> Iterator[Patch]:
    """Yield the patches that give eventlet's own copies of two modules the present functions.

    It would sleep in real time until the virtual clock shows a later time, which never happens.
    """
    for module, names in ((time, CLOCKS), (select, ("select", "poll", "epoll"))):
        copy = sys.modules.get(f"__original_module_{module.__name__}")
        yield from ((copy, name, getattr(module, name)) for name in names if hasattr(copy, name))


@cache
def keep_trio_real() -> None:
    """Import trio, if installed, before the patches: it waits in real time, with real locks."""
    if find_spec("trio") is not None:
        import_module("trio")
