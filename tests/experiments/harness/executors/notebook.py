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

from foundation_lab import Simulation, Workload, lab, poisson
from tests.manual.blocks import blocks_of

RUNS = {
    "Gateway": "sim = site(seed); sim.run(until=30)",
    "Gpu": "sim = inference(seed); sim.run(until=5)",
    "ShortestRemaining": "sim = loaded(seed, ShortestRemaining); sim.run(until=60)",
    "Encoder": "sim = loaded(seed, Encoder); sim.run(until=60)",
    "ShortestFirst": "sim = batch_jobs(seed, ShortestFirst); sim.run(until=60)",
    "BestOfThree": "sim = cluster(seed); sim.run(until=10)",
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

DISCIPLINE = """
from foundation_lab import Backend, Fifo, Simulation

class SmallFirst(Fifo):
    overtaken = None

    def append(self, waiter):
        if self and waiter.ticket.size < self[-1].ticket.size and self.overtaken is not self[-1]:
            self.overtaken = self[-1]
            self.insert(len(self) - 1, waiter)
        else:
            super().append(waiter)

sim = Simulation()
disk = Backend(sim, "disk", service_time=1, discipline=SmallFirst())
calls = [sim.process(disk.request(size=size)) for size in (4, 8, 2, 1)]
sim.run()
assert sim.recording.frame("backend.served")["time"].to_list() == [4, 6, 14, 15]
"""

PROTOCOL = """
from typing import ClassVar
from foundation_lab import Event, Simulation, testing
from foundation_lab.agents import AgentRegistry, Assignment, Coordinator, Network, SessionFailed
from foundation_lab.telemetry import Invariant, Label

class Audited(Event, frozen=True):
    event_name: ClassVar[str] = "shop.audited"
    session_id: Label

class Mismatch(SessionFailed):
    reason = "mismatch"

class Audit(Assignment):
    def run(self, session):
        yield from super().run(session)
        session.sim.telemetry.emit(Audited(session.session_id))
        raise Mismatch("the totals differ")

ONCE = Invariant("one audit per session", Audited, lambda first, then: True, by="session_id")

sim = Simulation()
staff = AgentRegistry(sim, network=Network(sim, latency=0.1))
Coordinator(sim, staff).repeat([staff.register("ada").name], Audit("stock"), interval=3, timeout=1)
sim.run(until=5)
assert sim.recording.sessions["error"].to_list() == ["mismatch"] * 2
assert sim.recording.frame(Audited).height == 2
testing.judge(sim.recording, ONCE).check()
"""


def loaded(seed, service):
    """Return a simulation in which a custom service gets jobs of random sizes."""
    sim = Simulation(seed=seed)
    server, sizes = service(sim, "server"), sim.stream("sizes")
    Workload(sim, "jobs", poisson(0.8), lambda: server.request(sizes.expovariate(1)))
    return sim


def examples():
    """Yield the classes and the statements of each example that defines a component."""
    pages = ("guide/custom", "extending")
    blocks = (block for page in pages for block in blocks_of(page))
    texts = [block.text for block in blocks if block.language == "python"]
    for text in [*texts, FURTHER, DISCIPLINE, PROTOCOL]:
        statements = ast.parse(dedent(text)).body
        classes = [each.name for each in statements if isinstance(each, ast.ClassDef)]
        is_component = classes and "ServiceSummary" not in text  # that is named after its service
        if is_component and ("Simulation" in text or classes[-1] in RUNS):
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
