"""A backlog has its share of ordinary failures, which are no sign of hanging work."""

import pytest

from foundation_lab import (
    Backend,
    LostResponse,
    Outage,
    Simulation,
    SlowDown,
    Workload,
    constant_rate,
    inject,
    lab,
)


def shop(seed=1, service_time=0.05):
    sim = Simulation(seed)
    db = Backend(sim, "db", service_time=service_time, concurrency=1, error_rate=0.1)
    Workload(sim, "web", constant_rate(10), db.request)
    return sim


@pytest.mark.parametrize("seed", [1, 2, 3])
def test_an_overload_with_the_usual_error_rate_is_only_a_delay(seed):
    usual = lab.run(shop, seed=1, until=60)
    # At 5 requests per second, the backlog of 300 is worked off within another minute.
    overloaded = lab.run(shop, seed=seed, overrides={"service_time": 0.2}, until=60)
    measures = {change.measure for change in lab.compare(usual, overloaded).regressions}
    assert "latency" in measures
    assert measures.isdisjoint({"errors", "unfinished"})


@pytest.mark.parametrize(
    ("fault", "is_harmed"),
    [(Outage(start=10, duration=20), True), (SlowDown(factor=2, start=10, duration=20), False)],
)
def test_failures_are_compared_with_the_late_successes_of_the_rerun(fault, is_harmed):
    def stalled(seed=1):
        """Return a model whose requests either fail at once, or succeed after 70 s."""
        sim = Simulation(seed)
        front = Backend(sim, "front", service_time=0.001, error_rate=0.5)
        db = Backend(sim, "db", service_time=70, concurrency=1000)

        def call():
            yield from front.request()
            yield from db.request()

        Workload(sim, "web", constant_rate(10), call)
        inject(sim, front, fault)
        return sim

    (outcome,) = lab.impact(lab.run(stalled, until=60)).table["outcome"]
    assert (outcome != "no harm") == is_harmed


def test_ordinary_failures_do_not_explain_a_request_that_never_ends():
    def slow(seed=1):
        sim = Simulation(seed)
        db = Backend(sim, "db", service_time=3, concurrency=100, error_rate=0.1)
        Workload(sim, "web", constant_rate(1), db.request)
        inject(sim, db, LostResponse(probability=1, start=10.5, duration=1))
        return sim

    assert lab.impact(lab.run(slow, until=60)).table["outcome"].to_list() == ["left stuck work"]
