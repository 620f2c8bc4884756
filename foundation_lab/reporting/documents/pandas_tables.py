"""What a report shows of a pandas table: its labels, and nothing that its `Styler` hides."""

# ruff: noqa: PLC0415  (pandas is slow to import, and is loaded if there is such a table)
from __future__ import annotations

import html
import re
import sys
from typing import TYPE_CHECKING, Any, Literal

from foundation_lab.recording.dataframes import is_pandas

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    import pandas as pd


def is_styler(item: object) -> bool:
    """Return whether an item is a `Styler`, without importing pandas."""
    module = sys.modules.get("pandas.io.formats.style")
    return module is not None and isinstance(item, module.Styler)


def visible_part(styler: Any, *, relabels: bool = False) -> pd.DataFrame:
    """Return the data of a `Styler` without the rows, columns, labels and names that it hides.

    A hidden index is replaced by row numbers, and hidden column labels by empty ones. If it
    `relabels`, the labels and cells are as `relabel_index`, `format_index` and `format` show them.
    """
    # An analysis's result loses its caption and units in a copy, so no step makes one needlessly.
    frame: pd.DataFrame = styler.data
    rows = sorted(set(range(frame.shape[0])).difference(styler.hidden_rows))
    columns = sorted(set(range(frame.shape[1])).difference(styler.hidden_columns))
    if (len(rows), len(columns)) != frame.shape:
        frame = frame.iloc[rows, columns]
    if relabels:  # only now, since a format need not accept what is hidden
        frame = _formatted(frame, styler._display_funcs, rows, columns)
        frame = _relabelled(frame, styler._display_funcs_index, rows, axis=0)
        frame = _relabelled(frame, styler._display_funcs_columns, columns, axis=1)
    if styler.hide_index_names and any(frame.index.names):
        frame = frame.rename_axis(index=[""] * frame.index.nlevels)
    if styler.hide_column_names:
        frame = frame.set_axis(frame.columns.set_names([None] * frame.columns.nlevels), axis=1)
    if all(styler.hide_index_):
        frame = frame if _counts_rows(frame.index) else frame.reset_index(drop=True)
    elif any(styler.hide_index_):
        frame = frame.set_axis(_visible_levels(frame.index, styler.hide_index_))
    if all(styler.hide_columns_):
        frame = frame.set_axis([""] * frame.shape[1], axis=1)
    elif any(styler.hide_columns_):
        frame = frame.set_axis(_visible_levels(frame.columns, styler.hide_columns_), axis=1)
    return frame


def has_integer_labels(frame: Any) -> bool:
    """Return whether an unnamed index has integers that say more than the position of each row.

    They may be status codes, or the rows that a filter has left. The type of the index does not
    tell, because pandas stores the keys of ``{200: 950, 503: 50}`` as a range, too.
    """
    is_unnamed = is_pandas(frame) and frame.index.names == [None]
    return is_unnamed and frame.index.dtype.kind == "i" and not _counts_rows(frame.index)


def with_labels_last(frame: pd.DataFrame) -> pd.DataFrame:
    """Return a frame with its index as the last column, where it moves no other."""
    return frame.reset_index(allow_duplicates=True).iloc[:, [*range(1, frame.shape[1] + 1), 0]]


def _counts_rows(index: pd.Index[Any]) -> bool:
    import pandas as pd

    return index.names == [None] and pd.RangeIndex(len(index)).equals(index)


def _formatted(
    frame: pd.DataFrame, formats: Any, rows: list[int], columns: list[int]
) -> pd.DataFrame:
    """Apply a `Styler`'s formats for cells, which may mask them, to the columns that have any.

    The frame has the given `rows` and `columns` of the `Styler`'s data.
    """
    usual, shown = formats.default_factory(), frame
    with_formats = {column for _, column in formats}
    for place, column in enumerate(columns):
        if column not in with_formats:
            continue
        values = frame.iloc[:, place].tolist()
        texts = [
            _text(value, formats.get((row, column), usual))
            for row, value in zip(rows, values, strict=True)
        ]
        if texts != [_text(value, usual) for value in values]:  # rendering stores these, too
            shown = frame.copy() if shown is frame else shown
            shown.isetitem(place, texts)
    return shown


def _relabelled(
    frame: pd.DataFrame, formats: Any, places: list[int], *, axis: Literal[0, 1]
) -> pd.DataFrame:
    """Apply a `Styler`'s formats for the labels of an axis, which it keeps by row and column."""
    import pandas as pd

    labels, usual = frame.axes[axis], formats.default_factory()
    levels = [labels.get_level_values(level) for level in range(labels.nlevels)]
    for level, values in enumerate(levels):
        cells = [(level, place) if axis else (place, level) for place in places]
        texts = [
            _text(value, formats.get(cell, usual))
            for cell, value in zip(cells, values, strict=True)
        ]
        if texts != [_text(value, usual) for value in values]:  # rendering stores these, too
            levels[level] = pd.Index(texts, name=values.name)
            frame = frame.set_axis(levels if labels.nlevels > 1 else levels[0], axis=axis)
    return frame


def _text(value: object, formatter: Callable[[object], object]) -> str:
    """Return a formatted value without the markup that its format adds."""
    try:
        text = str(formatter(value))
    except (TypeError, ValueError):  # a format for numbers may also cover a column of text
        return str(value)
    return html.unescape(text if "<" in str(value) else re.sub(r"(?i)</?[a-z][^<>]*>", "", text))


def _visible_levels(labels: pd.Index[Any], is_hidden: Sequence[bool]) -> pd.MultiIndex:
    """Return a `MultiIndex` even of one level, so that integers cannot pass for row numbers."""
    import pandas as pd

    levels = [level for level in range(labels.nlevels) if not is_hidden[level]]
    return pd.MultiIndex.from_arrays([labels.get_level_values(level) for level in levels])
