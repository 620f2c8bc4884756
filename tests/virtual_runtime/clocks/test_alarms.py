"""Interval timers of `signal` in virtual time."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import signal
import time

import pytest

from foundation_lab import Simulation, testing
from tests.platforms import has

if not has("signal.setitimer"):
    pytest.skip("this system has no interval timers", allow_module_level=True)

TIMER = signal.ITIMER_REAL
REAL_SETITIMER = signal.setitimer.__call__  # virtual time replaces the names of the function itself


@pytest.fixture
def rings():
    """The virtual times of the alarms, in a block of virtual time."""
    sim, times = Simulation(seed=7), []
    handler = signal.signal(signal.SIGALRM, lambda *_: times.append(sim.now))
    timer_of_pytest = signal.setitimer(TIMER, 0)
    try:
        with testing.virtual_time(sim):
            yield times
    finally:
        signal.setitimer(TIMER, *timer_of_pytest)
        signal.signal(signal.SIGALRM, handler)


def test_interval_timer_rings_after_its_delay_and_then_at_each_interval(rings):
    signal.setitimer(TIMER, 100, 300)
    time.sleep(750)
    assert signal.getitimer(TIMER) == (250, 300)
    assert signal.setitimer(TIMER, 0) == (250, 300)
    time.sleep(1000)
    assert rings == [100, 400, 700]


def test_timer_without_an_interval_rings_once(rings):
    signal.setitimer(TIMER, 100)
    time.sleep(1000)
    assert (rings, signal.getitimer(TIMER)) == ([100], (0, 0))


def test_alarm_replaces_the_earlier_one_and_returns_its_rest_rounded_up(rings):
    assert signal.alarm(100) == 0
    time.sleep(40.75)
    assert signal.alarm(200) == 60
    time.sleep(1000)
    assert rings == [240.75]


def test_timers_of_cpu_time_leave_the_alarm_alone(rings):
    signal.alarm(100)
    signal.setitimer(signal.ITIMER_VIRTUAL, 0)
    time.sleep(1000)
    assert rings == [100]


def test_timer_of_cpu_time_shows_its_own_rest(rings):
    signal.alarm(100)
    signal.setitimer(signal.ITIMER_VIRTUAL, 5000)
    time.sleep(50)
    assert signal.setitimer(signal.ITIMER_VIRTUAL, 0)[0] > 4000


def test_alarm_of_a_test_runner_does_not_ring_in_virtual_time(rings):
    eval("signal.setitimer(signal.ITIMER_REAL, 500)", {"__name__": "_pytest.a", "signal": signal})
    time.sleep(1000)
    assert rings == []


def test_alarm_that_has_rung_in_real_time_does_not_ring_again(rings):
    signal.alarm(100)
    REAL_SETITIMER(TIMER, 0)  # the state of the real timer after it has expired
    assert signal.getitimer(TIMER) == (0, 0)
    time.sleep(1000)
    assert rings == []


def test_only_the_real_timer_runs_after_the_block():
    sim, timer_of_pytest = Simulation(seed=7), signal.getitimer(TIMER)
    try:
        with testing.virtual_time(sim):
            kept = signal.alarm
            kept(500)
        assert kept(600) > 0
        assert sim.peek() == float("inf")
    finally:
        signal.setitimer(TIMER, *timer_of_pytest)
