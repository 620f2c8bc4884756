"""Each virtual thread has its own signal mask, as a real one has."""

# lab: allow-sleep-in-file the only sleep is of no length
import asyncio
import multiprocessing
import signal
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext

import pytest

from foundation_lab import Simulation, testing, virtual_threads

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="Windows has no signal masks")

CLOCKS = pytest.mark.parametrize("clock", [nullcontext, virtual_threads, testing.virtual_time])


def mask():
    return signal.pthread_sigmask(signal.SIG_BLOCK, [])


def block_all():
    signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())


def in_a_thread(function, *arguments):
    with ThreadPoolExecutor(1) as pool:
        return pool.submit(function, *arguments).result()


@pytest.fixture(autouse=True)
def usual_mask():
    before = signal.pthread_sigmask(signal.SIG_SETMASK, [])
    yield
    signal.pthread_sigmask(signal.SIG_SETMASK, before)


def block_in_a_coroutine():
    async def main():
        await asyncio.sleep(0)
        block_all()

    asyncio.run(main())


@CLOCKS
@pytest.mark.parametrize("block", [block_all, block_in_a_coroutine])
def test_mask_of_a_thread_is_not_that_of_the_others(clock, block):
    def work():
        block()
        return mask()

    with clock(Simulation()):
        own = in_a_thread(work)
        assert mask() == in_a_thread(mask) == set()
    assert mask() == set()
    assert own >= {signal.SIGTERM, signal.SIGINT}
    assert own.isdisjoint({signal.SIGKILL, signal.SIGSTOP})


@CLOCKS
def test_each_change_returns_the_previous_mask(clock):
    first, second = signal.SIGUSR1, signal.SIGUSR2

    def work():
        return [
            signal.pthread_sigmask(signal.SIG_BLOCK, [second]),
            in_a_thread(mask),
            signal.pthread_sigmask(signal.SIG_UNBLOCK, iter([first])),
            signal.pthread_sigmask(signal.SIG_SETMASK, [signal.SIGHUP]),
            mask(),
        ]

    with clock(Simulation()):
        signal.pthread_sigmask(signal.SIG_BLOCK, [first])
        masks = in_a_thread(work)
    assert masks == [{first}, {first, second}, {first, second}, {second}, {signal.SIGHUP}]
    assert mask() == {first}


@CLOCKS
def test_invalid_arguments_are_refused(clock):
    with clock(Simulation()):
        with pytest.raises(ValueError, match="out of range"):
            in_a_thread(signal.pthread_sigmask, signal.SIG_BLOCK, [signal.NSIG])
        with pytest.raises(OSError, match="argument"):
            in_a_thread(signal.pthread_sigmask, 1700, [])


def survive_sigterm():
    block_all()
    signal.pthread_kill(threading.get_ident(), signal.SIGTERM)


@pytest.mark.filterwarnings("ignore:.*multi-threaded:DeprecationWarning")
def test_child_of_a_thread_has_a_real_mask():
    def fork():
        child = multiprocessing.get_context("fork").Process(target=survive_sigterm)
        child.start()
        child.join()
        return child.exitcode

    with testing.virtual_time(Simulation()):
        assert in_a_thread(fork) == 0
