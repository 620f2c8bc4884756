"""The result of `Results.best`."""

from __future__ import annotations

from dataclasses import replace
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final

import polars as pl

from foundation_lab._interface.suggestions import refuse_unknown_keywords
from foundation_lab.documents.frames import with_units
from foundation_lab.documents.result import Result
from foundation_lab.experiments.harness.cells import FRAME_UNITS
from foundation_lab.experiments.harness.context import figure_of as figure_in_document, named
from foundation_lab.experiments.sweep.best.wording import card_of

if TYPE_CHECKING:
    from collections.abc import Mapping

    import plotly.graph_objects as go

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.documents.blocks import Block
    from foundation_lab.documents.card import Card
    from foundation_lab.experiments.sweep.best.ranking import Ranking

_VALUES: Final = ("estimate", "low", "high", "difference", "difference_low", "difference_high")
_SCHEMA: Final = {
    "verdict": pl.String,
    **dict.fromkeys((*_VALUES, "success"), pl.Float64),
    "more_seeds": pl.Int64,
    "reason": pl.String,
}


class Best(Result):
    """The settings that could be the best for one metric, as returned by `Results.best`."""

    def __init__(self, ranking: Ranking) -> None:
        self._ranking = ranking

    @property
    def settings(self) -> list[dict[str, Any]]:
        """The settings that could be the best, starting with the one that has the best estimate.

        The list is empty if every setting was excluded.
        """
        runs = self._ranking.results.runs
        return [dict(runs[place].setting) for place in self._ranking.candidates]

    @property
    def more_seeds(self) -> int | None:
        """Roughly how many more seeds would separate the first setting from the rest.

        It is 0 if only one is left. Settings that are tied, too close to separate or without an
        interval are ignored, and it is ``None`` if all of them are.

        The estimate takes the observed differences to be true, and aims at an 80% chance of
        detecting them. Percentiles within about 2% of each other may never separate, because they
        come from quantile sketches.
        """
        return self._ranking.more_seeds

    @cached_property
    def frame(self) -> pl.DataFrame:
        """One row per setting, from best to worst, with the excluded settings last.

        After the varied parameters, the columns are:

        - `verdict`: ``best``, ``could be best``, ``worse`` or ``excluded``.
        - `estimate`, `low`, `high`: the metric and its confidence interval.
        - `difference`, `difference_low`, `difference_high`: the paired difference from the first
          row, with an interval that is corrected for the number of settings.
        - `success`: the success rate of the metric's client, or else of all requests. For a queue
          or another stream behind them, it is that stream's own if that is lower.
        - `more_seeds`: the further seeds needed to separate this setting from the first row.
        - `reason`: why the setting was excluded.
        """
        ranking = self._ranking
        rows = [
            (
                ranking.verdict(place),
                *ranking.estimates[place][:3],
                *standing.difference[:3],
                ranking.eligibility.success_rates.get(place),
                standing.more_seeds,
                ranking.eligibility.excluded.get(place),
            )
            for place, standing in ranking.rows.items()
        ]
        units = dict.fromkeys(_VALUES, FRAME_UNITS[ranking.metric.unit]) | {"success": "share"}
        return with_units(ranking.results._table(list(ranking.rows), rows, _SCHEMA), units)

    @property
    def cautions(self) -> list[str]:
        """Caveats about excluded settings, failures and small samples."""
        return list(self._card.cautions)

    def plot(  # type: ignore[override]
        self, *, title: str | None = None, labels: Mapping[str, str] | None = None
    ) -> go.Figure:
        """Draw a forest plot of the settings, from best to worst and coloured by verdict.

        Args:
            title: Chart title. Defaults to the headline.
            labels: Display names by parameter or metric, as in `Results.plot`.
        """
        from foundation_lab.charts.plotly.figure import figure_of  # noqa: PLC0415  (plotly is heavy)

        return figure_of(self._plotted(title=title, labels=labels))

    @property
    def _title(self) -> str:
        return named(self._ranking.results.name, "best setting")

    def _blocks(self) -> list[Block]:
        return self._card.blocks(figure_in_document(self._bare_chart, self._ranking.results.name))

    @cached_property
    def _card(self) -> Card:
        return card_of(self._ranking, self.frame)

    def _chart(self, **options: Any) -> Chart:
        """Return the chart of `plot`, which `lab.plot` draws too."""
        refuse_unknown_keywords(self.plot, options)
        chart = self._bare_chart(**options)
        return replace(chart, notes=(*self._card.findings, *chart.notes))

    def _bare_chart(self, labels: Mapping[str, str] | None = None) -> Chart:
        """Return the chart without the findings, which a document has below it."""
        from foundation_lab.experiments.sweep.best.plot import chart_of  # noqa: PLC0415  (slow)

        return chart_of(self._ranking, self.headline, labels)
