"""Queues of the class in C, and locks, that plugins have made before virtual time."""

import _queue
import threading
import time

import pytest

from foundation_lab import Simulation
from foundation_lab.testing import virtual_time
from foundation_lab.virtual_runtime.patching.c_functions import is_supported
from tests.testing.inner import run_pytest
from tests.virtual_runtime.blocks import later, started

pytest_plugins = ["pytester"]
pytestmark = pytest.mark.skipif(not is_supported(), reason="the class cannot be changed")


class Inbox(_queue.SimpleQueue):
    def get(self, *args, **options):
        return super().get(*args, **options)


@pytest.mark.parametrize("kind", [Inbox, _queue.SimpleQueue])
def test_threads_get_the_items_in_the_order_in_which_they_wait(kind):
    inbox, got = kind(), []
    with virtual_time(Simulation(), start=0):
        for name in "abc":
            started(lambda name: got.append((name, inbox.get(), time.time())), name)
        for item, put in enumerate((inbox.put, inbox.put_nowait, inbox.put)):
            later(item + 1, put, item)
    assert got == [("a", 0, 1), ("b", 1, 2), ("c", 2, 3)]


def test_timeout_counts_from_the_call_although_another_thread_took_an_item(virtual):
    inbox = Inbox()
    later(1, lambda: (inbox.put("taken"), inbox.get_nowait()))
    with pytest.raises(_queue.Empty):
        inbox.get(timeout=60)
    assert virtual.now == 60


def test_real_thread_may_answer():
    requests, answers = Inbox(), Inbox()
    server = threading.Thread(target=lambda: answers.put(requests.get() + 1))
    server.start()
    with virtual_time(Simulation()):
        requests.put(1)
        assert answers.get() == 2
    server.join()


def test_class_is_restored():
    before = dict(vars(_queue.SimpleQueue))
    with virtual_time(Simulation()):
        assert _queue.SimpleQueue.get is not before["get"]
    assert _queue.SimpleQueue.get is before["get"]
    assert vars(_queue.SimpleQueue) == before


def test_locks_and_queues_of_a_plugin_wait_in_virtual_time(pytester):
    pytester.syspathinsert()
    pytester.makepyfile(
        post="import queue, threading\nLOCK, JOBS = threading.Lock(), queue.SimpleQueue()",
        test_post="""
            import threading, time
            from post import JOBS, LOCK

            def test_it():
                def work():
                    with LOCK:
                        time.sleep(JOBS.get(timeout=1))

                began, workers = time.time(), [threading.Thread(target=work) for _ in range(2)]
                assert LOCK.acquire() and not LOCK.acquire(timeout=1)
                LOCK.release()
                for worker in workers:
                    worker.start()
                JOBS.put(60), JOBS.put(60)
                for worker in workers:
                    worker.join()
                assert round(time.time() - began) == 121
        """,
    )
    run_pytest(pytester, "--lab-virtual", "-p", "post").assert_outcomes(passed=1)
