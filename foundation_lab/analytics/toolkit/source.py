"""The input to an analysis: one run or dataframe, with the user's filters applied."""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.inputs.arguments import group_columns, require_numbers
from foundation_lab.analytics.inputs.calendar_windows import Calendar, first_end_of
from foundation_lab.analytics.inputs.frames import as_polars, time_column
from foundation_lab.analytics.inputs.rows import require_calls, unmixed
from foundation_lab.analytics.series.event_series import (
    event_series,
    find_field,
    refers_to_events,
)
from foundation_lab.analytics.series.frame_series import values_of_columns
from foundation_lab.analytics.series.table import holds_series
from foundation_lab.analytics.streams.end_to_end import (
    explored_streams,
    leading_streams,
    publishers,
    shown_streams,
    with_all_journeys,
)
from foundation_lab.analytics.streams.ledger import items_of
from foundation_lab.analytics.streams.stream_names import find_stream, is_attribute
from foundation_lab.analytics.streams.streams import Stream, streams_of
from foundation_lab.analytics.streams.unfinished import Unfinished, unfinished_in
from foundation_lab.analytics.toolkit import subjects
from foundation_lab.analytics.toolkit.journey_cautions import cautions_on_journeys, doubts_about
from foundation_lab.analytics.toolkit.query import SERIES, STREAM, Query, Scope
from foundation_lab.analytics.toolkit.subjects import Label, Subject
from foundation_lab.analytics.utilisation.reading import period_of
from foundation_lab.errors import UnknownName
from foundation_lab.prose import Note, code
from foundation_lab.recording.calls.roles import has_role
from foundation_lab.recording.calls.table import has_calls
from foundation_lab.recording.event_causes.request_attributes import is_described
from foundation_lab.recording.events import Events
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.frames import dataframes
from foundation_lab.recording.frames.time_units import has_unknown_unit
from foundation_lab.recording.missing_data.advisories import advisories_on
from foundation_lab.recording.missing_data.unknown_outcomes import has_placeholders
from foundation_lab.recording.objectives.selections import split_selection
from foundation_lab.recording.reprs import cautions_on_run, text_of_sample_rate
from foundation_lab.recording.work.attributes import require_values
from foundation_lab.recording.work.estimates import advice_on
from foundation_lab.recording.work.kinds import (
    OBSERVED,
    OF_SIMPY_MODELS,
    kind_of_rows,
    without_outcomes,
    work_named,
    work_of,
)
from foundation_lab.recording.work.service_calls import service_calls
from foundation_lab.stream_metrics.items import UNKNOWN, Items, State
from foundation_lab.stream_metrics.study import Replicate
from foundation_lab.units.formatting import count_text
from foundation_lab.units.values import NUMBER, SECONDS, Formatter

_CALL_COLUMNS: Final = {"service", "kind"}
"""Grouping by one of these columns selects service calls instead of streams."""

_DURATIONS: Final = {"duration", "wait", "hold"}


@dataclass(frozen=True)
class Source:
    """A whole recording or dataframe (`data`), and the `subjects` selected from it.

    `offered` has the event fields that the user named as possible explanations. If the subjects are
    groups of finished rows, `parents` has the streams behind them, with their unfinished work.
    `horizon` is the period before any selection, or ``None`` without timestamps. `pooled` has the
    selected streams that combine others, or are a part of one.
    """

    data: Any = field(repr=False)
    query: Query
    scope: Scope
    subjects: Sequence[Subject]
    offered: Sequence[Subject] = ()
    parents: Sequence[Subject] = ()
    horizon: tuple[float, float] | None = None
    pooled: Sequence[Stream] = ()

    @classmethod
    def of(cls, data: Any, query: Query) -> Source:
        """Apply a query to a recording or a dataframe.

        Raises:
            ValueError: There is nothing to analyse, or the query does not match the data.
            TypeError: `data` is neither a recording nor a dataframe.
        """
        source = _selected(_read(data, query))
        scope = replace(
            source.scope,
            backdrop=dataframes.backdrop_of(data),
            unfinished=source.unfinished_work(source.parents or source.subjects),
            omits_late_work=bool(source.parents),
            log_groups=_log_groups(source),
        )
        if query.windows:
            scope = replace(scope, write=replace(scope.write, decimals=query.windows.decimals))
            calendar = Calendar.of(
                data, query.windows.step, scope.origin or scope.write.clock.start
            )
            scope = replace(scope, calendar=calendar)
            if calendar and scope.seed is None:  # a simulation is complete from its start
                scope = replace(scope, first_end=first_end_of(source.work.values()))
        if not isinstance(data, Events):
            rows = sum(len(subject.work) for subject in source.subjects)
            scope = replace(scope, rows=rows, has_followed_work=dataframes.has_followed_work(data))
        if sample := text_of_sample_rate(dataframes.sample_rate_of(data)):
            scope = replace(scope, cautions=(*scope.cautions, f"counts are based on {sample}"))
        return replace(source, scope=scope)

    def unfinished_work(self, streams: Iterable[Subject]) -> tuple[tuple[Label, Unfinished], ...]:
        """Assess the unfinished work that each stream started in the selected interval."""
        return tuple((one.label, self._unfinished(one)) for one in streams if one.label.noun)

    def _unfinished(self, subject: Subject) -> Unfinished:
        work, horizon, stream = subject.all_work, self.horizon, subject.stream
        if stream and self.is_excerpt and work.is_open.any():
            run = whole_run(self.data)
            work = items_of(replace(work_named(run, stream.kind.name), where=stream.where))
            work = work if stream.is_pooled else work.of_group(stream.group)
            horizon = run.horizon
        return unfinished_in(work, horizon, *self.scope.period)

    @property
    def is_excerpt(self) -> bool:
        """Whether the data is a period of a longer run, as `Recording.between` returns."""
        return isinstance(self.data, Events) and whole_run(self.data).horizon != self.data.horizon

    @property
    def is_time_series(self) -> bool:
        """Whether the data is samples, whose period merely stops at the last one, unlike a run."""
        return not self.query.series and not any(one.label.noun for one in self.subjects)

    @property
    def work(self) -> dict[Label, Items]:
        """All the work of each subject. What started before the selected period may end in it."""
        return {subject.label: subject.all_work for subject in self.subjects}

    @property
    def replicate(self) -> Replicate:
        """The subjects as `measure` takes them."""
        first, last = self.scope.period
        horizon = self.horizon or self.scope.period
        if self.is_time_series:  # unlike the end of a run, its last sample is not special
            horizon, end = (horizon[0], math.inf), self.query.end
            last = math.inf if end is None else self.scope.write.clock.seconds(end, "end")
        return Replicate(self.work, horizon, (first, last), seed=self.scope.seed)

    def replicate_with(self, chosen: Sequence[Subject]) -> Replicate:
        """Return some subjects for a search, whose windows end with the selected period."""
        work = {subject.label: subject.all_work for subject in chosen}
        if self.is_time_series:
            work = {subject.label: subject.work for subject in chosen}
            return Replicate(work, self.scope.period)
        return Replicate(work, self.horizon or self.scope.period, self.scope.period)

    def require_times(self) -> None:
        """Raise `ValueError` if the data has no timestamps."""
        if not self.scope.has_times:
            time_column(as_polars(self.data)[0], self.query.time, self.data)


def _read(data: Any, query: Query) -> Source:
    if query.series or query.offered:
        return _with_event_series(data, query)
    if isinstance(data, Events) and not holds_series(data):
        return _noting_unsure_work(_of_run(data, query))
    from foundation_lab.analytics.toolkit.frame_source import read_frame  # noqa: PLC0415  (not for runs)

    scope, found = read_frame(data, query)
    horizon = scope.period if scope.has_times else None
    return _noting_unsure_work(Source(data, query, scope, found, horizon=horizon))


def _noting_unsure_work(source: Source) -> Source:
    """Add a caution if some finished work has no outcome, though the rest has."""
    masks = (subject.work.is_unsure for subject in source.subjects)
    if not (count := sum(int(mask.sum()) for mask in masks if mask is not None)):
        return source
    caution = Note(
        f"`outcome` is null in {count_text(count, 'row')}, so more may have failed than is known",
        "fill it in for exact error rates",
    )
    return replace(source, scope=replace(source.scope, cautions=(caution, *source.scope.cautions)))


def _selected(source: Source) -> Source:
    """Keep only the selected streams, and only the work that started in the selected interval."""
    query, scope, found = source.query, source.scope, source.subjects
    if query.streams:
        names = list(dict.fromkeys(str(subject.label.key[0]) for subject in found))
        for name in query.streams:
            if not any(name in _spellings(subject) for subject in found):
                raise _unknown_stream(source, name, names)
        found = [subject for subject in found if _spellings(subject).intersection(query.streams)]
    if query.start is None and query.end is None:
        return replace(source, subjects=found)

    source.require_times()
    (first, last), clock = scope.period, scope.write.clock
    start = first if query.start is None else max(clock.seconds(query.start, "start"), first)
    cutoff = math.inf if query.end is None else clock.seconds(query.end, "end")
    end = min(cutoff, last)
    # The end of a run belongs to its last interval, but the last sample of a series is not special.
    horizon, limit = ((first, math.inf), cutoff) if source.is_time_series else (scope.period, end)
    if limit <= start or end < start:
        raise ValueError(
            f"start={query.start!r}, end={query.end!r} selects nothing. Pass an interval within "
            f"{scope.write.span(first, last)}."
        )
    found = [subject.between(horizon, start, limit) for subject in found]
    return replace(source, scope=replace(scope, period=(start, end)), subjects=found)


def _log_groups(source: Source) -> tuple[Label, ...]:
    """Return the groups of a log. A model's streams are separate workloads, so it has none."""
    if source.pooled or (isinstance(source.data, Events) and not source.data.facts.files):
        return ()
    groups = [one for one in source.subjects if one.label.noun in {"request", "call"}]
    if len(groups) <= 1 or any(map(_has_nested_calls, groups)):
        return ()
    return tuple(one.label for one in groups)


def _has_nested_calls(group: Subject) -> bool:
    """Return whether pooling would count a request together with the calls that it made."""
    if group.stream is not None:
        return False
    rows = group.load_rows()
    return "parent" in rows.columns and rows["parent"].count() > 0


def _spellings(subject: Subject) -> set[str]:
    """Return the names that select a subject, such as ``502.0`` and ``502``."""
    return {str(subject.label.key[0]), subjects.key_text(subject.label.key[0])}


def _unknown_stream(source: Source, name: str, known: list[str]) -> UnknownName:
    if isinstance(source.data, Events) and source.scope.keys[0] == STREAM:
        known = [*known, *sorted(publishers(source.data).difference(known))]
    error = UnknownName.among(source.scope.keys[0], split_selection(name)[0], known)
    if source.query.series:
        error.add_note("`series` replaces the run's streams, so omit `stream`.")
    elif isinstance(source.data, Events) and refers_to_events(source.data, name):
        error.add_note('To analyse a field of an event, pass `series="EVENT.FIELD"`.')
    elif not source.query.by and _is_service(source.data, name):
        error.add_note(f'{name!r} is a service. Analyse it separately, with `by="service"`.')
    return error


def _is_service(data: object, name: str) -> bool:
    return isinstance(data, Events) and not data.calls.filter(service=name).is_empty()


# -- Event fields ----------------------------------------------------------------------------------


def _with_event_series(run: Any, query: Query) -> Source:
    """Return the named event fields as the subjects, or as explanations for the run's streams."""
    names = list(dict.fromkeys(query.series or query.offered))
    if not isinstance(run, Events):
        raise ValueError(  # noqa: TRY004  (the data is valid, but not with this argument)
            f"series={names[0]!r} names an event field, which requires a recording. "
            "For a dataframe, pass `column=` or `stream=`."
        )
    if query.offered and set(query.streams).isdisjoint(names) and streams_of(run):
        source = _of_run(run, query)
        offered, cautions = _event_subjects(run, names, ())
        scope = replace(source.scope, cautions=(*source.scope.cautions, *cautions))
        return replace(source, scope=scope, offered=offered)
    if query.column is not None:
        raise ValueError(
            f"Pass either `series` or column={query.column!r}, not both. "
            'A series includes its field, as in `series="EVENT.FIELD"`.'
        )
    found, cautions = _event_subjects(run, names, query.groups)
    scope = _scope_of(run, (SERIES,), [subject.work for subject in found])
    peers = tuple(subject.label.name for subject in found if len(names) == 1)
    scope = replace(scope, cautions=(*scope.cautions, *cautions), peers=peers)
    query = replace(query, series=tuple(names), offered=())
    return Source(run, query, scope, found, horizon=scope.period)


def _event_subjects(
    run: Events, names: Sequence[str], groups: Sequence[str]
) -> tuple[list[Subject], list[str]]:
    """Return a subject for each field and group, and the caveats on them."""
    found: list[Subject] = []
    cautions: list[str] = []
    for name in names:
        series = event_series(run, name, groups)
        values = values_of_columns(series.rows, {name: series.unit}, groups)
        label = Label((), quantity="", unit=series.unit)
        found += subjects.of_rows(values.with_columns(start="time"), "value", [SERIES], label)
        cautions += series.cautions
    return found, cautions


# -- Recordings ------------------------------------------------------------------------------------


def _of_run(run: Events, query: Query) -> Source:
    query, pooled = _with_resolved_names(run, query)
    listed = shown_streams if query.column in {None, "duration"} else explored_streams
    streams = [*listed(run, [*query.streams, *query.optional]), *pooled]
    if not streams and (reasons := list(cautions_on_journeys(run, streams))):
        raise ValueError(f"This run has no work to analyse: {reasons[0]}")
    if not streams:
        require_calls(run)
    for name in sorted(set(query.streams) - {stream.name for stream in streams}):
        if query.column and not query.by and find_field(run, series := f"{name}.{query.column}"):
            raise UnknownName(f"{name!r} is an event, not a stream. Pass `series={series!r}`.")
    shown = [one for one in streams if one.name in query.streams or not query.streams]
    if _selects_calls(run, streams, query.groups):
        keys, found = tuple(query.groups), _of_services(run, query)
        parents = streams  # any stream may be waiting for a service
    else:
        are_known = set(query.streams) <= {one.name for one in shown}  # or the error lists all
        keys, found, parents = _of_streams(run, shown if are_known else streams, query)
    if parents and run.facts.whole_run is not None:
        found = [_in_excerpt(subject, parents) for subject in found]
    omitted = _stuck_work(parents)

    scope = _scope_of(run, keys, (stream.items for stream in streams))
    first, last = scope.period
    horizon = run.horizon[0], last
    found = [subject.between(horizon, first, math.inf) for subject in found]
    copies = frozenset() if query.streams else subjects.copies_among(found)
    found.sort(key=lambda subject: subject.label in copies)  # the first of equals leads a result
    shows_any = any(each.work.is_in(State.STUCK, *UNKNOWN).any() for each in found)
    on_open_work = omitted or advice_on(run, shows_any=shows_any)
    cautions = (*on_open_work, *scope.cautions, *cautions_on_journeys(run, streams))
    scope = replace(
        scope,
        cautions=cautions,
        copies=copies,
        omits_stuck_work=bool(omitted),
        leading=tuple(stream.name for stream in leading_streams(run)),
        doubts=tuple(doubts_about(run, shown).items()),
        advisories=advisories_on(run),
    )
    behind = list(map(subjects.of_stream, parents))
    return Source(run, query, scope, found, parents=behind, horizon=horizon, pooled=pooled)


def _with_resolved_names(run: Events, query: Query) -> tuple[Query, list[Stream]]:
    """Return the query with the names that results print, and the pools and parts that it names."""
    names = with_all_journeys(run, query.streams)
    if not names or _selects_calls(run, explored_streams(run, names), query.groups):
        return replace(query, streams=names), []
    found = {name: stream for name in names if (stream := find_stream(run, name))}
    groups = {stream.group for stream in streams_of(run)}  # these are ambiguous if not found
    if not found and all(name not in groups and _is_service(run, name) for name in names):
        return replace(query, by=("service", *query.by)), []
    for stream in found.values():
        require_values(run, stream.where)
    unlisted = [one for one in found.values() if one.is_pooled or one.where]
    printed = tuple(found[name].name if name in found else name for name in names)
    return replace(query, streams=printed), unlisted


def _of_streams(
    run: Events, streams: Sequence[Stream], query: Query
) -> tuple[tuple[str, ...], list[Subject], list[Stream]]:
    """Return the keys, the subjects, and the streams whose subjects have only finished rows.

    Attributes split a stream into smaller streams. Other columns, such as `route`, `outcome` or
    `wait`, are known only for the work that has ended.
    """
    attributes = [name for name in query.groups if is_attribute(run, name, streams)]
    columns = [name for name in query.groups if name not in attributes]
    whole = [stream for stream in streams if columns in ([], [stream.kind.group_noun])]
    is_pooled = any(stream.is_pooled for stream in streams)
    if not whole or query.column not in {None, "duration"} or (columns and is_pooled):
        return (STREAM, *query.groups), _subdivided(run, streams, query), list(streams)
    keys = (*(columns or [STREAM]), *attributes)
    if not attributes:
        return keys, list(map(subjects.of_stream, whole)), []
    return keys, [part for stream in whole for part in subjects.of_parts(stream, attributes)], []


def _selects_calls(run: Events, streams: Sequence[Stream], groups: Sequence[str]) -> bool:
    """Return whether the groups ask for the calls that services received, instead of streams."""
    if _CALL_COLUMNS.isdisjoint(groups):
        return False
    return not (streams and all(stream.kind.is_own for stream in streams) and not has_calls(run))


def _scope_of(run: Events, keys: tuple[str, ...], work: Iterable[Items]) -> Scope:
    first, last = period_of(run)
    if math.isinf(last):  # a SimPy model ran until an infinite timeout ended
        last = max(float(items.start.max()) for items in work)
    return Scope(
        keys,
        (first, last),
        Formatter(run.clock, has_unknown_unit(run)),
        run.facts.seed if run.facts.is_simulated else None,
        cautions=cautions_on_run(run.facts),
    )


def _of_services(run: Events, query: Query) -> list[Subject]:
    """Return the calls received by each service. Clients count as streams and are excluded."""
    if run.facts.files or not has_calls(run) or "attempt" in {*query.groups, query.column}:
        calls = as_polars(unmixed(run, query.groups))[0]
        if leading_streams(run) and not calls["service"].count():  # an entity is not a service
            stages = (work.ended for work in work_of(run) if work.kind in OF_SIMPY_MODELS)
            calls = next(stages, calls)
    else:
        calls = service_calls(run).filter(~has_role("client", run))
        if calls.is_empty():
            raise ValueError(
                "This run has no completed service calls. Omit `by` to analyse its streams instead."
            )
    calls = _with_attributes(run, calls, query)
    label = Label((), "call", has_outcomes=not has_placeholders(run.facts))
    if (kind := kind_of_rows(calls)) is not None and kind in OBSERVED:
        calls, label = without_outcomes(calls), Label((), kind.noun, kind.quantity)
    found = _of_work(run, calls, query, label)
    return found if run.facts.files else list(map(_without_partial_outcomes, found))


def _in_excerpt(group: Subject, streams: Sequence[Stream]) -> Subject:
    """Mark a group of an excerpt, whose earlier work has no rows to be grouped by."""
    lacks = any(one.items.lacks_earlier or one.items.earlier for one in streams)
    goes_on = streams[0].items.run_goes_on
    return replace(group, whole=replace(group.all_work, lacks_earlier=lacks, run_goes_on=goes_on))


def _without_partial_outcomes(subject: Subject) -> Subject:
    """Count all calls to a service, but omit its error rate if some outcomes are missing."""
    if not subject.work.is_open.any():
        return subject
    work = subject.work.with_state(np.ones(len(subject.work), bool), State.OK)
    work = replace(work, final=np.full(len(work), np.nan), has_outcomes=False)
    return replace(subject, label=subject.label._replace(has_outcomes=False), work=work, whole=None)


def _subdivided(run: Events, streams: Sequence[Stream], query: Query) -> list[Subject]:
    """Split the streams into groups, skipping those that lack a needed column such as `wait`."""
    tables = [(stream, _with_attributes(run, stream.ended, query)) for stream in streams]
    fitting = [(stream, rows) for stream, rows in tables if _has_columns(rows, query)]
    return [
        subject
        for stream, rows in fitting or tables
        for subject in _of_work(run, rows, query, subjects.of_stream(stream).label)
    ]


def _has_columns(rows: pl.DataFrame, query: Query) -> bool:
    return {*query.groups, query.column or "duration"} <= set(rows.columns)


def _with_attributes(run: Events, rows: pl.DataFrame, query: Query) -> pl.DataFrame:
    has_more = "parent" in rows.columns or is_described(run)
    return run.with_attributes(rows) if has_more and not _has_columns(rows, query) else rows


def _of_work(run: Events, rows: pl.DataFrame, query: Query, label: Label) -> list[Subject]:
    column = query.column or "duration"
    require_numbers(rows, "column", column)
    label = label._replace(
        quantity=label.quantity if column == "duration" else column,
        unit=SECONDS if column in _DURATIONS else NUMBER,
    )
    by, may_lack_outcomes = group_columns(rows, query.groups), bool(run.facts.unknown_outcomes)
    return subjects.of_rows(rows, column, by, label, may_lack_outcomes=may_lack_outcomes)


def _stuck_work(streams: Sequence[Stream]) -> list[str]:
    """Return caveats for a result that is computed from rows, and therefore omits stuck work."""
    return [
        Note(
            f"not counted: {stream.kind.counted(stuck)} stuck in {code(stream.name)}",
            "omit `by` and `column` to count them"
            if stream.kind.is_own
            else "`run.open_requests()` shows where",
        )
        for stream in streams
        if (stuck := int(stream.items.is_lost.sum()))
    ]
