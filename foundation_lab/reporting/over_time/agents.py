"""The chart of agents over time: outcomes and durations of their sessions, and their messages."""

from __future__ import annotations

from datetime import timedelta
from typing import Final

import polars as pl

from foundation_lab.analytics.inputs.frames import require_recording
from foundation_lab.analytics.plots.windows import AxisWindows
from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.charts.drawing.chart import Chart
from foundation_lab.charts.drawing.marks import Dash
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.palette import BLUE, GREY, OUTCOME_COLOURS, PINK
from foundation_lab.charts.shapes.curves import Curve, Panel
from foundation_lab.charts.shapes.lines import lines
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.sessions.labels import noun_for
from foundation_lab.recording.sessions.table import TOO_LATE
from foundation_lab.telemetry.events.coordination import MessageDropped, MessageSent
from foundation_lab.units.formatting import count_text, nice_width
from foundation_lab.units.values import COUNT, PER_SECOND, SECONDS

_SESSIONS_PER_WINDOW: Final = 4
"""With fewer, a bar has one outcome or none, and the chart looks like a barcode."""

_FEWEST_WINDOWS: Final = 10
"""Even a run with few sessions gets this many windows, so that the bars show when they ended."""

_MOST_WINDOWS: Final = 120
"""The same limit as in the other charts over time; more bars would be too narrow to read."""


def coordination(
    recording: Recording,
    *,
    window: float | str | timedelta | None = None,
    wall_clock: bool | None = None,
) -> Chart:
    """Plot the outcomes, durations and message rates of agent sessions over time.

    A message is *lost* if the network or an absent agent dropped it, and *late* if it arrived after
    its session had ended. Late votes are normal, because a vote ends as soon as it has a majority.

    Args:
        recording: The recording.
        window: The window length, in seconds or as a string such as ``"5m"``.
        wall_clock: Whether the time axis shows wall-clock time.

    Examples:
        >>> from foundation_lab import lab
        >>> from foundation_lab.reporting import charts
        >>> figure = charts.coordination(lab.run("agents_vote", until=60))
        >>> [trace.name for trace in figure.data]
        ['ok', 'ok', 'sent', 'lost', 'late']
    """
    require_recording(recording)
    title, sessions = "Agent sessions", recording.sessions
    if sessions.is_empty() and MessageSent.event_name not in recording.counts:
        return empty_chart(title, "No agents coordinated in this recording.")
    timeline = Timeline.of(recording, wall_clock=wall_clock)
    if window is None and len(sessions):
        count = min(max(len(sessions) // _SESSIONS_PER_WINDOW, _FEWEST_WINDOWS), _MOST_WINDOWS)
        window = nice_width(timeline.span, count)
    windows = AxisWindows(timeline, window)
    messages = Panel("messages", PER_SECOND, _message_rates(recording, windows))
    if sessions.is_empty():
        return lines(title, timeline, [messages], notes=[windows.note])

    bars, dots = [], []
    for outcome, counts in windows.finished_by_outcome(sessions).items():
        own, colour = sessions.filter(outcome=outcome), OUTCOME_COLOURS[outcome]
        bars.append(windows.curve(outcome, counts, kind="bars", colour=colour))
        timed = own.drop_nulls("duration")
        dots.append(Curve(outcome, timed["time"], timed["duration"], kind="points", colour=colour))
    noun = noun_for(sessions["protocol"].unique())
    panels = [
        Panel(f"{noun}s that ended, by outcome", COUNT, bars),
        Panel(f"duration of each {noun}", SECONDS, dots),
        messages,
    ]
    failed = sessions["outcome"].ne_missing("ok").sum()
    finding = f"{count_text(len(sessions), noun)} ended, and {failed:,} of them failed"
    return lines(title, timeline, panels, finding=finding, notes=[windows.note])


def _message_rates(recording: Recording, windows: AxisWindows) -> list[Curve]:
    dropped = recording.frame(MessageDropped, ["time", "reason"])
    is_late = pl.col("reason") == TOO_LATE
    kinds: tuple[tuple[str, pl.DataFrame, str, Dash], ...] = (
        ("sent", recording.frame(MessageSent, ["time"]), BLUE, "solid"),
        ("lost", dropped.filter(~is_late), PINK, "solid"),
        ("late", dropped.filter(is_late), GREY, "dash"),
    )
    return [
        windows.rate(name, messages["time"], colour=colour, dash=dash)
        for name, messages, colour, dash in kinds
        if len(messages)
    ]
