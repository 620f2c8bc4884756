"""Threads that are older than a block of virtual time, or still there at its end."""

# lab: allow-sleep-in-file every sleep is on the virtual clock, or is that of a real thread

import asyncio
import gc
import multiprocessing
import queue
import threading
import time
from concurrent.futures import Future, ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import nullcontext
from functools import partial

import pytest

from foundation_lab import Simulation
from foundation_lab.testing import virtual_time
from foundation_lab.virtual_runtime.real_io.poller import GRACE, poller_of
from foundation_lab.virtual_runtime.threads import parked as parked_threads
from foundation_lab.virtual_runtime.threads.patching import locks_for_all_threads
from foundation_lab.virtual_runtime.threads.real_loops import OlderThreads
from foundation_lab.virtual_runtime.threads.scheduler import LATE_JOBS
from tests.platforms import needs
from tests.virtual_runtime.blocks import failing_block, in_a_real_thread, started

LIBRARY = """
def serve(jobs, ends):
    try:
        for job in iter(jobs.get, None):
            job()
    finally:
        ends.append("ended")
"""


class Worker:
    """A daemon that runs jobs; its code belongs to an installed library, or to the user."""

    def __init__(self, file="/lib/site-packages/worker.py"):
        names = {}
        exec(compile(LIBRARY, file, "exec"), names)
        self.jobs, self.ends = queue.Queue(), []
        self.thread = threading.Thread(
            target=names["serve"], args=(self.jobs, self.ends), daemon=True
        )
        self.thread.start()

    def ask(self, function):
        answer = Future()
        self.jobs.put(lambda: answer.set_result(function()))
        return answer.result()

    def is_frozen(self):
        with virtual_time(Simulation()):
            return not (self.thread.is_alive() or self.ends)


@pytest.fixture(autouse=True)
def _no_parked_threads(monkeypatch):
    with monkeypatch.context() as patch, virtual_time(Simulation()):
        patch.setattr(parked_threads, "MOST", 0)


@pytest.fixture
def worker():
    with virtual_time(Simulation()):
        worker = Worker()
        time.sleep(1)
    return worker


def test_an_idle_daemon_of_a_library_serves_later_simulations(worker):
    first = Simulation()
    for sim in (first, Simulation(), first):
        before = sim.now
        with virtual_time(sim):
            assert worker.thread.is_alive()
            assert worker.ask(lambda: time.sleep(5) or threading.current_thread()) is worker.thread
        assert sim.now == before + 5
    with virtual_time(Simulation()):
        worker.jobs.put(None)
        worker.thread.join()
        assert (worker.ends, worker.thread.is_alive()) == (["ended"], False)


def test_it_also_works_outside_of_virtual_time(worker):
    assert [worker.ask(threading.current_thread) for _ in range(2)] == [worker.thread] * 2
    with virtual_time(Simulation()):
        assert worker.ask(threading.current_thread) is worker.thread


def test_it_leaves_no_trace_in_a_block_that_gives_it_no_work(worker):
    with virtual_time(Simulation()) as sim, ThreadPoolExecutor(1) as pool:
        assert worker.thread not in threading.enumerate()
        assert sim.blocked() == []
        assert pool.submit(threading.get_ident).result() != worker.thread.ident


def test_work_from_the_garbage_collector_ends_it(worker):
    class Client:
        def __del__(self):
            worker.jobs.put(lambda: worker.ends.append("worked"))

    with virtual_time(Simulation()):
        client = Client()
        client.cycle = client
        del client
        gc.collect(0)
        time.sleep(1)
    assert worker.is_frozen()


def test_only_the_latest_daemons_are_kept(worker, monkeypatch):
    monkeypatch.setattr(parked_threads, "MOST", 1)
    with virtual_time(Simulation()):
        later = Worker()
        time.sleep(1)
    assert (worker.is_frozen(), later.is_frozen()) == (True, False)


def test_at_most_64_daemons_are_kept():
    with virtual_time(Simulation()):
        workers = [Worker() for _ in range(65)]
        time.sleep(1)
    assert [parked_threads.is_parked(each.thread) for each in workers] == [False] + [True] * 64


def test_work_from_a_real_thread_ends_it_with_the_next_block(worker):
    in_a_real_thread(worker.jobs.put, lambda: worker.ends.append("worked"))
    assert worker.ends == []
    with virtual_time(Simulation()):
        pass
    assert worker.is_frozen()


def test_work_from_a_thread_that_is_being_terminated_ends_it(worker):
    def work():
        try:
            time.sleep(60)
        finally:
            worker.jobs.put(lambda: worker.ends.append("worked"))

    with failing_block():
        started(work)
        time.sleep(1)
    assert worker.is_frozen()


def test_a_daemon_of_a_library_that_is_at_work_ends_with_its_block(worker):
    with virtual_time(Simulation()):
        worker.jobs.put(partial(time.sleep, 60))
        time.sleep(1)
    assert worker.is_frozen()


@needs("os.fork")
@pytest.mark.filterwarnings("ignore::DeprecationWarning", "ignore::ResourceWarning")
def test_a_pool_of_processes_that_is_left_open_ends_with_its_block():
    with virtual_time(Simulation()):
        pool = multiprocessing.get_context("fork").Pool(1)
        assert pool.map(abs, [-1]) == [1]
        (process,) = pool._pool
    was_alive = process.is_alive()
    process.kill()
    pool._terminate.cancel()  # it would hang if the block had not called it
    assert not was_alive


@needs("os.fork")
@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_an_executor_of_processes_that_a_daemon_has_used_ends_with_its_block():
    with virtual_time(Simulation()):
        pool = ProcessPoolExecutor(1, multiprocessing.get_context("fork"))
        Worker(__file__).ask(lambda: pool.submit(abs, -1)).result()
        (process,) = pool._processes.values()
    process.join(20)  # the interpreter would wait for it at its exit
    was_alive = process.is_alive()
    process.kill()
    assert not was_alive


def test_a_real_thread_has_its_own_local_values_while_it_starts():
    class Starting(threading.Thread):
        def _set_native_id(self):  # called before `threading` knows the thread
            super()._set_native_id()
            local.value = "early"

    with locks_for_all_threads():
        local, seen = threading.local(), []
        thread = Starting(target=lambda: seen.append(getattr(local, "value", None)))
        thread.start()
        thread.join()
    assert seen == ["early"]


def test_an_older_pool_of_threads_waits_for_work_in_virtual_time():
    with ThreadPoolExecutor(2) as pool:
        for _ in range(2):
            with virtual_time(Simulation()) as sim:
                list(pool.map(time.sleep, [20, 30, 20]))
                assert sim.now == 40
        assert pool.submit(abs, -1).result() == 1


@pytest.mark.parametrize("imports", [nullcontext, locks_for_all_threads])
def test_an_older_pool_with_a_real_worker_grows_with_virtual_ones(imports):
    with imports():
        pool = ThreadPoolExecutor(4)
        pool.submit(int).result()
    with pool, virtual_time(Simulation()) as sim:
        list(pool.map(time.sleep, [2] * 8))
        assert sim.now == 4


@pytest.mark.parametrize("timeout", [5, None])
def test_the_clock_waits_for_an_older_pool_that_cannot_grow(timeout):
    with ThreadPoolExecutor(1) as pool:
        worker = pool.submit(threading.current_thread).result()
        with virtual_time(Simulation()):
            assert pool.submit(threading.current_thread).result(timeout) is worker


def test_an_older_pool_works_after_its_real_worker_has_finished_late():
    go = threading.Event()
    with ThreadPoolExecutor(2) as pool:
        late = pool.submit(go.wait)
        with virtual_time(Simulation()):
            pool.submit(int).result()
        go.set()
        late.result()
        while not pool._idle_semaphore._value:
            time.sleep(0.001)
        with virtual_time(Simulation()):
            assert pool.submit(abs, -1).result() == 1


def test_a_real_thread_gets_a_real_event_loop():
    async def main():
        return type(asyncio.get_running_loop())

    with ThreadPoolExecutor(1) as older:
        older.submit(int).result()
        begin, answer = threading.Event(), queue.SimpleQueue()
        older.submit(lambda: begin.wait() and answer.put(asyncio.run(main())))
        with virtual_time(Simulation()):
            begin.set()
            assert answer.get().__module__.startswith("asyncio.")


def test_a_slow_answer_of_a_loop_in_an_older_thread_is_no_deadlock():
    older = asyncio.new_event_loop()
    thread = threading.Thread(target=older.run_forever)
    thread.start()
    asyncio.run_coroutine_threadsafe(asyncio.sleep(0), older).result()
    try:
        with virtual_time(Simulation()):
            answer = Future()
            older.call_soon_threadsafe(older.call_later, 4 * GRACE, answer.set_result, "done")
            assert answer.result() == "done"
    finally:
        older.call_soon_threadsafe(older.stop)
        thread.join()
        older.close()


def test_idle_older_threads_hold_short_steps_less_after_a_while():
    hold, silence = OlderThreads(), GRACE / 2
    hold.work = lambda: False
    assert hold.lasts(0.1, silence)
    hold.spent = 5.0
    assert (hold.lasts(0.1, silence), hold.lasts(5.0, silence)) == (False, True)


@pytest.mark.parametrize(("delay", "is_of_a_suite"), [(0, False), (5, False), (0, True)])
def test_abandoned_worker_can_use_pools_while_the_block_ends(delay, is_of_a_suite, caplog):
    done = []

    def abandoned():
        time.sleep(delay)
        done.append(shared.submit(int, "1").result())
        with ThreadPoolExecutor(1) as own:
            done.extend(own.map(int, "23"))
        shared.submit(lambda: (time.sleep(0 if is_of_a_suite else 1), done.append(4)))

    sim = Simulation()
    poller_of(sim).is_of_a_suite = is_of_a_suite
    with virtual_time(sim):
        shared, timed_out = ThreadPoolExecutor(1), ThreadPoolExecutor(1)
        shared.submit(int).result()
        job = timed_out.submit(abandoned)
        timed_out.shutdown(wait=False)
    job.result()
    assert done == [1, 2, 3, 4]
    assert not caplog.records
    assert shared.submit(int, "5").result() == 5
    shared.shutdown()


def test_thread_that_submits_jobs_forever_ends_with_the_block():
    def submit_forever():
        while True:
            time.sleep(1)
            try:
                pool.submit(int)
            except RuntimeError:
                return

    with virtual_time(Simulation()) as sim:
        pool = ThreadPoolExecutor(1)
        thread = threading.Thread(target=submit_forever)
        thread.start()
    assert (thread.is_alive(), sim.now) == (False, LATE_JOBS + 1)
