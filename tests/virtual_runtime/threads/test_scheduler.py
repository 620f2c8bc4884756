"""The start and the end of virtual threads, and the threads that outlive their block."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import _thread
import asyncio
import contextvars
import queue
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress

import greenlet
import pytest

from foundation_lab import Simulation, virtual_threads
from foundation_lab.errors import DeadlockError
from foundation_lab.telemetry import real_threads
from foundation_lab.testing import virtual_time
from foundation_lab.virtual_runtime.real_io.poller import Grace, RealWait, poller_of
from foundation_lab.virtual_runtime.threads.locks import VirtualLock
from foundation_lab.virtual_runtime.threads.scheduler import ENDED
from tests.virtual_runtime.blocks import (
    failing_block,
    in_a_real_thread,
    in_a_thread,
    started,
    suite,
)

# -- start -----------------------------------------------------------------------------------------


def test_names_and_identifiers_are_the_same_in_each_block():
    def identities():
        with virtual_time(Simulation()), ThreadPoolExecutor() as pool:
            threads = started(int), pool.submit(threading.current_thread).result()
        return [thread.name for thread in threads], [thread.ident for thread in threads]

    identities()  # threads that earlier tests have parked may end here, and free their identifiers
    first = identities()
    assert first[0] == ["Thread-1 (int)", "ThreadPoolExecutor-0_0"]
    assert identities() == first


def test_thread_begins_before_start_returns_only_in_a_suite_and_outside_of_coroutines():
    def has_begun():
        begun = []
        started(begun.append, 1)
        return bool(begun)

    async def in_a_coroutine():
        return has_begun()

    with virtual_time(Simulation()):
        assert not has_begun()
    with suite() as sim:
        assert (has_begun(), asyncio.run(in_a_coroutine()), sim.now) == (True, False, 0)


def test_thread_inherits_context_variables_only_if_a_real_one_does():
    def seen():
        word.set("set")
        return in_a_thread(word.get)

    word = contextvars.ContextVar("word", default="unset")
    real = seen()
    with virtual_time(Simulation()):
        assert seen() == real


def test_start_new_thread_passes_keywords_and_names_the_process_after_the_function(virtual):
    def work(*, seconds):
        time.sleep(seconds)

    _thread.start_new_thread(work, (), {"seconds": 5})
    assert [process.name for process in virtual.living()] == ["work"]
    virtual.run()
    assert virtual.now == 5


def test_real_thread_sleeps_starts_threads_and_is_identified_in_reality(virtual):
    def work():
        time.sleep(1e-9)
        answers = queue.SimpleQueue()
        _thread.start_new_thread(answers.put, (), {"item": "started"})
        return threading.get_ident(), in_a_thread(threading.get_native_id), answers.get()

    ident, native_id, answer = in_a_thread(in_a_real_thread, work)
    assert (ident < 2**48, answer, virtual.now) == (True, "started", 0)
    assert native_id != threading.get_native_id()


def test_thread_of_trio_is_real(virtual):
    def work():
        idents.append(threading.get_native_id())
        ended.release()

    idents, work.__module__ = [], "trio._core._thread_cache"
    with (ended := real_threads.new_lock()):
        thread = started(work)
        assert ended.acquire(timeout=20)
    assert idents != [threading.get_native_id()]
    with pytest.raises(RuntimeError, match="once"):
        thread.start()


# -- waits -----------------------------------------------------------------------------------------


def test_join_with_a_negative_timeout_returns_at_once_and_a_long_one_leaves_no_timer(virtual):
    thread = started(time.sleep, 5)
    thread.join(-1)
    assert (thread.is_alive(), virtual.now) == (True, 0)
    thread.join(60)
    virtual.run()
    assert virtual.now == 5


def test_thread_that_was_never_started_is_not_alive_and_cannot_be_joined(virtual):
    thread = threading.Thread()
    assert not thread.is_alive()
    with pytest.raises(RuntimeError, match="before it is started"):
        thread.join()


def test_sleep_refuses_nan_and_takes_fractions_of_a_second():
    with virtual_time(Simulation()) as sim:
        with pytest.raises(ValueError, match="non-negative"):
            time.sleep(float("nan"))
        time.sleep(0.25)
    assert sim.now == 0.25


def test_coroutine_may_not_block_in_virtual_threads_alone():
    async def main():
        with pytest.raises(RuntimeError, match="cannot block"):
            time.sleep(1)  # noqa: ASYNC251  (what is tested)
        return "refused"

    with virtual_threads(sim := Simulation()):
        assert sim.run_async(main()) == "refused"


def test_sleep_in_a_coroutine_delays_its_loop():
    async def main():
        asyncio.get_running_loop().call_later(1, lambda: times.append(sim.now))
        time.sleep(3)  # noqa: ASYNC251  (what is tested)
        await asyncio.sleep(1)

    with virtual_time(Simulation()) as sim:
        times = []
        asyncio.run(main())
    assert times == [3]


def test_deadlock_names_the_line_of_the_user_and_not_that_of_a_queue():
    def wait():
        queue.Queue().get()

    words = f"idle waits for a notification.*test_scheduler.py:{wait.__code__.co_firstlineno + 1}"
    with pytest.raises(DeadlockError, match=words), virtual_time(Simulation()):
        started(wait, name="idle")


# -- end -------------------------------------------------------------------------------------------


@pytest.mark.parametrize("daemon", [False, True])
@pytest.mark.parametrize("has_begun", [False, True])
def test_threads_have_ended_for_threading_after_the_block(daemon, has_begun):
    with virtual_time(Simulation()):
        thread = started(time.sleep, 5, daemon=daemon)
        assert thread in threading.enumerate()
        if has_begun:
            time.sleep(1)
    thread.join()
    assert not thread.is_alive()
    assert thread not in threading.enumerate()


def test_end_of_the_block_waits_for_threads_that_are_started_meanwhile():
    def start_late():
        time.sleep(1)
        threading.Timer(2, lambda: times.append(sim.now)).start()

    with virtual_time(Simulation()) as sim:
        times = []
        started(start_late)
    assert times == [3]


@pytest.mark.parametrize(("block", "beats"), [(lambda: virtual_time(Simulation()), 10), (suite, 0)])
def test_timer_that_starts_itself_again_does_not_keep_the_block_open(block, beats):
    def beat():
        threading.Timer(1, beat).start()

    with block() as sim:
        beat()
    assert (sim.now, sim.living()) == (beats, [])


def test_last_five_terminated_threads_are_remembered():
    with virtual_time(Simulation()):
        for name in "abcdef":
            started(time.sleep, 5, daemon=True, name=name)
        started(time.sleep, 1, name="joined")
    assert list(ENDED) == list("bcdef")


def test_terminated_thread_that_keeps_waiting_is_abandoned_after_100_refusals():
    def stubborn(name):
        while True:
            with suppress(greenlet.GreenletExit):
                time.sleep(5)
            refusals[name] += 1

    refusals = {"a": -1, "b": -1}  # the first exception is the termination
    with failing_block() as sim:
        for name in refusals:
            started(stubborn, name)
        time.sleep(1)
    assert (refusals, sim.now) == ({"a": 100, "b": 100}, 1)


def test_scheduler_is_closing_only_while_it_joins_or_terminates_threads():
    def work(seconds):
        try:
            states.append(scheduler.is_closing)
            time.sleep(seconds)
        finally:
            states.append(scheduler.is_closing)

    states = []
    with virtual_time(Simulation()):
        scheduler = VirtualLock.scheduler
        started(work, 5)
        time.sleep(1)
    states.append(scheduler.is_closing)
    with suppress(KeyError), virtual_time(Simulation()):
        scheduler = VirtualLock.scheduler
        started(work, 5)
        time.sleep(1)
        raise KeyError
    assert states == [False, True, False, False, True]


def test_only_the_loop_of_a_terminated_thread_is_closed():
    with virtual_time(Simulation()):
        unused, used, running = (asyncio.new_event_loop() for _ in range(3))
        used.run_until_complete(asyncio.sleep(0))
        started(running.run_forever, daemon=True)
        time.sleep(1)
    assert [loop.is_closed() for loop in (unused, used, running)] == [False, False, True]
    unused.close()
    used.close()


def test_pool_that_was_shut_down_stays_so_after_the_block():
    with virtual_time(Simulation()), ThreadPoolExecutor() as pool:
        pool.submit(int)
    with pytest.raises(RuntimeError, match="after shutdown"):
        pool.submit(int)


@pytest.mark.parametrize("error", [None, KeyError])
def test_pool_serves_a_later_block_however_the_earlier_one_has_ended(error):
    with suppress(KeyError), virtual_time(Simulation()):
        pool = ThreadPoolExecutor(1)
        pool.submit(int).result()
        if error is not None:
            raise error
    with virtual_time(Simulation()), pool:
        assert pool.submit(abs, -1).result(5) == 1


# -- threads that outlive their block --------------------------------------------------------------


@contextmanager
def lasting():
    """Start threads as a fixture does whose scope is wider than a test."""
    VirtualLock.scheduler.starts_lasting = True
    yield
    VirtualLock.scheduler.starts_lasting = False


def test_lasting_thread_and_those_that_it_starts_continue_in_the_next_block():
    def work():
        time.sleep(1)
        in_a_thread(time.sleep, 100)

    with suite() as sim:
        with lasting():
            thread = started(work)
        started(time.sleep, 5).join()
    assert sim.now == 5
    with suite(sim):
        assert in_a_thread(time.sleep, 1) is None
        thread.join()
    assert sim.now == 101


def test_forgotten_threads_end_with_their_block():
    with suite() as sim:
        with lasting():
            started(time.sleep, 60)
        started(lambda: threading.Event().wait(), daemon=True)
        VirtualLock.scheduler.forget_lasting()
    assert (sim.now, sim.living()) == (0, [])


def test_suite_keeps_only_the_daemons_that_wait_for_work_without_a_timer():
    with suite() as sim:
        idle, busy = asyncio.new_event_loop(), asyncio.new_event_loop()
        busy.call_later(60, print)
        started(idle.run_forever, daemon=True, name="idle loop")
        started(busy.run_forever, daemon=True, name="loop with a timer")
        started(threading.Event().wait, daemon=True, name="idle")
        started(threading.Event().wait, 60, daemon=True, name="with a timeout")
    with suite(sim):
        kept = [process.name for process in sim.living()]
        VirtualLock.scheduler.forget_lasting()
    assert kept == ["idle loop", "idle"]


def test_suite_does_not_keep_an_idle_thread_that_is_not_a_daemon():
    with suppress(KeyError), suite() as sim:
        started(threading.Event().wait)
        raise KeyError
    assert sim.living() == []


def test_suite_treats_a_raised_keyboard_interrupt_as_an_error_of_its_thread(monkeypatch):
    errors = []
    monkeypatch.setattr(threading, "excepthook", lambda hook: errors.append(hook.exc_type))
    with pytest.raises(KeyboardInterrupt), virtual_time(Simulation()):
        started(raise_interrupt).join()
    with suite(), suppress(KeyboardInterrupt):
        started(raise_interrupt).join()
    assert errors == [KeyboardInterrupt]


def raise_interrupt(*_):
    raise KeyboardInterrupt


@pytest.mark.parametrize(
    "handler", [signal.default_int_handler, raise_interrupt, lambda _, frame: raise_interrupt()]
)
def test_signal_in_a_thread_interrupts_the_main_program_of_a_suite(handler):
    before = signal.signal(signal.SIGINT, handler)
    try:
        with pytest.raises(KeyboardInterrupt), suite():
            started(signal.raise_signal, signal.SIGINT).join()
    finally:
        signal.signal(signal.SIGINT, before)


def test_error_of_pytest_timeout_in_a_thread_is_raised_in_the_main_program():
    handler = eval("lambda: 1 / 0", {"__name__": "pytest_timeout"})
    with pytest.raises(ZeroDivisionError), virtual_time(Simulation()):
        started(handler).join()


def test_thread_that_the_cleanup_of_a_terminated_one_starts_is_terminated_too():
    def work():
        try:
            time.sleep(60)
        finally:
            late.append(started(int, daemon=True))

    with failing_block() as sim:
        late = []
        started(work)
        time.sleep(1)
    assert late[0] not in threading.enumerate()
    assert sim.living() == []


# -- real threads that may wake the main program ---------------------------------------------------


def test_real_threads_hold_the_clock_during_waits_but_not_during_sleeps(wall, virtual):
    VirtualLock.scheduler.outside = Grace()
    threading.Event().wait(3)
    assert wall.now == 3
    time.sleep(60)
    assert wall.now == 3


def test_real_threads_of_an_earlier_test_do_not_hold_the_clock(wall):
    with suite() as sim:
        started(threading.Event().wait, daemon=True)
        VirtualLock.scheduler.outside = Grace()
    with suite(sim):
        threading.Event().wait(3)
        VirtualLock.scheduler.forget_lasting()
    assert wall.now == 0


def test_only_a_full_pool_of_real_threads_holds_the_clock():
    with ThreadPoolExecutor(1) as older:
        older.submit(int).result()
        with virtual_time(Simulation()), ThreadPoolExecutor(1) as virtual:
            holds = []
            for pool in (virtual, virtual, older, older):
                pool.submit(int)
                holds.append(VirtualLock.scheduler.outside)
    assert holds[:2] == [None, None]
    assert holds[2] is holds[3] is not None


def test_file_that_the_main_program_has_written_is_polled_before_its_sleep():
    with virtual_time(Simulation()) as sim:
        times = []
        watch = RealWait(lambda: times.append(sim.now))
        poller_of(sim).add(watch)
        sim.timeout(9)
        time.sleep(1)
        times.clear()
        time.sleep(1)
        poller_of(sim).remove(watch)
    assert times[0] == 1
