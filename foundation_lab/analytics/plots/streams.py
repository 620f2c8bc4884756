"""Plots of a run by its names: all its streams, or one stream, service or event field."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

import polars as pl

from foundation_lab.analytics.inputs.rows import note_on_overdue
from foundation_lab.analytics.inputs.runs import RUN
from foundation_lab.analytics.results.captions import About, about_of
from foundation_lab.analytics.series.event_series import (
    event_series,
    refers_to_events,
    series_names,
)
from foundation_lab.analytics.series.table import holds_series, time_series
from foundation_lab.analytics.streams.stream_names import find_stream
from foundation_lab.analytics.streams.streams import Stream, streams_of
from foundation_lab.charts.drawing.labels import numbered
from foundation_lab.charts.drawing.texts import shortened, stream_words
from foundation_lab.charts.request_ids import KIND, timings_with_ids
from foundation_lab.errors import UnknownName
from foundation_lab.prose import code
from foundation_lab.recording.frames.dataframes import backdrop_of
from foundation_lab.recording.frames.time_units import has_unknown_unit
from foundation_lab.recording.work.kinds import OF_SIMPY_MODELS
from foundation_lab.units.formatting import duration_text, number_text, share_text
from foundation_lab.units.values import SECONDS, SHARE

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.recording.events import Events

_TELLING: Final = ("failures", "errors", "losses", "refusals", "latency", "own time")
"""The measures of which a title states the peak: the first that is not 0 throughout."""


def work_of_streams(run: Events) -> tuple[pl.DataFrame, About] | None:
    """Return the ended work of each stream, if a simulation has several kinds of work.

    The rows of its main work would then leave out its queues or its agents.
    """
    streams = [] if run.facts.files else streams_of(run)
    kinds = {stream.kind.name for stream in streams if not stream.items.is_open.all()}
    if len(kinds) <= 1 or any(stream.kind in OF_SIMPY_MODELS for stream in streams):
        return None
    return _durations(run, streams)


def series_named(run: Events, name: str, by: Sequence[str]) -> tuple[pl.DataFrame, About]:
    """Return the series of a stream or a service, the one series with a name, or an event field.

    Raises:
        UnknownName: The run has none of these with that name.
    """
    if not streams_of(run) and not holds_series(run):
        return _field(run, name, by)
    every = time_series(run)
    # A stream whose name another kind of work shares is called "jobs (messages)".
    names = [name, *(stream.name for stream in streams_of(run) if stream.group == name)]
    rows = every.filter(pl.col("subject").is_in(names) | (pl.col("series") == name))
    if rows.is_empty() and (stream := find_stream(run, name)):
        return _durations(run, [stream])
    if rows.is_empty() and refers_to_events(run, name):
        return _field(run, name, by)
    if rows.is_empty():
        subjects = every.select(pl.coalesce(pl.col("subject").replace("", None), "series"))
        fields = series_names(run) if "." in name else []
        known = [*subjects.to_series().unique(maintain_order=True), *fields]
        raise UnknownName.among("stream or service", name, known)
    about = about_of(every) or About()
    return rows, replace(
        about,
        title=f"Series of {shortened(name)}",
        rows=about.windows,
        lead=_peak(rows, run),
        cautions=tuple(note_on_overdue(run)),
    )


def field_of_runs(
    runs: Mapping[Any, Events], name: str, by: Sequence[str]
) -> tuple[pl.DataFrame, About]:
    """Return the samples of an event field in several runs, by the time since each one's start."""
    fields = {str(key): _field(run, name, by) for key, run in runs.items()}
    parts = [rows.with_columns(pl.lit(key).alias(RUN)) for key, (rows, _) in fields.items()]
    cautions = [
        f"in run {code(key)}, {text}" for key, (_, own) in fields.items() for text in own.cautions
    ]
    _, first = next(iter(fields.values()))
    about = replace(
        first,
        groups=(RUN, *by),
        start=None,
        backdrop=None,
        clock_unit=first.shown_unit,
        cautions=tuple(cautions),
    )
    return pl.concat(parts, how="vertical_relaxed"), about


def _durations(run: Events, streams: Sequence[Stream]) -> tuple[pl.DataFrame, About]:
    in_model_time = has_unknown_unit(run)
    names = [stream_words(each.kind, None if each.is_pooled else each.group) for each in streams]
    rows = pl.concat(
        _with_ids(stream).with_columns(stream=pl.lit(name))
        for stream, name in zip(streams, numbered(names), strict=True)
    )
    about = About(
        "calls",
        "Duration over time",
        column="duration",
        is_seconds=not in_model_time,
        in_model_time=in_model_time,
        groups=("stream",),
        parts={"streams": dict(zip(numbered(names), (each.name for each in streams), strict=True))},
        start=run.facts.start,
        backdrop=backdrop_of(run),
        cautions=tuple(note_on_overdue(run)),
    )
    return rows, about


def _with_ids(stream: Stream) -> pl.DataFrame:
    """Return the rows of a stream's finished work, with their correlation ids."""
    rows = timings_with_ids(stream.work)
    rows = rows if stream.is_pooled else rows.filter(group=stream.group)
    return rows.sort("time", maintain_order=True).select(
        pl.col("time", "duration").cast(pl.Float64),
        pl.col("outcome", "correlation_id").cast(pl.String),
        KIND,
    )


def _field(run: Events, name: str, by: Sequence[str]) -> tuple[pl.DataFrame, About]:
    series, in_model_time = event_series(run, name, by), has_unknown_unit(run)
    return series.rows, About(
        "calls",
        f"{shortened(name)} over time",
        column=name,
        is_seconds=series.unit == SECONDS and not in_model_time,
        groups=tuple(by),
        start=run.facts.start,
        backdrop=backdrop_of(run),
        in_model_time=in_model_time,
        cautions=series.cautions,
    )


def _peak(rows: pl.DataFrame, run: Events) -> tuple[str, ...]:
    """Return a sentence on the highest value of the most telling measure, if there is one."""
    for measure in _TELLING:
        if len(own := rows.filter(pl.col("value") > 0, measure=measure)):
            peak = own.sort("value", descending=True, maintain_order=True).row(0, named=True)
            if peak["unit"] == SECONDS:
                name, value = f"mean {peak['series']}", duration_text(peak["value"])
            elif peak["unit"] == SHARE:
                name, value = peak["series"], share_text(peak["value"])
            else:
                name, value = peak["series"], f"{number_text(peak['value'])} ({peak['unit']})"
            return (
                f"the {name} peaked at {value}, in the window from {run.clock.text(peak['time'])}",
            )
    return ()
