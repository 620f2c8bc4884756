"""Of a long history, a story keeps the steps that the violating one may depend on."""

import pytest

from foundation_lab import Crash, Simulation, lab, telemetry, testing
from foundation_lab.agents import AgentRegistry, Network
from foundation_lab.errors import SimulationFailed
from tests.experiments.explain.models import quiet_run

NEVER = testing.never("desk.broke")


def office(rule=NEVER, behaviour=lambda agent, message: None, **mains):
    """Return a model with an agent for each main function."""

    def model(seed=1):
        sim = Simulation(seed)
        registry = AgentRegistry(sim, network=Network(sim, latency=0.01))
        for name, main in mains.items():
            registry.register(name, main=main, behaviour=behaviour)
        testing.monitor(sim, rule).attach()
        return sim

    return model


def details(model, *faults):
    return lab.explain(quiet_run(model, *faults)).frame["detail"].to_list()


def break_late(desk):
    yield 5
    telemetry.emit("desk.broke")


def change_early(agent):
    yield 1
    agent.ram["open"] = True


def test_an_old_change_of_the_agent_is_a_cause_but_not_that_of_another():
    def main(desk):
        yield 1
        desk.disk["limit"] = 3
        yield 3
        telemetry.emit("desk.broke")

    assert details(office(desk=main, other=change_early))[:-2] == ["disk.limit=3"]


def test_a_message_without_effect_is_shown_once():
    def beat(agent):
        agent.send("desk", "warning")
        while True:
            yield 0.3
            agent.send("desk", "heartbeat")

    def answer(agent, message):
        if message.type == "ask":
            agent.reply(message)

    def main(desk):
        yield 0.905  # a heartbeat arrives between the question and its answer
        yield from desk.request("clerk", type="ask")
        telemetry.emit("desk.broke")

    shown = details(office(behaviour=answer, desk=main, peer=beat, clerk=None))

    assert "warning from peer" in shown
    assert shown.count("heartbeat from peer") == 1


def test_an_exception_is_preceded_by_the_steps_of_its_instant():
    def fail(desk):
        yield 1
        desk.ram["stock"] = 0
        raise ValueError("no stock")

    def idle(agent):
        agent.ram["is_idle"] = True

    with pytest.raises(SimulationFailed) as raised:
        quiet_run(office(desk=fail, other=change_early, idler=idle))

    shown = lab.explain(raised.value).frame["detail"].to_list()
    assert shown == ["ram.stock=0", "ram.open=True", "ValueError: no stock"]


def test_an_event_that_never_came_is_explained_by_the_last_step_of_each_agent():
    model = office(
        testing.eventually("desk.closed", within=3), desk=change_early, other=change_early
    )
    assert details(model)[:-1] == ["ram.open=True", "ram.open=True"]


@pytest.mark.parametrize("faults", [[], [Crash(service="desk", start=2.5, duration=0.1)]])
def test_a_message_that_waited_comes_after_the_work_on_the_one_before(faults):
    def send(peer):
        peer.send("desk", "job", 1)
        peer.send("desk", "job", 2)

    def work(desk, message):
        desk.disk["begun"] = message.body
        yield 2
        desk.disk["ended"] = message.body

    run = quiet_run(office(behaviour=work, desk=None, peer=send, auditor=break_late), *faults)

    assert lab.explain(run).history["detail"].to_list()[:5] == [
        "job 1 from peer",
        "disk.begun=1",
        "disk.ended=1",
        "job 2 from peer",
        "disk.begun=2",
    ]
