"""A refutation in real time waits for work that runs, but not for workers that are idle."""

# lab: allow-sleep-in-file no sleep is awaited to its end
import asyncio
import queue
import threading
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import contextmanager
from multiprocessing.pool import ThreadPool
from types import SimpleNamespace

import pytest

from foundation_lab import Simulation, telemetry, testing
from foundation_lab.testing import VacuousWait
from foundation_lab.testing.clocks import thread_origins

EVENT = "shop.paid"

pytestmark = pytest.mark.usefixtures("earlier_threads_are_hidden")


def refutation():
    return testing.refute_event(Simulation(), EVENT, within=3600)


@contextmanager
def refused():
    with testing.settings(real_wait=0.05), pytest.raises(AssertionError, match="virtual time"):
        yield


@contextmanager
def worker(kind=queue.Queue):
    jobs = kind()
    mailbox = SimpleNamespace(jobs=jobs)

    def serve():
        while job := mailbox.jobs.get():
            job()

    thread = threading.Thread(target=serve)
    thread.start()
    try:
        yield jobs.put
    finally:
        jobs.put(None)
        thread.join()


@contextmanager
def pool():
    with ThreadPoolExecutor(1) as executor:
        yield executor.submit


def worker_of_a_simple_queue():
    return worker(queue.SimpleQueue)


@contextmanager
def pool_of_multiprocessing():
    threads = ThreadPool(1)
    try:
        yield threads.apply_async
    finally:
        threads.close()
        threads.join()


def until_idle(submit):
    with refutation():
        submit(int)


WORKERS = pytest.mark.parametrize(
    "start", [worker, worker_of_a_simple_queue, pool, pool_of_multiprocessing]
)


@WORKERS
def test_long_refutation_passes_once_the_worker_is_idle(start, recwarn):
    done = []
    with start() as submit, refutation():
        for _ in range(3):
            submit(lambda: done.append(sum(range(200_000))))
    assert len(done) == 3
    assert not recwarn


@WORKERS
def test_job_that_the_worker_has_not_taken_yet_is_waited_for(start):
    with start() as submit:
        until_idle(submit)
        with pytest.raises(AssertionError, match="unexpectedly"), refutation():
            submit(lambda: telemetry.emit(EVENT))


@WORKERS
def test_older_worker_works_for_the_check_that_gives_it_a_job(start):
    stop = threading.Event()
    with start() as submit:
        until_idle(submit)
        thread_origins.begin_test()
        with refused(), refutation():
            submit(lambda: stop.wait(500))
        stop.set()


@WORKERS
def test_older_worker_that_is_idle_again_raises_no_doubt(start, recwarn):
    with start() as submit:
        until_idle(submit)
        thread_origins.begin_test()
        until_idle(submit)
    assert not recwarn


def test_thread_that_polls_a_simple_queue_is_not_idle():
    jobs = queue.SimpleQueue()
    thread = threading.Thread(target=lambda: jobs.get(timeout=500))
    with refused(), refutation():
        thread.start()
    jobs.put(None)
    thread.join()


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning", "ignore:.*a child process")
def test_pool_of_processes_is_idle_after_its_last_job():
    with ProcessPoolExecutor(1) as processes, testing.settings(real_wait=60):
        with refutation():
            jobs = [processes.submit(int) for _ in range(3)]
        assert all(job.done() for job in jobs)


def test_older_pool_works_for_the_test_that_gives_it_a_job():
    stop, began = threading.Event(), threading.Event()
    with pool() as submit:
        until_idle(submit)
        thread_origins.begin_test()
        submit(lambda: (began.set(), stop.wait(500)))
        began.wait()
        with refused(), refutation():
            pass
        stop.set()


def test_idle_worker_beside_an_unrelated_timer_is_only_a_doubt():
    timer = threading.Timer(500, int)
    timer.start()
    thread_origins.begin_test()
    with worker() as submit, testing.settings(real_wait=0.3), pytest.warns(VacuousWait):
        until_idle(submit)
    timer.cancel()
    timer.join()


def test_task_that_sleeps_fails_a_long_refutation():
    async def test():
        async with refutation():
            return asyncio.create_task(asyncio.sleep(500))

    with refused():
        asyncio.run(test())


@pytest.mark.skipif("sys.platform == 'win32'", reason="its loop does not tell")
def test_idle_task_and_executor_let_a_long_refutation_pass(recwarn):
    async def consume(jobs):
        while True:
            await asyncio.to_thread(await jobs.get())

    async def test():
        jobs, done = asyncio.Queue(), []
        consumer = asyncio.create_task(consume(jobs))
        async with refutation():
            for _ in range(20):
                jobs.put_nowait(lambda: done.append(1))
        consumer.cancel()
        return len(done)

    assert asyncio.run(test()) == 20
    assert not recwarn
