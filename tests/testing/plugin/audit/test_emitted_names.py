"""After the last test, an audit lists the negative checks whose names no test has recorded."""

import re

import pytest

from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

SUITE = """
import pytest
from foundation_lab import Backend, Simulation, lab, telemetry, testing

def lend(refute_event, name, **fields):
    with refute_event(name, within=0, **fields):
        telemetry.emit("book.lent", shelf=3)

@pytest.mark.parametrize(
    ("name", "fields"),
    [
        ("book.missing", {}),
        ("book.overdue", {"reader": 1}),
        ("book.overdue", {"days": 1, "node": "desk"}),
        ("*.overdue", {}),
        ("scan.exception", {"kind": "OSError"}),
        ("van.left", {}),
        ("book.lent", {"shelf": 4}),
        ("backend.served", {"service_id": "archive"}),
    ],
)
def test_negative(refute_event, name, fields):
    lend(refute_event, name, **fields)

def test_other_kinds(sim, monitor, capture_events):
    with monitor(testing.never("shelf.toppled")), capture_events("roof.leaking"):
        telemetry.emit("book.lent", shelf=3)

def test_fixture(sim):
    telemetry.emit("book.overdue", days=None)

def test_application():
    with lab.record(), pytest.raises(OSError), telemetry.span("scan"):
        raise OSError

def test_dropped_simulation():
    sim = Simulation()
    sim.run(sim.process(Backend(sim, "db", service_time=1).request()))
    del sim
    __import__("gc").collect()

@pytest.fixture(scope="module")
def depot():
    return Simulation()

@pytest.mark.parametrize("name", ["van.loaded", "van.left"])
def test_shared_simulation(depot, name):
    depot.telemetry.emit(name)
"""


def listed(result):
    lines = result.stdout.str().splitlines()
    return [
        re.findall("'(.*?)'", line.partition(": no test")[2])
        for line in lines
        if ": no test" in line
    ]


@pytest.mark.parametrize("options", [[], ["--lab-virtual"], ["-p", "xdist.plugin", "-n2"]])
def test_only_names_that_no_test_recorded_are_listed(pytester, options):
    pytester.makepyfile(SUITE)
    result = run_pytest(pytester, "--lab-audit", *options, inside="-n2" not in options)
    result.assert_outcomes(passed=14)
    assert sorted(listed(result)) == [
        ["book.missing"],
        ["book.overdue", "reader"],
        ["roof.leaking"],
        ["shelf.toppled"],
    ]


def test_strict_mode_alone_lists_nothing(pytester):
    pytester.makepyfile(SUITE)
    assert not listed(run_pytest(pytester, "--lab-strict"))
