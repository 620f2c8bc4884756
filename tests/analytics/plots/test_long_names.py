"""Names that differ only beyond the length of a label stay apart in every plot."""

import polars as pl
import pytest
from hypothesis import given, strategies as st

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
from foundation_lab.charts.drawing.labels import labels_of, numbered

PREFIX = "the regional checkout service of the online shop in "
NAMES = [f"{PREFIX}Europe", f"{PREFIX}Asia"]
LOG = pl.DataFrame(
    {"time": range(200), "route": NAMES * 100, "duration": [0.1, 0.5] * 100},
    schema_overrides={"time": pl.Float64},
)


@given(st.lists(st.text("ab \n(2)…", max_size=60)), st.integers(2, 12))
def test_different_names_get_different_labels(names, longest):
    assert len(set(labels_of(names, longest).values())) == len(set(names))
    assert len(set(numbered(names))) == len(names)


def test_only_colliding_labels_grow():
    labels = labels_of([*NAMES, "web", "x" * 50])
    assert [len(each) for each in labels.values()] == [46, 44, 3, 40]
    assert [labels[name].rpartition("…")[2] for name in NAMES] == ["Europe", "Asia"]


def test_each_row_of_an_error_budget_has_a_bar_of_its_own():
    def shop(seed=1):
        sim = Simulation(seed)
        db = Backend(sim, "db", service_time=0.02)
        Workload(sim, "returning_customers", poisson(10), db.request)
        inject(sim, db, Outage(), when=Window(start=10, duration=2))
        sim.add_objectives(at_least={"returning_customers.success_within_500ms": "99%"})
        return sim

    budget = lab.impact(lab.run(shop, until=30)).error_budget
    (bars,) = lab.plot(budget, column="budget_used").data
    assert len(set(bars.y)) == len(budget) > 1
    assert list(bars.x) == pytest.approx(budget["budget_used"].to_list())


def test_percentiles_have_a_row_for_each_group():
    figure = lab.plot(lab.percentiles(LOG, by="route"))
    assert {len(set(trace.y)) for trace in figure.data} == {2}


def test_lines_have_a_legend_entry_each():
    wide = pl.DataFrame({"time": [0.0, 1, 2], NAMES[0]: [1, 2, 3], NAMES[1]: [3, 2, 1]})
    assert len({trace.name for trace in lab.plot(wide).data if trace.showlegend}) == 2
