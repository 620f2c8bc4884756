"""`wait_for_metric_threshold` with counters, gauges and histograms."""

import math
import subprocess
import sys
from datetime import timedelta
from decimal import Decimal
from enum import Enum
from http import HTTPStatus
from uuid import UUID

import numpy as np
import pytest

from foundation_lab import Backend, Counter, Gauge, Histogram, Simulation, Workload, timestamps
from foundation_lab.errors import EventsNotKept
from foundation_lab.telemetry.metrics import Summary
from foundation_lab.testing import VacuousWait, wait_for_metric_threshold as wait

DONE = Counter("done", "request.finished")
LEVEL = Gauge("level", "tank.read", value="level")
LEVELS = Histogram("levels", "tank.read", value="level")
BY_TANK = Counter("reads", "tank.read", by=["tank"])


class Colour(Enum):
    RED = "red"
    BLUE = "blue"


def shop(**options):
    """Requests finish at 1.5 s, 2.5 s and so on, up to 8.5 s."""
    sim = Simulation(**options)
    db = Backend(sim, "db", service_time=0.5)
    Workload(sim, "web", timestamps(list(range(1, 9))), db.request)
    return sim


def read(sim, *levels, tank="a"):
    for level in levels:
        sim.telemetry.emit("tank.read", level=level, tank=tank)


@pytest.mark.parametrize("metric", [DONE, "done"])
def test_a_counter_counts_from_the_start_and_leaves_the_run_unchanged(metric):
    sim, control = shop(), shop()
    sim.observe(DONE)
    sim.run(until=3)
    assert (wait(sim, metric, 4), sim.now) == (4, 4.5)
    assert not sim.telemetry.handlers()
    sim.run(until=10)
    control.run(until=10)
    assert sim.recording.digest == control.recording.digest
    with pytest.raises(AssertionError, match="value is 8"):
        wait(sim, metric, 9)


def test_processes_and_coroutines_wait_for_a_counter():
    sim = shop()

    def process():
        return (yield from wait(sim, DONE, 2)), sim.now

    async def coroutine():
        return await wait(sim, DONE, 8, timeout=30), sim.now

    assert sim.run(until=sim.process(process())) == (2, 2.5)
    assert sim.run_async(coroutine()) == (8, 8.5)


def assert_agrees_with_series(metric, emit, expected):
    """Check the value from new events, from past events and from the recording."""
    sim = Simulation()
    sim.call_in(1, lambda: emit(sim))
    live, past = wait(sim, metric, 0.1), wait(sim, metric, 0.1)
    sim.run(until=2)
    assert live == past == sim.recording.series(metric, every=1)["value"][-1] == expected


@pytest.mark.parametrize("kind", [int, str, Decimal, np.float32, lambda n: timedelta(seconds=n)])
@pytest.mark.parametrize(("cls", "expected"), [(Counter, 5), (Gauge, 2)])
def test_values_agree_with_the_series(kind, cls, expected):
    metric = cls("level", "tank.read", value="level")
    assert_agrees_with_series(metric, lambda sim: read(sim, *map(kind, (0, 3, 2)), None), expected)


@pytest.mark.parametrize(
    ("tank", "other"),
    [
        ("ab", "a"),
        ('"a"', "a"),
        ("", "a"),
        (None, "a"),
        (502, 200),
        (True, False),
        (HTTPStatus.OK, HTTPStatus.GONE),
        (Colour.RED, Colour.BLUE),
        (UUID(int=1), UUID(int=2)),
    ],
)
def test_labels_agree_with_the_series(tank, other):
    def emit(sim):
        read(sim, 1, 1, tank=tank)
        read(sim, 1, tank=other)
        sim.telemetry.emit("tank.read.twice", tank=tank)

    assert_agrees_with_series(BY_TANK(tank=tank), emit, 2)
    assert_agrees_with_series(Counter("n", "tank.read", where={"tank": tank}), emit, 2)
    assert_agrees_with_series(Counter("n", "tank.read", where={"tank": [tank, other]}), emit, 3)


def test_a_gauge_has_the_value_that_a_handler_emitted_last(sim):
    sim.telemetry.attach("drain", "tank.read", lambda _: read(sim, 6), where={"level": 9})
    assert wait(sim, LEVEL, 5, block=lambda: read(sim, 9)) == 6


def test_a_brief_peak_counts_only_during_the_wait(sim):
    read(sim, 9, 0)
    sim.call_in(2, lambda: read(sim, 7, 0))
    assert (wait(sim, LEVEL, 5), sim.now) == (7, 2)


def test_a_gauge_does_not_fall_before_it_has_risen(sim):
    sim.call_in(1, lambda: read(sim, 0, 3))
    sim.call_in(2, lambda: read(sim, 0))
    assert (wait(sim, LEVEL, 0, comparison="<="), sim.now) == (0, 2)


def test_a_threshold_reached_before_the_action_warns(sim):
    read(sim, 9)
    with pytest.warns(VacuousWait):
        wait(sim, LEVEL, 5, block=lambda: read(sim, 8))


def test_several_series_are_ambiguous(sim):
    read(sim, 1)
    assert wait(sim, BY_TANK, 1) == 1
    sim.call_in(1, lambda: read(sim, 1, tank="b"))
    with pytest.raises(ValueError, match=r"2 series.*tank='a'"):
        wait(sim, BY_TANK, 2)
    with pytest.raises(AssertionError, match=r"other labels.*: 2"):
        wait(sim, BY_TANK(tank="c"), 0, comparison="<=")


def test_a_histogram_has_a_count_and_a_sum(sim):
    sim.observe(LEVELS)
    sim.call_in(1, lambda: read(sim, 7, -2, None, math.nan))
    assert (wait(sim, "levels_count", 1), wait(sim, "levels_sum", 1)) == (2, 5)


@pytest.mark.parametrize(
    ("metric", "remedy"),
    [
        (LEVELS, "levels_count"),
        ("levels", "levels_count"),
        (Summary("levels", "tank.read", value="level"), "Gauge"),
        (DONE.rate("1m"), "Counter"),
        (Counter("n", "tank.read", where={"tank": bool}), "where="),
    ],
)
def test_a_metric_without_a_single_value_is_refused(sim, metric, remedy):
    sim.observe(LEVELS)
    with pytest.raises(TypeError, match=remedy):
        wait(sim, metric, 1)


def test_a_counter_cannot_decrease(sim):
    with pytest.raises(ValueError, match=r"received -0\.5"):
        wait(sim, Counter("n", "tank.read", value="level"), 1, block=lambda: read(sim, -0.5))


def test_misspelt_names_are_pointed_out():
    sim = shop()
    sim.observe(DONE)
    with pytest.warns(UserWarning, match=r"'request\.finished'"):
        wait(sim, Counter("n", "request.finishd"), 0, comparison="<=")
    with pytest.raises(AssertionError, match="Available: done"):
        wait(sim, "donee", 1)
    with pytest.raises(AssertionError, match="'outcome'"):
        wait(sim, Counter("n", "request.finished", where={"outcom": "ok"}), 1)


def test_discarded_events_are_not_silently_left_out():
    sim = shop(keep="aggregates")
    assert (wait(sim, DONE, 2), sim.now) == (2, 2.5)
    sim.recorder.flush()
    with pytest.raises(EventsNotKept):
        wait(sim, DONE, 3)


def test_the_wait_needs_no_dataframes():
    program = """
import sys
sys.modules.update(numpy=None, polars=None, pydantic=None)
from foundation_lab import Counter, Simulation, testing
sim = Simulation()
sell = lambda: sim.telemetry.emit("shop.sold")
sell()
assert testing.wait_for_metric_threshold(sim, Counter("n", "shop.sold"), 2, block=sell) == 2
"""
    subprocess.run([sys.executable, "-c", program], check=True)
