"""A system written in plain SimPy. `declared` adds the lines that mark its entities."""

from __future__ import annotations

from contextlib import nullcontext, suppress

import simpy

from foundation_lab import telemetry
from tests.twins.flow import Planner, Router, Scrapped, add_source, finish, follow_route


def resources(system, ends, *, declared):
    """A process for each job, and a resource for each station."""
    env = simpy.Environment()
    stations = _resources(env, system)

    def visit(name, job):
        with stations[name].request() as turn:
            yield turn
            yield env.timeout(job.work[name])

    return _with_processes(env, system, ends, visit, declared)


def variables(system, ends):
    """No resources: a job sleeps until the time that was booked for it."""
    env = simpy.Environment()
    planner = Planner(env, system)

    def visit(name, job):
        _, wait = planner.book(name, job)
        with telemetry.span(f"{job.client}.{name}_wait"):
            yield env.timeout(wait)
        with telemetry.span(f"{job.client}.{name}"):
            yield env.timeout(job.work[name])

    return _with_processes(env, system, ends, visit, declared=True)


def lists(system, ends, *, declared):
    """No resources: a waiting job puts an event into a list, which its predecessor triggers."""
    env = simpy.Environment()
    idle, lines = dict(system.servers), {name: [] for name in system.servers}

    def visit(name, job):
        with _span(f"{job.client}.{name}", declared):
            if idle[name]:
                idle[name] -= 1
            else:
                lines[name].append(turn := env.event())
                yield turn
            yield env.timeout(job.work[name])
        if lines[name]:
            lines[name].pop(0).succeed()
        else:
            idle[name] += 1

    return _with_processes(env, system, ends, visit, declared)


def stores(system, ends, *, declared):
    """Workers pass each job from store to store, and drop the scrap."""
    env, router = simpy.Environment(), Router()
    inboxes = {name: _named(simpy.Store(env), name) for name in system.servers}
    finished, arrived = simpy.Store(env), {}

    def arrive(job):
        arrived[job] = env.now
        _put(job, job.route[0], inboxes)

    def leave(job):
        ends[job] = env.now
        if not job.fails:
            finished.put(job)
        if declared:
            outcome = "error" if job.fails else "ok"
            telemetry.emit(job.client, duration=env.now - arrived[job], outcome=outcome)

    def worker(name):
        while True:
            job = yield inboxes[name].get()
            yield env.timeout(job.work[name])
            stage, has_ended = router.after_visit(job)
            _put(job, stage, inboxes)
            if has_ended:
                leave(job)

    for name, count in system.servers.items():
        inboxes[name].role = "queue" if declared else None
        for _ in range(count):
            env.process(worker(name))
    add_source(env, system, arrive)
    return env


def loops(system, ends, *, declared):
    """Each user of a closed system is one endless process, and only its subprocesses end."""
    env = simpy.Environment()
    stations = _resources(env, system)

    def service(seconds):
        yield env.timeout(seconds)

    def visit(name, job):
        with stations[name].request() as turn:
            yield turn
            yield env.process(service(job.work[name]))

    def user(number):
        for job in system.jobs:
            if job.user == number:
                yield env.timeout(job.due)
                with suppress(Scrapped):
                    yield from _journey(env, job, ends, visit, declared)
        yield env.event()

    for number in range(system.users):
        env.process(user(number))
    return env


def _with_processes(env, system, ends, visit, declared):
    def customer(job):
        yield from _journey(env, job, ends, visit, declared)

    def order(job):
        yield from _journey(env, job, ends, visit, declared)

    def sample(job):
        yield from _journey(env, job, ends, visit, declared)

    # A span may or may not have the name of the process that runs it.
    kinds = {"order": order, "sample": customer if declared else sample}

    def arrive(job):
        env.process(kinds[job.client](job)).defused = True  # scrap does not end the run

    add_source(env, system, arrive)
    return env


def _journey(env, job, ends, visit, declared):
    with _span(job.client, declared):
        yield from follow_route(env, job, visit)
        finish(env, job, ends)


def _put(job, stage, inboxes):
    for name in stage:
        inboxes[name].put(job)


def _resources(env, system):
    return {
        name: _named(simpy.Resource(env, count), name) for name, count in system.servers.items()
    }


def _named(resource, name):
    resource.name = name
    return resource


def _span(name, declared):
    return telemetry.span(name) if declared else nullcontext()
