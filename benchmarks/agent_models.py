"""Six models of agents; `agents_by_hand` has the same ones in plain SimPy.

Each function runs its model for about `size` messages, and returns the frame of those sent.
"""

# ruff: noqa: S311  (both versions of a model draw from generators with fixed seeds)

from __future__ import annotations

import random
from typing import TYPE_CHECKING, Any

from agents_by_hand import (
    HOP,
    LOSS,
    MEAN_LATENCY,
    PATIENCE,
    ROUNDS,
    VOTERS,
    WATCHERS,
    names_of,
    periods,
)

from foundation_lab import Latency, Simulation, TimedOut, exponential, inject, lab
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network, PeerSession
from foundation_lab.agents.protocols import Election, FailureDetector, Gossip

if TYPE_CHECKING:
    from collections.abc import Generator

    import polars as pl

    from foundation_lab.agents import Agent, Message


def ping_pong(size: int, *, has_slow_bystander: bool = False) -> pl.DataFrame:
    def hit(agent: Agent, message: Message) -> None:
        agent.send(message.sender, "ball", message.body + 1)

    registry = _registry()
    first, _, bystander = (registry.register(name, behaviour=hit) for name in "abc")
    if has_slow_bystander:
        inject(registry.sim, bystander, Latency(delay=1.0))
    first.send("b", "ball", 0)
    return _sent(registry, until=size * HOP)


def votes(size: int) -> pl.DataFrame:
    registry, times = _registry(), periods(size, 2 * len(VOTERS))
    for name in VOTERS:
        registry.register(name)
    vote = MajorityVote("go?", ["yes", "no"], ballot=lambda _agent: "yes")
    Coordinator(registry.sim, registry).repeat(VOTERS, vote, interval=1, timeout=0.5, times=times)
    return _sent(registry, until=times)


def heartbeats(size: int) -> pl.DataFrame:
    registry, detector = _registry(), FailureDetector(WATCHERS)
    for name in WATCHERS:
        registry.register(name, on_start=detector.start, behaviour=detector.handle)
    return _sent(registry, until=periods(size, len(WATCHERS) ** 2))


def election(size: int) -> pl.DataFrame:
    registry = _registry()
    raft = Election(
        PATIENCE, timeout=lambda agent: PATIENCE[agent.name], heartbeat=1 / 16, pre_vote=False
    )
    for name in PATIENCE:
        registry.register(name, on_start=raft.start, behaviour=raft.handle)
    return _sent(registry, until=periods(size, 16 * (len(PATIENCE) - 1)))


def probes(size: int, agents: int = 100, *, is_lossy: bool = False) -> pl.DataFrame:
    """A protocol of a user: every second, each agent asks a random other one, in a session."""

    def probe(agent: Agent) -> Generator[Any, Any, None]:
        luck = random.Random(agent.name)
        while True:
            yield 1.0
            session, other = PeerSession(agent, "probe"), luck.choice(agent.neighbours)
            try:
                yield from agent.request(other, timeout=0.25, session=session)
                session.complete()
            except TimedOut:
                session.fail("no_answer")

    def answer(agent: Agent, message: Message) -> None:
        agent.reply(message)

    registry = _registry(is_lossy=is_lossy)
    for name in names_of(agents):
        registry.register(name, main=probe, behaviour=answer)
    return _sent(registry, until=periods(size, 2 * agents) + 0.9)


def gossip(size: int) -> pl.DataFrame:
    registry, rules = _registry(is_lossy=True), Gossip(fanout=1, rounds=ROUNDS)
    names = names_of(max(2, size // ROUNDS))
    first, *_ = [registry.register(name, behaviour=rules.handle) for name in names]
    rules.tell(first, "news")
    return _sent(registry, until=100)


def _registry(*, is_lossy: bool = False) -> AgentRegistry:
    sim = Simulation(seed=1)
    latency, loss = (exponential(MEAN_LATENCY), LOSS) if is_lossy else (HOP, 0)
    return AgentRegistry(sim, network=Network(sim, latency=latency, loss=loss))


def _sent(registry: AgentRegistry, until: float) -> pl.DataFrame:
    """Run, build the frames that the log by hand holds, and return that of the sent messages."""
    run = lab.run(registry.sim, until=until, progress=False)
    run.frame(Network.MessageReceived)
    run.frame(Network.MessageHandled)
    return run.frame(Network.MessageSent)
