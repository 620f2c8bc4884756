"""The model of `verbs.py`: a shop with three clients, most kinds of service and two faults."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import foundation_lab as fl

if TYPE_CHECKING:
    from collections.abc import Generator

RATES = {"web": 60, "mobile": 30, "partners": 10}
"""Requests per second."""


def shop(seed: int = 1, seconds: float = 20, slots: int = 6) -> fl.Simulation:
    """Return the shop, with faults at fixed fractions of a run of `seconds`."""
    sim = fl.Simulation(seed=seed)
    db = fl.Backend(sim, "db", concurrency=slots, service_time=fl.exponential(0.015))
    mail = fl.Backend(sim, "mail", concurrency=4, service_time=fl.exponential(0.04))
    receipts = fl.Queue(sim, "receipts")
    fl.Consumer(sim, "mailers", receipts, lambda _message: mail.request(), concurrency=4)
    cache = fl.Cache(sim, "prices", ttl=1)
    guard = fl.pipeline(
        fl.Retry(sim, "retry", max_attempts=2, attempt_timeout=1),
        fl.CircuitBreaker(sim, "breaker", failure_threshold=20, reset_timeout=1),
        fl.ConnectionManager(sim, "pool", size=12),
    )
    choices = sim.stream("choices")

    def page(call: fl.ServerCall) -> Generator[Any, Any, None]:
        yield from call.work(0.003)
        yield from cache.call(lambda: guard.call(db.request), key=choices.randrange(300))
        if choices.random() < 0.2:
            yield from receipts.publish("receipt")

    hosts = [fl.Server(sim, f"app{number}", workers=16) for number in range(2)]
    for host in hosts:
        host.endpoint(page)
    edge = fl.LoadBalancer(sim, "edge", hosts)
    for name, rate in RATES.items():
        fl.Workload(sim, name, fl.poisson(rate), edge.request)
    fl.inject(sim, db, fl.SlowDown(factor=4, start=0.3 * seconds, duration=0.1 * seconds))
    fl.inject(sim, db, fl.ErrorRate(rate=0.5, start=0.6 * seconds, duration=0.1 * seconds))
    sim.add_objectives(at_most={"web.error_rate": "10%", "web.p99": "2s"})
    return sim


def shop_with_a_rule(seed: int = 1, seconds: float = 20) -> fl.Simulation:
    """Return the shop with a rule that its second fault violates."""
    sim = shop(seed, seconds)
    rule = fl.telemetry.Invariant(
        "no failures in a row",
        "request.finished",
        lambda first, second: "ok" not in {first["outcome"], second["outcome"]},
        consecutive=True,
    )
    fl.testing.monitor(sim, rule).attach()
    return sim
