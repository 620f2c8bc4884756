"""Latencies of requests: over time with single requests, and their distribution."""

from __future__ import annotations

from numbers import Integral
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab import analytics
from foundation_lab.reporting.units import duration_text, share_text
from foundation_lab.reporting.views.drawing import (
    Windows,
    area,
    cells,
    fault_legend,
    legend,
    scale,
    stretched,
    ticks,
)
from foundation_lab.reporting.views.examples import SHOWN, chosen, examples, listing
from foundation_lab.reporting.views.view import View, require_recording

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording
    from foundation_lab.reporting.views.drawing import Numbers
    from foundation_lab.reporting.views.examples import Example

EXAMPLES: Final = 100
_ROWS: Final = 24
_SHADES: Final = (0.22, 0.4, 0.6, 0.8, 1)


def explore(recording: Recording, requests: int = EXAMPLES) -> View:
    """Return latencies and failures over time, and the slowest requests of a selected period.

    Drag to select a period; a line of Python code below the figure selects the same calls. Expand a
    request to see its calls, its critical path and, in simulations, the events that led to its end.
    The first row is always the slowest request of the selection. Later rows may skip requests,
    because the view holds only some of them.

    Args:
        recording: A recording, simulated or imported.
        requests: How many requests the view contains: the slowest of all, the slowest of each
            window of time, and failures of each kind.

    Raises:
        TypeError: `recording` is not a recording.
        ValueError: `requests` is not a positive whole number.

    Examples:
        >>> from foundation_lab import lab
        >>> from foundation_lab.reporting import views
        >>> views.explore(lab.run("slow_payments", until=2), requests=10)  # a notebook draws it
        Requests of slow_payments
    """
    require_recording(recording)
    if not isinstance(requests, Integral) or requests < 1:
        raise ValueError(f"requests={requests!r}: give a whole number from 1 on, such as 100")
    rows = analytics.requests(recording.calls)
    picked = chosen(rows, windows_of(recording), int(requests))
    return explore_of(recording, rows, examples(recording, picked) if len(rows) else [])


def windows_of(recording: Recording) -> Windows:
    """Return the windows of `explore`: few enough for each to have one of the `EXAMPLES`."""
    return Windows(recording.horizon, recording.clock, 75)


def explore_of(recording: Recording, requests: pl.DataFrame, found: list[Example]) -> View:
    """Return `explore` for the `time`, `outcome` and `duration` of requests, and some examples."""
    title = f"Requests of {recording.facts.name}"
    if not found:
        return View(title, "<p>No request ended in this recording.</p>", 50)
    windows = windows_of(recording)
    faults, window = windows.faults(recording), windows.of(requests["time"])
    total = np.bincount(window, minlength=windows.count)
    is_failed = requests["outcome"].ne_missing("ok").to_numpy()
    failed = np.bincount(window[is_failed], minlength=windows.count)
    shares = failed / np.maximum(total, 1)
    top = next(each for each in (0.01, 0.1, 0.5, 1) if shares.max() <= each)
    labels, heat = _heat(requests, windows)
    rows, height = listing(found, windows)
    keys = [
        ("var(--busy)", "latency of successful requests (stronger: more)"),
        ("var(--bad)", "share that failed" if failed.any() else "none failed"),
    ]
    body = (
        f'<div class="chart">{labels}<div class="panel select" style="height:170px">'
        f"{windows.bands(faults)}{heat}</div>{scale([(10, 'failed'), (80, share_text(top))])}"
        f'<div class="panel select" style="height:36px">'
        f"{stretched(area(shares / top, 'bad'), windows.count)}</div>"
        f"<span></span>{windows.axis()}</div>{legend([*keys, *fault_legend(faults)])}"
        '<div class="bar control">Drag over the figure, or select<label>from <select></select>'
        "</label><label>to <select></select></label><button>all</button>"
        '<label><input type="checkbox"/> failed only</label></div>'
        '<input class="filter control" readonly="" aria-label="the selection in Python"/>'
        '<p><b>Slowest requests</b> <span class="count" aria-live="polite">'
        f"of {len(requests):,}, of which {failed.sum():,} failed</span></p>"
        f'<div class="requests" style="--time:{len(windows.text(windows.edges[-1])) + 2}ch">'
        '<div class="heading"><span>ended</span><span>took</span><span>outcome</span>'
        f"<span>where the time went</span></div>{rows}</div>"
        '<p class="soft">Thick bars are the critical path: what the request waited for. '
        f"The list chooses from {len(found):,} slow or failed examples.</p>"
    )
    data = {
        "edges": [*windows.edges[:-1].round(9).tolist(), recording.horizon[1]],
        "clock": [windows.text(edge) for edge in windows.edges],
        "total": total.tolist(),
        "failed": failed.tolist(),
        "shown": SHOWN,
    }
    return View(title, body, height + 360, data)


def distribution(usual: pl.DataFrame, during: pl.DataFrame | None) -> View | None:
    """Return the latencies of successful requests, and those during a change; ``None`` if none."""
    sides = [("all requests", "busy", usual)]
    if during is not None:
        sides = [("at normal times", "busy", usual), ("during the change", "bad", during)]
    values = [_successful(rows)["duration"].to_numpy() for _, _, rows in sides]
    if not any(map(len, values)):
        return None
    axis, panels = _Logarithmic(np.concatenate(values)), ""
    for (name, style, _), own in zip(sides, values, strict=True):
        text, drawn = "none succeeded", ""
        if len(own):
            p50, p99 = map(duration_text, np.quantile(own, [0.5, 0.99]))
            text = f"{len(own):,} succeeded, p50 {p50}, p99 {p99}"
            counts = np.bincount(axis.bins(own, 60), minlength=60)
            shape = stretched(area(counts / counts.max(), style, 50), 60)
            drawn = f'<div class="panel" style="height:60px">{shape}</div>'
        panels += f"<p><b>{name.capitalize()}:</b> {text}</p>{drawn}"
    return View("Distribution of latencies", panels + ticks(axis.labels()), 220)


class _Logarithmic:
    """A logarithmic axis of at least one decade; the fastest 0.1 % share its lower end."""

    def __init__(self, seconds: Numbers) -> None:
        high = max(seconds.max(), 1e-5) * 1.2
        self._low = min(max(np.quantile(seconds, 0.001) / 1.2, high / 1e6), high / 10)
        self._decades = np.log10(high / self._low)

    def bins(self, seconds: Numbers, count: int) -> Numbers:
        shares = np.log10(seconds.clip(self._low) / self._low) / self._decades
        return np.asarray(shares * count, dtype=np.int64)

    def labels(self) -> list[tuple[float, str]]:
        steps = (1, 2, 5) if self._decades < 2 else (1, 3) if self._decades < 3.5 else (1,)
        values = [step * 10.0**power for power in range(-6, 7) for step in steps]
        places = 100 * np.log10(np.array(values) / self._low) / self._decades
        pairs = zip(places, values, strict=True)
        return [(at, duration_text(value)) for at, value in pairs if 3 < at < 97]


def _successful(requests: pl.DataFrame) -> pl.DataFrame:
    rows = requests.select("time", "outcome", "duration")
    return rows.filter(pl.col("duration").is_finite(), outcome="ok")


def _heat(requests: pl.DataFrame, windows: Windows) -> tuple[str, str]:
    """Return the vertical axis and the heat map."""
    good = _successful(requests)
    if good.is_empty():
        has_success = "ok" in requests["outcome"]
        reason = "The requests have no durations." if has_success else "No request succeeded."
        return scale([]), f"<p>{reason}</p>"
    seconds = good["duration"].to_numpy()
    axis = _Logarithmic(seconds)
    cell = axis.bins(seconds, _ROWS) * windows.count + windows.of(good["time"])
    counts = np.bincount(cell, minlength=_ROWS * windows.count).reshape(_ROWS, -1)[::-1]
    shades, shapes = np.ceil(len(_SHADES) * np.sqrt(counts / counts.max())), ""
    for shade, opacity in enumerate(_SHADES, start=1):
        path = "".join(cells(row == shade, top, 1) for top, row in enumerate(shades))
        shapes += f'<path class="busy" opacity="{opacity}" d="{path}"/>'
    return scale(axis.labels()), stretched(shapes, windows.count, _ROWS)
