"""The models of `service_models.py` in plain SimPy, with a tuple in a log for each call.

They draw from the same random streams, so their work ends at the same times. There are also two
programs that are the same on both sides: a SimPy model, and an application with coroutines.
"""

from __future__ import annotations

import asyncio
from collections import OrderedDict
from itertools import count
from typing import TYPE_CHECKING, Any

import simpy
from service_models import RATE, SEED, SLOW_FOR, SLOW_FROM, draw

from foundation_lab import Simulation

if TYPE_CHECKING:
    import random

    from service_models import Steps


class Failed(Exception):
    """A call has failed."""


class ByHand:
    """Arrivals and a log.

    Attributes:
        ends: The time at which each piece of the model's main work has succeeded.
    """

    has_messages = False

    def __init__(self) -> None:
        self.env, self.stream = simpy.Environment(), Simulation(seed=SEED).stream
        self.log: list[tuple[Any, ...]] = []
        self.ends: list[float] = []

    def run(self, until: float) -> list[float]:
        self.env.process(self.arrive(self.stream("workload.users.arrivals")))
        self.env.run(until=until)
        return self.ends

    def request(self, number: int) -> Steps:
        raise NotImplementedError

    def arrive(self, stream: random.Random) -> Steps:
        for number in count(1):
            yield self.env.timeout(draw(stream, 1 / RATE))
            self.env.process(self.user(number))

    def user(self, number: int) -> Steps:
        began, outcome = self.env.now, "ok"
        try:
            yield from self.request(number)
        except Failed:
            outcome = "error"
        if outcome == "ok" and not self.has_messages:
            self.ends.append(self.env.now)
        self.log.append((self.env.now, number, "users", outcome, 0.0, self.env.now - began))

    def serve(self, name: str, workers: simpy.Resource, number: int, steps: Steps) -> Steps:
        env = self.env
        sent, wait, outcome = env.now, 0.0, "cancelled"
        try:
            with workers.request() as turn:
                yield turn
                wait = env.now - sent
                yield from steps
            outcome = "ok"
        except Failed:
            outcome = "error"
            raise
        finally:
            self.log.append((env.now, number, name, outcome, wait, env.now - sent))

    def work(self, stream: random.Random, mean: float) -> Steps:
        yield self.env.timeout(draw(stream, mean))


class Tiers(ByHand):
    def __init__(self) -> None:
        super().__init__()
        sizes = {"web0": 32, "web1": 32, "web2": 32, "app0": 8, "app1": 8, "db": 4}
        hosts = [
            (name, simpy.Resource(self.env, size), self.stream(f"server.{name}.work"))
            for name, size in sizes.items()
        ]
        self.webs, self.apps, self.db = hosts[:3], hosts[3:5], hosts[5]
        self.errors = self.stream("server.db.errors")
        self.web_turns, self.app_turns = count(), count()

    def request(self, number: int) -> Steps:
        name, workers, stream = self.webs[next(self.web_turns) % 3]
        return self.serve(name, workers, number, self.page(number, stream))

    def page(self, number: int, stream: random.Random) -> Steps:
        env = self.env
        yield env.timeout(draw(stream, 0.002))
        for attempt in range(3):
            began, call = env.now, env.process(self.attempt(number))
            yield call | env.timeout(0.2)
            outcome = call.value if call.triggered else "timeout"
            if call.is_alive:
                call.interrupt()
            self.log.append((env.now, number, "retry", outcome, 0.0, env.now - began))
            if outcome == "ok":
                return
            if attempt < 2:
                yield env.timeout(0.05 * 2**attempt)
        raise Failed

    def attempt(self, number: int) -> Steps:
        name, workers, stream = self.apps[next(self.app_turns) % 2]
        try:
            yield from self.serve(name, workers, number, self.order(number, stream))
        except (Failed, simpy.Interrupt):
            return "error"
        return "ok"

    def order(self, number: int, stream: random.Random) -> Steps:
        yield self.env.timeout(draw(stream, 0.005))
        yield from self.serve("db", self.db[1], number, self.query())

    def query(self) -> Steps:
        factor = 5 if SLOW_FROM <= self.env.now < SLOW_FROM + SLOW_FOR else 1
        yield self.env.timeout(draw(self.db[2], 0.008) * factor)
        if self.errors.random() < 0.01:
            raise Failed


class QueueAndCache(ByHand):
    has_messages = True

    def __init__(self) -> None:
        super().__init__()
        self.queue, self.db = simpy.Store(self.env), simpy.Resource(self.env, 2)
        self.cache: OrderedDict[int, float] = OrderedDict()
        self.keys, self.times = self.stream("keys"), self.stream("times")
        self.db_times = self.stream("backend.db.service_time")
        for _ in range(8):
            self.env.process(self.consume())

    def request(self, number: int) -> Steps:
        yield self.queue.put((number, int(1000 ** self.keys.random()), self.env.now))

    def consume(self) -> Steps:
        env, cache = self.env, self.cache
        while True:
            number, key, sent = yield self.queue.get()
            began = env.now
            if not (is_hit := cache.get(key, 0) > began):
                cache.pop(key, None)
                yield from self.serve("db", self.db, number, self.work(self.db_times, 0.02))
                cache[key] = env.now + 5
            cache.move_to_end(key)
            if len(cache) > 200:
                cache.popitem(last=False)
            outcome = "hit" if is_hit else "miss"
            self.log.append((env.now, number, "prices", outcome, 0.0, env.now - began))
            yield env.timeout(draw(self.times, 0.04))
            self.log.append((env.now, number, "jobs", "ok", began - sent, env.now - sent))
            self.ends.append(env.now)


class Redelivery(ByHand):
    has_messages = True

    def __init__(self) -> None:
        super().__init__()
        self.queue = simpy.PriorityStore(self.env)
        self.keys, self.times = self.stream("keys"), self.stream("times")
        for _ in range(6):
            self.env.process(self.consume())

    def request(self, number: int) -> Steps:
        yield self.queue.put((-self.keys.randrange(3), number, self.env.now, 1))

    def consume(self) -> Steps:
        env = self.env
        while True:
            urgency, number, sent, delivery = yield self.queue.get()
            began = env.now
            yield env.timeout(draw(self.times, 0.04))
            outcome = "error" if self.times.random() < 0.2 else "ok"
            self.log.append((env.now, number, "jobs", outcome, began - sent, env.now - sent))
            if outcome == "ok":
                self.ends.append(env.now)
            elif delivery < 3:
                env.process(self.put_back((urgency, number, sent, delivery + 1)))

    def put_back(self, message: tuple[Any, ...]) -> Steps:
        yield self.env.timeout(0.5)
        self.queue.put(message)


class OwnService(ByHand):
    def __init__(self) -> None:
        super().__init__()
        self.workers, self.db = simpy.Resource(self.env, 8), simpy.Resource(self.env, 4)
        self.times, self.db_times = self.stream("times"), self.stream("backend.db.service_time")

    def request(self, number: int) -> Steps:
        return self.serve("gateway", self.workers, number, self.pass_on(number))

    def pass_on(self, number: int) -> Steps:
        yield self.env.timeout(draw(self.times, 0.005))
        yield from self.serve("db", self.db, number, self.work(self.db_times, 0.02))


class MainLoop(ByHand):
    def __init__(self) -> None:
        super().__init__()
        self.jobs: list[simpy.Event] = []
        self.is_full = self.env.event()
        self.env.process(self.main())

    def request(self, number: int) -> Steps:
        began, answer = self.env.now, self.env.event()
        self.jobs.append(answer)
        if len(self.jobs) >= 4 and not self.is_full.triggered:
            self.is_full.succeed()
        yield answer
        self.log.append((self.env.now, number, "batcher", "ok", 0.0, self.env.now - began))

    def main(self) -> Steps:
        while True:
            if len(self.jobs) < 4:
                self.is_full = self.env.event()
                yield self.is_full | self.env.timeout(0.05)
            batch, self.jobs = self.jobs, []
            yield self.env.timeout(0.01 + 0.002 * len(batch))
            for answer in batch:
                answer.succeed()


class Resource(ByHand):
    def __init__(self) -> None:
        super().__init__()
        self.desk, self.times = simpy.Resource(self.env, 3), self.stream("times")

    def request(self, number: int) -> Steps:
        return self.serve("desk", self.desk, number, self.work(self.times, 0.024))


# -- Plain SimPy models, for `lab.record` ----------------------------------------------------------


def clinic(patients: int) -> list[float]:
    """Run a clinic with three resources; return the times at which patients leave it treated."""
    env, stream, ends = simpy.Environment(), Simulation(seed=SEED).stream("clinic"), []
    desk, doctors = simpy.Resource(env, 2), simpy.Resource(env, 4)
    nurses = simpy.PriorityResource(env, 3)

    def patient() -> Steps:
        with desk.request() as turn:
            yield turn
            yield env.timeout(draw(stream, 1.2))
        with nurses.request(priority=stream.randrange(3)) as turn:
            yield turn | env.timeout(15)
            if not turn.triggered:
                return
            yield env.timeout(draw(stream, 2.4))
        with doctors.request() as turn:
            yield turn
            yield env.timeout(draw(stream, 3))
        ends.append(env.now)

    def door() -> Steps:
        for _ in range(patients):
            yield env.timeout(draw(stream, 1))
            env.process(patient())

    env.process(door())
    env.run()
    return ends


def workshop(orders: int) -> list[float]:
    """Run a workshop with a store of orders and one of tools; return the ends of the orders."""
    env, stream, ends = simpy.Environment(), Simulation(seed=SEED).stream("workshop"), []
    inbox, tools = simpy.Store(env), simpy.Store(env)
    for tool in ("red", "green", "blue"):
        tools.put(tool)

    def customers() -> Steps:
        for number in range(orders):
            yield env.timeout(draw(stream, 1))
            yield inbox.put(number)

    def worker() -> Steps:
        while True:
            yield inbox.get()
            tool = yield tools.get()
            yield env.timeout(draw(stream, 2))
            yield tools.put(tool)
            ends.append(env.now)

    env.process(customers())
    for _ in range(4):
        env.process(worker())
    env.run()
    return ends


# -- An application with coroutines ----------------------------------------------------------------


async def application(requests: int, stream: random.Random) -> list[float]:
    """Serve requests with a pool, parallel calls, time limits and retries; return their ends."""
    clock, pool, ends = asyncio.get_running_loop().time, asyncio.Semaphore(12), []
    began = clock()

    async def fetch(seconds: float) -> None:
        async with pool:
            await asyncio.sleep(seconds)

    async def handle(plans: list[tuple[float, float]]) -> None:
        for attempt, plan in enumerate(plans):
            try:
                async with asyncio.timeout(0.12):
                    await asyncio.gather(*map(fetch, plan))
            except TimeoutError:
                await asyncio.sleep(0.05 * 2**attempt)
            else:
                ends.append(clock() - began)
                return

    async with asyncio.TaskGroup() as group:
        for _ in range(requests):
            await asyncio.sleep(draw(stream, 1 / RATE))
            group.create_task(handle([(draw(stream, 0.02), draw(stream, 0.03)) for _ in range(3)]))
    return ends


class JumpingLoop(asyncio.SelectorEventLoop):
    """The standard loop with a clock that jumps instead of waiting."""

    now = 0.0

    def __init__(self) -> None:
        super().__init__()
        self._selector.select = self.jump

    def jump(self, timeout: float) -> list[Any]:
        self.now += timeout
        return []

    def time(self) -> float:
        return self.now
