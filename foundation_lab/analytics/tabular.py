"""Hints for users who mistake a result that displays as a table for a dataframe.

Each operation still fails with its usual exception type, but the message names the dataframe.
"""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, ClassVar, Final, NoReturn

import polars as pl

from foundation_lab.analytics.display import Redirecting
from foundation_lab.presentation.result import Result

if TYPE_CHECKING:
    from types import FrameType

_FRAME_ATTRIBUTES: Final = frozenset({
    *dir(pl.DataFrame),
    # The common pandas names are listed, because importing pandas is slow.
    "T", "agg", "apply", "assign", "astype", "at", "copy", "dropna", "empty", "fillna", "get",
    "groupby", "iat", "idxmax", "idxmin", "iloc", "index", "info", "items", "iterrows",
    "itertuples", "keys", "loc", "merge", "nlargest", "nsmallest", "pivot_table", "query",
    "reset_index", "round", "set_index", "size", "sort_index", "sort_values", "to_csv", "to_json",
    "to_markdown", "to_parquet", "to_string", "value_counts", "values",
    # Likely guesses for the name of the dataframe itself.
    "data", "dataframe", "df", "table", "to_dataframe", "to_frame", "to_polars",
}) - {"plot", "show"}  # fmt: skip


class Tabular(Result, Redirecting):
    """The base class of results that display as a table, but are not dataframes.

    It deliberately has no `__iter__`, which would make pandas unpack a result instead of storing
    it in a cell. Iteration falls back on `__getitem__`, and gets the hint from there.
    """

    __slots__ = ()

    _FRAMES: ClassVar[tuple[str, ...]] = ("frame",)
    """The attributes that hold the result's dataframes, starting with the main one."""

    if not TYPE_CHECKING:  # type checkers should keep rejecting these operations

        def __getattr__(self, name: str) -> object:
            if name == "__iter__" and _is_pandas_conversion(sys._getframe().f_back, self):
                raise ValueError(_not_a_frame(self))
            is_unknown = not (name.startswith("_") or hasattr(type(self), name))
            if is_unknown and (name in _FRAME_ATTRIBUTES or _frame_with(self, name)):
                raise AttributeError(
                    f"{type(self).__name__} is not a dataframe and has no attribute {name!r}. "
                    f"{frame_hint(self, name)}"
                )
            return super().__getattr__(name)

        def __getitem__(self, key: object) -> NoReturn:
            raise TypeError(_not_a_frame(self, key))

        def __len__(self) -> NoReturn:
            raise TypeError(_not_a_frame(self))

        def __lt__(self, other: object) -> bool:
            if not isinstance(other, int | float | str):
                return NotImplemented
            raise TypeError(
                f"Cannot compare {type(self).__name__} with {other!r}, because it is a whole "
                f"table. Select a value first. {frame_hint(self, 'p99')}"
            )

        __le__ = __gt__ = __ge__ = __lt__

        def __bool__(self) -> bool:
            return True  # otherwise `if result:` would call `__len__`


def frame_hint(result: Tabular, key: object = None) -> str:
    """Return a sentence on how to get a result's dataframe, or its column `key` if it has one."""
    owner = _frame_with(result, key) if isinstance(key, str) else None
    frame, column = (owner, f"[{key!r}]") if owner else (result._FRAMES[0], "")
    source = "result" if frame == "frame" else f"result.{frame}"
    return f"Use result.{frame}{column} for polars, or {source}.to_pandas(){column} for pandas."


def _not_a_frame(result: Tabular, key: object = None) -> str:
    return f"{type(result).__name__} is not a dataframe. {frame_hint(result, key)}"


def _frame_with(result: Tabular, column: str) -> str | None:
    """Return the name of the first of a result's dataframes that has a column."""
    if not vars(result):  # while it is being unpickled, reading a field would recurse
        return None
    return next((name for name in result._FRAMES if column in getattr(result, name).columns), None)


def _is_pandas_conversion(caller: FrameType | None, result: Tabular) -> bool:
    """Return whether `caller` is ``pd.DataFrame(result)``, which is about to fail.

    pandas has no hook for this. It looks for `__iter__`, and then raises "DataFrame constructor not
    properly called!", unless it has both an index and columns to fill with the object.
    """
    if caller is None or caller.f_code.co_qualname != "DataFrame.__init__":
        return False
    given = caller.f_locals
    return (
        caller.f_globals.get("__name__") == "pandas.core.frame"
        and given.get("data") is result
        and (given.get("index") is None or given.get("columns") is None)
    )
