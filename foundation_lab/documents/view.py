"""A view as the output of a notebook, as a picture, and as a page."""

from __future__ import annotations

from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.charts.page.graphic import Graphic
from foundation_lab.charts.svg.elements import safe
from foundation_lab.documents import markdown
from foundation_lab.documents.card import Card, html_of
from foundation_lab.documents.markup import inline
from foundation_lab.documents.page import page
from foundation_lab.output.ownership import VIEW
from foundation_lab.output.pages import write_page
from foundation_lab.output.reservation import expanded, reserved

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from foundation_lab.output.reservation import Output
    from foundation_lab.reporting.sheet import Sheet


FIGURE_OMITTED: Final = "(Figure omitted. Save the report as .html or .pdf to include it.)"

_LONGEST_TEXT: Final = 10_000

_OPENING_LINE: Final = 26
"""The height of a line of an opening in a picture, in pixels."""

_OPENING_ROW: Final = 36
"""Likewise, of a row of its table."""

_OPENING_CHARACTERS: Final = 90
"""The characters that fit into such a line."""


class Opening(NamedTuple):
    """The answer with which a view begins.

    Attributes:
        sentence: The answer in plain words; empty if the figure is the answer.
        is_trouble: Whether it reports that something became worse.
        reasons: Its evidence, as headings and texts.
        sheets: The figures behind it, for a workbook.
        card: What a page shows instead of the sentence and the reasons.
        details: The titled cards that take the place of the view's body in Markdown.
        further: The cards that follow `card`.
    """

    sentence: str
    is_trouble: bool
    reasons: Sequence[tuple[str, str]] = ()
    sheets: Sequence[Sheet] = ()
    card: Card | None = None
    details: Sequence[tuple[str, Card]] = ()
    further: Sequence[Card] = ()

    @property
    def height(self) -> int:
        """The pixels that it takes in a picture."""
        if not self.sentence:
            return 0
        lines = "\n".join([self.sentence, *(text for _, text in self.reasons)]).splitlines()
        count = sum(len(line) // _OPENING_CHARACTERS + 1 for line in ["", *lines])
        rows = sum(len(card.table.rows) + 1 for card in (self.card, *self.further) if card)
        return _OPENING_LINE * count + _OPENING_ROW * rows

    def html(self) -> str:
        """Return the sentence and its evidence."""
        if self.card is not None:
            cards = (replace(self.card, headline=""), *self.further)
            return f"<p>{inline(self.card.headline)}</p>{html_of(cards)}"
        reasons = "".join(
            f"<dt>{safe(heading)}</dt><dd>{'<br/>'.join(_safe_lines(text))}</dd>"
            for heading, text in self.reasons
        )
        return f"<p>{safe(self.sentence, _LONGEST_TEXT)}</p><dl>{reasons}</dl>"

    def markdown(self) -> str:
        """Return the answer, its evidence and the details."""
        card = self.card or Card(self.sentence)
        reasons = () if self.card else (markdown.paragraphs(text) for _, text in self.reasons)
        cards = map(markdown.card, [card, *self.further])
        return markdown.blocks(*cards, *reasons, markdown.cards(self.details))


@dataclass(frozen=True, repr=False)
class View(Graphic):
    """An interactive figure. A notebook shows it; `save` writes it as a page.

    Attributes:
        title: What it shows, as plain text.
        body: Its HTML, which is also valid XML and can be read without the script.
        height: The height of its picture in pixels.
        data: What the script needs.
        scripts: The names of further scripts, which run after that of all views.
        opening: The answer that stands above the body, if the view has one.

    Examples:
        >>> from foundation_lab import lab
        >>> from foundation_lab.reporting import views
        >>> view = views.playback(lab.run("first_run", until=1))
        >>> view.page()[:15], view.svg()[:4]
        ('<!DOCTYPE html>', '<svg')
    """

    opening: Opening | None = None

    def save(self, path: str | Path) -> Path:
        """Write the view as one file that works offline, and return its path.

        The ending selects the format, as for `write_report`. Only the views of sweeps and
        comparisons can be saved as a workbook or as Markdown.

        Raises:
            FileExistsError: The file exists and is not a saved view.
            OSError: The file cannot be written.
            ValueError: The view is only a figure, which the format cannot hold.
        """
        with reserved(path, VIEW) as output:
            write_view(self, output)
        return expanded(path)

    def page(self) -> str:
        """Return the page that `save` writes."""
        return page(self.title, page_body(self), "foundation-lab view", ("chart.js", *self.scripts))

    def _whole_height(self) -> int:
        return self.height + (0 if self.opening is None else self.opening.height)

    def _whole_body(self) -> str:
        if self.opening is None or not self.opening.sentence:
            return self.body
        style = "opening trouble" if self.opening.is_trouble else "opening"
        return f'<div class="{style}">{self.opening.html()}</div>{self.body}'


def write_view(view: View, output: Output) -> None:
    """Write a view in the format that the ending of a reserved file names."""
    if view.opening is None:
        write_page(output, view.page)
    else:
        write_page(output, view.page, partial(workbook_of, view), partial(markdown_of, view))


def page_body(view: View, sections: str = "") -> str:
    """Return a view for a page of its own; the HTML of `sections` follows its answer."""
    answer, opening = "", view.opening
    if opening is not None and opening.sentence:
        style = ' class="trouble"' if opening.is_trouble else ""
        answer = f'<section id="answer"{style}><h2>Verdict</h2>{opening.html()}</section>'
    figure = replace(view, opening=None).fragment()
    rest = f'<section id="view">{figure}</section>' if view.body else ""
    return f"<main><h1>{safe(view.title)}</h1>{answer}{sections}{rest}</main>"


def workbook_of(
    view: View,
    texts: Sequence[tuple[str, str]] = (),
    sheets: Sequence[Sheet] = (),
    *,
    numbers: bool = True,
) -> bytes:
    """Return the answer and the tables of a view, with the parts of `Sections.for_workbook`."""
    from foundation_lab.reporting.workbook import workbook  # noqa: PLC0415

    opening = view.opening or Opening("", is_trouble=False)
    verdict = [("Verdict", opening.sentence)] if opening.sentence else []
    rows = [*verdict, *opening.reasons, *texts, ("Report", view.title)]
    return workbook({"answer": rows}, [*sheets, *opening.sheets], is_report=True, numbers=numbers)


def markdown_of(view: View, sections: str = "") -> str:
    """Return the answer and the tables of a view, followed by the Markdown of `sections`."""
    content = FIGURE_OMITTED if view.opening is None else view.opening.markdown()
    return markdown.blocks(markdown.heading(view.title, 1), content, sections)


def require_recording(recording: object) -> None:
    """Raise a `TypeError` unless the argument is a recording."""
    if not hasattr(recording, "open_requests"):
        raise TypeError(
            f"Expected a recording, got {type(recording).__name__}. Pass sim.recording, or the "
            "result of lab.run, formats.read or Recording.load."
        )


def _safe_lines(text: str) -> list[str]:
    return [safe(line, _LONGEST_TEXT) for line in text.splitlines()]
