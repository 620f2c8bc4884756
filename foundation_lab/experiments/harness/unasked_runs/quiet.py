"""Discards what one thread prints and logs, while other threads keep their output."""

from __future__ import annotations

import io
import logging
import sys
from collections import deque
from contextlib import ExitStack, contextmanager
from typing import TYPE_CHECKING, Any, Final, Self

from foundation_lab.simulation.parallel_runs.turns import replaced
from foundation_lab.telemetry.application.bridges import LogEvents
from foundation_lab.telemetry.application.ownership import Scope, scopes

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

_RETIRED: Final[deque[_Stream]] = deque(maxlen=16)
"""Keeps the latest streams alive. Up to Python 3.12, `print` in another thread crashes the
interpreter if the stream that it is writing to is freed."""


class Quiet:
    """Silences this thread in a ``with`` block, and the threads to which it gives work."""

    def __init__(self) -> None:
        self._scope = Scope("quiet")

    def __enter__(self) -> Self:
        with ExitStack() as stack:
            stack.enter_context(self._scope)
            stack.enter_context(_without_logging())
            stack.enter_context(_without_printing("stdout"))
            stack.enter_context(_without_printing("stderr"))
            self._changes = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._changes.close()

    def aloud(self, progress: Callable[[float], object]) -> Callable[[float], object]:
        """Wrap a progress callback, so that it can draw its bar from within the block."""

        def report(now: float) -> object:
            self.__exit__()
            try:
                return progress(now)
            finally:
                self.__enter__()

        return report


def _is_quiet() -> bool:
    return bool(scopes("quiet"))


class _Stream:
    """Stands in for `sys.stdout` or `sys.stderr`, and is that stream outside a quiet block."""

    def __init__(self, stream: Any) -> None:
        self._stream = stream

    def __getattr__(self, name: str) -> Any:
        if _is_quiet():
            return getattr(io.TextIOWrapper(io.BytesIO(), "utf-8", "replace"), name)
        return getattr(self._stream, name)


@contextmanager
def _without_printing(name: str) -> Iterator[None]:
    original = getattr(sys, name)
    if original is None:  # as under pythonw
        yield
        return
    stream = _Stream(original)
    setattr(sys, name, stream)
    try:
        yield
    finally:
        _RETIRED.append(stream)
        if getattr(sys, name) is stream:  # another thread may have redirected it meanwhile
            setattr(sys, name, original)


@contextmanager
def _without_logging() -> Iterator[None]:
    """Pass records only to `LogEvents`, since the model may react to the events that it emits."""
    log, call_handlers = logging.Logger._log, logging.Logger.callHandlers

    def log_if_heard(logger: logging.Logger, *arguments: Any, **options: Any) -> None:
        # Filters and record factories are the user's code too, and may write anywhere.
        if not _is_quiet() or any(_bridges_of(logger)):
            options["stacklevel"] = options.get("stacklevel", 1) + 1
            log(logger, *arguments, **options)

    def call_unless_quiet(logger: logging.Logger, record: logging.LogRecord) -> None:
        if not _is_quiet():
            call_handlers(logger, record)
            return
        for bridge in _bridges_of(logger):
            if record.levelno >= bridge.level:
                bridge.handle(record)

    before = logging.root.handlers.copy()
    try:
        with (
            replaced(logging.Logger, "_log", log_if_heard),
            replaced(logging.Logger, "callHandlers", call_unless_quiet),
        ):
            yield
    finally:
        # `logging.info` adds a handler if there is none, and `basicConfig` then has no effect.
        for handler in set(logging.root.handlers).difference(before):
            if isinstance(getattr(handler, "stream", None), _Stream):
                logging.root.removeHandler(handler)


def _bridges_of(logger: logging.Logger | None) -> Iterator[LogEvents]:
    while logger is not None:
        yield from (each for each in logger.handlers if isinstance(each, LogEvents))
        logger = logger.parent if logger.propagate else None
