"""Collects the per-run summaries of an analysis, and assembles its result."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final, Generic, NamedTuple, TypeVar

import polars as pl

from foundation_lab.analytics.stats.decision import Conclusion
from foundation_lab.analytics.streams.unfinished import Unfinished
from foundation_lab.analytics.toolkit.result import Analysis, Curve, PlotData
from foundation_lab.analytics.toolkit.wording import unfinished as wording
from foundation_lab.analytics.toolkit.wording.phrases import (
    column_label,
    metric_label,
    with_variant,
)
from foundation_lab.analytics.toolkit.wording.scope import context_of_survey, scope_notes
from foundation_lab.documents.card import Card
from foundation_lab.documents.cells import Cell, Worded
from foundation_lab.documents.table import Column, Table
from foundation_lab.prose import sentence
from foundation_lab.recording.frames.dataframes import backdrop_of_runs
from foundation_lab.recording.work.kinds import DURATIONS
from foundation_lab.stream_metrics.open_figures import bound_columns, without_open
from foundation_lab.units.values import COUNT, NUMBER, TEXT, TIME, Formatter

if TYPE_CHECKING:
    from foundation_lab.analytics.toolkit.query import Query, Scope
    from foundation_lab.analytics.toolkit.subjects import Label
    from foundation_lab.charts.names import NameStyles

Summary = TypeVar("Summary")
Part = TypeVar("Part")

ROW_UNIT: Final = "row unit"
"""A placeholder unit for columns whose metric varies from row to row; see `Row.unit`."""

MOST_ROWS: Final = 20
"""The maximum number of rows to display. The dataframe always contains all of them."""

_OF_METRICS: Final = {"metric", "related_metric"}
"""The columns whose values are the identifiers of metrics, which a table shows as words."""

_DTYPES: Final = {TEXT: pl.String, COUNT: pl.Int64}


@dataclass(frozen=True, eq=False)
class Variant(Generic[Summary]):
    """One run, one entry in a dict of runs, or one setting of a sweep.

    Attributes:
        index: The variant's row in `Survey.settings`.
        name: The key or setting, such as ``concurrency=4``. Empty if this is the only variant.
        phrase: The name as a sentence opener, such as "with `concurrency=4`".
        scope: The scope of the first replication.
        replicates: The summary for each seed.
        seeds: For a sweep, those seeds.
        ceilings: For a sweep, the latency that a timeout allows each client.
    """

    index: int
    name: str
    phrase: str
    scope: Scope
    replicates: Sequence[Summary]
    seeds: Sequence[int] = ()
    ceilings: Mapping[str, float] = field(default_factory=dict)

    @cached_property
    def unfinished(self) -> dict[Label, Unfinished]:
        """The unfinished work of each stream, pooled across seeds."""
        seeds: dict[Label, list[Unfinished]] = {}
        for label, work in self.scope.unfinished:
            seeds.setdefault(label, []).append(work)
        return {label: Unfinished.pooled(own) for label, own in seeds.items()}


class Row(NamedTuple):
    """A row of a result: its subject, its `values` by column, and the `unit` of its metric.

    A value that is `Worded` is a number in the frame, and words in the table.
    """

    variant: Variant[Any]
    label: Label
    values: Mapping[str, Any]
    unit: str

    @property
    def is_copy(self) -> bool:
        """Whether it is about a queue that only repeats the journeys of a client."""
        return self.label in self.variant.scope.copies

    def text(self, name: str, unit: str | None = None) -> str:
        """Return a value or its bounds in words, by default in the unit of the row."""
        return self.variant.scope.write.value(self.values.get(name), unit or self.unit)


class Excerpt(NamedTuple):
    """The positions of the rows to display from a long table, and a phrase that describes them."""

    places: Sequence[int]
    description: str


@dataclass(frozen=True)
class Survey(Generic[Summary]):
    """The summaries of all runs in an analysis.

    Attributes:
        query: The arguments of the analysis.
        variants: The runs, grouped by setting.
        settings: The columns that identify a variant, such as `run`. Empty for a single variant.
        is_sweep: Whether the runs come from a sweep.
        cautions: Caveats about missing or broken runs.
        system: The name of the model or the log.
        length: Words such as ``100 s simulated``, if all of a single simulation was examined.
        names: The colours of a single run's streams. Several runs are told apart by colour instead.
    """

    query: Query
    variants: Sequence[Variant[Summary]]
    settings: pl.DataFrame
    is_sweep: bool = False
    cautions: Sequence[str] = ()
    system: str = ""
    length: str = ""
    names: NameStyles | None = None

    @property
    def leftovers(self) -> list[wording.Leftover]:
        """The unfinished work of each stream in each variant."""
        return [
            wording.Leftover(label.name, label.noun, work, variant.phrase)
            for variant in self.variants
            for label, work in variant.unfinished.items()
        ]

    def mapped(self, examine: Callable[[Summary], Part]) -> Survey[Part]:
        """Return the survey with a new summary of each run, computed from the present one."""
        variants: list[Any] = [
            replace(one, replicates=list(map(examine, one.replicates)))  # type: ignore[arg-type]
            for one in self.variants
        ]
        return replace(self, variants=variants)  # type: ignore[return-value]

    def by_subject(
        self, parts: Callable[[Summary], Mapping[Label, Part]]
    ) -> Iterator[tuple[Variant[Summary], Label, list[Part]]]:
        """Yield each subject of each variant, with its data from every seed that contains it."""
        for variant in self.variants:
            found: dict[Label, list[Part]] = {}
            for replicate in variant.replicates:
                for label, part in parts(replicate).items():
                    found.setdefault(label, []).append(part)
            yield from ((variant, label, own) for label, own in found.items())

    def result(
        self,
        analysis: str,
        headline: str,
        columns: Mapping[str, str],
        rows: Sequence[Row],
        *,
        outcome: Conclusion | None = None,
        footer: Sequence[str] = (),
        cautions: Sequence[str] = (),
        findings: Sequence[str] = (),
        curves: Sequence[Curve] = (),
        excerpt: Excerpt | None = None,
    ) -> Analysis:
        """Build a result, adding the survey's settings, keys, scope and caveats.

        `columns` maps each non-key column to its unit. `rows` and `curves` must be ordered by
        importance, unless an `excerpt` chooses the rows to display. `findings` precede the
        table. Pass all text as clauses, not as full sentences.
        """
        if any(variant.scope.omits_stuck_work for variant in self.variants):
            headline += " (excluding stuck work)"
            outcome = Conclusion.UNDECIDED if outcome is Conclusion.NOT_FOUND else outcome
        shown = [row for row in rows if not row.is_copy]
        if len(shown) < len(rows):
            excerpt = _without_copies(rows, excerpt)
            rows = [*shown, *(row for row in rows if row.is_copy)]
            hidden = {(row.label.name, row.variant.name) for row in rows[len(shown) :]}
            curves = [
                one for one in curves if (one.subject or one.panel, one.variant) not in hidden
            ]
        frame = self._frame(columns, rows)
        ends, units = [], dict(columns)
        for name, unit in columns.items():
            for column in bound_columns(name, _values(name, rows), _DTYPES.get(unit, pl.Float64)):
                ends.append(column)
                units[column.name] = unit
        notes, caveats = self._on_unfinished_work()
        footer = [*scope_notes(self), *footer, *notes]
        table = self._table(analysis, frame, columns, rows).head(MOST_ROWS)
        if excerpt and len(excerpt.places) < len(rows):
            table = replace(table, excerpt=excerpt.places, selection=excerpt.description)
        cautions = [*self.cautions, *self._cautions_of_variants(), *caveats, *cautions]
        advisories = [text for variant in self.variants for text in variant.scope.advisories]
        plot = self._plot_data(analysis, units, shown, curves)
        return Analysis(
            frame.hstack(ends),
            None if outcome is None else outcome.value,
            _card=Card(
                sentence(headline),
                table,
                footer,
                tuple(dict.fromkeys(cautions)),
                findings=findings,
                advisories=advisories,
                context=context_of_survey(self, (row.label.name for row in rows)),
            ),
            _plot=plot,
        )

    def _on_unfinished_work(self) -> tuple[list[str], list[str]]:
        """Return the footer notes and the caveats on unfinished work."""
        streams, scopes = self.leftovers, [variant.scope for variant in self.variants]
        notes, cautions = wording.on_stragglers(streams), wording.on_cut_off_work(streams)
        if not any(scope.omits_stuck_work for scope in scopes):
            cautions = [*wording.on_stuck_work(streams), *cautions]
        has_late_tail = any(one.work.has_late_tail for one in streams)
        if any(scope.omits_late_work for scope in scopes):
            excluded = wording.on_late_work(streams, is_included=False)
            if has_late_tail:
                return notes, [*cautions, *excluded]
            return [*notes, *excluded], cautions
        if has_late_tail:
            return [*notes, *wording.on_late_work(streams, is_included=True)], cautions
        return notes, cautions

    def _plot_data(
        self,
        analysis: str,
        columns: Mapping[str, str],
        rows: Sequence[Row],
        curves: Sequence[Curve],
    ) -> PlotData:
        backdrops = {variant.name: variant.scope.backdrop for variant in self.variants}
        scope = replace(self.variants[0].scope, backdrop=backdrop_of_runs(backdrops))
        units = {row.unit for row in rows}
        shared = units.pop() if len(units) == 1 else NUMBER
        return PlotData(
            analysis,
            scope,
            curves,
            variants=[variant.name for variant in self.variants],
            names=[", ".join(filter(None, [row.label.name, row.variant.name])) for row in rows],
            units=[row.unit for row in rows],
            quantity=_shared_quantity(rows),
            columns=[(name, shared if own == ROW_UNIT else own) for name, own in columns.items()],
            colours=None if self.names is None else _with_parts(self.names.of_streams, rows),
        )

    def _cautions_of_variants(self) -> Iterator[str]:
        for variant in self.variants:
            yield from (with_variant(variant.phrase, text) for text in variant.scope.cautions)
        # A doubt concerns the model rather than a setting, so the first variant speaks for all.
        doubts: dict[str, str] = {}
        for variant in self.variants:
            for name, doubt in variant.scope.doubts:
                doubts.setdefault(name, doubt)
        yield from doubts.values()

    def _frame(self, columns: Mapping[str, str], rows: Sequence[Row]) -> pl.DataFrame:
        scope = self.variants[0].scope
        places = pl.Series([row.variant.index for row in rows], dtype=pl.UInt32)
        keys = [setting[places] for setting in self.settings]
        for place, name in enumerate(scope.keys):
            values = [row.label.key[place] for row in rows]
            keys.append(pl.Series(name, values, None if rows else pl.String, strict=False))
        frame = pl.DataFrame([_column(name, unit, rows, scope) for name, unit in columns.items()])
        if "related" in columns:  # the text says 502, but the frame keeps the key's own form
            labels = (row.label for row in rows if not row.label.title)
            stored = {label.name: " ".join(map(str, label.key)) for label in labels}
            frame = frame.with_columns(pl.col("related").replace(stored))
        for key in reversed(keys):
            name = key.name
            while name in frame.columns:  # a parameter may also be named `error_rate`
                name += "_"
            frame.insert_column(0, key.alias(name))
        return frame

    def _table(
        self, name: str, frame: pl.DataFrame, columns: Mapping[str, str], rows: Sequence[Row]
    ) -> Table:
        """Return the frame with its units, and with the bounds of the figures that it lacks."""
        keys = frame.drop(list(columns)).columns
        settings, groups = keys[: self.settings.width], keys[self.settings.width :]
        shown = [Column(setting, frame[setting], TEXT) for setting in settings]
        for place, group in enumerate(groups):
            shown.append(Column(group, [_key(row.label.key[place]) for row in rows], TEXT))
        by_row = [row.unit for row in rows]
        # A table of metrics keeps its layout even if all of its rows happen to share a unit.
        is_uniform = len(set(by_row)) == 1 and "metric" not in columns
        of_rows = by_row[0] if is_uniform else by_row
        for column, unit in columns.items():
            values = [row.values.get(column) for row in rows]
            if frame[column].dtype == pl.Datetime:
                values = list(map(_Dated, values, frame[column]))
            elif column in _OF_METRICS:
                values = [each and Worded(each, metric_label(each)) for each in values]
            units = of_rows if unit == ROW_UNIT else unit
            shown.append(Column(column, values, units, column_label(column)))
        writers = [row.variant.scope.write for row in rows] or self.variants[0].scope.write
        return Table(shown, writers, name=name.replace("_", " "))


def _without_copies(rows: Sequence[Row], excerpt: Excerpt | None) -> Excerpt | None:
    """Return the rows to display once the copies are last, or ``None`` for just the first ones."""
    kept = [place for place, row in enumerate(rows) if not row.is_copy]
    chosen = set(kept if excerpt is None else excerpt.places)
    places = [new for new, old in enumerate(kept) if old in chosen]
    if excerpt is None and len(kept) > MOST_ROWS:
        return None
    if excerpt is None or len(places) == len(kept):
        return Excerpt(places, "without a queue that has the same figures")
    return excerpt._replace(places=places)


def _with_parts(colours: Mapping[str, str], rows: Sequence[Row]) -> dict[str, str]:
    """Return the colours of streams, which their parts share."""
    parts = (row.label for row in rows if row.label.title and row.label.key[0] in colours)
    return {**colours, **{label.name: colours[label.key[0]] for label in parts}}


def _values(name: str, rows: Sequence[Row]) -> list[Any]:
    cells = (row.values.get(name) for row in rows)
    return [each.value if isinstance(each, Worded) else each for each in cells]


def _column(name: str, unit: str, rows: Sequence[Row], scope: Scope) -> pl.Series:
    """Build one column of the result, converting times to dates if the input had dates."""
    values = without_open(_values(name, rows))
    column = pl.Series(name, values, _DTYPES.get(unit, pl.Float64))
    column = column.fill_nan(None) if column.dtype.is_float() else column
    if unit != TIME or scope.origin is None:
        return column
    dates = []
    for row, seconds in zip(rows, column, strict=True):
        origin = row.variant.scope.origin or scope.origin
        origin = origin.astimezone(UTC) if origin.tzinfo else origin
        dates.append(None if seconds is None else origin + timedelta(seconds=seconds))
    return pl.Series(name, dates, pl.Series([scope.origin]).dtype)


@dataclass(frozen=True)
class _Dated(Cell):
    """A time that is displayed on the clock of its run, and that a workbook has as a date."""

    seconds: float | None
    date: datetime | None

    def text(self, write: Formatter, unit: str) -> str:
        return write.value(self.seconds, unit)

    def parts(self) -> dict[str, Any]:
        return {"": self.date}


def _key(value: Any) -> Any:
    """Return a group key as it is shown; see `key_text`."""
    return int(value) if isinstance(value, float) and value.is_integer() else value


def _shared_quantity(rows: Sequence[Row]) -> str:
    """Return what the rows measure; a SimPy model mixes lifetimes with other durations."""
    quantities = list(dict.fromkeys(row.label.quantity for row in rows))
    if quantities[1:] and set(quantities) <= set(DURATIONS):
        return "duration"
    return quantities[0] if quantities else ""
