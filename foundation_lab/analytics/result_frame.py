"""A polars dataframe that displays the headline, caveats and units of a result."""

from __future__ import annotations

import functools
from typing import TYPE_CHECKING, Any, Protocol

import polars as pl

from foundation_lab.analytics.kept_units import Units
from foundation_lab.recording.dataframes import with_all_facts_of

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from foundation_lab.documents.card import Card


class Caption(Protocol):
    """The text that belongs to a result; see `display.About`."""

    def card_of(self, frame: Any) -> Card:
        """Return the frame as a notebook shows it."""

    def around(self, table: str) -> str:
        """Return the text of the frame as `print` shows it."""


def _keeping_units(method: Callable[..., pl.DataFrame]) -> Any:
    @functools.wraps(method)
    def derive(frame: ResultFrame, /, *arguments: Any, **keywords: Any) -> pl.DataFrame:
        derived = method(frame, *arguments, **keywords)
        if derived is frame or frame._units is None:
            return derived
        return result_frame(derived, frame._units)

    return derive


class ResultFrame(pl.DataFrame):
    """A dataframe that differs from a plain one only in how it is displayed.

    A derived or mutated frame may contain different rows. It therefore loses the caption, and keeps
    only the units that `Units` can verify.
    """

    _units: Units | None = None
    _caption: Caption | None = None

    bottom_k = _keeping_units(pl.DataFrame.bottom_k)
    drop = _keeping_units(pl.DataFrame.drop)
    drop_nulls = _keeping_units(pl.DataFrame.drop_nulls)
    filter = _keeping_units(pl.DataFrame.filter)
    head = _keeping_units(pl.DataFrame.head)
    hstack = _keeping_units(pl.DataFrame.hstack)
    join = _keeping_units(pl.DataFrame.join)
    rename = _keeping_units(pl.DataFrame.rename)
    select = _keeping_units(pl.DataFrame.select)
    sort = _keeping_units(pl.DataFrame.sort)
    tail = _keeping_units(pl.DataFrame.tail)
    top_k = _keeping_units(pl.DataFrame.top_k)
    unique = _keeping_units(pl.DataFrame.unique)
    with_columns = _keeping_units(pl.DataFrame.with_columns)

    def _about(self) -> Caption | None:
        if self._caption is None or self._units is None:
            return None
        return self._caption if self.equals(self._units.rows) else None

    def __str__(self) -> str:
        caption, table = self._about(), super().__str__()
        return table if caption is None else caption.around(table)

    def _repr_html_(self, **options: Any) -> str:
        source = self._about() or self._units
        card = None if source is None else source.card_of(self)
        return super()._repr_html_(**options) if card is None else card.html()

    def __reduce__(self) -> tuple[Any, ...]:
        """Pickle as a plain dataframe, so that it can be loaded without this package."""
        return pl.DataFrame, (), self.__getstate__()


def result_frame(rows: pl.DataFrame, units: Units, caption: Caption | None = None) -> pl.DataFrame:
    """Return a frame that shares the memory of `rows`, and displays units and a caption."""
    frame = ResultFrame(rows)
    frame._units, frame._caption = units, caption
    return with_all_facts_of(rows, frame)


def with_units(
    rows: pl.DataFrame, kinds: Mapping[str, str | Sequence[str]], key: str | None = None
) -> pl.DataFrame:
    """Return a frame that a notebook shows with units; see `Units`."""
    return result_frame(rows, Units(rows.clone(), kinds, key))


def units_of(frame: object) -> Units | None:
    """Return the units of a result, or of a selection from one."""
    return frame._units if isinstance(frame, ResultFrame) else None
