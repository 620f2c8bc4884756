"""States and events over time, in a row for each subject."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.chart import Axis
from foundation_lab.charts.drawing.labels import labels_of, row_labels
from foundation_lab.charts.drawing.marks import Bars, Marker, Points
from foundation_lab.charts.drawing.texts import LONGEST_ROW_NAME, shortened, span_text
from foundation_lab.charts.shapes.thinning import MAX_POINTS

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.charts.drawing.timeline import Timeline
    from foundation_lab.charts.shapes.scale import Data

MOST_LANES: Final = 30
_LANE_HEIGHT: Final = 30


def lanes(
    title: str,
    time: Timeline,
    spans: pl.DataFrame,
    colours: Mapping[str, str],
    *,
    finding: str = "",
    notes: Sequence[str] = (),
    incidents: bool = True,
    labels: Mapping[str, str] | None = None,
) -> Chart:
    """Return a lane for each name. Of too many, those with the most spans are drawn.

    Args:
        title: The topic.
        time: The horizontal axis.
        spans: The columns `name`, `state`, `start` and `duration`, with times in seconds. An
            optional column `text` names each span in its tooltip.
        colours: The colour of each state, in the order of the legend.
        finding: What the data say.
        notes: What the chart rests on.
        incidents: Whether to mark the faults and alerts of `time`.
        labels: The lanes from top to bottom, by name, if they do not follow from the spans.
    """
    sizes = spans.group_by("name", maintain_order=True).len()
    if labels is None:
        by_size = sizes.sort("len", descending=True, maintain_order=True)
        busiest = set(by_size["name"].head(MOST_LANES))
        labels = labels_of((name for name in sizes["name"] if name in busiest), LONGEST_ROW_NAME)
    shown = list(reversed([*labels]))  # from bottom to top
    if "text" not in spans.columns:
        spans = spans.with_columns(text=pl.format("{} {}", "name", "state"))
    rows = Axis(
        range=(-0.6, len(shown) - 0.4),
        ticks=range(len(shown)),
        tick_labels=[labels[name] for name in shown],
        grid=None,
        is_fixed=True,
    )
    height = _LANE_HEIGHT * (sum(len(each.split("\n")) for each in labels.values()) + 1)
    canvas = Canvas(title, time, rows, panel_height=height)
    canvas.finding = finding
    canvas.notes += notes
    if len(shown) < len(sizes):
        canvas.notes.append(f"the {len(shown)} busiest of {len(sizes)} rows")
    places = pl.DataFrame({"name": shown, "row": range(len(shown))})
    for state, colour in colours.items():
        own = spans.filter(state=state).join(places, on="name", maintain_order="left")
        if own.is_empty():
            continue
        if len(own) > MAX_POINTS:
            canvas.notes.append(f"the longest {MAX_POINTS:,} of {len(own):,} ({state})")
            own = own.sort("duration", maintain_order=True).tail(MAX_POINTS)
        bars = Bars(
            state,
            own["row"].to_numpy(),
            time.length(own["duration"]),
            colour,
            is_horizontal=True,
            starts=time.at(own["start"]),
            width=0.6,
            rim=1,
            texts=[span_text(*span) for span in own["text", "start", "duration"].rows()],
            shows_values=False,
        )
        canvas.add(bars)
    return canvas.finish(incidents=incidents)


def moments(
    title: str,
    time: Timeline,
    times: Data,
    names: Sequence[str],
    texts: Sequence[str],
    *,
    notes: Sequence[str] = (),
) -> Chart:
    """Return a dot at each time, in the lane of its name and with its text as the tooltip."""
    labels = row_labels(names)
    rows = Axis(scale="category", categories=list(dict.fromkeys(labels)), is_reversed=True)
    canvas = Canvas(title, time, rows, panel_height=_LANE_HEIGHT * (len(rows.categories) + 1))
    canvas.notes += notes
    tooltips = list(map(shortened, texts))
    canvas.add(Points("", time.at(times), labels, marker=Marker(9), texts=tooltips))
    return canvas.finish()
