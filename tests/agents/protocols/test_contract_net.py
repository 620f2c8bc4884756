from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from foundation_lab.agents import AgentRegistry, Network
from foundation_lab.agents.protocols import ONE_CONTRACTOR, Awarded, ContractNet
from foundation_lab.analytics import messages
from foundation_lab.faults import Latency, Window, inject
from foundation_lab.simulation.engine import Simulation
from foundation_lab.testing import judge

if TYPE_CHECKING:
    from foundation_lab.agents import Agent

PRICES = {"ada": 5.0, "bela": 3.0, "chen": 4.0, "dora": 9.0, "emil": 7.0}


class EveryBidCounts(ContractNet):
    """Awards the task again when a bid comes after the deadline."""

    def is_open(self, manager: Agent, task: str) -> bool:
        return True


def run(net: ContractNet, *, late: str = "") -> Simulation:
    sim = Simulation(seed=1)
    network = Network(sim, latency=0.1)
    registry = AgentRegistry(sim, network=network)
    manager = registry.register("manager", behaviour=net.handle)
    for name in PRICES:
        registry.register(name, behaviour=net.handle, think_time=2)
    if late:
        inject(
            sim, network.link(late, "manager"), Latency(delay=2), when=Window(start=0, duration=1)
        )
    net.announce(manager, "dig")
    sim.run()
    sim.check_invariants()
    return sim


@pytest.mark.parametrize(("proposals", "sent"), [(5, 16), (3, 14)])
def test_number_of_messages(proposals: int, sent: int) -> None:
    offers = dict(list(PRICES.items())[:proposals])
    sim = run(ContractNet(PRICES, lambda agent, _task: offers.get(agent.agent_id)))
    frame = messages(sim.recording)
    assert (frame.height, frame.filter(kind="propose").height) == (sent, proposals)
    assert sim.recording.frame(Awarded).select("contractor", "price").rows() == [("bela", 3.0)]
    assert frame.filter(kind="done")["sent"].item() == pytest.approx(2.3)


def test_the_best_of_the_bids_in_time_wins() -> None:
    def bid(agent: Agent, _task: str) -> float:
        return PRICES[agent.agent_id]

    sim = run(ContractNet(PRICES, bid), late="bela")
    assert sim.recording.frame(Awarded).select("time", "contractor").rows() == [(1.0, "chen")]
    judge(sim.recording, ONE_CONTRACTOR).check()
    broken = run(EveryBidCounts(PRICES, bid), late="bela")
    assert judge(broken.recording, ONE_CONTRACTOR).violated


def test_one_text_is_no_list_of_bidders() -> None:
    with pytest.raises(TypeError, match=r"bidders='abc'.* list of ids, such as \['abc'\]"):
        ContractNet("abc", lambda _agent, _task: 1.0)
    with pytest.raises(ValueError, match="unique ids"):
        ContractNet(["a", "a"], lambda _agent, _task: 1.0)
