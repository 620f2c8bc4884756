"""Builds the usage history of a SimPy model's resources, stores and containers from its events."""

from __future__ import annotations

from typing import Final

import numpy as np
import polars as pl

from foundation_lab.analytics.utilisation.history import (
    Array,
    Capacities,
    Spans,
    Steps,
    UsageHistory,
    UsedResource,
)
from foundation_lab.telemetry.resource_facts import GRANTED, HOLDING, NO_EVENT, WAITING, WITHDRAWN

COLUMNS: Final = (
    "time", "resource", "change", "action", "request", "duration", "level", "waiting", "capacity",
)  # fmt: skip

_UNDONE: Final = -1
_PHASES: Final = {
    "requested": WAITING,
    "returned": WAITING,
    "granted": GRANTED,
    "withdrawn": WITHDRAWN,
    "declined": WITHDRAWN,
    "merged": _UNDONE,
}
"""What has become of a request's wait after each change; the last change decides."""


def has_first_states(changes: pl.DataFrame) -> bool:
    """Return whether the changes include the creation of each of their resources."""
    return (changes["change"] == "created").sum() >= changes["resource"].n_unique()


def history_of_changes(changes: pl.DataFrame) -> UsageHistory:
    """Return the history that the events ``simpy.resource`` state."""
    kinds = dict(changes.filter(change="created").select("resource", "action").iter_rows())
    losses = changes.filter(change="lost").sort(pl.col("action") == "all")
    lost = dict(losses.select("resource", "action").iter_rows())
    resources = [
        UsedResource(name, kind, name, lost=lost.get(name, "")) for name, kind in kinds.items()
    ]
    age = pl.when(change="created").then("duration").otherwise(0)
    rows = changes.with_columns(
        pl.col("resource").cast(pl.Enum(list(kinds))).to_physical().cast(pl.Int64),
        pl.col("level", "waiting", "capacity").cast(pl.Float64),
        pl.col("time") - age,
        event="sequence" if "sequence" in changes.columns else pl.lit(NO_EVENT),
    )
    states = rows.select("resource", "time", "level", "waiting", "capacity").with_columns(
        slots=pl.max_horizontal("capacity", "level")
    )
    steps = Steps(*(each.to_numpy() for each in states.sort("resource", maintain_order=True)))
    return UsageHistory(resources, _spans(rows), steps)


def by_group(whole: UsageHistory, requests: pl.DataFrame) -> tuple[UsageHistory, pl.DataFrame]:
    """Return a history that treats each group of requests as a resource of its own.

    Args:
        whole: The history of the whole resources.
        requests: The number of each `request`, and the columns of its group.

    Returns:
        The history, and for each group its columns and the number of its `whole` resource.
    """
    keys = ["whole", *requests.drop("request").columns]
    spans = pl.DataFrame({"whole": whole.spans.resource, "request": whole.spans.request})
    spans = spans.with_row_index("row").join(requests, on="request", maintain_order="left")
    groups = spans.select(keys).unique().sort(keys, nulls_last=True)
    spans = spans.join(
        groups.with_row_index("group"), on=keys, nulls_equal=True, maintain_order="left"
    )
    numbers = spans["group"].cast(pl.Int64).to_numpy()
    own = whole.spans.take(spans["row"].to_numpy())._replace(resource=numbers)
    owners = groups["whole"].to_numpy()
    created = whole.steps.time[whole.steps.resource.searchsorted(owners)]
    steps = Steps.of(own, Capacities(np.arange(len(owners)), created, np.full(len(owners), np.nan)))
    return UsageHistory([whole.resources[each] for each in owners], own, steps), groups


def _spans(rows: pl.DataFrame) -> Spans:
    """Return the wait of each request, and its hold if it was granted a slot."""
    change = rows["change"]
    resource, time, duration, request, event = (
        rows[name].to_numpy() for name in ("resource", "time", "duration", "request", "event")
    )

    def last_rows(*changes: str) -> Array:
        """Return for each number of a request the last row with such a change, or -1."""
        found = np.full(request.max(initial=0) + 1, -1)
        matching = np.flatnonzero(change.is_in(changes).to_numpy())
        np.maximum.at(found, request[matching], matching)
        return found

    request_rows = np.flatnonzero((change == "requested").to_numpy() & np.isfinite(time))
    decision_rows = last_rows(*_PHASES)[request[request_rows]]
    release_rows = last_rows("released", "preempted")[request[request_rows]]
    phase = change.gather(decision_rows).replace_strict(_PHASES, return_dtype=pl.Int8).to_numpy()
    action = rows["action"].gather(request_rows)
    waits = Spans.of(
        resource[request_rows],
        phase,
        time[request_rows],
        np.where(phase == WAITING, np.inf, time[decision_rows]),
        length=np.where(phase == WAITING, np.inf, duration[decision_rows]),
        event=event[request_rows],
        request=request[request_rows],
        is_put=(action == "put").to_numpy(),
    )
    holds = waits._replace(
        phase=np.full_like(waits.phase, HOLDING),
        start=waits.end,
        end=np.where(release_rows < 0, np.inf, time[release_rows]),
        length=np.where(release_rows < 0, np.inf, duration[release_rows]),
        is_preempted=(change == "preempted").to_numpy()[release_rows] & (release_rows >= 0),
    )
    has_slot = (phase == GRANTED) & (action == "request").to_numpy()
    return Spans.joined([waits.take(phase != _UNDONE), holds.take(has_slot)])
