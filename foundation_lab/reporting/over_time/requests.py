"""The latency and the throughput of requests over time, in one run or in several."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from datetime import timedelta
from typing import Any, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.calls.recordings import Calls, as_recording
from foundation_lab.analytics.inputs.selection import selects
from foundation_lab.analytics.plots.windows import AxisWindows, notes_on_bounds
from foundation_lab.analytics.run_names import names_in
from foundation_lab.analytics.streams.ledger import items_of
from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.charts.drawing.chart import Chart
from foundation_lab.charts.drawing.incidents import lanes_of, lanes_of_runs, placed
from foundation_lab.charts.drawing.marks import Dash
from foundation_lab.charts.drawing.texts import shortened
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.palette import BLACK, outcome_style
from foundation_lab.charts.shapes.curve_marks import MOST_LINES
from foundation_lab.charts.shapes.curves import Panel
from foundation_lab.charts.shapes.lines import lines
from foundation_lab.errors import UnknownName
from foundation_lab.measures.items import Items, Numbers, State
from foundation_lab.recording.calls.table import finished_requests
from foundation_lab.recording.frames.dataframes import is_frame
from foundation_lab.recording.missing_data.unknown_outcomes import have_failed
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.reprs import sample_text
from foundation_lab.recording.work.kinds import REQUESTS, work_named
from foundation_lab.telemetry.call_parts import OUTCOMES
from foundation_lab.units.clock import Moment
from foundation_lab.units.formatting import count_text, duration_text
from foundation_lab.units.values import PER_SECOND, SECONDS

MAX_CLIENTS: Final = 5
"""The largest number of clients whose latencies get a panel each."""

MAX_RUNS: Final = MOST_LINES
"""The largest number of runs in a figure."""

_PERCENTILE_DASHES: Final[dict[str, Dash]] = {"p50": "dot", "p95": "dash", "p99": "solid"}


@selects(rows=("start", "end"))
def latency(
    recording: Calls,
    *,
    client: str | None = None,
    outcome: str | None = "ok",
    window: float | str | timedelta | None = None,
    wall_clock: bool | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
) -> Chart:
    """Plot the p50, p95 and p99 latency of the requests that started in each window.

    Args:
        recording: A recording, or a dataframe of calls.
        client: Only include this client's requests. By default, up to 5 clients of a simulation get
            a panel each, because a change in the traffic mix alone can shift a percentile.
        outcome: Only include requests with this outcome, or all if ``None``. The default excludes
            failures, because immediate rejections have a latency of 0 and would make an outage look
            fast.
        window: The window length, in seconds or as a string such as ``"5m"``.
        wall_clock: Whether the time axis shows wall-clock time.
        start: Only include work that started at or after this time: ``120``, ``"2m"`` or
            ``"12:05"``.
        end: Only include work that started before this time.

    Raises:
        UnknownName: If there is no such client or outcome.
        ValueError: If `window` yields no windows or too many, or if `wall_clock` is true and the
            recording has no wall-clock start.

    Examples:
        >>> from foundation_lab import lab
        >>> from foundation_lab.reporting import charts
        >>> figure = charts.latency(lab.run("first_run", until=1))
        >>> [trace.name for trace in figure.data]
        ['p50', 'p95', 'p99']
    """
    del start, end  # applied by the decorator
    recording = as_recording(recording)
    title = "Latency of requests" if client is None else f"Latency of requests: {shortened(client)}"
    if outcome is not None and outcome not in OUTCOMES:
        raise UnknownName.among("outcome", outcome, OUTCOMES)
    requests = requests_of(recording, client)
    if requests.is_open.all():
        return empty_chart(title, "No request finished in this recording.")
    streams = _streams(recording, requests, client, outcome)
    if not streams:
        return empty_chart(title, f"No request finished with the outcome {outcome!r}.")
    if not all(items.has_latency.any() for items in streams.values()):
        return empty_chart(title, "The requests were logged without durations.")
    windows = AxisWindows(Timeline.of(recording, wall_clock=wall_clock), window)
    figures = windows.grid.measure(streams, *_PERCENTILE_DASHES)
    values = {name: windows.grid.by_stream(figures.drawn(name)) for name in _PERCENTILE_DASHES}
    names, on_bounds = names_in(recording, with_resources=False), notes_on_bounds([figures])
    panels = []
    for place, heading in enumerate(streams):
        only = heading or client or (requests.groups[0] if len(requests.groups) == 1 else "")
        colour = names.colour(only) if names.has_key(only) else BLACK
        style: dict[str, Any] = {"colour": colour, "is_lower_bound": bool(on_bounds)}
        curves = [
            windows.curve(name, values[name][place], dash=dash, **style)
            for name, dash in _PERCENTILE_DASHES.items()
        ]
        panels.append(Panel(heading, SECONDS, curves, quantity="latency"))
    which = {None: "all outcomes", "ok": "successful requests"}.get(outcome, f"outcome {outcome}")
    notes = [f"percentiles of {which}, {windows.note}"]
    if client is None and "" in streams and len(requests.groups) > 1:
        notes.append(f"{len(requests.groups):,} clients together")
    finding = _highest_p99(list(streams), values["p99"], windows, is_bound=bool(on_bounds))
    notes += on_bounds
    return lines(title, windows.timeline, panels, finding=finding, notes=notes, dated_by="start")


@selects(rows=("outcome", "start", "end"))
def throughput(
    recording: Calls,
    *,
    client: str | None = None,
    window: float | str | timedelta | None = None,
    wall_clock: bool | None = None,
    outcome: str | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
) -> Chart:
    """Plot completed requests per second over time, stacked by outcome.

    Args:
        recording: A recording, or a dataframe of calls.
        client: Only include this client's requests.
        window: The window length, in seconds or as a string such as ``"5m"``.
        wall_clock: Whether the time axis shows wall-clock time.
        outcome: Only include work with this outcome, such as ``"ok"``.
        start: Only include work that started at or after this time: ``120``, ``"2m"`` or
            ``"12:05"``.
        end: Only include work that started before this time.

    Examples:
        >>> from foundation_lab import lab
        >>> from foundation_lab.reporting import charts
        >>> figure = charts.throughput(lab.run("first_run", until=1))
        >>> [trace.name for trace in figure.data]
        ['ok']
    """
    del outcome, start, end  # applied by the decorator
    recording = as_recording(recording)
    title = "Finished requests" if client is None else f"Finished requests: {shortened(client)}"
    finished = finished_by(recording, client)
    if finished.is_empty():
        return empty_chart(title, "No request finished in this recording.")
    windows = AxisWindows(Timeline.of(recording, wall_clock=wall_clock), window)
    ending = pl.col("outcome").fill_null("ok")  # `outcome_style` names it
    known = pl.when(ending.is_in(OUTCOMES)).then(ending).otherwise(pl.lit("error"))
    bars = []
    for outcome, counts in windows.finished_by_outcome(finished.with_columns(known)).items():
        name, colour = outcome_style(outcome, recording.facts)
        bars.append(windows.curve(name, counts / windows.grid.lengths, kind="bars", colour=colour))
    finding = f"{count_text(len(finished), 'request')} finished"
    if failed := have_failed(finished).sum():
        finding += f", of which {failed:,} failed"
    panels, notes = (
        [Panel("", PER_SECOND, bars, quantity="requests")],
        [f"by outcome, {windows.note}"],
    )
    return lines(title, windows.timeline, panels, finding=finding, notes=notes, dated_by="end")


def comparison(
    recordings: Mapping[str, Calls],
    *,
    client: str | None = None,
    window: float | str | timedelta | None = None,
    title: str = "Requests in several runs",
) -> Chart:
    """Plot throughput and latency over time, with one line per run.

    The upper panel shows the successes that ended in each window, per second, and the lower panel
    the p99 latency of those that started in it. Each line stops where its run ends. The clock is
    that of the first run, and a fault that only some runs have names them.

    For variants and sweeps, `Results.view` also reports which change helped.

    Args:
        recordings: The runs, keyed by the names to show in the legend.
        client: Only include this client's requests.
        window: The window length, in seconds or as a string such as ``"5m"``.
        title: The title of the figure.

    Raises:
        TypeError: If the runs are not passed as a mapping.
        UnknownName: If a run has no such client.
        ValueError: If there are no runs or too many, or `window` yields no windows or too many.

    Examples:
        >>> from foundation_lab import lab
        >>> from foundation_lab.reporting import charts
        >>> runs = {f"seed {n}": lab.run("first_run", until=1, seed=n) for n in (1, 2)}
        >>> [trace.name for trace in charts.comparison(runs).data if trace.showlegend]
        ['seed 1', 'seed 2']
    """
    if is_frame(recordings) or not hasattr(recordings, "items"):
        raise TypeError(
            f"recordings must be a dict of named runs, got {type(recordings).__name__}. Pass one "
            "such as {'before': first, 'after': second}."
        )
    recordings = {name: as_recording(each) for name, each in recordings.items()}
    if not 1 <= len(recordings) <= MAX_RUNS:
        raise ValueError(f"Expected 1 to {MAX_RUNS} recordings, got {len(recordings)}.")
    requests = {name: requests_of(each, client) for name, each in recordings.items()}
    if all(items.is_open.all() for items in requests.values()):
        return empty_chart(title, "No request finished in these recordings.")
    timelines = {name: Timeline.of(each) for name, each in recordings.items()}
    period = (
        min(one.begin for one in timelines.values()),
        max(one.end for one in timelines.values()),
    )
    timeline = Timeline.of(next(iter(recordings.values())), period)
    shared = AxisWindows(timeline, window)
    measured, rates, tails = [], [], []
    for name, own in timelines.items():
        windows = AxisWindows(own, shared.grid.length)
        measured.append(windows.grid.measure({name: requests[name]}, "throughput", "p99"))
        rates.append(windows.curve(str(name), measured[-1]["throughput"]))
        tails.append(windows.curve(str(name), measured[-1].drawn("p99")))
        tails[-1] = replace(tails[-1], is_lower_bound=bool(notes_on_bounds(measured[-1:])))
    panels = [
        Panel("successful requests", PER_SECOND, rates),
        Panel("p99 latency of successful requests", SECONDS, tails),
    ]
    chart = lines(title, timeline, panels, notes=[shared.note, *notes_on_bounds(measured)])
    lanes = lanes_of_runs([(name, lanes_of(own)) for name, own in timelines.items()])
    chart = replace(chart, lanes=placed(lanes, timeline))
    samples = {name: sample_text(each.facts) for name, each in recordings.items()}
    if len(set(samples.values())) == 1:  # the chart states the sample of the first run
        return chart
    by_run = [f"{shortened(str(name))}: {text}" for name, text in samples.items() if text]
    others = [note for note in chart.notes if note not in samples.values()]
    return replace(chart, notes=[*by_run, *others])


def requests_of(recording: Recording, client: str | None) -> Items:
    """Return the requests of one client, or of all clients for ``None``.

    Raises:
        UnknownName: The recording has no such client.
    """
    requests = items_of(work_named(recording, REQUESTS.name))
    if client is None:
        return requests
    if client in requests.groups:
        return requests.of_group(client)
    return Items.of_rows(finished_by(recording, client))  # an imported consumer's batches


def finished_by(recording: Recording, client: str | None) -> pl.DataFrame:
    """Return those of `requests_of` that finished during the run, as rows with their outcomes."""
    columns = ["time", "client", "outcome", "duration"]
    if client is None:
        return finished_requests(recording, columns)
    finished = finished_requests(recording, columns, by="client")
    clients = [*requests_of(recording, None).groups, *finished["client"].drop_nulls().unique()]
    if client not in clients:
        raise UnknownName.among("client", client, sorted(set(clients)))
    return finished.filter(client=client)


def _streams(
    recording: Recording, requests: Items, client: str | None, outcome: str | None
) -> dict[str, Items]:
    """Return the requests of each panel by its heading, without any that lack the outcome."""
    parts = {"": (client, requests)}
    if client is None and 1 < len(requests.groups) <= MAX_CLIENTS and not recording.facts.files:
        parts = {name: (name, own) for name, own in requests.by_group.items()}
    streams = {}
    for heading, (name, own) in parts.items():
        items = own
        if outcome != "ok":  # only successes have a latency, so the chosen requests pose as such
            rows = finished_by(recording, name)
            rows = rows if outcome is None else rows.filter(outcome=outcome)
            items = Items.of_rows(rows.with_columns(outcome=pl.lit("ok")))
        if items.is_in(State.OK, State.LATE_OK).any():
            streams[heading] = items
    return streams


def _highest_p99(clients: list[str], lows: Numbers, windows: AxisWindows, *, is_bound: bool) -> str:
    """Return a sentence on the highest p99, given its lower bounds by client and window."""
    if np.isnan(lows).all():
        return ""
    peak = np.nan_to_num(lows, nan=-1).argmax()
    client, window = divmod(peak, len(windows.grid))
    whose = f" of {shortened(clients[client])}" if clients[client] else ""
    value = duration_text(lows.item(peak)) + (" or more" if is_bound else "")
    start = windows.timeline.clock.text(windows.grid.edges[window])
    return f"The p99{whose} peaked at {value}, in the window from {start}"
