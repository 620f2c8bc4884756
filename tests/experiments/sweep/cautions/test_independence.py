"""A caution about one stream is true of its events, and does not depend on unrelated work."""

import re
import warnings
from contextlib import suppress
from functools import cache

import pytest

import foundation_lab as fl
from foundation_lab import lab, telemetry
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.errors import CoordinationError

TROUBLES = ["none", "lost messages", "backlog", "handled votes", "failed votes", "background calls"]


def shop(seed, trouble, bystander=None, objectives=None, keep="events"):
    sim = fl.Simulation(seed, keep=keep)
    slow = 0.5 if trouble == "backlog" else 0.02
    smtp = fl.Backend(sim, "smtp", service_time=slow, error_rate=0.3 * (trouble == "lost messages"))
    dead_letters = fl.Queue(sim, "dead") if bystander == "dead letters" else None
    mail = fl.Queue(sim, "mail", max_deliveries=1, dead_letters=dead_letters)
    fl.Consumer(sim, "sender", mail, lambda message: smtp.request())
    audit = fl.Backend(sim, "audit", concurrency=1, service_time=0.5)
    network = Network(sim, latency=0.01, loss=0.15)
    registry = AgentRegistry(sim, network=network)
    panel = [registry.register(name).name for name in "abc"]
    chair = Coordinator(sim, registry, wait_for_agents=True)

    def vote():
        yield from chair.coordinate(panel, MajorityVote("sell?", ["yes"]), timeout=0.1)

    def order():
        yield from mail.publish("receipt")
        if trouble == "background calls":
            sim.process(audit.request())

    def refund():
        with suppress(*[CoordinationError] * (trouble == "handled votes")):
            yield from vote() if "votes" in trouble else ()

    fl.Workload(sim, "web", fl.constant_rate(4), order)
    fl.Workload(sim, "desk", fl.constant_rate(2), refund)
    if bystander in {"fails", "has an objective", "hangs"}:
        other = fl.Backend(sim, "other_db", service_time=0.01, error_rate=0.9)
        call = sim.event if bystander == "hangs" else other.request
        fl.Workload(sim, "other", fl.constant_rate(0.3 if bystander == "hangs" else 3), call)
    if bystander == "has an objective":
        sim.add_objectives(
            at_least={"journeys.other.success": 0.01}, at_most={"journeys.other.p99": 9}
        )
    if objectives:
        sim.add_objectives(at_least=objectives)
    return sim


def gate(**overrides):
    with warnings.catch_warnings(record=True):
        limits = {"web.success": 0.99}
        return lab.gate(shop, at_least=limits, overrides=overrides, seeds=1, until=20, workers=0)


@cache
def cautions(trouble, bystander=None):
    found = gate(trouble=trouble, bystander=bystander).cautions
    return [each for each in found if "limit on" in each and "other" not in each]


def advised(texts):
    return re.findall(r"limit on `([\w.]+)", " ".join(texts))


@pytest.mark.parametrize(
    ("trouble", "expected"),
    [
        ("none", []),
        ("lost messages", ["mail.success"]),
        ("backlog", ["mail.p99"]),
        ("handled votes", []),
        ("failed votes", ["desk.success", "sessions.success"]),
        ("background calls", ["audit.still_waiting"]),
    ],
)
def test_each_trouble_gets_its_own_caution(trouble, expected):
    assert advised(cautions(trouble)) == expected


@pytest.mark.parametrize("bystander", ["fails", "has an objective", "hangs", "dead letters"])
@pytest.mark.parametrize("trouble", TROUBLES)
@pytest.mark.grid
def test_unrelated_work_changes_no_caution(trouble, bystander):
    assert cautions(trouble, bystander) == cautions(trouble)


def test_caution_gives_the_number_of_failed_votes():
    verdicts = gate(trouble="failed votes", bystander="fails")
    outcomes = verdicts.results.recording(0).work("sessions")["outcome"]
    (caution,) = (each for each in verdicts.cautions if "sessions.success" in each)
    counts = [int(number) for number in re.findall(r"\d+", caution)[:2]]
    assert counts == [(outcomes != "ok").sum(), len(outcomes)]


@pytest.mark.parametrize(
    ("trouble", "metric", "expected"),
    [
        ("failed votes", "desk.success", []),
        ("failed votes", "journeys.desk.success", []),
        ("failed votes", "majority_vote.success", ["desk.success"]),
        ("lost messages", "journeys.web.success", []),
        ("lost messages", "journeys.desk.success", ["mail.success"]),
    ],
)
def test_objective_covers_only_the_work_that_it_counts(trouble, metric, expected):
    assert advised(gate(trouble=trouble, objectives={metric: 0.1}).cautions) == expected


@pytest.mark.parametrize("keep", ["events", "aggregates"])
def test_unread_dead_letters_are_no_backlog_in_a_sweep(keep):
    overrides = {"trouble": "lost messages", "bystander": "dead letters", "keep": keep}
    results = lab.sweep(shop, overrides=overrides, seeds=1, until=20, workers=0)
    assert results.runs[0].finished[0].usage["dead.still_waiting"] >= 10
    assert not results.cautions


@pytest.mark.parametrize(("trouble", "expected"), [("lost messages", False), ("backlog", True)])
def test_unread_dead_letters_are_no_backlog_in_a_run(trouble, expected):
    run = lab.run(shop, overrides={"trouble": trouble, "bystander": "dead letters"}, until=20)
    assert ("backlog" in run._repr_html_()) == expected


def test_batch_consumer_has_no_backlog_in_a_sweep():
    def batches(seed):
        sim = fl.Simulation(seed)
        jobs = fl.Queue(sim, "jobs")

        def flush():
            while True:
                yield sim.timeout(10)
                while jobs.waiting:
                    (yield from jobs.receive()).ack()

        sim.process(flush())
        fl.Workload(sim, "web", fl.constant_rate(4), lambda: jobs.publish("row"))
        return sim

    results = lab.sweep(batches, seeds=1, until=59.9, workers=0)
    assert results.runs[0].finished[0].usage["jobs.still_waiting"] >= 39
    assert not any("backlog" in each for each in results.cautions)


def test_lost_heartbeats_are_not_blamed_for_a_clients_failures():
    def cluster(seed):
        sim = fl.Simulation(seed)
        registry = AgentRegistry(sim, network=Network(sim, loss=0.5))
        leader = registry.register("leader")
        registry.register("follower", behaviour=lambda agent, message: None)
        for second in range(20):
            sim.call_at(second, lambda: leader.send("follower", "alive"))
        db = fl.Backend(sim, "db", service_time=0.01, error_rate=0.2)
        fl.Workload(sim, "web", fl.constant_rate(2), db.request)
        return sim

    limits = {"web.success": 0.5}
    verdicts = lab.gate(cluster, at_least=limits, seeds=1, until=20, workers=0)
    assert verdicts.results.frame["agent_messages.success"].item() < 0.9
    assert not verdicts.cautions


def test_failed_span_is_covered_by_the_limit_on_its_request():
    def lookups(seed):
        sim = fl.Simulation(seed)
        db = fl.Backend(sim, "db", service_time=0.01, error_rate=0.3)

        def call():
            with telemetry.span("lookup"):
                yield from db.request()

        fl.Workload(sim, "web", fl.constant_rate(2), call)
        fl.Workload(sim, "app", fl.constant_rate(2), lambda: None)
        return sim

    def advice(limits):
        with warnings.catch_warnings(record=True):
            return advised(
                lab.gate(lookups, at_least=limits, seeds=1, until=20, workers=0).cautions
            )

    assert advice({"app.success": 0.99}) == ["web.success", "lookup.success"]
    assert advice({"app.success": 0.99, "web.success": 0.5}) == []
