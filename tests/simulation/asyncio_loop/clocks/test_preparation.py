"""The clocks of a model function before its simulation starts."""

# lab: allow-sleep-in-file the only sleep has no length
import time

from foundation_lab.simulation.asyncio_loop.clocks import preparation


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
