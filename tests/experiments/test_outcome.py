"""What an experiment keeps of one run."""

from contextlib import suppress

import pytest

from foundation_lab import Backend, Simulation, TimedOut
from foundation_lab.errors import ModelDefect
from tests.experiments.models import sweep_here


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
    assert (outcome.figures["success"], sum(outcome.samples["latency"].counts)) == (0.5, 1)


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
