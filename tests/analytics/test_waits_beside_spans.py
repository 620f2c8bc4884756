"""A span in a SimPy model does not hide the columns of its resources."""

import pytest
import simpy

from foundation_lab import analytics, lab, telemetry


def clinic():
    env = simpy.Environment()
    nurse = simpy.Resource(env)

    def patient():
        with nurse.request() as turn:
            yield turn
            with telemetry.span("jab"):
                yield env.timeout(2)

    for _ in range(30):
        env.process(patient())
    return env


@pytest.fixture(scope="module")
def run():
    return lab.run(clinic, until=61)


def test_column_decides_which_work_is_analysed(run):
    assert analytics.heat_map(run, bins=[0, 2])["count"].sum() == 30
    assert analytics.heat_map(run, "wait")["high"].max() == 58
    assert analytics.heat_map(run, by="resource")["high"].max() == 60
    assert analytics.heat_map(run, "wait", outcome="ok")["high"].max() == 58
    assert lab.percentiles(run, column="wait", q=1).frame["p100"].max() == 58


@pytest.mark.filterwarnings("ignore:The gate")
def test_gate_names_the_span_that_it_judged():
    limits = {"mean": 3, "nurse.mean_wait": 9}
    verdicts = lab.gate(clinic, seeds=1, until=61, at_most=limits, workers=0)
    assert ["jab" in row[0] for row in verdicts._card.table.layout().rows] == [True, False]
    assert verdicts.objectives[0].name == "mean at most 3"
