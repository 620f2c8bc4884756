"""Recognise files and folders that foundation-lab wrote."""

from __future__ import annotations

import os
import re
import zlib
from collections.abc import Callable, Collection, Iterable
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec

from foundation_lab.output.file_names import escaped_file, plain_file, table_stems
from foundation_lab.telemetry import catalogue

RUNS: Final = "runs.jsonl"
EXPERIMENT_MARK: Final = "foundation-lab experiment"
MANIFEST: Final = "manifest.json"
CHECKPOINT_PARTS: Final = "checkpoint-parts"
APPLICATION_FOLDER: Final = "application"
RUN_FOLDER: Final = "run-{}"
REPORT_NAME: Final = "report.html"
EXPORT_SUFFIXES: Final = (".parquet", ".csv", ".ndjson", ".json", ".jsonl", ".xlsx")
GATE_MARK: Final = "<!-- foundation-lab gate -->"
"""One of the first two lines of a gate's summary, in Markdown and in XML."""

DOCUMENT_DATE: Final = datetime(2000, 1, 1, tzinfo=UTC)
"""The date of workbooks and PDF files, which is fixed so that equal content gives equal bytes."""

REPORT_AUTHOR: Final = "foundation-lab"
PDF_MARK: Final = b"% foundation-lab\n"
"""A comment at the end of a PDF file. A program that edits the file removes or buries it."""

_CHECKSUM_MARK: Final = b"<!-- foundation-lab report "

SEARCHED_BYTES: Final = 16_000_000
"""The number of bytes of a page that are searched for its mark, which may follow plotly.js."""


class OutputKind(NamedTuple):
    """A kind of output.

    Attributes:
        noun: ``file`` or ``folder``.
        objection: Returns why an existing path is not an output of this kind, or ``None``.
        by_force: Whether an earlier output is replaced only with `force`.
        lacks_checksum: Returns whether a path is such an output from before they had checksums.
            Since it may have been edited, it is replaced only with `force`.
    """

    noun: str
    objection: Callable[[Path], str | None]
    by_force: bool = True
    lacks_checksum: Callable[[Path], bool] = lambda _: False


def is_saved(folder: Path) -> bool:
    """Return whether a folder holds a recording or an experiment."""
    return (folder / MANIFEST).is_file() or is_experiment(folder)


def is_experiment(folder: Path) -> bool:
    """Return whether a sweep or another experiment has written to a folder."""
    if not (folder / RUNS).is_file():
        return False
    with (folder / RUNS).open("rb") as file:
        return EXPERIMENT_MARK.encode() in file.readline(SEARCHED_BYTES)


def files_to_keep(folder: Path) -> list[Path]:
    """Return the files that are kept when the folder of a recording or export is replaced."""
    entries = list(folder.iterdir())
    if (folder / MANIFEST).exists():
        return [entry for entry in entries if not _belongs_to_recording(entry)]
    return [entry for entry in entries if entry.suffix not in EXPORT_SUFFIXES]


def _belongs_to_recording(entry: Path) -> bool:
    if entry.name == REPORT_NAME:
        return REPORT.objection(entry) is None or REPORT.lacks_checksum(entry)
    if entry.name.startswith("export-"):
        return _is_unchanged(entry)
    return entry.name in {MANIFEST, "spine.parquet", "events", CHECKPOINT_PARTS}


def mark_unchanged(export: Path) -> None:
    """Set the same modification time on an export's folder and files, to detect later changes."""
    files = list(export.iterdir())
    latest = max(file.stat().st_mtime_ns for file in files)
    for path in (*files, export):
        os.utime(path, ns=(latest, latest))


def _is_unchanged(export: Path) -> bool:
    return export.is_dir() and len({p.stat().st_mtime_ns for p in (export, *export.iterdir())}) == 1


class _Manifest(msgspec.Struct):
    format_version: int
    digest: str
    tables: dict[str, Any]


class _Aggregates(msgspec.Struct):
    format_version: int
    digest: str
    events: dict[str, Any]


def _no_recording(folder: Path) -> str | None:
    try:
        manifest = msgspec.json.decode((folder / MANIFEST).read_bytes(), type=_Manifest)
    except (OSError, ValueError, RecursionError):  # includes msgspec's errors
        return "is not a recording, so it will not be replaced"
    own = {file(name) for name in manifest.tables for file in (plain_file, escaped_file)}
    events = folder / "events"
    found = {entry.name for entry in events.iterdir()} if events.is_dir() else set()
    return _foreign_entry((f"events/{name}" for name in found - own), "part of the recording")


def _no_aggregates(file: Path) -> str | None:
    try:
        text = file.read_bytes()
        if text:
            msgspec.json.decode(text, type=_Aggregates)
    except (OSError, ValueError, RecursionError):
        return "is not an aggregates file, so it will not be replaced"
    return None


def _no_page(file: Path, what: str, mark: bytes) -> str | None:
    objection = f"is not {_with_article(what)}, so it will not be replaced"
    if not file.is_file():
        return objection
    text = _beginning_of(file)
    if _is_html(text, mark):
        if _has_right_checksum(file.read_bytes()):
            return None
        return "was edited, or comes from an older version, so it will not be replaced"
    if _is_html(text):  # a page of another kind has a checksum, too
        return objection
    is_document = _is_unedited_pdf(file, text) or _is_unedited_workbook(file, text)
    return None if is_document or _has_right_checksum(text) or not text else objection


def _lacks_checksum(file: Path, mark: bytes) -> bool:
    is_page = file.is_file() and _is_html(_beginning_of(file), mark)
    return is_page and _CHECKSUM_MARK not in file.read_bytes()


def _beginning_of(file: Path) -> bytes:
    with file.open("rb") as opened:
        return opened.read(SEARCHED_BYTES)


def _is_html(text: bytes, mark: bytes = b"") -> bool:
    return text[:5].lower() in {b"<!doc", b"<html"} and mark in text


def with_checksum(text: bytes) -> bytes:
    """Return HTML or Markdown with a last line that marks it as ours, and as unedited.

    A fixed mark would not do, because reports are annotated, or pasted into files such as a README.
    """
    return text + _checksum_line(text)


def _checksum_line(text: bytes) -> bytes:
    checksum = zlib.crc32(text.replace(b"\r\n", b"\n"))  # Git converts line ends on Windows
    return b"%s%08x -->\n" % (_CHECKSUM_MARK, checksum)


def _has_right_checksum(content: bytes) -> bool:
    text, mark, rest = content.rpartition(_CHECKSUM_MARK)
    return mark + rest.replace(b"\r\n", b"\n") == _checksum_line(text)


def _is_unedited_pdf(file: Path, beginning: bytes) -> bool:
    if not beginning.startswith(b"%PDF"):
        return False
    with file.open("rb") as opened:
        opened.seek(max(file.stat().st_size - 100, 0))
        return re.search(PDF_MARK + rb"startxref\s+\d+\s+%%EOF\s*\Z", opened.read()) is not None


def _is_unedited_workbook(file: Path, beginning: bytes) -> bool:
    """Return whether a file is a report for Excel; a program that saves it sets a new date."""
    if not beginning.startswith(b"PK"):
        return False
    import zipfile  # noqa: PLC0415  (rarely needed)

    try:
        with zipfile.ZipFile(file) as archive, archive.open("docProps/core.xml") as part:
            properties = part.read(SEARCHED_BYTES).decode()
    except (zipfile.BadZipFile, zlib.error, KeyError, ValueError, RuntimeError):
        return False
    has_our_date = f">{DOCUMENT_DATE:%Y-%m-%dT%H:%M:%SZ}</dcterms:modified>" in properties
    return has_our_date and f">{REPORT_AUTHOR}</cp:lastModifiedBy>" in properties


def _no_gate_summary(file: Path) -> str | None:
    objection = "is not a gate summary, so it will not be replaced"
    if not file.is_file():
        return objection
    lines = _beginning_of(file).splitlines()[:2]
    if GATE_MARK.encode() in lines and not _has_right_checksum(file.read_bytes()):
        return "was edited, or comes from an older version, so it will not be replaced"
    return None if GATE_MARK.encode() in lines or not lines else objection


def _no_export(folder: Path, names: Collection[str]) -> str | None:
    if not folder.is_dir():
        return "is not an export, so it will not be replaced"
    own = {"events", "summary", "trace", "traces", *names, *table_stems(names).values(), *catalogue}
    foreign = (
        entry.name
        for entry in folder.iterdir()
        if not (entry.is_file() and entry.suffix in EXPORT_SUFFIXES and entry.stem in own)
    )
    return _foreign_entry(foreign, "export")


def _foreign_entry(foreign: Iterable[str], what: str) -> str | None:
    first = min(foreign, default=None)
    return None if first is None else f"contains {first!r}, which is not {_with_article(what)}"


def _with_article(what: str) -> str:
    """Return ``a report`` or ``an export``; ``part of a recording`` needs no article."""
    if what.startswith("part of"):
        return what
    return f"{'an' if what[0] in 'aeiou' else 'a'} {what}"


def export_of(names: Collection[str]) -> OutputKind:
    """Return the kind of an export, given the event names of its recording."""
    return OutputKind("folder", partial(_no_export, names=names))


def _page(what: str, mark: bytes, *, by_force: bool) -> OutputKind:
    objection = partial(_no_page, what=what, mark=mark)
    return OutputKind("file", objection, by_force, partial(_lacks_checksum, mark=mark))


RECORDING: Final = OutputKind("folder", _no_recording)
AGGREGATES: Final = OutputKind("file", _no_aggregates)
GATE_SUMMARY: Final = OutputKind("file", _no_gate_summary, by_force=False)
REPORT: Final = _page("report", b'<meta name="generator" content="foundation-lab">', by_force=False)
VIEW: Final = _page(
    "view", b'<meta name="generator" content="foundation-lab view">', by_force=False
)
COMPARISON: Final = VIEW._replace(by_force=True)
ALERT_SETTINGS: Final = _page("alert settings chart", b'<div id="alert-settings"', by_force=False)
