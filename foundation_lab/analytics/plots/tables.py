"""Plots of how much was used: resources, workers, agents, their messages and language models."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.analytics.named_series.windows import round_window
from foundation_lab.analytics.plots import inference
from foundation_lab.analytics.plots.parts import (
    MOST_ROWS,
    ValueAxis,
    floats,
    group_labels,
    over_time,
)
from foundation_lab.analytics.plots.utilisation import (
    PANEL_HEIGHT,
    PANELS,
    TITLE,
    most_loaded,
    with_lines,
)
from foundation_lab.analytics.usage.history import OF_SIMPY
from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.chart import Axis
from foundation_lab.charts.drawing.labels import numbered
from foundation_lab.charts.drawing.marks import Bars
from foundation_lab.charts.palette import BLUE, GREEN, GREY, ORANGE, RED, SKY
from foundation_lab.telemetry.store_facts import QUEUE
from foundation_lab.units.formatting import unit_of, window_text

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.analytics.display import About
    from foundation_lab.charts.drawing.chart import Arrangement, Chart

    Measures = Mapping[str, tuple[pl.Expr, str]]
    """The bars of a row by name: how each is computed, and its colour."""

_MESSAGE_COLOURS: Final = {"handled": GREEN, "dropped": RED, "waiting": ORANGE, "in_flight": GREY}

_WHOLE: Final = (0, 100)
"""The range of an axis of percentages."""

_BAR_WIDTH: Final = 0.9
"""The share of its window that a bar fills, which leaves a gap to the next one."""

_ROW_PIXELS: Final = 32
"""The height of a row of bars."""

_PANEL_PIXELS: Final = 50
"""The height of a panel without its rows."""


def resource_usage(usage: pl.DataFrame, about: About) -> Chart:
    """Return the utilisation, the queue and the waits of each resource, as bars or over time."""
    is_of_services = "kind" in usage.columns and not usage["kind"].is_in(OF_SIMPY).all()
    is_seconds = is_of_services or "mean_wait" in about.seconds
    usage = _with_items_as_waiters(usage)
    if "time" in usage.columns:
        return _usage_over_time(usage, replace(about, in_model_time=not is_seconds))
    longest = usage.select(pl.max_horizontal("mean_wait", "p95_wait").max()).item() or 0
    unit, size = unit_of(longest) if is_seconds else ("units of model time", 1)
    waits = {
        "mean wait": (pl.col("mean_wait") / size, SKY),
        "p95 of the waits": (pl.col("p95_wait") / size, ORANGE),
    }
    panels: list[tuple[Axis, Measures]] = [
        (Axis(f"wait ({unit})"), waits),
        (Axis("mean length of the queue"), {"mean queue": (pl.col("mean_queue"), GREY)}),
    ]
    if usage["utilisation"].count():
        in_use = {"utilisation": (100 * pl.col("utilisation"), BLUE)}
        panels.insert(0, (Axis("utilisation (%)", range=_WHOLE), in_use))
    keys = [name for name in ("run", "resource", "owner", "priority") if name in usage.columns]
    chart = _bars("Utilisation and waits", usage, keys, panels, "group")
    shown = usage.head(MOST_ROWS)
    without = shown["resource"].filter(shown["utilisation"].is_null()).unique(maintain_order=True)
    if without.is_empty() or not usage["utilisation"].count():
        return chart
    note = f"no utilisation is known for {', '.join(without)}"  # it would look like 0 %
    return replace(chart, notes=(*chart.notes, note))


def _with_items_as_waiters(usage: pl.DataFrame) -> pl.DataFrame:
    """Return the figures of a queue's items in place of those of its idle workers."""
    if "role" not in usage.columns:
        return usage
    of_items = {
        "mean_wait": "mean_item_wait",
        "p95_wait": "p95_item_wait",
        "mean_queue": "mean_level",
    }
    return usage.with_columns(
        pl.when(role=QUEUE).then(of_item).otherwise(name).alias(name)
        for name, of_item in of_items.items()
        if {name, of_item} <= set(usage.columns)
    )


def _usage_over_time(usage: pl.DataFrame, about: About) -> Chart:
    canvas, time = over_time(
        TITLE,
        usage["time"],
        headings=[""] * len(PANELS),
        panel_height=PANEL_HEIGHT,
        about=about,
    )
    keys = [name for name in ("run", "resource") if name in usage.columns]
    rows = usage.with_columns(name=pl.concat_str(keys, separator=", "))
    means = rows.group_by("name", maintain_order=True).agg(pl.mean("mean_queue", "utilisation"))
    chosen = most_loaded(canvas.notes, floats(means["mean_queue"]), floats(means["utilisation"]))
    lines = {}
    for name in means["name"].gather(chosen):
        own = rows.filter(name=name).sort("time")
        lines[name] = {"time": time.at(own["time"])} | {each: floats(own[each]) for each in PANELS}
    return with_lines(canvas, lines, wait_unit="model units" if about.in_model_time else None)


def worker_pools(pools: pl.DataFrame, _about: About) -> Chart:
    """Return how busy the workers of each server were, and with what."""
    own, waiting = pl.col("own_work"), pl.col("waiting").fill_null(0)
    shares = {
        "own work": (100 * own, GREEN),
        "the call that they waited for most": (100 * waiting, ORANGE),
        "other calls": (100 * (1 - own - waiting).clip(lower_bound=0), GREY),
    }
    panels: list[tuple[Axis, Measures]] = [
        (Axis("share of the busy time (%)", range=_WHOLE), shares)
    ]
    if pools["utilisation"].count():
        in_use = {"utilisation": (100 * pl.col("utilisation"), BLUE)}
        panels.insert(0, (Axis("utilisation (%)", range=_WHOLE), in_use))
    name = pl.concat_str("service", "waits_for", separator=" → ", ignore_nulls=True)
    return _bars(
        "How busy the workers were", pools.with_columns(name), ["service"], panels, "stack"
    )


def agent_activity(agents: pl.DataFrame, _about: About) -> Chart:
    """Return the numbers of messages from and to each agent."""
    counts = {
        "sent": (pl.col("sent"), BLUE),
        "handled": (pl.col("handled"), GREEN),
        "dropped on the way to it": (pl.col("dropped"), RED),
    }
    return _bars("Messages of each agent", agents, ["agent"], [(Axis("messages"), counts)], "group")


def model_usage(usage: pl.DataFrame, _about: About) -> Chart:
    """Return the tokens of each group."""
    tokens = {
        "prompt": (pl.col("prompt_tokens"), BLUE),
        "completion": (pl.col("completion_tokens"), ORANGE),
    }
    groups = usage.columns[: usage.columns.index("calls")]
    return _bars("Use of language models", usage, groups, [(Axis("tokens"), tokens)], "stack")


def messages(rows: pl.DataFrame, about: About) -> Chart:
    """Return the number of messages in each window of time, by outcome."""
    sent = rows.select("outcome", time="sent")
    length = round_window(sent)
    middles = sent.with_columns(((pl.col("time") / length).floor() + 0.5) * length)
    counts = middles.group_by("outcome", "time").len().sort("time")
    canvas, time = over_time(
        "Messages", counts["time"], Axis(f"sent in {window_text(length)}"), about=about
    )
    (width,) = time.at(pl.Series([_BAR_WIDTH * length]))
    for outcome, colour in _MESSAGE_COLOURS.items():
        if len(own := counts.filter(outcome=outcome)):
            name = outcome.replace("_", " ")
            canvas.add(Bars(name, time.at(own["time"]), floats(own["len"]), colour, width=width))
    return canvas.finish()


def figures_of_groups(table: pl.DataFrame, about: About, column: str | None) -> Chart:
    """Return a panel of bars for each figure of a table that has no plot of its own."""
    figures = inference.measures(table, about) if column is None else [column]
    inference.require_measures(table, figures)
    panels: list[tuple[Axis, Measures]] = []
    for name in [each for each in figures if each != "count"] or figures:
        is_seconds = name in about.seconds
        axis = ValueAxis(replace(about, column=name, is_seconds=is_seconds), table[name])
        lengths = pl.lit(pl.Series(axis.at(table[name].head(MOST_ROWS))))
        panels.append((Axis(axis.title), {name: (lengths, BLUE)}))
    return _bars(about.title, table, about.groups, panels, "group")


def _bars(
    title: str,
    rows: pl.DataFrame,
    keys: Sequence[str],
    panels: Sequence[tuple[Axis, Measures]],
    arrangement: Arrangement,
) -> Chart:
    """Return panels above each other, each with a row of bars for each row of a frame."""
    shown = rows.head(MOST_ROWS)
    names = numbered(group_labels(shown, keys))
    y = Axis(scale="category", categories=names, is_reversed=True)
    height = _PANEL_PIXELS + _ROW_PIXELS * len(names)
    canvas = Canvas(title, y=y, headings=[""] * len(panels), panel_height=height, gap=80)
    if len(shown) < len(rows):
        canvas.notes.append(f"the first {len(shown)} of {len(rows)} rows")
    for panel, (x, measures) in enumerate(panels):
        canvas.set_axes(panel, x=x)
        for name, (measure, colour) in measures.items():
            lengths = floats(shown.select(measure).to_series())
            bars = Bars(name, names, lengths, colour, is_horizontal=True, panel=panel)
            canvas.add(replace(bars, in_legend=len(measures) > 1))
    return canvas.finish(bars=arrangement)
