"""Models with even arrivals and constant service times, whose answers follow from arithmetic."""

from functools import partial

import foundation_lab as fl
from foundation_lab import lab, testing
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network


def swept(model, *faults, **options):
    """Return a fault sweep of 60 s, whose faults start at 10 s."""
    defaults = {"until": 60, "seeds": 1, "workers": 0, "progress": False}
    return lab.fault_sweep(model, faults=faults or None, **defaults | options)


def answers(found):
    return found.frame.select("target", "verdict", "breaks_at", "stays_down_at").rows()


def gate_of(found, row=0, **names):
    """Return the verdicts of a row's test, in which `names` stand for the model."""
    imports, _, call = found.frame["test"][row].partition("assert ")
    scope = {}
    exec(imports, scope)
    call = call.removesuffix(")").rstrip(",\n")
    return eval(f"{call}, workers=0, progress=False)", scope | names)


def kiosk(seed=1, *, timeout=None, service_time=0.01, objectives=None, until_time=None):
    """Of 5 calls per second, each lost one keeps one of two workers, unless it times out."""
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", service_time=service_time)
    api = fl.Server(sim, "api", workers=2 if service_time < 0.1 else None)
    query = partial(fl.Timeout(sim, "timeout", timeout).call, db.request) if timeout else db.request

    @api.endpoint
    def page(call):
        yield from query()

    web = fl.Workload(sim, "web", fl.constant_rate(5), page)
    if until_time:
        sim.call_at(until_time, web.stop)
    fl.inject(sim, db, fl.Outage(), when=fl.Window(start=1, duration=4))  # must be left out
    if objectives:
        sim.add_objectives(**objectives)
    return sim


def shop(seed=1, *, lost_share=0, sending=0.02, objectives=None):
    """Orders succeed without `mail`, but 5 of their 300 receipts are lost in each second."""
    sim = fl.Simulation(seed)
    mail = fl.Backend(sim, "mail", service_time=sending, error_rate=lost_share, concurrency=9)
    outbox = fl.Queue(sim, "outbox", max_deliveries=1)
    fl.Consumer(sim, "sender", outbox, lambda message: mail.request(), concurrency=9)
    fl.Workload(sim, "orders", fl.constant_rate(5), lambda: outbox.publish("receipt"))
    if objectives:
        sim.add_objectives(**objectives)
    return sim


def uploads(seed=1):
    """At 5 messages/s, 50 places absorb 10 s. With seed 2 there are 25, which absorb 5 s."""
    sim = fl.Simulation(seed)
    disk = fl.Backend(sim, "disk", service_time=0.02)
    jobs = fl.Queue(sim, "jobs", capacity=25 if seed == 2 else 50)
    fl.Consumer(sim, "worker", jobs, lambda message: disk.request())
    fl.Workload(sim, "web", fl.constant_rate(5), lambda: jobs.publish("file"))
    return sim


def panel(seed=1):
    """Three voters can lose any one member, but no two."""
    sim = fl.Simulation(seed)
    agents = AgentRegistry(sim, network=Network(sim, latency=0.02))
    names = [agents.register(name).name for name in "abc"]
    Coordinator(sim, agents).repeat(names, MajorityVote("Ship?", ["yes"]), interval=1, timeout=0.4)
    return sim


def bank(seed=1, *, patience=3, raises=False):
    """A charge that takes too long is repeated, although the first attempt still goes through."""
    sim = fl.Simulation(seed)
    ledger = fl.Backend(sim, "ledger", concurrency=50, service_time=0.01)

    def pay():
        first = sim.process(ledger.request())
        yield first | sim.timeout(patience)
        if not first.triggered:
            if raises:
                raise KeyError("receipt")
            sim.telemetry.emit("bank.charged_twice")
            yield first

    fl.Workload(sim, "web", fl.constant_rate(2), pay)
    testing.monitor(sim, testing.never("bank.charged_twice")).attach()
    return sim
