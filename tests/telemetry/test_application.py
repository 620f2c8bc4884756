"""Events of application code, which has no reference to a simulation."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio
import logging
import sys
from pathlib import Path

import pytest
from opentelemetry.sdk.logs import LoggerProvider

from foundation_lab import Simulation, lab, telemetry
from foundation_lab.errors import UnknownName
from foundation_lab.telemetry import LogEvents, SpanEvents


def pay(amount, customer="ann"):
    return telemetry.emit("shop.order.paid", amount=amount, customer=customer, first=True)


def test_emit_does_nothing_without_a_simulation():
    assert telemetry.emit("foundation.no.such.event") == -1


def test_running_simulation_receives_event():
    sim, other = Simulation(seed=1), Simulation(seed=2)
    sim.call_at(3, lambda: pay(12.5))
    sim.run()
    assert pay(1) == -1
    rows = sim.recording.frame("shop.order.paid").select("time", "amount", "customer", "first")
    assert rows.rows() == [(3.0, 12.5, "ann", True)]
    assert other.telemetry.sequence == 0


def test_simulation_receives_events_of_run_async():
    async def order():
        await asyncio.sleep(30)
        return pay(7)

    sim = Simulation(seed=1)
    assert sim.run_async(order()) == 0
    assert sim.recording.frame("shop.order.paid")["time"].to_list() == [30.0]
    assert pay(1) == -1


def test_nested_simulation_receives_its_own_events():
    outer, inner = Simulation(seed=1, name="outer"), Simulation(seed=1, name="inner")

    def both():
        pay(1)
        inner.call_at(1, lambda: pay(2))
        inner.run()
        pay(3)

    outer.call_at(1, both)
    outer.run()
    assert outer.recording.frame("shop.order.paid")["amount"].to_list() == [1, 3]
    assert inner.recording.frame("shop.order.paid")["amount"].to_list() == [2]


def test_fixture_receives_events_that_the_test_emits(sim, assert_event):
    with assert_event("shop.order.paid", customer="bob"):
        pay(5, "bob")


def test_simulation_receives_events_of_code_in_virtual_time(virtual_time, assert_event):
    async def order():
        await asyncio.sleep(30)
        pay(7)

    with assert_event("shop.order.paid", amount=7, within=60) as paid:
        asyncio.run(order())
    assert paid.time == pytest.approx(30)


def test_misspelt_package_event_raises(sim):
    with pytest.raises(UnknownName, match=r"request\.finished"):
        telemetry.emit("foundation.request.finishd")


def test_log_records_become_events(sim, assert_event):
    logger = logging.getLogger("billing.payments")
    handler = LogEvents()
    logger.addHandler(handler)
    try:
        with assert_event("log.record", logger="billing.payments", level="ERROR", error="KeyError"):
            try:
                {}["order"]
            except KeyError:
                logger.exception("order %s is missing", 7)
    finally:
        logger.removeHandler(handler)
    logger.error("no simulation hears this")
    assert sim.recording.frame("log.record")["message"].to_list() == ["order 7 is missing"]


def test_opentelemetry_spans_become_events(virtual_time, assert_event):
    from opentelemetry.sdk import trace

    provider = trace.TracerProvider()
    provider.add_span_processor(SpanEvents())

    def check_out():
        with provider.get_tracer("shop").start_as_current_span("checkout") as span:
            span.set_attribute("order", 7)
            raise ValueError("no money")

    with (
        assert_event("otel.span", span="checkout", status="error") as ended,
        pytest.raises(ValueError, match="no money"),
    ):
        check_out()
    assert ended.event.metadata["attributes"]["order"] == 7


def test_opentelemetry_spans_are_recorded_with_their_seconds():
    from opentelemetry.sdk import trace

    provider = trace.TracerProvider(shutdown_on_exit=False)
    provider.add_span_processor(SpanEvents())
    with lab.record() as runs:
        provider.get_tracer("shop").start_span("checkout", start_time=10**9).end(3 * 10**9)
    assert runs[0].frame("otel.span")["duration"].to_list() == [2]


@pytest.fixture
def exported():
    """The log records that OpenTelemetry's SDK gets while events are forwarded."""
    records = []

    class Processor:
        def enabled(self, **_):
            return True

        def on_emit(self, record):
            records.append(record)

    provider = LoggerProvider(shutdown_on_exit=False)
    provider.add_log_record_processor(Processor())
    telemetry.forward_events(logger_provider=provider)
    yield records
    telemetry.forward_events(enabled=False)


def test_events_are_forwarded_only_on_request_and_outside_simulations(exported):
    sim = Simulation(seed=1)
    sim.call_at(3, lambda: pay(1))
    sim.run()
    assert pay(2, customer=Path("ann")) == -1
    telemetry.forward_events(enabled=False)
    pay(3)
    (record,) = (each.log_record for each in exported)
    assert record.event_name == "shop.order.paid"
    assert dict(record.attributes) == {"amount": 2, "customer": "ann", "first": True}


def test_forwarding_without_the_api_names_the_extra(monkeypatch):
    for name in ("opentelemetry.logs", "opentelemetry._logs"):
        monkeypatch.setitem(sys.modules, name, None)
    with pytest.raises(ImportError, match="extra 'opentelemetry'"):
        telemetry.forward_events()


def test_spans_and_large_ids_are_forwarded_while_they_are_recorded(exported):
    log = logging.Logger("shop")  # noqa: LOG001
    log.addHandler(LogEvents())
    with lab.record() as runs, telemetry.span("shop.checkout", correlation_id="r-1"):
        assert telemetry.emit("shop.paid", order_id=2**63 + 1, node="web-1") == 1
        log.warning("low stock")
    start, paid, stop = (each.log_record for each in exported)
    assert dict(paid.attributes) == {
        "correlation_id": "r-1",
        "node": "web-1",
        "order_id": str(2**63 + 1),
    }
    assert (start.event_name, stop.event_name) == ("shop.checkout.start", "shop.checkout.stop")
    assert stop.attributes["span_id"] == start.attributes["span_id"]
    assert stop.attributes["duration"] >= 0
    assert len(runs[0]) == 4
