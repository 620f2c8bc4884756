"""Events of `foundation_lab.services.Cache`."""

from __future__ import annotations

from typing import ClassVar

from foundation_lab.telemetry.event import Count, Event, Flag, Label, Seconds


class Hit(Event, frozen=True):
    """A key was found, stored `age` seconds ago; if `negative`, the entry is a cached error."""

    event_name: ClassVar[str] = "foundation.cache.hit"

    service_id: Label
    key: Label
    age: Seconds
    negative: Flag


class Miss(Event, frozen=True):
    """A key was not found; if `joined`, the call waits for a load that is already running."""

    event_name: ClassVar[str] = "foundation.cache.miss"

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
    """A key was removed because it was ``expired``, ``invalidated`` or the ``least_used``.

    An eviction that makes room comes before the `put` that needs it.
    """

    event_name: ClassVar[str] = "foundation.cache.evicted"

    service_id: Label
    key: Label
    reason: Label
    age: Seconds
