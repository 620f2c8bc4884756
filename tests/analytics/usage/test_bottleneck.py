"""The bottleneck is the resource whose enlargement helps most."""

from statistics import mean

import pytest
import simpy

import foundation_lab as fl
from foundation_lab import analytics, lab
from foundation_lab.reporting.report import render
from foundation_lab.workloads.request import request
from tests.analytics.usage.stations import HOLDERS, holder, random_jobs, served

JOBS = 500


def named(recording):
    found = analytics.resource_usage(recording).filter("is_bottleneck")["resource"]
    return found.item() if len(found) else None


class RandomSystem:
    """Two to five resources. A job uses each after an earlier one, or while it holds that."""

    def __init__(self, seed):
        draw = fl.Simulation(seed=seed).stream("system")
        numbers = range(draw.randint(2, 5))
        self.is_plain = seed % 2 == 0
        self.kinds = [draw.choice(HOLDERS) for _ in numbers]
        self.inside = [draw.choice([None, *range(number)]) for number in numbers]
        self.slots = [draw.randint(1, 4) for _ in numbers]
        self.jobs, time = [], 0.0
        work = [draw.uniform(0.1, 0.95) * slots for slots in self.slots]
        for number in reversed(numbers):  # a resource gets slots for the work within it, too
            if (outer := self.inside[number]) is not None:
                self.slots[outer] += self.slots[number] + draw.randint(0, 2)
        for _ in range(JOBS):
            time += draw.expovariate(1)
            self.jobs.append((time, [draw.expovariate(1 / each) for each in work]))

    def mean_time(self, doubled=None):
        """Return the mean time of a job in plain SimPy, with one resource twice as large."""
        env = simpy.Environment()

        def holding(number):
            resource = simpy.Resource(env, self.slots[number] * (1 + (number == doubled)))
            resource.name = str(number)

            def hold(work):
                with resource.request() as turn:
                    yield turn
                    yield env.process(work())

            return hold

        return self._run(env, [holding(number) for number in range(len(self.slots))])

    def recording(self):
        if self.is_plain:
            with lab.record() as runs:
                self.mean_time()
            return runs[0]
        sim = fl.Simulation()
        self._run(
            sim, [holder(sim, kind, str(n), self.slots[n]) for n, kind in enumerate(self.kinds)]
        )
        return sim.recording

    def _run(self, env, holds):
        times = []

        def visit(outer, work):
            if outer is not None:
                yield env.timeout(work[outer])
            for number, hold in enumerate(holds):
                if self.inside[number] == outer:
                    yield from hold(lambda number=number: visit(number, work))

        def job(arrival, work):
            yield env.timeout(arrival)
            if isinstance(env, fl.Simulation):
                yield from request(env, "users", lambda: visit(None, work))
            else:
                yield from visit(None, work)
            times.append(env.now - arrival)

        for each in self.jobs:
            env.process(job(*each))
        env.run()
        return mean(times)

    def gains(self):
        """Return the share of the time that doubling each resource saves."""
        before = self.mean_time()
        return [1 - self.mean_time(number) / before for number in range(len(self.slots))]


@pytest.mark.parametrize("seeds", [range(6), pytest.param(range(6, 60), marks=pytest.mark.trials)])
def test_doubling_the_bottleneck_of_a_random_system_helps_nearly_most(seeds):
    for system in map(RandomSystem, seeds):
        gains, name = system.gains(), named(system.recording())
        gain = 0 if name is None else gains[int(name[0])]
        assert gain >= max(gains) / 2 or max(gains) < 0.05


def hospital(examination, stay):
    def patient(arrival, size):
        yield env.timeout(arrival)
        with cubicle.request() as turn:
            yield turn
            yield env.timeout(examination)
            yield (bed := ward.request())
        yield env.timeout(stay * size)
        ward.release(bed)

    with lab.record() as runs:
        env = simpy.Environment()
        cubicle, ward = simpy.Resource(env, 2), simpy.Resource(env, 4)
        for each in random_jobs(1, 200):
            env.process(patient(*each))
        env.run(until=200)
    return runs[0]


def test_queue_of_a_resource_whose_holders_are_blocked_counts_for_the_other():
    recording = hospital(0.3, 4.5)
    usage = analytics.resource_usage(recording)
    assert usage["mean_queue"].arg_max() == 0
    assert usage["waits_for", "is_bottleneck"].rows() == [("ward", False), (None, True)]
    assert "bottleneck is ward" in render(recording)
    assert named(hospital(2.2, 3)) == "cubicle"


def behind(kind, slots, *, is_request=True):
    sim = fl.Simulation()
    hold, db = (
        holder(sim, kind, "outer", slots),
        fl.Backend(sim, "db", service_time=1, concurrency=2),
    )
    for _ in range(40):
        sim.process(
            request(sim, "users", lambda: hold(db.request)) if is_request else hold(db.request)
        )
    sim.run(until=10.5)
    return sim.recording


@pytest.mark.parametrize("is_request", [True, False])
@pytest.mark.parametrize("kind", HOLDERS)
def test_holders_are_followed_to_a_backend(kind, is_request):
    assert named(behind(kind, 3, is_request=is_request)) == "db"
    assert named(behind(kind, 1, is_request=is_request)).startswith("outer")


def test_two_equal_limits_must_both_grow():
    assert "enlarge both" in analytics.resource_usage(behind("pool", 2))._repr_html_()


def test_workers_that_share_too_few_cores_are_not_the_bottleneck():
    sim = fl.Simulation()
    get = fl.Server(sim, "api", workers=4, cores=2).endpoint(lambda call: call.work(1), "get")
    fl.Workload(sim, "users", fl.poisson(3), get)
    sim.run(until=50)
    assert named(sim.recording) == "api.cores"


@pytest.mark.parametrize(("slots", "expected"), [(1, "db"), (20, None)])
def test_rejections_count_only_while_all_slots_are_busy(slots, expected):
    sim = fl.Simulation()
    db = fl.Backend(sim, "db", service_time=1, concurrency=slots, queue_limit=0)
    fl.Workload(sim, "users", fl.poisson(2), db.request)
    sim.call_in(20, db.kill)
    sim.run(until=40)
    assert named(sim.recording) == expected


def test_own_service_without_a_resource_gives_no_all_clear():
    class Oven(fl.CustomService):
        def request(self):
            yield 1.0

    sim = fl.Simulation()
    sim.run(sim.process(Oven(sim, "oven").request()))
    assert "oven has no SimPy resource" in analytics.resource_usage(sim.recording)._repr_html_()


def test_paused_queue_is_no_bottleneck():
    sim = served("consumer", 1, random_jobs(1, 20))
    sim.components["queue", "it"].pause()
    sim.run(until=20)
    assert named(sim.recording) is None
