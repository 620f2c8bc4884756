"""The parts that several ways of writing a system have in common."""

from __future__ import annotations

from collections import Counter
from functools import partial

from foundation_lab import ServiceError, Workload, timestamps
from tests.twins.stopwatch import trips_of


class Scrapped(ServiceError):
    """A job has failed."""


def add_workloads(sim, system, handle):
    """Give each client a workload that calls `handle` with each of its jobs on arrival."""
    arrivals = _arrivals(system)
    for client in system.routes:
        times, jobs = zip(*(each for each in arrivals if each[1].client == client), strict=True)
        Workload(sim, client, timestamps(times), partial(_handle_next, handle, iter(jobs)))


def add_source(env, system, arrive):
    """Start a SimPy process that calls `arrive` with each job."""

    def source():
        for time, job in _arrivals(system):
            yield env.timeout(max(0, time - env.now))
            arrive(job)

    env.process(source())


def follow_route(env, job, visit):
    """Run the generator `visit` for each station of a job, with a subprocess for each branch."""
    for stage in job.route:
        if len(stage) == 1:
            yield from visit(stage[0], job)
        else:
            yield env.all_of([env.process(visit(name, job)) for name in stage])


def finish(env, job, ends):
    """Note the time on the model's own stopwatch, and raise `Scrapped` if the job fails."""
    ends[job] = env.now
    if job.fails:
        raise Scrapped


class Router:
    """Passes jobs on where no process follows them. The last branch to finish does the join."""

    def __init__(self):
        self._done = Counter()

    def after_visit(self, job):
        """Return the job's next stations, and whether it has reached the end of its route."""
        self._done[job] += 1
        visits = 0
        for stage in job.route:
            if visits == self._done[job]:
                return stage, False
            visits += len(stage)
        return (), visits == self._done[job]


class Planner:
    """Books each job on the server that will be free first, which equals one shared queue."""

    def __init__(self, env, system):
        self._env = env
        self._free_at = {name: [0.0] * count for name, count in system.servers.items()}

    def book(self, station, job):
        """Return the number of the job's server, and how long the job will wait for it."""
        free_at, now = self._free_at[station], self._env.now
        server = free_at.index(min(free_at))
        start = max(now, free_at[server])
        free_at[server] = start + job.work[station]
        return server, start - now


def _arrivals(system):
    """Return each job with its arrival time. An open model can thus replay a closed system."""
    return [(trip.start, trip.job) for trip in trips_of(system)]


def _handle_next(handle, jobs):
    return handle(next(jobs))
