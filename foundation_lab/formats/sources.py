"""The files behind the paths that the user gave: a file, a folder or a pattern."""

from __future__ import annotations

import glob
import os
import re
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final, NamedTuple, TypeVar

from foundation_lab.formats.contents import Contents
from foundation_lab.formats.options import Options
from foundation_lab.formats.recognition import UnknownFormat, read_file
from foundation_lab.output.ownership import MANIFEST
from foundation_lab.tables.files import EmptyFile

Other = TypeVar("Other")

_WILDCARD: Final = re.compile(r"[*?[]")


class File(NamedTuple):
    """A file of an import.

    Attributes:
        path: Its path.
        is_named: Whether the user named it. A folder may also have files that are not telemetry.
    """

    path: Path
    is_named: bool = True

    def read(self, options: Options, contents: Contents) -> EmptyFile | UnknownFormat | None:
        """Add its telemetry to the contents; if it is left out, return the reason.

        Raises:
            InvalidFile: See `read_file`.
        """
        try:
            read_file(self.path, options, contents)
        except EmptyFile as error:  # a log that was just rotated, or an exporter without data
            contents.note(self.path, "the file has no data, and was left out")
            return error
        except UnknownFormat as error:
            if self.is_named:
                raise
            contents.skip(self.path, "the whole file", "unknown format", is_record=False)
            return error
        return None


def files_of(path: Path) -> list[File]:
    """Return a file, the files in and below a folder, or those that match a pattern.

    Files come in the order of their names, with numbers by value. Hidden files and saved
    recordings in a folder are left out.

    Raises:
        OSError: There is no such file, it cannot be opened, or the folder is a recording.
    """
    if is_pattern(path):
        matches = sorted(map(Path, glob.glob(str(path), recursive=True)), key=_order)  # noqa: PTH207
        files = [File(each, is_named=False) for each in matches if each.is_file()]
        if not files:
            raise FileNotFoundError(f"{path}: no file matches this name or pattern")
    elif not path.is_dir():
        files = [File(path)]
    elif (path / MANIFEST).is_file():
        raise IsADirectoryError(f"{path} is a recording. Open it with lab.load.")
    else:
        files = [File(each, is_named=False) for each in sorted(_below(path), key=_order)]
        if not files:
            raise IsADirectoryError(f"{path} is a directory that contains no files")
    for file in files:
        file.path.open("rb").close()
    return files


def distinct(inputs: Iterable[File | Other]) -> list[File | Other]:
    """Return inputs with each file once; folders, patterns and links may lead to the same one."""
    found: dict[object, File | Other] = {}
    for number, each in enumerate(inputs):
        found.setdefault(each.path.resolve() if isinstance(each, File) else number, each)
    return list(found.values())


def is_pattern(path: Path) -> bool:
    """Return whether a path has wildcards, and is not the name of a file or folder."""
    return _WILDCARD.search(str(path)) is not None and not os.path.lexists(path)


def named_by(path: Path) -> Path:
    """Return the path that gives an import its name: for a pattern, the folder above it.

    >>> named_by(Path("traces/2026-*/part*.json")).name
    'traces'
    """
    while is_pattern(path):
        path = path.parent
    return Path(os.path.abspath(path)) if path.is_dir() else path  # noqa: PTH100  (keeps links)


def _below(folder: Path) -> Iterator[Path]:
    for each in folder.iterdir():
        if each.name.startswith("."):
            continue
        if each.is_file():
            yield each
        elif each.is_dir() and not each.is_symlink() and not (each / MANIFEST).is_file():
            yield from _below(each)


def _order(path: Path) -> tuple[list[int | str], str]:
    parts = re.split(r"([0-9]+)", str(path))
    return [int(part) if index % 2 else part for index, part in enumerate(parts)], str(path)
