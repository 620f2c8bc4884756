"""If pytest renames a private name, only the tests that need it fail, and they say why."""

import re

import pytest

from tests.testing.plugin.other_pytest import (
    PACKAGE,
    PLUGIN,
    UNDOCUMENTED,
    copy_with_other_names,
    private_names,
    run,
)

FOREIGN = {
    "pytest.ini": "[pytest]\nlab_wall_limit = high\nlab_leaks = two\naddopts = --doctest-modules",
    "earlier.py": """
import pytest

def pytest_addoption(parser):
    parser.addini("lab_leaks", "the taps that drip", type="args")

@pytest.fixture(name="clock")
def wall_clock():
    return "theirs"
""",
    "conftest.py": """
import threading
import pytest

def pytest_addoption(parser):
    parser.addini("lab_wall_limit", "the height of the walls")

@pytest.fixture
def sim():
    return "prepaid"

@pytest.fixture(scope="session")
def server():
    done = threading.Event()
    threading.Thread(target=done.wait).start()
    yield
    done.set()

@pytest.fixture
def broken():
    raise OSError("no disk")
""",
    "test_foreign.py": '''
""">>> 1 + 1
3
"""
import unittest
import pytest

def test_own_names(sim, clock, pytestconfig):
    assert (sim, clock, pytestconfig.getini("lab_leaks")) == ("prepaid", "theirs", ["two"])

@pytest.mark.parametrize("number", [1, 2])
def test_fails_once(server, number):
    assert number == 1

def test_error(broken):
    pass

def test_skips():
    pytest.skip("not today")

@pytest.mark.xfail
def test_fails_as_expected():
    raise KeyError

class Old(unittest.TestCase):
    def test_passes(self):
        pass

    def test_fails(self):
        self.assertEqual(1, 2)
''',
}

OURS = """
import threading
import pytest

@pytest.fixture(scope="module")
def wide():
    pass

def test_foreign():
    pass

def test_once(sim):
    pass

@pytest.mark.seeds(3)
def test_seeds(sim):
    assert sim.seed < 2

NAMES = []

@pytest.mark.lab(search=20)
def test_search(wide):
    def register():
        if not NAMES:
            NAMES.append("ada")

    threads = [threading.Thread(target=register) for _ in range(2)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert NAMES == ["ada"]
"""


def write(folder, files):
    folder.mkdir()
    for name, text in files.items():
        (folder / name).write_text(text, encoding="utf-8")
    return folder


def outcomes(done):
    """Return the word and the name of each test in pytest's summary."""
    lines = re.findall(r"^(PASSED|FAILED|ERROR|XFAIL) \S+?::(\S+)", done.stdout, re.MULTILINE)
    return {name: word for word, name in lines}


@pytest.mark.parametrize("renamed", ["with an underscore", "without"])
def test_foreign_suite_runs_as_without_the_plugin(renamed, tmp_path):
    names = UNDOCUMENTED if renamed == "without" else private_names()
    copy = copy_with_other_names(tmp_path / "copy", names)
    suite = write(tmp_path / "suite", FOREIGN)
    alone = run(copy, suite, "-p", "earlier")
    beside_us = run(copy, suite, "-p", "earlier", "-p", PLUGIN)
    assert "3 failed, 3 passed, 1 skipped, 1 xfailed, 1 error" in alone.stdout, alone.stderr
    assert beside_us.stdout.splitlines()[:-1] == alone.stdout.splitlines()[:-1], beside_us.stderr
    assert run(copy, suite, "-p", PLUGIN, "--help").returncode == 0


def test_every_private_name_has_its_check():
    checks = (PACKAGE / "testing/pytest_runs/internals.py").read_text("utf-8")
    names = private_names()
    assert {"_pytest", "_fixtureinfo", "_setupstate", "_call_history"} <= names
    assert (names | UNDOCUMENTED) - set(re.findall(r"\w+", checks)) == set()


@pytest.mark.parametrize(
    ("name", "options", "once", "repeated"),
    [
        ("_fixtureinfo", (), "ERROR", "ERROR"),
        ("_setupstate", ("--lab-search-budget=60",), "ERROR", "ERROR"),
        ("runtestprotocol", (), "PASSED", "ERROR"),
    ],
)
def test_feature_that_needs_a_missing_name_fails_and_names_it(
    name, options, once, repeated, tmp_path
):
    copy = copy_with_other_names(tmp_path / "copy", [name])
    done = run(copy, write(tmp_path / "suite", {"test_ours.py": OURS}), "-p", PLUGIN, *options)
    expected = {
        "test_foreign": "ERROR" if options else "PASSED",
        "test_once": once,
        "test_seeds": repeated,
        "test_search": repeated,
    }
    assert outcomes(done) == expected, done.stdout
    errors = re.findall(r"^ERROR .*", done.stdout, re.MULTILINE)
    assert all(name in error for error in errors)
    assert done.returncode == pytest.ExitCode.TESTS_FAILED


def test_search_says_that_it_could_not_cover_first_use(tmp_path):
    copy = copy_with_other_names(tmp_path / "copy", ["_finalizers"])
    done = run(copy, write(tmp_path / "suite", {"test_ours.py": OURS}), "-p", PLUGIN)
    assert outcomes(done)["test_seeds"] == "FAILED"
    assert re.search(r"not fully searched: \S+test_search: .*_finalizers", done.stdout), done.stdout
