"""The processes of a SimPy model as work, each from its start to its end."""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np
import polars as pl

from foundation_lab.recording.entities.frames import (
    after_warm_up,
    core_columns,
    record_again,
    texts,
)
from foundation_lab.recording.entities.roles import roles_of
from foundation_lab.recording.entities.tables import processes_of, requests_of
from foundation_lab.recording.entities.waits import waits_of
from foundation_lab.telemetry.events import simpy

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording


def processes(recording: Recording) -> pl.DataFrame:
    """Return the processes that started after the warm-up.

    `client` and `service` are the kind of a process, and `part` is its number. `wait` is its time
    in queues, and `served` says whether it was granted something. Both include the sub-processes
    that it awaited; parallel waits count once.

    Raises:
        ValueError: The recording is of an earlier version, and does not say who made its requests.
    """
    if recording.facts.entities is None and not _requesters_are_askers(recording):
        raise record_again("the waits and outcomes of its processes")
    table, waits = processes_of(recording), waits_of(recording)
    chosen = np.flatnonzero(after_warm_up(recording, table.start))
    times = table.start[chosen], table.end[chosen]
    kind = texts("service", table.names, table.kind[chosen])
    return pl.DataFrame(
        [
            *core_columns(recording, *times, waits.ending[chosen], table.sequence[chosen]),
            kind,
            kind.alias("client"),
            pl.Series("wait", waits.total[chosen]),
            pl.Series("served", waits.is_served[chosen]),
            pl.Series("part", chosen),
        ]
    )


def entity_kinds(recording: Recording) -> list[str]:
    """Return the kinds of processes that analyses show by default, in the order of their starts.

    These end several times, take time, and are neither sources nor workers. A recording of an
    earlier version has none, because it cannot tell them apart.
    """
    if recording.facts.entities is None:
        return []
    table = processes_of(recording)
    takes_time = table.count_by_kind(np.flatnonzero(table.end > table.start)) > 0
    return [
        table.names[kind] for kind in np.flatnonzero(roles_of(recording).is_entity & takes_time)
    ]


def _requesters_are_askers(recording: Recording) -> bool:
    """Return whether each request was made by the very process that `Facts.requesters` names."""
    table, requests = processes_of(recording), requests_of(recording)
    changes = recording.frame(simpy.ResourceChanged, ["change", "request", "owner"])
    asked = changes.filter(pl.col("owner").is_not_null(), change="requested")
    kinds = table.kind[requests.principal[asked["request"].to_numpy()]]
    return bool((texts("owner", table.names, kinds) == asked["owner"]).all())
