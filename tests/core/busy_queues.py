"""Random queues with consumers, which take every way that a message can take."""

import hashlib
import random

from foundation_lab import BackendError, Consumer, Queue, Simulation, Workload, poisson

SEEDS = range(24)


def busy_queue(seed):
    """Return a simulation and its queue, with options, messages and crashes drawn from a seed."""
    sim, choose = Simulation(seed=seed), random.Random(seed).choice
    letters = Queue(sim, "letters", capacity=3, overflow=choose(["reject", "drop_oldest"]))
    jobs = Queue(
        sim,
        "jobs",
        capacity=choose([None, 4]),
        overflow=choose(["reject", "block", "drop_oldest"]),
        visibility_timeout=choose([None, 0.25, 30]),
        max_deliveries=choose([None, 2]),
        retry_delay=choose([0, 0.125]),
        ttl=choose([None, None, 0.5]),
        dead_letters=choose([None, letters]),
    )

    def handle(_message):
        yield choose([0, 0.125, 0.25, 0.375])
        sim.telemetry.emit("test.handled")
        if choose([True, False, False]):
            raise BackendError("it failed")

    def publish():
        options = [{}, {}, {"key": "a"}, {"importance": 1}, {"delay": 0.25}, {"ttl": 0.25}]
        return jobs.publish("job", **choose(options))

    first = Consumer(sim, "first", jobs, handle, concurrency=2, prefetch=choose([2, 3]))
    Consumer(sim, "second", jobs, handle)
    Workload(sim, "users", poisson(choose([6, 14])), publish)
    crashing = choose([first, jobs])
    for time, change in enumerate([crashing.kill, crashing.restart, jobs.pause, jobs.resume]):
        sim.call_at(2 + time / 2, change)
    return sim, jobs


def outcome(sim):
    """Run a simulation, and return the digests of its events and of the use of its resources."""
    sim.run(until=6)
    sim.check_invariants()
    uses = [(use.spans, use.counts, use.seconds) for use in sim.recording.facts.resources]
    return f"{sim.recording.digest} {hashlib.sha256(repr(uses).encode()).hexdigest()}"


def outcomes():
    return [outcome(busy_queue(seed)[0]) for seed in SEEDS]
