"""Sequence diagrams of messages between agents, as a figure and as Mermaid text."""

from __future__ import annotations

import re
from bisect import bisect_left, bisect_right
from typing import TYPE_CHECKING, Any, Final, TypeAlias

import polars as pl

from foundation_lab.analytics.calls.session_example import example_session, role_of
from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.charts.palette import (
    BLACK,
    BLUE,
    CREAM,
    GREEN,
    GREY,
    RED,
    SKY,
    WHITE,
    translucent,
)
from foundation_lab.charts.plotly.reading import from_plotly
from foundation_lab.charts.plotly.writing import base_layout, label
from foundation_lab.recording.inputs import opens_paths
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.sessions.labels import ending_text, noun_for
from foundation_lab.recording.sessions.table import sessions_of
from foundation_lab.recording.texts.secrets import without_secrets
from foundation_lab.reporting.sequence_rows import (
    MOST_ROWS,
    Row,
    places_of,
    rounded,
    rows_of,
    with_ending,
)
from foundation_lab.units.formatting import count_text, duration_text

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.charts.plotly.figure import Figure
    from foundation_lab.units.clock import Moment

ROW_PIXELS: Final = 26
ROWS_BETWEEN_NAMES: Final = 18
"""The names are repeated so often that a window of 500 pixels always shows them."""

_ROWS_WITHOUT_FILTER: Final = 36
"""The rows that are shown if the user has not chosen any: about one screen."""

_TITLE: Final = "Messages between agents"
_NO_MESSAGES: Final = empty_chart(_TITLE, "No message was sent.")
_HOW_TO_CHOOSE: Final = "select others with request=, agent= or start="

_Parts: TypeAlias = tuple[list[dict[str, Any]], dict[str, Any]]

_COLOURS: Final = {"handled": GREEN, "waiting": BLUE, "in_flight": GREY, "dropped": RED}
_SPECIAL: Final = re.compile(r"\b[eE][nN][dD]\b|[^\w .,?!()'=/+-]")


@opens_paths
def sequence_diagram(
    messages: Recording | pl.DataFrame,
    *,
    agent: str | Iterable[str] | None = None,
    request: str | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
    fold: bool = True,
) -> Figure:
    """Return a figure with a lifeline for each agent and a row for each message, at most 300 rows.

    Rows are in the order of sending. The arrow of a dropped message ends with a cross. Bars on the
    lifelines show work on messages, and outages. Long numbers are rounded, except in tooltips.

    Without a filter, a recording whose messages do not fit on a screen is shown by one session: a
    failed one, or else the slowest. If it has no sessions, its first messages are shown.

    Args:
        messages: A recording; or the frame of `foundation_lab.analytics.messages`, which has no
            crashes.
        agent: Only messages from or to this agent, or these agents.
        request: Only the messages of a session or a request, and the crashes during it; see
            `foundation_lab.analytics.messages`.
        start: Only messages sent at or after this time.
        end: Only messages sent before this time.
        fold: Whether an exchange that occurs three or more times in a row is shown once. Its
            repetitions may differ in numbers and in the order of their messages. Without it, up to
            300 rows are shown even without a filter.

    Raises:
        ValueError: A column is missing, or no message has this agent or request.

    Examples:
        >>> from foundation_lab import lab
        >>> from foundation_lab.reporting import charts
        >>> recording = lab.run("agents_vote", until=15)
        >>> first = recording.sessions["session_id"][0]
        >>> charts.sequence_diagram(recording, request=first).layout.title.text[:22]
        'A vote completed after'
    """
    from foundation_lab.charts.plotly import figure  # noqa: PLC0415  (reports need no plotly)

    parts = _diagram(messages, fold=fold, agent=agent, request=request, start=start, end=end)
    return figure.figure_of(_NO_MESSAGES) if parts is None else figure.figure_of_parts(*parts)


def mermaid(
    messages: Recording | pl.DataFrame,
    *,
    agent: str | Iterable[str] | None = None,
    request: str | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
    fold: bool = False,
) -> str:
    """Return the diagram as Mermaid text, for Markdown pages; see `sequence_diagram`."""
    rows, total = rows_of(messages, agent=agent, request=request, start=start, end=end, fold=fold)
    places = places_of(rows)
    lines = [f"participant p{place} as {_plain(name)}" for name, place in places.items()]
    for row in rows:
        data = row.data
        if row.kind == "message":
            arrow = "-x" if data["outcome"] == "dropped" else "->>"
            words = _plain(row.text + _remarks(data))
            lines.append(f"p{places[data['from']]}{arrow}p{places[data['to']]}: {words}")
        else:
            over = (
                f"p0,p{len(places) - 1}" if row.kind == "fold" else f"p{places[data['agent_id']]}"
            )
            lines.append(f"Note over {over}: {_plain(row.text)}")
    if more := total - sum(row.messages for row in rows):
        lines.append(f"Note over p0: and {more} more messages")
    return "\n    ".join(["sequenceDiagram", *lines]) + "\n"


def chart_of_request(recording: Recording, request: str) -> Chart:
    """Return the diagram of a session, or of the messages of a request, for `lab.plot`."""
    parts = _diagram(recording, fold=True, agent=None, request=request, start=None, end=None)
    return _NO_MESSAGES if parts is None else from_plotly(*parts)


def traces_and_layout(rows: list[Row], title: str, note: str) -> _Parts:
    """Return the diagram of some rows in the terms of plotly."""
    return _Drawing(rows).parts(title, note)


# -- private ---------------------------------------------------------------------------------------


def _diagram(messages: Recording | pl.DataFrame, *, fold: bool, **filters: Any) -> _Parts | None:
    """Return the diagram of `sequence_diagram`, if there are messages."""
    rows, total = rows_of(messages, fold=fold, **filters)
    if not rows:
        return None

    # A frame is the user's own choice of messages, unless it is too long to be shown.
    room = _ROWS_WITHOUT_FILTER if isinstance(messages, Recording) else MOST_ROWS - 1
    hint = ""
    if fold and len(rows) > room and all(value is None for value in filters.values()):
        if example := _example(messages):
            filters["request"], hint = example
            rows, total = rows_of(messages, fold=fold, **filters)
        rows = rows[:_ROWS_WITHOUT_FILTER]

    title, note = _TITLE, count_text(total, "message")
    is_cut = (shown := sum(row.messages for row in rows)) < total
    if is_cut:
        note = f"the first {shown:,} of {note}"
    if session := _session(messages, filters["request"]):
        title, note = _title_of(session), f"{note} of {label(session['session_id'], 60)}"
        rows = rows if is_cut else with_ending(rows, session)
    if hint:
        note += f"<br>{hint}"
    elif is_cut:
        note += f"; {_HOW_TO_CHOOSE}"
    return traces_and_layout(rows, title, note)


def _example(source: Recording | pl.DataFrame) -> tuple[str, str] | None:
    """Return the id of the session that explains most, and why it is shown."""
    found = example_session(source, with_messages=True) if isinstance(source, Recording) else None
    if isinstance(source, pl.DataFrame) or found is None or not found.session["messages"]:
        return None
    which = f"{role_of(source, found).lower()} {noun_for([found.session['protocol']])}"
    count = len(sessions_of(source).all)
    return found.session["session_id"], f"{which} ({count:,} in all); {_HOW_TO_CHOOSE}"


def _session(source: Recording | pl.DataFrame, request: str | None) -> dict[str, Any] | None:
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
    ending = label(without_secrets(ending_text(session["error"])), 60)
    if session["duration"] is None:
        return f"{subject} {ending}"
    return f"{subject} {ending} after {duration_text(session['duration'])}"


class _Drawing:
    """The parts of a figure, in which x is the position of an agent and y that of a row."""

    def __init__(self, rows: list[Row]) -> None:
        self.rows = rows
        self.places = places_of(rows)
        self.times = [round(row.time, 9) for row in rows]
        # The names are not repeated for the last few rows.
        self.named = range(0, max(len(rows) - ROWS_BETWEEN_NAMES // 3, 1), ROWS_BETWEEN_NAMES)
        self.heights = [index + bisect_right(self.named, index) for index in range(len(rows))]
        self.bottom = self.heights[-1] + 0.7
        self.middle = (len(self.places) - 1) / 2
        self.texts: list[dict[str, Any]] = []
        self.traces = {
            name: {"mode": "lines", "line": {"color": translucent(colour, 0.5), "width": 11}}
            for name, colour in (("work", SKY), ("down", RED))
        } | {
            name: {"mode": "lines+markers", "line": {"color": colour, "width": 1.5}}
            for name, colour in _COLOURS.items()
        }
        self.points: dict[str, list[tuple[Any, ...]]] = {name: [] for name in self.traces}

    def parts(self, title: str, note: str) -> _Parts:
        for index, (row, y) in enumerate(zip(self.rows, self.heights, strict=True)):
            if index in self.named:
                self._names(y - 1.2)
            if row.kind == "message":
                self._arrow(row, y)
                self._work(index)
            elif row.kind in {"fold", "note"}:
                text = f"↻ {row.text}" if row.kind == "fold" else label(row.text, 80)
                self._text(text, self.middle, y - 0.2, bgcolor=CREAM, borderpad=2)
            else:
                self._outage(index)
        layout = base_layout(title, [note], round(130 + ROW_PIXELS * (self.bottom + 1)))
        layout["title"] |= {"y": 1 - 28 / layout["height"], "yanchor": "bottom"}
        axis = {"zeroline": False, "fixedrange": True}
        layout |= {
            "margin": {"l": 80, "r": 24, "t": 110, "b": 20},
            "legend": {"orientation": "h", "x": 0, "y": 1, "yanchor": "bottom"},
            "annotations": self.texts,
            "xaxis": {
                **axis,
                "tickvals": list(self.places.values()),
                "showticklabels": False,
                "gridcolor": translucent(GREY, 0.6),
                "range": [-0.5, len(self.places) - 0.5],
            },
            "yaxis": {
                **axis,
                "tickvals": self.heights,
                "ticktext": [_time_text(row.time) for row in self.rows],
                "tickfont": {"size": 11},
                "showgrid": False,
                "range": [self.bottom, -1],
            },
        }
        if len(self.places) > 10:  # each name needs its room, even if the page must be scrolled
            layout["width"] = 90 * len(self.places) + 100
        return [self._trace(name) for name in self.traces if self.points[name]], layout

    def _names(self, y: float) -> None:
        longest = max(11, 110 // len(self.places))
        for name, x in self.places.items():
            style = {"font": {"size": 12, "color": WHITE}, "bgcolor": BLACK, "borderpad": 2}
            self._text(label(name, longest), x, y, hovertext=label(name, 120), **style)

    def _arrow(self, row: Row, y: float) -> None:
        data = row.data
        start, target = self.places[data["from"]], self.places[data["to"]]
        head = "triangle-right" if target > start else "triangle-left"
        tip = target - 0.05 if target > start else target + 0.05
        loop = [(start + 0.25, y), (start + 0.25, y + 0.25), (tip, y + 0.25)]
        path = [(start, y), *(loop if start == target else [(tip, y)])]
        self._line(
            data["outcome"], path, _tooltip(row), "x" if data["outcome"] == "dropped" else head
        )
        # A text that is longer than its arrow extends towards the middle of the figure.
        is_left = (start + target) / 2 <= self.middle
        self._text(
            label(" ".join(row.text.split()), 56) + label(_remarks(data)),
            min(start, target) if is_left else max(start, target),
            y,
            xanchor="left" if is_left else "right",
            xshift=18 if is_left else -18,
            yshift=10,
            hovertext=_tooltip(row),
        )

    def _work(self, index: int) -> None:
        """Draw the receiver's work on a message, down to the last row before its end."""
        data = self.rows[index].data
        if not data.get("work") or data.get("handled") is None:
            return
        began, ended = round(data["handled"] - data["work"], 9), round(data["handled"], 9)
        top: float = self.heights[index]
        if began > round(data["arrived"], 9):  # the message waited for its receiver
            top = self._height_at(began, data["to"]) + 0.1
        bottom = max(self._height_at(ended, data["to"]), top + 0.3)
        x = self.places[data["to"]]
        tooltip = f"{duration_text(data['work'])} of work on {label(self.rows[index].text)}"
        self._line("work", [(x, top), (x, bottom)], tooltip)

    def _height_at(self, time: float, agent: str) -> float:
        """Return the y of the agent's last message at a time, or else of the gap at that time."""
        first, after = bisect_left(self.times, time), bisect_right(self.times, time)
        own = [at for at in range(first, after) if self.rows[at].data.get("from") == agent]
        return self.heights[own[-1]] if own else self.heights[max(first - 1, 0)] + 0.4

    def _outage(self, index: int) -> None:
        row, y = self.rows[index], self.heights[index] - 0.2
        name = row.data["agent_id"]
        x, is_down = self.places[name], row.kind == "down"
        self._text(
            label(row.text),
            x,
            y,
            bordercolor=RED if is_down else GREEN,
            borderpad=2,
            bgcolor=WHITE,
        )
        if is_down:
            later = zip(self.rows[index + 1 :], self.heights[index + 1 :], strict=True)
            end = next((at for each, at in later if each.data.get("agent_id") == name), self.bottom)
            self._line("down", [(x, y), (x, end)], f"{label(name)} is down")

    def _text(self, text: str, x: float, y: float, **style: Any) -> None:
        usual = {"font": {"size": 12}, "bgcolor": "rgba(255,255,255,0.4)", "borderpad": 0}
        if "bgcolor" in style:  # a template's text colour may not suit this background
            usual["font"] = {"size": 12, "color": BLACK}
        plain = text.replace("$", "&#36;")  # in a notebook, two dollar signs enclose a formula
        self.texts.append({"text": plain, "x": x, "y": y, "showarrow": False} | usual | style)

    def _line(
        self, trace: str, path: list[tuple[float, float]], tooltip: str, head: str = "circle"
    ) -> None:
        self.points[trace] += [
            *((x, y, tooltip, "circle", 4) for x, y in path[:-1]),
            (*path[-1], tooltip, head, 11),
            (None, None, "", "circle", 0),
        ]

    def _trace(self, name: str) -> dict[str, Any]:
        x, y, tooltips, symbols, sizes = zip(*self.points[name], strict=True)
        return self.traces[name] | {
            "type": "scatter",
            "name": name.replace("_", " "),
            "x": x,
            "y": y,
            "text": tooltips,
            "marker": {"symbol": symbols, "size": sizes, "opacity": 1, "line": {"width": 0}},
            "hovertemplate": "%{text}<extra></extra>",
        }


def _time_text(seconds: float) -> str:
    return f"{seconds:,.3f} s"


def _tooltip(row: Row) -> str:
    data = row.data
    route = f"{data['from']} to {data['to']} at {_time_text(row.time)}"
    if data["arrived"] is not None:
        route += f", {duration_text(data['arrived'] - row.time)} in transit"
    text = row.text if data["body"] is None else f"{data['kind']}: {data['body']}"
    lines = (text + _remarks(data), route, data.get("message_id"))
    return "<br>".join(label(line, 140) for line in lines if line)


def _remarks(data: dict[str, Any]) -> str:
    reason = f" ({data['reason']})" if data["outcome"] == "dropped" else ""
    truth = data.get("truth")
    return reason if truth is None else f"{reason} (a lie, true: {rounded(truth)})"


def _plain(text: str) -> str:
    """Return a text in which Mermaid and HTML find no instructions.

    Characters other than letters, digits and a few signs become character codes, and so does the
    first letter of ``end``, which Mermaid reads as a keyword.
    """
    return _SPECIAL.sub(lambda found: f"#{ord(found[0][0])};{found[0][1:]}", text)
