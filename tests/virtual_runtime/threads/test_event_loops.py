"""The loops that code creates in virtual time, their executor, and asyncio's own loops."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio
import contextvars
import socket
import sys
import threading
import time
import warnings
from contextlib import closing
from math import inf
from types import SimpleNamespace

import pytest

from foundation_lab import Simulation
from foundation_lab.testing import virtual_time
from foundation_lab.virtual_runtime.real_io.poller import poller_of
from foundation_lab.virtual_runtime.threads import event_loops, real_loops
from foundation_lab.virtual_runtime.threads.locks import VirtualLock
from tests.platforms import not_on_windows
from tests.virtual_runtime.blocks import in_a_real_thread, in_a_thread, started, suite


def test_uvloop_is_replaced_by_the_virtual_loop(monkeypatch):
    uvloop = SimpleNamespace(new_event_loop=None, run=None)
    monkeypatch.setattr(event_loops, "_uvloop", lambda: uvloop)
    with virtual_time(Simulation()) as sim, closing(uvloop.new_event_loop()) as loop:
        uvloop.run(asyncio.sleep(60))
        assert (loop.sim, sim.now) == (sim, 60)


def test_loop_of_a_suite_stays_open_in_the_block_of_another_simulation():
    with suite():
        loop = asyncio.new_event_loop()
    with closing(loop), virtual_time(Simulation()):
        assert not loop.is_closed()


def test_loops_of_a_simulation_are_its_open_ones():
    with virtual_time(Simulation()) as sim, closing(asyncio.new_event_loop()) as loop:
        asyncio.new_event_loop().close()
        assert (event_loops.loops_of(sim), event_loops.loops_of(Simulation())) == ([loop], [])


def test_current_loop_from_before_the_block_is_current_in_it_and_after_a_virtual_one():
    with closing(asyncio.new_event_loop()) as older:
        asyncio.set_event_loop(older)
        try:
            with virtual_time(Simulation()), closing(asyncio.new_event_loop()) as loop:
                assert asyncio.get_event_loop() is older
                asyncio.set_event_loop(loop)
            assert asyncio.get_event_loop() is older
        finally:
            asyncio.set_event_loop(None)


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_policy_created_in_the_block_has_a_current_loop_for_each_thread(virtual):
    policy = type(asyncio.get_event_loop_policy())()
    with closing(policy.new_event_loop()) as loop:
        policy.set_event_loop(loop)
        in_a_thread(policy.set_event_loop, None)
        assert (policy.get_event_loop(), loop.sim) == (loop, virtual)


def test_current_loop_that_a_later_block_has_unset_does_not_return():
    with virtual_time(Simulation()) as sim:
        asyncio.set_event_loop(loop := asyncio.new_event_loop())
    with virtual_time(sim):
        asyncio.set_event_loop(None)
    with virtual_time(sim), closing(loop), pytest.raises(RuntimeError, match="no current"):
        asyncio.get_event_loop()


# -- executor --------------------------------------------------------------------------------------


def test_threads_of_the_default_executor_are_numbered_daemons(virtual):
    async def main():
        return [await asyncio.to_thread(threading.current_thread) for _ in range(2)]

    found = [(thread.name, thread.daemon) for thread in asyncio.run(main())]
    assert found == [("asyncio_0", True), ("asyncio_1", True)]


def test_exit_in_a_thread_is_raised_by_its_future_as_in_real_time():
    async def main():
        with pytest.raises(SystemExit) as caught:
            await asyncio.to_thread(sys.exit, 3)
        return caught.value.code

    real = asyncio.run(main())
    with virtual_time(Simulation()):
        assert asyncio.run(main()) == real == 3


@pytest.mark.parametrize("waited", [0, 10], ids=["loop closed", "loop running"])
def test_late_result_of_a_cancelled_call_is_dropped(virtual, waited):
    async def main():
        future = asyncio.get_running_loop().run_in_executor(None, time.sleep, 5)
        await asyncio.sleep(1)
        future.cancel()
        await asyncio.sleep(waited)
        return future

    future = asyncio.run(main())
    time.sleep(10)
    assert future.cancelled()


# -- asyncio's own loops ---------------------------------------------------------------------------


@pytest.fixture
def older():
    with closing(asyncio.SelectorEventLoop()) as loop:
        yield loop


def test_timers_keep_their_remaining_delay_on_both_clocks(older, monkeypatch):
    began = time.monotonic()
    monkeypatch.setattr(real_loops, "real", lambda _name: began)  # no real time passes
    timer = older.call_at(began + 5000, print)
    with virtual_time(Simulation(), start=0):
        for left in (4000, 3000):
            older.run_until_complete(asyncio.sleep(1000))
            assert timer.when() - older.time() == pytest.approx(left)
    assert timer.when() == pytest.approx(began + 3000)


def test_short_sleeps_of_an_older_loop_end_on_time_after_months(older, wall, virtual):
    async def main():
        await asyncio.sleep(9e6)
        for _ in range(20):
            await asyncio.sleep(0.1)

    older.run_until_complete(main())
    assert virtual.now - 9e6 == pytest.approx(2)


@not_on_windows("`select` takes only sockets")
def test_older_loop_waits_in_real_time_for_another_process(silent_child, older, wall, virtual):
    older.add_reader(silent_child.stdout, print)
    older.run_until_complete(asyncio.sleep(60))
    assert (virtual.now, wall.now >= 1) == (60, True)


def test_call_of_a_loop_in_a_virtual_thread_does_not_warn(older, wall, virtual):
    thread = started(older.run_forever)
    time.sleep(1)
    with warnings.catch_warnings(action="error"):
        assert asyncio.run_coroutine_threadsafe(asyncio.sleep(5, "tea"), older).result() == "tea"
    older.call_soon_threadsafe(older.stop)
    thread.join()
    assert virtual.now == 6


@pytest.fixture
def positions(monkeypatch):
    """The instruction at which the only other real thread is, by its identifier."""
    frames = {7: SimpleNamespace(f_code=None, f_lasti=0)}
    other = SimpleNamespace(name="worker", ident=7, is_alive=lambda: 7 in frames)
    ignored = [SimpleNamespace(ident=ident) for ident in (None, threading.get_ident(), 2**48)]
    ignored.append(SimpleNamespace(ident=1, name="pytest_timeout test_it"))
    threads = SimpleNamespace(enumerate=lambda: [other, *ignored])
    monkeypatch.setattr(real_loops, "threading", threads)
    monkeypatch.setattr(real_loops, "sys", SimpleNamespace(_current_frames=lambda: frames))
    return frames


@pytest.mark.parametrize("kind", [real_loops.OlderThreads, real_loops.OlderLoop])
def test_real_thread_holds_a_step_for_50_ms_and_for_one_second_if_it_is_busy(positions, kind):
    hold = kind()
    positions[8] = SimpleNamespace(f_code=None, f_lasti=0)  # a later thread does not count
    assert (hold.lasts(60, 0.049), hold.lasts(60, 0.05)) == (True, False)
    positions[7].f_lasti += 2
    assert (hold.lasts(60, 0.99), hold.lasts(60, 1), hold.lasts(60, 0.5)) == (True, False, False)


def test_idle_thread_holds_a_step_for_a_twentieth_of_it_after_the_first_second(positions):
    hold = real_loops.OlderThreads()
    hold.spent = 1.0
    assert (hold.lasts(0.5, 0.0249), hold.lasts(0.5, 0.025)) == (True, False)
    assert not hold.lasts(60, 0.05)


def test_deadlock_waits_one_minute_only_for_a_loop_that_was_called(positions):
    called, other = real_loops.OlderLoop(), real_loops.OlderThreads()
    assert (called.lasts(inf, 59), called.lasts(inf, 60)) == (True, False)
    assert not other.lasts(inf, 59)


def test_hold_is_false_once_the_real_threads_have_ended(positions):
    hold = real_loops.OlderThreads()
    assert hold
    positions.clear()
    assert not hold


def test_calls_of_a_loop_in_a_real_thread_share_one_hold_and_warn_of_results(older, virtual):
    scheduler = VirtualLock.scheduler
    older._thread_id = threading.get_ident()
    older.call_soon_threadsafe(print).cancel()
    assert scheduler.outside is None

    older._thread_id = 7  # as while a real thread runs it
    older.call_soon_threadsafe(print).cancel()
    first, coroutine = scheduler.outside, asyncio.sleep(0)
    with pytest.warns(RuntimeWarning, match="started before") as caught, closing(coroutine):
        asyncio.run_coroutine_threadsafe(coroutine, older)
    older._thread_id = None
    assert scheduler.outside is first is not None
    assert caught[0].filename == __file__


def test_older_loop_in_a_real_thread_waits_in_real_time(older, virtual):
    in_a_real_thread(older.run_until_complete, asyncio.sleep(1e-4))
    assert virtual.now == 0


def test_older_loop_passes_the_context_of_a_call_on(older, virtual):
    word, context = contextvars.ContextVar("word"), contextvars.Context()
    older.call_soon_threadsafe(word.set, "tea", context=context)
    older.run_until_complete(asyncio.sleep(0))
    assert context[word] == "tea"


def test_answer_to_an_older_loop_ends_the_long_hold_of_its_request(older, wall, virtual):
    poller, (one, other) = poller_of(virtual), socket.socketpair()
    poller.peers.is_outside = lambda file: file == one.fileno()
    with one, other:
        older.add_reader(one, one.recv, 9)
        poller.note_request(one.fileno())
        other.send(b"tea")
        older.run_until_complete(asyncio.sleep(30))
        older.remove_reader(one)
    delivery = 0 if sys.platform == "linux" else wall.step  # a pause for data in transit
    assert wall.now == 1 + delivery


@pytest.mark.skipif(sys.version_info >= (3, 14), reason="policies are deprecated")
def test_policy_with_a_method_of_its_own_makes_the_loop(virtual):
    class Marking(asyncio.DefaultEventLoopPolicy):
        def new_event_loop(self):
            loop = super().new_event_loop()
            loop.is_marked = True
            return loop

    async def main():
        return await asyncio.sleep(60, asyncio.get_running_loop().is_marked)

    before = asyncio.get_event_loop_policy()
    asyncio.set_event_loop_policy(Marking())
    try:
        assert (asyncio.run(main()), virtual.now) == (True, 60)
    finally:
        asyncio.set_event_loop_policy(before)
