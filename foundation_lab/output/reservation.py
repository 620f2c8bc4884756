"""Reservation of a file or folder for one process, from before the work until it is written.

Ctrl-C must not cut the writing short: the first one is delayed or handled, the second one
interrupts at once.
"""

from __future__ import annotations

import hashlib
import os
import re
import signal
import sys
import tempfile
import threading
import time
import unicodedata
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Final

from foundation_lab._interface.interrupts import heeding_interrupts
from foundation_lab.output.file_names import DEVICES_OF_WINDOWS
from foundation_lab.output.ownership import OutputKind
from foundation_lab.output.scratch import (
    SUFFIX,
    Scratch,
    complete_replacement,
    disk_named,
    remove_abandoned,
)

placed: Final[list[Path]] = []
"""The paths that this process has written, which the command line reports after Ctrl-C."""

interrupts: Final[list[int]] = []
"""An entry for each Ctrl-C that was handled without an exception, so that callers can notice it."""

LONGEST_NAME: Final = 200
"""The maximum length of a name in bytes, with room for the suffixes that are added to it."""

_IS_WINDOWS = sys.platform == "win32"

_PAUSES: Final = (0.01, 0.1, 0.3, 0.6) if _IS_WINDOWS else ()
"""The seconds between attempts to rename; a virus scanner opens each new file for a moment."""

_sleep: Final = partial(time.sleep)  # noqa: TID251  (waits for another program)

_MAX_NAME_BYTES: Final = 80
"""File systems allow 255 bytes; this leaves room for suffixes, and for Windows' short paths."""

_FORBIDDEN_ON_WINDOWS: Final = re.compile(r'[<>:"|?*\x00-\x1f]')


def expanded(path: str | os.PathLike[str]) -> Path:
    """Return a user's path with ``~`` replaced by the home folder."""
    return Path(os.path.expanduser(path))  # noqa: PTH111  (pathlib refuses names such as ~backup)


def is_step_summary(path: Path) -> bool:
    """Return whether a path is the Markdown file that the commands of a GitHub step share."""
    summary = os.environ.get("GITHUB_STEP_SUMMARY", "")
    return bool(summary) and Path(os.path.realpath(path)) == Path(os.path.realpath(summary))


class Output:
    """A file or folder reserved for this process.

    Attributes:
        path: The final path, as the user gave it.
        new: The path at which the output is written before it is moved to `path`.
    """

    def __init__(
        self, path: Path, kind: OutputKind, scratch: Scratch, *, force: bool, cli: bool
    ) -> None:
        self.path = path
        self._target = Path(os.path.realpath(path))
        self._scratch = scratch.folder
        self.new = self._scratch / "new" / self._target.name
        self.new.parent.mkdir(exist_ok=True)
        self._old = self._scratch / "old" / self._target.name
        self._kind, self._force, self._cli = kind, force, cli

    @contextmanager
    def written(self) -> Iterator[Path]:
        """Provide the path to write to, and move the output to its final path at the end.

        Raises:
            FileExistsError: The final path now holds something that must not be replaced.
            OSError: The output cannot be written; `DiskFull` if the disk is full.
        """
        with disk_named(self.path):
            yield self.new
            with uninterrupted():
                self._move_to_path()

    def _move_to_path(self) -> None:
        require_replaceable(self.path, self._kind, force=self._force, cli=self._cli)
        if self._target.is_dir():
            self._old.parent.mkdir(exist_ok=True)
            self._rename(self._target, self._old)
        try:
            self._rename(self.new, self._target)
        except OSError:
            if self._old.exists():
                self._old.rename(self._target)
            raise
        placed.append(self.path)
        complete_replacement(self._scratch)

    def _rename(self, source: Path, target: Path) -> None:
        try:
            rename_with_retries(source, target)
        except PermissionError as error:
            frames = " and delete any lazy frames that read it" if self._target.is_dir() else ""
            raise PermissionError(
                f"Cannot write {self.path}, because it is in use or write-protected. Close any "
                f"programs that have it open{frames}, or choose "
                f"{_alternative(self._kind, cli=self._cli)}."
            ) from error


class _Addition(Output):
    """An output that is appended to its file, beside those of other programs."""

    def _move_to_path(self) -> None:
        with self._target.open("ab") as file:
            # One write, since others may append too. The last of them may not have ended its line.
            file.write(b"\n" + self.new.read_bytes())
        placed.append(self.path)


@contextmanager
def reserved(
    path: str | Path, kind: OutputKind, *, force: bool = False, cli: bool = False
) -> Iterator[Output]:
    """Reserve a file or folder for this process within the block.

    The summary of a step on GitHub Actions is not reserved, and the output is appended to it.

    Args:
        path: The final path of the output.
        kind: The kind of output.
        force: Whether to replace an earlier output of the same kind.
        cli: Whether error messages name command-line options.

    Raises:
        FileExistsError: The path holds something that must not be replaced, or another process is
            writing it.
        NotADirectoryError: A parent of the path is a file.
        PermissionError: The parent folder is read-only.
        DiskFull: The disk is full; the message names it.
        OSError: Windows does not allow the name.
    """
    path = expanded(path)
    require_valid_name(path)
    target = Path(os.path.realpath(path))
    is_shared = kind.noun == "file" and is_step_summary(path)
    if not is_shared:
        require_replaceable(path, kind, force=force, cli=cli)
        _require_folder_around(path, cli=cli)
    remove_abandoned(Path(tempfile.gettempdir()))
    scratch = None
    try:
        with uninterrupted(), disk_named(path):
            target.parent.mkdir(parents=True, exist_ok=True)
            if is_shared:
                scratch = Scratch.temporary()
                output: Output = _Addition(path, kind, scratch, force=force, cli=cli)
            else:
                scratch = Scratch(target.with_name(f".{_short(target.name)}{SUFFIX}"))
                output = Output(path, kind, scratch, force=force, cli=cli)
        yield output
    except BlockingIOError as error:
        if scratch is not None:
            raise
        message = (
            f"Another process is writing {path}. Wait for it to finish, or choose "
            f"{_alternative(kind, cli=cli)}."
        )
        raise FileExistsError(message) from error
    finally:
        if scratch is not None:
            with uninterrupted():
                scratch.remove()


def rename_with_retries(source: Path, target: Path) -> Path:
    """Rename a path, which Windows refuses while it, or a file in it, is open."""
    for pause in _PAUSES:
        with suppress(PermissionError):
            return source.replace(target)
        _sleep(pause)
    return source.replace(target)


def safe_name(text: str) -> str:
    """Return a text as a file name prefix that is valid on every system, in its own script."""
    letters = unicodedata.normalize("NFC", text).lstrip(".-") or "_"
    name = "".join(c if c in ".-" or unicodedata.category(c)[0] in "LMN" else "_" for c in letters)
    name = name.encode()[:_MAX_NAME_BYTES].decode(errors="ignore")
    return f"_{name}" if "." in name and DEVICES_OF_WINDOWS.fullmatch(name) else name


def require_valid_name(path: Path) -> None:
    """Raise `OSError` if this is Windows, and it does not allow a name in the path.

    Windows would not always object: it takes ``a:b`` for a hidden part of the file ``a``, and
    ``nul`` for a device.
    """
    if not _IS_WINDOWS:
        return
    for name in path.parts[1:] if path.anchor else path.parts:
        if found := _FORBIDDEN_ON_WINDOWS.search(name):
            raise OSError(
                f"{path}: Windows does not allow {found[0]!r} in file names. Choose a different "
                "path."
            )
        if DEVICES_OF_WINDOWS.fullmatch(name):
            raise OSError(
                f"{path}: {name} is a reserved device name on Windows. Choose a different path."
            )


def require_replaceable(path: Path, kind: OutputKind, *, force: bool, cli: bool = False) -> None:
    """Raise `FileExistsError` if a path holds something that must not be replaced."""
    with suppress(FileNotFoundError, NotADirectoryError):
        path.lstat()  # from Python 3.14 on, `exists` hides other errors, such as a name too long
    if not path.exists():
        return
    if kind.noun == "file" and path.is_dir():
        raise FileExistsError(f"{path} is a folder. Choose {_alternative(kind, cli=cli)}.")
    if force and kind.lacks_checksum(path):
        return
    objection = kind.objection(path)
    if objection is not None:
        raise FileExistsError(f"{path} {objection}. Choose {_alternative(kind, cli=cli)}.")
    if kind.by_force and not force:
        option = "--force" if cli else "force=True"
        message = (
            f"{path} already exists. Choose {_alternative(kind, cli=cli)}, or pass {option} to "
            "replace it."
        )
        raise FileExistsError(message)


def _alternative(kind: OutputKind, *, cli: bool) -> str:
    return f"a different {kind.noun}{' with --out' if cli else ''}"


def _short(name: str) -> str:
    encoded = os.fsencode(name)
    return name if len(encoded) <= LONGEST_NAME else hashlib.sha256(encoded).hexdigest()


def _require_folder_around(path: Path, *, cli: bool) -> None:
    around = next(folder for folder in path.absolute().parents if folder.exists())
    remedy = f"Choose a different path{' with --out' if cli else ''}."
    if not around.is_dir():
        raise NotADirectoryError(f"Cannot create {path}, because {around} is a file. {remedy}")
    if not os.access(around, os.W_OK):
        raise PermissionError(f"{around} is not writable. {remedy}")


# -- Ctrl-C ----------------------------------------------------------------------------------------


@contextmanager
def at_first_interrupt(react: Callable[[], object]) -> Iterator[None]:
    """Call a function on the first Ctrl-C in the block; the second one raises as usual."""
    is_main = threading.current_thread() is threading.main_thread()  # only it may handle signals
    before = signal.getsignal(signal.SIGINT)
    if not is_main or before in {None, signal.SIG_IGN}:
        yield  # Python could not restore a handler set in C; background jobs ignore Ctrl-C
        return

    def handle(number: int, _frame: object) -> None:
        signal.signal(signal.SIGINT, before)
        interrupts.append(number)
        react()

    signal.signal(signal.SIGINT, handle)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, before)


@contextmanager
def whole_or_interrupted() -> Iterator[None]:
    """Raise `KeyboardInterrupt` at the end of the block, if Ctrl-C made anything in it end early.

    A run that was cut short is of use only to the user who stopped it. Any figure that is derived
    from it as if it were whole would be wrong.
    """
    pressed = len(interrupts)
    try:
        with heeding_interrupts():
            yield
    finally:
        # Ctrl-C cuts only the main thread's run short.
        if len(interrupts) > pressed and threading.current_thread() is threading.main_thread():
            raise KeyboardInterrupt


@contextmanager
def uninterrupted(react: Callable[[], object] = lambda: None) -> Iterator[None]:
    """Delay the first Ctrl-C until the end of the block; the second one interrupts it.

    The first one calls `react` at once, and raises `KeyboardInterrupt` after the block.
    """
    pressed = []

    def wait() -> None:
        pressed.append(True)
        react()

    with at_first_interrupt(wait):
        yield
    if pressed:
        signal.raise_signal(signal.SIGINT)  # for an enclosing block, or for Python's handler
