"""The result of `lab.overview`."""

from __future__ import annotations

import math
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.inputs.runs import RUN
from foundation_lab.analytics.overview import tables
from foundation_lab.analytics.overview.chart import chart_of, method_of
from foundation_lab.analytics.overview.components import OF_RESOURCES, OF_STORES
from foundation_lab.analytics.overview.faults import actions_in
from foundation_lab.analytics.overview.kinds import KINDS, RESOURCE, STREAM
from foundation_lab.charts.drawing.incidents import actions_text
from foundation_lab.documents import text
from foundation_lab.documents.blocks import Figure, Paragraph, Role, Section
from foundation_lab.documents.result import Result
from foundation_lab.stream_metrics.open_figures import bound_columns, without_open
from foundation_lab.units.values import COUNT

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.analytics.overview.runs import ShownRuns
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.charts.page.graphic import Graphic
    from foundation_lab.documents.blocks import Block
    from foundation_lab.documents.card import Card

_OF_CAPACITY: Final = ("min_capacity", "mean_capacity", "max_capacity")
_SERIES: Final = dict.fromkeys(("kind", "name", "metric"), pl.String)


@dataclass(frozen=True, eq=False, repr=False)
class Overview(Result):
    """Every objective, stream and resource of some runs. See `lab.overview` for the columns.

    A notebook shows the headline, the key figures, the timeline and the tables. `print` omits the
    timeline, and `plot` returns it as a plotly figure.

    Attributes:
        frame: One row per run and stream.
        resources: One row per run and resource.
        series: One row per run, stream or component, metric and window.
    """

    frame: pl.DataFrame
    resources: pl.DataFrame
    series: pl.DataFrame
    _runs: ShownRuns = field(kw_only=True)
    _card: Card = field(kw_only=True)
    _objectives: Card | None = field(kw_only=True)
    _title = "Overview"

    @classmethod
    def _of(cls, runs: ShownRuns, card: Card, objectives: Card | None) -> Overview:
        of_streams = {
            name: pl.Int64 if unit == COUNT else pl.Float64
            for name, (_, unit) in KINDS[STREAM].columns.items()
        }
        of_resources = dict.fromkeys([*OF_RESOURCES, *OF_STORES, *_OF_CAPACITY], pl.Float64)
        frames = _totals(runs, STREAM, of_streams), _totals(runs, RESOURCE, of_resources)
        shown = runs.without_copies()
        return cls(*frames, _series(runs), _runs=shown, _card=card, _objectives=objectives)

    def __repr__(self) -> str:
        blocks = self._card.blocks(self._faults())
        details = [self._objectives_section(), *tables.details(self._runs)]
        return text.for_stdout(text.render([*blocks, *details]))

    def _blocks(self) -> list[Block]:
        """Return the card with the timeline. The tables that it largely repeats are folded."""
        details = Section(tables.DETAILS, tables.details(self._runs), is_folded=True)
        *blocks, method = self._card.blocks(*self._timeline())
        return [*blocks, self._objectives_section(), details, method]

    def _blocks_beside_objectives(self) -> list[Block]:
        """Return the `_blocks` for a page that has a table of all objectives already."""
        if not any(run.verdicts for run in self._runs.every):
            return self._blocks()
        details = Section(tables.DETAILS, tables.details(self._runs), is_folded=True)
        *blocks, method = replace(self._card, headline="").blocks(*self._timeline())
        return [*blocks, details, method]

    def _timeline(self) -> list[Block]:
        """Return the chart, and how to read it."""
        method = Paragraph(method_of(self._runs), Role.METHOD)
        return [Figure(self._graphic, fallback=[self._faults()]), method]

    def _faults(self) -> Paragraph:
        names = "; ".join(lane.name for lane in self._runs.lanes)
        return Paragraph([names and f"faults: {names}", actions_text(actions_in(self._runs))])

    def _objectives_section(self) -> Section:
        if self._objectives is None:
            return Section("Other objectives", [tables.other_objectives(self._runs)])
        # The overview's headline begins with theirs.
        return Section("Objectives", replace(self._objectives, headline="").blocks())

    def _report(self) -> list[Section]:
        return [Section("", self._blocks(), anchor="overview")]

    def _graphic(self) -> Graphic:
        from foundation_lab.charts.page.graphic import graphic_of  # noqa: PLC0415  (slow to load)

        return graphic_of(self._chart(title="The charts of the overview"), has_title=False)

    def _chart(self, *, title: str | None = None) -> Chart:
        runs = self._runs if self._runs.for_report else self._runs.shown_by(self)
        chart = chart_of(runs, self._title if title is None else str(title))
        return replace(chart, finding=self.headline)


def _totals(runs: ShownRuns, kind: str, schema: Mapping[str, Any]) -> pl.DataFrame:
    pairs = runs.rows(kind)
    columns: dict[str, list[Any]] = {kind: [track.name for _, track in pairs]}
    bounds = []
    for name, dtype in schema.items():
        values = [track.totals[name] for _, track in pairs]
        columns[name] = [
            None if one is None or math.isnan(one) else one for one in without_open(values)
        ]
        bounds += bound_columns(name, values, dtype)
    frame = pl.DataFrame(columns, {kind: pl.String, **schema}).hstack(bounds)
    return frame.insert_column(0, _labels(runs, [run.label for run, _ in pairs]))


def _series(runs: ShownRuns) -> pl.DataFrame:
    labels, rows, edges, every = [], [], [], list[float]()
    for run in runs.every:
        for track in run.tracks:
            for metric, values in track.windows.items():
                labels.append(run.label)
                rows.append((track.kind, track.name, metric))
                edges.append(run.edges)
                every += values
    series = pl.DataFrame(rows, _SERIES, orient="row").insert_column(0, _labels(runs, labels))
    columns = [
        pl.Series("start", np.concatenate([[], *(own[:-1] for own in edges)])),
        pl.Series("end", np.concatenate([[], *(own[1:] for own in edges)])),
        pl.Series("value", without_open(every), pl.Float64).fill_nan(None),
        *bound_columns("value", every, pl.Float64),
    ]
    return series[np.arange(len(rows)).repeat([len(own) - 1 for own in edges])].hstack(columns)


def _labels(runs: ShownRuns, labels: Sequence[Any]) -> pl.Series:
    return pl.Series(RUN, labels, pl.Series([runs.every[0].label]).dtype)
