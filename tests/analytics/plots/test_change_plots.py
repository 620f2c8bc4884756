"""The panels of `lab.compare` have each block at its place, in the unit of their axis."""

from dataclasses import replace

import polars as pl
import pytest

from foundation_lab import (
    Backend,
    Outage,
    Simulation,
    Window,
    Workload,
    inject,
    lab,
    poisson,
)
from foundation_lab.analytics.comparisons.plot import changes
from foundation_lab.analytics.comparisons.result import Change, Changes


def chart(*, times=(None,) * 4, others=(0.01, 0.02, 0.03, 0.04), panels=1, **options):
    sides = {"side": ["before", "before", "after", "after"], "block": range(4)}
    values = {"slice": [0.1, 0.2, 0.3, 0.4], "others": others, "time": times}
    blocks = pl.DataFrame(sides | values).cast(dict.fromkeys(values, pl.Float64))
    figures = {"before": 0.15, "after": 0.35, "ratio": 2.3, "low": 2.0, "high": 2.6}
    slower = Change(
        measure="latency", slice="route = a", conditions={}, requests=100, blocks=blocks, **figures
    )
    found = (replace(slower, **options),) * panels
    compared = {"requests": (100, 100), "measures": ("latency",), "columns": ("route",)}
    return changes(Changes(findings=found, undecided=(), overall=found, notes=(), **compared))


def lines(drawn):
    return [
        (each.name, list(each.x), [round(y, 6) for y in each.y.tolist()]) for each in drawn.marks
    ]


def test_sides_with_their_own_clocks_follow_each_other():
    drawn = chart()
    assert lines(drawn) == [
        ("other requests", [0.5, 1.5, 2.5, 3.5], [10, 20, 30, 40]),
        ("regression", [0.5, 1.5, 2.5, 3.5], [100, 200, 300, 400]),
    ]
    (shade,) = drawn.guides
    assert (shade.start.x, shade.end.x, drawn.panels[0].y.from_zero) == (0, 2, True)
    assert [
        each.name
        for each in chart(others=[None] * 4, ratio=0.5, low=0.4, high=0.6, after=0.1).marks
    ] == ["these requests"]


def test_sides_with_one_clock_lie_over_each_other():
    drawn = chart(times=[1, 3, 2, 4])
    assert lines(drawn) == [
        ("before", [1, 3], [100, 200]),
        ("after, a regression", [2, 4], [300, 400]),
        ("other requests, after", [2, 4], [30, 40]),
    ]
    assert [(each.dash, each.width, each.marker.size, each.unit) for each in drawn.marks] == [
        ("solid", 1.5, 4, "ms"),
        ("solid", 2, 4, "ms"),
        ("dot", 1.5, 4, "ms"),
    ]
    assert (drawn.panels[0].x.title, drawn.panels[0].x.from_zero) == ("time (s)", True)
    assert not drawn.guides
    assert len(chart(times=[1, 3, 2, 4], others=[None] * 4).marks) == 2
    assert chart(times=[1, 3, 2, 4], in_model_time=True).panels[0].x.title == "time (model units)"


@pytest.mark.parametrize(
    ("measure", "in_model_time", "unit", "first"),
    [
        ("latency", False, "ms", 100),
        ("latency", True, "model units", 0.1),
        ("rate", False, "per second", 0.1),
        ("rate", True, "per model unit", 0.1),
        ("errors", True, "%", 10),
    ],
)
def test_values_are_in_the_unit_of_their_axis(measure, in_model_time, unit, first):
    drawn = chart(measure=measure, in_model_time=in_model_time)
    assert (drawn.panels[0].y.unit, drawn.marks[-1].y[0]) == (unit, pytest.approx(first))


def test_each_finding_has_its_lines_and_its_shade_in_its_own_panel():
    drawn = chart(panels=2)
    assert [each.panel for each in (*drawn.marks, *drawn.guides)] == [0, 0, 1, 1, 0, 1]


def with_outages(*starts):
    sim = Simulation(seed=1)
    db = Backend(sim, "db", service_time=0.01)
    Workload(sim, "web", poisson(rate=5), db.request)
    for start in starts:
        inject(sim, db, Outage(), when=Window(start=start, duration=5))
    sim.run(until=40)
    return sim.recording


@pytest.mark.parametrize(("before", "after"), [((10, 25), (25,)), ((), (10, 25)), ((10, 25),) * 2])
def test_faults_of_both_runs_are_bands(before, after):
    drawn = changes(lab.compare(with_outages(*before), with_outages(*after)))
    assert {span for lane in drawn.lanes for span in lane.spans} == {(10, 15), (25, 30)}
    assert all(bool(lane.runs) == (before != after) for lane in drawn.lanes)


def test_the_metric_of_the_headline_has_the_first_panel():
    drawn = changes(lab.compare(with_outages(), with_outages(10, 25)))
    ((place, panel),) = (each for each in enumerate(drawn.panels) if "rate" in each[1].heading)
    before = next(line for line in drawn.marks if (line.name, line.panel) == ("before", place))
    assert (place, panel.heading in drawn.finding, panel.y.unit) == (0, True, "%")
    assert set(before.y) == {0}
