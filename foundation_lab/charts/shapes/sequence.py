"""A sequence diagram: a lifeline for each agent, and a row for each message, fault or event."""

from __future__ import annotations

import re
from bisect import bisect_left, bisect_right
from collections import defaultdict
from dataclasses import replace
from itertools import cycle, groupby
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import msgspec

from foundation_lab.charts.drawing.chart import Axis, Chart, ChartPanel, Margins
from foundation_lab.charts.drawing.labels import fitted, numbered, short_labels
from foundation_lab.charts.drawing.marks import Box, Label, Line, Marker, Points, Position, Rule
from foundation_lab.charts.drawing.texts import ACTION_SIGN, LONGEST_NAME, shortened
from foundation_lab.charts.palette import (
    ACTION_COLOUR,
    BAND,
    BLACK,
    BLUE,
    CREAM,
    GREEN,
    GREY,
    ORANGE,
    PINK,
    PURPLE,
    RED,
    SKY,
    WHITE,
    translucent,
)
from foundation_lab.units.formatting import duration_text, natural_order

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from foundation_lab.charts.drawing.marks import Guide, Side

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

_BARS: Final = {
    "fault": (GREY, 19),
    "operation": (BLUE, 7),
    "work": (SKY, 11),
    "paused": (BLACK, 11),
    "down": (RED, 11),
}
"""The periods that are drawn along a lifeline, with their colour and their width in pixels."""

_SIDE_COLOURS: Final = (ORANGE, PURPLE, PINK)
"""Those of the sides of a partition, from the smallest."""

_SIDE_REACH: Final = 0.44
"""How far a side extends beyond its lifelines, as a share of the gap to the next."""

_MOST_BYSTANDERS: Final = 8
"""Up to this many lifelines, an agent gets one only for being on a side of a partition."""

_BEHIND_TEXT: Final = translucent(WHITE, 0.55)

_MARGINS: Final = Margins(left=80, right=24, top=90, bottom=50)

_BEND: Final = 0.4
"""How far from its sender's lifeline an arrow runs down, as a share of the gap to the next."""

_LEAST_COLUMNS: Final = 1.5
"""A single lifeline stands left of the middle, since its texts are on its right."""

_ABOVE_NAMES: Final = 16
"""The pixels above a diagram whose title is the heading of its section."""

_NARROWEST_COLUMN: Final = 40
"""The pixels for each lifeline, so that a phone shows seven of them without scrolling."""

_LONG_NUMBER: Final = re.compile(r"(?<![\w.])\d+\.\d{5,}(?!\d|\.\d)")
"""A number with more decimals than people write, which is not part of a name or a version."""

_DIGITS: Final = 4
"""The significant digits of such a number. With three, close bids would often look equal."""


class DiagramRow(msgspec.Struct, frozen=True):
    """One row of a diagram.

    Attributes:
        kind: ``message``, ``departure``, ``down``, ``up``, ``fault``, ``action``, ``fold``,
            ``note``, ``verdict``, or a key of `_ON_LIFELINE`.
        time: Its time in seconds; of a fold, that of its first message.
        text: Its plain text.
        data: For a message, its row of `analytics.messages`, or at least `from`, `to`, `kind`,
            `body`, `outcome`, `reason` and `arrived`. For a row on one lifeline, the `agent_id`.
            The arrow of a message starts at the departure with the same `message`, if there is one.
            A fault has its kind as `fault`, its `end`, and the `groups` of agents that it struck:
            one for each side of a partition, and none if it struck the whole network.
            A bar joins the rows on a lifeline that have the same `operation`.
        messages: The number of messages that it stands for.
    """

    kind: str
    time: float
    text: str
    data: dict[str, Any] = {}
    messages: int = 0


class Sequence(NamedTuple):
    """The `rows` of a diagram, with its `title` and `note`."""

    rows: list[DiagramRow]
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


def places_of(rows: list[DiagramRow]) -> dict[str, int]:
    """Return the position of each agent, in order of appearance; ``n1`` stands beside ``n2``."""
    names = [row.data[end] for row in rows if row.kind == "message" for end in ("from", "to")]
    names += [row.data["agent_id"] for row in rows if row.kind in {"down", "up", *_ON_LIFELINE}]
    struck = [row.data["groups"] for row in rows if row.kind == "fault"]
    names += [name for groups in struck if len(groups) == 1 for name in groups[0]]
    sides = sorted((side for groups in struck if groups[1:] for side in groups), key=len)
    names += [side[0] for side in sides if set(side).isdisjoint(names)]
    for name in (name for side in sides for name in side):
        if len(set(names)) < _MOST_BYSTANDERS:
            names.append(name)

    families: dict[str, list[str]] = defaultdict(list)
    for name in dict.fromkeys(names):
        families[re.sub(r"\d+", "0", name)].append(name)
    ordered = (name for each in families.values() for name in sorted(each, key=natural_order))
    return {name: place for place, name in enumerate(ordered)}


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

    def __init__(self, rows: list[DiagramRow]) -> None:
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
        self.operations: dict[str, float] = {}  # the y of the first row of each
        self.texts: list[Label] = []
        self.shapes: list[Guide] = []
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
                self._verdict(row, y)
            elif row.kind == "fault":
                self._fault(index)
            elif row.kind == "action":
                self._action(row, y - 0.2)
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
            panels=[ChartPanel(lifelines, times)],
            marks=list(self._marks()),
            guides=[*self.shapes, *(replace(text, room=text.room or 1) for text in self.texts)],
            height=round(_MARGINS.top + _MARGINS.bottom + ROW_PIXELS * (self.bottom + 1)),
            width=104 * len(self.places) + 100 if is_crowded else None,
            least_width=_NARROWEST_COLUMN * self.columns,
            margins=_MARGINS,
        )

    def _names(self, y: float) -> None:
        labels = short_labels(self.places)
        names = [shortened(labels.get(name, name)) for name in self.places]
        texts = numbered(fitted(names, max(11, 90 // self.columns)))
        for (name, x), text in zip(self.places.items(), texts, strict=True):
            label = Label(text, Position(x, y), WHITE, background=BLACK, room=0.96 / self.width)
            self.texts.append(replace(label, tooltip=shortened(name, 120)))

    def _arrow(self, row: DiagramRow, y: float) -> None:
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

    def _caption(self, text: str, row: DiagramRow, ends: tuple[float, float], y: float) -> None:
        # A text that is longer than its arrow extends towards the middle of the figure.
        side: Side
        at, side = Position(min(ends), y, right=18, up=2), "left"
        if sum(ends) / 2 > self.middle:
            at, side = Position(max(ends), y, right=-18, up=2), "right"
        label = Label(text, at, side=side, edge="bottom", background=_BEHIND_TEXT)
        self.texts.append(replace(label, tooltip=_tooltip(row)))

    def _mark(self, row: DiagramRow, y: float) -> None:
        _, colour, symbol = _ON_LIFELINE[row.kind]
        x, tooltip = self.places[row.data["agent_id"]], shortened(row.text, 200)
        self.points[row.kind].append((x, y, tooltip, symbol, 9))
        if (operation := row.data.get("operation")) is not None:
            top = self.operations.setdefault(operation, y)
            if top < y:
                self._line("operation", [(x, top), (x, y)], tooltip)
        label = self._beside(x, y, shortened(row.text, 70))
        self.texts.append(replace(label, colour=colour, background=_BEHIND_TEXT, tooltip=tooltip))

    def _beside(self, x: float, y: float, text: str) -> Label:
        """Return a label on that side of a lifeline which has more room."""
        if x > self.middle:
            return Label(text, Position(x, y, right=-10), side="right")
        return Label(text, Position(x, y, right=10), side="left")

    def _verdict(self, row: DiagramRow, y: float) -> None:
        self.shapes.append(Rule(Position(-0.5, y), Position(self.width - 0.5, y), RED, width=1.5))
        at = Position(self.middle, y)
        self.texts.append(Label(shortened(row.text, 80), at, WHITE, background=RED))

    def _action(self, row: DiagramRow, y: float) -> None:
        self.shapes.append(Rule(Position(-0.5, y), Position(self.width - 0.5, y), ACTION_COLOUR))
        name = Label(f"{ACTION_SIGN} {shortened(row.text, 70)}", Position(self.middle, y))
        self.texts.append(replace(name, background=WHITE, outline=ACTION_COLOUR))

    def _fault(self, index: int) -> None:
        """Draw a fault from its row to the last one before its end, on the lifelines it struck."""
        row, y = self.rows[index], self.heights[index] - 0.2
        kind, end = row.data["fault"], round(row.data["end"], 9)
        # A fault ends before anything else that is due at the same instant.
        over = (at for at in range(index + 1, len(self.rows)) if self.times[at] >= end)
        bottom = self.heights[next(over, len(self.rows)) - 1] + 0.25
        groups = [
            [self.places[name] for name in group if name in self.places]
            for group in row.data["groups"]
        ]
        tooltip = shortened(f"{row.text}, from {_time_text(row.time)}", 200)
        text, colour = shortened(row.text, 70), GREY
        if not groups:
            self._shade(range(self.columns), (y - 0.45, bottom), BAND, colour)
        elif kind == "partition" and (groups[1:] or len(groups[0]) == 1):
            colour = _SIDE_COLOURS[0]
            for side, tint in zip(groups, cycle(_SIDE_COLOURS)):
                self._shade(side, (y - 0.45, bottom), translucent(tint, 0.14), tint)
        else:
            bar = {"pause": "paused", "crash": "down"}.get(kind, "fault")
            colour = _BARS[bar][0]
            for x in groups[0]:
                self._line(bar, [(x, y), (x, bottom)], tooltip)
        label = Label(text, Position(self.middle, y))
        if groups:
            label = self._beside(groups[0][0], y, text)
        self.texts.append(replace(label, background=WHITE, outline=colour, tooltip=tooltip))

    def _shade(
        self, places: Iterable[int], heights: tuple[float, float], colour: str, outline: str
    ) -> None:
        """Draw a box behind each run of neighbouring lifelines."""
        for _, run in groupby(enumerate(sorted(places)), lambda each: each[1] - each[0]):
            xs = [x for _, x in run]
            corners = map(Position, (xs[0] - _SIDE_REACH, xs[-1] + _SIDE_REACH), heights)
            self.shapes.append(Box(next(corners), next(corners), colour, outline=outline))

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
                colour, width = _BARS[kind]
                yield replace(line, colour=translucent(colour, 0.4), width=width)
            elif kind in _COLOURS:
                yield replace(line, colour=_COLOURS[kind], marker=marker)
            else:
                name, colour, _ = _ON_LIFELINE[kind]
                yield Points(name, x, y, colour, marker=marker, texts=tooltips, shows_values=False)


def _time_text(seconds: float) -> str:
    return f"{seconds:,.3f} s"


def _tooltip(row: DiagramRow) -> str:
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
