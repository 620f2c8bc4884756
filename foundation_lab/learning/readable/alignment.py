"""Aligns the stages of an endpoint's plans as the columns of a table.

Plans with the same sequence of stages are of one *kind*. The columns are a sequence that contains
every kind as a subsequence, so each plan fills some of them, from left to right.

If there are too many kinds, a sample of them stands for all. A change must keep the mean number of
calls per plan. Keeping only the frequent kinds would lose load, because long requests are rare.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter, defaultdict
from difflib import SequenceMatcher
from graphlib import CycleError, TopologicalSorter
from itertools import accumulate, cycle, groupby
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from foundation_lab.learning.plans import RequestPlan, Shape

    Column = tuple[Shape, int]
    """A stage and the number of its repetitions."""
    Kind = tuple[Column, ...]

_MAX_COLUMNS: Final = 150
"""More steps are not readable, and finding them compares every pair of columns."""

_SHRINKING: Final = 0.75
"""The share of the kinds that is tried next if there are too many columns."""


class AlignedPlan(NamedTuple):
    """A plan, with the column and the number of repetitions of each of its stages."""

    plan: RequestPlan
    places: list[tuple[int, int]]


def align(plans: list[RequestPlan], kinds: int) -> tuple[list[AlignedPlan], int]:
    """Return a row for each plan, and the number of columns.

    Args:
        plans: The plans.
        kinds: The maximum number of kinds. A plan of a further kind is replaced by a similar one.
    """
    own_kinds = [_classify(plan) for plan in plans]
    members: dict[Kind, list[RequestPlan]] = defaultdict(list)
    for kind, plan in zip(own_kinds, plans, strict=True):
        members[kind].append(plan)

    representative, columns = _reduce_kinds(Counter(own_kinds), kinds)
    kept = dict.fromkeys(representative.values())
    places = {kind: _places(kind, columns) or [] for kind in kept}
    substitutes = {kind: cycle(members[kind]) for kind in kept}

    rows = []
    for kind, plan in zip(own_kinds, plans, strict=True):
        chosen = representative[kind]
        shown = plan if chosen == kind else next(substitutes[chosen])
        rows.append(AlignedPlan(shown, places[chosen]))
    return rows, len(columns)


def _classify(plan: RequestPlan) -> Kind:
    return tuple((shape, len(list(same))) for shape, same in groupby(plan.shapes))


def _reduce_kinds(counts: Counter[Kind], limit: int) -> tuple[dict[Kind, Kind], list[Column]]:
    """Return the kind that stands for each kind, and the columns of these representatives."""
    while True:
        representative = _choose_representatives(counts, limit)
        kept = list(dict.fromkeys(representative.values()))
        try:
            columns = _sort_stages(kept)
        except CycleError:
            columns = _merge_kinds(kept)
        if len(columns) <= _MAX_COLUMNS or len(kept) == 1:
            return representative, columns
        limit = int(len(kept) * _SHRINKING)


def _choose_representatives(counts: Counter[Kind], limit: int) -> dict[Kind, Kind]:
    """Return the kind that stands for each kind; at most `limit` different ones.

    The plans are sorted by their number of calls and divided into equal groups. The kind in the
    middle of a group stands for the group.
    """
    if len(counts) <= limit:
        return {kind: kind for kind, _ in counts.most_common()}

    ordered = sorted(counts, key=lambda kind: (_number_of_calls(kind), kind))
    ends = list(accumulate(counts[kind] for kind in ordered))
    group_size = counts.total() / limit
    middles = []
    for group in range(limit):
        middle = (group + 0.5) * group_size
        middles.append(ordered[bisect_right(ends, middle)])

    representative = {}
    for kind, end in zip(ordered, ends, strict=True):
        centre = end - counts[kind] / 2
        representative[kind] = middles[int(centre / group_size)]
    return representative | {kind: kind for kind in middles}


def _number_of_calls(kind: Kind) -> int:
    return sum(times * sum(map(len, shape)) for shape, times in kind)


def _sort_stages(kinds: list[Kind]) -> list[Column]:
    """Return the stages in an order that all kinds keep.

    Raises:
        CycleError: A kind has a stage twice, or two kinds disagree on the order.
    """
    order: TopologicalSorter[Column] = TopologicalSorter()
    for kind in kinds:
        previous: Kind = ()
        for column in kind:
            order.add(column, *previous)
            previous = (column,)
    return list(order.static_order())


def _merge_kinds(kinds: list[Kind]) -> list[Column]:
    """Merge the kinds, the longest first; stop when there are too many columns."""
    columns: list[Column] = []
    for kind in sorted(kinds, key=len, reverse=True):
        if len(columns) > _MAX_COLUMNS:
            break
        if _places(kind, columns) is None:
            columns = _insert_kind(columns, kind)
    return columns


def _insert_kind(columns: list[Column], kind: Kind) -> list[Column]:
    """Return the columns with those of a kind inserted where they are missing."""
    matcher = SequenceMatcher(None, columns, kind, autojunk=False)
    merged: list[Column] = []
    for edit, start, end, kind_start, kind_end in matcher.get_opcodes():
        merged += columns[start:end]
        if edit != "equal":
            merged += kind[kind_start:kind_end]
    return merged


def _places(kind: Kind, columns: list[Column]) -> list[tuple[int, int]] | None:
    """Return the `AlignedPlan.places` of a kind; ``None`` if the columns do not contain it."""
    places = []
    place = -1
    for shape, times in kind:
        try:
            place = columns.index((shape, times), place + 1)
        except ValueError:
            return None
        places.append((place, times))
    return places
