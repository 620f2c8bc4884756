"""Invalid arguments are rejected by the constructor or function that receives them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import numpy as np
import pytest

from foundation_lab import (
    AdaptiveLimiter,
    AIMDLimit,
    Autoscaler,
    Backend,
    Cache,
    CircuitBreaker,
    ClosedLoop,
    CoDel,
    Consumer,
    ControlledDelay,
    CountWindow,
    EventLoop,
    Fallback,
    Fifo,
    HealthMonitor,
    Once,
    Outage,
    Queue,
    RateLimiter,
    Retry,
    Sessions,
    Simulation,
    Supervisor,
    TimeWindow,
    TokenBucket,
    TraceReplay,
    WindowBudget,
    WindowedLimit,
    Workload,
    constant_rate,
    exponential,
    exponential_backoff,
    inject,
    on_off,
)

if TYPE_CHECKING:
    from collections.abc import Callable

UNFIT: list[tuple[Callable[[Simulation, Any], object], Any, str]] = [
    (lambda _sim, it: on_off(5, it, 2), "long", "on='long' is invalid. Pass a number of seconds"),
    (
        lambda sim, it: CircuitBreaker(sim, "x", counting=it),
        "window",
        "counting='window' is invalid. Pass a",
    ),
    (lambda sim, it: CircuitBreaker(sim, "x", counting=it), TimeWindow, "counting=<class"),
    (
        lambda sim, it: CircuitBreaker(sim, "x", ignore=it),
        ["oops"],
        "ignore=['oops'] is invalid. Pass an exce",
    ),
    (
        lambda sim, it: Retry(sim, "x", never_on=it),
        5,
        "never_on=5 is invalid. Pass an exception type",
    ),
    (
        lambda sim, it: Retry(sim, "x", retry_on=it),
        [OSError],
        "Pass an exception type, a tuple of types, or a predicate",
    ),
    (
        lambda sim, it: Retry(sim, "x", backoff=it),
        0.5,
        "backoff=0.5 is invalid. Pass a backoff, such as fixed_backoff(seconds)",
    ),
    (lambda sim, it: Retry(sim, "x", backoff=it), exponential_backoff, "backoff=<function"),
    (lambda sim, it: Retry(sim, "x", budget=it), WindowBudget, "budget=<class"),
    (lambda sim, it: RateLimiter(sim, "x", it), TokenBucket(1, 1), "Pass a factory function"),
    (lambda sim, it: AdaptiveLimiter(sim, "x", it), AIMDLimit(), "Pass a factory function"),
    (
        lambda sim, it: AdaptiveLimiter(sim, "x", it),
        lambda: 5,
        "limit()=5 is invalid. Pass a factory function",
    ),
    (lambda _sim, it: WindowedLimit(it), 5, "inner=5 is invalid. Pass an adaptive limit"),
    (lambda _sim, it: WindowedLimit(it), AIMDLimit, "inner=<class"),
    (
        lambda _sim, it: ControlledDelay(order=it),
        5,
        "order=5 is invalid. Pass a queue discipline, such as Lifo()",
    ),
    (lambda _sim, it: CoDel(order=it), Fifo, "order=<class"),
    (
        lambda sim, it: Fallback(sim, "x", function=it),
        5,
        "function=5 is invalid. Pass a function that takes the",
    ),
    (lambda sim, it: Fallback(sim, "x", call=it), 5, "call=5 is invalid. Pass a function"),
    (
        lambda sim, it: Backend(sim, "x", service_time=it),
        "fast",
        "service_time='fast' is invalid. Pass a number of seconds",
    ),
    (
        lambda sim, it: Backend(sim, "x", service_time=it),
        lambda: 3,
        "Pass a number of seconds",
    ),
    (
        lambda sim, it: Backend(sim, "x", service_time=1, discipline=it),
        "lifo",
        "discipline='lifo' is invalid. Pass a q",
    ),
    (lambda sim, it: Backend(sim, "x", service_time=1, discipline=it), Fifo, "discipline=<class"),
    (lambda sim, it: Supervisor(sim, "x", [it]), 5, "services and agents, got 5"),
    (
        lambda sim, it: Workload(sim, "x", it, int),
        5,
        "arrivals=5 is invalid. Pass an arrival process",
    ),
    (lambda sim, it: Workload(sim, "x", it, int), constant_rate, "arrivals=<function"),
    (
        lambda sim, it: Workload(sim, "x", constant_rate(1), it),
        5,
        "call=5 is invalid. Pass a function",
    ),
    (
        lambda sim, it: ClosedLoop(sim, "x", users=1, think_time=1, call=it),
        5,
        "call=5 is invalid. Pass a fun",
    ),
    (
        lambda sim, it: TraceReplay(sim, "x", [{"time": 1}], it),
        5,
        "call=5 is invalid. Pass a function",
    ),
    (
        lambda sim, it: Sessions(sim, "x", constant_rate(1), [("home", it)]),
        5,
        "call=5 is invalid. Pass a fun",
    ),
    (
        lambda sim, it: Consumer(sim, "x", Queue(sim, "q"), it),
        5,
        "handler=5 is invalid. Pass a function that takes a",
    ),
    (
        lambda sim, it: Autoscaler(sim, "x", it, target=1),
        5,
        "replicas=5 is invalid. Pass a ReplicaSet",
    ),
    (lambda sim, it: EventLoop(sim, "x", steps=it), 5, "steps=5 is invalid. Pass a list of Cpu"),
    (
        lambda sim, it: HealthMonitor(sim, "x").watch("shop", lambda: True, depends_on=it),
        "db",
        "depends_on='db' is invalid. Pass a list of names",
    ),
    (
        lambda sim, it: inject(sim, it, Outage()),
        "db",
        "target='db' is invalid. Pass the component itself",
    ),
    (
        lambda sim, it: inject(sim, [it], Outage()),
        "db",
        "target='db' is invalid. Pass the component itself",
    ),
    (
        lambda sim, it: inject(sim, Backend(sim, "x", service_time=1), Outage(), when=it),
        5,
        "when=5 is invalid. Pass a schedule",
    ),
    (
        lambda sim, it: inject(sim, Backend(sim, "x", service_time=1), it, when=Once(at=1)),
        Outage,
        "is not a fault instance",
    ),
]


@pytest.mark.parametrize(("make", "unfit", "message"), UNFIT, ids=range(len(UNFIT)))
def test_invalid_argument_is_rejected_with_its_name_and_a_remedy(
    make: Callable[[Simulation, Any], object], unfit: Any, message: str
) -> None:
    with pytest.raises(TypeError) as refused:
        make(Simulation(seed=1), unfit)
    assert message in str(refused.value)


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (
            lambda sim: Cache(sim, "x", ttl=1, jitter="low"),
            "jitter='low' is invalid. Expected a number",
        ),
        (lambda _sim: exponential("one"), "mean='one' is not a valid duration"),
        (lambda _sim: exponential_backoff(1, cap="one"), "cap='one' is not a valid duration"),
    ],
    ids=["jitter", "mean", "cap"],
)
def test_text_in_place_of_a_number_is_rejected_with_the_name_of_the_argument(
    make: Callable[[Simulation], object], message: str
) -> None:
    with pytest.raises(ValueError, match=message):
        make(Simulation(seed=1))


def test_generator_is_rejected_in_place_of_its_function() -> None:
    sim = Simulation(seed=1)
    db = Backend(sim, "db", service_time=1)
    with pytest.raises(TypeError, match="function itself, without calling"):
        Workload(sim, "web", constant_rate(1), db.request())  # type: ignore[arg-type]


def test_single_exception_type_can_be_ignored() -> None:
    sim = Simulation(seed=1)
    CircuitBreaker(sim, "x", ignore=KeyError)
    Retry(sim, "x", never_on=KeyError)


def test_window_cannot_be_shared_by_breakers() -> None:
    sim = Simulation(seed=1)
    window = CountWindow(10)
    CircuitBreaker(sim, "first", counting=window)
    with pytest.raises(ValueError, match=r"window.* breaker.* already used by 'first'.* each"):
        CircuitBreaker(sim, "second", counting=window)


def test_numbers_may_come_from_numpy_arrays() -> None:
    sim = Simulation(seed=np.int64(7))
    assert sim.stream("a").random() == Simulation(seed=7).stream("a").random()
    backend = Backend(
        sim,
        "db",
        concurrency=np.arange(3)[2],
        service_time=np.float32(0.5),
        error_rate=np.float32(0),
        health_interval=np.float32(5),
    )
    Workload(sim, "web", constant_rate(np.int64(2)), backend.request)
    sim.run(until=np.int64(10))
    assert sim.recording.frame("request.finished")["duration"].unique().to_list() == [0.5]
