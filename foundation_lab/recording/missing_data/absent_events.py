"""The frame of an event that has no class and did not occur, so that its fields are unknown."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

import polars as pl

from foundation_lab.errors import warn
from foundation_lab.recording.manifest.schema import STAMPS
from foundation_lab.recording.storage.dtypes import SPINE
from foundation_lab.telemetry.near_names import why_misnamed


def absent_columns(wanted: Sequence[str] | None) -> pl.Schema:
    """Return the types of some columns, or of those that the bus fills; a field is a number."""
    names = STAMPS if wanted is None else wanted
    return pl.Schema({name: SPINE[name] if name in STAMPS else pl.Float64() for name in names})


def warn_if_misnamed(pattern: str, occurred: Iterable[str]) -> None:
    """Warn the user's code if a name or pattern without events resembles a known name."""
    reason = why_misnamed(pattern, tuple(occurred))
    if reason is not None:
        warn(f"The frame has no rows: {reason}")


class NoRows(pl.DataFrame):
    """A frame without rows, in which any field can be read or filtered.

    A measure such as ``run.frame("shop.refunded")["amount"].sum()`` thus also works for a run
    without refunds.
    """

    def get_column(self, name: str, **_default: Any) -> pl.Series:
        """Return a column; a field is a column without values."""
        return super().get_column(name) if name in self.columns else _NoValues(name, [], pl.Float64)

    def __getitem__(self, key: Any) -> Any:
        return self.get_column(key) if isinstance(key, str) else super().__getitem__(key)

    def filter(self, *_predicates: Any, **_values: Any) -> NoRows:
        """Return this frame, since there is no row to remove."""
        return self


class _NoValues(pl.Series):  # noqa: PLW1641  (no series can be hashed)
    """An empty column of unknown type, which can also be compared with a text."""

    def __eq__(self, _other: object) -> Any:
        return pl.Series(self.name, [], pl.Boolean)

    __ne__ = __eq__
