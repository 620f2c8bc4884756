"""Reads a dataframe as requests or as time series."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import Any, Final

import polars as pl

from foundation_lab.analytics.arguments import group_columns, require_columns
from foundation_lab.analytics.display import about_of
from foundation_lab.analytics.explore import subjects
from foundation_lab.analytics.explore.frame_source import event_logs, layout, request_logs
from foundation_lab.analytics.explore.frame_source.suggestions import marks_of_log, suggested_call
from foundation_lab.analytics.explore.frame_source.text_numbers import with_numbers
from foundation_lab.analytics.explore.frame_source.time_choice import (
    TimeChoice,
    choose_time,
    may_be_data,
)
from foundation_lab.analytics.explore.frame_source.time_values import parse_times
from foundation_lab.analytics.explore.query import SERIES, STREAM, Query, Scope
from foundation_lab.analytics.explore.subjects import Label, Subject
from foundation_lab.analytics.explore.user_call import literal
from foundation_lab.analytics.frames import Timed, as_polars, holds_seconds
from foundation_lab.analytics.named_series.frame_series import keys_of
from foundation_lab.analytics.named_series.table import measures_in, values_in
from foundation_lab.analytics.subjects import (
    are_named_series,
    are_samples,
    note_on_overdue,
    refuse_several,
    require_calls,
)
from foundation_lab.analytics.unparsed_columns import cautions_on_columns
from foundation_lab.clock import clock_in
from foundation_lab.formatting import count_text, joined
from foundation_lab.presentation.prose import Note, code, sentence
from foundation_lab.presentation.values import NUMBER, SECONDS, Formatter
from foundation_lab.recording import dataframes
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.schema import SAMPLE
from foundation_lab.recording.work.kinds import OBSERVED, REQUESTS, kind_of_rows, without_outcomes
from foundation_lab.tables.roles.columns import percentile_columns
from foundation_lab.tables.roles.failure_marks import needed_for
from foundation_lab.tables.roles.time_columns import holds_instants

_FAILED: Final = "__failed"
_SAVED_INDEX: Final = ("Unnamed: 0", "")
"""What pandas and polars call the row numbers that `to_csv` writes by default."""


def read_frame(data: Any, query: Query) -> tuple[Query, Scope, list[Subject]]:
    """Return the query as it applies to a dataframe, its scope and its subjects."""
    frame = data
    if isinstance(data, Recording):
        frame = dataframes.with_facts_of(data, data.frame(SAMPLE))
    require_calls(frame)
    refuse_several(frame)
    rows = as_polars(frame)[0]
    if rows.is_empty():
        raise ValueError("The dataframe has no rows to analyse.")
    layout.require_split_columns(rows)
    reader = _Reader(frame, query, given=rows, rows=rows)
    if isinstance(data, Recording):
        reader.cautions += layout.cautions_on_imported_summary(data.facts, query)
    try:
        return query, *reader.read()
    except ValueError as error:
        if type(error) is ValueError and (advice := reader.advice()):
            raise ValueError(f"{error}\n{advice}") from None
        raise


@dataclass
class _Reader:
    """Cleans the `given` rows step by step, and collects what the user must know about that.

    Attributes:
        frame: The user's dataframe.
        query: The arguments of the analysis.
        given: The dataframe in polars.
        rows: The rows after the steps so far.
        time: The time column, if there is a usable one.
        latency: The latencies, if the query declares a request log.
        notes: Clauses for the footer.
        cautions: Caveats.
    """

    frame: Any
    query: Query
    given: pl.DataFrame
    rows: pl.DataFrame
    time: TimeChoice | None = None
    latency: request_logs.Latency | None = None
    notes: list[str] = field(default_factory=list)
    cautions: list[str] = field(default_factory=list)

    @property
    def is_work(self) -> bool:
        """Whether each row is a request or other work item, rather than a sample."""
        names, query = self.given.columns, self.query
        has_outcomes = bool(query.column) and "outcome" in names
        return query.is_request_log or "duration" in names or has_outcomes

    @property
    def is_recorded(self) -> bool:
        """Whether the rows come from a recording, so that they need no cleaning."""
        return {"sequence", "time"} <= set(self.given.columns)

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
        if self.is_recorded or self.query.failed is not None:
            return None
        if call := self._suggested_call():
            return f"To analyse this dataframe as a request log, use {code(call)}"
        if self.is_work or self.query.column or not self.time or self.time.name not in self.rows:
            return None
        recipe = event_logs.duration_recipe(self.rows, self.time.name, self.query.call)
        return recipe and f"If this is an event log, convert it to durations first:\n{recipe}"

    # -- Cleaning ----------------------------------------------------------------------------------

    def _clean(self) -> None:
        if self.query.is_request_log:
            self._select_requests()
        self._choose_time()
        self._parse_numbers()
        if not self.is_recorded:
            self._drop_totals()
        if self.query.is_request_log:
            self._read_latency()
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
        if (
            not time
            or self.needs_times
            or self.query.is_request_log
            or not may_be_data(self.rows, time)
        ):
            self.time = time
        elif self.query.call.analysis == "correlations" or not (self.is_work or self.query.column):
            remedy = f"if it is the time column, pass {code(f'time={literal(time.name)}')}"
            self.cautions.append(Note(f"{code(time.name)} was analysed as data", remedy))

    def _select_requests(self) -> None:
        if names := percentile_columns(self.rows.columns):
            raise ValueError(
                f'kind="requests" requires one row per request, but the column {names[0]!r} '
                "indicates that these rows are summaries. Omit kind= and failed=."
            )
        rows = request_logs.flattened(self.rows)
        if self.query.failed is not None:
            with_nested = rows.with_columns(self.given)
            failed = request_logs.failures_in(with_nested, self.frame, self.query.failed)
            rows = rows.with_columns(failed.alias(_FAILED))
        self.cautions += request_logs.cautions_on_dropped_load(rows)
        self.rows, self.notes = request_logs.only_requests(rows)
        if self.rows.is_empty():
            raise ValueError(
                "The dataframe contains no HTTP or gRPC requests. Filter the rows to one metric."
            )

    def _parse_numbers(self) -> None:
        query = self.query
        needed = [query.column or "duration"]
        if query.is_request_log:  # a latency may have units, which `_read_latency` handles
            latencies = [query.column] if query.column else request_logs.latency_columns(self.rows)
            needed = [name for name in latencies if name in self.rows]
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

    def _read_latency(self) -> None:
        latency = request_logs.latency_of(self.rows, self.frame, self.query)
        self.latency, self.rows = latency, self.rows.with_columns(duration=latency.values)
        self.notes += latency.notes
        self.cautions += [
            *latency.cautions,
            *filter(None, [request_logs.roles_in(self.given)[0].remark]),
        ]

    def _parse_times(self, time: TimeChoice) -> None:
        """Parse the time column, and drop the rows that have no time."""
        query, name = self.query, time.name
        keeps_scale = time.is_stated and not query.is_request_log
        try:
            times, cautions = parse_times(self.rows, name, query.call, keeps_scale=keeps_scale)
        except ValueError as error:
            if self.needs_times:
                raise
            self._ignore_time(name, str(error))
            return
        has_data = pl.any_horizontal(pl.exclude(_FAILED).is_not_null())  # blank lines do not count
        lost = self.rows.filter(times.is_null()).filter(has_data)[name]
        if len(lost):
            example = f", such as {code(str(lost.drop_nulls()[0])[:40])}" if lost.count() else ""
            rows = f"{count_text(len(lost), 'row')} with no valid time in {code(name)}{example}"
            if not (self.needs_times or time.is_stated or query.is_request_log):
                self._ignore_time(name, f"drop the {rows}")
                return
            times = self._with_undated_requests(times, rows, are_empty=not lost.count())
        if about_of(self.frame) is None and dataframes.backdrop_of(self.frame) is None:
            self.cautions += cautions
        columns = [times]
        has_starts = "start" in self.rows.columns and self.rows["start"].count()
        if self.is_work and query.time == name == "time" and has_starts:
            starts = parse_times(self.rows, "start", query.call, keeps_scale=keeps_scale)
            columns.append(starts.values)
        are_same = all(each.equals(self.rows[each.name], check_dtypes=True) for each in columns)
        if times.null_count() or not are_same:
            self.rows = self.rows.with_columns(columns).drop_nulls(name)

    def _with_undated_requests(self, times: pl.Series, lost: str, *, are_empty: bool) -> pl.Series:
        """Keep the rows without a time in a latency distribution, or else report them as `lost`.

        An empty ``closed_at`` often marks the slowest requests, and percentiles need no times.
        """
        names = ["duration"] if self.latency else request_logs.latency_columns(self.rows)
        names = [name for name in names if self.latency or self.query.column in {None, name}]
        if names and are_empty and self.query.call.ignores_order and not self.needs_times:
            is_kept = times.is_null() & self.rows[names[0]].is_not_null()
            if is_kept.any():
                self.cautions.append(f"found {lost}, and counted those that have a latency")
                nearby = times.fill_null(strategy="forward").fill_null(strategy="backward")
                return nearby.zip_with(is_kept, times)
        self.cautions.append(f"excluded {lost}")
        return times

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
        if self.latency or time is None or time.name == "time" or "time" not in self.rows.columns:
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
        if self.latency is None:
            column = self.query.column or "duration"
            rows = timed.with_numbers(frame, "column", column).rows
            is_seconds = holds_seconds(as_polars(frame)[0], frame, column)
        else:
            column, is_seconds = "duration", self.latency.is_seconds
            rows = self._as_requests(timed.rows, self.latency)
        rows = rows.drop({timed.name} - {"time", "start", column, *self.query.groups})
        rows = request_logs.with_standard_successes(rows)
        if self.latency or column in request_logs.latency_columns(rows):
            self._note_missing_latencies(
                rows, column, self.latency.columns[0] if self.latency else column
            )
        kind = kind_of_rows(rows) or REQUESTS
        if kind in OBSERVED:
            rows = without_outcomes(rows)
        label = Label(
            key=(),
            noun=kind.noun,
            quantity=kind.quantity if column == "duration" else column,
            unit=SECONDS if is_seconds else NUMBER,
            has_outcomes="outcome" in rows.columns and kind not in OBSERVED,
        )
        groups = group_columns(rows, self.query.groups)
        # Nested calls share a client, so they can only be told apart by service. In an access log,
        # `client` is an address rather than a workload.
        are_nested = "parent" in rows.columns and kind == REQUESTS and rows["parent"].count()
        is_log = self.latency is not None and "duration" not in self.given.columns
        candidates = [STREAM, "service" if are_nested or is_log else kind.group, "service"]
        naming = next((name for name in candidates if name in rows and rows[name].count()), None)
        if naming not in groups and (naming or not groups):
            names = pl.col(naming).cast(pl.String) if naming else pl.lit(None, pl.String)
            rows, groups = rows.with_columns(stream=names.fill_null(kind.name)), [STREAM, *groups]
        rows = rows if has_starts else rows.with_columns(start="time")
        return tuple(groups), subjects.of_rows(rows, column, groups, label)

    def _as_requests(self, rows: pl.DataFrame, latency: request_logs.Latency) -> pl.DataFrame:
        """Return one row per request, with an `outcome` if failures were declared."""
        if (
            self.time
            and latency.is_seconds
            and (repeats := request_logs.repeated_samples(rows)).any()
        ):
            rows, count = rows.filter(~repeats), count_text(int(repeats.sum()), "row")
            self.notes.append(f"excludes {count} of JMeter sub-samples and transaction totals")
        # These columns would trivially explain the latency and errors that are derived from them.
        roles = request_logs.roles_in(rows)[1]
        used = {*latency.columns, *(roles.get(role, "") for role in ("outcome", "success"))}
        if _FAILED in rows.columns:
            used |= {self.query.failed} if isinstance(self.query.failed, str) else set()
            if unknown := rows[_FAILED].null_count():
                statement = (
                    f"counted {count_text(unknown, 'row')} with a null `failed` as successful"
                )
                self.cautions.append(Note(statement, "fill the nulls to choose their outcome"))
            else:
                self._note_missing_statuses(rows)
            outcome = pl.when(_FAILED).then(pl.lit("error")).otherwise(pl.lit("ok"))
            rows = rows.with_columns(outcome=outcome)
        return rows.drop(used - {"time", "duration", "outcome", *self.query.groups}, strict=False)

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
        for name in request_logs.latency_columns(timed.rows):
            if column in {None, name}:
                self._note_missing_latencies(timed.rows.select(name), name, name)
        # Only the groups of one column share a unit. In a long frame, `by` says that they do.
        if not (self.query.groups and values["subject"].is_null().all()):
            measures = values["measure"].unique(maintain_order=True).to_list()
            latencies = request_logs.latency_columns(self.rows) if self._suggested_call() else []
            leading = next(name for name in (*latencies, *measures) if name in measures)
            values = values.filter(measure=leading)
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
            if query.failed is not None:
                return []
            if "outcome" in self.rows.columns:
                return self._on_uncounted_failures()
            advice = "pass `failed=`, or add an `outcome` column with 'ok' or 'error'"
            call = self._suggested_call()
            return [Note("failures are unknown", f"use {code(call)}" if call else advice)]
        cautions = cautions_on_columns(self.rows, None, are_all_used=not query.column)
        cautions += layout.cautions_on_summary(self.rows, query, has_times=self.time is not None)
        cautions += [] if query.column else layout.cautions_on_header(self.given)
        if call := self._suggested_call():
            statement = "this looks like a request log, but was analysed as time series"
            cautions.insert(0, Note(statement, f"use {code(call)}"))
        return cautions

    def _on_uncounted_failures(self) -> list[str]:
        """Return a caution if other columns contradict the successes in `outcome`."""
        if self.is_recorded:  # the recording has this caution, and knows what the user declared
            return []
        rows = request_logs.with_standard_successes(self.rows)
        successes = rows.filter(pl.col("outcome").cast(pl.String) == "ok")
        marks, count = needed_for(marks_of_log(rows, self.query.call), successes)
        if not count:
            return []
        names, call = joined([code(mark.name) for mark in marks]), self._suggested_call()
        statement = f"counted {count_text(count, 'row')} as successful despite a failure in {names}"
        return [Note(statement, f"use {code(call)}" if call else "pass `failed=`")]

    def _note_missing_statuses(self, rows: pl.DataFrame) -> None:
        """Flag the successes without a status; in pandas, ``NaN >= 500`` is false, and not null."""
        failed = self.query.failed
        if isinstance(failed, str | pl.Expr):
            return
        source = getattr(failed, "name", None)  # a mask keeps the name of its only column
        columns = rows.select(source) if source in rows.columns else rows
        for mark in marks_of_log(columns, self.query.call, guesses=True)[:1]:
            gaps = mark._replace(bad=mark.bad & {None}).of(rows) & ~rows[_FAILED]
            if mark.is_status and gaps.any():
                count, call = count_text(int(gaps.sum()), "row"), self._suggested_call()
                statement = f"counted {count} with no {code(mark.name)} as successful"
                remedy = f"use {code(call)}" if call else "include them in `failed=`"
                self.cautions.append(Note(statement, f"if they got no response, {remedy}"))

    def _note_missing_latencies(self, rows: pl.DataFrame, column: str, name: str) -> None:
        """Flag the rows that have no latency although they did not fail. They may be timeouts."""
        given = self.given.get_column(name, default=None)
        if given is None or self.is_recorded or about_of(self.frame) is not None:
            return
        if not (given.dtype.is_numeric() or given.dtype == pl.Duration):
            return  # text that is no number, and a missing end time, have cautions of their own
        if "outcome" in rows.columns:
            rows = rows.filter(pl.col("outcome").cast(pl.String) == "ok")
        # `rows` also has nulls in place of negative values, which were reported already.
        gaps = (
            each.to_physical().cast(pl.Float64).fill_nan(None) for each in (given, rows[column])
        )
        if count := min(each.null_count() for each in gaps):
            statement = f"latency excludes {count_text(count, 'row')} with no value in {code(name)}"
            remedy = 'if they timed out, count them with `kind="requests"` and `failed=`'
            self.cautions.append(Note(statement, remedy))

    def _suggested_call(self) -> str | None:
        if self.is_recorded or not all(map(dataframes.is_frame, self.query.call.frames)):
            return None
        return suggested_call(self.given, self.query, self.time.name if self.time else None)
