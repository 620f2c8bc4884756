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

CALLS: Final = CallKind("cache", "wrapper", delays=True)

Eviction = Annotated[str, Metadata(("expired", "invalidated", "flushed", "least_used"))]


class Hit(Event, frozen=True):
    """A cache hit on an entry `age` seconds old. If `negative` is true, it is a cached `error`."""

    event_name: ClassVar[str] = "foundation.cache.hit"
    call_part: ClassVar = CALLS.whole(passes_on=True, since=2)

    service_id: Label
    key: Label
    age: Seconds
    negative: Flag
    error: OptionalLabel = None


class Miss(Event, frozen=True):
    """A cache miss. If `joined` is true, the call waits for a load that is already in flight."""

    event_name: ClassVar[str] = "foundation.cache.miss"
    call_part: ClassVar = CALLS.start(since=2)

    service_id: Label
    key: Label
    joined: Flag


class Put(Event, frozen=True):
    """A key was stored for `ttl` seconds by a load or by `put`. The cache now has `size` keys.

    `ttl` includes the jitter. If `negative` is true, the stored entry is an error.
    """

    event_name: ClassVar[str] = "foundation.cache.put"

    service_id: Label
    key: Label
    ttl: Seconds
    size: Count
    negative: Flag


class Evicted(Event, frozen=True):
    """A key was removed; `reason` is ``expired``, ``invalidated``, ``flushed`` or ``least_used``.

    If the eviction makes room for another key, this event comes before that key's ``cache.put``.
    """

    event_name: ClassVar[str] = "foundation.cache.evicted"

    service_id: Label
    key: Label
    reason: Eviction
    age: Seconds


class Loaded(Event, frozen=True):
    """A call that missed the cache ended, with any outcome.

    It either loaded the value itself or waited for another call's load.
    """

    event_name: ClassVar[str] = "foundation.cache.loaded"
    call_part: ClassVar = CALLS.end(since=2)
    added_in_revision: ClassVar[int] = 2

    service_id: Label
    outcome: Outcome
    error: OptionalLabel
    duration: Seconds


class Refused(Event, frozen=True):
    """A call was rejected because the cache is down."""

    event_name: ClassVar[str] = "foundation.cache.refused"
    call_part: ClassVar = CALLS.whole(error="ServiceDown", since=2)
    added_in_revision: ClassVar[int] = 2

    service_id: Label
