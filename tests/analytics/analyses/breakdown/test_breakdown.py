"""The stages of a breakdown, on models whose waits are known."""

from contextlib import nullcontext
from functools import cache

import polars as pl
import pytest
import simpy

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.errors import UnknownName
from tests.recording.work.journeys.models import consumed, fail_after, requesting
from tests.reporting.pages import render


def slowest(sim, until=100):
    """Return the stage, phase and time of the slowest journey's parts, in their order."""
    sim.run(until=until)
    frame = lab.breakdown(sim.recording).frame.filter(pl.col("slowest") > 0)
    return frame.select("stage", "phase", pl.col("slowest").round(6)).rows()


@cache
def delivery():
    return lab.run("food_delivery", until=280)


def test_waiting_and_service_are_split_across_a_queue():
    sim = fl.Simulation()
    api, scanner = fl.Backend(sim, "api", service_time=1), fl.Backend(sim, "scan", service_time=5)

    def scan(message):
        yield from scanner.request()
        yield 0.5

    jobs = consumed(sim, "jobs", scan)

    def upload():
        yield from api.request()
        yield from jobs.publish(1)
        yield 2  # runs beside the message, so it delays nothing

    requesting(sim, upload, at=[0, 0])
    assert slowest(sim) == [
        ("api", "waiting", 1),
        ("api", "service", 1),
        ("jobs", "waiting", 4.5),
        ("jobs", "service", 0.5),
        ("scan", "service", 5),
    ]


def test_only_the_last_branch_of_a_fan_out_counts():
    sim = fl.Simulation()
    early, late = consumed(sim, "early", 8), consumed(sim, "late", 9)
    db = fl.Backend(sim, "db", service_time=1)

    def order():
        yield from early.publish(1)
        yield from db.request()
        yield from late.publish(1)

    requesting(sim, order)
    assert slowest(sim) == [("db", "service", 1), ("late", "service", 9)]


def test_delays_and_redeliveries_are_waits_in_the_queue():
    sim = fl.Simulation()

    def handle(message):
        return fail_after(sim, 1) if message.deliveries == 1 else sim.sleep(2)

    jobs = consumed(sim, "jobs", handle, retry_delay=5)
    requesting(sim, lambda: jobs.publish(1, delay=10))
    assert slowest(sim) == [("jobs", "waiting", 15), ("jobs", "service", 3)]


@pytest.mark.parametrize("is_traced", [False, True])
def test_a_hand_written_batch_worker_is_a_stage(is_traced):
    sim = fl.Simulation()
    jobs = fl.Queue(sim, "jobs")

    def batcher():
        yield 3
        first = yield from jobs.receive()
        second = yield from jobs.receive()
        with second.context() if is_traced else nullcontext():
            yield 2
            first.ack()
            second.ack()

    sim.process(batcher())
    requesting(sim, lambda: jobs.publish(1), at=[0, 1])
    assert slowest(sim) == [("jobs", "waiting", 3), ("jobs", "service", 2)]


def test_a_prefetched_message_waits():
    sim = fl.Simulation()
    jobs = fl.Queue(sim, "jobs")
    fl.Consumer(sim, "worker", jobs, lambda message: sim.sleep(2), prefetch=3)
    requesting(sim, lambda: jobs.publish(1), at=[0, 0, 0])
    assert slowest(sim) == [("jobs", "waiting", 4), ("jobs", "service", 2)]


def test_the_path_continues_past_a_consumer_that_crashed():
    sim = fl.Simulation()
    db, first, last = (
        fl.Backend(sim, "db", service_time=1),
        fl.Queue(sim, "first"),
        consumed(sim, "last", 20),
    )

    def relay(message):
        if message.deliveries == 1:
            yield from db.request()
            yield from last.publish(1)
            yield 5

    worker = fl.Consumer(sim, "worker", first, relay)
    fl.Consumer(sim, "spare", first, relay)
    sim.call_in(3, worker.kill)
    requesting(sim, lambda: first.publish(1, delay=1))
    assert slowest(sim) == [("first", "waiting", 1), ("db", "service", 1), ("last", "service", 20)]


@pytest.mark.parametrize("kind", ["bulkhead", "rate", "server"])
def test_the_wait_at_a_limit_is_its_own_stage(kind):
    sim = fl.Simulation()
    db = fl.Backend(sim, "db", service_time=2, concurrency=9)
    if kind == "bulkhead":
        limit = fl.Bulkhead(sim, "limit", max_concurrent=1, max_wait=None)
        requesting(sim, lambda: limit.call(db.request), at=[0, 0])
    elif kind == "rate":
        limit = fl.RateLimiter(sim, "limit", lambda: fl.TokenBucket(rate=0.5, capacity=1))
        requesting(sim, lambda: limit.call(db.request, max_wait=60), at=[0, 0])
    else:
        requesting(sim, fl.Server(sim, "limit").endpoint(lambda _: db.request(), "get"), at=[0, 0])
    assert slowest(sim) == [("limit", "waiting", 2), ("db", "service", 2)]


def test_a_backoff_is_a_wait_for_the_retry():
    sim = fl.Simulation()
    retry = fl.Retry(sim, "retry", backoff=fl.exponential_backoff(3))
    db = fl.Backend(sim, "db", service_time=1)

    def attempt():
        yield from db.request()
        if sim.now < 2:
            raise fl.ServiceError("busy")

    requesting(sim, lambda: retry.call(attempt))
    assert slowest(sim) == [("db", "service", 2), ("retry", "waiting", 3)]


def test_the_winner_of_a_hedge_is_followed():
    sim = fl.Simulation()
    hosts = [fl.Backend(sim, "slow", service_time=9), fl.Backend(sim, "fast", service_time=3)]
    hedge = fl.Hedge(sim, "hedge", delay=1)
    requesting(sim, lambda: hedge.call(lambda: hosts.pop(0).request()))
    found = slowest(sim)
    assert ("fast", "service", 3) in found
    assert sum(time for *_, time in found) == pytest.approx(4)


def test_a_background_call_is_on_the_path_only_if_it_ends_last():
    sim = fl.Simulation()
    mail, db = fl.Backend(sim, "mail", service_time=4), fl.Backend(sim, "db", service_time=1)

    def get(call):
        call.background(mail.request)
        yield from db.request()

    api, jobs = fl.Server(sim, "api").endpoint(get), consumed(sim, "jobs", 9)

    def order():
        yield from api()
        if sim.now > 10:
            yield from jobs.publish(1)

    requesting(sim, order, at=[0, 20])
    assert slowest(sim, until=10) == [("mail", "service", 4)]
    assert slowest(sim) == [("db", "service", 1), ("jobs", "service", 9)]


@pytest.mark.parametrize("is_queued", [False, True])
def test_a_vote_waits_for_its_agents(is_queued):
    sim = fl.Simulation()
    agents = AgentRegistry(sim, network=Network(sim, latency=0))
    panel = [agents.register(name, think_time=2).name for name in ("a", "b", "c")]
    chair = Coordinator(sim, agents, wait_for_agents=True)

    def decide(*_):
        vote = MajorityVote("Go?", ["yes", "no"], ballot=lambda agent: "yes")
        yield from chair.coordinate(panel, vote, timeout=50)

    jobs = fl.Queue(sim, "jobs")
    fl.Consumer(sim, "worker", jobs, decide, concurrency=2)
    requesting(sim, (lambda: jobs.publish(1)) if is_queued else decide, at=[1, 1.5])
    assert slowest(sim) == [("majority_vote", "waiting", 1.5), ("majority_vote", "service", 2)]


def test_a_message_waits_in_the_mailbox_of_its_agent():
    sim = fl.Simulation()
    agents = AgentRegistry(sim, network=Network(sim, latency=1))
    desk = agents.register("desk")
    agents.register("filer", behaviour=lambda agent, message: sim.sleep(0.5))

    def check(agent, message):
        yield 2
        agent.send("filer")

    agents.register("clerk", behaviour=check)
    requesting(sim, lambda: desk.send("clerk") and None, at=[1, 1])
    assert slowest(sim) == [
        ("clerk", "waiting", 2),
        ("clerk", "service", 3),
        ("filer", "service", 1.5),
    ]


@pytest.mark.parametrize("stream", ["orders", "menus"])
def test_the_parts_add_up_to_the_mean_of_each_band(stream):
    durations = delivery().work("journeys").filter(client=stream, outcome="ok")["duration"].sort()
    frame, count = lab.breakdown(delivery(), stream=stream).frame, len(durations)
    typical = durations[int(0.4 * count) : -int(0.4 * count)]
    assert frame["typical"].sum() == pytest.approx(typical.mean())
    assert frame["slowest"].sum() == pytest.approx(durations[int(0.95 * count) :].mean())
    assert frame["typical_share", "slowest_share"].sum().row(0) == pytest.approx((1, 1))


def test_the_footer_states_the_size_of_a_sample():
    footers = [lab.breakdown(delivery(), stream=name).footer for name in ("orders", "menus")]
    assert ["250" in footer for footer in footers] == [False, True]


def test_the_slowest_stream_is_first_and_replicas_are_one_stage():
    frame = lab.breakdown(delivery()).frame
    assert frame["stream"].unique(maintain_order=True).to_list() == ["orders", "menus"]
    assert frame.filter(stream="menus")["stage"].to_list() == ["api", "menu_db"]


def test_an_interval_selects_journeys_by_their_start():
    selected = lab.breakdown(delivery(), start=210, end=230).frame
    assert selected.equals(lab.breakdown(delivery().between(210, 230)).frame)
    before = lab.breakdown(delivery(), end=100).frame
    assert selected["typical"].max() > 5 * before["typical"].max()


def test_a_backlog_is_pointed_out():
    def cautions(service_time):
        sim = fl.Simulation()
        jobs = consumed(sim, "jobs", service_time)
        requesting(sim, lambda: jobs.publish(1), at=range(100))
        sim.run(until=99.2)
        return lab.breakdown(sim.recording).cautions

    assert not cautions(0.5)
    remedy, bounds = cautions(3)
    assert "lab.run(model" in remedy
    assert "67" in bounds.split()


def queue_model(seed=1, service_time=1):
    sim = fl.Simulation(seed)
    jobs = consumed(sim, "jobs", service_time * seed)
    requesting(sim, lambda: jobs.publish(1), at=[0, 10])
    return sim


def test_a_sweep_averages_its_seeds():
    results = lab.sweep(queue_model, {"service_time": [1, 2]}, seeds=[1, 2], until=30)
    assert lab.breakdown(results).frame["service_time", "slowest"].rows() == [(2, 3), (1, 1.5)]


def test_the_plot_stacks_the_rows_of_the_table():
    result = lab.breakdown(delivery(), stream="orders")
    figure = lab.plot(result)
    assert figure.layout.barmode == "stack"
    drawn = [tuple(trace.x) for trace in figure.data]
    assert drawn == result.frame["typical", "slowest"].rows()


def test_the_plot_pools_the_smallest_of_many_stages():
    sim = fl.Simulation()
    stages = [fl.Backend(sim, f"stage{size}", service_time=size) for size in range(1, 13)]

    def visit():
        for stage in stages:
            yield from stage.request()

    requesting(sim, visit)
    sim.run(until=100)
    lengths = [trace.x[1] for trace in lab.plot(lab.breakdown(sim.recording)).data]
    assert [length / sum(lengths) * 78 for length in lengths] == pytest.approx([28, *range(8, 13)])


def test_a_report_has_a_breakdown_only_if_journeys_outlast_responses():
    assert 'id="breakdown"' in render(lab.run(queue_model, until=30))
    assert 'id="breakdown"' not in render(lab.run("first_run", until=2))


def test_the_stages_of_a_simpy_entity():
    def lorry():
        yield yard.get(1)
        yield env.timeout(1)
        with crane.request() as turn:
            yield turn
            yield env.timeout(4)
        yield yard.put(1)

    with lab.record() as runs:
        env = simpy.Environment()
        yard, crane = simpy.Container(env, 2, init=2), simpy.Resource(env)
        for _ in range(3):
            env.process(lorry())
        env.run()
    assert lab.breakdown(runs[0]).frame["stage", "phase", "slowest"].rows() == [
        ("yard", "waiting", 5),
        ("lorry", "service", 1),
        ("crane", "waiting", 3),
        ("crane", "service", 4),
    ]
    assert 'id="breakdown"' in render(runs[0])


def test_other_input_is_refused():
    with pytest.raises(UnknownName, match="orders"):
        lab.breakdown(delivery(), stream="order")
    with pytest.raises(TypeError):
        lab.breakdown(delivery().requests)
    with pytest.raises(TypeError, match="events"):
        lab.breakdown(lab.aggregate("first_run", until=1))
    sim = fl.Simulation()
    sim.run(sim.process(fl.Backend(sim, "db", service_time=1).request()))
    with pytest.raises(ValueError, match="no journeys"):
        lab.breakdown(sim.recording)
