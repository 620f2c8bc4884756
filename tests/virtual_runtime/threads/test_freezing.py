"""A daemon that is unfinished at the end of its block runs no further line, and holds no lock."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import _thread
import asyncio
import gc
import importlib
import logging
import multiprocessing
import queue
import socket
import socketserver
import sqlite3
import subprocess
import sys
import threading
import time
import weakref
from contextlib import ExitStack, closing, contextmanager, nullcontext, suppress

import pytest

from foundation_lab import Simulation, virtual_threads
from foundation_lab.testing import virtual_time
from foundation_lab.virtual_runtime.threads.freezing import MOST_SOCKETS
from tests.platforms import needs
from tests.virtual_runtime.blocks import (
    failing_block,
    in_a_real_thread,
    in_a_thread,
    leave,
    started,
    suite,
)

# -- code that must not run ------------------------------------------------------------------------


def with_finally(ran):
    try:
        time.sleep(60)
    finally:
        ran.append("finally")


def with_a_handler(ran):
    try:
        threading.Event().wait(60)
    except BaseException:
        ran.append("handler")
        raise


def with_an_exit(ran):
    with ExitStack() as stack:
        stack.callback(ran.append, "exit")
        time.sleep(60)


def with_a_generator(ran):
    def items():
        try:
            yield
        finally:
            ran.append("generator")

    for _ in items():
        time.sleep(60)


def with_a_finalizer(ran):
    class Scratch:
        def __del__(self):
            ran.append("finalizer")

    _scratch = Scratch()
    time.sleep(60)


def with_a_task(ran, new_loop=None):
    async def main():
        try:
            await asyncio.sleep(60)
        finally:
            ran.append("task")

    with asyncio.Runner(loop_factory=new_loop) as runner:
        runner.run(main())


def with_a_loop_of_asyncio(ran):
    with_a_task(ran, asyncio.SelectorEventLoop)


@pytest.mark.parametrize(
    "work",
    [
        with_finally,
        with_a_handler,
        with_an_exit,
        with_a_generator,
        with_a_finalizer,
        with_a_task,
        with_a_loop_of_asyncio,
    ],
)
@pytest.mark.parametrize("error", [None, KeyError])
def test_no_clean_up_code_runs_at_the_end_or_later(work, error):
    ran, as_completed = [], asyncio.as_completed
    with suppress(KeyError), virtual_time(Simulation()):
        leave(work, ran)
        if error is not None:
            raise error
    gc.collect()
    with virtual_time(Simulation()):
        time.sleep(100)
    assert (ran, asyncio.as_completed) == ([], as_completed)


def test_no_clean_up_code_runs_in_virtual_threads_alone():
    ran = []
    with virtual_threads(sim := Simulation()):
        thread = leave(with_finally, ran)
    sim.run()
    assert (ran, thread.is_alive(), sim.now) == ([], False, 1)


AT_EXIT = """
import asyncio, queue, threading, time
from foundation_lab import Simulation
from foundation_lab.testing import virtual_time

def work(wait):
    try:
        wait()
    finally:
        print("finally")

async def task():
    try:
        await asyncio.sleep(60)
    finally:
        print("task")

def test():
    with virtual_time(Simulation()):
        loop = asyncio.new_event_loop()
        loop.create_task(task())
        for wait in (lambda: time.sleep(60), queue.Queue().get, loop.run_forever):
            threading.Thread(target=work, args=[wait], daemon=True).start()
        time.sleep(1)

test()
threading.Thread(target=test).start()
"""


def test_no_clean_up_code_runs_when_the_real_thread_or_python_exits():
    result = subprocess.run([sys.executable, "-c", AT_EXIT], capture_output=True, check=True)
    assert (result.stdout, result.stderr) == (b"", b"")


def with_a_socket(_ran):
    ours, _theirs = socket.socketpair()
    ours.settimeout(60)
    ours.recv(1)


@pytest.mark.parametrize("work", [with_finally, with_a_handler, with_a_socket])
def test_it_does_not_keep_its_simulation_alive(work):
    with virtual_time(Simulation()) as sim:
        leave(work, [])
    reference = weakref.ref(sim)
    del sim
    with virtual_time(Simulation()):
        gc.collect()
    assert reference() is None


def test_a_thread_of_the_low_level_module_counts_as_a_daemon():
    ran = []
    with suite():
        _thread.start_new_thread(with_finally, (ran,))
        time.sleep(1)
    assert ran == []


@pytest.mark.parametrize(("block", "expected"), [(failing_block, ["finally"]), (suite, [])])
def test_other_threads_clean_up_after_a_block_but_not_after_a_test(block, expected):
    ran = []
    with block():
        started(with_finally, ran)
        time.sleep(1)
    assert ran == expected


# -- locks -----------------------------------------------------------------------------------------

LOCKS = {
    "Lock": lambda: threading.Lock(),  # noqa: PLW0108  (virtual time replaces the name)
    "RLock": lambda: threading.RLock(),  # noqa: PLW0108
    "Condition": threading.Condition,
    "Semaphore": threading.Semaphore,
    "BoundedSemaphore": threading.BoundedSemaphore,
    "of a handler": lambda: logging.Handler().lock,
    "of a queue": lambda: queue.Queue().mutex,
    "Lock of processes": multiprocessing.Lock,
    "RLock of processes": multiprocessing.RLock,
}


def hold(lock, times=1, wait=lambda: time.sleep(60)):
    with ExitStack() as stack:
        for _ in range(times):
            stack.enter_context(lock)
        wait()


def is_free(lock):
    if is_taken := lock.acquire(False):  # noqa: FBT003  (its name differs)
        lock.release()
    return is_taken


@pytest.mark.parametrize("is_older", [False, True])
@pytest.mark.parametrize("kind", LOCKS)
def test_its_locks_are_released(block, kind, is_older):
    with nullcontext() if is_older else block():
        lock = LOCKS[kind]()
    with block():
        leave(hold, lock, 2 if "RLock" in kind else 1)
        assert not is_free(lock)
    assert in_a_real_thread(is_free, lock)
    with block():
        assert (is_free(lock), in_a_thread(is_free, lock)) == (True, True)


@pytest.mark.parametrize("is_older", [False, True])
@pytest.mark.parametrize("kind", LOCKS)
def test_a_lock_that_it_has_released_stays_with_its_next_holder(block, kind, is_older):
    def work():
        hold(lock, wait=lambda: time.sleep(0.5))
        time.sleep(60)

    with nullcontext() if is_older else block():
        lock = LOCKS[kind]()
    with block():
        leave(work)
        lock.acquire()
    assert not in_a_real_thread(is_free, lock)
    lock.release()


@pytest.mark.parametrize("is_older", [False, True])
@pytest.mark.parametrize("kind", LOCKS)
def test_daemons_that_queue_for_its_lock_are_unfinished_too(block, kind, is_older):
    ran = []
    with nullcontext() if is_older else block():
        lock = LOCKS[kind]()
    with block():
        leave(hold, lock)
        for _ in range(2):
            leave(hold, lock, 1, lambda: ran.append("entered"))
    with block():
        time.sleep(1)
        assert (ran, is_free(lock)) == ([], True)


@pytest.mark.parametrize("is_older", [False, True])
def test_an_idle_daemon_is_stopped_when_a_later_block_needs_its_lock(is_older):
    with nullcontext() if is_older else virtual_time(Simulation()):
        lock = threading.RLock()
    with virtual_time(Simulation()):
        thread = leave(hold, lock, 1, lambda: threading.Event().wait())
    with virtual_time(Simulation()):
        assert (is_free(lock), thread.is_alive()) == (False, True)
        with lock:
            assert not thread.is_alive()


def test_signals_that_it_has_taken_from_a_semaphore_are_not_returned(block):
    def work():
        signals.acquire()
        time.sleep(60)

    with block():
        signals = threading.Semaphore(0)
        signals.release()
        leave(work)
    assert not is_free(signals)


@pytest.mark.parametrize("kind", [queue.Queue, queue.SimpleQueue])
def test_it_takes_no_item_from_the_next_consumer(block, kind):
    jobs = kind()
    with block():
        leave(lambda: jobs.get(timeout=60))
    with block() as sim:
        began = sim.now
        threading.Timer(1, jobs.put, ["job"]).start()
        assert (jobs.get(timeout=30), sim.now - began) == ("job", 1)


def test_an_event_of_processes_that_it_waited_for_can_be_set(block):
    with block():
        event = multiprocessing.Event()
        leave(event.wait, 60)
    with block():
        event.set()
        assert event.is_set()


def test_a_module_that_it_was_importing_can_be_imported(block, tmp_path, monkeypatch):
    source = "import time\ntime.sleep(60)\nIS_COMPLETE = True\n"
    (tmp_path / "slow_module.py").write_text(source, encoding="utf-8")
    monkeypatch.syspath_prepend(tmp_path)
    with block():
        leave(importlib.import_module, "slow_module")
    with block():
        assert importlib.import_module("slow_module").IS_COMPLETE
    del sys.modules["slow_module"]


@needs("fcntl.flock")
def test_its_file_lock_is_released(block, tmp_path):
    import fcntl

    @contextmanager
    def locked():
        with (tmp_path / "lock").open("wb") as file:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            yield

    with block():
        leave(hold, locked())
    with locked():
        pass


def test_its_transaction_is_rolled_back(block, tmp_path):
    def work():
        with sqlite3.connect(tmp_path / "db") as own:
            own.execute("INSERT INTO orders VALUES (1)")
            time.sleep(60)

    with closing(sqlite3.connect(tmp_path / "db", timeout=0)) as db:
        db.execute("CREATE TABLE orders (id)")
        with block():
            leave(work)
        db.execute("INSERT INTO orders VALUES (2)")
        assert db.execute("SELECT * FROM orders").fetchall() == [(2,)]


def test_its_server_can_be_shut_down_and_frees_its_port(block):
    with socketserver.TCPServer(("127.0.0.1", 0), socketserver.BaseRequestHandler) as server:
        with block():
            leave(server.serve_forever)
        with block():
            server.shutdown()
    socket.create_server(server.server_address).close()


def test_sockets_that_only_frozen_threads_have_do_not_pile_up():
    def wait(_shared):
        with socket.socket() as own:
            sockets.add(own)
            time.sleep(60)

    sockets = weakref.WeakSet()
    with socket.socket() as shared:
        with virtual_time(Simulation()):
            for _ in range(MOST_SOCKETS):
                started(wait, shared, daemon=True)
            time.sleep(1)
        assert ({each.fileno() for each in sockets}, shared.fileno() >= 0) == ({-1}, True)
