"""The curves of an experiment: estimates with intervals, over the values of one parameter."""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.charts.shapes import curves
from foundation_lab.charts.shapes.curves import Curve, LimitLine, Panel
from foundation_lab.charts.shapes.lines import lines
from foundation_lab.charts.shapes.scale import calls_for_logarithms
from foundation_lab.errors import UnknownName
from foundation_lab.experiments.harness.bounds import figure_in
from foundation_lab.experiments.harness.cells import FRAME_UNITS
from foundation_lab.experiments.harness.failures import seeds_text
from foundation_lab.experiments.sweep.display.conclusion import listed
from foundation_lab.experiments.sweep.display.objectives import targets_on
from foundation_lab.experiments.sweep.display.parameters import (
    Parameter,
    parameters_of,
    unit_of_parameter,
)
from foundation_lab.recording.aggregates.intervals import IntervalEstimate
from foundation_lab.recording.objectives.names import SLOT_SECONDS
from foundation_lab.units.formatting import count_text
from foundation_lab.units.values import NUMBER, OpenFigure

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from foundation_lab.analytics.objectives.table import Target
    from foundation_lab.analytics.run_metrics.metrics import RunMetric
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.experiments.sweep.results import Results

_MOST_SINGLE_RUNS: Final = 50
"""The most runs of a setting that are drawn as points. More would merge and hide the interval."""

_MOST_POINTS: Final = 500
"""The most single runs that a panel draws. More would form a cloud, and make the page large."""

_LEAST_HEIGHT: Final = 0.2
"""The share of a panel's height that single runs must leave to the estimates and intervals.
Otherwise, one outlying run would squeeze all estimates into a flat line."""

_UNITS_IN_NAMES: Final = {
    "us": "µs", "ms": "ms", "s": "s", "seconds": "s", "minutes": "min", "hours": "h", "days": "d",
    "percent": "%", "bytes": "bytes",
}  # fmt: skip
"""The endings of names such as ``pause_ms``, and their units."""


@dataclass(frozen=True, kw_only=True)
class Options:
    """The choices of the user; `Results.plot` describes them."""

    x: str | None = None
    confidence: float = 0.95
    labels: Mapping[str, str] | None = None
    log_x: bool | None = None
    log_y: bool | None = None
    limits: bool = False

    def __post_init__(self) -> None:
        """Refuse limits that are given here instead of to the sweep."""
        given: object = self.limits
        if not isinstance(given, bool):
            raise TypeError(
                f"limits={given!r} is not a boolean. Pass at_most= or at_least= to the sweep, and "
                "limits=True to draw them."
            )

    def label(self, name: str) -> str | None:
        """Return the title that the user gave to a parameter or metric."""
        return (self.labels or {}).get(name)


def curves_chart(
    results: Results, metrics: Sequence[RunMetric], title: str, options: Options
) -> Chart:
    """Return a chart with a panel for each metric, over the values of one parameter."""
    parameters = parameters_of(results.runs)
    x = on_horizontal_axis(parameters, options.x, len(results.runs))
    groups = _groups(x, [each for each in parameters if each.varies and each is not x])
    estimates = [Estimates(metric, results, options) for metric in metrics]
    latency = _scale_of_latencies(estimates)
    panels = [
        _panel(each, x.numbers or x.texts, groups, results.labels, latency) for each in estimates
    ]
    name, unit = options.label(x.name) or x.short_name, NUMBER
    if x.numbers:
        name, unit = _name_and_unit(
            x.short_name, options.label(x.name), unit_of_parameter(x, results.runs)
        )
    notes = notes_on_runs(results, estimates, options.confidence)
    axis = curves.Parameter(name, unit, options.log_x)
    return lines(title, axis, panels, notes=notes, most_panels=len(panels))


def subject_of(metrics: Sequence[RunMetric], parameters: Sequence[Parameter]) -> str:
    """Return what a chart shows, such as ``mean latency by slots and rate``."""
    what = listed([metric.title for metric in metrics]) if metrics else "results"
    varied = [each.short_name for each in parameters if each.varies]
    return f"{what} by {listed(varied)}" if varied else what


def on_horizontal_axis(parameters: Sequence[Parameter], x: str | None, settings: int) -> Parameter:
    """Return the parameter with a name, or else the first that varies, if possible a number."""
    by_name = {each.name: each for each in parameters}
    if x is not None and x not in by_name:
        raise UnknownName.among("varied name", x, by_name)
    if not parameters:
        return Parameter("", "", ["baseline"] * settings, None)
    if x is not None:
        return by_name[x]
    return max(parameters, key=lambda each: (each.varies, each.numbers is not None))


def notes_on_runs(results: Results, panels: Sequence[Estimates], confidence: float) -> list[str]:
    """Return what the points and intervals of a chart rest on."""
    notes = []
    if failed := sum(each.error is not None for each in results._outcomes):
        notes.append(f"{count_text(failed, 'run')} failed")
    if all(len(runs.outcomes) <= 1 for runs in results.runs):
        return [*notes, "one run per setting, so there are no intervals"]
    complete = (len(runs.complete) for runs in results.runs)
    notes.append(f"estimates from {seeds_text(complete)}, with {100 * confidence:g} % intervals")
    if any(panel.shows_runs for panel in panels):
        notes.append("small points are single runs")
    return notes


def _scale_of_latencies(panels: Sequence[Estimates]) -> float:
    """Return a time that chooses one unit for all panels of latencies, so that they compare."""
    longest = (
        max(_finite(each.estimate for each in panel.found), default=0)
        for panel in panels
        if panel.metric.is_latency
    )
    return min((each for each in longest if each > 0), default=0)


def _name_and_unit(name: str, label: str | None, unit: str) -> tuple[str, str]:
    """Return what an axis shows. A name such as ``pause_ms`` supplies the unit that it lacks."""
    stem, _, ending = name.rpartition("_")
    is_compound = stem.endswith("_per") or name.endswith(SLOT_SECONDS)
    if stem and ending in _UNITS_IN_NAMES and not (unit or label or is_compound):
        return stem, _UNITS_IN_NAMES[ending]
    return label or name, unit


def _groups(x: Parameter, others: Sequence[Parameter]) -> dict[str, list[int]]:
    """Return the settings of each curve, which differ only in `x`, in the order of that axis."""
    groups: dict[str, list[int]] = {}
    for place in range(len(x.texts)):
        groups.setdefault(", ".join(each.label(place) for each in others), []).append(place)
    for places in groups.values():
        if x.numbers:
            places.sort(key=x.numbers.__getitem__)
    return groups


def _panel(
    values: Estimates,
    x: Sequence[Any],
    groups: Mapping[str, list[int]],
    labels: Sequence[str],
    latency: float,
) -> Panel:
    """Return the curves of one metric, in front of its single runs."""
    clouds, estimated = [], []
    for name, places in groups.items():
        found = [values.found[place] for place in places]
        y, low, high = zip(*(each[:3] for each in found), strict=True)
        own, settings = [x[place] for place in places], [labels[place] for place in places]
        estimated.append(Curve(name, own, y, interval=(low, high), texts=settings))
        runs = [(x[at], *run) for at in places for run in values.by_seed[at].items()]
        if values.shows_runs and runs:
            positions, seeds, single = zip(*runs, strict=True)
            texts = [f"seed {seed}" for seed in seeds]
            clouds.append(Curve(name, positions, single, kind="points", texts=texts))
    return Panel(
        values.remark,
        values.unit,
        [*clouds, *estimated],
        quantity=values.quantity,
        limits=[LimitLine(limit, f"limit {text}") for limit, text in values.limits.items()],
        like=latency if values.metric.is_latency else 0,
        from_zero=len(set(_finite(each.estimate for each in values.found))) == 1,
        is_log=values.is_log,
    )


class Estimates:
    """The values of one metric in all settings, and which of them a panel shows.

    Attributes:
        metric: The metric.
        quantity, unit: What its axis shows.
        found: The estimate of each setting, with its interval.
        by_seed: The values of each setting's runs.
        is_log: Whether a vertical axis for them is logarithmic.
        shows_runs: Whether single runs are drawn.
        limits: The limits that get a line, with their labels.
        remark: What the panel leaves out.
    """

    def __init__(self, metric: RunMetric, results: Results, options: Options) -> None:
        self.metric, label = metric, options.label(metric.name)
        self.quantity, self.unit = _name_and_unit(metric.title, label, FRAME_UNITS[metric.unit])
        found = [metric.estimate(runs.finished, options.confidence) for runs in results.runs]
        # Bounds have no point to draw, and would only stretch the axis.
        self.found = [IntervalEstimate() if each.estimate is None else each for each in found]
        self.by_seed: list[dict[int, float]] = [
            {
                seed: value
                for seed, outcome in sorted(runs.outcomes.items())
                if (value := metric.value(outcome)) is not None
            }
            for runs in results.runs
        ]
        estimates = _finite(each.estimate for each in self.found)
        self.is_log = calls_for_logarithms(estimates) if options.log_y is None else options.log_y
        ends = self._on_axis(end for each in self.found for end in each[:3])

        single = _finite(value for values in self.by_seed for value in values.values())
        most = max(map(len, self.by_seed))
        are_few = most <= _MOST_SINGLE_RUNS and len(single) <= _MOST_POINTS
        add_information = most > 1 and metric.kind != "flag"
        every = ends + self._on_axis(single)
        leave_room = bool(ends) and self._span(ends) >= _LEAST_HEIGHT * self._span(every)
        self.shows_runs = add_information and are_few and leave_room
        targets = targets_on(metric, results, with_windows=True) if options.limits else []
        self.limits = {
            limit: target.limit_text(limit)
            for target in targets
            if not target.scope
            for limit in target.limits
        }
        remarks = ["no limit"] if options.limits and not targets else []
        remarks += [_on_window(target, results) for target in targets if target.scope]
        if self.is_log and min(self.limits, default=1) <= 0:
            self.limits = {limit: text for limit, text in self.limits.items() if limit > 0}
            remarks.append("a limit of 0 or less is not drawn")
        if missing := sum(metric.missing(runs.finished) for runs in results.runs):
            remarks.append(f"{count_text(missing, 'run')} without a value")
        if add_information and single and not self.shows_runs:
            remarks.append(f"single runs: {metric.range_text(min(single), max(single))}")
        if bounded := sum(isinstance(figure_in(each), OpenFigure) for each in found):
            remarks.append(f"{count_text(bounded, 'setting')} with only bounds")
        self.remark = "; ".join(remarks)

    def _on_axis(self, values: Iterable[float | None]) -> list[float]:
        return [value for value in _finite(values) if value > 0 or not self.is_log]

    def _span(self, values: Sequence[float]) -> float:
        return math.log(max(values) / min(values)) if self.is_log else max(values) - min(values)


def _on_window(target: Target, results: Results) -> str:
    """Give the verdict on a limit with a window. Its line would suggest that of the whole run."""
    cells = [row[target] for row in results._objectives.rows if target in row]
    missed = sum(cell.runs_met < len(cell.checks) for cell in cells)
    limits = " and ".join(map(target.limit_text, target.limits))
    settings = count_text(len(cells), "setting")
    return f"limit {limits}{target.scope}: not met by {missed} of {settings}"


def _finite(values: Iterable[float | None]) -> list[float]:
    return [each for each in values if each is not None and math.isfinite(each)]
