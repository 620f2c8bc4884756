"""A task or callback that dies of a disturbance is a finding, although the test passes."""

from __future__ import annotations

import pytest

from tests.testing.races.programs import STOCK, replay_of, run, story_of

pytest_plugins = ["pytester"]

ANSWER = """
import asyncio, contextlib, pytest

async def answer_later(answer):
    await asyncio.sleep(1)
    answer.set_result(1)

async def ask(start):
    answer = asyncio.get_running_loop().create_future()
    work = start(answer)
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(5):
            await answer
    await asyncio.sleep(2)
    return work

def in_a_task(answer):
    return asyncio.create_task(answer_later(answer))

def in_a_dropped_task(answer):
    in_a_task(answer)

def in_a_callback(answer):
    answer.get_loop().call_later(1, answer.set_result, 1)
"""
"""Work that answers a caller, also if that has given up."""


@pytest.mark.parametrize("start", ["in_a_task", "in_a_dropped_task", "in_a_callback"])
def test_an_unhandled_exception_is_found_told_and_replayed(pytester, start):
    tests = f"def test_it():\n    work = asyncio.run(ask({start}))"

    found = run(pytester, ANSWER, tests)

    found.assert_outcomes(failed=1)
    found.stdout.fnmatch_lines(["E * asyncio.exceptions.InvalidStateError*"])
    found.stdout.fnmatch_lines(["! *1.000 *ends with InvalidStateError, *never handled*"])
    found.stdout.no_fnmatch_line("*machine*")  # the test passes without the limited work
    again = run(pytester, ANSWER, tests, options=[replay_of(found)])
    again.assert_outcomes(failed=1)
    assert story_of(again) == story_of(found)


def test_exceptions_that_are_handled_usual_injected_or_at_shutdown_are_no_findings(pytester):
    tests = """
@pytest.fixture
def tasks():
    tasks = []
    yield tasks
    tasks[0].exception()

def test_retrieved_by_a_fixture(tasks):
    tasks.append(asyncio.run(ask(in_a_task)))

def test_usual():
    def twice(answer):
        in_a_task(answer), in_a_task(answer)
    asyncio.run(ask(twice))

def test_injected():
    async def limited():
        async with asyncio.timeout(5):
            await asyncio.sleep(1)
    async def main():
        asyncio.create_task(limited())
        await asyncio.sleep(2)
    asyncio.run(main())

def test_lost_connection():
    async def serve(answer):
        await asyncio.sleep(1)
        if answer.cancelled():
            raise BrokenPipeError
        answer.set_result(1)
    asyncio.run(ask(lambda answer: asyncio.create_task(serve(answer))))

def test_shutdown():
    async def wait(answer):
        answer.get_loop().call_later(1, lambda: answer.done() or answer.set_result(1))
        try:
            await asyncio.sleep(100)
        finally:
            assert not answer.cancelled()
    asyncio.run(ask(lambda answer: asyncio.create_task(wait(answer))))
"""
    result = run(pytester, ANSWER, tests, options=["--lab-search=6"])

    result.assert_outcomes(passed=5)
    result.stdout.fnmatch_lines(["5 tests searched in *"])
    result.stdout.no_fnmatch_line("not fully searched*")


def test_a_done_callback_that_does_not_expect_a_cancelled_task_is_found(pytester):
    tests = """
def test_it():
    async def main():
        task = asyncio.create_task(asyncio.sleep(1))
        task.add_done_callback(lambda task: task.result())
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(5):
                await task
        await asyncio.sleep(1)
    asyncio.run(main())
"""
    found = run(pytester, ANSWER, tests)

    found.assert_outcomes(failed=1)
    found.stdout.fnmatch_lines(["! *a callback *ends with CancelledError, *never handled*"])


@pytest.mark.parametrize(("is_mended", "failed"), [(False, 1), (True, 0)])
def test_the_done_callback_of_a_pool_dies_like_a_thread(pytester, is_mended, failed):
    tests = """
import time
from concurrent.futures import ThreadPoolExecutor

def test_it():
    stock = Stock()
    def sell(_):
        stock.sell()
        1 / (stock.left + 1)
    with ThreadPoolExecutor(2) as pool:
        for _ in range(2):
            future = pool.submit(time.sleep, 1)
            future.add_done_callback(sell)
            future.add_done_callback(lambda _: {}["usual"])
"""
    result = run(pytester, STOCK, tests, options=["--lab-search=20"], is_mended=is_mended)

    result.assert_outcomes(failed=failed, passed=1 - failed)
    assert ("ended with ZeroDivisionError" in result.stdout.str()) == bool(failed)


JOBS = """
import contextlib, time, pytest
from concurrent.futures import ThreadPoolExecutor

def take(stock):
    if stock:
        time.sleep(0)
        stock.pop()

def take_twice(keep):
    stock = ["tea"]
    with ThreadPoolExecutor(2) as pool:
        keep(pool.submit(take, stock))
        time.sleep(0.01)
        keep(pool.submit(take, stock))
"""
"""Jobs that fail only if they overlap."""


def test_the_exception_of_a_job_whose_result_is_never_read_is_found(pytester):
    tests = "def test_it():\n    take_twice(lambda future: None)"

    found = run(pytester, JOBS, tests)

    found.assert_outcomes(failed=1)
    found.stdout.fnmatch_lines(["! *ends with IndexError, *never handled*"])
    run(pytester, JOBS, tests, options=[replay_of(found)]).assert_outcomes(failed=1)


def test_exceptions_of_jobs_that_are_read_given_up_or_usual_are_no_findings(pytester):
    tests = """
@pytest.fixture
def futures():
    futures = []
    yield futures
    for future in futures:
        future.exception()

def test_read_by_a_fixture(futures):
    take_twice(futures.append)

def test_read():
    futures = []
    take_twice(futures.append)
    for future in futures:
        with contextlib.suppress(IndexError):
            future.result()

def test_given_up():
    take_twice(lambda future: future.cancel())

def test_usual():
    with ThreadPoolExecutor(1) as pool:
        pool.submit([].pop)
    take_twice(lambda future: None)
"""
    run(pytester, JOBS, tests).assert_outcomes(passed=4)
