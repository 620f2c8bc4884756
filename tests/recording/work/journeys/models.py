"""Small parts from which the tests of journeys build their models."""

import foundation_lab as fl


def requesting(sim, call, at=(0,), name="web"):
    fl.Workload(sim, name, fl.timestamps(at), call)


def consumed(sim, name, handler, **options):
    """Return a queue with one consumer; a number as the handler is its service time."""
    queue = fl.Queue(sim, name, **options)
    work = handler if callable(handler) else lambda message: sim.sleep(handler)
    fl.Consumer(sim, f"{name}_worker", queue, work)
    return queue


def fail_after(sim, seconds):
    yield sim.timeout(seconds)
    raise fl.ServiceError("broken")
