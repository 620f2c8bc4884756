"""The rows of a sequence diagram: messages, crashes and restarts, and folded repetitions."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator
from itertools import islice
from typing import Any, Final

import msgspec
import polars as pl

from foundation_lab.analytics.arguments import require_columns
from foundation_lab.analytics.calls.messages import messages, select_messages
from foundation_lab.analytics.frames import require_recording, seconds_in
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.sessions.legacy import NO_RESULT
from foundation_lab.recording.sessions.table import sessions_of
from foundation_lab.recording.texts.secrets import without_secrets
from foundation_lab.telemetry.events import coordination
from foundation_lab.telemetry.pattern import StoredName
from foundation_lab.units.formatting import count_text, moment_text
from foundation_lab.units.instants import passed, reached

MOST_ROWS: Final = 300
MOST_FOLDED: Final = 20_000
"""The largest number of messages that are searched for repetitions."""
LONGEST_EXCHANGE: Final = 40
"""The largest number of messages in an exchange that is folded."""

_FEWEST_REPEATS: Final = 3
"""An exchange is folded from this many occurrences on; two are easier to read in full."""

_NEEDED: Final = ("from", "to", "kind", "sent", "arrived", "outcome", "reason", "body")
_DOWN: Final = ["failed", "stopped"]

_LONG_NUMBER: Final = re.compile(r"(?<![\w.])\d+\.\d{5,}(?!\d|\.\d)")
"""A number with more decimals than people write, which is not part of a name or a version."""

_DIGITS: Final = 4
"""The significant digits of such a number. With three, close bids would often look equal."""


class Row(msgspec.Struct, frozen=True):
    """One row of a diagram.

    Attributes:
        kind: ``message``, ``down``, ``up``, ``fold`` or ``note``.
        time: Its time in seconds; of a fold, that of its first message.
        text: Its plain text.
        data: The row of the frame of messages, or the event of the agent.
        messages: The number of messages that it stands for.
    """

    kind: str
    time: float
    text: str
    data: dict[str, Any] = {}
    messages: int = 0


def rows_of(
    source: Recording | pl.DataFrame, *, fold: bool, most: int | None = MOST_ROWS, **filters: Any
) -> tuple[list[Row], int]:
    """Return the first rows, and the number of messages that pass the filters."""
    if isinstance(source, pl.DataFrame):
        require_columns(source, "messages", _NEEDED)
    else:
        require_recording(source)
    sent = source["sent"] if isinstance(source, pl.DataFrame) else pl.Series()
    filters |= {name: seconds_in(source, sent, filters[name], name) for name in ("start", "end")}
    if isinstance(source, pl.DataFrame):
        frame = select_messages(source, **filters)
    else:
        frame = messages(source, **filters)
    rows = [
        Row("message", row["sent"], _words(row), row, 1)
        for row in frame.head(MOST_FOLDED).sort("sent", maintain_order=True).iter_rows(named=True)
    ]
    if rows and not isinstance(source, pl.DataFrame):
        start, end = filters["start"], filters["end"]
        if filters["request"] is None:
            rows += _outages(source, list(places_of(rows)), start, end)
        else:
            last = _last_event(source, filters["request"], frame)
            outages = _outages(source, list(places_of(rows)), rows[0].time, end)
            rows += [row for row in outages if row.data["sequence"] <= last]
        rows.sort(key=lambda row: row.data["sequence"])
    return list(islice(_folded(rows) if fold else rows, most)), len(frame)


def places_of(rows: list[Row]) -> dict[str, int]:
    """Return the position of each agent, in order of appearance."""
    names = [row.data[end] for row in rows if row.kind == "message" for end in ("from", "to")]
    names += [row.data["agent_id"] for row in rows if row.kind in {"down", "up"}]
    return {name: place for place, name in enumerate(dict.fromkeys(names))}


def with_ending(rows: list[Row], session: dict[str, Any]) -> list[Row]:
    """Return the rows of a session with a note on its result or error, if it has one."""
    if session["error"] == NO_RESULT or session["outcome"] is None:
        return rows
    result = "ended" if session["result"] is None else f"result: {session['result']}"
    text = without_secrets(result if session["error"] is None else session["error"])
    ending = Row("note", session["time"], rounded(text), {"sequence": session["sequence"]})
    later = (
        place
        for place, row in enumerate(rows)
        if row.kind != "fold" and row.data["sequence"] > session["sequence"]
    )
    place = next(later, len(rows))
    return [*rows[:place], ending, *rows[place:]]


def rounded(text: str) -> str:
    """Return a text in which long numbers have four significant digits, or two decimals.

    >>> rounded("[3.149486049025154, 0.000123456, 1234.56789, 2.125] to 10.0.12345.1")
    '[3.149, 0.0001235, 1234.57, 2.125] to 10.0.12345.1'
    """

    def short(found: re.Match[str]) -> str:
        number = float(found[0])
        return f"{number:.{_DIGITS}g}" if number < 10 ** (_DIGITS - 2) else f"{number:.2f}"

    return _LONG_NUMBER.sub(short, text)


def _words(row: dict[str, Any]) -> str:
    body = "" if row["body"] is None else f": {rounded(row['body'])}"
    return f"{row['kind']}{body}"


def _last_event(recording: Recording, request: str, own: pl.DataFrame) -> float:
    """Return the number of the last event of a session or request; infinity if it is open.

    A crash after the last message still belongs to a request that waited for the crashed agent.
    """
    sessions = sessions_of(recording).all
    ends = sessions.filter(session_id=request)["sequence"].to_list()
    if not ends:
        if own["outcome"].is_in(["waiting", "in_flight"]).any():
            return math.inf
        is_own = pl.col("message_id").is_in(own["message_id"].implode())
        parts = [
            recording.frame(fate, ["sequence", "message_id"]).filter(is_own)
            for fate in (coordination.MessageHandled, coordination.MessageDropped)
        ]
        parts += [rows.filter(correlation_id=request) for rows in (sessions, recording.calls)]
        ends = [end for rows in parts for end in rows["sequence"]]
    return math.inf if None in ends else float(max(*ends, *own["sequence"], 0))


def _outages(
    recording: Recording, agents: list[str], start: float | None, end: float | None
) -> list[Row]:
    """Return the crashes, stops and restarts in a period, and outages that last into it."""
    changes = recording.frame(StoredName("foundation.mabeam.agent.state_change")).filter(
        pl.col("agent_id").is_in(agents)
    )
    rows: list[Row] = []
    down: dict[str, Row] = {}
    for event in changes.filter(pl.col("to").is_in(_DOWN) | pl.col("from").is_in(_DOWN)).to_dicts():
        name, time = event["agent_id"], event["time"]
        if end is not None and reached(end, time):
            break
        if event["to"] in _DOWN:
            text = (
                "crashed" if event["reason"] == "crashed" else f"{event['to']}: {event['reason']}"
            )
            down.setdefault(name, Row("down", time, text, event))
        elif name in down and event["to"] != "unregistered":
            began = down.pop(name)
            if start is None or not passed(time, start):
                rows += [began, Row("up", time, "restarted", event)]
    return [*rows, *down.values()]


def _folded(rows: list[Row]) -> Iterator[Row]:
    """Yield the rows; of three or more equal exchanges in a row, only the first and a fold."""
    numbers: dict[object, int] = {}
    keys = [numbers.setdefault(_key(row), len(numbers)) for row in rows]
    at = 0
    while at < len(rows):
        length, times = _repetition(keys, at)
        yield from rows[at : at + length]
        if hidden := rows[at + length : at + length * times]:
            text = f"{count_text(length, 'message')} above: {times - 1:,} more times"
            text += f", until {moment_text(hidden[-1].time)}"
            yield Row("fold", hidden[0].time, text, messages=len(hidden))
        at += length * times


def _key(row: Row) -> object:
    """Return what equal messages have in common; their texts may differ in numbers."""
    if row.kind != "message":
        return object()
    fields = (row.data.get(name) for name in ("from", "to", "kind", "outcome", "reason", "truth"))
    return (*fields, re.sub(r"\d+", "0", row.text))


def _repetition(keys: list[int], at: int) -> tuple[int, int]:
    """Return the length and the number of the equal exchanges at a row that hide most rows.

    The order within an exchange may vary, as that of the answers to a broadcast does.
    """
    best, most_hidden = (1, 1), 0
    for length in range(1, min(LONGEST_EXCHANGE, (len(keys) - at) // _FEWEST_REPEATS) + 1):
        first, times = sorted(keys[at : at + length]), 1
        while sorted(keys[at + times * length : at + (times + 1) * length]) == first:
            times += 1
        if times >= _FEWEST_REPEATS and length * (times - 1) > most_hidden:
            best, most_hidden = (length, times), length * (times - 1)
    return best
