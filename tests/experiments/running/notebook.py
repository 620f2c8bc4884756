"""A program that runs the manual's own components from ``__main__``, here and on a worker.

It prints the name of each example with both results. `test_structs.py` starts it.
"""

import ast
import json
import multiprocessing
import os
import sys
import warnings
from concurrent.futures import ProcessPoolExecutor
from textwrap import dedent

from foundation_lab import lab
from tests.manual.blocks import blocks_of

RUNS = {
    "StaleBestOf": "sim = cluster(seed, k=2); sim.run(until=60)",
    "Srpt": "sim = srpt(seed); sim.run(until=60)",
    "Gpu": "sim = batching(seed); sim.run(until=5)",
    "Proxy": "sim = Simulation(); sim.process(Proxy(sim, 'proxy').call(lambda: 1)); sim.run()",
}
"""How to run the examples that leave no `sim` behind, by one of their classes."""

FURTHER = """
from __future__ import annotations
from typing import ClassVar
import msgspec
from foundation_lab import Backend, Event, Latency, Seconds, Simulation, Workload, inject, poisson

class RareStall(Latency, frozen=True, kw_only=True):
    probability: float = 0.2

class Order(msgspec.Struct):
    size: float = 2.0

class Packed(Event, frozen=True):
    event_name: ClassVar[str] = "shop.packed"
    duration: Seconds
    waited: Seconds = 0.5

sim = Simulation()
db = Backend(sim, "db", service_time=0.05)
Workload(sim, "web", poisson(5), lambda: db.request(size=Order().size))
inject(sim, db, RareStall(delay=1.0, start=0, duration=9))
sim.telemetry.emit("shop.packed", duration=1.0)  # the code does not name the class
sim.run(until=9)
"""


def examples():
    """Yield the classes and the statements of each example that defines a component."""
    pages = ("own_component", "own_protocol", "extending")
    blocks = (block for page in pages for block in blocks_of(page))
    for text in [*(block.text for block in blocks if block.language == "python"), FURTHER]:
        statements = ast.parse(dedent(text)).body
        classes = [each.name for each in statements if isinstance(each, ast.ClassDef)]
        if classes and "Simulation" in text:
            yield classes, statements


def is_definition(statement):
    if isinstance(statement, ast.Assign):
        return ast.unparse(statement.targets[0]).isupper()
    return isinstance(statement, ast.Import | ast.ImportFrom | ast.ClassDef | ast.FunctionDef)


def as_model(classes, statements):
    """Return the definitions, and a function `model` with the other statements."""
    definitions = [ast.unparse(each) for each in statements if is_definition(each)]
    others = [ast.unparse(each) for each in statements if not is_definition(each)]
    lines = [RUNS[name] for name in classes if name in RUNS] or "\n".join(others).splitlines()
    lines.append("return {'events': sim.recording.digest, 'process': os.getpid()}")
    return "\n".join([*definitions, "def model(seed):", *(f"    {line}" for line in lines)])


if __name__ == "__main__":
    warnings.simplefilter("error")
    found = {}
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as worker:
        for classes, statements in examples():
            exec(as_model(classes, statements), globals())
            rows = (
                lab.sweep(globals()["model"], seeds=1, progress=False, **place).frame
                for place in ({"workers": 0}, {"executor": worker})
            )
            found[classes[-1]] = [(row["events"][0], row["process"][0]) for row in rows]
    json.dump({"process": os.getpid(), "examples": found}, sys.stdout)
