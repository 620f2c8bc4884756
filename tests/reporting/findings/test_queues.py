"""What a run says of a queue: its losses, its delays and its backlog."""

import pytest

from foundation_lab import (
    Backend,
    Consumer,
    Outage,
    Queue,
    Simulation,
    SlowDown,
    Window,
    Workload,
    constant_rate,
    exponential,
    inject,
    lab,
    poisson,
)
from foundation_lab.analytics.analyses.breakdown import stages
from foundation_lab.reporting.findings.components import lost_messages


def post(seed=1, *, deliveries=1, keeps=True, delay=0, workers=20, slow=False, outage=True):
    sim = Simulation(seed)
    scanner = Backend(sim, "scanner", service_time=0.45, concurrency=20)
    van = Backend(sim, "van", service_time=0.01, concurrency=20)
    dead = Queue(sim, "returns") if keeps else None
    letters = Queue(sim, "letters", max_deliveries=deliveries, retry_delay=4, dead_letters=dead)

    def deliver(message):
        yield from van.request()
        yield from scanner.request()

    Consumer(sim, "sorter", letters, deliver, concurrency=workers)
    Workload(sim, "senders", constant_rate(2), lambda: letters.publish("letter", delay=delay))
    if slow:
        inject(sim, scanner, SlowDown(factor=10), when=Window(start=10, duration=15))
    if outage:
        inject(sim, van, Outage(), when=Window(start=40.2, duration=3))
    sim.add_objectives(at_least={"letters.success": "99%"})
    return sim


@pytest.mark.parametrize("keeps", [True, False])
def test_findings_count_lost_messages(keeps, tmp_path):
    run = lab.run(post(keeps=keeps), until=50)
    ((heading, text),) = lost_messages(run)
    assert " 6 messages" in text
    run.report(tmp_path / "post.md")
    assert heading in (tmp_path / "post.md").read_text()


@pytest.mark.parametrize(
    ("arguments", "redelivery", "scheduled"),
    [
        ({"deliveries": 3}, 4, 0),
        ({"delay": 2, "outage": False}, 0, 2),
        ({"workers": 1, "slow": True, "outage": False}, 0, 0),
    ],
)
def test_a_delay_is_told_from_a_wait_for_a_consumer(arguments, redelivery, scheduled, monkeypatch):
    rows = []
    monkeypatch.setattr(stages, "_rank", lambda table: rows.extend(table) or 0)
    headline = lab.breakdown(lab.run(post(**arguments), until=50)).headline
    (wait,) = (row.values for row in rows if row.values["phase"] == "waiting")
    assert (wait["redelivery"], wait["scheduled"]) == pytest.approx((redelivery, scheduled))
    assert ("delay" in headline) == bool(redelivery or scheduled)


def bakery(seed=1):
    sim = Simulation(seed)
    till = Backend(sim, "till", service_time=exponential(0.1), concurrency=8)
    oven = Backend(sim, "oven", service_time=exponential(0.22))
    orders = Queue(sim, "orders")

    def order():
        yield from till.request()
        yield from orders.publish("loaf")

    def bake(message):
        yield from oven.request()
        yield from till.request()

    Consumer(sim, "baker", orders, bake)
    Workload(sim, "customers", poisson(3), order)
    inject(sim, till, SlowDown(factor=3), when=Window(start=40, duration=20))
    return sim


def test_a_backlog_that_only_the_journeys_prove_gets_a_row():
    table = lab.impact(lab.run(bakery, seed=4, until=110)).table
    assert table.filter(stream="orders")["outcome"].to_list() == ["not recovered"]
