"""Conversion of imported calls, log records and samples of metrics to a recording."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.errors import InvalidFile
from foundation_lab.formats.assembly.clock_skew import parents_by_time
from foundation_lab.formats.assembly.consistency import check_nesting, check_times
from foundation_lab.formats.assembly.description import totals
from foundation_lab.formats.contents import name_of
from foundation_lab.formats.schema import CALL, LOG, REQUEST, ROWS, SAMPLE, iso
from foundation_lab.formats.traces.ids import with_equal_ids
from foundation_lab.formats.traces.sampling import sample_rate
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.schema import DOES_NOT_FIT, SPINE, STAMPS, Facts, TableFacts
from foundation_lab.recording.storage.parts import stamped
from foundation_lab.tables.numbers import divided

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from foundation_lab.formats.contents import Contents
    from foundation_lab.formats.selection import Selection

_OF_CALLS = (
    "service", "client", "kind", "operation", "outcome", "error", "attempt", "start", "duration",
    "parent", "attributes",
)  # fmt: skip
_FIELDS: Final = {
    REQUEST: _OF_CALLS,
    CALL: _OF_CALLS,
    LOG: ("service", "logger", "level", "message", "error", "attributes"),
    SAMPLE: ("metric", "labels", "value", "alias", "stale", "stale_after"),
}
_OPTIONAL: Final = ("operation", "attempt", "attributes", "alias", "stale", "stale_after")
"""Fields that a table has only if one of its rows has a value."""


def recording_of(files: Sequence[Path], contents: Contents) -> Recording:
    """Return a recording of what was found in files.

    If the times count from 1970, the recording begins with the first row, and `Facts.start` is the
    wall-clock time of its beginning. If calls do not name the calls that enclose them, calls with
    the same correlation id enclose each other by their times. The first file gives the name.

    Raises:
        InvalidFile: There are no rows, or only some of the files have dates.
    """
    check_times(files[0], contents)
    rows = with_equal_ids(_taken(contents))
    rows = _without_repetitions(rows, files, contents)
    selection = contents.selection
    _check_period(files[0], contents)
    if selection.is_period and len(rows):
        rows = rows.filter(selection.of_period(rows))
    if rows.is_empty():
        nothing = (
            f"{files[0]}: no calls, log records or samples{_among(selection)}",
            *contents.notes[1:],
        )
        raise InvalidFile("\n".join(contents.skipped[:5] or nothing))
    if len(contents.dated) > 1:
        raise InvalidFile(f"{', '.join(map(str, files))}: some have dates, and others do not")
    rate = sample_rate(files[0], rows, contents)
    if selection.is_period:
        contents.note(files[0], f"only the traces that began {selection.period_text()}")
    dated = True in contents.dated
    origin = _origin(rows, contents.origins) if dated else 0
    _sort(rows)
    start, end = rows.drop_in_place("start"), rows.drop_in_place("end")
    rows = rows.with_columns(
        sequence=pl.int_range(pl.len(), dtype=pl.Int64),
        start=divided(start.fill_null(end) - origin, 1e9),
        time=divided(end - origin, 1e9),
        duration=divided(end - start, 1e9).fill_nan(None),
    )
    del start, end
    missing = [name for name in ROWS if name not in {*rows.columns, "end"}]
    nulls = {dtype: pl.Series(dtype=dtype).clear(len(rows)) for dtype in {ROWS[n] for n in missing}}
    rows = rows.hstack([nulls[ROWS[name]].alias(name) for name in missing])
    rows = _with_parents(rows, nested=True in contents.nested)
    if True in contents.nested and not contents.origins:
        check_nesting(files[0], rows, contents)
    doubts = (f"{DOES_NOT_FIT} {doubt}" for doubt in contents.doubts)
    facts = Facts(
        name=name_of(files[0]),
        notes=(
            *doubts,
            *totals(rows, iso(origin) if dated else None),
            *contents.notes,
            *contents.attributes.notes,
        ),
        start=iso(origin) if dated else None,
        until=rows["time"][-1],
        files=tuple(map(str, files)),
        unread=contents.skipped,
        sample_rate=rate,
    )
    return Recording([ImportedPart(rows)], facts)


def _check_period(first: Path, contents: Contents) -> None:
    selection = contents.selection
    if selection.is_period and contents.dated == {not selection.has_dates}:
        remedy = "numbers of seconds" if selection.has_dates else "dates such as 2026-03-02T12:05"
        times = "have no dates" if selection.has_dates else "are dates"
        raise InvalidFile(f"{first}: the times {times}; give start and end as {remedy}")


def _among(selection: Selection) -> str:
    sample = f" in a sample of {selection.sample_rate:g}" if selection.sample_rate < 1 else ""
    return f"{sample} {selection.period_text()}".rstrip()


def _taken(contents: Contents) -> pl.DataFrame:
    """Remove the rows from the contents, and return them with only the columns that occur."""
    frames = [frame for frame in (*contents.frames, contents.take_samples()) if len(frame)]
    contents.frames.clear()
    times = pl.DataFrame(schema={name: ROWS[name] for name in ("start", "end")})
    return pl.concat([times, *frames], how="diagonal")


def _sort(rows: pl.DataFrame) -> None:
    """Sort rows by their ends, the shorter call first; one column at a time, to save memory."""
    start = pl.col("start").fill_null(pl.col("end"))
    order = rows.select(pl.arg_sort_by("end", start, descending=[False, True], maintain_order=True))
    for index in range(rows.width):
        rows.replace_column(index, rows.to_series(index).rechunk().gather(order.to_series()))


def _without_repetitions(
    rows: pl.DataFrame, files: Sequence[Path], contents: Contents
) -> pl.DataFrame:
    """Return the rows without spans that were delivered twice."""
    if "span" not in rows or not _may_repeat(rows["span"]):
        return rows
    names = ("correlation_id", "span", "start", "end", "service", "operation")
    key = pl.struct(name for name in names if name in rows)
    kept = rows.filter(pl.col("span").is_null() | key.is_first_distinct())
    repeated = rows.height - kept.height
    if repeated:
        contents.skip(files[0], "all files", f"{repeated:,} spans occur again", repeated)
    return kept


def _may_repeat(ids: pl.Series) -> bool:
    """Return whether an id may occur twice; hashes show that several times as fast as texts."""
    hashes = ids.drop_nulls().hash()
    return hashes.n_unique() < len(hashes)


def _origin(rows: pl.DataFrame, known: set[int]) -> int:
    """Return the nanosecond at which the recording begins, a whole microsecond."""
    first: int = rows.select(pl.min_horizontal(pl.col("start", "end").min())).item()
    return min(known) if len(known) == 1 and min(known) <= first else first // 1000 * 1000


class ImportedPart:
    """The rows of an imported recording in memory.

    Args:
        rows: The columns of `ROWS` and `SPINE`, in order of `sequence`.
    """

    def __init__(self, rows: pl.DataFrame) -> None:
        self._spine = rows.select(*SPINE)
        self._tables = {
            name: _table(rows.select("sequence", *_FIELDS[name]).filter(rows["event"] == name))
            for name in rows["event"].unique().sort()
        }
        self.tables = {
            name: TableFacts(
                rows=table.height,
                units={"duration": "s", "start": "s"} if "duration" in table.columns else {},
                json=tuple(each for each in ("attributes", "labels") if each in table.columns),
            )
            for name, table in self._tables.items()
        }

    def spine(self) -> pl.LazyFrame:
        """Return the spine."""
        return self._spine.lazy()

    def schema(self, name: str) -> pl.Schema:
        """Return the columns of `table` with their types."""
        return self._tables[name].schema

    def table(self, name: str) -> pl.LazyFrame:
        """Return the table of an event."""
        return self._tables[name].lazy()

    def frame(self, name: str, columns: Sequence[str] | None = None) -> pl.LazyFrame:
        """Return the table of an event with the columns of `Recording.frame`, or some of them."""
        if len(self._tables) == 1:  # the table has the rows of the spine, so no join is needed
            rows = self._spine.select(STAMPS).with_columns(self._tables[name])
            return stamped(rows.lazy(), self.spine(), columns)
        return stamped(self.table(name), self.spine(), columns)


def _table(rows: pl.DataFrame) -> pl.DataFrame:
    """Return the fields of an event without the optional ones that are empty."""
    return rows.drop(name for name in _OPTIONAL if name in rows and not rows[name].count())


def _with_parents(rows: pl.DataFrame, *, nested: bool) -> pl.DataFrame:
    """Return the rows with `parent`, `cause`, `process`, `client` and the final event names."""
    is_call = pl.col("event") == CALL
    calls = rows.filter(is_call) if (rows["event"] != CALL).any() else rows
    if not nested and not _may_enclose(calls):
        nothing = pl.Series(dtype=pl.Int64).clear(len(rows))
        return rows.with_columns(
            event=pl.col("event").replace(CALL, REQUEST)
            if len(calls) < len(rows)
            else pl.lit(REQUEST),
            client=pl.coalesce("client", "service") if rows["client"].count() else "service",
            parent=nothing,
            cause=nothing,
            process=pl.Series(dtype=pl.String).clear(len(rows)),
        )
    if nested:
        parents = _parents_by_span(calls)
    else:
        parents = calls.select("sequence", parent=parents_by_time(calls))
    rows = rows.with_columns(_by_sequence(parents.drop_nulls(), len(rows)))
    outermost = is_call & pl.col("parent").is_null()
    clients = (
        rows.select("event", "parent", "correlation_id", "client", "service")
        .filter(outermost & pl.col("correlation_id").is_not_null())
        .select("correlation_id", entry=pl.coalesce("client", "service"))
        .unique("correlation_id", keep="last", maintain_order=True)
    )
    traces = rows.select("correlation_id")  # a join of whole rows would copy every column
    entry = traces.join(clients, on="correlation_id", how="left", maintain_order="left")["entry"]
    return rows.with_columns(
        _by_sequence(_causes(rows), len(rows)),
        event=pl.when(outermost).then(pl.lit(REQUEST)).otherwise("event"),
        client=pl.when(is_call).then(pl.coalesce("client", entry, "service")),
        process=pl.lit(None, pl.String),
    )


def _by_sequence(pairs: pl.DataFrame, height: int) -> pl.Series:
    """Return a column with the second values of pairs in the rows `sequence`, and else null."""
    values = pairs.to_series(1)
    return values.clear(height).scatter(pairs["sequence"], values)


def _may_enclose(calls: pl.DataFrame) -> bool:
    """Return whether different services may share a correlation id, which few access logs have."""
    if (
        all(calls[name].min() == calls[name].max() for name in ("service", "kind"))
        and not calls["client"].count()
    ):
        return False
    return _may_repeat(calls["correlation_id"])


def _parents_by_span(calls: pl.DataFrame) -> pl.DataFrame:
    spans = calls.select("correlation_id", "span", parent="sequence").drop_nulls("span")
    if _may_repeat(spans["span"]):
        spans = spans.unique(["correlation_id", "span"], keep="last")
    return (
        calls.select("sequence", "correlation_id", "parent_span")
        .drop_nulls("parent_span")
        .join(
            spans,
            left_on=["correlation_id", "parent_span"],
            right_on=["correlation_id", "span"],
            nulls_equal=True,
        )
        .filter(pl.col("sequence") != pl.col("parent"))
        .select("sequence", "parent")
    )


def _causes(rows: pl.DataFrame) -> pl.DataFrame:
    """Return the `cause` of calls: the last call that ended inside, else the linked call."""
    inside = (
        rows.select("sequence", "parent")
        .filter(pl.col("sequence") < pl.col("parent"))
        .group_by(sequence="parent")
        .agg(cause=pl.col("sequence").max())
    )
    if not rows["linked_span"].count():
        return inside
    spans = rows.select("span", cause="sequence").drop_nulls().unique("span", keep="last")
    linked = (
        rows.select("sequence", "linked_span")
        .drop_nulls()
        .join(spans, left_on="linked_span", right_on="span")
        .filter(pl.col("cause") < pl.col("sequence"))
        .select("sequence", "cause")
    )
    return pl.concat([inside, linked]).unique("sequence", keep="first", maintain_order=True)
