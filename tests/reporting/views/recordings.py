"""Small recordings and calls that the tests of several views show."""

import polars as pl

from foundation_lab import Backend, Server, Simulation, formats, request
from foundation_lab.telemetry.events import fault
from tests.reporting.pages import ATTACK
from tests.reporting.worlds import play


def burst(name="db", until=20):
    """At 5 s, three requests arrive at two workers, which call a backend with one slot of 2 s."""
    sim = Simulation(seed=7)
    db, api = Backend(sim, name, concurrency=1, service_time=2), Server(sim, "api", workers=2)

    @api.endpoint
    def get(call):
        yield from db.request()

    sim.run(until=5)
    for _ in range(3):
        sim.process(request(sim, "web", get))
    sim.run(until=until)
    return sim.recording


def with_faults(*periods, until=100):
    script = []
    for n, (service, start, end) in enumerate(periods):
        script.append((start, fault.Injected(service, f"f{n}", "slow_down", {})))
        script.append((end, fault.Cleared(service, f"f{n}", "slow_down", end - start)))
    return play(script, until)


ODD = f"{ATTACK}\n\\"


def shop(count=120):
    """Every third request is a checkout, which calls `pay`; every tenth one fails."""
    rows = []
    for n in range(count):
        is_checkout = n % 3 == 0
        ids = {"trace": f"t{n}", "start": n / 10}
        request = {
            "service": "web",
            "span": f"a{n}",
            "parent": None,
            "operation": "POST /checkout" if is_checkout else f"GET /items/{1000 + n}",
            "duration_ms": (300.0 if is_checkout else 100.0) + n % 7 * 10,
            "outcome": "ok" if n % 10 else "error",
            "region": ODD if n % 4 == 0 else "eu",
            "build": "same",
            "order": f"o{n}",
        }
        rows.append(ids | request)
        for callee in ("db", "pay") if is_checkout else ("db",):
            inner = {"service": callee, "span": f"{callee}{n}", "parent": f"a{n}"}
            rows.append(ids | inner | {"duration_ms": 5.0, "outcome": "ok"})
    return formats.read_calls(pl.DataFrame(rows))


def call(sequence, start, end, service="db", depth=1, **more):
    row = {"sequence": sequence, "start": start, "time": end, "duration": end - start}
    row |= {"service": service, "operation": None, "depth": depth, "correlation_id": None}
    return row | {
        "outcome": "ok",
        "error": None,
        "place": f"in {service}",
        "admissions": [],
        **more,
    }
