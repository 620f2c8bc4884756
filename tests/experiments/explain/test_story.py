"""`lab.explain` names the faults that a violation needs, and the steps that led to it."""

import pytest

from foundation_lab import Crash, Partition, Simulation, inject, lab, telemetry, testing
from foundation_lab.agents import AgentRegistry
from foundation_lab.errors import UnknownName
from tests.experiments.explain.models import (
    BYSTANDER,
    CRASH,
    LOST_REPLY,
    charged_twice,
    payments,
    quiet_run,
)


@pytest.fixture(scope="module")
def explanation():
    return lab.explain(charged_twice())


def steps(frame):
    return frame.select("agent", "event", "detail").rows()


def registry_of(sim):
    return next(each for each in sim.components.values() if isinstance(each, AgentRegistry))


def test_it_names_the_needed_faults_and_no_bystander(explanation):
    assert explanation.faults == [LOST_REPLY, CRASH]
    assert explanation.rule == "charged once"
    assert explanation.headline == (
        "`charged once` is violated at 3.550 s. Of 3 faults, `shop | bank` partition at 3.06 s and "
        "`bank` crashing at 3.2 s suffice."
    )
    assert [each.value for each in explanation._card.figures] == ["3.550 s", "2"]
    assert explanation._title.startswith("payments")
    assert not explanation.cautions


def test_the_needed_faults_alone_break_the_rule(explanation):
    again = lab.explain(quiet_run(payments, *explanation.faults))
    assert again.headline.endswith("at 3.550 s. Without any one of them, it holds.")


def test_the_steps_show_the_bug_in_order(explanation):
    story = [
        ("bank", "receives", "pay 3 from shop"),
        ("bank", "changes", "ram.paid.3=True"),
        ("bank", "card.charged", "order=3"),
        ("shop", "misses", "reply 'ok' from bank (partition)"),
        ("bank", "fault", "crash for 100 ms"),
        ("bank", "restarts", ""),
        ("bank", "receives", "pay 3 from shop"),
        ("bank", "card.charged", "order=3"),
        ("bank", "violation", "charged once"),
    ]
    remaining = iter(steps(explanation.frame))
    assert [step for step in story if step not in remaining] == []
    assert "ram.paid.3 lost (was True)" in explanation.frame.filter(event="crashes")["detail"][0]
    assert explanation.frame["time"].is_sorted()
    assert explanation.frame["time"][-1] == pytest.approx(3.55)


def test_a_long_history_gives_a_short_story():
    late = 300 * 1.02  # an order takes 1.02 s
    faults = [
        Partition(groups=LOST_REPLY.groups, start=LOST_REPLY.start + late, duration=0.1),
        Crash(service="bank", start=CRASH.start + late, duration=0.1),
    ]
    explanation = lab.explain(quiet_run(payments, *faults, until=320))

    assert explanation.frame.height < 40
    assert explanation.history.height > 1000
    assert "ram.paid.303 lost" in explanation.frame.filter(event="crashes")["detail"].item()
    assert steps(explanation.frame).count(("bank", "card.charged", "order=303")) == 2


def test_of_two_faults_that_each_suffice_one_is_needed():
    second = Crash(service="bank", start=3.35, duration=0.1)
    faults = lab.explain(quiet_run(payments, LOST_REPLY, CRASH, second)).faults
    assert faults in ([LOST_REPLY, CRASH], [LOST_REPLY, second])


def test_faults_that_the_model_injects_are_returned_as_inject_takes_them():
    def model(seed=1):
        sim = payments(seed)
        registry = registry_of(sim)
        inject(sim, registry.network, LOST_REPLY)
        inject(sim, registry.get("bank"), [BYSTANDER, CRASH])
        return sim

    faults = lab.explain(quiet_run(model)).faults

    assert [type(each) for each in faults] == [Partition, Crash]
    assert quiet_run(payments, *faults).facts.defects


def two_rules(seed=1):
    sim = Simulation(seed)

    def count(agent):
        for name in ("early", "early", "late", "late"):
            yield 1
            agent.ram["last"] = name
            telemetry.emit(f"desk.{name}")

    AgentRegistry(sim).register("desk", main=count)
    rules = [telemetry.Invariant(n, f"desk.{n}", lambda a, b: True) for n in ("late", "early")]
    testing.monitor(sim, *rules).attach()
    return sim


def test_the_first_violation_is_explained_unless_another_is_named():
    run = quiet_run(two_rules)

    assert lab.explain(run).rule == "early"
    assert "also broke `late`" in str(lab.explain(run))
    assert lab.explain(run, rule="late").frame["time"][-1] == 4
    with pytest.raises(UnknownName, match="late"):
        lab.explain(run, rule="lat")


def test_a_violation_may_need_no_fault():
    explanation = lab.explain(quiet_run(two_rules, Crash(service="desk", start=5, duration=0.1)))
    assert explanation.faults == []
    assert explanation.headline.endswith("also happens without any fault.")


def test_among_many_agents_those_of_the_violation_are_watched():
    def chatter(agent):
        while True:
            yield 0.5
            agent.ram["ticks"] = agent.ram.get("ticks", 0) + 1

    def crowd(seed=1):
        sim = payments(seed)
        for number in range(50):
            registry_of(sim).register(f"idler{number}", main=chatter)
        return sim

    frame = lab.explain(quiet_run(crowd, LOST_REPLY, CRASH)).frame

    assert frame.equals(lab.explain(charged_twice()).frame)


def test_only_the_end_of_a_very_long_run_is_searched(monkeypatch):
    monkeypatch.setattr("foundation_lab.experiments.explain.api._MOST_EVENTS", 8)

    explanation = lab.explain(charged_twice())

    assert explanation.faults == [LOST_REPLY, CRASH]
    assert steps(explanation.frame).count(("bank", "card.charged", "order=3")) == 2
    assert explanation.frame.filter(event="fault").height == 2
    assert "last 8 events" in explanation.cautions[0]
