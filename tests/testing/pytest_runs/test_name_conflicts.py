"""A project's own fixtures, markers and settings stay its own."""

from __future__ import annotations

import pytest

from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

OWN_FIXTURE = """
import time, pytest

@pytest.fixture
def NAME():
    return "prepaid"

def test_it(NAME, request):
    guard = request.config.pluginmanager.get_plugin("foundation_lab_guard")
    is_virtual = request.config.getoption("--lab-virtual")
    assert ("watchdog" in vars(guard)) == is_virtual
    if is_virtual:
        time.sleep(3600)
    assert NAME == "other"
"""


@pytest.mark.parametrize("name", ["sim", "virtual_time"])
@pytest.mark.parametrize("options", [[], ["--lab-virtual"]], ids=["installed", "virtual"])
def test_an_own_fixture_is_not_taken_for_ours(pytester, name, options):
    pytester.makepyfile(OWN_FIXTURE.replace("NAME", name))

    result = run_pytest(pytester, *options)

    result.stdout.fnmatch_lines(["E * assert 'prepaid' == 'other'"])
    assert ("ran in virtual time" in result.stdout.str()) == bool(options)


def test_a_fixture_that_extends_ours_gets_the_seeds(pytester):
    pytester.makepyfile("""
        import pytest

        @pytest.fixture
        def sim(sim):
            return sim

        @pytest.mark.seeds(3)
        def test_it(sim):
            assert sim.seed < 2
    """)

    run_pytest(pytester).stdout.fnmatch_lines(["seed 2 failed (3 planned*"])


def test_a_plugin_that_was_loaded_earlier_keeps_its_fixture(pytester):
    pytester.makepyfile(
        earlier="import pytest\n\n@pytest.fixture\ndef clock():\n    return 'theirs'",
        test_it="def test_it(clock):\n    assert clock == 'theirs'",
    )
    plugins = ["-p", "earlier", "-p", "foundation_lab.testing.plugin"]
    pytester.syspathinsert()

    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
        pytester.runpytest_inprocess(*plugins).assert_outcomes(passed=1)


def test_declared_markers_are_the_projects(pytester):
    pytester.makeini("[pytest]\nmarkers =\n  seeds(n): rows in the database\n  lab: needs the lab")
    pytester.makepyfile("""
        import time, pytest

        @pytest.mark.seeds(3)
        @pytest.mark.lab(search="oscilloscope")
        def test_without_a_simulation():
            assert time.sleep.__module__ == "time" and "built-in" in repr(time.sleep)

        @pytest.mark.seeds(3)
        @pytest.mark.lab("chemistry")
        @pytest.mark.lab(seed=7)
        def test_with_one(sim):
            assert sim.seed == 7
    """)

    run_pytest(pytester).assert_outcomes(passed=2)


def test_an_undeclared_marker_with_other_arguments_is_left_alone(pytester):
    pytester.makepyfile("import pytest\n\n@pytest.mark.seeds('users.json')\ndef test_it(): pass")

    run_pytest(pytester).assert_outcomes(passed=1)


def test_a_declared_setting_is_the_projects(pytester):
    pytester.makeconftest("""
        def pytest_addoption(parser):
            parser.addini("lab_wall_limit", "the height of the walls")
            parser.addini("lab_leaks", "the taps that drip")
    """)
    pytester.makeini("[pytest]\nlab_wall_limit = high\nlab_leaks = two")
    pytester.makepyfile("def test_it(sim, pytestconfig): assert pytestconfig.getini('lab_leaks')")

    run_pytest(pytester).assert_outcomes(passed=1)
