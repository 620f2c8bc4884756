"""The recording of a spool that is still being written. Each body is decoded once."""

from __future__ import annotations

from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

import msgspec
import polars as pl

from foundation_lab.collecting.spool import JSON, PROTOBUF, whole_bodies
from foundation_lab.formats.assembly.ordering import joined
from foundation_lab.formats.assembly.recordings import recording_of
from foundation_lab.formats.contents import Contents
from foundation_lab.formats.traces.otlp import read_otlp
from foundation_lab.formats.traces.otlp_protobuf import read_otlp_protobuf
from foundation_lab.recording.recording import Recording
from foundation_lab.units.clock import nanoseconds

_WAIT_FOR_PARENT: Final = 60
"""The seconds for which spans wait for the span that encloses them, which is sent after them."""

_ENTRIES: Final = ("server", "consumer")
"""The kinds of spans whose parent may be in a process that sends nothing."""


@dataclass
class _File:
    """What was read of a file so far."""

    size: int = 0
    rows: pl.DataFrame = field(default_factory=pl.DataFrame)
    contents: Contents = field(default_factory=Contents)  # all but the rows


class Growing:
    """Reads the folder of a spool again and again."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._files: dict[Path, _File] = {}

    def recording(self, now: float) -> Recording | None:
        """Return what the folder has, up to a Unix time or later; ``None`` if that is nothing.

        The recent spans of unfinished requests are left out, since they would count as requests.
        """
        paths = sorted(each for each in self._folder.glob("*") if each.suffix in (JSON, PROTOBUF))
        self._files = {path: self._files.get(path, _File()) for path in paths}
        whole = Contents()
        for path, file in self._files.items():
            _read_more(path, file)
            whole.merge(file.contents, str)
        rows = _without_unfinished(joined([file.rows for file in self._files.values()]), now)
        if rows.is_empty() and not whole.has_samples:
            return None
        whole.add(rows, dated=True, nested=True)
        return lasting_until(recording_of([self._folder], whole), now)


def seconds_at(recording: Recording, unix_time: float) -> float:
    """Return a Unix time in the seconds of a recording that has a date."""
    return unix_time - nanoseconds(str(recording.facts.start)) / 1e9


def lasting_until(recording: Recording, unix_time: float) -> Recording:
    """Extend a new recording to a time, so that it shows the silence of a hung application."""
    until = max(recording.facts.until, seconds_at(recording, unix_time))
    recording.facts = msgspec.structs.replace(recording.facts, until=until)
    return recording


def _read_more(path: Path, file: _File) -> None:
    try:
        with path.open("rb") as opened:
            opened.seek(file.size)
            bodies = whole_bodies(path.suffix, opened.read())
    except FileNotFoundError:  # retention has just removed it
        return
    if not bodies:
        return
    file.size += len(bodies)
    if path.suffix == JSON:
        read_otlp(path, [bodies], file.contents)
    else:
        read_otlp_protobuf(path, bodies, file.contents)
    file.rows = joined([file.rows, *file.contents.take_frames()]).rechunk()


def _without_unfinished(rows: pl.DataFrame, now: float) -> pl.DataFrame:
    """Return rows without the recent spans of traces in which an inner span has no parent yet."""
    if "span" not in rows:
        return rows
    is_recent = (pl.col("end") / 1e9 > now - _WAIT_FOR_PARENT) & pl.col("span").is_not_null()
    inner = rows.filter(is_recent, ~pl.col("kind").is_in(_ENTRIES)).drop_nulls("parent_span")
    orphans = inner.filter(~pl.col("parent_span").is_in(rows["span"].drop_nulls().implode()))
    is_unfinished = pl.col("correlation_id").is_in(orphans["correlation_id"].implode())
    return rows.filter(~(is_recent & is_unfinished))
