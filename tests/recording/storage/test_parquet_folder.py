import codecs
import json
import pickle
import shutil
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import polars as pl
import pytest

from foundation_lab.errors import InvalidRecording
from foundation_lab.formats import read_calls
from foundation_lab.recording.difference import first_difference
from foundation_lab.recording.manifest.schema import FORMAT_VERSION, PASSED_ON_FORMAT
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.storage import batches, parquet_folder as files
from foundation_lab.simulation.engine import Simulation
from tests.recording.models import SEED, busy

BACKOFF = Path("events", "foundation.retry.backoff.parquet")


@pytest.fixture
def saved(tmp_path: Path) -> Path:
    return busy(steps=6).recording.save(tmp_path / "run")


def change_manifest(folder: Path, **changes: Any) -> None:
    path = folder / "manifest.json"
    path.write_text(json.dumps(json.loads(path.read_text()) | changes))


@pytest.mark.parametrize("row_limit", [None, 7])
def test_loaded_recording_equals_the_saved_one(tmp_path: Path, row_limit: int | None) -> None:
    sim = busy(steps=6, row_limit=row_limit)
    sim.scenario = {"services": {"db": {"concurrency": 2}}}
    recording = sim.recording
    loaded = Recording.load(recording.save(tmp_path / "deep" / "run"))
    loaded.verify()
    assert loaded.digest == recording.digest
    assert loaded.facts == recording.facts
    assert loaded.tables == recording.tables
    assert loaded.events.equals(recording.events)
    for name in recording.counts:
        assert loaded.frame(name).equals(recording.frame(name)), name
    assert sorted(path.name for path in (tmp_path / "deep").iterdir()) == ["run"]


def test_folder_name_may_contain_wildcards(tmp_path: Path) -> None:
    recording = busy(steps=6).recording
    loaded = Recording.load(recording.save(tmp_path / "run[a-b]*"))
    assert loaded.digest == recording.digest
    assert loaded.events.equals(recording.events)


def test_empty_recording_can_be_saved(tmp_path: Path) -> None:
    recording = Simulation(seed=SEED).recording
    loaded = Recording.load(recording.save(tmp_path / "run"))
    loaded.verify()
    assert (len(loaded), loaded.digest) == (0, recording.digest)
    assert loaded.events.schema == recording.events.schema


def test_loaded_recording_can_replace_itself(saved: Path) -> None:
    loaded = Recording.load(saved)
    loaded.save(saved, force=True)
    again = Recording.load(saved)
    again.verify()
    assert again.digest == loaded.digest


def test_manifest_describes_the_recording(saved: Path) -> None:
    manifest = json.loads((saved / "manifest.json").read_text())
    assert manifest["format_version"] == FORMAT_VERSION
    assert manifest["events"] == 60
    assert manifest["facts"]["seed"] == SEED
    assert manifest["tables"]["foundation.retry.backoff"]["rows"] == 12
    assert manifest["versions"]["simpy"]


def test_replacing_a_folder_requires_force(saved: Path) -> None:
    other = busy(seed=SEED + 1, steps=6).recording
    with pytest.raises(FileExistsError, match=r"already exists.* folder, or pass force"):
        other.save(saved)
    other.save(saved, force=True)
    assert Recording.load(saved).digest == other.digest
    assert [path.name for path in saved.parent.iterdir()] == ["run"]


@pytest.mark.parametrize("kind", ["folder", "file"])
def test_force_replaces_only_recordings(tmp_path: Path, kind: str) -> None:
    target = tmp_path / "thesis"
    if kind == "folder":
        target.mkdir()
        (target / "chapter.txt").write_text("long")
    else:
        target.write_text("long")
    with pytest.raises(FileExistsError, match="is not a recording, so it will not be replaced"):
        busy(steps=2).recording.save(target, force=True)
    assert target.exists()
    assert not list(tmp_path.glob(".*"))


@pytest.mark.parametrize("force", [False, True])
def test_failed_write_keeps_the_old_recording(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *, force: bool
) -> None:
    target = tmp_path / "run"
    digest = busy(steps=2).recording.save(target) and Recording.load(target).digest if force else ""

    def full(_recording: Recording, _folder: Path) -> bytes:
        message = "no space left on device"
        raise OSError(message)

    monkeypatch.setattr(files, "_manifest_json", full)
    with pytest.raises(OSError, match="no space left"):
        busy(steps=3).recording.save(target, force=force)
    assert [path.name for path in tmp_path.iterdir()] == (["run"] if force else [])
    if force:
        assert Recording.load(target).digest == digest


def test_failed_replacement_restores_the_old_recording(
    saved: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    digest = Recording.load(saved).digest

    def failing(self: Path, target: Path) -> Path:
        message = "the folder is in use"
        raise OSError(message)

    monkeypatch.setattr(Path, "replace", failing)
    with pytest.raises(OSError, match="in use"):
        busy(steps=3).recording.save(saved, force=True)
    monkeypatch.undo()
    assert Recording.load(saved).digest == digest
    assert [path.name for path in saved.parent.iterdir()] == ["run"]


def test_missing_or_invalid_folder_is_named_in_the_error(tmp_path: Path, saved: Path) -> None:
    with pytest.raises(InvalidRecording, match="nothing: no such recording"):
        Recording.load(tmp_path / "nothing")
    (saved / "manifest.json").unlink()
    with pytest.raises(InvalidRecording, match=r"run has no manifest\.json"):
        Recording.load(saved)


@pytest.mark.parametrize("size", [0, 1, 100, -2])
def test_truncated_manifest_raises(saved: Path, size: int) -> None:
    path = saved / "manifest.json"
    path.write_bytes(path.read_bytes()[:size])
    with pytest.raises(InvalidRecording, match="not a valid manifest"):
        Recording.load(saved)


@pytest.mark.parametrize("content", [b"\xff\xfe", b"[]", b'{"format_version": "1"}', b"{}"])
def test_manifest_with_another_structure_raises(saved: Path, content: bytes) -> None:
    (saved / "manifest.json").write_bytes(content)
    with pytest.raises(InvalidRecording, match="not a valid manifest"):
        Recording.load(saved)


def test_newer_format_raises_with_remedy(saved: Path) -> None:
    change_manifest(saved, format_version=PASSED_ON_FORMAT + 1, tables="of another shape")
    with pytest.raises(InvalidRecording, match=r"format_version 8.*Upgrade foundation-lab"):
        Recording.load(saved)


@pytest.mark.parametrize(
    "name", ["../../etc/passwd", "/etc/passwd", "..", "", ".hidden", "a\\b", "c:evil", "nul\0byte"]
)
def test_manifest_with_a_path_outside_of_its_folder_raises(saved: Path, name: str) -> None:
    change_manifest(saved, tables={name: {"rows": 1, "units": {}}})
    with pytest.raises(InvalidRecording, match="is not a valid event name"):
        Recording.load(saved)


@pytest.mark.parametrize("name", ["spine.parquet", str(BACKOFF)])
@pytest.mark.parametrize("keep", [None, 0, 0.5, 0.99])
def test_missing_or_truncated_file_is_named_in_the_error(
    saved: Path, name: str, keep: float | None
) -> None:
    path = saved / name
    content = path.read_bytes()
    path.unlink()
    if keep is not None:
        path.write_bytes(content[: int(keep * len(content))])
    with pytest.raises(InvalidRecording, match=rf"{path.name} .*(incomplete|truncated)"):
        Recording.load(saved)


@pytest.mark.parametrize("name", ["spine.parquet", str(BACKOFF)])
def test_missing_row_raises_on_load(saved: Path, name: str) -> None:
    pl.read_parquet(saved / name)[:-1].write_parquet(saved / name)
    with pytest.raises(InvalidRecording, match=r"rows, but the manifest lists \d+"):
        Recording.load(saved)


def test_table_missing_in_the_manifest_raises_on_load(saved: Path) -> None:
    tables = json.loads((saved / "manifest.json").read_text())["tables"]
    del tables["foundation.retry.backoff"]
    change_manifest(saved, tables=tables)
    with pytest.raises(InvalidRecording, match="60 events, but its tables have 48 rows"):
        Recording.load(saved)


def test_missing_spine_column_raises_on_load(saved: Path) -> None:
    path = saved / "spine.parquet"
    pl.read_parquet(path).drop("cause").write_parquet(path)
    with pytest.raises(InvalidRecording, match="column 'cause' is missing"):
        Recording.load(saved)


def test_verify_finds_a_changed_value(saved: Path) -> None:
    rows = pl.read_parquet(saved / BACKOFF)
    rows.with_columns(pl.col("delay") + 1e-9).write_parquet(saved / BACKOFF)
    loaded = Recording.load(saved)
    with pytest.raises(InvalidRecording, match=r"manifest: expected digest \w+, got \w+"):
        loaded.verify()


def test_verify_finds_rows_that_cannot_be_read(saved: Path) -> None:
    loaded = Recording.load(saved)
    (saved / BACKOFF).write_bytes(b"PAR1 and nothing else")
    with pytest.raises(InvalidRecording, match="A file may be truncated"):
        loaded.verify()


def test_verify_accepts_a_recording_in_memory() -> None:
    busy(steps=2).recording.verify()


def test_table_of_another_run_raises_on_first_use(saved: Path, tmp_path: Path) -> None:
    other = busy(seed=SEED + 1, steps=6).recording.save(tmp_path / "other")
    shutil.copy(other / BACKOFF, saved / BACKOFF)
    loaded = Recording.load(saved)
    assert loaded.events.height == 60
    for _ in range(2):
        with pytest.raises(
            InvalidRecording, match=r"backoff\.parquet was changed after the run was"
        ):
            loaded.frame("retry.backoff")
    with pytest.raises(InvalidRecording, match=r"backoff\.parquet was changed after the run was"):
        first_difference(Recording.load(saved), busy(steps=6).recording)


def test_digest_is_checked_if_the_manifest_lists_no_files(saved: Path, tmp_path: Path) -> None:
    change_manifest(saved, files={})
    assert Recording.load(saved).frame("retry.backoff").height == 12
    other = busy(seed=SEED + 1, steps=6).recording.save(tmp_path / "other")
    shutil.copy(other / BACKOFF, saved / BACKOFF)
    with pytest.raises(
        InvalidRecording, match="run was changed after the run was saved, or copied"
    ):
        _ = Recording.load(saved).events


def test_rewritten_table_with_the_same_rows_is_accepted(saved: Path) -> None:
    rows = pl.read_parquet(saved / BACKOFF)
    rows.write_parquet(saved / BACKOFF, compression="uncompressed")
    assert Recording.load(saved).frame("retry.backoff").height == rows.height


def test_checksum_of_a_file_is_checked_once(saved: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    read = []
    sha256 = files.sha256

    def counted(path: Path) -> str:
        read.append(path)
        return sha256(path)

    monkeypatch.setattr(files, "sha256", counted)
    loaded = Recording.load(saved)
    assert read == []
    for _ in range(3):
        loaded.lazy_frame("retry.backoff").collect()
    assert [path.relative_to(saved) for path in read] == [Path("spine.parquet"), BACKOFF]


@pytest.fixture(params=[None, "MAX_CACHED_EVENTS", "MAX_CACHED_FILE_BYTES"])
def is_cached(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> bool:
    if request.param:
        monkeypatch.setattr(files, request.param, 10)
    return request.param is None


def test_only_small_tables_are_cached(saved: Path, is_cached, monkeypatch) -> None:
    read = Mock(wraps=pl.read_parquet)
    monkeypatch.setattr(pl, "read_parquet", read)
    loaded = Recording.load(saved)
    for _ in range(3):
        assert loaded.lazy_frame("retry.backoff").collect().height == 12
    assert read.call_count == (2 if is_cached else 0)  # the spine and the table


def test_cache_is_not_pickled(saved: Path) -> None:
    part = files.open_folder(saved, files.read_manifest(saved))
    before = pickle.dumps(part)
    rows = part.spine().collect()
    assert pickle.dumps(part) == before
    assert pickle.loads(before).spine().collect().equals(rows)


def test_verify_finds_a_rewrite_with_unchanged_timestamps(saved: Path, monkeypatch) -> None:
    loaded = Recording.load(saved)
    loaded.verify()
    stat = (saved / BACKOFF).stat()
    rows = pl.read_parquet(saved / BACKOFF)
    rows.with_columns(pl.col("delay") + 1).write_parquet(saved / BACKOFF)
    with monkeypatch.context() as patch:
        patch.setattr(Path, "stat", lambda *_, **__: stat)
        with pytest.raises(InvalidRecording, match="expected digest"):
            loaded.verify()


@pytest.mark.usefixtures("is_cached")
def test_deleted_or_replaced_folder_raises_after_a_read(saved: Path) -> None:
    loaded = Recording.load(saved)
    loaded.lazy_frame("retry.backoff").collect()
    shutil.rmtree(saved)
    with pytest.raises(InvalidRecording, match="can no longer be read"):
        loaded.lazy_frame("retry.backoff")
    busy(seed=SEED + 1, steps=7).recording.save(saved)
    with pytest.raises(InvalidRecording, match="overwritten by another run"):
        loaded.lazy_frame("retry.backoff")


def test_manifest_may_start_with_a_byte_order_mark(saved: Path) -> None:
    manifest = saved / "manifest.json"
    manifest.write_bytes(codecs.BOM_UTF8 + manifest.read_bytes())
    Recording.load(saved).verify()


def imported() -> Recording:
    calls = pl.DataFrame({"start": [0.5 * n for n in range(50)], "duration": 0.1, "service": "db"})
    return read_calls(calls, start="start", unit="s")


def test_import_that_is_written_by_a_thread_is_the_same(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    expected = imported()
    monkeypatch.setattr(files, "WITH_THREAD", 1)
    monkeypatch.setattr(batches, "ROWS", 16)
    saved = Recording.load(imported().save(tmp_path / "run"))
    assert saved.digest == expected.digest
    assert saved.calls.equals(expected.calls)


def test_error_of_the_writing_thread_reaches_the_caller(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def failing(rows, path):
        yield next(rows)
        raise OSError("the disk is full")

    monkeypatch.setattr(files, "WITH_THREAD", 1)
    monkeypatch.setattr(files, "written", failing)
    with pytest.raises(OSError, match="disk is full"):
        imported().save(tmp_path / "run")
    assert list(tmp_path.iterdir()) == []
