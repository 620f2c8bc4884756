"""The latencies behind `heat_map` and `steady_state`, which otherwise take any column."""

from __future__ import annotations

from typing import TYPE_CHECKING, cast

import numpy as np
import polars as pl

from foundation_lab.analytics.inputs.frames import finite_rows
from foundation_lab.analytics.inputs.rows import messages_instead, received_by_services, unmixed
from foundation_lab.analytics.inputs.selection import of_client
from foundation_lab.analytics.streams.ledger import items_of
from foundation_lab.recording.calls.table import has_calls
from foundation_lab.recording.events import Events
from foundation_lab.recording.missing_data.unknown_outcomes import have_failed
from foundation_lab.recording.work.kinds import REQUESTS, Work, main_work
from foundation_lab.stream_metrics.items import DECIMALS, State

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.inputs.frames import Frame, Rows, Timed


def rows_with(
    source: Rows[Frame], column: str, by: str | Sequence[str], client: str | None, time: str
) -> Rows[Frame]:
    """Return the rows to read a column from. Latency is that of requests, not of nested calls."""
    if client is not None:
        source = of_client(source, client, by, time, column)
    if column == "duration" and isinstance(source, Events) and has_calls(source):
        return cast("Frame", unmixed(source, by))
    return cast("Frame", received_by_services(messages_instead(source, by, column), by))


def values_over_time(
    timed: Timed[Frame], groups: Sequence[str], source: object, client: str | None = None
) -> tuple[pl.DataFrame, Timed[Frame]]:
    """Return the `finite_rows` of a column, and `timed` with any note on them.

    The durations of work are its latencies. As in `measure`, those are the successes at their start
    times, including any that ended after the run. Failures count only if the user selects them or
    groups by them.
    """
    rows = timed.rows
    if timed.column != "duration" or not {"sequence", "outcome"} <= set(rows.columns):
        return finite_rows(rows, timed.column, groups), timed
    is_ok = ~have_failed(rows)
    are_failures_chosen = not isinstance(source, Events) and not is_ok.any()
    if not (is_ok.all() or are_failures_chosen or {"outcome", "error"} & set(groups)):
        rows, timed = rows.filter(is_ok), timed.noting("latency excludes failures")
    values = finite_rows(rows, "duration", groups)
    if timed.name != "time":
        return values, timed
    values = values.with_columns((pl.col("time") - pl.col("value")).round(DECIMALS))
    if (late := _late(source, groups, client)).is_empty():
        return values, timed
    note = f"includes {len(late):,} more that succeeded after the run"
    return pl.concat([values, late], how="vertical_relaxed"), timed.noting(note)


def _late(source: object, groups: Sequence[str], client: str | None) -> pl.DataFrame:
    """Return the successes after the end of a run, of which only the stream is known."""
    if not isinstance(source, Events):
        return pl.DataFrame()
    work = main_work(source) if client is None else Work(REQUESTS, source)
    if work is None or not set(groups) <= {work.kind.group}:
        return pl.DataFrame()
    items = items_of(work) if client is None else items_of(work).of_group(client)
    late = items[items.is_in(State.LATE_OK)]
    names = [pl.Series(name, np.array(late.groups, str)[late.group], pl.String) for name in groups]
    return pl.DataFrame([*names, pl.Series("time", late.start), pl.Series("value", late.duration)])
