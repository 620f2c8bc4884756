"""The tables of experiments in the terminal."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from rich.console import Group
from rich.text import Text

from foundation_lab.analytics.objectives.layout import Matrix
from foundation_lab.cli.printing.terminal import plain_table
from foundation_lab.documents.layout import TextTable
from foundation_lab.documents.titled_tables import Detailed

if TYPE_CHECKING:
    from collections.abc import Iterator

    from rich.console import Console, ConsoleOptions, RenderableType

    from foundation_lab.documents.card import Card
    from foundation_lab.documents.titled_tables import Tables


def render_card(card: Card) -> RenderableType:
    """Return the headline, the table and the notes of a card."""
    if isinstance(card.table, Matrix):
        return Group(Text(card.headline, "bold"), _Fitted(replace(card, headline="")))
    ending = replace(card, headline="", table=TextTable()).text()
    tables = [_table("", card.table)] if card.table.rows else []
    return Group(Text(card.headline, "bold"), *tables, Text(ending))


def render_tables(shown: Tables | Detailed) -> RenderableType:
    """Return the card, if there is one, and the tables followed by their headline and notes."""
    if isinstance(shown, Detailed):
        cards = (Group(render_card(card), Text()) for card in shown.cards)
        return Group(*cards, render_tables(shown.details))
    lines = [line for line in (shown.headline, *shown.notes) if line]
    tables = (_table(table.title, table.layout()) for table in shown.tables)
    return Group(*tables, *map(Text, lines))


@dataclass
class _Fitted:
    """A card whose table chooses its layout once the width is known."""

    card: Card

    def __rich_console__(self, _: Console, options: ConsoleOptions) -> Iterator[Text]:
        yield Text(("" if self.card.details else "\n") + self.card.text(options.max_width))


def _table(title: str, shown: TextTable) -> RenderableType:
    """Return a table whose cells wrap in a narrow terminal."""
    table = plain_table(title, (), ())
    for heading in shown.headings:
        is_right = heading in shown.numeric
        table.add_column(Text(heading), justify="right" if is_right else "left", overflow="fold")
    for row in shown.rows:
        table.add_row(*map(Text, row))
    return table
