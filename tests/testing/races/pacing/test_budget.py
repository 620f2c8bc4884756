"""The budget of a search, its progress and Ctrl-C, on a clock that only the inner tests advance."""

from __future__ import annotations

import gc
import re
from importlib.util import find_spec
from itertools import pairwise

import pytest

from foundation_lab.testing import watchdog
from foundation_lab.testing.races.pacing import pace
from tests.platforms import has, needs, not_on_windows
from tests.testing.races.programs import POOL, STOCK, replay_of, run

pytest_plugins = ["pytester"]

TIMED = """
from foundation_lab.testing.races.pacing import pace

def spend(seconds, name=""):
    pace.now.seconds += seconds
    pace.now.runs.append(name)

def busy(name, seconds=1):
    spend(seconds, name)
    asyncio.run(clients(Pool()))
"""


class Clock:
    def __init__(self):
        self.seconds, self.runs = 0.0, []

    def __call__(self):
        return self.seconds


@pytest.fixture
def clock(monkeypatch):
    monkeypatch.setattr(pace, "now", Clock())
    return pace.now


@pytest.fixture(autouse=True)
def frozen_objects_are_not_counted(monkeypatch):
    """A budget only asks whether there are any, and `conftest.py` has frozen millions."""
    monkeypatch.setattr(gc, "get_freeze_count", lambda: 1)


def within(budget, pytester, tests, *options, is_mended=True):
    options = [f"--lab-search-budget={budget}", *options]
    return run(pytester, POOL, TIMED, tests, options=options, is_mended=is_mended)


def runs_of(result):
    found = re.findall(r"^ +(\d+) runs?  test_it.py::test_(\w+)", result.stdout.str(), re.MULTILINE)
    return {name: int(runs) for runs, name in found}


def test_searches_share_what_the_plain_tests_leave(pytester, clock):
    tests = """
def test_early(): busy("early")

@pytest.mark.parametrize("number", range(10))
def test_idle(number):
    spend(2, "idle")

def test_short():
    spend(1, "short")
    asyncio.run(asyncio.wait_for(asyncio.sleep(1), 5))

def test_late(): busy("late", seconds=2)
"""
    result = within("1m20s", pytester, tests)

    result.assert_outcomes(passed=13)
    assert 78 <= clock.seconds <= 80
    assert clock.runs.count("idle") == 10
    assert abs(clock.runs.count("early") - 2 * clock.runs.count("late")) <= 4
    assert runs_of(result)["early"] == clock.runs.count("early") - 2  # the two plain runs
    short = "*::test_short (complete)" if has("os.fork") else "*::test_short"  # its first use
    result.stdout.fnmatch_lines([short, "10 tests with nothing to disturb*"])


@pytest.mark.usefixtures("without_forks")
def test_every_test_runs_once_although_the_budget_is_spent(pytester, clock):
    tests = 'def test_one(): busy("one", 9)\ndef test_two(): busy("two", 9)'

    result = within(5, pytester, tests)

    result.assert_outcomes(passed=2)
    assert clock.runs == ["one", "two"]
    result.stdout.fnmatch_lines(["2 tests passed, but no time*", "  *::test_one", "  *::test_two"])
    result.stdout.no_fnmatch_line("*nothing to disturb*")


def test_a_budget_finds_the_same_run_and_keeps_wider_fixtures(pytester, clock):
    tests = """
@pytest.fixture(scope="session")
def database():
    spend(0, "session")
    yield
    spend(0, "end of session")

@pytest.fixture(scope="class")
def table():
    rows = ["row"]
    yield rows
    rows.clear()

class TestPool:
    def test_it(self, database, table):
        assert table
        busy("it")

def test_other():
    spend(1, "other")
    asyncio.run(asyncio.wait_for(asyncio.sleep(1), 5))

@pytest.mark.real_time
def test_last(): pass
"""
    unlimited = run(pytester, POOL, TIMED, tests)
    clock.runs.clear()
    limited = within(500, pytester, tests, is_mended=False)

    limited.assert_outcomes(failed=1, passed=2)
    assert replay_of(limited) == replay_of(unlimited)
    assert runs_of(limited)["other"]
    assert [name for name in clock.runs if "session" in name] == ["session", "end of session"]
    assert clock.runs[-1] == "end of session"


@pytest.mark.usefixtures("without_forks")
def test_the_error_of_a_session_fixture_is_reported(pytester, clock):
    tests = """
@pytest.fixture(scope="session")
def database():
    yield
    raise OSError("still in use")

def test_it(database): busy("it")
"""
    within(5, pytester, tests).assert_outcomes(passed=1, errors=1)


@pytest.mark.usefixtures("without_forks")
def test_the_first_find_ends_pytest_with_x(pytester, clock):
    tests = 'def test_one(): busy("one", 0)\ndef test_two(): busy("two")'

    result = within(900, pytester, tests, "-x", is_mended=False)

    result.assert_outcomes(failed=1, passed=1)
    assert clock.runs.count("two") == 1


@pytest.mark.parametrize(
    ("seconds", "failed", "words"),
    [(7, 1, "*ended before it could record a trace*"), (14, 0, "*run was confirmed*+hold.*")],
)
@pytest.mark.usefixtures("without_forks")
def test_a_failure_is_examined_only_in_time(pytester, clock, seconds, failed, words):
    tests = f"""
def test_it():
    stock = Stock()
    in_threads(stock.sell, stock.sell)
    if stock.sold > 1:
        spend({seconds})
    assert stock.sold == 1
"""
    result = run(pytester, STOCK, TIMED, tests, options=["--lab-search-budget=10"])

    assert clock.seconds == 14
    result.assert_outcomes(failed=failed, passed=1 - failed)
    result.stdout.fnmatch_lines([words])


@not_on_windows("there is no watchdog")
@pytest.mark.usefixtures("without_forks")
def test_a_run_that_never_ends_leaves_the_budget_to_the_others(pytester, clock, monkeypatch):
    monkeypatch.setattr(watchdog, "_now", clock)
    monkeypatch.setattr(watchdog, "LIMIT", 4.0)  # so that it looks more often
    tests = """
import itertools

def test_stuck():
    spend(0.01)
    try:
        asyncio.run(asyncio.wait_for(asyncio.sleep(1), 5))
    except TimeoutError:
        spend(30)
        for _ in itertools.count():
            pass

def test_other(): busy("other")
"""
    result = within(40, pytester, tests)

    result.assert_outcomes(passed=2)
    result.stdout.fnmatch_lines(["not fully searched: *test_stuck: a run took too long*+expire.*"])
    assert runs_of(result)["other"] > 3


@pytest.mark.usefixtures("without_forks")
def test_a_find_with_a_note_is_told_although_the_budget_ends_its_search(pytester, clock):
    tests = """
def test_it():
    spend(1)
    asyncio.run(cached({"key": 1}))

async def cached(cache):
    asyncio.get_running_loop().call_later(0.05, cache.clear)
    for _ in range(30):
        await asyncio.sleep(0)
    return cache["key"]
"""
    result = within(12, pytester, tests)

    result.stdout.fnmatch_lines(["E * KeyError*", ">* is busy*", "*triggered by a pause*"])
    assert clock.seconds > 10


@needs("os.fork")
def test_a_budget_searches_the_first_use_too(pytester, clock):
    tests = """
TABLE = {}

def price():
    if not TABLE:
        TABLE.update(tea=1)
        TABLE.update(coffee=2)
    return TABLE["coffee"]

def work(prices):
    with contextlib.suppress(KeyError):
        prices.append(price())

def test_it():
    spend(1)
    prices = []
    in_threads(*[lambda: work(prices)] * 2)
    assert prices == [2, 2]
"""
    result = run(pytester, STOCK, TIMED, tests, options=["--lab-search-budget=150"])

    result.stdout.fnmatch_lines(["Run * of the first-use search ended with AssertionError*"])


def test_a_number_of_runs_still_limits_each_test(pytester, clock):
    result = within(900, pytester, 'def test_it(): busy("it")', "--lab-search=4")

    assert runs_of(result) == {"it": 4}


@pytest.mark.usefixtures("without_forks")
def test_the_setting_starts_the_search_unless_an_option_says_otherwise(pytester, clock):
    pytester.makeini("[pytest]\nlab_search_budget = 10s")
    parts = POOL, TIMED, 'def test_it(): busy("it")'

    assert runs_of(run(pytester, *parts, options=[], is_mended=True))["it"] > 3
    for option in ("--lab-search-budget=0", "--lab-replay=0"):
        clock.runs.clear()
        run(pytester, *parts, options=[option], is_mended=True).assert_outcomes(passed=1)
        assert clock.runs == ["it"]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (["--lab-search-budget=soon"], "use a number of seconds or a string such as"),
        (["--lab-search-budget=-1"], "0 for no budget"),
        (["--lab-search-budget=1m", "--lab-flaky=2"], "Use only one of them"),
    ],
)
def test_an_invalid_budget_is_refused(pytester, options, message):
    result = run(pytester, options=options)

    assert result.ret == pytest.ExitCode.USAGE_ERROR
    assert message in result.stderr.str()


@pytest.mark.usefixtures("without_forks")
def test_a_log_gets_a_few_lines_of_progress(pytester, clock):
    result = within("10m", pytester, 'def test_it(): busy("it", 10)')

    pattern = (
        r"^searching for races: (\d+) of 600 s, \d+ runs?, 0 failed; now at test_it.py::test_it$"
    )
    times = [int(time) for time in re.findall(pattern, result.stdout.str(), re.MULTILINE)]
    assert 10 <= len(times) <= 20
    assert max(later - earlier for earlier, later in pairwise(times)) <= 60


@pytest.mark.usefixtures("without_forks")
def test_a_terminal_gets_one_line_that_is_removed(pytester, clock):
    pytester.makeconftest("""
        def pytest_sessionstart(session):
            reporter = session.config.pluginmanager.get_plugin("terminalreporter")
            reporter.isatty = type(reporter.isatty)(True)
    """)
    result = within(10, pytester, 'def test_it(): busy("it")', "-q")

    shown = [line for line in result.outlines if line.startswith("searching")]  # split at returns
    assert len(shown) > 5
    assert " " * len(shown[-1]) in result.outlines


INTERRUPTED = """
import signal

def press_ctrl_c():
    handler = signal.getsignal(signal.SIGINT)
    handler(signal.SIGINT, __import__("sys")._getframe())

def test_found():
    stock = Stock()
    in_threads(stock.sell, stock.sell)
    assert stock.sold == 1

def test_interrupted():
    spend(0.01, "interrupted")
    def work():
        if pace.now.runs.count("interrupted") == 5:
            with contextlib.suppress(BaseException):
                press_ctrl_c()
    in_threads(work, work, work)

def test_waiting(): busy("waiting")
"""


@pytest.mark.parametrize("option", ["--lab-search-budget=1h", "--lab-search=50"])
def test_ctrl_c_ends_the_search_although_a_thread_catches_it(pytester, clock, option):
    parts = POOL, STOCK, TIMED, INTERRUPTED

    result = run(pytester, *parts, options=[option], no_reraise_ctrlc=True)

    assert result.ret == pytest.ExitCode.INTERRUPTED
    assert clock.runs.count("interrupted") == 5
    assert result.parseoutcomes()["failed"] == 1
    assert runs_of(result)["interrupted"] == 3
    assert "+hold." in replay_of(result)


def test_ctrl_c_keeps_the_finds_of_the_test_that_it_interrupts(pytester, clock):
    tests = """
def test_it():
    spend(0.01, "it")
    if len(pace.now.runs) == 40:
        raise KeyboardInterrupt
    stock = Stock()
    in_threads(stock.sell, stock.sell)
    assert stock.sold == 1
"""
    options = ["--lab-search", "--lab-keep-going"]
    result = run(pytester, STOCK, TIMED, tests, options=options, no_reraise_ctrlc=True)

    assert result.ret == pytest.ExitCode.INTERRUPTED
    result.assert_outcomes(failed=1)
    run(pytester, STOCK, TIMED, tests, options=[replay_of(result)]).assert_outcomes(failed=1)


@pytest.mark.skipif(not find_spec("xdist"), reason="needs pytest-xdist")
def test_a_worker_of_xdist_reports_the_tests_that_have_waited(pytester):
    tests = "def test_it(): asyncio.run(clients(Pool()))\ndef test_idle(): pass"
    options = ["-p", "xdist.plugin", "-n", "1", "--lab-search-budget=1h"]

    result = run(pytester, POOL, tests, options=options, inside=False)

    result.assert_outcomes(failed=1, passed=1)
    result.stdout.fnmatch_lines(["* runs  test_it.py::test_it (a failure)"])
