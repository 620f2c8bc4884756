"""What belongs to a journey, when it ends, and whether it failed."""

import asyncio
import gc
import weakref

import polars as pl
import pytest

import foundation_lab as fl
from foundation_lab import formats, lab
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.recording.work.kinds import work_named
from foundation_lab.stream_metrics.items import State
from tests.recording.work.journeys.models import consumed, fail_after, requesting


def ended(sim, until=100, columns=("duration", "outcome")):
    sim.run(until=until)
    return sim.recording.work("journeys").select(columns).rows()


def in_flight(sim):
    return work_named(sim.recording, "journeys").unfinished["start"].to_list()


def voting(sim, think_time=1):
    """Return a function that starts a vote, which takes the agents' think time."""
    agents = AgentRegistry(sim, network=Network(sim, latency=0))
    panel = [agents.register(name, think_time=think_time).name for name in ("a", "b", "c")]
    chair = Coordinator(sim, agents)
    vote = MajorityVote("Go?", ["yes", "no"], ballot=lambda agent: "yes")
    return lambda timeout=50: chair.coordinate(panel, vote, timeout=timeout)


def test_without_later_work_journeys_equal_requests():
    run = lab.run("retry_storm", until=30)
    columns = ["sequence", "start", "time", "duration", "outcome", "error", "client"]
    assert run.work("journeys").select(columns).equals(run.requests.select(columns))


def test_fan_out_ends_with_its_last_branch():
    sim = fl.Simulation()
    last = consumed(sim, "last", 4)
    slow, fast = consumed(sim, "slow", 3), consumed(sim, "fast", lambda message: last.publish(1))

    def upload():
        yield 1
        yield from slow.publish(1)
        yield from fast.publish(1)

    requesting(sim, upload, at=[2])
    columns = ("client", "start", "time", "duration", "response_time", "outcome")
    assert ended(sim, columns=columns) == [("web", 2, 7, 5, 1, "ok")]
    assert sim.recording.work("journeys")["correlation_id"].equals(
        sim.recording.requests["correlation_id"]
    )


def test_a_journey_with_a_queued_message_is_in_flight():
    sim = fl.Simulation()
    jobs = consumed(sim, "jobs", 4)
    requesting(sim, lambda: jobs.publish(1), at=[0, 1])
    assert ended(sim, until=5) == [(4, "ok")]
    assert in_flight(sim) == [1]


def test_a_redelivery_that_succeeds_is_no_failure():
    sim = fl.Simulation()

    def handle(message):
        return fail_after(sim, 1) if message.deliveries == 1 else sim.sleep(1)

    jobs = consumed(sim, "jobs", handle, retry_delay=5)
    requesting(sim, lambda: jobs.publish(1))
    assert ended(sim) == [(7, "ok")]


@pytest.mark.parametrize(("letters", "duration"), [(None, 2), ("unread", 2), ("read", 5)])
def test_a_dead_letter_fails_its_journey(letters, duration):
    sim = fl.Simulation()
    target = (
        consumed(sim, "letters", 3) if letters == "read" else letters and fl.Queue(sim, "letters")
    )
    jobs = consumed(
        sim, "jobs", lambda m: fail_after(sim, 1), max_deliveries=2, dead_letters=target
    )
    requesting(sim, lambda: jobs.publish(1))
    columns = ("duration", "outcome", "error", "failed_in")
    assert ended(sim, columns=columns) == [(duration, "error", "delivery_limit", "jobs")]


def test_an_expired_message_is_a_timeout():
    sim = fl.Simulation()
    jobs = fl.Queue(sim, "jobs", ttl=3)
    requesting(sim, lambda: jobs.publish(1))
    assert ended(sim) == [(3, "timeout")]


def test_a_redriven_dead_letter_can_still_succeed():
    sim = fl.Simulation()
    letters = fl.Queue(sim, "letters")

    def handle(message):
        return fail_after(sim, 1) if sim.now < 10 else sim.sleep(1)

    jobs = consumed(sim, "jobs", handle, max_deliveries=1, dead_letters=letters)
    requesting(sim, lambda: jobs.publish(1))
    sim.call_in(10, letters.redrive)
    assert ended(sim) == [(11, "ok")]


def test_a_failed_request_keeps_its_outcome_and_waits_for_its_message():
    sim = fl.Simulation()
    jobs = consumed(sim, "jobs", 4)

    def order():
        yield from jobs.publish(1)
        yield from fail_after(sim, 1)

    requesting(sim, order)
    assert ended(sim, columns=("duration", "outcome", "failed_in")) == [(4, "error", "web")]


@pytest.mark.parametrize(("timeout", "expected"), [(50, (2, "ok")), (1.5, (1.5, "timeout"))])
def test_an_unawaited_session_counts(timeout, expected):
    sim = fl.Simulation()
    vote = voting(sim, think_time=2)
    requesting(sim, lambda: vote(timeout) and None)
    assert ended(sim) == [expected]


def test_an_unawaited_session_fails_its_journey_beside_a_longer_message():
    sim = fl.Simulation()
    vote, jobs = voting(sim, think_time=2), consumed(sim, "jobs", 9)
    requesting(sim, lambda: vote(1) and jobs.offer(1) and None)
    assert ended(sim, columns=("duration", "outcome", "failed_in")) == [
        (9, "timeout", "majority_vote")
    ]


@pytest.mark.parametrize("place", ["request", "consumer", "background"])
def test_a_failed_session_that_is_handled_is_no_failure(place):
    sim = fl.Simulation()
    vote, db = voting(sim, think_time=2), fl.Backend(sim, "db", service_time=2)

    def decide(*_):
        try:
            yield from vote(1)
        except fl.ServiceError:
            yield from vote() if place == "background" else db.request()

    jobs = consumed(sim, "jobs", decide)
    calls = {
        "request": decide,
        "consumer": lambda: jobs.publish(1),
        "background": lambda: sim.process(decide()) and None,
    }
    requesting(sim, calls[place])
    assert ended(sim) == [(3, "ok")]


def test_repeated_sessions_are_separate_journeys():
    run = lab.run("agents_vote", until=30)
    assert run.work("journeys")["duration"].equals(run.sessions["duration"])


@pytest.mark.parametrize(("loss", "expected"), [(0, (3, "ok")), (1, (0, "error"))])
def test_a_message_to_an_agent_counts(loss, expected):
    sim = fl.Simulation()
    agents = AgentRegistry(sim, network=Network(sim, latency=1, loss=loss))
    desk = agents.register("desk")
    agents.register("clerk", behaviour=lambda agent, message: sim.sleep(2))
    requesting(sim, lambda: desk.send("clerk") and None, at=[1])
    assert ended(sim) == [expected]


def test_a_background_call_counts_once_it_has_ended():
    sim = fl.Simulation()
    mail = fl.Backend(sim, "mail", service_time=5, error_rate=1)
    api = fl.Server(sim, "api").endpoint(lambda call: call.background(mail.request), "get")
    requesting(sim, api)
    assert (ended(sim, until=4), in_flight(sim)) == ([], [0])
    assert ended(sim) == [(5, "ok")]


def test_a_sleeping_task_keeps_its_journey_in_flight():
    sim = fl.Simulation()
    db, tasks = fl.Backend(sim, "db", service_time=2), []

    async def later():
        await asyncio.sleep(10)  # lab: allow-sleep it is on the virtual clock
        await sim.do(db.request())

    async def order():
        tasks.append(asyncio.create_task(later()))

    requesting(sim, order)
    assert (ended(sim, until=5), in_flight(sim)) == ([], [0])
    assert ended(sim) == [(12, "ok")]


def test_an_idle_coroutine_agent_keeps_no_journey_in_flight():
    sim = fl.Simulation()
    network = Network(sim, latency=1)
    desk = AgentRegistry(sim, network=network).register("desk")

    async def file(mailbox):
        async for _ in mailbox:
            await asyncio.sleep(2)  # lab: allow-sleep it is on the virtual clock

    network.mailbox("clerk", main=file)
    requesting(sim, lambda: desk.send("clerk") and None, at=[1])
    assert ended(sim) == [(3, "ok")]
    sim.event_loop().close()


def test_abandoned_work_does_not_count():
    sim = fl.Simulation()
    db, limit = fl.Backend(sim, "db", service_time=5), fl.Timeout(sim, "limit", 2, "ghost")

    def twice():
        yield from db.request()
        yield from db.request()

    requesting(sim, lambda: limit.call(twice))
    assert ended(sim, until=3) == ended(sim) == [(2, "timeout")]


@pytest.mark.parametrize("daemon", [False, True])
@pytest.mark.parametrize("has_own_id", [False, True])
def test_endless_work_keeps_a_journey_in_flight_unless_it_has_its_own_id(daemon, has_own_id):
    sim = fl.Simulation()
    db = fl.Backend(sim, "db", service_time=1)

    def poll():
        with sim.telemetry.context(correlation_id="poller" if has_own_id else None):
            while True:
                yield from db.request()

    requesting(sim, lambda: sim.process(poll(), daemon=daemon) and None)
    assert (len(ended(sim, until=9.5)), len(in_flight(sim))) == (has_own_id, not has_own_id)


def batching(sim, *, is_traced):
    jobs, files = fl.Queue(sim, "jobs"), consumed(sim, "files", 5)

    def batcher():
        first = yield from jobs.receive()
        second = yield from jobs.receive()
        yield 1
        if is_traced:
            with second.context():
                files.offer(1)
        else:
            files.offer(1)
        first.ack()
        second.ack()

    sim.process(batcher())
    requesting(sim, lambda: jobs.publish(1), at=[0, 2])
    return ended(sim, columns=("client", "start", "duration"))


def test_the_output_of_a_batch_belongs_to_the_delivery_whose_context_it_has():
    sim = fl.Simulation()
    assert batching(sim, is_traced=True) == [("web", 0, 3), ("web", 2, 6)]
    assert not [text for text in lab.percentiles(sim.recording).cautions if "batcher" in text]


def test_a_worker_that_drops_the_id_is_pointed_out():
    sim = fl.Simulation()
    assert batching(sim, is_traced=False) == [("web", 0, 3), ("web", 2, 1), ("files", 3, 5)]
    assert [text for text in lab.percentiles(sim.recording).cautions if "batcher" in text]


def test_untraced_output_is_not_charged_to_an_earlier_message():
    sim = fl.Simulation()
    jobs, files = fl.Queue(sim, "jobs"), consumed(sim, "files", 5)

    def worker():
        while True:
            delivery = yield from jobs.receive()
            yield 1
            files.offer(1)
            delivery.ack()

    sim.process(worker())
    requesting(sim, lambda: jobs.publish(1), at=[0, 10])
    assert ended(sim, columns=("client", "duration")) == [("web", 1), ("files", 5)] * 2


def test_a_lost_message_that_is_sent_again_is_no_failure():
    sim = fl.Simulation()
    agents = AgentRegistry(sim, network=Network(sim, latency=1))
    desk, clerk = agents.register("desk"), agents.register("clerk", behaviour=lambda *_: None)

    def tell():
        clerk.kill()
        desk.send("clerk")
        yield 2
        clerk.restart()
        desk.send("clerk")

    requesting(sim, tell, at=[1])
    assert ended(sim) == [(3, "ok")]
    assert sim.recording.work("agent_messages")["outcome"].to_list() == ["error", "ok"]


def test_a_lost_message_is_no_failure_if_another_is_handled_later():
    sim = fl.Simulation()
    agents = AgentRegistry(sim, network=Network(sim, latency=1))
    desk, absent = agents.register("desk"), agents.register("absent")
    agents.register("clerk", behaviour=lambda agent, message: sim.sleep(2))
    sim.call_in(0.5, absent.kill)
    requesting(sim, lambda: desk.send("clerk") and desk.send("absent") and None, at=[1])
    assert ended(sim) == [(3, "ok")]


def test_messages_without_requests_are_followed_by_their_causes():
    sim = fl.Simulation()
    vote, second = voting(sim), consumed(sim, "second", 2)

    def relay(message):
        yield from vote()
        yield from second.publish(1)

    first = consumed(sim, "first", relay)

    def producer():
        for _ in range(2):
            yield from first.publish(1)
            yield 10

    sim.process(producer())
    assert ended(sim, columns=("client", "start", "duration")) == [
        ("first", 0, 3),
        ("first", 10, 3),
    ]


def test_a_request_within_a_consumer_is_part_of_the_journey():
    sim = fl.Simulation()
    jobs = consumed(sim, "jobs", lambda message: fl.request(sim, "inner", lambda: sim.sleep(2)))
    requesting(sim, lambda: jobs.publish(1), at=[0, 5])
    assert ended(sim, columns=("client", "duration", "response_time")) == [("web", 2, 0)] * 2


def test_periods_add_up_and_keep_the_later_parts_of_their_journeys():
    run = lab.run("food_delivery", until=240)
    parts = [run.between(*period).work("journeys") for period in [(0, 215), (215, 230), (230, 240)]]
    assert pl.concat(parts).sort("origin").equals(run.work("journeys").sort("origin"))
    assert parts[1]["time"].max() > 230 > parts[1]["start"].max()


def test_a_saved_run_has_the_same_journeys_but_a_saved_period_refuses(tmp_path):
    sim = fl.Simulation(1)
    db, jobs = fl.Backend(sim, "db", service_time=3), consumed(sim, "jobs", 1)
    requesting(sim, lambda: sim.process(db.request()) and jobs.publish(1), at=[0, 4, 8])
    assert ended(sim, until=10) == [(3, "ok")] * 2
    run = sim.recording
    run.save(tmp_path / "run")
    run.between(0, 5).save(tmp_path / "period")
    assert lab.load(tmp_path / "run").work("journeys").equals(run.work("journeys"))
    with pytest.raises(ValueError, match="whole run"):
        lab.load(tmp_path / "period").work("journeys")
    assert len(lab.percentiles(lab.load(tmp_path / "period")).frame) == 2


def test_an_import_has_no_journeys():
    run = formats.read_calls(pl.DataFrame({"time": [1, 2], "duration_ms": 5}))
    with pytest.raises(ValueError, match=r"analytics\.journeys"):
        run.work("journeys")


def test_a_client_or_span_named_journeys_keeps_its_rows():
    sim = fl.Simulation()
    requesting(sim, lambda: None, name="journeys")
    requesting(sim, lambda: None)
    sim.run(until=1)
    assert sim.recording.work("journeys")["client"].to_list() == ["journeys"]

    sim = fl.Simulation()
    requesting(sim, lambda: None)
    with sim.telemetry.span("journeys"):
        sim.run(until=1)
    assert sim.recording.work("journeys")["duration"].to_list() == [1]
    assert lab.percentiles(sim.recording).frame["stream"].to_list() == ["journeys", "web"]


def test_a_journey_is_stuck_if_its_message_is():
    def model():
        sim = fl.Simulation(1)
        jobs = fl.Queue(sim, "jobs", visibility_timeout=None)

        def handle(message):
            return sim.event() if message.body == 20 else sim.sleep(0.1)

        fl.Consumer(sim, "worker", jobs, handle, concurrency=5)
        requesting(sim, lambda: jobs.publish(sim.now), at=[*range(100), 99.95])
        return sim

    journeys = work_named(lab.run(model, until=100), "journeys")
    assert journeys.unfinished["start"].to_list() == [20, 99.95]
    assert journeys.overdue["start"].to_list() == [20]
    assert journeys.open_work["web"].overdue == 1


def test_a_late_message_makes_its_journey_late():
    def model():
        sim = fl.Simulation(1)
        jobs = fl.Queue(sim, "jobs", visibility_timeout=None)

        def handle(message):
            return sim.sleep(30 if message.body == 80 else 0.1)

        def upload():
            began = sim.now
            yield 0.5
            yield from jobs.publish(began)

        fl.Consumer(sim, "worker", jobs, handle, concurrency=5)
        requesting(sim, upload, at=range(100))
        return sim

    journeys = work_named(lab.run(model, until=100), "journeys")
    assert journeys.final_states.row(0) == ("web", 80, State.LATE_OK, 30.5)
    assert journeys.overdue.is_empty()


def test_journeys_do_not_keep_their_recording_alive():
    run = lab.run("food_delivery", until=5)
    lab.breakdown(run)
    alive = weakref.ref(run)
    del run
    gc.collect()
    assert alive() is None
