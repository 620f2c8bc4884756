"""A run of a search neither waits for the threads that a disturbance leaves, nor passes them on."""

import pytest

from tests.testing.races.programs import run

pytest_plugins = ["pytester"]

WORKER = """
import asyncio
import contextlib
import pathlib
import socket
import threading
import time

import pytest

UNFINISHED = []


def polls(is_stopped):
    for _ in range(1000):
        if is_stopped.wait(0.1):
            return
    pathlib.Path("waited for").touch()


def listens(is_stopped):
    if not is_stopped.wait(60):
        with contextlib.ExitStack() as block:
            reader, _ = map(block.enter_context, socket.socketpair())
            reader.recv(1)


def finishes(is_stopped):
    UNFINISHED.append(1)
    try:
        is_stopped.wait(60)
    finally:
        UNFINISHED.pop()


def idles(is_stopped):
    is_stopped.wait()


async def use(work, **options):
    assert not UNFINISHED
    assert "worker" not in [thread.name for thread in threading.enumerate()]
    is_stopped = threading.Event()
    worker = threading.Thread(target=work, args=[is_stopped], name="worker", **options)
    worker.start()
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(5):
            await asyncio.sleep(1)
            is_stopped.set()
"""

SHARED_CLOCK = """
@pytest.fixture(scope="module", autouse=True)
def server():
    threading.Thread(target=threading.Event().wait, daemon=True).start()
"""


def search(pytester, call, fixtures=""):
    tests = f"{fixtures}\ndef test_it():\n    asyncio.run({call})\n"
    return run(pytester, WORKER, tests, options=["--lab-search=12"])


@pytest.mark.parametrize(
    ("call", "fixtures"),
    [
        ("use(polls)", ""),
        ("use(listens)", ""),
        ("use(idles, daemon=True)", SHARED_CLOCK),
    ],
    ids=["polls", "listens", "idles on a shared clock"],
)
def test_a_thread_that_is_not_stopped_ends_with_its_run(pytester, call, fixtures):
    result = search(pytester, call, fixtures)

    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["1 test searched in * runs: 0 with a failure*"])
    result.stdout.no_fnmatch_line("*state is leaking*")
    assert not (pytester.path / "waited for").exists()


def test_a_thread_that_is_stopped_does_not_clean_up_and_the_search_says_so(pytester):
    result = search(pytester, "use(finishes)")

    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["not fully searched*"])


def test_a_thread_that_can_never_end_is_a_finding(pytester):
    result = search(pytester, "use(idles)")

    result.stdout.fnmatch_lines(["*DeadlockError*worker*"])
    assert result.ret == 1


def test_ctrl_c_ends_the_threads_of_a_run_before_python_would_join_them(pytester):
    tests = """
from concurrent.futures import ThreadPoolExecutor

POOL = ThreadPoolExecutor()


def test_it():
    POOL.submit(time.sleep, 3600)
    raise KeyboardInterrupt
"""
    result = run(pytester, WORKER, tests, inside=False)

    assert result.ret == pytest.ExitCode.INTERRUPTED
    result.stderr.no_fnmatch_line("*_shutdown*")


def test_a_worker_that_all_runs_rely_on_survives_being_held_at_the_end_of_one(pytester):
    tests = """
import functools, queue

@functools.cache
def jobs():
    def work():
        while True:
            pending.get().set()
            list(pending.queue)

    pending = queue.Queue()
    threading.Thread(target=work, daemon=True).start()
    return pending

@pytest.mark.parametrize("_", range(2))
def test_it(_):
    jobs().put(done := threading.Event())
    assert done.wait(5)
"""
    result = run(pytester, WORKER, tests, options=["--lab-search=12"])

    result.assert_outcomes(passed=2)
    result.stdout.no_fnmatch_line("*state is leaking*")
