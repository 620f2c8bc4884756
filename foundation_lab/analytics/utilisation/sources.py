"""The events that state waits and holds, and the names of the resources that they belong to."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Final, NamedTuple

import polars as pl

from foundation_lab.analytics.utilisation.history import UsedResource
from foundation_lab.errors import BackendError
from foundation_lab.recording.calls.roles import resource_kinds
from foundation_lab.telemetry import events as e
from foundation_lab.telemetry.call_parts import Role
from foundation_lab.telemetry.event import Event
from foundation_lab.telemetry.resource_facts import (
    CUSTOM_SERVICE,
    GRANTED,
    WITHDRAWN,
    ResourceFacts,
)


class UsageEvent(NamedTuple):
    """An event at the end of a wait, of a hold, or of a hold that followed a wait.

    Attributes:
        event: The event.
        kinds: The kinds of resource that emit it, separated by spaces.
        phase: How the wait ended; ``None`` if the event states only a hold.
        wait: The field with the length of the wait; ``None`` if it took no time.
        hold: The field with the length of the hold.
        unless: Selects the events whose request got no slot; see `UsageLog.not_granted`.
    """

    event: type[Event]
    kinds: str
    phase: int | None = None
    wait: str | None = None
    hold: str | None = None
    unless: pl.Expr | None = None

    @property
    def fields(self) -> list[str]:
        """The fields with lengths of time."""
        return [name for name in (self.wait, self.hold) if name is not None]

    @property
    def emitter(self) -> list[str]:
        """The fields that name the resource."""
        others = {"pool": ["pool_id"], "tokens": ["service_id", "resource"]}
        return others.get(self.kinds, ["service_id"])

    def names(self, events: pl.DataFrame) -> pl.Series:
        """Return the `ResourceFacts.name` of the resource that each event belongs to."""
        if len(self.emitter) == 1:
            return events[self.emitter[0]]
        return events.select(
            pl.concat_str(self.emitter, separator=".", ignore_nulls=True)
        ).to_series()


_FAILED: Final = pl.col("outcome") != "ok"
_NO_SLOT: Final = _FAILED & (pl.col("service_time") == 0) & (pl.col("wait") > 0)
_NO_WORKER: Final = (
    _FAILED & (pl.col("busy") == 0) & pl.col("error").ne_missing(BackendError.__name__)
)

SOURCES: Final = (
    UsageEvent(e.backend.Served, "backend", GRANTED, "wait", "service_time", _NO_SLOT),
    UsageEvent(e.backend.Rejected, "backend", WITHDRAWN),
    UsageEvent(e.server.Finished, "server", GRANTED, "wait", "busy", _NO_WORKER),
    UsageEvent(e.server.Computed, "cores serial", GRANTED, hold="duration"),
    UsageEvent(e.connection.ConnectionAcquired, "pool", GRANTED, "duration"),
    UsageEvent(e.connection.Timeout, "pool", WITHDRAWN, "duration"),
    UsageEvent(e.connection.Refused, "pool", WITHDRAWN, "duration"),
    UsageEvent(e.connection.ConnectionReleased, "pool", hold="duration"),
    UsageEvent(e.bulkhead.Permitted, "bulkhead", GRANTED, "wait"),
    UsageEvent(e.bulkhead.Rejected, "bulkhead", WITHDRAWN, "wait"),
    UsageEvent(e.bulkhead.Finished, "bulkhead", hold="duration"),
    UsageEvent(e.adaptive_limit.Permitted, "adaptive_limiter", GRANTED, "wait"),
    UsageEvent(e.adaptive_limit.Rejected, "adaptive_limiter", WITHDRAWN, "wait"),
    UsageEvent(e.adaptive_limit.Finished, "adaptive_limiter", hold="duration"),
    UsageEvent(e.load_shed.Admitted, "load_shedder", GRANTED, "wait"),
    UsageEvent(e.load_shed.Rejected, "load_shedder backend", WITHDRAWN),
    UsageEvent(e.load_shed.Expired, "load_shedder backend", WITHDRAWN, "wait"),
    UsageEvent(e.load_shed.Abandoned, "load_shedder", WITHDRAWN, "wait"),
    UsageEvent(e.load_shed.Finished, "load_shedder", hold="duration"),
    UsageEvent(e.queue.Delivered, "consumers", GRANTED, "wait"),
    UsageEvent(e.queue.Refused, "consumers", WITHDRAWN),
    UsageEvent(e.queue.Acknowledged, "consumers", hold="duration"),
    UsageEvent(e.queue.Rejected, "consumers", hold="duration"),
    UsageEvent(e.queue.Late, "consumers", hold="duration"),
    UsageEvent(e.resource.Acquired, "tokens", GRANTED, "duration"),
    UsageEvent(e.resource.Refused, "tokens", WITHDRAWN, "duration"),
    UsageEvent(e.resource.Released, "tokens", hold="duration"),
)


def kinds_with_calls(*roles: Role) -> set[str]:
    """Return the kinds of resource at which each call of a service with a role is one request."""
    return resource_kinds(*roles).keys() & {source.kinds for source in SOURCES}


def numbers_of(source: UsageEvent, stated: Sequence[ResourceFacts]) -> dict[str, int]:
    """Map the name of each resource that can emit an event to its index in `stated`."""
    kinds = source.kinds.split()
    return {
        each.name: number
        for number, each in enumerate(stated)
        if each.has_events and each.kind in kinds
    }


def named(stated: Sequence[ResourceFacts], taken: Collection[str] = ()) -> list[UsedResource]:
    """Return the resources with unique names.

    If several have the same name, that of a server keeps it. The others get their kind as a
    suffix, as in ``db.pool``.
    """
    owners, of_servers = dict.fromkeys(taken, ""), kinds_with_calls("server")
    for each in sorted(stated, key=lambda each: each.kind not in of_servers):
        owners.setdefault(each.name, each.kind)
    return [
        UsedResource(
            name=each.name if owners[each.name] == each.kind else f"{each.name}.{each.kind}",
            kind=each.kind,
            service=each.name,
            is_shared=each.work is not None,
            is_complete=each.is_complete,
            has_hidden_limit=each.kind == CUSTOM_SERVICE and (each.has_stages or not each.capacity),
            replica_set=each.replica_set,
        )
        for each in stated
    ]
