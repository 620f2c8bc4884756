"""Saves open recordings on SIGTERM, and then lets the signal have its usual effect.

All recordings share one handler, so that the first one saved cannot end the process before the
others. Python runs the handler in the main thread between any two bytecodes, possibly halfway
through an `emit`. It cannot wait for the code that it has interrupted, so it then returns, and a
profile function completes its work at the first safe call or return. Sending the signal again would
not do: asyncio would report each repetition to the application.
"""

from __future__ import annotations

import os
import signal
import sys
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, Any, Final, Protocol

from foundation_lab.telemetry.application.listeners import EMITTING

if TYPE_CHECKING:
    from collections.abc import Iterator
    from types import FrameType

LOCK_TIMEOUT: Final = 5.0
"""Seconds to wait for an event handler in another thread; `docker stop` allows ten in total."""


class Saver(Protocol):
    """Something to save on SIGTERM."""

    def can_save(self, frame: FrameType | None) -> bool:
        """Return whether `save` is safe while the calling thread is interrupted in `frame`."""

    def save(self, *, is_final: bool) -> None:
        """Save all events so far. `is_final` means that the process is about to end."""


_SAVERS: Final[list[Saver]] = []


@contextmanager
def saved_on_sigterm(saver: Saver) -> Iterator[None]:
    """Save on SIGTERM during the block, if this thread or an earlier block can handle signals."""
    previous = signal.getsignal(signal.SIGTERM)
    # `None` is a handler written in C, which Python can neither call nor restore.
    if previous not in (None, signal.SIG_IGN) and not isinstance(previous, _Handler):
        _install(_Handler(previous))
    _SAVERS.append(saver)
    try:
        yield
    finally:
        with suppress(ValueError):  # a forked child has no savers
            _SAVERS.remove(saver)
        if not _SAVERS:
            _uninstall()


@contextmanager
def emitters_paused() -> Iterator[bool]:
    """Keep other threads from emitting. Yields false if one is stuck in an event handler."""
    is_locked = EMITTING.acquire(timeout=LOCK_TIMEOUT)
    try:
        yield is_locked
    finally:
        if is_locked:
            EMITTING.release()


class _Handler:
    def __init__(self, previous: Any) -> None:
        self.previous = previous
        self._is_pending = False

    def __call__(self, _number: int, frame: FrameType | None) -> None:
        if self._is_pending:  # a second signal does not wait
            self._pass_on(frame)
            return
        self._is_pending = True
        if _is_safe(frame):
            self._save_and_pass_on(frame)
            return
        profiler = sys.getprofile()

        def retry(frame: FrameType, _event: str, _argument: object) -> None:
            # Frames of this module are those of the handler, which is still returning.
            if frame.f_globals is not globals() and _is_safe(frame):
                sys.setprofile(profiler if callable(profiler) else None)
                self._save_and_pass_on(frame)

        sys.setprofile(retry)

    def _save_and_pass_on(self, frame: FrameType | None) -> None:
        # The first process of a container survives signals that it does not handle.
        is_final = self.previous is signal.SIG_DFL and os.getpid() != 1
        try:
            with emitters_paused() as are_paused:
                for saver in _SAVERS[:] if are_paused else ():
                    saver.save(is_final=is_final)
                if is_final:  # still paused, so that no thread emits an event that is not saved
                    self._pass_on(frame)
        finally:
            self._is_pending = False
            self._pass_on(frame)

    def _pass_on(self, frame: FrameType | None) -> None:
        if callable(self.previous):
            self.previous(signal.SIGTERM, frame)
        else:
            installed = signal.signal(signal.SIGTERM, signal.SIG_DFL)
            signal.raise_signal(signal.SIGTERM)
            _install(installed)


def _is_safe(frame: FrameType | None) -> bool:
    return not EMITTING._is_owned() and all(saver.can_save(frame) for saver in _SAVERS[:])


def _install(handler: Any) -> None:
    with suppress(ValueError):  # only the main thread may
        signal.signal(signal.SIGTERM, handler)


def _uninstall() -> None:
    """Restore the previous handler, unless the application has installed its own since."""
    handler = signal.getsignal(signal.SIGTERM)
    if isinstance(handler, _Handler):
        _install(handler.previous)


def _reset_in_child() -> None:
    _SAVERS.clear()
    _uninstall()


if sys.platform != "win32":
    os.register_at_fork(after_in_child=_reset_in_child)
