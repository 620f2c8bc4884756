"""A process that puts an item into a queue, and waits for the reply of its worker."""

import pytest
import simpy
from foundation_lab.recording.entities.journeys import journeys

from foundation_lab.recording.entities.processes import processes
from foundation_lab.recording.entities.steps import steps
from tests.recording.entities.models import Job, arrive, model, path, rows, use, worker


def cook(env, orders):
    while True:
        reply = yield orders.get()
        yield env.timeout(4)
        reply.put(Job()) if isinstance(reply, simpy.Store) else reply.succeed()


def kitchen(guest, times=(1, 2, 3), until=100):
    with model(until) as env:
        orders = simpy.Store(env)
        env.process(cook(env, orders))
        arrive(env, times, lambda: guest(env, orders))
    return env.result


def order(env, orders, channel):
    """Put an order, and return it and the event of its reply."""
    box = simpy.Store(env) if channel == "store" else env.event()
    orders.put(box)
    return box, box.get() if channel == "store" else box


CHANNELS = pytest.mark.parametrize("channel", ["event", "store"])


@CHANNELS
@pytest.mark.parametrize("patience", [[], [1], [1, 1, 3], [50]])
def test_the_path_goes_through_the_item_however_the_reply_is_awaited(channel, patience):
    def guest(env, orders):
        _, reply = order(env, orders, channel)
        for time in patience:
            yield reply | env.timeout(time)
        yield reply
        yield env.timeout(1)

    run = kitchen(guest)
    assert path(run, journeys(run), 3) == ["wait orders 3-9", "orders 9-13", "guest 13-14"]
    assert rows(processes(run), "wait", "outcome", service="guest") == [
        (1, 6, 0, "ok"),
        (2, 10, 3, "ok"),
        (3, 14, 6, "ok"),
    ]


@CHANNELS
@pytest.mark.parametrize("removes", [True, False])
def test_a_guest_who_leaves_before_its_turn_is_cancelled_and_so_is_its_journey(channel, removes):
    def guest(env, orders):
        box, reply = order(env, orders, channel)
        yield reply | env.timeout(4.5)
        if box not in orders.items:
            yield reply
        elif removes:
            orders.items.remove(box)

    run = kitchen(guest)
    guests = processes(run).filter(service="guest").sort("start")
    assert guests.select("wait", "served").rows() == [(0, True), (3, True), (4.5, False)]
    assert guests["error"].to_list() == [None, None, "withdrawn"]
    assert journeys(run).sort("start")["error"].to_list() == [None, None, "withdrawn"]


def test_a_timed_wait_for_a_shared_event_is_no_wait_for_the_item():
    def visitor():
        forms.put(Job())
        yield closing | env.timeout(2)

    with model() as env:
        forms, closing = simpy.Store(env), env.event()
        env.process(worker(env, forms, 5))
        arrive(env, [1, 2], visitor)
    assert rows(processes(env.result), "wait", "outcome", service="visitor") == [
        (1, 3, 0, "ok"),
        (2, 4, 0, "ok"),
    ]


@pytest.mark.parametrize(("condition", "end", "wait"), [("any_of", 5, 4), ("all_of", 9, 4)])
def test_a_guest_waits_for_the_first_or_the_last_of_two_replies(condition, end, wait):
    def guest(env, orders):
        yield getattr(env, condition)([order(env, orders, "event")[1] for _ in range(2)])

    run = kitchen(guest, [1, 51])
    assert rows(processes(run), "wait", "outcome", service="guest")[0] == (1, end, wait, "ok")
    assert set(steps(run, processes(run).filter(service="guest"))["stage"]) == {"orders"}


def test_a_reply_that_was_taken_just_before_the_end_is_no_journey():
    def guest(env, orders):
        yield order(env, orders, "store")[1]
        yield env.timeout(2)

    assert journeys(kitchen(guest, until=14))["client"].to_list() == ["guest"] * 3


def test_a_reply_in_a_shared_store_leads_through_every_queue_of_the_item():
    def guest():
        orders.put(job := Job())
        yield env.timeout(0.5)
        yield hatch.get(lambda each: each is job)

    with model() as env:
        orders, plates, hatch = simpy.Store(env), simpy.Store(env), simpy.FilterStore(env)
        env.process(worker(env, orders, 2, plates))
        env.process(worker(env, plates, 3, hatch))
        arrive(env, [1, 2], guest)
    expected = ["wait orders 2-3", "orders 3-5", "wait plates 5-6", "plates 6-9"]
    assert path(env.result, journeys(env.result), 2) == expected


def test_a_unit_that_was_made_for_another_order_is_no_reply():
    def buyer():
        orders.put(Job())
        yield shelf.get()

    with model() as env:
        orders, shelf = simpy.Store(env), simpy.Store(env)
        env.process(worker(env, orders, 4, shelf))
        arrive(env, [0.5], lambda: orders.put(Job()))
        arrive(env, [1, 2], buyer)
    assert path(env.result, processes(env.result), 2) == ["wait shelf 2-8.5"]


def test_resources_that_are_created_for_each_entity_are_one_stage():
    def desk():
        made = simpy.Resource(env)
        made.name = "desk"
        return made

    def guest():
        locker = simpy.Resource(env)
        for resource in (*desks, locker):
            yield from use(env, resource, 1)

    with model() as env:
        desks = [desk(), desk()]
        arrive(env, [1, 11, 21], guest)
    stages = steps(env.result, journeys(env.result))["stage"]
    assert stages.to_list() == ["desk", "desk #2", "locker"] * 3
