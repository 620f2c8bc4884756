"""Scratch folders for unfinished output, each owned by the process that holds its lock.

The lock is a file beside the folder. The operating system releases it when the process ends, even
if it is killed, so that abandoned folders can be told from those in use.

Errors of the disk are raised uniformly as `OSError`.
"""

from __future__ import annotations

import errno
import os
import re
import shutil
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from itertools import chain, count
from pathlib import Path
from typing import Final

from foundation_lab.errors import FoundationLabError
from foundation_lab.output.ownership import files_to_keep

_NUMBER_IN_TEXT: Final = re.compile(r"\(os error (\d+)\)")
_FULL: Final = {errno.ENOSPC, errno.EDQUOT}


SUFFIX: Final = ".foundation-lab"
LOCK: Final = ".lock"
TEMPORARY: Final = "foundation-lab-"
MAX_LOCK_ATTEMPTS: Final = 1000
"""The number of attempts to lock a file whose folder is missing, because it is being removed."""

if sys.platform == "win32":
    import msvcrt

    def _lock(file: int) -> None:
        try:
            msvcrt.locking(file, msvcrt.LK_NBLCK, 1)
        except PermissionError as error:
            raise BlockingIOError from error
else:
    import fcntl

    def _lock(file: int) -> None:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)


class Scratch:
    """An empty folder of this process, removed by `remove`.

    Args:
        folder: The path. A folder that a killed process left there is removed first.

    Raises:
        BlockingIOError: A running process uses the folder.
    """

    def __init__(self, folder: Path) -> None:
        remove_abandoned(folder.parent)
        self.folder = folder
        self._process = os.getpid()
        self._lock = folder.with_name(folder.name + LOCK)
        self._file = self._acquire_lock()
        try:
            _clear(folder)
            folder.mkdir(mode=0o700)
        except OSError:
            self.remove()
            raise

    @classmethod
    def temporary(cls, around: Path | None = None) -> Scratch:
        """Return a new folder for temporary files, by default in the system's temporary folder."""
        file, lock = tempfile.mkstemp(prefix=TEMPORARY, suffix=LOCK, dir=around)
        os.close(file)
        scratch = cls(Path(lock.removesuffix(LOCK)))
        scratch._lock.chmod(0o600)  # it was created anew, like the lock of a shared output
        return scratch

    def _acquire_lock(self) -> int:
        """Acquire the lock, which `remove_abandoned` in another process may hold briefly."""
        for _ in range(MAX_LOCK_ATTEMPTS):
            with suppress(BlockingIOError):
                return _locked(self._lock, os.O_CREAT)
            if self.folder.is_dir():
                break
        raise BlockingIOError(f"{self.folder} is in use by another process")

    def remove(self) -> None:
        """Remove the folder, unless this process is a fork of the one that created it."""
        if os.getpid() == self._process:
            _remove(self.folder, self._lock, self._file)


def remove_abandoned(around: Path) -> None:
    """Remove this user's scratch folders in a folder if their processes have ended.

    If such a process was replacing an output, the replacement is completed.
    """
    for lock in around.glob(f"?*{LOCK}"):
        folder = lock.with_name(lock.name.removesuffix(LOCK))
        is_scratch = folder.name.endswith(SUFFIX) or folder.name.startswith(TEMPORARY)
        if is_scratch and is_own(lock) and is_own(folder):
            with suppress(OSError):  # the folder is in use
                _remove(folder, lock, _locked(lock, must_lock=True))


def is_own(path: Path) -> bool:
    """Return whether no other user owns a path, who could have placed a malicious link there."""
    user = getattr(os, "geteuid", int)()  # Windows has no user ids; `st_uid` is always 0
    try:
        return path.lstat().st_uid == user
    except OSError:  # its process may remove it at any moment
        return True


def unused(path: Path) -> Path:
    """Return a path that does not exist: `path` itself, or a numbered one such as ``run-2``."""
    numbered = (path.with_name(f"{path.stem}-{number}{path.suffix}") for number in count(2))
    return next(each for each in chain([path], numbered) if not os.path.lexists(each))


def _remove(folder: Path, lock: Path, file: int) -> None:
    _clear(folder)
    if sys.platform == "win32":
        os.close(file)  # Windows cannot remove open files
        with suppress(PermissionError):  # another process has opened it meanwhile
            lock.unlink(missing_ok=True)
    else:
        lock.unlink(missing_ok=True)
        os.close(file)


def complete_replacement(scratch: Path) -> None:
    """Complete the replacement of an output from any intermediate state.

    ``old/NAME`` is the replaced folder, ``new/NAME`` the new one. Files in the old folder that
    foundation-lab did not write move to the new one.
    """
    for old in scratch.glob("old/*"):
        target = scratch.parent / old.name
        for folder in (scratch / "new" / old.name, old):
            if folder.exists() and not target.exists():
                with suppress(OSError):  # if the new folder cannot be moved, restore the old one
                    folder.rename(target)
        if old.exists():
            for entry in files_to_keep(old):
                entry.rename(unused(target / entry.name))


def _clear(scratch: Path) -> None:
    complete_replacement(scratch)  # raises if it fails, so that the folder is not removed
    shutil.rmtree(scratch, ignore_errors=True)


def _locked(path: Path, flags: int = 0, *, must_lock: bool = False) -> int:
    """Return an open file whose lock this process holds.

    Raises:
        BlockingIOError: A running process holds the lock.
        OSError: The file cannot be opened, or `must_lock` is set and it cannot be locked.
    """
    while True:
        file = os.open(path, os.O_RDWR | flags, 0o666)
        try:
            _lock(file)
        except BlockingIOError:
            os.close(file)
            raise
        except OSError:  # some network file systems have no locks; outputs there are not protected
            if not must_lock:
                return file
            os.close(file)
            raise
        with suppress(FileNotFoundError):
            if os.path.samestat(os.fstat(file), path.stat()):
                return file
        os.close(file)  # the previous owner has just removed the file


# -- Errors of the disk ----------------------------------------------------------------------------


class DiskFull(FoundationLabError, OSError):
    """The disk has no space left for a file; the message names the disk."""


@contextmanager
def disk_named(path: Path) -> Iterator[None]:
    """Convert disk errors within the block.

    Polars raises its own exceptions for file errors, with the system's error number in the text.

    Raises:
        DiskFull: The disk of `path` is full.
        OSError: Another file error occurred.
    """
    try:
        yield
    except DiskFull:
        raise
    except Exception as error:
        number = getattr(error, "errno", None) or _number_in(str(error))
        if number in _FULL:
            raise DiskFull(
                f"Cannot write {path}: the disk containing {_disk(path)} is full"
            ) from error
        if "thrift: transport error" in str(error):  # polars loses the number in Parquet metadata
            message = (
                f"Cannot write {path}: the disk containing {_disk(path)} is full or has failed"
            )
            raise DiskFull(message) from error
        if number is None or getattr(error, "errno", None):
            raise
        raise OSError(number, os.strerror(number), str(path)) from error


def _number_in(message: str) -> int | None:
    """Return the ``errno`` of an error of polars, which states the system's own number."""
    found = _NUMBER_IN_TEXT.search(message)
    if found is None:
        return None
    number = int(found[1])
    return OSError(number, "", None, number).errno  # Windows translates the last argument


def _disk(path: Path) -> Path:
    """Return the mount point of a path's disk."""
    whole = Path(os.path.realpath(path))
    return next(folder for folder in (whole, *whole.parents) if os.path.ismount(folder))
