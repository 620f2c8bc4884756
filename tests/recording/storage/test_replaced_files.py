"""A loaded recording never returns rows of files that replaced its own."""

from __future__ import annotations

import shutil
from typing import TYPE_CHECKING

import pytest

from foundation_lab import Simulation
from foundation_lab.errors import InvalidRecording
from foundation_lab.recording.recording import Recording

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

PAID = "shop.order.paid"
READS: dict[str, Callable[[Recording], object]] = {
    "events": lambda recording: recording.events,
    "frame": lambda recording: recording.frame(PAID),
    "column": lambda recording: recording.frame(PAID, ["amount"]),
    "table": lambda recording: recording.lazy_table(PAID),
    "schema": lambda recording: recording.schema(PAID),
    "horizon": lambda recording: recording.horizon,
}


def saved(folder: Path, *amounts: float) -> Path:
    sim = Simulation(seed=1)
    for amount in amounts:
        sim.telemetry.emit(PAID, {"amount": amount})
    return sim.recording.save(folder, force=True)


@pytest.fixture
def recording(tmp_path: Path) -> Recording:
    loaded = Recording.load(saved(tmp_path / "run", 1.0, 2.0))
    loaded.frame(PAID, ["amount"])
    return loaded


@pytest.mark.parametrize("read", READS)
def test_rows_of_another_run_are_refused(recording: Recording, tmp_path: Path, read: str) -> None:
    saved(tmp_path / "run", 7.0, 8.0, 9.0)
    for _ in range(2):
        with pytest.raises(InvalidRecording, match=r"overwritten by another run.*Recording\.load"):
            READS[read](recording)


def test_same_run_saved_again_is_read(recording: Recording, tmp_path: Path) -> None:
    saved(tmp_path / "run", 1.0, 2.0)
    assert recording.frame(PAID)["amount"].to_list() == [1.0, 2.0]


def test_lazy_frame_keeps_the_rows_of_its_run(recording: Recording, tmp_path: Path) -> None:
    lazy, spine = recording.lazy_frame(PAID), recording.lazy()
    saved(tmp_path / "run", 7.0, 8.0, 9.0)
    assert lazy.collect()["amount"].to_list() == [1.0, 2.0]
    assert spine.collect().height == 2


def test_table_overwritten_after_a_read_is_refused(recording: Recording, tmp_path: Path) -> None:
    table = f"events/{PAID}.parquet"
    shutil.copy2(saved(tmp_path / "other", 3.0, 4.0) / table, tmp_path / "run" / table)
    with pytest.raises(InvalidRecording, match="copied from another recording"):
        recording.frame(PAID)


def test_removed_folder_is_reported(recording: Recording, tmp_path: Path) -> None:
    shutil.rmtree(tmp_path / "run")
    with pytest.raises(InvalidRecording, match="can no longer be read"):
        recording.frame(PAID)
