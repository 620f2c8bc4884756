"""A function that returns a plain SimPy environment is called once for each run."""

import random
import statistics

import pytest
import simpy
from simpy import Environment

from foundation_lab import Backend, Outage, Simulation, lab, telemetry
from tests.experiments.harness.models import sweep_here


class Branch(simpy.Environment):
    pass


def opened(env, seed=0):
    teller, chance = simpy.Resource(env), random.Random(seed)

    def customer():
        with teller.request() as turn:
            yield turn
            yield env.timeout(chance.random())
        telemetry.emit("bank.served")

    for _ in range(3):
        env.process(customer())
    return env


def is_recording():
    return hasattr(simpy.Process.__init__, "__wrapped__")


def was_recorded(seed):
    opened(Environment(), seed).run()
    return int(is_recording())


@pytest.mark.parametrize("kind", [Environment, Branch])
@pytest.mark.parametrize("runs_itself", [False, True])
def test_each_verb_calls_it_once_per_run(kind, runs_itself):
    seeds = []

    def bank(seed=1):
        seeds.append(seed)
        env = opened(kind(), seed)
        if runs_itself:
            env.run(until=5)
        return env

    run = lab.run(bank, until=5)
    assert lab.replay(run, seed=7).digest != run.digest
    assert lab.reproduce(run).identical
    sweep_here(bank, seeds=[2, 3], until=5)
    assert lab.gate(bank, seeds=[4, 5], until=5, workers=0, at_least={"bank.served": 3})
    assert seeds == [1, 7, 1, 2, 3, 4, 5]

    with lab.record(seed=1) as by_hand:
        opened(kind(), 1).run(until=5)
    assert run.digest == by_hand[0].digest


def test_environment_from_outside_the_function_is_refused():
    env = Environment()
    with pytest.raises(ValueError, match="Create the environment inside"):
        lab.run(lambda: opened(env), until=5)


def test_faults_are_refused():
    with pytest.raises(ValueError, match="creates no Simulation"):
        lab.run(lambda: opened(Environment()), until=5, inject=Outage(service="db", start=1))


@pytest.mark.parametrize("runs_itself", [False, True])
def test_environment_beside_a_simulation_leaves_it_unwatched(runs_itself):
    def model(seed=1, *, has_helper=False):
        if has_helper:
            opened(Environment()).run()
        sim = opened(Simulation(seed))
        sim.call_at(1, lambda: opened(Environment()).run())
        if runs_itself:
            sim.run(until=5)
        return sim

    run = lab.run(model, overrides={"has_helper": True}, until=5)
    assert run.counts == {"bank.served": 6}
    assert run.digest == lab.run(model, until=5).digest


def test_simulation_with_a_helper_environment_takes_faults_and_runs_at_full_speed():
    seen = []

    def model():
        opened(Environment()).run()
        sim = Simulation()
        Backend(sim, "db", service_time=1)
        sim.call_at(1, lambda: seen.append(is_recording()))
        return sim

    run = lab.run(model, until=5, inject=Outage(service="db", start=1))
    assert (run.counts["foundation.fault.injected"], seen) == (1, [False])


def test_function_that_spells_out_its_numbers_is_never_recorded():
    def model(seed):
        env = opened(Environment(), seed)
        env.run()
        return {"end": env.now, "recorded": int(is_recording())}

    assert sweep_here(model, seeds=3).frame["recorded"].to_list() == [0, 0, 0]


@pytest.mark.parametrize(
    "model",
    [lambda seed: was_recorded(seed) / 2, lambda seed: statistics.mean([was_recorded(seed)])],
    ids=["quotient", "mean"],
)
def test_function_that_ends_with_a_statistic_is_never_recorded(model):
    assert sweep_here(model, seeds=1).frame["value"].to_list() == [0]


def test_environment_that_is_returned_on_a_condition_is_recorded():
    assert lab.run(lambda seed=1: opened(Environment()) if seed else {"wait": 0}, until=5).counts


def test_function_that_has_returned_numbers_is_not_recorded_again_in_that_sweep():
    def model(seed, *, is_raw=False):
        env = opened(Environment(), seed)
        env.run()
        numbers = {"end": env.now, "recorded": int(is_recording())}
        return env if is_raw else numbers

    assert sweep_here(model, seeds=3).frame["recorded"].to_list() == [1, 0, 0]
    assert lab.run(model, overrides={"is_raw": True}).counts["bank.served"] == 3


@pytest.mark.parametrize("is_created_first", [False, True])
def test_functions_own_block_records_with_its_own_options(is_created_first):
    def model():
        early = opened(Environment()) if is_created_first else None
        with lab.record(name="own", warm_up=1) as runs:
            opened(early or Environment()).run(until=5)
        return runs[0]

    facts = lab.run(model).facts
    assert (facts.name, facts.warm_up) == ("own", 1)


def test_environment_from_the_functions_own_block_may_be_returned():
    def model():
        with lab.record():
            env = opened(Environment())
            env.run(until=5)
        return env

    assert lab.run(model).counts["bank.served"] == 3
