"""A model whose steps, load and speed can be changed one at a time."""

import random
from contextlib import suppress
from functools import cache

import simpy

from foundation_lab import (
    Backend,
    Bulkhead,
    Cache,
    Consumer,
    Queue,
    ServiceError,
    Simulation,
    Workload,
    lab,
    lognormal,
    poisson,
)


def bakery(
    seed=1, *, rate=3, baked=1.0, bake=0.4, express=0.0, errors=0.0, till=0.05, ovens=8, limits=()
):
    """Each order passes the till, and most are then baked. `limits` are objectives on latency."""
    sim = Simulation(seed)
    counter = Backend(
        sim, "till", service_time=lognormal(till, 0.05), concurrency=8, error_rate=errors
    )
    oven = Backend(sim, "oven", service_time=lognormal(bake, 0.3), concurrency=8)
    toaster = Backend(sim, "toaster", service_time=0.01, concurrency=8)
    trays, slices, choices = Queue(sim, "trays"), Queue(sim, "slices"), sim.stream("choices")
    Consumer(sim, "baker", trays, lambda _: oven.request(), concurrency=ovens)
    Consumer(sim, "helper", slices, lambda _: toaster.request())

    def order():
        yield from counter.request()
        choice = choices.random()
        if choice < express:
            yield from slices.publish("toast")
        elif choice < baked:
            yield from trays.publish("loaf")

    Workload(sim, "orders", poisson(rate), order)
    if limits:
        sim.add_objectives(at_most=dict(limits))
    return sim


@cache
def bakery_run(**options):
    return lab.run(bakery, until=100, overrides=options)


def bakery_sweep(settings, **options):
    return lab.sweep(bakery, settings, seeds=3, until=40, workers=0, progress=False, **options)


def salon(seed=1, *, washed=1.0):
    """A plain SimPy model, in which some customers may leave out the wash."""
    env, draws = simpy.Environment(), random.Random(seed)
    basin, chair = simpy.Resource(env, 9), simpy.Resource(env, 9)

    def customer(steps):
        for resource, duration in steps:
            with resource.request() as turn:
                yield turn
                yield env.timeout(duration)

    def arrive():
        while True:
            yield env.timeout(draws.expovariate(1))
            steps = [(basin, draws.uniform(2, 3)), (chair, draws.uniform(1, 2))]
            env.process(customer(steps[draws.random() >= washed :]))

    env.process(arrive())
    return env


def gallery(seed=1, *, sent=1.0, slots=0, resize=0.5, sizes=0, is_awaited=False, is_shared=False):
    """An upload is stored, and resized in the background, perhaps behind a limit or a cache."""
    sim = Simulation(seed)
    store, resizer = (
        Backend(sim, name, service_time=lognormal(time, 0.1), concurrency=20)
        for name, time in (("store", 0.05), ("resizer", resize))
    )
    limit, known = (
        Bulkhead(sim, "limit", max_concurrent=slots or 1),
        Cache(sim, "thumbnails", ttl=100),
    )
    choices = sim.stream("choices")

    def thumbnail():
        if slots:
            with suppress(ServiceError):
                yield from limit.call(resizer.request)
        elif sizes:
            yield from known.call(resizer.request, key=choices.randrange(sizes))
        else:
            yield from resizer.request()

    def upload():
        yield from (resizer if is_shared else store).request()
        if is_awaited:
            yield from thumbnail()
        elif choices.random() < sent:
            sim.process(thumbnail())

    Workload(sim, "uploads", poisson(4), upload)
    return sim


@cache
def gallery_run(**options):
    return lab.run(gallery, until=60, overrides=options)
