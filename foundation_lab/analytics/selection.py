"""The keywords by which every analysis of rows takes a part of them.

`client` and `outcome` keep the rows with that value. A recording then stands for its requests, or
by service for the calls that each service received. `start` and `end` keep the work that began in
a period, as `Recording.between` does, and of other frames the rows whose time lies in it.

An analysis declares the keywords for type checkers as ``**_: Unpack[Selection]``, and
`selects_rows` applies them before the analysis sees its rows.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from functools import wraps
from inspect import Parameter, signature
from typing import Any, Final, TypedDict, cast

import polars as pl

from foundation_lab._keywords import Function, keyword, with_parameters
from foundation_lab._suggestions import explains_keywords, refuse_unknown_keywords
from foundation_lab.analytics.display import about_of, described
from foundation_lab.analytics.frames import Timed
from foundation_lab.analytics.runs import Sweep
from foundation_lab.analytics.subjects import unmixed
from foundation_lab.clock import Moment
from foundation_lab.errors import UnknownName
from foundation_lab.instants import latest
from foundation_lab.recording import dataframes
from foundation_lab.recording.calls import OUTCOMES
from foundation_lab.recording.recording import Recording


class OfClient(TypedDict, total=False):
    """Only the requests of this client."""

    client: str | None


class InPeriod(TypedDict, total=False):
    """Only the work that began from `start` on and before `end`, such as ``120`` or ``"2m"``."""

    start: Moment | None
    end: Moment | None


class OfWork(OfClient, total=False):
    """Only the work of this client, and only that with this outcome, such as ``"ok"``."""

    outcome: str | None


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


def selects_rows(analysis: Function) -> Function:
    """Give an analysis those keywords of `Selection` that it does not define itself.

    It then refuses unknown keywords as with `explains_keywords`.
    """
    definition = signature(analysis)
    own = [part for part in definition.parameters.values() if part.kind != Parameter.VAR_KEYWORD]
    added = [name for name in _TYPES if name not in definition.parameters]
    known = {*definition.parameters, *added} - {"_"}

    @wraps(analysis)
    def selecting(*arguments: Any, **keywords: Any) -> Any:
        if not keywords.keys() <= known:
            refuse_unknown_keywords(selecting, keywords)
        only = {name: value for name in added if (value := keywords.pop(name, None)) is not None}
        if not only:
            return analysis(*arguments, **keywords)
        call = definition.bind(*arguments, **keywords)
        given = call.arguments
        rows = own[0].name
        given[rows] = _selected(given[rows], only, given.get("by") or (), given.get("time", "time"))
        return _noted(analysis(*call.args, **call.kwargs), only)

    selecting.__doc__ = _documented(analysis.__doc__ or "", added)
    shown = with_parameters(selecting, [*own, *(keyword(name, _TYPES[name]) for name in added)])
    return cast("Function", explains_keywords(shown))


def _selected(source: Any, only: Mapping[str, Any], by: Any, time: str) -> Any:
    """Return a part of a recording, of a frame, or of each run of a dict."""
    if isinstance(source, Sweep):
        raise TypeError(
            f"{next(iter(only))}= selects the rows of one run; give results.recording(0), or "
            "leave it out for the answer across seeds"
        )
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
    is_kept = _in_period(source, rows, only, time)
    for name in only.keys() & {"client", "outcome"}:
        is_kept &= _has_value(rows, name, only[name])
    if dataframes.is_pandas(source):
        return source[is_kept.to_numpy()]
    kept = dataframes.with_all_facts_of(source, rows.filter(is_kept))
    return kept.lazy() if isinstance(source, pl.LazyFrame) else kept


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


def _in_period(source: Any, rows: pl.DataFrame, only: Mapping[str, Any], time: str) -> pl.Series:
    """Return which rows are in the period; all, if none is given."""
    is_inside = pl.repeat(value=True, n=len(rows), eager=True)
    if not only.keys() & {"start", "end"} or rows.is_empty():
        return is_inside
    is_work = {"start", "outcome"} <= set(rows.columns) and time == "time"
    timed: Timed[Any] = Timed.of(source, time, also=["start"] if is_work else [])
    times = timed.rows["start"].fill_null(timed.rows["time"]) if is_work else timed.rows["time"]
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


def _documented(docstring: str, names: list[str]) -> str:
    """Return a docstring whose section ``Args`` ends with these keywords."""
    lines = docstring.split("\n")
    heading = next((line for line in lines if line.strip() == "Args:"), None)
    if heading is None:
        return docstring
    end = lines.index("", lines.index(heading))
    indent = heading.removesuffix("Args:") + "    "
    return "\n".join(
        [*lines[:end], *(f"{indent}{name}: {_HELP[name]}" for name in names), *lines[end:]]
    )
