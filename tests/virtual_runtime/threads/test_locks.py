"""Locks of virtual threads: their order, their timeouts, and their use in conditions."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import _thread
import pickle
import sys
import threading
import time
from types import SimpleNamespace

import pytest

from foundation_lab import Simulation, testing
from foundation_lab.errors import DeadlockError
from tests.virtual_runtime.blocks import in_a_real_thread, in_a_thread, started


@pytest.fixture
def sim():
    simulation = Simulation(seed=7)
    with testing.virtual_time(simulation):
        yield simulation


def test_wait_of_a_condition_releases_every_level_of_an_rlock_and_restores_them(sim):
    lock = threading.RLock()
    condition = threading.Condition(lock)

    def notify():
        time.sleep(2)
        with condition:
            condition.notify()

    thread = started(notify)
    for _ in range(3):
        lock.acquire()
    assert condition.wait(10)
    assert sim.now == 2
    for _ in range(3):
        lock.release()
    with pytest.raises(RuntimeError, match="un-acquired"):
        lock.release()
    thread.join()


@pytest.mark.parametrize(("held", "is_granted", "at"), [(4, True, 4), (5, True, 5), (6, False, 5)])
def test_release_at_the_instant_of_a_timeout_grants_the_lock(sim, held, is_granted, at):
    lock, results = threading.Lock(), []
    lock.acquire()
    thread = started(lambda: results.append((lock.acquire(timeout=5), sim.now)))
    time.sleep(1)  # the timeout is older than the last sleep, and would be first in its instant
    time.sleep(held - 1)
    lock.release()
    thread.join()
    assert results == [(is_granted, at)]
    assert lock.locked() == is_granted


@pytest.mark.parametrize("kind", ["Lock", "RLock"])
def test_lock_passes_to_the_thread_that_has_waited_longest(sim, kind):
    lock, order = getattr(threading, kind)(), []

    def use(name, arrival, timeout):
        time.sleep(arrival)
        if lock.acquire(timeout=timeout):
            order.append((name, sim.now))
            time.sleep(1)
            lock.release()

    with lock:
        plans = [("last", 3, -1), ("gives up", 1, 2), ("first", 2, -1)]
        threads = [started(use, *plan) for plan in plans]
        time.sleep(10)
    for thread in threads:
        thread.join()
    assert order == [("first", 10), ("last", 11)]


@pytest.mark.parametrize("options", [{"blocking": False}, {"timeout": 0}])
@pytest.mark.parametrize("kind", ["Lock", "RLock"])
def test_attempt_without_a_wait_fails_at_once(sim, kind, options):
    lock, results = getattr(threading, kind)(), []
    with lock:
        started(lambda: results.append(lock.acquire(**options))).join()
    assert (results, sim.now) == ([False], 0)


def test_rlock_is_free_only_after_its_last_release(sim):
    lock, times = threading.RLock(), []

    def use():
        with lock:
            times.append(sim.now)

    with lock:
        with lock:
            thread = started(use)
            time.sleep(1)
        time.sleep(1)
    thread.join()
    assert times == [2]


@pytest.mark.parametrize(
    ("misuse", "error"),
    [
        (lambda lock: lock.acquire(blocking=False, timeout=1), ValueError),
        (lambda lock: lock.acquire(timeout=-2), ValueError),
        (lambda lock: lock.release(), RuntimeError),
        (pickle.dumps, TypeError),
    ],
    ids=["timeout without blocking", "negative timeout", "release", "pickle"],
)
@pytest.mark.parametrize("kind", ["Lock", "RLock"])
def test_misuse_raises_what_a_real_lock_raises(kind, misuse, error):
    with pytest.raises(error):
        misuse(getattr(threading, kind)())
    with testing.virtual_time(Simulation(seed=7)), pytest.raises(error):
        misuse(getattr(threading, kind)())


def test_rlock_belongs_to_its_thread(sim):
    lock = threading.RLock()
    assert not lock.locked()
    with lock, lock:
        assert in_a_thread(lambda: (lock.locked(), lock._recursion_count())) == (True, 0)
        with pytest.raises(RuntimeError, match="un-acquired"):
            in_a_thread(lock.release)
    assert not lock.locked()


def test_wait_that_ends_early_leaves_no_timer(sim):
    lock = _thread.allocate_lock()
    lock.acquire()
    threading.Timer(0.25, lock.release).start()
    assert lock.acquire(timeout=60)
    sim.run()
    assert sim.now == 0.25


def test_timeout_may_be_shorter_than_a_second(sim):
    with (lock := threading.Lock()):
        assert (lock.acquire(timeout=0.25), sim.now) == (False, 0.25)
        with pytest.raises(ValueError, match="non-negative"):
            lock.acquire(timeout=-0.25)


@pytest.mark.parametrize("options", [{"blocking": False}, {"timeout": 0}])
def test_attempt_without_a_wait_lets_no_other_thread_run(sim, options):
    lock = threading.Lock()
    lock.acquire()
    started(lock.release)
    assert not lock.acquire(**options)


def test_real_thread_waits_in_real_time(sim):
    with (lock := threading.Lock()):
        assert in_a_real_thread(lambda: lock.acquire(timeout=1e-6)) is False
    assert sim.now == 0


def test_holder_that_has_waited_for_the_lock_is_named_also_after_its_end(sim):
    with (lock := threading.Lock()):
        thread = started(lock.acquire, name="ann")
        time.sleep(1)
    thread.join()
    with pytest.raises(DeadlockError, match="a lock that ann holds"):
        lock.acquire()


@pytest.mark.parametrize("is_granted", [False, True])
def test_interrupted_wait_leaves_the_lock_free(sim, is_granted):
    def interrupt():
        if is_granted:
            lock.release()
        raise InterruptedError

    lock = threading.Lock()
    lock.acquire()
    sim.timeout(1).callbacks.append(lambda _: interrupt())
    with pytest.raises(InterruptedError):
        lock.acquire()
    if not is_granted:
        lock.release()
    assert not lock.locked()


@pytest.mark.parametrize("kind", ["Lock", "RLock"])
def test_lock_is_free_and_has_no_waiters_after_a_fork(sim, kind):
    lock = getattr(threading, kind)()
    lock.acquire()
    started(lock.acquire, daemon=True)
    time.sleep(1)
    lock._at_fork_reinit()  # what `logging` and `threading` call in the child process
    assert not lock.locked()
    with lock:
        assert lock.locked()
    assert not lock.locked()


def test_lock_that_is_released_just_after_the_first_attempt_is_granted(sim):
    def fail_once():
        del lock._try
        return False

    lock = threading.Lock()
    lock._try = fail_once
    assert (lock.acquire(timeout=5), sim.now) == (True, 0)


def test_thread_that_begins_to_wait_during_a_release_gets_the_lock(sim):
    def release_slowly():
        lock._real = real
        time.sleep(1)
        real.release()

    lock, results = threading.Lock(), []
    lock.acquire()
    thread = started(lambda: results.append((lock.acquire(timeout=5), sim.now)))
    real, lock._real = lock._real, SimpleNamespace(release=release_slowly, locked=lambda: True)
    lock.release()
    thread.join()
    assert results == [(True, 1)]


@pytest.mark.parametrize(("running", "waited"), [(["runner"], 0), (["runner", "task"], 1e-6)])
def test_trio_itself_waits_in_real_time_but_its_tasks_do_not(sim, monkeypatch, running, waited):
    context = SimpleNamespace(**dict.fromkeys(running))
    with monkeypatch.context() as patch, (lock := threading.Lock()):
        patch.setitem(sys.modules, "trio._core._run", SimpleNamespace(GLOBAL_RUN_CONTEXT=context))
        assert (lock.acquire(timeout=1e-6), sim.now) == (False, waited)


@pytest.mark.parametrize("kind", ["Lock", "RLock"])
def test_block_of_a_lock_yields_true(sim, kind):
    with getattr(threading, kind)() as first:
        assert first is True


def test_owner_of_an_rlock_acquires_it_again_successfully(sim):
    lock = threading.RLock()
    assert [lock.acquire(), lock.acquire(blocking=False)] == [True, True]
