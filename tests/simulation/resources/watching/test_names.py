"""Resources are named after the variables that hold them."""

from dataclasses import dataclass
from enum import Enum
from typing import NamedTuple

import pytest
import simpy

from foundation_lab import analytics, lab


def names(model):
    with lab.record() as runs:
        env = simpy.Environment()
        model(env)
    return analytics.resource_usage(runs[0])["resource"].to_list()


class Ward:
    def __init__(self, env):
        self.beds = simpy.Store(env)
        self.beds.put("bed")  # used before any variable holds the ward

    @property
    def trap(self):
        raise AssertionError("the search has run code of the model")


@dataclass(slots=True)
class Site:
    pump: simpy.Resource


class Tools(NamedTuple):
    saw: simpy.Resource


Shift = Enum("Shift", "DAY")


def test_variables_attributes_and_collections_give_names():
    def model(env):
        nurse = simpy.Resource(env)
        ward, site, tools = Ward(env), Site(simpy.Resource(env)), Tools(simpy.Resource(env))
        rooms = {key: simpy.Resource(env) for key in ("x-ray", Shift.DAY, (1, 2), object())}
        everything = [nurse, ward, site, tools]
        env.run()
        return everything, rooms

    assert names(model) == [
        "nurse", "beds", "pump", "saw", "rooms[x-ray]", "rooms[DAY]", "rooms[1, 2]", "rooms[3]",
    ]  # fmt: skip


def test_equal_attributes_get_the_name_of_their_owner():
    def model(env):
        east = Ward(env)
        west = Ward(env)
        env.run()
        return east, west

    assert names(model) == ["east.beds", "west.beds"]


@pytest.mark.parametrize("count", [1, 3])
def test_name_in_a_list_does_not_depend_on_its_length(count):
    def model(env):
        wards = [Ward(env) for _ in range(count)]
        env.run()
        return wards

    assert names(model) == [f"wards[{place}].beds" for place in range(count)]


def test_variable_of_a_loop_is_not_a_name():
    def model(env):
        lanes = []
        for _ in range(2):
            lane = simpy.Resource(env)
            lanes.append(lane)
        env.run()

    assert names(model) == ["lanes[0]", "lanes[1]"]


def test_attribute_name_has_precedence_and_repeats_are_numbered():
    class Named(simpy.Resource):
        def __init__(self, env, name):
            super().__init__(env)
            self.name = name

    assert names(lambda env: [Named(env, "till"), Named(env, "till")]) == ["till", "till #2"]


def test_resource_without_a_variable_is_named_after_its_line():
    def model(env):
        simpy.Container(env)

    assert names(model) == [f"container in line {model.__code__.co_firstlineno + 1} of model"]


def test_resources_of_many_processes_are_numbered():
    def customer(env, at):
        yield env.timeout(at)
        basket = simpy.Store(env)
        yield basket.put("pear")

    def model(env):
        for at in range(60):
            env.process(customer(env, at))
        env.run()

    assert names(model) == ["basket", *(f"basket #{number}" for number in range(2, 61))]
