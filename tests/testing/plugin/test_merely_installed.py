"""A suite that does not use the package behaves as it does without the plugin."""

import pydoc
import rlcompleter
from unittest import mock

import pytest

from foundation_lab import lab
from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

UNRELATED = """
import builtins, inspect, pickle, sys, threading, unittest, warnings
from unittest import mock

import freezegun
import pytest

def freeze():
    with freezegun.freeze_time("2031-03-01", tick=True):
        pass

def read_all_members():
    return [inspect.getmembers(sys.modules[name]) for name in list(sys.modules) if "lab" in name]

def probe_without_a_copy():
    return [module for module in sys.modules.values() if getattr(module, "_undo_patches", None)]

def expect_a_warning():
    with unittest.TestCase().assertWarns(UserWarning):
        warnings.warn("old")

@pytest.mark.parametrize("walk", [probe_without_a_copy, expect_a_warning, freeze, read_all_members])
def test_walk_over_the_modules(walk):
    before = set(sys.modules)
    walk()
    assert [name for name in set(sys.modules) - before if "foundation_lab" in name] == []

@pytest.fixture
def threads(monkeypatch):
    monkeypatch.setattr(threading, "enumerate", mock.Mock(return_value=["a fake thread"]))
    return threading.enumerate

def test_mocked_list_of_threads(threads):
    threads.assert_not_called()

@pytest.mark.parametrize("end", [pytest.skip, pytest.fail])
def test_end_while_imports_are_refused(end, monkeypatch):
    real = builtins.__import__

    def refuse(name, *arguments, **options):
        if name.startswith("foundation_lab"):
            raise ImportError(name)
        return real(name, *arguments, **options)

    monkeypatch.setattr(builtins, "__import__", refuse)
    end("as planned")
"""


def test_unrelated_tests_notice_nothing(pytester):
    pytest.importorskip("freezegun")
    pytester.makepyfile(UNRELATED)
    run_pytest(pytester, "-W", "ignore", inside=False).assert_outcomes(
        passed=5, skipped=1, failed=1
    )


def test_people_and_mocks_still_get_all_names():
    assert "percentiles" in pydoc.render_doc(lab)
    assert rlcompleter.Completer({"lab": lab}).complete("lab.percen", 0) == "lab.percentiles("
    mock.create_autospec(lab).percentiles("a run")
