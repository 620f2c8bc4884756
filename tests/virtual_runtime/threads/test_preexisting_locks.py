"""Locks that virtual time did not create: those that are older, and those of files."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from types import ModuleType

import pytest

from foundation_lab import Simulation
from foundation_lab.errors import DeadlockError
from foundation_lab.testing import virtual_time
from foundation_lab.virtual_runtime.real_io.poller import Grace
from foundation_lab.virtual_runtime.threads import preexisting_locks
from tests.virtual_runtime.blocks import in_a_real_thread, in_a_thread, started

SHOP = """
import threading

LOCK, RLOCK = threading.Lock(), threading.RLock()
SAME = LOCK
HIDDEN = [LOCK]


class Stock:
    lock = threading.Lock()

    def __init__(self):
        self.own = threading.RLock()
        self.guard = threading.RLock()
        self.changed = threading.Condition(self.guard)


stock = Stock()
"""


@pytest.fixture
def shop(monkeypatch):
    module = ModuleType("shop")
    module.__file__ = __file__
    exec(SHOP, vars(module))
    monkeypatch.setitem(sys.modules, "shop", module)
    return module


def ends_of(*holders):
    """Return when threads end that each sleep for a minute in a block."""
    began = time.monotonic()

    def work(hold):
        with hold():
            time.sleep(60)
        return time.monotonic() - began

    with ThreadPoolExecutor(len(holders)) as pool:
        return list(pool.map(work, holders))


@pytest.mark.parametrize("name", ["LOCK", "RLOCK", "Stock.lock", "stock.own"])
def test_a_lock_of_a_module_excludes_virtual_threads(shop, name):
    def lock():
        return eval(name, vars(shop))

    before = lock()
    for _ in range(2):
        with virtual_time(Simulation()):
            assert ends_of(lock, lock, lock) == [60, 120, 180]
        assert lock() is before


def test_all_references_to_a_lock_exclude_each_other(shop):
    with virtual_time(Simulation()):
        ends = ends_of(lambda: shop.HIDDEN[0], lambda: shop.SAME, lambda: shop.LOCK)
    assert ends == [60, 120, 180]


@pytest.mark.parametrize("name", ["LOCK", "RLOCK"])
def test_a_wait_for_a_lock_that_was_held_before_the_first_thread_times_out(shop, name):
    def attempts():
        lock = getattr(shop, name)
        with pytest.raises(ValueError, match="timeout"):
            lock.acquire(blocking=False, timeout=1)
        return lock.acquire(blocking=False), lock.acquire(timeout=30)

    with virtual_time(Simulation()) as sim, getattr(shop, name), ThreadPoolExecutor() as pool:
        assert pool.submit(attempts).result() == (False, False)
        assert sim.now == 30


def test_a_lock_that_is_never_released_is_a_deadlock(shop):
    with virtual_time(Simulation()):
        thread = threading.Thread(target=shop.LOCK.acquire)
        thread.start()
        thread.join()
        with pytest.raises(DeadlockError, match="a module-level lock"):
            shop.LOCK.acquire()


@pytest.mark.parametrize("is_older", [True, False])
def test_a_condition_releases_a_lock_of_a_module(shop, is_older):
    def lock():
        return shop.stock.guard if is_older else shop.RLOCK

    def notify():
        with changed, lock():
            changed.notify()

    with virtual_time(Simulation()) as sim:
        timer = threading.Timer(5, notify)
        timer.start()
        changed = shop.stock.changed if is_older else threading.Condition(shop.RLOCK)
        with lock(), lock():
            assert changed.wait(60)
        assert sim.now == 5


def test_a_real_thread_uses_the_real_lock(shop):
    with virtual_time(Simulation()) as sim:
        started(int).join()
        with shop.LOCK:
            assert in_a_real_thread(lambda: shop.LOCK.acquire(timeout=1e-6)) is False
            assert shop.LOCK.acquire(timeout=0) is False
            with pytest.raises(ValueError, match="timeout"):
                shop.LOCK.acquire(timeout=-2)
    assert sim.now == 0


def test_real_threads_hold_the_clock_while_a_lock_of_a_module_is_awaited(shop, wall, monkeypatch):
    monkeypatch.setattr(preexisting_locks, "OlderLoop", Grace)  # as if a real thread were busy
    with virtual_time(Simulation()) as sim, shop.LOCK:
        assert in_a_thread(lambda: shop.LOCK.acquire(timeout=3)) is False
    assert (sim.now, wall.now) == (3, 3)


def test_the_holder_of_an_rlock_may_acquire_it_again_after_the_first_thread_has_started(shop):
    with virtual_time(Simulation()), shop.RLOCK:
        started(int).join()
        assert shop.RLOCK.acquire(blocking=False)
        shop.RLOCK.release()


def test_a_condition_gets_its_lock_back_only_after_the_notifier_has_released_it(shop):
    def notify():
        with pytest.raises(RuntimeError, match="un-acquired"):
            changed.notify()
        with changed:
            changed.notify()
            time.sleep(5)

    changed = shop.stock.changed
    with virtual_time(Simulation()) as sim, changed, changed:
        started(notify)
        time.sleep(1)
        changed.wait()
        assert sim.now == 6


def test_a_tool_waits_for_its_lock_in_real_time(shop):
    tool = {"__name__": "coverage.data", "LOCK": shop.LOCK}
    with virtual_time(Simulation()) as sim, shop.LOCK:
        started(int).join()
        assert eval("LOCK.acquire(timeout=1e-6)", tool) is False
    assert sim.now == 0


def test_the_classes_of_locks_get_their_methods_back(shop):
    classes = type(shop.LOCK), type(shop.RLOCK), threading.Condition
    before = [dict(vars(each)) for each in classes]
    with virtual_time(Simulation()):
        pass
    assert [dict(vars(each)) for each in classes] == before


# -- Files -----------------------------------------------------------------------------------------


def test_a_lock_of_a_file_blocks_only_its_thread(tmp_path):
    fcntl = pytest.importorskip("fcntl")

    def locker(operation, *, unlocks):
        @contextmanager
        def hold():
            with (tmp_path / "lock").open("w") as file:
                fcntl.flock(file, operation)
                yield
                if unlocks:
                    fcntl.flock(file, fcntl.LOCK_UN)

        return hold

    writers = [locker(fcntl.LOCK_EX, unlocks=unlocks) for unlocks in (True, False)]
    reader = locker(fcntl.LOCK_SH, unlocks=True)
    with virtual_time(Simulation()):
        assert ends_of(*writers, reader, reader) == [60, 120, 180, 180]


@pytest.mark.parametrize("name", ["flock", "lockf"])
def test_threads_run_while_another_process_holds_the_lock_of_a_file(tmp_path, name):
    fcntl = pytest.importorskip("fcntl")
    path = tmp_path / "lock"
    code = f"import fcntl; fcntl.{name}(f := open({str(path)!r}, 'w'), fcntl.LOCK_EX); input('.')"
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "bufsize": 0}
    with subprocess.Popen([sys.executable, "-S", "-c", code], **pipes) as child:
        assert child.stdout.read(1) == b"."
        with virtual_time(Simulation()) as sim, path.open("w") as file:
            with pytest.raises(BlockingIOError):
                getattr(fcntl, name)(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            threading.Thread(target=child.stdin.write, args=(b"\n",)).start()
            getattr(fcntl, name)(file, fcntl.LOCK_EX)
            assert sim.now == 0
