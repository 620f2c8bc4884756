"""What an experiment keeps of one run."""

from contextlib import suppress

import pytest

from foundation_lab import (
    Backend,
    Outage,
    Simulation,
    TimedOut,
    Workload,
    inject,
    lab,
    timestamps,
)
from foundation_lab.errors import ModelDefect
from foundation_lab.experiments.sweep.display.verdicts import final_success
from tests.experiments.harness.models import sweep_here


def test_latency_of_other_work_leaves_out_its_failures():
    def pack(sim, seconds):
        with suppress(TimedOut), sim.telemetry.span("shop.pack"):
            yield seconds
            if seconds > 1:
                raise TimedOut("late")

    def model(seed):
        sim = Simulation(seed)
        sim.run(sim.process(pack(sim, 1)) & sim.process(pack(sim, 9)))
        return sim

    (outcome,) = sweep_here(model, seeds=1).runs[0].finished
    assert (outcome.total.success, sum(outcome.samples["latency"].counts)) == (0.5, 1)


def test_sweep_warns_once_of_the_first_defect():
    def model(seed):
        sim = Simulation(seed)
        Backend(sim, "db", service_time=1).violations = lambda: ["first", "second"] * seed
        return sim

    with pytest.warns(ModelDefect, match=r"seed 1\).*first") as caught:
        sweep_here(model, seeds=3, until=1)
    assert [each.category for each in caught].count(ModelDefect) == 1


def test_event_that_occurs_only_in_the_warm_up_counts_as_zero():
    def model(seed):
        sim = Simulation(seed)
        sim.telemetry.emit("shop.opened")
        return sim

    (outcome,) = sweep_here(model, seeds=1, until=2, warm_up=1).runs[0].finished
    assert outcome.events["shop.opened"] == 0
    assert not any(outcome.samples["latency"].counts)


def outcome_of(model, until):
    return sweep_here(model, seeds=1, until=until).runs[0].finished[0]


@pytest.mark.parametrize(("has_fault", "is_too_short"), [(False, True), (True, False)])
def test_run_with_a_fault_need_not_settle(has_fault, is_too_short):
    def model(seed):
        sim = Simulation(seed, keep="aggregates")
        db = Backend(sim, "db", service_time=0.8)
        Workload(sim, "web", timestamps([0, *range(20)]), db.request)
        if has_fault:
            inject(sim, db, Outage(start=5, duration=0.1))
        return sim

    assert outcome_of(model, 20).is_too_short == is_too_short


def test_only_requests_that_hang_from_the_last_tenth_count_against_the_end():
    hanging = [10, 89.5, 90.5, 92]

    def model(seed):
        sim = Simulation(seed)
        arrivals = timestamps(sorted([*hanging, *range(1, 100, 2)]))
        Workload(
            sim, "web", arrivals, lambda: sim.event() if sim.now in hanging else sim.sleep(0.001)
        )
        return sim

    assert final_success(outcome_of(model, 100)) == pytest.approx(5 / 7)


def test_gate_keeps_events_for_a_warm_up():
    options = {"overrides": {"keep": "aggregates"}, "seeds": 1, "until": 1, "workers": 0}
    assert lab.gate("first_run", warm_up=0.5, at_most={"mean": 0.4}, **options)
