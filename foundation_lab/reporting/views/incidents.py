"""The incidents that a search found, in the report of an import and at the top of `explore`.

Each row knows its period as shares of the time axis. On a click, ``incidents.js`` sends
these to the charts and to the list of requests.
"""

# ruff: noqa: PLC0415  (only an import needs the root cause analysis)
from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.charts.drawing.texts import some_names
from foundation_lab.charts.svg.elements import safe
from foundation_lab.documents.view import View
from foundation_lab.reporting.views.windows import ViewWindows
from foundation_lab.units.formatting import window_text

if TYPE_CHECKING:
    from foundation_lab.reporting.findings.evidence import Evidence
    from foundation_lab.reporting.views.windows import Row

_MOST_ROWS: Final = 40
"""The rows of each list on the page. With so many, the timeline takes about 40 kB."""

_HEADINGS: Final = ("start", "duration", "symptom", "affected", "routes", "cause")

_HINT: Final = '<small class="control"> (click one to select it, and again to see all)</small>'

# Heights in a picture, in pixels, which follow from ``incidents.css``; a longer list scrolls.
_HEADING_HEIGHT: Final = 55
_ROW_HEIGHT: Final = 44
_LIST_HEIGHT: Final = 250

_FEWEST_UNITS: Final = 3
"""A length is rounded to hours or minutes from this many on, which changes it by under a sixth."""


def timeline(evidence: Evidence) -> View | None:
    """Return the incidents and the other changes; ``None`` if there are none."""
    incidents, others = evidence.search.incidents, evidence.search.found.other_changes
    if incidents.is_empty() and others.is_empty():
        return None
    windows = ViewWindows(evidence.recording._extent, evidence.recording.clock)
    serious, harmless = (each.head(_MOST_ROWS).to_dicts() for each in (incidents, others))
    parts = []
    if serious:
        rows = [_row(each, windows, _describe_incident(each)) for each in serious]
        parts.append(f"<p><b>Incidents</b>, the main one first{_HINT}</p>")
        parts.append(_list(_HEADINGS, rows, len(incidents)))
    if harmless:
        rows = [_row(each, windows, [safe(each["text"])]) for each in harmless]
        parts.append("<p><b>Changes that are not incidents</b></p>")
        parts.append(_list((*_HEADINGS[:2], "what changed"), rows, len(others)))
    lists = [min(_ROW_HEIGHT * len(each), _LIST_HEIGHT) for each in (serious, harmless) if each]
    height = _HEADING_HEIGHT * len(lists) + sum(lists)
    return View(
        "Unusual periods",
        f'<div class="incidents">{"".join(parts)}</div>',
        height,
        {},
        ("incidents.js",),
    )


def _describe_incident(incident: Row) -> list[str]:
    """Return the cells that follow the start and the length."""
    from foundation_lab.investigation.timeline import describe_cause

    symptom = safe(incident["symptom"])
    if incident["confidence"] == "low":
        symptom += " <small>(may be chance)</small>"
    requests = f"{incident['requests']:,}" if incident["requests"] else ""
    return [symptom, requests, safe(some_names(incident["routes"])), safe(describe_cause(incident))]


def _row(change: Row, windows: ViewWindows, cells: list[str]) -> str:
    start = f"<button>{safe(windows.text(change['start']))}</button>"
    seconds = change["end"] - change["start"]
    is_in_seconds = windows.clock.start is None  # like all times of the page
    length = windows.text(seconds) if is_in_seconds else window_text(_round_length(seconds))
    texts = "".join(f"<td>{each}</td>" for each in (start, length, *cells))
    return f"<tr {_period(change, windows)}>{texts}</tr>"


def _round_length(seconds: float) -> float:
    """Return whole hours or minutes if there are at least three."""
    unit = next((each for each in (3_600, 60) if seconds >= _FEWEST_UNITS * each), None)
    return seconds if unit is None else unit * round(seconds / unit)


def _period(change: Row, windows: ViewWindows) -> str:
    """Return the attribute from which the script reads a period."""
    start, end = (min(max(windows.scale.share(change[key]), 0), 1) for key in ("start", "end"))
    return f'data-period="{start:.7f} {end:.7f}"'


def _list(headings: tuple[str, ...], rows: list[str], total: int) -> str:
    """Return a table with the first of `total` rows."""
    head = "".join(f"<th>{each}</th>" for each in headings)
    html = f'<div class="list"><table><tr>{head}</tr>{"".join(rows)}</table></div>'
    if total > len(rows):
        html += f"<small>These are the first {len(rows)} of {total:,}.</small>"
    return html
