"""A model function with requests and sessions: its replay, impact, plot and report."""

from foundation_lab import Backend, Outage, Simulation, Window, Workload, analytics, inject, lab, poisson
from foundation_lab.agents import AgentRegistry, PeerSession


def probe(agent):
    while True:
        session = PeerSession(agent, "probe")
        yield 0.7
        session.complete("alive")


def shop(seed=1, outage=4):
    sim = Simulation(seed, name="shop")
    db = Backend(sim, "db", concurrency=4, service_time=0.05)
    Workload(sim, "web", poisson(rate=10), db.request)
    inject(sim, db, Outage(), when=Window(start=8, duration=outage))
    AgentRegistry(sim).register("prober", main=probe)
    return sim


run = lab.run(shop, until="30s")
assert (run.work("sessions").height, run.open_sessions.height) == (42, 1)
shorter = lab.run(run, overrides={"outage": 1})
assert shorter.requests.filter(outcome="ok").height > run.requests.filter(outcome="ok").height
assert lab.reproduce(shorter).identical

impact = lab.impact(run, work="requests").frame
columns = "fault kind service times start end recovered extra_failures extra_wait extra_unfinished is_clear work"
assert set(impact.columns) >= set(columns.split())
assert impact.height == 1
assert 11 < impact["recovered"][0] < 15
assert lab.plot(analytics.percentiles(run.requests)).data
assert "An outage" in lab.report(run, "shop.html", title="An outage").read_text(encoding="utf-8")
