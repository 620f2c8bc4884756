"""gevent's greenlets stand still in virtual time, so a negative check beside them is refused."""

import pytest

from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

GEVENT = """
import sys, time
from types import SimpleNamespace
import pytest
from greenlet import greenlet
from foundation_lab import Backend, testing

class Greenlet(greenlet):
    '''Like gevent's: a child of the hub, and true from when it is scheduled until its end.'''

    is_scheduled = True

    def __bool__(self):
        return self.is_scheduled

    def kill(self):
        self.is_scheduled = False

@pytest.fixture
def spawn(monkeypatch):
    hub, scheduled = greenlet(), []
    monkeypatch.setitem(sys.modules, "gevent", SimpleNamespace(sleep=lambda seconds: None))
    monkeypatch.setitem(sys.modules, "gevent.hub", SimpleNamespace(_get_hub=lambda: hub))

    def spawn():
        scheduled.append(Greenlet(parent=hub))
        return scheduled[-1]

    return spawn
"""


def test_a_negative_check_beside_an_unfinished_greenlet_fails(pytester):
    tests = """
def test_new(virtual_time, refute_event, spawn):
    with refute_event("shop.paid", within=1):
        spawn()

def test_older(virtual_time, refute_event, spawn):
    spawn()
    refute_event("shop.paid", block=int)

def test_count(virtual_time, assert_count, spawn):
    assert_count("shop.paid", at_most=1, block=spawn)

def test_monitor(virtual_time, monitor, spawn):
    with monitor(testing.never("shop.paid")):
        spawn()
        time.sleep(9)

def test_unchanged(refute_event, spawn):
    refute_event("shop.paid", block=spawn)

def test_beside_a_model(sim, refute_event, spawn):
    Backend(sim, "db", service_time=1)
    refute_event("shop.paid", block=spawn)
"""
    pytester.makepyfile(GEVENT + tests)
    run_pytest(pytester, "--lab-virtual", "-W", "default").assert_outcomes(failed=6)


@pytest.mark.parametrize("options", [[], ["--lab-virtual"]], ids=str)
def test_a_check_that_needs_no_greenlet_passes(pytester, options):
    tests = """
def test_ended(virtual_time, refute_event, spawn):
    with refute_event("shop.paid"):
        spawn().kill()

def test_only_the_block(virtual_time, refute_event, spawn):
    refute_event("shop.paid", within=0, block=spawn)

def test_model(spawn, sim, refute_event):
    spawn()
    with refute_event("shop.paid"):
        sim.process(Backend(sim, "db", service_time=1).request())
"""
    pytester.makepyfile(GEVENT + tests)
    run_pytest(pytester, *options).assert_outcomes(passed=3)
