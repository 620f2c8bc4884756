"""The displayed tables count work by its start, and only successes as throughput."""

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
    timestamps,
)
from tests.analytics.summaries.reading import columns_of, rows_of


def shop():
    sim = Simulation(seed=1)
    hosts = [Backend(sim, name, service_time=0.5, concurrency=99) for name in "abc"]
    Workload(sim, "web", constant_rate(1), hosts[0].request)
    return sim, hosts


def test_one_fault_on_three_services_is_named_once():
    sim, hosts = shop()
    for host in hosts:
        inject(sim, host, Outage(start=3.75, duration=4))
    run = lab.run(sim, until=10)

    assert run.periods["fault"].to_list() == [None, "outage of a, b and c", None]
    assert rows_of(run, "periods")[:2] == (
        ("web", "before", None, 0, 3.75, 3, 0, 0.8, 0.5, 0.5, 0.5),
        ("web", "during", "a, b and c outage", 3.75, 7.75, 4, 1, 0, None, None, None),
    )
    assert rows_of(run, "streams") == (("web", 9, 4 / 9, 0.5, 0.5, 0.5, 0.5, 0),)
    assert columns_of(run, "clients")["throughput"] == [0.5]
    assert run.frame("clients")["throughput"].item() == 0.5


def test_slow_work_counts_where_it_started_in_the_table_and_the_picture():
    sim, hosts = shop()
    inject(sim, hosts[0], SlowDown(factor=40), when=Window(start=8.75, duration=1))
    run = lab.run(sim, until=40)

    assert [row[-1] for row in rows_of(run, "periods")] == [0.5, 20, 0.5]
    p99 = lab.overview(run).series.filter(metric="p99")
    assert p99.filter(p99["value"] > 1)["start"].to_list() == [9]


def test_run_without_faults_is_not_divided():
    assert rows_of(lab.run(shop()[0], until=10), "periods") == ()
    sim, hosts = shop()
    Workload(sim, "batch", timestamps([4, 5]), hosts[1].request)

    assert rows_of(lab.run(sim, until=10), "periods") == ()
