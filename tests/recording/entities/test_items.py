"""When the worker of a queue is done with an item."""

import pytest
import simpy
from foundation_lab.recording.entities.items import store_items

from tests.recording.entities.models import Job, arrive, feed, model, path, rows, use, worker


def served_by(server, times, other_times=(), *columns):
    """Return the rows of the items of two stores, which a generator function works on."""
    with model() as env:
        first, second = simpy.Store(env), simpy.Store(env)
        env.process(server(env, first, second))
        feed(env, times, first)
        feed(env, other_times, second)
    return rows(store_items(env.result), *columns)


def test_an_item_lasts_until_its_worker_asks_again():
    found = served_by(lambda env, jobs, _: worker(env, jobs, 3), [1, 2, 98, 99], (), "wait")
    assert found == [(1, 4, 0), (2, 7, 2), (98, None, 0), (99, None, None)]


def test_a_full_batch_ends_together():
    def oven(env, jobs, _):
        while True:
            yield jobs.get()
            yield jobs.get()
            yield env.timeout(5)

    assert served_by(oven, [1, 2, 3, 4, 20]) == [(1, 7), (2, 7), (3, 12), (4, 12), (20, None)]


def test_a_batch_may_take_whatever_is_there():
    def ferry(env, jobs, _):
        while True:
            yield jobs.get()
            while jobs.items:
                yield jobs.get()
            yield env.timeout(5)

    assert served_by(ferry, [1, 2, 3, 4, 7, 8]) == [
        (1, 6),
        (2, 11),
        (3, 11),
        (4, 11),
        (7, 16),
        (8, 16),
    ]


@pytest.mark.parametrize("is_dispatched", [False, True])
def test_a_batch_may_be_closed_by_a_timer(is_dispatched):
    def flush(env):
        yield env.timeout(5)

    def writer(env, jobs, _):
        while True:
            yield jobs.get()
            deadline = env.timeout(3)
            while not deadline.processed:
                with jobs.get() as get:
                    yield get | deadline
            if is_dispatched:
                env.process(flush(env))
            else:
                yield from flush(env)

    assert served_by(writer, [1, 2, 20]) == [(1, 9), (2, 9), (20, 28)]


def test_discarded_items_are_no_batch():
    def checker(env, jobs, _):
        for time in [2, 0, 2, 2, 0, 0, 2, 0]:
            yield jobs.get()
            yield env.timeout(time)

    assert served_by(checker, [1, 5, 10, 20, 30, 40, 50]) == [
        (1, 3), (5, 5), (10, 12), (20, 22), (30, 30), (40, 40), (50, 52),
    ]  # fmt: skip


@pytest.mark.parametrize("idles", ["polling", "until woken", "in any-of"])
def test_a_worker_of_two_stores_is_not_busy_while_both_are_empty(idles):
    def server(env, *stores):
        while True:
            if idles == "in any-of":
                with stores[0].get() as one, stores[1].get() as other:
                    yield one | other
            elif full := next((store for store in stores if store.items), None):
                yield full.get()
            else:
                yield env.timeout(0.5) if idles == "polling" else alarm(env)
                continue
            yield env.timeout(2)

    def alarm(env):
        event = env.event()
        env.timeout(0.5).callbacks.append(lambda _: event.succeed())
        return event

    found = served_by(server, [0.75, 30.75], [1.75, 10.75, 11.75], "wait")
    assert [end - start - wait for start, end, wait in found] == [2] * 5


def test_a_worker_that_prefers_one_store_is_done_when_it_turns_to_the_other():
    def server(env, urgent, usual):
        while True:
            yield (urgent if urgent.items else usual).get()
            yield env.timeout(2)

    assert served_by(server, [2, 2.5], [1, 1.5, 20]) == [
        (1, 3),
        (1.5, 9),
        (2, 5),
        (2.5, 7),
        (20, 22),
    ]


@pytest.mark.parametrize("preparation", [0, 1])
def test_an_assembler_keeps_its_first_part_until_the_product_is_done(preparation):
    def assembler(env, frames, wheels):
        while True:
            yield frames.get()
            yield env.timeout(preparation)
            yield wheels.get()
            yield env.timeout(2)

    assert served_by(assembler, [1, 10], [4, 14]) == [(1, 6), (4, 6), (10, 16), (14, 16)]


@pytest.mark.parametrize("at_a_store", [False, True])
def test_the_last_item_ends_when_its_worker_stops_for_ever(at_a_store):
    def server(env, jobs, empty):
        for _ in range(2):
            yield jobs.get()
            yield env.timeout(2)
        yield empty.get() if at_a_store else env.event()

    assert served_by(server, [1, 2]) == [(1, 3), (2, 5)]


def test_an_item_that_is_passed_on_ends_before_the_cleaning():
    def server(env, jobs, finished):
        while True:
            job = yield jobs.get()
            yield env.timeout(2)
            finished.put(job)
            yield env.timeout(5)

    assert served_by(server, [1, 2]) == [(1, 3), (2, 10)]


def test_the_wait_for_a_slot_before_the_next_get_is_not_work():
    def server():
        while True:
            with power.request() as request:
                yield request
                yield jobs.get()
                yield env.timeout(2)

    with model() as env:
        jobs, power = simpy.Store(env), simpy.Resource(env)
        env.process(server())
        feed(env, [1, 2], jobs)
        arrive(env, [2], lambda: use(env, power, 10))
    assert rows(store_items(env.result)) == [(1, 3), (2, 15)]


@pytest.mark.parametrize("style", ["at once", "polling", "after a slot"])
def test_a_dispatched_item_lasts_until_its_process_ends(style):
    def handle(slot=None):
        yield env.timeout(5)
        if slot is not None:
            slots.release(slot)

    def dispatcher():
        while True:
            while style == "polling" and not jobs.items:
                yield env.timeout(0.5)
            yield jobs.get()
            if style == "after a slot":
                yield (slot := slots.request())
            env.process(handle(slot if style == "after a slot" else None))

    with model() as env:
        jobs, slots = simpy.Store(env), simpy.Resource(env)
        feed(env, [1, 2], jobs)
        env.process(dispatcher())
    items = store_items(env.result)
    if style == "after a slot":
        assert path(env.result, items, 2) == ["wait slots 2-6", "slots 6-11"]
    else:
        assert rows(items) == [(1, 6), (2, 7)]


def test_a_worker_may_leave_the_get_to_a_sub_process():
    def fetch(jobs):
        return (yield jobs.get())

    def server(env, jobs, _):
        while True:
            yield env.process(fetch(jobs))
            yield env.timeout(2)

    assert served_by(server, [1, 2]) == [(1, 3), (2, 5)]


def test_items_fail_if_they_are_removed_refused_or_crash_their_worker():
    def server():
        for time in (10, 1):
            yield jobs.get()
            yield env.timeout(time)
        raise KeyError

    def supervisor():
        with pytest.raises(KeyError):
            yield env.process(server())

    def impatient():
        with jobs.put(Job()) as put:
            yield put | env.timeout(1)

    with model() as env:
        jobs = simpy.Store(env, capacity=1)
        jobs.role = "queue"
        env.process(supervisor())
        feed(env, [1, 2, 7], jobs)
        arrive(env, [3], impatient)
        arrive(env, [6], jobs.items.pop)
    assert rows(store_items(env.result), "error")[:3] == [
        (1, 11, None),
        (2, 6, "removed"),
        (3, 4, "withdrawn"),
    ]
    assert rows(store_items(env.result), "outcome")[3] == (7, 12, "error")


def test_a_worker_that_gives_up_on_another_store_is_still_at_work():
    def server(env, jobs, hints):
        for _ in range(2):
            yield jobs.get()
            yield env.timeout(1)
        with hints.get() as get:
            yield get | env.timeout(1)
        yield env.timeout(1)

    assert served_by(server, [1, 10]) == [(1, 2), (10, 13)]


def test_a_get_that_stays_open_at_another_store_is_no_wait_of_the_item():
    def server():
        alarm = alarms.get()
        while True:
            get = jobs.get()
            if alarm in (yield get | alarm):
                get.cancel()
                alarm = alarms.get()
            yield env.timeout(2)

    with model() as env:
        jobs, alarms = simpy.Store(env), simpy.Store(env)
        env.process(server())
        feed(env, [1, 10], jobs)
        feed(env, [20], alarms)
    assert path(env.result, store_items(env.result), 1) == ["jobs 1-3"]


@pytest.mark.parametrize("appends", [False, True])
def test_a_worker_that_does_not_wait_for_room_is_done_at_its_put(appends):
    def server():
        while True:
            job = yield jobs.get()
            yield env.timeout(1)
            (outbox.items.append if appends else outbox.put)(job)
            yield env.timeout(0.5)

    with model() as env:
        jobs, outbox = simpy.Store(env), simpy.Store(env, capacity=9 if appends else 1)
        env.process(server())
        feed(env, [1, 3], jobs)
        arrive(env, [50], outbox.get)
    assert rows(store_items(env.result), service="jobs") == [(1, 2), (3, 4)]


def test_a_chore_of_an_idle_dispatcher_is_not_for_its_last_item():
    def handle():
        yield env.timeout(2)

    def dispatcher():
        while True:
            with jobs.get() as get:
                yield get | env.timeout(30)
            env.process(handle())

    with model() as env:
        jobs = simpy.Store(env)
        env.process(dispatcher())
        feed(env, [1, 5], jobs)
    assert rows(store_items(env.result)) == [(1, 3), (5, 7)]


@pytest.mark.parametrize("ahead", [1, 3])
@pytest.mark.parametrize("is_wrapped", [False, True])
def test_items_that_are_taken_in_advance_last_until_they_are_passed_on(ahead, is_wrapped):
    def prefetcher(env, jobs, finished):
        held = []
        while True:
            while not held or (jobs.items and len(held) <= ahead):
                held.append((yield jobs.get()))
            yield env.timeout(10)
            job = held.pop(0)
            finished.put(("done", job) if is_wrapped else job)

    arrivals = range(1, 9)
    assert served_by(prefetcher, arrivals) == [(at, 1 + 10 * at) for at in arrivals]


def plain_courier(env, parcel):
    yield env.timeout(parcel["trip"])


def courier_with_a_lambda(env, parcel):
    yield env.timeout(min(range(20), key=lambda road: abs(road - parcel["trip"])))


def courier_with_a_generator_expression(env, parcel):
    yield env.timeout(sum(parcel["trip"] for _ in range(1)))


@pytest.mark.parametrize(
    "courier", [plain_courier, courier_with_a_lambda, courier_with_a_generator_expression]
)
def test_an_item_ends_with_its_own_process_even_if_an_inner_function_mentions_it(courier):
    def dispatcher():
        while True:
            for parcel in [(yield depot.get()), (yield depot.get())]:
                env.process(courier(env, parcel))

    with model() as env:
        depot, trips = simpy.Store(env), iter([10, 2] * 10)
        arrive(env, range(20), lambda: depot.put({"trip": next(trips)}))
        env.process(dispatcher())
    assert env.result.work("journeys").sort("start")["duration"].to_list() == [11, 2] * 10
