"""The result of `Results.view`, which is also the report on a sweep."""

from __future__ import annotations

import json
from dataclasses import replace
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.analytics.plots.objectives import objective_chart
from foundation_lab.documents.blocks import Figure, Paragraph, Role, Section
from foundation_lab.documents.files import Document, write
from foundation_lab.documents.result import Result
from foundation_lab.documents.table import Table
from foundation_lab.experiments.comparison import tables
from foundation_lab.experiments.comparison.chart_selection import chart_of_columns
from foundation_lab.experiments.comparison.conclusion import cards_of, is_trouble
from foundation_lab.experiments.comparison.grid import grid_of
from foundation_lab.experiments.comparison.parameters import varied
from foundation_lab.experiments.comparison.plot import Options
from foundation_lab.experiments.comparison.sliders import MOST_SETTINGS, sliders
from foundation_lab.experiments.comparison.time_series import successes_over_time
from foundation_lab.experiments.comparison.verdicts import by_stream, judge
from foundation_lab.experiments.settings import VARIANT
from foundation_lab.output.links import LinkedPath
from foundation_lab.output.ownership import VIEW
from foundation_lab.output.reservation import reserved
from foundation_lab.prose import code
from foundation_lab.units.values import TEXT

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from pathlib import Path

    import polars as pl

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.documents.blocks import Block
    from foundation_lab.documents.card import Card
    from foundation_lab.experiments.results import Results, Runs
    from foundation_lab.output.reservation import Output

_SMALL_GRID: Final = 12
"""The settings of a grid that are also drawn one by one, which then fill about one screen."""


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
        write(Document(self._title, self._report()), output, generator="foundation-lab view")

    @cached_property
    def _cards(self) -> list[Card]:
        return cards_of(self._results, self._main)

    @property
    def _card(self) -> Card:
        return self._cards[0]

    @property
    def _title(self) -> str:
        if self._has_parameters:
            return self._plot.title
        name = self._results.name
        return f"{name}: which change helped?" if varied(self._results.runs) else name

    def _chart(self) -> Chart:
        return self._plot

    def _blocks(self) -> list[Block]:
        figures = self._figures(with_plot=not self._is_large_grid)
        is_folded = not tables.are_details_essential(self._results)
        return [
            self._verdict(""),
            *figures,
            replace(self._details("intervals"), is_folded=is_folded),
        ]

    def _report(self) -> list[Section]:
        sections, details = [self._verdict("Verdict")], self._details("settings")
        if (objectives := self._results._objectives).targets:
            chart = Figure(partial(objective_chart, objectives, is_whole=True))
            sections.append(Section("", [chart], anchor="objectives"))
        if not tables.are_details_essential(self._results):
            details = Section("Appendix", [details], anchor="appendix", is_folded=True)
        return [*sections, *self._figures(with_plot=True), details]

    @cached_property
    def _plot(self) -> Chart:
        draws_all = bool(self._names or self._results.chosen)
        return chart_of_columns(self._results, self._main, Options(), draws_all=draws_all)

    @property
    def _has_parameters(self) -> bool:
        return any(each.name != VARIANT for each in varied(self._results.runs))

    @property
    def _is_large_grid(self) -> bool:
        return self._grid is not None and _SMALL_GRID < len(self._results.runs) <= MOST_SETTINGS

    def _verdict(self, title: str) -> Section:
        blocks, is_bad = tables.blocks_of(self._cards), is_trouble(self._results, self._main)
        return Section(title, blocks, anchor="answer", tone="bad" if is_bad else "neutral")

    def _figures(self, *, with_plot: bool) -> Iterator[Section]:
        """Yield the charts and the sliders. Each has a section, which a printer keeps whole."""
        results, grid = self._results, self._grid
        yield Section("", [_variants(results)], anchor="variants")
        if with_plot and self._has_parameters:
            plot = Figure(lambda: self._plot if self._plot.marks else None)
            yield Section("", [plot], anchor="plot")
        if grid is not None:
            controls: Block = Figure(partial(sliders, grid, results, self._columns))
            if len(results.runs) > MOST_SETTINGS:
                controls = Paragraph(
                    [f"sliders need at most {MOST_SETTINGS} settings"], Role.FOOTER
                )
            yield Section("", [controls], anchor="sliders")
        if grid is None or len(results.runs) <= _SMALL_GRID:
            over_time = Figure(partial(successes_over_time, results))
            yield Section("", [over_time], anchor="over-time")

    def _details(self, sheet: str) -> Section:
        fixed = Paragraph([_on_fixed_arguments(self._results)], Role.FOOTER)
        blocks = [*tables.details_of(self._results, self._tabulated, sheet), fixed]
        return Section(tables.ALL_METRICS, blocks, anchor="metrics")


def _variants(results: Results) -> Table:
    """Return what each variant changes, which its name does not say."""
    baseline = _scenario(results.runs[0])
    rows = {
        runs.setting[VARIANT]: ", ".join(_changes(baseline, _scenario(runs)))
        for runs in reversed(results.runs)  # a variant's first setting is closest to the baseline
        if runs.setting.get(VARIANT)
    }
    changed = [row for row in reversed(rows.items()) if row[1]]
    return Table.of({"variant": TEXT, "changes": None}, changed, name="variants")


def _scenario(runs: Runs) -> Any:
    return json.loads(getattr(runs.model, "json", None) or "{}")


def _changes(old: Mapping[str, Any], new: Mapping[str, Any]) -> Iterator[str]:
    """Yield the keys of a scenario that differ, with their new values if these are simple."""
    for key, value in new.items():
        before = old.get(key)
        if value == before:
            continue
        if isinstance(value, dict) and isinstance(before, dict):
            yield from _changes(before, value)
        elif isinstance(value, dict) and "kind" in value:
            yield f"{key}={value['kind']}"
        elif isinstance(value, dict | list):
            yield key
        else:
            yield f"{key}={json.dumps(value)}"


def _on_fixed_arguments(results: Results) -> str:
    """Return a clause on the arguments of a model function that no setting changes."""
    call = results.runs[0].call
    names = {name for runs in results.runs for name in runs.setting}
    arguments = call.arguments.items() if call else ()
    fixed = [code(f"{name}={text}") for name, text in arguments if name not in names]
    return f"all runs have {', '.join(fixed)}" if fixed else ""
