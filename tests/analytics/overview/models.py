"""Small models whose overviews can be worked out by hand, and one that has a bit of everything."""

import itertools
from functools import cache

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.documents.blocks import Section
from foundation_lab.documents.table import Table


def kiosk(seed=1, seconds=0.5, at_most=None, at_least=None):
    """A request starts at 0.25 s, 1.25 s and so on. Those from 10 s to 14 s fail at once."""
    sim = fl.Simulation(seed, name="kiosk")
    till = fl.Backend(sim, "till", service_time=seconds, concurrency=2)
    fl.Workload(sim, "web", fl.timestamps([n + 0.25 for n in range(40)]), till.request)
    fl.inject(sim, till, fl.Outage(), when=fl.Window(start=10, duration=4))
    if at_most or at_least:
        sim.add_objectives(at_most=at_most, at_least=at_least)
    return sim


def kiosk_run(until=20, **overrides):
    return lab.run(kiosk, until=until, overrides=overrides)


def of_durations(durations, *, until, gap=1):
    """Return a run without resources, whose requests start `gap` apart. A text is an error."""
    sim, pending = fl.Simulation(1), iter(durations)

    def serve():
        if isinstance(duration := next(pending), str):
            raise type(duration, (fl.BackendError,), {})
        yield duration

    fl.Workload(sim, "web", fl.timestamps([n * gap for n in range(len(durations))]), serve)
    return lab.run(sim, until=until)


def tenants(seed=1, count=3):
    """Each client has its own rate, and all share one resource."""
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", service_time=0.01, concurrency=50)
    for number in range(count):
        fl.Workload(sim, f"t{number:02}", fl.constant_rate(1 + number), db.request)
    return sim


class Labeller(fl.CustomService):
    def label(self):
        yield from self.work(0.02)


def depot(seed=1, packers=2):
    """Two clients, a queue, agents, a custom service and two overlapping faults."""
    sim, numbers = fl.Simulation(seed, name="depot"), itertools.count()
    db = fl.Backend(sim, "db", service_time=fl.exponential(mean=0.05), concurrency=2)
    printer = fl.Backend(sim, "printer", service_time=fl.exponential(mean=0.3), concurrency=4)
    parcels, labeller = fl.Queue(sim, "parcels"), Labeller(sim, "labeller")

    def order():
        yield from db.request()
        yield from parcels.publish(next(numbers))

    def pack(message):
        yield from labeller.label()
        yield from printer.request()

    fl.Workload(sim, "orders", fl.poisson(3), order)
    fl.Workload(sim, "lookups", fl.poisson(8), db.request)
    fl.Consumer(sim, "packer", parcels, pack, concurrency=packers)
    agents = AgentRegistry(sim, network=Network(sim, latency=0.01))
    for name in "abc":
        agents.register(name)
    Coordinator(sim, agents).repeat(
        list("abc"), MajorityVote("go?", ["yes"]), interval=2, timeout=1
    )
    fl.inject(sim, db, fl.ErrorRate(rate=0.4), when=fl.Window(start=20, duration=15))
    fl.inject(sim, printer, fl.SlowDown(factor=6), when=fl.Window(start=30, duration=25))
    sim.add_objectives(
        at_most={"lookups.error_rate": "1%", "orders.p99": "2s", "parcels.p95": "1s"}
    )
    return sim


@cache
def depot_run(**overrides):
    return lab.run(depot, until=60, overrides=overrides)


def values(overview, name, metric, run=None):
    """Return one series in the order of its windows."""
    rows = overview.series.filter(name=name, metric=metric)
    return (rows if run is None else rows.filter(run=run))["value"].to_list()


def tables_of(overview):
    """Return the tables that have rows, by the title of their section."""
    return {title: table for title, table in _tables_in(overview._blocks(), "") if len(table)}


def _tables_in(blocks, title):
    for block in blocks:
        if isinstance(block, Section):
            yield from _tables_in(block.blocks, block.title)
        elif isinstance(block, Table):
            yield title, block


def rows_of(overview, title=""):
    """Return the displayed rows of a table, as dicts of text with ordinary spaces."""
    grid = tables_of(overview)[title].layout()
    rows = ([cell.replace("\xa0", " ") for cell in row] for row in grid.rows)
    return [dict(zip(grid.headings, row, strict=True)) for row in rows]
