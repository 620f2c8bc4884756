"""The objectives of a scenario accept the names that `lab.percentiles` prints."""

import pytest

from foundation_lab import lab

POST = {
    "name": "post",
    "description": "A queue.",
    "seed": 1,
    "horizon": 10,
    "services": {
        "mail": {"kind": "queue"},
        "smtp": {"kind": "backend", "service_time": 0.05},
        "sender": {"kind": "consumer", "queue": "mail", "call": ["smtp"]},
    },
    "workloads": {"web": {"arrivals": {"kind": "constant", "rate": 5}, "call": ["mail"]}},
}


def with_objective(client, metric):
    return POST | {"objectives": [{"client": client, "metric": metric, "at_most": "1s"}]}


@pytest.mark.parametrize(
    ("client", "metric"),
    [("mail", "p99"), ("web (end to end)", "p97_5"), ("web", "journeys.p99.9")],
)
def test_objective_is_judged_in_a_sweep(client, metric):
    results = lab.sweep(with_objective(client, metric), seeds=1, workers=0)
    (verdict,) = results.runs[0].finished[0].verdicts
    assert verdict.observed == pytest.approx(0.05)


@pytest.mark.parametrize(
    ("client", "metric", "hint"),
    [("maill", "p99", "'mail'"), ("web", "p975", "'p97_5'"), ("smtp", "p99", "'smtp'")],
)
def test_unknown_name_is_refused(client, metric, hint):
    with pytest.raises(ValueError, match=hint):
        lab.run(with_objective(client, metric))
