"""The names that Windows forbids, and the open files that it does not rename."""

import errno
import sys
from pathlib import Path

import pytest

from foundation_lab.output import memory, reservation
from foundation_lab.output.scratch import DiskFull, disk_named
from foundation_lab.recording.recording import Recording
from tests.recording.models import busy

needs_windows = pytest.mark.skipif(sys.platform != "win32", reason="asks Windows itself")


@pytest.fixture
def refusals(monkeypatch):
    """Return a list; each entry makes one renaming of a folder fail as Windows does."""
    left, replace = [], Path.replace

    def refusing(path, target):
        if left and path.is_dir():
            left.pop()
            raise PermissionError(errno.EACCES, "Access is denied")
        return replace(path, target)

    monkeypatch.setattr(Path, "replace", refusing)
    monkeypatch.setattr(reservation, "_PAUSES", (0, 0))
    monkeypatch.setattr(reservation, "_sleep", lambda _seconds: None)
    return left


def test_folder_in_use_is_named_and_kept(tmp_path, refusals):
    old = busy(steps=1).recording
    path = old.save(tmp_path / "run")
    refusals += [1] * 3
    with pytest.raises(PermissionError, match=r"run, because it is in use .* lazy frames"):
        busy(steps=2).recording.save(path, force=True)
    assert Recording.load(path).digest == old.digest


def test_folder_that_is_open_for_a_moment_is_written(tmp_path, refusals):
    refusals += [1] * 2
    recording = busy(steps=1).recording
    assert Recording.load(recording.save(tmp_path / "run")).digest == recording.digest


@pytest.mark.parametrize("name", ["run-12:05", "what?/run", "nul", "AUX.old"])
def test_name_that_windows_forbids_is_refused(tmp_path, monkeypatch, name):
    monkeypatch.setattr(reservation, "_IS_WINDOWS", True)
    with pytest.raises(OSError, match=r"Windows does not allow|reserved device name"):
        busy(steps=1).recording.save(tmp_path / name)
    assert not list(tmp_path.iterdir())
    reservation.require_valid_name(tmp_path / "console" / "null.old")


@needs_windows
def test_full_disk_is_recognised_by_the_number_of_windows(tmp_path):
    with pytest.raises(DiskFull), disk_named(tmp_path):
        raise RuntimeError("There is not enough space on the disk. (os error 112)")


@needs_windows
def test_free_memory_is_known():
    assert 1e6 < memory.free_bytes() < 1e14
