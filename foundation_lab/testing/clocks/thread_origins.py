"""Tracks which test or fixture started each thread. The pytest plugin keeps this up to date."""

from __future__ import annotations

import sys
import threading
from contextlib import contextmanager
from traceback import walk_stack
from typing import TYPE_CHECKING, Final
from weakref import WeakKeyDictionary, WeakSet

from foundation_lab.testing.clocks.idle_threads import is_between_jobs

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.testing.plugin.virtual_session import VirtualSession
    from foundation_lab.virtual_runtime.threads.leftovers import Leftover

_all_threads, _main_thread = threading.enumerate, threading.main_thread
"""The plugin lists the threads in every test, also in one that mocks these functions."""

_TESTS: Final[WeakKeyDictionary[threading.Thread, str | None]] = WeakKeyDictionary()
"""For each known thread, the test function that left it behind; ``None`` for all other threads."""

_OLDER: Final[list[set[threading.Thread]]] = []
"""While a test runs, the threads that existed before it."""

_FIXTURES: Final[WeakKeyDictionary[threading.Thread, str]] = WeakKeyDictionary()
"""For each thread of a fixture of a wider scope, the name of that fixture."""

_REQUESTED: Final[set[str]] = set()
"""The fixtures that the running test asks for, as opposed to those that every test gets."""

_IDLE: Final[WeakSet[threading.Thread]] = WeakSet()
"""The older threads that were waiting for a job when the running test began."""

SUITES: Final[list[VirtualSession]] = []
"""The runs of pytest whose tests share a clock, the innermost last."""


def begin_test(requested: Iterable[str] = ()) -> None:
    """Note the threads that are older than the test that begins, and its fixtures."""
    _OLDER[:] = [set(_all_threads())]
    _REQUESTED.clear()
    _REQUESTED.update(requested)
    for leftover in leftovers():
        leftover.forget_jobs()
    _IDLE.clear()
    _IDLE.update(filter(_waits_for_a_job, _OLDER[0] - {_main_thread()}))


def was_idle(thread: threading.Thread) -> bool:
    """Return whether a thread had finished the work of earlier tests when this one began."""
    return thread in _IDLE


def _waits_for_a_job(thread: threading.Thread) -> bool:
    innermost = sys._current_frames().get(thread.ident or 0)
    if innermost is None:  # a virtual thread, which outlives its test only if it is idle
        return True
    return is_between_jobs(innermost) or any(
        (frame.f_globals.get("__name__"), frame.f_code.co_name) == ("queue", "get")
        for frame, _ in walk_stack(innermost)
    )


def leftovers() -> list[Leftover]:
    """Return the records of stopped and paused threads, without importing virtual time."""
    module = sys.modules.get("foundation_lab.virtual_runtime.threads.leftovers")
    return list(getattr(module, "LEFTOVERS", ()))


@contextmanager
def setting_up(fixture: str) -> Iterator[None]:
    """Note the threads that a fixture of a wider scope starts in the block."""
    older = set(_all_threads())
    try:
        yield
    finally:
        for thread in set(_all_threads()) - older:
            _FIXTURES.setdefault(thread, fixture)


def end_phase(test: str, phase: str) -> None:
    """Note the threads of a test's setup, call or teardown; those of fixtures may serve others."""
    for thread in _all_threads():
        _TESTS.setdefault(thread, test if phase == "call" else None)
    if phase == "teardown":
        _OLDER.clear()


def is_of_this_test(thread: threading.Thread) -> bool:
    """Return whether the running test or its fixtures started a thread."""
    return any(thread not in older for older in _OLDER)


def is_requested(thread: threading.Thread) -> bool:
    """Return whether a thread is the running test's own, or that of a fixture that it asks for.

    Outside of a test, all threads are the program's own.
    """
    if not _OLDER:
        return True
    fixture = _FIXTURES.get(thread)
    return is_of_this_test(thread) if fixture is None else fixture in _REQUESTED


def fixture_of(thread: threading.Thread) -> str | None:
    """Return the fixture of a wider scope that started a thread, if one did."""
    return _FIXTURES.get(thread)


def threads_of(fixture: str) -> list[threading.Thread]:
    """Return the living threads that a fixture of a wider scope has started."""
    # Before Python 3.13, `is_alive` fails for a virtual thread outside of its block.
    return [thread for thread in _all_threads() if _FIXTURES.get(thread) == fixture]


def paused_suite(sim: Simulation) -> VirtualSession | None:
    """Return the suite if its clock has threads, but stands still while another one is watched."""
    return next((suite for suite in SUITES[-1:] if suite.is_paused_for(sim)), None)


def earlier_test_of(thread: threading.Thread) -> str | None:
    """Return the earlier test that left a thread behind, if one did."""
    return None if is_of_this_test(thread) or thread in _FIXTURES else _TESTS.get(thread)
