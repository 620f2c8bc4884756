"""Limiters and caches that outlive a simulation: their clock does not go back."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio
import time

from cachetools import TTLCache

from foundation_lab import Simulation
from foundation_lab.testing import virtual_time


class Bucket:
    def __init__(self):
        self.tokens, self.filled = 1.0, time.monotonic()

    def take(self):
        now = time.monotonic()
        self.tokens, self.filled = min(1.0, self.tokens + now - self.filled) - 1, now
        return self.tokens >= 0


def throttle(seconds):
    allowed = 0.0

    def take():
        nonlocal allowed
        is_allowed, allowed = time.time() >= allowed, time.time() + seconds
        return is_allowed

    return take


async def after(seconds, function):
    await asyncio.sleep(seconds)
    return function()


for make in (lambda: Bucket().take, lambda: throttle(1)):
    take = make()
    assert Simulation().run_async(after(600, take))
    assert Simulation().run_async(after(2, take))
    with virtual_time(Simulation()):
        time.sleep(2)
        assert take()
del take

cache = TTLCache(10, ttl=60)
Simulation().run_async(after(600, lambda: cache.update(menu="tea")))
assert Simulation().run_async(after(30, lambda: "menu" in cache))
assert not Simulation().run_async(after(40, lambda: "menu" in cache))
