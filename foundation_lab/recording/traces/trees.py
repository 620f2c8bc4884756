"""Trees whose nodes are the rows of a frame. They are walked level by level, not row by row."""

from __future__ import annotations

import numpy as np
import polars as pl

from foundation_lab.recording.storage.row_numbers import NO_ROW, Numbers, codes_of, or_null, rows_of

__all__ = ["NO_ROW", "Numbers", "Trees", "codes_of", "find_parents", "or_null", "rows_of"]


def find_parents(calls: pl.DataFrame) -> Numbers:
    """Return the row of each call's `parent`, or `NO_ROW` if it is not among the calls."""
    rows = np.full(len(calls), NO_ROW)
    inner = calls["parent"].is_not_null().arg_true()
    rows[inner] = rows_of(calls["parent"][inner].to_numpy(), calls["sequence"].to_numpy())
    return rows


class Trees:
    """Rows that refer to their parents. Roots and siblings keep the order of their rows.

    Args:
        parents: The row of each row's parent, or `NO_ROW`.

    Attributes:
        parents: The same.
        children: The number of each row's children.
        levels: The roots, their children, and so on. Rows in or below a cycle are in no level.

    Examples:
        >>> trees = Trees(np.array([-1, -1, 0, 2, 0]))
        >>> [level.tolist() for level in trees.levels]
        [[0, 1], [2, 4], [3]]
        >>> trees.depth_first().tolist()
        [0, 2, 3, 4, 1]
    """

    def __init__(self, parents: Numbers) -> None:
        self.parents = parents
        self.children = np.bincount(parents[parents != NO_ROW], minlength=len(parents))
        self._by_parent = np.argsort(parents, kind="stable")
        roots = len(parents) - self.children.sum()
        self._firsts = roots + _sums_before(self.children)  # places in `_by_parent`

        self.levels: list[Numbers] = []
        level = self._by_parent[:roots]
        while len(level):
            self.levels.append(level)
            level = self._children_of(level)

    def first_children(self) -> Numbers:
        """Return the first child of each row, or `NO_ROW`."""
        found = np.full(len(self.parents), NO_ROW)
        has_children = self.children > 0
        found[has_children] = self._by_parent[self._firsts[has_children]]
        return found

    def depth_first(self) -> Numbers:
        """Return the rows of all levels, each followed by the rows below it."""
        sizes = np.ones(len(self.parents), dtype=int)  # of the tree from each row on
        for level in reversed(self.levels[1:]):
            np.add.at(sizes, self.parents[level], sizes[level])

        # A row follows its parent and the trees of its earlier siblings.
        before = _sums_before(sizes[self._by_parent])
        earlier = np.empty_like(sizes)
        earlier[self._by_parent] = before
        places = earlier.copy()
        for level in self.levels[1:]:
            parents = self.parents[level]
            places[level] += places[parents] + 1 - before[self._firsts[parents]]

        order = np.empty(sum(map(len, self.levels)), dtype=int)
        for level in self.levels:
            order[places[level]] = level
        return order

    def roots(self) -> Numbers:
        """Return the root of each row's tree."""
        roots = np.arange(len(self.parents))
        for level in self.levels[1:]:
            roots[level] = roots[self.parents[level]]
        return roots

    def _children_of(self, rows: Numbers) -> Numbers:
        counts = self.children[rows]
        shifts = np.repeat(self._firsts[rows] - _sums_before(counts), counts)
        children: Numbers = self._by_parent[np.arange(counts.sum()) + shifts]
        return children


def _sums_before(values: Numbers) -> Numbers:
    sums: Numbers = values.cumsum() - values
    return sums
