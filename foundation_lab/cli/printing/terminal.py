"""The output of ``foundation-lab run``: a headline first, then tables that fit the terminal."""

from __future__ import annotations

import shutil
from typing import TYPE_CHECKING, Final

from rich import box
from rich.table import Table
from rich.text import Text

from foundation_lab.analytics.objectives.judge import TOO_LONG, stood_still
from foundation_lab.analytics.objectives.slos.table import (
    MeasuredFaults,
    VerdictTable,
    table_of,
    verdict_table,
)
from foundation_lab.cli.printing.run_tables import tables_of_aggregates, tables_of_recording
from foundation_lab.documents.card import Card
from foundation_lab.prose import code, sentence, wrapped
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from foundation_lab.analytics.run_tables.aggregate_summary import AggregateSummary
    from foundation_lab.analytics.run_tables.summary import Run, Summary
    from foundation_lab.cli.printing.run_tables import Section
    from foundation_lab.recording.recording import Recording

_WIDTH: Final = 100

_NOT_KEPT: Final = (
    "Only aggregates were kept. For the report, faults, alerts and agents, use --keep events."
)


def render(
    card: Card, recording: Recording, summary: Summary, faults: MeasuredFaults | None = None
) -> Text:
    """Return the verdicts and the findings of a run, followed by its tables."""
    return _page(
        verdict_table(recording, faults),
        card,
        summary.run,
        tables_of_recording(recording, summary, card),
    )


def render_aggregates(summary: AggregateSummary, cautions: Sequence[str] = ()) -> Text:
    """Return the same for a run that kept only aggregates."""
    verdicts = table_of(summary.objectives) if summary.objectives else None
    return _page(verdicts, _card_of(summary, cautions), summary.run, tables_of_aggregates(summary))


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
            facts.append(f"{code(client.name)} requests {stood_still(client.standstill)}")
        if client.unknown:
            facts.append(f"{client.unknown:,} {code(client.name)} requests {TOO_LONG}")
    if (requests := summary.requests).count:
        facts.append(f"{requests.failed:,} of {count_text(requests.count, 'request')} failed")
    headline, *others = facts or [f"the run had {count_text(summary.run.events, 'event')}"]
    return Card(sentence(headline), details=others, footer=[_NOT_KEPT], cautions=cautions)


def _styled(card: Card, width: int, style: str) -> Text:
    text = Text(card.text(width))
    text.stylize(style, 0, len(wrapped(card.headline, width)))
    return text


def _page(verdicts: VerdictTable | None, card: Card, run: Run, sections: Iterable[Section]) -> Text:
    width = min(shutil.get_terminal_size((_WIDTH, 0)).columns, _WIDTH)
    page = _styled(card, width, "bold")
    if verdicts is not None:
        style = "bold green" if verdicts.all_met else "bold red"
        page = Text.assemble(_styled(verdicts.card, width, style), "\n\n", page)

    def add_line(text: str | None, style: str = "") -> None:
        for line in (text or "").splitlines():
            page.append(f"\n{wrapped(line, width)}", style)

    add_line(run.error, "red")
    add_line(None if run.estimate in card.cautions else run.estimate, "yellow")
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
