"""A timed event reports only the entities that left, so limits must see those still in a store."""

import math
import random
from functools import partial

import pytest
import simpy

from foundation_lab import lab, telemetry

END = 3000


def factory(stops_at=math.inf, drilling=2, shipping=None, **declared):
    env = simpy.Environment()
    raw, sawn, goods = simpy.Store(env), simpy.Store(env), simpy.Store(env)
    vars(sawn).update(declared)

    def supply():
        while True:
            yield env.timeout(random.expovariate(1 / 4))
            yield raw.put(env.now)

    def saw():
        while True:
            arrived = yield raw.get()
            yield env.timeout(3)
            yield sawn.put(arrived)

    def drill():
        while env.now < stops_at:
            arrived = yield sawn.get()
            yield env.timeout(drilling)
            telemetry.emit("part", duration=env.now - arrived, outcome="ok")
            yield goods.put("part")

    def ship():
        while shipping:
            yield goods.get()
            yield env.timeout(shipping)

    for process in (supply, saw, drill, ship):
        env.process(process())
    return env


def verdict(model, **limits):
    return lab.gate(model, until=END, seeds=[1], workers=0, **limits).objectives[0].verdict


@pytest.mark.parametrize(
    ("settings", "limits"),
    [
        ({"stops_at": 1500}, {"at_most": {"part.p99": 60}}),
        ({"stops_at": 1500}, {"at_most": {"mean": 60}}),
        ({"stops_at": 1500}, {"at_least": {"part.success_within_60": 0.99}}),
        ({"stops_at": 1500, "role": "queue"}, {"at_most": {"part.p99": 60}}),
        ({"stops_at": 2850}, {"at_most": {"part.p99": 60}}),
        ({"drilling": 8}, {"at_most": {"part.p99": 2000}}),
    ],
)
def test_latency_is_undecided_while_entities_pile_up(settings, limits):
    assert verdict(partial(factory, **settings), **limits) == "undecided"


def test_latency_of_those_that_left_can_still_miss_a_limit():
    assert verdict(partial(factory, drilling=8), at_most={"part.p50": 60}) == "missed"


def test_objective_of_a_period_before_the_pile_up_is_met():
    run = lab.run(partial(factory, stops_at=1500), until=END)
    early = run.with_objectives(at_most={"part.p99": 60}, until=1000)
    whole = run.with_objectives(at_most={"part.p99": 60})
    verdicts = [each.objective_table()["verdict"].item() for each in (early, whole)]
    assert verdicts == ["met", "undecided"]


@pytest.mark.filterwarnings("ignore:The gate passed")
def test_entities_that_await_the_next_batch_leave_latency_decided():
    def kiln():
        env = simpy.Environment()
        pots = simpy.Store(env)

        def supply():
            while True:
                yield env.timeout(4)
                yield pots.put(env.now)

        def fire():
            while True:
                yield env.timeout(501)
                while pots.items:
                    arrived = yield pots.get()
                    telemetry.emit("pot", duration=env.now - arrived)

        env.process(supply())
        env.process(fire())
        return env

    assert verdict(kiln, at_most={"pot.max": 501}) == "met"


@pytest.mark.filterwarnings("ignore:The gate passed")
@pytest.mark.parametrize("settings", [{}, {"drilling": 3.5}, {"shipping": 8}])
def test_ordinary_queues_and_finished_goods_leave_latency_decided(settings):
    assert verdict(partial(factory, **settings), at_most={"part.max": 200}) == "met"
