"""Durations and shares as the sentences of results write them."""

from __future__ import annotations


def duration_text(seconds: float) -> str:
    """Return a duration in milliseconds or seconds."""
    if round(seconds, 3) < 1:
        return f"{round(1000 * seconds, 3):.3g} ms"
    return f"{float(f'{seconds:.3g}'):,g} s"


def share_text(share: float) -> str:
    """Return a share as a percentage."""
    return f"{100 * share:.3g} %"
