"""The result of the four analyses, and the data of its plot."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, NamedTuple

from foundation_lab.analytics.display import Redirecting
from foundation_lab.presentation.prose import sentence

if TYPE_CHECKING:
    import pandas as pd
    import polars as pl

    from foundation_lab.analytics.explore.source import Scope
    from foundation_lab.analytics.floats import Numbers
    from foundation_lab.presentation.card import Card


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
    """

    panel: str
    variant: str
    unit: str
    times: Numbers
    values: Numbers
    band: tuple[Numbers, Numbers] | None = None
    fitted: Numbers | None = None
    spans: Sequence[tuple[float, float]] = ()


class PlotData(NamedTuple):
    """What a plot needs besides the frame: its curves, and the name and unit of each row."""

    analysis: str
    scope: Scope
    curves: Sequence[Curve]
    variants: Sequence[str]
    names: Sequence[str]
    units: Sequence[str]
    quantity: str


@dataclass(frozen=True, eq=False, repr=False)
class Analysis(Redirecting):
    """The result of `lab.percentiles`, `trends`, `correlations`, `anomalies` or `breakdown`.

    A notebook and `print` show its headline and table. `lab.plot` and `lab.report` accept it.

    Attributes:
        frame: The table as a polars dataframe, with the most important row first. Durations and
            times are in seconds, and error rates range from 0 to 1.
        outcome: ``"found"``, ``"not found"`` or ``"undecided"``, which means that an effect is
            large but not significant, or that data are lacking. It is ``None`` for percentiles
            and a breakdown.
    """

    frame: pl.DataFrame
    outcome: str | None
    _card: Card = field(kw_only=True)
    _plot: PlotData = field(kw_only=True)

    @property
    def headline(self) -> str:
        """One sentence that restates the most important row."""
        return self._card.headline

    @property
    def cautions(self) -> tuple[str, ...]:
        """The reasons why this particular result may mislead, a sentence each."""
        return tuple(map(sentence, self._card.cautions))

    @property
    def footer(self) -> str:
        """One line that says what was examined."""
        return self._card.footer_line

    def to_pandas(self) -> pd.DataFrame:
        """Return `frame` as a pandas dataframe, in the same units."""
        return self.frame.to_pandas()

    def __repr__(self) -> str:
        return self._card.text()

    def _repr_html_(self) -> str:
        return self._card.html()
