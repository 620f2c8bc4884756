"""Every kind of run gets a true explanation, or one that says what is unknown."""

import gc
from contextlib import suppress
from itertools import count

import pytest

from foundation_lab import (
    Backend,
    Consumer,
    Crash,
    Outage,
    Queue,
    ServiceError,
    Simulation,
    SlowDown,
    Workload,
    constant_rate,
    lab,
    telemetry,
    testing,
)
from foundation_lab.agents import AgentRegistry
from foundation_lab.errors import DoubtfulRuntimeWarning, SimulationFailed
from tests.experiments.explain.models import (
    CRASH,
    LOST_REPLY,
    ONCE,
    charged_twice,
    payments,
    quiet_run,
)


def assert_is_only_recorded(explanation, reason):
    assert explanation.faults is None
    assert explanation.headline == "`charged once` is violated at 3.550 s."
    assert "changes" not in explanation.frame["event"]
    assert explanation.frame.filter(event="card.charged", detail="order=3").height == 2
    (caution,) = explanation.cautions
    assert "the needed faults are unknown" in caution
    assert reason in caution


def test_a_run_without_a_violation_has_nothing_to_explain():
    explanation = lab.explain(quiet_run(payments, LOST_REPLY, CRASH, overrides={"store": "disk"}))

    assert explanation.headline == "There is nothing to explain: no monitor reported a violation."
    assert (explanation.rule, explanation.faults, explanation.frame.height) == (None, [], 0)
    assert explanation.plot() is not None


def test_a_recording_without_verdicts_is_not_said_to_keep_its_rules():
    sim = lab.build(payments, inject=[LOST_REPLY, CRASH])
    sim.run(until=6)

    explanation = lab.explain(sim.recording)

    assert "no result of a monitor" in explanation.headline
    assert "at the end of `lab.run`" in str(explanation)
    del sim, explanation
    with pytest.warns(DoubtfulRuntimeWarning, match="never checked"):
        gc.collect()


def test_a_saved_run_is_replayed_with_its_model(tmp_path):
    path = charged_twice().save(tmp_path / "run")

    assert lab.explain(path, payments).frame.equals(lab.explain(charged_twice()).frame)
    assert lab.explain(lab.load(path, payments)).faults == [LOST_REPLY, CRASH]


def test_a_saved_run_without_its_model_shows_what_was_recorded(tmp_path):
    run = lab.load(charged_twice().save(tmp_path / "run"))
    assert_is_only_recorded(lab.explain(run), "model=payments")


def test_a_model_that_does_not_repeat_itself_shows_what_was_recorded():
    calls = count()

    def model(seed=1):
        sim = payments(seed)
        sim.telemetry.emit("model.built", call=next(calls))
        return sim

    explanation = lab.explain(quiet_run(model, LOST_REPLY, CRASH))
    assert_is_only_recorded(explanation, "its rerun has other events")


def test_another_result_is_refused():
    with pytest.raises(TypeError, match="recording"):
        lab.explain(lab.percentiles(charged_twice()))


def shop_with_retries(seed=1):
    sim = Simulation(seed)
    db = Backend(sim, "db", service_time=0.1)
    orders = count(1)

    def order():
        number = next(orders)
        for _ in range(2):
            telemetry.emit("card.charged", order=number)
            try:
                return (yield from db.request())
            except ServiceError:
                yield 0.2

    Workload(sim, "web", constant_rate(1), order)
    once = telemetry.Invariant("charged once", "card.charged", lambda a, b: True, by="order")
    testing.monitor(sim, once).attach()
    return sim


def test_a_model_of_services_is_explained_by_its_events():
    outage = Outage(service="db", start=3.9, duration=0.2)
    bystander = SlowDown(service="db", start=1, duration=1, factor=2)

    explanation = lab.explain(quiet_run(shop_with_retries, bystander, outage))

    assert explanation.faults == [outage]
    assert explanation.frame.filter(event="card.charged", detail="order=4").height == 2
    assert explanation.frame.filter(event="fault")["agent"].to_list() == ["db"]
    assert explanation.plot().data


def test_the_events_of_a_queue_are_those_of_the_queue_or_its_consumer():
    def model(seed=1):
        def ship(message):
            telemetry.emit("parcel.shipped")
            yield 0.5

        sim = Simulation(seed)
        orders = Queue(sim, "orders")
        Consumer(sim, "shipper", orders, ship)
        Workload(sim, "web", constant_rate(1), lambda: orders.publish("book"))
        apart = telemetry.Invariant(
            "apart", "parcel.shipped", lambda a, b: b.time - a.time < 0.9, consecutive=True
        )
        testing.monitor(sim, apart).attach()
        return sim

    frame = lab.explain(quiet_run(model, Crash(service="shipper", start=1.1, duration=0.1))).frame

    assert set(frame.filter(event="queue.delivered")["agent"]) == {"shipper"}
    assert frame.filter(event="queue.redelivered")["agent"].to_list() == ["orders"]
    assert "None" not in " ".join(frame["detail"])


def test_the_services_that_an_agent_calls_are_part_of_its_story():
    def outbox(seed=1):
        def relay(agent):
            while True:
                yield 1
                yield from orders.publish(agent.disk.setdefault("next", 1))
                with suppress(ServiceError):
                    yield from db.request()
                    agent.disk["next"] += 1

        def charge(job):
            yield 0.02
            telemetry.emit("card.charged", order=job.body)

        sim = Simulation(seed)
        orders, db = Queue(sim, "orders"), Backend(sim, "db", service_time=0.1)
        AgentRegistry(sim).register("relay", main=relay)
        Consumer(sim, "bank", orders, charge)
        testing.monitor(sim, ONCE).attach()
        return sim

    frame = lab.explain(quiet_run(outbox, Crash(service="db", start=1.05, duration=0.1))).frame

    events = frame.filter(agent="relay")["event"].to_list()
    assert events.count("queue.published") == 2
    assert "outcome='error'" in frame.filter(event="backend.served")["detail"].item()


def test_a_missing_response_is_violated_when_it_was_due():
    def model(seed=1):
        sim = Simulation(seed)

        def work(agent):
            yield 1
            if "begun" not in agent.disk:
                agent.disk["begun"] = agent.ram["busy"] = True
                telemetry.emit("job.begun")
                yield 1
                telemetry.emit("job.done")

        AgentRegistry(sim).register("worker", main=work)
        testing.monitor(sim, testing.leads_to("job.begun", "job.done", within=2)).attach()
        return sim

    crash = Crash(service="worker", start=1.5, duration=0.1)
    explanation = lab.explain(quiet_run(model, crash))

    assert explanation.faults == [crash]
    assert explanation.frame["time", "event"].row(-1) == (3, "violation")
    assert explanation.frame.filter(event="crashes")["detail"].item() == "ram.busy lost (was True)"


def test_an_exception_is_explained_like_a_violation():
    def model(seed=1):
        sim = Simulation(seed)
        desk = AgentRegistry(sim).register("desk", behaviour=lambda agent, message: None)
        desk.ram["key"] = 1

        def audit():
            yield 3
            desk.ram["key"]

        sim.process(audit())
        return sim

    crash = Crash(service="desk", start=1, duration=0.1)
    with pytest.raises(SimulationFailed) as raised:
        quiet_run(model, crash)
    explanation = lab.explain(raised.value)

    assert (explanation.rule, explanation.faults) == ("KeyError", [crash])
    assert explanation.frame["time", "event"].row(-1) == (3, "exception")
    assert explanation.frame.filter(event="crashes")["detail"].item() == "ram.key lost (was 1)"


def test_a_row_of_a_fault_sweep_is_explained():
    found = lab.fault_sweep(payments, until=6, schedules=60, workers=0)

    explanation = lab.explain(found.recording(0))

    assert explanation.faults == found.schedule(0)
    assert "ram.paid" in " ".join(explanation.frame.filter(event="crashes")["detail"])


def failure_of(model, *faults):
    with pytest.raises(SimulationFailed) as raised:
        quiet_run(model, *faults)
    return raised.value.recording


def test_an_exception_is_not_blamed_on_whoever_acted_last():
    def model(seed=1):
        def count(agent):
            yield 1
            agent.ram["count"] = 0
            if agent.name == "culprit":
                raise ValueError("The count is 0.")

        sim = Simulation(seed)
        registry = AgentRegistry(sim)
        for name in ("culprit", "bystander"):
            registry.register(name, main=count)
        return sim

    frame = lab.explain(failure_of(model)).frame

    assert frame["agent", "event"].row(-1) == ("", "exception")
    assert frame.filter(agent="culprit")["detail"].to_list() == ["ram.count=0"]


@pytest.mark.parametrize("suffix", ["html", "md", "pdf"])
def test_an_exception_before_any_event_has_a_plot_and_reports(suffix, tmp_path):
    def model(seed=1):
        def fail():
            yield 1
            raise ValueError("no stock")

        sim = Simulation(seed)
        sim.process(fail())
        return sim

    run = failure_of(model)
    explanation = lab.explain(run)

    assert explanation.plot().layout.annotations[-1].text == "exception: ValueError: no stock"
    assert explanation.report(tmp_path / f"story.{suffix}").stat().st_size
    assert lab.report(run, tmp_path / f"run.{suffix}").stat().st_size
