"""Small applications give the same outcomes in real time and in each kind of virtual time.

A loaded machine only makes waits longer. So whatever must expire lasts `SHORT` and is awaited for
longer, and whatever must not expire lasts `LONG`, which is beyond the time limit of a test.
"""

# lab: allow-sleep-in-file real time is the oracle here

import asyncio
import datetime as dt
import queue
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from functools import cache

import aiosqlite
import anyio
import cachetools
import httpx
import pytest
import tenacity
from starlette.applications import Starlette
from starlette.responses import JSONResponse
from starlette.routing import Route

from foundation_lab import LoopFactory, Simulation
from foundation_lab.agents import Network
from foundation_lab.testing import virtual_time

SHORT, LONG = 0.02, 600


async def outlast(short):
    await asyncio.sleep(3 * short)  # the clocks of Windows are 16 ms coarse


async def within(limit, work):
    try:
        return await asyncio.wait_for(work, limit)
    except TimeoutError:
        return "timeout"


async def web_application(short):
    def plain(request):
        return JSONResponse(time.time() < float(request.query_params["ends"]))

    async def coroutine(request):
        return plain(request)

    app = Starlette(routes=[Route("/plain", plain), Route("/coroutine", coroutine)])
    async with httpx.AsyncClient(transport=httpx.ASGITransport(app)) as web:

        async def is_valid(path, lifetime):
            ends = time.time() + lifetime
            await outlast(short)
            return (await web.get(f"http://127.0.0.1/{path}", params={"ends": ends})).json()

        return [
            await within(LONG, is_valid(path, lifetime))
            for path in ("plain", "coroutine")
            for lifetime in (short, LONG)
        ]


async def database(short):
    async with asyncio.timeout(LONG), aiosqlite.connect(":memory:") as db:
        await db.create_function("now", 0, lambda: dt.datetime.now(dt.UTC).timestamp())
        await db.execute("create table leases (name, ends)")
        leases = [("short", short), ("long", LONG)]
        await db.executemany("insert into leases values (?, now() + ?)", leases)
        await outlast(short)
        return await db.execute_fetchall("select name from leases where ends > now()")


async def retries(short):
    def call(failures, limit):
        answers = iter([False] * failures + [True])
        retrying = tenacity.Retrying(
            retry=tenacity.retry_if_not_result(bool),
            wait=tenacity.wait_fixed(short),
            stop=tenacity.stop_after_delay(limit),
            retry_error_callback=lambda _: "gave up",
        )
        return retrying(next, answers)

    return [
        await run(call, *case)
        for run in (anyio.to_thread.run_sync, asyncio.to_thread)
        for case in ((2, LONG), (20, short))
    ]


async def caches(short):
    both = [cachetools.TTLCache(1, ttl) for ttl in (short, LONG)]
    for each in both:
        await anyio.to_thread.run_sync(each.setdefault, "price", 5)
    await outlast(short)
    return [each.get("price") for each in both]


async def own_threads(short):
    items, release = queue.Queue(), threading.Event()
    threading.Timer(short, items.put, ["rung"]).start()
    with ThreadPoolExecutor(2) as pool:
        jobs = pool.submit(items.get, timeout=LONG), pool.submit(release.wait, LONG)
        rung, released = map(asyncio.wrap_future, jobs)
        outcomes = [await within(LONG, rung), await within(short, asyncio.shield(released))]
        release.set()
        return [*outcomes, await released]


def in_a_task(main):
    sim = Simulation()
    task = sim.task(main)
    sim.run()
    sim.event_loop().close()
    return task.result()


def step_by_step(main):
    sim = Simulation()
    task = sim.task(main)
    while not task.done():
        sim.step()
    sim.run()
    sim.event_loop().close()
    return task.result()


def in_a_mailbox(main):
    sim, results = Simulation(), []

    async def host(mailbox):
        results.append(await main)

    Network(sim).mailbox("host", main=host)
    for second in range(1, LONG, 7):
        sim.run(until=second)
    sim.event_loop().close()
    return results[0]


def in_a_runner(main):
    with asyncio.Runner(loop_factory=LoopFactory()) as runner:
        return runner.run(main)


def by_run_async(main):
    return Simulation().run_async(main)


def in_virtual_time(main):
    with virtual_time(Simulation()):
        return asyncio.run(main)


def by_run_async_in_virtual_time(main):
    with virtual_time(Simulation()) as sim:
        return sim.run_async(main)


WAYS = [
    by_run_async,
    in_a_task,
    step_by_step,
    in_a_mailbox,
    in_a_runner,
    in_virtual_time,
    by_run_async_in_virtual_time,
]


@cache
def in_real_time(program):
    return asyncio.run(program(SHORT))


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("program", [web_application, database, retries, caches, own_threads])
def test_program_has_the_outcome_of_real_time(program, way):
    # The longer time cannot pass in reality while the program runs, which could hide a real clock.
    assert way(program(SHORT)) == way(program(10)) == in_real_time(program)


class Limiter:
    """Allows one call in each interval."""

    def __init__(self, timer):
        self.timer, self.last = timer, timer()

    async def allows_a_later_call(self, interval):
        await outlast(interval)
        before, self.last = self.last, self.timer()
        return self.last - before >= interval


@pytest.mark.parametrize("timer", [time.monotonic, time.time])
def test_limiter_of_a_module_serves_any_two_tests_in_a_row(timer, monkeypatch):
    limiter = Limiter(timer)
    # With only a local variable, each of the 98 simulations would begin with a garbage collection.
    monkeypatch.setitem(globals(), "LIMITER", limiter)
    really = [asyncio.run(limiter.allows_a_later_call(SHORT)) for _ in range(2)]
    for first in WAYS:
        for second in WAYS:
            calls = map(limiter.allows_a_later_call, (100, SHORT))
            assert [first(next(calls)), second(next(calls))] == really, (first, second)
