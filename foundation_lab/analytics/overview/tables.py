"""The tables of an overview."""

from __future__ import annotations

import math
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.analytics.objectives.verdicts import label_of
from foundation_lab.analytics.overview.facts import peak_of
from foundation_lab.analytics.overview.kinds import KINDS, RESOURCE, STREAM, noun_of
from foundation_lab.analytics.verdicts.run_verdicts import shown_verdicts
from foundation_lab.charts.drawing.incidents import period_text
from foundation_lab.documents.blocks import Section
from foundation_lab.documents.cells import Cell, Changed, Phrase, Remarked, Strong, Worded
from foundation_lab.documents.table import Column, Table
from foundation_lab.prose import code, plain
from foundation_lab.units.formatting import first_few
from foundation_lab.units.values import (
    COUNT,
    MISSING,
    NUMBER,
    SECONDS,
    SHARE,
    TEXT,
    TIME,
    is_number,
)

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.analytics.overview.limits import TrackLimit
    from foundation_lab.analytics.overview.runs import ShownRun, ShownRuns
    from foundation_lab.analytics.overview.tracks import Track
    from foundation_lab.charts.drawing.incidents import Span
    from foundation_lab.units.values import Formatter

DETAILS: Final = "Peaks, failures and resources"

_MARKS: Final = {True: "✓", False: "✗"}

_MOST_IN_REPORT: Final = 200
"""The rows of a table that a report displays. Its workbook has all."""

_MOST_LISTED: Final = 6
"""The errors or periods in a cell. An application can give each failure its own text."""


def of_streams(runs: ShownRuns) -> Table:
    """Return the metrics of each stream, and the share that met each of its latency limits."""
    pairs = runs.rows(STREAM)
    columns = {column.name: column for column in _totals(runs, STREAM)}
    failed, in_flight = columns.pop("failed"), columns.pop("in_flight")
    # Seven columns fit a phone, and the error rate stands for the failures.
    count, error_rate, *others = columns.values()
    every = [count, replace(failed, is_displayed=False), error_rate, in_flight, *others]
    shares, notes = [_in_time(*pair) for pair in pairs], []
    if any(shares):
        every.append(Column("succeeded", shares, TEXT, is_displayed=False))
        texts = (
            code(track.name) + f" in {code(run.label)}" * runs.are_several + f" {share}"
            for (run, track), share in zip(pairs, shares, strict=True)
            if share
        )
        notes.append(f"share of all work that succeeded in time: {'; '.join(texts)}")
    title = "Selected period" if runs.is_excerpt else "Whole run"
    return replace(_of_tracks(runs, STREAM, every, "overview"), title=title, notes=notes)


def other_objectives(runs: ShownRuns) -> Table:
    """Return the objectives whose values are in no other table."""
    owners, names, observed, verdicts, notes = [], [], [], [], []
    for run in runs.every:
        shown = [limit.verdict for track in run.tracks for limit in _in_cells(track)]
        verdicts_of_run, on_values = shown_verdicts(run.verdicts)
        notes += on_values
        for verdict in verdicts_of_run:
            if verdict not in shown:
                owners.append(run)
                names.append(Phrase(plain(label_of(verdict, run.scope.write.clock))))
                observed.append(verdict.cell)
                verdicts.append(verdict.verdict if verdict.met else Strong(verdict.verdict))
    columns = [Column("observed", observed, NUMBER), Column("verdict", verdicts, TEXT)]
    table = _table(runs, owners, Column("objective", names, TEXT), columns, "overview objectives")
    return replace(table, notes=[*table.notes, *dict.fromkeys(notes)])


def details(runs: ShownRuns) -> list[Section]:
    """Return the exact peaks and the failures of the streams, and the tables of all else."""
    tables = {
        "Peaks and failures": _peaks(runs),
        **{KINDS[kind].title: _components(runs, kind) for kind in KINDS if kind != STREAM},
        "Processes": _processes(runs),
    }
    return [Section(title, [table]) for title, table in tables.items() if len(table)]


def _table(
    runs: ShownRuns,
    owners: Sequence[ShownRun],
    names: Column,
    columns: Sequence[Column],
    sheet: str,
) -> Table:
    """Return a table that names the run of each row, if there are several."""
    labels = [str(run.label) for run in owners]
    heading = "setting" if runs.is_sweep else "run"
    of_runs = Column("run", labels, TEXT, heading, is_displayed=runs.are_several)
    write = [run.scope.write for run in owners]
    table = Table([names, of_runs, *columns], write, name=sheet)
    return table.head(_MOST_IN_REPORT) if runs.for_report else table


def _of_tracks(runs: ShownRuns, kind: str, columns: Sequence[Column], sheet: str) -> Table:
    pairs = runs.rows(kind)
    names = Column(kind, [track.name for _, track in pairs], TEXT, noun_of(kind))
    return _table(runs, [run for run, _ in pairs], names, columns, sheet)


# -- Totals ----------------------------------------------------------------------------------------


_UNKNOWN: Final = Worded(None, "unknown")
"""A count that the data cannot give. A dash might be read as zero."""


@dataclass(frozen=True)
class _Harm(Cell):
    """An error rate above zero, or a value beyond its limit."""

    value: float

    def text(self, write: Formatter, unit: str) -> str:
        return Changed("", write.value(self.value, unit), tone="bad", is_strong=True)

    def parts(self) -> dict[str, Any]:
        return {"": self.value}


@dataclass(frozen=True)
class _Range(Cell):
    """The lowest and the highest value of a level. A workbook has them in columns of their own."""

    low: float
    high: float

    def text(self, write: Formatter, unit: str) -> str:
        return MISSING if self.low == math.inf else write.bounds(self.low, self.high, unit)

    def parts(self) -> dict[str, Any]:
        return {}


@dataclass(frozen=True)
class _Periods(Cell):
    """The times at which something held."""

    spans: Sequence[Span]

    def text(self, write: Formatter, unit: str) -> str:  # noqa: ARG002
        texts = [period_text(start, end, write) for start, end in self.spans]
        return Phrase(first_few(texts, _MOST_LISTED) if texts else "never")

    def parts(self) -> dict[str, Any]:
        first, last = (self.spans[0][0], self.spans[-1][1]) if self.spans else (None, None)
        return {"start": first, "end": last}


def _totals(runs: ShownRuns, kind: str) -> list[Column]:
    """Return a column for each figure. One that applies to none of the rows is not displayed."""
    columns, pairs = [], runs.rows(kind)
    for name, (heading, unit) in KINDS[kind].columns.items():
        if name in KINDS[kind].levels:
            columns += _of_level([track for _, track in pairs], name, heading, unit)
            continue
        cells = [_total(run, track, name, unit) for run, track in pairs]
        applies = any(name not in track.inapplicable for _, track in pairs)
        columns.append(Column(name, cells, unit, heading, is_displayed=applies))
    return columns


def _of_level(tracks: Sequence[Track], name: str, heading: str, unit: str) -> list[Column]:
    """Return the range of a level and, if it ever changed, its mean."""
    lows, means, highs = (
        [track.totals[f"{figure}_{name}"] for track in tracks] for figure in ("min", "mean", "max")
    )
    has_changed = any(low < high for low, high in zip(lows, highs, strict=True))
    return [
        Column(name, list(map(_Range, lows, highs)), unit, heading),
        Column(f"mean_{name}", means, unit, f"mean {heading}", is_displayed=has_changed),
        Column(f"min_{name}", lows, unit, is_displayed=False),
        Column(f"max_{name}", highs, unit, is_displayed=False),
    ]


def _total(run: ShownRun, track: Track, name: str, unit: str) -> object:
    """Return a figure with its limits, such as ``1.2 s ✗ ≤ 1 s``."""
    if name in track.inapplicable:
        return None
    value = track.totals[name]
    if name == "open_periods" and value is not None:
        return _Periods(value)
    if name == "in_flight" and math.isnan(value):
        return _UNKNOWN
    limits = [limit for limit in _in_cells(track) if limit.metric == name]
    if not limits:
        return _Harm(value) if name == "error_rate" and is_number(value) and value else value
    remarks = (f" {_MARKS[each.verdict.met]} {each.text(unit, run.scope.write)}" for each in limits)
    is_missed = not all(each.verdict.met for each in limits)
    return Remarked(_Harm(value) if is_missed else value, "".join(remarks), is_strong=is_missed)


def _in_cells(track: Track) -> list[TrackLimit]:
    kind = KINDS[track.kind]
    shown = {name: track.totals[name] for name in kind.columns if name not in kind.levels}
    return [limit for limit in track.limits if limit.is_about(shown)]


def _in_time(run: ShownRun, track: Track) -> str:
    write = run.scope.write
    shares = (
        f"{write.value(limit.in_time, SHARE)} within {write.value(limit.at_most, SECONDS)}"
        for limit in track.limits
        if limit.in_time is not None
    )
    return Phrase(", ".join(dict.fromkeys(shares)))


def _components(runs: ShownRuns, kind: str) -> Table:
    sheet = f"overview {KINDS[kind].title.lower()}"
    notes = list(KINDS[kind].notes)
    if runs.is_sweep:
        notes.insert(0, "counts are sums over the seeds, ranges span them, and the rest are means")
    if kind == RESOURCE:
        notes += _on_resources(runs)
    return replace(_of_tracks(runs, kind, _totals(runs, kind), sheet), notes=notes)


def _on_resources(runs: ShownRuns) -> Iterator[str]:
    totals = [track.totals for _, track in runs.rows(RESOURCE)]
    kinds = {each["kind"] for each in totals}
    if any(each["min_capacity"] == 0 for each in totals):
        yield "capacity is 0 while a service is down or scaled to zero"
    if "consumers" in kinds:
        yield "a message that is delayed or awaits redelivery is in flight, but is not queued"
    if "store" in kinds:
        yield "a store's wait, queue and requests are those of its gets"


def _processes(runs: ShownRuns) -> Table:
    """Return the plain counts of each process function; a dash if one is unknown."""
    rows = [(run, name, counts) for run in runs.every for name, counts in run.processes.items()]
    names = Column("process", [name for _, name, _ in rows], TEXT)
    columns = [
        Column(key, [counts[key] for _, _, counts in rows], COUNT, heading)
        for key, heading in {"exceptions": "exceptions", "timer_wins": "timed-out waits"}.items()
    ]
    table = _table(runs, [run for run, _, _ in rows], names, columns, "overview processes")
    note = "`timer_wins` counts the timed-out waits, such as `request | env.timeout(1)`"
    return replace(table, notes=[note])


# -- Peaks -----------------------------------------------------------------------------------------


@dataclass(frozen=True)
class _Peak(Cell):
    """The highest value, and its window or its instant."""

    value: float
    start: float
    end: float | None = None

    def text(self, write: Formatter, unit: str) -> str:
        value = write.value(self.value, unit)
        if self.end is None:
            return Phrase(f"{value} at {write.time(self.start)}")
        return Phrase(f"{value} in {write.span(self.start, self.end)}")

    def parts(self) -> dict[str, Any]:
        return {"": self.value}


def _peaks(runs: ShownRuns) -> Table:
    pairs, decimals = runs.rows(STREAM), runs.windows.decimals
    write = [replace(run.scope.write, decimals=decimals) for run, _ in pairs]
    failures = [_failures(track, own) for (_, track), own in zip(pairs, write, strict=True)]
    highest = [_highest_p99(*pair) for pair in pairs]
    fullest = [_most_in_flight(track) for _, track in pairs]
    columns = [
        Column("highest p99", highest, SECONDS),
        Column("most in flight", fullest, COUNT),
        Column("failures", failures, TEXT),
        Column("highest p99 from", _starts(highest), TIME, is_displayed=False),
        Column("most in flight at", _starts(fullest), TIME, is_displayed=False),
    ]
    notes = []
    if any(failures):
        notes = ["errors are those that callers saw, wherever they began"]
        notes.append("failures are dated by their end, and unfinished work by its start")
    return replace(_of_tracks(runs, STREAM, columns, "overview peaks"), write=write, notes=notes)


def _starts(peaks: Sequence[object]) -> list[float | None]:
    """Return the times of some peaks, for which a workbook needs a column with another unit."""
    return [peak.start if isinstance(peak, _Peak) else None for peak in peaks]


def _highest_p99(run: ShownRun, track: Track) -> _Peak | None:
    peak = peak_of(run, track)
    return peak and _Peak(peak.value, peak.start, peak.end)


def _most_in_flight(track: Track) -> Cell | int:
    if track.details is None or track.details.peak is None:
        return _UNKNOWN
    most, time = track.details.peak
    return _Peak(most, time) if most else 0


def _failures(track: Track, write: Formatter) -> str | None:
    if track.details is None or not track.details.failures:
        return None
    by_count = sorted(track.details.failures, key=lambda each: (-each.total, each.error))
    texts = [
        f"{total:,} {error} ({period_text(first, last, write)})"
        for error, total, first, last in by_count
    ]
    return Phrase(first_few(texts, _MOST_LISTED))
