"""The rows of a sequence diagram: messages, faults and violations, and folded repetitions."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator
from itertools import islice
from typing import Any, Final

import polars as pl

from foundation_lab.analytics.agents.messages import messages, select_messages
from foundation_lab.analytics.agents.session_example import example_session, role_of
from foundation_lab.analytics.inputs.arguments import require_columns
from foundation_lab.analytics.inputs.frames import require_recording, seconds_in
from foundation_lab.analytics.waterfalls.fault_rows import fault_rows
from foundation_lab.analytics.waterfalls.wording import words_for_run
from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.charts.drawing.chart import Chart
from foundation_lab.charts.drawing.texts import LONGEST_NAME, shortened
from foundation_lab.charts.shapes.sequence import DiagramRow, Sequence, places_of, rounded
from foundation_lab.prose import plain
from foundation_lab.recording.events import Events
from foundation_lab.recording.inputs.ids import full_id
from foundation_lab.recording.sessions.labels import ending_text, noun_for
from foundation_lab.recording.sessions.legacy import NO_RESULT
from foundation_lab.recording.sessions.table import sessions_of
from foundation_lab.recording.texts.secrets import without_secrets
from foundation_lab.telemetry.events import coordination
from foundation_lab.telemetry.events.action import Taken
from foundation_lab.telemetry.pattern import StoredName
from foundation_lab.units.formatting import count_text, duration_text, moment_text
from foundation_lab.units.instants import passed, reached

MOST_ROWS: Final = 300
MOST_FOLDED: Final = 20_000
"""The largest number of messages that are searched for repetitions."""
LONGEST_EXCHANGE: Final = 40
"""The largest number of messages in an exchange that is folded."""

_FEWEST_REPEATS: Final = 3
"""An exchange is folded from this many occurrences on; two are easier to read in full."""

_NEEDED: Final = ("from", "to", "kind", "sent", "arrived", "outcome", "reason", "body")
_MOST_ACTIONS: Final = 8
"""More rows of actions would crowd out the messages."""

_DOWN: Final = ["failed", "stopped"]

_ROWS_WITHOUT_FILTER: Final = 36
"""The rows that are shown if the user has not chosen any: about one screen."""

_TITLE: Final = "Messages between agents"
_HOW_TO_CHOOSE: Final = "select others with request=, agent= or start="

NO_MESSAGES: Final = empty_chart(_TITLE, "No message was sent.")


def chart_of_request(recording: Events, request: str) -> Chart:
    """Return the diagram of a session, or of the messages of a request, for `lab.plot`."""
    diagram = diagram_of(recording, fold=True, agent=None, request=request, start=None, end=None)
    if diagram is None:
        return NO_MESSAGES
    return diagram._replace(note=f"{plain(words_for_run(recording))} · {diagram.note}").chart()


def diagram_of(source: Events | pl.DataFrame, *, fold: bool, **filters: Any) -> Sequence | None:
    """Return the diagram of `sequence_diagram`, if there are messages."""
    if isinstance(source, Events | pl.DataFrame):  # `rows_of` refuses anything else
        filters["request"] = full_id(source, filters["request"])
    rows, total = rows_of(source, fold=fold, **filters)
    if not rows:
        return None

    # A frame is the user's own choice of messages, unless it is too long to be shown.
    room = _ROWS_WITHOUT_FILTER if isinstance(source, Events) else MOST_ROWS - 1
    hint = ""
    if fold and len(rows) > room and all(value is None for value in filters.values()):
        if example := _example(source):
            filters["request"], hint = example
            rows, total = rows_of(source, fold=fold, **filters)
        rows = rows[:_ROWS_WITHOUT_FILTER]

    title, note = _TITLE, count_text(total, "message")
    is_cut = (shown := sum(row.messages for row in rows)) < total
    if is_cut:
        note = f"the first {shown:,} of {note}"
    if session := _session(source, filters["request"]):
        title, note = _title_of(session), f"{note} of {shortened(session['session_id'], 60)}"
        rows = rows if is_cut else with_ending(rows, session)
    if hint:
        note += f"\n{hint}"
    elif is_cut:
        note += f"; {_HOW_TO_CHOOSE}"
    return Sequence(rows, title, note)


def rows_of(
    source: Events | pl.DataFrame, *, fold: bool, most: int | None = MOST_ROWS, **filters: Any
) -> tuple[list[DiagramRow], int]:
    """Return the first rows, and the number of messages that pass the filters."""
    if isinstance(source, pl.DataFrame):
        require_columns(source, "messages", _NEEDED)
    else:
        require_recording(source)
    filters["request"] = full_id(source, filters["request"])
    sent = source["sent"] if isinstance(source, pl.DataFrame) else pl.Series()
    filters |= {name: seconds_in(source, sent, filters[name], name) for name in ("start", "end")}
    if isinstance(source, pl.DataFrame):
        frame = select_messages(source, **filters)
    else:
        frame = messages(source, **filters)
    first = frame.head(MOST_FOLDED).sort("sent", maintain_order=True).iter_rows(named=True)
    rows = [DiagramRow("message", row["sent"], _words(row), row, 1) for row in map(_masked, first)]
    if rows and not isinstance(source, pl.DataFrame):
        start, end = filters["start"], filters["end"]
        agents, began = list(places_of(rows)), rows[0].time
        ended = max(row.data["arrived"] or row.time for row in rows)
        rows += fault_rows(source, agents, began, ended)
        rows += _actions(source, began, ended)
        if filters["request"] is None:
            rows += _outages(source, agents, start, end)
            rows += _violations(source, began, ended)
        else:
            last = _last_event(source, filters["request"], frame)
            outages = _outages(source, agents, began, end)
            rows += [row for row in outages if row.data["sequence"] <= last]
        rows.sort(key=lambda row: row.data["sequence"])
    return list(islice(_folded(rows) if fold else rows, most)), len(frame)


def with_ending(rows: list[DiagramRow], session: dict[str, Any]) -> list[DiagramRow]:
    """Return the rows of a session with a note on its result or error, if it has one."""
    if session["error"] == NO_RESULT or session["outcome"] is None:
        return rows
    result = "ended" if session["result"] is None else f"result: {session['result']}"
    text = without_secrets(result if session["error"] is None else session["error"])
    ending = DiagramRow("note", session["time"], rounded(text), {"sequence": session["sequence"]})
    later = (
        place
        for place, row in enumerate(rows)
        if row.kind != "fold" and row.data["sequence"] > session["sequence"]
    )
    place = next(later, len(rows))
    return [*rows[:place], ending, *rows[place:]]


def _example(source: Events | pl.DataFrame) -> tuple[str, str] | None:
    """Return the id of the session that explains most, and why it is shown."""
    found = example_session(source, with_messages=True) if isinstance(source, Events) else None
    if isinstance(source, pl.DataFrame) or found is None or not found.session["messages"]:
        return None
    which = f"{role_of(source, found).lower()} {noun_for([found.session['protocol']])}"
    count = len(sessions_of(source).all)
    return found.session["session_id"], f"{which} ({count:,} in all); {_HOW_TO_CHOOSE}"


def _session(source: Events | pl.DataFrame, request: str | None) -> dict[str, Any] | None:
    """Return the session that a request names, unless several sessions have used its id."""
    if request is None or isinstance(source, pl.DataFrame):
        return None
    found = sessions_of(source).all.filter(session_id=request)
    return found.row(0, named=True) if len(found) == 1 else None


def _title_of(session: dict[str, Any]) -> str:
    noun = noun_for([session["protocol"]])
    subject = f"{'An' if noun[0] in 'aeiou' else 'A'} {noun}"
    if session["outcome"] is None:
        return f"{subject} was still open at the end of the run"
    ending = shortened(without_secrets(ending_text(session["error"])), 60)
    if session["duration"] is None:
        return f"{subject} {ending}"
    return f"{subject} {ending} after {duration_text(session['duration'])}"


def _masked(message: dict[str, Any]) -> dict[str, Any]:
    """Return a message without the secrets in its content, which labels and tooltips show."""
    texts = (name for name in ("body", "truth") if isinstance(message.get(name), str))
    return message | {name: without_secrets(message[name]) for name in texts}


def _words(row: dict[str, Any]) -> str:
    body = "" if row["body"] is None else f": {rounded(row['body'])}"
    return f"{row['kind']}{body}"


def _last_event(recording: Events, request: str, own: pl.DataFrame) -> float:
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
    recording: Events, agents: list[str], start: float | None, end: float | None
) -> list[DiagramRow]:
    """Return the crashes, stops and restarts in a period, and outages that last into it."""
    changes = recording.frame(StoredName("foundation.mabeam.agent.state_change")).filter(
        pl.col("agent_id").is_in(agents)
    )
    rows: list[DiagramRow] = []
    down: dict[str, DiagramRow] = {}
    for event in changes.filter(pl.col("to").is_in(_DOWN) | pl.col("from").is_in(_DOWN)).to_dicts():
        name, time = event["agent_id"], event["time"]
        if end is not None and reached(end, time):
            break
        if event["to"] in _DOWN:
            text = (
                "crashed" if event["reason"] == "crashed" else f"{event['to']}: {event['reason']}"
            )
            down.setdefault(name, DiagramRow("down", time, text, event))
        elif name in down and event["to"] != "unregistered":
            began = down.pop(name)
            if start is None or not passed(time, start):
                rows += [began, DiagramRow("up", time, "restarted", event)]
    return [*rows, *down.values()]


def _actions(recording: Events, start: float, end: float) -> Iterator[DiagramRow]:
    """Yield the first actions in a period. The last row counts any others."""
    if Taken.event_name not in recording.counts:
        return
    taken = recording.frame(Taken).filter(pl.col("time").is_between(start, end))
    for number, event in enumerate(taken.head(_MOST_ACTIONS).to_dicts(), start=1):
        text = shortened(event["label"], LONGEST_NAME)
        if number == _MOST_ACTIONS < len(taken):
            text += f", and {count_text(len(taken) - number, 'later action')}"
        yield DiagramRow("action", event["time"], text, {"sequence": event["sequence"]})


def _violations(recording: Events, start: float, end: float) -> Iterator[DiagramRow]:
    """Yield the rules that an event broke in a period."""
    for each in recording.facts.defects:
        if each.events and each.time is not None and start <= each.time <= end:
            yield DiagramRow(
                "verdict", each.time, f"violation: {each.rule}", {"sequence": each.events[-1]}
            )


def _folded(rows: list[DiagramRow]) -> Iterator[DiagramRow]:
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
            yield DiagramRow("fold", hidden[0].time, text, messages=len(hidden))
        at += length * times


def _key(row: DiagramRow) -> object:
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
