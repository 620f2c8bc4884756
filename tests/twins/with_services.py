"""A system written with the package's services and agents."""

from __future__ import annotations

from foundation_lab import Backend, Consumer, CustomService, Queue, Simulation
from foundation_lab.agents import AgentRegistry, Network, PeerSession
from tests.twins.flow import Planner, Router, Scrapped, add_workloads, finish, follow_route


def backends(system, ends):
    sim = Simulation()
    stations = {
        name: Backend(sim, name, service_time=1, concurrency=count)
        for name, count in system.servers.items()
    }
    return _with_callers(sim, system, ends, stations)


def custom_services(system, ends, *, declares_jobs):
    sim = Simulation()
    stations = {
        name: Station(sim, name, count, declares_jobs) for name, count in system.servers.items()
    }
    return _with_callers(sim, system, ends, stations)


def queues(system, ends):
    sim, router = Simulation(), Router()
    inboxes = {name: Queue(sim, name, visibility_timeout=None) for name in system.servers}

    def publish(job, stage):
        for name in stage:
            yield from inboxes[name].publish((name, job))

    def handle(message):
        name, job = message.body
        yield job.work[name]
        stage, has_ended = router.after_visit(job)
        if has_ended:
            finish(sim, job, ends)
        yield from publish(job, stage)

    for name, count in system.servers.items():
        Consumer(sim, f"{name}_crew", inboxes[name], handle, concurrency=count, reject_on=Scrapped)
    add_workloads(sim, system, lambda job: publish(job, job.route[0]))
    return sim


def agents(system, ends, *, in_sessions):
    """Each server is an agent, and its mailbox is its queue."""
    sim = Simulation()
    registry, planner = AgentRegistry(sim, network=Network(sim, latency=0)), Planner(sim, system)
    caller = registry.register("caller")

    def serve(agent, message):
        yield message.body
        agent.reply(message)

    for name, count in system.servers.items():
        for server in range(count):
            registry.register(f"{name}_{server}", behaviour=serve)

    def handle(job):
        session = PeerSession(caller, "deal") if in_sessions else None

        def visit(name, job):
            server, _ = planner.book(name, job)
            yield from caller.request(f"{name}_{server}", job.work[name], session=session)

        yield from follow_route(sim, job, visit)
        if in_sessions and job.fails:
            session.fail("scrapped")
        elif in_sessions:
            session.complete("done")
        finish(sim, job, ends)

    add_workloads(sim, system, handle)
    return sim


class Station(CustomService):
    """Several workers, each of which takes the oldest job that no other has taken."""

    def __init__(self, sim, name, workers, declares_jobs):
        self.workers, self.declares_jobs, self.taken = workers, declares_jobs, set()
        super().__init__(sim, name)

    def main(self):
        workers = [self.sim.process(self._worker(), daemon=True) for _ in range(self.workers)]
        yield self.sim.all_of(workers)

    def _worker(self):
        while True:
            jobs = yield from self.wait_for_jobs(at_least=len(self.taken) + 1)
            job = next((each for each in jobs if each not in self.taken), None)
            if job is None:
                continue
            self.taken.add(job)
            if self.declares_jobs:
                yield from self.work(job.size, jobs=[job])
            else:
                yield from self.work(job.size)
            self.taken.remove(job)
            job.finish()


def _with_callers(sim, system, ends, stations):
    def visit(name, job):
        yield from stations[name].request(size=job.work[name])

    def handle(job):
        yield from follow_route(sim, job, visit)
        finish(sim, job, ends)

    add_workloads(sim, system, handle)
    return sim
