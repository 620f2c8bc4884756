"""Charts of how busy resources were over time, and how long their queues."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import timedelta
from typing import Final

import numpy as np
import polars as pl

from foundation_lab.analytics.inputs.frames import require_recording
from foundation_lab.analytics.plots.windows import AxisWindows
from foundation_lab.analytics.run_names import names_in
from foundation_lab.analytics.utilisation.history import Array
from foundation_lab.analytics.utilisation.reading import Usage
from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.charts.drawing.chart import Chart
from foundation_lab.charts.drawing.texts import shortened
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.shapes.curves import Curve, Panel
from foundation_lab.charts.shapes.lines import lines
from foundation_lab.charts.shapes.scale import floats
from foundation_lab.recording.events import Events
from foundation_lab.units.formatting import model_time_text
from foundation_lab.units.values import NUMBER, SECONDS, SHARE

_TITLE: Final = "Utilisation, queues and waits"

_MOST_RESOURCES: Final = 6
"""More lines than this cannot be told apart in one panel."""

_PANELS: Final = {
    "utilisation": ("busy", SHARE),
    "mean_queue": ("in the queue", NUMBER),
    "mean_wait": ("wait", SECONDS),
}
"""The quantity and the unit of each metric."""


def utilisation(
    recording: Events,
    *,
    window: float | str | timedelta | None = None,
    wall_clock: bool | None = None,
) -> Chart:
    """Plot the utilisation, queue length and waiting time of each resource over time.

    The values come from `analytics.resource_usage` with a window. For a store that acts as a queue,
    the utilisation refers to its workers, and the queue length and waiting time to its items.

    Args:
        recording: The recording.
        window: The window length, in seconds or as a string such as ``"5m"``.
        wall_clock: Whether the time axis shows wall-clock time.

    Examples:
        >>> from foundation_lab import lab
        >>> from foundation_lab.reporting import charts
        >>> charts.utilisation(lab.run("first_run", until=1)).layout.title.text
        'Utilisation, queues and waits'
    """
    require_recording(recording)
    return _chart(recording, window, wall_clock=wall_clock, has_all_panels=True)


def utilisation_in_report(recording: Events, *, wall_clock: bool | None = None) -> Chart:
    """Return `utilisation` without the panels in which every value is 0 or unknown."""
    return _chart(recording, None, wall_clock=wall_clock, has_all_panels=False)


def _chart(
    recording: Events,
    window: float | str | timedelta | None,
    *,
    wall_clock: bool | None,
    has_all_panels: bool,
) -> Chart:
    usage = Usage.of(recording)
    figures = {name: values[usage.by_role.places] for name, values in usage.figures_by_role.items()}
    used = np.flatnonzero((figures["requests"] > 0) | (figures["mean_level"] > 0))
    if not len(used) or usage.last <= usage.first:
        return empty_chart(_TITLE, "No service or resource with slots was used in this recording.")
    timeline = Timeline.of(recording, wall_clock=wall_clock)
    shown = AxisWindows(timeline, window)
    edges, notes = usage.edges(shown.grid.length), [f"means {shown.note}"]
    chosen = used[_most_loaded(notes, figures["mean_queue"][used], figures["utilisation"][used])]
    windows = usage.in_windows_by_role(edges, chosen)
    metrics = [name for name in _PANELS if has_all_panels or (windows[name].round(9) > 0).any()]
    if not metrics:
        return empty_chart(_TITLE, "No resource had a limit or a queue.")
    if "mean_queue" not in metrics:
        notes.append("nothing waited in a queue")
    names = [usage.history.resources[number].name for number in chosen]
    rows = pl.DataFrame({name: windows[name] for name in _PANELS}).with_columns(
        name=pl.Series(np.repeat(names, len(edges) - 1)),
        time=np.tile((edges[:-1] + edges[1:]) / 2, len(names)),
    )
    timeline.names = names_in(recording)
    return _lines(rows, names, timeline, metrics, notes)


def over_time(rows: pl.DataFrame, time: Timeline) -> Chart:
    """Return the chart of `resource_usage` with windows, whose rows have a `name`."""
    notes: list[str] = []
    means = rows.group_by("name", maintain_order=True).agg(pl.mean("mean_queue", "utilisation"))
    chosen = _most_loaded(notes, floats(means["mean_queue"]), floats(means["utilisation"]))
    names = means["name"].gather(chosen).to_list()
    return _lines(rows.sort("time"), names, time, [*_PANELS], notes)


def _most_loaded(notes: list[str], queues: Array, utilisations: Array) -> Array:
    """Return the places of the resources to draw, and add a note if others are left out."""
    if len(queues) > _MOST_RESOURCES:
        notes.append(f"the {_MOST_RESOURCES} of {len(queues):,} with the longest queues")
    return np.lexsort((-utilisations, -queues))[:_MOST_RESOURCES]


def _lines(
    rows: pl.DataFrame,
    names: Sequence[str],
    time: Timeline,
    metrics: Sequence[str],
    notes: Sequence[str],
) -> Chart:
    parts = {name: rows.filter(name=name) for name in names}
    panels = []
    for metric in metrics:
        quantity, unit = _PANELS[metric]
        curves = [Curve(name, own["time"], own[metric]) for name, own in parts.items()]
        panels.append(Panel("", unit, curves, quantity=quantity, floor=1 if unit == SHARE else 0))
    waits = {name: np.nan_to_num(floats(own["mean_wait"])).max() for name, own in parts.items()}
    longest, finding = max(waits, key=waits.__getitem__), ""
    if waits[longest]:
        wait = model_time_text(waits[longest], in_model_time=time.in_model_time, unit="model units")
        finding = f"The wait in the queue of {shortened(longest)} peaked at a mean of {wait}"
    return lines(_TITLE, time, panels, finding=finding, notes=notes)
