"""A report leaves out the panels of resources that would show nothing."""

import re

import pytest
import simpy

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.reporting import charts, summarise
from foundation_lab.reporting.recording_charts.in_report import charts_in_report
from foundation_lab.reporting.views.resources import resources_of


@pytest.mark.parametrize(("workers", "panels"), [(1, 3), (9, 1), (None, 0)])
def test_chart_of_services_has_only_panels_with_values(workers, panels):
    sim = fl.Simulation()
    get = fl.Server(sim, "api", workers=workers).endpoint(lambda call: call.work(1), "get")
    fl.Workload(sim, "users", fl.timestamps([0, 0, 5]), get)
    sim.run(until=10)
    chart = charts_in_report(sim.recording, ()).get("utilisation")
    assert (0 if chart is None else len(chart.panels)) == panels
    assert len(charts.utilisation(sim.recording).data) == 3


def test_every_panel_of_a_simpy_model_has_an_area():
    def source():
        while True:
            yield env.timeout(1)
            yield rack.put(object())

    def press():
        while True:
            part = yield rack.get()
            yield env.timeout(2)
            yield belt.put(part)

    def collector():
        while True:
            yield env.timeout(7)
            while belt.items:
                yield belt.get()

    with lab.record() as runs:
        env = simpy.Environment()
        rack, belt, _unused = simpy.Store(env), simpy.Store(env), simpy.Resource(env)
        for each in (source, press, collector):
            env.process(each())
        env.run(until=100)
    page = resources_of(runs[0], summarise(runs[0])).fragment()
    panels = re.findall(r'<div class="panel">.*?</svg>', page, re.DOTALL)
    styles = [re.findall(r'<path class="(\w+)"', panel) for panel in panels]
    assert styles == [["busy"], ["wait"], ["busy"]]  # the rack's items and gets; the belt's items
