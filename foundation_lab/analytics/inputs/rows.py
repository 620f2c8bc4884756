"""The rows that an analysis is about: which ones a recording stands for, and how they are named.

A recording stands for its main work; see `foundation_lab.recording.work.kinds`. If that work is
requests, it stands for all calls. Calls may be nested, so that a request counts several times. An
analysis of latency therefore takes only the `unmixed` rows.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, cast

import polars as pl

from foundation_lab.analytics.results.captions import Result, about_of, described
from foundation_lab.documents import result as results
from foundation_lab.prose import Note
from foundation_lab.recording.calls.table import (
    has_calls,
    has_consumers,
    incoming_among,
    requests_among,
)
from foundation_lab.recording.declared_outcomes.cautions import cautions_on_failures
from foundation_lab.recording.events import Events
from foundation_lab.recording.frames import dataframes
from foundation_lab.recording.frames.dataframes import (
    beside_overdue,
    events_instead,
    like,
    may_hide_unfinished_work,
    overdue_beside,
    to_polars,
)
from foundation_lab.recording.frames.time_units import CLOCK_UNIT, has_unknown_unit
from foundation_lab.recording.manifest.schema import SAMPLE
from foundation_lab.recording.sessions.table import are_sessions
from foundation_lab.recording.traces.call_table import working_calls
from foundation_lab.recording.work import checks, kinds
from foundation_lab.recording.work.declared.entities import HOW_TO_DECLARE
from foundation_lab.recording.work.kinds import main_work
from foundation_lab.recording.work.rows import TIME_UNIT
from foundation_lab.recording.work.service_calls import listed_service_calls
from foundation_lab.telemetry.event import NAMESPACE
from foundation_lab.telemetry.events.simpy import is_simpy_model
from foundation_lab.units.formatting import Unit, count_text, unit_of

if TYPE_CHECKING:
    from foundation_lab.analytics.inputs.frames import Frame, Rows

TAKE_RUNS: Final = ("resource_usage", "time_series")
"""The analyses that take a dict of runs; see `foundation_lab.analytics.inputs.runs`."""


_ONLY_THESE_ROWS: Final = "only the dataframe's rows were examined, not unfinished requests"

_LEVELS: Final = frozenset({"kind", "operation"})
"""Groups by these columns separate the calls that a service received from those that it made."""

_TREE: Final = ("sequence", "parent", "kind", "service")
"""The columns that show which calls are part of another call of the same service."""

_ELSEWHERE: Final = {
    "foundation.simpy.resource": (
        "use analytics.resource_usage(recording) for the waiting times and utilisation of "
        f"resources, stores and containers; to measure an entity, {HOW_TO_DECLARE}"
    ),
    "foundation.model.call": "use recording.work('model_calls') for language model calls",
    "foundation.mabeam.coordination.message_sent": (
        "use analytics.messages(recording) for agent messages"
    ),
    SAMPLE: (
        "use analytics.time_series(recording) for metrics (in the columns 'series' and 'value'), "
        "or recording.frame('metric.sample') for raw samples"
    ),
    "log.record": (
        "use lab.investigate(recording) to find new errors in the logs, or "
        "recording.frame('log.record') for the log messages over time"
    ),
}
"""Where the data of a recording without calls are, by an event that it has."""

_INSTEAD_OF_TREES: Final = {
    kinds.SESSIONS.name: (
        "recording.sessions, analytics.agent_activity(recording) and analytics.messages(recording)"
    ),
    kinds.MODEL_CALLS.name: "recording.work() and analytics.model_usage(recording)",
    kinds.RESOURCE_USES.name: "recording.work() and analytics.resource_usage(recording)",
    kinds.QUEUED_ITEMS.name: "recording.work() and analytics.resource_usage(recording)",
    kinds.OPERATIONS.name: "recording.operations",
    kinds.AGENT_MESSAGES.name: "recording.work() and analytics.agent_activity(recording)",
}
"""What shows where the time goes in a recording without calls, by its main work."""

_IDENTIFIER: Final = re.compile(
    r"(?i)sequence|parent|cause|pid|(.*[\W_])?(id|port|status|status_code)"
)
"""The names of columns whose numbers stand for something, and do not measure it."""

_OF_SIMPY_MODELS: Final = (
    {TIME_UNIT, "work"},
    {"resource", "change", "waiting"},
    {"name", "change", "number", "duration"},
)
"""The columns of the work, the resources and the processes of a SimPy model."""


_MOST_NAMED: Final = 3
"""The further kinds of work that a caption names; a run may have dozens of own events."""

_SEARCHED: Final = 100
"""The number of calls, evenly spread, whose parents are looked for to see if calls are nested."""


def rows_of(recording: Events) -> pl.DataFrame:
    """Return the calls of a recording, or without any its main work."""
    if has_calls(recording):
        return recording.calls
    main = kinds.main_work(recording)
    return recording._requests if main is None or main.ended.is_empty() else main.ended


def messages_instead(
    source: Rows[Frame], by: str | Iterable[str] = (), column: str | None = None
) -> Rows[Frame]:
    """Return the messages of a recording whose requests only publish them; else the source itself.

    The recording still stands for its calls by service, and for columns that only calls have. See
    also `resource_uses_instead`, which comes first.
    """
    source = resource_uses_instead(source, by, column)
    if not isinstance(source, Events):
        return source
    main = kinds.main_work(source)
    if main is None or main.kind != kinds.MESSAGES or main.ended.is_empty():
        return source
    named = _names(by) | ({column} - {None, "value"})
    is_of_messages = "service" not in named and named <= set(main.ended.columns)
    return cast("Frame", _chosen(source, main.ended)) if is_of_messages else source


def resource_uses_instead(source: Rows[Frame], *columns: object) -> Rows[Frame]:
    """Return the work at a SimPy model's resources or stores, if only it has the named columns.

    The spans of a model are its main work, but have no `wait`. Each of `columns` is an argument of
    an analysis: a name, a list of names or ``None``. Any other source is returned unchanged.
    """
    if not isinstance(source, Events) or not is_simpy_model(source.counts):
        return source
    lists = (each if isinstance(each, list | tuple) else [each] for each in columns)
    named = {name for each in lists for name in each if isinstance(name, str)} - {"value"}
    if not named or named <= set(rows_of(source).columns):
        return source
    for work in kinds.work_of(source):
        if work.kind in kinds.OF_SIMPY_MODELS and named <= set(work.ended.columns):
            return cast("Frame", source.work(work.kind.name))
    return source


def received_by_services(source: Any, by: str | Iterable[str]) -> Any:
    """Return the calls that each service received, if a run or a frame is grouped by service.

    A shop that answers in 200 ms and makes four queries of 3 ms has five spans for each request.
    Only the first is a call of the shop. Grouping by `kind` as well keeps the others, in their own
    groups. Any source that is not grouped by service, or has no calls, is returned unchanged.
    """
    names = _names(by)
    if not isinstance(source, Events):
        is_by_service = "service" in names and "kind" not in names and dataframes.is_frame(source)
        return _incoming_in_frame(source) if is_by_service else source
    if names.isdisjoint({"service", "kind"}) or not has_calls(source):
        return source
    if not source.facts.files and "attempt" not in names:
        return _chosen(source, listed_service_calls(source, with_transits="kind" in names))
    if "kind" in names:
        return source
    is_traced = source.facts.files and source.calls["parent"].count()
    return _chosen(
        source, _received_in_traces(source) if is_traced else incoming_among(source.calls)
    )


def unmixed(source: Any, by: str | Sequence[str] = ()) -> Any:
    """Return the rows of a recording of which none is part of another one in its group.

    These are its main work, or by service the calls that each service received. An analysis takes
    them when it also chooses its column or its window. Of a frame, only the latter applies.

    Raises:
        ValueError: The recording has no work.
    """
    require_calls(source)
    source = received_by_services(messages_instead(source, by), by)
    if not isinstance(source, Events):
        return source
    if _names(by) & _LEVELS or not has_calls(source):
        return _chosen(source, rows_of(source))
    return source if source._requests.is_empty() else _chosen(source, source._requests)


def filtered_frame(frame: Any, is_kept: pl.Series) -> Any:
    """Return some rows of a frame, in its own library and with what it knows of its run."""
    if dataframes.is_pandas(frame):
        return frame[is_kept.to_numpy()]
    kept = dataframes.with_all_facts_of(frame, to_polars(frame).filter(is_kept))
    return kept.lazy() if isinstance(frame, pl.LazyFrame) else kept


def require_calls(source: object) -> None:
    """Raise a `ValueError` for a recording without calls, which says where its data are."""
    if note := lack_of_calls(source):
        raise ValueError(note)


def refuse_several(source: object) -> None:
    """Raise a `TypeError` for several recordings, or for the result of a sweep or an analysis."""
    runs = list(source.values()) if isinstance(source, Mapping) else source
    if isinstance(runs, list | tuple) and runs and isinstance(runs[0], Events):
        key = next(iter(source)) if isinstance(source, Mapping) else 0
        raise TypeError(
            f"Expected a single recording, got several. Select one, such as runs[{key!r}]. To "
            "compare them, pass a dict such as {'before': first, 'after': second} to lab.plot or "
            "to an analysis such as lab.percentiles."
        )
    if callable(getattr(type(source), "recording", None)):
        raise TypeError(
            "Expected a single run, got the results of many runs. Use results.summary() to "
            "compare them, or results.recording(0) to select one. A sweep is accepted by analyses "
            "such as lab.percentiles, analytics.time_series and analytics.warm_up."
        )
    if isinstance(source, results.Result):
        raise TypeError(
            f"Expected data to analyse, got an analysis result ({type(source).__name__}). Pass the "
            "original run, or result.frame."
        )


def lack_of_calls(source: object) -> str | None:
    """Return where the data of a recording without calls are, given it or its requests."""
    if isinstance(source, Events) and has_calls(source):
        return None
    counts = events_instead(rows_of(source) if isinstance(source, Events) else source)
    if counts is None:
        return None
    remedies = [text for event, text in _ELSEWHERE.items() if event in counts]
    if counts and not remedies:
        event = max(counts, key=counts.__getitem__).removeprefix(f"{NAMESPACE}.")
        remedies = [f"pass an event table instead, such as recording.frame({event!r})"]
    return Note("this recording has no calls that have ended", "; ".join(remedies))


def lack_of_trees(source: object) -> str | None:
    """Return what to analyse instead if a recording has work, but no calls that contain others."""
    if not isinstance(source, Events) or has_calls(source):
        return None
    kind = kinds.kind_of_rows(rows_of(source))
    if kind is None:
        return None
    what = "agent sessions" if kind.name == kinds.SESSIONS.name else kind.plural
    remedy = _INSTEAD_OF_TREES.get(kind.name, "recording.work() and lab.percentiles(recording)")
    return Note(f"this recording has {what}, but no service calls", f"see {remedy}")


def note_on_overdue(source: object) -> list[str]:
    """Return a note on the overdue work that is missing from a recording's ended work."""
    overdue = _overdue_in(source) if isinstance(source, Events) else overdue_beside(source)
    return [f"stuck work is excluded: {overdue} that never ended"] if overdue else []


def on_uncounted_failures(source: object) -> list[Note]:
    """Return the caution on a recording whose main work has fields that contradict its outcomes."""
    work = main_work(source) if isinstance(source, Events) else None
    return [] if work is None else cautions_on_failures(work.recording, [work.kind.name])


def with_scope(result: Result, source: object) -> Result:
    """Return a result that says so if its source, a dataframe, cannot show stuck work."""
    if not may_hide_unfinished_work(source) or (about := about_of(result)) is None:
        return result
    return described(result, replace(about, scope=_ONLY_THESE_ROWS))


def other_work(recording: Events) -> dict[str, str]:
    """Return the words for each further kind of work, with the attribute that has its rows.

    Requests that only publish are not worth a note, nor are the single messages of agents, or
    upgraded connections, which have no latency.
    """
    others = {}
    for work in kinds.work_of(recording)[1 : 1 + _MOST_NAMED]:
        name = work.kind.name
        if name == kinds.SESSIONS.name:
            others["sessions of agents"] = "sessions"
        elif name not in {kinds.REQUESTS.name, kinds.AGENT_MESSAGES.name, checks.UPGRADED}:
            others[work.kind.plural] = f"work({name!r})"
    if kinds.has_entities(recording) and recording.facts.entities is not None:
        others["the lifetimes of processes"] = f"work({kinds.PROCESSES.name!r})"
    return others


def note_on_timing(rows: pl.DataFrame) -> list[str]:
    """Return what the duration spans, for work other than calls and sessions."""
    kind = kinds.kind_of_rows(rows)
    if kind is None or kind.name not in kinds.KINDS or are_sessions(rows):
        return []
    return [f"{kind.plural} are timed {kind.timed}"]


def in_model_time(source: object, rows: pl.DataFrame) -> bool:
    """Return whether the rows of a source are those of a SimPy model, whose unit is unknown."""
    if isinstance(source, Events):
        return has_unknown_unit(source)
    about, names = about_of(source), set(rows.columns)
    is_recognised = CLOCK_UNIT not in names and any(each <= names for each in _OF_SIMPY_MODELS)
    return bool(about and about.in_model_time) or is_recognised


def clock_unit_of(source: object, rows: pl.DataFrame) -> Unit | None:
    """Return the unit of the `Clock` of the run that some rows are of, if that is known."""
    if unit := dataframes.unit_in(dataframes.backdrop_of(source)):
        return unit
    if CLOCK_UNIT in rows.columns and rows.schema.get("time") == pl.Float64 and len(rows):
        return unit_of(rows.select(pl.max("time") - pl.min("time")).item() or 0.0)
    return None


def are_samples(rows: pl.DataFrame) -> bool:
    """Return whether some rows are samples of imported metrics."""
    return {"sequence", "metric", "labels", "value"} <= set(rows.columns)


def are_named_series(frame: Any) -> bool:
    """Return whether a frame has rows of `time_series`, also after a filter."""
    columns = to_polars(frame.head(0)).columns
    return {"time", "series", "subject", "measure", "role", "unit", "value", "count"} <= {*columns}


def refuse_mixed_metrics(rows: pl.DataFrame, groups: Sequence[str]) -> None:
    """Raise a `ValueError` if the groups mix the samples of several imported metrics."""
    if are_samples(rows) and "metric" not in groups and (count := rows["metric"].n_unique()) > 1:
        raise ValueError(
            f"These are the samples of {count:,} metrics. Filter by metric, or pass by='metric'."
        )


def rows_text(rows: pl.DataFrame, groups: Sequence[str] = ()) -> str:
    """Return the number and the kind of some rows, and for calls how many of them failed.

    >>> calls = {"sequence": [1, 2], "start": 0, "parent": [2, None], "outcome": ["error", "ok"]}
    >>> rows_text(pl.DataFrame(calls)), rows_text(pl.DataFrame({"queue": [4]}))
    ('2 nested calls, 1 failed', '1 row')
    """
    names, whose = rows.columns, ""
    if kind := kinds.kind_of_rows(rows):
        noun, whose = kind.noun, " of agents" * are_sessions(rows)
    elif not {"sequence", "parent", "outcome"} <= set(names):
        return count_text(len(rows), "row")
    elif len(rows) and not rows["parent"].count() and not _has_work_on_messages(rows):
        noun = "request"
    else:
        is_split = bool({"service", *_LEVELS} & set(groups))
        noun = "nested call" if not is_split and _are_nested(rows) else "call"
    failed = failures(rows)
    return count_text(len(rows), noun) + whose + f", {failed:,} failed" * bool(failed)


def failures(rows: pl.DataFrame) -> int:
    """Return the number of failures among rows of a recording; 0 for other rows."""
    if not {"sequence", "start", "outcome"} <= set(rows.columns):
        return 0
    return int((rows["outcome"].cast(pl.String) != "ok").sum())


def measures_of(rows: pl.DataFrame) -> list[str]:
    """Return the columns with numbers or durations that are neither identifiers nor times.

    >>> measures_of(pl.DataFrame({"time": [0.5], "user_id": [7], "status": [200], "bytes": [90]}))
    ['bytes']
    """
    names = set(rows.columns)
    others = {"time"}
    if names >= {"sequence", "parent"} or kinds.kind_of_rows(rows):
        others |= {"start", "attempt"}
    if names >= {"window", "start", "end"}:
        others |= {"window", "start", "end"}
    return [
        name
        for name, dtype in rows.schema.items()
        if dtype.is_numeric() or (dtype == pl.Duration and name not in {"start", "end"})
        if name not in others and not name.startswith("__") and not _IDENTIFIER.fullmatch(name)
    ]


def _names(by: str | Iterable[str]) -> set[Any]:
    return {by} if isinstance(by, (str, int)) else set(by)


def _chosen(recording: Events, rows: pl.DataFrame) -> pl.DataFrame:
    """Return rows that keep the facts of their recording."""
    return beside_overdue(like(recording, rows), _overdue_in(recording))


def _overdue_in(recording: Events) -> str | None:
    main = kinds.main_work(recording)
    return None if main is None else main.overdue_text


def _has_work_on_messages(outermost: pl.DataFrame) -> bool:
    """Return whether some outermost calls are no requests, because consumers made them."""
    return has_consumers(outermost) and len(requests_among(outermost)) < len(outermost)


def _incoming_in_frame(frame: Any) -> Any:
    if not set(_TREE) <= set(to_polars(frame.head(0)).columns):
        return frame
    spans = to_polars(frame).select(_TREE).with_row_index()
    if not (spans["parent"].dtype.is_numeric() and spans["kind"].count()):
        return frame
    received = incoming_among(spans.cast({"kind": pl.String}))["index"]
    if len(received) == len(spans):
        return frame
    return filtered_frame(frame, spans["index"].is_in(received.implode()))


def _received_in_traces(run: Events) -> pl.DataFrame:
    """Return the calls that `lab.investigate` judges.

    They include those to a database without spans, but not a consumer's polls of an empty queue.
    """
    received = incoming_among(working_calls(run))
    is_served = pl.col("is_peer") & (pl.col("kind") == "server")
    peers = received.select("sequence", peer=pl.when(is_served).then("service"))
    rows = run.calls.join(peers, on="sequence", maintain_order="left")
    return rows.with_columns(service=pl.coalesce("peer", "service")).drop("peer")


def _are_nested(calls: pl.DataFrame) -> bool:
    """Return whether some of the calls are part of others among them."""
    sequences, parents = calls["sequence"], calls["parent"].drop_nulls()
    if parents.is_empty():
        return False
    some = parents.gather_every(len(parents) // _SEARCHED + 1).cast(sequences.dtype, strict=False)
    return sequences.is_in(some.implode()).any()
