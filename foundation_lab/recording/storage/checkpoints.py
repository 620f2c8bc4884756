"""A recording's folder that can be loaded at any moment while it grows.

Parquet files cannot be appended to, so an unfinished folder holds consecutive parts:

```
manifest.json           as usual, but with a list of parts in place of the digest
checkpoint-parts/7/     spine.parquet and events/*.parquet as usual, and their tables.json
```

A checkpoint writes one new part and then replaces the manifest, which is atomic. Parts never
change, and are deleted only once the manifest no longer lists them. Wherever the writer is killed,
the manifest therefore describes complete files.
"""

from __future__ import annotations

import shutil
from collections import Counter, deque
from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

import msgspec
import polars as pl

from foundation_lab.errors import InvalidRecording
from foundation_lab.output.ownership import CHECKPOINT_PARTS, MANIFEST
from foundation_lab.output.reservation import rename_with_retries, require_valid_name
from foundation_lab.output.scratch import disk_named
from foundation_lab.recording.manifest.schema import CHECKPOINT_FORMAT, Manifest, TableFacts
from foundation_lab.recording.storage.batches import ROWS, batches_of, written
from foundation_lab.recording.storage.dtypes import SPINE
from foundation_lab.recording.storage.forks import require_threads
from foundation_lab.recording.storage.parquet_folder import (
    format_of,
    read_manifest,
    versions,
    write_files,
)
from foundation_lab.recording.storage.parts import FolderPart, new_table_paths, spine_path

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from foundation_lab.recording.events import Events
    from foundation_lab.recording.storage.parts import Part

TABLES: Final = "tables.json"


class CheckpointFolder:
    """Saves successive snapshots of a recording in a folder.

    Args:
        path: A folder that is empty or does not exist. It may be a mount point.

    Raises:
        FileExistsError: The path holds something else.
        OSError: The folder cannot be created.
    """

    def __init__(self, path: Path) -> None:
        require_valid_name(path)
        self.path = path.absolute()  # the program may change its working directory
        self._parts: dict[int, Counter[str]] = {}  # the rows of each table, by part number
        self._next_number = 0
        self._versions = versions()
        if path.exists() and not (path.is_dir() and next(path.iterdir(), None) is None):
            raise FileExistsError(
                f"{path} already exists and is not an empty folder. Remove it, or use a new folder "
                'for each start, as in out=f"runs/{datetime.now():%Y%m%d-%H%M%S}-{os.getpid()}".'
            )
        with disk_named(path):
            (path / CHECKPOINT_PARTS).mkdir(parents=True)  # only one of two processes succeeds

    def start_over(self) -> None:
        """Let the next checkpoint replace the saved events instead of extending them."""
        self._parts = {}

    def checkpoint(self, recording: Events) -> None:
        """Save the facts and the new events. After an `OSError`, the last checkpoint is intact."""
        parts = self._parts_to_keep(len(recording))
        saved = sum(parts.values(), Counter[str]())
        number = self._next_number = self._next_number + 1
        with self._new_folder(str(number)) as folder:
            if new := Counter(recording.counts) - saved:
                _write_part(recording, saved, folder)
                parts[number] = new
            manifest = Manifest(
                format_version=format_of(recording, CHECKPOINT_FORMAT),
                digest="",
                events=len(recording),
                facts=recording.facts,
                tables=recording.tables,
                versions=self._versions,
                parts=tuple(parts),
            )
            (folder / MANIFEST).write_bytes(msgspec.json.encode(manifest))
            rename_with_retries(folder / MANIFEST, self.path / MANIFEST)
        self._parts = parts
        listed = set(map(str, parts))
        for entry in (self.path / CHECKPOINT_PARTS).iterdir():
            if entry.name not in listed:  # on Windows, a reader may delay this until next time
                shutil.rmtree(entry, ignore_errors=True)

    def consolidate(self, recording: Events) -> None:
        """Replace the parts with the files that `Recording.save` writes."""
        with self._new_folder("final") as folder:
            write_files(recording, folder)
            for entry in sorted(folder.iterdir(), key=lambda each: each.name == MANIFEST):
                rename_with_retries(entry, self.path / entry.name)
        shutil.rmtree(self.path / CHECKPOINT_PARTS, ignore_errors=True)

    def _parts_to_keep(self, events: int) -> dict[int, Counter[str]]:
        # One part per checkpoint would mean 86,400 a day. The new part therefore absorbs each
        # predecessor that is less than twice its size: with 10 new rows, parts of 80, 20 and 10
        # rows become 80 and 40. Sizes at least halve along the list, so there are few parts and
        # each row is rewritten only a few times. The cap keeps every checkpoint short.
        parts = dict(self._parts)
        new = events - sum(rows.total() for rows in parts.values())
        for number, rows in reversed(self._parts.items()):
            is_absorbed = rows.total() < 2 * new and rows.total() + new < ROWS
            if new >= 0 and not is_absorbed:  # negative after the rollback of a drain phase
                break
            new += parts.pop(number).total()
        return parts

    @contextmanager
    def _new_folder(self, name: str) -> Iterator[Path]:
        folder = self.path / CHECKPOINT_PARTS / name
        try:
            with disk_named(self.path):
                folder.mkdir()  # without parents, so it fails if something has replaced our folder
                yield folder
        except Exception:  # but not Ctrl-C, which may come after the manifest has listed it
            shutil.rmtree(folder, ignore_errors=True)
            raise


def _write_part(recording: Events, saved: Counter[str], folder: Path) -> None:
    """Write the rows of each table that follow its `saved` ones."""
    tables = {
        name: msgspec.structs.replace(facts, rows=facts.rows - saved[name])
        for name, facts in recording.tables.items()
        if facts.rows > saved[name]
    }
    parts = recording._parts
    (folder / "events").mkdir()
    spine = batches_of(parts, None, pl.Schema(SPINE), skip=saved.total())
    deque(written(spine, spine_path(folder)), maxlen=0)
    for name, path in new_table_paths(folder, tables).items():
        schema = next(part for part in reversed(parts) if name in part.tables).schema(name)
        rows = batches_of(parts, name, schema, skip=saved[name])
        deque(written(rows, path), maxlen=0)
    (folder / TABLES).write_bytes(msgspec.json.encode(tables))


# -- Reading ---------------------------------------------------------------------------------------


def read_checkpoint(folder: Path) -> tuple[list[Part] | None, Manifest]:
    """Return a folder's parts, or ``None`` if it is consolidated, and its manifest.

    Raises:
        InvalidRecording: The manifest or a part is missing or damaged.
    """
    copies: dict[int, _CopiedPart] = {}  # kept across attempts, to catch up with a writer
    manifest = read_manifest(folder)
    while (numbers := manifest.parts) is not msgspec.UNSET:
        try:
            for number in set(numbers) - copies.keys():
                copies[number] = _CopiedPart(folder / CHECKPOINT_PARTS / str(number))
            return _checked([copies[number] for number in numbers], manifest), manifest
        except (OSError, ValueError, pl.exceptions.PolarsError) as error:
            manifest = read_manifest(folder)
            if manifest.parts == numbers:
                raise InvalidRecording(
                    f"{folder} has a missing or damaged file ({error}). If this is a copy, copy "
                    "the whole folder again after the recording has stopped."
                ) from error
    return None, manifest


class _CopiedPart(FolderPart):
    """A part whose compressed files are in memory, because a running writer may delete them."""

    def __init__(self, folder: Path) -> None:
        tables = msgspec.json.decode((folder / TABLES).read_bytes(), type=dict[str, TableFacts])
        super().__init__(folder, tables)
        rows = {self._paths[name]: facts.rows for name, facts in tables.items()}
        rows[spine_path(folder)] = sum(rows.values())
        self._files = {path: path.read_bytes() for path in rows}
        for path, expected in rows.items():
            if self._rows(path).select(pl.len()).collect().item() != expected:
                raise ValueError(f"{path} should have {expected} rows")

    def _rows(self, path: Path) -> pl.LazyFrame:
        require_threads()
        return pl.scan_parquet(self._files[path])


def _checked(parts: list[_CopiedPart], manifest: Manifest) -> list[Part]:
    """Check the parts against the manifest, and give their columns common types."""
    events = sum(facts.rows for part in parts for facts in part.tables.values())
    if events != manifest.events:
        raise ValueError(f"found {events} of {manifest.events} events")
    # A column can change its type, as `large_integers` explains; the latest one fits all rows.
    latest = {name: part for part in parts for name in part.tables}
    dtypes = {name: part.schema(name) for name, part in latest.items()}
    for part in parts:
        part.dtypes = dtypes
    return list(parts)
