"""Recognises Unix timestamps by their magnitude."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    import numpy as np

_EARLIEST, _LATEST = 1e9, 2.2e9
"""The years 2001 and 2039, in seconds."""

_TICKS_PER_SECOND: Final = (1, 10**3, 10**6, 10**9)


def ticks_per_second(numbers: np.ndarray) -> int | None:
    """Return the resolution of Unix timestamps, from 1 to 10⁹; ``None`` for other numbers."""
    for ticks in _TICKS_PER_SECOND if len(numbers) else ():
        if _EARLIEST * ticks <= numbers.min() and numbers.max() < _LATEST * ticks:
            return ticks
    return None
