"""The bottleneck is the resource whose enlargement helps most."""

import math
from statistics import mean

import pytest
import simpy

import foundation_lab as fl
from foundation_lab import analytics, lab
from foundation_lab.analytics.utilisation.actors import Requesters
from foundation_lab.analytics.utilisation.bottleneck import find_bottleneck, unknown_use
from foundation_lab.analytics.utilisation.statistics import figures_of
from foundation_lab.analytics.utilisation.time_in_system import TimeInSystem
from foundation_lab.workloads.request import request
from tests.analytics.utilisation.by_hand import history_of, refusal, visit, waiting
from tests.analytics.utilisation.stations import HOLDERS, holder, random_jobs, served
from tests.captions import caption_of
from tests.reporting.pages import render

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
    undecided = 0
    for system in map(RandomSystem, seeds):
        run = system.recording()
        if analytics.resource_usage(run)["is_bottleneck"].has_nulls():
            undecided += 1
            continue
        gains, name = system.gains(), named(run)
        gain = 0 if name is None else gains[int(name[0])]
        assert gain >= max(gains) / 2 or max(gains) < 0.05
    assert undecided <= len(seeds) / 3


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
    assert "bottleneck is <code>ward</code>" in render(recording)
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
    assert "also need" in analytics.resource_usage(behind("pool", 2))._repr_html_()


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


def test_own_service_with_undeclared_jobs_gives_no_all_clear():
    class Oven(fl.CustomService):
        def main(self):
            (job,) = yield from self.wait_for_jobs()
            yield 1.0
            job.finish()

    sim = fl.Simulation()
    sim.run(sim.process(Oven(sim, "oven").request()))
    assert "jobs=[job]" in analytics.resource_usage(sim.recording)._repr_html_()


def test_paused_queue_is_no_bottleneck():
    sim = served("consumer", 1, random_jobs(1, 20))
    sim.components["queue", "it"].pause()
    sim.run(until=20)
    assert named(sim.recording) is None


def found_in(*requests, total=0, **options):
    history, who = history_of(*requests, **options)
    return unknown_use(history, figures_of(history, 0, 100)) or find_bottleneck(
        history, (0, 100), lambda: Requesters(who), lambda: TimeInSystem(total)
    )


@pytest.mark.parametrize(("wait", "expected"), [(5.2, None), (5.3, "a")])
def test_waiting_matters_from_a_twentieth_of_the_time_at_the_resource(wait, expected):
    requests = visit(0, "a", 0, 0, 100), waiting(1, "a", 0, wait)
    assert found_in(*requests).resource == expected
    assert found_in(*requests, capacities={"a": 2}).resource is None
    assert found_in(*requests, capacities={"a": 2}, kinds={"a": "resource"}).resource == expected


@pytest.mark.parametrize(
    ("total", "expected"), [(1010, (None, None)), (800, ("a", 1 / 16)), (0, ("a", None))]
)
def test_waiting_matters_from_a_twentieth_of_the_time_in_the_system(total, expected):
    found = found_in(visit(0, "a", 0, 0, 100), waiting(1, "a", 0, 50), total=total)
    assert (found.resource, found.share) == expected


@pytest.mark.parametrize(("calls", "expected"), [(190, "a"), (210, None)])
def test_rejections_matter_from_one_in_two_hundred(calls, expected):
    holds = [visit(n, "a", n / 4, n / 4, (n + 1) / 4) for n in range(calls)]
    assert found_in(*holds, refusal(calls, "a", 0.1, 0.1)).resource == expected


@pytest.mark.parametrize(("wait", "is_unknown"), [(0.4, False), (0.6, True)])
def test_an_unknown_capacity_matters_only_if_requests_waited(wait, is_unknown):
    found = found_in(visit(0, "a", 0, wait, wait + 10), capacities={"a": math.nan})
    assert (found.resource, bool(found.clauses)) == (None, is_unknown)


FULL = visit(0, "a", 0, 0, 100) + refusal(8, "a", 0, 100) + refusal(9, "a", 0, 100)
"""Requester 0 holds the resource all the time, and two others wait for it."""


@pytest.mark.parametrize(
    ("blocked", "busy", "expected", "words"),
    [
        (30, 80, "b", "30 % of their"),  # they use 50 of the 70 that the other user leaves
        (30, 78, "a", None),
        (6, 100, "b", "6 % of their"),
        (4, 100, "a", "100 % busy"),
        (4, 91, "a", "91 % busy"),
        (4, 89, "a", None),
        (33.3, 100, "b", "33 % of their"),
    ],
)
def test_a_queue_counts_for_the_inner_resource_if_that_limits_the_gain(
    blocked, busy, expected, words
):
    found = found_in(FULL, visit(1, "b", 0, 0, blocked), visit(0, "b", 0, blocked, busy))
    assert found.resource == expected
    assert [words in each and "holds up" not in each for each in found.clauses] == [True] * bool(
        words
    )


def test_parallel_waits_for_a_resource_that_is_down_count_once():
    found = found_in(FULL, *[refusal(0, "b", 0, 80)] * 2, capacities={"b": 0})
    assert found.resource == "b"
    assert "spend 100 % of" in found.clauses[0]


def test_a_chain_of_queues_is_followed_to_its_end():
    middle = refusal(0, "b", 0, 100) + visit(1, "b", 0, 0, 100)
    found = found_in(FULL, middle, refusal(1, "c", 0, 100), visit(2, "c", 0, 0, 100))
    assert (found.resource, found.waits_for) == ("c", {"a": "b", "b": "c"})
    assert found.clauses[0].endswith("`b`, which `c` holds up")


def test_of_two_inner_resources_the_longer_wait_decides():
    others = visit(1, "b", 0, 0, 100) + visit(2, "c", 0, 0, 100)
    assert found_in(FULL, others, refusal(0, "b", 0, 60), refusal(0, "c", 60, 90)).resource == "b"


@pytest.mark.parametrize(
    ("backlog", "starved", "is_starved"),
    [(100, 4, False), (100, 6, True), (20, 4.8, False), (20, 5.2, True)],
)
def test_less_starvation_counts_if_the_backlog_lasts_longer(backlog, starved, is_starved):
    queue = visit(0, "a", 0, 0, backlog) + refusal(1, "a", 0, backlog)
    found = found_in(queue, refusal(0, "b", 0, starved), kinds={"b": "store"})
    assert (found.resource, found.waits_for) == ((None, {"a": "b"}) if is_starved else ("a", {}))


def test_unknown_requesters_matter_beside_a_store():
    requests = visit(-1, "a", 0, 0, 100), waiting(-1, "a", 0, 50), waiting(-1, "b", 0, 50)
    assert found_in(*requests, kinds={"b": "store"}).clauses


@pytest.mark.parametrize(("wait", "doubts"), [(1, 0), (20, 1)])
def test_unknown_requesters_matter_only_with_a_second_queue(wait, doubts):
    holds = visit(-1, "a", 0, 0, 100) + visit(-1, "b", 0, 0, 100)
    found = found_in(holds, refusal(-1, "a", 0, 50), waiting(-1, "b", 0, wait))
    assert (found.resource, str(found.clauses).count("does not say")) == ("a", doubts)


@pytest.mark.parametrize(("at_db", "expected"), [(0.3, None), (0.9, "db"), (0.01, "web0")])
def test_replicas_count_together_against_another_resource(at_db, expected):
    def page():
        yield from farm.request()
        yield from db.request()

    sim = fl.Simulation()
    farm = fl.LoadBalancer(
        sim, "farm", [fl.Backend(sim, f"web{n}", service_time=1) for n in range(3)]
    )
    db = fl.Backend(sim, "db", service_time=at_db)
    fl.Workload(sim, "users", fl.timestamps([0] * 6), page)
    sim.run()
    assert named(sim.recording) == expected


def test_none_is_named_if_one_resource_has_the_longer_waits_and_another_is_busier():
    def run_with(steady_jobs):
        sim = fl.Simulation()
        bursty, steady = (fl.Backend(sim, name, service_time=1) for name in ("bursty", "steady"))
        fl.Workload(sim, "a", fl.timestamps([0] * 10), bursty.request)
        pairs = [2 * (job // 2) for job in range(steady_jobs)]
        fl.Workload(sim, "b", fl.timestamps(pairs), steady.request)
        sim.run(until=30)
        return sim.recording

    assert named(run_with(8)) == "bursty"
    usage = analytics.resource_usage(run_with(20))
    assert usage["is_bottleneck"].to_list() == [None, None]
    assert "both bursty and steady" in caption_of(usage)


@pytest.mark.parametrize(("seed", "expected"), [(5, "letters"), (7, None)])
def test_a_backlog_is_not_charged_to_a_shared_backend_at_which_nobody_waits_long(seed, expected):
    sim = fl.Simulation(seed)
    book = fl.Backend(sim, "book", concurrency=2, service_time=fl.lognormal(0.055, 0.5))
    letters, desk = fl.Queue(sim, "letters"), fl.Server(sim, "desk", workers=24)

    @desk.endpoint
    def order(call):
        yield from call.work(0.01)
        yield from book.request()
        yield from letters.publish("letter")

    def send(message):
        yield from book.request()
        yield 0.45

    fl.Consumer(sim, "mailer", letters, send, concurrency=4)
    growing = fl.piecewise([(0, 3), (100, 3), (460, 10.5)], between="linear")
    fl.Workload(sim, "orders", growing, order)
    fl.Workload(sim, "lookups", fl.poisson(10), book.request)
    sim.run(until=600)
    assert named(sim.recording) == expected
