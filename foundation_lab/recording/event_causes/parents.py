"""The parent of each call: the call in which it was made.

Every call that can contain others has an event at its start and one at its end. The cause of an
event is the previous event of its process, and a new process continues from the one that started
it. Along this chain of causes, starts and ends nest like brackets, however many calls run in
parallel, take no time or outlive their callers. No times are compared.

For example, two requests enter a bulkhead together, and a backend serves them one after the other::

    sequence   time   event                cause   bracket   parent
           2      0   bulkhead.permitted       1   (
           3      0   bulkhead.permitted       1   (
           4      1   backend.served           2                  5
           5      1   bulkhead.finished        4   )
           6      2   backend.served           3                  7
           7      2   bulkhead.finished        6   )

A call is identified by the event that ends it. Judging by time, call 4 fits inside both bulkhead
calls. But the causes form two chains, 2-4-5 and 3-6-7, so it can only be inside the bracket that
event 2 opens and event 5 closes. Its parent is therefore 5.

The publisher of a message does not wait for the consumer. So the call of a consumer belongs to the
call by which the queue accepted the message, although that one has ended.

Older recordings and tables of calls lack these events; their parents are inferred from times.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import numpy as np
import polars as pl

from foundation_lab.recording.storage.columnwise import empty
from foundation_lab.recording.storage.row_numbers import BLOCK, ends_of_chains, or_null
from foundation_lab.telemetry.pattern import StoredName
from foundation_lab.units.instants import passed

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.recording.events import Events
    from foundation_lab.telemetry.call_parts import CallPart

    Numbers = np.ndarray[Any, Any]

_NONE: Final = -1

_SMALLEST_WAVE: Final = 0.02
"""A pass of numpy over all open rows costs as much as matching this share of them one by one.

Smaller waves are left to the loop in `_matched`. The value affects only speed, never the result.
"""


def spans_of(recording: Events, calls: pl.DataFrame, parts: dict[str, CallPart]) -> pl.DataFrame:
    """Return the `parent` of each call, when its start event `opened` it, and how long it `waited`.

    The parent is a `sequence`; null if there is none or it has not ended. The other two are null
    without a start event, or without a wait before it.

    Args:
        recording: A simulated recording.
        calls: Its calls in order, with the columns `sequence` and `correlation_id`.
        parts: The result of `call_parts`.
    """
    marks = _marks(recording, calls["sequence"], parts)
    is_call = marks["is_call"].to_numpy()
    _, outer, starts, ends = _matched(recording, marks, parts)
    # A parent usually ends after its children, so its end can only be looked up now.
    ends, starts = ends[outer[:-1][is_call]], starts[:-1][is_call]
    call_of_mark = np.full(len(marks) + 1, _NONE, ends.dtype)
    call_of_mark[:-1][is_call] = np.arange(len(calls), dtype=ends.dtype)
    parents, request = call_of_mark[ends], calls["correlation_id"]
    # A chain of causes can lead into another request, whose calls are not parents of this one's.
    parents[request[or_null(parents)].ne_missing(request).to_numpy()] = _NONE

    wait_fields = {name: part.wait for name, part in parts.items() if part.wait is not None}
    waits = _field_of_marks(recording, marks, wait_fields)
    wait_of_mark = np.full(len(marks) + 1, _NONE, ends.dtype)
    wait_of_mark[waits["row"].to_numpy()] = np.arange(len(waits))
    columns = {
        "parent": calls["sequence"][or_null(parents)],
        "opened": _times(recording)[marks["sequence"][or_null(starts)]],
        "waited": waits["value"][or_null(wait_of_mark[starts])],
    }
    return pl.DataFrame(columns)


def enclosing_brackets(
    recording: Events, events: pl.Series, parts: dict[str, CallPart]
) -> pl.DataFrame:
    """Return the calls around some events and around all starts, even calls that have not ended.

    Such a call is identified by its start event, since it has no end.

    Returns:
        For each `sequence`, the `parent` of the call that it starts or ends, the call that its
        process is `inside` afterwards, and whether it starts a call that `is_open`.
    """
    marks = _marks(recording, events, parts)
    inside, outer, _, ends = _matched(recording, marks, parts)
    sequences = marks["sequence"].cast(pl.Int64)
    rows = np.append(np.arange(len(marks)), _NONE)
    calls = np.where(ends == _NONE, rows, ends)
    is_start = np.array([*(part.place == "start" for part in parts.values()), False])
    columns = {
        "sequence": sequences,
        "parent": sequences[or_null(calls[outer[:-1]])],
        "inside": sequences[or_null(calls[inside[:-1]])],
        "is_open": is_start[marks["part"].to_numpy()] & (ends[:-1] == _NONE),
    }
    return pl.DataFrame(columns)


def nearest_causes(recording: Events, marks: pl.Series) -> Numbers:
    """Return for each event the nearest of some events in its chain of causes, or -1.

    A chain includes the event itself.
    """
    links, marked = causes_of(recording), marks.to_numpy()
    links[marked] = marked
    return ends_of_chains(links)[:-1]


def causes_of(recording: Events) -> Numbers:
    """Return the cause of each event, or -1. An extra last entry makes -1 its own cause."""
    size = len(recording) + 1
    causes: Numbers = np.full(size, _NONE, dtype=np.int32 if size < 2**31 else np.int64)
    own = np.arange(size, dtype=causes.dtype)
    if (rows := recording._in_memory) is not None:
        np.subtract(own[:-1], rows.distances, out=causes[:-1], dtype=np.int64, casting="unsafe")
    else:
        for sequence, cause in recording.batches(columns=["sequence", "cause"]):
            causes[sequence.to_numpy()] = cause.fill_null(_NONE).clip(_NONE, size).to_numpy()
    # A cause must be an earlier event. Dropping any other link ensures that chains have no cycles.
    causes[(causes < _NONE) | (causes >= own)] = _NONE
    return causes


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
    # Going backwards by end, every call on the stack ends after the current one. Those that also
    # start after it cannot enclose it, and are popped.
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


def _marks(recording: Events, calls: pl.Series, parts: dict[str, CallPart]) -> pl.DataFrame:
    """Return the events that have a part in a call.

    `part` is the position of the event in `parts`, and `before` the row of the nearest such event
    among its causes.
    """
    # These arrays are indexed by `sequence`; their last entry is that of `_NONE`.
    links = causes_of(recording)
    is_call = np.zeros(len(links), dtype=bool)
    is_call[calls.to_numpy()] = True
    part_of = np.full(len(links), _NONE, dtype=np.int16)
    for number, name in enumerate(parts):
        for batch in recording.batches(StoredName(name), ["sequence"]):
            part_of[batch["sequence"].to_numpy()] = number
    # A wait that took no time is not a row of `calls`, and does not matter here either.
    needs_no_row = np.array([*(part.place != "whole" for part in parts.values()), False])
    marks = np.flatnonzero(is_call | needs_no_row[part_of])
    causes = links[marks]
    links[marks] = marks  # a chain of causes ends at the first mark
    nearest = ends_of_chains(links)[causes]
    row_of = np.full_like(links, _NONE)
    row_of[marks] = np.arange(len(marks), dtype=links.dtype)
    columns = {"before": row_of[nearest], "part": part_of[marks], "is_call": is_call[marks]}
    return pl.DataFrame({"sequence": or_null(marks), **columns})


def _times(recording: Events) -> pl.Series:
    if (rows := recording._in_memory) is not None:
        return pl.Series(rows.times)
    return pl.concat(recording.batches(columns=["time"])).to_series()


def _field_of_marks(recording: Events, marks: pl.DataFrame, fields: dict[str, str]) -> pl.DataFrame:
    """Return the `row` in `marks` and the `value` of a field, for each event named in `fields`."""
    found = [empty({"row": pl.Int64, "value": pl.Float64})]
    for name, field in fields.items():
        for batch in recording.batches(StoredName(name), ["sequence", field]):
            rows = (
                marks["sequence"]
                .search_sorted(batch["sequence"].cast(pl.get_index_type()))
                .cast(pl.Int64)
            )
            found.append(pl.DataFrame({"row": rows, "value": batch[field].cast(pl.Float64)}))
    return pl.concat(found)


def _matched(
    recording: Events, marks: pl.DataFrame, parts: dict[str, CallPart]
) -> tuple[Numbers, ...]:
    """Return for each row the innermost open span after it, that around its own, its start and end.

    A span is identified by the row of its start. The attempts of a hedge start and end in the
    process of the caller, in any order; the end of one leaves a placeholder that finds the others.
    """
    overlapping = {
        name: "attempt"
        for name, part in parts.items()
        if part.kind.overlapping and part.place in {"start", "end"}
    }
    attempts = dict(_field_of_marks(recording, marks, overlapping).iter_rows())
    brackets, accepts, resumes = _by_row(marks, list(parts.values()))
    befores = marks["before"].to_numpy().data
    size = len(befores) + 1  # the last entry is that of `_NONE`
    inside, outer, start, end = (np.full(size, _NONE, befores.format).data for _ in range(4))
    races: dict[int, dict[float, int]] = {}  # the spans of all attempts, by a row of their hedge
    columns = map(np.asarray, (brackets, accepts, resumes, befores, inside, outer, start, end))
    # Brackets are normally matched with a stack, but chains of causes branch whenever a process
    # starts another. So the stack is a linked list that branches can share: `inside[row]` is its
    # top, and `outer` leads to the entry below. Causes come first, so a single pass is enough.
    for row in range(len(befores)) if attempts else _match_in_waves(*columns):
        bracket, before = brackets[row], befores[row]
        span = inside[before]
        if resumes[row]:
            # A consumer continues inside the call that accepted its message. That call is a single
            # event, so it is its own end.
            span = before if accepts[before] else span
            while span != _NONE and not accepts[span]:
                span = outer[span]
            end[span] = span
        elif span in races:
            # The attempts of a hedge are siblings, so they share `outer` instead of nesting, and
            # are matched by attempt number instead of by position.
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
        # An end pops the stack only if the top is a start of the same kind.
        if bracket and span != _NONE and brackets[span] == -bracket:
            start[row], end[span], span = span, max(row, end[span]), outer[span]
        outer[row] = inside[row] = span
    return tuple(map(np.asarray, (inside, outer, start, end)))


def _match_in_waves(  # noqa: PLR0917  (the columns of `_matched`)
    brackets: Numbers,
    accepts: Numbers,
    resumes: Numbers,
    befores: Numbers,
    inside: Numbers,
    outer: Numbers,
    start: Numbers,
    end: Numbers,
) -> Iterator[int]:
    """Fill the last four columns as `_matched` does without hedges, and yield the rows left to it.

    A row depends only on the one before it in its chain of causes. So each wave takes one more step
    in all requests at once. The few long chains of a closed loop are faster row by row.
    """
    is_done = np.append(np.zeros(len(befores), bool), True)
    for first in range(0, len(befores), BLOCK):
        pending = np.arange(first, min(first + BLOCK, len(befores)))
        while True:
            is_ready = is_done.take(befores.take(pending))
            wave = pending.compress(is_ready)  # several times faster than an irregular mask
            if len(wave) <= len(pending) * _SMALLEST_WAVE:
                break
            bracket, before = brackets.take(wave), befores.take(wave)
            span = inside.take(before)
            if len(resuming := np.flatnonzero(resumes.take(wave))):
                nearest = np.where(accepts[before[resuming]], before[resuming], span[resuming])
                span[resuming] = accepted = _accepting_spans(nearest, accepts, outer)
                end[accepted] = accepted
            closing = np.flatnonzero((bracket < 0) & (brackets.take(span) == -bracket))
            ends, closed = wave.take(closing), span.take(closing)
            start[ends] = closed
            np.maximum.at(end, closed, ends.astype(end.dtype))
            span[closing] = outer.take(closed)
            outer[wave], inside[wave] = span, np.where(bracket > 0, wave, span)
            is_done[wave], pending = True, pending.compress(~is_ready)
        yield from pending.tolist()
        is_done[pending] = True


def _accepting_spans(spans: Numbers, accepts: Numbers, outer: Numbers) -> Numbers:
    """Go outwards from each span to the first in which a queue accepted work, or to `_NONE`."""
    while (is_inner := (spans != _NONE) & ~accepts[spans]).any():
        spans = np.where(is_inner, outer[spans], spans)
    return spans


def _by_row(marks: pl.DataFrame, parts: list[CallPart]) -> tuple[Any, Any, Any]:
    """Return the bracket of each row, whether a queue accepts work in it, and whether it resumes.

    A bracket is a number for each kind: positive for the start of a call, negative for its end. The
    last entries are those of `_NONE`.
    """
    kinds = [part.kind.name for part in parts]
    signs = {"start": 1, "end": -1}
    brackets = [signs.get(part.place, 0) * (kinds.index(part.kind.name) + 1) for part in parts]
    accepts = [part.kind.role == "queue" and part.place == "whole" for part in parts]
    resumes = [_resumes(part) for part in parts]
    rows = np.append(marks["part"].to_numpy(), np.int16(_NONE))
    return (
        np.array([*brackets, 0], np.int16)[rows].data,
        np.array([*accepts, False])[rows].data,
        np.array([*resumes, False])[rows].data,
    )


def _resumes(part: CallPart) -> bool:
    """Return whether an event continues work that a queue accepted."""
    return part.place == "resume" or (part.place, part.kind.role) == ("start", "consumer")
