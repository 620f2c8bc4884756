"""The base class of all results."""

# ruff: noqa: PLC0415  (a result loads a format only when it is shown in it)
from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any

from foundation_lab._interface.suggestions import explains_keywords, unknown_attribute
from foundation_lab.documents import html, text
from foundation_lab.documents.blocks import Context, Figure, KeyFigures, Section
from foundation_lab.output.links import LinkedPath
from foundation_lab.prose import plain, sentence, sentences, statements_of

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    import pandas as pd
    import plotly.graph_objects as go
    import polars as pl

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.documents.blocks import Block
    from foundation_lab.documents.card import Card


class Result:
    """An answer, the numbers behind it, and the reasons to doubt it.

    A subclass provides `frame`, its wording as `_card`, a `_title` and a `_chart`. It can then be
    printed, shown in a notebook, plotted, saved in any format, and added to a report. To show more
    than the card, it overrides `_blocks`.
    """

    __slots__ = ()

    if TYPE_CHECKING:  # at run time, a dataclass would take a property for a field's default

        @property
        def frame(self) -> pl.DataFrame:
            """The numbers, as a polars dataframe."""

        @property
        def _card(self) -> Card:
            """The answer in words, with its main table."""

        @property
        def _title(self) -> str:
            """The heading of its report, such as ``Percentiles``."""

    else:  # a type checker would accept any attribute

        def __getattr__(self, name: str) -> object:
            if hasattr(type(self), name):  # the error came from a property or an empty slot
                return object.__getattribute__(self, name)
            raise unknown_attribute(f"this {type(self).__name__}", name, dir(type(self)))

    @property
    def headline(self) -> str:
        """The answer in one sentence."""
        return self._card.headline

    @property
    def cautions(self) -> Sequence[str]:
        """The reasons why this particular result may mislead, one sentence each."""
        return tuple(map(sentence, self._card.cautions))

    @property
    def footer(self) -> str:
        """A one-line description of the data that was analysed."""
        context = self._card.context
        facts = ", ".join(filter(None, context.facts)) if context else ""
        return sentences([facts, *self._card.footer])

    def to_pandas(self) -> pd.DataFrame:
        """Return `frame` as a pandas dataframe, in the same units."""
        return self.frame.to_pandas()

    def plot(self, *args: Any, title: str | None = None, **options: Any) -> go.Figure:
        """Return a plotly figure of the result. See `lab.plot` for options such as `title`."""
        from foundation_lab.charts.plotly.figure import figure_of

        return figure_of(self._plotted(*args, title=title, **options))

    @explains_keywords
    def report(
        self,
        path: str | Path,
        *,
        sections: object = (),
        title: str | None = None,
        appendix: bool = True,
        numbers: bool = True,
    ) -> Path:
        """Write the result to an HTML, PDF, Excel or Markdown file. See `lab.report`."""
        from foundation_lab.documents.files import Document, reserved_report, write
        from foundation_lab.documents.sections.reading import sections_of

        own = sections_of(sections)
        with reserved_report(path) as output:
            answer, *evidence = self._report()
            if not appendix:
                evidence = [each for each in evidence if each.anchor != "appendix"]
            document = Document(self._title if title is None else title, [answer, *own, *evidence])
            write(document, output, numbers=numbers)
        return LinkedPath(output.path)

    def __repr__(self) -> str:
        return text.for_stdout(text.render(self._blocks()))

    def _repr_html_(self) -> str:
        return html.for_notebook(self._blocks())

    def _chart(self, *args: Any, **options: Any) -> Chart:
        """Return the chart that `plot` draws."""
        raise NotImplementedError

    def _plotted(self, *args: Any, title: str | None = None, **options: Any) -> Chart:
        """Return the chart as it stands alone: with the context and cautions, but no method."""
        chart, card = self._chart(*args, **options), self._card
        context = card.context or Context("")
        if context.subject in chart.title:
            context = replace(context, subject="")
        said = statements_of([*context.facts, *card.cautions, *card.footer])
        known = {sentence(plain(each)) for each in said}
        notes = [context.text, *(each for each in chart.notes if sentence(each) not in known)]
        cautions = [*card.cautions, *chart.cautions]
        return replace(chart, notes=notes, cautions=cautions).retitled(title)

    def _blocks(self) -> Sequence[Block]:
        """Return the result as a notebook and `print` show it."""
        return self._card.blocks()

    def _as_section(self) -> Sequence[Block]:
        """Return the result as an author's section, whose readers must not see private values."""
        return self._blocks()

    def _report(self) -> Sequence[Section]:
        """Return the sections of its own report. An author's sections follow the first.

        A report has the chart after the key figures, even if the result shows none in a notebook.
        """
        blocks = list(self._blocks())
        if not any(isinstance(block, Figure) for block in blocks):
            ends = (at + 1 for at, block in enumerate(blocks) if isinstance(block, KeyFigures))
            chart = Section("", [Figure(partial(self._chart))], anchor="chart")
            blocks.insert(next(ends, len(blocks)), chart)
        return [Section("", blocks, anchor="answer")]
