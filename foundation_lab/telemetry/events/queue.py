"""Events of `foundation_lab.services.Queue`.

`age` is the time since a message was published, `wait` the time since it last became available for
delivery.
"""

from __future__ import annotations

from typing import Annotated, ClassVar, Final

from foundation_lab.telemetry.call_parts import CallKind
from foundation_lab.telemetry.event import (
    Count,
    Event,
    Flag,
    Label,
    Measurement,
    Metadata,
    OptionalLabel,
    Outcome,
    Seconds,
)

CALLS: Final = CallKind("queue", "queue", resource="consumers")
"""The publication of a message."""

DELIVERIES: Final = CallKind("consumer", "consumer", resource="consumers")
"""The way of a message from when it can be delivered to the answer of its consumer."""

_OF_CONSUMER: Final = {"service": "consumer"}

Overflow = Annotated[str, Metadata(("reject", "block", "drop_oldest"))]
Redelivery = Annotated[
    str, Metadata(("rejected", "visibility_timeout", "consumer_lost", "queue_down", "resized"))
]
Death = Annotated[str, Metadata(("rejected", "expired", "maxlen", "delivery_limit"))]


class Published(Event, frozen=True):
    """A queue accepted a message, after its publisher waited `wait` seconds for space."""

    event_name: ClassVar[str] = "foundation.queue.published"
    call_part: ClassVar = CALLS.whole(fields={"duration": "wait"}, since=2)

    service_id: Label
    message_id: Label
    key: OptionalLabel
    delay: Seconds
    wait: Seconds
    depth: Count


class Full(Event, frozen=True):
    """A message arrived at a full queue.

    `overflow` is the policy applied: ``reject``, ``block`` or ``drop_oldest``.
    """

    event_name: ClassVar[str] = "foundation.queue.full"

    service_id: Label
    overflow: Overflow
    capacity: Count


class Delivered(Event, frozen=True):
    """A message was delivered to a consumer. `delivery` is its delivery count.

    `wait` is its time in the queue. Analyses add any time in the consumer's prefetch buffer.
    """

    event_name: ClassVar[str] = "foundation.queue.delivered"
    call_part: ClassVar = DELIVERIES.start(wait="wait", since=2)

    service_id: Label
    message_id: Label
    consumer: Label
    delivery: Count
    wait: Seconds
    age: Seconds


class Acknowledged(Event, frozen=True):
    """A consumer acknowledged a message `duration` seconds after its delivery."""

    event_name: ClassVar[str] = "foundation.queue.acknowledged"
    call_part: ClassVar = DELIVERIES.end(fields=_OF_CONSUMER, since=2)

    service_id: Label
    message_id: Label
    consumer: Label
    duration: Seconds
    age: Seconds


class Rejected(Event, frozen=True):
    """A consumer rejected a message. `requeue` indicates whether it will be redelivered."""

    event_name: ClassVar[str] = "foundation.queue.rejected"
    call_part: ClassVar = DELIVERIES.end(fields=_OF_CONSUMER | {"error": "reason"}, since=2)

    service_id: Label
    message_id: Label
    consumer: Label
    reason: Label
    requeue: Flag
    duration: Seconds


class Redelivered(Event, frozen=True):
    """A delivered message returned to the queue, or will return after `delay` seconds.

    `reason` is ``rejected``, ``visibility_timeout``, ``consumer_lost``, ``queue_down`` or
    ``resized``. In the last case, no handler saw the message, and `deliveries` excludes that one.
    """

    event_name: ClassVar[str] = "foundation.queue.redelivered"

    service_id: Label
    message_id: Label
    reason: Redelivery
    deliveries: Count
    delay: Seconds


class Late(Event, frozen=True):
    """A consumer acked or nacked a message after it was reclaimed, and was ignored."""

    event_name: ClassVar[str] = "foundation.queue.late"
    call_part: ClassVar = DELIVERIES.end("timeout", fields=_OF_CONSUMER, since=2)

    service_id: Label
    message_id: Label
    consumer: Label
    duration: Seconds


class Expired(Event, frozen=True):
    """A message exceeded its time to live before delivery."""

    event_name: ClassVar[str] = "foundation.queue.expired"

    service_id: Label
    message_id: Label
    deliveries: Count
    age: Seconds


class DeadLettered(Event, frozen=True):
    """A message was moved to the dead-letter queue `to`.

    `reason` is ``rejected``, ``expired``, ``maxlen`` or ``delivery_limit``.
    """

    event_name: ClassVar[str] = "foundation.queue.dead_lettered"
    call_part: ClassVar = CALLS.resume(since=2)

    service_id: Label
    message_id: Label
    reason: Death
    to: Label
    deliveries: Count
    age: Seconds


class Dropped(Event, frozen=True):
    """A message was lost in a crash, or discarded by a queue that has no dead-letter queue."""

    event_name: ClassVar[str] = "foundation.queue.dropped"

    service_id: Label
    message_id: Label
    reason: Label
    deliveries: Count
    age: Seconds


class Paused(Event, frozen=True):
    """A queue stopped delivering until it is resumed; it still accepts messages."""

    event_name: ClassVar[str] = "foundation.queue.paused"

    service_id: Label
    depth: Count


class Resumed(Event, frozen=True):
    """A paused queue resumed delivery."""

    event_name: ClassVar[str] = "foundation.queue.resumed"

    service_id: Label
    depth: Count


class RedriveStarted(Event, frozen=True):
    """A redrive started moving dead letters to their original queues, or to the queue `to`.

    `messages` is the number to move, and `rate` is the number moved per second. Without a rate, all
    are moved in one batch.
    """

    event_name: ClassVar[str] = "foundation.queue.redrive_started"

    service_id: Label
    to: OptionalLabel
    rate: Annotated[float | None, Measurement("Hz")]
    messages: Count


class Redriven(Event, frozen=True):
    """A dead letter was moved to the queue `to`, where it counts as a new message.

    This event is the cause of the ``queue.published`` or ``queue.full`` that follows.
    """

    event_name: ClassVar[str] = "foundation.queue.redriven"
    call_part: ClassVar = CALLS.resume(since=2)

    service_id: Label
    message_id: Label
    to: Label
    age: Seconds


class RedriveEnded(Event, frozen=True):
    """A redrive ended with the `status` ``completed``, ``cancelled`` or ``failed``.

    `left` is the number of dead letters that it did not move. The `reason` of a failure is
    ``no_source``, ``source_down``, ``destination_down`` or ``destination_full``.
    """

    event_name: ClassVar[str] = "foundation.queue.redrive_ended"

    service_id: Label
    status: Label
    reason: OptionalLabel
    moved: Count
    left: Count


class Refused(Event, frozen=True):
    """A queue did not accept a message: it is full or down, or the publisher stopped waiting."""

    event_name: ClassVar[str] = "foundation.queue.refused"
    call_part: ClassVar = CALLS.whole(since=2)
    added_in_revision: ClassVar[int] = 2

    service_id: Label
    outcome: Outcome
    error: OptionalLabel
    duration: Seconds
