"""Plots of results with a row for each resource, agent, step or group."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.analytics.inputs.frames import Timed
from foundation_lab.analytics.plots import utilisation
from foundation_lab.analytics.plots.columns import groups_of, time_of_frame, unit_of_column
from foundation_lab.analytics.series.windows import round_window
from foundation_lab.analytics.utilisation.history import OF_SIMPY
from foundation_lab.charts.drawing.texts import LONGEST_TOOLTIP, call_name, some_names
from foundation_lab.charts.palette import BLUE, GREEN, GREY, ORANGE, OUTCOME_COLOURS, RED, SKY
from foundation_lab.charts.shapes import curves
from foundation_lab.charts.shapes.bars import BarGroup, BarPanel, bars
from foundation_lab.charts.shapes.dots import DotColumn, Dots, dots
from foundation_lab.charts.shapes.lanes import moments
from foundation_lab.charts.shapes.lines import lines
from foundation_lab.charts.shapes.thinning import MAX_POINTS
from foundation_lab.telemetry.event import event_text
from foundation_lab.telemetry.store_facts import QUEUE
from foundation_lab.units.formatting import window_text
from foundation_lab.units.values import COUNT, NUMBER, SECONDS, SHARE

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.results.captions import About
    from foundation_lab.charts.drawing.chart import Chart

_MESSAGE_COLOURS: Final = {"handled": GREEN, "dropped": RED, "waiting": ORANGE, "in_flight": GREY}

_OF_ITEMS: Final = {
    "mean_wait": "mean_item_wait",
    "p95_wait": "p95_item_wait",
    "mean_queue": "mean_level",
}
"""What waits in a store that acts as a queue is its items, and not its idle workers."""


def resource_usage(usage: pl.DataFrame, about: About) -> Chart:
    """Return the utilisation, the queue and the waits of each resource, as bars or over time."""
    is_of_services = "kind" in usage.columns and not usage["kind"].is_in(OF_SIMPY).all()
    in_model_time = not (is_of_services or "mean_wait" in about.seconds)
    usage = usage.with_columns(
        pl.when(role=QUEUE).then(of_item).otherwise(name).alias(name)
        for name, of_item in _OF_ITEMS.items()
        if {"role", name, of_item} <= set(usage.columns)
    )
    if "time" in usage.columns:
        keys = [name for name in ("run", "resource") if name in usage.columns]
        time = time_of_frame(usage["time"], replace(about, in_model_time=in_model_time))
        rows = usage.with_columns(name=pl.concat_str(keys, separator=", "))
        return utilisation.over_time(rows, time)
    waits = [
        BarGroup("mean wait", usage["mean_wait"], SKY),
        BarGroup("p95 wait", usage["p95_wait"], ORANGE),
    ]
    panels = [
        *_utilisation(usage),
        BarPanel("wait", SECONDS, waits),
        BarPanel("mean queue length", NUMBER, [BarGroup("", usage["mean_queue"], GREY)]),
    ]
    notes = []
    if 0 < usage["utilisation"].count() < len(usage):  # it would look like 0 %
        unknown = usage["resource"].filter(usage["utilisation"].is_null())
        notes.append(f"no utilisation is known for {some_names(unknown)}")
    names = _names(usage, [key for key in ("run", "resource", "owner", "priority") if key in usage])
    return bars("Utilisation and waits", names, panels, notes=notes, in_model_time=in_model_time)


def worker_pools(pools: pl.DataFrame, _about: About) -> Chart:
    """Return how busy the workers of each server were, and with what."""
    own, waiting = pools["own_work"], pools["waiting"].fill_null(0)
    shares = [
        BarGroup("own work", own, GREEN),
        BarGroup("the call that they waited for most", waiting, ORANGE),
        BarGroup("other calls", (1 - own - waiting).clip(lower_bound=0), GREY),
    ]
    panels = [*_utilisation(pools), BarPanel("share of the busy time", SHARE, shares, floor=1)]
    names = pools.select(pl.concat_str("service", "waits_for", separator=" → ", ignore_nulls=True))
    return bars("How busy the workers were", names["service"].to_list(), panels, is_stacked=True)


def agent_activity(agents: pl.DataFrame, _about: About) -> Chart:
    """Return the numbers of messages from and to each agent."""
    counts = [
        BarGroup("sent", agents["sent"], BLUE),
        BarGroup("handled", agents["handled"], GREEN),
        BarGroup("dropped on the way to it", agents["dropped"], RED),
    ]
    names = _names(agents, ["agent"])
    return bars("Messages of each agent", names, [BarPanel("messages", COUNT, counts)])


def model_usage(usage: pl.DataFrame, _about: About) -> Chart:
    """Return the tokens of each group."""
    tokens = [
        BarGroup("prompt", usage["prompt_tokens"], BLUE),
        BarGroup("completion", usage["completion_tokens"], ORANGE),
    ]
    names = _names(usage, usage.columns[: usage.columns.index("calls")])
    return bars(
        "Use of language models", names, [BarPanel("tokens", COUNT, tokens)], is_stacked=True
    )


def messages(rows: pl.DataFrame, about: About) -> Chart:
    """Return the number of messages in each window of time, by outcome."""
    sent = rows.select("outcome", time="sent")
    length = round_window(sent)
    starts = sent.with_columns((pl.col("time") / length).floor() * length)
    counts = dict(groups_of(starts.group_by("outcome", "time").len().sort("time"), ["outcome"]))
    stacked = [
        curves.Curve(
            outcome.replace("_", " "),
            own["time"],
            own["len"],
            kind="bars",
            ends=own["time"] + length,
            colour=colour,
        )
        for outcome, colour in _MESSAGE_COLOURS.items()
        if (own := counts.get(outcome)) is not None
    ]
    panel = curves.Panel("", COUNT, stacked, quantity=f"sent in {window_text(length)}")
    return lines("Messages", time_of_frame(sent["time"], about), [panel])


def critical_path(given: pl.DataFrame, _about: About) -> Chart:
    """Return the steps of a request as bars over time, in the rows of their services."""
    steps = Timed.of(given, column="duration", also=["start"]).rows.sort("start")
    names = _call_names(steps)
    order = {name: row for row, name in enumerate(dict.fromkeys(names))}
    steps = steps.with_columns(
        pl.col("start") - pl.min("start"), row=pl.Series([order[name] for name in names])
    )
    parts = [
        BarGroup(outcome, own["duration"], colour, own["row"].to_list(), own["start"])
        for outcome, colour in OUTCOME_COLOURS.items()
        if len(own := steps.filter(outcome=outcome))
    ]
    panel = BarPanel("time since the start", SECONDS, parts)
    return bars("What the request waited for", list(order), [panel])


def self_times(calls: pl.DataFrame, _about: About) -> Chart:
    """Return the sum of the self times of each service, the largest first."""
    totals = (
        calls.group_by("kind", "service")
        .agg(pl.col("self_time").sum())
        .sort("self_time", "kind", "service", descending=[True, False, False])
    )
    panel = BarPanel("total self time", SECONDS, [BarGroup("", totals["self_time"])])
    return bars("Self time of the services", _call_names(totals), [panel])


def events(rows: pl.DataFrame, about: About) -> Chart:
    """Return events over time, in the rows of their services."""
    shown = rows.head(MAX_POINTS)
    notes = [f"the first {len(shown):,} of {len(rows):,} events"] if len(shown) < len(rows) else []
    return moments(
        "Events",
        time_of_frame(shown["time"], replace(about, backdrop=None, clock_unit=about.shown_unit)),
        shown["time"],
        shown["service"].fill_null("-").to_list(),
        [event_text(name) for name in shown["event"]],
        notes=notes,
    )


def means(rows: pl.DataFrame, about: About) -> Chart:
    """Return means with their intervals."""
    unit = unit_of_column(about, about.column)
    found = Dots("", range(len(rows)), rows["mean"], interval=(rows["low"], rows["high"]))
    column = DotColumn(about.column or "value", unit, [found], is_magnitude=unit == SECONDS)
    return dots("Means", _names(rows, about.groups), [column], in_model_time=about.in_model_time)


def metrics_of_groups(table: pl.DataFrame, about: About, columns: Sequence[str]) -> Chart:
    """Return a panel of bars for each column of a table that has no plot of its own."""
    panels = [
        BarPanel(name, unit_of_column(about, name), [BarGroup("", table[name])]) for name in columns
    ]
    return bars(about.title, _names(table, about.groups), panels, in_model_time=about.in_model_time)


def _utilisation(rows: pl.DataFrame) -> list[BarPanel]:
    if not rows["utilisation"].count():
        return []
    return [BarPanel("utilisation", SHARE, [BarGroup("", rows["utilisation"])], floor=1)]


def _names(rows: pl.DataFrame, keys: Sequence[str]) -> list[str]:
    if not keys:
        return ["all"] * len(rows)
    return [" ".join(map(str, key)) for key in rows.select(keys).iter_rows()]


def _call_names(calls: pl.DataFrame) -> list[str]:
    return [call_name(call, LONGEST_TOOLTIP) for call in calls.iter_rows(named=True)]
