"""Faults that multiply are refused before the run, or end it with a remedy."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from foundation_lab import lab
from foundation_lab.errors import InvalidFile, SimulationFailed
from foundation_lab.scenario.checks.volume import volumes
from foundation_lab.scenario.checks.warnings import scenario_warnings
from tests.scenario.small import small

if TYPE_CHECKING:
    from foundation_lab.scenario.model import Scenario

OUTAGE = "{kind: outage, service: db, start: 2, duration: 1}"
LIMITED = "faults[1].when.times=3"
USERS = "workloads.web={kind: closed_loop, users: 2, think_time: 1000, call: [db]}"


def scenario(fault: str, *changes: str) -> Scenario:
    common = ("horizon=30", "services.other={kind: backend, service_time: 1}")
    arrivals = "workloads.web.arrivals={kind: constant, rate: 5}"
    return small(*common, arrivals, f"faults=[{OUTAGE}, {{kind: {fault}}}]", *changes)


def on(event: str) -> str:
    return f"when: {{kind: on_event, times: null, event: {event}}}"


def counts(chosen: Scenario) -> dict[str, int]:
    reports = iter(range(30))

    def progress(_now: float) -> None:
        assert next(reports, None) is not None, "the run does not end"

    return dict(lab.aggregate(chosen, progress=progress).counts)


@pytest.mark.parametrize(
    ("target", "event"),
    [
        ("service: db", "fault"),
        ("service: db", "fault, where: {service: db, kind: outage}"),
        ("services: [db, other]", "fault.cleared"),
    ],
)
def test_fault_that_triggers_itself_twice_is_refused(target: str, event: str) -> None:
    fault = f"outage, {target}, {on(f'{event}, delay: 0.5, duration: 0.1')}"
    with pytest.raises(InvalidFile, match=r"faults.1: .* self-triggered .* when.times"):
        counts(scenario(fault))
    assert counts(scenario(fault, LIMITED))["foundation.fault.injected"] <= 7
    assert counts(scenario(fault, "horizon=5"))["foundation.fault.injected"] > 7
    assert "foundation.fault.injected" not in counts(scenario(fault, "faults[0].start=40"))


@pytest.mark.parametrize(
    ("target", "event", "occurrences"),
    [("db", "fault.cleared", 14), ("other", "fault, where: {service: db}", 8)],
)
def test_fault_that_does_not_multiply_runs(target: str, event: str, occurrences: int) -> None:
    fault = f"outage, service: {target}, {on(f'{event}, delay: 1, duration: 1')}"
    assert counts(scenario(fault))["foundation.fault.injected"] == occurrences


@pytest.mark.parametrize(
    "fault",
    [
        f"latency, delay: 0.1, service: db, {on('fault.struck, delay: 8, duration: 8')}",
        f"load_step, workload: web, factor: 2, {on('backend, duration: 1')}",
        f"load_step, workload: web, factor: 1.5, {on('request, where: {outcome: error}')}",
    ],
)
def test_growth_that_depends_on_requests_is_warned_of_and_ends_the_run(fault: str) -> None:
    assert "multiply" in "".join(scenario_warnings(scenario(fault)))
    with pytest.raises(SimulationFailed, match=r"faults.1: .* when.times"):
        counts(scenario(fault))
    assert counts(scenario(fault, LIMITED))["foundation.fault.injected"] == 4


def test_load_steps_that_events_trigger_keep_to_max_requests() -> None:
    fault = f"load_step, workload: web, factor: 2, {on('backend')}"
    with pytest.raises(SimulationFailed, match=r"3 overlapping load steps .* load by 8"):
        counts(scenario(fault, LIMITED, "max_requests=1000"))
    assert counts(scenario(fault, LIMITED, "max_requests=1200"))["foundation.fault.injected"] == 4


@pytest.mark.parametrize("seed", range(4))
def test_estimate_knows_how_random_load_steps_overlap(seed: int) -> None:
    fault = "load_step, workload: web, factor: 3, when: {kind: poisson, rate: 0.5, duration: 2}"
    chosen = scenario(fault, f"seed={seed}")
    sent = counts(chosen)["foundation.request.started"]
    assert next(volumes(chosen)).number == pytest.approx(sent, abs=2)


def test_load_step_cannot_add_more_users_than_a_closed_loop_may_have() -> None:
    step = "load_step, workload: web, factor: 600000"
    with pytest.raises(InvalidFile, match=r"1.2e\+06 users.* Reduce the factor"):
        counts(scenario(f"{step}, start: 1", USERS))
    with pytest.raises(SimulationFailed, match=r"2e\+06 users"):
        counts(
            scenario(
                f"{step}, {on('fault, delay: 1, where: {service: db}')}",
                USERS,
                "faults[1].factor=1000",
            )
        )


@pytest.mark.parametrize("factor", [1e9, 1e-9])
def test_product_of_many_slow_downs_does_not_end_the_run(factor: float) -> None:
    fault = f"slow_down, service: db, factor: {factor:.9f}, when: {{kind: periodic, every: 0.5}}"
    shared = "services.db={kind: processor_sharing, service_time: 0.1}"
    assert counts(scenario(fault, shared))["foundation.fault.injected"] == 60


def test_redrive_after_each_failure_does_not_stop_the_clock() -> None:
    found = counts(
        scenario(
            f"queue_redrive, service: dead, {on('backend')}",
            "services.jobs={kind: queue, max_deliveries: 1, dead_letters: dead}",
            "services.dead={kind: queue}",
            "services.worker={kind: consumer, queue: jobs, call: [db]}",
            "workloads.web.call=[jobs]",
        )
    )
    assert found["foundation.queue.acknowledged"] == found["foundation.request.started"]
