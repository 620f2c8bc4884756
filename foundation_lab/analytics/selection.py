"""The keywords by which every analysis of rows takes a part of them.

`client` and `outcome` keep the rows with that value. A recording then stands for its requests, or
by service for the calls that each service received. `start` and `end` keep the work that began in
a period, as `Recording.between` does, and of other frames the rows whose time lies in it.

An analysis declares the keywords for type checkers as ``**_: Unpack[Selection]``, and
`selects_rows` applies them before the analysis sees its rows. An analysis with a value for each
window or moment uses `selects_values`, which cuts the period from its result instead. Windows
at the edges then have all their rows, and a moving average has its history.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from functools import wraps
from inspect import Parameter, signature
from typing import Any, Final, TypedDict, cast

import polars as pl

from foundation_lab._interface.keywords import Function, keyword, with_parameters
from foundation_lab._interface.suggestions import explains_keywords, refuse_unknown_keywords
from foundation_lab.analytics.display import about_of, described
from foundation_lab.analytics.frames import Timed
from foundation_lab.analytics.runs import Sweep
from foundation_lab.analytics.subjects import unmixed, with_scope
from foundation_lab.analytics.unparsed_columns import cautions_on_columns
from foundation_lab.clock import Moment
from foundation_lab.errors import UnknownName
from foundation_lab.instants import latest
from foundation_lab.recording import dataframes
from foundation_lab.recording.recording import Recording
from foundation_lab.telemetry.call_parts import OUTCOMES


class OfClient(TypedDict, total=False):
    """Only the requests of this client."""

    client: str | None


class InPeriod(TypedDict, total=False):
    """Only the work that began from `start` on and before `end`, such as ``120`` or ``"2m"``."""

    start: Moment | None
    end: Moment | None


class WithOutcome(TypedDict, total=False):
    """Only the work with this outcome, such as ``"ok"``."""

    outcome: str | None


class OfWork(OfClient, WithOutcome, total=False):
    """For a function whose `start` and `end` place its windows."""


class WithOutcomeInPeriod(WithOutcome, InPeriod, total=False):
    """For a function with a `client` of its own."""


class OfClientInPeriod(OfClient, InPeriod, total=False):
    """For an analysis whose `outcome` is the name of a column."""


class Selection(OfWork, InPeriod, total=False):
    """All keywords that select rows."""


_TYPES: Final = {
    "client": "str | None",
    "outcome": "str | None",
    "start": "Moment | None",
    "end": "Moment | None",
}

_HELP: Final = {
    "client": "Only the requests of this client.",
    "outcome": "Only the work with this outcome, such as ``ok``.",
    "start": "Only the work that began at this time or later: seconds, ``5m`` or ``12:05``.",
    "end": "Only the work that began before this time.",
}
_HELP_ON_VALUES: Final = {
    "start": "Only the values from this time on: seconds, ``5m`` or ``12:05``.",
    "end": "Only the values before this time.",
}


def selects_rows(analysis: Function) -> Function:
    """Give an analysis those keywords of `Selection` that it does not define itself.

    It then refuses unknown keywords as with `explains_keywords`.
    """
    return _selecting(analysis, _HELP, of_result=())


def selects_values(analysis: Function) -> Function:
    """Do as `selects_rows`, but take the period from the result, which has values over time."""
    return _selecting(analysis, _HELP | _HELP_ON_VALUES, of_result=("start", "end"))


def _selecting(
    analysis: Function, texts: Mapping[str, str], of_result: tuple[str, ...]
) -> Function:
    definition = signature(analysis)
    own = [part for part in definition.parameters.values() if part.kind != Parameter.VAR_KEYWORD]
    added = [name for name in _TYPES if name not in definition.parameters]
    known = {*definition.parameters, *added} - {"_"}

    @wraps(analysis)
    def selecting(*arguments: Any, **keywords: Any) -> Any:
        if not keywords.keys() <= known:
            refuse_unknown_keywords(selecting, keywords)
        only = {name: value for name in added if (value := keywords.pop(name, None)) is not None}
        rows = own[0].name
        source = arguments[0] if arguments else keywords.get(rows)
        time = keywords.get("time", "time") if "time" in known else None
        if not only:
            return _qualified(analysis(*arguments, **keywords), source, time)
        call = definition.bind(*arguments, **keywords)
        given = call.arguments
        period = {name: only[name] for name in of_result if name in only}
        _refuse_sweep(given[rows], only)
        if of_rows := {name: value for name, value in only.items() if name not in period}:
            given[rows] = _selected(given[rows], of_rows, given.get("by") or (), time or "time")
        result = _qualified(analysis(*call.args, **call.kwargs), source, time)
        return _noted(_cut(result, period, time or "time") if period else result, only)

    selecting.__doc__ = _documented(analysis.__doc__ or "", {name: texts[name] for name in added})
    shown = with_parameters(selecting, [*own, *(keyword(name, _TYPES[name]) for name in added)])
    return cast("Function", explains_keywords(shown))


def _qualified(result: Any, source: object, time: str | None) -> Any:
    """Return a result that says what it could not see in a dataframe."""
    if about := about_of(result):
        are_all_used = about.column in {"", "value"}
        if cautions := cautions_on_columns(source, time, are_all_used=are_all_used):
            result = described(result, replace(about, cautions=(*about.cautions, *cautions)))
    return with_scope(result, source)


def _refuse_sweep(source: object, only: Mapping[str, Any]) -> None:
    if isinstance(source, Sweep):
        raise TypeError(
            f"{next(iter(only))}= selects the rows of one run; give results.recording(0), or "
            "leave it out for the answer across seeds"
        )


def _selected(source: Any, only: Mapping[str, Any], by: Any, time: str) -> Any:
    """Return a part of a recording, of a frame, or of each run of a dict."""
    if isinstance(source, Mapping):
        return {name: _selected(run, only, by, time) for name, run in source.items()}
    if "outcome" in only and only["outcome"] not in OUTCOMES:
        raise UnknownName.among("outcome", only["outcome"], OUTCOMES)
    if isinstance(source, Recording):
        if not only.keys() & {"client", "outcome"}:
            return source.between(only.get("start"), only.get("end"))
        work = unmixed(source, by)
        has_clients = isinstance(work, pl.DataFrame) and "client" in work.columns
        source = source.requests if "client" in only and not has_clients else work
        source = source.requests if isinstance(source, Recording) else source

    rows = dataframes.to_polars(source)
    is_work = {"start", "outcome"} <= set(rows.columns) and time == "time"
    is_kept = _in_period(source, only, time, by_start=is_work)
    for name in only.keys() & {"client", "outcome"}:
        is_kept &= _has_value(rows, name, only[name])
    return _filtered(source, is_kept)


def _cut(result: Any, period: Mapping[str, Any], time: str) -> Any:
    """Return the values of a result whose time, or the start of whose window, is in a period."""
    time = time if time in dataframes.to_polars(result).columns else "time"
    kept = _filtered(result, _in_period(result, period, time))
    if (about := about_of(result)) is None:
        return kept
    parts = {name: _cut(part, period, time) for name, part in about.parts.items()}
    series = None if about.series is None else _cut(about.series, period, "time")
    return described(kept, replace(about, parts=parts, series=series))


def _filtered(frame: Any, is_kept: pl.Series) -> Any:
    if dataframes.is_pandas(frame):
        return frame[is_kept.to_numpy()]
    kept = dataframes.with_all_facts_of(frame, dataframes.to_polars(frame).filter(is_kept))
    return kept.lazy() if isinstance(frame, pl.LazyFrame) else kept


def _has_value(rows: pl.DataFrame, name: str, value: str) -> pl.Series:
    """Return which rows have a client or an outcome; a client without any is a misspelt one."""
    if name not in rows.columns:
        raise ValueError(f"{name}={value!r} needs a column {name!r}, which these rows do not have")
    values = rows[name].cast(pl.String)
    if name == "client" and value not in values:
        error = UnknownName.among(name, value, values.drop_nulls().unique().sort())
        error.add_note(f"For a queue or a protocol, give run.work({value!r}).")
        raise error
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


def _documented(docstring: str, texts: Mapping[str, str]) -> str:
    """Return a docstring whose section ``Args`` ends with these keywords."""
    lines = docstring.split("\n")
    heading = next((line for line in lines if line.strip() == "Args:"), None)
    if heading is None:
        return docstring
    end = lines.index("", lines.index(heading))
    indent = heading.removesuffix("Args:") + "    "
    return "\n".join(
        [*lines[:end], *(f"{indent}{name}: {text}" for name, text in texts.items()), *lines[end:]]
    )
