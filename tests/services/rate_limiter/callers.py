"""A caller of a rate limiter."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import simpy

from foundation_lab.errors import RateLimited, ServiceDown
from foundation_lab.services import (
    RateLimiter,
)
from foundation_lab.simulation.engine import Simulation

if TYPE_CHECKING:
    from collections.abc import Generator

    from foundation_lab.simulation.kernel.process import Process


def acquiring(
    sim: Simulation,
    limiter: RateLimiter,
    at: float,
    amount: float = 1,
    *,
    key: str = "",
    timeout: float | None = None,
) -> Process:
    """Start a process that acquires permits; its value is the time or the error name."""

    def process() -> Generator[Any, Any, float | str]:
        try:
            yield from sim.sleep(at - sim.now)
            yield from limiter.acquire(key, amount, timeout=timeout)
        except (simpy.Interrupt, ServiceDown, RateLimited) as error:
            return type(error).__name__
        return sim.now

    return sim.process(process())
