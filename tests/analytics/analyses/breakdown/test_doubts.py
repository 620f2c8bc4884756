"""The caveat on a custom service whose waiting and service cannot be separated."""

import pytest

from foundation_lab import CustomService, LoadBalancer, Simulation, Workload, lab, poisson
from foundation_lab.analytics.analyses.breakdown import doubts


class Encoder(CustomService):
    def __init__(self, sim, name, *, declares):
        super().__init__(sim, name)
        self.declares = declares

    def main(self):
        while True:
            job = (yield from self.wait_for_jobs())[0]
            yield from self.work(0.1, jobs=[job]) if self.declares else self.work(0.1)
            job.finish()


def uploads(seed=1, replicas=1, upload_time=0, *, declares=False):
    sim = Simulation(seed=seed)
    encoders = [Encoder(sim, f"encoder{n}", declares=declares) for n in range(replicas)]
    target = LoadBalancer(sim, "farm", encoders) if replicas > 1 else encoders[0]

    def upload():
        yield upload_time
        yield from target.request()

    Workload(sim, "web", poisson(8 * replicas), upload)
    return sim


def breakdown(**overrides):
    return lab.breakdown(lab.run(uploads, until=60, overrides=overrides))


@pytest.mark.parametrize(("replicas", "stage"), [(1, "encoder0"), (2, "farm")])
def test_a_service_without_declared_jobs_has_the_caveat_and_keeps_its_row(replicas, stage):
    result = breakdown(replicas=replicas)
    assert result.frame["stage", "phase"].rows() == [(stage, "service")]
    (caution,) = result.cautions
    assert doubts.caveat_on(stage, doubts.UNDECLARED_JOBS)[1:] in caution
    assert "waiting or in service" in result.headline


@pytest.mark.parametrize("replicas", [1, 2])
def test_the_line_in_the_caveat_separates_them(replicas):
    result = breakdown(replicas=replicas, declares=True)
    assert result.frame.filter(phase="service")["slowest"].item() == pytest.approx(0.1)
    assert not result.cautions


def test_a_negligible_stage_needs_no_caveat():
    assert not breakdown(upload_time=30).cautions


def test_a_sweep_has_the_caveat_once():
    results = lab.sweep(uploads, {"upload_time": [0, 1]}, seeds=2, until=20, workers=0)
    assert len(lab.breakdown(results).cautions) == 1
