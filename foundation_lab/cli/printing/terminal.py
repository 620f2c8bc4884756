"""The output of ``foundation-lab run``: a headline first, then tables that fit the terminal."""

from __future__ import annotations

import math
import shutil
from typing import TYPE_CHECKING, Final, Literal

from rich import box
from rich.table import Table
from rich.text import Text

from foundation_lab.analytics.objectives.judge import TOO_LONG, stood_still
from foundation_lab.analytics.objectives.run_verdicts import (
    table_of,
)
from foundation_lab.analytics.run_tables.summary import lazy_summary
from foundation_lab.cli.printing.run_tables import tables_of_aggregates, tables_of_recording
from foundation_lab.documents import text
from foundation_lab.documents.blocks import Section
from foundation_lab.documents.card import Card
from foundation_lab.experiments.impact.wording import noun_of
from foundation_lab.prose import sentence, wrapped
from foundation_lab.recording.work.kinds import REQUESTS
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from foundation_lab.analytics.run_tables.aggregate_summary import AggregateSummary
    from foundation_lab.analytics.run_tables.summary import Run
    from foundation_lab.cli.printing.run_tables import Section as TitledTable
    from foundation_lab.documents.blocks import Block
    from foundation_lab.recording.recording import Recording

_WIDTH: Final = 100

_TONES: Final = {"good": "bold green", "bad": "bold red", "neutral": "bold"}

_NOT_KEPT: Final = (
    "Only aggregates were kept. For the report, faults, alerts and agents, use --keep events."
)


def render(recording: Recording, blocks: Sequence[Block]) -> Text:
    """Return the sections of a run's report that a terminal shows, followed by its tables."""
    summary = lazy_summary(recording)
    return _page(blocks, summary.run, tables_of_recording(recording, summary))


def render_aggregates(summary: AggregateSummary, cautions: Sequence[str] = ()) -> Text:
    """Return the same for a run that kept only aggregates."""
    blocks = [Section("", _card_of(summary, cautions).blocks(), tone="neutral")]
    if summary.objectives:
        verdicts = table_of(summary.objectives)
        tone: Literal["good", "bad"] = "good" if verdicts.all_met else "bad"
        blocks.insert(0, Section("", verdicts.card.blocks(), tone=tone))
    return _page(blocks, summary.run, tables_of_aggregates(summary))


def plain_table(title: str, left: Sequence[str], right: Sequence[str]) -> Table:
    """Return an empty table with columns that are aligned to the left and to the right."""
    table = Table(
        title=Text(title, "bold cyan"),
        title_justify="left",
        title_style="bold cyan",
        box=box.SIMPLE_HEAD,
        header_style="bold",
        padding=(0, 1, 0, 0),
    )
    for column in left:
        table.add_column(column, overflow="fold")
    for column in right:
        table.add_column(column, justify="right", no_wrap=True)
    return table


def _card_of(summary: AggregateSummary, cautions: Sequence[str]) -> Card:
    """Return what aggregates reveal, the most serious fact first."""
    facts = list(summary.run.defects)
    for client in summary.clients:
        if client.standstill is not None:
            facts.append(f"{noun_of(REQUESTS, client.name)}s {stood_still(client.standstill)}")
        if client.unknown:
            facts.append(f"{count_text(client.unknown, noun_of(REQUESTS, client.name))} {TOO_LONG}")
    if (requests := summary.requests).count:
        facts.append(f"{requests.failed:,} of {count_text(requests.count, 'request')} failed")
    headline, *others = facts or [f"the run had {count_text(summary.run.events, 'event')}"]
    return Card(sentence(headline), details=others, footer=[_NOT_KEPT], cautions=cautions)


def _styled(block: Block, width: int) -> Text:
    """Return a block with its title or its headline set apart."""
    styled = Text(text.render([block], width))
    if isinstance(block, Section) and block.title:
        styled.stylize("bold cyan", 0, len(wrapped(block.title, width)))
    elif isinstance(block, Section) and block.tone:
        styled.stylize(_TONES[block.tone], 0, len(text.render(block.blocks[:1], width)))
    return styled


def _page(blocks: Sequence[Block], run: Run, sections: Iterable[TitledTable]) -> Text:
    width = min(shutil.get_terminal_size((_WIDTH, 0)).columns, _WIDTH)
    page = Text("\n\n").join(filter(None, (_styled(block, width) for block in blocks)))

    def add_line(lines: str | None, style: str = "") -> None:
        for line in (lines or "").splitlines():
            page.append(f"\n{wrapped(line, width)}", style)

    add_line(run.error, "red")
    if run.estimate and wrapped(run.estimate, math.inf) not in " ".join(page.plain.split()):
        add_line(run.estimate, "yellow")
    for section in sections:
        if section.table.rows:
            page.append(f"\n\n{section.title}", "bold cyan")
            page.append(f"\n{section.table.text(width)}")
            add_line(section.note, "dim")
    page.append("\n")
    seed = "" if run.is_imported else f"seed {run.seed} · "
    add_line(f"{run.name} · {seed}{run.length} · {run.events:,} events · {run.status}")
    add_line(run.call and f"made by {run.call}")
    return page
