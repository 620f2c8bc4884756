"""The reason of a failure stands before a traceback that leads through a framework."""

from pathlib import PurePath

import pytest

from foundation_lab.testing.plugin.long_tracebacks import _is_of_a_framework
from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

TESTS = """
import jinja2

def test_framework(sim):
    sim.telemetry.emit("page.requested")
    jinja2.Template("{{ 1 +")

def test_plain(sim):
    assert sim.now == 1
"""


@pytest.mark.parametrize("style", ["auto", "short", "native"])
def test_reason_and_events_precede_the_traceback_of_a_framework(pytester, style):
    pytester.makepyfile(TESTS)
    output = run_pytest(pytester, f"--tb={style}").stdout
    output.fnmatch_lines(
        ["*TemplateSyntaxError: unexpected*", "*page.requested*", "The traceback:", "*jinja2?env*"]
    )
    assert output.str().count("The traceback:") == 1


def test_the_name_of_the_project_does_not_hide_a_framework():
    installed = PurePath("/foundation_lab/.venv/site-packages")
    assert _is_of_a_framework(installed / "jinja2/environment.py")
    assert not _is_of_a_framework(installed / "foundation_lab/lab.py")
