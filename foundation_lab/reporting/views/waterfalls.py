"""Request waterfalls, which show each call as a bar below the call that made it.

Rendered as HTML, the calls of all examples would make the page too large. The page therefore stores
them as numbers, and ``explore.js`` draws a request when it is opened.
`Waterfalls.html` draws the same thing for static images and for readers without scripts, so keep
the two in sync. The chart in `recording_charts.waterfall` also draws the rows from `rows_of`.
"""

from __future__ import annotations

from collections import defaultdict
from functools import lru_cache
from string import ascii_lowercase, ascii_uppercase
from typing import Any, Final, NamedTuple, TypeVar

from foundation_lab.charts.drawing.scales import Scale, Tick
from foundation_lab.charts.drawing.texts import call_name
from foundation_lab.charts.svg.elements import safe
from foundation_lab.charts.svg.panels import x_axis
from foundation_lab.charts.svg.time_axis import Row
from foundation_lab.reporting.views.examples import MOST_ROWS, Example
from foundation_lab.units.formatting import count_text, duration_text, unit_of

_Entry = TypeVar("_Entry")

_WHOLE: Final = 1000
"""Positions are thousandths of a request, which is about one for each pixel."""

_THINNEST_STEP: Final = 2
"""A shorter step of the critical path would not be seen."""

_OFF_PATH_DISCOUNT: Final = 20
"""In the choice of calls, time beside the critical path counts a twentieth: it only breaks ties."""

_AXIS_STEPS: Final = 5
"""With more labels, the axis would not fit on a narrow screen."""

_FIRST_HUE: Final = 250
_HUE_STEP: Final = 173
_HUES: Final = range(65, 345)
"""Hues in degrees, without the red of failures. The step is the golden section of their range, so
any number of services is spread evenly."""

_LIGHTNESSES: Final = (0.56, 0.74, 0.65)
"""Similar hues differ in lightness. All have enough contrast in both themes."""

_LONGEST_OUTCOME: Final = 12
"""The characters that fit into its column."""


class Call(NamedTuple):
    """A row of a waterfall.

    Attributes:
        depth: The number of calls around it.
        kind: The position of its name, colour and outcome in `Waterfalls.kinds`.
        duration: The position of its duration in `Waterfalls.durations`.
        is_main: Whether it is shown at first.
        bars: Start and width of the call, then of each of its steps on the critical path.
    """

    depth: int
    kind: int
    duration: int
    is_main: bool
    bars: list[int]


class CallRow(NamedTuple):
    """A row of a waterfall, before it is drawn as HTML or as a chart.

    Attributes:
        place: The position of its call in `Example.calls`.
        call: The call, with its `depth`.
        steps: The steps of the critical path that lie in the call itself.
    """

    place: int
    call: Row
    steps: list[Row]

    @property
    def name(self) -> str:
        """The service and the operation."""
        return call_name(self.call, with_kind=False)

    @property
    def duration(self) -> str:
        """The duration with its unit."""
        return duration_text(self.call["duration"])

    @property
    def outcome(self) -> str:
        """How the call failed; an empty text if it did not."""
        outcome = self.call["outcome"]
        return "" if outcome == "ok" else str(outcome)[:_LONGEST_OUTCOME]


class Waterfall(NamedTuple):
    """The calls of a request.

    Attributes:
        calls: The calls, each before those that it made.
        step: The distance between two labels of the axis, in percent.
        labels: The labels.
        note: A sentence on the calls that the page lacks, if any.
    """

    calls: list[Call]
    step: float
    labels: list[str]
    note: str

    def data(self) -> list[Any]:
        """Return what the script needs. As lists of JSON, the calls would be twice as large."""
        numbers = (
            (each.depth, each.kind, each.duration, each.is_main, *each.bars) for each in self.calls
        )
        calls = " ".join("".join(map(_packed, call)) for call in numbers)
        return [calls, self.step, self.labels, self.note]


class Waterfalls:
    """The waterfalls of one view, which share their texts and colours.

    Attributes:
        kinds: The position of each name with its colour and its outcome, which is empty for ``ok``.
        durations: The position of each text of a duration.
    """

    def __init__(self) -> None:
        self.kinds: dict[tuple[str, str, str], int] = {}
        self.durations: dict[str, int] = {}
        self._services: dict[str, int] = {}

    def add(self, example: Example, ranking: list[int], most: int) -> Waterfall:
        """Return the waterfall of the first `most` calls in a result of `by_importance`."""
        timeline = _Timeline(example.request)
        main = set(ranking[:MOST_ROWS])
        calls = []
        for line in rows_of(example, ranking[:most]):
            thick = map(timeline.bar, line.steps)
            visible = [bar for bar in thick if bar[1] > _THINNEST_STEP]
            bars = [number for bar in (timeline.bar(line.call), *visible) for number in bar]
            kind, duration = self._kind(line), _position(self.durations, line.duration)
            calls.append(Call(line.call["depth"], kind, duration, line.place in main, bars))

        note = ""
        if lacking := len(example.calls) - len(calls):
            note = f"{count_text(lacking, 'shorter call')} not shown; see recording.calls."
        return Waterfall(calls, *timeline.axis(), note)

    def html(self, waterfall: Waterfall) -> str:
        """Return the axis and the main calls."""
        kinds, durations = list(self.kinds), list(self.durations)
        labels = enumerate(waterfall.labels)
        rows = x_axis(Tick(number * waterfall.step / 100, label) for number, label in labels)
        main = [call for call in waterfall.calls if call.is_main]
        for call in main:
            rows += _row(call, *kinds[call.kind], durations[call.duration])
        if others := len(waterfall.calls) - len(main):
            rows += f"<small>and {count_text(others, 'other call')}</small>"
        if waterfall.note:
            rows += f"<small>{waterfall.note}</small>"
        return f'<div class="fall" style="--step:{waterfall.step:g}%">{rows}</div>'

    def _kind(self, line: CallRow) -> int:
        colour = _colour(_position(self._services, line.call["service"]))
        return _position(self.kinds, (line.name, colour, line.outcome))


def rows_of(example: Example, places: list[int]) -> list[CallRow]:
    """Return the rows for some results of `by_importance`, each below the call that made it."""
    steps = _steps(example)
    calls = ((place, example.calls[place]) for place in sorted(places))
    return [CallRow(place, call, steps[call["sequence"]]) for place, call in calls]


def by_importance(example: Example) -> list[int]:
    """Return the positions of calls: failed ones, then by their time on the critical path.

    Each call follows its callers, so any number of the first ones form a tree.
    """
    timeline = _Timeline(example.request)
    steps = _steps(example)

    def rank(place: int) -> tuple[bool, float]:
        call = example.calls[place]
        critical = sum(map(timeline.share, steps[call["sequence"]]))
        return call["outcome"] == "ok", -critical - timeline.share(call) / _OFF_PATH_DISCOUNT

    callers: dict[int, int] = {}
    last_at_depth: dict[int, int] = {}
    for place, call in enumerate(example.calls):
        callers[place] = last_at_depth.get(call["depth"] - 1, place)
        last_at_depth[call["depth"]] = place

    ranking: dict[int, None] = {}
    for place in sorted(callers, key=rank):
        chain = [place]
        while (caller := callers[chain[-1]]) != chain[-1] and caller not in ranking:
            chain.append(caller)
        ranking |= dict.fromkeys(reversed(chain))
    return list(ranking)


class _Timeline:
    """The time of a request, on which calls and steps of the critical path are bars."""

    def __init__(self, request: Row) -> None:
        self._begin = request["start"]
        self._end = request["time"]
        self._length = self._end - self._begin or 1

    def share(self, call: Row) -> float:
        """Return the share of the request that a call covers; below 0 if it lies outside."""
        start = max(call["start"], self._begin)
        end = min(call["time"], self._end)
        return float((end - start) / self._length)

    def bar(self, call: Row) -> tuple[int, int]:
        """Return the start and the width of a call."""
        left = min(max((call["start"] - self._begin) / self._length, 0), 1)
        return round(_WHOLE * left), round(_WHOLE * max(self.share(call), 0))

    def axis(self) -> tuple[float, list[str]]:
        """Return the percent between round times since the start, and their labels."""
        if self._end <= self._begin:
            return 100, []
        unit = unit_of(self._length).seconds
        scale = Scale.between(0, self._length / unit)
        _, *ticks = scale.ticks(_AXIS_STEPS, lambda number: duration_text(number * unit))
        return round(100 * ticks[0].share, 2), ["0", *(tick.text for tick in ticks)]


def _steps(example: Example) -> dict[int, list[Row]]:
    """Return the steps of the critical path by their call."""
    steps = defaultdict(list)
    for step in example.path:
        steps[step["sequence"]].append(step)
    return steps


def _position(table: dict[_Entry, int], entry: _Entry) -> int:
    """Return the position of an entry in a table, to which it is added if it is new."""
    return table.setdefault(entry, len(table))


@lru_cache(maxsize=2 * _WHOLE)
def _packed(number: int) -> str:
    """Return a whole number in base 26, with its last digit as a capital.

    >>> [_packed(number) for number in (0, 25, 26, 1000)]
    ['A', 'Z', 'bA', 'bmM']
    """
    base = len(ascii_lowercase)
    rest, last = divmod(number, base)
    return (_packed(rest).lower() if rest else "") + ascii_uppercase[last]


def _colour(number: int) -> str:
    hue = _HUES[(_HUES.index(_FIRST_HUE) + number * _HUE_STEP) % len(_HUES)]
    return f"oklch({_LIGHTNESSES[number % len(_LIGHTNESSES)]} 0.14 {hue})"


def _row(call: Call, name: str, colour: str, outcome: str, duration: str) -> str:
    bars = ""
    for number, (left, width) in enumerate(zip(call.bars[::2], call.bars[1::2], strict=True)):
        tag = "b" if number else "i"
        bars += f'<{tag} style="left:{left / 10:g}%;width:{width / 10:g}%"></{tag}>'
    style = "call failed" if outcome else "call"
    result = f"{duration}, {safe(outcome)}" if outcome else duration
    return (
        f'<div class="{style}" style="--depth:{call.depth};--colour:{colour}">'
        f"<span>{safe(name)}</span><div>{bars}</div><span>{result}</span></div>"
    )
