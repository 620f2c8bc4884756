"""Runs pytest inside a test, with the plugin of this project and selected others."""

from __future__ import annotations

import os
import sys
from typing import TYPE_CHECKING
from unittest import mock

from foundation_lab.telemetry.event import catalogue
from foundation_lab.testing import plugin
from tests.plugins import RARE_COLLECTIONS

if TYPE_CHECKING:
    from pytest import Pytester, RunResult  # noqa: PT013  (types alone)

PLUGIN = plugin.__name__

OPTIONS = ("-p", "no:cacheprovider", "-p", RARE_COLLECTIONS, "--strict-markers", "-W", "error")


def run_pytest(pytester: Pytester, *options: str, inside: bool = True, **more: bool) -> RunResult:
    """Run the tests of a pytester under this plugin and no other that happens to be installed.

    Args:
        pytester: Where the tests are.
        options: More options.
        inside: Whether in this program; otherwise in one of its own.
        more: Arguments of `Pytester.inline_run`.
    """
    path = os.pathsep.join(filter(None, sys.path))
    with mock.patch.dict(os.environ, PYTEST_DISABLE_PLUGIN_AUTOLOAD="1", PYTHONPATH=path):
        if not inside:
            return pytester.runpytest_subprocess("-p", PLUGIN, *OPTIONS, *options)
        known = set(catalogue)
        try:
            return pytester.runpytest_inprocess(*OPTIONS, *options, plugins=(plugin,), **more)
        finally:
            _forget_events(set(catalogue) - known)


def _forget_events(names: set[str]) -> None:
    """Drop the event classes of unloaded modules; they would match the patterns of later tests."""
    for name in names:
        if catalogue[name].__module__ not in sys.modules:
            del catalogue._classes[name]
