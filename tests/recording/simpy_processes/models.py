"""What the tests of entities share: a recorded environment, and short ways to write models."""

from contextlib import contextmanager

import simpy

from foundation_lab import lab
from foundation_lab.recording.simpy_processes.steps import steps


class Job:
    """An item with an identity."""


@contextmanager
def model(until=100, warm_up=None, make=simpy.Environment):
    """Yield an environment and run it; its `result` is then the recording."""
    with lab.record(warm_up=warm_up) as runs:
        env = make()
        yield env
        env.run(until=until)
    env.result = runs[0]


def arrive(env, times, action):
    """Start a source that calls a function at some times, and starts the generator it returns."""

    def source():
        for time in times:
            yield env.timeout(time - env.now)
            if hasattr(result := action(), "throw"):
                env.process(result)

    return env.process(source())


def feed(env, times, store):
    arrive(env, times, lambda: store.put(Job()))


def use(env, resource, time, **options):
    with resource.request(**options) as request:
        yield request
        yield env.timeout(time)


def worker(env, store, time, onward=None):
    while True:
        job = yield store.get()
        yield env.timeout(time)
        if onward is not None:
            yield onward.put(job)


def rows(frame, *columns, service=None):
    """Return the start, the end and further columns of rows, in the order of their starts."""
    frame = frame if service is None else frame.filter(service=service)
    return frame.sort("start", "time", nulls_last=True).select("start", "time", *columns).rows()


def path(recording, frame, start, service=None):
    """Return the steps of the row with a start, as texts such as ``wait desk 1-2``."""
    chosen = frame.filter(start=start, **({"service": service} if service else {}))
    found = steps(recording, chosen.head(1)).drop("journey", "is_mixed").iter_rows()
    return [f"{'wait ' * waits}{stage} {began:g}-{end:g}" for stage, waits, began, end in found]
