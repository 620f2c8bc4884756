"""Small plain SimPy models in which failures and journeys cannot be told from the events."""

import random

import simpy

from foundation_lab import telemetry


class Log:
    """The model's own record of each entity that leaves. If declared, it emits that as well."""

    def __init__(self, *, is_declared=False):
        self.is_declared, self.entities = is_declared, []

    def leave(self, env, since, *, is_ok=True):
        self.entities.append((env.now - since, is_ok))
        if self.is_declared:
            telemetry.emit("entity", duration=env.now - since, outcome="ok" if is_ok else "error")


def about(mean):
    return random.expovariate(1 / mean)


def source(env, mean, make):
    while True:
        yield env.timeout(about(mean))
        env.process(make())


def plain(log):
    env = simpy.Environment()
    desk = simpy.Resource(env, 2)

    def customer():
        since = env.now
        with desk.request() as turn:
            yield turn
            yield env.timeout(about(3))
        log.leave(env, since)

    env.process(source(env, 2, customer))
    return env


def renege(log):
    env = simpy.Environment()
    desk = simpy.Resource(env, 1)

    def customer():
        since = env.now
        with desk.request() as turn:
            got = yield turn | env.timeout(random.uniform(1, 3))
            if turn not in got:
                log.leave(env, since, is_ok=False)
                return
            yield env.timeout(about(2))
        log.leave(env, since)

    env.process(source(env, 2, customer))
    return env


def balk(log):
    env = simpy.Environment()
    desk = simpy.Resource(env, 1)

    def customer():
        since = env.now
        if len(desk.queue) >= 2:
            log.leave(env, since, is_ok=False)
            return
        with desk.request() as turn:
            yield turn
            yield env.timeout(about(2))
        log.leave(env, since)

    env.process(source(env, 2, customer))
    return env


def cache(log):
    env = simpy.Environment()
    db = simpy.Resource(env, 1)

    def lookup():
        since = env.now
        if random.random() < 0.8:
            log.leave(env, since)
            return
        with db.request() as turn:
            yield turn
            yield env.timeout(about(2))
        log.leave(env, since)

    env.process(source(env, 1, lookup))
    return env


def fallback(log):
    """Waits for a charger, else charges slowly at home: served either way."""
    env = simpy.Environment()
    charger = simpy.Resource(env, 1)

    def car():
        since = env.now
        with charger.request() as turn:
            got = yield turn | env.timeout(1)
            if turn in got:
                yield env.timeout(about(2))
                log.leave(env, since)
                return
        yield env.timeout(6)
        log.leave(env, since)

    env.process(source(env, 2, car))
    return env


def timer(log):
    env = simpy.Environment()

    def work():
        yield env.timeout(about(1))

    def request():
        since = env.now
        job = env.process(work())
        got = yield job | env.timeout(1)
        log.leave(env, since, is_ok=job in got)

    env.process(source(env, 1, request))
    return env


def timer_listed_last(log):
    env = simpy.Environment()

    def request():
        since = env.now
        a = env.timeout(about(1))
        deadline = env.timeout(1)
        got = yield a | deadline
        log.leave(env, since, is_ok=a in got)

    env.process(source(env, 1, request))
    return env


def timer_listed_first(log):
    env = simpy.Environment()

    def request():
        since = env.now
        a = env.timeout(about(1))
        deadline = env.timeout(1)
        got = yield deadline | a
        log.leave(env, since, is_ok=a in got)

    env.process(source(env, 1, request))
    return env


def recursive(log):
    env = simpy.Environment()
    routers = [simpy.Resource(env, 1) for _ in range(3)]

    def packet(hop=0):
        since = env.now
        with routers[hop].request() as turn:
            yield turn
            yield env.timeout(about(1))
        if hop < 2:
            yield env.process(packet(hop + 1))
        if hop == 0:
            log.leave(env, since)

    env.process(source(env, 2, packet))
    return env


def turned_away(log):
    env = simpy.Environment()
    lines = simpy.Resource(env, 2)

    def call():
        since = env.now
        with lines.request() as turn:
            yield turn
            yield env.timeout(about(3))
        log.leave(env, since)

    def callers():
        while True:
            yield env.timeout(about(1))
            if lines.count < lines.capacity:
                env.process(call())
            else:
                log.leave(env, env.now, is_ok=False)

    env.process(callers())
    return env


def balk_via_gate(log):
    env = simpy.Environment()
    gate = simpy.Resource(env, 1)
    bay = simpy.Resource(env, 2)

    def car():
        since = env.now
        with gate.request() as turn:
            yield turn
            yield env.timeout(0.1)
        if bay.count == bay.capacity:
            log.leave(env, since, is_ok=False)
            return
        with bay.request() as turn:
            yield turn
            yield env.timeout(about(3))
        log.leave(env, since)

    env.process(source(env, 1, car))
    return env


def timetable(log):
    env = simpy.Environment()
    doctor = simpy.Resource(env, 1)

    def patient(at):
        yield env.timeout(at)
        since = env.now
        with doctor.request() as turn:
            yield turn
            yield env.timeout(about(3))
        log.leave(env, since)

    for number in range(380):
        env.process(patient(5 * number))
    return env


def list_queue(log):
    env = simpy.Environment()
    waiting = []
    crane = simpy.Resource(env, 1)

    def ships():
        while True:
            yield env.timeout(about(4))
            waiting.append(env.now)

    def unload(since):
        with crane.request() as turn:
            yield turn
            yield env.timeout(about(3))
        log.leave(env, since)

    def dispatcher():
        while True:
            yield env.timeout(0.25)
            if waiting and not crane.count:
                env.process(unload(waiting.pop(0)))

    env.process(ships())
    env.process(dispatcher())
    return env


def feed(env, store, mean):
    while True:
        yield env.timeout(about(mean))
        yield store.put({"since": env.now})


def pipeline(log):
    env = simpy.Environment()
    raw, cut = simpy.Store(env), simpy.Store(env)

    def saw():
        while True:
            part = yield raw.get()
            yield env.timeout(about(1))
            yield cut.put(part)

    def drill():
        while True:
            part = yield cut.get()
            yield env.timeout(about(1))
            log.leave(env, part["since"])

    for process in (feed(env, raw, 2), saw(), drill()):
        env.process(process)
    return env


def pipeline_copy(log):
    """The same, but the first stage passes on an updated copy."""
    env = simpy.Environment()
    raw, cut = simpy.Store(env), simpy.Store(env)

    def saw():
        while True:
            part = yield raw.get()
            yield env.timeout(about(1))
            yield cut.put({**part, "cut": True})

    def drill():
        while True:
            part = yield cut.get()
            yield env.timeout(about(1))
            log.leave(env, part["since"])

    for process in (feed(env, raw, 2), saw(), drill()):
        env.process(process)
    return env


def worker_break(log):
    env = simpy.Environment()
    jobs = simpy.Store(env)

    def worker():
        while True:
            part = yield jobs.get()
            yield env.timeout(about(1))
            log.leave(env, part["since"])
            yield env.timeout(2)

    env.process(feed(env, jobs, 8))
    env.process(worker())
    return env


def scrap(log):
    env = simpy.Environment()
    jobs = simpy.Store(env)

    def inspector():
        while True:
            part = yield jobs.get()
            yield env.timeout(about(1))
            log.leave(env, part["since"], is_ok=random.random() > 0.3)

    env.process(feed(env, jobs, 2))
    env.process(inspector())
    return env


def fuel(log):
    env = simpy.Environment()
    pump = simpy.Resource(env, 2)
    tank = simpy.Container(env, 200, init=200)

    def car():
        since = env.now
        with pump.request() as turn:
            yield turn
            yield tank.get(25)
            yield env.timeout(2)
        log.leave(env, since)

    def truck():
        yield env.timeout(30)
        yield tank.put(tank.capacity - tank.level)

    def control():
        while True:
            if tank.level < 60:
                yield env.process(truck())
            yield env.timeout(1)

    env.process(control())
    env.process(source(env, 12, car))
    return env


def carwash(log):
    env = simpy.Environment()
    machine = simpy.Resource(env, 2)

    def wash():
        yield env.timeout(5)

    def car():
        since = env.now
        with machine.request() as turn:
            yield turn
            yield env.process(wash())
        log.leave(env, since)

    env.process(source(env, 3.5, car))
    return env


def cinema(log):
    env = simpy.Environment()
    counter = simpy.Resource(env, 1)
    sold_out = env.event()
    seats = [300]

    def visitor():
        since = env.now
        with counter.request() as turn:
            got = yield turn | sold_out
            if turn not in got:
                log.leave(env, since, is_ok=False)
                return
            number = random.randint(1, 6)
            if seats[0] < number:
                yield env.timeout(0.5)
                log.leave(env, since, is_ok=False)
                return
            seats[0] -= number
            if seats[0] < 2 and not sold_out.triggered:
                sold_out.succeed()
            yield env.timeout(1)
        log.leave(env, since)

    def arrivals():
        while not sold_out.triggered:
            yield env.timeout(about(0.9))
            env.process(visitor())

    env.process(arrivals())
    return env


def shop(log):
    """Machines break; the repairer has other jobs, which resume after preemption."""
    env = simpy.Environment()
    fitter = simpy.PreemptiveResource(env, 1)

    def machine():
        while True:
            yield env.timeout(about(60))
            since = env.now
            with fitter.request(priority=1) as turn:
                yield turn
                yield env.timeout(5)
            log.leave(env, since)

    def chores():
        while True:
            left = 10
            while left:
                with fitter.request(priority=2) as turn:
                    yield turn
                    began = env.now
                    try:
                        yield env.timeout(left)
                        left = 0
                    except simpy.Interrupt:
                        left -= env.now - began

    for _ in range(4):
        env.process(machine())
    env.process(chores())
    return env


def cable(log):
    """A message is delayed by a process, and then received from a store."""
    env = simpy.Environment()
    wire = simpy.Store(env)

    def delay(message):
        yield env.timeout(10)
        wire.put(message)

    def sender():
        while True:
            yield env.timeout(5)
            env.process(delay({"since": env.now}))

    def receiver():
        while True:
            message = yield wire.get()
            log.leave(env, message["since"])

    env.process(sender())
    env.process(receiver())
    return env


def dual_queue(log):
    """Joins two queues and takes whichever comes first."""
    env = simpy.Environment()
    left, right = simpy.Resource(env, 1), simpy.Resource(env, 1)

    def shopper():
        since = env.now
        a, b = left.request(), right.request()
        got = yield a | b
        won, lost = (a, b) if a in got else (b, a)
        lost.cancel()
        lost.resource.release(lost)
        yield env.timeout(about(3))
        won.resource.release(won)
        log.leave(env, since)

    env.process(source(env, 2, shopper))
    return env


def optional_step(log):
    """An awaited step that most entities skip."""
    env = simpy.Environment()
    desk, scanner = simpy.Resource(env, 2), simpy.Resource(env, 1)

    def screening():
        if random.random() < 0.2:
            with scanner.request() as turn:
                yield turn
                yield env.timeout(about(3))

    def traveller():
        since = env.now
        with desk.request() as turn:
            yield turn
            yield env.timeout(about(2))
        yield env.process(screening())
        log.leave(env, since)

    env.process(source(env, 2, traveller))
    return env


MODELS = [
    plain, renege, balk, carwash, fuel, cinema, shop, cable, pipeline, dual_queue, cache,
    optional_step, fallback, timer, timer_listed_last, timer_listed_first, recursive, turned_away,
    balk_via_gate, timetable, list_queue, pipeline_copy, worker_break, scrap,
]  # fmt: skip
