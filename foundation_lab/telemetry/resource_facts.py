"""What a recording knows of a limited resource beyond its events.

Most services emit an event when a request ends. So events do not show the queue at the end of a
run, which is the larger part of all waiting in an overloaded system. Nor do they state capacities.
Both are therefore stored in the facts of the run, which do not affect its digest.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

import msgspec

GRANTED: Final = 0
"""The phase of a wait that ended with a slot."""

WITHDRAWN: Final = 1
"""The phase of a wait that ended without a slot. If it took no time, the request was rejected."""

WAITING: Final = 2
"""The phase of a wait that has not ended."""

HOLDING: Final = 3
"""The phase in which a request has a slot."""

BUFFERED: Final = 4
"""The part of `HOLDING` in which a request still waits, as a prefetched message does."""

PHASES: Final = 5

NO_EVENT: Final = -1

SCALED_TO_ZERO: Final = -0.0
"""The entry in `ResourceFacts.capacities` for a resource whose slots were all removed on purpose.

It equals 0 in any calculation. Only its sign tells it from an outage, in which the slots stay idle.
"""

SPAN_FIELDS: Final = ("phase", "start", "end", "event")
"""The fields of a span. The end of an open one is infinite. `event` is the sequence number of an
event of the same request, or `NO_EVENT`."""

# Each custom service has facts of one of three kinds. Only the first describes a resource.

CUSTOM_SERVICE: Final = "custom_service"
"""The kind of a custom service that declares which jobs it works on."""

UNDECLARED: Final = "undeclared"
"""The kind of a custom service that works for its callers in another process without saying so."""

WITHOUT_JOBS: Final = "without_jobs"
"""The kind of any other custom service, such as one that works in its callers' processes."""

UNOBSERVED: Final = "unobserved"
"""The kind of an entry which says that the model has SimPy resources whose use is not recorded."""


class Membership(NamedTuple):
    """The `ResourceFacts` that a replica set knows of one of its replicas."""

    replica_set: str
    removed_at: float | None = None


class ResourceFacts(msgspec.Struct, frozen=True, omit_defaults=True):
    """The capacity of one resource, and the spans of its requests that no event states.

    Attributes:
        kind: Such as ``backend``, ``pool`` or ``consumers``.
        name: The name of its service.
        since: The time of its creation.
        capacity: The last capacity outside an outage; ``None`` if unlimited or unknown.
        slot_seconds: The integral of the capacity over time, in which an outage counts with the
            capacity before it; ``None`` likewise.
        capacities: Each time at which the capacity changed, and the new one, as packed doubles.
        spans: The `SPAN_FIELDS` of each span, as packed doubles. A run that keeps no events keeps
            neither these nor `capacities`.
        counts: For each phase, what to add to the number of spans in the events.
        seconds: Likewise for their total length.
        has_events: Whether events state the other spans; otherwise `spans` has all.
        work: If requests share the slots instead of taking turns, the slot-seconds that they used.
        is_complete: False if `spans` is missing, as in a part of a run.
        busy: For a custom service, the start and end of each period in which a worker was busy, as
            packed doubles. The holds do not show this, since one worker may serve many jobs.
        busy_seconds: The total length of these periods; ``None`` for other resources.
        has_stages: Whether jobs pass from one kind of worker to another, so that they may have to
            wait although a worker is idle.
        away_seconds: The time in which workers neither were busy nor waited for jobs, where known.
        at_zero_until: The last time at which it was scaled to zero, if it ever was.
        replica_set: The name of the replica set to which its service belongs, if any.
        removed_at: The time at which that set removed the replica, if it did.
    """

    kind: str
    name: str
    since: float = 0.0
    capacity: float | None = None
    slot_seconds: float | None = None
    capacities: bytes = b""
    spans: bytes = b""
    counts: tuple[int, ...] = (0,) * PHASES
    seconds: tuple[float, ...] = (0.0,) * PHASES
    has_events: bool = True
    work: float | None = None
    is_complete: bool = True
    busy: bytes = b""
    busy_seconds: float | None = None
    has_stages: bool = False
    away_seconds: float = 0.0
    at_zero_until: float | None = None
    replica_set: str | None = None
    removed_at: float | None = None

    def __post_init__(self) -> None:
        double = 8  # bytes
        widths = (self.spans, len(SPAN_FIELDS)), (self.capacities, 2), (self.busy, 2)
        is_cut = any(len(packed) % (double * width) for packed, width in widths)
        if is_cut or not len(self.counts) == len(self.seconds) == PHASES:
            raise ValueError(f"The metadata for {self.kind} {self.name!r} is incomplete")

    def __repr__(self) -> str:
        return f"ResourceFacts({self.kind!r}, {self.name!r}, capacity={self.capacity})"

    def without_spans(self) -> ResourceFacts:
        """Return the facts that also hold for a part of the run."""
        return msgspec.structs.replace(self, spans=b"", busy=b"", is_complete=False)

    def as_replica(self, member: Membership, until: float) -> ResourceFacts:
        """Return the facts of a replica. Its own log takes the time after removal for an outage."""
        slot_seconds = self.slot_seconds
        if slot_seconds and self.capacity and member.removed_at is not None:
            slot_seconds = max(slot_seconds - self.capacity * (until - member.removed_at), 0.0)
        return msgspec.structs.replace(self, slot_seconds=slot_seconds, **member._asdict())


def with_memberships(
    facts: Iterable[ResourceFacts], members: Mapping[str, Membership], until: float
) -> tuple[ResourceFacts, ...]:
    """Return the facts of a run, given the replicas by name and the end of the run."""
    return tuple(
        each.as_replica(members[each.name], until) if each.name in members else each
        for each in facts
    )


def measured(facts: Iterable[ResourceFacts]) -> tuple[ResourceFacts, ...]:
    """Return the facts that describe a resource, and therefore have a row in results."""
    return tuple(each for each in facts if each.kind not in {UNDECLARED, WITHOUT_JOBS, UNOBSERVED})


def has_unobserved(facts: Iterable[ResourceFacts]) -> bool:
    """Return whether work may have waited at a SimPy resource that has no row in results."""
    return any(each.kind == UNOBSERVED for each in facts)
