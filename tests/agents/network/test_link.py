from __future__ import annotations

from contextlib import nullcontext
from typing import TYPE_CHECKING

import pytest

from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.agents.network.link import DirectedLink
from foundation_lab.distributions.compositions import Shifted
from foundation_lab.distributions.distribution import exponential, gamma, lognormal
from foundation_lab.errors import AgentsBusy, BackendError
from foundation_lab.simulation.engine import Simulation
from foundation_lab.simulation.randomness.streams import stream_seed

if TYPE_CHECKING:
    import random
    from collections.abc import Generator
    from typing import Any

    from foundation_lab.agents import Agent, Message
    from foundation_lab.distributions.distribution import Distribution


class Dice:
    """A distribution of a user, which needs more of a generator than `random`."""

    mean = 3.5

    def sample(self, stream: random.Random) -> float:
        return abs(stream.gauss(0, 0.1)) + stream.randint(1, 6) + stream.random()


DISTRIBUTIONS = [exponential(1), lognormal(1, 0.5), gamma(1, 0.5), Dice(), Shifted(1.0, Dice())]


@pytest.mark.parametrize("first", DISTRIBUTIONS)
@pytest.mark.parametrize("later", DISTRIBUTIONS)
def test_link_draws_what_its_streams_give(first: Distribution, later: Distribution) -> None:
    sim = Simulation(seed=1)
    link = DirectedLink(
        lambda purpose, sender, to: stream_seed(1, f"{purpose}.{sender}>{to}"), "a", "b"
    )
    latencies, losses = sim.stream("latency.a>b"), sim.stream("loss.a>b")
    for number in range(200):
        link.messages += 1
        distribution = first if number < 3 else later
        assert link.draw_latency(distribution) == distribution.sample(latencies)
        is_lost = losses.random() < 0.5
        if number % 7 > 2:  # the loss rate is 0 for the others
            assert link.happens("loss", 0.5) == is_lost


@pytest.mark.parametrize(("seed", "meets_busy_agents"), [(0, False), (1, True), (2, True)])
def test_messages_add_up_at_every_event(seed: int, *, meets_busy_agents: bool) -> None:
    sim = Simulation(seed=seed)
    network = Network(sim, latency=exponential(0.2), loss=0.1, duplication=0.2)
    registry = AgentRegistry(sim, network=network)
    draw = sim.stream("model")

    def work(agent: Agent, message: Message) -> Generator[Any, Any, None]:
        yield draw.expovariate(3.0)
        if draw.random() < 0.1:
            raise BackendError
        if message.request_id:
            agent.reply(message)
        elif draw.random() < 0.3:
            yield from agent.request("b", timeout=0.5, tries=2)

    names = list("abcde")
    for name in names:
        registry.register(name, behaviour=work, think_time=exponential(0.3))
    sim.telemetry.attach("invariants", "**", lambda _: sim.check_invariants(), on_error="raise")
    coordinator = Coordinator(sim, registry)
    vote = MajorityVote("q", ["yes", "no"], resend_interval=0.5)
    coordinator.repeat(names, vote, interval=2.0, timeout=1.5, times=6)

    def disturb() -> None:
        agent = registry.get(draw.choice(names))
        if agent.alive:
            draw.choice([agent.kill, agent.stop, lambda: agent.broadcast("job")])()
        elif agent.state in ("failed", "stopped"):
            agent.start()

    for step in range(40):
        sim.call_at(step * 0.3, disturb)
    sim.call_at(4.0, lambda: network.partition([["a", "b"], ["c", "d", "e"]]))
    sim.call_at(6.0, network.heal)
    sim.call_at(9.0, lambda: registry.unregister(names.pop()))
    with pytest.warns(AgentsBusy) if meets_busy_agents else nullcontext():
        sim.run()
    assert (network.in_flight, network.duplicated > 0, network.handled > 0) == (0, True, True)
