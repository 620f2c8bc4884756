"""The requests of a SimPy model, by their groups."""

import math

import simpy

from foundation_lab import analytics, lab


def test_each_priority_has_its_own_waits_and_its_part_of_the_utilisation():
    def use(request, seconds):
        with request:
            yield request
            yield env.timeout(seconds)

    with lab.record() as runs:
        env = simpy.Environment()
        desk, door = simpy.PriorityResource(env), simpy.Resource(env)
        env.process(use(desk.request(priority=2), 2))
        env.process(use(desk.request(priority=1), 3))
        env.process(use(door.request(), 99))
        env.run(until=10)
    usage = analytics.resource_usage(runs[0], by="priority")
    assert usage[
        "resource", "kind", "priority", "utilisation", "mean_wait", "mean_hold"
    ].rows() == [
        ("desk", "resource", 1, 0.3, 2, 3),
        ("desk", "resource", 2, 0.2, 0, 2),
        ("door", "resource", None, 1, 0, None),
    ]


def test_a_run_that_ends_at_infinity_is_measured_until_its_last_change():
    def use():
        yield env.timeout(3)
        with desk.request() as turn:
            yield turn
            yield env.timeout(1)
        yield env.timeout(math.inf)

    with lab.record() as runs:
        env = simpy.Environment()
        desk = simpy.Resource(env)
        env.process(use())
        env.run()
    assert analytics.resource_usage(runs[0])["utilisation"].item() == 1 / 4


def test_queue_of_an_outer_resource_is_charged_to_the_inner_one():
    def use():
        with room.request() as place:
            yield place
            with desk.request() as turn:
                yield turn
                yield env.timeout(1)

    with lab.record() as runs:
        env = simpy.Environment()
        room, desk = simpy.Resource(env, 2), simpy.Resource(env)
        for _ in range(10):
            env.process(use())
        env.run()
    usage = analytics.resource_usage(runs[0])
    assert dict(usage["resource", "waits_for"].rows()) == {"room": "desk", "desk": None}
