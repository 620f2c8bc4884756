"""Warnings about valid scenarios, and loops of messages."""

from __future__ import annotations

from pathlib import Path

import pytest

from foundation_lab import lab
from foundation_lab.scenario.load import load_scenario, scenario_warnings
from tests.scenario.small import problems, small

CACHE = ("services.front={kind: cache, ttl: 60}", "workloads.web.call=[front, db]")
SLOW = "services.db.service_time=20"
PODS = "services.db={kind: replica_set, replicas: 2, backend: {kind: backend, service_time: 1}}"
QUEUE = (
    "services.jobs={kind: queue}",
    "services.worker={kind: consumer, queue: jobs, call: [db]}",
    "workloads.web.call=[jobs]",
)


def warnings(*changes: str) -> str:
    return "\n".join(scenario_warnings(small(*changes)))


def test_cache_without_keys_causes_a_warning_whose_remedies_work() -> None:
    warning = warnings(*CACHE)
    assert "'front' loads only one value every 60 s at 50 requests/s" in warning
    for keys in ("{kind: zipf, count: 1000}", "null"):
        assert f"keys: {keys}" in warning
        assert not warnings(*CACHE, f"workloads.web.keys={keys}")


@pytest.mark.parametrize(
    ("changes", "times"),
    [
        ([SLOW], 250),
        ([SLOW, *CACHE], 250),
        ([SLOW, *CACHE, "workloads.web.keys={kind: uniform, count: 3000}"], 125),
        ([SLOW, *QUEUE], 250),
        ([SLOW, "services.db.queue_limit=1"], 250),
        ([SLOW, "services.lb={kind: load_balancer, hosts: [db]}", "workloads.web.call=[lb]"], 250),
        (["workloads.app={arrivals: {kind: poisson, rate: 190}, call: [db]}"], 1.2),
        (["services.db={kind: processor_sharing, service_time: 1, cores: 2}"], 25),
        (["services.db={kind: event_loop, steps: [{cpu: 0.1}, {io: 9}]}"], 5),
        ([PODS], 25),
        ([PODS, "services.scaler={kind: autoscaler, replicas: db, target: 0.5}"], 5),
    ],
)
def test_overload_causes_a_warning_with_its_size(changes: list[str], times: float) -> None:
    assert f"is {times} times its capacity" in warnings(*changes)


@pytest.mark.parametrize(
    "changes",
    [
        ["services.db.service_time=80ms"],
        ["services.db.service_time=0.2", "services.db.queue_limit=5"],
        [SLOW, "workloads.web={kind: closed_loop, users: 99, think_time: 1, call: [db]}"],
    ],
)
def test_load_that_is_served_or_limited_causes_no_warning(changes: list[str]) -> None:
    assert not warnings(*changes)


def test_shipped_scenarios_cause_no_warnings() -> None:
    files = list((Path(__file__).parents[3] / "scenarios").glob("*.yaml"))
    assert files
    assert [each for file in files for each in scenario_warnings(load_scenario(file))] == []


def test_repeated_load_steps_without_an_end_cause_a_warning() -> None:
    when = "{kind: on_event, event: service.stopped, times: 10}"
    step = f"faults[0]={{kind: load_step, workload: web, factor: 3, when: {when}}}"
    assert "10 steps produce 59,049 times the load. Set when.duration" in warnings(step)
    assert not warnings(step, "faults[0].when.duration=1")


def test_fault_that_can_trigger_itself_causes_a_warning() -> None:
    when = "{kind: on_event, event: fault.struck, times: null, delay: 1}"
    pause = f"faults[0]={{kind: pause, service: db, when: {when}}}"
    assert "pause fault can trigger itself" in warnings(pause)
    assert not warnings(pause, "faults[0].when.times=3")


def test_consumers_that_only_pass_messages_in_a_circle_are_refused() -> None:
    (problem,) = problems(*QUEUE, "services.worker.call=[jobs]")
    assert "(worker -> jobs -> worker)" in problem.message
    back = [
        "services.more={kind: queue}",
        "services.back={kind: consumer, queue: more, call: [jobs]}",
    ]
    assert len(problems(*QUEUE, *back, "services.worker.call=[more]")) == 2


@pytest.mark.parametrize(
    "loop",
    [
        ["services.later={kind: fallback, ask: jobs}", "services.worker.call=[later, db]"],
        [
            "services.jobs={kind: queue, max_deliveries: 1, dead_letters: dead}",
            "services.dead={kind: queue}",
            "services.back={kind: consumer, queue: dead, call: [jobs]}",
        ],
    ],
)
def test_loop_of_failed_messages_ends_with_the_outage(loop: list[str]) -> None:
    outage = "faults[0]={kind: outage, service: db, start: 1, duration: 3}"
    changes = [*QUEUE, *loop, outage, "workloads.web.arrivals={kind: timestamps, seconds: [2, 3]}"]
    assert "may loop forever" in warnings(*changes)
    recording = lab.run(small(*changes))
    assert (recording.frame("queue.acknowledged")["duration"] > 0).sum() == 2


@pytest.mark.parametrize("sigma", [50, 1000])
def test_sigma_that_was_meant_as_milliseconds_is_warned_of_and_runs(sigma: int) -> None:
    change = f"services.db.service_time={{kind: lognormal, median: 0.01, sigma: {sigma}}}"
    assert "times its capacity" in warnings(change)
    assert lab.aggregate(small(change, "services.db.concurrency=500")).counts
