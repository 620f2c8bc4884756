"""Latencies of requests: over time, and the slowest requests with their calls."""

from __future__ import annotations

from itertools import groupby
from numbers import Integral
from pathlib import Path
from typing import Any, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab import analytics
from foundation_lab._user_code.variables import variable_of
from foundation_lab.analytics.calls.recordings import Calls, as_recording
from foundation_lab.analytics.streams.ledger import items_of
from foundation_lab.charts.drawing.scales import Numbers, Scale, Tick
from foundation_lab.charts.page.graphic import MESSAGE_HEIGHT, output_bytes
from foundation_lab.charts.svg.elements import safe, stretched
from foundation_lab.charts.svg.panels import area, cells, legend, settled, y_axis
from foundation_lab.charts.svg.time_axis import Windows, fault_legend
from foundation_lab.documents.view import View
from foundation_lab.measures.items import DECIMALS, Items, State
from foundation_lab.recording.dataframes import is_frame
from foundation_lab.recording.inputs import opened
from foundation_lab.recording.overview import sample_text
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.work.kinds import REQUESTS, work_named
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.views.examples import (
    EXAMPLES,
    SHOWN,
    Example,
    chosen,
    examples,
    slowest_first,
    slowest_of,
    starts_of,
    windows_of,
)
from foundation_lab.reporting.views.filters import Filter, Filters, filters_of
from foundation_lab.reporting.views.incidents import timeline
from foundation_lab.reporting.views.listing import listing
from foundation_lab.units.formatting import duration_text, share_text

_ROOM: Final = 355_000
"""The bytes of a notebook's output without script and styles; with them it stays below 400 kB."""

_ROOM_OF_EXAMPLE: Final = 3_000
"""The bytes that are added for each example that is asked for beyond the default number."""

_LONGEST_OPTION: Final = 70
"""The characters of a filter's name that fit on a narrow screen."""

_HEAT_ROWS: Final = 24
"""The rows of the heat map, which makes its cells about square."""

_SHADES: Final = (0.22, 0.4, 0.6, 0.8, 1)
"""The opacities of cells. Each is one path, so few shades keep the page small."""

_FAILURE_SCALES: Final = (0.01, 0.1, 0.5, 1)
"""The round shares at which the axis of failures may end."""

_HEADROOM: Final = 1.2
"""The factor between the extreme latencies and the ends of the axis."""

_FASTEST: Final = 0.001
"""This share of the requests may lie below the axis, so that a few instant ones do not widen it."""

_LEAST_TOP: Final = 1e-5
"""The seconds up to which the axis reaches at least, since latencies may all be 0."""

_NARROWEST: Final = 10
_WIDEST: Final = 1e6
"""The limits of the ratio of the axis's ends. Equal latencies look equal, and 0 has a place."""

_TICKS: Final = 5
"""About as many labels as fit on a narrow screen."""

_LABEL_MARGIN: Final = 0.03
"""The share at each end of the axis in which a label would be cut off."""

# Heights of pictures in pixels, which follow from ``view.css``.
_EXPLORE_HEIGHT: Final = 360  # without the list

_NO_FILTERS: Final = Filters()


def explore(recording: Calls | str | Path, requests: int = EXAMPLES) -> View:
    """Return latencies and failures by start time, and the slowest requests of a selected period.

    The incidents of `lab.investigate` stand at the top, if there are any. Click one, or drag,
    to select a period, and choose a filter: a route, the service that received the requests, a
    service that they called, or the value of an attribute. The counts are exact, and a line of
    Python below the figure returns the same requests. There are at most 40 filters.

    Expand a request to see its calls, its critical path and, in simulations, the events that led to
    its end. Click a call to fold the calls within it. The first row is always the slowest request
    of a period, or of a filter in the whole recording. Other rows may skip requests, because the
    view holds only some of them.

    The view takes less than 400 kB with the default number of requests. If their calls do not all
    fit, the least important ones are left out, and the request says so. Calls are followed to a
    depth of 100.

    Args:
        recording: A recording, simulated or imported, or a frame of calls as for
            `lab.investigate`. The view of a frame has no line of Python.
        requests: How many requests the view contains: the slowest of all, the slowest of each
            window of time, and failures of each kind. The slowest of each filter are added.

    Raises:
        TypeError: `recording` is neither a recording nor a frame.
        ValueError: `requests` is not a positive whole number, or a frame does not hold calls.

    Examples:
        >>> from foundation_lab import lab
        >>> from foundation_lab.reporting import views
        >>> views.explore(lab.run("slow_payments", until=2), requests=10)  # a notebook draws it
        Requests of slow_payments
    """
    is_given_as_frame = is_frame(recording)
    variable = variable_of(recording) if isinstance(recording, Recording) else None
    recording = as_recording(opened(recording))
    if not isinstance(requests, Integral) or requests < 1:
        raise ValueError(
            f"requests={requests!r} is invalid. Expected an integer >= 1, such as 100."
        )
    rows = analytics.requests(recording.calls)
    if rows.is_empty():
        return explore_of(recording, rows, [])
    found = examples(recording, chosen(rows, windows_of(recording), int(requests)))
    filters = filters_of(recording, rows, variable or "recording")
    if is_given_as_frame:  # the line of Python reads a recording
        filters = filters._replace(source="", imports="")
    elif variable is None:
        note = f"{filters.note} The code needs a variable named recording."
        filters = filters._replace(note=note.strip())
    evidence = Evidence(recording)
    top = timeline(evidence, recording.clock, has_strip=True) if evidence.is_searched else None
    stream = items_of(work_named(recording, REQUESTS.name))
    return explore_of(recording, rows, found, filters, top, stream=stream)


def explore_of(
    recording: Recording,
    requests: pl.DataFrame,
    found: list[Example],
    filters: Filters = _NO_FILTERS,
    top: View | None = None,
    *,
    stream: Items | None = None,
    is_in_report: bool = False,
) -> View:
    """Return `explore` for the `time`, `outcome` and `duration` of requests, and some examples.

    With filters, the requests are whole rows of `Recording.calls`. `top` stands above the figure.
    Without a filter, the figure shows the `stream`, which also has the unfinished requests.
    A report has a picture of its own and readers without Python, so it gets only the list.
    """
    title = f"Requests of {recording.facts.name}"
    if not found:
        return View(title, "<p>No request ended in this recording.</p>", MESSAGE_HEIGHT)

    room = _ROOM + _ROOM_OF_EXAMPLE * max(len(found) - EXAMPLES, 0)
    listed = _with_slowest_of_filters(recording, requests, found, filters)
    windows = windows_of(recording)
    counts = _Counts(requests, windows, stream)
    (total, failed, _), *_ = counts.totals([counts.every])
    if is_in_report:
        filters = filters._replace(source="", imports="", note="")
    chart = "" if is_in_report else _chart(counts, windows, recording)
    figure = chart + _controls(
        filters, "Select" if is_in_report else "Drag over the figure, or select"
    )
    height = _EXPLORE_HEIGHT
    if top is not None:
        figure, height = top.body + figure, top.height + height
    data = {
        "edges": [*windows.bounds[:-1].tolist(), recording._extent[1]],
        "clock": [windows.text(edge) for edge in windows.edges],
        "total": total.tolist(),
        "failed": failed.tolist(),
        "shown": SHOWN,
        "starts": _code_for_starts(requests, windows),
        "source": filters.source,
        "imports": filters.imports,
        "filters": _of_filters(filters, counts, requests, listed),
    }

    failures = "failed"
    if recording.facts.unknown_outcomes:
        failures = "are known to have failed"
        data["failures"] = failures
        listed = [each._replace(has_outcome=False) for each in listed]
    rows = listing(listed, windows, room - output_bytes(figure, data))
    sample = sample_text(recording.facts)
    longest_time = len(windows.text(windows.edges[-1]))
    heading = "Slowest requests" if requests["duration"].count() else "Some requests"
    body = (
        f"{figure}"
        f'<p><b>{heading}</b> <span class="count" aria-live="polite">'
        f"of {len(requests):,}, of which {failed.sum():,} {failures}</span></p>"
        f'<div class="requests" style="--time:{longest_time + 2}ch">'
        '<div class="heading"><span>started</span><span>took</span><span>outcome</span>'
        f"<span>where the time went</span></div>{rows.html}</div>"
        '<p class="soft">Thick bars are the critical path: what the request waited for. '
        f"The list is drawn from {len(listed):,} slow or failed examples. {filters.note}"
        f"{f' Counts are those of {sample}.' if sample else ''}</p>"
    )
    return View(title, body, rows.height + height, data | rows.data, ("incidents.js", "explore.js"))


def _code_for_starts(requests: pl.DataFrame, windows: Windows) -> str:
    """Return the starts for the line of Python. The column may have gaps and rounding errors."""
    given = requests.get_column("start", default=None)
    if given is not None and (windows.of(given) == windows.of(starts_of(requests))).all():
        return "rows['start']"
    return f"(rows['time'] - rows['duration'].fill_null(0)).round({DECIMALS})"


def _latency_scale(seconds: Numbers) -> Scale:
    """Return a logarithmic scale of at least one decade; the fastest 0.1 % may lie below it."""
    high = max(seconds.max(), _LEAST_TOP) * _HEADROOM
    low = np.quantile(seconds, _FASTEST) / _HEADROOM
    lowest = max(high / _WIDEST, _LEAST_TOP / _NARROWEST)
    return Scale.between(np.clip(low, lowest, high / _NARROWEST), high, "log")


def _bins(seconds: Numbers, scale: Scale, count: int) -> Numbers:
    """Return the bin of each latency, of `count` bins from the fastest to the slowest."""
    shares = np.nan_to_num(scale.shares(seconds)).clip(0)
    return np.asarray(shares * count, dtype=np.int64)


def _ticks(scale: Scale) -> list[Tick]:
    ticks = scale.ticks(_TICKS, duration_text)
    return [tick for tick in ticks if _LABEL_MARGIN < tick.share < 1 - _LABEL_MARGIN]


# -- The figure of `explore` -----------------------------------------------------------------------


class _Totals(NamedTuple):
    """The metrics of some requests in each window."""

    started: Numbers
    failed: Numbers
    error_rate: Numbers


class _Counts:
    """The counts of requests in each window, of all or of some; heat maps share one axis.

    Attributes:
        axis: The axis of latencies, if a successful request has a duration.
        has_success: Whether any request succeeded.
        every: The choice of all requests.
        stream: All requests as work items, with any that were unfinished at the end.
    """

    def __init__(self, requests: pl.DataFrame, windows: Windows, stream: Items | None) -> None:
        self.every = np.ones(len(requests), dtype=bool)
        self._windows = windows
        self._items, self._order = (
            Items.of_rows(requests),
            starts_of(requests).argsort(kind="stable"),
        )
        self.stream = stream if stream is not None and stream.is_open.any() else self._items
        self.has_success = self.stream.is_in(State.OK, State.LATE_OK).any()
        latencies = self.stream.latencies
        self.axis = _latency_scale(latencies) if len(latencies) else None

    def of(self, is_chosen: Numbers) -> Items:
        """Return some of the finished requests, given a mask of their rows."""
        return self._items[is_chosen[self._order]]

    def totals(self, choices: list[Numbers]) -> list[_Totals]:
        """Return the figures of each choice of requests."""
        streams = dict(enumerate(map(self.of, choices)))
        figures = self._windows.measure(streams, *_Totals._fields)
        return [
            _Totals(count.astype(int), failed.astype(int), error_rate)
            for count, failed, error_rate in zip(*figures.values(), strict=True)
        ]

    def shades(self, items: Items) -> Numbers:
        """Return the shade of each cell of the heat map, the top row first; 0 is empty."""
        count = self._windows.count
        cell = self._windows.of(items.start[items.has_latency])
        if self.axis is not None:
            cell += _bins(items.latencies, self.axis, _HEAT_ROWS) * count
        counts = np.bincount(cell, minlength=_HEAT_ROWS * count)
        # The last window has another length, and would be paler or stronger with equal traffic.
        rates = counts.reshape(_HEAT_ROWS, count) / np.diff(self._windows.edges)
        # With the root, rare slow requests stay distinguishable beside the many usual ones.
        strength = np.sqrt(rates / (rates.max() or 1))
        shades = np.ceil(settled(len(_SHADES) * strength)).astype(np.int64)
        return np.asarray(shades[::-1])  # in SVG, y grows downwards


def _chart(counts: _Counts, windows: Windows, recording: Recording) -> str:
    """Return the heat map above the share that failed in each window, and their legend."""
    latency_scale, heat_map = _heat(counts, windows)
    (error_rates,) = windows.measure({"": counts.stream}, "error_rate")["error_rate"]
    top_text, failures = _failures(error_rates)
    faults = windows.faults(recording)
    no_failure = "failures are unknown" if recording.facts.unknown_outcomes else "none failed"
    is_bound = counts.stream.is_in(State.OVERDUE, State.DRAINING).any()
    failed = "share that is known to have failed" if is_bound else "share that failed"
    if is_bound:
        no_failure = "none is known to have failed"
    keys = [
        ("var(--busy)", "latency of successful requests (stronger colour: more requests)"),
        ("var(--bad)", failed if (error_rates > 0).any() else no_failure),
        *fault_legend(faults),
    ]
    return (
        f'<div class="chart">{latency_scale}'
        f'<div class="panel select" style="height:170px">{windows.bands(faults)}{heat_map}</div>'
        f"{y_axis([Tick(0.1, 'failed'), Tick(0.8, top_text)])}"
        f'<div class="panel select" style="height:36px">{stretched(failures, windows.count)}</div>'
        f"<span></span>{windows.axis()}</div>"
        f"{legend(keys)}"
    )


def _failures(error_rates: Numbers) -> tuple[str, str]:
    """Return the label at the top of the axis of failures, and their area."""
    shares = np.nan_to_num(error_rates)
    top = next(each for each in _FAILURE_SCALES if shares.max() <= each)
    return share_text(top), area(shares / top, "bad")


def _heat(counts: _Counts, windows: Windows) -> tuple[str, str]:
    """Return the vertical axis and the heat map."""
    if counts.axis is None:
        reason = (
            "The requests have no durations." if counts.has_success else "No request succeeded."
        )
        return y_axis([]), f"<p>{reason}</p>"

    shades = counts.shades(counts.stream)
    shapes = ""
    for shade, opacity in enumerate(_SHADES, start=1):
        path = ""
        for top, row in enumerate(shades):
            path += cells(row == shade, top, height=1)
        shapes += f'<path class="busy" opacity="{opacity}" d="{path}"/>'
    return y_axis(_ticks(counts.axis)), stretched(shapes, windows.count, _HEAT_ROWS)


# -- The filters of `explore` ----------------------------------------------------------------------


def _controls(filters: Filters, prompt: str) -> str:
    groups = ""
    for group, own in groupby(filters.offered, key=lambda each: each.group):
        options = "".join(f"<option>{_option(each)}</option>" for each in own)
        groups += f'<optgroup label="{safe(group, _LONGEST_OPTION)}">{options}</optgroup>'
    only = (
        f'<label>only <select class="only"><option>all requests</option>{groups}</select></label>'
    )
    hidden = "" if filters.source else ' type="hidden"'
    return (
        f'<div class="bar control">{prompt}<label>from <select></select>'
        "</label><label>to <select></select></label><button>all</button>"
        f'{only if groups else ""}<label><input type="checkbox"/> failed only</label></div>'
        f'<input class="filter control"{hidden} readonly="" aria-label="the selection in Python"/>'
    )


def _option(each: Filter) -> str:
    """Return the name of a filter; a closed list does not show the heading of its group."""
    return safe(f"{each.group}: {each.value}", _LONGEST_OPTION)


def _with_slowest_of_filters(
    recording: Recording, requests: pl.DataFrame, found: list[Example], filters: Filters
) -> list[Example]:
    if not filters.offered:
        return found
    count = min(EXAMPLES // len(filters.offered), SHOWN)
    places = slowest_of(requests, (each.chosen for each in filters.offered), count)
    known = [example.request["sequence"] for example in found]
    missing = requests[places].filter(~pl.col("sequence").is_in(known))
    added = examples(recording, missing) if len(missing) else []
    return sorted([*found, *added], key=lambda example: slowest_first(example.request))


def _of_filters(
    filters: Filters, counts: _Counts, requests: pl.DataFrame, listed: list[Example]
) -> list[dict[str, Any]]:
    """Return what the script needs of each filter. Cells and examples take one digit each."""
    if not filters.offered:
        return []
    sequences = requests["sequence"]
    wanted = [each.request["sequence"] for each in listed]
    rows = sequences.is_in(wanted).arg_true()
    row_of = dict(zip(sequences[rows], rows, strict=True))
    places = np.array([row_of[sequence] for sequence in wanted])
    found = []
    totals = counts.totals([each.chosen for each in filters.offered])
    for each, (total, failed, error_rates) in zip(filters.offered, totals, strict=True):
        top_text, failures = _failures(error_rates)
        found.append(
            {
                "condition": each.condition,
                "total": total.tolist(),
                "failed": failed.tolist(),
                "top": top_text,
                "failures": failures,
                "shades": [_digits(row) for row in counts.shades(counts.of(each.chosen))],
                "examples": _digits(each.chosen[places].astype(int)),
            }
        )
    return found


def _digits(numbers: Numbers) -> str:
    return "".join(map(str, numbers.tolist())).rstrip("0")
