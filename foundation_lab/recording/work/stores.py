"""The work at the stores of a SimPy model: the loans of pools, and the items of all others."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING

import numpy as np
import polars as pl

from foundation_lab.telemetry.events import simpy
from foundation_lab.telemetry.store_facts import POOL, QUEUE, STAY_FIELDS

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.recording.events import Events
    from foundation_lab.telemetry.store_facts import StoreFacts


def stays_of(stores: Sequence[StoreFacts]) -> pl.DataFrame:
    """Return the `STAY_FIELDS` of the items of some stores, with their `resource` and `role`.

    An item `was_removed` if the model took it from the list of a store that others get items from,
    as it does with a job that gives up.
    """
    packed = np.frombuffer(b"".join(store.stays for store in stores)).reshape(-1, len(STAY_FIELDS))
    sizes = [len(store.stays) // (packed.itemsize * len(STAY_FIELDS)) for store in stores]
    names = pl.DataFrame(
        [(store.name, store.role) for store in stores],
        {"resource": pl.String, "role": pl.String},
        orient="row",
    )
    has_get = pl.col("get") > 0
    return (
        names[np.arange(len(stores)).repeat(sizes)]
        .hstack(pl.DataFrame(dict(zip(STAY_FIELDS, packed.T, strict=True))))
        .with_columns(pl.col("put", "get", "put_back", "taker").cast(pl.Int64))
        .with_columns(
            was_removed=pl.col("left").is_finite() & ~has_get & has_get.any().over("resource")
        )
    )


def as_changes_of_slots(changes: pl.DataFrame, recording: Events) -> pl.DataFrame:
    """Return the changes of a model, with those of each pool as if it were a resource.

    Its gets become requests, and the end of each loan becomes a release.
    """
    pools = [store.name for store in recording.facts.stores if store.role == POOL]
    if not pools:
        return changes
    is_get = pl.col("resource").is_in(pools) & (pl.col("action") == "get")
    loans = stays_of(recording.facts.stores).filter(
        pl.col("get") > 0,
        pl.col("done") <= (recording.facts.whole_run or recording.facts).until,
        role=POOL,
    )
    releases = _with_sequence(loans.rename({"done": "time"}), "put_back", changes).select(
        "sequence", "time", "resource", request="get", change=pl.lit("released")
    )
    requests = changes.with_columns(
        action=pl.when(is_get).then(pl.lit("request")).otherwise("action")
    )
    releases = releases.with_columns(action=pl.lit("request"))
    return pl.concat([requests, releases], how="diagonal_relaxed")


def queued_items(recording: Events) -> pl.DataFrame:
    """Return the items in stores after the warm-up, each from its put until it was taken.

    A pool has loans instead. A store from which nothing was ever taken only collects results,
    unless it is declared as a queue.
    """
    first, last = recording.horizon
    first = max(first, recording.facts.warm_up or -math.inf)
    until = last if recording.facts.whole_run is None else recording.facts.whole_run.until
    is_inside = pl.col("entered").is_between(first, last, "left" if last < until else "both")
    is_read = pl.col("left").is_finite().any().over("resource") | pl.col("role").eq_missing(QUEUE)
    stays = stays_of(recording.facts.stores)
    stays = stays.filter(is_inside, is_read, pl.col("role").ne_missing(POOL))
    has_left = pl.col("left").is_finite() & (pl.col("left") <= until)
    changes = recording.frame(
        simpy.ResourceChanged, ["sequence", "time", "resource", "change", "request"]
    )
    ended = _with_sequence(stays.filter(has_left).rename({"left": "time"}), "get", changes)
    wait = pl.col("time") - pl.col("entered")
    return pl.concat([ended, stays.filter(~has_left)], how="diagonal").select(
        "sequence",
        "time",
        "resource",
        start="entered",
        duration=wait,
        outcome=pl.when(pl.col("time").is_not_null()).then(
            pl.when("was_removed").then(pl.lit("cancelled")).otherwise(pl.lit("ok"))
        ),
        error=pl.when(pl.col("time").is_not_null() & pl.col("was_removed")).then(pl.lit("removed")),
        service="resource",
        wait=wait,
    )


def _with_sequence(stays: pl.DataFrame, request: str, changes: pl.DataFrame) -> pl.DataFrame:
    """Add the event that granted a request; without one, the last event of the store until then."""
    grants = changes.filter(change="granted").select(pl.col("request").alias(request), "sequence")
    latest = changes.select("resource", "time", latest="sequence").sort("time", maintain_order=True)
    return (
        stays.join(grants.unique(request), on=request, how="left", maintain_order="left")
        .sort("time", maintain_order=True)
        .join_asof(latest, on="time", by="resource", check_sortedness=False)
        .with_columns(sequence=pl.coalesce("sequence", "latest"))
    )
