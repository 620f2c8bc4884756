"""A run of pytest inside a test leaves nothing behind that later tests could notice."""

import sys

from foundation_lab.telemetry.event import catalogue
from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]


def test_event_classes_of_an_inner_run_leave_the_catalogue(pytester):
    pytester.makepyfile(
        """
        from foundation_lab import Event

        def test_it():
            class Seen(Event, frozen=True):
                '''Something was seen.'''

                event_name = "inner.seen"
        """
    )
    run_pytest(pytester).assert_outcomes(passed=1)
    assert "inner.seen" not in catalogue


def test_inner_run_unloads_only_its_own_modules(pytester, monkeypatch):
    monkeypatch.delitem(sys.modules, "colorsys", raising=False)
    pytester.makepyfile(palette="import colorsys", test_it="def test_it(): import palette")
    run_pytest(pytester).assert_outcomes(passed=1)
    assert sys.modules.keys() & {"palette", "colorsys"} == {"colorsys"}
