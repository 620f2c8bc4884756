"""A signal mask of its own for each virtual thread.

A worker often blocks all signals, to leave them to the main thread. Virtual threads share that one
real thread, so its mask must stay as it is. Python runs a handler on behalf of the main thread in
any case, so a virtual thread's mask only has to be remembered.
"""

from __future__ import annotations

import _signal  # type: ignore[import-not-found]
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.virtual_runtime.patching.wrappers import in_place_of
from foundation_lab.virtual_runtime.threads.locks import VirtualLock

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from foundation_lab.virtual_runtime.patching.patches import Patch

_real_mask: Final[Any] = getattr(_signal, "pthread_sigmask", None)


def mask_patches() -> Iterator[Patch]:
    """Yield the replacement of the function behind `signal.pthread_sigmask`; Windows has none."""
    if _real_mask is not None:
        yield in_place_of(_signal, "pthread_sigmask", _change_mask)


def current_mask() -> frozenset[int]:
    """Return the signals that the caller has blocked, which a new thread inherits."""
    return frozenset(() if _real_mask is None else _change_mask(_signal.SIG_BLOCK, ()))


def _change_mask(how: int, signals: Iterable[int], /) -> set[int]:
    scheduler = VirtualLock.scheduler
    body = scheduler.running_body if scheduler is not None and scheduler.is_here() else None
    if body is None:
        return _real_mask(how, signals)  # type: ignore[no-any-return]
    before, given = body.blocked_signals, frozenset(signals)
    if invalid := given.difference(range(1, _signal.NSIG)):
        raise ValueError(f"signal number {min(invalid)} out of range [1; {_signal.NSIG - 1}]")
    after = {
        _signal.SIG_BLOCK: before | given,
        _signal.SIG_UNBLOCK: before - given,
        _signal.SIG_SETMASK: given,
    }
    if how not in after:
        return _real_mask(how, given)  # type: ignore[no-any-return]  # raises the system's error
    body.blocked_signals = after[how] - {_signal.SIGKILL, _signal.SIGSTOP}
    return set(before)
