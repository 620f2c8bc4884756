"""The requests of a SimPy model, by their groups."""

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
