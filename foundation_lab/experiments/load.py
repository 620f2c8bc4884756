"""How busy the services of a run were, and whether their queues had time to settle."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec
import polars as pl

from foundation_lab.analytics.autocorrelation import correlation_time
from foundation_lab.analytics.samples.intervals import FEWEST_INDEPENDENT, is_too_short
from foundation_lab.experiments.resources import Rows
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.summary.spans import with_service
from foundation_lab.telemetry import events

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.experiments.layout import Layout
    from foundation_lab.recording.aggregates.sketch import Floats
    from foundation_lab.recording.recording import Recording

_QUIET: Final = 0.6
"""Below this utilisation, a single server forgets its empty start within 15 requests."""

_LAST_ARRIVALS: Final = 10
"""So many pieces of work may arrive together just before the end of a healthy run."""

_PREFIXES: Final = {
    "server": "workers of ",
    "cores": "cores of ",
    "serial": "serial work of ",
    "consumers": "consumers of ",
}


class Load(msgspec.Struct, frozen=True):
    """The means over a run after its warm-up.

    Attributes:
        utilisation: The busy share of each limited resource, by a name such as ``workers of api``.
            Of replicas, the busiest counts.
        in_progress: The number of requests in each server, or in all replicas of a set, without
            those that had not ended.
    """

    utilisation: dict[str, float]
    in_progress: dict[str, float]


class Backlog(NamedTuple):
    """The numbers of pieces of work that began, that had not ended, and that were long overdue."""

    started: int
    open: int
    overdue: int

    def exceeds(self, share: float) -> bool:
        """Return whether more than a share is open, and more than the last few arrivals."""
        return self.open > share * self.started and self.open >= min(_LAST_ARRIVALS, self.started)

    @property
    def is_mostly_open(self) -> bool:
        """Whether the work that ended is a minority."""
        return self.exceeds(1 / 2)


def load_of(run: Recording | Aggregates, usage: Rows, layout: Layout) -> Load:
    """Return the load of a run, given the use of its resources."""
    seconds = run.facts.until - (run.facts.warm_up or 0)
    if seconds <= 0:
        return Load({}, {})
    utilisation: dict[str, float] = defaultdict(float)
    for row in usage:
        if row["utilisation"]:
            resource = _PREFIXES.get(row["kind"], "") + layout.name_of(row["service"])
            utilisation[resource] = max(utilisation[resource], row["utilisation"])

    in_progress: dict[str, float] = defaultdict(float)
    for service, duration in _seconds_in_servers(run):
        in_progress[layout.name_of(service)] += duration / seconds
    return Load(dict(utilisation), dict(in_progress))


def has_not_settled(durations: Floats) -> bool:
    """Return whether the empty start of a run still shows in the mean of its durations.

    Further seeds make up for skewness, which `is_too_short` counts, too, but not for that start.
    """
    are_few = len(durations) < FEWEST_INDEPENDENT * correlation_time(durations)
    return are_few and is_too_short(durations)


def cannot_have_settled(load: Load, finished: int) -> bool:
    """Estimate `has_not_settled` for aggregates, from the correlation time of an M/M/1 queue."""
    busiest = max(load.utilisation.values(), default=0)
    return busiest > _QUIET and finished * (1 - busiest) ** 2 < FEWEST_INDEPENDENT * 4 * busiest


def _seconds_in_servers(run: Recording | Aggregates) -> Iterator[tuple[str, float]]:
    """Yield each server with the total duration of its requests."""
    event = events.server.Finished.event_name
    if isinstance(run, Aggregates):
        for each in run.groups(event):
            yield str(each.service), each.measurements["duration"].moments.sum
    elif event in run.counts:
        rows = with_service(run, event, ["time", "duration"])
        if run.facts.warm_up is not None:
            rows = rows.filter(pl.col("time") >= run.facts.warm_up)
        for part in rows.partition_by("service"):
            yield part["service"][0], float(part["duration"].sum())
