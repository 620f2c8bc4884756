"""Healthy and broken models whose verdict depends on the requests in flight at the end."""

import asyncio
import itertools
import random
from pathlib import Path

import foundation_lab as fl
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from tests.released.ordinary.healthy_models import database, website

HEALTHY, BROKEN = {}, {}
"""The run length of each model, in seconds."""


def listed_in(models, until):
    def register(model):
        models[model] = until
        return model

    return register


def hold(sim, resource, seconds):
    with resource.request() as turn:
        yield turn
        yield sim.timeout(seconds)


# -- Healthy: no work is lost ----------------------------------------------------------------------


@listed_in(HEALTHY, until=120)
def hedged_search(seed=1):
    sim = fl.Simulation(seed)
    shard = fl.Backend(sim, "shard", concurrency=16, service_time=fl.quantiles(p50=0.05, p99=2))
    hedge = fl.Hedge(sim, "hedge", delay=0.3)
    fl.Workload(sim, "web", fl.poisson(4), lambda: hedge.call(shard.request))
    return sim


@listed_in(HEALTHY, until=120)
def balanced_deploy(seed=1):
    sim = fl.Simulation(seed)
    hosts = [database(sim, name=name) for name in "abc"]
    balancer = fl.LoadBalancer(sim, "balancer", hosts)
    retry = fl.Retry(sim, "retry", max_attempts=6, backoff=fl.fixed_backoff(0.5))
    fl.Workload(sim, "web", fl.poisson(4), lambda: retry.call(balancer.request))
    fl.inject(sim, hosts[0], fl.Outage(start=40, duration=10))
    return sim


@listed_in(HEALTHY, until=120)
def gc_pauses(seed=1):
    sim, db = website(seed, rate=4)
    fl.inject(sim, db, fl.Pause(), when=fl.Periodic(every=17, duration=1.5))
    return sim


@listed_in(HEALTHY, until=300)
def pareto_downloads(seed=1):
    sim = fl.Simulation(seed)
    cdn = fl.Backend(sim, "cdn", concurrency=500, service_time=fl.pareto(1, 1.1))
    fl.Workload(sim, "web", fl.poisson(2), cdn.request)
    return sim


@listed_in(HEALTHY, until=300)
def downloads_own_arrivals(seed=1):
    sim = fl.Simulation(seed)
    cdn = fl.Backend(sim, "cdn", concurrency=500, service_time=fl.pareto(1, 1.1))
    gaps = sim.stream("a")

    def arrivals():
        while True:
            yield sim.timeout(gaps.expovariate(2))
            sim.process(fl.request(sim, "web", cdn.request))

    sim.process(arrivals())
    return sim


@listed_in(HEALTHY, until=600)
def rentals_with_sampler(seed=1):
    sim = fl.Simulation(seed)
    bikes = fl.Backend(sim, "bikes", concurrency=500, service_time=fl.lognormal(median=10, sigma=2))
    fl.Workload(sim, "riders", fl.poisson(0.5), bikes.request)
    samples = []

    def sample():
        while True:
            yield sim.timeout(0.1)
            samples.append(bikes.serving)

    sim.process(sample())
    return sim


@listed_in(HEALTHY, until=300)
def group_commit(seed=1):
    sim = fl.Simulation(seed)
    batch = []

    def write():
        committed = sim.event()
        batch.append(committed)
        if len(batch) == 20:
            for waiting in batch:
                waiting.succeed()
            batch.clear()
        yield committed

    fl.Workload(sim, "writers", fl.poisson(2), write)
    return sim


@listed_in(HEALTHY, until=3600)
def ferry_timetable(seed=1, fault=None):
    sim = fl.Simulation(seed)
    gate, departure = database(sim, name="gate"), sim.event()

    def timetable():
        nonlocal departure
        for time in range(30, 3600, 300):
            yield sim.timeout(time - sim.now)
            departure.succeed()
            departure = sim.event()

    def cross():
        yield from gate.request()
        yield departure

    sim.process(timetable())
    fl.Workload(sim, "cars", fl.poisson(0.1), cross)
    if fault is not None:
        fl.inject(sim, gate, fault)
    return sim


@listed_in(HEALTHY, until=3600)
def ferry_timetable_mild_fault(seed=1):
    return ferry_timetable(seed, fl.SlowDown(start=100, duration=30, factor=2))


@listed_in(HEALTHY, until=300)
def workers_until_the_end(seed=1, until=300):
    sim = fl.Simulation(seed)
    jobs, gpu = sim.Store(), database(sim, mean=4, name="gpu")

    def work():
        while sim.now < until:
            done = yield jobs.get()
            yield from gpu.request()
            done.succeed()

    def submit():
        done = sim.event()
        yield jobs.put(done)
        yield done

    for _ in range(4):
        sim.process(work())
    fl.Workload(sim, "web", fl.poisson(0.8), submit)
    fl.inject(sim, gpu, fl.Latency(start=50, duration=20, delay=0.2))
    return sim


@listed_in(HEALTHY, until=600)
def hourly_table(seed=1):
    """The table of costs runs out a minute after the run, while a slow page may be in flight."""
    sim = fl.Simulation(seed)
    costs = [0.1 + minute / 100 for minute in range(11)]
    outliers = sim.stream("k")

    def page():
        delay = 200 if outliers.random() < 0.003 else 0
        yield sim.timeout(costs[int(sim.now // 60)] + delay)

    fl.Workload(sim, "web", fl.poisson(1), page)
    return sim


@listed_in(HEALTHY, until=200)
def reindexing(seed=1, after_page=lambda _: None):
    sim = fl.Simulation(seed)
    db, index = database(sim), fl.Backend(sim, "index", service_time=100)

    def page():
        yield from db.request()
        after_page(sim.now)

    fl.Workload(sim, "web", fl.poisson(1), page)
    fl.Workload(sim, "admin", fl.timestamps([130]), index.request)
    return sim


@listed_in(HEALTHY, until=200)
def reindexing_with_csv_log(seed=1, *, path):
    def log(time):
        with Path(path).open("a", encoding="utf-8") as file:
            file.write(f"{time}\n")

    return reindexing(seed, log)


REGIONS = itertools.cycle(["eu", "us"])
LATEST = {}


@listed_in(HEALTHY, until=200)
def reindexing_round_robin(seed=1):
    return reindexing(seed, lambda _: next(REGIONS))


@listed_in(HEALTHY, until=200)
def reindexing_kept_for_debugging(seed=1):
    LATEST["sim"] = reindexing(seed)
    return LATEST["sim"]


@listed_in(HEALTHY, until=300)
def shared_cpu(seed=1):
    sim = fl.Simulation(seed)
    vm = fl.ProcessorSharing(sim, "vm", service_time=fl.lognormal(median=0.2, sigma=1.5), cores=2)
    fl.Workload(sim, "web", fl.poisson(2), vm.request)
    return sim


def lifo(seed, mean, arrivals):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", service_time=fl.exponential(mean=mean), discipline=fl.Lifo())
    fl.Workload(sim, "web", arrivals, db.request)
    return sim


@listed_in(HEALTHY, until=300)
def lifo_at_half_load(seed=1):
    return lifo(seed, 0.3, fl.poisson(2))


@listed_in(HEALTHY, until=600)
def priorities(seed=1):
    sim = fl.Simulation(seed)
    cpu, durations = fl.PriorityResource(sim, 2), sim.stream("t")

    def job(priority, mean):
        with cpu.request(priority=priority) as turn:
            yield turn
            yield sim.timeout(durations.expovariate(1 / mean))

    fl.Workload(sim, "urgent", fl.poisson(1), lambda: job(priority=0, mean=1))
    fl.Workload(sim, "bulk", fl.poisson(0.05), lambda: job(priority=1, mean=10))
    return sim


@listed_in(HEALTHY, until=600)
def redelivered_webhooks(seed=1):
    sim = fl.Simulation(seed)
    hooks = fl.Queue(sim, "hooks", retry_delay=120)
    latency = fl.exponential(mean=0.1)
    db = fl.Backend(sim, "db", concurrency=4, service_time=latency, error_rate=0.02)
    fl.Consumer(sim, "sender", hooks, lambda _: db.request())
    fl.Workload(sim, "web", fl.poisson(0.7), lambda: hooks.publish("hook"))
    return sim


@listed_in(HEALTHY, until=300)
def three_stages(seed=1):
    sim = fl.Simulation(seed)
    raw, cleaned, db = fl.Queue(sim, "raw"), fl.Queue(sim, "clean"), database(sim, mean=0.5)

    def clean(message):
        yield from db.request()
        yield from cleaned.publish(message.body)

    fl.Consumer(sim, "cleaner", raw, clean)
    fl.Consumer(sim, "loader", cleaned, lambda _: db.request())
    fl.Workload(sim, "web", fl.poisson(1.2), lambda: raw.publish("row"))
    return sim


@listed_in(HEALTHY, until=120)
def task_group(seed=1):
    sim = fl.Simulation(seed)
    db = database(sim, mean=0.3, concurrency=12)

    async def part():
        await sim.do(db.request())

    async def page():
        async with asyncio.TaskGroup() as group:
            for _ in range(3):
                group.create_task(part())

    fl.Workload(sim, "web", fl.poisson(1.5), page)
    return sim


@listed_in(HEALTHY, until=120)
def as_completed_with_errors(seed=1):
    sim = fl.Simulation(seed)
    draws = sim.stream("x")

    async def quote(vendor):
        await asyncio.sleep(draws.uniform(0.1, 3))  # lab: allow-sleep it is on the virtual clock
        if draws.random() < 0.3:
            raise LookupError(vendor)

    async def page():
        done, _ = await asyncio.wait([asyncio.create_task(quote(vendor)) for vendor in range(3)])
        return [task.exception() for task in done]

    fl.Workload(sim, "web", fl.poisson(1.5), page)
    return sim


@listed_in(HEALTHY, until=300)
def cold_starts(seed=1):
    sim = fl.Simulation(seed)
    warm_until = 0

    def call():
        nonlocal warm_until
        is_cold, warm_until = sim.now > warm_until, sim.now + 6
        yield sim.timeout(8 if is_cold else 0.02)

    fl.Workload(sim, "web", fl.poisson(0.5), call)
    return sim


@listed_in(HEALTHY, until=300)
def sale_at_the_end(seed=1):
    sim = fl.Simulation(seed)
    db = database(sim, mean=0.2, concurrency=1)
    fl.Workload(sim, "web", fl.piecewise([(0, 1), (280, 12), (290, 1)]), db.request)
    return sim


@listed_in(HEALTHY, until=120)
def votes_beside_web(seed=1):
    sim, _ = website(seed, rate=2)
    agents = AgentRegistry(sim, network=Network(sim, latency=fl.lognormal(median=0.05, sigma=1)))
    team = [agents.register(name).name for name in "abc"]
    Coordinator(sim, agents).repeat(team, MajorityVote("Restock?", ["yes"]), interval=4, timeout=20)
    return sim


@listed_in(HEALTHY, until=200)
def pooled_closed_loop(seed=1):
    sim = fl.Simulation(seed)
    db, pause = database(sim, mean=0.4), fl.exponential(mean=3)
    pool = fl.ConnectionManager(sim, "pool", size=3, checkout_timeout=60)
    fl.ClosedLoop(sim, "clerks", users=12, call=lambda: pool.call(db.request), think_time=pause)
    return sim


# -- Broken: work stalls, starves or is lost -------------------------------------------------------


def faulty_website(seed, fault, concurrency=200):
    sim = fl.Simulation(seed)
    db = database(sim, mean=0.05, concurrency=concurrency)
    fl.Workload(sim, "web", fl.poisson(3), db.request)
    fl.inject(sim, db, fault)
    return sim


@listed_in(BROKEN, until=200)
def pause_outlasts(seed=1):
    return faulty_website(seed, fl.Pause(start=120, duration=150))


@listed_in(BROKEN, until=200)
def latency_of_minutes(seed=1):
    return faulty_website(seed, fl.Latency(start=120, delay=150))


@listed_in(BROKEN, until=200)
def slow_down_2000(seed=1):
    return faulty_website(seed, fl.SlowDown(start=120, duration=100, factor=2000), concurrency=2)


@listed_in(BROKEN, until=200)
def lost_until_keepalive(seed=1):
    return faulty_website(seed, fl.LostResponse(start=120, probability=0.3, detect_after=150))


def locked_table(sim, start, duration):
    """Return a function that queries a table, which a migration locks for a while."""
    table = fl.Resource(sim, 1)

    def migrate():
        yield sim.timeout(start)
        yield from hold(sim, table, duration)

    sim.process(migrate())
    return lambda: hold(sim, table, 0.05)


@listed_in(BROKEN, until=200)
def same_pause_by_hand(seed=1):
    sim = fl.Simulation(seed)
    fl.Workload(sim, "web", fl.poisson(3), locked_table(sim, start=120, duration=150))
    return sim


@listed_in(BROKEN, until=200)
def closed_loop_frozen(seed=1):
    sim = fl.Simulation(seed)
    query = locked_table(sim, start=100, duration=250)
    fl.ClosedLoop(sim, "clerks", users=5, call=query, think_time=fl.exponential(mean=0.5))
    return sim


@listed_in(BROKEN, until=200)
def hang_then_retry(seed=1):
    sim = fl.Simulation(seed)
    db = database(sim, mean=0.05, concurrency=500)
    client = fl.pipeline(fl.Retry(sim, "retry"), fl.Timeout(sim, "timeout", 150))
    fl.Workload(sim, "web", fl.poisson(3), lambda: client.call(db.request))
    fl.inject(sim, db, fl.LostResponse(start=100, duration=40))
    return sim


@listed_in(BROKEN, until=200)
def consumer_killed(seed=1):
    sim = fl.Simulation(seed)
    jobs = fl.Queue(sim, "jobs")
    worker = fl.Consumer(sim, "worker", jobs, lambda _: sim.sleep(0.05))
    fl.Workload(sim, "web", fl.poisson(2), lambda: jobs.publish("job"))
    fl.inject(sim, worker, fl.Crash(start=100, down_for=200))
    return sim


@listed_in(BROKEN, until=200)
def leak(seed=1):
    sim = fl.Simulation(seed)
    pool, leaks = fl.Resource(sim, 4), sim.stream("x")

    def query():
        connection = pool.request()
        yield connection
        yield sim.timeout(0.05)
        if leaks.random() > 0.02:
            pool.release(connection)

    fl.Workload(sim, "web", fl.poisson(3), query)
    return sim


@listed_in(BROKEN, until=200)
def leak_with_reaper(seed=1):
    sim = fl.Simulation(seed)
    pool, queries = fl.Resource(sim, 4), itertools.count(1)

    def reap(connection):
        yield sim.timeout(200)
        pool.release(connection)

    def query():
        connection = pool.request()
        yield connection
        yield sim.timeout(0.05)
        if next(queries) % 90:
            pool.release(connection)
        else:
            sim.process(reap(connection))

    fl.Workload(sim, "web", fl.poisson(3), query)
    return sim


@listed_in(BROKEN, until=200)
def lifo_starves(seed=1):
    return lifo(seed, 0.4, fl.poisson(3.3))


@listed_in(BROKEN, until=200)
def lifo_starves_replayed(seed=1):
    draws = random.Random(seed)
    return lifo(seed, 0.4, fl.timestamps(sorted(draws.uniform(0, 200) for _ in range(660))))
