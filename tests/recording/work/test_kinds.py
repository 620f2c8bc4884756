"""One place says which work a recording has, and gives each kind with the same core columns."""

import gc
import weakref
from typing import Annotated

import pytest
import simpy

from foundation_lab import (
    Backend,
    Consumer,
    Event,
    Measurement,
    Queue,
    Simulation,
    Workload,
    lab,
    poisson,
)
from foundation_lab.agents import PeerSession
from foundation_lab.errors import UnknownName
from foundation_lab.recording.work.kinds import (
    kind_of_rows,
    main_work,
    only_publish,
    work_named,
    work_of,
)
from foundation_lab.recording.work.rows import CORE
from foundation_lab.telemetry import events as e
from tests.analytics import kinds
from tests.recording.sessions.teams import team
from tests.reporting.worlds import play

NAMES = {
    kinds.nested: ["requests"],
    kinds.traces: ["requests"],
    kinds.broker: ["messages", "requests"],
    kinds.agents: ["sessions", "agent_messages"],
    kinds.language_model: ["model_calls"],
    kinds.simpy_model: ["resource_uses"],
    kinds.own_events: ["shop.order.packed"],
    kinds.metrics: [],
}


def names(recording):
    return [work.kind.name for work in work_of(recording)]


def lives(work, *further):
    return work.ended.select("start", "time", "outcome", "error", *further).rows()


@pytest.mark.parametrize("make", NAMES, ids=lambda make: make.__name__)
def test_every_kind_has_the_core_columns_and_the_main_one_comes_first(make):
    assert names(make()) == NAMES[make]
    for work in work_of(make()):
        for rows in (work.ended, work.unfinished):
            assert {*CORE, work.kind.group} <= set(rows.columns)
        ended = work.ended
        assert (ended["time"] - ended["start"] - ended["duration"]).abs().max() < 1e-6
        assert work.in_seconds == (make is not kinds.simpy_model)


def test_a_filtered_frame_still_tells_its_kind():
    assert kind_of_rows(main_work(kinds.broker()).ended.head(3)).plural == "messages"
    assert kind_of_rows(kinds.agents().sessions.head(3)).counted(1) == "1 vote"
    assert kind_of_rows(kinds.nested().calls) is None


def test_an_unknown_kind_is_refused_and_an_absent_one_is_empty():
    with pytest.raises(UnknownName, match="messages"):
        work_named(kinds.broker(), "mesages")
    for name in ("sessions", "model_calls", "messages", "resource_uses", "agent_messages"):
        absent = work_named(kinds.nested(), name)
        assert len(absent.ended) == len(absent.unfinished) == 0
    assert work_named(kinds.agents(), "requests").ended.is_empty()


def test_finding_the_work_does_not_keep_a_recording_alive():
    sim = Simulation()
    sim.telemetry.emit("shop.sold", {"duration": 1})
    recording = sim.recording
    assert len(main_work(recording).ended) == 1
    reference = weakref.ref(recording)
    del recording, sim
    gc.collect()
    assert reference() is None


def test_a_message_lasts_from_its_publication_to_its_acknowledgement_or_failure():
    sim = Simulation(seed=1)
    letters = Queue(sim, "letters")
    jobs = Queue(sim, "jobs", max_deliveries=2, dead_letters=letters)
    broken = Backend(sim, "db", service_time=1, error_rate=1)

    def handle(message):
        yield from broken.request() if message.body == "bad" else iter([sim.timeout(2)])

    Consumer(sim, "worker", jobs, handle)
    for body in ("good", "bad", "good"):
        jobs.offer(body)
    jobs.offer("stale", ttl=0.5)
    sim.run(until=5)
    work = main_work(sim.recording)
    assert lives(work, "deliveries") == [
        (0, 0.5, "timeout", "expired", 0),
        (0, 2, "ok", None, 1),
        (0, 4, "error", "delivery_limit", 2),
    ]
    assert work.unfinished.select("message_id", "start").rows() == [("jobs-3", 0)]


def brokered(request, *, is_consumed=True, **options):
    sim = Simulation(seed=1)
    jobs, db = Queue(sim, "jobs", **options), Backend(sim, "db", service_time=0.01)
    if is_consumed:
        Consumer(sim, "worker", jobs, lambda message: sim.sleep(1))
    Workload(sim, "web", poisson(rate=3), lambda: request(jobs, db))
    sim.run(until=10)
    return sim.recording


def publish(jobs, db):
    yield from jobs.publish("photo")


def store_and_publish(jobs, db):
    yield from db.request()
    yield from jobs.publish("photo")


def test_messages_are_the_main_work_only_if_requests_do_nothing_else():
    assert names(brokered(publish, capacity=1, overflow="block"))[0] == "messages"
    assert names(brokered(store_and_publish)) == ["requests", "messages"]
    assert names(brokered(publish, is_consumed=False)) == ["requests", "messages"]


def test_a_refused_message_has_failed():
    recording = brokered(publish, capacity=2, overflow="reject")
    refused = len(recording.frame(Queue.Refused))
    assert len(main_work(recording).ended.filter(outcome="rejected")) == refused > 0


def test_open_requests_are_unfinished_work():
    recording = brokered(publish, capacity=1, overflow="block")
    waiting = work_named(recording, "requests").unfinished
    assert waiting["start"].to_list() == recording.open_requests()["since"].to_list() != []


def test_the_use_of_a_resource_lasts_from_its_request_to_its_release():
    with lab.record() as runs:
        desk = simpy.Resource(env := simpy.Environment())

        def visit(arrival, patience):
            yield env.timeout(arrival)
            with desk.request() as turn:
                if turn in (yield turn | env.timeout(patience)):
                    yield env.timeout(10)

        for arrival, patience in ((0, 99), (1, 99), (2, 3), (3, 99)):
            env.process(visit(arrival, patience))
        env.run(until=25)
    work = main_work(runs[0])
    withdrawn = runs[0].work().filter(outcome="cancelled")
    assert withdrawn["start", "time", "error", "wait"].rows() == [(2, 5, "withdrawn", 3)]
    assert lives(work, "wait", "hold") == [
        (0, 10, "ok", None, 0, 10),
        (1, 20, "ok", None, 9, 10),
    ]
    assert work.unfinished.select("start", "wait").rows() == [(3, 17)]


def test_the_events_of_a_span_are_one_kind_of_work():
    sim = Simulation()

    def pack(seconds, error=None):
        try:
            with sim.telemetry.span("shop.pack", items=3):
                yield sim.timeout(seconds)
                if error:
                    raise error
        except (KeyError, TimeoutError):
            pass

    for arguments in ((1,), (2, KeyError("box")), (3, TimeoutError()), (9,)):
        sim.process(pack(*arguments))
    sim.run(until=5)
    (work,) = work_of(sim.recording)
    assert (work.kind.name, work.has_outcomes) == ("shop.pack", True)
    assert lives(work, "items") == [
        (0, 1, "ok", None, 3),
        (0, 2, "error", "KeyError", 3),
        (0, 3, "timeout", "TimeoutError", 3),
    ]
    assert work.unfinished["start"].to_list() == [0]


@pytest.mark.parametrize(
    ("labels", "outcomes"),
    [
        ([{}, {}], None),
        ([{"outcome": "won"}, {"outcome": "lost"}], None),
        ([{"outcome": "ok"}, {"outcome": "sold out"}], [("ok", None), ("error", "sold out")]),
        ([{"outcome": "ok"}, {"outcome": "timeout"}], [("ok", None), ("timeout", None)]),
        ([{}, {"error": "KeyError"}], [("ok", None), ("error", "KeyError")]),
    ],
)
def test_an_own_event_has_outcomes_only_if_it_states_them(labels, outcomes):
    sim = Simulation()
    for each in labels:
        sim.telemetry.emit("shop.sold", {"duration": 1, "start": 7}, each)
    work = main_work(sim.recording)
    assert work.has_outcomes == (outcomes is not None)
    assert work.ended.select("outcome", "error").rows() == (outcomes or [("ok", None)] * 2)
    assert work.ended.select("start", "event.start").row(0) == (-1, 7)


def test_the_declared_unit_of_an_own_duration_is_converted():
    class Baked(Event, frozen=True):
        event_name = "bakery.loaf.baked"
        duration: Annotated[float, Measurement("ms")]

    sim = Simulation()
    sim.telemetry.emit(Baked(250))
    sim.telemetry.emit("bakery.opened", {"temperature": 200})
    (work,) = work_of(sim.recording)
    assert work.ended["duration"].to_list() == [0.25]


def core(rows):
    return rows.select("start", "time", "duration", "outcome", "error", "service").rows()


def test_a_model_call_has_its_reason_as_an_error_only_if_it_failed():
    ends = (("ok", "stop"), ("rejected", "429"))
    script = [(3, e.model.Call("llm", "ada", "small", *each, 1, 1, 0.0, 2.0)) for each in ends]
    work = main_work(play(script, until=5))
    assert core(work.ended) == [(1, 3, 2, "ok", None, "llm"), (1, 3, 2, "rejected", "429", "llm")]
    assert not {"question", "reason", "node"} & set(work.ended.columns)


def test_a_message_between_agents_lasts_until_its_first_end():
    def route(name):
        return "", name, "ada", "bela", "note"

    c = e.coordination
    script = [(start, c.MessageSent(*route(name))) for start, name in enumerate("abcd")]
    script += [
        (5, c.MessageHandled(*route("a"), 0.0, 0)),
        (6, c.MessageDropped(*route("a"), "loss")),
        (6, c.MessageDropped(*route("b"), "loss")),
        (7, c.MessageDropped(*route("c"), "session_over")),
    ]
    work = work_named(play(script, until=9), "agent_messages")
    assert core(work.ended) == [
        (0, 5, 5, "ok", None, "bela"),
        (1, 6, 5, "error", "loss", "bela"),
        (2, 7, 5, "cancelled", "session_over", "bela"),
    ]
    assert core(work.unfinished) == [(3, None, None, None, None, "bela")]


def test_a_message_has_its_queue_and_an_open_request_its_client():
    recording = brokered(publish, capacity=1, overflow="block")
    assert set(main_work(recording).ended["service"]) == {"jobs"}
    assert set(work_named(recording, "requests").unfinished["service"]) == {"web"}


def test_uses_before_the_end_of_the_warm_up_are_left_out():
    with lab.record(warm_up=1) as runs:
        desk = simpy.Resource(env := simpy.Environment(), capacity=2)

        def visit(arrival):
            yield env.timeout(arrival)
            with desk.request() as turn:
                yield turn
                yield env.timeout(2)

        for arrival in (0, 1):
            env.process(visit(arrival))
        env.run()
    (use,) = main_work(runs[0]).ended.rows(named=True)
    assert (use["start"], use["duration"], use["service"]) == (1, 2, use["resource"])
    assert (use["time_unit"], use["sequence"] > 0) == ("model", True)


@pytest.mark.parametrize(("until", "overdue"), [(2.5, 0), (60, 1)])
def test_open_work_is_overdue_far_beyond_the_longest_that_ended(until, overdue):
    sim = Simulation()

    def pack(seconds):
        with sim.telemetry.span("shop.pack"):
            yield seconds

    for seconds in (1, 99):
        sim.process(pack(seconds))
    sim.run(until=0.5)
    assert len(main_work(sim.recording).overdue) == 2
    sim.run(until=until)
    assert len(main_work(sim.recording).overdue) == overdue


@pytest.mark.parametrize(
    ("unit", "seconds"),
    [("ns", 2e-9), ("us", 2e-6), ("µs", 2e-6), ("min", 120), ("h", 7200), ("s", 2)],
)
def test_each_declared_unit_becomes_seconds(unit, seconds):
    class Proved(Event, frozen=True):
        event_name = f"bakery.dough.proved_{unit.replace('µ', 'micro_')}"
        duration: Annotated[float, Measurement(unit)]

    sim = Simulation()
    sim.telemetry.emit(Proved(2))
    assert main_work(sim.recording).ended["duration"][0] == pytest.approx(seconds)


def test_spans_that_are_emitted_by_hand_are_one_kind_and_frequent_kinds_come_first():
    sim = Simulation()
    emit = sim.telemetry.emit
    emit("shop.pack.start", {}, {"service": "packer"})
    emit("shop.pack.exception", {"duration": 1}, {"service": "packer"})
    for _ in range(2):
        emit("shop.till.stop", {"duration": 2})
    for name in ("untimed.start", "untimed.stop", "failed.start", "failed.exception", "note.seen"):
        emit(name, {}, {"span_id": "1"})
    assert names(sim.recording) == ["shop.till.stop", "shop.pack"]
    assert core(work_of(sim.recording)[1].ended) == [(-1, 0, 1, "error", None, "packer")]


def test_requests_only_publish_if_each_has_published_at_once():
    assert only_publish([0, 0], succeeded=1, published=1)
    assert not only_publish([0], succeeded=2, published=1)
    assert not only_publish([], succeeded=0, published=1)


def test_our_kinds_state_outcomes_and_a_failed_request_does_not_show_that_requests_work():
    script = [
        (0, e.request.Started("web")),
        (0, e.queue.Published("jobs", "m", None, 0.0, 0.0, 1)),
        (0, e.request.Finished("web", "ok", None, 0.0)),
        (1, e.queue.Delivered("jobs", "m", "worker", 1, 1.0, 1.0)),
        (2, e.request.Finished("app", "timeout", "TimedOut", 2.0)),
    ]
    work = main_work(play(script, until=3))
    assert (work.kind.name, work.has_outcomes) == ("messages", True)


def test_sessions_are_work_of_their_own_kind_and_no_requests():
    sim, _, (ada, *_) = team()
    PeerSession(ada, "lookup").complete()
    PeerSession(ada, "lookup")
    sessions = work_named(sim.recording, "sessions")
    assert sessions.ended["session_id"].to_list() == ["lookup-1"]
    assert sessions.unfinished["session_id"].to_list() == ["lookup-2"]
    assert sim.recording.work("requests").is_empty()


def test_event_without_a_duration_is_no_work_but_has_a_frame():
    sim = Simulation()
    sim.telemetry.emit("shop.opened")
    with pytest.raises(UnknownName, match=r"recording\.frame\('shop\.opened'\)"):
        sim.recording.work("shop.opened")
