"""A sweep's headline names the jobs that a setting no longer sends."""

import pytest

from foundation_lab import Backend, Consumer, Queue, Simulation, Workload, constant_rate, lab
from foundation_lab.experiments.sweep.display.skipped_work import shortfalls

THREE_QUARTERS = pytest.approx(0.75, abs=0.01)


def shop(seed=1, every=1, rate=5, lane="mail", pings=2):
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
    Workload(sim, "ping", constant_rate(pings), lambda: sim.sleep(0.01))
    return sim


def swept(change, **options):
    return lab.sweep(shop, [{}, change], seeds=3, until=20.1, workers=0, **options)


@pytest.mark.parametrize("journeys", [False, True])
def test_skipped_jobs_lead(journeys):
    results = swept({"every": 4}, journeys=journeys)
    assert shortfalls(results) == [(1, 0, "mail", THREE_QUARTERS, THREE_QUARTERS)]
    assert "`mail`" in results.headline


@pytest.mark.parametrize("change", [{"pings": 1}, {"pings": 40}, {"rate": 10}])
def test_unequal_loads_give_a_range_that_includes_the_share(change):
    (found,) = shortfalls(swept({"every": 4} | change))
    assert found.least < found.most
    assert THREE_QUARTERS in (found.least, found.most)


def test_a_setting_is_compared_with_one_that_has_the_same_load():
    results = lab.sweep(shop, {"every": [1, 4], "pings": [1, 20]}, seeds=2, until=20.1, workers=0)
    assert [each[3:] for each in shortfalls(results)] == [(THREE_QUARTERS, THREE_QUARTERS)] * 2


def test_every_setting_that_skips_jobs_is_named_beside_its_verdict():
    results = lab.sweep(
        shop, {"every": [4, 1, 10]}, seeds=3, until=20.1, workers=0, at_most={"mail.p99": 1}
    )
    assert [each[:2] for each in shortfalls(results)] == [(0, 1), (2, 1)]
    assert all(name in results.headline for name in ("`every=4` and `every=10`", "`mail`"))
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


def test_jobs_that_no_request_causes_need_not_grow_with_the_load():
    def with_timer(seed=1, rate=5):
        sim = Simulation(seed)
        ticks = Queue(sim, "ticks")
        Consumer(sim, "sweeper", ticks, lambda _: sim.sleep(0.01))

        def tick():
            while True:
                yield sim.timeout(0.1)
                yield from ticks.publish("tick")

        sim.process(tick())
        Workload(sim, "web", constant_rate(rate), lambda: sim.sleep(0.01))
        return sim

    assert shortfalls(lab.sweep(with_timer, {"rate": [2, 8]}, seeds=2, until=20, workers=0)) == []
