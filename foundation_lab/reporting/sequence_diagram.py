"""Sequence diagrams of messages between agents, as a figure and as Mermaid text."""

from __future__ import annotations

import re
from bisect import bisect_left, bisect_right
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from foundation_lab.formatting import count_text, duration_text
from foundation_lab.reporting.drawing.canvas import empty_chart
from foundation_lab.reporting.palette import BLACK, BLUE, CREAM, GREEN, GREY, RED, SKY, translucent
from foundation_lab.reporting.plotly.writing import base_layout, label
from foundation_lab.reporting.sequence_rows import Row, places_of, rows_of

if TYPE_CHECKING:
    from collections.abc import Iterable

    import polars as pl

    from foundation_lab.clock import Moment
    from foundation_lab.recording.recording import Recording
    from foundation_lab.reporting.plotly.figure import Figure

ROW_PIXELS: Final = 26
ROWS_BETWEEN_NAMES: Final = 18
"""The names are repeated so often that a window of 500 pixels always shows them."""

_Parts: TypeAlias = tuple[list[dict[str, Any]], dict[str, Any]]

_COLOURS: Final = {"handled": GREEN, "waiting": BLUE, "in_flight": GREY, "dropped": RED}
_SPECIAL: Final = re.compile(r"\b[eE][nN][dD]\b|[^\w .,?!()'=/+-]")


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
    lifelines show work on messages, and outages.

    Args:
        messages: A recording; or the frame of `foundation_lab.analytics.messages`, which has no
            crashes.
        agent: Only messages from or to this agent, or these agents.
        request: Only the messages of a request; see `foundation_lab.analytics.messages`.
        start: Only messages sent at or after this time.
        end: Only messages sent before this time.
        fold: Whether an exchange that occurs three or more times in a row is shown once. Its
            repetitions may differ in numbers and in the order of their messages.

    Raises:
        ValueError: A column is missing, or no message has this agent or request.
    """
    from foundation_lab.reporting.plotly import figure  # noqa: PLC0415  (reports need no plotly)

    rows, total = rows_of(messages, agent=agent, request=request, start=start, end=end, fold=fold)
    title = "Messages between agents"
    if not rows:
        return figure.figure_of(empty_chart(title, "No message was sent."))
    shown = sum(row.messages for row in rows)
    note = count_text(total, "message")
    if shown < total:
        note = f"the first {shown:,} of {note}; select others with agent=, request= or start="
    return figure.Figure(*traces_and_layout(rows, title, note))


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


def traces_and_layout(rows: list[Row], title: str, note: str) -> _Parts:
    """Return the diagram of some rows in the terms of plotly."""
    return _Drawing(rows).parts(title, note)


# -- private ---------------------------------------------------------------------------------------


class _Drawing:
    """The parts of a figure, in which x is the position of an agent and y that of a row."""

    def __init__(self, rows: list[Row]) -> None:
        self.rows = rows
        self.places = places_of(rows)
        self.times = [round(row.time, 9) for row in rows]
        self.heights = [1 + index + index // ROWS_BETWEEN_NAMES for index in range(len(rows))]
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
            if index % ROWS_BETWEEN_NAMES == 0:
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
            style = {"font": {"size": 12, "color": "white"}, "bgcolor": BLACK, "borderpad": 2}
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
            bgcolor="white",
        )
        if is_down:
            later = zip(self.rows[index + 1 :], self.heights[index + 1 :], strict=True)
            end = next((at for each, at in later if each.data.get("agent_id") == name), self.bottom)
            self._line("down", [(x, y), (x, end)], f"{label(name)} is down")

    def _text(self, text: str, x: float, y: float, **style: Any) -> None:
        usual = {"font": {"size": 12}, "bgcolor": "rgba(255,255,255,0.4)", "borderpad": 0}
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
    lines = (row.text + _remarks(data), route, data.get("message_id"))
    return "<br>".join(label(line, 140) for line in lines if line)


def _remarks(data: dict[str, Any]) -> str:
    reason = f" ({data['reason']})" if data["outcome"] == "dropped" else ""
    return reason if data.get("truth") is None else f"{reason} (a lie, true: {data['truth']})"


def _plain(text: str) -> str:
    """Return a text in which Mermaid and HTML find no instructions.

    Characters other than letters, digits and a few signs become character codes, and so does the
    first letter of ``end``, which Mermaid reads as a keyword.
    """
    return _SPECIAL.sub(lambda found: f"#{ord(found[0][0])};{found[0][1:]}", text)
