"""Separate values for each virtual thread in `threading.local` objects that are written in C.

Such an object was created before virtual time, and sees only the one real thread. Its values are
therefore exchanged whenever a virtual thread resumes or blocks.
"""

from __future__ import annotations

import _thread
import gc
import sys
import threading
import weakref
from collections.abc import Iterator
from contextlib import suppress
from itertools import chain, pairwise
from types import ModuleType, SimpleNamespace
from typing import Any, Final

_Local: Final[Any] = _thread._local


class LocalValues:
    """The values that one virtual thread has in all such objects."""

    def __init__(self) -> None:
        self._locals = existing_locals()
        self._values: list[tuple[dict[str, Any], dict[str, Any]]] = [
            (_Local.__getattribute__(local, "__dict__"), {}) for local in self._locals
        ]

    def exchange(self) -> None:
        """Show the values of the thread, or those that were visible before."""
        for visible, hidden in self._values:
            if visible or hidden:
                before = visible.copy()
                visible.clear()
                visible.update(hidden)
                hidden.clear()
                hidden.update(before)

    def clear(self) -> None:
        """Release the values of a thread that has ended."""
        self._locals, self._values = [], []

    def initialise(self) -> None:
        """Call the constructors of subclasses, as for a new real thread; call it in the thread."""
        for local in self._locals:
            if type(local).__init__ is not _Local.__init__:
                args, options = _arguments_of(local)
                with suppress(Exception):  # must not end a thread that never uses the object
                    type(local).__init__(local, *args, **options)


def owner_of_values() -> threading.Thread:
    """Return the running thread, for the `threading.local` that is written in Python.

    `threading.current_thread` does not know a real thread that is still starting. It would create a
    substitute, and recurse endlessly if a tool has patched locks to read such values.
    """
    for thread in tuple(vars(threading)["_limbo"].values()):
        if thread.ident == threading.get_ident():
            return thread  # type: ignore[no-any-return]
    return threading.current_thread()


def existing_locals() -> list[Any]:
    """Return all objects; search the heap only if the references to their classes have changed."""
    kinds = list(_kinds(_Local))
    references = sum(map(sys.getrefcount, kinds))
    found = [known() for known in _SEARCH.found]
    if references != _SEARCH.references or any(local is None for local in found):
        # The garbage collector does not list the objects that `gc.freeze` has hidden from it.
        # Finding those in the modules is slow, but only needed once per freeze: if the marker
        # from the previous search is still listed, nothing has been frozen since.
        listed = gc.get_referrers(*kinds, _SEARCH)
        is_up_to_date = any(each is _SEARCH.marker for each in listed)
        frozen = _variables_of_modules() if not is_up_to_date and gc.get_freeze_count() else ()
        candidates = chain(listed, found, frozen)
        found = list({id(each): each for each in candidates if type(each) in kinds}.values())
        _SEARCH.references, _SEARCH.found = references, list(map(weakref.ref, found))
        _SEARCH.marker = [_SEARCH]
    return found


def _variables_of_modules() -> Iterator[object]:
    for module in tuple(sys.modules.values()):
        if type(module) is ModuleType:  # `vars` would load a lazy module
            yield from tuple(vars(module).values())


def _kinds(kind: Any) -> Iterator[type]:
    if not kind.__module__.startswith("asyncio."):  # see `event_loops`
        yield kind
        for subclass in kind.__subclasses__():
            yield from _kinds(subclass)


def _arguments_of(local: Any) -> tuple[tuple[Any, ...], dict[str, Any]]:
    """Return the arguments of the constructor, which only the garbage collector can see."""
    for args, options in pairwise(gc.get_referents(local)):
        if type(args) is tuple and type(options) is dict:
            return args, {key: value for key, value in options.items() if type(key) is str}
    return (), {}


_SEARCH: Final = SimpleNamespace(references=0, found=[], marker=None)
