"""The processes of a SimPy model as work items, each lasting from its start to its end."""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np
import polars as pl

from foundation_lab.recording.simpy_processes.arrays import Array, spread
from foundation_lab.recording.simpy_processes.tables import (
    Processes,
    processes_of,
    record_again,
    requests_of,
)
from foundation_lab.recording.simpy_processes.waits import waits_of
from foundation_lab.telemetry.events import simpy

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events


def processes(recording: Events) -> pl.DataFrame:
    """Return the processes that started after the warm-up.

    `client` and `service` contain the kind of the process, and `part` is its number. `wait` is its
    time in queues, and `served` is whether any of its requests was granted. Both include the
    sub-processes that it awaited, with parallel waits counted once. The `outcome` says only whether
    it raised an exception. A recursive call has no row, because it is a part of its caller.

    Raises:
        ValueError: The recording is from an older version, and its requesters are unknown.
    """
    if recording.facts.entities is None and not _requesters_are_askers(recording):
        raise record_again("process waits")
    table, waits = processes_of(recording), waits_of(recording)
    is_counted = (table.start >= (recording.facts.warm_up or -np.inf)) & (table.start < np.inf)
    chosen = np.flatnonzero(is_counted & ~is_recursive_call(table))
    has_ended, has_failed = pl.col("end").is_finite(), pl.col("has_failed")
    end = pl.when(has_ended).then("end")
    columns = {
        "sequence": table.sequence,
        "start": table.start,
        "end": table.end,
        "has_failed": table.has_failed,
        "wait": waits.total,
        "served": waits.is_served,
    }
    rows = pl.DataFrame({name: values[chosen] for name, values in columns.items()})
    kind = pl.Series(table.names).gather(table.kind[chosen])
    return rows.select(
        pl.when(has_ended).then("sequence"),
        "start",
        time=end,
        duration=end - pl.col("start"),
        outcome=pl.when(has_failed).then(pl.lit("error")).when(has_ended).then(pl.lit("ok")),
        error=pl.when(has_failed).then(pl.lit("exception")),
        service=kind,
        client=kind,
        wait="wait",
        served="served",
        part=pl.Series(chosen),
    )


def repeated_kinds(recording: Events) -> list[str]:
    """Return the process kinds that analyses show by default, in order of first start.

    These are the kinds that take time and `end_repeatedly`, so that their lifetimes have a
    distribution. The list is empty for a recording that lacks the links between processes.
    """
    if recording.facts.entities is None:
        return []
    table = processes_of(recording)
    takes_time = table.count_by_kind(np.flatnonzero(table.end > table.start)) > 0
    return [table.names[kind] for kind in np.flatnonzero(end_repeatedly(table) & takes_time)]


def end_repeatedly(table: Processes) -> Array:
    """Return for each kind whether more than one of its processes has ended."""
    return np.asarray(table.count_by_kind(np.flatnonzero(table.end < np.inf)) > 1)


def is_recursive_call(table: Processes) -> Array:
    """Return whether another process of the same kind awaits each one, perhaps through others."""
    awaited = np.flatnonzero(table.is_awaited)
    callers, found = table.starter[awaited], np.zeros_like(table.is_awaited)
    for kind in np.intersect1d(table.kind[callers], table.kind[awaited]):
        is_of_kind = table.kind == kind
        is_within = spread(is_of_kind, callers, awaited)
        found[awaited[is_of_kind[awaited] & is_within[callers]]] = True
    return found


def _requesters_are_askers(recording: Events) -> bool:
    """Return whether each request was made directly by the process in `Facts.requesters`."""
    table, requests = processes_of(recording), requests_of(recording)
    changes = recording.frame(simpy.ResourceChanged, ["change", "request", "owner"])
    asked = changes.filter(pl.col("owner").is_not_null(), change="requested")
    kinds = table.kind[requests.principal[asked["request"].to_numpy()]]
    return bool((pl.Series(table.names).gather(kinds) == asked["owner"]).all())
