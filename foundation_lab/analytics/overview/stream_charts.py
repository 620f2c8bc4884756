"""The charts of an overview's streams.

In one run, the streams share a chart for each metric. Of several runs, a stream gets a chart of its
own for each metric in which they differ, with a line for each run.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.analytics.overview.curves import TAIL, difference, has_bounds, limits_of
from foundation_lab.analytics.overview.kinds import KINDS, STREAM, Plot
from foundation_lab.charts import palette
from foundation_lab.charts.drawing.texts import as_title
from foundation_lab.charts.shapes.curves import Curve, Panel
from foundation_lab.charts.shapes.timeline import Text, calls_for_log_scale
from foundation_lab.recording.objectives.names import quantile_of
from foundation_lab.recording.work.kinds import OBSERVED
from foundation_lab.units.formatting import count_text, first_few
from foundation_lab.units.values import PER_SECOND, SECONDS

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.overview.curves import Lines, Pairs
    from foundation_lab.analytics.overview.runs import ShownRuns
    from foundation_lab.analytics.overview.tracks import Track

MOST_OVERLAYS: Final = 8
"""More would take over a screen and a half."""

_OVERLAY_HEIGHT: Final = 128

_WEIGHTS: Final = {"error_rate": 1.0, TAIL: 1.0, "p50": 0.5, "arrivals": 0.5, "in_flight": 0.25}
"""How much a difference tells. The median and the work in flight mostly follow the tail."""

_THROUGHPUT: Final = Plot("throughput", PER_SECOND, "throughput")


def stream_charts(lines: Lines) -> list[Panel | Text]:
    """Return the charts in the order of the metrics, or of several runs, the most telling first."""
    runs = lines.runs
    streams, plots = runs.by_name(STREAM), _plots(runs)
    if not runs.are_several:
        return [_shared(lines, runs.rows(STREAM), plot) for plot in plots]
    scores = {}
    for plot in plots:
        for name, pairs in streams.items():
            if score := difference(pairs, plot, len(runs.every)):
                scores[name, plot] = score * _WEIGHTS[plot.metric]
    ranked = sorted(scores, key=lambda chart: -scores[chart])
    rows: list[Panel | Text] = [_overlay(lines, *chart) for chart in ranked[:MOST_OVERLAYS]]
    if others := ranked[MOST_OVERLAYS:]:
        remark = "with smaller differences; use stream= to see them"
        rows.append(Text(count_text(len(others), "more chart"), remark))
    in_all = {name: pairs[0] for name, pairs in streams.items() if len(pairs) == len(runs.every)}
    for plot in plots:
        same = [pair for name, pair in in_all.items() if (name, plot) not in scores]
        rows += [_alike(lines, same, plot)] if same else []
    return rows


def overlay_charts(lines: Lines, charted: Sequence[tuple[str, str]]) -> list[Panel | Text]:
    """Return a chart with a line per run for each pair of a stream and a metric that has one."""
    plots = {plot.metric: plot for plot in (*_plots(lines.runs), _THROUGHPUT)}
    streams = lines.runs.by_name(STREAM)
    chosen: dict[tuple[str, Plot], None] = {}
    for name, metric in charted:
        nearest = metric
        if metric not in plots and (metric == "mean" or quantile_of(metric) is not None):
            nearest = TAIL
        if name in streams and nearest in plots:
            chosen[name, plots[nearest]] = None
    return [_overlay(lines, *chart) for chart in chosen]


def _plots(runs: ShownRuns) -> list[Plot]:
    """Return the metrics, without the error rate if no stream records its failures."""
    has_outcomes = any(label.has_outcomes for label in runs.labels)
    return [plot for plot in KINDS[STREAM].plots if has_outcomes or plot.metric != "error_rate"]


def _shared(lines: Lines, pairs: Pairs, plot: Plot) -> Panel:
    """Return the chart of some streams. Of many, those without a colour are thin."""
    are_many = len(pairs) > palette.COLOURED_NAMES
    if plot.unit == SECONDS or plot.metric == "in_flight":
        pairs = [(run, track) for run, track in pairs if not _is_untimed(track)] or pairs
    curves = []
    for run, track in sorted(pairs, key=lambda pair: lines.names.is_dashed(pair[1].name)):
        curve = lines.curve(run, track, plot)
        if are_many and lines.names.colour(track.name) == palette.GREY:
            curve = replace(curve, colour=palette.GREY, is_minor=True)
        curves.append(curve)
    return Panel(
        _title(lines.runs, plot) if plot.unit == SECONDS else as_title(plot.title),
        plot.unit,
        [*curves, *_unfinished(pairs, plot)],
        limits=limits_of(pairs, plot, lines.names),
        floor=plot.floor,
        is_log=plot.unit == SECONDS and calls_for_log_scale(curves),
        height=plot.height,
    )


def _is_untimed(track: Track) -> bool:
    return track.details is not None and track.details.label.is_untimed


def _alike(lines: Lines, pairs: Pairs, plot: Plot) -> Panel:
    """Return one chart for the streams whose metric is the same in all runs."""
    runs = lines.runs
    panel = _shared(lines, pairs, plot)
    if len(pairs) < len(runs.by_name(STREAM)):
        names = first_few((lines.names.label(track.name) for _, track in pairs), 2)
        panel = replace(panel, heading=f"{names} {_title(runs, plot)}")
    if runs.every[2:] and len(pairs) == 1:  # its colour may be that of a run
        line, *flags = panel.curves
        panel = replace(panel, curves=[replace(line, colour=palette.BLACK), *flags])
    remark = "the same in all runs" if runs.every[2:] else "the same in both runs"
    return replace(panel, remark=remark, height=min(panel.height, _OVERLAY_HEIGHT))


def _overlay(lines: Lines, name: str, plot: Plot) -> Panel:
    pairs, colour = lines.runs.by_name(STREAM)[name], lines.names.colour(name)
    labels = (lines.label(run) for run, _ in pairs)
    curves = lines.overlaid(pairs, plot, palette.BLACK if colour == palette.GREY else colour)
    return Panel(
        f"{lines.names.label(name)} {_title(lines.runs, plot)}",
        plot.unit,
        [*curves, *_unfinished(pairs, plot)],
        limits=limits_of(pairs, plot),
        floor=plot.floor,
        height=_OVERLAY_HEIGHT,
        remark=f"only in {first_few(labels, 2)}" if len(pairs) < len(lines.runs.every) else "",
    )


def _title(runs: ShownRuns, plot: Plot) -> str:
    if plot.unit != SECONDS:
        return plot.title
    is_observed = any(label.quantity in OBSERVED.values() for label in runs.labels)
    return f"{plot.title} {'duration' if is_observed else 'latency'}"


def _unfinished(pairs: Pairs, plot: Plot) -> list[Curve]:
    """Flag the windows with work of unknown outcome, which explains why a line stops early."""
    if plot.metric != TAIL and not any(has_bounds(track, plot.metric) for _, track in pairs):
        return []
    middles = [
        ((run.edges[:-1] + run.edges[1:]) / 2)[np.flatnonzero(track.unfinished)]
        for run, track in pairs
    ]
    times, name = np.unique(np.concatenate(middles)), "not all work had finished by the end"
    return [Curve(name, times, (), kind="flags", colour=palette.GREY)] if len(times) else []
