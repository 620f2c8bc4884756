"""Reads a dataframe as a log, as work with the columns of a run, or as time series."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import Any, Final

import polars as pl

from foundation_lab._interface.literals import literal
from foundation_lab.analytics.calls.periods import examine_periods
from foundation_lab.analytics.inputs.arguments import group_columns, require_columns
from foundation_lab.analytics.inputs.frames import Timed, as_polars, holds_seconds
from foundation_lab.analytics.inputs.rows import (
    are_named_series,
    are_samples,
    note_on_overdue,
    received_by_services,
    require_calls,
)
from foundation_lab.analytics.inputs.unparsed_columns import cautions_on_columns
from foundation_lab.analytics.results.captions import about_of
from foundation_lab.analytics.series.frame_series import keys_of
from foundation_lab.analytics.series.table import measures_in, values_in
from foundation_lab.analytics.toolkit import subjects
from foundation_lab.analytics.toolkit.frame_source import event_logs, layout, logs
from foundation_lab.analytics.toolkit.frame_source.outcomes import (
    declared_outcomes,
    on_uncounted_failures,
    with_standard_successes,
)
from foundation_lab.analytics.toolkit.frame_source.text_numbers import with_numbers
from foundation_lab.analytics.toolkit.frame_source.time_choice import (
    TimeChoice,
    choose_time,
    may_be_data,
)
from foundation_lab.analytics.toolkit.frame_source.time_values import parse_times
from foundation_lab.analytics.toolkit.query import SERIES, STREAM, Query, Scope
from foundation_lab.analytics.toolkit.subjects import Label, Subject
from foundation_lab.analytics.utilisation.reading import period_of
from foundation_lab.errors import warn
from foundation_lab.prose import Note, code, sentence
from foundation_lab.recording.events import Events
from foundation_lab.recording.frames import dataframes
from foundation_lab.recording.inputs.frame_logs import is_of_a_run
from foundation_lab.recording.manifest.schema import SAMPLE
from foundation_lab.recording.missing_data.unknown_outcomes import (
    has_placeholders,
    lacks_outcomes,
    without_old_mark,
)
from foundation_lab.recording.reprs import cautions_on_run
from foundation_lab.recording.work import checks
from foundation_lab.recording.work.kinds import OBSERVED, REQUESTS, kind_of_rows, without_outcomes
from foundation_lab.tables.frame_table import AmbiguousDates
from foundation_lab.tables.roles.log_columns import LogColumns
from foundation_lab.tables.roles.time_columns import holds_instants
from foundation_lab.units.clock import clock_in
from foundation_lab.units.formatting import count_text
from foundation_lab.units.values import NUMBER, SECONDS, Formatter

_SAVED_INDEX: Final = ("Unnamed: 0", "")
"""What pandas and polars call the row numbers that `to_csv` writes by default."""

_UNKNOWN_FAILURES: Final = Note(
    "failures are unknown", "pass `failed=`, or add an `outcome` column with 'ok' or 'error'"
)


def read_frame(data: Any, query: Query) -> tuple[Scope, list[Subject]]:
    """Return the scope and the subjects of a dataframe."""
    frame = data
    if isinstance(data, Events):
        frame = dataframes.with_facts_of(data, data.frame(SAMPLE))
    require_calls(frame)
    given = as_polars(frame)[0]
    if (rows := without_old_mark(frame, given)) is not given:
        frame = dataframes.with_facts_of(frame, rows)
    if rows.is_empty():
        raise ValueError("The dataframe has no rows to analyse.")
    layout.require_split_columns(rows)
    query = _as_series_if_resampled(frame, rows, query)
    outcomes, doubts = declared_outcomes(rows, frame, query.failed)
    declared = rows if outcomes is None else rows.with_columns(outcomes)
    logs.refuse_weights(declared, query)
    if logs.is_log(declared, query):
        return _of_log(logs.imported(rows, query, outcomes), query, doubts)
    reader = _Reader(frame, query, given=rows, rows=declared, doubts=doubts)
    if isinstance(data, Events):
        reader.cautions += layout.cautions_on_imported_summary(data.facts, query)
    try:
        return reader.read()
    except ValueError as error:
        if type(error) is ValueError and (advice := reader.advice()):
            raise ValueError(f"{error}\n{advice}") from None
        raise


def _as_series_if_resampled(frame: Any, rows: pl.DataFrame, query: Query) -> Query:
    """Keep a `duration` that was averaged over periods from being read as that of requests."""
    if "duration" not in rows.columns or query.kind is not None or query.is_request_log:
        return query
    are_periods, doubt = examine_periods(frame)
    if doubt:
        warn(f'{doubt}, pass kind="series".')
    return replace(query, kind="series") if are_periods else query


def _of_log(log: logs.Log, query: Query, doubts: list[str]) -> tuple[Scope, list[Subject]]:
    """Return the scope and the subjects that the log's file would have."""
    run, rows = log.run, log.requests
    if has_placeholders(run.facts) or lacks_outcomes(rows):
        doubts = [_UNKNOWN_FAILURES, *doubts]
    elif query.failed is None:  # `error` also has the statuses that count as successes
        doubts = on_uncounted_failures(rows.drop("error"))
    label = Label(
        key=(),
        noun=REQUESTS.noun,
        unit=SECONDS if log.has_unit else NUMBER,
        has_outcomes=not doubts,
    )
    cautions = doubts
    if not log.has_unit:  # otherwise the import reports them
        cautions = [*doubts, *_on_missing_latencies(rows)]
    rows, keys = _with_streams(rows, query, log.naming, REQUESTS.name)
    scope = Scope(
        keys,
        period_of(run),
        Formatter(run.clock),
        has_times=log.has_times,
        cautions=(*cautions, *log.cautions, *cautions_on_run(run.facts)),
        notes=tuple(
            f"the figures leave out {count_text(run.counts[name], noun)}"
            for name, noun in checks.NOUNS.items()
            if name in run.counts
        ),
    )
    return scope, subjects.of_rows(rows, "duration", keys, label, may_lack_outcomes=True)


def _with_streams(
    rows: pl.DataFrame, query: Query, naming: str | None, default: str
) -> tuple[pl.DataFrame, tuple[str, ...]]:
    """Return the rows and their key columns. The column `naming` has the names of the streams."""
    groups = tuple(group_columns(rows, query.groups))
    if naming in groups or (groups and naming is None):
        return rows, groups
    names = pl.col(naming).cast(pl.String) if naming else pl.lit(None, pl.String)
    return rows.with_columns(stream=names.fill_null(default)), (STREAM, *groups)


def _on_missing_latencies(rows: pl.DataFrame) -> list[str]:
    """Flag the rows that have no latency although they did not fail. They may be timeouts."""
    if "outcome" in rows.columns and rows["outcome"].count():
        rows = rows.filter(pl.col("outcome").cast(pl.String) == "ok")
    if not (count := rows["duration"].cast(pl.Float64).fill_nan(None).null_count()):
        return []
    statement = f"latency excludes {count_text(count, 'row')} with no duration"
    return [Note(statement, "if they timed out, count them with `failed=`")]


@dataclass
class _Reader:
    """Cleans the `given` rows step by step, and collects what the user must know about that.

    Attributes:
        frame: The user's dataframe.
        query: The arguments of the analysis.
        given: The dataframe in polars.
        rows: The rows after the steps so far.
        time: The time column, if there is a usable one.
        notes: Clauses for the footer.
        cautions: Caveats.
        doubts: The caveats that leave the error rate unknown.
    """

    frame: Any
    query: Query
    given: pl.DataFrame
    rows: pl.DataFrame
    time: TimeChoice | None = None
    notes: list[str] = field(default_factory=list)
    cautions: list[str] = field(default_factory=list)
    doubts: list[str] = field(default_factory=list)

    @property
    def is_work(self) -> bool:
        """Whether each row is a request or other work item, rather than a sample."""
        names, query = self.given.columns, self.query
        has_outcomes = bool(query.column) and "outcome" in names
        is_implied = "duration" in names or has_outcomes
        return query.is_request_log or (is_implied and query.kind != "series")

    @property
    def is_recorded(self) -> bool:
        """Whether the rows come from a recording, so that they need no cleaning."""
        return is_of_a_run(self.given)

    @property
    def needs_times(self) -> bool:
        """Whether the analysis or its arguments require a time column."""
        query = self.query
        has_interval = query.start is not None or query.end is not None
        can_do_without = query.call.ignores_order or query.call.analysis == "correlations"
        return has_interval or query.time != "time" or not can_do_without

    def read(self) -> tuple[Scope, list[Subject]]:
        """Return the scope and the subjects."""
        self._clean()
        query, rows = self.query, self.rows
        is_default = self.time is None or (query.time == "time" and self.time.is_stated)
        has_starts = self.is_work and is_default and "start" in rows.columns
        if self.time is None:
            rows = rows.with_columns(time=pl.int_range(pl.len()))
        # Only the user's own object knows its index, its recording and the units of a result.
        frame = self.frame if rows is self.given else dataframes.with_facts_of(self.frame, rows)
        name = self.time.name if self.time else "time"
        timed: Timed[Any] = Timed.of(frame, name, also=["start"] * has_starts).in_time_order()
        peers: tuple[str, ...] = ()
        if self.is_work:
            keys, found = self._work_in(timed, frame, has_starts=has_starts)
        else:
            keys, (found, peers) = (SERIES,), self._series_in(timed, frame)

        starts = timed.rows["start" if has_starts else "time"].fill_null(timed.rows["time"])
        period = float(starts.to_numpy().min()), float(starts.to_numpy().max())
        start = timed.origin or dataframes.start_of(self.frame)
        clock = clock_in(timed.about.shown_unit, start, period[1])
        scope = Scope(
            keys,
            period,
            Formatter(clock, timed.about.in_model_time),
            has_times=self.time is not None,
            origin=timed.origin,
            cautions=(*note_on_overdue(self.frame), *self._cautions_on_kind(), *self.cautions),
            notes=tuple(self.notes),
            peers=peers,
        )
        return scope, found

    def advice(self) -> str | None:
        """Return what to try after an error, if the kind of dataframe is recognisable."""
        if header := layout.cautions_on_header(self.given):
            return sentence(header[0])
        are_series = not (self.is_recorded or self.is_work or self.query.column)
        has_labels = self.rows.select(pl.col(pl.String, pl.Categorical)).width > 0
        return event_logs.TO_DURATIONS if are_series and has_labels and self.time else None

    # -- Cleaning ----------------------------------------------------------------------------------

    def _clean(self) -> None:
        self._choose_time()
        self._parse_numbers()
        if not self.is_recorded:
            self._drop_totals()
        if self.time:
            require_columns(self.rows, "time", [self.time.name])
            if not (self.is_recorded and self.rows[self.time.name].dtype.is_numeric()):
                self._parse_times(self.time)
        if not self.is_recorded:
            self._drop_other_times()
            self._protect_measured_time()
        if self.time and not self.time.is_stated:
            self.notes.append(f"times are from {code(self.time.name)}")

    def _choose_time(self) -> None:
        time = choose_time(self.rows, self.frame, self.query)
        if not time or self.needs_times or not may_be_data(self.rows, time):
            self.time = time
        elif self.query.call.analysis == "correlations" or not (self.is_work or self.query.column):
            remedy = f"if it is the time column, pass {code(f'time={literal(time.name)}')}"
            self.cautions.append(Note(f"{code(time.name)} was analysed as data", remedy))

    def _parse_numbers(self) -> None:
        query = self.query
        needed = [query.column or "duration"]
        are_all_used = query.call.analysis == "correlations" or not (self.is_work or query.column)
        taken = {*query.groups, self.time and self.time.name}
        others = [name for name in self.rows.columns if name not in taken]
        self.rows, cautions = with_numbers(self.rows, needed, others if are_all_used else ())
        self.cautions += cautions
        if not (are_all_used or self.is_work):  # other measurements must not become labels
            self.rows = with_numbers(self.rows, (), others)[0]

    def _drop_totals(self) -> None:
        totals, cautions = layout.find_totals(self.rows, self.query.groups)
        self.cautions += cautions
        if totals:
            self.rows = self.rows.filter(~pl.int_range(pl.len()).is_in(totals))

    def _parse_times(self, time: TimeChoice) -> None:
        """Parse the time column, and drop the rows that have no time."""
        query, name = self.query, time.name
        try:
            times, cautions = parse_times(self.rows, name, query.call, keeps_scale=time.is_stated)
        except ValueError as error:
            is_ambiguous = isinstance(error, AmbiguousDates)  # these are times, so lags need them
            if self.needs_times or (is_ambiguous and not query.call.ignores_order):
                raise
            self._ignore_time(name, str(error))
            return
        has_data = pl.any_horizontal(pl.all().is_not_null())  # blank lines do not count
        lost = self.rows.filter(times.is_null()).filter(has_data)[name]
        if len(lost):
            example = f", such as {code(str(lost.drop_nulls()[0])[:40])}" if lost.count() else ""
            rows = f"{count_text(len(lost), 'row')} with no valid time in {code(name)}{example}"
            if not (self.needs_times or time.is_stated):
                self._ignore_time(name, f"drop the {rows}")
                return
            latency = LogColumns.of(self.rows).roles.get("duration")
            if lost.count() or self.needs_times or latency is None:
                self.cautions.append(f"excluded {rows}")
            else:
                # An empty ``closed_at`` often marks the slowest rows, and percentiles need no time.
                self.cautions.append(f"found {rows}, and counted those that have a latency")
                nearby = times.fill_null(strategy="forward").fill_null(strategy="backward")
                times = nearby.zip_with(self.rows[latency].is_not_null(), times)
        if about_of(self.frame) is None and dataframes.backdrop_of(self.frame) is None:
            self.cautions += cautions
        columns = [times]
        has_starts = "start" in self.rows.columns and self.rows["start"].count()
        if self.is_work and query.time == name == "time" and has_starts:
            starts = parse_times(self.rows, "start", query.call, keeps_scale=time.is_stated)
            columns.append(starts.values)
        are_same = all(each.equals(self.rows[each.name], check_dtypes=True) for each in columns)
        if times.null_count() or not are_same:
            self.rows = self.rows.with_columns(columns).drop_nulls(name)

    def _ignore_time(self, name: str, remedy: str) -> None:
        """Continue without times, for an analysis that is still right without them."""
        if self.is_work or self.rows[name].dtype.is_numeric():
            self.cautions.append(Note(f"{code(name)} could not be used as the time", remedy))
        self.rows, self.time = self.rows.drop({name} - {*self.query.groups}), None

    def _drop_other_times(self) -> None:
        """Drop further timestamps and row numbers, which would be analysed as measurements."""
        query, rows = self.query, self.rows
        index = dataframes.index_columns(self.frame) if rows is not self.given else []
        kept = {query.column, *query.groups, "duration", self.time and self.time.name}
        kept |= {"start"} if self.is_work else set()
        unwanted = [
            column.name
            for column in rows
            if column.dtype.is_numeric() and column.name not in kept and rows.width > 1
            if column.name in {*index, *_SAVED_INDEX} or holds_instants(column)
        ]
        self.rows = rows.drop(unwanted) if unwanted else rows

    def _protect_measured_time(self) -> None:
        """Rename a measurement called `time`, which `Timed` would overwrite with the clock."""
        query, time = self.query, self.time
        if time is None or time.name == "time" or "time" not in self.rows.columns:
            return
        if query.column == "time":
            self.query = replace(query, column="time_")
        if query.column == "time" or not time.is_stated:
            self.rows = self.rows.rename({"time": "time_"})

    # -- Subjects ----------------------------------------------------------------------------------

    def _work_in(
        self, timed: Timed[Any], frame: Any, *, has_starts: bool
    ) -> tuple[tuple[str, ...], list[Subject]]:
        """Return the key columns and subjects for a dataframe of requests or other work."""
        column = self.query.column or "duration"
        rows = timed.with_numbers(frame, "column", column).rows
        # The parts of a recorded duration have its unit.
        is_part = self.is_recorded and column in {"wait", "hold"} and "duration" in rows.columns
        is_seconds = holds_seconds(as_polars(frame)[0], frame, "duration" if is_part else column)
        rows = rows.drop({timed.name} - {"time", "start", column, *self.query.groups})
        rows = with_standard_successes(rows)
        is_from_user = not self.is_recorded and about_of(self.frame) is None
        # Text that is no number has a caution of its own.
        if column == "duration" and is_from_user and self.given.schema[column] != pl.String:
            self.cautions += _on_missing_latencies(rows)
        kind = kind_of_rows(rows) or REQUESTS
        if kind in OBSERVED:
            rows = without_outcomes(rows)
        if "outcome" not in rows.columns:
            self.doubts.append(_UNKNOWN_FAILURES)
        elif self.query.failed is None and not self.is_recorded:  # a run has this caution itself
            declared = with_standard_successes(self.rows)
            # A success may have an `error`, such as a 404, so that alone leaves the rate known.
            self.doubts += on_uncounted_failures(declared.drop("error", strict=False))
            self.cautions += [] if self.doubts else on_uncounted_failures(declared)
        label = Label(
            key=(),
            noun=kind.noun,
            quantity=kind.quantity if column == "duration" else column,
            unit=SECONDS if is_seconds else NUMBER,
            has_outcomes=not (self.doubts or kind in OBSERVED),
        )
        # Nested calls share a client, so they can only be told apart by service.
        are_nested = "parent" in rows.columns and kind == REQUESTS and rows["parent"].count()
        candidates = [STREAM, "service" if are_nested else kind.group, "service"]
        naming = next((name for name in candidates if name in rows and rows[name].count()), None)
        is_by_service = are_nested and naming == "service" and "operation" not in self.query.groups
        rows = received_by_services(rows, [*self.query.groups, *["service"] * bool(is_by_service)])
        rows, keys = _with_streams(rows, self.query, naming, kind.name)
        rows = rows if has_starts else rows.with_columns(start="time")
        found = subjects.of_rows(rows, column, keys, label, may_lack_outcomes=True)
        if label.has_outcomes and not any(each.label.has_outcomes for each in found):
            self.doubts.append(_UNKNOWN_FAILURES)
        return keys, found

    def _series_in(self, timed: Timed[Any], frame: Any) -> tuple[list[Subject], tuple[str, ...]]:
        """Return the series, and the names of those that the headline compares."""
        column, keys = self.query.column, group_columns(timed.rows, self.query.groups) or None
        is_table = are_named_series(timed.rows) or (are_samples(timed.rows) and column is None)
        if keys is None and not is_table:
            keys = self._keys(timed, measures_in(timed, frame, column, []))
        values = values_in(timed, frame, column, keys)
        found = [
            subject
            for (name, unit), rows in values.group_by(SERIES, "unit", maintain_order=True)
            for subject in subjects.of_rows(
                rows.with_columns(start="time"), "value", (), Label((name,), "", "", str(unit))
            )
        ]
        if is_table:
            return found, ()
        # Only the groups of one column share a unit. In a long frame, `by` says that they do.
        if not (self.query.groups and values["subject"].is_null().all()):
            values = values.filter(measure=values["measure"].first())
        return found, tuple(values[SERIES].unique(maintain_order=True))

    def _keys(self, timed: Timed[Any], measures: list[str]) -> list[str]:
        """Return the text columns that separate the series, if the user has named none."""
        # Percentiles do not depend on times, so recognising a time column must not split them.
        is_recognised = self.time is not None and not self.time.is_stated
        if is_recognised and self.query.call.describes_distribution and measures != ["value"]:
            return []
        keys = keys_of(timed.rows, measures)
        event_logs.require_long_series(timed.rows, keys)
        self.cautions += event_logs.cautions_on_keys(timed.rows, keys)
        return keys

    # -- Cautions ----------------------------------------------------------------------------------

    def _cautions_on_kind(self) -> list[str]:
        """Return cautions if the rows may be something other than they were read as."""
        query = self.query
        if self.is_work:
            return self.doubts
        cautions = cautions_on_columns(self.rows, are_all_used=not query.column)
        cautions += layout.cautions_on_summary(self.rows, query, has_times=self.time is not None)
        cautions += [] if query.column else layout.cautions_on_header(self.given)
        return cautions
