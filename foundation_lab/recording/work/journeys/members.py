"""Finds the queues, protocols and background calls that each client's journeys pass through."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab.recording.simpy_processes import processes
from foundation_lab.recording.simpy_processes.tables import requests_of
from foundation_lab.recording.work.journeys import parts
from foundation_lab.recording.work.journeys.background import (
    may_have_background_calls,
    served_calls,
)

if TYPE_CHECKING:
    from collections.abc import Mapping

    from foundation_lab.recording.events import Events

BACKGROUND: Final = "background calls"
"""The kind of step for a service that a journey calls without waiting, and without a queue."""

_STEPS: Final = {"messages": parts.message_starts, "sessions": parts.sessions}


class Reach(NamedTuple):
    """The number of a client's journeys, and how many successful ones reach each kind and name.

    `calls` counts their successful calls by service, whether in the background or not, and `hits`
    those that a cache answered.
    """

    started: int
    succeeded: int
    reached: Counter[tuple[str, str]]
    calls: Counter[str] = Counter()  # noqa: RUF012  (never changed in place)
    hits: int = 0


def reach_of(recording: Events, ended: pl.DataFrame, unfinished: pl.DataFrame) -> dict[str, Reach]:
    """Count the steps of each client's journeys, given the rows of those journeys."""
    journeys = pl.concat([rows["origin", "client", "outcome"] for rows in (ended, unfinished)])
    calls = served_calls(recording).join(journeys.filter(outcome="ok"), on="origin")
    steps = {kind: read(recording) for kind, read in _STEPS.items()}
    steps[BACKGROUND] = calls.filter(is_background=True, is_hit=False)
    found = _counted(journeys, steps)
    uses = calls.group_by("client", "name").agg(pl.len(), pl.col("is_hit").sum())
    for client, name, count, hits in sorted(uses.rows()):
        own = found[client]
        found[client] = own._replace(calls=own.calls + Counter({name: count}), hits=own.hits + hits)
    return found


def may_have_steps(recording: Events) -> bool:
    """Return False if `reach_of` would find no step, in a fraction of its time."""
    has_stated_steps = any(len(read(recording)) for read in _STEPS.values())
    return has_stated_steps or may_have_background_calls(recording)


def reach_of_processes(recording: Events) -> dict[str, Reach]:
    """Count the resources that each kind of SimPy process is granted or puts items in."""
    rows = processes.processes(recording)
    rows = rows.filter(pl.col("client").is_in(processes.repeated_kinds(recording)))
    requests = requests_of(recording)
    granted = requests.is_granted
    steps = pl.DataFrame(
        {
            "origin": pl.Series(requests.principal[granted], dtype=pl.Int64),
            "name": pl.Series(requests.names)[requests.resource[granted]],
        }
    )
    journeys = rows.select("client", "outcome", origin=pl.col("part").cast(pl.Int64))
    return _counted(journeys, {"resources": steps})


def unrelated_streams(recording: Events) -> dict[str, set[tuple[str, str]]]:
    """Return for each client the kind and name of the streams that none of its requests reach."""
    requests = parts.request_starts(recording)["origin", "client"]
    unrelated: dict[str, set[tuple[str, str]]] = {
        name: set() for name in requests["client"].unique()
    }
    for kind, read in _STEPS.items():
        if (rows := read(recording)).is_empty():
            continue
        rows = rows.select("origin", "name")
        reached = set(requests.join(rows, on="origin").select("client", "name").unique().rows())
        names = rows["name"].unique().to_list()
        for client, streams in unrelated.items():
            streams.update((kind, name) for name in names if (client, name) not in reached)
    return unrelated


def _counted(journeys: pl.DataFrame, steps: Mapping[str, pl.DataFrame]) -> dict[str, Reach]:
    """Join journeys with the steps of each kind that have the same `origin`."""
    counts = journeys.group_by("client").agg(pl.len(), (pl.col("outcome") == "ok").sum())
    found = {name: Reach(n, ok, Counter()) for name, n, ok in sorted(counts.rows())}
    for kind, rows in steps.items():
        if rows.is_empty():
            continue
        reached = journeys.filter(outcome="ok").join(rows["origin", "name"].unique(), on="origin")
        for client, name, count in sorted(reached.group_by("client", "name").len().rows()):
            found[client].reached[kind, name] = count
    return found
