"""What other plugins may rely on while ours repeats tests, and imports that are interrupted."""

from time import time
from uuid import uuid4

import pytest

from foundation_lab import Simulation
from foundation_lab.testing import virtual_time
from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

READS_FIXTURES = """
    import pytest

    teardowns = []

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(item, call):
        assert item.funcargs["browser"] == "open"
        assert item._request.node is item
        if call.when == "teardown":
            teardowns.append(item.name)
        return (yield)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(item):
        item.notes = []
        result = yield
        del item.notes
        return result

    @pytest.fixture(autouse=True)
    def browser():
        return "open"

    def pytest_terminal_summary(terminalreporter):
        terminalreporter.write_line(f"teardowns of seeds: {teardowns.count('test_seeds')}")
"""
TESTS = """
    import pytest
    from foundation_lab.testing import sometimes

    @pytest.mark.seeds(3)
    def test_seeds(sim):
        pass

    @pytest.mark.seeds(2)
    def test_fails_after_all_seeds(sim, monitor):
        with monitor(sometimes("shop.late")):
            sim.telemetry.emit("shop.early")

    def test_plain():
        pass
"""


@pytest.mark.parametrize("options", [(), ("--lab-search=3",), ("--lab-search-budget=60",)])
def test_hooks_find_the_fixtures_in_every_report(pytester, options):
    pytester.makeconftest(READS_FIXTURES)
    pytester.makepyfile(TESTS)
    result = run_pytest(pytester, "-W", "ignore", *options)
    result.assert_outcomes(passed=2, failed=1)
    result.stdout.fnmatch_lines(["*sometimes shop.late*"])
    if not options:
        result.stdout.fnmatch_lines(["teardowns of seeds: 3"])


def test_a_reporter_gets_new_ids_and_real_time():
    def stamps(module):
        with virtual_time(Simulation(), start=0):
            return eval("uuid4(), time()", {"__name__": module, "uuid4": uuid4, "time": time})

    assert stamps("shop") == stamps("shop")
    first, second = stamps("allure_commons.utils"), stamps("allure_commons.utils")
    assert first[0] != second[0]
    assert first[1] > 0
