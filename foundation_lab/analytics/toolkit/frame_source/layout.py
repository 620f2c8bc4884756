"""Detects dataframes that are not simply one row per observation below a header."""

from __future__ import annotations

import math
import re
from collections.abc import Sequence
from typing import Final

import polars as pl

from foundation_lab._interface.literals import literal
from foundation_lab.analytics.toolkit.query import Query
from foundation_lab.prose import Note, code
from foundation_lab.recording.manifest.schema import SUMMARY_ROWS, Facts
from foundation_lab.tables.roles.columns import find, percentile_columns
from foundation_lab.tables.roles.time_columns import holds_instants, is_unnamed
from foundation_lab.tables.table import FEW_VALUES, sum_by_chance, summary_words
from foundation_lab.units.formatting import first_few

_NO_DISTRIBUTION: Final = f"{SUMMARY_ROWS}, so this is not the distribution of request latency"


def require_split_columns(rows: pl.DataFrame) -> None:
    """Raise `ValueError` if a CSV file was loaded with the wrong separator."""
    name = rows.columns[0] if rows.width == 1 else ""
    if separator := re.search(r"[;\t]|(?<=\w)\|(?=\w)", name):
        value = literal(separator[0])
        raise ValueError(
            f"The dataframe's only column is {name!r:.100}, so the file was probably read with "
            f"the wrong separator. Reload it with sep={value} in pandas or separator={value} in "
            "polars."
        )


def cautions_on_header(rows: pl.DataFrame) -> list[str]:
    """Return a caution if a file had no header, or had a title above it."""
    # A frame made from an array has no names either, but it holds nothing except measurements.
    unnamed = [column for column in rows if is_unnamed(column.name)]
    blank = [each for each in unnamed if each.name.startswith(("Unnamed", "_duplicated"))]
    has_title = len(unnamed) >= rows.width - 1 and any(each.dtype == pl.String for each in blank)
    if not (has_title or (len(unnamed) > 1 and any(map(holds_instants, unnamed)))):
        return []
    statement = "the dataframe has no column names, so its latency and status columns are unknown"
    return [Note(statement, "name the columns, or pass `lab.read(path)` instead of the dataframe")]


def cautions_on_summary(rows: pl.DataFrame, query: Query, *, has_times: bool) -> list[str]:
    """Return a caution if each row summarises many requests."""
    names, call = percentile_columns(rows.columns), query.call
    if not names or (query.column and query.column not in names):
        return []
    labels = list(filter(None, [find(rows.columns, ["name", "label", "request"])]))
    usual = [name for name in names if re.search(r"(?<![\d.])(50|95|99)(?![\d.])", name)] or names
    arguments = {"column": literal(query.column or usual[-1])}
    if labels and rows[labels[0]].n_unique() > 1:
        arguments["by"] = literal(labels[0])
    if not call.describes_distribution:
        advice = f"for latency alone, use {code(call.with_arguments(arguments))}"
        return [] if query.column or not has_times else [Note(SUMMARY_ROWS, advice)]
    advice = f"read those from {code(f'{call.frame_variable}[{literal([*labels, *usual])}]')}"
    if has_times:
        trends = call._replace(analysis="trends").with_arguments(arguments)
        advice = f"to follow one over time, use {code(trends)}"
    return [Note(_NO_DISTRIBUTION, advice)]


def cautions_on_imported_summary(facts: Facts, query: Query) -> list[str]:
    """Like `cautions_on_summary`, for the metrics that were imported from such a table."""
    if not any(note.endswith(SUMMARY_ROWS) for note in facts.notes):
        return []
    advice = "to follow one percentile over time, pass its series to `lab.trends` as `stream=`"
    if query.call.describes_distribution:
        is_latency = any(re.search(r"(?:^|_)p?\d", name) for name in query.streams)
        return [Note(_NO_DISTRIBUTION, advice)] if is_latency or not query.streams else []
    return [] if query.streams else [Note(SUMMARY_ROWS, advice)]


def find_totals(rows: pl.DataFrame, groups: Sequence[str]) -> tuple[list[int], list[str]]:
    """Return the positions of totals rows, and cautions that name them and any doubtful ones.

    A label alone proves nothing, since a benchmark may have an operation named ``sum``. The row
    must also add up, or differ in form from those above it.
    """
    labelled = {
        row: column
        for column in rows.select(pl.col(pl.String))
        if not (column.name in groups and column.is_unique().all())  # every row is its own group
        for row in summary_words(column)
    }
    body = rows.head(min(labelled, default=len(rows) - 1))
    if len(body) <= 1:
        return [], []
    totals: list[int] = []
    cautions: list[str] = []
    for row, column in labelled.items():
        among_times = body[column.name].str.contains(r"^\s*\d").all()
        has_gap = any(each[row] is None and not body[each.name].null_count() for each in rows)
        if among_times or has_gap or any(_is_sum(body[each.name], each[row]) for each in rows):
            totals.append(row)
        elif body[column.name].is_duplicated().all():
            statement = f"row {row} ({code(column[row])}) may be a summary, but was analysed"
            cautions.append(Note(statement, "drop it if it is not an observation"))
    if not labelled and any(_is_sum(body[each.name], each[-1]) for each in rows):
        totals.append(len(body))
    if totals:
        cautions.append(f"excluded as totals of the other rows: row {first_few(totals, 5)}")
    return totals, cautions


def _is_sum(above: pl.Series, value: object) -> bool:
    """Return whether a value is the sum of a column, other than by coincidence."""
    if not isinstance(value, int | float) or not above.dtype.is_numeric():
        return False
    terms = above.cast(pl.Float64).drop_nans().drop_nulls()
    if not math.isfinite(value) or not math.isclose(value, terms.sum(), rel_tol=1e-6):
        return False
    terms = terms.filter(terms != 0)  # mostly idle counters often add up: 0, 1, 0, 1, 2
    is_largest = len(terms) >= FEW_VALUES and (terms < value).all() and (terms > 0).all()
    return is_largest and not sum_by_chance(terms.extend_constant(float(value), 1))
