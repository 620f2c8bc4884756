"""Model functions, SimPy models, applications and logs.

Several of them supply input whose meaning the package has to infer, such as a status word, a
process that balks or a timer that wins a race. A new inference changes their answers first.
"""

import asyncio
import csv
import json
import random
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path

import simpy
from msgspec.structs import replace

import foundation_lab as fl
from foundation_lab import lab, telemetry, testing
from foundation_lab.agents import AgentRegistry, Coordinator, Election, MajorityVote, Network

BEGAN = datetime(2026, 3, 2, 12, tzinfo=UTC)

# -- Model functions -------------------------------------------------------------------------------


def shop(seed=1, slots=2):
    """Two clients, a retry, a queue and agents, with two faults and three objectives."""
    sim = fl.Simulation(seed, name="shop")
    db = fl.Backend(sim, "db", concurrency=slots, service_time=fl.exponential(mean=0.15))
    mail = fl.Backend(sim, "mail", service_time=fl.exponential(mean=0.3))
    retry, receipts = fl.Retry(sim, "retry", attempt_timeout=2), fl.Queue(sim, "receipts")
    fl.Consumer(sim, "mailer", receipts, lambda _: mail.request())

    def buy():
        yield from retry.call(db.request)
        yield from receipts.publish("receipt")

    fl.Workload(sim, "buyers", fl.poisson(2), buy)
    fl.Workload(sim, "visitors", fl.poisson(6), db.request)
    agents = AgentRegistry(sim, network=Network(sim, latency=0.05, loss=0.05))
    team = [agents.register(name).name for name in "abc"]
    Coordinator(sim, agents).repeat(team, MajorityVote("Restock?", ["yes"]), interval=3, timeout=2)
    fl.inject(sim, db, fl.ErrorRate(rate=0.6), when=fl.Window(start=30, duration=15))
    fl.inject(sim, mail, fl.Pause(), when=fl.Window(start=70, duration=12))
    sim.add_objectives(at_most={"visitors.error_rate": "1%", "buyers.p95": "5s", "receipts.p99": 30})
    return sim


def scaled_workers(seed=1):
    """A consumer that scales from zero, with random numbers per request."""
    sim = fl.Simulation(seed, draws="per_request")
    disk = fl.Backend(sim, "disk", concurrency=8, service_time=fl.exponential(mean=0.5))
    jobs = fl.Queue(sim, "jobs")
    workers = fl.Consumer(sim, "workers", jobs, lambda _: disk.request(), concurrency=0)
    fl.Autoscaler(sim, "scaler", workers, target=2, minimum=0, maximum=6, polling_interval=5)
    fl.Workload(sim, "uploads", fl.poisson(3), lambda: jobs.publish("job"))
    return sim


def election(seed=1):
    """Three agents, each of which crashes once."""
    sim = fl.Simulation(seed)
    registry = AgentRegistry(sim, network=Network(sim, latency=0.01))
    protocol = Election(list("abc"), timeout=fl.uniform(1, 2), heartbeat=0.5)
    for name, start in zip("abc", (10, 25, 40), strict=True):
        agent = registry.register(name, on_start=protocol.start, behaviour=protocol.handle)
        fl.inject(sim, agent, fl.Crash(start=start, duration=5))
    return sim


def keyless_cache(seed=1):
    sim = fl.Simulation(seed)
    db, cache = fl.Backend(sim, "db", service_time=0.05), fl.Cache(sim, "cache", ttl=5)
    fl.Workload(sim, "web", fl.poisson(5), lambda: cache.call(db.request))
    return sim


# -- Plain SimPy models ----------------------------------------------------------------------------


def arrivals(env, draw, mean, entity):
    while True:
        yield env.timeout(draw.expovariate(1 / mean))
        env.process(entity())


def clinic(seed=1, doctors=2):
    env, draw = simpy.Environment(), random.Random(seed)
    desk, doctor = simpy.Resource(env), simpy.Resource(env, doctors)

    def patient():
        for resource, mean in (desk, 2), (doctor, 6):
            with resource.request() as turn:
                yield turn
                yield env.timeout(draw.expovariate(1 / mean))

    env.process(arrivals(env, draw, 4, patient))
    return env


def kiosk(seed=1):
    """Customers balk at a long queue, or renege when their patience ends."""
    env, draw = simpy.Environment(), random.Random(seed)
    till = simpy.Resource(env)

    def customer():
        if len(till.queue) >= 3:
            return
        with till.request() as turn:
            if turn in (yield turn | env.timeout(8)):
                yield env.timeout(draw.expovariate(1 / 4))

    env.process(arrivals(env, draw, 4, customer))
    return env


def assembly_line(seed=1):
    env, draw = simpy.Environment(), random.Random(seed)
    raw, pressed = simpy.Store(env), simpy.Store(env, capacity=5)

    def delivery():
        yield raw.put(object())

    def press():
        while True:
            part = yield raw.get()
            yield env.timeout(draw.uniform(1, 4))
            yield pressed.put(part)

    def painter():
        while True:
            yield pressed.get()
            yield env.timeout(draw.uniform(2, 4))

    for process in arrivals(env, draw, 4, delivery), press(), painter():
        env.process(process)
    return env


def deadlines(seed=1):
    """The work of an order races against a timer."""
    env, draw = simpy.Environment(), random.Random(seed)
    clerks = simpy.Resource(env, 3)

    def work():
        with clerks.request() as turn:
            yield turn
            yield env.timeout(draw.expovariate(1 / 5))

    def order():
        deadline = env.timeout(9)
        yield env.process(work()) | deadline

    env.process(arrivals(env, draw, 4, order))
    return env


# -- Applications ----------------------------------------------------------------------------------


def recorded(handle):
    """Record 300 concurrent calls of an application in virtual time."""

    async def main():
        draw, tasks = random.Random(1), []
        for number in range(300):
            tasks.append(asyncio.create_task(handle(number, draw)))
            await asyncio.sleep(draw.expovariate(5))  # lab: allow-sleep virtual time
        await asyncio.gather(*tasks)

    with testing.virtual_time(fl.Simulation(seed=1)), lab.record(name="application") as runs:
        asyncio.run(main())
    run = runs[0]
    run.facts = replace(run.facts, start=BEGAN.isoformat())  # instead of today's local time
    return run


async def query(seconds):
    with telemetry.span("db.query"):
        await asyncio.sleep(seconds)  # lab: allow-sleep virtual time


async def healthy_checkout(number, draw):
    with telemetry.span("shop.checkout", correlation_id=number) as span:
        await query(draw.expovariate(50))  # lab: allow-sleep virtual time
        span.set(status=200)


async def failing_checkout(number, draw):
    with suppress(ConnectionError), telemetry.span("shop.checkout", correlation_id=number) as span:
        rate = 5 if 100 <= number < 150 else 50
        await query(draw.expovariate(rate))  # lab: allow-sleep virtual time
        if number % 40 == 0:
            raise ConnectionError
        span.set(status=503 if number % 25 == 0 else 200)


async def retried_job(number, draw):
    if number % 5 == 0:
        telemetry.emit("job.done", job=number, error="busy")
    outcome = ("success", "fail", "shipped", "failover", "dead")[number % 50 // 10]
    telemetry.emit("job.done", job=number, duration=draw.expovariate(10), outcome=outcome)


# -- Logs ------------------------------------------------------------------------------------------


def log_entries(incident=range(0)):
    """Yield the time, client, latency in ms and status of 600 requests."""
    draw = random.Random(2)
    for number in range(600):
        is_hit = number in incident
        status = draw.choice([200, 500, 503]) if is_hit else 200
        latency = round(draw.expovariate(1 / (900 if is_hit else 120)), 1)
        yield BEGAN + timedelta(seconds=number / 4), draw.choice(["app", "site"]), latency, status


def write_csv(name, header, rows):
    with Path(name).open("w", encoding="utf-8", newline="") as file:
        csv.writer(file).writerows([header, *rows])
    return Path(name)


def write_lines(name, lines):
    Path(name).write_text("".join(f"{line}\n" for line in lines), encoding="utf-8")
    return Path(name)


def healthy_csv():
    return write_csv("healthy.csv", ["timestamp", "client", "duration_ms", "status"], log_entries())


def csv_with_status_words():
    words = ["ok", "Success", "completed", "failed", "timed out", "throttled", "aborted"]
    rows = [
        (time.timestamp(), latency / 1000, words[number % 7 if status != 200 else number % 3])
        for number, (time, _, latency, status) in enumerate(log_entries(range(200, 320)))
    ]
    return write_csv("jobs.csv", ["time", "latency_s", "outcome"], rows)


def json_lines():
    records = (
        {"ts": time.isoformat(), "service": client, "duration_ms": latency, "status_code": status}
        for time, client, latency, status in log_entries(range(200, 320))
    )
    return write_lines("requests.jsonl", map(json.dumps, records))


def access_log():
    lines = (
        f'192.0.2.7 - - [{time:%d}/Mar/{time:%Y:%H:%M:%S} +0000] "GET /{client} HTTP/1.1" '
        f'{status} 512 "-" "client" rt={latency / 1000:.3f}'
        for time, client, latency, status in log_entries(range(400, 460))
    )
    return write_lines("access.log", lines)
