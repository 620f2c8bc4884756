"""The charts that show one setting beside the baseline: percentiles, and requests over time."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.charts.drawing.scales import Tick
from foundation_lab.charts.svg.panels import x_axis
from foundation_lab.charts.svg.paths import Paths
from foundation_lab.charts.svg.time_axis import Windows
from foundation_lab.experiments.comparison.verdicts import TimeSeries
from foundation_lab.experiments.metrics import percentile_of_sample
from foundation_lab.experiments.outcome import LATENCY, WINDOWS
from foundation_lab.units.clock import Clock
from foundation_lab.units.formatting import number_text, share_text

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.charts.svg.paths import Kind, Point
    from foundation_lab.experiments.results import Results, Runs
    from foundation_lab.recording.aggregates.sketch import Floats

WIDTH: Final = 2 * WINDOWS
"""The width of a chart in its own units, in which the middle of a window is a whole number."""

_PERCENTILES: Final = (10, 25, 50, 75, 90, 99)
_TIME_LABELS: Final = 3
"""The labels that fit below a narrow chart."""


class Chart(NamedTuple):
    """A chart with fixed axes.

    Attributes:
        title: What it shows, as plain text.
        scale, axis: The HTML of its vertical and its horizontal axis.
        lines: The path of each setting.
        faults: For each setting, the path of the periods with a fault.
    """

    title: str
    scale: str
    axis: str
    lines: list[str]
    faults: list[str]


def charts_of(results: Results, client: str | None) -> list[Chart]:
    """Return the charts for which the runs have data."""
    return _percentiles(results, client) + _over_time(results, client)


def _percentiles(results: Results, client: str | None) -> list[Chart]:
    """Return a chart of the latency, or else of the first list that a function returned."""
    if results.clients:
        title = "latency of successes"
        sample = LATENCY if client is None else f"{client}.{LATENCY}"
    else:
        outcomes = (outcome for runs in results.runs for outcome in runs.finished)
        names = (name for each in outcomes for name, own in each.samples.items() if own.counts)
        title = sample = next(names, "")
    if not sample:
        return []
    metrics = [
        percentile_of_sample(f"p{p}", sample, p / 100, results._outcomes) for p in _PERCENTILES
    ]
    xs = [WIDTH * (number + 0.5) / len(metrics) for number in range(len(metrics))]
    curves: list[list[Point]] = [
        [(x, each.estimate(runs.finished).estimate) for x, each in zip(xs, metrics, strict=True)]
        for runs in results.runs
    ]
    paths = Paths((value for curve in curves for _, value in curve), metrics[0].text)
    axis = x_axis(Tick(x / WIDTH, each.name) for x, each in zip(xs, metrics, strict=True))
    lines = [paths.line(curve) for curve in curves]
    return [Chart(f"{title} by percentile", paths.axis, axis, lines, [""] * len(lines))]


def _over_time(results: Results, client: str | None) -> list[Chart]:
    means = [_mean_series(runs, client) for runs in results.runs]
    end = max((float(each.ends[-1]) for each in means if each is not None), default=0.0)
    if not end:
        return []
    axis = Windows((0.0, end), Clock()).axis(_TIME_LABELS)
    faults = [_faults(runs, end) for runs in results.runs]

    def chart(title: str, values_of: Callable[[TimeSeries], Floats], kind: Kind) -> Chart:
        curves = [[] if own is None else _points(own, values_of(own), end) for own in means]
        values = [0.0, *(value for curve in curves for _, value in curve)]
        paths = Paths(values, share_text if kind == "shares" else number_text, kind)
        return Chart(title, paths.axis, axis, [paths.line(each) for each in curves], faults)

    return [
        chart("failed requests", lambda series: series.error_rate, "shares"),
        chart("successful requests per second", lambda series: series.throughput, "rates"),
    ]


def _mean_series(runs: Runs, client: str | None) -> TimeSeries | None:
    of_seeds = [TimeSeries.of(outcome, client) for outcome in runs.finished if outcome.windows]
    return TimeSeries(*np.mean(of_seeds, axis=0)) if of_seeds else None


def _points(series: TimeSeries, values: Floats, end: float) -> list[Point]:
    middles = WIDTH * (series.starts + series.ends) / 2 / end
    return list(zip(middles.round(1).tolist(), values.tolist(), strict=True))


def _faults(runs: Runs, end: float) -> str:
    """Return the periods with a fault in the first complete run, each wide enough to be seen."""
    faults = next((each.faults for each in runs.finished if not each.error), [])
    return "".join(
        f"M{WIDTH * start / end:.3g} 0v100h{max(WIDTH * (stop - start) / end, 1):.3g}V0z"
        for start, stop, _ in faults
    )
