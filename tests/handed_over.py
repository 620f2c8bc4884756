"""A folder as a colleague receives it: a model with a neighbour, a saved run and a saved sweep."""

import sys
from contextlib import contextmanager
from unittest import mock

from foundation_lab import lab

KEY = "made0up1for2these3tests"

MODEL = """
from __future__ import annotations

from dataclasses import dataclass

import till_times
from foundation_lab import Backend, Outage, Simulation, Window, Workload, inject, poisson


@dataclass
class Load:
    rate: float


def shop(seed=1, tills=2, rate=7, api_key=""):
    print("building")
    sim = Simulation(seed, name="shop")
    db = Backend(sim, "db", concurrency=tills, service_time=till_times.SECONDS)
    Workload(sim, "users", poisson(Load(rate).rate), db.request)
    inject(sim, db, Outage(), when=Window(start=2, duration=1))
    return sim


def broken(seed=1, api_key="none"):
    raise ValueError(f"cannot use {api_key}")


def fails_later(seed=1, api_key="none"):
    sim = Simulation(seed)
    sim.call_in(1, lambda: {}[api_key])
    return sim


if __name__ == "__main__":
    raise SystemExit("this is not run")
"""


def write_model(folder, text=MODEL, seconds=0.1, name="shop_file.py"):
    """Write a model and its neighbour, and return the place of its function."""
    folder.mkdir(parents=True, exist_ok=True)
    (folder / name).write_text(text, encoding="utf-8")
    (folder / "till_times.py").write_text(f"SECONDS = {seconds}\n", encoding="utf-8")
    return f"{folder / name}:shop"


@contextmanager
def forgetting_models():
    """Remove the modules and folders that the block has imported."""
    with mock.patch.object(sys, "path", list(sys.path)):
        try:
            yield
        finally:
            for name in list(sys.modules):
                if name.partition(".")[0] in {"shop_file", "till_times", "shop_package"}:
                    del sys.modules[name]


@contextmanager
def received(folder):
    """Fill a folder with the model, the run `monday` and the sweep `tills`."""
    with forgetting_models():
        model = write_model(folder)
        lab.run(model, until=6, overrides={"tills": 3}).save(folder / "monday")
        lab.sweep(model, {"tills": [1, 2]}, seeds=2, until=6, workers=0, out=folder / "tills")
        yield folder
