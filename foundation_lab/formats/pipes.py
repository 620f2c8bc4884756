"""Standard input and pipes as temporary files; readers pass over their input more than once."""

from __future__ import annotations

import io
import os
import shutil
import sys
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import BinaryIO, Final

from foundation_lab.errors import InvalidFile
from foundation_lab.tables.files import PART

STANDARD_INPUT: Final = Path("-")

_SHARE_OF_DISK: Final = 0.5
"""Of the free space, the most that is used; a pipe may never end."""


def is_pipe(path: Path) -> bool:
    """Return whether a path is standard input or a pipe, which can be read only once."""
    return path == STANDARD_INPUT or path.is_fifo()


def shown_path(path: Path) -> Path:
    """Return the path by which messages, services and folders are named.

    >>> str(shown_path(Path("-")))
    'stdin'
    """
    if path == STANDARD_INPUT:
        return Path("stdin")
    if path.is_fifo():  # a shell's <(command) is /dev/fd/63
        return Path(f"pipe-{path.name}" if path.name.isdecimal() else path.name)
    return path


class Pipes(ExitStack):
    """Keeps the contents of pipes in temporary files until the ``with`` block ends."""

    def __init__(self) -> None:
        super().__init__()
        self._folders: list[str] = []

    def as_file(self, path: Path) -> Path:
        """Return a file with the content of a pipe, named by `shown_path`; other paths as given.

        Raises:
            InvalidFile: The content does not fit on the disk.
        """
        if not is_pipe(path):
            return path
        folder = self.enter_context(TemporaryDirectory(prefix="foundation-lab-"))
        self._folders.append(folder)
        file = Path(folder, shown_path(path))
        if path == STANDARD_INPUT:
            _copy(_standard_input(), file)
        else:
            with path.open("rb") as source:
                _copy(source, file)
        return file

    def renamed(self, text: str) -> str:
        """Return a message without the temporary folders, which differ from run to run."""
        for folder in self._folders:
            text = text.replace(folder + os.sep, "")
        return text


def _standard_input() -> BinaryIO:
    if sys.stdin is None:
        return io.BytesIO()
    # Notebooks and tests replace the stream with one that has only text.
    return getattr(sys.stdin, "buffer", None) or io.BytesIO(sys.stdin.read().encode())


def _copy(source: BinaryIO, path: Path) -> None:
    most = int(_SHARE_OF_DISK * shutil.disk_usage(path.parent).free)
    with path.open("wb") as file:
        while part := source.read(PART):
            if file.tell() + len(part) > most:
                raise InvalidFile(
                    f"{path.name}: the input exceeds {most:,} bytes, half of the free space for "
                    "temporary files. Save it as a file, or set TMPDIR to a larger disk."
                )
            file.write(part)
