"""Tasks, callbacks and jobs of thread pools that end with an exception which no code retrieves.

asyncio only logs such an exception, and a pool keeps it in the job's future without a word.
"""

from __future__ import annotations

import asyncio
import sys
import weakref
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import AbstractContextManager
from dataclasses import dataclass
from traceback import walk_stack
from typing import Any

from foundation_lab.testing.clocks.crashes import Noticed
from foundation_lab.virtual_runtime.patching.patches import replaced_below_mocks


@dataclass
class TaskError:
    """An exception that has ended a task, a callback or a job.

    Attributes:
        error: The exception.
        task: Returns the task, unless it has been destroyed or there is none.
        step: The position of this event in the story.
        is_logged: Whether asyncio has passed the exception to the loop's exception handler.
        is_unread: Whether it has ended a job whose future no code has read or cancelled.
    """

    error: BaseException
    task: Callable[[], Any]
    step: int
    is_logged: bool = False
    is_unread: bool = False

    @property
    def is_unhandled(self) -> bool:
        """Whether it is unread, or asyncio has logged it or will when the task is destroyed."""
        return self.is_unread or self.is_logged or getattr(self.task(), "_log_traceback", False)


class TaskErrors:
    """Collects these exceptions in a test function, except while `asyncio.run` shuts down.

    Args:
        tell: Adds an actor and its words to the story, and returns their position.
    """

    def __init__(self, tell: Callable[[str, str], int]) -> None:
        self._tell = tell
        self._errors: list[TaskError] = []
        self._kept_tasks: list[Any] = []
        self._of_jobs: weakref.WeakKeyDictionary[Future[Any], TaskError | None]
        self._of_jobs = weakref.WeakKeyDictionary()  # ``None`` once a future has been read

    def add_task(self, task: Any) -> None:
        """Note the exception of a task that has just ended, if it has one."""
        error = task._exception  # `exception` would mark it as retrieved
        self._add(error, weakref.ref(task), task.get_name())

    def add_callback(self, context: dict[str, Any]) -> None:
        """Note what the exception handler of a loop receives, if that concerns a callback."""
        if "handle" in context or "protocol" in context:
            actor = "a callback" if "handle" in context else type(context["protocol"]).__name__
            self._add(context.get("exception"), lambda: None, actor)

    def collecting_jobs(self) -> AbstractContextManager[object]:
        """Note the exceptions of pools' jobs during the block."""
        set_exception = Future.set_exception

        def fail(future: Future[Any], exception: BaseException | None) -> None:
            # A program may also set an exception that it handles itself, for any waiters.
            is_unread = _was_caught_by_a_pool(exception) and future not in self._of_jobs
            if is_unread and (raised := self._add(exception, lambda: None, "a pool's job")):
                raised.is_unread, self._of_jobs[future] = True, raised
            set_exception(future, exception)

        return replaced_below_mocks([(Future, "set_exception", fail)])

    def noticing_reads(self) -> AbstractContextManager[object]:
        """Note which futures are read, or cancelled as by `Executor.map` after a first failure."""

        def notice(future: Future[Any]) -> None:
            if raised := self._of_jobs.get(future):
                raised.is_unread = False
            self._of_jobs[future] = None

        names = "result", "exception", "cancel"
        return replaced_below_mocks(
            [(Future, name, Noticed(vars(Future)[name], notice)) for name in names]
        )

    def mark_as_logged(self, error: object) -> None:
        """Note that the exception handler of a loop has received an exception."""
        for raised in self._errors:
            raised.is_logged |= raised.error is error

    def keep_tasks(self) -> None:
        """Keep the tasks alive that still are, since a fixture may yet retrieve an exception."""
        self._kept_tasks = [raised.task() for raised in self._errors]

    def unhandled(self) -> list[TaskError]:
        """Return the exceptions that no code has retrieved, the earliest first."""
        return [raised for raised in self._errors if raised.is_unhandled]

    def _add(self, error: object, task: Callable[[], Any], actor: str) -> TaskError | None:
        if error is None:
            return None
        step = self._tell(actor, f"ends with {type(error).__name__}")
        # A task that was cancelled has no exception, but `result` raises one in its done-callback.
        if not isinstance(error, Exception | asyncio.CancelledError) or _is_shutting_down():
            return None
        self._errors.append(TaskError(error, task, step))
        return self._errors[-1]


def _was_caught_by_a_pool(error: BaseException | None) -> bool:
    traceback = None if error is None else error.__traceback__
    module = None if traceback is None else traceback.tb_frame.f_globals.get("__name__")
    return module == "concurrent.futures.thread"


def _is_shutting_down() -> bool:
    """Return whether `asyncio.run` is cancelling the tasks that its coroutine has left behind."""
    closing = asyncio.Runner.close.__code__
    return any(frame.f_code is closing for frame, _ in walk_stack(sys._getframe()))
