"""Runs a suite whose test names say which of them must fail."""

from tests.testing.inner import run_pytest


def failed_tests(pytester, suite, *options):
    """Return the names of the tests that fail in any phase, after checking that all have run."""
    pytester.makepyfile(suite)
    reports = run_pytest(pytester, *options).reprec.getreports("pytest_runtest_logreport")
    names = {each.head_line.partition("[")[0] for each in reports if not each.skipped}
    assert len(names) == suite.count("def test_")
    return {each.head_line.partition("[")[0] for each in reports if each.failed}


def named(suite, prefix):
    """Return the names of the tests that begin with ``test_PREFIX``."""
    definitions = suite.split(f"def test_{prefix}")[1:]
    return {f"test_{prefix}{each.partition('(')[0]}" for each in definitions}
