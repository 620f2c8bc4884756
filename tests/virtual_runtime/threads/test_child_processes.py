"""Child processes run in real time, and a wait for them blocks only its own virtual thread."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import multiprocessing
import os
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures import ProcessPoolExecutor
from contextlib import contextmanager
from types import SimpleNamespace

import pytest

from foundation_lab import Simulation
from foundation_lab.testing import virtual_time
from foundation_lab.virtual_runtime.real_io.poller import poller_of
from tests.platforms import CAT, WINDOWS, needs, not_on_windows
from tests.virtual_runtime.blocks import in_a_real_thread, started

START = "spawn" if WINDOWS else "fork"
"""How `multiprocessing` starts processes here; forking is much faster."""


@contextmanager
def cat(**options):
    """Start a process that copies its input, and kill it at the end."""
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen(CAT, **pipes | options) as child:
        try:
            yield child
        finally:
            child.kill()


def test_clock_keeps_pace_with_a_child_for_its_first_10_seconds(wall, virtual):
    with cat():
        time.sleep(1)
        assert wall.now == 1
        time.sleep(3600)
        assert wall.now == 10


@needs("os.waitid")
def test_child_that_has_ended_does_not_hold_the_clock_and_keeps_its_status(wall, virtual):
    with cat() as child:
        child.terminate()
        os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOWAIT)
        time.sleep(3600)
        assert (wall.now, child.wait()) == (0, -signal.SIGTERM)


def test_child_does_not_hold_the_clock_after_its_block(wall):
    with virtual_time(Simulation()) as sim:
        child = subprocess.Popen(CAT, stdin=subprocess.PIPE)
    with child:
        sim.run(until=3600)
    assert wall.now == 0


def test_timeout_of_a_wait_for_a_child_is_real(silent_child, wall, virtual):
    with pytest.raises(subprocess.TimeoutExpired) as caught:
        silent_child.wait(timeout=5)
    assert (caught.value.cmd, caught.value.timeout) == (CAT, 5)
    assert (virtual.now, wall.now) == (0, 5 + wall.step)


@pytest.mark.parametrize(
    "wait",
    [
        lambda child: child.wait(),
        pytest.param(
            lambda child: os.waitstatus_to_exitcode(os.waitpid(child.pid, 0)[1]),
            marks=needs("os.waitid"),
        ),
    ],
    ids=["Popen", "waitpid"],
)
def test_threads_run_during_a_wait_for_a_child(silent_child, virtual, wait):
    assert WINDOWS or os.waitpid(silent_child.pid, os.WNOHANG) == (0, 0)
    started(silent_child.terminate)
    assert (wait(silent_child), virtual.now) == (1 if WINDOWS else -signal.SIGTERM, 0)


@pytest.mark.parametrize(
    ("options", "size"),
    [({}, -1), ({}, 3), ({"bufsize": 0}, 3), ({"text": True}, 3)],
    ids=["all", "buffered", "raw", "text"],
)
def test_threads_run_during_a_wait_for_the_output_of_a_child(virtual, options, size):
    with cat(**options) as child:
        started(lambda: (os.write(child.stdin.fileno(), b"tea"), child.stdin.close()))
        assert child.stdout.read(size) == ("tea" if "text" in options else b"tea")


def test_threads_run_during_a_wait_for_the_errors_of_a_child(virtual):
    program = "import os; os.read(0, 1); os.write(2, b'late\\n')"
    pipes = {"stdin": subprocess.PIPE, "stderr": subprocess.PIPE}
    with subprocess.Popen([sys.executable, "-c", program], **pipes) as child:
        started(child.stdin.close)
        assert child.stderr.readline() == b"late\n"


def test_wait_for_the_output_of_a_child_holds_the_clock_even_if_the_pipe_looks_local(wall, virtual):
    def answer():
        waited.append(wall.now)
        child.stdin.close()

    poller_of(virtual).peers.is_outside = lambda _: False
    with cat() as child:
        waited = []
        threading.Timer(30, answer).start()
        assert (child.stdout.read(), waited) == (b"", [30])


@not_on_windows("reading an empty pipe that does not block raises an error")
def test_output_that_does_not_block_is_read_at_once(wall, virtual):
    with cat(bufsize=0) as child:
        os.set_blocking(child.stdout.fileno(), False)
        assert (child.stdout.read(1), wall.now) == (None, 0)


# -- multiprocessing -------------------------------------------------------------------------------


@pytest.fixture
def worker(monkeypatch):
    """The only entry in the list of children of `multiprocessing`; it runs until it has a code."""
    worker = SimpleNamespace(returncode=None)
    children = [SimpleNamespace(_popen=worker)]
    monkeypatch.setattr(multiprocessing.process, "_children", children)
    return worker


@pytest.mark.parametrize(("returncode", "waited"), [(None, 30), (0, 0)])
@pytest.mark.parametrize("polls", [False, True])
def test_wait_for_a_connection_takes_real_time_only_while_workers_run(  # noqa: PLR0917  (fixtures)
    worker, wall, virtual, returncode, waited, polls
):
    worker.returncode = returncode
    ours, theirs = multiprocessing.Pipe()
    with ours, theirs:
        threading.Timer(30, theirs.send, ["tea"]).start()
        assert not polls or ours.poll(None)
        assert (ours.recv(), virtual.now, wall.now) == ("tea", 30, waited)


@pytest.mark.parametrize(("returncode", "waited"), [(None, 1), (0, 0)])
def test_wait_for_a_lock_takes_real_time_only_while_workers_run(
    worker, wall, virtual, returncode, waited
):
    worker.returncode = returncode
    with (lock := multiprocessing.get_context(START).Lock()):
        assert not lock.acquire(block=False)
        assert not in_a_real_thread(lambda: lock.acquire(timeout=0))
        assert (lock.acquire(timeout=1), virtual.now, wall.now) == (False, 1, waited)


def test_block_of_a_lock_waits_for_a_virtual_thread(worker, virtual):
    worker.returncode = 0
    lock = multiprocessing.get_context(START).Lock()
    lock.acquire()
    threading.Timer(30, lock.release).start()
    with lock:
        assert virtual.now == 30


@needs("os.waitid")
@pytest.mark.filterwarnings("ignore:.*fork")
def test_clock_keeps_pace_with_a_process_of_multiprocessing(wall, virtual):
    process = multiprocessing.get_context("fork").Process(target=signal.pause)
    process.start()
    try:
        time.sleep(3)
        assert wall.now == 3
    finally:
        process.kill()
        os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
        process.join()


@pytest.mark.filterwarnings("ignore:.*fork")
def test_executor_that_is_left_open_completes_its_work_at_the_end_of_the_block():
    with virtual_time(Simulation()):
        pool = ProcessPoolExecutor(1, multiprocessing.get_context(START))
        future = pool.submit(abs, -1)
        (process,) = pool._processes.values()
    assert (future.result(0), process.exitcode) == (1, 0)


def test_run_reads_both_outputs_of_a_child_and_keeps_its_timeout(virtual):
    program = "import sys; sys.stderr.write('x' * 99_999); print('tea', end='')"
    done = subprocess.run([sys.executable, "-Sc", program], capture_output=True, check=True)
    assert (done.stdout, len(done.stderr)) == (b"tea", 99_999)
    with cat() as child, pytest.raises(subprocess.TimeoutExpired):
        subprocess.run(CAT, stdin=child.stdout, capture_output=True, timeout=0.05, check=False)


def test_no_thread_runs_while_a_child_is_started(virtual):
    thread = started(int)
    with cat():
        assert thread.is_alive()
