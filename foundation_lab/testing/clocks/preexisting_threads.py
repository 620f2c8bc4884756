"""Decides whether a test in virtual time may depend on a thread that runs in real time.

Virtual time does not wait for threads that were started before it, such as a worker started at
import time. A test that needs such a thread must either leave the ``--lab-virtual`` clock or wait
for the thread in real time. An unrelated thread, such as a heartbeat, must trigger neither. Tests
in real time are not affected by this decision.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from foundation_lab._user_code.bytecode import with_inner_code
from foundation_lab.simulation.checks.user_code import UserCode
from foundation_lab.testing.clocks import real_work, thread_origins

if TYPE_CHECKING:
    import threading
    from collections.abc import Collection, Iterable


def has_a_real_application(fixtures: Collection[str]) -> bool:
    """Return whether a test with these fixtures may depend on a real-time thread."""
    return any(
        thread_origins.is_requested(thread) or _emits_or_takes_jobs(thread)
        for thread in real_work.real_threads()
        if thread_origins.fixture_of(thread) in {None, *fixtures}
    )


def may_serve_the_test(worker: real_work.Worker) -> bool:
    """Return whether a worker may be part of an application that otherwise runs in virtual time."""
    if worker.origin is not real_work.Starter.ELSEWHERE or worker.thread is None:
        return True
    return real_work.is_of_a_pool(worker.thread) or _emits_or_takes_jobs(worker.thread)


def _emits_or_takes_jobs(thread: threading.Thread) -> bool:
    code = _CodeOfAThread([thread, *vars(thread).values()], None)
    inner = (each for function in code.functions for each in with_inner_code(function.__code__))
    takes_jobs = code.has_a_queue and bool(code.functions)
    return takes_jobs or any({"emit", "span"} & {*each.co_names} for each in inner)


class _CodeOfAThread(UserCode):
    """The user code that a thread runs, and whether it refers to a queue."""

    has_a_queue = False

    def _parts_of(self, value: Any) -> Iterable[object]:
        self.has_a_queue |= type(value).__module__ in {"queue", "_queue"}
        return super()._parts_of(value)
