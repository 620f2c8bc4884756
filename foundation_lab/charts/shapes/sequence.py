"""A sequence diagram: a lifeline for each agent, and a row for each message, outage or event."""

from __future__ import annotations

import re
from bisect import bisect_left, bisect_right
from collections import defaultdict
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, NamedTuple, cast

import msgspec

from foundation_lab.charts.drawing.chart import Axis, Chart, Margins, Panel
from foundation_lab.charts.drawing.marks import Label, Line, Marker, Points, Position
from foundation_lab.charts.drawing.texts import LONGEST_NAME, shortened, text_width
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
from foundation_lab.units.formatting import duration_text

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.charts.drawing.marks import Side
ROW_PIXELS: Final = 26
ROWS_BETWEEN_NAMES: Final = 18
"""The names are repeated so often that a window of 500 pixels always shows them."""


_COLOURS: Final = {"handled": GREEN, "waiting": BLUE, "in_flight": GREY, "dropped": RED}

_ON_LIFELINE: Final = {
    "state": ("change of state", BLUE, "square"),
    "event": ("event", BLACK, "diamond"),
    "culprit": ("violating event", RED, "diamond"),
}
"""The kinds of rows that mark one lifeline, with their name in the legend, colour and symbol."""

_BARS: Final = {"work": SKY, "down": RED}
"""The periods that are drawn along a lifeline."""

_BEHIND_TEXT: Final = translucent(WHITE, 0.4)

_MARGINS: Final = Margins(left=80, right=24, top=90, bottom=50)

_BEND: Final = 0.4
"""How far from its sender's lifeline an arrow runs down, as a share of the gap to the next."""

_LEAST_COLUMNS: Final = 1.5
"""A single lifeline stands left of the middle, since its texts are on its right."""

_ABOVE_NAMES: Final = 16
"""The pixels above a diagram whose title is the heading of its section."""

_MOST_FOR_TEXTS: Final = 1_000
"""The most pixels that a diagram claims for its texts, so that they scroll only a narrow page."""

_LONG_NUMBER: Final = re.compile(r"(?<![\w.])\d+\.\d{5,}(?!\d|\.\d)")
"""A number with more decimals than people write, which is not part of a name or a version."""

_DIGITS: Final = 4
"""The significant digits of such a number. With three, close bids would often look equal."""


class Row(msgspec.Struct, frozen=True):
    """One row of a diagram.

    Attributes:
        kind: ``message``, ``departure``, ``down``, ``up``, ``fold``, ``note``, ``verdict``, or a
            key of `_ON_LIFELINE`.
        time: Its time in seconds; of a fold, that of its first message.
        text: Its plain text.
        data: For a message, its row of `analytics.messages`, or at least `from`, `to`, `kind`,
            `body`, `outcome`, `reason` and `arrived`. For a row on one lifeline, the `agent_id`.
            The arrow of a message starts at the departure with the same `message`, if there is one.
        messages: The number of messages that it stands for.
    """

    kind: str
    time: float
    text: str
    data: dict[str, Any] = {}
    messages: int = 0


class Sequence(NamedTuple):
    """The `rows` of a diagram, with its `title` and `note`."""

    rows: list[Row]
    title: str = ""
    note: str = ""

    def chart(self) -> Chart:
        """Return the diagram."""
        return _Drawing(self.rows).chart(self.title, self.note)

    def untitled_chart(self) -> Chart:
        """Return the diagram for a section of a page, which has a heading of its own."""
        chart = self.chart()
        height = chart.height - (chart.margins.top - _ABOVE_NAMES)
        margins = chart.margins._replace(top=_ABOVE_NAMES)
        return replace(chart, title="", notes=(), margins=margins, height=height)


def places_of(rows: list[Row]) -> dict[str, int]:
    """Return the position of each agent, in order of appearance."""
    names = [row.data[end] for row in rows if row.kind == "message" for end in ("from", "to")]
    names += [row.data["agent_id"] for row in rows if row.kind in {"down", "up", *_ON_LIFELINE}]
    return {name: place for place, name in enumerate(dict.fromkeys(names))}


def rounded(text: str) -> str:
    """Return a text in which long numbers have four significant digits, or two decimals.

    >>> rounded("[3.149486049025154, 0.000123456, 1234.56789, 2.125] to 10.0.12345.1")
    '[3.149, 0.0001235, 1234.57, 2.125] to 10.0.12345.1'
    """

    def short(found: re.Match[str]) -> str:
        number = float(found[0])
        return f"{number:.{_DIGITS}g}" if number < 10 ** (_DIGITS - 2) else f"{number:.2f}"

    return _LONG_NUMBER.sub(short, text)


class _Drawing:
    """The parts of a figure, in which x is the position of an agent and y that of a row."""

    def __init__(self, rows: list[Row]) -> None:
        self.rows = rows
        self.places = places_of(rows)
        self.times = [round(row.time, 9) for row in rows]
        # The names are not repeated for the last few rows.
        self.named = range(0, max(len(rows) - ROWS_BETWEEN_NAMES // 3, 1), ROWS_BETWEEN_NAMES)
        self.heights = [index + bisect_right(self.named, index) for index in range(len(rows))]
        self.departures = {
            row.data["message"]: y
            for row, y in zip(rows, self.heights, strict=True)
            if row.kind == "departure"
        }
        self.bottom = self.heights[-1] + 0.7
        self.columns = max(len(self.places), 1)  # an exception may come before any agent
        self.middle = (self.columns - 1) / 2
        self.width = max(self.columns, _LEAST_COLUMNS)
        self.texts: list[Label] = []
        self.points: dict[str, list[tuple[Any, ...]]] = defaultdict(list)

    def chart(self, title: str, note: str) -> Chart:
        for index, (row, y) in enumerate(zip(self.rows, self.heights, strict=True)):
            if index in self.named:
                self._names(y - 1.2)
            if row.kind == "message":
                self._arrow(row, y)
                self._work(index)
            elif row.kind in {"fold", "note"}:
                text = f"↻ {row.text}" if row.kind == "fold" else shortened(row.text, 80)
                self.texts.append(Label(text, Position(self.middle, y - 0.2), background=CREAM))
            elif row.kind == "verdict":
                at = Position(self.middle, y - 0.1)
                self.texts.append(Label(shortened(row.text, 80), at, WHITE, background=RED))
            elif row.kind in _ON_LIFELINE:
                self._mark(row, y - 0.2)
            elif row.kind in {"down", "up"}:
                self._outage(index)
        lifelines = Axis(
            range=(-0.5, self.width - 0.5),
            ticks=range(self.columns),
            grid=translucent(GREY, 0.6),
            is_labelled=False,
            is_fixed=True,
        )
        times = Axis(
            range=(self.bottom, -1),
            ticks=self.heights,
            tick_labels=[_time_text(row.time) for row in self.rows],
            grid=None,
            is_fixed=True,
        )
        is_crowded = len(self.places) > 10  # each name needs its room, even if the page scrolls
        return Chart(
            title=title,
            notes=[note],
            panels=[Panel(lifelines, times)],
            marks=list(self._marks()),
            guides=self.texts,
            height=round(_MARGINS.top + _MARGINS.bottom + ROW_PIXELS * (self.bottom + 1)),
            width=90 * len(self.places) + 100 if is_crowded else None,
            least_width=self._least_width(),
            margins=_MARGINS,
        )

    def _least_width(self) -> int:
        """Return the pixels that keep the names apart and every text inside.

        A text of 150 pixels that starts at the middle lifeline has half of the width, so it needs
        a diagram of 300 pixels.
        """
        widths = [0.0]
        for text in self.texts:
            left = (cast("float", text.at.x) + 0.5) / self.width
            rooms = {"left": 1 - left, "right": left, "center": 2 * min(left, 1 - left)}
            widths.append((text_width(text.text) + abs(text.at.right)) / rooms[text.side])
        names = [text_width(self._short(name)) for name in self.places]
        for_names = max(names, default=0) * self.width
        return round(max(min(max(widths), _MOST_FOR_TEXTS), for_names))

    def _short(self, name: str) -> str:
        return shortened(name, max(11, 110 // self.columns))

    def _names(self, y: float) -> None:
        for name, x in self.places.items():
            label = Label(self._short(name), Position(x, y), WHITE, background=BLACK)
            self.texts.append(replace(label, tooltip=shortened(name, 120)))

    def _arrow(self, row: Row, y: float) -> None:
        data = row.data
        start, target = self.places[data["from"]], self.places[data["to"]]
        head = "triangle-right" if target > start else "triangle-left"
        tip = target - 0.05 if target > start else target + 0.05
        loop = [(start + 0.25, y), (start + 0.25, y + 0.25), (tip, y + 0.25)]
        path = [(start, y), *(loop if start == target else [(tip, y)])]
        text = shortened(" ".join(row.text.split()), 56)
        remarks = shortened(remarks_on(data), LONGEST_NAME)
        if (top := self.departures.get(data.get("message"))) is not None:
            # It leaves its sender in an earlier row, and runs down beside the sender's lifeline.
            bend = start + (_BEND if target >= start else -_BEND)
            path = [(start, top), (bend, top), (bend, y), (tip, y)]
            self._caption(text, row, (start, bend), top)
            self._caption(text + remarks, row, (bend, target), y)
        else:
            self._caption(text + remarks, row, (start, target), y)
        self._line(
            data["outcome"], path, _tooltip(row), "x" if data["outcome"] == "dropped" else head
        )

    def _caption(self, text: str, row: Row, ends: tuple[float, float], y: float) -> None:
        # A text that is longer than its arrow extends towards the middle of the figure.
        side: Side
        at, side = Position(min(ends), y, right=18, up=10), "left"
        if sum(ends) / 2 > self.middle:
            at, side = Position(max(ends), y, right=-18, up=10), "right"
        label = Label(text, at, side=side, background=_BEHIND_TEXT, tooltip=_tooltip(row))
        self.texts.append(label)

    def _mark(self, row: Row, y: float) -> None:
        _, colour, symbol = _ON_LIFELINE[row.kind]
        x, tooltip = self.places[row.data["agent_id"]], shortened(row.text, 200)
        self.points[row.kind].append((x, y, tooltip, symbol, 9))
        side: Side
        at, side = Position(x, y, right=10), "left"
        if x > self.middle:
            at, side = Position(x, y, right=-10), "right"
        text = shortened(row.text, 70)
        label = Label(text, at, colour, side=side, background=_BEHIND_TEXT, tooltip=tooltip)
        self.texts.append(label)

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
        message = shortened(self.rows[index].text, LONGEST_NAME)
        tooltip = f"{duration_text(data['work'])} of work on {message}"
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
        label = Label(shortened(row.text, LONGEST_NAME), Position(x, y), background=WHITE)
        self.texts.append(replace(label, outline=RED if is_down else GREEN))
        if is_down:
            later = zip(self.rows[index + 1 :], self.heights[index + 1 :], strict=True)
            ups = (at for each, at in later if each.kind == "up" and each.data["agent_id"] == name)
            end = next(ups, self.bottom)
            self._line("down", [(x, y), (x, end)], f"{shortened(name)} is down")

    def _line(
        self, trace: str, path: list[tuple[float, float]], tooltip: str, head: str = "circle"
    ) -> None:
        self.points[trace] += [
            *((x, y, tooltip, "circle", 4) for x, y in path[:-1]),
            (*path[-1], tooltip, head, 11),
            (None, None, "", "circle", 0),
        ]

    def _marks(self) -> Iterator[Line | Points]:
        """Yield a mark for each kind of bar, arrow and dot, from the back to the front."""
        for kind in filter(self.points.get, (*_BARS, *_COLOURS, *_ON_LIFELINE)):
            x, y, tooltips, symbols, sizes = zip(*self.points[kind], strict=True)
            marker = Marker(sizes, symbols)
            line = Line(kind.replace("_", " "), x, y, texts=tooltips, shows_values=False)
            if kind in _BARS:
                yield replace(line, colour=translucent(_BARS[kind], 0.5), width=11)
            elif kind in _COLOURS:
                yield replace(line, colour=_COLOURS[kind], marker=marker)
            else:
                name, colour, _ = _ON_LIFELINE[kind]
                yield Points(name, x, y, colour, marker=marker, texts=tooltips, shows_values=False)


def _time_text(seconds: float) -> str:
    return f"{seconds:,.3f} s"


def _tooltip(row: Row) -> str:
    data = row.data
    route = f"{data['from']} to {data['to']} at {_time_text(row.time)}"
    if data.get("sent") not in {None, row.time}:
        route += f", sent at {_time_text(data['sent'])}"
    if data["arrived"] is not None:
        route += f", {duration_text(data['arrived'] - row.time)} in transit"
    text = row.text if data["body"] is None else f"{data['kind']}: {data['body']}"
    lines = (text + remarks_on(data), route, data.get("message_id"))
    return "\n".join(shortened(line, 140) for line in lines if line)


def remarks_on(data: dict[str, Any]) -> str:
    """Return why a message was dropped, and the truth behind a lie."""
    reason = f" ({data['reason']})" if data["outcome"] == "dropped" else ""
    truth = data.get("truth")
    return reason if truth is None else f"{reason} (a lie, true: {rounded(truth)})"
