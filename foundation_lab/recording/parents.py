"""The parent of each call: the call in which it was made.

Every call that can contain others has an event at its start and one at its end. The cause of an
event is the previous event of its process, and a new process continues from the one that started
it. Along this chain of causes, starts and ends nest like brackets, however many calls run in
parallel, take no time or outlive their callers. No times are compared.

The publisher of a message does not wait for the consumer. So the call of a consumer belongs to the
call by which the queue accepted the message, although that one has ended.

Older recordings and tables of calls lack these events; their parents are inferred from times.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import polars as pl

from foundation_lab.instants import passed
from foundation_lab.telemetry.pattern import StoredName

if TYPE_CHECKING:
    import numpy as np

    from foundation_lab.recording.recording import Recording
    from foundation_lab.telemetry.call_parts import CallPart

    Numbers = np.ndarray[Any, Any]

_NONE: Final = -1

_SMALLEST_WAVE: Final = 0.02
"""A pass of numpy over all open rows costs as much as matching this share of them one by one."""


def spans_of(recording: Recording, calls: pl.DataFrame, parts: dict[str, CallPart]) -> pl.DataFrame:
    """Return the `parent` of each call, when its start event `opened` it, and how long it `waited`.

    The parent is a `sequence`; null if there is none or it has not ended. The other two are null
    without a start event, or without a wait before it.

    Args:
        recording: A simulated recording.
        calls: Its calls in order, with the columns `sequence` and `correlation_id`.
        parts: The result of `call_parts`.
    """
    marks = _marks(recording, calls["sequence"], parts)
    overlapping = {
        name: "attempt"
        for name, part in parts.items()
        if part.kind.overlapping and part.place in {"start", "end"}
    }
    attempts = dict(_field_of_marks(recording, marks, overlapping).iter_rows())
    is_call = marks["is_call"]
    ends, starts = (
        pl.Series(each).filter(is_call).replace(_NONE, None)
        for each in _matched(marks, list(parts.values()), attempts)
    )
    rows = is_call.cum_sum().set(~is_call, None).gather(ends) - 1  # of the parents in `calls`
    request = pl.col("correlation_id")
    parent = pl.when(request.gather(rows).eq_missing(request)).then(pl.col("sequence").gather(rows))
    wait_fields = {name: part.wait for name, part in parts.items() if part.wait is not None}
    waits = _field_of_marks(recording, marks, wait_fields)
    waited = starts.cast(pl.Int64).to_frame("row").join(waits, "row", "left", maintain_order="left")
    return calls.select(parent=parent, opened=marks["time"].gather(starts), waited=waited["value"])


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


def _marks(recording: Recording, calls: pl.Series, parts: dict[str, CallPart]) -> pl.DataFrame:
    """Return the events that have a part in a call.

    `part` is the position of the event in `parts`, and `before` the row of the nearest such event
    among its causes.
    """
    import numpy as np  # noqa: PLC0415  (heavy)

    # These arrays are indexed by `sequence`; their last entry is that of `_NONE`.
    size = len(recording) + 1
    nearest = np.full(size, _NONE, dtype=np.int32 if size < 2**31 else np.int64)
    is_call = np.zeros(size, dtype=bool)
    is_call[calls.to_numpy()] = True
    has_cause = pl.col("cause").is_between(0, "sequence", closed="left")
    part_of = np.full(size, _NONE, dtype=np.int16)
    for number, name in enumerate(parts):
        for batch in recording.batches(StoredName(name), ["sequence"]):
            part_of[batch["sequence"].to_numpy()] = number
    # A wait that took no time is not a row of `calls`, and does not matter here either.
    needs_no_row = np.array([*(part.place != "whole" for part in parts.values()), False])
    marks, count = [], 0
    for batch in recording.batches(columns=["sequence", "time", "cause"]):
        sequence = batch["sequence"].to_numpy()
        events = batch.select(
            "sequence",
            "time",
            before=pl.when(has_cause).then("cause").fill_null(_NONE),
            part=part_of[sequence],
            is_call=is_call[sequence],
        )
        is_mark = is_call[sequence] | needs_no_row[part_of[sequence]]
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


def _field_of_marks(
    recording: Recording, marks: pl.DataFrame, fields: dict[str, str]
) -> pl.DataFrame:
    """Return the `row` in `marks` and the `value` of a field, for each event named in `fields`."""
    found = [pl.DataFrame(schema={"row": pl.Int64, "value": pl.Float64})]
    for name, field in fields.items():
        for batch in recording.batches(StoredName(name), ["sequence", field]):
            rows = marks["sequence"].search_sorted(batch["sequence"]).cast(pl.Int64)
            found.append(pl.DataFrame({"row": rows, "value": batch[field].cast(pl.Float64)}))
    return pl.concat(found)


def _matched(
    marks: pl.DataFrame, parts: list[CallPart], attempts: dict[int, float]
) -> tuple[Numbers, Numbers]:
    """Return, for each row that ends a call, the row that ends its parent and that of its start.

    A span is identified by the row of its start. The attempts of a hedge start and end in the
    process of the caller, in any order; the end of one leaves a placeholder that finds the others.
    `attempts` has the number of the attempt for each row of such overlapping calls.
    """
    import numpy as np  # noqa: PLC0415  (heavy)

    brackets, accepts, resumes = _by_row(marks, parts)
    befores = marks["before"].to_numpy().data
    size = len(befores) + 1  # the last entry is that of `_NONE`
    # For each row: the innermost open span after it, the span around its own, its start, its end.
    inside, outer, start, end = (np.full(size, _NONE, befores.format).data for _ in range(4))
    races: dict[int, dict[float, int]] = {}  # the spans of all attempts, by a row of their hedge
    columns = (np.asarray(column) for column in (brackets, befores, inside, outer, start, end))
    is_plain = not attempts and not np.any(resumes)
    for row in _match_in_waves(*columns).data if is_plain else range(len(befores)):
        bracket, before = brackets[row], befores[row]
        span = inside[before]
        if resumes[row]:
            span = before if accepts[before] else span
            while span != _NONE and not accepts[span]:
                span = outer[span]
            end[span] = span
        elif span in races:
            if abs(bracket) == abs(brackets[span]) and (bracket < 0 or attempts[row] > 1):
                races[row], outer[row], inside[row] = races[span], outer[span], row
                first = races[row].setdefault(attempts[row], row)
                end[first] = row if bracket < 0 else _NONE
                continue
            if brackets[span] < 0:
                span = outer[span]
        if bracket > 0:
            outer[row], inside[row] = span, row
            if row in attempts:
                races[row] = {attempts[row]: row}
            continue
        if bracket and span != _NONE and brackets[span] == -bracket:
            start[row], end[span], span = span, max(row, end[span]), outer[span]
        outer[row] = inside[row] = span
    return np.asarray(end)[np.asarray(outer[:-1])], np.asarray(start[:-1])


def _match_in_waves(  # noqa: PLR0917  (the columns of `_matched`)
    brackets: Numbers,
    befores: Numbers,
    inside: Numbers,
    outer: Numbers,
    start: Numbers,
    end: Numbers,
) -> Numbers:
    """Fill the last four columns as `_matched` does for plain brackets; return the rows left.

    A row depends only on the one before it in its chain of causes. So each wave takes one more step
    in all requests at once. The few long chains of a closed loop are faster row by row.
    """
    import numpy as np  # noqa: PLC0415  (heavy)

    pending = np.arange(len(befores))
    is_done = np.append(np.zeros(len(befores), bool), True)
    while True:
        is_ready = is_done.take(befores.take(pending))
        wave = pending.compress(is_ready)  # several times faster than an irregular mask
        if len(wave) <= len(pending) * _SMALLEST_WAVE:
            return pending
        bracket, span = brackets.take(wave), inside.take(befores.take(wave))
        closing = np.flatnonzero((bracket < 0) & (brackets.take(span) == -bracket))
        ends, closed = wave.take(closing), span.take(closing)
        start[ends] = closed
        np.maximum.at(end, closed, ends.astype(end.dtype))
        span[closing] = outer.take(closed)
        outer[wave], inside[wave] = span, np.where(bracket > 0, wave, span)
        is_done[wave], pending = True, pending.compress(~is_ready)


def _by_row(marks: pl.DataFrame, parts: list[CallPart]) -> tuple[Any, Any, Any]:
    """Return the bracket of each row, whether a queue accepts work in it, and whether it resumes.

    A bracket is a number for each kind: positive for the start of a call, negative for its end. The
    last entries are those of `_NONE`.
    """
    import numpy as np  # noqa: PLC0415  (heavy)

    kinds = [part.kind.name for part in parts]
    signs = {"start": 1, "end": -1}
    brackets = [signs.get(part.place, 0) * (kinds.index(part.kind.name) + 1) for part in parts]
    accepts = [part.kind.role == "queue" and part.place == "whole" for part in parts]
    resumes = [_resumes(part) for part in parts]
    rows = np.append(marks["part"].to_numpy(), [_NONE])
    return (
        np.array([*brackets, 0], np.int16)[rows].data,
        np.array([*accepts, False])[rows].data,
        np.array([*resumes, False])[rows].data,
    )


def _resumes(part: CallPart) -> bool:
    """Return whether an event continues work that a queue accepted."""
    return part.place == "resume" or (part.place, part.kind.role) == ("start", "consumer")
