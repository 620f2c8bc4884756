"""A request waits for a session of agents, and the shipped model that does so runs."""

from foundation_lab import Simulation, lab
from foundation_lab.agents import AgentRegistry, ContractNet, Network

sim = Simulation(seed=1, clocks="present")
registry = AgentRegistry(sim, network=Network(sim, latency=0.25))
prices = {"van": 7, "bike": 4}
net = ContractNet(prices, bid=lambda agent, task: prices[agent.name])
hub, *_ = [registry.register(name, behaviour=net.handle) for name in ("hub", *prices)]
couriers = []


def dispatch():
    couriers.append((yield from net.announce(hub, "first")))
    couriers.append((yield from net.announce(hub, "second").wait(timeout="2s")))


sim.process(dispatch())
sim.run()
assert couriers == ["bike", "bike"]

run = lab.run("food_delivery", until=10)
assert len(run.sessions) > 0
assert run.work("dispatch_jobs")["wait"].min() >= 0
