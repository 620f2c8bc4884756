"""Agents that meet every kind of network, message body and fault."""

from contextlib import suppress
from functools import partial

from foundation_lab import Crash, Latency, Pause, Simulation, TimedOut, Window, exponential, inject
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network, PeerSession

NAMES = ["ada", "bela", "chen"]
BODIES = [None, 7, 2.5, True, "hi", "é", "x" * 99, b"raw", ("a", 1), ([],), {"a": 1}, {"a": [1]}]
NETWORKS = [
    {"latency": 0.125},
    {"latency": 0.1, "duplication": 0.1},
    {"latency": 0, "graph": {"ada": ["bela", "chen"], "bela": ["ada"], "chen": ["bela"]}},
    {"latency": exponential(0.05), "loss": 0.1},
    {"latency": exponential(0.05), "fifo": True},
]


def busy_agents(**options):
    """Return a simulation and its registry. Something else goes wrong in each of the first 9 s."""
    sim = Simulation(seed=1)
    network = Network(sim, **options)
    registry = AgentRegistry(sim, network=network)
    ada, bela, chen = (
        registry.register(name, main=_ask, behaviour=_answer, node=node)
        for name, node in zip(NAMES, [None, None, "far"], strict=True)
    )
    vote = MajorityVote("go?", ["yes", "no"])
    Coordinator(sim, registry).repeat(NAMES, vote, interval=1, timeout=0.5)
    inject(sim, ada, Crash(start=1.3, down_for=0.5))
    inject(sim, bela, Pause(), when=Window(start=2, duration=0.7))
    inject(sim, chen, Latency(delay=0.1), when=Window(start=3, duration=0.7))
    inject(sim, network.link("ada", "bela"), Latency(delay=0.1), when=Window(start=4, duration=1))
    sim.call_at(5.05, partial(network.partition, [["ada"], ["bela", "chen"]]))
    sim.call_at(5.7, network.heal)
    sim.call_at(6, partial(setattr, network, "loss", 0.2))
    sim.call_at(7, sim.telemetry.disable)
    sim.call_at(7.5, sim.telemetry.enable)
    sim.call_at(8, partial(network.lie, "chen", lambda _message: "no"))
    return sim, registry


def outcomes():
    """Return a line with the counts and the digest of a run on each network."""
    lines = []
    for options in NETWORKS:
        sim, registry = busy_agents(**options)
        sim.run(until=12)
        sim.check_invariants()
        lines.append(f"{registry.network} {sim._queue.cancelled} {sim.recording.digest}")
    return lines


def _ask(agent):
    luck = agent.sim.stream(agent.name)
    while True:
        yield 0.25
        agent.broadcast("news", luck.choice(BODIES))
        session = PeerSession(agent, "question", timeout=0.25)
        with suppress(TimedOut):
            yield from agent.request(luck.choice(NAMES), timeout=0.25, session=session)
            session.complete()


def _answer(agent, message):
    agent.disk["seen"] = agent.disk.get("seen", 0) + 1
    note = partial(agent.sim.telemetry.emit, "busy.seen", text=repr(message), **agent.disk)
    agent.after(0.25, note).cancel()
    agent.after([0, 0.25, 1, "250ms"][agent.disk["seen"] % 4], note)
    if message.request_id:
        agent.reply(message)
