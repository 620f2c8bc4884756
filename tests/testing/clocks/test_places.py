"""Every form of expectation and wait, against each place where an application can live."""

import pytest

from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

APPLICATION = """
import asyncio, contextlib, queue, threading, time
from concurrent.futures import ThreadPoolExecutor
import pytest
from foundation_lab import telemetry

DELAY = 0.01

def deliver(sent):
    telemetry.emit("post.sorted")
    telemetry.emit("post.sent")
    sent.append("letter")

def slowly(sent):
    time.sleep(DELAY)
    deliver(sent)

async def later(sent):
    await asyncio.sleep(DELAY)
    deliver(sent)

@contextlib.contextmanager
def worker(timeout=None):
    jobs = queue.Queue()
    def serve():
        while True:
            with contextlib.suppress(queue.Empty):
                if (sent := jobs.get(timeout=timeout)) is None:
                    return
                slowly(sent)
    thread = threading.Thread(target=serve, daemon=True)
    thread.start()
    yield jobs.put
    jobs.put(None)
    thread.join()

@pytest.fixture
def own_thread():
    return lambda sent: threading.Thread(target=slowly, args=[sent]).start()

@pytest.fixture
def timer():
    return lambda sent: threading.Timer(DELAY, deliver, [sent]).start()

@pytest.fixture
def own_worker():
    with worker() as send:
        yield send

@pytest.fixture(scope="module")
def worker_of_a_module():
    with worker() as send:
        yield send

@pytest.fixture(scope="module")
def polling_worker():
    with worker(timeout=1) as send:
        yield send

@pytest.fixture(scope="session")
def pool_of_a_session():
    with ThreadPoolExecutor(1) as pool:
        pool.submit(int).result()
        yield lambda sent: pool.submit(slowly, sent)

@pytest.fixture(scope="module")
def loop_in_a_thread():
    loop = asyncio.new_event_loop()
    thread = threading.Thread(target=loop.run_forever, daemon=True)
    thread.start()
    yield lambda sent: loop.call_soon_threadsafe(loop.create_task, later(sent))
    loop.call_soon_threadsafe(loop.stop)
    thread.join()
    loop.close()

@pytest.fixture
def own_task():
    tasks = []
    return lambda sent: tasks.append(asyncio.create_task(later(sent)))
"""

CHECKS = """
import asyncio, functools
import pytest

def earlier_test({place}):
    pass

@pytest.fixture
def checks(assert_event, assert_any, assert_sequence, assert_count, assert_condition, refute_event):
    def checks(sent):
        fails = lambda words: pytest.raises(AssertionError, match=words)
        passes = lambda: contextlib.nullcontext()
        yield passes(), lambda **block: assert_event("post.sent", **block)
        yield passes(), lambda **block: assert_any(["post.lost", "post.sent"], **block)
        yield passes(), lambda **block: assert_sequence(["post.sorted", "post.sent"], **block)
        yield passes(), lambda **block: assert_count("post.sent", at_least=1, **block)
        yield passes(), lambda **block: assert_condition(lambda: sent, **block)
        yield fails("occurred unexpectedly"), lambda: refute_event("post.sent", within=5)
        yield fails("occurred once"), lambda: assert_count("post.sent", exactly=0, within=5)
    return checks
"""

SYNCHRONOUS = """
def test_synchronous_{place}({fixtures}{place}, checks, wait_for):
    sent = []
    for outcome, check in checks(sent):
        with outcome, check():
            {place}(sent)
        wait_for(lambda: sent).clear()
    assert wait_for(lambda: sent, block=lambda: {place}(sent)) == ["letter"]
"""

ASYNCHRONOUS = """
def test_asynchronous_{place}({fixtures}{place}, checks, wait_for, assert_event):
    async def test():
        sent = []
        for outcome, check in checks(sent):
            with outcome:
                async with check():
                    {place}(sent)
            (await wait_for(lambda: sent)).clear()
        heard = await assert_event("post.sent", block=lambda: {place}(sent))
        assert heard.record.name == "post.sent"
        assert await wait_for(lambda: sent) == ["letter"]
    asyncio.run(test())
"""

WIDER = ["worker_of_a_module", "polling_worker", "pool_of_a_session", "loop_in_a_thread"]
THREADS = ["own_thread", "timer", "own_worker", *WIDER]
EVERYWHERE = [*THREADS, "own_task"]


@pytest.mark.parametrize("fixtures", ["", "virtual_time, "], ids=["plain", "virtual_time"])
@pytest.mark.parametrize("options", [[], ["--lab-virtual"]], ids=["real", "lab-virtual"])
def test_every_check_follows_the_application_wherever_it_lives(pytester, fixtures, options):
    parts = [APPLICATION, CHECKS.format(place=", ".join(WIDER)).replace("earlier", "test_earlier")]
    parts += [SYNCHRONOUS.format(place=place, fixtures=fixtures) for place in THREADS]
    parts += [ASYNCHRONOUS.format(place=place, fixtures=fixtures) for place in EVERYWHERE]
    pytester.makepyfile("".join(parts))
    run_pytest(pytester, *options).assert_outcomes(passed=len(parts) - 1)
