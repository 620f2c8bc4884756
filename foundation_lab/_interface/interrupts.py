"""Recovers a Ctrl-C that Python has discarded.

Python raises `KeyboardInterrupt` in whichever code runs next. During a garbage collection, that is
a finalizer: a ``__del__``, a weak reference's callback or a generator's ``finally``. Their
exceptions only go to `sys.unraisablehook`, which cannot raise either. So we note the interrupt
there, and raise it again before the next run, or at the end of the block.
"""

from __future__ import annotations

import gc
import sys
import threading
from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterator

_DISCARDED: Final[list[bool]] = []


@contextmanager
def heeding_interrupts() -> Iterator[None]:
    """Let a discarded Ctrl-C end the block. Entering a nested block raises it, too."""
    if not _is_main_thread():
        yield
        return
    raise_discarded_interrupt()
    before = sys.unraisablehook

    def note(unraisable: sys.UnraisableHookArgs) -> None:
        if unraisable.exc_type is KeyboardInterrupt:  # its subclasses carry other errors
            _DISCARDED.append(True)
        else:
            before(unraisable)

    sys.unraisablehook = note
    try:
        yield
    finally:
        if sys.unraisablehook is note:  # a hook that the program has set since stays
            sys.unraisablehook = before
        raise_discarded_interrupt()


def raise_discarded_interrupt() -> None:
    """Raise `KeyboardInterrupt` if a `heeding_interrupts` block has noted one."""
    if _DISCARDED and _is_main_thread():
        _DISCARDED.clear()
        raise KeyboardInterrupt


def collect(generation: int = 2) -> None:
    """Collect garbage like `gc.collect`, without losing a Ctrl-C."""
    with heeding_interrupts():
        gc.collect(generation)


def _is_main_thread() -> bool:
    return threading.current_thread() is threading.main_thread()
