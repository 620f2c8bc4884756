"""The opening of a SimPy model's report counts the failures of an entity as its tables do."""

import pytest
import simpy

from foundation_lab import lab, telemetry
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.opening import answer


def clinic(env, stuck_from):
    def patient(number):
        with telemetry.span("visit") as visit:
            yield env.event() if number >= stuck_from else env.timeout(0.5)
            if number % 4 == 0:
                visit.set(outcome="error")

    for number in range(100):
        env.process(patient(number))
        yield env.timeout(1)


@pytest.mark.parametrize(
    ("warm_up", "stuck_from", "counts"),
    [(None, 100, "25 of 100"), (40, 100, "15 of 60"), (None, 60, "15 of 100")],
)
def test_failures_exclude_the_warm_up_and_are_known_beside_open_work(warm_up, stuck_from, counts):
    def model(seed=1):
        env = simpy.Environment()
        env.process(clinic(env, stuck_from))
        return env

    card = answer(Evidence(lab.run(model, until=200, warm_up=warm_up))).card
    assert counts in " ".join([card.headline, *card.details, *card.findings])
