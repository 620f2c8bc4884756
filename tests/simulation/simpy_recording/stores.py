"""Small SimPy models, each with one store that is used in a common way."""

import random
from itertools import count

import simpy

from foundation_lab import lab


class Thing:
    """An item with an identity."""


def recorded(
    build, until=100, store=simpy.Store, environment=simpy.Environment, role=None, **options
):
    with lab.record(seed=1, **options) as runs:
        shelf = store(env := environment())
        shelf.name, shelf.role = "it", role
        build(env, shelf)
        env.run(until=until)
    return runs[0]


def every(env, interval, action):
    """Call a function at intervals from time 0 on; if it is a generator, as a new process."""

    def clock():
        while True:
            if hasattr(started := action(), "send"):
                env.process(started)
            yield env.timeout(interval)

    env.process(clock())


def workers(env, store, number, work, then=lambda _item: None):
    def worker():
        while True:
            item = yield store.get()
            yield env.timeout(work)
            then(item)

    for _ in range(number):
        env.process(worker())


def borrowers(env, store, interval, hold, returned=lambda item: item):
    def borrower():
        item = yield store.get()
        yield env.timeout(hold)
        store.put(returned(item))

    every(env, interval, borrower)


def filled(store, items):
    for item in items:
        store.put(item)


# -- Pools of two, of which one is borrowed for 3 units of time every 2 units ----------------------


def numbered_beds(env, store):
    filled(store, range(2))
    borrowers(env, store, 2, 3)


def assigned_list(env, store):
    store.items = [Thing(), Thing()]
    borrowers(env, store, 2, 3)


def fresh_tokens(env, store):
    filled(store, ["bed"] * 2)
    borrowers(env, store, 2, 3, lambda _: object())


def filled_by_a_process(env, store):
    def opening():
        for number in range(2):
            yield store.put(number)

    env.process(opening())
    borrowers(env, store, 2, 3)


def dispatcher_and_trips(env, store):
    def trip(van):
        yield env.timeout(3)
        store.put(van)

    def dispatcher():
        while True:
            env.process(trip((yield store.get())))
            yield env.timeout(2)

    filled(store, [None] * 2)
    env.process(dispatcher())


def returned_by_cleaners(env, store):
    def patient():
        dirty.put((yield store.get()))

    filled(store, [Thing(), Thing()])
    workers(env, dirty := simpy.Store(env), 2, 3, store.put)
    every(env, 2, patient)


# -- Queues and stocks -----------------------------------------------------------------------------


def overloaded(env, store):
    numbers = count()
    every(env, 1, lambda: store.put(next(numbers)))
    workers(env, store, 1, 2)


def constant_token(env, store):
    every(env, 2, lambda: store.put("part"))
    workers(env, store, 1, 1)


def batch_with_rework(env, store):
    filled(store, range(60))
    workers(env, store, 2, 1, lambda job: random.random() < 0.2 and store.put(job))


def round_robin(env, store):
    def next_turn(job):
        job.pop()
        if job:
            store.put(job)

    every(env, 5, lambda: store.put([1] * 4))
    workers(env, store, 1, 1, next_turn)


def crawler(env, store):
    store.put(Thing())
    workers(env, store, 2, 1, lambda _: filled(store, [Thing(), Thing()]))


def shared_mailbox(env, store):
    def first_message():
        yield env.timeout(1)
        store.put(Thing())

    env.process(first_message())
    workers(env, store, 3, 1, lambda _: store.put(Thing()))


def machines_to_repair(env, store):
    def machine(itself):
        while True:
            yield env.timeout(5)
            itself.repaired = env.event()
            store.put(itself)
            yield itself.repaired

    for _ in range(3):
        env.process(machine(Thing()))
    workers(env, store, 1, 1, lambda itself: itself.repaired.succeed())


def dispatcher_of_jobs(env, store):
    def dispatcher():
        while True:
            yield store.get()

    every(env, 1, lambda: store.put(Thing()))
    env.process(dispatcher())


def bakery(env, store):
    def customer():
        for _ in range(2):
            yield store.get()

    every(env, 1, lambda: store.put(Thing()))
    every(env, 1.5, customer)


def finished_goods(env, store):
    every(env, 1, lambda: store.put(Thing()))
