"""Tasks and callbacks that end with an exception which no code retrieves; asyncio only logs it."""

from __future__ import annotations

import asyncio
import sys
import weakref
from collections.abc import Callable
from dataclasses import dataclass
from traceback import walk_stack
from typing import Any


@dataclass
class TaskError:
    """An exception that has ended a task or a callback.

    Attributes:
        error: The exception.
        task: Returns the task, unless it has been destroyed or this is a callback.
        step: The position of this event in the story.
        is_logged: Whether asyncio has passed the exception to the loop's exception handler.
    """

    error: BaseException
    task: Callable[[], Any]
    step: int
    is_logged: bool = False

    @property
    def is_unhandled(self) -> bool:
        """Whether asyncio has logged the exception, or will when the task is destroyed."""
        return self.is_logged or getattr(self.task(), "_log_traceback", False)


class TaskErrors:
    """Collects these exceptions in a test function, except while `asyncio.run` shuts down.

    Args:
        tell: Adds an actor and its words to the story, and returns their position.
    """

    def __init__(self, tell: Callable[[str, str], int]) -> None:
        self._tell = tell
        self._errors: list[TaskError] = []
        self._kept_tasks: list[Any] = []

    def add_task(self, task: Any) -> None:
        """Note the exception of a task that has just ended, if it has one."""
        error = task._exception  # `exception` would mark it as retrieved
        self._add(error, weakref.ref(task), task.get_name())

    def add_callback(self, context: dict[str, Any]) -> None:
        """Note what the exception handler of a loop receives, if that concerns a callback."""
        if "handle" in context or "protocol" in context:
            actor = "a callback" if "handle" in context else type(context["protocol"]).__name__
            self._add(context.get("exception"), lambda: None, actor)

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

    def _add(self, error: object, task: Callable[[], Any], actor: str) -> None:
        if error is None:
            return
        step = self._tell(actor, f"ends with {type(error).__name__}")
        # A task that was cancelled has no exception, but `result` raises one in its done-callback.
        if isinstance(error, Exception | asyncio.CancelledError) and not _is_shutting_down():
            self._errors.append(TaskError(error, task, step))


def _is_shutting_down() -> bool:
    """Return whether `asyncio.run` is cancelling the tasks that its coroutine has left behind."""
    closing = asyncio.Runner.close.__code__
    return any(frame.f_code is closing for frame, _ in walk_stack(sys._getframe()))
