"""Every test is in one suite, and the options of `selection.py` choose what they say."""

from collections import Counter

import pytest

from tests import selection, sizes, suites
from tests.suites import ROOT, SUITES, suite_of

pytest_plugins = ["pytester"]

PATHS = [path for paths in SUITES.values() for path in paths]
TESTS = """
import pytest

def test_plain(): pass

@pytest.mark.server
def test_server(): pass

@pytest.mark.server
@pytest.mark.trials
def test_both(): pass

@pytest.mark.trials
def test_trial(): pass

@pytest.mark.grid
@pytest.mark.parametrize("number", range(10))
def test_grid(number): pass
"""


def test_each_listed_path_exists_and_has_one_suite():
    assert [path for path in PATHS if not (ROOT / path).exists()] == []
    assert [path for path, times in Counter(PATHS).items() if times > 1] == []


def test_each_folder_of_tests_is_listed():
    files = [file.relative_to(ROOT) for file in ROOT.glob("tests/*/**/test_*.py")]
    assert {"/".join(file.parts[:2]) for file in files} - set(PATHS) == set()


@pytest.mark.parametrize(
    ("path", "suite"),
    [
        ("foundation_lab/lab/running.py", "quick"),
        ("tests/agents/test_new.py", "quick"),
        ("tests/agents/recipes/test_new.py", "addons"),
        ("tests/test_readme.py", "quick"),
        ("tests/test_new.py", "project"),
        ("docs/site", None),
    ],
)
def test_closest_entry_decides_the_suite(path, suite):
    assert suite_of(ROOT / path) == suite


@pytest.fixture
def collected(pytester, monkeypatch):
    """Return a function that lists the tests which its options select, in a small project."""
    owners = {"tests": "project", "tests/a": "quick", "tests/a/b": "addons", "tests/c/d": "quick"}
    monkeypatch.setattr(suites, "_OWNERS", {pytester.path / k: v for k, v in owners.items()})
    monkeypatch.setattr(sizes, "thorough", sizes.thorough)  # the inner run sets it
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    pytester.makeini("[pytest]\nmarkers =\n grid\n server\n special\n trials")
    pytester.makepyfile(
        **{
            "tests/test_top": TESTS,
            "tests/a/test_a": "def test_a(): pass",
            "tests/a/b/test_b": "def test_b(): pass",
            "tests/c/d/test_d": "def test_d(): pass",
        }
    )

    def collect(*options):
        run = pytester.inline_run("--collect-only", *options, plugins=[selection])
        items = run.getcall("pytest_collection_finish").session.items
        return Counter(item.originalname.removeprefix("test_") for item in items)

    return collect


def test_suites_add_up_to_the_default_tests(collected):
    quick, addons, project = (collected("--suite", name) for name in ("quick", "addons", "project"))
    assert (quick, addons, project) == ({"a": 1, "d": 1}, {"b": 1}, {"plain": 1, "grid": 2})
    assert collected() == quick + addons + project
    assert collected("--suite", "quick", "--suite", "addons") == quick + addons
    assert collected("--suite", "quick", "tests/a") == {"a": 1}


@pytest.mark.parametrize(
    ("options", "tests", "examples"),
    [
        (["tests"], {"plain": 1, "grid": 2, "server": 1}, 20),
        (["-k", "test"], {"plain": 1, "grid": 2, "server": 1}, 20),
        (["-m", "special"], {"server": 1}, 20),
        (["-m", "not special", "tests"], {"plain": 1, "grid": 2}, 20),
        (["--thorough"], {"plain": 1, "grid": 10, "trial": 1}, 100),
        (
            ["--thorough", "tests"],
            {"plain": 1, "grid": 10, "trial": 1, "server": 1, "both": 1},
            100,
        ),
        (["--thorough", "-m", "trials"], {"grid": 8, "trial": 1, "both": 1}, 100),
    ],
)
def test_only_thorough_switches_on_trials(collected, options, tests, examples):
    assert collected("--suite", "project", *options) == tests
    assert sizes.scaled(100) == examples


@pytest.mark.parametrize(("name", "has_hint"), [("trial", True), ("plain", False)])
def test_empty_run_names_the_option_for_trials(collected, capsys, name, has_hint):
    collected(f"tests/test_top.py::test_{name}")
    assert ("--thorough" in capsys.readouterr().out) == has_hint
