"""Safe output: files that foundation-lab did not write are never changed. Seed 21."""

import errno
import json
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

import polars as pl
import pytest

from foundation_lab import lab
from foundation_lab.output.ownership import AGGREGATES, RECORDING, REPORT
from foundation_lab.output.reservation import reserved
from foundation_lab.output.scratch import DiskFull, Scratch, disk_named
from foundation_lab.recording.recording import Recording
from foundation_lab.reporting import export, write_report
from tests.platforms import WINDOWS, link, needs
from tests.recording.models import SEED, busy

ROOT = Path(__file__).parents[2]


@pytest.fixture
def saved(tmp_path: Path) -> Path:
    return busy(steps=2).recording.save(tmp_path / "run")


@pytest.fixture
def temporary(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A separate folder for temporary files."""
    folder = tmp_path_factory.mktemp("temporary")
    monkeypatch.setattr(tempfile, "tempdir", str(folder))
    return folder


@pytest.fixture
def other_process() -> Iterator[Callable[[str], "subprocess.Popen[str]"]]:
    """Start a Python program and wait for its first line of output."""
    processes = []

    def start(program: str) -> "subprocess.Popen[str]":
        process = subprocess.Popen(
            [sys.executable, "-c", program],
            cwd=ROOT,
            text=True,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )
        processes.append(process)
        assert process.stdout is not None
        assert process.stdout.readline() == "ready\n"
        return process

    yield start
    for process in processes:
        process.kill()
        process.communicate()


def names(folder: Path) -> list[str]:
    return sorted(entry.name for entry in folder.iterdir())


# Interrupted writes


@needs("os.fork")
@pytest.mark.parametrize(
    ("how", "left"), [("kill", ["next", "run"]), ("interrupt", ["run"]), ("full", ["run"])]
)
@pytest.mark.grid
def test_interrupted_save_loses_nothing_at_any_step(
    how: str, left: list[str], tmp_path: Path
) -> None:
    done = subprocess.run(
        [sys.executable, "-m", "tests.output.cut_short", how, tmp_path],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=True,
    )
    states = [json.loads(line) for line in done.stdout.splitlines()]
    assert len(states) > 10
    assert all(state["names"] == left for state in states)
    assert all(state["notes"] == "mine" for state in states)
    assert {state["seed"] for state in states} == {SEED, SEED + 1}


def test_only_scratch_folders_of_ended_processes_are_removed(
    tmp_path: Path, temporary: Path, other_process: Callable[[str], "subprocess.Popen[str]"]
) -> None:
    program = (
        "from pathlib import Path\n"
        "from foundation_lab.output.ownership import RECORDING\n"
        "from foundation_lab.output.reservation import reserved\n"
        "from foundation_lab.output.scratch import Scratch\n"
        f"spilled = Scratch.temporary(Path({str(temporary)!r}))\n"
        f"with reserved({str(tmp_path)!r} + '/NAME', RECORDING) as output:\n"
        "    output.new.mkdir()\n"
        "    print('ready', flush=True)\n"
        "    input()\n"
    )
    living = other_process(program.replace("NAME", "living"))
    killed = other_process(program.replace("NAME", "killed"))
    assert len(names(tmp_path)) == len(names(temporary)) == 4
    killed.kill()
    killed.wait()
    busy(steps=2).recording.save(tmp_path / "next")
    assert names(tmp_path) == [".living.foundation-lab", ".living.foundation-lab.lock", "next"]
    assert len(names(temporary)) == 2
    with pytest.raises(FileExistsError, match=r"Another process is writing .*living\. Wait"):
        busy(steps=2).recording.save(tmp_path / "living")
    living.kill()
    living.wait()
    busy(steps=2).recording.save(tmp_path / "living")
    assert names(tmp_path) == ["living", "next"]
    assert names(temporary) == []


def test_recording_can_be_loaded_after_its_replacement_was_killed(
    saved: Path, other_process: Callable[[str], "subprocess.Popen[str]"]
) -> None:
    program = (
        "from foundation_lab.output.ownership import RECORDING\n"
        "from foundation_lab.output.reservation import reserved\n"
        f"with reserved({str(saved)!r}, RECORDING, force=True) as output:\n"
        "    output._old.parent.mkdir()\n"
        "    output._target.rename(output._old)\n"
        "    print('ready', flush=True)\n"
        "    input()\n"
    )
    process = other_process(program)
    assert not saved.exists()
    process.kill()
    process.wait()
    Recording.load(saved).verify()


@needs("os.fork")
def test_forked_process_keeps_the_scratch_folder_of_its_parent(tmp_path: Path) -> None:
    scratch = Scratch(tmp_path / "rows")
    program = os.fork()
    if program == 0:
        scratch.remove()
        os._exit(0)
    os.waitpid(program, 0)
    assert scratch.folder.is_dir()
    scratch.remove()
    assert names(tmp_path) == []


def test_scratch_folder_that_its_process_removes_meanwhile_is_no_error(tmp_path, monkeypatch):
    others = [Scratch.temporary(tmp_path)]
    lstat = Path.lstat

    def remove_first(path):
        while others:
            others.pop().remove()
        return lstat(path)

    monkeypatch.setattr(Path, "lstat", remove_first)
    Scratch(tmp_path / "rows").remove()
    assert (others, names(tmp_path)) == ([], [])


# Files of users


def test_replacing_a_recording_removes_its_exports_and_keeps_other_files(saved: Path) -> None:
    recording = Recording.load(saved)
    write_report(recording, saved / "report.html")
    export(recording, saved / "export-csv", "csv")
    edited = export(recording, saved / "export-json", "json") / "events.ndjson"
    os.utime(edited, ns=(0, edited.stat().st_mtime_ns + 100))  # the smallest step of Windows
    (saved / "notes.md").write_text("mine")
    (saved / "figures").mkdir()
    (saved / "figures" / "one.svg").write_text("mine")
    notes = (saved / "notes.md").stat()
    busy(seed=SEED + 1, steps=2).recording.save(saved, force=True)
    assert names(saved) == [
        "events", "export-json", "figures", "manifest.json", "notes.md", "spine.parquet",
    ]  # fmt: skip
    assert (saved / "figures" / "one.svg").read_text() == "mine"
    assert os.path.samestat(notes, (saved / "notes.md").stat())
    assert Recording.load(saved).facts.seed == SEED + 1


def test_foreign_file_among_the_tables_prevents_replacement(saved: Path) -> None:
    (saved / "events" / "mine.parquet").write_text("mine")
    with pytest.raises(
        FileExistsError, match=r"contains 'events/mine\.parquet', which is not part of"
    ):
        busy(steps=2).recording.save(saved, force=True)
    assert (saved / "events" / "mine.parquet").read_text() == "mine"


def test_folder_with_another_manifest_is_not_replaced(tmp_path: Path) -> None:
    (tmp_path / "app").mkdir()
    (tmp_path / "app" / "manifest.json").write_text('{"manifest_version": 3, "name": "mine"}')
    with pytest.raises(FileExistsError, match="app is not a recording, so it will not be replaced"):
        busy(steps=2).recording.save(tmp_path / "app", force=True)


def test_foreign_workbook_in_an_export_prevents_replacement(saved: Path) -> None:
    recording = Recording.load(saved)
    folder = export(recording, saved / "export-csv", "csv")
    (folder / "pivot.xlsx").write_text("mine")
    with pytest.raises(FileExistsError, match=r"contains 'pivot\.xlsx', which is not an export"):
        export(recording, folder, "csv", force=True)
    assert (folder / "pivot.xlsx").read_text() == "mine"


def test_aggregates_replace_only_aggregates(tmp_path: Path) -> None:
    target = tmp_path / "config.json"
    target.write_text('{"mine": 1}')
    with pytest.raises(FileExistsError, match=r"config\.json is not an aggregates file"):
        busy(steps=2).aggregates.save(target, force=True)
    assert target.read_text() == '{"mine": 1}'


def test_empty_file_can_be_replaced(tmp_path: Path) -> None:
    (tmp_path / "made").touch()
    for kind in (REPORT, AGGREGATES):
        with reserved(tmp_path / "made", kind, force=True):
            pass


def test_replacing_through_a_link_keeps_the_link(saved: Path) -> None:
    latest = saved.with_name("latest")
    link(latest, saved.name)
    busy(seed=SEED + 1, steps=2).recording.save(latest, force=True)
    assert latest.is_symlink()
    assert Recording.load(saved).facts.seed == SEED + 1


def test_file_created_during_the_run_is_not_replaced(tmp_path: Path) -> None:
    target = tmp_path / "run"
    with reserved(target, RECORDING) as output:
        target.mkdir()
        (target / "notes.md").write_text("mine")
        with (
            pytest.raises(FileExistsError, match="run is not a recording"),
            output.written() as new,
        ):
            new.mkdir()
    assert names(tmp_path) == ["run"]
    assert names(target) == ["notes.md"]


# Home folder and full disks


def test_tilde_expands_to_the_home_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    home = tmp_path / "home"
    home.mkdir()
    monkeypatch.setenv("HOME", str(home))
    monkeypatch.setenv("USERPROFILE", str(home))
    monkeypatch.chdir(tmp_path)
    (home / "shop.yaml").write_text(
        "name: shop\ndescription: Does it open?\nseed: 7\n"
        "services: {db: {kind: backend, service_time: 0.1}}\n"
        "workloads: {web: {arrivals: {kind: poisson, rate: 5}, call: [db]}}\n"
    )
    recording = lab.run("~/shop.yaml", until=2)
    assert recording.save("~/run") == home / "run"
    assert Recording.load("~/run").digest == recording.digest
    export(recording, "~/csv", "csv")
    write_report(recording, "~/run.html")
    lab.aggregate("~/shop.yaml", until=2).save("~/run.json")
    assert names(home) == ["csv", "run", "run.html", "run.json", "shop.yaml"]
    assert names(tmp_path) == ["home"]


@pytest.mark.parametrize(
    "error",
    [
        OSError(errno.ENOSPC, "No space left on device"),
        pl.exceptions.ComputeError(f"No space left on device (os error {112 if WINDOWS else 28})"),
    ],
)
def test_full_disk_is_reported_for_every_library(error: Exception, tmp_path: Path) -> None:
    disk = re.escape(str(next(folder for folder in tmp_path.parents if folder.is_mount())))
    with (
        pytest.raises(DiskFull, match=f"^Cannot write .*run: the disk containing {disk} is full$"),
        disk_named(tmp_path / "run"),
    ):
        raise error


def test_other_file_errors_become_os_errors(tmp_path: Path) -> None:
    with pytest.raises(PermissionError, match="run"), disk_named(tmp_path / "run"):
        raise pl.exceptions.ComputeError(f"Permission denied (os error {5 if WINDOWS else 13})")
    with pytest.raises(pl.exceptions.ComputeError), disk_named(tmp_path / "run"):
        raise pl.exceptions.ComputeError("no column 'x'")
