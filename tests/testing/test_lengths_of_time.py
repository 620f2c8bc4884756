"""Lengths of time as text or timedeltas, and numbers of numpy, as arguments of the test kit."""

import datetime as dt

import numpy as np
import pytest

from foundation_lab import Inline, testing
from foundation_lab.testing.trials.exploration import Exploration
from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

NINETY = ["1m30s", dt.timedelta(seconds=90), np.timedelta64(90, "s"), np.uint8(90), np.float32(90)]
EVENT = "circuit_breaker.state_change"


@pytest.mark.parametrize("length", NINETY, ids=repr)
def test_waits_and_the_clock_take_any_length_of_time(sim, clock, length):
    sim.timeout(1000)
    assert clock.advance(length) == 90
    with pytest.raises(AssertionError, match="90 s"):
        testing.wait_for(sim, lambda: False, within=length)
    with (
        pytest.raises(AssertionError, match="90 s"),
        testing.assert_event(sim, EVENT, within=length),
    ):
        pass
    assert sim.now == 270


@pytest.mark.parametrize("length", NINETY, ids=repr)
def test_properties_settings_and_loops_take_any_length_of_time(sim, length):
    assert "within 90 s" in str(testing.leads_to(EVENT, EVENT, within=length))
    assert sim.event_loop().network.set_link(latency=length).latency == 90
    assert Inline(cost=length).cost == 90
    with testing.settings(wall=length) as settings:
        assert settings.wall == 90
    shaken = Exploration(jitter=np.float32(0.5))
    shaken.run(until=shaken.timeout(length))
    assert type(shaken.now) is float
    assert 45 <= shaken.now <= 135


def test_text_that_is_no_length_of_time_is_refused_with_examples(clock):
    with pytest.raises(ValueError, match=r"such as '200ms'.*, got 'soon'"):
        clock.advance("soon")


def test_options_take_text_and_markers_take_numbers_of_numpy(pytester):
    pytester.makepyfile("""
        import time, numpy, pytest

        @pytest.mark.lab(seed=numpy.uint8(255), seeds=numpy.int64(2))
        def test_it(virtual_time):
            assert virtual_time.seed in (255, 256)
            assert time.monotonic_ns() - time.monotonic_ns() == -2_000_000
    """)
    run_pytest(pytester, "--lab-read-cost=2ms", "--lab-wall-limit=1m").assert_outcomes(passed=1)
    for wrong in ("soon", "-1"):
        refused = run_pytest(pytester, f"--lab-read-cost={wrong}")
        refused.stderr.fnmatch_lines([f"*--lab-read-cost*{wrong}*"])
        refused.stderr.fnmatch_lines(["*--lab-read-cost*seconds*"])
