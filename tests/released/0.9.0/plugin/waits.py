"""Waits with a timeout, and a wait for a condition on the clock."""

import pytest

from foundation_lab.testing import wait_for


def test_wait_notices_the_clock(sim):
    wait_for(sim, lambda: sim.now >= 3, timeout=10)
    assert 3 <= sim.now <= 10


def test_wait_fails_at_its_timeout(sim):
    with pytest.raises(AssertionError):
        wait_for(sim, lambda: sim.now >= 6, timeout=5)
    assert sim.now == 5
