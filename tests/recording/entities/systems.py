"""Random SimPy systems whose jobs keep their own stopwatches.

A job passes through a few stations. A station is a new process, or a store with workers. At each,
the job does some tasks, such as using a resource or forking.
"""

import math
import random
from collections import Counter
from dataclasses import dataclass, field
from functools import partial

import simpy

from foundation_lab import Simulation, lab

UNTIL = 150
ANYWHERE = ("delay", "resource", "pool", "container", "call", "fork", "preempt", "either", "nested")
OF_PROCESSES = (*ANYWHERE, "renege", "balk", "renege in a call")
STATIONS = ("process", "process", "workers", "finite workers", "dispatcher", "batch", "priority")


@dataclass(eq=False)
class Job:
    start: float
    end: float = math.inf
    first_end: float = math.inf
    outcome: tuple | None = None
    waits: Counter = field(default_factory=Counter)  # on its critical path, by stage
    put_at: float = 0.0

    def __lt__(self, other):
        return self.start < other.start


def named(name, generator):
    generator.__name__ = generator.__qualname__ = name
    return generator


class System:
    def __init__(self, seed):
        self.random = draw = random.Random(seed)
        self.jobs, self.items, self._names = [], [], 0
        self.warm_up = draw.choice([None, 20])
        with lab.record(warm_up=self.warm_up) as runs:
            self.env = Simulation() if seed % 5 == 0 else simpy.Environment()
            self.kinds = [draw.choice(STATIONS) for _ in range(draw.randint(1, 4))]
            self.rework = draw.choice([0, 0.2]) * (len(self.kinds) > 1)
            self.stations = [self._station(*each) for each in enumerate(self.kinds)]
            self.finished = self._new(simpy.Store) if draw.random() < 0.5 else None
            self._start_sources(draw.choice(["endless", "finite", "chained"]))
            self.env.run(until=UNTIL)
        self.recording = runs[0]

    def _new(self, cls, *arguments, **options):
        thing = cls(self.env, *arguments, **options)
        self._names += 1
        thing.name = f"{cls.__name__} {self._names}"
        return thing

    def _time(self, mean=0.7):
        return self.env.timeout(self.random.expovariate(1 / mean))

    # -- Arrivals --------------------------------------------------------------------------------

    def _start_sources(self, style):
        def arrive():
            self.jobs.append(job := Job(self.env.now))
            self.stations[0](job)

        def source(count, mean):
            for _ in range(count):
                yield self._time(mean)
                arrive()

        def chained():
            yield self._time(2)
            arrive()
            self.env.process(chained())

        sources = {
            "endless": [source(10**6, 2)],
            "finite": [source(15, 6) for _ in range(3)],
            "chained": [chained()],
        }
        for each in sources[style]:
            self.env.process(each)

    # -- Stations --------------------------------------------------------------------------------

    def _next_station(self, place, job, outcome):
        """Return what takes the job next; ``None`` if it leaves."""
        job.first_end = min(job.first_end, self.env.now)
        is_last = place == len(self.kinds) - 1
        if outcome is None and (not is_last or self.random.random() < self.rework):
            return self.stations[0 if is_last else place + 1]
        job.end, job.outcome = self.env.now, outcome or ("ok", None)
        return None if outcome or self.finished is None else self.finished.put

    def _station(self, place, kind):  # noqa: C901
        env, draw = self.env, self.random
        choices = OF_PROCESSES if kind in {"process", "dispatcher"} else ANYWHERE
        tasks = [self._task(draw.choice(choices)) for _ in range(draw.randint(1, 3))]

        def visit(jobs, records=()):
            waits, outcome = Counter(), None
            for task in tasks:
                outcome = outcome or (yield from task(waits))
            yield from () if outcome else [self._time(0.1)]
            for record in records:
                record[2] = env.now
            for job in jobs:
                job.waits.update(waits)
                if onward := self._next_station(place, job, outcome):
                    onward(job)

        def start(job, records=()):
            env.process(named(f"station {place}", visit([job], records)))

        if kind == "process":
            return start
        store = self._new(simpy.PriorityStore if kind == "priority" else simpy.Store)
        records = {}

        def put(job):
            self.items.append(record := [store.name, env.now, math.inf])
            records[job] = record
            store.put(simpy.PriorityItem(draw.randint(0, 2), job) if kind == "priority" else job)

        def worker():
            while kind != "finite workers" or env.now < UNTIL * 0.8:
                jobs = []
                for _ in range(3 if kind == "batch" else 1):
                    item = yield store.get()
                    jobs.append(item.item if kind == "priority" else item)
                own = [records[job] for job in jobs]
                for job in jobs:
                    job.waits[store.name] += env.now - records[job][1]
                if kind == "dispatcher":
                    start(jobs[0], own)
                else:
                    yield from visit(jobs, own)

        for _ in range(1 if kind in {"dispatcher", "batch"} else draw.randint(2, 3)):
            env.process(named(f"worker {place}", worker()))
        return put

    # -- Tasks: each adds to the waits, and returns the outcome if the job leaves ------------------

    def _task(self, kind):
        draw = self.random
        if kind in {"call", "renege in a call"}:
            inner = self._task("resource" if kind == "call" else "renege")
            return partial(self._call, inner, f"call {self._names}")
        if kind == "fork":
            branches = [self._task(draw.choice(["resource", "delay", "call"])) for _ in range(2)]
            return partial(self._fork, branches, f"branch {self._names}")
        if kind == "pool":
            pool = self._new(simpy.Store)
            for _ in range(2):
                pool.put(object())
            return partial(self._pool, pool)
        if kind == "container":
            return partial(self._container, self._new(simpy.Container, 10, init=10))
        if kind in {"either", "nested"}:
            both = [self._new(simpy.Resource), self._new(simpy.Resource)]
            return partial(getattr(self, f"_{kind}"), both, draw.random() < 0.5)
        cls = simpy.PreemptiveResource if kind == "preempt" else simpy.Resource
        return partial(getattr(self, f"_{kind}"), self._new(cls))

    def _wait(self, request, waits):
        began = self.env.now
        value = yield request
        waits[request.resource.name] += self.env.now - began
        return value

    def _delay(self, _resource, _waits):
        yield self._time()

    def _resource(self, resource, waits):
        with resource.request() as request:
            yield from self._wait(request, waits)
            yield self._time()

    def _nested(self, both, _variant, waits):
        with both[0].request() as request:
            yield from self._wait(request, waits)
            yield from self._resource(both[1], waits)

    def _pool(self, pool, waits):
        tool = yield from self._wait(pool.get(), waits)
        yield self._time(1.2)
        yield pool.put(tool)

    def _container(self, tank, waits):
        amount = self.random.randint(3, 8)
        yield from self._wait(tank.get(amount), waits)
        yield self._time()
        yield tank.put(amount)

    def _call(self, task, name, waits):
        return (yield self.env.process(named(name, task(waits))))

    def _fork(self, tasks, name, waits):
        logs = []

        def branch(task):
            yield from task(own := Counter())
            logs.append(own)

        yield self.env.all_of([self.env.process(named(name, branch(task))) for task in tasks])
        waits.update(logs[-1])

    def _either(self, both, cancels_at_once, waits):
        began = self.env.now
        with both[0].request() as first, both[1].request() as second:
            yield first | second
            winner, loser = (first, second) if first.triggered else (second, first)
            waits[winner.resource.name] += self.env.now - began
            if cancels_at_once and not loser.triggered:
                loser.cancel()
                loser.cancel = lambda: None
            yield self._time()

    def _preempt(self, resource, waits):
        left, priority = self.random.expovariate(1.4), self.random.randint(0, 2)
        while left > 0:
            with resource.request(priority=priority) as request:
                began = None
                try:
                    yield from self._wait(request, waits)
                    began = self.env.now
                    yield self.env.timeout(left)
                    left = 0
                except simpy.Interrupt:
                    left -= 0 if began is None else self.env.now - began

    def _renege(self, resource, waits):
        began = self.env.now
        with resource.request() as request:
            granted = yield request | self._time()
            waits[resource.name] += self.env.now - began
            if request not in granted:
                return "cancelled", "withdrawn"
            yield self._time(1.5)
        return None

    def _balk(self, resource, waits):
        # Only a job that has done nothing at this station can be seen to balk.
        if resource.count and not waits and self._has_just_started():
            return "rejected", "balked"
        return (yield from self._resource(resource, waits))

    def _has_just_started(self):
        target = self.env.active_process.target
        return type(target).__name__ == "Initialize"
