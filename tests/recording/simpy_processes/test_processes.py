"""The rows of processes, and the kinds that analyses show."""

import pytest
import simpy

from foundation_lab import Simulation, lab
from foundation_lab.recording.simpy_processes.processes import processes, repeated_kinds
from tests.recording.simpy_processes.models import arrive, model, path, rows, use, worker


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
    assert repeated_kinds(env.result) == ["lorry", "use"]


def test_parallel_waits_count_once():
    def order():
        yield env.process(use(env, left, 2)) & env.process(use(env, right, 3))

    with model() as env:
        left, right = simpy.Resource(env), simpy.Resource(env)
        arrive(env, [0, 1], order)
    assert results(env, "order") == [(0, 3, None, 0, True), (1, 6, None, 2, True)]
    assert path(env.result, processes(env.result), 1, "order") == ["wait right 1-3", "right 3-6"]


def test_a_customer_that_reneges_or_balks_has_no_error():
    def customer():
        if not desk.queue:
            with desk.request() as request:
                if request in (yield request | env.timeout(2)):
                    yield env.timeout(10)
                    return

    with model() as env:
        desk = simpy.Resource(env)
        arrive(env, [0, 1, 2], customer)
    assert results(env, "customer") == [
        (0, 10, None, 0, True),
        (1, 3, None, 2, False),
        (2, 2, None, 0, False),
    ]


@pytest.mark.parametrize(
    "style", ["inside a hold", "never cancelled", "checked later", "in a call"]
)
def test_every_way_to_give_up_ends_the_wait(style):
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
    assert results(env, "patient") == [(1, 3, None, 2, style == "inside a hold")]
    assert path(env.result, processes(env.result), 1, "patient") == ["wait doctor 1-3"]


def test_a_jockey_is_served_at_the_second_queue():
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


def test_a_preempted_process_waits_again_from_its_next_request():
    def job():
        try:
            yield from use(env, machine, 4, priority=1)
        except simpy.Interrupt:
            yield env.timeout(1)
            yield from use(env, machine, 3, priority=1)

    with model() as env:
        machine = simpy.PreemptiveResource(env)
        arrive(env, [1], job)
        arrive(env, [2], lambda: use(env, machine, 5, priority=0))
    assert results(env, "job") == [(1, 10, None, 4, True)]
    steps = ["machine 1-2", "job 2-3", "wait machine 3-7", "machine 7-10"]
    assert path(env.result, processes(env.result), 1) == steps


def test_endless_single_and_instant_processes_are_shown_only_by_name():
    def note():
        yield env.timeout(0)

    def shift():
        yield env.timeout(50)

    with model() as env:
        desk = simpy.Resource(env)
        env.process(worker(env, simpy.Store(env), 1))
        env.process(shift())
        arrive(env, [1, 2], lambda: env.process(note()) and use(env, desk, 1))
    assert repeated_kinds(env.result) == ["use"]
    assert lab.percentiles(env.result, stream="shift").frame["p50"].to_list() == [50]


def test_a_call_that_its_own_function_awaits_through_another_has_no_row():
    def attempt(left):
        yield env.timeout(1)
        if left:
            yield env.process(back_off(left - 1))

    def back_off(left):
        yield env.process(attempt(left))

    with model() as env:
        arrive(env, [0, 10], lambda: attempt(2))
    assert rows(processes(env.result), service="attempt") == [(0, 3), (10, 13)]
