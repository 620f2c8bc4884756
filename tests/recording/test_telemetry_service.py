import sys
from typing import TYPE_CHECKING, Any

import polars as pl
import pytest

from foundation_lab import Counter, Simulation
from foundation_lab.errors import MissingExtra, UnknownName
from foundation_lab.telemetry import Record
from tests.telemetry.metrics.models import SEED, shop

if TYPE_CHECKING:
    from foundation_lab.recording.metrics.service import TelemetryService


def test_batched_handler_receives_every_event_once_a_tick() -> None:
    sim = shop(row_limit=200)
    batches: list[pl.DataFrame] = []
    health = sim.observe(every=2).attach_batch("ship", "request.finished", batches.append)
    sim.run(until=9)
    frame = sim.recording.frame("request.finished")
    assert pl.concat(batches).equals(frame.select(batches[0].columns))
    assert batches[0].columns == ["sequence", "time", "client", "outcome", "error", "duration"]
    assert (health.calls, health.rows, health.errors) == (len(batches), len(frame), 0)
    assert len(batches) == 5  # at 2, 4, 6 and 8 s, and the rest at the end of the run


def test_batched_handler_receives_the_last_events_of_every_kind_of_run() -> None:
    sim = Simulation(SEED)
    batches: list[pl.DataFrame] = []
    sim.observe(every=10).attach_batch("ship", "shop.placed", batches.append)

    async def place() -> None:
        await sim.timeout(1)
        sim.telemetry.emit("shop.placed")

    def fail() -> Any:
        yield 1
        sim.telemetry.emit("shop.placed")
        raise ZeroDivisionError

    sim.run_async(place())
    assert len(batches) == 1
    sim.process(fail())
    with pytest.raises(ZeroDivisionError):
        sim.run()
    assert [batch["time"].to_list() for batch in batches] == [[1.0], [2.0]]


def test_events_of_a_failed_batch_are_part_of_the_next_one() -> None:
    sim = shop()
    received: list[int] = []

    def flaky(events: pl.DataFrame) -> None:
        if sim.now < 5:
            raise ConnectionError("no answer")
        received.extend(events["sequence"])

    service = sim.observe(every=2)
    health = service.attach_batch("ship", "request.finished", flaky)
    sim.run(until=4.5)
    assert service.handlers()[0].waiting == len(sim.recording.frame("request.finished"))
    sim.run(until=9)
    assert received == sim.recording.frame("request.finished")["sequence"].to_list()
    assert (health.errors, health.last_error) == (3, "ConnectionError: no answer")
    assert sim.recording.counts["foundation.telemetry.handler.failure"] == 3


def test_batches_have_the_types_of_the_recording() -> None:
    sim = Simulation(SEED)
    batches: list[pl.DataFrame] = []
    sim.observe(every=1).attach_batch("all", "shop.placed", batches.append)
    details: Any = {"card": True, "items": [1], "code": 7, "name": "é", "none": None}
    for number in range(3):
        sim.telemetry.emit("shop.placed", {"amount": 1.5}, details if number % 2 else {"code": 8})
    sim.run(until=1.5)
    frame = sim.recording.frame("shop.placed")
    assert batches[0].equals(frame.select(batches[0].columns))
    assert batches[0].schema == frame.select(batches[0].columns).schema


@pytest.mark.filterwarnings("ignore:handler .* is detached")
def test_handlers_report_calls_errors_and_time() -> None:
    sim = shop()
    service = sim.observe(every=1)

    def broken(record: Record) -> None:
        if record["outcome"] == "error":
            raise ZeroDivisionError("handler is broken")

    service.attach("broken", "request.finished", broken, on_error=2)
    service.attach("fine", "request.started", lambda _: None, where={"client": "web"})
    sim.run(until=10)
    first, fine = service.handlers()
    assert (first.errors, first.attached, first.pattern) == (2, False, "request.finished")
    assert first.last_error == "ZeroDivisionError: handler is broken"
    started = sim.recording.frame("request.started").filter(pl.col("client") == "web")
    assert (fine.calls, fine.rows, fine.errors, fine.attached) == (
        len(started),
        len(started),
        0,
        True,
    )
    assert fine.seconds > 0


def test_handlers_are_detached_by_id() -> None:
    sim = shop()
    service = sim.observe(every=5)
    batches: list[pl.DataFrame] = []
    service.attach_batch("batch", "request.started", batches.append)
    service.attach("single", "request.started", lambda _: None)
    for attach in (service.attach_batch, service.attach):
        with pytest.raises(ValueError, match="'single' is already attached"):
            attach("single", "request.started", print)
    sim.run(until=2)
    service.detach("batch")
    service.detach("single")
    seen = len(sim.recording.frame("request.started"))
    sim.run(until=12)
    assert sum(map(len, batches)) == seen
    assert [(each.id, each.attached) for each in service.handlers()] == [
        ("batch", False),
        ("single", False),
    ]
    with pytest.raises(UnknownName, match="unknown handler 'batsh'; did you mean 'batch'"):
        service.detach("batsh")


def test_open_requests_show_their_age_and_services() -> None:
    sim = shop()
    service = sim.observe(every=1)
    found: list[pl.DataFrame] = []
    service.on_tick(lambda _: found.append(service.open_requests()))
    sim.run(until=6.5)
    events = sim.recording.events
    for tick, frame in enumerate(found):
        before = events.filter(pl.col("time") <= tick)
        started = before.filter(pl.col("event") == "foundation.request.started")
        ended = before.filter(pl.col("event") == "foundation.request.finished")
        still_open = started.filter(
            ~pl.col("correlation_id").is_in(ended["correlation_id"].to_list())
        )
        assert frame["correlation_id"].to_list() == still_open["correlation_id"].to_list()
        assert frame["since"].to_list() == still_open["time"].to_list()
        for row in frame.iter_rows(named=True):
            theirs = before.filter(pl.col("correlation_id") == row["correlation_id"])
            assert row["services"] == list(dict.fromkeys(theirs["service"].drop_nulls()))
            assert (row["last_event"], row["last_time"]) == theirs.select("event", "time").row(-1)
    assert max(map(len, found)) > 2


def test_figures_of_the_interpreter_and_the_engine_are_in_no_recording() -> None:
    plain, sim = shop(), shop()
    service = sim.observe(every=1)
    service.observe_runtime()
    plain.run(until=5.5)
    sim.run(until=5.5)
    assert sim.recording.digest == plain.recording.digest
    assert service.series("process_resident_memory_bytes")["value"].min() > 1e6
    for name in ("process_cpu_seconds_total", "process_threads", "python_gc_collections_total"):
        assert service.series(name)["time"].to_list() == [0, 1, 2, 3, 4, 5]
    (events,) = service.select("simulation_recorded_events_total", 5, 5)
    assert events.values[0] == len(sim.recording.events.filter(pl.col("time") <= 5))
    assert service.series("simulation_processes")["value"].min() >= 1
    assert service.series("simulation_queued_events")["value"].min() >= 1


def test_figures_of_the_interpreter_name_their_extra(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "psutil", None)
    service: TelemetryService = Simulation(SEED).observe()
    with pytest.raises(MissingExtra, match="extra 'process'"):
        service.observe_runtime()


def test_series_that_began_after_the_last_sample_has_no_samples_yet() -> None:
    sim, sales = Simulation(SEED), Counter("sales_total", "shop.sold", by=["till"])
    service = sim.observe(sales, every=10)
    for time, till in (1, "a"), (11, "b"):
        sim.call_at(time, lambda till=till: sim.telemetry.emit("shop.sold", None, {"till": till}))
    sim.run(until=5)
    assert service.series(sales).is_empty()
    assert sim.recording.series(sales, every=10).is_empty()
    sim.run(until=15)
    assert service.series(sales).rows() == [(10.0, "a", 1.0)]
    assert [each.labels for each in service.select("sales_total", 0, 15)] == [{"till": "a"}]
