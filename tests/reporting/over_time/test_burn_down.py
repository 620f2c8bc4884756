"""The error budget of a run's objectives over time."""

import numpy as np
import pytest

from foundation_lab import lab
from foundation_lab.reporting import charts
from tests.analytics.objectives.models import call_centre, shop


@pytest.fixture(scope="module")
def run():
    return lab.run(shop, until=100.9, overrides={"outages": [(40.5, 10)]})


def test_each_line_falls_with_the_bad_work_and_ends_at_what_is_left(run):
    limits = {"web.success": "80%", "web.success_within_200ms": "90%", "mail.success": 1}
    judged = run.with_objectives(at_least=limits, at_most={"p99": 1})
    figure = charts.error_budget(judged)
    used = judged.frame("error_budget").filter(cause="total")["budget_used"].drop_nulls()
    lines = [trace for trace in figure.data if trace.mode == "lines"]
    assert [line.y[-1] for line in lines] == pytest.approx((100 * (1 - used)).to_list())
    # The budget is 20 requests. Four fail before the outage, and ten during it.
    times, left = np.array(lines[0].x), np.array(lines[0].y)
    assert [left[times <= time][-1] for time in (0, 40.5, 50.5)] == pytest.approx([100, 80, 30])
    assert (40.5, 50.5) in [(shape.x0, shape.x1) for shape in figure.layout.shapes]


def test_a_line_spans_the_period_of_its_objective(run):
    judged = run.with_objectives(at_most={"error_rate": "20%"}, start=60, until=80)
    line = charts.error_budget(judged).data[0]
    assert (line.x[0], line.x[-1], line.y[-1]) == pytest.approx((60, 80, 50))


def test_a_resource_of_a_simpy_model_has_a_budget():
    judged = call_centre(declared={"at_least": {"agents.started_within_2": "50%"}})
    used = judged.frame("error_budget")["budget_used"].item()
    assert charts.error_budget(judged).data[0].y[-1] == pytest.approx(100 * (1 - used))


def test_a_run_without_budgets_has_no_line(run):
    assert not charts.error_budget(run.with_objectives(at_most={"p99": 1})).data
