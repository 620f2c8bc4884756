"""One service of each kind that wraps a call, and work for it to wrap."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

from foundation_lab.errors import TimedOut
from foundation_lab.services import (
    AdaptiveLimiter,
    AIMDLimit,
    Bulkhead,
    Cache,
    CircuitBreaker,
    ConnectionManager,
    Fallback,
    Hedge,
    LoadShedder,
    NetworkLink,
    OutlierDetector,
    RateLimiter,
    ResourceManager,
    Retry,
    Timeout,
    TokenBucket,
    fixed_backoff,
    pipeline,
)
from foundation_lab.simulation.engine import Simulation
from foundation_lab.simulation.resources.disciplines import AdaptiveLifo
from foundation_lab.simulation.resources.shedding import ControlledDelay
from tests import plain_arguments as plain

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.services.policy import Caller


def _named(make: Callable[[Simulation, str], Caller], sim: Simulation) -> Caller:
    return make(sim, "it")


WRAPPERS: dict[str, Callable[[Simulation, str], Caller]] = {
    "adaptive limiter": AdaptiveLimiter,
    "adaptive limiter with a queue": lambda sim, name: AdaptiveLimiter(
        sim, name, lambda: AIMDLimit(1, least=1, timeout=2), max_wait=1.5
    ),
    "breaker": lambda sim, name: CircuitBreaker(sim, name, failure_threshold=2, reset_timeout=3),
    "breaker with a limit": lambda sim, name: CircuitBreaker(sim, name, call_timeout=2),
    "bulkhead": lambda sim, name: Bulkhead(sim, name, max_concurrent=2),
    "bulkhead with a queue": lambda sim, name: Bulkhead(sim, name, max_concurrent=1, max_wait=1.5),
    "cache": lambda sim, name: Cache(sim, name, ttl=1, negative_ttl=0.5),
    "fallback": lambda sim, name: Fallback(sim, name, value="instead"),
    "hedge": lambda sim, name: Hedge(sim, name, delay=1.5, non_fatal=TimedOut),
    "limiter": lambda sim, name: RateLimiter(sim, name, lambda: TokenBucket(rate=1, capacity=3)),
    "ghost": lambda sim, name: Timeout(sim, name, 1.5, "ghost"),
    "load shedder": lambda sim, name: LoadShedder(
        sim, name, max_concurrent=1, max_waiting=3, discipline=AdaptiveLifo(1)
    ),
    "load shedder with a limit": lambda sim, name: LoadShedder(
        sim, name, max_concurrent=1, discipline=ControlledDelay(0.25, 0.5)
    ),
    "pool": lambda sim, name: ConnectionManager(sim, name, size=2, checkout_timeout=1.5),
    "pool that connects": lambda sim, name: ConnectionManager(
        sim, name, size=1, max_overflow=1, connect_time=0.25, leak_threshold=1
    ),
    "pool that fills itself": lambda sim, name: ConnectionManager(
        sim,
        name,
        size=1,
        opened_by="pool",
        connect_time=0.25,
        validation=True,
        validation_time=0.25,
    ),
    "network link": lambda sim, name: NetworkLink(sim, name, latency=0.125),
    "outlier detector": lambda sim, name: pipeline(
        partial(
            OutlierDetector(sim, name, ["far"], consecutive_failures=1, max_ejected=1).call, "far"
        )
    ),
    "resource manager": lambda sim, name: pipeline(
        partial(ResourceManager(sim, name, {"gpu": 1}).call, "gpu")
    ),
    "resource manager that turns away": lambda sim, name: pipeline(
        partial(ResourceManager(sim, name, {"gpu": 2}).call, "gpu", wait=False)
    ),
    "retry": lambda sim, name: Retry(sim, name, max_attempts=2, backoff=fixed_backoff(0.5)),
    "timeout": lambda sim, name: Timeout(sim, name, 1.5),
}
PLAIN = {
    cls.kind.replace("_", " "): partial(plain.plain_service, cls, f"WRAPPERS in {__file__}")
    for cls in plain.unlisted(plain.WRAPPERS, (partial(_named, make) for make in WRAPPERS.values()))
}
"""The wrappers without an entry above, built with plain arguments."""

WRAPPERS |= PLAIN


def work(duration: float, error: BaseException | None) -> Generator[Any, Any, str]:
    yield duration
    if error is not None:
        raise error
    return "done"
