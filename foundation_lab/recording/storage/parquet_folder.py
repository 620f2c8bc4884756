"""Recordings on disk: a folder of Parquet files and a manifest.

```
manifest.json                 format version, digest, seed, scenario, package versions, row counts,
                              and the SHA-256 of each Parquet file
spine.parquet                 one row per event
events/<event name>.parquet   one row per event of this name, one column per field;
                              see `output.file_names` for names that a file cannot have
```

`Integrity` checks that the files of a saved recording are unchanged and belong together.
"""

from __future__ import annotations

import codecs
import hashlib
import importlib.metadata
import platform
from collections import deque
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from functools import cached_property
from typing import TYPE_CHECKING

import msgspec
import polars as pl

from foundation_lab.errors import InvalidRecording, too_deep
from foundation_lab.output.file_names import escaped_file, has_escaped_files, plain_file
from foundation_lab.output.ownership import MANIFEST, is_experiment
from foundation_lab.output.scratch import remove_abandoned
from foundation_lab.recording.manifest.schema import (
    DECLARED_FORMAT,
    ESCAPED_NAMES_FORMAT,
    FAULT_CHANGES_FORMAT,
    FOLLOWED_FORMAT,
    FORMAT_VERSION,
    PASSED_ON_FORMAT,
    SEQUELS_FORMAT,
    Manifest,
)
from foundation_lab.recording.storage.batches import written
from foundation_lab.recording.storage.dtypes import SPINE
from foundation_lab.recording.storage.forks import require_threads
from foundation_lab.recording.storage.parts import (
    FolderPart,
    new_table_paths,
    scan,
    spine_path,
    table_path,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterable, Iterator
    from pathlib import Path

    from foundation_lab.output.reservation import Output
    from foundation_lab.recording.events import Events


PACKAGES = ("foundation-lab", "simpy", "polars", "msgspec")

WITH_THREAD = 1_000_000
"""From so many imported events on, a thread writes the files while the digest is computed.

One after the other, these steps would take a quarter of an import on two cores.
"""

MAX_CACHED_EVENTS = 50_000
"""Loaded recordings up to this size keep their decoded tables, about 10 MB at the limit."""

MAX_CACHED_FILE_BYTES = 2**20
"""Larger files are never cached; even a short table can hold long texts."""


def write_folder(recording: Events, output: Output) -> Path:
    """Write a recording to a folder reserved for it; see `Recording.save`."""
    recording._require_intact(*recording.counts)
    with output.written() as folder:
        write_files(recording, folder)
    return output.path


def write_files(recording: Events, folder: Path) -> None:
    """Write the Parquet files and the manifest of a recording to a new or empty folder."""
    is_large_import = recording.facts.files and len(recording) >= WITH_THREAD
    with ExitStack() as files:
        (folder / "events").mkdir(parents=True)
        stored, paths = {}, new_table_paths(folder, recording.tables)
        for name, batches in recording._stored().items():
            path = spine_path(folder) if name is None else paths[name]
            stored[name] = files.enter_context(closing(written(batches, path)))
            if is_large_import:
                stored[name] = files.enter_context(closing(_one_ahead(stored[name])))
        if recording._digest is None:  # each batch is made once, for its file and for the digest
            recording._digest = recording._digest_of(stored)
        for rest in stored.values():
            deque(rest, maxlen=0)
        (folder / MANIFEST).write_bytes(_manifest_json(recording, folder))


def _one_ahead(batches: Iterator[pl.DataFrame]) -> Generator[pl.DataFrame, None, None]:
    """Yield batches, while another thread makes the next one."""
    with ThreadPoolExecutor(max_workers=1) as thread:
        coming = thread.submit(next, batches, None)
        while (batch := coming.result()) is not None:
            coming = thread.submit(next, batches, None)
            yield batch


def open_folder(source: Path, manifest: Manifest) -> FolderPart:
    """Return the rows in a folder; see `Recording.load`."""
    part = _SavedPart(source, manifest.tables)
    _check_rows(spine_path(source), manifest.events, SPINE)
    listed = sum(facts.rows for facts in manifest.tables.values())
    if listed != manifest.events:
        message = (
            f"{source} has a corrupt manifest: it lists {manifest.events} events, but its tables "
            f"have {listed} rows."
        )
        raise InvalidRecording(message)
    for name, facts in manifest.tables.items():
        _check_rows(table_path(source, name), facts.rows, {"sequence": pl.Int64()})
    return part


def read_manifest(folder: Path) -> Manifest:
    """Return the manifest of a saved recording.

    Raises:
        InvalidRecording: The manifest is missing, unreadable, or of a newer format.
    """
    path = folder / MANIFEST
    if folder.parts[:1] in (("http:",), ("https:",)):  # not repeated, since it may have a password
        raise InvalidRecording(
            "Cannot load a recording from a URL. Import it first with 'foundation-lab import URL'."
        )
    if folder.suffix in {".yaml", ".yml", ".py"} and folder.is_file():
        raise InvalidRecording(
            f"{folder} is not a recording. If it is a model, run it first with "
            f"'foundation-lab run {folder}', then specify the folder of the saved run."
        )
    if not folder.is_dir():
        remove_abandoned(folder.parent)  # restores a folder that a killed process was replacing
    if not folder.is_dir():
        of_logs = ", or import this file with lab.read" if folder.is_file() else ""
        raise InvalidRecording(
            f"{folder}: no such recording. Specify the folder of a saved run{of_logs}"
        )
    if not path.is_file() and is_experiment(folder):
        raise InvalidRecording(
            f"{folder} contains a sweep, not a single run. Open it with lab.load(), or create a "
            "report with 'foundation-lab report'."
        )
    if not path.is_file():
        message = (
            f"{folder} has no {MANIFEST}. Either it is not a recording, or the recording is "
            "incomplete."
        )
        raise InvalidRecording(message)
    try:
        text = path.read_bytes().removeprefix(codecs.BOM_UTF8)  # some editors add it
        require_version(path, text, PASSED_ON_FORMAT)
        manifest = msgspec.json.decode(text, type=Manifest)
    except RecursionError:
        raise InvalidRecording(f"{path} is not a valid manifest: {too_deep()}") from None
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        message = f"{path} is not a valid manifest ({error}). The file may be truncated."
        raise InvalidRecording(message) from error
    if manifest.format_version < ESCAPED_NAMES_FORMAT:
        _require_plain_names(folder, manifest.tables)
    return manifest


def require_version(path: Path, text: bytes, newest: int) -> None:
    """Raise `InvalidRecording` if the JSON text of a file has a newer ``format_version``."""
    version = msgspec.json.decode(text, type=_Version).format_version
    if version > newest:
        raise InvalidRecording(
            f"{path} has format_version {version}, but this release supports only versions up to "
            f"{newest}. Upgrade foundation-lab to read it."
        )


def format_of(recording: Events, usual: int) -> int:
    """Return the lowest `format_version` for a recording, so that older releases can read it."""
    if (own := recording.facts.own_failures) and own.decided != own.failed:
        return PASSED_ON_FORMAT
    if any(each.sequels for each in recording.facts.followed):
        return SEQUELS_FORMAT
    if recording.facts.followed:
        return FOLLOWED_FORMAT
    if recording.facts._fault_changes is not None:
        return FAULT_CHANGES_FORMAT
    if recording.facts.failures is not None:
        return DECLARED_FORMAT
    return ESCAPED_NAMES_FORMAT if has_escaped_files(recording.tables) else usual


def versions() -> dict[str, str]:
    """Return the versions of Python and of the packages that affect a recording."""
    return {
        "python": platform.python_version(),
        **{package: _version(package) for package in PACKAGES},
    }


def sha256(file: Path) -> str:
    """Return the SHA-256 of a file in hex."""
    with file.open("rb") as opened:
        return hashlib.file_digest(opened, "sha256").hexdigest()


class _SavedPart(FolderPart):
    """The rows of a saved recording.

    Lazy frames hold their files open, so they keep their rows if another run replaces the folder.
    Small tables are decoded only once, because a report queries them hundreds of times.
    """

    # Not set in `__init__`, because `__getstate__` leaves them out.
    @cached_property
    def _is_small(self) -> bool:
        return sum(facts.rows for facts in self.tables.values()) <= MAX_CACHED_EVENTS

    @cached_property
    def _cache(self) -> dict[Path, tuple[bytes, pl.DataFrame]]:
        return {}

    def __getstate__(self) -> dict[str, object]:
        return {"folder": self.folder, "tables": self.tables}

    def _rows(self, path: Path) -> pl.LazyFrame:
        require_threads()
        with path.open("rb") as file:
            if not self._is_small or path.stat().st_size > MAX_CACHED_FILE_BYTES:
                return pl.scan_parquet(file)  # polars duplicates the file descriptor
            content = file.read()
        # Compare contents, since timestamps can miss a rewrite, especially on Windows.
        if path not in self._cache or self._cache[path][0] != content:
            self._cache[path] = content, pl.read_parquet(content).rechunk()
        return self._cache[path][1].lazy()


class _Version(msgspec.Struct):
    format_version: int


def _manifest_json(recording: Events, folder: Path) -> bytes:
    manifest = Manifest(
        format_version=format_of(recording, FORMAT_VERSION),
        digest=recording.digest,
        events=len(recording),
        facts=recording.facts,
        tables=recording.tables,
        versions=recording.versions,
        files={
            file.relative_to(folder).as_posix(): sha256(file)
            for file in sorted(folder.rglob("*.parquet"))
        },
    )
    return msgspec.json.format(msgspec.json.encode(manifest), indent=2)


def _require_plain_names(folder: Path, names: Iterable[str]) -> None:
    for name in names:
        if plain_file(name) is None:
            raise InvalidRecording(
                f"{folder} has a corrupt manifest: {name!r} is not a valid event name."
            )


def _version(package: str) -> str:
    try:
        return importlib.metadata.version(package)
    except importlib.metadata.PackageNotFoundError:
        return "not installed"


def _check_rows(path: Path, rows: int, columns: dict[str, pl.DataType]) -> None:
    if not path.is_file():
        raise InvalidRecording(
            f"{path} is missing, so the recording is incomplete. Restore the file, or run the "
            "model again."
        )
    try:
        frame = scan(path)
        found = frame.select(pl.len()).collect().item()
        schema = frame.collect_schema()
    except (pl.exceptions.PolarsError, OSError) as error:
        message = f"{path} is not a readable Parquet file, and may be truncated: {error}"
        raise InvalidRecording(message) from error
    wrong = [name for name, dtype in columns.items() if schema.get(name) != dtype]
    if wrong:
        raise InvalidRecording(f"{path}: column {wrong[0]!r} is missing or of the wrong type")
    if found != rows:
        message = (
            f"{path} has {found} rows, but the manifest lists {rows}. The recording is incomplete "
            "or corrupt."
        )
        raise InvalidRecording(message)


# -- Check of the files ----------------------------------------------------------------------------


class Integrity:
    """Checks each file of a recording on its first use, and again if it was written since.

    A file is valid if its SHA-256 is the one in the manifest. If it differs, or an old manifest has
    none, the digest of all rows decides; that is slower, but needed only once.
    """

    def __init__(self, folder: Path, manifest: Manifest) -> None:
        self._folder = folder
        self._digest = manifest.digest
        self._checked: dict[Path, tuple[int, ...]] = {}
        paths = [spine_path(folder), *(table_path(folder, name) for name in manifest.tables)]
        self._expected = {
            path: manifest.files.get(path.relative_to(folder).as_posix()) for path in paths
        }
        self._in_no_digest = {
            table_path(folder, name)
            for name, facts in manifest.tables.items()
            if not facts.deterministic
        }

    def require(self, names: Iterable[str], verify: Callable[[], None]) -> None:
        """Raise an error if the spine or the table of one of these events is not the saved one.

        `verify` compares all rows with the digest, and raises `InvalidRecording`.

        Raises:
            InvalidRecording: A file was changed, copied from another recording, or replaced by
                another run.
        """
        files = filter(None, (file(name) for name in names for file in (plain_file, escaped_file)))
        for path in (spine_path(self._folder), *(self._folder / "events" / each for each in files)):
            if path in self._expected:
                try:
                    self._check(path, verify)
                except OSError as error:
                    self._require_same_run()
                    raise InvalidRecording(f"{path} can no longer be read ({error}).") from error

    def _check(self, path: Path, verify: Callable[[], None]) -> None:
        state = _state(path)
        if self._checked.get(path) == state:
            return
        if self._expected[path] is None or sha256(path) != self._expected[path]:
            self._require_same_run()
            states = {each: _state(each) for each in self._expected.keys() - self._in_no_digest}
            self._require_digest(path, verify)
            self._checked |= states
        self._checked[path] = state

    def _require_same_run(self) -> None:
        try:
            digest = read_manifest(self._folder).digest
        except InvalidRecording:
            return  # the caller names the file that it needs
        if digest != self._digest:
            raise InvalidRecording(
                f"{self._folder} was overwritten by another run after this recording was loaded. "
                f"Load the new run with Recording.load({str(self._folder)!r})."
            )

    def _require_digest(self, path: Path, verify: Callable[[], None]) -> None:
        suspect = self._folder if self._expected[path] is None else path
        message = (
            f"{suspect} was changed after the run was saved, or copied from another recording. "
            "Restore the file, or run the scenario again."
        )
        if suspect in self._in_no_digest:
            raise InvalidRecording(message)
        try:
            verify()
        except InvalidRecording as error:
            raise InvalidRecording(message) from error


def _state(path: Path) -> tuple[int, ...]:
    """Return attributes of a file that change when it is written or replaced."""
    found = path.stat()
    return found.st_ino, found.st_size, found.st_mtime_ns, found.st_ctime_ns
