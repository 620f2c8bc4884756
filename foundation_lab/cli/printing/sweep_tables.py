"""The tables of experiments in the terminal."""

from __future__ import annotations

from typing import TYPE_CHECKING

from rich.console import Group
from rich.text import Text

from foundation_lab.cli.printing.terminal import plain_table

if TYPE_CHECKING:
    from rich.console import RenderableType

    from foundation_lab.reporting.text_tables import Table, Tables


def render_tables(shown: Tables) -> RenderableType:
    """Return the tables, followed by the headline and the notes."""
    lines = [line for line in (shown.headline, *shown.notes) if line]
    return Group(*map(_table, shown.tables), *map(Text, lines))


def _table(shown: Table) -> RenderableType:
    """Return a table whose cells wrap in a narrow terminal."""
    table = plain_table(shown.title, (), ())
    for heading in shown.headings:
        is_right = shown.is_right_aligned(heading)
        table.add_column(heading, justify="right" if is_right else "left", overflow="fold")
    for row in shown.rows:
        table.add_row(*map(Text, row.values()))
    return table
