"""Decides whether a caution is about a given answer. No other caution excuses anything."""

from __future__ import annotations

from collections.abc import Iterable

_ON_BACKLOGS = ("still in flight", "still wait")


def doubts_waits(cautions: Iterable[str], stage: str) -> bool:
    """Return whether a caution says that a stage's service time may include waiting."""
    return any(f"`{stage}`" in text and "cannot be separated" in text for text in cautions)


def mentions_backlog(cautions: Iterable[str]) -> bool:
    """Return whether a caution says that unfinished work is missing from the latencies."""
    return any(words in text for text in cautions for words in _ON_BACKLOGS)


def mentions_slowdown(cautions: Iterable[str], stream: str) -> bool:
    """Return whether a caution reports a rise in a stream's latency that may be mere queueing."""
    return any(f"`{stream}" in text and "latency rose" in text for text in cautions)
