"""What is said of the resources that a reading cannot see."""

import pytest

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.analytics.usage import reading
from foundation_lab.reporting import summarise


class Press(fl.CustomService):
    def request(self):
        yield 1


def presses(*, with_slots=()):
    sim = fl.Simulation(1)
    for name in ("north", "south", "west"):
        press = Press(sim, name)
        if name in with_slots:
            press.worker = sim.Resource()
        sim.process(press.request())
    sim.run(until=2)
    return sim.recording


@pytest.mark.parametrize(("with_slots", "unseen"), [((), "north"), (("north",), "south")])
def test_the_first_service_without_a_resource_is_named(with_slots, unseen):
    (clause,) = summarise(presses(with_slots=with_slots)).bottleneck.clauses
    assert clause.startswith(unseen)


def test_recorded_resources_may_belong_to_any_service():
    with lab.record() as runs:
        presses(with_slots=["north"])
    assert not summarise(runs[0]).bottleneck.clauses


def test_a_large_run_has_its_totals_but_leaves_its_bottleneck_to_the_analysis(monkeypatch):
    monkeypatch.setattr(reading, "MOST_SORTED_EVENTS", 1)
    sim = fl.Simulation(1)
    fl.Workload(sim, "web", fl.timestamps([0, 0]), fl.Backend(sim, "db", service_time=2).request)
    sim.run(until=5)
    summary = summarise(sim.recording)
    assert (summary.usage[0].utilisation, summary.bottleneck.resource) == (4 / 5, None)
    assert "analytics.resource_usage" in summary.bottleneck.clauses[0]
