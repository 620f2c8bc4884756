"""Starts the generator or coroutine that a callback returns, which would otherwise do nothing."""

from __future__ import annotations

from types import AsyncGeneratorType, CoroutineType, GeneratorType
from typing import Any, Final

WORK: Final = (GeneratorType, CoroutineType, AsyncGeneratorType)
"""The results of functions whose body has not run when the call returns."""


def start_work(sim: Any, result: object) -> None:
    """Start the result of a callback: a generator as a process, a coroutine as a task.

    Other results are ignored.

    Args:
        sim: The simulation, or the clock of a replay.
        result: What the callback returned.

    Raises:
        TypeError: The result is an asynchronous generator, or there is no simulation to run it.
    """
    if not isinstance(result, WORK):
        return
    if isinstance(result, AsyncGeneratorType):
        raise TypeError(
            f"{result.__name__}() is an async generator, so it cannot run as a callback. Replace "
            "'yield' with 'await', or remove 'async'."
        )
    start = getattr(sim, "process" if isinstance(result, GeneratorType) else "task", None)
    if start is None:
        result.close()
        raise TypeError(
            f"{result.__name__}() is a generator or coroutine, so it needs a simulation to run. "
            "Pass a regular function, without 'yield' or 'async'."
        )
    start(result)
