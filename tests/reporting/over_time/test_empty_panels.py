"""A report leaves out the panels of resources that would show nothing."""

import pytest

import foundation_lab as fl
from foundation_lab.reporting import charts
from foundation_lab.reporting.over_time.in_report import charts_in_report


@pytest.mark.parametrize(("workers", "panels"), [(1, 3), (9, 1), (None, 0)])
def test_chart_of_services_has_only_panels_with_values(workers, panels):
    sim = fl.Simulation()
    get = fl.Server(sim, "api", workers=workers).endpoint(lambda call: call.work(1), "get")
    fl.Workload(sim, "users", fl.timestamps([0, 0, 5]), get)
    sim.run(until=10)
    chart = charts_in_report(sim.recording).get("utilisation")
    assert (0 if chart is None else len(chart.panels)) == panels
    assert len(charts.utilisation(sim.recording).data) == 3
