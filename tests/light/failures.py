"""Tests that fail on purpose, one for each kind of report.

`reports.py` compares their output in the light and in the full installation.
"""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio
import threading
import time

import pytest

from foundation_lab import Backend, Workload, poisson, telemetry
from foundation_lab.agents import AgentRegistry, Network
from foundation_lab.services import ConnectionManager, ResourceManager
from foundation_lab.telemetry.record import Invariant
from foundation_lab.testing import (
    always,
    bind,
    eventually,
    leads_to,
    monitor,
    never,
    never_after,
    sometimes,
)

PLACED = "shop.placed", {"order": bind("id")}
RULES = {
    "never": never("shop.placed", order=2),
    "always": always("shop.placed", currency="EUR"),
    "predicate": always("shop.placed", where=lambda event: event["order"] < 2),
    "eventually": eventually("shop.paid", within=2),
    "leads_to": leads_to(PLACED, ("shop.paid", {"order": bind("id")}), within=1),
    "never_after": never_after("shop.placed", "shop.placed", until="shop.paid"),
    "invariant": Invariant("one order", "shop.placed", lambda a, b: a["order"] != b["order"]),
}

CHECKS = {
    "assert_event": (["shop.placed"], {"currency": "EUR"}),
    "refute_event": (["shop.placed"], {}),
    "assert_count": (["shop.placed"], {"exactly": 3}),
    "assert_sequence": ([["shop.placed", "shop.paid"]], {}),
    "assert_any": ([["shop.paid", "shop.lost"]], {}),
    "assert_condition": ([lambda: False], {}),
    "wait_for": ([lambda: False], {}),
    "wait_for_service_ready": (["cache"], {}),
    "wait_for_service_health": (["db", "degraded"], {}),
    "wait_for_health_improvement": (["db"], {"than": "degraded"}),
    "wait_for_process_restart": (["db"], {}),
    "wait_for_resource_cleanup": (["file"], {}),
    "wait_for_connection_pool_ready": (["other"], {}),
    "wait_for_metric_threshold": (["shop.placed.order", 9], {}),
    "wait_for_agent_registration": (["ada"], {}),
    "wait_for_coordination_completion": (["vote"], {}),
}


def shop(sim):
    for order in (1, 2):
        yield 1
        sim.telemetry.emit("shop.placed", order=order, currency="USD")


def keep_a_file(files):
    with (yield from files.acquire("file")):
        yield 100


@pytest.mark.parametrize("rule", RULES)
def test_monitor(sim, rule):
    sim.process(shop(sim))
    with monitor(sim, RULES[rule]):
        sim.run(until=5)


def test_monitor_that_the_fixture_checks(sim):
    monitor(sim, RULES["never"]).attach()
    sim.run(sim.process(shop(sim)))


@pytest.mark.seeds(2)
def test_event_that_no_seed_has(sim):
    with monitor(sim, sometimes("shop.paid")):
        sim.run(sim.process(shop(sim)))


def test_monitor_of_agents(sim):
    team = AgentRegistry(sim, network=Network(sim, latency=1.0))
    team.register("b", behaviour=lambda agent, message: agent.send("c", "say", message.body))
    team.register("c", behaviour=lambda *_: sim.telemetry.emit("team.shout"))
    team.register("a").send("b", "tell", "one")
    sim.call_at(1.5, team.get("b").kill)
    with monitor(sim, never("team.shout")):
        sim.run()


def test_monitor_of_a_workload(sim):
    db = Backend(sim, "db", service_time=0.5)
    Workload(sim, "buyers", poisson(rate=10), db.request)
    with monitor(sim, always("request.*", client="sellers")):
        sim.run(until=5)


@pytest.mark.parametrize("check", CHECKS)
def test_check(sim, request, check):
    Backend(sim, "db", service_time=1.0).stop()
    ConnectionManager(sim, "pool", size=1)
    files = ResourceManager(sim, "files", {"file": 2})
    sim.process(keep_a_file(files))
    sim.run(until=1)
    sim.process(shop(sim))
    arguments, options = CHECKS[check]
    request.getfixturevalue(check)(*arguments, **options, block=lambda: None)


def test_refutation_with_a_typo(sim, refute_event):
    with refute_event("shop.placed", currency="usd"):
        sim.process(shop(sim))


def test_leak(sim):
    def forget(desk):
        yield desk.request()

    sim.desk = sim.Resource()
    sim.run(sim.process(forget(sim.desk)))


def test_call_that_never_starts(sim):
    Backend(sim, "db", service_time=1.0).request()
    sim.run(until=1)


def test_process_that_crashes(sim):
    sim.process(1 / divisor for divisor in (1, 0))
    sim.run()


def test_task_that_crashes(virtual_time):
    async def crash():
        raise KeyError("order")

    async def main():
        task = asyncio.create_task(crash())
        await asyncio.sleep(1)
        return task

    virtual_time.run_async(main())


def test_deadlock_of_processes(sim):
    sim.run(sim.process(event for event in [sim.event()]))


def test_deadlock_of_threads(virtual_time):
    worker = threading.Thread(target=threading.Event().wait, name="worker", daemon=True)
    worker.start()
    worker.join()


@pytest.mark.lab(seeds=5, schedule="shuffle")
def test_seed_that_fails(sim):
    sim.run(sim.process(shop(sim)))
    assert sim.seed < 3


@pytest.mark.lab(search=100)
def test_race():
    stock = [2]

    def sell():
        left = stock[0]
        telemetry.emit("shop.sold", left=left)
        stock[0] = left - 1

    sellers = [threading.Thread(target=sell, name=name) for name in ("ada", "bob")]
    for seller in sellers:
        seller.start()
    for seller in sellers:
        seller.join()
    assert stock == [0]


def test_application_in_virtual_time(virtual_time):
    with monitor(virtual_time, RULES["leads_to"]):
        telemetry.emit("shop.placed", order=1)
        time.sleep(2)
        telemetry.emit("shop.paid", order=1)
