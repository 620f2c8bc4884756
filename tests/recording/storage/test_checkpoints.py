import errno
import pickle
import shutil
from pathlib import Path

import pytest

from foundation_lab import Simulation, lab
from foundation_lab.errors import InvalidRecording
from foundation_lab.output.ownership import CHECKPOINT_PARTS
from foundation_lab.output.scratch import DiskFull
from foundation_lab.recording.storage import checkpoints
from foundation_lab.recording.storage.checkpoints import CheckpointFolder


@pytest.fixture
def folder(tmp_path):
    return CheckpointFolder(tmp_path / "out")


@pytest.fixture
def grow():
    sim = Simulation(row_limit=7)

    def grow(events=1, name="shop.paid", **fields):
        for _ in range(events):
            sim.telemetry.emit(name, {"number": sim.telemetry.sequence, **fields})
        return sim.recording

    return grow


def part_sizes(folder):
    return [part.spine().collect().height for part in lab.load(folder.path)._parts]


def test_every_checkpoint_has_the_digest_of_its_snapshot(folder, grow):
    steps = [(0, {}), (20, {"id": 1}), (8, {"name": "shop.left"}), (0, {}), (3, {"id": 2**60 + 1})]
    for events, fields in [*steps, (1, {"tip": 0.5}), (30, {})]:
        folder.checkpoint(snapshot := grow(events, **fields))
        assert lab.load(folder.path).digest == snapshot.digest


def test_small_parts_are_merged_up_to_a_limit(folder, grow, monkeypatch):
    monkeypatch.setattr(checkpoints, "ROWS", 9)
    for _ in range(23):
        folder.checkpoint(grow())
    assert part_sizes(folder) == [8, 8, 4, 2, 1]
    assert len(list((folder.path / CHECKPOINT_PARTS).iterdir())) == 5


def test_checkpoint_may_have_fewer_events_than_the_last(folder, grow):
    earlier = grow(2)
    folder.checkpoint(grow(2))
    folder.checkpoint(earlier)
    assert lab.load(folder.path).digest == earlier.digest


def test_consolidated_folder_equals_a_saved_one_and_earlier_loads_survive(folder, grow, tmp_path):
    def files(path):
        return {p.relative_to(path): p.is_file() and p.read_bytes() for p in path.rglob("*")}

    folder.checkpoint(first := grow(3))
    loaded = lab.load(folder.path)
    folder.consolidate(last := grow(9))
    assert files(folder.path) == files(last.save(tmp_path / "saved"))
    assert pickle.loads(pickle.dumps(loaded)).digest == first.digest


def test_folder_loads_wherever_the_writer_is_killed(folder, grow, monkeypatch):
    found = []

    def loading_first(operation):
        def call(*arguments, **options):
            found.append(lab.load(folder.path).frame("shop.paid").height)
            return operation(*arguments, **options)

        return call

    folder.checkpoint(grow(2))
    second, third = grow(2), grow(2)
    for owner, name in [(Path, "replace"), (checkpoints, "written"), (shutil, "rmtree")]:
        monkeypatch.setattr(owner, name, loading_first(getattr(owner, name)))
    folder.checkpoint(second)
    folder.consolidate(third)
    assert found == sorted(found)
    assert set(found) == {2, 4, 6}


@pytest.mark.parametrize("write", [CheckpointFolder.checkpoint, CheckpointFolder.consolidate])
def test_reader_follows_a_writer_that_deletes_its_parts(write, folder, grow, monkeypatch):
    folder.checkpoint(grow(2))
    outdated = checkpoints.read_manifest(folder.path)
    write(folder, grow(2))
    manifests = [checkpoints.read_manifest(folder.path), outdated]
    monkeypatch.setattr(checkpoints, "read_manifest", lambda _: manifests.pop())
    assert lab.load(folder.path).events.height == 4


def test_full_disk_keeps_the_last_checkpoint_and_the_next_catches_up(folder, grow, monkeypatch):
    def fail(*_):
        raise OSError(errno.ENOSPC, "full")

    folder.checkpoint(grow(2))
    before = set(folder.path.rglob("*"))
    monkeypatch.setattr(Path, "write_bytes", fail)
    with pytest.raises(DiskFull):
        folder.checkpoint(grow(2))
    monkeypatch.undo()
    assert (set(folder.path.rglob("*")), part_sizes(folder)) == (before, [2])
    folder.checkpoint(last := grow())
    assert lab.load(folder.path).digest == last.digest


@pytest.mark.parametrize(
    "damage",
    [
        lambda file, _: file.unlink(),
        lambda file, _: file.write_bytes(file.read_bytes()[:40]),
        shutil.copy,
        lambda file, other: shutil.copytree(file.parent, other.parent, dirs_exist_ok=True),
    ],
    ids=["missing", "truncated", "other file", "other part"],
)
def test_damaged_part_is_refused(damage, folder, grow):
    folder.checkpoint(grow(4))
    folder.checkpoint(grow())
    damage(*folder.path.rglob("spine.parquet"))
    with pytest.raises(InvalidRecording):
        lab.load(folder.path)


def test_writer_leaves_a_recording_alone_that_was_saved_over_its_folder(folder, grow):
    folder.checkpoint(grow())
    lab.load(folder.path).save(folder.path, force=True)
    with pytest.raises(FileNotFoundError):
        folder.checkpoint(grow())
    assert lab.load(folder.path).events.height == 1
