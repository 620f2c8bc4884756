"""The folder of an experiment: its finished runs, and the table of its last results.

``runs.jsonl`` has a header, then one line for each run, which is appended and flushed to the disk
when the run ends. Lines are never removed; of several valid lines for one run, the last one counts.
``results.parquet`` and ``last_results.json`` (see `sweep.saved`) describe the last experiment.

Each line has a format of its own, so that a folder stays usable for every version:

1. ``{"model", "setting", "seed", "outcome"}``. These runs are kept but repeated, since the line
   does not show which code made them.
2. ``{"line_format": 2, "checksum", "run"}``. The checksum is the CRC-32 of the text of ``run``.
   These runs are repeated too, because their figures have the definitions of version 0.10.0.
3. The same with ``"line_format": 3``, and today's `Outcome`.
"""

from __future__ import annotations

import json
import os
import re
import zlib
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import cache, partial
from pathlib import Path
from typing import Any, BinaryIO, Final, NamedTuple, cast

import msgspec
import polars as pl

from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.errors import InvalidFile
from foundation_lab.experiments.harness.run_cache.inputs import Input
from foundation_lab.output.ownership import EXPERIMENT_MARK, RUNS, OutputKind
from foundation_lab.output.reservation import Output, reserved
from foundation_lab.output.scratch import disk_named

RESULTS: Final = "last_results.json"
TABLE: Final = "results.parquet"
MARK: Final = EXPERIMENT_MARK
FOLDER_FORMAT: Final = 1
LINE_FORMAT: Final = 3
HEADER: Final = json.dumps({"format": MARK, "format_version": FOLDER_FORMAT}).encode() + b"\n"

_LINE: Final = re.compile(rb'\{"line_format":(\d+),"checksum":(\d+),"run":(.*)\}\s*')
_EARLIER_LINE_FORMAT: Final = 2
_FOREIGN: Final = "was not written by an experiment, so it will not be changed"
_START_OF_PARQUET: Final = b"PAR1"


class CodeDigests(NamedTuple):
    """Digests of the code that makes a run."""

    product: str
    packages: str
    model: str


class StoredRun(msgspec.Struct, omit_defaults=True):
    """A finished run, with all that its outcome depends on.

    Attributes:
        origin: The code that made it.
        setting: The label of its setting.
        seed: Its seed.
        outcome: Its outcome.
        inputs: The files and environment variables that it read, and what cannot be checked.
    """

    origin: CodeDigests
    setting: str
    seed: int
    outcome: Outcome
    inputs: list[Input] = []


class MissReason(NamedTuple):
    """Why a stored run is not used, and whether the cause is that it cannot be checked."""

    reason: str
    is_unchecked: bool = False


class CacheFolder:
    """An open folder.

    Attributes:
        damaged: The number of lines that could not be read.
    """

    def __init__(self, file: BinaryIO, table: Output, results: Output) -> None:
        self.damaged = 0
        self._file, self._table, self._results = file, table, results
        self._runs: defaultdict[tuple[CodeDigests, int], list[StoredRun]] = defaultdict(list)
        self._last_origins: dict[tuple[str, int], CodeDigests | None] = {}
        self._input_now = cache(Input.now)
        self._load(table.path.with_name(RUNS))

    def look_up(self, origin: CodeDigests, setting: str, seed: int) -> Outcome | MissReason | None:
        """Return the outcome of a run, the reason why it is not valid, or ``None`` if it is new."""
        refusals = []
        for run in reversed(self._runs.get((origin, seed), [])):
            refusal = self._check_inputs(run)
            if refusal is None:
                return run.outcome
            refusals.append(refusal)
        if refusals:
            return refusals[0]
        if (setting, seed) in self._last_origins:
            return MissReason(_change(self._last_origins[setting, seed], origin))
        return None

    def add(self, run: StoredRun) -> None:
        """Write a finished run to the disk."""
        # msgspec would write infinity as null.
        text = json.dumps(msgspec.to_builtins(run), separators=(",", ":"))
        checksum = zlib.crc32(text.encode())
        self._append(f'{{"line_format":{LINE_FORMAT},"checksum":{checksum},"run":{text}}}\n')

    def write_table(self, frame: pl.DataFrame) -> None:
        """Replace the table of results."""
        with self._table.written() as file:
            frame.write_parquet(file, metadata={"format": MARK})

    def write_results(self, content: bytes) -> None:
        """Replace the file from which the results are loaded."""
        with self._results.written() as file:
            file.write_bytes(content)

    # -- Private -------------------------------------------------------------------------------

    def _load(self, path: Path) -> None:
        with path.open("rb") as lines:
            line = lines.readline()
            _require_known_format(line, path)
            for line in lines:
                self._load_line(line)
        if not line.endswith(b"\n"):  # a kill or a full disk has cut the last line short
            self._append("\n")

    def _load_line(self, line: bytes) -> None:
        if run := _parsed(line):
            self._runs[run.origin, run.seed].append(run)
            self._last_origins[run.setting, run.seed] = run.origin
            return
        if earlier := _earlier_run_in(line):
            self._last_origins[earlier["setting"], earlier["seed"]] = None
            return
        match _json_or_none(line):
            case {"line_format": int(number)} if number > LINE_FORMAT:
                pass  # it is kept for the version that wrote it
            case _:
                self.damaged += 1

    def _check_inputs(self, run: StoredRun) -> MissReason | None:
        for each in run.inputs:
            if each.kind == "unchecked":
                return MissReason(each.name, is_unchecked=True)
            if self._input_now(each.kind, each.name) != each:
                return MissReason(f"{each.subject} has changed")
        return None

    def _append(self, text: str) -> None:
        rest = text.encode()
        with disk_named(self._table.path.with_name(RUNS)):
            while rest:
                rest = rest[self._file.write(rest) :]
            os.fsync(self._file.fileno())


@contextmanager
def opened(folder: Path) -> Iterator[CacheFolder]:
    """Reserve a folder for this process, and create it if necessary.

    Raises:
        FileExistsError: Another process uses it, or it has other files of the same names.
        InvalidFile: A newer version wrote it.
    """
    folder_of = partial(OutputKind, "folder", by_force=False)
    with (
        reserved(folder / RUNS, folder_of(_objection_to_runs)) as runs,
        reserved(folder / TABLE, folder_of(_objection_to_table)) as table,
        reserved(folder / RESULTS, folder_of(_objection_to_results)) as results,
    ):
        if not runs.path.exists() or not runs.path.stat().st_size:
            with runs.written() as new:
                new.write_bytes(HEADER)
        # With a buffer, closing the file on a full disk would raise a second, unexplained error.
        with runs.path.open("ab", buffering=0) as file:
            yield CacheFolder(file, table, results)


def earlier_runs_in(folder: Path) -> Iterator[dict[str, Any]]:
    """Yield the intact runs of line formats 1 and 2 as JSON objects, like `runs_in`."""
    with (folder / RUNS).open("rb") as lines:
        _require_known_format(lines.readline(), folder / RUNS)
        yield from filter(None, map(_earlier_run_in, lines))


def runs_in(folder: Path) -> Iterator[StoredRun]:
    """Yield the intact runs of the current format, without reserving the folder."""
    with (folder / RUNS).open("rb") as lines:
        _require_known_format(lines.readline(), folder / RUNS)
        yield from filter(None, map(_parsed, lines))


def _change(stored: CodeDigests | None, current: CodeDigests) -> str:
    if stored is None or stored.product != current.product:
        return "foundation-lab has changed"
    if stored.model != current.model:
        return "the model, or a value that it uses, has changed"
    return "Python or the installed packages have changed"


def _parsed(line: bytes) -> StoredRun | None:
    """Return the run in a line of the current format, if the line is intact."""
    try:
        return msgspec.convert(_run_in(line, LINE_FORMAT), StoredRun)
    except msgspec.ValidationError:
        return None


def _earlier_run_in(line: bytes) -> dict[str, Any] | None:
    match _run_in(line, _EARLIER_LINE_FORMAT) or _json_or_none(line):
        case {"setting": str(), "seed": int(), "outcome": dict()} as run:
            return cast("dict[str, Any]", run)
    return None


def _run_in(line: bytes, *formats: int) -> dict[str, Any] | None:
    """Return the JSON object of the run in an intact line of one of some formats."""
    match = _LINE.fullmatch(line)
    if match is None:
        return None
    number, checksum, text = match.groups()
    if number not in [b"%d" % each for each in formats] or checksum != b"%d" % zlib.crc32(text):
        return None
    run = _json_or_none(text)
    return run if isinstance(run, dict) else None


def _json_or_none(text: bytes) -> object:
    try:
        return json.loads(text)
    except (ValueError, RecursionError):
        return None


def _require_known_format(header: bytes, path: Path) -> None:
    match _json_or_none(header):
        case {"format_version": int(number)} if number > FOLDER_FORMAT:
            message = f"{path}:1: this file was written by a newer version of foundation-lab"
            raise InvalidFile(f"{message}. Upgrade foundation-lab, or use a different folder.")


def _objection_to_runs(path: Path) -> str | None:
    """Accept an empty file, and one with the header or, if that is damaged, an intact line."""
    with suppress(OSError), path.open("rb") as file:
        header = file.readline(len(HEADER))
        runs = (_run_in(line, _EARLIER_LINE_FORMAT, LINE_FORMAT) for line in file)
        if not header or MARK.encode() in header or any(runs):
            return None
    return _FOREIGN


def _objection_to_results(path: Path) -> str | None:
    """Accept a file that begins with the mark, or that a crash has left empty."""
    with suppress(OSError), path.open("rb") as file:
        start = file.read(len(HEADER)).rstrip(b"\0")
        if not start or MARK.encode() in start:
            return None
    return _FOREIGN


def _objection_to_table(path: Path) -> str | None:
    """Accept a table with the mark. It is at the end, so a table that is cut short lacks it."""
    with suppress(OSError):
        content = path.read_bytes()
        if MARK.encode() in content:
            return None
        is_beside_runs = _objection_to_runs(path.with_name(RUNS)) is None
        if is_beside_runs and _is_damaged_parquet(content):
            return None
    return _FOREIGN


def _is_damaged_parquet(content: bytes) -> bool:
    start = content[: len(_START_OF_PARQUET)].rstrip(b"\0")  # a crash can leave zeros
    if not _START_OF_PARQUET.startswith(start):
        return False
    try:
        pl.read_parquet_schema(content)
    except (pl.exceptions.PolarsError, OSError):
        return True
    return False
