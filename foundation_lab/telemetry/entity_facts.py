"""The relationships between a SimPy model's processes, which its events do not record.

Processes and requests are identified by the numbers in their events, and process 0 means "none".
Recordings of version 0.10.0 and earlier have further fields with guesses, which are ignored.
"""

from __future__ import annotations

import msgspec


class EntityFacts(msgspec.Struct, frozen=True):
    """Who started and waited for whom, packed as 32-bit integers.

    Attributes:
        starters: For each process, the process that started it.
        awaited: The processes whose starter was waiting for them when they made a request.
        joined: The processes whose starter was waiting for them when they, or the recording, ended.
        askers: Pairs of a request and the process that made it, for the requests where
            `Facts.requesters` names the process on whose behalf it acted.
        unattended: The requests whose wait ended while their process was busy with something else.
        sleeps: For each wait for a plain event, five doubles: the process, the start, the end, an
            unused one, and whether the wait lasted until the event occurred or the recording
            ended. The end is infinite if the event can never occur.
        span_ends: Pairs of the sequence number of a span's end event and the process that ran the
            whole span.
        is_plain: Whether the model ran on a plain SimPy environment and emitted its own events.
        won_by_timers: By process function, the times at which a timeout ended a wait for it or
            other events, as doubles; ``None`` for a function that races timeouts against each
            other. The field itself is ``None`` in recordings of version 0.10.0 and earlier.
    """

    starters: bytes = b""
    awaited: bytes = b""
    joined: bytes = b""
    askers: bytes = b""
    unattended: bytes = b""
    sleeps: bytes = b""
    span_ends: bytes = b""
    is_plain: bool = False
    won_by_timers: dict[str, bytes | None] | None = None
