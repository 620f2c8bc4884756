"""With ``--lab-virtual``, the events of a test do not depend on the tests before it."""

from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

TESTS = """
import threading, time
import pytest
from foundation_lab import telemetry
from foundation_lab.testing import eventually

def later(seconds, name, **fields):
    threading.Timer(seconds, telemetry.emit, [name], fields).start()

def test_earlier(assert_event):
    time.sleep(100.3)
    assert_event("shop.paid", block=lambda: telemetry.emit("shop.paid"))

def test_time(assert_event, capture_events):
    with capture_events("shop") as seen, assert_event("shop.paid", time=0) as paid:
        telemetry.emit("shop.paid")
    assert [paid.time, *(record.time for record in seen)] == [0, 0]

def test_time_of_a_process(assert_event):
    def pay():
        yield 2.0
        telemetry.emit("shop.paid")
    assert assert_event("shop.paid", block=pay).time == 2

def test_time_of_a_wait(wait_for_service_ready):
    later(60, "service.started", service="shop")
    assert wait_for_service_ready("shop", within=99).time == pytest.approx(60)
    assert wait_for_service_ready("shop").time == pytest.approx(60)

def test_gap(assert_sequence):
    with pytest.raises(AssertionError, match="t=3"), assert_sequence(["shop.paid"], gap=2):
        later(3, "shop.paid")

def test_monitor(monitor):
    with pytest.raises(AssertionError), monitor(eventually("shop.paid", within=2)):
        time.sleep(3)
        telemetry.emit("shop.paid")

def test_sequence(assert_event):
    with assert_event("shop.paid") as paid:
        telemetry.emit("shop.paid")
    assert paid.record.sequence == 0
"""


def test_events_of_the_paused_suite_get_no_real_time(pytester) -> None:
    pytester.makepyfile(
        """
        import asyncio, threading, pytest
        from foundation_lab import telemetry

        is_open = threading.Event()

        async def pay():
            telemetry.emit("shop.placed")
            await asyncio.sleep(3)
            telemetry.emit("shop.paid")

        @pytest.fixture(scope="module")
        def cashier():
            thread = threading.Thread(target=lambda: is_open.wait() and asyncio.run(pay()))
            thread.start()
            yield
            thread.join()

        def test_first(cashier):
            pass

        def test_second(cashier, sim, assert_event):
            assert assert_event("shop.placed", block=is_open.set).time == 0
            assert assert_event("shop.paid", block=int).time == 3
        """
    )
    run_pytest(pytester, "--lab-virtual", "--lab-read-cost=0").assert_outcomes(passed=2)


def test_times_and_sequence_numbers_count_from_the_start_of_the_test(pytester) -> None:
    pytester.makepyfile(TESTS)
    run_pytest(pytester, "--lab-virtual").assert_outcomes(passed=7)
