"""The rows of an overview's components: a strip for what varies, and a number for what does not."""

from __future__ import annotations

import math
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.overview.curves import drawn, limits_of
from foundation_lab.analytics.overview.kinds import KINDS, RESOURCE, STREAM, noun_of
from foundation_lab.analytics.run_names import FEW_RESOURCES
from foundation_lab.charts import palette
from foundation_lab.charts.drawing.chart import Caption
from foundation_lab.charts.shapes.curves import Panel
from foundation_lab.charts.shapes.scale import finite
from foundation_lab.charts.shapes.timeline import Strip, Text
from foundation_lab.units.formatting import count_text
from foundation_lab.units.values import COUNT, MISSING, is_number

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.overview.curves import Lines, Pairs
    from foundation_lab.analytics.overview.kinds import Plot
    from foundation_lab.analytics.overview.runs import ShownRun
    from foundation_lab.analytics.overview.tracks import Track

MOST_ROWS: Final = 24
"""The most rows of one kind, which fill a screen. The tables have all."""

_FIRST_STRIP: Final = 26
_STRIP_OF_RUNS: Final = 36
"""The pixels of a component's first strip, and of one with the lines of three runs or more."""


def component_rows(lines: Lines) -> list[Strip | Text]:
    """Return the strips of all components below one heading, after those that never change."""
    strips: list[Strip | Text] = []
    texts: list[Strip | Text] = []
    omitted: list[Strip | Text] = []
    for kind in (each for each in KINDS if each != STREAM):
        every = lines.runs.by_name(kind)
        names, are_many = list(every), len(every) > FEW_RESOURCES
        if are_many:
            names.sort(key=lambda name: (name not in lines.names.colours, *_calm(every[name])))
        tops = {plot: _top(lines.runs.rows(kind), plot) for plot in KINDS[kind].plots}
        for name in names[:MOST_ROWS]:
            row = _Component(lines, every[name], tops)
            own = row.strips(has_all=not are_many or name in lines.names.colours)
            strips += own
            texts += [] if own else [row.text()]
        if others := names[MOST_ROWS:]:
            omitted.append(Text(count_text(len(others), f"more {noun_of(kind)}"), "in the table"))
    if not strips + texts:
        return []
    runs = lines.runs
    remark = f"{lines.label(runs.every[0])} in grey" if runs.are_several and strips else ""
    return [Text("Resources", remark, is_section=True), *texts, *strips, *omitted]


def _calm(pairs: Pairs) -> list[float]:
    """Return a key that puts long queues first, and then high utilisation."""
    return [
        -max((one for _, track in pairs if is_number(one := track.totals.get(total))), default=0)
        for total in ("mean_queue", "utilisation")
    ]


def _top(pairs: Pairs, plot: Plot) -> float:
    """Return the end of a scale that the rows share, so that their heights can be compared."""
    lines = (drawn(track, plot.metric) for _, track in pairs if plot.metric in track.windows)
    return float(finite(*lines).max(initial=plot.floor))


class _Component:
    """One resource or other component, in each run that has it."""

    def __init__(self, lines: Lines, pairs: Pairs, tops: dict[Plot, float]) -> None:
        self._lines, self._pairs, self._tops = lines, pairs, tops
        _, track = pairs[0]
        self._kind, self._name = track.kind, lines.names.label(track.name)
        self._colour = lines.names.colour(track.name)
        if lines.runs.are_several and self._colour == palette.GREY:  # which is the first run's
            self._colour = palette.BLACK
        self._varying = [plot for plot in tops if self._varies(plot)]

    def strips(self, *, has_all: bool) -> list[Strip]:
        """Return a strip for each metric that varies, or only for the first."""
        if not self._varying:
            return []
        first, *others = shown = self._varying if has_all else self._varying[:1]
        colour = palette.RED if first.is_harm else self._colour
        if self._lines.runs.every[2:]:  # whose colours its lines have
            colour = ""
        captions = [Caption(self._name, self._about(), colour), Caption("", self._summary(shown))]
        if first != next(iter(self._tops)):  # the summary has no number for its scale
            captions.append(self._peak(first))
        minor = (
            Strip(self._panel(one, one.height), [self._peak(one)], is_minor=True) for one in others
        )
        return [Strip(self._panel(first, _FIRST_STRIP), captions), *minor]

    def text(self) -> Text:
        """Return the numbers of a component in which nothing varies."""
        return Text(self._name, " · ".join(filter(None, [self._about(), self._summary([])])))

    def _varies(self, plot: Plot) -> bool:
        if not all(plot.metric in track.windows for _, track in self._pairs):
            return False
        lines = (finite(drawn(track, plot.metric)) for _, track in self._pairs)
        return any(len(line) and not math.isclose(line.min(), line.max()) for line in lines)

    def _panel(self, plot: Plot, height: int) -> Panel:
        lines, colour = self._lines, palette.RED if plot.is_harm else self._colour
        if lines.runs.are_several:
            curves = lines.overlaid(self._pairs, plot, colour)
        else:
            curve = lines.curve(*self._pairs[0], plot)
            curves = [replace(curve, name="", colour=colour)]
        curves = [replace(curve, width=1.25) for curve in curves]
        if lines.runs.every[2:]:
            height = _STRIP_OF_RUNS
        elif self._pairs[-1][0] is lines.runs.every[-1]:
            opacity = 0.9 if plot.is_waiting else 0.45
            curves[-1] = replace(
                curves[-1], is_filled=True, opacity=opacity, is_hatched=plot.is_waiting
            )
        return Panel(
            plot.title,
            plot.unit,
            curves,
            quantity=f"{self._name} {plot.title}",
            limits=limits_of(self._pairs, plot),
            floor=self._tops[plot],
            height=height,
        )

    def _about(self) -> str:
        if self._kind != RESOURCE:
            return KINDS[self._kind].title.lower().removesuffix("s")
        capacity = self._total("capacity")
        return capacity and f"capacity {capacity}"

    def _summary(self, shown: Sequence[Plot]) -> str:
        """Return the main totals, and those of the metrics that have no strip."""
        kind = KINDS[self._kind]
        parts = [
            words.format(text)
            for name, words in kind.summary.items()
            if (text := self._total(name))
        ]
        if self._kind != RESOURCE:
            return " · ".join(parts)
        if not any(track.totals["mean_queue"] for _, track in self._pairs):
            parts.append("no queue")
        for plot in kind.plots:
            has_value = any(track.totals.get(plot.metric) for _, track in self._pairs)
            is_told = plot in shown or plot.metric in kind.summary
            if has_value and not is_told and (text := self._total(plot.metric)):
                parts.append(f"{plot.title} {text}")
        return " · ".join(parts)

    def _peak(self, plot: Plot) -> Caption:
        peaks = [finite(drawn(track, plot.metric)).max(initial=0) for _, track in self._pairs]
        write = self._lines.runs.write
        peak = self._across_runs(
            [(float(each), write.value(float(each), plot.unit)) for each in peaks]
        )
        mean = "" if self._lines.runs.are_several else self._total(plot.metric)
        has_mean = mean and plot.metric.startswith("mean_")
        return Caption(peak, f"· mean {mean}" if has_mean else "", lead="peak")

    def _total(self, name: str) -> str:
        """Return a total with its unit; nothing if it is unknown, or a count of 0."""
        if name not in KINDS[self._kind].columns:
            return ""
        figures = [_figure(run, track, name) for run, track in self._pairs]
        is_count = KINDS[self._kind].columns[name][1] == COUNT
        if all(text == MISSING or (is_count and not value) for value, text in figures):
            return ""
        return self._across_runs(figures)

    def _across_runs(self, figures: Sequence[tuple[float, str]]) -> str:
        """Return "41 % → 18 %" for two runs, and the range for more."""
        if self._lines.runs.every[2:]:
            known = sorted(figure for figure in figures if figure[1] != MISSING)
            return " to ".join(dict.fromkeys(text for _, text in (known[0], known[-1])))
        return " → ".join(dict.fromkeys(text for _, text in figures))


def _figure(run: ShownRun, track: Track, name: str) -> tuple[float, str]:
    """Return a total as a number and in words. That of a level is its range."""
    kind, write = KINDS[track.kind], run.scope.write
    _, unit = kind.columns[name]
    if name in kind.levels:
        low, high = track.totals[f"min_{name}"], track.totals[f"max_{name}"]
        return high, "unlimited" if low == math.inf else write.bounds(low, high, unit)
    value = None if name in track.inapplicable else track.totals[name]
    return value or 0, write.value(value, unit)
