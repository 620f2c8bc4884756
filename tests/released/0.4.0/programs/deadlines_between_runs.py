"""Deadlines and tokens that are made between simulations: each simulation starts at the present."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio
import datetime as dt
import time

from cachetools import TTLCache

from foundation_lab import Simulation


def log_in():
    return {"user": "ann", "expires": int(time.time()) + 900}


class Session:
    def __init__(self):
        self.began = dt.datetime.now(dt.UTC)

    def is_valid(self):
        return dt.datetime.now(dt.UTC) - self.began < dt.timedelta(minutes=15)


async def visit(token, session, deadline, cache):
    await asyncio.sleep(600)
    return [
        time.time() < token["expires"],
        session.is_valid(),
        time.monotonic() < deadline,
        "menu" in cache,
    ]


results = []
for seed in range(3):
    cache = TTLCache(10, ttl=900)
    cache["menu"] = "tea"
    visitor = visit(log_in(), Session(), time.monotonic() + 900, cache)
    results += Simulation(seed=seed).run_async(visitor)
assert all(results)

shared = log_in(), Session(), time.monotonic() + 900, cache
assert all(all(Simulation(seed=seed).run_async(visit(*shared))) for seed in range(3))
