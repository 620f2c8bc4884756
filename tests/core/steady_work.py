"""For every service, workload and agent protocol, a model whose work succeeds again and again."""

import asyncio
import gc
from functools import partial

import foundation_lab as fl
from foundation_lab import agents, services, workloads
from foundation_lab.simulation.resources import disciplines, shedding
from tests.plain_arguments import SERVERS, plain_service, unlisted
from tests.services.wrappers import WRAPPERS
from tests.verdicts.teams import PROTOCOLS, add_team

WARM_UP, END = 10, 40


def garbage_of(name):
    """Return how many unreachable objects a model leaves after its warm-up, and its simulation."""
    sim, counts = fl.Simulation(seed=1), []
    MODELS[name](sim)
    # While the collector is off, all new objects stay in its youngest generation.
    for time in (WARM_UP, END):
        sim.call_at(time, lambda: counts.append(gc.collect(0)))
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        sim.run(until=END + 1)
    finally:
        if was_enabled:
            gc.enable()
    return counts[1], sim


def _users(sim, call):
    """Add a client whose requests come in pairs, so that one of them often has to wait."""
    fl.Workload(sim, "users", fl.timestamps([n // 2 * 2 for n in range(2 * END)]), call)


def _db(sim, name="db", service_time=0.125, **options):
    return fl.Backend(sim, name, service_time=service_time, **options)


def _wrapped(make, sim):
    wrapper, db = make(sim, "wrapper"), _db(sim)
    _users(sim, lambda: wrapper.call(db.request))


def _called(make, sim):
    _users(sim, make(sim).request)


def _server(handle, sim, **options):
    db = _db(sim)
    _users(sim, fl.Server(sim, "api", **options).endpoint(partial(handle, db), "get"))


def _works(db, call):
    yield from call.work(0.125)
    yield from db.request()


def _fans_out(db, call):
    yield from call.parallel(db.request, db.request)


def _leaves_work(db, call):
    call.background(db.request)
    yield from call.work(0.125)


async def _awaits(db, _call):
    await asyncio.sleep(0.125)  # lab: allow-sleep in virtual time
    await db.sim.do(db.request())


def _balancer(sim, **options):
    return fl.LoadBalancer(sim, "front", [_db(sim, name) for name in "ab"], **options)


def _scaled(sim):
    replicas = services.ReplicaSet(sim, "db", partial(_db, sim))
    services.Autoscaler(sim, "scaler", replicas, target=0.7, sync_period=1)
    return replicas


def _watched(sim):
    db = _db(sim, health_interval=1)
    services.Supervisor(sim, "root", [db, services.Service(sim, "idle")])
    check = services.HealthCheck(db.check_health, interval=1, timeout=0.5)
    services.HealthMonitor(sim, "monitor").watch(db, check)
    return db


def _with_faults(sim):
    db = _db(sim)
    for fault in (fl.Latency(delay=0.125), fl.SlowDown(factor=2)):
        fl.inject(sim, db, fault)
    return db


class Printer(fl.CustomService):
    def request(self):
        yield from self.work(0.125)


class Batcher(fl.CustomService):
    def main(self):
        while True:
            batch = yield from self.wait_for_jobs()
            yield from self.work(0.125, jobs=batch)
            for job in batch:
                job.finish()


def _recovering(make, sim, **flaw):
    """Add requests that succeed although their first attempt goes to a backend with a flaw."""

    def call():
        backends = iter([flawed, db])
        return wrapper.call(lambda: next(backends).request())

    wrapper, flawed, db = make(sim), _db(sim, "flawed", **flaw), _db(sim)
    _users(sim, call)


def _redelivered(sim):
    def handle(message):
        yield 0.125
        if message.deliveries == 1:
            raise fl.BackendError("it failed")

    jobs = fl.Queue(sim, "jobs")
    fl.Consumer(sim, "workers", jobs, handle)
    _users(sim, lambda: jobs.publish("job"))


def _consumed(sim, message=(), consumer=(), **options):
    services.Broker(sim, "broker")
    jobs, db = fl.Queue(sim, "jobs", **options), _db(sim)
    fl.Consumer(sim, "workers", jobs, lambda _: db.request(), **dict(consumer))
    _users(sim, lambda: jobs.publish("job", **dict(message)))


def _received(sim):
    def work():
        while True:
            delivery = yield from jobs.receive()
            yield 0.125
            delivery.ack()

    jobs = fl.Queue(sim, "jobs")
    sim.process(work(), daemon=True)
    _users(sim, lambda: jobs.publish("job"))


def _with_deadline(sim):
    def call():
        with sim.deadline(1):
            yield from db.request()

    db = _db(sim)
    _users(sim, call)


def _with_timeout(sim):
    db = _db(sim)
    _users(sim, lambda: sim.with_timeout(sim.process(db.request()), 1))


def _with_asyncio_timeout(sim):
    async def call():
        pause = asyncio.sleep(0.125)  # lab: allow-sleep in virtual time
        await asyncio.wait_for(asyncio.gather(pause, sim.do(db.request())), 1)

    db = _db(sim)
    _users(sim, call)


def _with_resource(sim):
    def call():
        with desk.request() as turn:
            yield turn | sim.timeout(1)
            yield sim.timeout(0.125) & sim.timeout(0.25)

    desk = fl.Resource(sim)
    _users(sim, call)


def _with_operation(sim):
    def call():
        services.async_operation.start(sim, "mail", db.request)

    db = _db(sim)
    _users(sim, call)


def _asking_agents(sim):
    def answer(agent, message):
        yield from agent.think()
        agent.reply(message)

    def ask(agent):
        while True:
            session = agents.PeerSession(agent, "question", timeout=1)
            yield from agent.request("bela", timeout=1, session=session)
            agent.after(0.125, session.complete)
            yield from session.wait()

    registry = agents.AgentRegistry(sim, network=agents.Network(sim, latency=0.125))
    registry.register("bela", behaviour=answer, think_time=0.125, health_interval=1)
    registry.register("ada", main=ask)


def _mailboxes(sim):
    async def answer(box):
        while True:
            box.reply(await box.receive(timeout=5))

    async def ask(box):
        while True:
            await box.request("bela", timeout=1)

    network = agents.Network(sim, latency=0.25)
    network.mailbox("bela", main=answer)
    network.mailbox("ada", main=ask)


def _signals(sim):
    bus = agents.SignalBus(sim, latency=0.125)
    bus.subscribe("ada", "rain", lambda _signal: sim.sleep(0.125))
    _users(sim, lambda: bus.publish("rain").processed)


def _retry_around(*names):
    def make(sim):
        return fl.pipeline(fl.Retry(sim, "retry"), *(WRAPPERS[name](sim, name) for name in names))

    return make


_PASSING_ERRORS_ON = ("timeout", "pool", "bulkhead", "network link", "load shedder")
_WRAPPERS = WRAPPERS | {
    "retry with a limit per attempt": partial(fl.Retry, attempt_timeout=1),
    "retry with a total limit": partial(fl.Retry, total_timeout=1),
    "retry with a budget": lambda sim, name: fl.Retry(sim, name, budget=services.RetryQuota()),
    "hedge that hedges": partial(services.Hedge, delay=0.0625),
    "cache that loads": partial(services.Cache, ttl=0.5),
}
_CALLED = {
    "backend": _db,
    "backend with faults": _with_faults,
    "backend with a controlled delay": lambda sim: _db(
        sim, discipline=shedding.ControlledDelay(1, 2)
    ),
    "backend with deadlines": lambda sim: _db(sim, discipline=disciplines.EarliestDeadline()),
    "backend that finishes abandoned calls": partial(_db, abandoned="served"),
    "event loop": lambda sim: services.EventLoop(
        sim, "loop", steps=[services.Cpu(0.125), services.Io(0.125)]
    ),
    "balancer": _balancer,
    "balancer with checks": partial(_balancer, algorithm="peak_ewma", health_check_interval=1),
    "scaled replicas": _scaled,
    "supervised backend": _watched,
    "custom service": lambda sim: Printer(sim, "printer"),
    "custom service with a loop": lambda sim: Batcher(sim, "batcher"),
}
_CALLED |= {
    cls.__name__: partial(plain_service, cls, f"_CALLED in {__file__}")
    for cls in unlisted(SERVERS, _CALLED.values())
    if cls is not fl.Server  # it needs endpoints, which the models below add
}

MODELS = {
    **{name: partial(_wrapped, make) for name, make in _WRAPPERS.items()},
    **{name: partial(_called, make) for name, make in _CALLED.items()},
    "server": partial(_server, _works),
    "server with cores": partial(_server, _works, workers=2, cores=1),
    "asynchronous server": partial(_server, _works, asynchronous=True),
    "server that finishes abandoned calls": partial(_server, _works, abandoned="served"),
    "server with parallel calls": partial(_server, _fans_out),
    "server with background calls": partial(_server, _leaves_work),
    "server with a coroutine": partial(_server, _awaits),
    "retry after an error": partial(_recovering, _retry_around(), error_rate=1),
    "retry after an error in wrappers": partial(
        _recovering, _retry_around(*_PASSING_ERRORS_ON), error_rate=1
    ),
    "retry after a timeout": partial(_recovering, _retry_around("timeout"), service_time=9),
    "retry after a breaker's limit": partial(
        _recovering,
        lambda sim: fl.pipeline(
            fl.Retry(sim, "retry"), fl.CircuitBreaker(sim, "breaker", call_timeout=0.5)
        ),
        service_time=9,
    ),
    "retry after a slow attempt": partial(
        _recovering, partial(fl.Retry, name="retry", attempt_timeout=1), service_time=9
    ),
    "hedge after an error": partial(
        _recovering, partial(services.Hedge, name="hedge", delay=1), error_rate=1
    ),
    "fallback after an error": partial(
        _recovering, partial(services.Fallback, name="fallback", value=0), error_rate=1
    ),
    "queue that redelivers": _redelivered,
    "queue": _consumed,
    "queue that blocks": partial(_consumed, capacity=1, overflow="block"),
    "queue with keys": partial(_consumed, message={"key": "a"}, consumer={"concurrency": 2}),
    "queue with delays": partial(_consumed, message={"delay": 0.25}, ttl=5),
    "queue with prefetch": partial(_consumed, consumer={"prefetch": 4}),
    "queue without a consumer": _received,
    "deadline": _with_deadline,
    "with_timeout": _with_timeout,
    "asyncio": _with_asyncio_timeout,
    "resource": _with_resource,
    "background operation": _with_operation,
    "closed loop": lambda sim: fl.ClosedLoop(
        sim, "users", users=2, call=_db(sim).request, think_time=1
    ),
    "paced users": lambda sim: workloads.PacedUsers(
        sim, "users", 2, fl.poisson(2), _db(sim).request
    ),
    "user sessions": lambda sim: fl.Sessions(
        sim, "users", fl.poisson(1), [("home", _db(sim).request)] * 2, think_time=0.5
    ),
    **{name: partial(add_team, protocol=name, faults=()) for name in PROTOCOLS},
    "agents that ask": _asking_agents,
    "mailboxes": _mailboxes,
    "signals": _signals,
}
