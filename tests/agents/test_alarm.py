"""The calls that an agent plans for later."""

from foundation_lab import Simulation
from foundation_lab.agents import AgentRegistry


def test_call_waits_for_the_end_of_a_pause_and_runs_as_a_daemon_of_its_agent():
    sim, seen = Simulation(), []
    ada = AgentRegistry(sim).register("ada")
    sim.run(until=1)
    ada.after(1, lambda: seen.append((sim.now, sim.active_process.name, sim.active_process.daemon)))
    ada.pause()
    sim.call_at(5, ada.resume)
    sim.run(until=9)
    assert seen == [(5, "ada", True)]
