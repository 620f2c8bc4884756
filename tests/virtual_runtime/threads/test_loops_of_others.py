"""Event loops that the simulation did not create, in virtual time."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

from __future__ import annotations

import asyncio
import socket
import subprocess
import sys
import threading
import time
from queue import SimpleQueue
from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab import Backend
from foundation_lab.errors import DeadlockError
from foundation_lab.simulation.engine import Simulation
from foundation_lab.testing import virtual_time
from foundation_lab.virtual_runtime.patching.dispatch import real
from tests.testing.inner import run_pytest

if TYPE_CHECKING:
    from collections.abc import Iterator

pytest_plugins = ["pytester"]


@pytest.fixture
def sim() -> Simulation:
    return Simulation(seed=3)


@pytest.fixture
def older() -> Iterator[asyncio.AbstractEventLoop]:
    loop = asyncio.SelectorEventLoop()
    yield loop
    loop.close()


async def an_hour() -> float:
    began = time.monotonic()
    await asyncio.sleep(1800)
    async with asyncio.timeout(3600):
        await asyncio.to_thread(time.sleep, 1800)
    return time.monotonic() - began


def test_loop_factory_returns_loops_on_the_virtual_clock(sim: Simulation) -> None:
    with virtual_time(sim):
        with asyncio.Runner(loop_factory=asyncio.SelectorEventLoop) as runner:
            assert runner.run(an_hour()) >= 3600
        with asyncio.Runner(loop_factory=asyncio.new_event_loop) as runner:
            assert runner.run(an_hour()) >= 3600
    assert sim.now == 7200


def test_existing_loop_runs_in_virtual_time_and_keeps_its_timers(
    sim: Simulation, older: Any
) -> None:
    rung: list[float] = []
    older.call_later(600, lambda: rung.append(sim.now))
    with virtual_time(sim):
        assert older.run_until_complete(an_hour()) >= 3600
    assert sim.now == 3600
    assert rung == [pytest.approx(600, abs=60)]  # real seconds have passed meanwhile
    assert older.run_until_complete(asyncio.sleep(0, "real again")) == "real again"


def test_running_loop_switches_to_virtual_time(older: Any) -> None:
    async def main() -> float:
        with virtual_time(Simulation()) as sim:
            await asyncio.sleep(3600)
            return sim.now

    assert older.run_until_complete(main()) == 3600


def test_virtual_threads_can_call_an_existing_loop(sim: Simulation, older: Any) -> None:
    async def main() -> float:
        done = asyncio.Event()

        def work() -> None:
            time.sleep(5)
            older.call_soon_threadsafe(done.set)

        threading.Thread(target=work).start()
        await done.wait()
        return sim.now

    with virtual_time(sim):
        assert older.run_until_complete(main()) == 5


def test_answer_of_an_older_real_thread_arrives_before_a_virtual_timeout(
    sim: Simulation, older: Any
) -> None:
    calls: SimpleQueue[asyncio.Future[str] | None] = SimpleQueue()

    def serve() -> None:  # as the thread of a database connection does
        while (answer := calls.get()) is not None:
            real("sleep", 0.2)
            older.call_soon_threadsafe(answer.set_result, "saved")

    async def save() -> str:
        answer = older.create_future()
        calls.put(answer)
        return str(await asyncio.wait_for(answer, 1))

    thread = threading.Thread(target=serve)
    thread.start()
    try:
        with virtual_time(sim):
            assert [older.run_until_complete(save()) for _ in range(3)] == ["saved"] * 3
            assert sim.now == 0
            older.run_until_complete(asyncio.sleep(3600))
    finally:
        calls.put(None)
        thread.join()
    assert sim.now == 3600


def test_existing_loop_uses_real_sockets(sim: Simulation, older: Any) -> None:
    ours, theirs = socket.socketpair()
    for end in (ours, theirs):
        end.settimeout(0)

    async def answer() -> None:
        await older.sock_sendall(theirs, await older.sock_recv(theirs, 10))

    async def main() -> bytes:
        task = older.create_task(answer())
        await older.sock_sendall(ours, b"hello")
        got = await asyncio.wait_for(older.sock_recv(ours, 10), 3600)
        await task
        return bytes(got)

    with virtual_time(sim), ours, theirs:
        assert older.run_until_complete(main()) == b"hello"
    assert sim.now < 3600


def test_existing_loop_with_nothing_pending_raises_deadlock_error(
    sim: Simulation, older: Any
) -> None:
    with virtual_time(sim), pytest.raises(DeadlockError, match="something to do in an event loop"):
        older.run_until_complete(asyncio.Event().wait())


def test_calling_a_service_from_a_foreign_loop_raises(sim: Simulation, older: Any) -> None:
    service = Backend(sim, "db", service_time=1)
    with pytest.raises(RuntimeError, match=r"sim\.run_async\(\.\.\.\) or.*'virtual_time'"):
        older.run_until_complete(sim.do(service.request()))


RENAMED = """
import asyncio, time
from asyncio import events

events._BaseDefaultEventLoopPolicy = events.BaseDefaultEventLoopPolicy
events._get_event_loop_policy = events.get_event_loop_policy
del events.BaseDefaultEventLoopPolicy
{more}
from foundation_lab import Simulation
from foundation_lab.testing import virtual_time

with virtual_time(Simulation()) as sim:
    asyncio.run(asyncio.sleep(3600))
    assert sim.now == 3600
"""


@pytest.mark.skipif(sys.version_info >= (3, 14), reason="the names are already so there")
@pytest.mark.parametrize(
    "more",
    ["", "del events._BaseDefaultEventLoopPolicy, events._get_event_loop_policy"],
    ids=["3.14", "3.16"],
)
def test_virtual_time_works_without_event_loop_policies(more: str) -> None:
    done = subprocess.run(
        [sys.executable, "-c", RENAMED.replace("{more}", more)],
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr


def test_async_fixtures_may_run_before_virtual_time_starts(pytester: pytest.Pytester) -> None:
    pytester.makeini("[pytest]\nasyncio_default_fixture_loop_scope = function")
    pytester.makepyfile(
        test_it="""
            import asyncio
            import pytest, pytest_asyncio

            @pytest_asyncio.fixture(autouse=True)
            async def clean_database():
                await asyncio.sleep(0)
                yield
                await asyncio.sleep(0)

            @pytest_asyncio.fixture
            async def database(clean_database):
                return "database"

            def work():
                yield 5
                return "done"

            @pytest.mark.asyncio
            async def test_it(database, refute_event, wait_for, virtual_time):
                await asyncio.sleep(3600)
                assert virtual_time.now == 3600
                async with refute_event("shop.paid", within=2):
                    assert await virtual_time.do(work()) == "done"
                sleep = asyncio.create_task(asyncio.sleep(2))
                await wait_for(sleep.done, within=5)
        """
    )
    run_pytest(pytester, "-p", "pytest_asyncio.plugin", inside=False).assert_outcomes(passed=1)


def test_session_loop_serves_tests_in_real_and_virtual_time(
    pytester: pytest.Pytester,
) -> None:
    pytester.makeini("[pytest]\nasyncio_default_fixture_loop_scope = function")
    pytester.makepyfile(
        test_it="""
            import asyncio, pytest
            pytestmark = pytest.mark.asyncio(loop_scope="session")

            async def test_first(sim):
                assert sim.now == 0

            async def test_second():
                await asyncio.sleep(3600)

            async def test_third(sim):
                await asyncio.sleep(0)
        """
    )
    options = ("-p", "pytest_asyncio.plugin", "--lab-virtual")
    run_pytest(pytester, *options, inside=False).assert_outcomes(passed=3)


def test_wait_on_a_session_loop_is_virtual_and_must_be_awaited(pytester: pytest.Pytester) -> None:
    pytester.makeini("[pytest]\nasyncio_default_fixture_loop_scope = function")
    pytester.makepyfile(
        test_it="""
            import asyncio, pytest
            pytestmark = pytest.mark.asyncio(loop_scope="session")

            async def test_which_begins_the_loop():
                pass

            async def test_it(virtual_time, wait_for):
                sleep = asyncio.create_task(asyncio.sleep(2))
                await wait_for(sleep.done, within=5)
                assert virtual_time.now == pytest.approx(2)

            async def test_without_await(virtual_time, wait_for):
                wait_for(bool)
        """
    )
    result = run_pytest(pytester, "-p", "pytest_asyncio.plugin", inside=False)
    result.assert_outcomes(passed=2, failed=1)
    result.stdout.fnmatch_lines(["*RuntimeError: wait_for would block *with 'await'."])


def test_coroutine_passed_to_a_loop_in_an_older_thread_warns(sim: Simulation, older: Any) -> None:
    thread = threading.Thread(target=older.run_forever)
    thread.start()
    try:
        asyncio.run_coroutine_threadsafe(asyncio.sleep(0), older).result()  # the loop has started
        with virtual_time(sim), pytest.warns(RuntimeWarning, match="started before virtual time"):
            future = asyncio.run_coroutine_threadsafe(asyncio.sleep(0, "done"), older)
        assert future.result() == "done"
    finally:
        older.call_soon_threadsafe(older.stop)
        thread.join()


def test_timer_that_is_set_in_virtual_time_before_the_first_run_keeps_its_delay(virtual):
    loop = asyncio.SelectorEventLoop()
    loop.call_later(5, loop.stop)
    loop.run_forever()
    loop.close()
    assert virtual.now == 5
