"""Events of `foundation_lab.services.Cache`."""

from __future__ import annotations

from typing import Annotated, ClassVar, Final

from foundation_lab.telemetry.call_parts import CallKind
from foundation_lab.telemetry.event import (
    Count,
    Event,
    Flag,
    Label,
    Metadata,
    OptionalLabel,
    Outcome,
    Seconds,
)

CALLS: Final = CallKind("cache", "wrapper")

Eviction = Annotated[str, Metadata(("expired", "invalidated", "flushed", "least_used"))]


class Hit(Event, frozen=True):
    """A key was found, stored `age` seconds ago; if `negative`, the entry is a cached `error`."""

    event_name: ClassVar[str] = "foundation.cache.hit"
    call_part: ClassVar = CALLS.whole(since=2)

    service_id: Label
    key: Label
    age: Seconds
    negative: Flag
    error: OptionalLabel = None


class Miss(Event, frozen=True):
    """A key was not found; if `joined`, the call waits for a load that is already running."""

    event_name: ClassVar[str] = "foundation.cache.miss"
    call_part: ClassVar = CALLS.start(since=2)

    service_id: Label
    key: Label
    joined: Flag


class Put(Event, frozen=True):
    """A key was stored for `ttl` seconds; the cache now holds `size` keys.

    A load or `put` stored it. `ttl` includes the jitter. If `negative`, an error was stored.
    """

    event_name: ClassVar[str] = "foundation.cache.put"

    service_id: Label
    key: Label
    ttl: Seconds
    size: Count
    negative: Flag


class Evicted(Event, frozen=True):
    """A key was removed as ``expired``, ``invalidated``, ``flushed`` or the ``least_used``.

    An eviction that makes room comes before the `put` that needs it.
    """

    event_name: ClassVar[str] = "foundation.cache.evicted"

    service_id: Label
    key: Label
    reason: Eviction
    age: Seconds


class Loaded(Event, frozen=True):
    """A call that missed ended, after its own load or a shared one, with any outcome."""

    event_name: ClassVar[str] = "foundation.cache.loaded"
    call_part: ClassVar = CALLS.end(since=2)
    added_in_revision: ClassVar[int] = 2

    service_id: Label
    outcome: Outcome
    error: OptionalLabel
    duration: Seconds


class Refused(Event, frozen=True):
    """A call was refused because the cache is down."""

    event_name: ClassVar[str] = "foundation.cache.refused"
    call_part: ClassVar = CALLS.whole(error="ServiceDown", since=2)
    added_in_revision: ClassVar[int] = 2

    service_id: Label
