"""Visits to the resources of a SimPy model. A visit is a use that continues across preemptions."""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np
import polars as pl

from foundation_lab.recording.entities.arrays import Array, spread
from foundation_lab.recording.entities.frames import record_again
from foundation_lab.recording.entities.roles import roles_of
from foundation_lab.recording.entities.tables import SLOT, processes_of, requests_of
from foundation_lab.recording.work import rows

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording


def resource_visits(recording: Recording) -> pl.DataFrame:
    """Return `rows.resource_uses`, with each preempted use and its resumption merged.

    A merged row lasts from the first request to the final release, and `wait` and `hold` are
    summed.

    Raises:
        ValueError: The recording is from an older version, and does not say who was preempted.
    """
    if not requests_of(recording).is_preempted.any():
        return rows.resource_uses(recording)
    if not recording.facts.requesters:
        raise record_again("resource visits with preemption")
    uses = rows.numbered_resource_uses(recording)
    visit = pl.Series("visit", _first_requests(recording)[uses["request"].to_numpy()])
    has_held = pl.col("time").last().is_not_null() & pl.col("hold").is_not_null().any()
    of_first = ["start", "correlation_id", "owner"]
    return (
        uses.with_columns(visit)
        .group_by("visit", maintain_order=True)
        .agg(
            pl.col(of_first).first(),
            pl.exclude(*of_first, "wait", "hold").last(),
            pl.when(pl.col("wait").last().is_not_null()).then(pl.sum("wait")),
            pl.when(has_held).then(pl.sum("hold")),
        )
        .filter(pl.col("start") >= (recording.facts.warm_up or -np.inf))
        .with_columns(duration=pl.col("time") - pl.col("start"))
        .select(uses.drop("request").columns)
    )


def _first_requests(recording: Recording) -> Array:
    """Map each request to the first request of its visit."""
    processes, requests = processes_of(recording), requests_of(recording)
    made = np.flatnonzero((requests.action == SLOT) & (requests.principal > 0))
    made = made[np.lexsort((requests.principal[made], requests.resource[made]))]
    first, second = made[:-1], made[1:]
    # A source that awaits its customers one by one is the principal of all of them.
    is_entity = roles_of(recording).is_entity[processes.kind[requests.principal[first]]]
    is_same = requests.process[first] == requests.process[second]
    resumes = (
        requests.is_preempted[first]
        & (requests.resource[first] == requests.resource[second])
        & (requests.principal[first] == requests.principal[second])
        & (requests.released[first] <= requests.asked[second])
        & (is_same | is_entity | (requests.released[first] == requests.asked[second]))
    )
    return -spread(-np.arange(len(requests.action)), first[resumes], second[resumes])
