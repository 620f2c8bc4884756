"""Awkward models that end with open work. Their labels, healthy or broken, are model-labelled."""

# lab: allow-sleep-in-file the sleeps are virtual
import asyncio
import random
import uuid
from functools import partial

import simpy

import foundation_lab as fl
from foundation_lab import telemetry
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network

MODELS = {}


def model(until, *, is_healthy, lengths=10, endless=None, unserved=None, **limits):
    """Register a model, with the limits of its gate and the run lengths that show its truth.

    The `endless` stream never ends by design, so it has no failures. Nothing serves the last
    work of the `unserved` stream, by design: it may count as lost, or not at all.
    """

    def register(function):
        MODELS[function.__name__] = {
            "function": function,
            "until": until,
            "is_healthy": is_healthy,
            "lengths": lengths,
            "endless": endless,
            "unserved": unserved,
            "limits": limits or {"error_rate": "1%"},
        }
        return function

    return register


healthy, broken = partial(model, is_healthy=True), partial(model, is_healthy=False)


def web(sim, rate=2):
    db = fl.Backend(sim, "db", concurrency=4, service_time=fl.exponential(0.05))
    fl.Workload(sim, "web", fl.poisson(rate), db.request)
    return db


# -- Healthy: no fault, no lasting overload, nothing lost --


@healthy(300, lengths=30)
def websockets(seed=1):
    """Connections last mean 10 min, plain wait in request."""
    sim = fl.Simulation(seed)
    web(sim)
    draws = sim.stream("d")

    def connection():
        yield draws.expovariate(1 / 600)

    fl.Workload(sim, "ws", fl.poisson(0.5), connection)
    return sim


@healthy(300, lengths=30)
def websockets_server(seed=1):
    sim = fl.Simulation(seed)
    web(sim)
    draws = sim.stream("d")
    service = fl.Server(sim, "gw", workers=None)

    @service.endpoint
    def connection(call):
        for _ in range(int(draws.expovariate(1 / 20)) + 1):
            yield 30
            yield from call.work(0.001)

    fl.Workload(sim, "ws", fl.poisson(0.5), connection)
    return sim


@healthy(300, lengths=30)
def websockets_backend(seed=1):
    sim = fl.Simulation(seed)
    web(sim)
    service = fl.Backend(sim, "gw", concurrency=10000, service_time=fl.exponential(600))
    fl.Workload(sim, "ws", fl.poisson(0.5), service.request)
    return sim


@healthy(600)
def video_calls(seed=1):
    """Mostly short, some 1h."""
    sim = fl.Simulation(seed)
    draws = sim.stream("d")
    db = fl.Backend(sim, "db", concurrency=8, service_time=0.01)

    def call():
        for _ in range(360 if draws.random() < 0.05 else 3):
            yield from db.request()
            yield 10

    fl.Workload(sim, "calls", fl.poisson(0.3), call)
    return sim


@healthy(600)
def export_multi_step(seed=1):
    """Hourly-long export making steady progress."""
    sim = fl.Simulation(seed)
    db = web(sim)

    def export():
        for _ in range(4000):
            yield from db.request()
            yield 0.5

    fl.Workload(sim, "export", fl.timestamps([10]), export)
    return sim


@healthy(600)
def long_job_backend(seed=1):
    sim = fl.Simulation(seed)
    web(sim)
    backend = fl.Backend(sim, "etl", service_time=3600)
    fl.Workload(sim, "export", fl.timestamps([10]), backend.request)
    return sim


@healthy(600)
def nightly_batch(seed=1):
    sim = fl.Simulation(seed)
    web(sim)
    backend = fl.Backend(sim, "etl", concurrency=4, service_time=fl.exponential(5))
    fl.Workload(sim, "batch", fl.timestamps([500] * 200), backend.request, max_in_flight=4)
    return sim


@healthy(600)
def big_batch(seed=1):
    sim = fl.Simulation(seed)
    web(sim)
    backend = fl.Backend(sim, "etl", concurrency=4, service_time=fl.exponential(10))
    fl.Workload(sim, "batch", fl.timestamps([300] * 1000), backend.request, max_in_flight=4)
    return sim


@healthy(600)
def delayed_reminders(seed=1):
    sim = fl.Simulation(seed)
    queue = fl.Queue(sim, "reminders")
    mail = fl.Backend(sim, "mail", concurrency=4, service_time=0.03)
    fl.Consumer(sim, "mailer", queue, lambda _: mail.request())
    fl.Workload(sim, "web", fl.poisson(2), lambda: queue.publish("x", delay=3600))
    return sim


@healthy(600)
def mixed_delay(seed=1):
    sim = fl.Simulation(seed)
    queue = fl.Queue(sim, "jobs")
    mail = fl.Backend(sim, "mail", concurrency=4, service_time=0.03)
    draws = sim.stream("d")
    fl.Consumer(sim, "mailer", queue, lambda _: mail.request())
    fl.Workload(
        sim,
        "web",
        fl.poisson(2),
        lambda: queue.publish("x", delay=900 if draws.random() < 0.2 else 0),
    )
    return sim


@healthy(600)
def short_delay(seed=1):
    sim = fl.Simulation(seed)
    queue = fl.Queue(sim, "jobs")
    mail = fl.Backend(sim, "mail", concurrency=4, service_time=0.03)
    fl.Consumer(sim, "mailer", queue, lambda _: mail.request())
    fl.Workload(sim, "web", fl.poisson(2), lambda: queue.publish("x", delay=60))
    return sim


@healthy(1000)
def cron_consumer(seed=1):
    """Consumer wakes every 5 min."""
    sim = fl.Simulation(seed)
    queue = fl.Queue(sim, "jobs")
    mail = fl.Backend(sim, "mail", concurrency=4, service_time=0.03)
    consumer = fl.Consumer(sim, "mailer", queue, lambda _: mail.request(), concurrency=0)

    def cron():
        while True:
            yield sim.timeout(280)
            consumer.resize(4)
            yield sim.timeout(20)
            consumer.resize(0)

    sim.process(cron())
    fl.Workload(sim, "web", fl.poisson(1), lambda: queue.publish("x"))
    return sim


@healthy(1000)
def bus_timetable(seed=1):
    sim = fl.Simulation(seed)
    trip = {"next": sim.event()}

    def bus():
        while True:
            yield sim.timeout(300)
            departure, trip["next"] = trip["next"], sim.event()
            departure.succeed()

    sim.process(bus())

    def ride():
        yield trip["next"]
        yield 20

    fl.Workload(sim, "riders", fl.poisson(0.5), ride)
    return sim


@healthy(1000, unserved="riders")
def finite_timetable(seed=1):
    sim = fl.Simulation(seed)
    trip = {"next": sim.event()}

    def bus():
        for _ in range(3):
            yield sim.timeout(300)
            departure, trip["next"] = trip["next"], sim.event()
            departure.succeed()

    sim.process(bus())

    def ride():
        yield trip["next"]
        yield 20

    fl.Workload(sim, "riders", fl.poisson(0.5), ride)
    return sim


@healthy(300)
def size_batcher(seed=1):
    """Flush when 50 are waiting."""
    sim = fl.Simulation(seed)

    class Batcher(fl.CustomService):
        def main(self):
            while True:
                jobs = (yield from self.wait_for_jobs(50))[:50]
                yield from self.work(0.5, jobs=jobs)
                for job in jobs:
                    job.finish()

    fl.Workload(sim, "writes", fl.poisson(1), Batcher(sim, "batcher").request)
    return sim


@healthy(300)
def closed_users(seed=1):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", service_time=fl.exponential(0.1))
    fl.ClosedLoop(sim, "users", users=100, think_time=fl.exponential(1), call=db.request)
    return sim


@healthy(300)
def closed_long_poll(seed=1):
    sim = fl.Simulation(seed)
    draws = sim.stream("d")

    def poll():
        yield min(draws.expovariate(1 / 20), 60)

    fl.ClosedLoop(sim, "pollers", users=50, call=poll)
    return sim


@healthy(300, endless="subscribers")
def closed_sse(seed=1):
    """Each user holds one stream for the whole test."""
    sim = fl.Simulation(seed)
    db = web(sim)

    def sse():
        while True:
            yield 15
            yield from db.request()

    fl.ClosedLoop(sim, "subscribers", users=20, call=sse)
    return sim


@healthy(300)
def ramp_users(seed=1):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", concurrency=4, service_time=fl.exponential(0.2))
    fl.ClosedLoop(
        sim, "users", users=1, stages=[(300, 60)], think_time=fl.exponential(3), call=db.request
    )
    return sim


@healthy(300, lengths=100)
def pareto_jobs(seed=1):
    sim = fl.Simulation(seed)
    backend = fl.Backend(
        sim, "db", concurrency=200, service_time=fl.lognormal(median=0.5, sigma=2.5)
    )
    fl.Workload(sim, "web", fl.poisson(2), backend.request)
    return sim


@healthy(600, lengths=26)
def human_approval(seed=1):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", concurrency=4, service_time=0.02)
    draws = sim.stream("d")

    def order():
        yield from db.request()
        if draws.random() < 0.03:
            yield 4 * 3600
        yield from db.request()

    fl.Workload(sim, "orders", fl.poisson(2), order)
    return sim


@healthy(600)
def transcode_consumer(seed=1):
    sim = fl.Simulation(seed)
    queue = fl.Queue(sim, "videos", visibility_timeout=None)
    draws = sim.stream("d")

    def handle(message):
        yield 3000 if draws.random() < 0.1 else 20

    fl.Consumer(sim, "encoder", queue, handle, concurrency=200)
    fl.Workload(sim, "web", fl.poisson(0.3), lambda: queue.publish("x"))
    return sim


@healthy(300)
def sessions_m(seed=1):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", concurrency=4, service_time=fl.exponential(0.05))
    fl.Sessions(
        sim,
        "visitors",
        fl.poisson(0.5),
        [("home", db.request), ("cart", db.request), ("pay", db.request)],
        think_time=fl.exponential(200),
    )
    return sim


@healthy(300)
def priority_bg(seed=1):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", service_time=fl.exponential(0.1), discipline=fl.Priority())
    fl.Workload(sim, "web", fl.poisson(6), lambda: db.request(priority=0))
    fl.Workload(sim, "reindex", fl.timestamps([250] * 500), lambda: db.request(priority=1))
    return sim


@healthy(300)
def busy_mm1(seed=1):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", service_time=fl.exponential(0.1))
    fl.Workload(sim, "web", fl.poisson(9.3), db.request)
    return sim


@healthy(300)
def lifo(seed=1):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", service_time=fl.exponential(0.1), discipline=fl.Lifo())
    fl.Workload(sim, "web", fl.poisson(8.5), db.request)
    return sim


@healthy(600)
def matchmaking(seed=1):
    sim = fl.Simulation(seed)
    wait = {}
    draws = sim.stream("d")

    def play():
        level = draws.randrange(40)
        if level in wait:
            wait.pop(level).succeed()
            yield 1
        else:
            wait[level] = sim.event()
            yield wait[level]
            yield 1

    fl.Workload(sim, "players", fl.poisson(1), play)
    return sim


@healthy(300, unserved="audit")
def audit_topic(seed=1):
    """A queue with no consumer in the model."""
    sim = fl.Simulation(seed)
    queue = fl.Queue(sim, "audit")
    db = fl.Backend(sim, "db", concurrency=4, service_time=0.02)

    def order():
        yield from db.request()
        yield from queue.publish("x")

    fl.Workload(sim, "web", fl.poisson(2), order)
    return sim


@healthy(300)
def votes(seed=1):
    sim = fl.Simulation(seed)
    agents = AgentRegistry(sim, network=Network(sim, latency=0.02))
    team = [agents.register(name).name for name in "abc"]
    Coordinator(sim, agents).repeat(
        team, MajorityVote("q", ["y", "n"], ballot=lambda _: "y"), interval=5, timeout=2
    )
    return sim


@healthy(600, endless="replication")
def span_daemon(seed=1):
    """Background worker wrapped in a span."""
    sim = fl.Simulation(seed)
    db = web(sim)

    def daemon():
        with telemetry.span("replication"):
            while True:
                yield sim.timeout(5)
                yield from db.request()

    sim.process(daemon())
    return sim


@healthy(600)
def ps_downloads(seed=1):
    sim = fl.Simulation(seed)
    draws = sim.stream("d")
    link = fl.ProcessorSharing(sim, "link", service_time=1, cores=50)
    fl.Workload(
        sim, "dl", fl.poisson(1), lambda: link.request(size=3000 if draws.random() < 0.02 else 1)
    )
    return sim


@healthy(300)
def backend_bimodal(seed=1):
    sim = fl.Simulation(seed)
    draws = sim.stream("d")
    backend = fl.Backend(sim, "ci", service_time=1, concurrency=100)
    fl.Workload(
        sim,
        "builds",
        fl.poisson(1),
        lambda: backend.request(size=1800 if draws.random() < 0.03 else 5),
    )
    return sim


@healthy(300)
def server_bimodal(seed=1):
    sim = fl.Simulation(seed)
    draws = sim.stream("d")
    service = fl.Server(sim, "ci", workers=100)

    @service.endpoint
    def build(call):
        yield from call.work(1800 if draws.random() < 0.03 else 5)

    fl.Workload(sim, "builds", fl.poisson(1), build)
    return sim


@healthy(300)
def async_calls(seed=1):
    sim = fl.Simulation(seed)
    draws = sim.stream("d")

    async def go():
        await asyncio.sleep(draws.expovariate(1 / 30))

    fl.Workload(sim, "chat", fl.poisson(1), go)
    return sim


@healthy(480, **{"visit.error_rate": "1%"})
def simpy_ward(seed=1):
    env = simpy.Environment()
    beds = simpy.Resource(env, 200)

    def patient():
        with telemetry.span("visit"), beds.request() as turn:
            yield turn
            yield env.timeout(2000 if random.random() < 0.05 else random.expovariate(1 / 20))

    def arrivals():
        while True:
            yield env.timeout(random.expovariate(1))
            env.process(patient())

    env.process(arrivals())
    return env


@healthy(480, **{"visit.error_rate": "1%", "visit.p95": 200})
def simpy_clinic(seed=1):
    env = simpy.Environment()
    nurses = simpy.Resource(env, 3)

    def patient():
        with telemetry.span("visit"), nurses.request() as turn:
            yield turn
            yield env.timeout(random.expovariate(1 / 10))

    def arrivals():
        while True:
            yield env.timeout(random.expovariate(1 / 4))
            env.process(patient())

    env.process(arrivals())
    return env


@healthy(1000, **{"trip.error_rate": "1%"})
def simpy_ferry(seed=1):
    env = simpy.Environment()
    trip = {"next": env.event()}

    def ferry():
        while True:
            yield env.timeout(360)
            departure, trip["next"] = trip["next"], env.event()
            departure.succeed()

    def car():
        with telemetry.span("trip"):
            yield trip["next"]
            yield env.timeout(30)

    def arrivals():
        while True:
            yield env.timeout(random.expovariate(1 / 3))
            env.process(car())

    env.process(arrivals())
    env.process(ferry())
    return env


@healthy(600)
def late_start(seed=1):
    """Sale opens at t=900, people queue in a waiting room."""
    sim = fl.Simulation(seed)
    db = web(sim)
    opened = sim.timeout(900)

    def buy():
        yield opened
        yield from db.request()

    fl.Workload(sim, "fans", fl.poisson(0.3), buy)
    return sim


# -- Broken: work is lost, or a limit is truly missed --


@broken(300, lengths=30, **{"ws.p99": 900, "ws.p50": 300})
def ws_latency(seed=1):
    """True p50 416, p99 2763."""
    sim = fl.Simulation(seed)
    service = fl.Backend(sim, "gw", concurrency=10000, service_time=fl.exponential(600))
    fl.Workload(sim, "ws", fl.poisson(0.5), service.request)
    return sim


@broken(300, lengths=30, **{"ws.p99": 900, "ws.p50": 300})
def ws_latency_plain(seed=1):
    sim = fl.Simulation(seed)
    draws = sim.stream("d")

    def connection():
        yield draws.expovariate(1 / 600)

    fl.Workload(sim, "ws", fl.poisson(0.5), connection)
    return sim


@broken(600)
def dead_consumer_delayed(seed=1):
    sim = fl.Simulation(seed)
    queue = fl.Queue(sim, "jobs")
    mail = fl.Backend(sim, "mail", concurrency=4, service_time=0.03)
    consumer = fl.Consumer(sim, "mailer", queue, lambda _: mail.request())
    fl.inject(sim, consumer, fl.Crash(), when=fl.Once(at=300))
    fl.Workload(sim, "web", fl.poisson(2), lambda: queue.publish("x", delay=5))
    return sim


@broken(600)
def poison_retry(seed=1):
    """10% poison, retried forever with delay."""
    sim = fl.Simulation(seed)
    queue = fl.Queue(sim, "jobs", retry_delay=10)
    draws = sim.stream("d")

    def handle(message):
        yield 0.01
        if message.body:
            raise fl.ServiceError("bad")

    fl.Consumer(sim, "w", queue, handle, concurrency=4)
    fl.Workload(sim, "web", fl.poisson(1), lambda: queue.publish(draws.random() < 0.1))
    return sim


@broken(600)
def poison_backoff(seed=1):
    sim = fl.Simulation(seed)
    queue = fl.Queue(sim, "jobs", retry_delay=fl.exponential_backoff(1))
    draws = sim.stream("d")

    def handle(message):
        yield 0.01
        if message.body:
            raise fl.ServiceError("bad")

    fl.Consumer(sim, "w", queue, handle, concurrency=4)
    fl.Workload(sim, "web", fl.poisson(1), lambda: queue.publish(draws.random() < 0.1))
    return sim


@broken(300)
def leak_among_long(seed=1):
    """10% never end; the others take exp(60)."""
    sim = fl.Simulation(seed)
    draws = sim.stream("d")

    def job():
        if draws.random() < 0.1:
            yield sim.event()
        yield draws.expovariate(1 / 60)

    fl.Workload(sim, "jobs", fl.poisson(1), job)
    return sim


@broken(300)
def leak_among_longer(seed=1):
    sim = fl.Simulation(seed)
    draws = sim.stream("d")

    def job():
        if draws.random() < 0.2:
            yield sim.event()
        yield draws.uniform(100, 200)

    fl.Workload(sim, "jobs", fl.poisson(1), job)
    return sim


@broken(300)
def leak_among_longest(seed=1):
    sim = fl.Simulation(seed)
    draws = sim.stream("d")

    def job():
        if draws.random() < 0.3:
            yield sim.event()
        yield draws.uniform(200, 280)

    fl.Workload(sim, "jobs", fl.poisson(1), job)
    return sim


@broken(300)
def lostresp_long(seed=1):
    sim = fl.Simulation(seed)
    backend = fl.Backend(sim, "render", concurrency=1000, service_time=fl.uniform(100, 200))
    fl.inject(sim, backend, fl.LostResponse(probability=0.2), when=fl.Once(at=0))
    fl.Workload(sim, "jobs", fl.poisson(1), backend.request)
    return sim


@broken(300)
def deadlock(seed=1):
    sim = fl.Simulation(seed)
    first = fl.Bulkhead(sim, "a", max_concurrent=1, max_wait=None)
    second = fl.Bulkhead(sim, "b", max_concurrent=1, max_wait=None)
    draws = sim.stream("d")

    def work():
        yield 0.02

    def job():
        outer, inner_lock = (
            (first, second) if sim.now < 280 or draws.random() < 0.5 else (second, first)
        )

        def inner():
            yield 0.1
            yield from inner_lock.call(work)

        yield from outer.call(inner)

    fl.Workload(sim, "web", fl.poisson(5), job)
    return sim


@broken(300)
def pool_leak(seed=1):
    sim = fl.Simulation(seed)
    pool = simpy.Resource(sim, 10)
    draws = sim.stream("d")

    def job():
        turn = pool.request()
        yield turn
        yield 0.05
        if draws.random() > 0.012:
            pool.release(turn)

    fl.Workload(sim, "web", fl.poisson(4), job)
    return sim


@broken(1000)
def bus_driver_dies(seed=1):
    sim = fl.Simulation(seed)
    trip = {"next": sim.event()}

    def bus():
        while sim.now < 550:
            yield sim.timeout(300)
            departure, trip["next"] = trip["next"], sim.event()
            departure.succeed()

    sim.process(bus())

    def ride():
        yield trip["next"]
        yield 20

    fl.Workload(sim, "riders", fl.poisson(0.5), ride)
    return sim


@broken(300)
def flusher_crash(seed=1):
    sim = fl.Simulation(seed)

    class Batcher(fl.CustomService):
        def main(self):
            while True:
                yield 60
                if sim.now > 200:
                    yield sim.event()
                jobs = yield from self.wait_for_jobs()
                for job in jobs:
                    job.finish()

    fl.Workload(sim, "writes", fl.poisson(1), Batcher(sim, "batcher").request)
    return sim


@broken(300)
def starvation(seed=1):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", service_time=0.1, discipline=fl.Priority())
    fl.ClosedLoop(sim, "hot", users=3, call=lambda: db.request(priority=0))
    fl.Workload(sim, "cold", fl.poisson(0.05), lambda: db.request(priority=1))
    return sim


@broken(300)
def closed_users_die(seed=1):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", concurrency=100, service_time=fl.exponential(0.1))
    fl.inject(sim, db, fl.LostResponse(probability=0.5), when=fl.Window(start=100, duration=5))
    fl.ClosedLoop(sim, "users", users=20, think_time=fl.exponential(1), call=db.request)
    return sim


@broken(300, p99=1)
def overload_latency(seed=1):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", service_time=fl.exponential(0.1), discipline=fl.Lifo())
    fl.Workload(sim, "web", fl.poisson(13), db.request)
    return sim


@broken(300, **{"web.p99": 1})
def hang_5pc(seed=1):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", concurrency=1000, service_time=fl.exponential(0.1))
    fl.inject(sim, db, fl.Hang(probability=0.04), when=fl.Once(at=0))
    fl.Workload(sim, "web", fl.poisson(5), db.request)
    return sim


@broken(300)
def background_hang(seed=1):
    sim = fl.Simulation(seed)
    web(sim)
    queue = fl.Queue(sim, "jobs", visibility_timeout=None)
    draws = sim.stream("d")

    def handle(message):
        if draws.random() < 0.05:
            yield sim.event()
        yield draws.expovariate(1 / 40)

    fl.Consumer(sim, "w", queue, handle, concurrency=500)
    fl.Workload(sim, "api", fl.poisson(1), lambda: queue.publish(1))
    return sim


@broken(480, **{"visit.error_rate": "1%"})
def simpy_leak(seed=1):
    env = simpy.Environment()
    nurses = simpy.Resource(env, 6)

    def patient():
        with telemetry.span("visit"):
            turn = nurses.request()
            yield turn
            yield env.timeout(random.expovariate(1 / 10))
            if random.random() > 0.08:
                nurses.release(turn)

    def arrivals():
        while True:
            yield env.timeout(random.expovariate(1 / 4))
            env.process(patient())

    env.process(arrivals())
    return env


@broken(480, **{"visit.p95": 250})
def simpy_overload(seed=1):
    """Rho=2; true p95 ~ 456."""
    env = simpy.Environment()
    nurses = simpy.Resource(env, 1)

    def patient():
        with telemetry.span("visit"), nurses.request() as turn:
            yield turn
            yield env.timeout(1.6)

    def arrivals():
        while True:
            yield env.timeout(1)
            env.process(patient())

    env.process(arrivals())
    return env


@broken(300, **{"jobs.p99": 150})
def delayed_overload(seed=1):
    sim = fl.Simulation(seed)
    queue = fl.Queue(sim, "jobs")

    def handle(message):
        yield 1

    fl.Consumer(sim, "w", queue, handle)
    fl.Workload(sim, "api", fl.poisson(1.8), lambda: queue.publish(1, delay=2))
    return sim


@broken(300, **{"web.p99": 1})
def late_overload(seed=1):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", service_time=0.05)
    fl.inject(sim, db, fl.SlowDown(factor=1000), when=fl.Once(at=294))
    fl.Workload(sim, "web", fl.poisson(5), db.request)
    return sim


@broken(300, lengths=15)
def timeouts_later(seed=1):
    """5% hang, timeout 1 h."""
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", concurrency=1000, service_time=fl.exponential(30))
    limit = fl.Timeout(sim, "t", 3600)
    fl.inject(sim, db, fl.Hang(probability=0.05), when=fl.Once(at=0))
    fl.Workload(sim, "web", fl.poisson(1), lambda: limit.call(db.request))
    return sim


@broken(600)
def poison_delayed(seed=1):
    sim = fl.Simulation(seed)
    queue = fl.Queue(sim, "jobs", retry_delay=10)
    draws = sim.stream("d")

    def handle(message):
        yield 0.01
        if message.body:
            raise fl.ServiceError("bad")

    fl.Consumer(sim, "w", queue, handle, concurrency=4)
    fl.Workload(sim, "web", fl.poisson(1), lambda: queue.publish(draws.random() < 0.1, delay=10))
    return sim


@broken(600)
def hang_delayed(seed=1):
    sim = fl.Simulation(seed)
    queue = fl.Queue(sim, "jobs", visibility_timeout=None)
    draws = sim.stream("d")

    def handle(message):
        yield 0.01
        if message.body:
            yield sim.event()

    fl.Consumer(sim, "w", queue, handle, concurrency=500)
    fl.Workload(sim, "web", fl.poisson(1), lambda: queue.publish(draws.random() < 0.3, delay=10))
    return sim


@broken(600)
def hang_undrained(seed=1):
    sim = fl.Simulation(seed)
    web(sim, 20)
    draws = sim.stream("d")

    def order():
        telemetry.emit("order", ref=str(uuid.uuid4()))
        if draws.random() < 0.5:
            yield sim.event()
        yield 0.1

    fl.Workload(sim, "admin", fl.poisson(0.1), order)
    return sim
