"""Models with even arrivals and constant service times, whose answers follow from arithmetic."""

from functools import partial

import foundation_lab as fl
from foundation_lab import lab, telemetry, testing
from foundation_lab.agents import AgentRegistry, Coordinator, Election, MajorityVote, Network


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


def counter(seed=1, *, is_closed=True):
    """Two users, or an open loop, send 20 requests per second."""
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", concurrency=4, service_time=0.02)
    if is_closed:
        fl.ClosedLoop(sim, "users", call=db.request, users=2, think_time=0.08)
    else:
        fl.Workload(sim, "users", fl.constant_rate(20), db.request)
    return sim


def raft(seed=1):
    """`a` wins the first election, and keeps its majority without either follower."""

    def patience(agent):
        if agent.name == "a" and sim.now < 1:
            return 0.3
        return sim.stream(agent.name).uniform(1, 2)

    sim = fl.Simulation(seed)
    agents = AgentRegistry(sim, network=Network(sim, latency=0.005))
    election = Election(["a", "b", "c"], timeout=patience, heartbeat=0.25)
    for name in "abc":
        agents.register(name, on_start=election.start, behaviour=election.handle)
    return sim


ONCE = telemetry.Invariant(
    "an order is charged once", "shop.charged", lambda a, b: True, by="order"
)


def till(seed=1, *, bug=False):
    """`shop` repeats an order until `bank` confirms it. With the bug, a restart wipes bank's list.

    To break it, a confirmation must get lost, and `bank` must restart before the order is repeated.
    """
    sim = fl.Simulation(seed)
    agents = AgentRegistry(sim, network=Network(sim, latency=fl.uniform(0.01, 0.03)))

    def sell(agent):
        while True:
            yield 0.3
            try:
                yield from agent.request("bank", agent.disk.get("sold", 0), type="pay", timeout=0.2)
            except fl.TimedOut:
                continue
            agent.disk["sold"] = agent.disk.get("sold", 0) + 1

    def charge(agent, message):
        charged = (agent.ram if bug else agent.disk).setdefault("charged", set())
        if message.body not in charged:
            charged.add(message.body)
            telemetry.emit("shop.charged", order=message.body)
        agent.reply(message, "paid")

    agents.register("shop", main=sell)
    agents.register("bank", behaviour=charge)
    testing.monitor(sim, ONCE).attach()
    return sim


def billing(seed=1, *, bug=False):
    """A job charges, and then mails a receipt. With the bug, only a cache knows of past charges.

    To break it, a job must fail after its charge, and the cache must be empty when it comes again.
    """
    sim = fl.Simulation(seed)
    ledger, mail = (fl.Backend(sim, name, service_time=0.02) for name in ("ledger", "mail"))
    seen, charged = fl.Cache(sim, "seen", ttl=999), set()
    jobs = fl.Queue(sim, "jobs", visibility_timeout=2, max_deliveries=99)
    orders = iter(range(10**6))

    def charge(order):
        yield from ledger.request()
        if bug or order not in charged:
            charged.add(order)
            telemetry.emit("shop.charged", order=order)

    def work(message):
        yield from seen.call(partial(charge, message.body), key=message.body)
        yield from mail.request()

    fl.Consumer(sim, "biller", jobs, work)
    fl.Workload(sim, "web", fl.constant_rate(2), lambda: jobs.publish(next(orders)))
    testing.monitor(sim, ONCE).attach()
    return sim


def roll_call(seed=1, *, raises=False):
    """`desk` numbers its calls in `ram`, and calls its guests in the order of a set."""
    guests = {f"guest {number}" for number in range(12)}

    def call(desk):
        while True:
            yield 1
            desk.ram["last"] = desk.ram.get("last", 0) + 1
            if raises and desk.ram["last"] < desk.disk.get("last", 0):
                raise KeyError("last")
            if raises:
                desk.disk["last"] = desk.ram["last"] + 1
            telemetry.emit("shop.charged", order=desk.ram["last"], guests=", ".join(guests))

    sim = fl.Simulation(seed)
    AgentRegistry(sim).register("desk", main=call)
    testing.monitor(sim, ONCE).attach()
    return sim
