"""The explorer's list: requests that unfold to a waterfall and to the events that ended them.

As HTML, hundreds of waterfalls would make the page too large. The page holds them as numbers, and
``explore.js`` draws those that are opened. A picture shows only the first, as a chart.
"""

from __future__ import annotations

from dataclasses import replace
from functools import lru_cache
from string import ascii_lowercase, ascii_uppercase
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import msgspec
import polars as pl

from foundation_lab.analytics.traces.legs import rows_of
from foundation_lab.analytics.traces.waterfall import TimeAxis, chart_of
from foundation_lab.charts.drawing.scales import multiples
from foundation_lab.charts.drawing.texts import shortened
from foundation_lab.charts.page.graphic import output_bytes
from foundation_lab.charts.svg.elements import safe
from foundation_lab.charts.svg.page import picture
from foundation_lab.recording.texts.redaction import shown_errors
from foundation_lab.reporting.views.examples import SHOWN, starts_of, windows_of
from foundation_lab.telemetry.event import event_text
from foundation_lab.units.formatting import duration_text, nice_width

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from foundation_lab.analytics.traces.requests import Example
    from foundation_lab.charts.drawing.scales import Numbers
    from foundation_lab.recording.recording import Recording

_MOST_CALLS: Final = 1_000
"""The calls of one request that a page holds; they take about 13 kB."""

_MAIN_CALLS: Final = 40
"""The calls that a request shows at first; about one screen."""

_LIMITS: Final = (_MOST_CALLS, 300, 200, 130, 100, 70, _MAIN_CALLS, 20, 12, 8)
"""The limits on the calls and causes of a request that are tried in turn, until the list fits."""

_FAVOURED: Final = 3
"""This many of the slowest requests are exempt from these limits, because users open them."""

_WHOLE: Final = 1000
"""Positions are thousandths of a request, which is about one for each pixel."""

_THINNEST_STEP: Final = 2
"""A shorter step of the critical path would not be seen."""

_AXIS_STEPS: Final = 5
"""With more labels, the axis would not fit on a narrow screen."""

# The characters that fit into the columns.
_LONGEST_ERROR: Final = 40
_LONGEST_EVENT: Final = 80
_LONGEST_PLACES: Final = 140

# Pixels in a picture, which follow from ``explore.css``.
_SUMMARY_HEIGHT: Final = 27
_CAPTIONS_HEIGHT: Final = 60
_ABOVE_BARS: Final = 8


class Listing(NamedTuple):
    """The first requests as HTML, their height, and the data from which the script lists all."""

    html: str
    height: int
    data: dict[str, Any]


class _Summary(msgspec.Struct, array_like=True):
    """The line of a request. Bit n of `filters` is set if it belongs to filter n."""

    correlation_id: str | None
    window: int
    filters: int
    started: str
    took: str
    failure: str
    spent: str


class _Waterfall(NamedTuple):
    """What a request unfolds to. A row is a sequence of numbers and texts.

    Attributes:
        calls: The rank and the row of each call: its depth, name, service, result, whether it
            failed and is shown at first, and the start and width of its bar and its critical steps.
        total: The number of calls that the request has.
        causes: A row with the time and the name of each event.
        axis: The distance between two labels in hundredths of a percent, then the labels.
        longer_axis: If some calls ended after the request, the position at which the last one
            ended, followed by an `axis` that reaches it.
    """

    calls: list[tuple[int, tuple[int | str, ...]]]
    total: int
    causes: list[tuple[str, str]]
    axis: tuple[int | str, ...]
    longer_axis: tuple[int | str, ...]


def listing(
    recording: Recording,
    requests: pl.DataFrame,
    traced: Sequence[Example | None],
    memberships: Numbers,
    room: float,
) -> Listing:
    """Return the list of some requests, which takes at most `room` bytes in a notebook.

    The requests come in order of importance, and the first ones are `traced`. To make room, all
    waterfalls lose their lesser calls, and then the last requests lose their waterfalls.
    """
    summaries = _summaries(recording, requests, traced, memberships)
    by_duration = requests.with_row_index().sort(-pl.col("duration").fill_null(0), "sequence")
    order = by_duration["index"].to_list()
    falls = {row: _waterfall(recording, each) for row, each in enumerate(traced) if each}

    slowest = traced[order[0]] if order[0] in falls else None
    drawn, height = _picture(recording, slowest)
    lines = [_line(summaries[row], recording) for row in order[:SHOWN]]
    html = f"{lines[0]}{drawn}{''.join(lines[1:])}"
    height += _SUMMARY_HEIGHT * len(lines) + _CAPTIONS_HEIGHT

    longest = max((max(each.total, len(each.causes)) for each in falls.values()), default=0)
    limits = list(dict.fromkeys(min(limit, longest) for limit in _LIMITS))
    favoured = order[:_FAVOURED]
    while True:
        texts = _Texts()
        waterfalls = [
            texts.encoded(falls[row], _MOST_CALLS if row in favoured else limits[0])
            if row in falls
            else None
            for row in order
        ]
        data = {
            "requests": [summaries[row] for row in order],
            "waterfalls": waterfalls,
            "texts": texts.numbered,
            "success": _success(recording),
        }
        if not falls or output_bytes(html, data) <= room:
            return Listing(html, height, msgspec.to_builtins(data))
        if limits[1:]:
            del limits[0]
        else:
            falls = dict(list(falls.items())[: len(falls) * 4 // 5])


def _summaries(
    recording: Recording,
    requests: pl.DataFrame,
    traced: Sequence[Example | None],
    memberships: Numbers,
) -> list[_Summary]:
    starts, windows = starts_of(requests), windows_of(recording)
    errors = shown_errors(requests["error"], recording.facts)
    spent = {row: each.spent for row, each in enumerate(traced) if each}
    summaries = []
    for row, request in enumerate(requests.iter_rows(named=True)):
        failure = "" if request["outcome"] in {"ok", None} else errors[row] or request["outcome"]
        summary = _Summary(
            request["correlation_id"],
            int(windows.of(starts[row])),
            int(memberships[row]),
            windows.text(starts[row]),
            duration_text(request["duration"]),
            shortened(failure, _LONGEST_ERROR),
            shortened(spent.get(row, ""), _LONGEST_PLACES),
        )
        summaries.append(summary)
    return summaries


def _success(recording: Recording) -> str:
    return "ended" if recording.facts.unknown_outcomes else "ok"


def _line(summary: _Summary, recording: Recording) -> str:
    outcome = f"<span>{_success(recording)}</span>"
    if summary.failure:
        outcome = f'<span class="failed">{safe(summary.failure)}</span>'
    return (
        f"<details><summary><span>{summary.started}</span><b>{summary.took}</b>{outcome}"
        f"<span>{safe(summary.spent, _LONGEST_PLACES)}</span></summary></details>"
    )


def _picture(recording: Recording, example: Example | None) -> tuple[str, int]:
    """Return a waterfall without a title, which the line above it replaces, and its height."""
    if example is None:
        return "", 0
    chart = chart_of(recording, example.trace, "", most=_MAIN_CALLS)
    height = chart.height - chart.margins.top + _ABOVE_BARS
    margins = chart.margins._replace(top=_ABOVE_BARS)
    marks = [replace(mark, in_legend=False) for mark in chart.marks]  # each row names its outcome
    chart = replace(chart, notes=(), marks=marks, margins=margins, height=height)
    return f'<div class="figure">{picture(chart)}</div>', height


def _waterfall(recording: Recording, example: Example) -> _Waterfall:
    trace = example.trace
    own = longer = TimeAxis(recording, trace)
    last_end = max(leg.end for leg in trace.legs)
    if last_end > trace.whole.end:
        longer = TimeAxis(recording, trace, to_last_leg=True)
    axis = own if own.length else longer  # a request that only publishes takes no time

    def position(time: float) -> int:
        elapsed = min(max(time - axis.begin, 0), longer.length)
        return round(_WHOLE * elapsed / (axis.length or 1))

    calls: list[tuple[int, tuple[int | str, ...]]] = []
    for leg, depth, rank in rows_of(trace, _MOST_CALLS):
        bars = [left := position(leg.start), max(position(leg.end) - left, 0)]
        for start, end in leg.critical:
            left = position(start)
            if (width := position(end) - left) > _THINNEST_STEP:
                bars += [left, width]
        flags = leg.has_failed, rank < _MAIN_CALLS
        calls.append((rank, (depth, leg.name, leg.service, axis.result(leg), *flags, *bars)))

    causes = []
    for event in example.causes:
        seconds = round(event["time"] - axis.begin, 9) + 0.0  # adding 0.0 removes -0.0
        name = f"{event['service'] or ''} {event_text(event['event'])}"
        causes.append((duration_text(seconds), shortened(name, _LONGEST_EVENT)))
    longer_axis: tuple[int | str, ...] = ()
    if last_end - trace.whole.end > own.length / _WHOLE:
        longer_axis = (max(position(last_end), _WHOLE), *_labels(longer))
    return _Waterfall(calls, len(trace.legs), causes, _labels(axis), longer_axis)


def _labels(axis: TimeAxis) -> tuple[int | str, ...]:
    if axis.length <= 0:
        return (10_000,)
    length = axis.length / axis.unit
    step = nice_width(length, _AXIS_STEPS)
    _, *ticks = multiples(0, length, step)
    return (round(10_000 * step / length), "0", *_tick_texts(axis.text, axis.unit, *ticks))


@lru_cache(maxsize=64)  # hundreds of requests share a few round axes
def _tick_texts(text: Callable[[float], str], unit: float, *ticks: float) -> tuple[str, ...]:
    return tuple(text(tick * unit) for tick in ticks)


class _Texts(dict[int | str, str]):
    """Writes rows as letters, with each text replaced by its number. JSON is twice as long.

    It maps each value that it has seen to its letters.
    """

    def __init__(self) -> None:
        self.numbered: list[str] = []

    def __missing__(self, value: int | str) -> str:
        if isinstance(value, str):
            self[value] = _letters(len(self.numbered))
            self.numbered.append(value)
        else:
            self[value] = _letters(int(value))
        return self[value]

    def encoded(self, waterfall: _Waterfall, most: int) -> list[Any]:
        """Return a waterfall for the script, with at most so many calls and causes."""
        calls = [row for rank, row in waterfall.calls if rank < most]
        return [
            " ".join(map(self._row, calls)),
            self._row(text for cause in waterfall.causes[-most:] for text in cause),
            self._row(waterfall.axis),
            waterfall.total - len(calls),
            self._row(waterfall.longer_axis),
        ]

    def _row(self, values: Iterable[int | str]) -> str:
        return "".join(map(self.__getitem__, values))


@lru_cache(maxsize=4 * _WHOLE)
def _letters(number: int) -> str:
    """Return a whole number in base 26, with its last digit as a capital.

    >>> [_letters(number) for number in (0, 25, 26, 1000)]
    ['A', 'Z', 'bA', 'bmM']
    """
    rest, last = divmod(number, len(ascii_lowercase))
    return (_letters(rest).lower() if rest else "") + ascii_uppercase[last]
