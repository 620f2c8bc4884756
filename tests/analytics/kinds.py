"""One small input of each kind that users give to an analysis, with what is true of it."""

import asyncio
import json
import random
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory

import httpx
import polars as pl
import simpy

from foundation_lab import (
    Backend,
    Consumer,
    Outage,
    Queue,
    Server,
    Simulation,
    SlowDown,
    Window,
    Workload,
    exponential,
    formats,
    inject,
    lab,
    poisson,
)
from foundation_lab.agents import (
    AgentRegistry,
    Coordinator,
    MajorityVote,
    ModelServer,
    Network,
    PeerSession,
)

REQUESTS = 240
"""The number of requests in the traces and the log; a p99 needs 200."""


@cache
def nested():
    """Each request makes two quick lookups and a query, which is slow from 40 to 55 s."""
    sim = Simulation(seed=3, name="library")
    db = Backend(sim, "db", concurrency=16, service_time=exponential(mean=0.05))
    index = Backend(sim, "index", concurrency=16, service_time=exponential(mean=0.005))
    api = Server(sim, "api", workers=64)

    @api.endpoint
    def borrow(call):
        yield from index.request()
        yield from index.request()
        yield from db.request()

    Workload(sim, "readers", poisson(rate=4), borrow)
    inject(sim, db, SlowDown(factor=8), when=Window(start=40, duration=15))
    sim.run(until=80)
    return sim.recording


@cache
def agents():
    sim = Simulation(seed=2)
    registry = AgentRegistry(sim, network=Network(sim, latency=exponential(mean=0.02), loss=0.1))
    team = [registry.register(name).name for name in "abc"]
    vote = MajorityVote("buy?", ["yes", "no"], ballot=lambda agent: "yes")
    Coordinator(sim, registry).repeat(team, vote, interval=2, timeout=1)
    sim.run(until=80)
    return sim.recording


@cache
def simpy_model():
    """A customer arrives at two desks each minute, and the model counts in minutes."""
    with lab.record() as runs:
        env, dice = simpy.Environment(), random.Random(1)
        desk = simpy.Resource(env, 2)

        def visit(delay):
            yield env.timeout(delay)
            with desk.request() as turn:
                yield turn
                yield env.timeout(dice.expovariate(0.6))

        for number in range(60):
            env.process(visit(number))
        env.run()
    return runs[0]


@cache
def broker():
    """Requests only publish. The database is down from 40 to 52 s, so that messages take long."""
    sim = Simulation(seed=1)
    jobs = Queue(sim, "jobs", retry_delay=1)
    db = Backend(sim, "db", concurrency=2, service_time=exponential(mean=0.05))
    Consumer(sim, "worker", jobs, lambda message: db.request(), concurrency=2)
    Workload(sim, "web", poisson(rate=4), lambda: jobs.publish("photo"))
    inject(sim, db, Outage(), when=Window(start=40, duration=12))
    sim.run(until=100)
    return sim.recording


@cache
def language_model():
    """Two agents ask a model, which rejects them from 100 to 130 s."""
    sim = Simulation(seed=4)
    errors = {429: lambda time: float(100 <= time < 130)}
    model = ModelServer(sim, lambda messages: "Six", first_token=exponential(0.4), errors=errors)

    async def ask(mailbox):
        question = {"model": "small", "input": "Count ants"}
        async with httpx.AsyncClient(verify=False, trust_env=False) as client:
            while True:
                await client.post(f"{model.base_url}/responses", json=question)
                await asyncio.sleep(1)  # lab: allow-sleep it is on the virtual clock

    network = Network(sim)
    for name in "ab":
        network.mailbox(name, main=ask)
    sim.run(until=200)
    return sim.recording


@cache
def own_events():
    """Orders are packed in about 0.2 s, but from 100 to 130 s in about 2 s."""
    sim, dice = Simulation(seed=1), random.Random(2)
    for number in range(1, 401):
        sim.run(until=number / 2)
        duration = dice.expovariate(0.5 if 100 <= sim.now < 130 else 5)
        measured = {"duration": duration, "items": dice.randrange(1, 9)}
        sim.telemetry.emit("shop.order.packed", measured, {"service": "ab"[number % 2]})
    return sim.recording


@cache
def own_protocol():
    """An agent hands a token over each second; the network loses a tenth of the messages."""
    sim = Simulation(seed=5)
    registry = AgentRegistry(sim, network=Network(sim, latency=exponential(mean=0.05), loss=0.1))

    def accept(agent, message):
        message.session.complete(agent.name)

    giver, _ = (registry.register(name, behaviour=accept) for name in "ab")
    for second in range(1, 81):
        giver.send("b", "token", session=PeerSession(giver, "handover", timeout=0.5))
        sim.run(until=second)
    return sim.recording


@cache
def traces():
    """The cart takes 100 to 106 ms, and calls the stock twice, which takes 2 ms."""
    spans = []
    for number in range(REQUESTS):
        own = [(1, 0, "cart", "SERVER", 0, 100_000 + 1_000 * (number * number % 7))]
        for call in (2, 4):
            own.append((call, 1, "cart", "CLIENT", 10_000 * call, 3_000))
            own.append(
                (call + 1, call, "stock", "SERVER", 10_000 * call + 500, 2_000 + number % 11)
            )
        for place, parent, service, kind, offset, length in own:
            ids = {"traceId": f"{number + 1:032x}", "id": f"{8 * number + place:016x}"}
            ids |= {"parentId": f"{8 * number + parent:016x}"} if parent else {}
            span = {"kind": kind, "name": "get", "localEndpoint": {"serviceName": service}}
            start = 1_772_452_800_000_000 + 500_000 * number + offset
            spans.append({**ids, **span, "timestamp": start, "duration": length})
    return _read("spans.json", json.dumps(spans))


@cache
def access_log():
    dice = random.Random(5)
    lines = [
        f'10.0.0.1 - - [02/Mar/2026:12:{n // 60:02}:{n % 60:02} +0000] "GET /books/{n} HTTP/1.1" '
        f'{500 if n % 40 == 7 else 200} {dice.randrange(900)} "-" "curl" '
        f"{0.02 + dice.expovariate(50):.3f}"
        for n in range(REQUESTS)
    ]
    return _read("access.log", "\n".join(lines))


@cache
def metrics():
    table = pl.DataFrame({"time": range(0, 1500, 15)})
    return formats.read_series(table.with_columns(cpu=pl.col("time") % 7, queue=pl.col("time")))


@cache
def sweep():
    return lab.sweep("first_run", seeds=2, until=0.5, workers=0)


@cache
def pandas():
    return nested().to_pandas("requests")


def _read(name, text):
    with TemporaryDirectory() as folder:
        Path(folder, name).write_text(text, encoding="utf-8")
        return formats.read(Path(folder, name))


_OF_REQUESTS = (nested, traces, access_log, pandas)
_OF_OTHER_WORK = (agents, broker, language_model, own_events, own_protocol, simpy_model)
KINDS = {each.__name__: each for each in (*_OF_REQUESTS, *_OF_OTHER_WORK, metrics, sweep)}
