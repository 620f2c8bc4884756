"""Units that stay with a result when its rows or columns are selected.

polars knows no units, and each of its methods returns a plain frame. So a result gets its own
versions of the methods that select, which hand on what the result held. A column of the derived
frame is shown with a unit only if it still has its name, and only values that the result had under
that name. A column that was scaled or summed is thus shown as plain numbers, never with a wrong
unit.
"""

from __future__ import annotations

import functools
import os
from types import MethodType
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import polars as pl

from foundation_lab.formatting import duration_text, number_text, share_text
from foundation_lab.recording import overview

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

_METHODS: Final = (
    *("select", "drop", "with_columns", "rename", "hstack", "join"),
    *("filter", "sort", "head", "tail", "top_k", "bottom_k", "unique", "drop_nulls"),
)

_MOST_CELLS: Final = 100_000
"""A frame with methods of its own refers to itself, and stays in memory until Python looks for
cycles. Larger frames therefore get none; this many cells take about a megabyte."""

_TEXTS: Final[Mapping[str, Callable[[Any], str]]] = {
    "seconds": duration_text,
    "share": share_text,
    "number": number_text,
}


class Units(NamedTuple):
    """The units of a result.

    Attributes:
        rows: The result as it was computed.
        kinds: For each column with a unit: ``seconds``, ``share`` or ``number``, or a list with one
            of these for each row.
        key: The column that decides the unit of a row, if there are such lists.
    """

    rows: pl.DataFrame
    kinds: Mapping[str, str | Sequence[str]]
    key: str | None = None


def with_units(
    frame: pl.DataFrame, kinds: Mapping[str, str | Sequence[str]], key: str | None = None
) -> pl.DataFrame:
    """Return the frame itself, which a notebook now shows with units; see `Units`."""
    return _shown_with(frame, Units(frame.clone(), kinds, key))


def hand_on(frame: pl.DataFrame, units: Units) -> None:
    """Let the frames that are selected from a frame keep its units."""
    if frame.height * frame.width <= _MOST_CELLS:
        vars(frame).update({name: MethodType(_keeping(name), frame) for name in _METHODS})
        vars(frame)["_units"] = units


def has_units(frame: object) -> bool:
    """Return whether a frame has the units of a result."""
    return isinstance(frame, pl.DataFrame) and "_units" in vars(frame)


def as_html(frame: pl.DataFrame, **options: Any) -> str:
    """Return a frame that `has_units` as a table; the options are those of `frame_cell`."""
    units: Units = vars(frame)["_units"]
    found = {name: _kinds_of_cells(frame, name, units) for name in frame.columns}
    known = {name: kinds for name, kinds in found.items() if kinds}
    if not known and not options:
        return type(frame)._repr_html_(frame)
    uniform = {name: kinds[0] for name, kinds in known.items() if len(set(kinds)) == 1}
    mixed = [
        pl.Series(name, map(_text, frame[name], kinds))
        for name, kinds in known.items()
        if name not in uniform
    ]
    caption = "The frame itself holds durations in seconds, and shares from 0 to 1."
    wanted_rows = int(os.environ.get("POLARS_FMT_MAX_ROWS") or 0)  # set by `pl.Config`
    if wanted_rows:
        options.setdefault("most_rows", frame.height if wanted_rows < 0 else wanted_rows)
    shown = pl.DataFrame.with_columns(frame, mixed)
    caption = caption if mixed and not options.get("is_in_report") else ""
    return str(overview.cells().frame_cell(shown, uniform, caption=caption, **options))


def _shown_with(frame: pl.DataFrame, units: Units) -> pl.DataFrame:
    hand_on(frame, units)
    if has_units(frame):
        vars(frame)["_repr_html_"] = MethodType(as_html, frame)
    return frame


@functools.cache
def _keeping(name: str) -> Callable[..., Any]:
    """Return a method of frames whose result has the units of the frame."""

    @functools.wraps(getattr(pl.DataFrame, name))
    def method(frame: pl.DataFrame, /, *arguments: Any, **keywords: Any) -> Any:
        derived = getattr(type(frame), name)(frame, *arguments, **keywords)
        return derived if derived is frame else _shown_with(derived, vars(frame)["_units"])

    return method


def _kinds_of_cells(frame: pl.DataFrame, name: str, units: Units) -> list[str] | None:
    """Return the kind of each value of a column; ``None`` if that of any is in doubt."""
    given = units.kinds.get(name)
    if given is None or name not in units.rows.columns or not frame.schema[name].is_numeric():
        return None
    key = units.key if units.key in frame.columns else None

    def cells(rows: pl.DataFrame) -> list[tuple[str, str]]:
        # As text, because NaN differs from itself.
        keys = [None] * rows.height if key is None else rows[key]
        return [(repr(row), repr(value)) for row, value in zip(keys, rows[name], strict=True)]

    kinds = [given] * units.rows.height if isinstance(given, str) else given
    possible: dict[tuple[str, str], set[str]] = {}
    for cell, kind in zip(cells(units.rows), kinds, strict=True):
        possible.setdefault(cell, set()).add(kind)
    is_empty = frame[name].is_null()
    shown = [cell for cell, skip in zip(cells(frame), is_empty, strict=True) if not skip]
    choices = [possible.get(cell, set()) for cell in shown]
    # A new value has no unit, and one such as 1 may have had two: 100 % and 1 s.
    if not choices or any(len(choice) != 1 for choice in choices):
        return None
    decided = [kind for (kind,) in choices]
    in_order = iter(decided)
    return [decided[0] if skip else next(in_order) for skip in is_empty]


def _text(value: float | None, kind: str) -> str | None:
    return None if value is None else _TEXTS[kind](value)
