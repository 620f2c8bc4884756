"""A phrase for a span of times, and the capital letter that begins a sentence."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import polars as pl

    from foundation_lab.units.clock import Clock


def when(times: pl.Series, clock: Clock) -> str:
    """Return the span of some times, as "from 20 s to 30 s" or "at 20 s"."""
    first, last = times.sort()[[0, -1]]
    is_moment = clock.text(first) == clock.text(last)
    return f"at {clock.text(first)}" if is_moment else f"from {clock.period(first, last)}"


def capitalised(text: str) -> str:
    """Return a text with a capital first letter; the names in it stay as they are."""
    begins_with_event_name = re.match(r"[a-z][\w.]*[._]\w+ events?\b", text)
    return f"The {text}" if begins_with_event_name else text[:1].upper() + text[1:]
