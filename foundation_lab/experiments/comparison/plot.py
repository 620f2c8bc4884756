"""The curves of an experiment: estimates with intervals, over the values of one parameter."""

from __future__ import annotations

import math
from dataclasses import dataclass
from itertools import pairwise
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.chart import Axis, Margins
from foundation_lab.charts.drawing.marks import (
    Intervals,
    Label,
    Line,
    Marker,
    Points,
    Position,
    Share,
    horizontal_rule,
)
from foundation_lab.charts.drawing.texts import LONGEST_TITLE, shortened, text_width
from foundation_lab.charts.palette import BLACK, SERIES_COLOURS, translucent
from foundation_lab.errors import UnknownName
from foundation_lab.experiments.bounds import figure_in
from foundation_lab.experiments.comparison.conclusion import listed
from foundation_lab.experiments.comparison.objectives import targets_on
from foundation_lab.experiments.comparison.parameters import (
    Parameter,
    parameters_of,
    unit_of_parameter,
)
from foundation_lab.experiments.comparison.verdicts import title_of
from foundation_lab.experiments.metrics import PER_SECOND, SECONDS
from foundation_lab.recording.aggregates.intervals import Interval
from foundation_lab.units.formatting import count_text, per_text, period_of_rate, unit_of
from foundation_lab.units.values import OpenFigure

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence

    from foundation_lab.analytics.objectives.table import Target
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.charts.drawing.marks import Guide, Symbol
    from foundation_lab.experiments.metrics import Metric
    from foundation_lab.experiments.results import Results

_WIDE_RANGE: Final = 15
"""The ratio of the largest to the smallest value from which an axis may be logarithmic. On a linear
axis, the smallest value is then within about one marker of 0."""

_FEWEST_FOR_LOGARITHMS: Final = 3
"""Two values lie at the ends of any axis, so it takes a third to show which axis suits them."""

_MOST_SINGLE_RUNS: Final = 50
"""The most runs of a setting that are drawn as points. More would merge and hide the interval."""

_MOST_POINTS: Final = 500
"""The most single runs that a panel draws. More would form a cloud, and make the page large."""

_LEAST_HEIGHT: Final = 0.2
"""The share of a panel's height that single runs must leave to the estimates and intervals.
Otherwise, one outlying run would squeeze all estimates into a flat line."""

_MOST_KEYS: Final = 20
"""The most curves that a legend lists. With so many, it takes about four lines."""

_AXIS_PIXELS: Final = 760
"""The width of a panel in a picture, from which the room for labels is computed."""

_SINGLE_PANEL_PIXELS: Final = 320
"""The height of a chart's only panel."""

_STACKED_PANEL_PIXELS: Final = 200
"""The height of each of several panels, which is lower so that they can be seen together."""

_SYMBOLS: Final[tuple[Symbol, ...]] = (
    "circle", "square", "diamond", "triangle-up", "triangle-down", "x", "triangle-left",
)  # fmt: skip
"""The markers tell curves apart in grey, too. With the 10 colours, 70 curves look different."""

_SINGLE_RUN: Final = Marker(size=4)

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
    title: str | None = None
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


class _Curve(NamedTuple):
    """The settings that differ only in the parameter on the horizontal axis, by their places."""

    name: str
    colour: str
    symbol: Symbol
    places: list[int]
    positions: list[float | str]


def curves_chart(
    results: Results, metrics: Sequence[Metric], title: str, options: Options
) -> Chart:
    """Return a chart with a panel for each metric, over the values of one parameter."""
    parameters = parameters_of(results.runs)
    x = on_horizontal_axis(parameters, options.x, len(results.runs))
    axis, positions = _horizontal_axis(x, results, options)
    others = [each for each in parameters if each.varies and each is not x]
    curves = _curves(x, others, positions)
    estimates = [Estimates(metric, results, options) for metric in metrics]
    latency = _scale_of_latencies(metrics, [each.found for each in estimates])
    panels = [
        _Panel(metric, own, latency, options)
        for metric, own in zip(metrics, estimates, strict=True)
    ]
    headings = [own.remark for own in estimates]
    height = _SINGLE_PANEL_PIXELS if len(panels) == 1 else _STACKED_PANEL_PIXELS
    height = max([height, *(math.ceil(text_width(panel.axis.title)) for panel in panels)])
    canvas = Canvas(title, axis, headings=headings, panel_height=height, most_points=None)
    canvas.notes += notes_on_runs(results, estimates, options.confidence)
    for number, panel in enumerate(panels):
        canvas.set_axes(number, y=panel.axis)
        for curve in curves if estimates[number].shows_runs else ():  # behind all estimates
            canvas.add(panel.single_runs(curve, number))
        for curve in curves:
            is_listed = 1 < len(curves) <= _MOST_KEYS
            canvas.add(panel.estimates(curve, number, is_joined=bool(x.numbers), key=is_listed))
        for guide in panel.limits(number):
            canvas.annotate(guide)
    if len(curves) > _MOST_KEYS:
        canvas.notes.append(f"{len(curves)} curves, named in their tooltips")
    return canvas.finish(margins=Margins(bottom=90))


def subject_of(metrics: Sequence[Metric], parameters: Sequence[Parameter]) -> str:
    """Return what a chart shows, such as ``mean latency by slots and rate``."""
    what = listed([title_of(metric) for metric in metrics]) if metrics else "results"
    varied = [each.short_name for each in parameters if each.varies]
    return f"{what} by {listed(varied)}" if varied else what


def named(results: Results, subject: str) -> str:
    """Return a title that begins with the name of the model, if it has one."""
    return subject if results.name == "<lambda>" else f"{results.name}: {subject}"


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


def calls_for_logarithms(values: Iterable[float]) -> bool:
    """Return whether values span a wide range, and lie more evenly on a logarithmic axis.

    >>> [calls_for_logarithms(each) for each in ([1, 4, 16, 64], [1, 20, 40, 60], [0, 1, 10, 100])]
    [True, False, False]
    """
    ordered = sorted({value for value in values if math.isfinite(value)})
    if len(ordered) < _FEWEST_FOR_LOGARITHMS:
        return False
    if ordered[0] <= 0 or ordered[-1] < _WIDE_RANGE * ordered[0]:
        return False
    return max(_gaps(ordered, is_log=True)) < max(_gaps(ordered, is_log=False))


def _gaps(ordered: Sequence[float], *, is_log: bool) -> list[float]:
    """Return the distances between ascending values, as shares of the axis."""
    positions = [math.log(each) for each in ordered] if is_log else ordered
    return [(high - low) / (positions[-1] - positions[0]) for low, high in pairwise(positions)]


def notes_on_runs(results: Results, panels: Sequence[Estimates], confidence: float) -> list[str]:
    """Return what the points and intervals of a chart rest on."""
    notes = []
    if failed := sum(each.error is not None for runs in results.runs for each in runs.finished):
        notes.append(f"{count_text(failed, 'run')} failed")
    seeds = max(len(runs.seeds) for runs in results.runs)
    if seeds == 1:
        return [*notes, "one run per setting, so there are no intervals"]
    notes.append(f"estimates from {seeds:,} seeds, with {100 * confidence:g} % intervals")
    if any(panel.shows_runs for panel in panels):
        notes.append("small points are single runs")
    return notes


# -- Axes ------------------------------------------------------------------------------------------


def _horizontal_axis(
    x: Parameter, results: Results, options: Options
) -> tuple[Axis, Sequence[float | str]]:
    """Return the axis of a parameter, and the position of each setting."""
    label = options.label(x.name)
    if x.numbers is None:
        return Axis(shortened(label or x.short_name, LONGEST_TITLE), "category"), x.texts
    unit = unit_of_parameter(x, results.runs)
    factor, title = scaled_title(x.short_name, label, unit, x.numbers)
    positions = x.numbers if factor == 1 else [factor * each for each in x.numbers]
    values = sorted(set(positions))
    is_log = calls_for_logarithms(values) if options.log_x is None else options.log_x
    ticks = values if _have_room(values, is_log=is_log) else ()
    return Axis(
        shortened(title, LONGEST_TITLE), "log" if is_log else "linear", ticks=ticks
    ), positions


def _have_room(values: Sequence[float], *, is_log: bool) -> bool:
    """Return whether each value can have a label that does not touch the next."""
    if is_log and values[0] <= 0:
        return False
    widths = [text_width(f"{value:,.10g} ") for value in values]
    needed = [(left + right) / 2 for left, right in pairwise(widths)]
    gaps = _gaps(values, is_log=is_log)
    return all(gap * _AXIS_PIXELS >= width for gap, width in zip(gaps, needed, strict=True))


def _scale_of_latencies(metrics: Sequence[Metric], found: Sequence[Sequence[Interval]]) -> float:
    """Return a time that chooses one unit for all panels of latencies, so that they compare."""
    longest = (
        max(_finite(each.estimate for each in intervals), default=0)
        for metric, intervals in zip(metrics, found, strict=True)
        if metric.is_latency
    )
    return min((each for each in longest if each > 0), default=0)


def scaled_title(
    name: str, label: str | None, unit: str, values: Iterable[float]
) -> tuple[float, str]:
    """Return the factor from values to the unit of their axis, and the title of the axis."""
    factor = 100.0 if unit == "%" else 1.0
    stem, _, ending = name.rpartition("_")
    largest = max((abs(each) for each in values if math.isfinite(each)), default=0)
    if unit == SECONDS:
        unit, seconds = unit_of(largest)
        factor = 1 / seconds
    elif unit == PER_SECOND:
        period = period_of_rate(largest)
        unit, factor = per_text(period), period.seconds
    elif not unit and not label and stem and ending in _UNITS_IN_NAMES:
        is_rate = stem.endswith("_per")
        name, unit = (name, "") if is_rate else (stem, _UNITS_IN_NAMES[ending])
    return factor, f"{label or name} ({unit})" if unit else label or name


def _wrapped(title: str) -> str:
    """Return an axis title with its stream on a second line, if one line is longer than a panel."""
    what, of, whose = title.partition(" of ")
    if not of or text_width(title) <= _STACKED_PANEL_PIXELS:
        return shortened(title)
    return f"{shortened(what)}\nof {shortened(whose)}"


# -- Marks -----------------------------------------------------------------------------------------


def _curves(
    x: Parameter, others: Sequence[Parameter], positions: Sequence[float | str]
) -> list[_Curve]:
    places_of: dict[str, list[int]] = {}
    for place in range(len(positions)):
        places_of.setdefault(", ".join(each.label(place) for each in others), []).append(place)
    curves = []
    for number, (name, places) in enumerate(places_of.items()):
        ordered = sorted(places, key=x.numbers.__getitem__) if x.numbers else places
        colour = SERIES_COLOURS[number % len(SERIES_COLOURS)]
        symbol = _SYMBOLS[number % len(_SYMBOLS)]
        at = [positions[place] for place in ordered]
        curves.append(_Curve(shortened(name, LONGEST_TITLE), colour, symbol, ordered, at))
    return curves


class Estimates:
    """The values of one metric in all settings, and which of them a panel shows.

    Attributes:
        found: The estimate of each setting, with its interval.
        by_seed: The values of each setting's runs.
        is_log: Whether a vertical axis for them is logarithmic.
        ends: The estimates and the ends of their intervals that have a place on that axis.
        shows_runs: Whether single runs are drawn.
        limits: The limits that get a line, with their labels.
        drawn: All numbers that are drawn.
        remark: What the panel leaves out.
    """

    def __init__(self, metric: Metric, results: Results, options: Options) -> None:
        found = [metric.estimate(runs.finished, options.confidence) for runs in results.runs]
        # Bounds have no point to draw, and would only stretch the axis.
        self.found = [Interval() if each.estimate is None else each for each in found]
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
        self.ends = self._on_axis(end for each in self.found for end in each[:3])

        single = _finite(value for values in self.by_seed for value in values.values())
        most = max(map(len, self.by_seed))
        are_few = most <= _MOST_SINGLE_RUNS and len(single) <= _MOST_POINTS
        add_information = most > 1 and metric.kind != "flag"
        every = self.ends + self._on_axis(single)
        leave_room = bool(self.ends) and self._span(self.ends) >= _LEAST_HEIGHT * self._span(every)
        self.shows_runs = add_information and are_few and leave_room
        targets = targets_on(metric, results, with_windows=True) if options.limits else []
        self.limits = {
            limit: target.limit_text(limit)
            for target in targets
            if not target.scope
            for limit in target.limits
        }
        highs = self._on_axis(each.high for each in self.found)
        self.drawn = [*(every if self.shows_runs else self.ends), *highs, *self.limits]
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


class _Panel:
    """The curves of one metric, with their vertical `axis`."""

    def __init__(self, metric: Metric, values: Estimates, latency: float, options: Options) -> None:
        self._values = values
        label = options.label(metric.name)
        sizes = (
            _finite(each.estimate for each in values.found) if metric.declared_unit else [latency]
        )
        self._factor, title = scaled_title(title_of(metric), label, metric.unit, sizes)
        is_flat = len(set(_finite(each.estimate for each in values.found))) == 1
        # An SLO metric is a whole phrase. Other titles stay in one line, and their panels grow.
        title = _wrapped(title) if metric.is_of_vocabulary else shortened(title)
        self.axis = Axis(title, "log" if values.is_log else "linear", from_zero=is_flat)

    def single_runs(self, curve: _Curve, panel: int) -> Points:
        """Return a pale point for each run of a curve."""
        positions, values, texts = [], [], []
        for position, place in zip(curve.positions, curve.places, strict=True):
            for seed, value in self._values.by_seed[place].items():
                positions.append(position)
                values.append(self._scaled(value))
                texts.append(f"seed {seed}")
        colour = translucent(curve.colour, 0.3)
        return Points(
            curve.name,
            positions,
            values,
            colour,
            marker=_SINGLE_RUN,
            texts=texts,
            panel=panel,
            in_legend=False,
        )

    def estimates(self, curve: _Curve, panel: int, *, is_joined: bool, key: bool) -> Line | Points:
        """Return the estimates of a curve with their intervals; `key` puts it into the legend."""
        found = [self._values.found[place] for place in curve.places]
        lows = [self._scaled(self._low(each)) for each in found]
        highs = [self._scaled(each.high) for each in found]
        return (Line if is_joined else Points)(
            curve.name,
            curve.positions,
            [self._scaled(each.estimate) for each in found],
            curve.colour,
            marker=Marker(9, curve.symbol),
            y_intervals=Intervals(lows, highs),
            panel=panel,
            in_legend=key,
        )

    def limits(self, panel: int) -> Iterator[Guide]:
        """Yield a labelled line at each limit."""
        for limit, text in self._values.limits.items():
            height = limit * self._factor
            yield horizontal_rule(height, BLACK, panel=panel)
            end = Position(Share(1), height)
            yield Label(f"limit {text}", end, size=11, side="right", edge="bottom", panel=panel)

    def _low(self, interval: Interval) -> float | None:
        """Return the lower end of an interval.

        A logarithmic axis has no place for 0 or less, so such an interval ends below all others.
        """
        if not self._values.is_log or interval.low is None or interval.low > 0:
            return interval.low
        return min(self._values.ends, default=0.0) / 2

    def _scaled(self, value: float | None) -> float | None:
        return None if value is None else value * self._factor


def _finite(values: Iterable[float | None]) -> list[float]:
    return [each for each in values if each is not None and math.isfinite(each)]
