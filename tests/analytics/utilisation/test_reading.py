"""What is said of the resources that a reading cannot see."""

import foundation_lab as fl
from foundation_lab.analytics.utilisation import reading
from foundation_lab.reporting import summarise


class Press(fl.CustomService):
    def request(self):
        yield 1


class Oven(fl.CustomService):
    def main(self):
        (job,) = yield from self.wait_for_jobs()
        yield 1
        job.finish()


def test_only_services_with_undeclared_jobs_get_a_note():
    sim = fl.Simulation(1)
    for service in (Oven(sim, "north"), Press(sim, "west"), Oven(sim, "south")):
        sim.process(service.request())
    sim.run(until=2)
    (clause,) = summarise(sim.recording).bottleneck.clauses
    assert [name in clause for name in ("north", "south", "west")] == [True, True, False]


def test_a_large_run_has_its_totals_but_leaves_its_bottleneck_to_the_analysis(monkeypatch):
    monkeypatch.setattr(reading, "MOST_SORTED_EVENTS", 1)
    sim = fl.Simulation(1)
    fl.Workload(sim, "web", fl.timestamps([0, 0]), fl.Backend(sim, "db", service_time=2).request)
    sim.run(until=5)
    summary = summarise(sim.recording)
    assert (summary.usage[0].utilisation, summary.bottleneck.resource) == (4 / 5, None)
    assert "analytics.resource_usage" in summary.bottleneck.clauses[0]
