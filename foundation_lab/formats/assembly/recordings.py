"""Conversion of imported calls, log records and samples of metrics to a recording."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

import msgspec
import polars as pl

from foundation_lab.errors import InvalidFile
from foundation_lab.formats.agents.services import with_agents
from foundation_lab.formats.assembly import ordering
from foundation_lab.formats.assembly.consistency import check_nesting, check_times
from foundation_lab.formats.assembly.description import totals
from foundation_lab.formats.assembly.linking import linked
from foundation_lab.formats.assembly.named_events import table_of_event
from foundation_lab.formats.contents import Contents, name_of
from foundation_lab.formats.non_requests import IN_FLIGHT, without_outdated
from foundation_lab.formats.sampling import sample_rate, stated_rates
from foundation_lab.formats.schema import CALL, LOG, MODEL_CALL, REQUEST, SAMPLE
from foundation_lab.formats.selection import TimesAreDates
from foundation_lab.recording.calls.clock_outliers import clock_outliers_of
from foundation_lab.recording.manifest.schema import DOES_NOT_FIT, Facts, TableFacts
from foundation_lab.recording.missing_data.unknown_outcomes import HAS_FAILED
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.storage.dtypes import SPINE
from foundation_lab.recording.storage.parts import FramePart, Part
from foundation_lab.recording.work import checks
from foundation_lab.units.clock import iso

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

_OF_CALLS = (
    "service", "client", "kind", "operation", "outcome", "error", "attempt", "start", "duration",
    "parent", "attributes", "sent",
)  # fmt: skip
_CONNECTIONS: Final = (checks.UPGRADED, checks.TCP)
_OF_CONNECTIONS = ("service", "operation", "outcome", "error", "duration", "lifetime", "attributes")
_FIELDS: Final = {
    REQUEST: _OF_CALLS,
    CALL: _OF_CALLS,
    LOG: ("service", "logger", "level", "message", "error", "attributes"),
    MODEL_CALL: (
        "service_id", "agent_id", "model", "outcome", "reason", "prompt_tokens",
        "completion_tokens", "cost", "duration", "caller", "attempt",
    ),
    SAMPLE: ("metric", "labels", "value", "alias", "stale", "stale_after"),
    **dict.fromkeys(checks.NOUNS, ("service", "check", "outcome", "error", "duration")),
    **dict.fromkeys(_CONNECTIONS, _OF_CONNECTIONS),
    IN_FLIGHT: ("service", "operation", "parent"),
}  # fmt: skip
_OPTIONAL: Final = ("operation", "attempt", "attributes", "sent", "alias", "stale", "stale_after")
"""Fields that a table has only if one of its rows has a value."""

_DURATION: Final = pl.col("duration")
_UNTIMED: Final = (_DURATION.is_null() & ~HAS_FAILED).sum() * (_DURATION.count() > 0)
"""The successes without a duration. If no request has one, there is no latency to be wrong."""


class RowTotals(msgspec.Struct):
    """What the assembly found out about all rows.

    Attributes:
        origin: The nanosecond at which the recording begins.
        until: The last time, in seconds from the origin.
        repeated: The number of spans that were delivered again, and were left out.
        rates: See `stated_rates`.
    """

    origin: int
    until: float
    repeated: int
    rates: Counter[float]


def recording_of(files: Sequence[Path], contents: Contents) -> Recording:
    """Return a recording in memory of what was found in files.

    If the times count from 1970, the recording begins with the first row, and `Facts.start` is the
    wall-clock time of its beginning. The first file gives the name.

    Raises:
        InvalidFile: There are no rows, or only some of the files have dates.
    """
    check_times(files[0], contents)
    rows = ordering.joined([*contents.take_frames(), contents.take_samples()])
    selection = contents.selection
    if selection.is_period:
        rows = selection.of_period(rows, selection.traces_outside(rows.lazy()))
    rows = without_outdated(rows)
    found = len(rows)
    require_rows(files, contents, found)
    rows = ordering.distinct(rows)
    rates, origin = stated_rates(rows), origin_of(ordering.first_time(rows), contents)
    repeated, rows = found - len(rows), with_agents(rows)
    ordering.sort(rows)
    rows = completed(files[0], rows, origin, contents)
    tally = RowTotals(origin, rows["time"][-1], repeated, rates)
    return described([imported_part(rows)], files, contents, tally)


def require_rows(files: Sequence[Path], contents: Contents, rows: int) -> None:
    """Raise `InvalidFile` if there are no rows, or if their times cannot be compared."""
    selection = contents.selection
    if selection.is_period and contents.dated == {not selection.has_dates}:
        if not selection.has_dates:
            raise TimesAreDates(f"{files[0]}: the times are dates")
        remedy = "Specify start and end in seconds."
        raise InvalidFile(f"{files[0]}: the timestamps have no dates. {remedy}")
    if not rows:
        sample = f" in a sample of {selection.sample_rate:g}" if selection.sample_rate < 1 else ""
        nothing = f"{files[0]}: no calls, log records or samples{sample} {selection.period_text()}"
        problems = contents.skipped[:5] or (nothing.rstrip(), *contents.notes[1:])
        raise InvalidFile("\n".join(problems))
    if len(contents.dated) > 1:
        raise InvalidFile(
            f"{', '.join(map(str, files))}: only some of these files have dates, so they cannot "
            "share a timeline. Import them separately."
        )


def origin_of(first: int, contents: Contents) -> int:
    """Return the nanosecond at which a recording begins whose first row begins at `first`."""
    if True not in contents.dated:
        return 0
    known = contents.origins
    return min(known) if len(known) == 1 and min(known) <= first else first // 1000 * 1000


def completed(path: Path, rows: pl.DataFrame, origin: int, contents: Contents) -> pl.DataFrame:
    """Return sorted rows of whole traces with the columns of a recording; doubts name the path."""
    nested = True in contents.nested
    rows = linked(ordering.numbered(rows, origin), nested=nested)
    if nested and not contents.is_export:
        check_nesting(path, rows, contents)
    return rows


def described(
    parts: list[Part],
    files: Sequence[Path],
    contents: Contents,
    tally: RowTotals,
    keep_alive: object = None,
) -> Recording:
    """Return the recording of finished parts, with the notes on what was understood."""
    if tally.repeated:
        again = f"{tally.repeated:,} spans are duplicates"
        contents.skip(files[0], "all files", again, tally.repeated, is_record=False)
    contents.report_missing_pages()
    rate = sample_rate(files[0], tally.rates, contents)
    if contents.selection.is_period:
        contents.note(files[0], f"only the traces that began {contents.selection.period_text()}")
    facts = Facts(
        name=name_of(files[0]),
        start=iso(tally.origin) if True in contents.dated else None,
        until=tally.until,
        files=tuple(map(str, files)),
        unread=contents.skipped,
        notes=tuple(contents.notes),
        sample_rate=rate,
        keep_fields=contents.attributes.keep,
    )
    recording = Recording(parts, facts, keep_alive=keep_alive)
    if not contents.is_export and (outliers := clock_outliers_of(recording)):
        remedy = "if a clock was wrong, select that period with start and end"
        contents.doubt(files[0], f"{outliers.text(recording)}; {remedy}")
    doubts = (f"{DOES_NOT_FIT} {doubt}" for doubt in contents.doubts)
    notes = (*doubts, *totals(recording), *contents.notes, *contents.attributes.notes)
    recording.facts = contents.with_gaps(
        msgspec.structs.replace(facts, notes=notes),
        in_flight=_count(recording, IN_FLIGHT, pl.col("parent").null_count()),
        untimed=_count(recording, REQUEST, _UNTIMED),
    )
    return recording


def _count(recording: Recording, event: str, number: pl.Expr) -> int:
    if event not in recording.counts:
        return 0
    return int(recording.lazy_table(event).select(number).collect(engine="streaming").item())


def imported_part(rows: pl.DataFrame) -> FramePart:
    """Return rows with the columns of `ROWS` and `SPINE`, in order of `sequence`, as a part."""
    tables, facts = {}, {}
    for name in rows["event"].unique().sort():
        fields = _FIELDS.get(name, ("attributes",))
        own = rows.select("sequence", *fields).filter(rows["event"] == name)
        if name in _CONNECTIONS:  # the service of such work names its stream
            own = own.with_columns(service=pl.lit(name), target="service")
        build = _table if name in _FIELDS else table_of_event
        tables[name], facts[name] = build(own)
    return FramePart(rows.select(*SPINE), tables, facts)


def _table(rows: pl.DataFrame) -> tuple[pl.DataFrame, TableFacts]:
    """Return the fields of an event without the optional ones that are empty, and their facts."""
    table = rows.drop(name for name in _OPTIONAL if name in rows and not rows[name].count())
    units = {"duration": "s", "start": "s"} if "duration" in table.columns else {}
    facts = TableFacts(
        rows=table.height,
        units=units | {"lifetime": "s"} if "lifetime" in table.columns else units,
        json=tuple(each for each in ("attributes", "labels") if each in table.columns),
    )
    return table, facts
