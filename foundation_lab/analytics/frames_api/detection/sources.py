"""What a source holds for a search: calls, streams of work, or several series."""

from __future__ import annotations

from typing import Any, Final, NamedTuple

import polars as pl

from foundation_lab.analytics.frames import Timed, as_polars
from foundation_lab.analytics.metrics.end_to_end import until_done
from foundation_lab.analytics.metrics.streams import Stream, streams_of
from foundation_lab.analytics.named_series.frame_series import keys_of
from foundation_lab.analytics.named_series.table import holds_series
from foundation_lab.analytics.subjects import are_samples, lack_of_calls, measures_of
from foundation_lab.recording import dataframes
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.work.kinds import (
    AGENT_MESSAGES,
    QUEUED_ITEMS,
    REQUESTS,
    STORE_ITEMS,
    Work,
    kind_of_rows,
    obstacle_to_derived_work,
)

STREAM: Final = "stream"
"""The column that names the stream of a row."""

IS_MAIN: Final = "__is_main"
"""The column of `About.series` that tells the analysed work from that of further streams."""

MOVED: Final = "__moved"
"""The column of `About.series` that names the latency metric which moved most in a stream."""

_IN_TURNS: Final = 0.9
"""If this share of the rows has another name than the row before, the names are those of series.
A column with a version changes once, and one with a random status far less often than this."""


class StreamRows(NamedTuple):
    """The work of one stream that has ended.

    Attributes:
        name: The name of its client, queue, protocol or resource.
        words: Its work as in "3 % of the ... failed".
        rows: Its rows, with times in seconds.
        is_main: Whether these are among the analysed rows, and not of another kind of work.
        whole: The stream with its unfinished work, if the source is a recording.
    """

    name: str
    words: str
    rows: pl.DataFrame
    is_main: bool
    whole: Stream | None = None


def holds_calls(frame: Any) -> bool:
    """Return whether a frame or a recording has calls or other work as its rows."""
    rows, _ = as_polars(frame)
    has_columns = {"sequence", "start", "duration", "outcome"} <= set(rows.columns)
    return has_columns and not lack_of_calls(frame)


def needs_series(source: Any, column: str, time: str) -> bool:
    """Return whether a source must become named series, as `column` is not one series of it."""
    if isinstance(source, Recording):
        return holds_series(source)
    rows, _ = as_polars(source)
    if are_samples(rows):
        return rows.n_unique(["metric", "labels"]) > 1
    if holds_series(source):
        return True
    if dataframes.series_name(source) or lack_of_calls(source) or "duration" in rows.columns:
        return False
    if column not in rows.columns:
        return bool(set(measures_of(rows)) - {time})
    return _is_long(Timed.of(source, time).in_time_order().rows, column)


def _is_long(rows: pl.DataFrame, column: str) -> bool:
    """Return whether columns of text divide a column into series that run side by side."""
    if not (keys := keys_of(rows, [column])):
        return False
    share_times = 2 * rows["time"].n_unique() <= len(rows)
    turns = rows.select(pl.struct(keys).rle_id().max()).item()
    return share_times or bool(turns >= _IN_TURNS * len(rows))


def streams_in(source: Any, calls: pl.DataFrame) -> list[StreamRows]:
    """Return the streams of a source, given those of its calls or other work that are analysed."""
    if isinstance(source, Recording):
        return _of_recording(source, calls)
    kind = kind_of_rows(calls) or REQUESTS
    column = next((name for name in (kind.group, "service") if name in calls.columns), None)
    if column is None:
        return []
    parts = calls.partition_by(column, maintain_order=True, as_dict=True)
    return [
        StreamRows(str(name), f"{kind.plural} of {name}", rows, is_main=True)
        for (name,), rows in parts.items()
        if name is not None
    ]


def with_service_of_items(source: Any, rows: Any) -> Any:
    """Return the queued items of a recording until their workers were done; other rows as given.

    Many bare waits are 0, so that any ordinary wait would look like a manifold rise.
    """
    if not isinstance(source, Recording) or source.facts.entities is None:
        return rows
    if not isinstance(rows, pl.DataFrame) or kind_of_rows(rows) != QUEUED_ITEMS:
        return rows
    if obstacle_to_derived_work(source, STORE_ITEMS):
        return rows
    items = Work(STORE_ITEMS, source).ended.with_columns(work=pl.lit(QUEUED_ITEMS.name))
    return dataframes.with_all_facts_of(rows, items.select(rows.columns))


def until_items_are_done(streams: list[StreamRows]) -> list[StreamRows]:
    """Return streams that fit the rows of `with_service_of_items`."""

    def extended(own: StreamRows) -> StreamRows:
        if own.whole is None or own.whole.kind != QUEUED_ITEMS:
            return own
        whole = until_done(own.whole)
        return own._replace(rows=whole.ended, whole=whole)

    return list(map(extended, streams))


def _of_recording(recording: Recording, calls: pl.DataFrame) -> list[StreamRows]:
    main = (kind_of_rows(calls) or REQUESTS).name
    # Nobody waits for a single message of an agent, and an import may lack most of its messages.
    return [
        StreamRows(stream.name, stream.words, stream.ended, stream.kind.name == main, stream)
        for stream in streams_of(recording)
        if stream.kind.name == main or not (recording.facts.files or stream.kind == AGENT_MESSAGES)
    ]
