"""The pace of the runs of a search: when they must end, and what Ctrl-C does to them."""

from __future__ import annotations

import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from math import inf
from types import FrameType
from typing import Final

import pytest

from foundation_lab.testing.pytest_runs.real_time_limit import watchdog_of
from foundation_lab.testing.races.pacing.progress import SearchProgress
from foundation_lab.virtual_runtime.patching.originals import CLOCKS

now: Callable[[], float] = partial(CLOCKS["monotonic"])
"""Returns real seconds, also while time is virtual."""

GRACE: Final = 0.1
"""The share of the budget by which a run, or the examination of a failure, may exceed its time."""

SHORTEST_GRACE: Final = 2.0
"""The least such allowance in seconds, because a busy machine may pause a process for a second."""

LONGEST_GRACE: Final = 10.0
"""The most such allowance in seconds, so that a long budget is not exceeded by minutes."""

_SENDS_SIGNALS: Final = frozenset({"kill", "killpg", "pthread_kill", "raise_signal"})

_PACE = pytest.StashKey["Pace"]()


class OutOfTime(Exception):
    """A run had no time left, or was ended because its time was over."""


def pace_of(config: pytest.Config) -> Pace:
    """Return the pace of a run of pytest."""
    if _PACE not in config.stash:
        config.stash[_PACE] = Pace(config)
    return config.stash[_PACE]


class Pace:
    """Keeps the runs of all searches within the budget, if there is one.

    Attributes:
        end: The time of `now` at which the budget is spent.
        progress: Shows how far the searches are.
    """

    def __init__(self, config: pytest.Config) -> None:
        self.end = inf
        self.progress = SearchProgress(config, now())
        self._config = config
        self._grace = 0.0
        self._deadline = inf
        self._is_interrupted = False

    def now(self) -> float:
        """Return the real time in seconds."""
        return now()

    def set_budget(self, seconds: float, spent: float) -> None:
        """Set the budget, of which some seconds are spent already."""
        began = now() - spent
        self.end = began + seconds
        self.progress = SearchProgress(self._config, began, seconds)
        self._grace = min(max(GRACE * seconds, SHORTEST_GRACE), LONGEST_GRACE)

    @contextmanager
    def one_run(self, test: str, until: float) -> Iterator[None]:
        """Let the block run a test once. It is ended a little after `until`, or after the budget.

        Raises:
            OutOfTime: That moment has passed before the run, or has ended it.
            KeyboardInterrupt: The user has pressed Ctrl-C, even if the test has caught that.
        """
        deadline = self._deadline = min(until, self.end) + self._grace
        self._check(deadline)
        self.progress.show(now(), test)
        self._take_sigint()  # a test may have restored Python's handler
        watchdog = watchdog_of(self._config)
        with watchdog.ending_after(deadline - now()):
            yield
        self._check(-inf if watchdog.has_cut_a_part else inf)

    @contextmanager
    def interruptible(self) -> Iterator[None]:
        """Let Ctrl-C end the block, wherever its runs are.

        Python would raise `KeyboardInterrupt` at any line, also where tests, pools and finalizers
        discard it. So the watchdog ends the run, and the exception is raised after its teardown.
        """
        self._take_sigint()
        try:
            yield
        finally:
            if signal.getsignal(signal.SIGINT) == self._on_sigint:
                signal.signal(signal.SIGINT, signal.default_int_handler)
        self._check(inf)

    def check_run(self) -> None:
        """Raise the exceptions of `one_run` in its block, for a run in another process."""
        self._check(self._deadline)

    def _check(self, deadline: float) -> None:
        if self._is_interrupted:
            raise KeyboardInterrupt
        if now() > deadline:
            raise OutOfTime

    def _take_sigint(self) -> None:
        is_free = signal.getsignal(signal.SIGINT) is signal.default_int_handler
        if is_free and threading.current_thread() is threading.main_thread():
            signal.signal(signal.SIGINT, self._on_sigint)

    def _on_sigint(self, _number: int, frame: FrameType | None) -> None:
        is_of_the_test = frame is not None and not _SENDS_SIGNALS.isdisjoint(frame.f_code.co_names)
        if is_of_the_test or self._is_interrupted:  # a second Ctrl-C waits for nothing
            raise KeyboardInterrupt
        self._is_interrupted = True
        watchdog_of(self._config).end_now(frame)
