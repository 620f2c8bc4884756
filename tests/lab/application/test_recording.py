"""`lab.record` around a real application."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio
import errno
import logging
import os
import pickle
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from typing import Annotated, ClassVar

import pytest
import simpy

from foundation_lab import Backend, Counter, Event, Measurement, Simulation, lab, telemetry
from foundation_lab.recording.storage import parts
from foundation_lab.simulation.simpy_recording.run import NotRecorded
from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]


class Refunded(Event, frozen=True):
    event_name: ClassVar[str] = "recorded_shop.refunded"
    amount: Annotated[float, Measurement("EUR")]


def test_events_have_the_seconds_since_the_block_began(wall):
    with lab.record(name="shop", warm_up=1) as runs:
        wall.now += 1.5
        assert telemetry.emit("shop.placed", amount=2) == 0
        wall.now += 0.25
        assert telemetry.emit(Refunded(2.0), cause=0) == 1
        wall.now += 1
    wall.now += 60
    assert telemetry.emit("shop.late") == -1
    (run,) = runs
    assert run.events.select("time", "event", "cause").rows() == [
        (1.5, "shop.placed", None),
        (1.75, "recorded_shop.refunded", 0),
    ]
    assert (run.facts.name, run.facts.warm_up, run.horizon) == ("shop", 1, (0, 2.75))
    assert not run.facts.is_simulated


def test_times_lie_between_readings_of_the_real_clock():
    date, before = datetime.now(UTC), time.perf_counter()
    with lab.record() as runs:
        inside = time.perf_counter()
        sum(range(10_000))
        least = time.perf_counter() - inside
        telemetry.emit("shop.placed")
    assert least <= runs[0].events["time"].item() <= time.perf_counter() - before
    assert date <= datetime.fromisoformat(runs[0].facts.start) <= datetime.now(UTC)


def test_block_without_events_has_no_recording():
    with lab.record() as runs:
        assert len(runs) == 0
    assert list(runs) == []


def test_snapshots_grow_within_the_block_and_the_result_can_be_pickled():
    with lab.record() as runs:
        telemetry.emit("shop.placed")
        first = runs[0]
        telemetry.emit("shop.placed")
        assert (len(first), len(runs[-1]), len(runs[:])) == (1, 2, 1)
    assert len(pickle.loads(pickle.dumps(runs))[0]) == 2
    with pytest.raises(RuntimeError):
        runs.observe()


def test_exception_keeps_the_events_so_far():
    def serve():
        telemetry.emit("shop.placed")
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt), lab.record() as runs:
        serve()
    assert runs[0].counts == {"shop.placed": 1}
    assert telemetry.emit("shop.placed") == -1


def test_nested_blocks_both_record():
    with lab.record() as outer:
        telemetry.emit("shop.opened")
        with lab.record() as inner:
            telemetry.emit("shop.paid", cause=telemetry.emit("shop.placed"))
    assert inner[0].events["cause"].to_list() == [None, 0]
    assert outer[0].events["cause"].to_list() == [None, None, None]


@pytest.fixture
def frequent_switches():
    before = sys.getswitchinterval()
    sys.setswitchinterval(1e-5)
    yield
    sys.setswitchinterval(before)


@pytest.mark.parametrize("row_limit", [None, 2000])
def test_sixteen_threads_lose_no_event(row_limit, frequent_switches):
    handled, in_memory = [], []
    together, counter = threading.Barrier(16), Counter("paid_total", "shop.paid")

    def work(worker):
        together.wait()
        for number in range(200):
            with telemetry.span("shop.order", correlation_id=f"{worker}-{number}"):
                telemetry.emit("shop.paid", worker=worker, number=number)

    def handle(record):
        handled.append(record.sequence)
        recorder = runs.telemetry._sink
        waiting = [part for part in recorder.parts if isinstance(part, parts.MemoryPart)]
        in_memory.append(recorder.rows - recorder.first + sum(len(p.rows.times) for p in waiting))

    with lab.record(row_limit=row_limit) as runs, ThreadPoolExecutor(16) as pool:
        service = runs.observe(counter, every=0.01)
        service.attach("each", "shop.paid", handle)
        list(pool.map(work, range(16)))
    paid = runs[0].frame("shop.paid")
    assert runs[0].events["sequence"].to_list() == list(range(16 * 200 * 3))
    assert runs[0].events["time"].is_sorted()
    assert paid["process"].n_unique() == 16
    assert sorted(paid.select("worker", "number", "correlation_id").rows()) == [
        (worker, number, f"{worker}-{number}") for worker in range(16) for number in range(200)
    ]
    assert handled == paid["sequence"].to_list()
    assert service.series(counter).equals(runs[0].series(counter, every=0.01))
    assert (max(in_memory) <= 4000) == (row_limit is not None)


def test_samples_are_taken_while_the_application_is_silent(wall):
    counter, ticks, has_ticked = Counter("paid_total", "shop.paid"), [], threading.Event()
    with lab.record() as runs:
        service = runs.observe(counter, every=2**-8)
        service.on_tick(lambda now: (ticks.append(now), has_ticked.set()))
        telemetry.emit("shop.paid")
        wall.now += 2**-8
        assert has_ticked.wait(60)
        assert service.series(counter)["value"].to_list() == [1, 1]
    assert ticks == [2**-8]
    assert not [each for each in threading.enumerate() if each.name.startswith("foundation_lab s")]


def test_last_samples_are_taken_at_the_end(wall):
    counter = Counter("paid_total", "shop.paid")
    with lab.record() as runs:
        service = runs.observe(counter, every="1h")
        service.observe_runtime()
        wall.now += 10
        telemetry.emit("shop.paid")
        wall.now += 7200
    assert service.series(counter).select("time", "value").rows() == [(3600, 1), (7200, 1)]
    assert service.series("process_threads").height


def test_event_of_a_handler_follows_its_cause():
    def mail(record):
        telemetry.emit("shop.mailed", correlation_id="mail")

    with lab.record() as runs:
        runs.telemetry.attach("mail", "shop.paid", mail)
        telemetry.emit("shop.paid")
        runs.telemetry.emitting(Refunded)(1.0)
    assert runs[0].events.select("event", "cause", "correlation_id").rows() == [
        ("shop.paid", None, None),
        ("shop.mailed", 0, "mail"),
        ("recorded_shop.refunded", None, None),
    ]


def test_event_of_a_finalizer_does_not_disturb_the_one_being_stored():
    class Emits:
        def __str__(self):  # called while the event is stored, as a finalizer may be
            telemetry.emit("shop.paid", number=2)
            return "cart"

    with lab.record() as runs:
        telemetry.emit("shop.paid", number=1, cart=Emits())
    assert runs[0].frame("shop.paid", ["sequence", "number"]).rows() == [(0, 1), (1, 2)]


def test_failing_handler_does_not_fail_the_application():
    with lab.record() as runs:
        runs.telemetry.attach("broken", "shop", lambda record: 1 / 0)
        with pytest.warns(RuntimeWarning, match="broken"):
            telemetry.emit("shop.paid")
    assert runs[0].counts == {"foundation.telemetry.handler.failure": 1, "shop.paid": 1}


async def _waiting_handler(record):
    pass


@pytest.mark.parametrize(
    "handler", [lambda record: 1 / 0, _waiting_handler], ids=["raises", "waits"]
)
def test_failing_handler_is_reported_at_the_end(handler):
    def record():
        with lab.record() as runs:
            runs.observe().attach("broken", "shop.paid", handler, on_error="keep")
            telemetry.emit("shop.paid")

    with pytest.warns(RuntimeWarning, match="'broken'"):
        record()


@pytest.mark.parametrize(
    ("name", "fields"),
    [("shop.paid", {"time": 3}), ("cart..paid", {}), (None, {}), ("shop.paid", {"cause": 7})],
)
def test_invalid_events_are_counted_at_the_end(name, fields):
    def record():
        with lab.record() as runs:
            results = [telemetry.emit(name, **fields) for _ in range(3)]
            results.append(telemetry.emit("shop.closed"))
        return runs, results

    with pytest.warns(NotRecorded) as warned:
        runs, results = record()
    assert ["(3)" in str(each.message) for each in warned] == [False, True]
    assert (runs[0].counts, results) == ({"shop.closed": 1}, [-1, -1, -1, 0])


def test_value_of_another_type_is_reported_and_the_recording_stays():
    def record():
        with lab.record() as runs:
            for status in (200, "timeout"):
                telemetry.emit("shop.answered", status=status, code=status)
        return runs[0]

    with pytest.warns(NotRecorded, match="'status'|'code'") as warned:
        run = record()
    assert len(warned) == 2
    assert run.frame("shop.answered")["status"].to_list() == [200, None]


def test_full_disk_loses_no_event(monkeypatch):
    def fail(rows, folder):
        raise OSError(errno.ENOSPC, "full")

    def record():
        with lab.record(row_limit=3) as runs:
            for number in range(10):
                telemetry.emit("shop.paid", number=number)
        return runs[0]

    monkeypatch.setattr(parts, "write_rows", fail)
    with pytest.warns(NotRecorded, match="row_limit"):
        run = record()
    assert run.frame("shop.paid")["number"].to_list() == list(range(10))


def test_log_records_are_recorded():
    log = logging.Logger("shop")  # noqa: LOG001
    log.addHandler(telemetry.LogEvents())
    with lab.record() as runs:
        log.warning("low stock")
    assert runs[0].frame("log.record")["message"].to_list() == ["low stock"]


@pytest.mark.skipif(not hasattr(os, "fork"), reason="needs fork")
@pytest.mark.filterwarnings("ignore:.*fork")
def test_forked_child_records_nothing():
    with lab.record():
        child = os.fork()
        if not child:
            os._exit(telemetry.emit("shop.paid") + 1)
    assert os.waitpid(child, 0)[1] == 0


def test_model_replaces_the_application_among_the_items():
    def customer(env):
        yield env.timeout(3)
        sequences.append(telemetry.emit("shop.paid"))

    sequences = []
    with lab.record(row_limit=1) as runs:
        telemetry.emit("shop.opened")
        env = simpy.Environment()
        env.process(customer(env))
        env.run()
    (run,) = runs
    assert (run.facts.is_simulated, run.facts.until, sequences) == (True, 3, [1])
    assert run.counts.keys() == {"foundation.simpy.process", "shop.paid"}
    assert isinstance(run._parts[0], parts.FolderPart)


@pytest.mark.parametrize("until", [None, 5])
def test_simulation_of_a_test_is_a_model_once_it_runs(sim, until):
    if until is None:
        sim.call_in(5, lambda: telemetry.emit("shop.paid"))
    with lab.record() as runs:
        sim.run(until=until)
    assert (runs[0].facts.is_simulated, runs[0].facts.until) == (True, 5)


async def _order():
    await asyncio.sleep(30)
    telemetry.emit("shop.paid")


def test_simulated_events_get_no_real_times():
    sim = Simulation()
    with lab.record() as runs:
        sim.run_async(_order())
    assert (list(runs), sim.recording.events["time"].to_list()) == ([], [30])


def test_model_of_coroutines_stays_a_simulation():
    sim = Simulation()
    with lab.record() as runs:
        sim.task(_order())
        sim.run()
    assert (runs[0].facts.is_simulated, runs[0].counts) == (True, {"shop.paid": 1})


def test_model_beside_an_application_in_virtual_time_stays_a_simulation(virtual_time):
    Backend(virtual_time, "db", service_time=1)
    with lab.record() as runs:
        asyncio.run(_order())
        time.sleep(1)
    assert (runs[0].facts.is_simulated, runs[0].counts["shop.paid"]) == (True, 1)


def test_block_within_a_simulation_follows_its_clock():
    async def main():
        await _order()
        with lab.record(row_limit=1) as runs:
            await _order()
        return runs[0]

    assert Simulation().run_async(main()).events["time"].to_list() == [30]


@pytest.mark.parametrize("options", [(), ("--lab-virtual",)], ids=["real", "virtual"])
def test_tests_can_check_and_record_the_same_events(pytester, options):
    pytester.makepyfile(
        """
        import threading
        import pytest
        from foundation_lab import lab, telemetry

        @pytest.mark.parametrize("number", [1, 2])
        def test_order(assert_event, number):
            timer = threading.Timer(0.01, telemetry.emit, ["shop.paid"], {"number": number})
            with lab.record() as runs, assert_event("shop.paid", within=60):
                timer.start()
            timer.join()
            (run,) = runs
            assert run.frame("shop.paid")["number"].to_list() == [number]
            assert run.events["time"].item() > 0.005
            assert not run.facts.is_simulated
        """
    )
    run_pytest(pytester, *options).assert_outcomes(passed=2)
