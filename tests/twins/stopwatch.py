"""The true times of a system, computed without a simulation engine and without the package."""

from __future__ import annotations

import heapq
import math
from collections import deque
from dataclasses import dataclass, field
from typing import NamedTuple

from tests.twins.systems import Job, System


class Visit(NamedTuple):
    station: str
    queued: float
    start: float
    end: float


@dataclass
class Trip:
    """One job's times. `path` has the last visit to end in each stage, which held the job up."""

    job: Job
    start: float
    end: float = math.nan
    visits: list[Visit] = field(default_factory=list)
    path: list[Visit] = field(default_factory=list)

    @property
    def duration(self) -> float:
        return self.end - self.start


def trips_of(system: System) -> list[Trip]:
    """Return every job's trip in order of arrival, as if the run never ended.

    At a first-come, first-served station, a job takes the server that is free first, so its end is
    known as soon as it arrives. It is enough to handle the arrivals at all stages in time order.
    """
    free_at = {name: [0.0] * count for name, count in system.servers.items()}
    backlogs = [deque(job for job in system.jobs if job.user == at) for at in range(system.users)]
    trips: list[Trip] = []
    arrivals: list[tuple[float, int]] = []

    def begin(job: Job, after: float) -> None:
        trips.append(Trip(job, after + job.due))
        heapq.heappush(arrivals, (trips[-1].start, len(trips) - 1))

    for job in [backlog.popleft() for backlog in backlogs] or system.jobs:
        begin(job, 0.0)
    while arrivals:
        now, number = heapq.heappop(arrivals)
        trip = trips[number]
        job, visits = trip.job, []
        for name in job.route[len(trip.path)]:
            start = max(now, heapq.heappop(free_at[name]))
            visits.append(Visit(name, now, start, start + job.work[name]))
            heapq.heappush(free_at[name], visits[-1].end)
        trip.visits += visits
        trip.path.append(max(visits, key=lambda visit: visit.end))
        if len(trip.path) < len(job.route):
            heapq.heappush(arrivals, (trip.path[-1].end, number))
            continue
        trip.end = trip.path[-1].end
        if job.user is not None and backlogs[job.user]:
            begin(backlogs[job.user].popleft(), trip.end)
    return sorted(trips, key=lambda trip: trip.start)
