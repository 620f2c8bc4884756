"""Random models for `bottlenecks.py`, with one function for each shape.

Jobs arrive once per unit of time on average. A model gets the same arrivals and the same work
whichever of its capacities is doubled, and it times its jobs with a stopwatch of its own.
"""

from collections.abc import Callable, Generator
from dataclasses import dataclass
from functools import partial
from itertools import count
from statistics import fmean
from typing import Any

import simpy

import foundation_lab as fl
from foundation_lab.errors import RateLimited

END = 500

Steps = Generator[Any, Any, Any]
Stage = Callable[["Job"], Steps]


@dataclass
class Job:
    """A job; it has not `left` if it is unfinished, or was rejected."""

    number: int
    arrived: float
    left: float | None = None
    is_rejected: bool = False


class Model:
    """One run of a shape, in which the capacity named `doubled` is twice as large."""

    def __init__(self, shape: str, seed: int, doubled: str | None = None) -> None:
        self.stream = fl.Simulation(seed).stream
        self.draw, self.doubled = self.stream(shape), doubled
        self.is_regular = self.draw.random() < 0.3
        self.capacities: list[str] = []
        self.jobs: list[Job] = []
        self.env: Any = fl.Simulation(seed) if shape in OF_SERVICES else simpy.Environment()
        SHAPES[shape](self)
        self.env.run(until=END)

    @property
    def mean_stay(self) -> float:
        """The mean time in the system; an unfinished job counts until the end."""
        admitted = [job for job in self.jobs if not job.is_rejected]
        return fmean((END if job.left is None else job.left) - job.arrived for job in admitted)

    @property
    def output(self) -> int:
        """The number of finished jobs."""
        return sum(job.left is not None for job in self.jobs)

    def size(self, name: str, usual: Any) -> Any:
        """Return a capacity, and note it as one to double."""
        self.capacities.append(name)
        return 2 * usual if name == self.doubled else usual

    def named(self, name: str, part: Any) -> Any:
        part.name = name
        return part

    def times(self, name: str, mean: float) -> list[float]:
        """Return random lengths of time, with enough of them for any run."""
        draw = self.stream(f"times of {name}")
        if self.is_regular:
            return [mean * draw.uniform(0.5, 1.5) for _ in range(8 * END)]
        return [draw.expovariate(1 / mean) for _ in range(8 * END)]

    def loads(self, fewest: int, most: int) -> list[float]:
        """Return the utilisations that the stations would need; at least one is high."""
        others = self.draw.randint(fewest, most) - 1
        loads = [self.draw.uniform(0.7, 1.5), *(self.draw.uniform(0.2, 1) for _ in range(others))]
        self.draw.shuffle(loads)
        return loads

    def arrivals(self) -> list[Job]:
        time, gaps = 0.0, iter(self.times("arrivals", 1))
        while (time := time + next(gaps)) < END:
            self.jobs.append(Job(len(self.jobs), time))
        return self.jobs

    def finish(self, job: Job) -> Steps:
        job.left = self.env.now
        yield from ()

    def feed(self, first: Stage, *, one_by_one: bool = False) -> None:
        """Send the jobs to a stage, each in a process of its own unless `one_by_one`."""

        def source() -> Steps:
            for job in self.arrivals():
                yield self.env.timeout(max(job.arrived - self.env.now, 0))
                if one_by_one:
                    yield from first(job)
                else:
                    self.env.process(first(job))

        self.env.process(source())

    def supply(self, name: str, gap: float, deliver: Callable[[], Any]) -> None:
        def supplier() -> Steps:
            for time in self.times(name, gap):
                yield self.env.timeout(time)
                yield deliver()

        self.env.process(supplier())

    def desk(self, name: str, load: float, then: Stage, within: Stage | None = None) -> Stage:
        """Return a stage at a `Resource`; a job does `within` while it holds a slot."""
        slots = self.draw.randint(1, 3)
        desk = self.named(name, simpy.Resource(self.env, self.size(name, slots)))
        work = self.times(name, load * slots)

        def visit(job: Job) -> Steps:
            with desk.request() as turn:
                yield turn
                if within:
                    yield from within(job)
                yield self.env.timeout(work[job.number])
            yield from then(job)

        return visit

    def station(
        self,
        name: str,
        load: float,
        then: Stage,
        room: float = float("inf"),
        take: Callable[[simpy.Store], Steps] | None = None,
    ) -> Stage:
        """Return a stage at a `Store` with workers, which get each job with `take`."""
        workers = self.draw.randint(1, 2)
        store = self.named(name, simpy.Store(self.env, room))
        store.role = "queue"
        work = self.times(name, load * workers)

        def worker() -> Steps:
            while True:
                job = (yield from take(store)) if take else (yield store.get())
                yield self.env.timeout(work[job.number])
                yield from then(job)

        def enter(job: Job) -> Steps:
            yield store.put(job)

        for _ in range(self.size(name, workers)):
            self.env.process(worker())
        return enter

    def line(self, loads: list[float], then: Stage, prefix: str = "stage") -> Stage:
        """Return desks and stations in a row, of which none blocks another."""
        for number, load in enumerate(loads):
            build = self.draw.choice([self.desk, self.station])
            then = build(f"{prefix}_{number}", load, then)
            if build == self.desk:
                then = partial(self._in_a_process, then)
        return then

    def _in_a_process(self, stage: Stage, job: Job) -> Steps:
        self.env.process(stage(job))
        yield from ()

    def send_requests(self, call: Stage) -> None:
        jobs = iter(self.arrivals())

        def request() -> Steps:
            job = next(jobs)
            try:
                yield from call(job)
            except RateLimited:
                job.is_rejected = True
                raise

        fl.Workload(self.env, "web", fl.timestamps([job.arrived for job in self.jobs]), request)

    def backend(self, name: str, load: float) -> Stage:
        slots = self.draw.randint(1, 3)
        backend = fl.Backend(self.env, name, service_time=1, concurrency=self.size(name, slots))
        work = self.times(name, load * slots)
        return lambda job: backend.request(size=work[job.number])


def serial(model: Model) -> None:
    model.feed(model.line(model.loads(2, 5), model.finish))


def blocking(model: Model) -> None:
    """Stations with small buffers, so that a slow one blocks those before it."""
    then: Stage = model.finish
    for number, load in enumerate(model.loads(3, 5)):
        then = model.station(f"stage_{number}", load, then, model.draw.choice([1, 3, 10, 10_000]))
    model.feed(then, one_by_one=model.draw.random() < 0.5)


def assembly(model: Model) -> None:
    """A fitter joins each job with a part, of which a side line makes more than are needed."""
    draw, env = model.draw, model.env
    fitter, *others = model.loads(2, 5)
    parts = model.named("parts", simpy.Store(env, draw.choice([20, 10_000])))
    parts.role = "stock"
    gap = draw.uniform(0.5, 0.85)

    def deliver(part: Job) -> Steps:
        yield parts.put(part)

    side: Stage = deliver
    for number in range(draw.randint(0, 2)):
        side = model.station(f"side_{number}", draw.uniform(0.3, 0.85), side)
    numbers = count()
    model.supply("parts", gap, lambda: env.process(side(Job(next(numbers), env.now))))
    order, before = draw.choice(["job", "part", "both"]), draw.randint(0, len(others))

    def take(store: simpy.Store) -> Steps:
        if order == "part":
            yield parts.get()
        job = store.get()
        yield job & parts.get() if order == "both" else job
        if order == "job":
            yield parts.get()
        return job.value

    then = model.station("fitter", fitter, model.line(others[before:], model.finish), take=take)
    model.feed(model.line(others[:before], then, "early"))


def supplies(model: Model) -> None:
    """A desk needs goods for each job. They arrive, are ordered, or are baked in a shared oven."""
    draw, env = model.draw, model.env
    is_amount = draw.random() < 0.5
    shelf = model.named("shelf", simpy.Container(env) if is_amount else simpy.Store(env))
    shelf.role = "stock"
    gap = draw.uniform(0.6, 1.4)

    def take(_job: Job) -> Steps:
        yield shelf.get(1) if is_amount else shelf.get()

    def deliver() -> Any:
        return shelf.put(1 if is_amount else object())

    def buyer(least: int) -> Steps:
        for lead_time in model.times("orders", 10):
            while (shelf.level if is_amount else len(shelf.items)) > least:
                yield env.timeout(1)
            yield env.timeout(lead_time)
            for _ in range(50):
                yield deliver()

    origin = draw.choice(["outside", "orders", "oven"])
    if origin == "outside":
        model.supply("shelf", gap, deliver)
    elif origin == "orders":
        env.process(buyer(draw.randint(5, 30)))
    else:
        _bake(model, gap, deliver)
    loads = [draw.uniform(0.2, 1.1) for _ in range(draw.randint(1, 3))]
    model.feed(model.desk("counter", loads[0], model.line(loads[1:], model.finish), take))


def _bake(model: Model, mean_time: float, deliver: Callable[[], Any]) -> None:
    env = model.env
    oven = model.named("oven", simpy.Resource(env, model.size("oven", 1)))

    def baker(times: list[float]) -> Steps:
        for time in times:
            with oven.request() as turn:
                yield turn
                yield env.timeout(time)
            yield deliver()

    for number in range(3):
        env.process(baker(model.times(f"baker {number}", mean_time)))


def signals(model: Model) -> None:
    """A sender keeps a window of jobs under way, and reads receipts only if the window is full."""
    env, window = model.env, model.draw.randint(6, 30)
    receipts, under_way = model.named("receipts", simpy.Store(env)), set()

    def acknowledge(job: Job) -> Steps:
        under_way.remove(job.number)
        yield receipts.put("done")
        yield from model.finish(job)

    def send(job: Job) -> Steps:
        while len(under_way) >= window:
            yield receipts.get()
        under_way.add(job.number)
        yield from first(job)

    first = model.line([0.8 * load for load in model.loads(1, 3)], acknowledge)
    model.feed(send, one_by_one=True)


def borrowing(model: Model) -> None:
    """Jobs borrow an amount, or the room for one, while they use desks."""
    draw, env = model.draw, model.env
    loads = [draw.uniform(0.2, 1.1) for _ in range(draw.randint(1, 2))]
    is_room, pause = draw.random() < 0.5, draw.uniform(1, 10)
    capacity = model.size("memory", round(10 + 5 * (pause + 3 * sum(loads)) * draw.uniform(0.5, 2)))
    memory = model.named("memory", simpy.Container(env, capacity, 0 if is_room else capacity))
    borrow, give_back = (memory.put, memory.get) if is_room else (memory.get, memory.put)
    amounts = [draw.randint(1, 9) for _ in range(2 * END)]

    def leave(job: Job) -> Steps:
        yield give_back(amounts[job.number])
        yield from model.finish(job)

    def enter(job: Job) -> Steps:
        yield borrow(amounts[job.number])
        yield env.timeout(pause)
        yield from then(job)

    then: Stage = leave
    for number, load in enumerate(loads):
        then = model.desk(f"desk_{number}", load, then)
    model.feed(enter)


def breakdowns(model: Model) -> None:
    """A breakdown preempts the job of a machine, and lasts until the crew has repaired it."""
    draw, env = model.draw, model.env
    crew = model.named("crew", simpy.Resource(env, model.size("crew", 1)))
    repair = draw.uniform(1, 8)

    def break_down(machine: simpy.PreemptiveResource) -> Steps:
        repairs = iter(model.times(f"repair of {machine.name}", repair))
        for uptime in model.times(f"uptime of {machine.name}", 20):
            yield env.timeout(uptime)
            with machine.request(priority=0) as stop:
                yield stop
                with crew.request() as turn:
                    yield turn
                    yield env.timeout(next(repairs))

    def visit(machine: simpy.PreemptiveResource, work: list[float], then: Stage, job: Job) -> Steps:
        left = work[job.number]
        while left > 0:
            with machine.request(priority=1 + job.number, preempt=False) as turn:
                began = None
                try:
                    yield turn
                    began = env.now
                    yield env.timeout(left)
                    left = 0
                except simpy.Interrupt:
                    left -= 0 if began is None else env.now - began
        yield from then(job)

    then: Stage = model.finish
    for number, load in enumerate(model.loads(2, 4)):
        name = f"machine_{number}"
        machine = model.named(name, simpy.PreemptiveResource(env, model.size(name, 1)))
        env.process(break_down(machine))
        then = partial(visit, machine, model.times(name, 0.7 * load), then)
    model.feed(then)


def healthy(model: Model) -> None:
    """Lightly loaded stations, and a long delay for which a job needs none of them."""
    draw = model.draw
    delay = draw.uniform(5, 30)

    def travel(job: Job) -> Steps:
        yield model.env.timeout(delay)
        yield from first(job)

    first = model.line([draw.uniform(0.05, 0.4) for _ in range(draw.randint(1, 4))], model.finish)
    model.feed(travel)


def limiter(model: Model) -> None:
    """Requests wait for a rate limiter, or are rejected by it, and then use backends."""
    draw = model.draw
    rate, burst = model.size("limiter", 1 / draw.uniform(0.4, 1.3)), draw.randint(1, 10)
    gate = fl.RateLimiter(model.env, "limiter", lambda: fl.TokenBucket(rate=rate, capacity=burst))
    max_wait = draw.choice([0, 10, None])
    loads = [draw.uniform(0.1, 1.1) for _ in range(draw.randint(1, 2))]
    backends = [model.backend(f"db_{number}", load) for number, load in enumerate(loads)]

    def serve(job: Job) -> Steps:
        for backend in backends:
            yield from backend(job)
        yield from model.finish(job)

    model.send_requests(lambda job: gate.call(partial(serve, job), max_wait=max_wait))


def consumers(model: Model) -> None:
    """Requests use a backend and publish a message, whose consumers use another backend."""
    draw, sim = model.draw, model.env
    loads = model.loads(3, 3)
    api, db = model.backend("api", loads[0]), model.backend("db", loads[1])
    workers = draw.randint(2, 8)
    work = model.times("jobs", max(loads[2] * workers - 2 * loads[1], 0.1))
    jobs = fl.Queue(sim, "jobs", visibility_timeout=10 * END)

    def handle(message: Any) -> Steps:
        yield work[message.body.number]
        yield from db(message.body)
        yield from model.finish(message.body)

    def request(job: Job) -> Steps:
        yield from api(job)
        yield from jobs.publish(job)

    fl.Consumer(sim, "worker", jobs, handle, concurrency=model.size("jobs", workers))
    model.send_requests(request)


SHAPES = {
    shape.__name__: shape
    for shape in (
        *(serial, blocking, assembly, supplies, signals, borrowing, breakdowns, healthy),
        *(limiter, consumers),
    )
}
OF_SERVICES = ("limiter", "consumers")
