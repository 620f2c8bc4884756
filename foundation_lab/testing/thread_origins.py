"""Tracks which test started each real thread. The pytest plugin keeps this up to date."""

from __future__ import annotations

import threading
from typing import Final
from weakref import WeakKeyDictionary

_TESTS: Final[WeakKeyDictionary[threading.Thread, str | None]] = WeakKeyDictionary()
"""For each known thread, the test function that left it behind; ``None`` for all other threads."""

_OLDER: Final[list[set[threading.Thread]]] = []
"""While a test runs, the threads that existed before it."""


def begin_test() -> None:
    """Note the threads that are older than the test that begins."""
    _OLDER[:] = [set(threading.enumerate())]


def end_phase(test: str, phase: str) -> None:
    """Note the threads of a test's setup, call or teardown; those of fixtures may serve others."""
    for thread in threading.enumerate():
        _TESTS.setdefault(thread, test if phase == "call" else None)
    if phase == "teardown":
        _OLDER.clear()


def is_of_this_test(thread: threading.Thread) -> bool:
    """Return whether the running test or its fixtures started a thread."""
    return any(thread not in older for older in _OLDER)


def earlier_test_of(thread: threading.Thread) -> str | None:
    """Return the earlier test that left a thread behind, if one did."""
    return None if is_of_this_test(thread) else _TESTS.get(thread)
