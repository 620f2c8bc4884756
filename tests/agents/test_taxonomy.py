from __future__ import annotations

from functools import partial

from foundation_lab.agents import (
    AgentRegistry,
    Coordinator,
    MajorityVote,
    Network,
    PeerSession,
    SignalBus,
)
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry import catalogue

FAMILIES = ("foundation.mabeam.", "foundation.signal.")


def test_every_agent_and_signal_event_is_emitted() -> None:
    sim = Simulation(seed=1)
    network = Network(sim, latency=0.1, duplication=0.5)
    registry = AgentRegistry(sim, network=network)
    for agent_id in ("a", "b", "c"):
        registry.register(agent_id, ["vote"], health_interval=5.0)
    network.lie("a", lambda _message: "no")
    handover = PeerSession(registry.get("a"), "handover")
    registry.get("b").send("c", "hello")
    handover.progress(1, 2)
    handover.complete("b")
    handover.complete("c")
    PeerSession(registry.get("a"), "handover", timeout=1)
    bus = SignalBus(sim)
    bus.subscribe(registry.get("a"), "ping", lambda _signal: None)
    bus.publish("ping")
    coordinator = Coordinator(sim, registry)
    vote = MajorityVote("q", ["yes"])
    coordinator.repeat(["a", "b", "c"], vote, interval=10.0, timeout=5.0, times=2)
    coordinator.coordinate(["a", "b"], vote, timeout=5.0, wait_for_agents=True)
    sim.call_at(9.0, lambda: network.partition([["coordinator"], ["a", "b", "c"]]))
    for agent in registry:
        sim.call_at(30.0, partial(registry.unregister, agent.agent_id))
    sim.run()
    sim.check_invariants()
    wanted = {name for name in catalogue if name.startswith(FAMILIES)}
    assert len(wanted) >= 13
    assert wanted <= set(sim.recording.counts)
