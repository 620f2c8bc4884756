"""Small models for the tests of experiments. Workers import this module, so it is light."""

import os
import signal
import threading
from functools import partial
from pathlib import Path

from numpy import minimum
from numpy.random import default_rng

from foundation_lab import Backend, Simulation, Workload, exponential, lab, poisson

sweep_here = partial(lab.sweep, workers=0, progress=False)

SHOP = """
name: shop
description: One database.
seed: 7
horizon: 4
services:
  db: {kind: backend, concurrency: 2, service_time: {kind: exponential, mean: 0.05}}
variants:
  failing: [services.db.error_rate=0.5]
workloads:
  web: {arrivals: {kind: poisson, rate: 15}, call: [db]}
"""

KILL = getattr(signal, "SIGKILL", signal.SIGTERM)  # on Windows, SIGTERM cannot be caught either


def shop(folder: Path, more: str = "") -> Path:
    (folder / "shop.yaml").write_text(SHOP + more)
    return folder / "shop.yaml"


def queue(seed, slots=1, keep="aggregates"):
    sim = Simulation(seed, keep=keep)
    db = Backend(sim, "db", concurrency=slots, service_time=exponential(0.05))
    Workload(sim, "web", poisson(15), db.request)
    sim.run(until=3)
    return sim


def troubled(folder, trouble, seed, slots):
    """Log each start; the first attempt at one of the runs dies or never ends."""
    with Path(folder, "starts").open("a") as log:
        log.write(f"{seed},{slots}\n")
    once = Path(folder, "once")
    if (seed, slots) == (1, 2) and (trouble == "always dies" or not once.exists()):
        once.touch()
        if trouble == "hangs":
            threading.Event().wait()
        if trouble == "kills its parent":
            os.kill(os.getppid(), KILL)
        os.kill(os.getpid(), KILL)
    return queue(seed, slots)


def waits(seed, count, arrivals=0.8, services=1.0):
    """Return the waits in an M/M/1 queue that starts empty (Lindley's recursion)."""
    # Each run pickles its model. For a function that names a package, such as `np`, cloudpickle
    # scans all of `sys.modules`, which in this suite takes longer than the run.
    draw = default_rng(seed).standard_exponential
    walk = (draw(count) / services - draw(count) / arrivals).cumsum()
    return walk - minimum.accumulate(minimum(walk, 0))
