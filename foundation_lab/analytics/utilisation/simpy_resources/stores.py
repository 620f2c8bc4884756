"""Represents the SimPy stores that are declared as pools or queues as resources with slots.

In a pool, the items are the slots, and gets wait for them. In a queue, the consuming processes are
the slots, and items wait for them, as do puts if the queue is full.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.utilisation.history import (
    Array,
    Capacities,
    Spans,
    Steps,
    UsageHistory,
)
from foundation_lab.recording.work.stores import stays_of
from foundation_lab.telemetry.resource_facts import GRANTED, HOLDING, WAITING, WITHDRAWN
from foundation_lab.telemetry.store_facts import POOL, QUEUE, StoreFacts


class ByRole(NamedTuple):
    """A history in which each pool and queue has a second resource, of the same name.

    Attributes:
        history: That history. The first resource of a queue keeps the gets of its idle workers.
            The `request` of an item's wait is the negative number of its put.
        places: For each resource of the plain history, the index of the one that its role means.
    """

    history: UsageHistory
    places: Array


def with_roles(plain: UsageHistory, stores: Sequence[StoreFacts]) -> UsageHistory:
    """Return a history whose stores know their roles."""
    roles = {store.name: store.role for store in stores}
    resources = [
        resource._replace(role=roles.get(resource.name)) if resource.kind == "store" else resource
        for resource in plain.resources
    ]
    return plain._replace(resources=resources)


def history_of_items(plain: UsageHistory, stores: Sequence[StoreFacts]) -> UsageHistory:
    """Return a history of the same resources, in which the items of stores are those that wait."""
    numbers = {resource.name: number for number, resource in enumerate(plain.resources)}
    spans, every = _waits_of_items(_numbered_stays(stores, numbers)), np.arange(len(numbers))
    created = plain.steps.time[plain.steps.resource.searchsorted(every)]
    unlimited = Capacities(every, created, np.full(len(every), np.inf))
    return UsageHistory(plain.resources, spans, Steps.of(spans, unlimited))


def by_role(plain: UsageHistory, stores: Sequence[StoreFacts]) -> ByRole:
    """Return the history as the roles of its stores mean it."""
    places = np.arange(len(plain.resources))
    is_pool, is_queue = plain.in_role(POOL), plain.in_role(QUEUE)
    chosen = np.flatnonzero(is_pool | is_queue)
    if not len(chosen):
        return ByRole(plain, places)
    places[chosen] = len(places) + np.arange(len(chosen))
    resources = [plain.resources[index]._replace(kind="resource") for index in chosen]
    numbers = {resource.name: number for number, resource in enumerate(resources)}
    stays = _numbered_stays(stores, numbers)

    owner = plain.spans.resource
    waits_for_slot = np.where(plain.spans.is_put, is_queue[owner], is_pool[owner])
    moved = plain.spans.take(waits_for_slot)
    moved = moved._replace(resource=places[moved.resource] - len(places))
    spans = Spans.joined([moved, _waits_of_items(stays.filter(role=QUEUE)), _holds(stays)])
    created = plain.steps.time[plain.steps.resource.searchsorted(chosen)]
    with_slots = UsageHistory(resources, spans, Steps.of(spans, _capacities(stays, created)))
    others = plain._replace(spans=plain.spans.take(~waits_for_slot))
    return ByRole(others.followed_by(with_slots), places)


def _numbered_stays(stores: Sequence[StoreFacts], numbers: Mapping[str, int]) -> pl.DataFrame:
    """Return the stays in the stores that have a number, with that as their `resource`."""
    return stays_of([store for store in stores if store.name in numbers]).with_columns(
        pl.col("resource").replace_strict(numbers, return_dtype=pl.Int64)
    )


def _waits_of_items(items: pl.DataFrame) -> Spans:
    resource, entered, left, put, was_removed = _arrays(
        items, "resource", "entered", "left", "put", "was_removed"
    )
    phase = np.select([np.isinf(left), was_removed], [WAITING, WITHDRAWN], GRANTED)
    return Spans.of(resource, phase, entered, left, request=-put)


def _holds(stays: pl.DataFrame) -> Spans:
    taken = stays.filter(~pl.col("was_removed"), pl.col("left").is_finite())
    resource, left, done, get = _arrays(taken, "resource", "left", "done", "get")
    return Spans.of(resource, HOLDING, left, done, request=get)


def _capacities(stays: pl.DataFrame, created: Array) -> Capacities:
    """Return the number of slots over time: of the items of a pool, and the workers of a queue."""
    # An item belongs to its pool during a stay and the loan after it. If the model has removed it
    # from the list, it is off duty.
    items = stays.filter(role=POOL).select(
        "resource", start="entered", end=pl.when("was_removed").then("left").otherwise("done")
    )
    workers = (
        stays.filter(~pl.col("was_removed"), pl.col("left").is_finite(), role=QUEUE)
        .group_by("resource", "taker", maintain_order=True)
        .agg(start=pl.min("left"), end=pl.max("done"))
        .drop("taker")
    )
    slots = pl.concat([items, workers])
    changes = pl.concat(
        [
            pl.DataFrame({"resource": np.arange(len(created)), "time": created, "change": 0}),
            slots.select("resource", time="start", change=1),
            slots.select("resource", time="end", change=-1).filter(pl.col("time").is_finite()),
        ],
        how="vertical_relaxed",
    )
    counts = (
        changes.group_by("resource", "time")
        .agg(pl.sum("change"))
        .sort("resource", "time")
        .with_columns(pl.col("change").cum_sum().over("resource").cast(pl.Float64))
    )
    return Capacities(*_arrays(counts, "resource", "time", "change"))


def _arrays(rows: pl.DataFrame, *columns: str) -> list[Array]:
    return [rows[name].to_numpy() for name in columns]
