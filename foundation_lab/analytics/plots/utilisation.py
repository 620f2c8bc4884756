"""Charts of how busy resources were over time, and how long their queues."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import timedelta
from typing import Final

import numpy as np

from foundation_lab.analytics.frames import require_recording
from foundation_lab.analytics.usage.history import Array
from foundation_lab.analytics.usage.reading import Usage
from foundation_lab.charts.drawing.canvas import Canvas, empty_chart
from foundation_lab.charts.drawing.chart import Axis, Chart
from foundation_lab.charts.drawing.labels import labels_of
from foundation_lab.charts.drawing.marks import Line, Marker
from foundation_lab.charts.drawing.texts import shortened
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.palette import SERIES_COLOURS
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.time_units import has_unknown_unit
from foundation_lab.units.formatting import duration_text, number_text, unit_of

TITLE: Final = "Utilisation, queues and waits"

MOST_RESOURCES: Final = 6
"""More lines than this cannot be told apart in one panel."""

PANELS: Final = ("utilisation", "mean_queue", "mean_wait")
PANEL_HEIGHT: Final = 130


def utilisation(
    recording: Recording,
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


def utilisation_in_report(recording: Recording, *, wall_clock: bool | None = None) -> Chart:
    """Return `utilisation` without the panels in which every value is 0 or unknown."""
    return _chart(recording, None, wall_clock=wall_clock, has_all_panels=False)


def _chart(
    recording: Recording,
    window: float | str | timedelta | None,
    *,
    wall_clock: bool | None,
    has_all_panels: bool,
) -> Chart:
    usage = Usage.of(recording)
    figures = {name: values[usage.by_role.places] for name, values in usage.figures_by_role.items()}
    used = np.flatnonzero((figures["requests"] > 0) | (figures["mean_level"] > 0))
    if not len(used) or usage.last <= usage.first:
        return empty_chart(TITLE, "No service or resource with slots was used in this recording.")
    timeline = Timeline(recording, wall_clock=wall_clock)
    in_model_time = has_unknown_unit(recording)
    window = timeline.window(window)
    edges = usage.edges(window)
    middles = (edges[:-1] + edges[1:]) / 2
    x = Axis("time (model units)") if in_model_time else timeline
    width_text = number_text(window) if in_model_time else duration_text(window)
    notes = [f"means in windows of {width_text}"]
    chosen = used[most_loaded(notes, figures["mean_queue"][used], figures["utilisation"][used])]
    windows = usage.in_windows_by_role(edges, chosen)
    panels = [name for name in PANELS if has_all_panels or (windows[name].round(9) > 0).any()]
    if not panels:
        return empty_chart(TITLE, "No resource had a limit or a queue.")
    canvas = Canvas(TITLE, x, headings=[""] * len(panels), panel_height=PANEL_HEIGHT)
    canvas.notes += notes if "mean_queue" in panels else [*notes, "nothing waited in a queue"]
    times = middles if in_model_time else timeline.at(middles)
    lines = {
        usage.history.resources[number].name: {"time": times}
        | {name: windows[name].reshape(len(chosen), -1)[place] for name in PANELS}
        for place, number in enumerate(chosen)
    }
    return with_lines(canvas, lines, "model units" if in_model_time else None, panels)


def most_loaded(notes: list[str], queues: Array, utilisations: Array) -> Array:
    """Return the places of the resources to draw, and add a note if others are left out."""
    if len(queues) > MOST_RESOURCES:
        notes.append(f"the {MOST_RESOURCES} of {len(queues):,} with the longest queues")
    return np.lexsort((-utilisations, -queues))[:MOST_RESOURCES]


def with_lines(
    canvas: Canvas,
    lines: Mapping[str, Mapping[str, Array]],
    wait_unit: str | None,
    panels: Sequence[str] = PANELS,
) -> Chart:
    """Draw `time` and the `panels` of each resource. Without a unit, the waits are in seconds."""
    longest = max(np.nan_to_num(each["mean_wait"]).max() for each in lines.values())
    unit, seconds = unit_of(float(longest)) if wait_unit is None else (wait_unit, 1.0)
    if longest:
        name = next(name for name, own in lines.items() if (own["mean_wait"] == longest).any())
        wait = f"{number_text(float(longest) / seconds)} {unit}"
        canvas.finding = f"The wait in the queue of {shortened(name)} peaked at a mean of {wait}"
    axes = {
        "utilisation": (Axis("busy (%)", range=(0, 105)), 100),
        "mean_queue": (Axis("in the queue", from_zero=True), 1),
        "mean_wait": (Axis(f"wait ({unit})", from_zero=True), 1 / seconds),
    }
    labels = labels_of(lines)
    for panel, figure in enumerate(panels):
        axis, factor = axes[figure]
        canvas.set_axes(panel, y=axis)
        for (name, own), colour in zip(lines.items(), SERIES_COLOURS, strict=False):
            values = factor * own[figure]
            has_gaps = len(values) == 1 or np.isnan(values).any()  # a lone value draws no line
            marker = Marker(size=3) if has_gaps else None
            canvas.add(Line(labels[name], own["time"], values, colour, marker=marker, panel=panel))
    return canvas.finish(has_joint_tooltip=True)
