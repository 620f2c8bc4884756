"""`select.epoll` that blocks only the calling virtual thread."""

from __future__ import annotations

import select
from functools import partial
from typing import Any, Final, Self

from foundation_lab.virtual_runtime.patching.patches import Patch
from foundation_lab.virtual_runtime.threads.system_waits import Waits, descriptor_of

_real_epoll: Final[Any] = getattr(select, "epoll", None)


def epoll_patches() -> list[Patch]:
    """Return the replacement, on systems that have the original."""
    return [] if _real_epoll is None else [(select, "epoll", Epoll)]


class Epoll:
    """Wraps an object of `select.epoll`, whose arguments and other methods it has."""

    def __init__(self, *args: Any, **options: Any) -> None:
        self._real = _real_epoll(*args, **options)
        self._files: dict[int, None] = {}

    def __getattr__(self, name: str) -> Any:
        return getattr(self._real, name)

    def __enter__(self) -> Self:
        self._real.__enter__()
        return self

    def __exit__(self, *_: object) -> None:
        self._real.close()

    @classmethod
    def fromfd(cls, fd: int) -> Self:
        """Return the object for an existing descriptor."""
        wrapper = cls()
        wrapper._real.close()
        wrapper._real = _real_epoll.fromfd(fd)
        return wrapper

    def register(self, fd: Any, *args: int, **options: int) -> None:
        """Watch a file."""
        self._real.register(fd, *args, **options)
        self._files[descriptor_of(fd)] = None

    def unregister(self, fd: Any) -> None:
        """Stop watching a file."""
        self._real.unregister(fd)
        self._files.pop(descriptor_of(fd), None)

    def poll(self, timeout: float | None = None, maxevents: int = -1) -> Any:
        """Return the ready files, after at most `timeout` virtual seconds."""
        waits = Waits.active
        if timeout == 0 or waits is None or not waits.can_block():
            return self._real.poll(timeout, maxevents)
        seconds = None if timeout is None or timeout < 0 else timeout
        return waits.for_files(partial(self._real.poll, 0, maxevents), self._files, seconds)
