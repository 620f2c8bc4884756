"""The result of `analytics.what_changed` as a view that begins with a verdict in plain words."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from foundation_lab.analytics.changes.redaction import for_pages
from foundation_lab.analytics.changes.result import Changes
from foundation_lab.analytics.changes.verdict import verdict
from foundation_lab.presentation.cells import sentence_cell
from foundation_lab.reporting.cells import comparison_cell, without_advice
from foundation_lab.reporting.of_results.change_plots import changes
from foundation_lab.reporting.svg.page import picture
from foundation_lab.reporting.tables import table_of
from foundation_lab.reporting.views.view import Opening, View

_LINE: Final = 36
"""The pixels that a line of the table takes in a picture."""


def comparison(result: Changes, title: str = "What changed?") -> View:
    """Return the verdict, the sentences of the result as its evidence, and the figure."""
    result = for_pages(result)
    result = replace(result, notes=tuple(filter(None, map(without_advice, result.notes))))
    chart = changes(result)
    evidence = [("Evidence", "\n".join(result.sentences))] if result.measures else []
    tables, height = [table_of(result.table, "changes")], chart.height
    body = f'<div class="figure">{picture(chart)}</div>' if chart.marks else ""
    if result.of_streams and result.measures:
        tables.append(table_of(result.streams, "streams"))
        table = comparison_cell("", result.of_streams.texts, result._on_seed, [])
        body = table + body + "".join(sentence_cell("", line) for line in result.sentences)
        evidence = []
        height += _LINE * (len(result.of_streams.texts) + len(result.sentences) + 1)
    opening = Opening(
        verdict(result),
        is_trouble=bool(result.regressions or result.undecided),
        reasons=evidence,
        tables=tables,
    )
    return View(title, body, height, opening=opening)
