"""Small programs with races, as text for inner runs of pytest, and the reading of their reports."""

from __future__ import annotations

import re

from tests.testing.inner import run_pytest

POOL = """
import asyncio
import contextlib
from collections import deque

import pytest


class Pool:
    def __init__(self):
        self.free, self.waiters = ["connection"], deque()

    async def take(self):
        if self.free:
            return self.free.pop()
        waiter = asyncio.get_running_loop().create_future()
        self.waiters.append(waiter)
        try:
            return await waiter  # waits for the connection
        except asyncio.CancelledError:
            if IS_MENDED and waiter.done() and not waiter.cancelled():
                self.give(waiter.result())
            raise

    def give(self, connection):
        while self.waiters:
            waiter = self.waiters.popleft()
            if not waiter.done():
                return waiter.set_result(connection)
        self.free.append(connection)


async def use(pool):
    connection = await pool.take()
    try:
        await asyncio.sleep(0.01)
    finally:
        pool.give(connection)


async def client(pool):
    for _ in range(2):
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(5):
                await use(pool)


async def clients(pool):
    async with asyncio.timeout(30):
        await asyncio.gather(client(pool), client(pool))
        await use(pool)
"""
"""A pool that loses its connection if a waiter is cancelled just after it was served."""

RUN_POOL = """
def test_it():
    asyncio.run(clients(Pool()))
"""

STOCK = """
import contextlib
import threading

import pytest


class Stock:
    def __init__(self):
        self.left, self.sold = 1, 0
        self.lock = threading.Lock() if IS_MENDED else contextlib.nullcontext()

    def has_some(self):
        return self.left > 0

    def sell(self):
        with self.lock:
            if self.has_some():
                self.take_one()

    def take_one(self):
        self.left -= 1
        self.sold += 1


def in_threads(*functions):
    threads = [threading.Thread(target=function) for function in functions]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
"""
"""A stock that sells its last item twice if a thread is held after its check."""

RUN_STOCK = """
def test_it():
    stock = Stock()
    in_threads(stock.sell, stock.sell)
    assert stock.sold == 1
"""


def run(pytester, *parts, options=("--lab-search=100",), is_mended=False, **how):
    """Write the parts as one test file, run it, and return the result."""
    pytester.makepyfile(test_it="\n".join([*parts, f"IS_MENDED = {is_mended}"]))
    return run_pytest(pytester, "--tb=short", "-p", "no:unraisableexception", *options, **how)


def replay_of(result):
    """Return the option that repeats the first failure of a report."""
    return re.search(r"^rerun: pytest \S+ (--lab-replay=\S+)", result.stdout.str(), re.MULTILINE)[1]


def story_of(result):
    """Return the lines of the first story of a report."""
    section = result.stdout.str().partition(" what happened -")[2]
    return re.findall(r"^[ <>!] +\d+\.\d{3}  .*", section, re.MULTILINE)


def place_of(program, words):
    """Return the place of the line of a program that contains some words."""
    lines = program.strip().splitlines()
    return f"test_it.py:{next(n for n, line in enumerate(lines, 1) if words in line)}"
