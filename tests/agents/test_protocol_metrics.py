"""Protocols and queues have metrics of their own, and peer sessions work like a coordinator's."""

import polars as pl
import pytest

from foundation_lab import Backend, Consumer, Queue, Simulation, Workload, lab, poisson, testing
from foundation_lab.agents import (
    AgentRegistry,
    Coordinator,
    Gossip,
    MajorityVote,
    Network,
    PeerSession,
    TwoPhaseCommit,
)
from foundation_lab.reporting import summarise


def town(seed=1, fanout=2, loss=0.0, size=30, rumours=20):
    sim = Simulation(seed)
    registry = AgentRegistry(sim, network=Network(sim, latency=0.001, loss=loss))
    gossip = Gossip(fanout=fanout, rounds=1, interval=0.1)
    agents = [registry.register(f"a{n}", behaviour=gossip.handle) for n in range(size)]
    for n in range(rumours):
        sim.call_at(3 * n, lambda n=n: gossip.tell(agents[0], f"r{n}"))
    return sim


def observed(run, metric, **period):
    (verdict,) = summarise(run.with_objectives(at_least={metric: 0}, **period)).objectives
    return verdict.observed


@pytest.mark.parametrize("fanout", [2, 6])
def test_reach_and_messages_are_means_over_all_rumours(fanout):
    run = lab.run(town, until=60, overrides={"fanout": fanout})
    # Each informed agent sends one round, so the messages also count the agents reached.
    sent = run.counts["foundation.mabeam.coordination.message_sent"]
    assert observed(run, "gossip.messages_per_session") == pytest.approx(sent / 20)
    assert observed(run, "gossip.reach") == pytest.approx(sent / fanout / 20 / 30)
    first = run.sessions["messages"][0]
    assert observed(run, "messages_per_session", until=2.9) == first


def test_a_sweep_measures_them_by_name():
    metrics = ["gossip.reach", "gossip.messages_per_session"]
    results = lab.sweep(town, {"fanout": [2, 4]}, until=60, seeds=2, metrics=metrics, workers=0)
    assert results.summary("gossip.reach")["estimate"].to_list() == pytest.approx(
        [0.8, 0.98], abs=0.05
    )
    assert results.best("gossip.reach").settings[0] == {"fanout": 4}


def test_a_measure_of_the_user_keeps_the_name():
    def counted(seed):
        return {"reach": 40 + seed, "redelivered": 3}

    assert lab.gate(counted, at_least={"reach": 40}, at_most={"redelivered": 3}, workers=0)


def mail(seed=1):
    sim = Simulation(seed)
    smtp = Backend(sim, "smtp", service_time=0.05, concurrency=4, error_rate=0.2)
    letters, parcels = Queue(sim, "letters"), Queue(sim, "parcels")
    Consumer(sim, "postman", letters, lambda _: smtp.request())
    Consumer(sim, "driver", parcels, lambda _: None)
    Workload(sim, "web", poisson(4), lambda: letters.publish("letter"))
    Workload(sim, "shop", poisson(1), lambda: parcels.publish("parcel"))
    return sim


def test_redeliveries_can_be_limited():
    run = lab.run(mail, until=30)
    times = run.frame("queue.redelivered")["time"]
    counts = [observed(run, f"{name}.redelivered") for name in ("letters", "parcels")]
    assert counts == [len(times), 0]
    assert observed(run, "letters.redelivered", start=20) == (times >= 20).sum() > 0
    verdicts = [
        bool(lab.gate(mail, at_most={"letters.redelivered": most}, until=30, seeds=[1], workers=0))
        for most in (len(times), len(times) - 1)
    ]
    assert verdicts == [True, False]


def test_messages_that_a_resize_returns_are_no_redeliveries():
    sim = Simulation(1)
    letters = Queue(sim, "letters")
    postman = Consumer(sim, "postman", letters, lambda _: sim.sleep(1), concurrency=2, prefetch=6)
    for n in range(6):
        letters.offer(n)
    sim.call_at(0.5, lambda: postman.resize(1))
    run = lab.run(sim, until=10)
    assert (len(run.frame("queue.redelivered")), observed(run, "letters.redelivered")) == (4, 0)


@pytest.mark.parametrize("metric", ["web.redelivered", "letters.reach", "web.messages_per_session"])
def test_other_streams_lack_these_metrics(metric):
    with pytest.raises(ValueError, match=metric):
        observed(lab.run(mail, until=5), metric)


def desk(seed=1, *, has_clients=False):
    """A clerk asks a colleague, who looks the answer up; each way takes 50 ms."""
    sim = Simulation(seed)
    registry = AgentRegistry(sim, network=Network(sim, latency=0.05))
    files = Backend(sim, "files", service_time=0.3)

    def look_up(agent, message):
        yield from files.request()
        agent.reply(message)

    def ask(agent):
        while True:
            yield 1
            session = PeerSession(agent, "enquiry")
            yield from agent.request("colleague", timeout=1, session=session)
            session.complete("known")
            agent.send("doorman", "done")

    registry.register("colleague", behaviour=look_up)
    registry.register("doorman", behaviour=lambda *_: sim.sleep(0.5))
    registry.register("clerk", main=ask)
    if has_clients:
        Workload(sim, "web", poisson(1), Backend(sim, "db", service_time=0.01).request)
    return sim


@pytest.mark.parametrize("has_clients", [False, True])
def test_a_breakdown_takes_peer_sessions(has_clients):
    run = lab.run(desk, until=20, overrides={"has_clients": has_clients})
    stages = lab.breakdown(run, stream="enquiry").frame
    assert stages["typical"].sum() == pytest.approx(0.4)
    assert "doorman" not in stages["stage"]
    assert {*lab.breakdown(run).frame["stream"]} == {"web" if has_clients else "enquiry"}
    assert "enquiry" in str(lab.breakdown(run))
    assert "enquiry" not in run.work("journeys")["client"]


def blamed_on_the_network(run):
    rows = lab.correlations(run).frame.filter(pl.col("related") == "agent messages")
    return rows["failures"].sum()


@pytest.mark.parametrize(
    ("options", "blamed"),
    [
        ({"loss": 0.02}, 0),  # some rumours lose nothing, and still die out
        ({"loss": 0.1, "size": 60}, 0),  # all lose a little, and none succeeds
        ({"loss": 1}, 20),
    ],
)
def test_lost_messages_are_blamed_only_with_evidence(options, blamed):
    run = lab.run(town, until=60, overrides=options)
    assert "ok" not in run.sessions["outcome"]
    assert blamed_on_the_network(run) == blamed


def commit(sim, *, loss, has_coordinator=False):
    registry = AgentRegistry(sim, network=Network(sim, latency=0.01, loss=loss))
    protocol = TwoPhaseCommit(list("abc"))
    first, *_ = [
        registry.register(n, on_start=protocol.start, behaviour=protocol.handle) for n in "abc"
    ]
    if has_coordinator:
        Coordinator(sim, registry)
    protocol.begin(first, "order")


@pytest.mark.parametrize(
    ("options", "warnings"),
    [({"loss": 1}, 1), ({"loss": 0}, 0), ({"loss": 1, "has_coordinator": True}, 0)],
)
@pytest.mark.parametrize("how", ["refute", "never"])
def test_forbidding_a_coordinators_failures_warns_if_peers_fail(how, options, warnings, recwarn):
    sim, event = Simulation(1), "mabeam.coordination.failed"
    if how == "refute":
        with testing.refute_event(sim, event, within=5):
            commit(sim, **options)
    else:
        with testing.monitor(sim, testing.never(event)):
            commit(sim, **options)
            sim.run(until=5)
    assert [each.category for each in recwarn] == [testing.VacuousWait] * warnings


def test_votes_that_fail_only_with_losses_are_traced_to_them():
    sim = Simulation(1)
    registry = AgentRegistry(sim, network=Network(sim, latency=0.01, loss=0.2))
    names = [registry.register(name).name for name in "xyz"]
    Coordinator(sim, registry).repeat(
        names, MajorityVote("Go?", ["yes", "no"], ballot=lambda _: "yes"), interval=1, timeout=0.5
    )
    run = lab.run(sim, until=100)
    assert blamed_on_the_network(run) == (run.sessions["outcome"] != "ok").sum() > 10
