"""The options and the marker of the search, its summary, and repetitions of unchanged tests."""

from __future__ import annotations

import gc
import random
from importlib.util import find_spec

import pytest

from tests.testing.races.programs import POOL, RUN_POOL, RUN_STOCK, STOCK, replay_of, run

pytest_plugins = ["pytester"]

COUNTED = """
import asyncio, random, pytest

def log(*words):
    with open("log", "a") as file:
        print(*words, file=file)
"""


def logged(pytester):
    return (pytester.path / "log").read_text().splitlines()


def test_a_marker_searches_its_test_and_leaves_the_others_in_real_time(pytester):
    tests = """
@pytest.mark.lab(search=50)
def test_it():
    asyncio.run(clients(Pool()))

def test_other():
    async def loop_class():
        return type(asyncio.get_running_loop())
    assert asyncio.run(loop_class()).__module__.startswith("asyncio.")
"""
    run(pytester, POOL, tests, options=[]).assert_outcomes(failed=1, passed=1)
    assert gc.isenabled()


@pytest.mark.parametrize("marker", ["lab(search=0)", "lab(without='expire')"])
def test_a_marker_excludes_a_test_or_a_kind(pytester, marker):
    result = run(
        pytester, POOL, f"pytestmark = pytest.mark.{marker}", RUN_POOL, options=["--lab-search=5"]
    )

    result.assert_outcomes(passed=1)


@pytest.mark.parametrize(
    ("marker", "message"),
    [("search=-1", "Pass a number of runs"), ("without=['stal']", "Available: expire, stall")],
)
@pytest.mark.usefixtures("without_forks")
def test_an_invalid_marker_is_refused(pytester, marker, message):
    result = run(pytester, POOL, f"pytestmark = pytest.mark.lab({marker})", RUN_POOL)

    result.assert_outcomes(errors=1)
    assert message in result.stdout.str()


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (["--lab-search=0"], "a positive number of runs"),
        (["--lab-search", "--lab-flaky=2"], "Use only one of them"),
        (["--lab-replay=0+hold.12"], "Invalid disturbance code"),
    ],
)
def test_an_invalid_option_is_refused(pytester, options, message):
    result = run(pytester, options=options)

    assert result.ret == pytest.ExitCode.USAGE_ERROR
    assert message in result.stderr.str()


@pytest.mark.usefixtures("without_forks")
def test_a_path_after_the_option_is_not_a_number_of_runs(pytester):
    pytester.makepyfile(test_other="def test_other(): pass")

    result = run(pytester, POOL, RUN_POOL, options=["--lab-search", "test_it.py"])

    result.assert_outcomes(failed=1)


def test_a_replay_that_misses_its_point_does_not_pass(pytester):
    option = replay_of(run(pytester, POOL, RUN_POOL))

    moved = run(pytester, "# one line more", POOL, RUN_POOL, options=[option])
    mended = run(pytester, POOL, RUN_POOL, options=[option], is_mended=True)

    moved.stdout.fnmatch_lines(["*the run never reached expire.*search again*"])
    mended.assert_outcomes(passed=1)


@pytest.mark.usefixtures("without_forks")
def test_the_search_can_continue_and_groups_the_failures(pytester):
    tests = """
def test_it():
    stock, items = Stock(), [1]

    def work():
        stock.sell()
        if len(items):
            items.pop()

    in_threads(work, work)
    assert stock.sold == 1
"""
    first = run(pytester, STOCK, tests, options=["--lab-search=30", "-W", "default"])
    both = run(
        pytester, STOCK, tests, options=["--lab-search=30", "-W", "default", "--lab-keep-going"]
    )

    assert first.stdout.str().count("rerun: pytest") == 1
    assert both.stdout.str().count("rerun: pytest") == 2
    both.stdout.fnmatch_lines(["*ended with AssertionError at*; * of 30 runs failed in this way."])
    both.stdout.fnmatch_lines(["*ended with IndexError at*"])


def test_a_failed_teardown_is_a_finding(pytester):
    tests = """
@pytest.fixture
def stock():
    stock = Stock()
    yield stock
    assert stock.left == 0

def test_it(stock):
    in_threads(stock.sell, stock.sell)
"""
    result = run(pytester, STOCK, tests)

    result.assert_outcomes(passed=1, errors=1)
    assert "+hold." in replay_of(result)


@pytest.mark.usefixtures("without_forks")
def test_a_known_race_can_be_expected(pytester):
    marker = "pytestmark = pytest.mark.xfail(strict=True)"

    run(pytester, STOCK, marker, RUN_STOCK).assert_outcomes(xfailed=1)


def test_tests_that_cannot_be_repeated_pass_and_are_named(pytester):
    tests = """
SEEN, SHARED = [], Pool()

def test_once():
    SEEN.append(1)
    assert len(SEEN) == 1

def test_shared():
    asyncio.run(clients(SHARED))

def test_parts(subtests):
    with subtests.test():
        pass
"""
    result = run(pytester, POOL, tests)

    assert result.ret == 0
    result.stdout.fnmatch_lines(
        [
            "not fully searched: *test_once: it fails when rerun: AssertionError at*",
            "not fully searched: *test_parts: its subtests*",
            "not fully searched: *test_shared: *state is leaking*--lab-replay=0+expire.*",
        ]
    )


def test_a_process_overtakes_another_in_a_test_of_a_simulation(pytester):
    tests = """
def test_it(sim):
    order = []

    def step(name):
        yield 1.0
        order.append(name)

    for name in "abc":
        sim.process(step(name), name=name)
    sim.run()
    assert order[0] != "c"
"""
    found = run(pytester, tests)

    found.stdout.fnmatch_lines([">* c  runs before a, b, at test_it.py:*"])
    assert replay_of(found).count("+overtake.") == 1
    run(pytester, tests, options=[replay_of(found)]).assert_outcomes(failed=1)


@pytest.mark.skipif(not (find_spec("xdist") and find_spec("pytest_cov")), reason="needs both")
def test_the_search_works_with_xdist_and_coverage(pytester):
    plugins = ["-p", "xdist.plugin", "-p", "pytest_cov.plugin", "-n", "1", "--cov=test_it"]

    result = run(pytester, STOCK, RUN_STOCK, options=[*plugins, "--lab-search"], inside=False)

    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines([">*is held*"])
    result.stdout.fnmatch_lines(["1 test searched in * 1 with a failure"])
    result.stdout.fnmatch_lines(["test_it.py * 100%"])


def test_seeds_repeat_an_unchanged_test_and_the_command_repeats_one(pytester):
    tests = "def test_it():\n    log(random.random())"
    run(pytester, COUNTED, tests, options=["--lab-virtual", "--lab-seeds=3"])
    run(pytester, COUNTED, tests, options=["--lab-virtual", "--lab-replay=2"])

    *numbers, again = logged(pytester)
    assert len(set(numbers)) == 3
    assert again == numbers[2]


@pytest.mark.parametrize("option", ["--lab-seeds=3", "--lab-search=3", "--lab-flaky=2"])
def test_repetitions_leave_the_random_numbers_of_a_seeded_suite_unchanged(pytester, option):
    tests = """
random.seed(7)

def test_repeated():
    random.random()

@pytest.mark.real_time
def test_later():
    log(random.random())
"""
    run(pytester, COUNTED, tests, options=["--lab-virtual", option])

    assert logged(pytester) == [str(random.Random(7).random())]


def test_flaky_varies_the_order_of_an_unchanged_test(pytester):
    tests = """
async def main():
    order = []

    async def sleeper(name):
        await asyncio.sleep(1)
        order.append(name)

    await asyncio.gather(*map(sleeper, "abc"))
    assert order == list("abc")

def test_it():
    asyncio.run(main())
"""
    result = run(pytester, COUNTED, tests, options=["--lab-virtual", "--lab-flaky=5"])

    result.stdout.fnmatch_lines(["schedule-dependent *", "*--lab-replay=0:shuffle:* --lab-virtual"])
    again = run(pytester, COUNTED, tests, options=["--lab-virtual", replay_of(result)])
    again.assert_outcomes(failed=1)


def test_the_summary_says_if_seeds_did_not_repeat_a_test(pytester):
    result = run(pytester, "def test_it(): pass", options=["--lab-seeds=3"])

    result.stdout.fnmatch_lines(["*ran only once*Add --lab-virtual*"])


def test_a_search_keeps_no_simulation_of_its_runs(pytester):
    tests = """
import gc
from foundation_lab import Simulation

def simulations():
    gc.collect()
    return sum(type(each) is Simulation for each in gc.get_objects())

BEFORE = simulations()

@pytest.mark.lab(search=20)
def test_it():
    stock = Stock()
    in_threads(stock.sell, stock.sell)
    asyncio.run(clients(Pool()))

def test_afterwards():
    assert simulations() - BEFORE <= 2
"""
    run(pytester, POOL, STOCK, tests, options=[], is_mended=True).assert_outcomes(passed=2)


def test_only_the_first_run_speaks_at_exit(pytester):
    tests = """
import atexit

def test_it():
    atexit.register(print, "goodbye")
    asyncio.run(clients(Pool()))
"""
    result = run(pytester, POOL, tests, options=["--lab-search=3"], is_mended=True, inside=False)

    assert result.outlines.count("goodbye") == 1


def test_only_the_first_run_sends_notifications(pytester):
    tests = """
from foundation_lab import Workload, constant_rate
from foundation_lab.alerting import AlertRule, watch

class Pager:
    name = "pager"

    def notify(self, notification):
        with open("pages.txt", "a", encoding="utf-8") as pages:
            print("page", file=pages)

    def flush(self):
        pass

def test_it(sim):
    Workload(sim, "shop", constant_rate(1), lambda: None)
    busy = AlertRule("Busy", "sum(rate(request_finished_total[30s])) > 0")
    with watch(sim, [busy], notifiers=[Pager()]):
        sim.run(until=90)
"""
    pages = pytester.path / "pages.txt"
    run(pytester, tests, options=[]).assert_outcomes(passed=1)
    of_one_run = pages.read_text(encoding="utf-8")
    pages.unlink()

    run(pytester, tests, options=["--lab-search=3"]).assert_outcomes(passed=1)
    assert pages.read_text(encoding="utf-8") == of_one_run
