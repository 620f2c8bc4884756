"""Common mistakes produce an error that names the argument, not one from deep inside the code."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab import (
    Backend,
    CapacityLoss,
    Consumer,
    CpuStress,
    ErrorRate,
    Latency,
    LoadBalancer,
    Once,
    Outage,
    Poisson,
    ReplicaSet,
    Reset,
    Retry,
    Simulation,
    SlowDown,
    Supervisor,
    Workload,
    constant_rate,
    exponential,
    inject,
    mixture,
    piecewise,
    timestamps,
)
from foundation_lab.agents import AgentRegistry, Coordinator, Network

if TYPE_CHECKING:
    from collections.abc import Callable

# A call that takes a backend and a wrong value, that value, and a pattern for the message.
MISTAKES: list[tuple[Callable[[Any, Any], object], object, str]] = [
    (lambda db, it: inject(db.sim, db, it), "outage", "'outage'"),
    (lambda db, it: inject(db.sim, db, ErrorRate(rate=it)), "50%", "rate='50%'"),
    (lambda db, it: inject(db.sim, db, CpuStress(share=it)), "50%", "share='50%'"),
    (lambda db, it: inject(db.sim, db, CapacityLoss(share=it)), "50%", "share='50%'"),
    (lambda db, it: inject(db.sim, db, SlowDown(factor=it)), "2x", "factor='2x'"),
    (lambda db, it: inject(db.sim, db, Outage(), when=Poisson(rate=it)), "1/s", "rate='1/s'"),
    (lambda db, it: inject(db.sim, db, Latency(delay=it)), exponential, "delay=<function"),
    (lambda db, it: inject(db.sim, db, Reset(after=it)), (1, 2), r"after=\(1, 2\)"),
    (
        lambda db, it: inject(db.sim, db, Outage(), when=Once(at=1, duration=it)),
        None,
        "duration=None",
    ),
    (lambda db, _: LoadBalancer(db.sim, "x", db), None, "hosts=<Backend"),
    (lambda db, _: Supervisor(db.sim, "x", db), None, "children=<Backend"),
    (lambda db, _: ReplicaSet(db.sim, "x", db), None, "make=<Backend"),
    (lambda db, it: Consumer(db.sim, "x", it, print), "jobs", "queue='jobs'"),
    (lambda db, it: Coordinator(db.sim, it), "boss", "registry='boss'"),
    (lambda db, it: AgentRegistry(db.sim, network=it).register("a"), Network, "network=<class"),
    (lambda db, it: AgentRegistry(db.sim).register(it), ["a", "b"], r"agent_id=\['a', 'b'\]"),
    (lambda _, it: mixture(it), [exponential(1), exponential(2)], r"\(weight, duration\)"),
    (lambda _, it: mixture(it), [(exponential(1), 0.5)], r"\(weight, duration\)"),
    (lambda _, it: piecewise(it), {0: 1, 5: 2}, r"\(time, rate\)"),
    (lambda _, it: timestamps(it), 5, "seconds=5"),
]


@pytest.mark.parametrize(("make", "value", "pattern"), MISTAKES, ids=range(len(MISTAKES)))
def test_error_names_the_argument(
    make: Callable[[Any, Any], object], value: object, pattern: str
) -> None:
    def run() -> None:
        sim = Simulation(seed=1)
        db = Backend(sim, "db", service_time=0.1)
        Workload(sim, "web", constant_rate(1), db.request)
        make(db, value)
        sim.run(until=2)

    with pytest.raises(TypeError, match=pattern):
        run()


def test_service_passed_as_a_name_warns() -> None:
    sim = Simulation(seed=1)
    db: Any = Backend(sim, "db", service_time=0.1)
    with pytest.warns(UserWarning, match="name=<Backend 'db'"):
        Retry(sim, db)


def test_network_passed_as_a_name_warns() -> None:
    sim = Simulation(seed=1)
    network: Any = Network(sim)
    with pytest.warns(UserWarning, match="network="):
        AgentRegistry(sim, network)


@pytest.mark.parametrize(
    ("returned", "seconds", "warnings"),
    [
        ("generator", 0, 1),
        ("coroutine", 0, 1),
        ("method", 0, 1),
        ("plain", 0, 0),
        ("generator", 0.1, 0),
    ],
)
def test_instant_request_that_returns_its_work_uncalled_is_one_defect(
    returned: str, seconds: float, warnings: int, recwarn: pytest.WarningsRecorder
) -> None:
    sim = Simulation(seed=1)
    retry = Retry(sim, "retry")

    async def fetch() -> None: ...

    def call() -> Any:
        yield seconds
        return {"generator": call, "coroutine": fetch, "method": retry.call, "plain": len}[returned]

    Workload(sim, "web", constant_rate(1), call)
    sim.run(until=3)
    assert len(sim.recording.facts.defects) == len(recwarn) == warnings
