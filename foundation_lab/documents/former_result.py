"""The members that the results of analyses, experiments and backtests have in common."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from foundation_lab._upward import verbs

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    import pandas as pd
    import plotly.graph_objects as go
    import polars as pl


class Result:
    """A mixin for results, which must define `headline`, `cautions` and `frame`.

    It has no fields, so it changes neither a result's constructor nor its pickles.
    """

    __slots__ = ()

    if TYPE_CHECKING:  # at run time, a dataclass would take a property for a field's default

        @property
        def headline(self) -> str:
            """A one-sentence summary."""

        @property
        def cautions(self) -> Sequence[str]:
            """The reasons why this particular result may mislead."""

        @property
        def frame(self) -> pl.DataFrame:
            """The numbers, as a polars dataframe."""

    def to_pandas(self) -> pd.DataFrame:
        """Return `frame` as a pandas dataframe, in the same units."""
        return self.frame.to_pandas()

    def plot(self, *args: Any, **options: Any) -> go.Figure:
        """Return a plotly figure of the result. See `lab.plot` for options such as `title`."""
        return verbs.plot(self, *args, **options)

    def report(self, path: str | Path, **options: Any) -> Path:
        """Write the result to an HTML, PDF, Excel or Markdown file. See `lab.report`."""
        return verbs.report(self, path, **options)
