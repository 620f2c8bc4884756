"""The clocks of a model function before its simulation starts."""

# lab: allow-sleep-in-file the only sleep has no length
import asyncio
import time
from contextlib import closing

import pytest

from foundation_lab.virtual_runtime.clocks import preparation
from foundation_lab.virtual_runtime.clocks.start_times import HISTORY


def test_clock_stands_still_until_the_function_sleeps():
    with preparation.clocks_of_a_model():
        first, second = time.monotonic_ns(), time.monotonic_ns()
        time.sleep(0)
        assert first == second < time.monotonic_ns()


def test_clock_begins_to_run_in_a_busy_wait(monkeypatch):
    monkeypatch.setattr(preparation, "READS_AT_ONCE", 5)
    with preparation.clocks_of_a_model():
        readings = [time.monotonic_ns() for _ in range(6)]
    assert readings.count(readings[0]) == 4


@pytest.mark.parametrize("clocks", [preparation.clocks_of_a_test, preparation.clocks_of_a_model])
def test_real_event_loop_keeps_real_time_while_the_clocks_are_ahead(clocks, monkeypatch):
    monkeypatch.setattr(HISTORY, "choice", "continue")
    HISTORY.note_uptime(time.monotonic_ns() + 86_400 * 10**9)
    with closing(asyncio.new_event_loop()) as loop, clocks():
        of_the_loop, own = loop.time(), time.monotonic()
    assert of_the_loop <= time.monotonic() < own
