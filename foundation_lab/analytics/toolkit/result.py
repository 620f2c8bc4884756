"""The `Analysis` result class, and the data needed to plot it."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, NamedTuple

from foundation_lab.documents.result import Result

if TYPE_CHECKING:
    import polars as pl

    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.analytics.toolkit.query import Scope
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.documents.card import Card


class Curve(NamedTuple):
    """A metric over time. Curves with the same `panel` heading share their axes.

    Attributes:
        panel: What is drawn, such as ``web p99 latency``.
        variant: The `Variant.name`, which selects the colour.
        unit: The unit of the values.
        times: The middle of each window, or the time of each sample.
        values: The metric; across seeds, its mean. NaN leaves a gap.
        band: The lower and upper ends of its confidence interval across seeds.
        fitted: A trend or baseline, drawn as a dashed line.
        spans: The intervals to shade, such as anomalies.
        metric: The column of the result, if a subject has several curves. `panel` is then the
            subject's name.
        subject: The stream or series that it is about, whose colour it has.
    """

    panel: str
    variant: str
    unit: str
    times: Numbers
    values: Numbers
    band: tuple[Numbers, Numbers] | None = None
    fitted: Numbers | None = None
    spans: Sequence[tuple[float, float]] = ()
    metric: str = ""
    subject: str = ""


class PlotData(NamedTuple):
    """What a plot needs besides the frame: curves, and the names and units of rows and columns."""

    analysis: str
    scope: Scope
    curves: Sequence[Curve]
    variants: Sequence[str]
    names: Sequence[str]
    units: Sequence[str]
    quantity: str
    columns: Sequence[tuple[str, str]] = ()
    colours: Mapping[str, str] | None = None

    @property
    def title(self) -> str:
        """The name of the analysis as a heading."""
        return self.analysis.replace("_", " ").capitalize()


@dataclass(frozen=True, eq=False, repr=False)
class Analysis(Result):
    """The result of an analysis such as `lab.percentiles`, `lab.trends` or `lab.breakdown`.

    It displays as a headline and a table, both in a notebook and with `print`. Use `frame` or
    `to_pandas` to work with the numbers, `plot` to draw them, and `report` to save them.

    Attributes:
        frame: The table as a polars dataframe, with the most important row first. Times and
            durations are in seconds, and error rates are fractions from 0 to 1.
            A group or parameter that is named like another column gets a trailing underscore.
        outcome: ``"found"``, ``"not found"`` or ``"undecided"``. The last means that
            an effect is large but not statistically significant, or that there is too little
            data. Percentiles, histograms and breakdowns have the outcome ``None``.
    """

    frame: pl.DataFrame
    outcome: str | None
    _card: Card = field(kw_only=True)
    _plot: PlotData = field(kw_only=True)

    @property
    def _title(self) -> str:
        return self._plot.title

    def _chart(self, series: str | Sequence[str] = (), column: str | None = None) -> Chart:
        from foundation_lab.analytics.toolkit.plot import analysis_chart  # noqa: PLC0415

        names = [series] if isinstance(series, str) else list(series or ())
        return analysis_chart(self, names if column is None else [*names, column])
