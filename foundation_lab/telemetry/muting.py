"""Whether notifications may leave this process now.

Experiments and reruns mute the thread in which they call a model, and any thread that the model
gives work. A run that the user starts in another thread meanwhile sends as usual, even through
the same notifier.

The rerun of a test is muted less: notifiers are called, because the test may assert on them, but
ours make no requests.
"""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

from foundation_lab.telemetry.application.ownership import scopes
from foundation_lab.telemetry.real_threads import this_thread

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

_MUTED: Final[list[int]] = []
"""The thread of each open block that forbids notifications."""

_WITHHOLDING: Final[list[Callable[[], object]]] = []
"""The callback of each open block that withholds requests."""

WITHHELD: Final = "not sent, because only the first run of a test sends notifications"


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


@contextmanager
def withholding_requests(note: Callable[[], object] = lambda: None) -> Iterator[None]:
    """Let HTTP notifiers in any thread call `note` instead of sending a notification."""
    _WITHHOLDING.append(note)
    try:
        yield
    finally:
        _WITHHOLDING.remove(note)


def withhold_request() -> bool:
    """Tell the open `withholding_requests` blocks of a request; return whether there are any."""
    for note in _WITHHOLDING:
        note()
    return bool(_WITHHOLDING)
