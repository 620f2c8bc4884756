"""Whether notifications may leave this process now.

Experiments and reruns mute the thread in which they call a model, and any thread that the model
gives work. A run that the user starts in another thread meanwhile sends as usual, even through
the same notifier.
"""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

from foundation_lab.telemetry.application.ownership import scopes
from foundation_lab.telemetry.real_threads import this_thread

if TYPE_CHECKING:
    from collections.abc import Iterator

_MUTED: Final[list[int]] = []
"""The thread of each open block that forbids notifications."""


@contextmanager
def notifying(*, is_allowed: bool) -> Iterator[None]:
    """Keep the block from sending notifications, unless that `is_allowed` here and around it."""
    if is_allowed:
        yield
        return
    thread = this_thread()
    _MUTED.append(thread)
    try:
        yield
    finally:
        _MUTED.remove(thread)


def may_notify() -> bool:
    """Return whether neither this thread nor a model that it works for is muted."""
    threads = [this_thread(), *(scope.thread for scope in scopes("model"))]
    return not any(thread in _MUTED for thread in threads)
