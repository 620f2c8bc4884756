"""The search finds races that only the first run of a test has, or names what it has left out."""

from __future__ import annotations

import os
import re
import sys

import pytest

from foundation_lab.testing.races.pytest_rounds import first_use, snapshots
from tests.testing.races.programs import place_of, replay_of, run, story_of

pytest_plugins = ["pytester"]

needs_fork = pytest.mark.skipif(not hasattr(os, "fork"), reason="needs os.fork")
needs_line_tracing = pytest.mark.skipif(
    sys.version_info < (3, 12) and bool(sys.gettrace()), reason="another tracer is active"
)

RATES = """
import os, sqlite3, threading, time, pytest
from concurrent.futures import ThreadPoolExecutor

RATES = None

def rate(currency):
    global RATES
    if RATES is None:
        rates = dict()
        RATES = rates if not bool(IS_MENDED) else None
        rates.update(EUR=1.0, CHF=0.9)
        RATES = rates
    return RATES[currency]

def in_threads(function):
    with ThreadPoolExecutor(2) as threads:
        return list(threads.map(function, ["EUR", "CHF"]))
"""
"""A table that is published before it is filled."""

ASK = """
def test_it():
    assert in_threads(rate) == [1.0, 0.9]
"""

FILLING = place_of(RATES, "rates.update").rpartition(":")[2]
NAMES_THE_LINES = f"not fully searched: *test_it: only its first run reached test_it.py:*{FILLING}*"


@needs_fork
def test_a_race_at_first_use_is_found_also_after_an_earlier_use(pytester, monkeypatch):
    earlier = "def test_earlier(tmp_path):\n    rate('EUR')"

    found = run(pytester, RATES, earlier, ASK)

    found.assert_outcomes(passed=1, failed=1)
    found.stdout.fnmatch_lines(["E * KeyError: 'CHF'", "Run * of the first-use search ended*"])
    assert re.fullmatch(r"--lab-replay=0\+first\+hold\.\w+\.1", replay_of(found))
    monkeypatch.setattr(snapshots, "_DESCRIPTORS", pytester.path / "missing")  # as on Windows
    options = ["-k", "not earlier", replay_of(found)]
    again = run(pytester, RATES, earlier, ASK, options=options)
    again.assert_outcomes(failed=1)
    assert story_of(again) == story_of(found)
    run(pytester, RATES, earlier, ASK, options=options, is_mended=True).assert_outcomes(passed=1)


@needs_fork
def test_a_sound_first_use_passes_and_leaves_no_process(pytester):
    tests = """
def test_it():
    with open("log", "a") as log:
        print(os.getpid(), os.getppid(), file=log)
    in_threads(rate)
"""
    result = run(pytester, RATES, tests, options=["--lab-search=4"], is_mended=True)

    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["1 test searched in 6 runs: 0 with a failure"])
    result.stdout.no_fnmatch_line("*not fully searched*")
    forks = set(map(int, (pytester.path / "log").read_text().split())) - {os.getpid(), os.getppid()}
    assert len(forks) == 4  # the snapshot, its plain run, and two disturbed ones
    for pid in forks:
        with pytest.raises(ProcessLookupError):
            os.kill(pid, 0)


@needs_fork
def test_a_cancelled_first_use_is_found(pytester):
    tests = """
import asyncio, contextlib

STATE = {}

async def client():
    if "client" not in STATE:
        STATE["client"] = None
        await asyncio.sleep(1)
        STATE["client"] = "connected"
    return STATE["client"]

async def main():
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(5):
            await client()
    assert await client() == "connected"

def test_it():
    asyncio.run(main())
"""
    result = run(pytester, tests)

    result.assert_outcomes(failed=1)
    assert "+first+expire." in replay_of(result)


@needs_fork
def test_forks_neither_set_up_nor_tear_down_a_wider_fixture_nor_write_to_its_file(pytester):
    fixture = """
def note(word):
    with open("log", "a") as log:
        print(word, file=log)

@pytest.fixture(scope="module", autouse=True)
def database():
    note("setup")
    with open("pids", "w") as pids:
        yield pids
    note("teardown")

@pytest.fixture(autouse=True)
def write(database):
    print(os.getpid(), file=database, flush=True)
"""
    found = run(pytester, RATES, fixture, ASK)

    assert "+first+" in replay_of(found)
    assert (pytester.path / "log").read_text().split() == ["setup", "teardown"]
    assert set((pytester.path / "pids").read_text().split()) == {str(os.getpid())}
    run(pytester, RATES, fixture, ASK, options=[replay_of(found)]).assert_outcomes(failed=1)


@needs_line_tracing
@pytest.mark.usefixtures("without_forks")
def test_without_fork_the_summary_names_the_lines(pytester):
    result = run(pytester, RATES, ASK)

    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["not fully searched: *test_it: *its first run*forking is not*"])
    result.stdout.no_fnmatch_line("*exhaustively*")


OPEN_DATABASE = """
@pytest.fixture(scope="module", autouse=True)
def database():
    connection = sqlite3.connect("shop.db")
    yield
    connection.close()
"""
DIES_IN_A_FORK = """
@pytest.fixture(autouse=True)
def die(pid=os.getpid()):
    if os.getpid() != pid:
        os._exit(0)
"""
HANGS_IN_A_FORK = DIES_IN_A_FORK.replace("os._exit(0)", "sum(range(10**12))")
ASKED_FOR_LATE = """
@pytest.fixture(scope="session")
def database(pid=os.getpid()):
    if os.getpid() != pid:
        os._exit(0)

@pytest.fixture(autouse=True)
def ask(request):
    request.getfixturevalue("database")
"""
STORED_IN_A_FILE = """
@pytest.fixture(autouse=True)
def store():
    global RATES
    if os.path.exists("stored"):
        RATES = dict(EUR=1.0, CHF=0.9)
    yield
    open("stored", "w").close()
"""


@needs_fork
@needs_line_tracing
@pytest.mark.parametrize(
    ("fixture", "reason"),
    [
        (OPEN_DATABASE, "is open for reading and writing"),
        (DIES_IN_A_FORK, "the forked process exited"),
        (HANGS_IN_A_FORK, "did not finish within"),
        (ASKED_FOR_LATE, "the session-scoped fixture 'database' with getfixturevalue(). Add"),
        (STORED_IN_A_FILE, "outside the process"),
    ],
    ids=["database", "crash", "hang", "fixture", "file"],
)
def test_the_summary_says_why_first_use_was_not_searched(pytester, monkeypatch, fixture, reason):
    if fixture is HANGS_IN_A_FORK:
        monkeypatch.setattr(first_use, "SHORTEST_PATIENCE", 0)

    result = run(pytester, RATES, fixture, ASK, options=["--lab-search=3"])

    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines([f"{NAMES_THE_LINES}{reason}*"])


def test_the_summary_says_if_earlier_tests_may_have_made_the_first_use(pytester):
    tests = """
def test_earlier():
    rate("EUR")

@pytest.fixture(scope="module")
def server():
    pass

def test_it(server):
    in_threads(rate)
"""
    result = run(pytester, RATES, tests)

    result.assert_outcomes(passed=2)
    result.stdout.fnmatch_lines(
        ["1 test not fully searched for races at first use*", "  *::test_it"]
    )
    result.stdout.no_fnmatch_line("*exhaustively*")


@needs_fork
def test_no_thread_is_held_in_an_import(pytester):
    pytester.makepyfile(lazy="def load():\n    return dict(EUR=1, CHF=1)\nRATES = load()")
    pytester.syspathinsert()
    tests = """
def lazy_rate(currency):
    import lazy
    return lazy.RATES[currency]

def test_it():
    in_threads(lazy_rate)
"""
    result = run(pytester, RATES, tests, options=["--lab-search=4"])

    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["1 test searched in 4 runs: 0 with a failure"])
    result.stdout.no_fnmatch_line("*not fully searched*")
