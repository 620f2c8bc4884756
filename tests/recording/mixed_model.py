"""A small model with nested calls, a queue, voting agents and failures."""

import foundation_lab as fl
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network


def mixed(seed=1, keep="events"):
    sim = fl.Simulation(seed=seed, keep=keep)
    db = fl.Backend(sim, "db", concurrency=2, service_time=fl.exponential(0.05))
    pool, retry = fl.ConnectionManager(sim, "pool", size=1), fl.Retry(sim, "retry")
    jobs = fl.Queue(sim, "jobs", max_deliveries=2)
    fl.Consumer(sim, "workers", jobs, lambda _: db.request(), concurrency=2)
    fl.Workload(sim, "web", fl.poisson(10), lambda: retry.call(lambda: pool.call(db.request)))
    fl.Workload(sim, "cron", fl.poisson(10), lambda: jobs.publish("job"))
    fl.inject(sim, db, fl.ErrorRate(rate=0.5), when=fl.Window(start=1, duration=2))
    agents = AgentRegistry(sim, network=Network(sim, latency=0.02, loss=0.3))
    team, chair = [agents.register(name).name for name in "abc"], Coordinator(sim, agents)
    vote = MajorityVote("Deploy?", ["yes", "no"])
    fl.Workload(sim, "ops", fl.constant_rate(2), lambda: chair.coordinate(team, vote, timeout=0.3))
    return sim


def mixed_run():
    sim = mixed()
    sim.run(until=5)
    return sim.recording
