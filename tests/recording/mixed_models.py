"""Short runs with agents, queues and custom events, and all that can be said about them."""

import warnings

import foundation_lab as fl
from foundation_lab import analytics, lab
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network, PeerSession
from tests.reporting.pages import render

UNTIL = 30


def _shop(sim, db, call):
    fl.Workload(sim, "web", fl.poisson(4), call)
    fl.inject(sim, db, fl.ErrorRate(rate=0.8), when=fl.Window(start=12, duration=6))
    return lab.run(sim, until=UNTIL)


def _db(sim):
    return fl.Backend(sim, "db", concurrency=2, service_time=fl.exponential(0.05))


def with_votes():
    sim = fl.Simulation(seed=1)
    db, agents = _db(sim), AgentRegistry(sim, network=Network(sim, latency=0.01))
    team = [agents.register(name).name for name in "abc"]
    Coordinator(sim, agents).repeat(team, MajorityVote("Go?", ["yes"]), interval=2, timeout=1)
    return _shop(sim, db, db.request)


def with_agents_that_call():
    def look_up(_agent, message):
        yield from fallback.call(db.request)
        message.session.complete()

    def ask(agent):
        while True:
            yield 3.0
            agent.send("clerk", "question", session=PeerSession(agent, "lookup"))

    sim = fl.Simulation(seed=1)
    db, agents = _db(sim), AgentRegistry(sim, network=Network(sim, latency=0.01))
    fallback = fl.Fallback(sim, "fallback", value=None)
    agents.register("clerk", behaviour=look_up)
    agents.register("visitor", main=ask)
    return _shop(sim, db, db.request)


def with_a_queue():
    sim = fl.Simulation(seed=1)
    db, jobs = _db(sim), fl.Queue(sim, "jobs", max_deliveries=2)
    fl.Consumer(sim, "workers", jobs, lambda _: db.request())
    return _shop(sim, db, lambda: jobs.publish("job"))


def with_custom_events():
    def buy():
        with sim.telemetry.span("checkout"):
            yield from db.request()
        sim.telemetry.emit("shop.sold", price=3.0, duration=0.5)

    sim = fl.Simulation(seed=1)
    db = _db(sim)
    return _shop(sim, db, buy)


MODELS = {
    each.__name__: each
    for each in (with_votes, with_agents_that_call, with_a_queue, with_custom_events)
}

ANALYSES = (
    lab.overview,
    lab.percentiles,
    lab.trends,
    lab.anomalies,
    lab.breakdown,
    lab.correlations,
)


def results_of(run):
    """Return the report, the notebook cell and the analyses of a run, as text and rows."""
    failed = run.frame("fault.struck")["sequence"][0]
    with warnings.catch_warnings(action="ignore"):
        tables = [
            *(analyse(run).frame for analyse in ANALYSES),
            analytics.causes(run, failed),
            analytics.effects(run, failed),
            analytics.affected(run, run, run.frame("fault.struck")["fault_id"][0]),
            analytics.messages(run),
        ]
        return [render(run), run._repr_html_(), *(repr(table.rows()) for table in tables)]
