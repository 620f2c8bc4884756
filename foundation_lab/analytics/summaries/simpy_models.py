"""The resources and processes of a SimPy model."""

from __future__ import annotations

from typing import Any, ClassVar, Final, NamedTuple

import msgspec
import numpy as np
import polars as pl
from msgspec.structs import astuple

from foundation_lab.analytics.results.description import Description, Seconds, Share
from foundation_lab.analytics.summaries.usage import by_queue
from foundation_lab.analytics.utilisation.history import OF_SIMPY
from foundation_lab.recording.cache.remembered import once_per_run
from foundation_lab.recording.events import Events
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.simpy_processes.counts import process_counts
from foundation_lab.recording.simpy_processes.processes import is_recursive_call
from foundation_lab.recording.simpy_processes.tables import processes_of
from foundation_lab.telemetry.events.simpy import ProcessChanged, ProcessWaited, ResourceChanged
from foundation_lab.telemetry.store_facts import POOL, QUEUE

OWN_UNIT: Final = "Times are in the model's own unit."


class Waiters(NamedTuple):
    """Those that wait at a resource: its requests, the gets of a store, or the items of a queue."""

    noun: str
    served: str
    total: int
    mean_queue: float
    mean_wait: float | None
    p95_wait: float | None
    withdrawn: int
    still_waiting: int


class ModelResource(msgspec.Struct, frozen=True):
    """A resource, store or container, with the figures of `analytics.resource_usage`.

    `capacity` is ``None`` if there is no limit.
    """

    about: ClassVar = Description(
        "Resources",
        "resource, kind, capacity, requests, utilisation, mean_level, mean_queue, max_queue, "
        "mean_wait, p95_wait, mean_hold, withdrawn, preempted, still_waiting",
        note=("Wait times cover granted requests, or get() calls on a store or container."),
    )

    resource: str
    kind: str
    capacity: float | None
    requests: int
    utilisation: Share | None
    mean_level: float | None
    mean_queue: float | None
    max_queue: int
    mean_wait: Seconds | None
    p95_wait: Seconds | None
    max_wait: Seconds | None
    mean_put_wait: Seconds | None
    mean_hold: Seconds | None
    withdrawn: int
    preempted: int
    still_waiting: int
    granted_share: Share | None = None
    role: str | None = None
    pool_size: int | None = None
    items: int | None = None
    mean_item_wait: Seconds | None = None
    p95_item_wait: Seconds | None = None
    items_removed: int | None = None
    items_left: int | None = None
    taken_share: Share | None = None

    @property
    def has_slots(self) -> bool:
        """Whether it is a resource or a pool, and so has a utilisation."""
        return self.kind == "resource" or self.role == POOL

    @property
    def waiters(self) -> Waiters:
        """Those whose waiting matters. The gets of a queue are only its idle workers."""
        if self.role == QUEUE:
            return Waiters(
                "item", "taken", self.items or 0, self.mean_level or 0, self.mean_item_wait,
                self.p95_item_wait, self.items_removed or 0, self.items_left or 0,
            )  # fmt: skip
        return Waiters(
            "request" if self.has_slots else "get", "granted", self.requests, self.mean_queue or 0,
            self.mean_wait, self.p95_wait, self.withdrawn, self.still_waiting,
        )  # fmt: skip


class ModelStore(ModelResource, frozen=True):
    """A store, for a table of the figures of its items."""

    about: ClassVar = Description(
        "Stores",
        "store = resource, role, pool_size, utilisation, mean_level, items, mean_item_wait, "
        "p95_item_wait, items_left",
        note="Item waits are the time in store. A store has a utilisation only if the model "
        'declares store.role = "pool".',
    )


class ModelProcess(msgspec.Struct, frozen=True):
    """The processes of one generator function; lifetimes are those of the ones that ended.

    `failed` counts those that raised an exception, and `timer_wins` the races that a timer won.
    `mean_event_wait` is the length of their waits for plain events, and `mean_event_queue` the
    number of them that were in such a wait, on average over time.
    """

    about: ClassVar = Description(
        "Processes",
        "process, started, ended, exceptions = failed, timed-out waits = timer_wins, running, "
        "mean_lifetime, p95_lifetime",
        note="Processes that started during a warm-up count only as running.",
    )

    process: str
    started: int
    ended: int
    failed: int
    running: int
    mean_lifetime: Seconds | None
    p95_lifetime: Seconds | None
    mean_event_wait: Seconds | None = None
    mean_event_queue: float | None = None
    timer_wins: int | None = None


@once_per_run
def model_resources(recording: Events) -> tuple[ModelResource, ...]:
    """Return the resources, the one with the longest mean queue first.

    Those whose requests are unknown are left out.
    """
    if ResourceChanged.event_name not in whole_run(recording).counts:
        return ()
    rows = [
        row
        for row in by_queue(recording)
        if row["kind"] in OF_SIMPY and row["requests"] is not None
    ]
    return msgspec.convert(rows, tuple[ModelResource, ...])


def model_stores(recording: Events) -> tuple[ModelStore, ...]:
    """Return the stores whose items were followed."""
    resources = model_resources(recording)
    return tuple(ModelStore(*astuple(each)) for each in resources if each.items is not None)


@once_per_run
def model_processes(recording: Events) -> tuple[ModelProcess, ...]:
    """Return the processes by name, in order of their first start, without recursive calls."""
    if ProcessChanged.event_name not in recording.counts:
        return ()
    change, number, warm_up = pl.col("change"), pl.col("number"), recording.facts.warm_up
    is_start = change == "started"
    first = 0 if warm_up is None else number.filter(is_start & (pl.col("time") >= warm_up)).min()
    rows = recording.frame(ProcessChanged, ["time", "name", "change", "number", "duration"])
    inner = np.flatnonzero(is_recursive_call(processes_of(whole_run(recording))))
    rows = rows.filter(~number.is_in(inner.tolist()))
    counted = pl.col("is_counted")
    lifetime = pl.col("duration").filter(counted & ~is_start)
    by_name = (
        rows.with_columns(is_counted=(number >= first).fill_null(value=False))
        .group_by(process="name", maintain_order=True)
        .agg(
            **{name: (counted & (change == name)).sum() for name in ("started", "ended")},
            running=(is_start & number.is_unique()).sum(),
            mean_lifetime=lifetime.mean(),
            p95_lifetime=lifetime.quantile(0.95, "linear"),
        )
    )
    waits = _waits_for_events(recording)
    counts = process_counts(recording)
    return tuple(
        ModelProcess(
            **row,
            **waits.get(row["process"], {}),
            failed=counts[row["process"]]["exceptions"] or 0,
            timer_wins=counts[row["process"]]["timer_wins"],
        )
        for row in by_name.to_dicts()
    )


def _waits_for_events(recording: Events) -> dict[str, dict[str, Any]]:
    """Return the figures of the waits for plain events after the warm-up, by name of process."""
    begin, end = recording.horizon
    begin = max(begin, recording.facts.warm_up or begin)
    if ProcessWaited.event_name not in recording.counts or end <= begin:
        return {}
    time, duration = pl.col("time"), pl.col("duration")
    waits = recording.frame(ProcessWaited, ["time", "name", "duration"]).filter(time > begin)
    by_name = waits.group_by("name").agg(
        mean_event_wait=duration.mean(),
        mean_event_queue=pl.min_horizontal(duration, time - begin).sum() / (end - begin),
    )
    return {row.pop("name"): row for row in by_name.to_dicts()}
