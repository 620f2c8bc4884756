"""A protocol whose poll has no body, and whose result is a number."""

from foundation_lab import Simulation
from foundation_lab.agents import AgentRegistry, Coordinator, Network, Poll


class Census:
    name = "census"

    def run(self, session):
        poll = Poll(session, "count", "answer")
        poll.ask()
        while len(poll.answers) < len(session.participants):
            yield from poll.next_answer()
        return sum(poll.answers.values())

    def answer(self, session, agent, message):
        session.reply(agent, "answer", len(agent.network.sample_neighbours(agent.name, 2, sim.stream("peers"))))


sim = Simulation(seed=1)
registry = AgentRegistry(sim, network=Network(sim, latency=0.01))
names = [registry.register(name).name for name in "abcd"]
Coordinator(sim, registry).repeat(names, Census(), interval=5, timeout=2, times=1)
sim.run()
assert sim.recording.sessions["result"].to_list() == ["8"]
