"""Small teams of agents for each protocol, whose fate a test can predict."""

from foundation_lab import Backend, Crash, Partition, Simulation, Window, Workload, inject, poisson
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.agents.protocols import Auction, ContractNet, Election, Gossip, TwoPhaseCommit

NAMES = ["ada", "bela", "chen", "dora", "emil"]


def team(*, seed=1, loss=0.0, latency=0.02, **options):
    sim = Simulation(seed=seed)
    registry = AgentRegistry(sim, network=Network(sim, latency=latency, loss=loss))
    return sim, registry, [registry.register(name, **options) for name in NAMES]


def unanimous(**options):
    return MajorityVote("buy?", ["yes", "no"], ballot=lambda agent: "yes", **options)


def votes(*, until=299, with_requests=False, **options):
    """Return a simulation in which five agents have voted every five seconds, and the sessions."""
    sim, registry, _ = team(**options)
    coordinator, sessions = Coordinator(sim, registry), []
    for start in range(0, until, 5):
        sim.call_at(
            start, lambda: sessions.append(coordinator.coordinate(NAMES, unanimous(), timeout=2))
        )
    if with_requests:
        Workload(sim, "readers", poisson(rate=1), Backend(sim, "db", service_time=0.05).request)
    sim.run(until=until)
    return sim, sessions


def auctions():
    """A vase is sold, nobody gets the offer of a lamp, and the lamp is sold at the second try."""
    auction = Auction(lambda agent, item: len(agent.name), deadline=1)
    sim, registry, (seller, *_) = team(behaviour=auction.handle)
    for name in NAMES[1:]:
        inject(
            sim, registry.network.link("ada", name), Partition(), when=Window(start=9, duration=2)
        )
    for start, item in ((0, 'a "vase"'), (10, "lamp"), (20, "lamp")):
        sim.call_at(start, lambda item=item: auction.offer(seller, item))
    sim.run(until=30)
    return sim.recording


def contracts():
    net = ContractNet(NAMES[1:], lambda agent, task: None if task == "fly" else len(agent.name))
    sim, _, (manager, *_) = team(behaviour=net.handle)
    for start, task in ((0, "dig"), (10, "fly"), (29.99, "swim")):
        sim.call_at(start, lambda task=task: net.announce(manager, task))
    sim.run(until=30)
    return sim.recording


def transactions():
    commit = TwoPhaseCommit(NAMES[1:], timeout=1)
    sim, _, agents = team(behaviour=commit.handle, on_start=commit.start)
    inject(sim, agents[2], Crash(start=5, down_for=10))
    for start, name in ((1, "t1"), (10, "t2")):
        sim.call_at(start, lambda name=name: commit.begin(agents[0], name))
    sim.run(until=30)
    return sim.recording


def elections():
    election = Election(NAMES, heartbeat=0.1)
    sim, _, _ = team(latency=0.002, behaviour=election.handle, on_start=election.start)
    sim.run(until=1)
    return sim.recording


def rumours():
    gossip = Gossip(fanout=4, rounds=1)
    sim, _, agents = team(behaviour=gossip.handle)
    inject(sim, agents[4], Crash(start=5))
    for start, rumour in ((0, "rain"), (10, "snow")):
        sim.call_at(start, lambda rumour=rumour: gossip.tell(agents[0], rumour))
    sim.run(until=30)
    return sim.recording
