"""The search finds races of threads, by holding one before a line."""

from __future__ import annotations

import sys

import pytest

from foundation_lab.testing.pytest_runs.tested_code import is_under_test
from tests.platforms import not_on_windows
from tests.testing.races.programs import RUN_STOCK, STOCK, place_of, replay_of, run, story_of

pytest_plugins = ["pytester"]


def test_a_check_and_act_is_found_told_and_replayed(pytester):
    tracer = sys.gettrace()

    found = run(pytester, STOCK, RUN_STOCK)

    found.assert_outcomes(failed=1)
    story = story_of(found)
    [held] = [line for line in story if line.startswith(">")]
    assert "Thread-1 (sell)  is held" in held
    sale = f"Thread-2 (sell)  runs {place_of(STOCK, 'self.left -= 1')}:  self.left -= 1"
    assert any(line.endswith(sale) for line in story)
    found.stdout.no_fnmatch_line("This *")  # no note
    assert story_of(run(pytester, STOCK, RUN_STOCK, options=[replay_of(found)])) == story
    assert sys.gettrace() is tracer


def test_the_name_of_the_project_does_not_hide_a_library():
    assert is_under_test("/simpy/.venv/site-packages/redis/lock.py")
    assert not is_under_test("/shop/.venv/site-packages/simpy/core.py")


def test_the_stock_with_a_lock_passes(pytester):
    result = run(pytester, STOCK, RUN_STOCK, options=["--lab-search=30"], is_mended=True)

    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["1 test searched in 30 runs: 0 with a failure"])


def test_a_find_is_replayed_in_another_process_with_other_hashes(pytester, monkeypatch):
    found = run(pytester, STOCK, RUN_STOCK)
    monkeypatch.setenv("PYTHONHASHSEED", "4711")

    again = run(pytester, STOCK, RUN_STOCK, options=[replay_of(found)], inside=False)

    again.assert_outcomes(failed=1)
    assert story_of(again) == story_of(found)


def test_a_race_that_needs_two_switches_is_shrunk_to_two(pytester):
    tests = """
class Lazy(Stock):
    lock = None

    def __init__(self):
        self.left, self.sold = 1, 0

    def sell(self):
        with self.lock or self.new_lock():
            if self.has_some():
                self.take_one()

    def new_lock(self):
        self.lock = lock = threading.Lock()
        return lock

def test_it():
    stock = Lazy()
    in_threads(stock.sell, stock.sell)
    assert stock.sold == 1
"""
    result = run(pytester, STOCK, tests, options=["--lab-search"])

    result.assert_outcomes(failed=1)
    assert replay_of(result).count("+hold.") == 2


def test_a_switch_that_the_gil_does_not_make_says_so(pytester):
    tests = """
class Counter:
    value = 0

    def add(self):
        value = self.value
        self.value = value + 1

def test_it():
    counter = Counter()
    in_threads(counter.add, counter.add)
    assert counter.value == 2
"""
    result = run(pytester, STOCK, tests, options=["--lab-search=8"])

    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["This thread switch may require free-threaded Python*"])


def test_a_test_that_needs_a_prompt_thread_says_so(pytester):
    tests = """
def test_it():
    order = []
    in_threads(lambda: order.append(1), lambda: order.append(2))
    assert order == [1, 2]
"""
    result = run(pytester, STOCK, tests)

    result.stdout.fnmatch_lines(["*the machine's speed: a thread that starts late*"])


def test_an_exception_that_ends_a_thread_is_a_finding(pytester):
    tests = """
def test_it():
    items = [1]

    def take():
        if len(items):
            items.pop()

    in_threads(take, take)
"""
    result = run(pytester, STOCK, tests, options=["--lab-search", "-W", "default"])

    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["*ended with IndexError at test_it.py:*"])


def test_a_thread_that_spins_lets_a_held_one_continue(pytester):
    tests = """
def test_it():
    done = []

    def spin():
        while not done:
            pass

    in_threads(lambda: done.append(1), spin)
"""
    run(pytester, STOCK, tests, options=["--lab-search=3"]).assert_outcomes(passed=1)


def test_the_thread_of_a_wider_fixture_serves_all_runs(pytester):
    tests = """
from concurrent.futures import ThreadPoolExecutor

@pytest.fixture(scope="module")
def worker():
    with ThreadPoolExecutor(1) as pool:
        pool.submit(int).result()
        yield pool

def test_it(worker):
    stock = Stock()
    sale = worker.submit(stock.sell)
    stock.sell()
    sale.result()
    assert stock.sold == 1

def test_next(worker):
    assert worker.submit(int).result() == 0
"""
    result = run(pytester, STOCK, tests, options=["--lab-search=30"])

    result.assert_outcomes(failed=1, passed=1)
    result.stdout.no_fnmatch_line("not fully searched*")


def test_a_thread_behind_a_limit_is_named_without_a_search(pytester):
    tests = """
import threading

def test_it():
    thread = threading.Thread(target=lambda: threading.Event().wait(), name="stuck", daemon=True)
    thread.start()
    thread.join(30)
    assert not thread.is_alive()
"""
    result = run(pytester, tests, options=["--lab-virtual"])

    result.stdout.fnmatch_lines(["*time of failure*", "  stuck in <lambda> (test_it.py:4):*"])


@not_on_windows("there is no watchdog")
def test_a_wait_in_c_code_ends_the_search_without_a_finding(pytester):
    tests = """
from foundation_lab.telemetry import real_threads

def test_it():
    stock, lock = Stock(), real_threads.new_lock()
    in_threads(stock.sell, stock.sell)
    in_threads(*[lambda: real_threads.acquire_really(lock)] * stock.sold)
"""
    result = run(pytester, STOCK, tests, options=["--lab-search", "--lab-wall-limit=1"])

    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["not fully searched: *blocked in C code*--lab-replay=0+hold.*"])


def test_the_story_shows_where_another_thread_has_changed_the_same_thing(pytester):
    tests = """
ORDERS = []

def ship():
    if len(ORDERS):
        ORDERS.pop()

def cancel_all():
    for _ in range(3):
        think(); think()
    ORDERS.clear()

def think():
    return 1

def test_it():
    ORDERS[:] = [1]
    in_threads(ship, cancel_all)
"""
    result = run(pytester, STOCK, tests, options=["--lab-search", "-W", "default"])

    sources = [line.rpartition(":  ")[2] for line in story_of(result)]
    assert sources == ["if len(ORDERS):", "ORDERS.pop()", "ORDERS.clear()", "ORDERS.pop()"]


def test_a_loop_over_what_another_thread_changes_is_tried_first(pytester):
    tests = """
NAMES = {}

def show():
    stock = Stock()
    stock.sell()
    for name in NAMES:
        pass

def register():
    Stock().sell()
    NAMES["b"] = 2

def test_it():
    NAMES.clear()
    NAMES["a"] = 1
    in_threads(show, register)
"""
    result = run(pytester, STOCK, tests, options=["--lab-search=8", "-W", "default"])

    result.stdout.fnmatch_lines(["*ended with RuntimeError*"])


def test_a_reader_is_held_until_a_writer_is_halfway(pytester):
    tests = """
from concurrent.futures import ThreadPoolExecutor

class Cache:
    value = "old"

    def read(self):
        if bool(self.value):
            return self.value.upper()

    def renew(self):
        for number in range(20):
            abs(number)
        self.value = dict().get("missing")
        self.value = "new"

def test_it():
    cache = Cache()
    with ThreadPoolExecutor(2) as threads:
        for future in [threads.submit(cache.renew), threads.submit(cache.read)]:
            future.result()
"""
    result = run(pytester, STOCK, tests, options=["--lab-search=20"])

    result.stdout.fnmatch_lines(["*ended with AttributeError*"])
    assert replay_of(result).count("+hold.") == 3


@pytest.mark.parametrize(
    "loop", ["[key for key in self.table]", "for key in self.table:\n            pass"]
)
def test_a_loop_is_soon_held_over_the_one_container_that_changes(pytester, loop):
    tests = f"""
class Shelf:
    def __init__(self):
        self.table = dict.fromkeys("ab")

    def read(self):
        {loop}

    def add(self):
        self.table["c"] = 1

def test_it():
    shelves = [Shelf() for _ in range(100)]
    in_threads(lambda: list(map(Shelf.read, shelves)), shelves[70].add)
"""
    result = run(pytester, STOCK, tests, options=["--lab-search=3"])

    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["E * dictionary changed size*", '*runs *self.table?"c"? = 1'])


def test_the_story_of_a_deadlock_shows_where_a_daemon_waits(pytester):
    tests = """
def test_it():
    stock = Stock()
    seller = threading.Timer(0.01, stock.sell)
    seller.daemon = True
    seller.start()
    with stock.lock:
        seller.cancel()
        seller.join()
"""
    result = run(pytester, STOCK, tests, is_mended=True)

    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(["E * - only daemons", "Still waiting:", "*with self.lock:"])
