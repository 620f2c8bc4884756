"""The headline puts a missed objective first, then lost work, then delays."""

from foundation_lab import (
    Backend,
    Outage,
    Simulation,
    SlowDown,
    Window,
    Workload,
    constant_rate,
    inject,
    lab,
)
from foundation_lab.experiments.impact.ranking import leading_metric, leading_row


def library(seed=1, *, at_most=None, search_fails=False):
    sim = Simulation(seed)
    for client, service, rate in (
        ("search", "index", 10),
        ("loans", "ledger", 2),
        ("fines", "till", 1),
    ):
        backend = Backend(sim, service, service_time=0.01, concurrency=50)
        Workload(sim, client, constant_rate(rate), backend.request)
        if client == "search":
            inject(sim, backend, SlowDown(factor=100), when=Window(start=5, duration=10))
        if client != "search" or search_fails:
            start = {"search": 8, "loans": 20, "fines": 30}[client]
            inject(sim, backend, Outage(), when=Window(start=start, duration=3))
    if at_most:
        sim.add_objectives(at_most=at_most)
    return sim


def lead(**arguments):
    run = lab.run(library, overrides=arguments, until=40)
    impact = lab.impact(run)
    row = leading_row(run, impact._shown_rows)
    assert f"`{row.stream}`" in impact.headline
    return row.stream, leading_metric(row)


def test_lost_work_comes_before_a_larger_delay():
    assert lead() == ("loans", "error_rate")


def test_a_stream_that_is_slow_and_fails_is_described_by_its_failures():
    assert lead(search_fails=True) == ("search", "error_rate")


def test_the_most_overspent_objective_comes_first():
    limits = {"loans.error_rate": "5%", "fines.error_rate": "1%"}
    assert lead(at_most=limits) == ("fines", "error_rate")


def test_a_missed_latency_objective_comes_before_losses_within_their_budget():
    assert lead(at_most={"search.p99": "500ms", "loans.error_rate": "50%"})[0] == "search"
