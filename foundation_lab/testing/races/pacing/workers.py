"""A budget with pytest-xdist: each worker searches its own tests, and all end at the same time."""

from __future__ import annotations

import os
import signal
import sys
from collections.abc import Generator, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from queue import Empty
from typing import Any, Final

import pytest

from foundation_lab.testing.pytest_runs.internals import process_of_worker
from foundation_lab.testing.races.pacing.pace import now
from foundation_lab.virtual_runtime.patching.originals import CLOCKS

BEGAN: Final = "lab_search_began"
"""The key under which a worker learns the time of day at which pytest began."""

OWN_INTERRUPT: Final = 0.5
"""Seconds in which workers answer a Ctrl-C that the terminal has sent to them, too."""

LAST_REPORTS: Final = 5.0
"""The most seconds for which an interrupted pytest waits for the reports of its workers."""

_time_of_day: Final = partial(CLOCKS["time"])


def seconds_spent(config: pytest.Config, of_this_process: float) -> float:
    """Return the seconds since pytest began, which for a worker was before its own start."""
    began = getattr(config, "workerinput", {}).get(BEGAN)
    return of_this_process if began is None else max(_time_of_day() - began, of_this_process)


@contextmanager
def reporting(item: pytest.Item) -> Iterator[None]:
    """Let a worker report a test in the block, although xdist has given it others since."""
    for hook in item.config.hook.pytest_runtest_logreport.get_hookimpls():
        if type(hook.plugin).__name__ == "WorkerInteractor":
            hook.plugin.item_index = item.session.items.index(item)  # type: ignore[attr-defined]
    yield


def ignore_further_interrupts(config: pytest.Config) -> None:
    """Let a worker send its reports, even if the terminal and pytest both interrupt it."""
    if hasattr(config, "workerinput"):
        with suppress(ValueError):  # it does not run in the main thread
            signal.signal(signal.SIGINT, signal.SIG_IGN)


class WorkerHooks:
    """The hooks of the process that controls the workers, which began `spent` seconds ago."""

    def __init__(self, spent: float) -> None:
        self._began = _time_of_day() - spent
        self._running: set[Any] = set()

    @pytest.hookimpl(optionalhook=True)
    def pytest_configure_node(self, node: Any) -> None:
        """Tell a worker when pytest began."""
        node.workerinput[BEGAN] = self._began
        self._running.add(node)

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, node: Any) -> None:
        """Note that a worker has ended."""
        self._running.discard(node)

    @pytest.hookimpl(wrapper=True, trylast=True)
    def pytest_runtestloop(self, session: pytest.Session) -> Generator[None, object, object]:
        """After Ctrl-C, receive what the workers have found; xdist would discard it."""
        try:
            return (yield)
        except KeyboardInterrupt:
            controller = session.config.pluginmanager.get_plugin("dsession")
            self._receive_reports(controller, OWN_INTERRUPT)
            for node in self._running:
                _interrupt(node)
            self._receive_reports(controller, LAST_REPORTS)
            raise

    def _receive_reports(self, controller: Any, seconds: float) -> None:
        end = now() + seconds
        with suppress(Empty):
            while self._running and (left := end - now()) > 0:
                event, arguments = controller.queue.get(timeout=left)
                if event in {"logstart", "testreport", "logfinish", "warning_recorded"}:
                    getattr(controller, f"worker_{event}")(**arguments)
                elif event in {"workerfinished", "errordown"}:
                    self._running.discard(arguments["node"])


def _interrupt(node: Any) -> None:
    """Pass Ctrl-C on to a worker on this machine. Windows always sends it to all processes."""
    process = process_of_worker(node)
    if sys.platform != "win32" and process is not None:
        with suppress(ProcessLookupError):
            os.kill(process.pid, signal.SIGINT)
