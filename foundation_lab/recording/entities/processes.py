"""The processes of a SimPy model as work items, each lasting from its start to its end."""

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

    `client` and `service` contain the kind of the process, and `part` is its number. `wait` is its
    time in queues, and `served` is whether any of its requests was granted. Both include the
    sub-processes that it awaited, with parallel waits counted once.

    Raises:
        ValueError: The recording is from an older version, and its requesters are unknown.
    """
    if recording.facts.entities is None and not _requesters_are_askers(recording):
        raise record_again("process waits and outcomes")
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
    """Return the process kinds that analyses show by default, in order of first start.

    These are the kinds that end more than once, take time, and are neither sources nor workers. The
    list is empty for a recording from an older version, where they cannot be identified.
    """
    if recording.facts.entities is None:
        return []
    table = processes_of(recording)
    takes_time = table.count_by_kind(np.flatnonzero(table.end > table.start)) > 0
    return [
        table.names[kind] for kind in np.flatnonzero(roles_of(recording).is_entity & takes_time)
    ]


def _requesters_are_askers(recording: Recording) -> bool:
    """Return whether each request was made directly by the process in `Facts.requesters`."""
    table, requests = processes_of(recording), requests_of(recording)
    changes = recording.frame(simpy.ResourceChanged, ["change", "request", "owner"])
    asked = changes.filter(pl.col("owner").is_not_null(), change="requested")
    kinds = table.kind[requests.principal[asked["request"].to_numpy()]]
    return bool((texts("owner", table.names, kinds) == asked["owner"]).all())
