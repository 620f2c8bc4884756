"""Decides whether the points and commas in a column mark decimals or separate thousands.

Usually one mark fits all rows. Both fit if every value with a mark looks like 1.250. Then the
evidence is the values without a mark, the other columns, and the separator of the file. A column
with no evidence, or with evidence for both marks, is refused.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.tables.agreement import agreed, in_any
from foundation_lab.tables.headings import names_label, names_time

if TYPE_CHECKING:
    from foundation_lab.tables.parse_options import Decimal
    from foundation_lab.tables.table import Table

MARKS: Final[dict[Decimal, tuple[str, str]]] = {"point": (".", ","), "comma": (",", ".")}
"""The decimal mark and the corresponding thousands separator."""

SAMPLE = 100
"""The number of rows that are tried first, to avoid work on a whole column."""


def bare(column: pl.Series) -> pl.Series:
    """Return texts without spaces and apostrophes, and with ASCII minus signs."""
    return column.str.replace_all(r"[\s'\u2019]", "").str.replace("\u2212", "-", literal=True)


def fits(text: pl.Series, decimal: Decimal) -> pl.Series:
    """Return which texts are numbers with this decimal mark."""
    point, thousands = (f"\\{mark}" for mark in MARKS[decimal])
    whole = rf"\d+|[1-9]\d{{0,2}}(?:{thousands}\d{{3}})+"
    if decimal == "point":
        whole += r"|[1-9]\d?(?:,\d\d)+,\d{3}"  # as in India: 1,02,300
    number = rf"(?:(?:{whole})(?:{point}\d*)?|{point}\d+)(?:e[+-]?\d+)?"
    return text.str.contains(rf"(?i)^[+-]?(?:{number}|nan|inf|infinity)$")


def decimal_mark(table: Table, text: pl.Series) -> Decimal:
    """Return the decimal mark of a column of `bare` texts; those that are not numbers are ignored.

    Raises:
        InvalidFile: The mark is ambiguous or differs between rows.
    """
    point, comma = fits(text, "point"), fits(text, "comma")
    only_point, only_comma = point & ~comma, comma & ~point
    shown: dict[Decimal, pl.Series] = {"comma": only_comma, "point": only_point}
    own = {mark: rows for mark, rows in shown.items() if rows.any()}
    certain = certain_marks(text.name, set(own))
    if own and len(certain) > 1:
        rarer = min(own.values(), key=lambda rows: rows.sum())
        problem = "uses a different decimal separator from other rows. Use the same one throughout."
        table.refuse_value(text, rarer, problem)
    if certain:
        return min(certain)
    marked = point & text.str.contains("[.,]")
    if not marked.any():
        return "point"
    found = _evidence(table, text.filter(marked), text.filter(point & ~marked))
    evidence = agreed(("likely decimal marks", text.name), found, in_any)
    if len(evidence) != 1:
        value = text.filter(marked)[0].replace(",", ".")
        problem = (
            f"is ambiguous: it could be {float(value):g} (decimal separator) or "
            f"{value.replace('.', '')} (thousands separator). Set decimal to point or comma."
        )
        table.refuse_value(text, marked, problem)
    return min(evidence)


def certain_marks(heading: str, marks: set[Decimal]) -> set[Decimal]:
    """Return the marks that values of a column require, given those of the rows at hand."""
    return agreed(("decimal marks", heading), marks, in_any)


def _evidence(table: Table, marked: pl.Series, unmarked: pl.Series) -> set[Decimal]:
    """Return the decimal marks for which there is evidence, given values such as 1.250 and 980."""
    points = marked.str.contains(".", literal=True)
    evidence = _of_other_columns(table)
    if points.any() and not points.all():
        return evidence
    grouped = _continue_as_thousands(marked, unmarked)
    if points.all() and table.decimals:
        if "point" in evidence:
            return {"point"}
        # Three decimals are usual for times, but not for counts.
        doubt = not names_time(marked.name) and (grouped or _has_dotted_dates(table))
        return {"point", "comma"} if doubt else {"point", *evidence}
    # A program that writes 980 without decimals would write 1.25, not 1.250.
    if grouped and marked.str.ends_with("0").any():
        evidence.add("comma" if points.all() else "point")
    return evidence


def _continue_as_thousands(marked: pl.Series, unmarked: pl.Series) -> bool:
    """Return whether the values without a mark lead up to the others, as 980 does to 1.250.

    One or two small values show nothing: programs write 0, -1 or a timeout of 30 beside decimals.
    """
    whole = unmarked.cast(pl.Float64, strict=False).abs().unique().drop_nulls().sort()
    whole = whole.filter(whole > 0)
    decimals = marked.str.replace(",", ".").cast(pl.Float64, strict=False).abs()
    smallest = decimals.bottom_k(1)[0]
    if whole.is_empty() or smallest is None:
        return False
    if len(whole) == 1 and whole[0] % 60 == 0 and (10 * decimals > whole[0]).any():
        return False  # may be a timeout of whole minutes, which the slowest calls approach
    return bool(10 * smallest < whole[-1] < 1000 and (whole[-1] >= 100 or len(whole) > 2))


def _of_other_columns(table: Table) -> set[Decimal]:
    """Return the decimal marks of the columns that only one mark fits."""
    found: set[Decimal] = set()
    for heading, column in zip(table.headings, table.frame, strict=False):
        if column.dtype != pl.String or table.stores_numbers(heading) or names_label(heading):
            continue
        if _fitting(column.head(SAMPLE)) and len(marks := _fitting(column)) == 1:
            found.update(marks)
    return found


def _fitting(column: pl.Series) -> list[Decimal]:
    """Return the marks that fit all values with digits, which may have a unit."""
    text = bare(column.filter(column.str.contains(r"\d")))
    text = text.str.replace_all(r"^\p{Sc}|(?:[%\p{Sc}]|[mµμun]?s)$", "")
    # Dates, clock times, lists and IP addresses: 02.03, 10.2026, "1, 2", 192.168.100.200
    others = r"^\s*(?:0\d|\d\d?\.20\d\d\s*$|\d+(?:\.\d+){3})|,\s"
    if column.str.contains(others).any():
        return []
    return [mark for mark in MARKS if fits(text, mark).all()]


def _has_dotted_dates(table: Table) -> bool:
    """Return whether dates look like 02.03.2026, as in most countries with a decimal comma."""
    texts = table.frame.head(1).select(pl.col(pl.String))
    return any(column.str.contains(r"^\s*\d\d?\.\d\d?\.\d{4}").any() for column in texts)
