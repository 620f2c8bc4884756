"""`telemetry.span`, and the fields `correlation_id` and `node`."""

# lab: allow-sleep-in-file every sleep is on the virtual clock, or for no time

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from uuid import UUID

import pytest

from foundation_lab import Simulation, lab, telemetry
from foundation_lab.telemetry import events
from foundation_lab.telemetry.application import receiving
from foundation_lab.telemetry.application.caller import CONTEXTS


def contexts(recording, name):
    return recording.frame(name, ["correlation_id", "node"]).rows()


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        ({"correlation_id": "r-17", "node": "web-1"}, ("r-17", "web-1")),
        ({"correlation_id": 2**64 - 1}, (str(2**64 - 1), "lab")),
        ({"correlation_id": UUID(int=1), "node": None}, (str(UUID(int=1)), "lab")),
        ({"metadata": {"node": "web-2"}}, (None, "web-2")),
    ],
)
def test_context_fields_fill_their_columns_for_one_event(arguments, expected):
    sim, heard = Simulation(), []
    sim.telemetry.attach("log", "shop.paid", heard.append)
    with receiving(sim.telemetry), lab.record() as runs:
        telemetry.emit("shop.paid", amount=1, **arguments)
        telemetry.emit("shop.paid", amount=2)
    for recording in (sim.recording, runs[0]):
        assert contexts(recording, "shop.paid") == [expected, (None, "lab")]
        assert recording.frame("shop.paid").columns[6:] == ["amount"]
    assert (heard[0].correlation_id, heard[0].node, heard[1].cause) == (*expected, 0)


def test_event_object_takes_only_context_fields():
    sim, event = Simulation(), events.timeout.Started("db", 1.0)
    sim.telemetry.emit(event, node="web-1")
    assert contexts(sim.recording, "timeout.started") == [(None, "web-1")]
    with pytest.raises(TypeError):
        sim.telemetry.emit(event, node="web-1", amount=1)


def test_span_without_a_listener_only_checks_its_fields():
    with telemetry.span("shop.checkout", node="web-1") as span:
        span.set(outcome="ok")
        with pytest.raises(ValueError, match="'node'"):
            span.set(node="web-2")
    with pytest.raises(ValueError, match="'duration'"):
        telemetry.span("shop.checkout", duration=1)


async def serve(pause):
    def pay(number):
        telemetry.emit("shop.paid", number=number)

    async def checkout(number):
        with telemetry.span("shop.checkout", correlation_id=number) as span:
            await asyncio.sleep(pause)
            with telemetry.span("cache"):  # it resembles the name of built-in events
                await asyncio.to_thread(pay, number)
            span.set(outcome="ok" if number else "rejected")
        telemetry.emit("shop.left")

    await asyncio.gather(*map(checkout, range(3)))


def check_requests(recording):
    paid = recording.frame("shop.paid", ["number", "correlation_id"])
    assert sorted(paid.rows()) == [(0, "0"), (1, "1"), (2, "2")]
    assert contexts(recording, "shop.left") == [(None, "lab")] * 3
    outer, inner = (recording.work(n).sort("correlation_id") for n in ("shop.checkout", "cache"))
    assert outer["outcome"].to_list() == ["rejected", "ok", "ok"]
    assert inner["parent_span_id"].to_list() == outer["span_id"].to_list()
    assert recording.frame("shop.checkout.start")["correlation_id"].to_list() == ["0", "1", "2"]
    assert not CONTEXTS.get()


def test_context_follows_a_request_in_real_time():
    with lab.record() as runs:
        asyncio.run(serve(0))
    check_requests(runs[0])


def test_context_follows_a_request_in_a_real_test(sim):
    asyncio.run(serve(0))
    check_requests(sim.recording)


def test_context_follows_a_request_in_virtual_time(virtual_time):
    asyncio.run(serve(5))
    check_requests(virtual_time.recording)
    assert virtual_time.recording.work("shop.checkout")["duration"].to_list() == [5] * 3


def test_simulated_spans_repeat():
    def digest():
        sim = Simulation(seed=3)
        sim.run_async(serve(5))
        check_requests(sim.recording)
        return sim.recording.digest

    assert digest() == digest()


def test_pool_thread_keeps_no_context_of_an_earlier_request(virtual_time):
    with ThreadPoolExecutor(1) as pool:
        with telemetry.span("shop.checkout", correlation_id="first"):
            pool.submit(int).result()
        pool.submit(telemetry.emit, "shop.cleaned").result()
    assert contexts(virtual_time.recording, "shop.cleaned") == [(None, "lab")]


def test_each_simpy_process_has_its_own_context():
    def checkout(number):
        with telemetry.span("shop.checkout", correlation_id=number):
            yield 2.0 + number
            telemetry.emit("shop.paid")

    sim = Simulation()
    for number in range(2):
        sim.process(checkout(number))
    sim.run()
    assert contexts(sim.recording, "shop.paid") == [("0", "lab"), ("1", "lab")]
    assert sim.recording.work()["duration"].to_list() == [2, 3]


def test_clock_catches_up_at_both_ends_of_a_span():
    sim, times = Simulation(), iter([1.0, 4.0])
    sim.telemetry.catch_up = lambda: setattr(sim, "_now", next(times))
    with receiving(sim.telemetry), telemetry.span("shop.checkout"):
        pass
    assert sim.recording.work().select("start", "duration").rows() == [(1, 3)]


@pytest.mark.parametrize(
    ("fields", "raised", "expected"),
    [
        ({}, None, ("ok", None)),
        ({"outcome": "ok", "error": None}, None, ("ok", None)),
        ({"outcome": "rejected"}, None, ("rejected", None)),
        ({"outcome": "FAILED"}, None, ("error", "FAILED")),
        ({"outcome": False}, None, ("error", "False")),
        ({"outcome": 503, "error": "Busy"}, None, ("error", "Busy")),
        ({"error": KeyError("secret")}, None, ("error", "KeyError")),
        ({"outcome": "ok", "error": "Busy"}, KeyError, ("error", "KeyError")),
        ({}, TimeoutError, ("timeout", "TimeoutError")),
        ({}, asyncio.CancelledError, ("cancelled", "CancelledError")),
    ],
)
def test_checks_and_analyses_agree_on_the_outcome(fields, raised, expected, sim, assert_event):
    with (
        lab.record() as runs,
        assert_event("shop.checkout", outcome=expected[0], correlation_id=17),
        suppress(KeyError, TimeoutError, asyncio.CancelledError),
        telemetry.span("shop.checkout", correlation_id=17) as span,
    ):
        span.set(**fields)
        if raised:
            raise raised
    for recording in (sim.recording, runs[0]):
        assert recording.work().select("outcome", "error").rows() == [expected]


def test_exception_fails_the_span_and_an_open_span_is_in_flight():
    hanging = telemetry.span("shop.checkout")
    with lab.record() as runs:
        with pytest.raises(TimeoutError), telemetry.span("shop.checkout"):
            raise TimeoutError
        hanging.__enter__()
        with pytest.raises(RuntimeError):
            hanging.__enter__()
    hanging.__exit__(None, None, None)
    assert runs[0].work()["outcome"].to_list() == ["timeout"]
    assert runs[0].counts == {"shop.checkout.exception": 1, "shop.checkout.start": 2}
    assert not CONTEXTS.get()
