"""Wraps a function so that each call runs in its own span."""

from __future__ import annotations

import inspect
from functools import wraps
from types import CoroutineType
from typing import TYPE_CHECKING, Any

from foundation_lab.errors import DoubtfulRuntimeWarning, warn

if TYPE_CHECKING:
    from collections.abc import Callable
    from contextlib import AbstractContextManager


def in_spans(function: Any, name: str, new_span: Callable[[], AbstractContextManager[Any]]) -> Any:
    """Return a function or coroutine function that enters `new_span()` for each call."""
    if isinstance(function, staticmethod | classmethod):
        return type(function)(in_spans(function.__func__, name, new_span))
    _require_function(function, name)

    @wraps(function)
    async def timed_coroutine(*args: Any, **kwargs: Any) -> Any:
        with new_span():
            return await function(*args, **kwargs)

    @wraps(function)
    def timed(*args: Any, **kwargs: Any) -> Any:
        with new_span():
            result = function(*args, **kwargs)
        if isinstance(result, CoroutineType):
            warn(
                f"Span {name!r} ended before its coroutine ran, because the decorated function "
                "only returns it. Put the decorator directly above the `async def`.",
                DoubtfulRuntimeWarning,
            )
        return result

    is_async = any(map(inspect.iscoroutinefunction, (function, type(function).__call__)))
    return timed_coroutine if is_async else timed


def _require_function(function: Any, name: str) -> None:
    if isinstance(function, type) or not callable(function):
        raise TypeError(
            f"Span {name!r} cannot decorate {function!r}, which is not a function. Put the "
            "decorator directly above a `def` or an `async def`."
        )
    # Whether the time between two items is part of the work depends on the generator: it is in a
    # SimPy process, but in an iterator it belongs to the consumer.
    for layer in (function, inspect.unwrap(function), type(function).__call__):
        if inspect.isgeneratorfunction(layer) or inspect.isasyncgenfunction(layer):
            raise TypeError(
                f"Span {name!r} cannot decorate a generator function, because a call returns "
                f'before any work is done. Use `with telemetry.span("{name}"):` around the loop '
                "that consumes it or, in a SimPy process, inside the function."
            )
