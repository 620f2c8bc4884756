"""Parses numbers that `read_csv` left as text, because of a decimal comma, a unit or a bad cell."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

import polars as pl

from foundation_lab.analytics.inputs.rows import measures_of
from foundation_lab.analytics.inputs.unparsed_columns import measurements_as_text
from foundation_lab.prose import Note, code
from foundation_lab.tables.decimal_marks import SAMPLE, bare, fits
from foundation_lab.tables.frame_table import FrameTable, UnreadableCell
from foundation_lab.tables.headings import names_label
from foundation_lab.tables.numbers import text_as_numbers
from foundation_lab.units.formatting import count_text

_PERCENTAGE: Final = r"^\s*(-?\d+(?:\.\d+)?)\s*%\s*$"
_MISSING: Final = r"(?i)^\s*(?:|#?n/?a|nan|null|none)\s*$"
"""What pandas reads as a missing value, and polars as text."""


def parse_numbers(rows: pl.DataFrame, text: pl.Series) -> pl.Series:
    """Return a column of `rows` as floats, with nulls for cells that are not numbers.

    Raises:
        ValueError: The decimal mark is ambiguous or inconsistent.
    """
    try:
        return text_as_numbers(FrameTable.of(rows), text).alias(text.name)
    except UnreadableCell as error:
        raise ValueError(
            f"{str(error).removesuffix('.')}. Reload the file with decimal= or thousands= in "
            "pandas, or decimal_comma=True in polars."
        ) from None


def with_numbers(
    rows: pl.DataFrame, needed: Collection[str], optional: Collection[str]
) -> tuple[pl.DataFrame, list[str]]:
    """Parse the `needed` columns, and the `optional` ones that evidently hold measurements.

    Returns:
        The rows, and cautions that name the cells and columns which could not be parsed.
    """
    columns, cautions = [], []
    texts = rows.select(name for name, dtype in rows.schema.items() if dtype == pl.String)
    with_units = measurements_as_text(texts)
    for text in (each for each in texts if each.name in {*needed, *optional}):
        if text.name in with_units:
            numbers = text.str.extract(_PERCENTAGE).cast(pl.Float64)
            columns += [numbers] * (numbers.count() == text.str.contains(r"\d").sum())
        elif text.name in needed and _present(text).is_empty():
            columns.append(text.cast(pl.Float64, strict=False))
        elif _is_mostly_numeric(text) and (text.name in needed or _is_measurement(text)):
            try:
                columns.append(parse_numbers(rows, text))
                cautions += on_bad_cells(text, columns[-1])
            except ValueError as error:
                if text.name in needed:
                    raise
                cautions.append(Note(f"{code(text.name)} was not analysed", str(error)))
    return rows.with_columns(columns) if columns else rows, cautions


def _is_mostly_numeric(text: pl.Series) -> bool:
    """Return whether most values in a column of text are numbers."""
    sample = _present(text.gather_every(len(text) // SAMPLE + 1))
    return 2 * _are_numbers(sample).sum() > len(sample)


def on_bad_cells(text: pl.Series, numbers: pl.Series) -> list[str]:
    """Return a caution that names the first cell which could not be parsed, if there is one."""
    bad = _present(text.filter(numbers.is_null()))
    if bad.is_empty():
        return []
    cells = count_text(len(bad), "non-numeric value")
    return [f"ignored {cells} in {code(text.name)}, starting with {code(bad[0][:40])}"]


def _is_measurement(text: pl.Series) -> bool:
    """Return whether a mostly numeric column is text by accident, rather than a label.

    A column of nothing but plain numbers was made text on purpose. In a label such as a CPU's
    ``0``, ``1`` and ``all``, every value recurs, whereas measurements vary and bad cells are rare.
    """
    if names_label(text.name) or not measures_of(pl.DataFrame({text.name: [0]})):
        return False
    if text.cast(pl.Float64, strict=False).count() == text.count():
        return False
    present = _present(text)
    return _are_numbers(present).all() or present.is_unique().any()


def _present(text: pl.Series) -> pl.Series:
    return text.filter(~text.str.contains(_MISSING))


def _are_numbers(text: pl.Series) -> pl.Series:
    return fits(bare(text), "point") | fits(bare(text), "comma")
