"""Locks of files (`fcntl.flock`, `fcntl.lockf`) that block only the calling virtual thread."""

from __future__ import annotations

import os
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.simulation.asyncio_loop.poller import Hold
from foundation_lab.virtual_runtime.originals import fcntl
from foundation_lab.virtual_runtime.system_waits import cooperative, descriptor_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.virtual_runtime.patches import Patch
    from foundation_lab.virtual_runtime.system_waits import Waits

_HELD: Final[dict[int, os.stat_result]] = {}
"""The files that were locked in virtual time, by descriptor. Some may have been closed since."""


def file_lock_patches() -> Iterator[Patch]:
    """Yield the replacements of the functions that lock files."""
    if fcntl is not None:
        yield cooperative(fcntl, "flock", _lock)
        yield cooperative(fcntl, "lockf", _lock)


def _lock(waits: Waits, real: Any, file: Any, operation: int, *region: int) -> None:
    def try_to_lock() -> bool:
        with suppress(BlockingIOError):
            real(file, operation | fcntl.LOCK_NB, *region)
            return True
        return False

    if operation not in {fcntl.LOCK_SH, fcntl.LOCK_EX}:
        real(file, operation, *region)
    elif not try_to_lock():
        number, hold = descriptor_of(file), Hold()
        _HELD.pop(number, None)
        what = "the lock of a file"
        waits.until(try_to_lock, None, what, hold=lambda: None if _is_held_here(number) else hold)
    if operation & fcntl.LOCK_UN:
        _HELD.pop(descriptor_of(file), None)
    elif real.__name__ == "flock":  # a lock of `lockf` excludes only other processes
        _HELD[descriptor_of(file)] = os.fstat(descriptor_of(file))


def _is_held_here(file: int) -> bool:
    """Return whether a virtual thread holds the lock of a file, so that the clock may advance."""
    for other, status in _HELD.items():
        with suppress(OSError):
            if all(os.path.samestat(os.fstat(each), status) for each in (file, other)):
                return True
    return False
