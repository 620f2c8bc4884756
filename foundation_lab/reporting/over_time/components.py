"""The states of components over time, and the faults and alerts of a run."""

from __future__ import annotations

from typing import Any, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.inputs.frames import require_recording
from foundation_lab.analytics.overview.components import cache_tracks, with_values
from foundation_lab.analytics.overview.levels import Level, capacities
from foundation_lab.analytics.plots.utilisation import utilisation
from foundation_lab.analytics.plots.windows import AxisWindows
from foundation_lab.analytics.run_names import names_in
from foundation_lab.analytics.utilisation.reading import Usage
from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.charts.drawing.chart import Chart
from foundation_lab.charts.drawing.texts import shortened
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.palette import (
    ACTION_COLOUR,
    ALERT_COLOUR,
    BLACK,
    FAULT_COLOUR,
    STATE_COLOURS,
)
from foundation_lab.charts.shapes.curves import Curve, Panel
from foundation_lab.charts.shapes.lanes import lanes
from foundation_lab.charts.shapes.lines import lines
from foundation_lab.charts.shapes.scale import Data, floats
from foundation_lab.recording.counts_over_time import (
    ALERT_NAME,
    active_connections,
    alert_spans,
    breaker_spans,
)
from foundation_lab.recording.faults.names import fault_labels
from foundation_lab.recording.faults.periods import fault_spans
from foundation_lab.recording.frames.dataframes import actions_of
from foundation_lab.recording.recording import Recording
from foundation_lab.telemetry import events
from foundation_lab.units.formatting import count_text, duration_text
from foundation_lab.units.values import COUNT, SHARE

MAX_POOLS: Final = 4
MAX_SERVICES: Final = 6
"""The most that a chart shows."""

_DEPTH_CHANGES: Final = {
    events.queue.Published: 1,
    events.queue.Acknowledged: -1,
    events.queue.DeadLettered: -1,
    events.queue.Dropped: -1,
    events.queue.Redriven: -1,
}


def pools(recording: Recording, *, wall_clock: bool | None = None) -> Chart:
    """Return the connections in use of each pool over time, with the pool's capacity.

    If callers had to wait for a pool, a second panel shows how many were waiting. At most 4 pools
    are shown: those with the most checkouts.
    """
    require_recording(recording)
    title = "Connections in use"
    active = active_connections(recording)
    if active.is_empty():
        return empty_chart(title, "There is no connection pool in this recording.")
    timeline, usage = Timeline.of(recording, wall_clock=wall_clock), Usage.of(recording)
    resources, steps, limits = usage.history.resources, usage.history.steps, capacities(usage)
    places = {each.service: at for at, each in enumerate(resources) if each.kind == "pool"}
    shown, notes = _busiest(active, "pool_id", MAX_POOLS)
    panels, names = [], names_in(recording)
    for name, own in sorted(shown.items()):
        area: dict[str, Any] = {"width": 1, "is_filled": True, "colour": names.colour(name)}
        curves = [_steps("in use", own["time"], own["level"], timeline, **area)]
        if name in places:
            limit = limits[places[name]].lasting()
            curves.append(_steps("capacity", *limit, timeline, colour=BLACK, dash="dash"))
        panels.append(Panel(name, COUNT, curves))
        is_own = (steps.resource == places.get(name)) & (steps.time <= timeline.end)
        times, waiting = Level(
            steps.time[is_own].clip(timeline.begin), steps.waiting[is_own]
        ).lasting()
        if (changes := np.diff(waiting, prepend=0) != 0).any():
            area |= {"is_hatched": True, "opacity": 0.9}
            curve = _steps("waiting", times[changes], waiting[changes], timeline, **area)
            panels.append(Panel(f"waiting for {name}", COUNT, [curve]))
    return lines(title, timeline, panels, notes=notes)


def replicas(recording: Recording, *, wall_clock: bool | None = None) -> Chart:
    """Return the replicas that each autoscaler wanted, and those that were ready."""
    require_recording(recording)
    title = "Replicas"
    rows = recording.frame(events.autoscaler.Evaluated, ["time", "service_id", "desired", "ready"])
    if rows.is_empty():
        return empty_chart(title, "There is no autoscaler in this recording.")
    timeline = Timeline.of(recording, wall_clock=wall_clock)
    shown, notes = _busiest(rows, "service_id", MAX_SERVICES)
    curves = [
        _steps(f"{name}: {column}", own["time"], own[column], timeline, group=name, dash=dash)
        for name, own in shown.items()
        for column, dash in (("ready", "solid"), ("desired", "dot"))
    ]
    notes.insert(0, "as each autoscaler saw them when it evaluated its metric")
    return lines(title, timeline, [Panel("", COUNT, curves, quantity="replicas")], notes=notes)


def queue_depth(recording: Recording, *, wall_clock: bool | None = None) -> Chart:
    """Return the messages in each queue, with those that consumers have not yet acknowledged.

    Without messages, it is the chart `utilisation`, which has the queues of other services.
    """
    require_recording(recording)
    title = "Queue depth"
    rows = with_values(recording, _DEPTH_CHANGES)
    if rows.is_empty():
        if (others := utilisation(recording, wall_clock=wall_clock)).marks:
            return others
        return empty_chart(title, "No message was published in this recording.")
    timeline = Timeline.of(recording, wall_clock=wall_clock)
    timeline.names = names_in(recording, with_resources=False)
    rows = rows.with_columns(depth=pl.col("value").cum_sum().over("service_id").clip(0))
    shown, notes = _busiest(rows, "service_id", MAX_SERVICES)
    curves = [_steps(name, own["time"], own["depth"], timeline) for name, own in shown.items()]
    deepest = rows.select("service_id", "depth", "time").filter(pl.col("depth") == pl.max("depth"))
    name, depth, time = deepest.row(0)
    return lines(
        title,
        timeline,
        [Panel("", COUNT, curves, quantity="messages")],
        finding=f"The queue {shortened(name)} held up to {count_text(depth, 'message')}, "
        f"at {timeline.clock.text(time)}",
        notes=["published, and not yet acknowledged or removed", *notes],
    )


def hit_ratio(recording: Recording, *, wall_clock: bool | None = None) -> Chart:
    """Return the share of each cache's lookups that were hits."""
    require_recording(recording)
    title, windows = "Cache hit ratio", AxisWindows(Timeline.of(recording, wall_clock=wall_clock))
    caches = cache_tracks(recording, windows.grid.edges)
    busiest = sorted(caches, key=lambda cache: -cache.totals["lookups"])
    if not busiest:
        return empty_chart(title, "No cache was used in this recording.")
    curves = [windows.curve(cache.name, cache.windows["hit_ratio"]) for cache in busiest]
    panel = Panel("", SHARE, curves, quantity="hits", floor=1)
    return lines(title, windows.timeline, [panel], notes=[windows.note], plural="caches")


def breakers(recording: Recording, *, wall_clock: bool | None = None) -> Chart:
    """Return the states of the circuit breakers over time, with one row per breaker.

    Of more than 30 breakers, those with the most state changes are shown.

    Examples:
        >>> from foundation_lab import lab
        >>> from foundation_lab.reporting import charts
        >>> figure = charts.breakers(lab.run("first_run", until=1))
        >>> [trace.name for trace in figure.data]
        ['closed']
    """
    require_recording(recording)
    title = "Circuit breaker states"
    spans = breaker_spans(recording).filter(pl.col("duration") > 0)
    if spans.is_empty():
        return empty_chart(title, "There is no circuit breaker in this recording.")
    opened = spans.filter(state="open").group_by("service", maintain_order=True)
    totals = opened.agg(pl.sum("duration"), pl.len()).sort("duration", maintain_order=True)
    finding = ""
    if len(totals):
        name, seconds, times = totals.row(-1)
        how_long = f"{duration_text(seconds)} in {count_text(times, 'period')}"
        finding = f"The breaker {shortened(name)} was open for {how_long}"
    bars = spans.with_columns(pl.col("state").str.replace_all("_", "-"), name="service")
    colours = {state.replace("_", "-"): colour for state, colour in STATE_COLOURS.items()}
    return lanes(
        title, Timeline.of(recording, wall_clock=wall_clock), bars, colours, finding=finding
    )


def incidents(recording: Recording, *, wall_clock: bool | None = None) -> Chart:
    """Return the times of faults, actions and firing alerts, with a row per fault, label and rule.

    Of more than 30 rows, those with the most occurrences are shown.
    """
    require_recording(recording)
    actions = actions_of(recording)
    title = "Faults, actions and alerts" if actions else "Faults and alerts"
    occurrences = fault_spans(recording)
    labels = [fault_labels([fault])[0] for fault in occurrences["kind", "service"].iter_rows()]
    what = pl.lit(pl.Series(labels, dtype=pl.String))
    several = pl.col("plan").n_unique().over("kind", "service") > 1
    own_part = pl.col("plan").str.strip_prefix(pl.format("{}:{}:", "kind", "service"))
    faults = occurrences.select(
        pl.when(several).then(pl.format("{} ({})", what, own_part)).otherwise(what).alias("name"),
        "start",
        "duration",
        state=pl.lit("fault"),
    )
    alerts = alert_spans(recording).select(ALERT_NAME, "start", "duration", state=pl.lit("alert"))
    taken = [(label, time, 0.0, "action") for time, label in actions]
    spans = pl.concat([faults, pl.DataFrame(taken, faults.schema, orient="row"), alerts])
    if spans.is_empty():
        return empty_chart(title, "No fault was injected and no alert fired in this recording.")
    colours = {"fault": FAULT_COLOUR, "action": ACTION_COLOUR, "alert": ALERT_COLOUR}
    return lanes(
        title, Timeline.of(recording, wall_clock=wall_clock), spans, colours, incidents=False
    )


def _busiest(rows: pl.DataFrame, key: str, most: int) -> tuple[dict[str, pl.DataFrame], list[str]]:
    """Return the rows of the components that have the most, and a note if there are others."""
    parts = sorted(rows.partition_by(key), key=len, reverse=True)
    notes = [f"the {most} busiest of {len(parts):,}"] if len(parts) > most else []
    return {own[key][0]: own for own in parts[:most]}, notes


def _steps(name: str, times: Data, levels: Data, timeline: Timeline, **options: Any) -> Curve:
    """Return steps whose last one lasts to the end of the recording."""
    x, y = floats(times), floats(levels)
    return Curve(name, np.append(x, timeline.end), np.append(y, y[-1:]), kind="steps", **options)
