"""How a sweep is shown: in a notebook, in a terminal, as `Results.view` and as a report."""

# ruff: noqa: PLC0415  (charts are slow to load, and only a browser needs them)
from __future__ import annotations

from dataclasses import replace
from functools import cached_property, partial
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.objectives.display import shown_places
from foundation_lab.documents.blocks import Figure, Paragraph, Role, Section
from foundation_lab.documents.result import Result
from foundation_lab.experiments.harness.context import in_document, named
from foundation_lab.experiments.harness.settings import VARIANT
from foundation_lab.experiments.sweep.display import tables
from foundation_lab.experiments.sweep.display.conclusion import (
    MOST_COLUMNS,
    card_of,
    listed,
    tabulated,
)
from foundation_lab.experiments.sweep.display.grid import grid_of
from foundation_lab.experiments.sweep.display.parameters import varied
from foundation_lab.experiments.sweep.display.verdicts import by_stream, findings, judge
from foundation_lab.output.links import LinkedPath
from foundation_lab.output.ownership import VIEW
from foundation_lab.output.reservation import reserved

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from pathlib import Path

    import polars as pl

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.charts.page.graphic import Graphic
    from foundation_lab.documents.blocks import Block
    from foundation_lab.documents.card import Card
    from foundation_lab.experiments.sweep.display.grid import Grid
    from foundation_lab.experiments.sweep.display.verdicts import Judged
    from foundation_lab.experiments.sweep.results import Results
    from foundation_lab.output.reservation import Output

MOST_SLIDER_SETTINGS: Final = 400
"""The settings of a grid with sliders; each takes about two kilobytes."""

_SMALL_GRID: Final = 12
"""The settings of a grid that are also drawn one by one, which then fill about one screen."""


def blocks_of(
    results: Results,
    card: Card,
    columns: Sequence[Judged],
    charts: Sequence[Block] = (),
    *,
    names: Sequence[str] = (),
    can_fold: bool = True,
) -> list[Block]:
    """Return a sweep in the order of every result. The last block has all its estimates.

    Args:
        results: The sweep.
        card: Its verdict.
        columns: The metrics that the verdict is about.
        charts: What follows the key figures.
        names: The metrics of the last block, if not the usual ones.
        can_fold: Whether the reader can unfold that block.
    """
    # It stays open if it alone has a requested metric, or the range of a forecast.
    lacks_metric = bool(results.chosen) and len(results.metrics()) > MOST_COLUMNS
    is_folded = can_fold and not (results.trusts or lacks_metric)
    with_intervals = is_folded and bool(results.chosen) and tables.is_tested(results)
    shown = tabulated(results, columns)
    *opening, method = card.blocks(*charts)
    return [
        *opening,
        tables.settings_table(results, shown, with_intervals=with_intervals),
        tables.variants_table(results),
        method,
        Section(
            "All metrics, with confidence intervals" * is_folded,
            tables.details_of(results, names),
            anchor="metrics",
            is_folded=is_folded,
        ),
    ]


def for_terminal(results: Results, names: Sequence[str] = ()) -> list[Block]:
    """Return a sweep with all its estimates, and with remedies for the command line."""
    columns = findings(results, names)
    card = card_of(results, columns, cli=True)
    return blocks_of(results, card, columns, names=names, can_fold=False)


class SweepView(Result):
    """An interactive comparison of a sweep's settings, as returned by `Results.view`.

    Args:
        results: The sweep.
        names, tabulated: What to compare; see `verdicts.judge`.
        baseline: The position of the setting with which the others are compared.
    """

    def __init__(
        self,
        results: Results,
        names: Sequence[str] = (),
        tabulated: Sequence[str] = (),
        baseline: int = 0,
    ) -> None:
        grid = grid_of([runs.setting for runs in results.runs])
        order = sorted(range(len(results.runs)), key=lambda place: place != baseline)
        if baseline:  # all parts expect it at the front
            results = replace(results, runs=[results.runs[place] for place in order])
        self._results, self._names = results, names
        self._tabulated = tabulated or names
        self._grid = grid and grid.reordered(order)
        self._columns = judge(results, names, tabulated, with_table=grid is not None)
        self._main = self._columns if names else by_stream(results, self._columns)

    @property
    def frame(self) -> pl.DataFrame:
        """`Results.summary` for the metrics and the baseline of this view."""
        return self._results.summary(self._tabulated)

    def save(self, path: str | Path) -> Path:
        """Write the view as one file that works offline, and return its path.

        The extension selects the format, as for `lab.report`.

        Raises:
            FileExistsError: If the file exists and is not a saved view.
        """
        with reserved(path, VIEW) as output:
            self._write(output)
        return LinkedPath(output.path)

    def _write(self, output: Output) -> None:
        from foundation_lab.documents.files import Document, write

        write(Document(self._title, self._report()), output, generator="foundation-lab view")

    @cached_property
    def _card(self) -> Card:
        return card_of(self._results, self._main)

    @property
    def _title(self) -> str:
        names = [each.short_name for each in varied(self._results.runs)]
        if names == [VARIANT]:
            return named(self._results.name, "which change helped?")
        return named(self._results.name, f"sweep of {listed(names)}" if names else "sweep")

    def _chart(self) -> Chart:
        from foundation_lab.experiments.sweep.display.chart_selection import chart_of_columns
        from foundation_lab.experiments.sweep.display.plot import Options

        draws_all = bool(self._names or self._results.chosen)
        return chart_of_columns(self._results, self._main, Options(), draws_all=draws_all)

    def _blocks(self) -> list[Block]:
        charts = list(self._charts())
        return blocks_of(self._results, self._card, self._main, charts, names=self._tabulated)

    def _report(self) -> list[Section]:
        *blocks, details = self._blocks()
        if isinstance(details, Section) and details.is_folded:  # paper cannot unfold it otherwise
            opened = replace(details, title="", is_folded=False)
            appendix = Section("Appendix", [opened], anchor="appendix", is_folded=True)
            return [Section("", blocks, anchor="answer"), appendix]
        return [Section("", blocks, anchor="answer"), Section("", [details])]

    def _charts(self) -> Iterator[Section]:
        """Yield the charts and the sliders. Each has a section, which a printer keeps whole."""
        results, grid = self._results, self._grid
        if len(results.runs) > 1:
            yield Section("", [Figure(self._estimates)], anchor="plot")
        if grid is not None:
            controls: Block = Figure(partial(self._sliders, grid))
            if len(results.runs) > MOST_SLIDER_SETTINGS:
                limit = f"sliders need at most {MOST_SLIDER_SETTINGS} settings"
                controls = Paragraph([limit], Role.FOOTER)
            yield Section("Choose a setting to mark in the charts", [controls], anchor="sliders")
        if results._objectives.targets:
            yield Section("", [Figure(self._objectives)], anchor="objectives")
        if grid is None or len(results.runs) <= _SMALL_GRID:
            yield Section("", [Figure(self._over_time)], anchor="over-time")

    def _sliders(self, grid: Grid) -> Graphic:
        from foundation_lab.experiments.sweep.display.sliders import sliders

        return sliders(grid, self._results, self._columns)

    def _estimates(self) -> Chart | Graphic | None:
        chart = in_document(self._chart(), self._results.name)
        return self._following(chart, range(len(self._results.runs)))

    def _objectives(self) -> Chart | Graphic | None:
        from foundation_lab.analytics.plots.objectives import objective_chart
        from foundation_lab.charts.shapes.dots import MOST_LABELLED_ROWS

        table = self._results._objectives
        chart = in_document(objective_chart(table, is_whole=True), self._results.name)
        return self._following(chart, shown_places(table, MOST_LABELLED_ROWS))

    def _over_time(self) -> Chart | Graphic | None:
        from foundation_lab.experiments.sweep.display.time_series import successes_over_time

        return self._following(successes_over_time(self._results))

    def _following(self, chart: Chart | None, rows: Sequence[int] = ()) -> Chart | Graphic | None:
        """Return a chart that follows the sliders, if there are any."""
        from foundation_lab.experiments.sweep.display.sliders import following

        if chart is None or self._grid is None or len(self._results.runs) > MOST_SLIDER_SETTINGS:
            return chart
        return following(chart, self._grid, self._results.labels, rows)
