"""Healthy models that a strict rule might take for broken. No work is lost in any of them."""

import asyncio

import foundation_lab as fl
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network

LENGTHS = {}
"""The length of the run of each model."""


def runs_for(length):
    def register(model):
        LENGTHS[model] = length
        return model

    return register


def database(sim, mean=0.1, concurrency=4, name="db"):
    return fl.Backend(sim, name, concurrency=concurrency, service_time=fl.exponential(mean=mean))


def website(seed, rate):
    sim = fl.Simulation(seed)
    db = database(sim)
    fl.Workload(sim, "web", fl.poisson(rate), db.request)
    return sim, db


# -- Steady and changing load ----------------------------------------------------------------------


@runs_for("1m")
def plain(seed=1):
    return website(seed, rate=4)[0]


@runs_for("3m")
def rising_load(seed=1):
    sim = fl.Simulation(seed)
    fl.Workload(sim, "web", fl.ramp(0.5, 3, 180), database(sim, mean=0.5).request)
    return sim


@runs_for("1d")
def office_hours(seed=1):
    sim = fl.Simulation(seed)
    calls = fl.piecewise([(0, 0), (8 * 3600, 0.01), (17 * 3600, 0)])
    fl.Workload(sim, "callers", calls, database(sim, mean=200, concurrency=6).request)
    return sim


@runs_for("1h")
def low_traffic(seed=1):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", service_time=fl.lognormal(median=2, sigma=1))
    fl.Workload(sim, "admins", fl.poisson(1 / 240), db.request)
    return sim


@runs_for("3m")
def bursts(seed=1):
    sim = fl.Simulation(seed)
    arrivals = fl.on_off(15, on=fl.exponential(mean=3), off=fl.exponential(mean=20))
    fl.Workload(sim, "web", arrivals, database(sim, mean=0.2, concurrency=2).request)
    return sim


@runs_for("2m")
def busy_workers(seed=1):
    sim = fl.Simulation(seed)
    fl.ClosedLoop(sim, "workers", users=4, call=database(sim, mean=2).request)
    return sim


@runs_for("2m")
def votes(seed=1):
    sim = fl.Simulation(seed)
    agents = AgentRegistry(sim, network=Network(sim, latency=fl.exponential(mean=0.03)))
    team = [agents.register(name).name for name in "abcde"]
    Coordinator(sim, agents).repeat(team, MajorityVote("Restock?", ["yes"]), interval=5, timeout=2)
    return sim


# -- Batches ---------------------------------------------------------------------------------------


@runs_for("2d")
def nightly_batch(seed=1):
    sim = fl.Simulation(seed)
    rows = fl.timestamps([7200] * 100, period="1d")
    fl.Workload(sim, "batch", rows, database(sim, mean=3).request, max_in_flight=4)
    return sim


@runs_for("1h")
def cron_beside_a_website(seed=1):
    sim, db = website(seed, rate=0.03)
    fl.Workload(sim, "cron", fl.timestamps([0] * 50, period="15m"), db.request, max_in_flight=2)
    return sim


@runs_for("4m")
def backfill(seed=1):
    sim = fl.Simulation(seed)
    rows, db = fl.Queue(sim, "rows"), database(sim, mean=4)
    fl.Consumer(sim, "filler", rows, lambda _: db.request(), concurrency=4)
    for number in range(150):
        rows.offer(number)
    return sim


# -- Long work that is under way at the end --------------------------------------------------------


@runs_for("10m")
def exports(seed=1):
    sim, _ = website(seed, rate=0.3)
    exporter = fl.Backend(sim, "exporter", concurrency=4, service_time=180)
    fl.Workload(sim, "exports", fl.timestamps([460, 560]), exporter.request)
    return sim


@runs_for("1h")
def backup(seed=1):
    sim, _ = website(seed, rate=0.02)
    disk = fl.Backend(sim, "disk", service_time="20m")
    fl.Workload(sim, "backup", fl.timestamps([45 * 60]), disk.request)
    return sim


@runs_for("1m")
def first_retry_after_a_long_backoff(seed=1):
    sim = fl.Simulation(seed)
    api, retry = database(sim), fl.Retry(sim, "retry", backoff=fl.exponential_backoff(base=45))
    fl.inject(sim, api, fl.Outage(), when=fl.Window(start=40, duration=1))
    fl.Workload(sim, "sync", fl.constant_rate(3), lambda: retry.call(api.request))
    return sim


@runs_for("3m")
def streamed_answers(seed=1):
    sim = fl.Simulation(seed)
    gpu = fl.Backend(sim, "gpu", concurrency=32, service_time=fl.quantiles(p50=4, p99=90))
    fl.Workload(sim, "chat", fl.poisson(1), gpu.request)
    return sim


@runs_for("3m")
def long_polling(seed=1):
    sim = fl.Simulation(seed)
    news = sim.stream("news")

    def poll():
        yield min(30, news.expovariate(1 / 40))

    fl.ClosedLoop(sim, "phones", users=30, call=poll, think_time=0.1)
    return sim


@runs_for("5m")
def delayed_reminders(seed=1):
    sim = fl.Simulation(seed)
    reminders, db = fl.Queue(sim, "reminders"), database(sim)
    fl.Consumer(sim, "mailer", reminders, lambda _: sim.sleep(0.2))

    def order():
        yield from db.request()
        yield from reminders.publish("Rate us!", delay=900)

    fl.Workload(sim, "web", fl.poisson(0.5), order)
    return sim


# -- Tasks whose exceptions are expected -----------------------------------------------------------


async def missing_avatar():
    raise KeyError("no avatar")


@runs_for("10s")
def gathered_exceptions(seed=1):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", concurrency=20, service_time=1)

    async def page():
        await asyncio.gather(missing_avatar(), sim.do(db.request()), return_exceptions=True)

    fl.Workload(sim, "web", fl.constant_rate(2), page)
    return sim


@runs_for("10s")
def task_that_is_awaited_later(seed=1):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", concurrency=20, service_time=1)

    async def page():
        avatar = asyncio.create_task(missing_avatar())
        await sim.do(db.request())
        try:
            return await avatar
        except KeyError:
            return "default.png"

    fl.Workload(sim, "web", fl.constant_rate(2), page)
    return sim


# -- Work that outlasts the whole run --------------------------------------------------------------


@runs_for("10m")
def websockets(seed=1):
    sim, _ = website(seed, rate=0.3)
    gateway = fl.Backend(sim, "gateway", concurrency=1000, service_time=fl.uniform(1800, 3600))
    fl.Workload(sim, "sockets", fl.poisson(0.05), gateway.request)
    return sim


@runs_for("8h")
def manual_reviews(seed=1):
    sim = fl.Simulation(seed)
    db, reviews = database(sim), sim.stream("reviews")

    def loan():
        yield from db.request()
        if reviews.random() < 0.1:
            yield reviews.uniform(4 * 3600, 24 * 3600)

    fl.Workload(sim, "loans", fl.poisson(1 / 100), loan)
    return sim
