"""Random graphs of calls, whose true parents are noted by the code that makes the calls."""

import random
from contextlib import suppress
from functools import partial
from itertools import count

import pytest

import foundation_lab as fl
from foundation_lab.errors import BackendError, Rejected, ServiceDown


class Graph:
    """Every call goes to a new policy or endpoint, whose name identifies it in the recording."""

    def __init__(self, seed, unit=1.0):
        self.sim = sim = fl.Simulation(seed)
        self.random = draw = random.Random(seed)
        self.unit = unit
        self.parents = {}
        self.names = map("c{}".format, count())
        self.servers = [
            fl.Server(
                sim,
                f"s{number}",
                workers=draw.randint(1, 6),
                asynchronous=draw.random() < 0.3,
                queue_limit=draw.choice([None, 0, 2]),
                error_rate=draw.choice([0, 0.3]),
                abandoned=draw.choice(["dropped", "dropped", "served"]),
            )
            for number in range(4)
        ]
        for server in self.servers:
            sim.process(self.crashes(server))
            fault = draw.choice(
                [fl.faults.Pause(), fl.faults.Outage(), fl.faults.SlowDown(factor=2)]
            )
            fl.inject(sim, server, fault, when=fl.faults.Once(at=self.time(20), duration=3 * unit))
        for _ in range(12):
            sim.process(self.client())
        sim.telemetry.attach("invariants", "foundation.server.*", self.check, on_error="raise")
        sim.run_to_completion()

    def check(self, _record):
        assert [each for server in self.servers for each in server.violations()] == []

    def time(self, most):
        return self.random.randint(0, most) * self.unit

    def crashes(self, server):
        yield self.time(20)
        server.kill()
        yield self.time(2)
        server.restart()
        yield 500 * self.unit
        server.kill()  # ends requests that wait for each other's workers

    def client(self):
        yield self.time(20)
        name = next(self.names)
        self.parents[name] = None
        yield from fl.request(self.sim, name, partial(self.call, (name, None), 6))

    def call(self, parent, depth):
        sim, name = self.sim, next(self.names)
        self.parents[name] = parent
        if depth <= 0:
            return fl.Backend(sim, name, service_time=self.time(2), error_rate=0.2).request()
        if self.random.random() < 0.4:
            handler = partial(self.handle, (name, None), depth - 2)
            return self.random.choice(self.servers).endpoint(handler, name)()
        limit = self.time(4) + self.unit
        policy = self.random.choice(
            [
                partial(fl.Retry, max_attempts=2, backoff=fl.fixed_backoff(self.time(1))),
                partial(fl.Hedge, delay=self.time(2), max_attempts=3),
                partial(fl.Timeout, seconds=limit),
                partial(fl.Timeout, seconds=limit, unfinished_work="ghost"),
                partial(fl.CircuitBreaker, call_timeout=limit),
                partial(fl.Bulkhead, max_concurrent=1),
            ]
        )(sim, name)
        attempts = count(1) if policy.kind in {"retry", "hedge"} else iter([None])
        return policy.call(lambda: self.call((name, next(attempts)), depth - 1))

    def handle(self, own, depth, call):
        inner, work = partial(self.call, own, depth), partial(call.work, self.time(2))
        for step in self.random.choices(
            [inner, work, lambda: call.parallel(inner, work, inner)], k=2
        ):
            with suppress(*self.random.choice([(), (BackendError, Rejected, ServiceDown)])):
                yield from step()


@pytest.mark.parametrize("seed", range(12))
def test_every_parent_is_exact_and_no_worker_is_lost(seed):
    graph = Graph(seed)
    rows = graph.sim.recording.calls.to_dicts()
    names = {row["sequence"]: (row["operation"] or row["service"], row["attempt"]) for row in rows}
    found = {(names[row["sequence"]][0], names.get(row["parent"])) for row in rows}
    assert len(set(names.values())) == len(rows) > 50
    assert found == set(graph.parents.items())
    assert {(each.serving, each.waiting, each.ghosts) for each in graph.servers} == {(0, 0, 0)}


@pytest.mark.parametrize("seed", range(3))
def test_run_is_the_same_again_and_in_other_units_of_time(seed):
    recording = Graph(seed).sim.recording
    assert Graph(seed).sim.recording.digest == recording.digest
    assert Graph(seed, unit=0.001).sim.recording.counts == recording.counts
