"""Events of `foundation_lab.services.ConnectionManager`."""

from __future__ import annotations

from typing import Annotated, ClassVar, Final

from foundation_lab.telemetry.call_parts import CallKind
from foundation_lab.telemetry.event import (
    Count,
    Event,
    Label,
    Metadata,
    OptionalLabel,
    Outcome,
    Seconds,
)

CALLS: Final = CallKind("connection", "gate", resource="pool")

Opener = Annotated[str, Metadata(("caller", "pool"))]
EVICTIONS = (
    "overflow", "max_lifetime", "recycled", "idle_timeout", "invalid", "resized", "drained",
)  # fmt: skip
Eviction = Annotated[str, Metadata(EVICTIONS)]


class PoolCreated(Event, frozen=True):
    """A pool was created or restarted, and accepts checkouts."""

    event_name: ClassVar[str] = "foundation.connection.pool_created"

    pool_id: Label
    size: Count
    max_overflow: Count


class ConnectionAcquired(Event, frozen=True):
    """A connection was checked out; `duration` is the time the owner waited for it.

    The wait includes queueing, validation and connection setup.
    """

    event_name: ClassVar[str] = "foundation.connection.connection_acquired"
    call_part: ClassVar = CALLS.whole()

    pool_id: Label
    connection_id: Label
    duration: Seconds


class ConnectionReleased(Event, frozen=True):
    """A connection was returned; `duration` is the time it was checked out."""

    event_name: ClassVar[str] = "foundation.connection.connection_released"

    pool_id: Label
    connection_id: Label
    duration: Seconds


class ConnectionFailed(Event, frozen=True):
    """A checkout failed, or a checked-out connection was lost."""

    event_name: ClassVar[str] = "foundation.connection.connection_failed"

    pool_id: Label
    error: Label


class Timeout(Event, frozen=True):
    """No connection became available within the checkout timeout; a `connection_failed` follows."""

    event_name: ClassVar[str] = "foundation.connection.timeout"
    call_part: ClassVar = CALLS.whole(error="CheckoutTimeout")

    pool_id: Label
    duration: Seconds
    waiting: Count


class Exhausted(Event, frozen=True):
    """A checkout has to wait because all connections, including the overflow, are in use."""

    event_name: ClassVar[str] = "foundation.connection.exhausted"

    pool_id: Label
    active: Count
    waiting: Count


class PoolHealth(Event, frozen=True):
    """The state of a pool: connections in use, idle connections and waiting checkouts.

    Emitted on every health check.
    """

    event_name: ClassVar[str] = "foundation.connection.pool_health"

    pool_id: Label
    active: Count
    idle: Count
    waiting: Count


class Opened(Event, frozen=True):
    """A connection was opened, which took `duration` seconds.

    Connections that are already open when the pool is created emit no such event.
    """

    event_name: ClassVar[str] = "foundation.connection.opened"

    pool_id: Label
    connection_id: Label
    duration: Seconds


class ConnectFailed(Event, frozen=True):
    """An attempt to open a connection failed after `duration` seconds.

    `opened_by` is ``caller`` or ``pool``.
    """

    event_name: ClassVar[str] = "foundation.connection.connect_failed"

    pool_id: Label
    opened_by: Opener
    duration: Seconds


class Evicted(Event, frozen=True):
    """A pool closed a connection that had been open for `age` seconds.

    `reason` is ``overflow`` (it was returned while `size` connections were idle), ``max_lifetime``,
    ``recycled``, ``idle_timeout``, ``invalid`` (it was found dead, or replaced because of
    `invalidate_all`), ``resized`` or ``drained``.
    """

    event_name: ClassVar[str] = "foundation.connection.evicted"

    pool_id: Label
    connection_id: Label
    reason: Eviction
    age: Seconds


class LeakDetected(Event, frozen=True):
    """A connection has been checked out for longer than `leak_threshold`.

    The pool does not reclaim it, and reports each checkout only once.
    """

    event_name: ClassVar[str] = "foundation.connection.leak_detected"

    pool_id: Label
    connection_id: Label
    owner: Label
    duration: Seconds


class Resized(Event, frozen=True):
    """The size of a running pool was changed."""

    event_name: ClassVar[str] = "foundation.connection.resized"

    pool_id: Label
    size: Count
    max_overflow: Count


class Draining(Event, frozen=True):
    """A pool is rejecting new checkouts and waiting for its connections to be returned."""

    event_name: ClassVar[str] = "foundation.connection.draining"

    pool_id: Label
    active: Count


class Refused(Event, frozen=True):
    """A checkout failed after `duration` seconds, for a reason other than a checkout timeout."""

    event_name: ClassVar[str] = "foundation.connection.refused"
    call_part: ClassVar = CALLS.whole()
    added_in_revision: ClassVar[int] = 2

    pool_id: Label
    outcome: Outcome
    error: OptionalLabel
    duration: Seconds


class Delayed(Event, frozen=True):
    """A fault delayed a checkout by `duration` seconds before it queued for a connection."""

    event_name: ClassVar[str] = "foundation.connection.delayed"
    call_part: ClassVar = CALLS.whole()
    added_in_revision: ClassVar[int] = 2

    pool_id: Label
    duration: Seconds
