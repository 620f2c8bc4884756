"""What a report shows of a pandas table: its labels, and nothing that its `Styler` masks."""

# ruff: noqa: PLC0415  (pandas is slow to import, and is loaded if there is such a table)
from __future__ import annotations

import html
import re
import sys
from typing import TYPE_CHECKING, Any, Literal

from foundation_lab.documents.table import Column, Table

if TYPE_CHECKING:
    from collections.abc import Sequence

    import pandas as pd

    from foundation_lab.documents.frames import Caption


def is_styler(item: object) -> bool:
    """Return whether an item is a `Styler`, without importing pandas."""
    module = sys.modules.get("pandas.io.formats.style")
    return module is not None and isinstance(item, module.Styler)


def table_of(frame: pd.DataFrame, caption: Caption | None = None) -> Table:
    """Return a dataframe as a table, with its index unless that only counts the rows.

    Columns of floats get the units of the `caption`. One that a format has changed is text.
    """
    units = {} if caption is None else caption.units
    frame = frame.reset_index(drop=_counts_rows(frame.index), allow_duplicates=True)
    values = frame.astype(object).where(frame.notna(), None)
    columns = []
    for place, label in enumerate(frame.columns):
        levels = label if isinstance(label, tuple) else (label,)
        name = " ".join(map(str, levels)).strip()
        unit = units.get(name) if frame.dtypes.iloc[place].kind == "f" else None
        columns.append(Column(name, values.iloc[:, place].tolist(), unit))
    return Table(columns) if caption is None else Table(columns, caption.write)


def visible_part(styler: Any) -> pd.DataFrame:
    """Return the data of a `Styler` without the rows, columns, labels and names that it hides.

    A hidden index is replaced by row numbers, and hidden column labels by empty ones. Any format
    may be a mask, so a cell or label that one changes becomes text, and the others keep their type.
    If a format raises an exception, so does this function, since the raw value must not be shown.
    """
    frame: pd.DataFrame = styler.data
    rows, columns = _visible_places(styler)
    frame = frame.iloc[rows, columns]  # first, since a format need not accept what is hidden
    frame = _formatted(frame, styler._display_funcs, rows, columns)
    frame = _relabelled(frame, styler._display_funcs_index, rows, axis=0)
    frame = _relabelled(frame, styler._display_funcs_columns, columns, axis=1)
    if hasattr(styler, "format_index_names"):  # pandas 3 has added it
        frame = _renamed(frame, styler._display_funcs_index_names, axis=0)
        frame = _renamed(frame, styler._display_funcs_column_names, axis=1)
    if styler.hide_index_names and any(frame.index.names):
        frame = frame.rename_axis(index=[""] * frame.index.nlevels)
    if styler.hide_column_names:
        frame = frame.set_axis(frame.columns.set_names([None] * frame.columns.nlevels), axis=1)
    if all(styler.hide_index_):
        frame = frame.reset_index(drop=True)
    elif any(styler.hide_index_):
        frame = frame.set_axis(_visible_levels(frame.index, styler.hide_index_))
    if all(styler.hide_columns_):
        frame = frame.set_axis([""] * frame.shape[1], axis=1)
    elif any(styler.hide_columns_):
        frame = frame.set_axis(_visible_levels(frame.columns, styler.hide_columns_), axis=1)
    return frame


def holds_markup(styler: Any) -> bool:
    """Return whether the data that a `Styler` shows might be read as HTML; it escapes nothing."""
    rows, columns = _visible_places(styler)
    return "<" in styler.data.iloc[rows, columns].to_csv()


def has_integer_labels(frame: pd.DataFrame) -> bool:
    """Return whether an unnamed index has integers that say more than the position of each row.

    They may be status codes, or the rows that a filter has left. The type of the index does not
    tell, because pandas stores the keys of ``{200: 950, 503: 50}`` as a range, too.
    """
    is_unnamed = frame.index.names == [None]
    return is_unnamed and frame.index.dtype.kind == "i" and not _counts_rows(frame.index)


def _counts_rows(index: pd.Index[Any]) -> bool:
    import pandas as pd

    return index.names == [None] and pd.RangeIndex(len(index)).equals(index)


def _visible_places(styler: Any) -> tuple[list[int], list[int]]:
    """Return the positions of the rows and of the columns that a `Styler` shows."""
    height, width = styler.data.shape
    rows = sorted(set(range(height)).difference(styler.hidden_rows))
    columns = sorted(set(range(width)).difference(styler.hidden_columns))
    return rows, columns


def _formatted(
    frame: pd.DataFrame, formats: Any, rows: list[int], columns: list[int]
) -> pd.DataFrame:
    """Apply a `Styler`'s formats for cells.

    The frame has the given `rows` and `columns` of the `Styler`'s data.
    """
    import pandas as pd

    shown = frame
    for place, column in enumerate(columns):
        cells = [(row, column) for row in rows]
        if values := _changed(frame.iloc[:, place].tolist(), formats, cells):
            shown = frame.copy() if shown is frame else shown
            shown.isetitem(place, pd.array(values, dtype=object))
    return shown


def _relabelled(
    frame: pd.DataFrame, formats: Any, places: list[int], *, axis: Literal[0, 1]
) -> pd.DataFrame:
    """Apply a `Styler`'s formats for the labels of an axis, which it keeps by row and column."""
    import pandas as pd

    labels = frame.axes[axis]
    levels = [labels.get_level_values(level) for level in range(labels.nlevels)]
    for level, values in enumerate(levels):
        cells = [(level, place) if axis else (place, level) for place in places]
        if shown := _changed(values.tolist(), formats, cells):
            levels[level] = pd.Index(shown, name=values.name)
            frame = frame.set_axis(levels if labels.nlevels > 1 else levels[0], axis=axis)
    return frame


def _renamed(frame: pd.DataFrame, formats: Any, *, axis: Literal[0, 1]) -> pd.DataFrame:
    """Apply a `Styler`'s formats for the names of an axis's levels."""
    labels = frame.axes[axis]
    named = [level for level, name in enumerate(labels.names) if name is not None]
    shown = _changed([labels.names[level] for level in named], formats, named)
    if shown is None:
        return frame
    by_level = dict(zip(named, shown, strict=True))
    names = [by_level.get(level) for level in range(labels.nlevels)]
    return frame.set_axis(labels.set_names(names), axis=axis)


def _changed(values: list[Any], formats: Any, keys: Sequence[object]) -> list[Any] | None:
    """Return values with text in place of those that their formats change; ``None`` if none is.

    Having a format says nothing, because a `Styler` stores pandas' default one like any other.
    """
    shown, is_changed = [], False
    default = formats.default_factory()
    for value, key in zip(values, keys, strict=True):
        text = str(formats.get(key, default)(value))
        if text == _default_text(value):
            shown.append(value)
        else:
            shown.append(_without_markup(text, value))
            is_changed = True
    return shown if is_changed else None


def _default_text(value: object) -> str:
    """Return a value as pandas shows it if neither a format nor a precision is set."""
    return f"{value:.6f}" if isinstance(value, float | complex) else str(value)


def _without_markup(text: str, value: object) -> str:
    """Return a formatted value without the markup that its format adds."""
    return html.unescape(text if "<" in str(value) else re.sub(r"(?i)</?[a-z][^<>]*>", "", text))


def _visible_levels(labels: pd.Index[Any], is_hidden: Sequence[bool]) -> pd.MultiIndex:
    """Return a `MultiIndex` even of one level, so that integers cannot pass for row numbers."""
    import pandas as pd

    levels = [level for level in range(labels.nlevels) if not is_hidden[level]]
    return pd.MultiIndex.from_arrays([labels.get_level_values(level) for level in levels])
