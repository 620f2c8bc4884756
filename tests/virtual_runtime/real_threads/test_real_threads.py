# lab: allow-sleep-in-file every sleep is on the virtual clock
import asyncio
import queue
import random
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext, suppress
from unittest import mock

import pytest

from foundation_lab import Simulation
from foundation_lab.testing import virtual_time
from foundation_lab.virtual_runtime.real_threads import real_threads

HOUR = 3600


def started(function, *args, **options):
    thread = threading.Thread(target=function, args=args, **options)
    thread.start()
    return thread


def run(function, sim=None):
    """Call a blocking function in a coroutine."""

    async def main():
        return function()

    return (sim or Simulation()).run_async(main())


def random_program(seed):
    """Return when each thread ends each of its random steps; no two waits end together."""
    chance, began, log = random.Random(seed), time.monotonic(), []
    event, lock = threading.Event(), chance.choice([threading.Lock, threading.RLock])()
    items = chance.choice([queue.Queue, queue.SimpleQueue])()

    def hold(seconds):
        with lock:
            time.sleep(seconds)

    def take(seconds):
        with suppress(queue.Empty):
            items.get(timeout=seconds)

    def work(name, plan):
        for step, pause, seconds in plan:
            time.sleep(pause)
            step(seconds)
            log.append((name, round(time.monotonic() - began, 4)))

    def length():
        return chance.randrange(1, 10**6) / 1000

    def join_a_sleeper(seconds):
        started(time.sleep, seconds).join()

    steps = [hold, take, items.put, event.wait, lambda _: event.set(), join_a_sleeper]
    plans = [[(chance.choice(steps), length(), length()) for _ in range(6)] for _ in range(4)]
    for thread in [started(work, *each) for each in enumerate(plans)]:
        thread.join()
    return sorted(log)


@pytest.mark.parametrize("seed", range(20))
def test_real_threads_keep_the_times_of_virtual_ones(seed, monkeypatch):
    monkeypatch.setattr(real_threads, "QUIET", HOUR)
    with virtual_time(Simulation()):
        expected = random_program(seed)
    assert run(lambda: random_program(seed)) == expected


def test_limit_does_not_expire_while_a_thread_computes_beyond_its_turn(monkeypatch):
    monkeypatch.setattr(real_threads._Thread, "_await_pause", lambda self: None)

    async def main():
        with ThreadPoolExecutor() as pool:
            job = pool.submit(sum, (1 for _ in range(10**6)))
            return await asyncio.wait_for(asyncio.wrap_future(job), 0.001)

    sim = Simulation()
    assert (sim.run_async(main()), sim.now) == (10**6, 0)


def test_idle_worker_follows_each_simulation_and_is_real_afterwards():
    async def lead():
        await asyncio.sleep(HOUR)
        return await asyncio.wait_for(asyncio.wrap_future(pool.submit(time.time)), 1) - time.time()

    with ThreadPoolExecutor(1) as pool:
        assert [Simulation().run_async(lead()) for _ in range(3)] == [0, 0, 0]
        assert pool.submit(time.time).result() <= time.time()


def test_idle_worker_leaves_no_trace_in_a_simulation_that_does_not_use_it():
    with ThreadPoolExecutor(1) as pool:
        run(lambda: pool.submit(int).result())
        sim = Simulation()
        assert run(sim.peek, sim) == float("inf")


def test_older_thread_keeps_real_time():
    async def lead():
        await asyncio.sleep(HOUR)
        return time.time() - pool.submit(time.time).result()

    with ThreadPoolExecutor(1) as pool:
        pool.submit(int).result()
        assert Simulation().run_async(lead()) > HOUR / 2


def test_thread_that_outlives_the_run_finishes_its_timeout_in_real_time():
    def poll():
        with suppress(queue.Empty):
            queue.Queue().get(timeout=0.01)

    async def main():
        await asyncio.sleep(HOUR)
        return started(poll, daemon=True)

    thread = Simulation().run_async(main())
    thread.join(60)
    assert not thread.is_alive()


def test_daemon_beats_in_virtual_time_but_keeps_no_run_alive():
    sim, stop, beats = Simulation(), threading.Event(), []

    def beat():
        while not stop.wait(10):
            beats.append(sim.now)

    async def main():
        thread = started(beat, daemon=True)
        await asyncio.sleep(35)
        return thread

    task = sim.task(main())
    sim.run()
    stop.set()
    task.result().join()
    assert (beats, sim.now) == ([10, 20, 30], 35)


def test_blocking_join_times_out_in_virtual_time():
    def main():
        thread = started(time.sleep, HOUR)
        thread.join(600)
        first = thread.is_alive(), round(sim.now, -2)
        thread.join()
        return first, sim.now

    sim = Simulation()
    assert run(main, sim) == ((True, 600), HOUR)


def test_threads_that_wait_for_a_socket_get_one_warning(monkeypatch):
    monkeypatch.setattr(real_threads, "STANDSTILL", 0.05)

    async def main():
        threads = [started(theirs.recv, 1, name="reader") for _ in range(2)]
        await asyncio.sleep(HOUR)
        ours.sendall(b"ab")
        return threads

    ours, theirs = socket.socketpair()
    with (
        ours,
        theirs,
        pytest.warns(RuntimeWarning, match="'reader' is blocked.*virtual_time") as said,
    ):
        list(map(threading.Thread.join, Simulation().run_async(main())))
    assert len(said) == 1


def test_thread_that_spins_until_the_clock_advances_is_given_up(monkeypatch):
    monkeypatch.setattr(real_threads, "LONGEST_COMPUTATION", 0.05)
    monkeypatch.setattr(real_threads._Thread, "_await_pause", lambda self: None)
    stop = []

    def spin():
        while not stop:
            pass

    async def main():
        thread = started(spin, name="spinner", daemon=True)
        await asyncio.sleep(1)
        stop.append(True)
        thread.join()

    with pytest.warns(RuntimeWarning, match="'spinner' has been computing"):
        Simulation().run_async(main())


@pytest.mark.parametrize("pause", [0, 0.01])
def test_thread_answers_a_coroutine_that_blocks_on_a_socket(monkeypatch, pause):
    monkeypatch.setattr(real_threads, "QUIET", 0.01)
    if pause:
        monkeypatch.setattr(real_threads, "STANDSTILL", 0.01)

    def main():
        thread = started(lambda: (time.sleep(pause), theirs.sendall(b"a")))
        answer = ours.recv(1)
        thread.join()
        return answer

    ours, theirs = socket.socketpair()
    told = pytest.warns(RuntimeWarning, match="is not advancing") if pause else nullcontext()
    with ours, theirs, told:
        assert run(main) == b"a"


def test_run_leaves_no_patches():
    def methods():
        lock = type(threading.Lock())
        return threading.Thread.start, threading.Thread.join, lock.acquire, queue.SimpleQueue.get

    before = methods()
    run(lambda: started(time.sleep, 1).join())
    assert methods() == before


@pytest.mark.parametrize(("timeout", "waited"), [(0, 0), (1e-9, 1e-7), (0.5 + 1e-9, 0.5), (2, 2)])
@pytest.mark.parametrize("kind", ["lock", "queue", "thread"])
def test_timeout_of_a_thread_is_virtual_and_rounded_to_100_nanoseconds(kind, timeout, waited):
    sim, lock, ends = Simulation(), threading.Lock(), []
    lock.acquire()

    def work():
        sleeper = started(time.sleep, HOUR)
        wait = {"lock": lock.acquire, "queue": queue.SimpleQueue().get, "thread": sleeper.join}
        with suppress(queue.Empty):
            assert not wait[kind](timeout=timeout)
        ends.append(sim.now)
        sleeper.join()

    run(lambda: started(work).join(), sim)
    assert ends == pytest.approx([waited], abs=1e-12)


def test_short_timeout_of_the_loop_is_virtual_too(monkeypatch):
    monkeypatch.setattr(real_threads, "QUIET", HOUR)

    def main():
        thread = started(time.sleep, 1)
        thread.join(0.5)
        end = sim.now
        thread.join()
        return end

    sim = Simulation()
    assert run(main, sim) == pytest.approx(0.5, abs=0.2)


def test_sleeping_thread_keeps_a_run_alive():
    async def main():
        return started(time.sleep, 3)

    sim = Simulation()
    task = sim.task(main())
    sim.run()
    task.result().join()
    assert sim.now == 3


def test_thread_keeps_a_run_method_that_was_assigned_to_it():
    thread = threading.Thread()
    thread.run = work = mock.Mock()
    run(lambda: (thread.start(), thread.join()))
    assert (thread.run, work.call_count) == (work, 1)


@pytest.mark.parametrize(("threads", "warnings"), [(3, 0), (4, 1)])
def test_too_many_turns_at_one_instant_are_reported(threads, warnings, monkeypatch, recwarn):
    monkeypatch.setattr(real_threads, "TURNS_AT_ONCE", 3)
    monkeypatch.setattr(real_threads, "QUIET", HOUR)

    def main():
        for thread in [started(int) for _ in range(threads)]:
            thread.join()

    run(main)
    assert sum("without ever sleeping" in str(each.message) for each in recwarn) == warnings


def test_sleeper_that_blocks_the_executor_is_named_and_returned_to_real_time(monkeypatch):
    monkeypatch.setattr(real_threads, "QUIET", HOUR)
    stop = threading.Event()

    def work():
        idle = started(stop.wait)
        started(time.sleep, 1e-6, name="sleeper").join()
        stop.set()
        idle.join()

    with pytest.warns(RuntimeWarning, match="'sleeper' is sleeping while"):
        Simulation().run_async(asyncio.to_thread(work))


def test_thread_that_joins_itself_gets_the_usual_error():
    def main():
        with ThreadPoolExecutor(1) as pool:
            return pool.submit(lambda: threading.current_thread().join(1)).exception()

    assert isinstance(run(main), RuntimeError)


def test_each_turn_of_a_thread_may_read_the_clock_up_to_the_limit(monkeypatch):
    monkeypatch.setattr("foundation_lab.virtual_runtime.clocks.clock.READS_AT_ONCE", 1)
    monkeypatch.setattr(real_threads, "QUIET", HOUR)
    readings = []

    def main():
        for _ in range(2):
            started(lambda: readings.append(time.monotonic())).join()

    run(main)
    assert readings[0] == readings[1]
