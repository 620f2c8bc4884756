"""Row selection with the keywords `client`, `outcome`, `start` and `end`.

`client` and `outcome` keep the rows with that value. A recording is then analysed by its requests
or, when grouped by service, by each service's incoming calls. `start` and `end` keep the work that
started in a period, like `Recording.between`. Other dataframes are filtered by their time column.

Each analysis declares and documents these keywords itself, and one of the decorators here applies
them around the call. Analyses that return values over time apply the period to their result rather
than their input, so that the windows at the edges are complete.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import wraps
from inspect import signature
from typing import Any, Final, cast

import polars as pl

from foundation_lab._interface.suggestions import Function, refuse_unknown
from foundation_lab.analytics.inputs.frames import Timed
from foundation_lab.analytics.inputs.rows import (
    filtered_frame,
    on_uncounted_failures,
    received_by_services,
    resource_uses_instead,
    unmixed,
    with_scope,
)
from foundation_lab.analytics.inputs.runs import Sweep
from foundation_lab.analytics.inputs.unparsed_columns import cautions_on_columns
from foundation_lab.analytics.results.captions import about_of, described
from foundation_lab.errors import UnknownName
from foundation_lab.recording.events import Events
from foundation_lab.recording.frames import dataframes
from foundation_lab.recording.inputs.opening import opens_paths
from foundation_lab.recording.missing_data.unknown_outcomes import are_unsure, have_failed
from foundation_lab.telemetry.call_parts import OUTCOMES
from foundation_lab.units.instants import latest

KEYWORDS: Final = ("client", "outcome", "start", "end")

_NAMING_COLUMNS: Final = ("column", "by")
"""The arguments with which analyses name columns."""


def of_client(source: Any, client: str, by: Any, time: str, column: object) -> Any:
    """Return the rows of one client, for an analysis that applies this keyword itself."""
    _refuse_sweep(source, {"client": client})
    return _selected(source, {"client": client}, by or (), time, [column, by])


def selects(
    *, rows: Sequence[str] = KEYWORDS, values: Sequence[str] = (), own: Sequence[str] = ()
) -> Callable[[Function], Function]:
    """Return a decorator that applies selection keywords instead of passing them to the analysis.

    The decorated function also rejects an unknown keyword with a suggestion, like
    `explains_keywords`, and accepts a path as its data.

    Args:
        rows: The keywords that filter the input.
        values: The keywords that filter the result.
        own: The keywords that the analysis applies itself, and that its caption should name.
    """

    def decorate(analysis: Function) -> Function:
        definition = signature(analysis)
        named = [
            name for name, each in definition.parameters.items() if each.kind < each.VAR_KEYWORD
        ]
        first, known = named[0], list(dict.fromkeys([*named, *rows, *values]))

        @wraps(analysis)
        def selecting(*arguments: Any, **keywords: Any) -> Any:
            refuse_unknown(analysis.__qualname__, known, keywords)
            passed = {name: keywords.pop(name, None) for name in (*rows, *values)}
            only = {name: value for name, value in passed.items() if value is not None}
            applied = {name: keywords[name] for name in own if keywords.get(name) is not None}
            source = arguments[0] if arguments else keywords.get(first)
            time = keywords.get("time") or "time"
            given = dict(zip(named, arguments, strict=False)) | keywords
            columns = [given.get(name) for name in _NAMING_COLUMNS]
            work = resource_uses_instead(source, *columns)
            if not only and not applied and work is source:
                return _qualified(analysis(*arguments, **keywords), source)
            call = definition.bind(*arguments, **keywords)
            chosen = applied | only
            _refuse_sweep(source, chosen)
            call.arguments[first] = work
            if of_rows := {name: only[name] for name in rows if name in only}:
                by = call.arguments.get("by") or ()
                call.arguments[first] = _selected(source, of_rows, by, time, columns)
            result = _qualified(analysis(*call.args, **call.kwargs), source)
            if period := {name: only[name] for name in values if name in only}:
                result = _cut(result, period, time)
            return _noted(result, chosen) if chosen else result

        return cast("Function", opens_paths(selecting))

    return decorate


def _qualified(result: Any, source: object) -> Any:
    """Return a result that says what it could not see in its source."""
    if about := about_of(result):
        are_all_used = about.column in {"", "value"}
        on_columns = cautions_on_columns(source, are_all_used=are_all_used)
        on_failures = (each for each in on_uncounted_failures(source) if each not in about.cautions)
        if cautions := [*on_columns, *on_failures]:
            result = described(result, replace(about, cautions=(*about.cautions, *cautions)))
    return with_scope(result, source)


def _refuse_sweep(source: object, only: Mapping[str, Any]) -> None:
    if isinstance(source, Sweep):
        raise TypeError(
            f"{next(iter(only))}= applies only to a single run, not a sweep. Pass "
            "results.recording(0), or omit the argument to analyse all seeds."
        )


def _selected(
    source: Any, only: Mapping[str, Any], by: Any, time: str, columns: Sequence[object]
) -> Any:
    """Return a part of a recording, of a frame, or of each run of a dict."""
    if isinstance(source, Mapping):
        return {name: _selected(run, only, by, time, columns) for name, run in source.items()}
    if "outcome" in only and only["outcome"] not in OUTCOMES:
        raise UnknownName.among("outcome", only["outcome"], OUTCOMES)
    source = resource_uses_instead(source, *columns)
    if isinstance(source, Events):
        if not only.keys() & {"client", "outcome"}:
            return source.between(only.get("start"), only.get("end"))
        work = unmixed(source, by)
        has_clients = isinstance(work, pl.DataFrame) and "client" in work.columns
        source = source.requests if "client" in only and not has_clients else work
        source = source.requests if isinstance(source, Events) else source
    else:  # first, since a query whose parent is filtered out would look like a received call
        source = received_by_services(source, by)

    rows = dataframes.to_polars(source)
    is_work = {"start", "outcome"} <= set(rows.columns) and time == "time"
    is_kept = _in_period(source, only, time, by_start=is_work)
    for name in only.keys() & {"client", "outcome"}:
        is_kept &= _has_value(rows, name, only[name])
    return filtered_frame(source, is_kept)


def _cut(result: Any, period: Mapping[str, Any], time: str) -> Any:
    """Return the values of a result whose time, or the start of whose window, is in a period."""
    time = time if time in dataframes.to_polars(result).columns else "time"
    kept = filtered_frame(result, _in_period(result, period, time))
    about = about_of(result)
    return kept if about is None else described(kept, about)


def _has_value(rows: pl.DataFrame, name: str, value: str) -> pl.Series:
    """Return which rows have a client or an outcome; a client without any is a misspelt one."""
    if name not in rows.columns:
        raise ValueError(
            f"Cannot filter by {name}={value!r}, because the data has no column {name!r}."
        )
    values = rows[name].cast(pl.String)
    if name == "client" and value not in values:
        error = UnknownName.among(name, value, values.drop_nulls().unique().sort())
        error.add_note(f"To select a queue or a protocol, pass run.work({value!r}).")
        raise error
    if (name, value) == ("outcome", "ok") and are_unsure(rows).any():
        return ~have_failed(rows)  # as for any latency, only the known failures are left out
    return values.eq_missing(value)


def _in_period(
    frame: Any, only: Mapping[str, Any], time: str, *, by_start: bool = False
) -> pl.Series:
    """Return which rows are in the period; all, if none is given."""
    is_inside = pl.repeat(value=True, n=len(dataframes.to_polars(frame)), eager=True)
    if not only.keys() & {"start", "end"} or is_inside.is_empty():
        return is_inside
    timed: Timed[Any] = Timed.of(frame, time, also=["start"] if by_start else [])
    times = timed.rows["start"].fill_null(timed.rows["time"]) if by_start else timed.rows["time"]
    start, end = (timed.seconds(only.get(name), name) for name in ("start", "end"))
    if start is not None and end is not None and end <= start:
        raise ValueError(f"end={only['end']!r} must be after start={only['start']!r}")
    # A time that is before an edge only because of rounding counts as being on it.
    if start is not None:
        is_inside &= times >= start - (latest(start) - start)
    if end is not None:
        is_inside &= times < end - (latest(end) - end)
    return is_inside.fill_null(value=False)


def _noted(result: Any, only: Mapping[str, Any]) -> Any:
    """Return a result whose caption says which rows it is about."""
    if (about := about_of(result)) is None:
        return result
    chosen = ", ".join(f"{name}={value!r}" for name, value in only.items())
    return described(result, replace(about, rows=f"{about.rows} ({chosen})".lstrip()))
