"""Random SimPy models of resources, stores and handovers, which keep their own log.

Jobs pass a line of stations. Each is a resource, a pool in a store, or a queue with workers. A job
may keep a bay from its arrival until its last station, and may be carried on by a new process.
"""

import random
from collections import defaultdict
from dataclasses import dataclass
from statistics import fmean

import simpy

from foundation_lab import lab

END = 600
ROLES = {"resource": None, "pool": "pool", "queue": "queue"}


class Stack(simpy.Store):
    def _do_get(self, event):
        if self.items:
            event.succeed(self.items.pop())


STORES = (simpy.Store, simpy.FilterStore, simpy.PriorityStore, Stack)


@dataclass
class Visit:
    asked: float
    served: float | None = None
    left: float | None = None


@dataclass(frozen=True)
class Station:
    name: str
    kind: str
    store: type
    size: int
    mean_work: float
    starts_a_process: bool


def stations_of(seed):
    """Return a bay or none, and stations of which one is far busier than the others."""
    draw = random.Random(seed)
    loads = [draw.uniform(0.9, 1.3), *(draw.uniform(0.2, 0.5) for _ in range(draw.randint(1, 3)))]
    draw.shuffle(loads)
    line = []
    for number, load in enumerate(loads):
        kind, size = draw.choice(list(ROLES)), draw.randint(1, 3)
        store, starts_a_process = draw.choice(STORES), draw.random() < 0.5
        line.append(Station(f"{kind}_{number}", kind, store, size, load * size, starts_a_process))
    # With twice as many bays as all stations have slots, the bays hardly limit the throughput.
    # With half of those that the work needs, they do.
    bays = draw.choice(
        [2 * sum(each.size for each in line), max(int(sum(each.mean_work for each in line) / 2), 1)]
    )
    kind = draw.choice(["resource", "pool", None])
    return kind and Station("bay", kind, draw.choice(STORES), bays, 0, starts_a_process=False), line


class Line:
    """A run of a random model, in which one station may have twice its size."""

    def __init__(self, seed, doubled=None):
        self.bay, self.line = stations_of(seed)
        self.stations = [*filter(None, [self.bay]), *self.line]
        self.log, self.stays = defaultdict(list), []
        self._draw = random.Random(seed)
        self._env = simpy.Environment()
        self._parts = {each.name: self._built(each, each.name == doubled) for each in self.stations}
        self._env.process(self._arrivals())
        self._env.run(until=END)

    @property
    def mean_stay(self):
        """The mean time of a job in the model; one that is still there counts until the end."""
        return fmean((END if stay.left is None else stay.left) - stay.asked for stay in self.stays)

    def _built(self, station, is_doubled):
        size = station.size * (2 if is_doubled else 1)
        part = (
            simpy.Resource(self._env, size)
            if station.kind == "resource"
            else station.store(self._env)
        )
        part.name, part.role = station.name, ROLES[station.kind]
        for number in range(size):
            if station.kind == "pool":
                part.put(number)
            elif station.kind == "queue":
                self._env.process(self._worker(part, self.line.index(station)))
        return part

    def _arrivals(self):
        while True:
            yield self._env.timeout(self._draw.expovariate(1))
            self.stays.append(Visit(self._env.now))
            work = [self._draw.expovariate(1 / station.mean_work) for station in self.line]
            job = {"stay": self.stays[-1], "work": work, "priority": self._draw.random()}
            self._env.process(self._enter(job))

    def _enter(self, job):
        if self.bay:
            job["bay"] = yield from self._acquire(self.bay)
        yield from self._go_on(job, 0)

    def _go_on(self, job, place):
        if place == len(self.line):
            job["stay"].left = self._env.now
            if self.bay:
                self._release(self.bay, *job["bay"])
        elif self.line[place].starts_a_process:
            self._env.process(self._visit(job, place))
        else:
            yield from self._visit(job, place)

    def _visit(self, job, place):
        station = self.line[place]
        if station.kind == "queue":
            job["visit"] = self._noted(station)
            yield self._parts[station.name].put(simpy.PriorityItem(job["priority"], job))
            return
        held = yield from self._acquire(station)
        yield self._env.timeout(job["work"][place])
        self._release(station, *held)
        yield from self._go_on(job, place + 1)

    def _worker(self, queue, place):
        while True:
            job = (yield queue.get()).item
            job["visit"].served = self._env.now
            yield self._env.timeout(job["work"][place])
            job["visit"].left = self._env.now
            self._env.process(self._go_on(job, place + 1))

    def _noted(self, station):
        self.log[station.name].append(Visit(self._env.now))
        return self.log[station.name][-1]

    def _acquire(self, station):
        part, visit = self._parts[station.name], self._noted(station)
        request = part.request() if station.kind == "resource" else part.get()
        item = yield request
        visit.served = self._env.now
        return visit, request if station.kind == "resource" else item

    def _release(self, station, visit, held):
        visit.left = self._env.now
        part = self._parts[station.name]
        (part.release if station.kind == "resource" else part.put)(held)


def recorded(seed):
    """Return a run of a random model, and its recording."""
    with lab.record() as runs:
        line = Line(seed)
    return line, runs[0]
