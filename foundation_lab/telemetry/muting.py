"""Whether notifications may leave this process now.

Experiments and reruns mute the thread in which they call a model. A run that the user starts in
another thread meanwhile sends as usual, even through the same notifier.
"""

from __future__ import annotations

import threading
from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterator


@contextmanager
def notifying(*, is_allowed: bool) -> Iterator[None]:
    """Keep the block from sending notifications, unless that `is_allowed` here and around it."""
    before = _THREAD.may_notify
    _THREAD.may_notify = before and is_allowed
    try:
        yield
    finally:
        _THREAD.may_notify = before


def may_notify() -> bool:
    """Return whether this thread is outside any block of `notifying` that forbids it."""
    return _THREAD.may_notify


class _Thread(threading.local):
    may_notify: bool = True


_THREAD: Final = _Thread()
