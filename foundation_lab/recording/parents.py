"""The parent of each call: the call in which it was made.

Every call that can contain others has an event at its start and one at its end. The cause of an
event is the previous event of its process, and a new process continues from the one that started
it. Along this chain of causes, starts and ends nest like brackets, however many calls run in
parallel, take no time or outlive their callers. No times are compared.

Older recordings and tables of calls lack these events; their parents are inferred from times.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import polars as pl

from foundation_lab.instants import passed

if TYPE_CHECKING:
    import numpy as np

    from foundation_lab.recording.recording import Recording

    Numbers = np.ndarray[Any, Any]

_SPANS: Final = {
    "async": ("started", "completed", "failed"),
    "bulkhead": ("permitted", "finished"),
    "circuit_breaker": ("call_start", "call_success", "call_failure", "call_ignored"),
    "hedge": ("started", "won", "failed", "cancelled"),
    "load_shed": ("admitted", "finished"),
    "request": ("started", "finished"),
    "retry": ("attempt_start", "attempt_success", "attempt_failure", "ignored_error"),
    "server": ("called", "finished"),
    "timeout": ("started", "finished", "timed_out"),
}
"""For each family of events, the one that starts a call, then those that end it."""

_BRACKETS: Final = {
    f"foundation.{family}.{name}": -number if place else number
    for number, (family, names) in enumerate(_SPANS.items(), start=1)
    for place, name in enumerate(names)
}
"""A number for each family: positive for the start of a call, negative for its end."""

_HEDGE: Final = _BRACKETS["foundation.hedge.started"]
_DELIVERY: Final = "foundation.queue.delivered"
"""Begins a new tree of calls: the publisher of a message does not wait for the consumer."""

_NONE: Final = -1


def spans_of(recording: Recording, calls: pl.DataFrame) -> pl.DataFrame:
    """Return the `parent` of each call, and the time of the event that `opened` it, if any.

    The parent is a `sequence`; null if there is none or it has not ended. `calls` are those of a
    simulation, in order, with the columns `sequence`, `attempt` and `correlation_id`.
    """
    marks = _marks(recording, calls["sequence"])
    hedged = marks.with_row_index("row").filter(pl.col("bracket").abs() == _HEDGE)
    columns = ["sequence", "attempt"]
    numbered = pl.concat([calls[columns].drop_nulls(), recording.frame("hedge.started", columns)])
    attempts = dict(hedged.join(numbered, on="sequence").select("row", "attempt").iter_rows())
    is_call = marks["is_call"]
    ends, starts = (
        pl.Series(each).filter(is_call).replace(_NONE, None) for each in _matched(marks, attempts)
    )
    rows = is_call.cum_sum().set(~is_call, None).gather(ends) - 1  # of the parents in `calls`
    request = pl.col("correlation_id")
    parent = pl.when(request.gather(rows).eq_missing(request)).then(pl.col("sequence").gather(rows))
    return calls.select(parent=parent, opened=marks["time"].gather(starts))


def enclosing_calls(calls: pl.DataFrame) -> pl.Series:
    """Return the `sequence` of the enclosing call of each call; null for outermost calls.

    A call is enclosed by a call of the same correlation id that ends later and does not start
    later. Calls of the same service do not enclose each other, because the attempts of a hedge
    overlap.
    """
    order = (
        calls.with_row_index("row")
        .filter(pl.col("correlation_id").is_not_null() & pl.col("correlation_id").is_duplicated())
        .sort("correlation_id", "sequence", descending=True)
    )
    parents: list[int | None] = [None] * len(calls)
    around: list[tuple[float, Any, int]] = []  # calls that end later, the outermost first
    group = None
    columns = ("row", "correlation_id", "start", "kind", "service", "sequence")
    for row, correlation_id, start, kind, service, sequence in order.select(columns).iter_rows():
        if correlation_id != group:
            group = correlation_id
            around.clear()
        while around and passed(start, around[-1][0]):
            around.pop()
        target = (kind, service)
        parents[row] = next((each for _, other, each in reversed(around) if other != target), None)
        around.append((start, target, sequence))
    return pl.Series("parent", parents, dtype=pl.Int64)


# -- Private ---------------------------------------------------------------------------------------


def _marks(recording: Recording, calls: pl.Series) -> pl.DataFrame:
    """Return the starts and ends of calls; `before` is the row of the nearest among the causes."""
    import numpy as np  # noqa: PLC0415  (heavy)

    # Both arrays are indexed by `sequence`; their last entry is that of `_NONE`.
    size = len(recording) + 1
    nearest = np.full(size, _NONE, dtype=np.int32 if size < 2**31 else np.int64)
    is_call = np.zeros(size, dtype=bool)
    is_call[calls.to_numpy()] = True
    is_earlier = pl.col("cause").is_between(0, "sequence", closed="left")
    has_cause = is_earlier & (pl.col("event") != _DELIVERY)
    marks, count = [], 0
    for batch in recording.batches(columns=["sequence", "time", "event", "cause"]):
        sequence = batch["sequence"].to_numpy()
        events = batch.select(
            "sequence",
            "time",
            before=pl.when(has_cause).then("cause").fill_null(_NONE),
            bracket=pl.col("event").replace_strict(_BRACKETS, default=0, return_dtype=pl.Int8),
            is_call=is_call[sequence],
        )
        is_mark = (events["is_call"] | (events["bracket"] != 0)).to_numpy()
        before, first = events["before"].to_numpy().copy(), sequence[0]
        pending = np.flatnonzero(before >= first)
        while len(pending := pending[~is_mark[before[pending] - first]]):
            before[pending] = before[before[pending] - first]  # halves every remaining distance
            pending = pending[before[pending] >= first]
        nearest[sequence[is_mark]] = count + np.arange(is_mark.sum())
        nearest[sequence[~is_mark]] = nearest[before[~is_mark]]
        marks.append(events.with_columns(before=nearest[before]).filter(is_mark))
        count += marks[-1].height
    return pl.concat(marks)


def _matched(marks: pl.DataFrame, attempts: dict[int, int]) -> tuple[Numbers, Numbers]:
    """Return, for each row that ends a call, the row that ends its parent and that of its start.

    A span is identified by the row of its start. The attempts of a hedge start and end in the
    process of the caller, in any order; the end of one leaves a placeholder that finds the others.
    `attempts` has the number of the attempt for each row of a hedge.
    """
    import numpy as np  # noqa: PLC0415  (heavy)

    brackets, befores = (marks[name].to_numpy().data for name in ("bracket", "before"))
    size = len(brackets) + 1  # the last entry is that of `_NONE`
    # For each row: the innermost open span after it, the span around its own, its start, its end.
    inside, outer, start, end = (np.full(size, _NONE, befores.format).data for _ in range(4))
    races: dict[int, dict[int, int]] = {}  # the spans of all attempts, by a row of their hedge
    for row, (bracket, before) in enumerate(zip(brackets, befores, strict=True)):
        span = inside[before]
        if span in races:
            if abs(bracket) == _HEDGE and (bracket < 0 or attempts[row] > 1):
                races[row], outer[row], inside[row] = races[span], outer[span], row
                first = races[row].setdefault(attempts[row], row)
                end[first] = row if bracket < 0 else _NONE
                continue
            if brackets[span] < 0:
                span = outer[span]
        if bracket > 0:
            outer[row], inside[row] = span, row
            if bracket == _HEDGE:
                races[row] = {attempts[row]: row}
            continue
        if bracket and span != _NONE and brackets[span] == -bracket:
            start[row], end[span], span = span, row, outer[span]
        outer[row] = inside[row] = span
    return np.asarray(end)[np.asarray(outer[:-1])], np.asarray(start[:-1])
