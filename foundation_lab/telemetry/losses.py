"""Tracks the events and values that a recording could not store.

Applications and plain SimPy models also run without being recorded, where an invalid `emit` does
nothing. Recording them must not make it raise, so each loss becomes a warning and a caution.
"""

from __future__ import annotations

from collections import deque
from contextlib import suppress
from typing import Final

MOST_EXAMPLES: Final = 5
"""The number of reasons or names to report, since a message can differ for every event."""


class Losses:
    """What is missing from one recording.

    Attributes:
        dropped: The number of events that were not recorded.
        reasons: The first few error messages. They may quote values, so they are never saved.
        names: The first few names of dropped events.
        nulls: The number of values that were stored as null, by event name and field.
    """

    def __init__(self) -> None:
        self.dropped = 0
        self.reasons: dict[str, None] = {}
        self.names: dict[str, None] = {}
        self.nulls: dict[tuple[str, str], int] = {}
        self._warnings: deque[str] = deque()

    def drop(self, event: object, error: Exception) -> None:
        """Count an event, given as an object or by name, that an error kept from being recorded."""
        self.dropped += 1
        name, reason = getattr(event, "event_name", event), text_of(error)
        if isinstance(name, str) and len(self.names) < MOST_EXAMPLES:
            self.names[name] = None
        if reason not in self.reasons and len(self.reasons) < MOST_EXAMPLES:
            self.reasons[reason] = None
            self.warn_soon(f"An invalid event was not recorded: {reason}")

    def null(self, event: str, field: str, reason: str) -> None:
        """Count a value that was stored as null."""
        earlier = self.nulls.get((event, field), 0)
        self.nulls[event, field] = earlier + 1
        if not earlier:
            self.warn_soon(f"Field {field!r} of {event} {reason}")

    def warn_soon(self, message: str) -> None:
        """Queue a warning. Showing it may log, and thus emit, which is unsafe during a write."""
        self._warnings.append(message)

    def new_warnings(self) -> list[str]:
        """Remove and return the queued warnings."""
        found = []
        while self._warnings:
            with suppress(IndexError):  # another thread took the last one
                found.append(self._warnings.popleft())
        return found


def text_of(value: object) -> str:
    """Return ``str(value)``, or a placeholder if that raises."""
    try:
        return str(value)
    except Exception:  # noqa: BLE001  (a bug in the application's `__str__` must not spread)
        return f"<unprintable {type(value).__name__}>"
