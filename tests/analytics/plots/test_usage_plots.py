"""The waits for resources are drawn in the unit of their axis."""

import polars as pl
import pytest

from foundation_lab.analytics.plots.tables import resource_usage
from foundation_lab.analytics.results.captions import About

USAGE = {"resource": "db", "utilisation": 0.5, "mean_queue": 3, "mean_wait": 0.25, "p95_wait": 0.5}


@pytest.mark.parametrize(
    ("kind", "unit", "wait"), [("backend", "ms", 250), ("resource", "model units", 0.25)]
)
def test_only_the_waits_of_services_are_converted(kind, unit, wait):
    chart = resource_usage(pl.DataFrame(USAGE | {"kind": kind}), About())
    (bars,) = (each for each in chart.marks if each.name == "mean wait")
    assert (chart.panels[1].x.title, list(bars.lengths)) == (f"wait ({unit})", [wait])
    assert not chart.notes


@pytest.mark.parametrize(("kind", "is_model"), [("backend", False), ("resource", True)])
def test_each_run_has_a_line_over_time_in_the_unit_of_its_model(kind, is_model):
    rows = {"run": [*"aabb"], "time": [0.0, 1.0] * 2, "mean_queue": [4.0, 3.0, 2.0, 1.0]}
    chart = resource_usage(pl.DataFrame(USAGE | rows | {"kind": kind}), About())
    queues = {each.name: list(each.y) for each in chart.marks if each.panel == 1}
    assert queues == {"a, db": [4, 3], "b, db": [2, 1]}
    waits = chart.panels[-1]
    assert ("model" in waits.x.title, "model" in waits.y.title) == (is_model, is_model)
