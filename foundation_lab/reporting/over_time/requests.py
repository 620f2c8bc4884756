"""The throughput of requests over time, and a comparison of several runs."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from datetime import timedelta
from typing import Final

import polars as pl

from foundation_lab.analytics.calls.recordings import Calls, as_recording
from foundation_lab.analytics.inputs.selection import selects
from foundation_lab.analytics.plots.windows import AxisWindows, notes_on_bounds
from foundation_lab.analytics.streams.ledger import items_of
from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.charts.drawing.chart import Chart
from foundation_lab.charts.drawing.incidents import lanes_of, lanes_of_runs, placed
from foundation_lab.charts.drawing.texts import shortened
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.palette import outcome_style
from foundation_lab.charts.shapes.curve_marks import MOST_LINES
from foundation_lab.charts.shapes.curves import Panel
from foundation_lab.charts.shapes.lines import lines
from foundation_lab.errors import UnknownName
from foundation_lab.recording.calls.table import finished_requests
from foundation_lab.recording.missing_data.unknown_outcomes import have_failed
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.reprs import sample_text
from foundation_lab.recording.work.kinds import REQUESTS, work_named
from foundation_lab.stream_metrics.items import Items
from foundation_lab.telemetry.call_parts import OUTCOMES
from foundation_lab.units.clock import Moment
from foundation_lab.units.formatting import count_text
from foundation_lab.units.values import PER_SECOND, SECONDS

MAX_RUNS: Final = MOST_LINES
"""The largest number of runs in a figure."""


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
    recordings: Mapping[str, Recording],
    *,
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
        window: The window length, in seconds or as a string such as ``"5m"``.
        title: The title of the figure.

    Raises:
        ValueError: If there are no runs or too many, or `window` yields no windows or too many.
    """
    if not 1 <= len(recordings) <= MAX_RUNS:
        raise ValueError(f"Expected 1 to {MAX_RUNS} recordings, got {len(recordings)}.")
    requests = {name: _requests_of(each) for name, each in recordings.items()}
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


def _requests_of(recording: Recording) -> Items:
    return items_of(work_named(recording, REQUESTS.name))


def finished_by(recording: Recording, client: str | None) -> pl.DataFrame:
    """Return the requests that finished during the run, of one client or of all for ``None``."""
    columns = ["time", "client", "outcome", "duration"]
    if client is None:
        return finished_requests(recording, columns)
    finished = finished_requests(recording, columns, by="client")
    clients = [*_requests_of(recording).groups, *finished["client"].drop_nulls().unique()]
    if client not in clients:
        raise UnknownName.among("client", client, sorted(set(clients)))
    return finished.filter(client=client)
