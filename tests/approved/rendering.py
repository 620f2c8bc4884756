"""Render results as short plain text that is the same on every platform."""

import dataclasses
import html
import re
from collections.abc import Iterator

import numpy as np
import polars as pl
from bs4 import BeautifulSoup

from foundation_lab.reporting.plotting import plot

MAX_ITEMS = 4
"""Longer sequences are summarised."""

OMITTED_FIELDS = {"colour", "dash", "edge", "in_legend", "marker", "outline", "upward", "width"}
OMITTED_FIELDS |= {"requests", "shows_values", "texts"}
"""The fields of a chart that only affect its style or its tooltips."""

_LEFT_OUT = "head, nav, style, script, svg, .fl-view, #again, .appendix + p"


def page_lines(page: str) -> list[str]:
    """Return one line per paragraph or table row, omitting figures and a report's versions."""
    soup = BeautifulSoup(page, "html.parser")
    for part in soup.select(_LEFT_OUT):
        part.extract()
    page = str(soup)
    page = re.sub(r"</t[dh]>", " | ", page)
    blocks = re.split(r"</(?:p|div|tr|li|dd|h\d|summary)>", page)
    texts = (html.unescape(re.sub(r"<[^>]+>", " ", block)) for block in blocks)
    return [" ".join(text.split()).removesuffix(" |") for text in texts if text.strip()]


def result_lines(result) -> Iterator[str]:
    """Yield the text of an analysis result, a summary of each column, and its chart data."""
    page = result._repr_html_()
    if isinstance(result, pl.DataFrame):
        yield from page_lines(_without_later_rows(page))
        filled = [column for column in result if column.count()]
        if filled:
            yield "columns: " + ", ".join(f"{c.name}={_summary(c.to_list())}" for c in filled)
    else:
        yield from page_lines(page)
    chart = plot(result)
    yield f"chart: {chart.title} | {chart.subtitle}"
    for part in (*chart.marks, *chart.guides):
        yield f"- {_summary(part)}"


def _without_later_rows(page: str) -> str:
    """Keep the header and the first row of a table; the column summaries cover the rest."""
    return re.sub(r"(?s)(<tbody.*?</tr>).*?</tbody>", r"\1", page)


def _summary(value: object) -> str:
    """Round numbers to four digits, and reduce a long sequence to its length, ends and sum."""
    if dataclasses.is_dataclass(value):
        fields = (
            f"{field.name}={_summary(getattr(value, field.name))}"
            for field in dataclasses.fields(value)
            if field.name not in OMITTED_FIELDS and getattr(value, field.name) is not field.default
        )
        return f"{type(value).__name__}({', '.join(fields)})"
    if isinstance(value, list | tuple | np.ndarray | pl.Series):
        if len(value) <= MAX_ITEMS:
            return f"[{', '.join(map(_summary, value))}]"
        numbers = [item for item in value if isinstance(item, int | float | np.number)]
        total = f", sum {_summary(np.nansum(numbers))}" if numbers else ""
        return f"[{len(value)}: {_summary(value[0])}..{_summary(value[-1])}{total}]"
    if isinstance(value, float):
        return f"{round(float(value), 9):z.4g}"  # `round` removes floating-point noise
    return " ".join(str(value).split())
