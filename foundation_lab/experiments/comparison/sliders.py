"""What if: a slider for each dimension of a grid, and the chosen setting beside the baseline.

Each position shows runs that were made; nothing is interpolated. The texts and paths of all
positions are written here, and `sliders.js` only swaps them, so the view needs no kernel.
"""

from __future__ import annotations

import html
import math
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from foundation_lab.charts.drawing.scales import Tick
from foundation_lab.charts.drawing.texts import shortened
from foundation_lab.charts.page.graphic import asset
from foundation_lab.charts.svg.elements import safe, stretched
from foundation_lab.charts.svg.panels import legend, x_axis
from foundation_lab.charts.svg.paths import Paths
from foundation_lab.experiments.comparison.tables import difference_text, estimate_text
from foundation_lab.experiments.comparison.time_series import WIDTH, charts_of
from foundation_lab.experiments.comparison.verdicts import NEEDS_SEEDS, excludes_zero
from foundation_lab.experiments.metrics import SECONDS
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from foundation_lab.experiments.comparison.grid import Dimension, Grid
    from foundation_lab.experiments.comparison.time_series import Chart
    from foundation_lab.experiments.comparison.verdicts import Judged
    from foundation_lab.experiments.results import Results

SCRIPT: Final = "sliders.js"

MOST_SETTINGS: Final = 400
"""The settings of a grid with sliders; each takes about a kilobyte."""

_MOST_TILES: Final = 12
"""The metrics that get a tile; with more, the sliders and the last tiles do not fit a screen."""

# The characters that fit beside a slider, into a line of the view, and below a curve.
_LONGEST_VALUE: Final = 40
_LONGEST_LINE: Final = 200
_AXIS_CHARACTERS: Final = 20

# Sizes in a picture, which cannot measure the view; heights are in pixels.
_TILES_IN_A_ROW: Final = 4
_SLIDER_HEIGHT: Final = 26
_TILE_HEIGHT: Final = 280
_CHART_HEIGHT: Final = 190
_OTHER_HEIGHT: Final = 20


class _Text(NamedTuple):
    """A plain text that changes with the setting, and its CSS class."""

    text: str
    style: str = ""

    def html(self, tag: str) -> str:
        return f'<{tag} data-text="" class="{self.style}">{safe(self.text)}</{tag}>'


class Sliders:
    """The part of a view with sliders. The first setting of the results is the baseline.

    Args:
        grid: The grid of the results.
        results: The experiment.
        columns: The metrics, which get a tile each.
        headings: The heading of each metric.
        client: The client whose requests the charts show; ``None`` for all.
    """

    def __init__(
        self,
        grid: Grid,
        results: Results,
        columns: Sequence[Judged],
        headings: Sequence[str],
        client: str | None,
    ) -> None:
        self._grid = grid
        self._results = results
        self._tiles = [_Tile(*each) for each in zip(columns, headings, strict=True)][:_MOST_TILES]
        self._left_out = len(columns) - len(self._tiles)
        self._charts = charts_of(results, client)
        self._start = next(position for position, place in grid.places.items() if place == 0)

    @property
    def height(self) -> int:
        """The height in a picture."""
        height = _OTHER_HEIGHT + _SLIDER_HEIGHT * len(self._grid.dimensions)
        height += _TILE_HEIGHT * math.ceil(len(self._tiles) / _TILES_IN_A_ROW)
        return height + (_CHART_HEIGHT if self._charts else 0)

    def html(self) -> str:
        """Return the HTML at the baseline, with curves along the first dimension."""
        dimensions = self._grid.dimensions
        sliders = "".join(map(_slider, dimensions, self._start))
        line = next(line for line in self._grid.lines(0) if 0 in line)
        tiles = "".join(tile.html(line, dimensions) for tile in self._tiles)
        charts = "".join(map(_chart, self._charts))
        return (
            f'<style>{asset("sliders.css")}</style><div class="what-if">'
            f'<div class="sliders">{sliders}</div>{self._status(0).html("p")}'
            f'<div class="tiles">{tiles}</div><div class="courses">{charts}</div>'
            f'{self._legend()}<p class="soft">{self._notes()}</p></div>'
        )

    def data(self) -> dict[str, Any]:
        """Return what the script swaps, in the order of the elements in `html`.

        Many settings share a path, so each is listed once, and named by its number.
        """
        paths: dict[str, int] = {}

        def numbered(own: Iterable[str]) -> list[int]:
            return [paths.setdefault(path, len(paths)) for path in own]

        dimensions = self._grid.dimensions
        curves_of: list[list[list[int]]] = [[] for _ in self._results.runs]
        for along, dimension in enumerate(dimensions):
            for line in self._grid.lines(along):
                curves = numbered(d for tile in self._tiles for d in tile.curve(line, dimension))
                for place in line:
                    curves_of[place].append(curves)

        settings = []
        for place in self._grid.places.values():
            texts = [self._status(place), *(t for tile in self._tiles for t in tile.texts(place))]
            drawn = (d for each in self._charts for d in (each.faults[place], each.lines[place]))
            settings.append({"texts": texts, "charts": numbered(drawn), "curves": curves_of[place]})
        values = [[_plain(value, _LONGEST_VALUE) for value in each.values] for each in dimensions]
        return {"values": values, "settings": settings, "paths": list(paths)}

    def _status(self, place: int) -> _Text:
        """Return how the runs of a setting ended."""
        outcomes = self._results.runs[place].finished
        errors = [outcome.error for outcome in outcomes if outcome.error]
        parts = [count_text(len(outcomes), "run") + ("" if place else " of the baseline")]
        if self._tiles and (met := self._tiles[0].column.rows[place]["met"]) is not None:
            parts.append(f"{met} met all objectives and limits")
        has_collapsed = False
        if self._results.trusts:
            trust = self._results.trusts[place]
            has_collapsed = bool(trust.collapsed)
            parts.append(f"busiest resource: {trust.busiest_text}")
            parts += [f"collapsed: {trust.collapsed_text}"] if has_collapsed else []
        if errors:
            parts.append(f"{len(errors)} failed, the first with {errors[0]}")
        style = "failed" if errors or has_collapsed else "soft"
        return _Text(_plain("; ".join(parts), _LONGEST_LINE), style)

    def _legend(self) -> str:
        entries = [("var(--busy)", "this setting"), ("var(--soft)", "baseline (dashed)")]
        if any(any(chart.faults) for chart in self._charts):
            entries.append(("var(--band)", "fault on"))
        return legend(entries)

    def _notes(self) -> str:
        notes = ["The curves follow the slider that was used last; each dot is a setting."]
        every_run = [outcome for runs in self._results.runs for outcome in runs.finished]
        if any(len(runs.outcomes) > 1 for runs in self._results.runs):
            notes.append("Brackets and vertical lines show 95 % confidence intervals.")
        if self._results.clients and not any(outcome.windows for outcome in every_run):
            notes.append('To see requests over time, pass keep="events" to the sweep.')
        if self._left_out:
            others = count_text(self._left_out, "further metric")
            notes.append(f'Not shown here: {others}; choose with view("NAME") or --metric.')
        return " ".join(notes)


class _Tile:
    """A metric: its figures for one setting, and its curve along one dimension."""

    def __init__(self, column: Judged, heading: str) -> None:
        self.column = column
        self._heading = heading
        metric = column.metric
        estimates = (row["estimate"] for row in column.rows)
        is_share = metric.kind in {"share", "flag"}
        self._paths = Paths(
            estimates,
            metric.text,
            "shares" if is_share else "any",
            is_time=metric.declared_unit == SECONDS,
        )

    def texts(self, place: int) -> list[_Text]:
        """Return the estimate, its mark, its interval, and its difference from the baseline."""
        metric, row = self.column.metric, self.column.rows[place]
        value = metric.text(row["estimate"])
        details = [estimate_text(metric, row).removeprefix(value).strip()]
        if row.get("range_low") is not None:
            details.append(f"range {metric.range_text(row['range_low'], row['range_high'])}")
        if row["missing"]:
            details.append(f"{count_text(row['missing'], 'run')} without a value")

        verdict = self.column.verdicts[place]
        if verdict is None or verdict == "same":
            mark = _Text(NEEDS_SEEDS if excludes_zero(row) else "", "soft")
        else:
            mark = _Text(verdict, verdict)
        return [
            _Text(value),
            mark,
            _Text("; ".join(filter(None, details))),
            _Text(difference_text(metric, row) or "—"),
        ]

    def curve(self, line: Sequence[int], dimension: Dimension) -> list[str]:
        """Return the paths of the intervals, the line and the dots of some settings."""
        rows = {_middle(at, dimension): self.column.rows[place] for at, place in enumerate(line)}
        points = [(x, row["estimate"]) for x, row in rows.items()]
        return [
            self._paths.whiskers((x, row["low"], row["high"]) for x, row in rows.items()),
            self._paths.line(points) if dimension.is_numeric else "",
            self._paths.dots(points),
        ]

    def html(self, line: Sequence[int], dimensions: Sequence[Dimension]) -> str:
        """Return the tile at the baseline, with the curve of a line along the first dimension."""
        value, mark, details, difference = self.texts(0)
        baseline = self.column.rows[0]["estimate"]
        shapes = f'<path class="before" d="{self._paths.line([(0, baseline), (100, baseline)])}"/>'
        paths = self.curve(line, dimensions[0])
        for style, path in zip(("whiskers", "joined", "dots"), paths, strict=True):
            shapes += f'<path data-curve="" class="{style}" d="{path}"/>'
        here = f'<i class="here" style="left:{_middle(line.index(0), dimensions[0]):g}%"></i>'
        panel = f'<div class="panel">{here}{stretched(shapes, 100)}</div>'
        axes = "".join(_axis(each, is_shown=each is dimensions[0]) for each in dimensions)
        return (
            f'<div class="tile"><div>{safe(self._heading, _LONGEST_LINE)}</div>'
            f"<div>{value.html('strong')} {mark.html('em')}{details.html('small')}"
            f"<small>baseline {safe(value.text)}</small>"
            f"<small>difference {difference.html('span')}</small></div>"
            f'<div class="chart">{self._paths.axis}{panel}{axes}</div></div>'
        )


def _slider(dimension: Dimension, start: int) -> str:
    name = safe(dimension.name, _LONGEST_LINE)
    value = safe(dimension.values[start], _LONGEST_VALUE)
    longest = min(max(map(len, dimension.values)), _LONGEST_VALUE)
    return (
        f'<span>{name}</span><span><input class="control" type="range" aria-label="{name}" '
        f'max="{len(dimension.values) - 1}" value="{start}" autocomplete="off"/></span>'
        f'<b style="width:{longest + 1}ch">{value}</b><small>baseline {value}</small>'
    )


def _axis(dimension: Dimension, *, is_shown: bool) -> str:
    """Return the values of a dimension at even distances, with as many labels as fit."""
    count = len(dimension.values)
    longest = min(max(map(len, dimension.values)), _AXIS_CHARACTERS // 2 - 1)
    step = math.ceil(count * (longest + 1) / _AXIS_CHARACTERS)
    labels = x_axis(
        Tick(_middle(at, dimension) / 100, shortened(dimension.values[at], longest))
        for at in range(0, count, step)
    )
    name = safe(dimension.name.rpartition(".")[2], _LONGEST_VALUE)
    hidden = "" if is_shown else ' hidden=""'
    return f'<div class="along"{hidden}>{labels}<small>{name}</small></div>'


def _chart(chart: Chart) -> str:
    shapes = (
        f'<path data-chart="" class="faults" d="{chart.faults[0]}"/>'
        f'<path data-chart="" class="now" d="{chart.lines[0]}"/>'
        f'<path class="before" d="{chart.lines[0]}"/>'
    )
    return (
        f'<div><div>{safe(chart.title, _LONGEST_LINE)}</div><div class="chart">{chart.scale}'
        f'<div class="panel">{stretched(shapes, WIDTH)}</div><span></span>{chart.axis}</div></div>'
    )


def _middle(at: int, dimension: Dimension) -> float:
    """Return the horizontal position of a value in percent."""
    return round(100 * (at + 0.5) / len(dimension.values), 1)


def _plain(text: str, longest: int) -> str:
    """Return a text for the script, as `safe` shows it in HTML."""
    return html.unescape(safe(text, longest))
