"""A sweep's headline names the jobs that a setting no longer sends."""

import pytest

from foundation_lab import Backend, Consumer, Queue, Simulation, Workload, constant_rate, lab
from foundation_lab.experiments.comparison.skipped_work import shortfalls


def shop(seed=1, every=1, rate=5, lane="mail"):
    sim = Simulation(seed)
    queues = {name: Queue(sim, name) for name in ("mail", "express")}
    for name, queue in queues.items():
        Consumer(sim, f"{name}er", queue, lambda _: sim.sleep(0.05 + seed / 1000))
    orders = iter(range(10_000))

    def order():
        yield sim.timeout(0.01)
        if next(orders) % every == 0:
            yield from queues[lane].publish("receipt")

    Workload(sim, "web", constant_rate(rate), order)
    Workload(sim, "ping", constant_rate(2), lambda: sim.sleep(0.01))
    return sim


def swept(change, **options):
    return lab.sweep(shop, [{}, change], seeds=3, until=20.1, workers=0, **options)


@pytest.mark.parametrize("journeys", [False, True])
def test_skipped_jobs_lead(journeys):
    results = swept({"every": 4}, journeys=journeys)
    assert shortfalls(results) == [(1, 0, "mail", pytest.approx(0.75, abs=0.01))]
    assert "`mail`" in results.headline


def test_every_setting_that_skips_jobs_is_named_beside_its_verdict():
    results = lab.sweep(
        shop, {"every": [4, 1, 10]}, seeds=3, until=20.1, workers=0, at_most={"mail.p99": 1}
    )
    assert [each[:2] for each in shortfalls(results)] == [(0, 1), (2, 1)]
    assert "`every=4` and `every=10`, `mail`" in results.headline
    assert "`mail`" in results.best("web.p99").headline


@pytest.mark.parametrize("change", [{"rate": 1}, {"rate": 10}, {"lane": "express"}])
def test_other_load_or_another_route_skips_nothing(change):
    assert shortfalls(swept(change)) == []


def pipeline(seed=1, printing=0.05, failing=0.0, auditors=0):
    sim = Simulation(seed)
    mail, lost = Queue(sim, "mail"), Queue(sim, "lost")
    drafts = Queue(sim, "drafts", max_deliveries=1, dead_letters=lost)
    printer = Backend(sim, "printer", service_time=printing, error_rate=failing)

    def print_and_send(_):
        yield from printer.request()
        yield from mail.publish("receipt")

    Consumer(sim, "clerk", drafts, print_and_send)
    Consumer(sim, "mailer", mail, lambda _: sim.sleep(0.01))
    for number in range(auditors):
        Consumer(sim, f"auditor{number}", lost, lambda _: sim.sleep(0.01))
    Workload(sim, "web", constant_rate(5), lambda: drafts.publish("draft"))
    return sim


@pytest.mark.parametrize(
    "change", [{"printing": 0.8}, {"failing": 0.7}, {"failing": 0.7, "auditors": 1}]
)
def test_backlog_or_failures_at_an_earlier_stage_skip_nothing(change):
    results = lab.sweep(pipeline, [{}, change], seeds=3, until=20.1, workers=0)
    assert shortfalls(results) == []
