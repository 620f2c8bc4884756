"""`timeout=` is another name for `within=` in every wait."""

import math
from datetime import timedelta

import pytest

from foundation_lab import ConnectionManager, testing
from foundation_lab.testing import wait_for

ARGUMENTS = {
    "wait_for": [bool],
    "wait_for_service_health": ["pool", "healthy"],
    "wait_for_metric_threshold": [float, 1],
}


@pytest.mark.parametrize("name", [name for name in testing.__all__ if name.startswith("wait_for")])
def test_every_wait_ends_at_its_timeout(sim, name):
    wait, arguments = getattr(testing, name), ARGUMENTS.get(name, ["pool"])
    ConnectionManager(sim, "pool", size=1).kill()
    sim.call_in(60, lambda: None)
    for timeout, end in [(0, 0), (2, 2), ("500ms", 2.5)]:
        with pytest.raises(AssertionError):
            wait(sim, *arguments, timeout=timeout)
        assert sim.now == end
    with pytest.raises(TypeError, match=r"within=5\.0 and timeout=2"):
        wait(sim, *arguments, 5.0, timeout=2)


def test_an_asserted_condition_ends_at_its_timeout(sim):
    sim.call_in(60, lambda: None)
    with pytest.raises(AssertionError), testing.assert_condition(sim, bool, timeout="500ms"):
        pass
    assert sim.now == 0.5


def test_an_awaited_wait_ends_at_its_timeout(sim):
    async def waiter():
        with pytest.raises(AssertionError):
            await wait_for(sim, bool, timeout="500ms")
        return sim.now

    sim.call_in(60, lambda: None)
    assert sim.run_async(waiter()) == 0.5


def test_a_large_number_warns_but_stays_in_seconds(sim):
    sim.call_in(2000, lambda: None)
    with pytest.warns(UserWarning, match="'1000ms'"), pytest.raises(AssertionError):
        wait_for(sim, bool, timeout=1000)
    assert sim.now == 1000


def test_a_clear_limit_does_not_warn(sim, recwarn):
    for timeout in (999, "5000s", timedelta(hours=1), math.inf):
        wait_for(sim, lambda: True, timeout=timeout)
    wait_for(sim, lambda: True, within=5000)
    assert not recwarn.list


@pytest.mark.parametrize("timeout", [-1, "soon", True, math.nan])
def test_an_invalid_timeout_is_refused_by_its_name(sim, timeout):
    with pytest.raises(ValueError, match=r"^timeout"):
        wait_for(sim, bool, timeout=timeout)
