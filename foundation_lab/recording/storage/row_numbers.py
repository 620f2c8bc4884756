"""Arrays of row numbers, which link the rows of tables much faster than joins do."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Final

import numpy as np
import polars as pl

Numbers = np.ndarray[Any, Any]

NO_ROW: Final = -1
"""Stands for a row that does not exist, such as the parent of a root."""

_DENSE: Final = 8
"""A lookup table beats a binary search up to this many entries per wanted key."""

BLOCK: Final = 2**16
"""So many rows stay in the processor's cache during several passes over them."""

_FEW_TEXTS: Final = 4
"""Comparing a column with each of this many texts is faster than hashing it."""


def rows_of(wanted: Numbers, keys: Numbers) -> Numbers:
    """Return the first row of each wanted key, or `NO_ROW`.

    >>> rows_of(np.array([7, 5, 9]), np.array([9, 3, 7])).tolist()
    [2, -1, 0]
    """
    if not len(keys) or not len(wanted):
        return np.full(len(wanted), NO_ROW)
    are_indices = keys.dtype == wanted.dtype == np.int64 and keys.min() >= 0
    if are_indices and keys.max() < _DENSE * len(wanted):
        # The last entry is for the keys out of range.
        table = np.full(keys.max() + 2, NO_ROW, np.min_scalar_type(-len(keys)))
        table[keys[::-1]] = np.arange(len(keys), dtype=table.dtype)[::-1]
        return table.take(wanted.clip(-1, len(table) - 1)).astype(np.int64)
    order = np.argsort(keys, kind="stable")
    rows = order[np.searchsorted(keys[order], wanted).clip(max=len(keys) - 1)]
    return np.where(keys[rows] == wanted, rows, NO_ROW)


def or_null(rows: Numbers) -> pl.Series:
    """Return rows as indices for `gather`, with null in place of `NO_ROW`."""
    if len(rows) < BLOCK or pl.get_index_type() != pl.UInt32:
        return pl.Series(rows).cast(pl.get_index_type(), strict=False)
    indices, is_null = pl.Series(rows.astype(np.uint32)), rows < 0  # a checked cast is slower
    return indices.set(pl.Series(is_null), None) if is_null.any() else indices


def codes_of(texts: pl.Series) -> tuple[Numbers, list[str | None]]:
    """Return a number for each text, and the text of each number; the last is ``None``.

    >>> codes_of(pl.Series(["b", None, "a", "b"]))
    (array([0, 2, 1, 0]), ['b', 'a', None])
    """
    if texts.dtype == pl.String and not texts.has_nulls():
        numbers, is_left = np.zeros(len(texts), np.int64), np.ones(len(texts), bool)
        found: list[str] = []
        while is_left.any() and len(found) < _FEW_TEXTS:
            found.append(texts[int(is_left.argmax())])
            is_left &= (texts != found[-1]).to_numpy()
            numbers += is_left  # a row's number is the count of rounds that left it over
        if not is_left.any():
            return numbers, [*found, None]
    distinct = texts.unique(maintain_order=True).drop_nulls()
    return codes_among(texts, distinct, len(distinct)), [*distinct.to_list(), None]


def codes_among(texts: pl.Series, known: Iterable[str], otherwise: int = -1) -> Numbers:
    """Return the index of each text in `known`, or `otherwise` if it is not there."""
    codes = texts.cast(pl.Enum(known), strict=False).to_physical().cast(pl.Int64)
    return codes.fill_null(otherwise).to_numpy()


def ends_of_chains(links: Numbers) -> Numbers:
    """Follow each row's links to a row that links to itself.

    Each round replaces a link with the link of its target, which halves the remaining distance.
    Most chains are short, so only the rows that moved take part in the next round.

    >>> ends_of_chains(np.array([0, 0, 1, 2, 4])).tolist()
    [0, 0, 0, 0, 4]
    """
    ends = links.copy()
    for first in range(0, len(ends), BLOCK):
        own = slice(first, first + BLOCK)
        ends[own] = ends.take(links[own])
        pending = first + np.flatnonzero(ends[own] != links[own])
        while len(pending):
            reached = ends.take(pending)
            ends[pending] = further = ends.take(reached)
            pending = pending.compress(further != reached)
    return ends
