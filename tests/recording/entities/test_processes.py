"""The rows of processes, the kinds that are entities, and visits to resources."""

import pytest
import simpy
from foundation_lab.recording.work.visits import resource_visits
from polars.testing import assert_frame_equal

from foundation_lab import Simulation
from foundation_lab.recording.entities.processes import entity_kinds, processes
from foundation_lab.recording.work.rows import resource_uses
from tests.recording.entities.models import Job, arrive, feed, model, path, rows, use, worker


def results(env, kind):
    return rows(processes(env.result), "error", "wait", "served", service=kind)


@pytest.mark.parametrize("make", [simpy.Environment, Simulation])
def test_a_process_includes_its_waits_at_containers_and_in_sub_processes(make):
    def lorry():
        yield yard.get(6)
        yield env.process(use(env, crane, 3))
        yield yard.put(6)

    with model(until=8, make=make) as env:
        yard, crane = simpy.Container(env, 12, init=12), simpy.Resource(env)
        arrive(env, [0, 1, 2], lorry)
    assert results(env, "lorry") == [
        (0, 3, None, 0, True),
        (1, 6, None, 2, True),
        (2, None, None, 4, True),
    ]
    assert entity_kinds(env.result) == ["lorry", "use"]


def test_parallel_waits_count_once():
    def order():
        yield env.process(use(env, left, 2)) & env.process(use(env, right, 3))

    with model() as env:
        left, right = simpy.Resource(env), simpy.Resource(env)
        arrive(env, [0, 1], order)
    assert results(env, "order") == [(0, 3, None, 0, True), (1, 6, None, 2, True)]
    assert path(env.result, processes(env.result), 1, "order") == ["wait right 1-3", "right 3-6"]


def test_customers_renege_and_balk_although_they_write_to_a_log():
    def customer():
        if not desk.queue:
            with desk.request() as request:
                if request in (yield request | env.timeout(2)):
                    yield env.timeout(10)
                    return
        yield lost.put(env.now)

    with model() as env:
        desk, lost = simpy.Resource(env), simpy.Store(env)
        arrive(env, [0, 1, 2], customer)
    assert results(env, "customer") == [
        (0, 10, None, 0, True),
        (1, 3, "withdrawn", 2, False),
        (2, 2, "balked", 0, False),
    ]
    outcomes = rows(processes(env.result), "outcome", service="customer")
    assert [row[2] for row in outcomes] == ["ok", "cancelled", "rejected"]


@pytest.mark.parametrize(
    "style", ["inside a hold", "never cancelled", "checked later", "in a call"]
)
def test_every_way_to_give_up_is_a_renege(style):
    def patient():
        if style == "inside a hold":
            yield beds.get(1)
        if style == "in a call":
            yield env.process(use(env, doctor, 1)) | env.timeout(2)
            return
        request = doctor.request()
        yield env.timeout(2) if style == "checked later" else request | env.timeout(2)
        if style != "never cancelled":
            request.cancel()
        if style == "inside a hold":
            yield beds.put(1)

    with model() as env:
        beds, doctor = simpy.Container(env, init=5), simpy.Resource(env)
        env.process(use(env, doctor, 10))
        arrive(env, [1], patient)
    assert results(env, "patient") == [(1, 3, "withdrawn", 2, style == "inside a hold")]
    assert path(env.result, processes(env.result), 1, "patient") == ["wait doctor 1-3"]


def test_a_jockey_has_not_reneged():
    def shopper():
        with slow.request() as request:
            yield request | env.timeout(2)
        yield from use(env, fast, 1)

    with model() as env:
        slow, fast = simpy.Resource(env), simpy.Resource(env)
        env.process(use(env, slow, 10))
        arrive(env, [1], shopper)
    assert results(env, "shopper") == [(1, 4, None, 2, True)]


def test_a_request_is_no_wait_while_its_process_does_something_else():
    def guest():
        with table.request() as request:
            yield env.timeout(5)
            yield request

    with model() as env:
        table = simpy.Resource(env)
        env.process(use(env, table, 3))
        arrive(env, [1], guest)
    assert results(env, "guest") == [(1, 6, None, 0, True)]


def test_an_exception_is_an_error_and_a_walk_needs_no_service():
    def fragile():
        yield env.timeout(1)
        raise KeyError

    def walker():
        with pytest.raises(KeyError):
            yield env.process(fragile())

    with model() as env:
        arrive(env, [1], walker)
    assert results(env, "fragile") == [(1, 2, "exception", 0, False)]
    assert results(env, "walker") == [(1, 2, None, 0, False)]


def preempted_model(*, resumes, warm_up=None, until=100):
    def job():
        try:
            yield from use(env, machine, 4, priority=1)
        except simpy.Interrupt:
            if resumes:
                yield env.timeout(1)
                yield from use(env, machine, 3, priority=1)

    with model(until, warm_up) as env:
        machine = simpy.PreemptiveResource(env)
        arrive(env, [1, 20], job)
        arrive(env, [2], lambda: use(env, machine, 5, priority=0))
    return env


def test_preempted_work_that_resumes_has_not_failed():
    env = preempted_model(resumes=True)
    assert results(env, "job")[0] == (1, 10, None, 5, True)
    assert path(env.result, processes(env.result), 1) == [
        "machine 1-2",
        "wait machine 2-7",
        "machine 7-10",
    ]
    visits = resource_visits(env.result)
    assert visits.columns == resource_uses(env.result).columns
    assert rows(visits, "outcome", "duration", "wait", "hold") == [
        (1, 10, "ok", 9, 4, 4),
        (2, 7, "ok", 5, 0, 5),
        (20, 24, "ok", 4, 0, 4),
    ]


def test_preempted_work_that_is_dropped_is_cancelled():
    env = preempted_model(resumes=False)
    assert results(env, "job")[0] == (1, 2, "preempted", 0, True)
    assert_frame_equal(resource_visits(env.result), resource_uses(env.result))


def test_a_visit_is_open_until_it_has_resumed_and_counts_by_its_first_request():
    waiting = preempted_model(resumes=True, until=5).result
    assert rows(resource_visits(waiting), "outcome", "wait", "hold")[0] == (
        1,
        None,
        None,
        None,
        None,
    )
    warmed = preempted_model(resumes=True, warm_up=2).result
    assert rows(resource_visits(warmed)) == [(2, 7), (20, 24)]
    assert rows(processes(warmed)) == [(2, 7), (20, 24)]


def test_the_next_customer_of_a_closed_loop_does_not_resume_the_last():
    def job():
        try:
            yield from use(env, machine, 4, priority=1)
        except simpy.Interrupt:
            return

    def user():
        while True:
            yield env.process(job())
            yield env.timeout(10)

    with model(until=20) as env:
        machine = simpy.PreemptiveResource(env)
        env.process(user())
        arrive(env, [2], lambda: use(env, machine, 5, priority=0))
    assert rows(resource_visits(env.result), "error") == [
        (0, 2, "preempted"),
        (2, 7, None),
        (12, 16, None),
    ]


def test_a_process_that_waits_for_its_item_waits_in_the_queue():
    def client():
        jobs.put(answered := env.event())
        yield answered

    def server():
        while True:
            answered = yield jobs.get()
            yield env.timeout(3)
            answered.succeed()

    with model() as env:
        jobs = simpy.Store(env)
        env.process(server())
        arrive(env, [0, 1], client)
    assert results(env, "client") == [(0, 3, None, 0, True), (1, 6, None, 2, True)]
    assert path(env.result, processes(env.result), 1) == ["wait jobs 1-3", "jobs 3-6"]


def test_sources_workers_shifts_and_instant_processes_are_no_entities():
    def clerk():
        for _ in range(2):
            yield forms.get()
            yield env.timeout(1)

    def shift():
        env.process(clerk())
        yield env.timeout(50)

    def note():
        yield env.timeout(0)

    def throttled():
        for _ in range(10):
            yield tokens.get(1)
            yield env.timeout(1)
            env.process(note())

    with model() as env:
        forms, desk, tokens = simpy.Store(env), simpy.Resource(env), simpy.Container(env, init=20)
        for _ in range(2):
            env.process(shift())
            env.process(throttled())
            feed(env, [1, 2], forms)
            arrive(env, [1, 2], lambda: use(env, desk, 1))
    assert entity_kinds(env.result) == ["use"]


def test_a_customer_that_picks_a_few_items_or_hands_on_twice_is_an_entity():
    def picker():
        for _ in range(2):
            yield shelf.get()
            yield env.timeout(1)
            receipts.put(Job())

    with model() as env:
        shelf, receipts = simpy.Store(env), simpy.Store(env)
        feed(env, range(1, 5), shelf)
        env.process(worker(env, receipts, 1))
        arrive(env, [10, 20], picker)
    assert entity_kinds(env.result) == ["picker"]


def test_a_preempted_job_that_moves_to_another_machine_has_two_visits():
    def job():
        try:
            yield from use(env, fast, 4, priority=1)
        except simpy.Interrupt:
            yield from use(env, slow, 3)

    def urgent():
        yield env.timeout(1)
        yield from use(env, fast, 5, priority=0)

    with model() as env:
        fast, slow = simpy.PreemptiveResource(env), simpy.Resource(env)
        env.process(urgent())
        env.process(job())
    assert rows(resource_visits(env.result), "resource", "error") == [
        (0, 1, "fast", "preempted"), (1, 4, "slow", None), (1, 6, "fast", None),
    ]  # fmt: skip
    assert results(env, "job") == [(0, 4, None, 0, True)]


@pytest.mark.parametrize("is_referred", [False, True])
def test_a_customer_that_is_referred_elsewhere_has_not_balked(is_referred):
    def grumble():
        yield env.timeout(1)

    def customer():
        if desk.count:
            env.process(use(env, backup, 1) if is_referred else grumble())
        else:
            yield from use(env, desk, 5)

    with model() as env:
        desk, backup = simpy.Resource(env), simpy.Resource(env)
        arrive(env, [0, 1], customer)
    assert results(env, "customer")[1] == (1, 1, None if is_referred else "balked", 0, False)
