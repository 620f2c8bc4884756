"""The models of `services.py`, with stock components; `services_by_hand.py` has their twins."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any

import foundation_lab as fl
from foundation_lab import BackendError, Simulation, Workload, exponential, poisson

if TYPE_CHECKING:
    import random
    from collections.abc import Callable, Generator

    Steps = Generator[Any, Any, Any]

SEED, RATE = 1, 100
SLOW_FROM, SLOW_FOR = 2.0, 2.0
"""The period in which the database of `tiers` is slow, in seconds."""


def draw(stream: random.Random, mean: float) -> float:
    """Return an exponential time, as `exponential` draws it."""
    return -mean * math.log(1.0 - stream.random())


def tiers(seed: int = SEED) -> Simulation:
    """Return three tiers behind balancers, with timeouts and retries."""
    sim = Simulation(seed=seed)
    db = fl.Server(sim, "db", workers=4, error_rate=0.01)
    page_time, order_time, query_time = exponential(0.002), exponential(0.005), exponential(0.008)

    @db.endpoint
    def query(call: fl.ServerCall) -> Steps:
        yield from call.work(query_time)

    def order(call: fl.ServerCall) -> Steps:
        yield from call.work(order_time)
        yield from query()

    def page(call: fl.ServerCall) -> Steps:
        yield from call.work(page_time)
        yield from retry.call(apps.request)

    def servers(prefix: str, count: int, workers: int, handler: Callable[..., Steps]) -> list[Any]:
        hosts = [fl.Server(sim, f"{prefix}{number}", workers=workers) for number in range(count)]
        for host in hosts:
            host.endpoint(handler)
        return hosts

    apps = fl.LoadBalancer(sim, "apps", servers("app", 2, 8, order))
    retry = fl.Retry(sim, "retry", attempt_timeout=0.2, backoff=fl.exponential_backoff(0.05, cap=1))
    edge = fl.LoadBalancer(sim, "edge", servers("web", 3, 32, page))
    Workload(sim, "users", poisson(RATE), edge.request)
    fl.inject(sim, db, fl.SlowDown(factor=5, start=SLOW_FROM, duration=SLOW_FOR))
    return sim


def queue_and_cache(seed: int = SEED) -> Simulation:
    """Return a queue whose consumers read through a cache."""
    sim = Simulation(seed=seed)
    queue = fl.Queue(sim, "jobs")
    cache = fl.Cache(sim, "prices", ttl=5, max_size=200, single_flight=False)
    db = fl.Backend(sim, "db", concurrency=2, service_time=exponential(0.02))
    keys, times = sim.stream("keys"), sim.stream("times")

    def handle(message: fl.QueueMessage) -> Steps:
        yield from cache.call(db.request, key=message.body)
        yield draw(times, 0.04)

    fl.Consumer(sim, "workers", queue, handle, concurrency=8)
    Workload(sim, "users", poisson(RATE), lambda: queue.publish(int(1000 ** keys.random())))
    return sim


def redelivery(seed: int = SEED) -> Simulation:
    """Return a queue with three levels of importance, whose consumers fail every fifth time."""
    sim = Simulation(seed=seed)
    letters = fl.Queue(sim, "letters")
    queue = fl.Queue(sim, "jobs", max_deliveries=3, retry_delay=0.5, dead_letters=letters)
    keys, times = sim.stream("keys"), sim.stream("times")

    def handle(_message: fl.QueueMessage) -> Steps:
        yield draw(times, 0.04)
        if times.random() < 0.2:
            raise BackendError("the job failed")

    for number in range(3):
        fl.Consumer(sim, f"workers{number}", queue, handle, concurrency=2)
    Workload(sim, "users", poisson(RATE), lambda: queue.publish("", importance=keys.randrange(3)))
    return sim


class Gateway(fl.CustomService):
    """Holds one of its workers while it works and asks a database."""

    def __init__(self, sim: Simulation, db: fl.Backend) -> None:
        super().__init__(sim, "gateway")
        self.db, self.workers, self.times = db, sim.Resource(8), sim.stream("times")

    def request(self) -> Steps:
        with self.workers.request() as turn:
            yield turn
            yield from self.work(draw(self.times, 0.005))
            yield from self.db.request()


def own_service(seed: int = SEED) -> Simulation:
    """Return a service of one's own in front of a backend."""
    sim = Simulation(seed=seed)
    db = fl.Backend(sim, "db", concurrency=4, service_time=exponential(0.02))
    Workload(sim, "users", poisson(RATE), Gateway(sim, db).request)
    return sim


class Batcher(fl.CustomService):
    """Serves all waiting jobs together, once there are four, or after 50 ms."""

    def main(self) -> Steps:
        while True:
            batch = yield from self.wait_for_jobs(4, timeout=0.05)
            yield from self.work(0.01 + 0.002 * len(batch))
            for job in batch:
                job.finish()


def main_loop(seed: int = SEED) -> Simulation:
    """Return a service of one's own with a main loop."""
    sim = Simulation(seed=seed)
    Workload(sim, "users", poisson(RATE), Batcher(sim, "batcher").request)
    return sim


class Declaring(fl.CustomService):
    """Serves one job at a time, which is the worst case for ``jobs=``, and may declare it."""

    def __init__(self, sim: Simulation, *, declares: bool) -> None:
        super().__init__(sim, "encoder")
        self.declares, self.times = declares, sim.stream("times")

    def main(self) -> Steps:
        while True:
            job = (yield from self.wait_for_jobs())[0]
            jobs = [job] if self.declares else None
            yield from self.work(draw(self.times, 0.8 / RATE), jobs=jobs)
            job.finish()


def one_job_at_a_time(seed: int = SEED, *, declares: bool) -> Simulation:
    """Return a service of one's own that is 80 % busy."""
    sim = Simulation(seed=seed)
    Workload(sim, "users", poisson(RATE), Declaring(sim, declares=declares).request)
    return sim


def resource(seed: int = SEED) -> Simulation:
    """Return a plain SimPy resource in a workload."""
    sim = Simulation(seed=seed)
    desk, times = sim.Resource(3), sim.stream("times")

    def visit() -> Steps:
        with desk.request() as turn:
            yield turn
            yield draw(times, 0.024)

    Workload(sim, "users", poisson(RATE), visit)
    return sim
