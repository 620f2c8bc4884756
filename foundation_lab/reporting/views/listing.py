"""Examples of requests as rows that unfold to a waterfall of calls and a list of causes."""

from __future__ import annotations

from typing import Any, Final, NamedTuple

from foundation_lab.charts.page.graphic import output_bytes
from foundation_lab.charts.svg.elements import safe
from foundation_lab.charts.svg.time_axis import Row, Windows
from foundation_lab.reporting.views.examples import MOST_ROWS, SHOWN, Example
from foundation_lab.reporting.views.waterfalls import Waterfall, Waterfalls, by_importance
from foundation_lab.telemetry.event import event_text
from foundation_lab.units.formatting import duration_text

_MOST_CALLS: Final = 1_000
"""The calls of one request that a page holds; they take about 13 kB."""

_LIMITS: Final = (_MOST_CALLS, 300, 200, 160, 130, 100, 70, MOST_ROWS, 20, 12, 8, 5, 3, 1)
"""The limits on the calls and causes of a request that are tried in turn, until the list fits."""

_FAVOURED: Final = 3
"""The number of slowest requests whose limit is `MOST_ROWS` times higher; users open these."""

_FEW_CALLS: Final = 12
"""More calls as HTML would take the room of too many calls as numbers."""

_NANOSECOND_DIGITS: Final = 9

# The characters that fit into the columns.
_LONGEST_ERROR: Final = 40
_LONGEST_TEXT: Final = 80
_LONGEST_PLACES: Final = 140

# Heights in pixels, which follow from ``view.css``.
_SUMMARY_HEIGHT: Final = 27
_LINE_HEIGHT: Final = 18
_CAPTIONS_HEIGHT: Final = 125  # with the axis


class Listing(NamedTuple):
    """The rows of requests, what the script needs for their waterfalls, and their height."""

    html: str
    data: dict[str, Any]
    height: int


def listing(found: list[Example], windows: Windows, room: float) -> Listing:
    """Return the rows of requests, of which the first is unfolded.

    Calls and causes are left out until the rows take at most `room` bytes in a notebook.
    """
    rankings = [by_importance(example) for example in found]
    longest = max(max(len(each.calls), len(each.causes)) for each in found)
    for limit in dict.fromkeys(min(each, longest) for each in _LIMITS):
        html, data = _rows(found, rankings, windows, limit)
        if output_bytes(html, data) <= room:
            break
    return Listing(html, data, _height(found))


def _rows(
    found: list[Example], rankings: list[list[int]], windows: Windows, limit: int
) -> tuple[str, dict[str, Any]]:
    waterfalls = Waterfalls()
    html, falls = "", []
    for place, (example, ranking) in enumerate(zip(found, rankings, strict=True)):
        most = min(limit * MOST_ROWS, _MOST_CALLS) if place < _FAVOURED else limit
        waterfall = waterfalls.add(example, ranking, most)
        falls.append(waterfall.data())
        drawn = _without_script(waterfalls, waterfall, place)
        html += _request(example, place, windows, drawn + _causes(example, min(most, MOST_ROWS)))
    texts = {"kinds": list(waterfalls.kinds), "durations": list(waterfalls.durations)}
    return html, {"falls": falls, **texts}


def _without_script(waterfalls: Waterfalls, waterfall: Waterfall, place: int) -> str:
    """Return what a request shows until the script draws its calls."""
    if place >= SHOWN:  # only the script lists it
        return ""
    if place == 0 or len(waterfall.calls) <= _FEW_CALLS:
        return waterfalls.html(waterfall)
    return '<small class="fall">These calls need JavaScript.</small>'


def _height(found: list[Example]) -> int:
    unfolded = found[0]
    calls = min(len(unfolded.calls), MOST_ROWS)
    causes = (len(unfolded.causes) + 1) // 2  # in two columns
    summaries = min(len(found), SHOWN)
    return _SUMMARY_HEIGHT * summaries + _LINE_HEIGHT * (calls + causes) + _CAPTIONS_HEIGHT


def _request(example: Example, place: int, windows: Windows, content: str) -> str:
    request = example.request
    state = ""
    if place == 0:
        state = ' open=""'
    elif place >= SHOWN:
        state = ' hidden=""'

    parts = [_summary(example, windows), content]
    if request["correlation_id"] is not None:
        name = safe(request["correlation_id"], _LONGEST_TEXT)
        parts.append(f"<small>correlation_id: {name}</small>")
    window = windows.of(example.start)
    return f'<details data-window="{window}"{state}>{"".join(parts)}</details>'


def _summary(example: Example, windows: Windows) -> str:
    request = example.request
    started = windows.text(example.start)
    took = duration_text(request["duration"])
    outcome = safe(request["error"] or request["outcome"], _LONGEST_ERROR)
    if outcome == "ok" and not example.has_outcome:
        outcome = "ended"
    places = safe(example.spent, _LONGEST_PLACES)
    return (
        f"<summary><span>{started}</span><b>{took}</b>"
        f"<span{_style(request)}>{outcome}</span>"
        f"<span>{places}</span></summary>"
    )


def _style(call: Row) -> str:
    return "" if call["outcome"] == "ok" else ' class="failed"'


def _causes(example: Example, most: int) -> str:
    events = example.causes[-most:]
    if not events:
        return ""
    items = "".join(_cause(event, example.request["start"]) for event in events)
    which = "The last events" if len(events) == most else "Events"
    return f"<small>{which} that led to its end</small><ol>{items}</ol>"


def _cause(event: Row, begin: float) -> str:
    name = event_text(event["event"])
    text = safe(f"{event['service'] or ''} {name}", _LONGEST_TEXT)
    if name.startswith("fault."):
        text = f"<b>{text}</b>"
    seconds = round(event["time"] - begin, _NANOSECOND_DIGITS) + 0.0  # adding 0.0 removes -0.0
    return f"<li>{duration_text(seconds)}: {text}</li>"
