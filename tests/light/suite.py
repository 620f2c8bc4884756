"""Tests as a user of the light installation writes them; `.ci/light` and `test_light` run them."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio
import sys
import threading
import time

import pytest

from foundation_lab import Backend, CircuitBreaker, telemetry
from foundation_lab.simulation.checks.end_of_run import as_defects
from foundation_lab.testing import VacuousWait, mark, never


def sell(price):
    time.sleep(60)
    telemetry.emit("shop.sold", price=price, item="tea")


def test_emit_needs_no_simulation():
    telemetry.emit("shop.opened")


@pytest.mark.seeds(2)
def test_coroutines_and_threads_sleep(virtual_time):
    asyncio.run(asyncio.sleep(3600))
    seller = threading.Thread(target=sell, args=[3])
    seller.start()
    seller.join()
    assert virtual_time.now >= 3660


def test_expectations_hold(virtual_time, events, assert_event, refute_event, monitor):
    began = mark(virtual_time)
    with monitor(never("shop.sold", price=9)), assert_event("shop.sold", price=3, within=100):
        threading.Thread(target=sell, args=[3]).start()
    with refute_event("shop.sold", price=4, within=100):
        threading.Thread(target=sell, args=[5]).start()
    with assert_event("shop.sold", price=3, since=began):
        pass
    assert events.counts == {"shop.sold": 2}


def test_failure_shows_the_nearest_event(virtual_time, assert_event):
    with pytest.raises(AssertionError, match="price: expected 4, got 3"):  # noqa: SIM117
        with assert_event("shop.sold", price=4, within=100):
            sell(3)
    with pytest.raises(AssertionError, match=r"did you mean shop\.sold"):  # noqa: SIM117
        with assert_event("shop.sole", within=100):
            sell(3)


def test_guard_warns_of_a_typo(virtual_time, refute_event):
    with pytest.warns(VacuousWait, match="did you mean 'price'"):  # noqa: SIM117
        with refute_event("shop.sold", prise=3, within=100):
            sell(3)


def test_simulated_services_work(sim, wait_for_service_ready, assert_event):
    database = Backend(sim, "db", service_time=1.0)
    breaker = CircuitBreaker(sim, "breaker")
    wait_for_service_ready("db")
    with assert_event("circuit_breaker.*", within=5):
        sim.process(breaker.call(database.request))


def test_defect_is_described_without_secrets():
    (defect,) = as_defects("bug", ["GET https://shop.test/pay?key=4711 failed"])
    assert defect.text == "GET https://shop.test/pay failed."


def test_nothing_heavy_was_imported():
    assert not {"polars", "numpy", "pandas", "pydantic", "rich", "scipy"} & sys.modules.keys()
