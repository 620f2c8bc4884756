"""Export of a recording to files for other programs.

| format    | files |
|---|---|
| `parquet` | `events.parquet` (one row per event) and `<event name>.parquet` for each event name |
| `csv`     | the same as `.csv` |
| `json`    | the same as `.ndjson`, one object per line, and `summary.json` |
| `xlsx`    | `summary.xlsx`: the tables of the run, one per sheet |
| `otlp`    | `traces.jsonl`: the calls as spans of OpenTelemetry |
| `chrome`  | `trace.json`: the calls as a Chrome trace, for Perfetto and ``chrome://tracing`` |

The columns are those of `Recording.events` and `Recording.frame`. In CSV files, lists are JSON
text, and an apostrophe precedes text that a spreadsheet would interpret as a formula.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import Literal, get_args

import msgspec
import polars as pl

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.analytics.summaries.catalogue import COMPONENT_TABLES, MAIN_TABLES, table_named
from foundation_lab.documents import excel
from foundation_lab.documents.table import Column, Table
from foundation_lab.output.file_names import table_stems
from foundation_lab.output.ownership import export_of, mark_unchanged
from foundation_lab.output.reservation import reserved
from foundation_lab.recording.exports.files import write_chrome, write_otlp
from foundation_lab.recording.inputs.opening import opened
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.reprs import name_of
from foundation_lab.recording.storage.batches import written
from foundation_lab.reporting.summary import for_json, summarise
from foundation_lab.telemetry.pattern import StoredName

Format = Literal["parquet", "csv", "xlsx", "json", "otlp", "chrome"]

FORMATS: tuple[Format, ...] = get_args(Format)
"""The formats to which a recording can be exported."""

FORMULA = r"^[=+\-@\t\r\n]"
"""Matches text that a spreadsheet may interpret as a formula.

Source: OWASP, "CSV Injection"."""


@explains_keywords
def export(
    recording: Recording | str | Path,
    folder: str | Path,
    format: Format,  # noqa: A002  (the name that users expect)
    *,
    force: bool = False,
    start: datetime | str | None = None,
) -> Path:
    """Write a recording to a folder in a format for other programs.

    The export is atomic: the folder appears only when it is complete.

    Args:
        recording: The recording.
        folder: The folder to create; ``~`` is the home folder.
        format: ``parquet``, ``csv``, ``json`` (tables of all events), ``xlsx`` (the summary),
            ``otlp`` or ``chrome`` (the calls, for tracing tools).
        force: Replace an earlier export.
        start: For ``otlp``, when the recording begins; see `formats.write_otlp`.

    Returns:
        The path of the folder.

    Raises:
        ValueError: The format is unknown, or `start` is not a time or does not apply to it.
        FileExistsError: The folder exists and `force` is not set, it contains files that are not
            part of an export, or another process is writing it.
        OSError: The folder cannot be written; `DiskFull` if the disk is full.
        MissingExtra: ``xlsx`` requires XlsxWriter, which is not installed.

    Examples:
        >>> from tempfile import TemporaryDirectory
        >>> from foundation_lab import lab
        >>> from foundation_lab.reporting import export
        >>> with TemporaryDirectory() as folder:
        ...     written = export(lab.run("first_run", until=1), f"{folder}/tables", "csv")
        ...     (written / "events.csv").is_file()
        True
    """
    recording = opened(recording)
    if format not in FORMATS:
        raise ValueError(f"Unknown format {format!r}. Available: {', '.join(FORMATS)}.")
    if start is not None and format != "otlp":
        raise ValueError(
            f"start applies only to the otlp format, not {format}. Omit it, or export as otlp."
        )
    write = _WRITERS[format] if start is None else partial(_write_otlp, start=start)
    with reserved(folder, export_of(recording.counts), force=force) as output:
        with output.written() as aside:
            aside.mkdir()
            write(recording, aside)
        mark_unchanged(output.path)
    return output.path


def _write_parquet(recording: Recording, folder: Path) -> None:
    for name, batches in _tables(recording):
        deque(written(batches, folder / f"{name}.parquet"), maxlen=0)


def _write_csv(recording: Recording, folder: Path) -> None:
    for name, batches in _tables(recording):
        with (folder / f"{name}.csv").open("wb") as file:
            file.writelines(
                _safe_in_csv(batch).write_csv(include_header=not number).encode()
                for number, batch in enumerate(batches)
            )


def _write_json(recording: Recording, folder: Path) -> None:
    for name, batches in _tables(recording):
        # Python writes the file: polars 1.37 does not report that its last write failed.
        with (folder / f"{name}.ndjson").open("wb") as file:
            file.writelines(batch.write_ndjson().encode() for batch in batches)
    summary = msgspec.json.encode(for_json(summarise(recording)))
    (folder / "summary.json").write_bytes(msgspec.json.format(summary, indent=2) + b"\n")


def _write_otlp(recording: Recording, folder: Path, start: datetime | str | None = None) -> None:
    write_otlp(recording, folder / "traces.jsonl", start=start)


def _write_chrome(recording: Recording, folder: Path) -> None:
    write_chrome(recording, folder / "trace.json")


def _write_xlsx(recording: Recording, folder: Path) -> None:
    run = for_json(summarise(recording))["run"]
    run["defects"] = "\n".join(run["defects"]) or None
    about = Table([Column("field", list(run)), Column("value", list(run.values()))], name="run")
    tables = [table_named(recording, name) for name in (*MAIN_TABLES, *COMPONENT_TABLES)]
    content = excel.render(
        name_of(recording.facts), [about, *filter(None, tables)], is_report=False
    )
    (folder / "summary.xlsx").write_bytes(content)


def _tables(recording: Recording) -> Iterator[tuple[str, Iterator[pl.DataFrame]]]:
    yield "events", recording.batches()
    for name, stem in table_stems(recording.counts).items():
        yield stem, recording.batches(StoredName(name))


def _safe_in_csv(rows: pl.DataFrame) -> pl.DataFrame:
    schema = rows.schema
    lists = [name for name, dtype in schema.items() if isinstance(dtype, pl.List)]
    texts = [name for name, dtype in schema.items() if dtype == pl.String]
    risky = [name for name in schema if pl.Series([name]).str.contains(FORMULA).item()]
    return rows.with_columns(
        *[pl.col(name).map_elements(_json_text, return_dtype=pl.String) for name in lists],
        *[_escaped(name) for name in texts],
    ).rename({name: f"'{name}" for name in risky})


def _json_text(items: pl.Series) -> str:
    return msgspec.json.encode(items.to_list()).decode()


def _escaped(name: str) -> pl.Expr:
    text = pl.col(name)
    preceded = pl.concat_str(pl.lit("'"), text)
    return pl.when(text.str.contains(FORMULA)).then(preceded).otherwise(text).alias(name)


_WRITERS: dict[str, Callable[[Recording, Path], None]] = {
    "parquet": _write_parquet,
    "csv": _write_csv,
    "json": _write_json,
    "xlsx": _write_xlsx,
    "otlp": _write_otlp,
    "chrome": _write_chrome,
}
