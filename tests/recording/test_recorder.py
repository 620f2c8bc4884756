import gc
import re
from pathlib import Path
from typing import Annotated, Any, ClassVar

import pytest

from foundation_lab.recording.recorder import Recorder
from foundation_lab.recording.storage.columns import (
    Buffer,
    ColumnTypeError,
    canonical_json,
    kind_of,
)
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry import Count, Event, Label, Measurement, events
from tests.recording.models import SEED, busy


def named(value: object) -> str:
    """Return a parameter's id without memory addresses, so that it is the same in every process."""
    return re.sub(r" at 0x[0-9a-f]+", "", str(value))


def test_value_of_wrong_type_is_reported_and_other_values_are_kept() -> None:
    sim = Simulation(seed=SEED)
    emit = sim.telemetry.emit
    emit(events.retry.Backoff("a", 1, 0.5, "constant"))
    emit(events.retry.Backoff("b", 2, "soon", "constant"))  # type: ignore[arg-type]
    emit(events.retry.Backoff("c", 3, 1.5, "constant"))
    with pytest.raises(
        ColumnTypeError,
        match=r"'delay' of foundation\.retry\.backoff expects float .*'soon'.* Event 1",
    ):
        _ = sim.recording
    emit(events.retry.Backoff("d", 4, 2.5, "constant"))
    frame = sim.recording.frame(events.retry.Backoff)
    assert frame["service_id"].to_list() == ["a", "b", "c", "d"]
    assert frame["delay"].to_list() == [0.5, None, 1.5, 2.5]
    assert len(sim.recording) == sim.recording.events.height == 4


@pytest.mark.parametrize(
    ("event", "field"),
    [
        (events.retry.AttemptStart("a", 1.5, 3), "attempt"),  # type: ignore[arg-type]
        (events.retry.AttemptStart("a", 2**63, 3), "attempt"),
        (events.retry.AttemptStart(5, 1, 3), "service_id"),  # type: ignore[arg-type]
        (events.retry.AttemptStart(None, 1, 3), "service_id"),  # type: ignore[arg-type]
        (events.retry.AttemptStart("\ud800", 1, 3), "service_id"),
        (events.circuit_breaker.HealthCheck("a", 2), "healthy"),  # type: ignore[arg-type]
        (events.circuit_breaker.HealthCheck("a", "yes"), "healthy"),  # type: ignore[arg-type]
        (events.coordination.Started("s", "vote", "abc"), "agents"),  # type: ignore[arg-type]
        (events.coordination.Started("s", "vote", ("a", 1)), "agents"),  # type: ignore[arg-type]
        (events.service.HealthCheck("a", "k", "ok", {"it": object()}), "metrics"),
        (events.service.HealthCheck("a", "k", "ok", {1: 1, "a": 2}), "metrics"),  # type: ignore[dict-item]
    ],
    ids=named,
)
def test_each_kind_of_column_rejects_values_of_other_types(event: Any, field: str) -> None:
    sim = Simulation(seed=SEED)
    sim.telemetry.emit(event)
    with pytest.raises(ColumnTypeError, match=f"'{field}'"):
        _ = sim.recording
    assert sim.recording.frame(event.event_name)[field].to_list() == [None]


def test_class_redefined_with_other_fields_during_the_run_is_reported() -> None:
    sim = Simulation(seed=SEED)

    make_class: Any = type(Event)

    def define(field: str) -> Any:
        body = {
            "__annotations__": {field: Count},
            "__module__": __name__,
            "__qualname__": "Redefined",
            "event_name": "testshop.redefined",
        }
        return make_class("Redefined", (Event,), body)

    sim.telemetry.emit(define("old")(1))
    sim.telemetry.emit(define("new")(2))
    with pytest.raises(ColumnTypeError, match=r"'old' of testshop.redefined .* got None"):
        _ = sim.recording
    assert sim.recording.events.height == 2


def test_field_without_class_keeps_the_type_of_its_first_value() -> None:
    for row_limit in (None, 1):
        sim = Simulation(seed=SEED, row_limit=row_limit)
        sim.telemetry.emit("shop.order.placed", metadata={"size": 3})
        sim.telemetry.emit("shop.order.placed", metadata={"size": None})
        with pytest.raises(
            ColumnTypeError, match=r"'size' of shop.order.placed expects int values"
        ):
            emit_and_read(sim, size="large")
        frame = sim.recording.frame("shop.order.placed")
        assert frame["size"].to_list() == [3, None, None]


def emit_and_read(sim: Simulation, **labels: str) -> None:
    """Emit an event and read the recording, because fields are packed only then."""
    sim.telemetry.emit("shop.order.placed", metadata=labels)
    _ = sim.recording


def test_sets_are_recorded_in_sorted_order() -> None:
    assert canonical_json({"tags": {"b", "a", "c"}, "n": frozenset({2, 1})}) == (
        '{"n":[1,2],"tags":["a","b","c"]}'
    )


@pytest.mark.parametrize(
    "annotation", [list[str], tuple[int, ...], tuple[str, str], object], ids=str
)
def test_unsupported_field_type_raises(annotation: Any) -> None:
    with pytest.raises(TypeError, match="cannot be recorded"):
        kind_of(annotation)


@pytest.mark.parametrize("row_limit", [0, -5])
def test_row_limit_below_1_raises(row_limit: int) -> None:
    with pytest.raises(ValueError, match=f"row_limit must be at least 1, got {row_limit}"):
        Recorder(row_limit=row_limit)


def test_rows_include_those_in_memory_and_on_disk() -> None:
    sim = busy(steps=10, row_limit=16)
    recorder = sim.recorder
    assert recorder.rows == sim.telemetry.sequence == len(sim.recording) == 100
    assert len(recorder.parts) == 100 // 16
    assert recorder.first == 96


def test_rows_in_memory_stay_below_the_limit() -> None:
    sim = Simulation(seed=SEED, row_limit=10)
    most = 0
    for step in range(100):
        sim.telemetry.emit(events.retry.Backoff("a", step, 0.5, "constant"))
        most = max(most, sim.recorder.rows - sim.recorder.first)
    assert most == 9  # the tenth row triggers the write to disk


def test_rows_on_disk_are_removed_with_the_simulation_and_its_recordings(
    tmp_path: Path,
) -> None:
    (tmp_path / "mine.txt").touch()
    sim = busy(row_limit=50, spill_folder=tmp_path)
    recording = sim.recording
    del sim
    gc.collect()
    assert any(path.is_dir() for path in tmp_path.iterdir())
    assert recording.events.height == 400
    del recording
    gc.collect()
    assert [path.name for path in tmp_path.iterdir()] == ["mine.txt"]


def test_two_simulations_can_share_a_spill_folder(tmp_path: Path) -> None:
    first = busy(row_limit=50, spill_folder=tmp_path)
    second = busy(row_limit=50, spill_folder=tmp_path)
    assert first.recording.digest == second.recording.digest


def test_memory_per_event_is_small() -> None:
    sim = Simulation(seed=SEED)
    for step in range(1000):
        sim.telemetry.emit(events.retry.Backoff("a", step, 0.5, "constant"))
    sim.recorder.flush()
    spine, fields, origin = 8 + 4 + 4 + 2, 4 + 8 + 8 + 4, 12
    assert sim.recorder.bytes == 1000 * (spine + fields) + origin


def define_opened() -> Any:
    """Define the class during a test, as a notebook cell would."""

    class Opened(Event, frozen=True):
        """A jar was opened."""

        event_name: ClassVar[str] = "shop.jar.opened"

        jam: Label
        grams: Annotated[float, Measurement("g")]

    return Opened


def test_event_name_keeps_one_table_when_it_gets_a_class() -> None:
    sim = Simulation(seed=1)
    sim.telemetry.emit("shop.jar.opened", {"grams": 10.0}, {"jam": "plum"})

    sim.telemetry.emit(define_opened()("cherry", 20.0))
    frame = sim.recording.frame("shop.jar.opened")
    assert frame.select("jam", "grams").rows() == [("plum", 10.0), ("cherry", 20.0)]


@pytest.mark.parametrize("error", [MemoryError, KeyboardInterrupt])
def test_packing_that_fails_midway_can_be_repeated(
    error: type[BaseException], monkeypatch: pytest.MonkeyPatch
) -> None:
    expected, extend = busy(steps=2).recording.digest, Buffer.extend
    left = 0

    def failing(buffer: Buffer, *arguments: Any, **options: Any) -> None:
        nonlocal left
        left -= 1
        if left == 0:
            raise error
        extend(buffer, *arguments, **options)

    monkeypatch.setattr(Buffer, "extend", failing)
    for call in range(1, 20):
        sim, left = busy(steps=2), call
        with pytest.raises(error):
            sim.recorder.flush()
        assert sim.recording.digest == expected
