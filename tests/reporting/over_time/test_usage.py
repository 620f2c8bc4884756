"""The chart of utilisation, queues and waits, from a recording and from its table."""

from datetime import UTC, datetime

import pytest
import simpy

import foundation_lab as fl
from foundation_lab import analytics, lab
from foundation_lab.analytics.plots.utilisation import utilisation
from foundation_lab.reporting.plotting import plot


def from_table(recording, window):
    return plot(analytics.resource_usage(recording, window=window))


BOTH = pytest.mark.parametrize("draw", [utilisation, from_table])


def backends(*calls):
    """Return 1 s of backends, each of which gets a number of calls of 0.1 s at once."""
    sim = fl.Simulation()
    for count in calls:
        backend = fl.Backend(sim, f"db{count}", service_time=0.1, concurrency=1)
        for _ in range(count):
            sim.process(backend.request())
    sim.run(until=1)
    return sim.recording


@BOTH
def test_the_six_longest_queues_are_drawn_in_three_panels(draw):
    chart = draw(backends(*range(1, 8)), window=1)
    assert [each.name for each in chart.marks if each.panel == 0] == [
        f"db{n}" for n in range(7, 1, -1)
    ]
    assert "6 of 7" in chart.subtitle
    assert [each.y[0] for each in chart.marks if each.name == "db3"] == pytest.approx(
        [30, 0.3, 100]
    )
    assert all(each.marker for each in chart.marks)  # a single value draws no line
    busy, queue, wait = (each.y for each in chart.panels)
    assert busy.range == pytest.approx((0, 100), rel=0.1)
    assert (queue.from_zero, wait.from_zero, wait.title) == (True, True, "wait (ms)")
    assert chart.has_joint_tooltip


def test_used_resources_are_drawn_at_the_middles_of_the_windows():
    busy, _, wait = utilisation(backends(0, 1), window=0.5).marks
    assert list(busy.x) == [0.25, 0.75]
    assert wait.marker is not None  # a lone value draws no line
    assert not utilisation(backends(0)).marks


@BOTH
def test_a_simpy_model_is_drawn_in_its_own_unit(draw):
    with lab.record() as runs:
        env = simpy.Environment()
        desk = simpy.Resource(env)
        first, _ = desk.request(), desk.request()
        env.run(until=600)
        desk.release(first)
        env.run(until=8000)
    chart = draw(runs[0], window=8000)
    assert list(chart.marks[-1].y) == [300]
    assert chart.marks[-1].x[0] in {0, 4000}  # the start or the middle of the window
    assert "model" in chart.panels[-1].y.title
    assert "model" in chart.panels[-1].x.title


def test_a_dated_run_can_be_drawn_in_seconds():
    sim = fl.Simulation(start=datetime(2026, 3, 2, tzinfo=UTC))
    sim.run(sim.process(fl.Backend(sim, "db", service_time=2).request()))
    assert list(utilisation(sim.recording, window=2, wall_clock=False).marks[0].x) == [1]
