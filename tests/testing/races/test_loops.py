"""The search finds races of tasks, by limits that expire early and by stalls."""

from __future__ import annotations

import sys

import pytest

from foundation_lab.testing.races.pytest_rounds import rounds
from tests.testing.races.programs import POOL, RUN_POOL, place_of, replay_of, run, story_of

pytest_plugins = ["pytester"]

SPEED = "the machine's speed"


def test_a_lost_wake_up_is_found_told_and_replayed(pytester):
    found = run(pytester, POOL, RUN_POOL)

    found.assert_outcomes(failed=1)
    limit, wait = place_of(POOL, "timeout(5)"), place_of(POOL, "# waits for the connection")
    [disturbance] = [line for line in story_of(found) if line.startswith(">")]
    assert f"its timeout ({limit}) expires early" in disturbance
    assert f"Pool.take ({wait})" in disturbance
    found.stdout.fnmatch_lines(["Still waiting:", f"  Task-1 in *Pool.take ({wait}):*"])
    assert SPEED not in found.stdout.str()

    again = run(pytester, POOL, RUN_POOL, options=[replay_of(found)])
    again.assert_outcomes(failed=1)
    assert story_of(again) == story_of(found)


def test_the_mended_pool_passes_although_its_overall_limit_expires(pytester):
    result = run(pytester, POOL, RUN_POOL, options=["--lab-search=50"], is_mended=True)

    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["1 test searched in 50 runs: 0 with a failure"])


@pytest.mark.parametrize(
    ("plugin", "test"),
    [
        ("pytest_asyncio.plugin", "@pytest.mark.asyncio"),
        ("pytest_asyncio.plugin", "@pytest.mark.asyncio(loop_scope='module')"),
        ("anyio.pytest_plugin", "@pytest.mark.parametrize('anyio_backend', ['asyncio'])"),
    ],
)
def test_tests_of_asyncio_plugins_get_new_fixtures_in_each_run(pytester, plugin, test):
    if "anyio" not in plugin:
        pytester.makeini("[pytest]\nasyncio_default_fixture_loop_scope = function")
    tests = f"""
@pytest.fixture
def pool():
    return Pool()

{test}
async def test_it(pool{", anyio_backend" if "anyio" in plugin else ""}):
    await clients(pool)

{test}
async def test_next({"anyio_backend" if "anyio" in plugin else ""}):
    await asyncio.sleep(100)
"""
    found = run(pytester, POOL, tests, options=["-p", plugin, "--lab-search=100"])
    found.assert_outcomes(failed=1, passed=1)

    again = run(
        pytester,
        POOL,
        tests,
        options=["-p", plugin, "-k", "test_it and not next", replay_of(found)],
    )
    again.assert_outcomes(failed=1)
    again.stdout.fnmatch_lines(["Still waiting:"])


@pytest.mark.parametrize(
    "limit",
    [
        "with anyio.move_on_after(5):\n            await use(pool)",
        "with contextlib.suppress(TimeoutError):\n            await asyncio.wait_for(use(pool), 5)",
        "await asyncio.gather(asyncio.wait_for(use(pool), 5), return_exceptions=True)",
    ],
)
@pytest.mark.usefixtures("without_forks")
def test_other_limits_expire_too(pytester, limit):
    client = f"""
import anyio

async def client(pool):
    for _ in range(2):
        {limit}

async def use(pool):
    connection = await pool.take()
    await asyncio.sleep(0.01)
    pool.give(connection)
"""
    result = run(pytester, POOL, client, RUN_POOL)

    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*ended with TimeoutError*", ">*expires early*"])
    result.stdout.re_match_lines([r">.* its timeout \((test_it.py:\d+|wait_for\(use\))\)"])


def test_an_error_that_is_only_the_expiry_is_not_a_finding(pytester):
    tests = """
import asyncio

async def main():
    await asyncio.gather(asyncio.wait_for(asyncio.sleep(1), 5))
    try:
        await asyncio.wait_for(asyncio.sleep(1), 5)
    except TimeoutError as error:
        raise RuntimeError("too slow") from error

def test_it():
    asyncio.run(main())
"""
    result = run(pytester, tests)

    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["1 test searched in * runs: 0 with a failure, 1 *exhaustively"])


@pytest.mark.usefixtures("without_forks")
def test_a_hang_is_not_excused_by_another_limit_of_the_same_function(pytester):
    tests = """
import asyncio, contextlib

async def main():
    lock = asyncio.Lock()
    async with asyncio.timeout(30):
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(5):
                await lock.acquire()
                await asyncio.sleep(1)
                lock.release()
        await lock.acquire()

def test_it():
    asyncio.run(main())
"""
    run(pytester, tests).assert_outcomes(failed=1)


def test_a_limit_of_a_library_is_left_alone(pytester):
    library = pytester.mkdir("site-packages")
    (library / "careful.py").write_text(
        "import asyncio\n"
        "async def fetch():\n"
        "    done, _ = await asyncio.wait([asyncio.create_task(asyncio.sleep(1))], timeout=5)\n"
        "    return len(done)\n"
    )
    pytester.syspathinsert(library)
    tests = "import asyncio, careful\ndef test_it():\n    assert asyncio.run(careful.fetch())"

    result = run(pytester, tests)

    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["1 test with nothing to disturb*"])


TIMES = """
import asyncio, pytest

async def main():
    later = asyncio.create_task(asyncio.sleep(0.05))
    for _ in range(5):
        await asyncio.sleep(0)
    assert not later.done()

def test_it():
    asyncio.run(main())
"""


@pytest.mark.usefixtures("without_forks")
def test_a_find_that_needs_only_a_stall_says_so_and_a_marker_turns_it_off(pytester):
    result = run(pytester, TIMES, options=["--lab-search=100"])

    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines([">*the loop*is busy for 0.05 s*", f"*depends on {SPEED}*"])
    marker = "pytestmark = pytest.mark.lab(without=['stall'])"
    run(pytester, TIMES, marker).assert_outcomes(passed=1)


@pytest.mark.usefixtures("without_forks")
def test_a_test_that_relies_on_its_limit_says_so(pytester):
    tests = """
import asyncio

async def main():
    done, _ = await asyncio.wait([asyncio.create_task(asyncio.sleep(1))], timeout=5)
    assert done

def test_it():
    asyncio.run(main())
"""
    result = run(pytester, tests)

    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines([f"*may depend only on {SPEED}: the timeout at test_it.py:4 *"])


@pytest.mark.usefixtures("without_forks")
def test_a_run_that_polls_forever_is_a_hang(pytester, monkeypatch):
    monkeypatch.setattr(rounds, "ENDLESS_STEPS", 0)
    polling = """
async def clients(pool):
    await asyncio.gather(client(pool), client(pool))
    while not pool.free:
        await asyncio.sleep(1)  # polls
"""
    result = run(pytester, POOL, polling, RUN_POOL)

    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*ended with LivelockError*", "  Task-1 in clients *# polls"])


@pytest.mark.parametrize(
    ("argument", "options"), [("virtual_time", []), ("", ["--lab-virtual"])], ids=["fixture", "all"]
)
def test_a_hang_behind_a_limit_names_the_lines_without_a_search(pytester, argument, options):
    tests = f"""
async def main(pool):
    await pool.take()
    async with asyncio.timeout(30):
        await asyncio.wait([asyncio.create_task(use(pool), name="late")])

def test_it({argument}):
    asyncio.run(main(Pool()))
"""
    result = run(pytester, POOL, tests, options=options)

    wait = place_of(POOL, "# waits for the connection")
    result.stdout.fnmatch_lines(["*time of failure*", f"  late in *Pool.take ({wait}):*"])


ORDERS = """
import asyncio, contextlib

async def main(attempts):
    orders = []

    async def serve(reader, writer):
        with contextlib.suppress(OSError, EOFError), contextlib.closing(writer):
            orders.append(await reader.readuntil(b"!"))
            writer.write(b"ok")

    async def order():
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        with contextlib.closing(writer):
            writer.write(b"tea!")
            with contextlib.suppress(OSError if attempts == 1 else ()):
                await reader.read()

    with contextlib.closing(await asyncio.start_server(serve, "127.0.0.1")) as server:
        port = server.sockets[0].getsockname()[1]
        for left in reversed(range(attempts)):
            with contextlib.suppress(OSError if left else ()):
                await order()
                break
    assert orders == [b"tea!"]

def test_it():
    asyncio.run(main(ATTEMPTS))
"""


@pytest.mark.usefixtures("without_forks")
def test_a_retry_after_a_reset_is_found_to_order_twice(pytester):
    result = run(pytester, ORDERS, "ATTEMPTS = 5")

    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines([">*network*the connection is reset"])


def test_a_test_that_assumes_sound_connections_is_not_failed_by_a_reset(pytester):
    run(pytester, ORDERS, "ATTEMPTS = 1", options=["--lab-search=20"]).assert_outcomes(passed=1)


def test_a_test_that_needs_real_sockets_is_searched_with_them(pytester):
    tests = """
import os

async def main():
    with contextlib.closing(await asyncio.start_server(print, "127.0.0.1")) as server:
        os.fstat(server.sockets[0].fileno())
        await clients(Pool())

def test_it():
    asyncio.run(main())
"""
    run(pytester, POOL, tests).stdout.fnmatch_lines([">*expires early*"])


RETRIES = """
import asyncio

async def fetch():
    for _ in range(2):
        try:
            async with asyncio.timeout(5):
                return await asyncio.sleep(1, "answer")
        except TimeoutError:
            pass
    {last_resort}

def test_it():
    assert asyncio.run(fetch()) == "answer"
"""


def test_code_that_gives_up_after_its_last_attempt_passes(pytester):
    run(pytester, RETRIES.format(last_resort="raise LookupError")).assert_outcomes(passed=1)


@pytest.mark.usefixtures("without_forks")
def test_a_failure_after_the_last_attempt_says_that_it_may_need_a_slow_machine(pytester):
    result = run(pytester, RETRIES.format(last_resort="return None"))

    result.stdout.fnmatch_lines([f"*may depend only on {SPEED}*expired 2 times for one task*"])


def test_faults_of_the_connection_at_every_attempt_are_not_a_finding(pytester):
    patient = ORDERS.replace("OSError if left else ()", "OSError")
    idempotent = patient.replace('orders == [b"tea!"]', 'set(orders) == {b"tea!"}')

    run(pytester, idempotent, "ATTEMPTS = 2").assert_outcomes(passed=1)


@pytest.mark.skipif(sys.version_info >= (3, 13), reason="asyncio passes the notification on")
@pytest.mark.usefixtures("without_forks")
def test_a_notification_that_asyncio_drops_is_named(pytester):
    pool = """
class Pool:
    def __init__(self):
        self.is_free, self.changed = True, asyncio.Condition()

async def use(pool):
    async with pool.changed:
        await pool.changed.wait_for(lambda: pool.is_free)
        pool.is_free = False
    try:
        await asyncio.sleep(0.01)
    finally:
        async with pool.changed:
            pool.is_free = True
            pool.changed.notify()

async def clients(pool):
    async with asyncio.timeout(30):
        await asyncio.gather(use(pool), once(pool), use(pool))

async def once(pool):
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(5):
            await use(pool)
"""
    result = run(pytester, POOL, pool, RUN_POOL)

    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["!*Task-3*a bug in asyncio.Condition before Python 3.13*"])


@pytest.mark.parametrize("work", ["with_a_fallback()", "asyncio.wait_for(asyncio.sleep(1, 1), 5)"])
@pytest.mark.usefixtures("without_forks")
def test_tasks_whose_results_rely_on_their_limits_say_so(pytester, work):
    tests = f"""
import asyncio, contextlib

async def with_a_fallback():
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(5):
            return await asyncio.sleep(1, 1)

async def main():
    return await asyncio.gather(*[{work} for _ in range(3)], return_exceptions=True)

def test_it():
    assert asyncio.run(main()) == [1, 1, 1]
"""
    result = run(pytester, tests, options=["--lab-search=30"])

    result.stdout.fnmatch_lines([f"*may depend only on {SPEED}*"])
