"""Aligns the stages of an endpoint's plans as the columns of a table.

Plans with the same sequence of stages are of one kind. If there are too many kinds, a sample of
them stands for all. Keeping only the frequent kinds would lose load: long requests are rare.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter, defaultdict
from difflib import SequenceMatcher
from graphlib import CycleError, TopologicalSorter
from itertools import accumulate, cycle, groupby
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from foundation_lab.learning.plans import Plan, Shape

    Column = tuple[Shape, int]
    """A stage and the number of its repetitions."""
    Kind = tuple[Column, ...]

_MAX_COLUMNS: Final = 150


class Row(NamedTuple):
    """A plan, with the column and the number of repetitions of each of its stages."""

    plan: Plan
    places: list[tuple[int, int]]


def aligned(plans: list[Plan], kinds: int) -> tuple[list[Row], int]:
    """Return a row for each plan, and the number of columns.

    Args:
        plans: The plans.
        kinds: The maximum number of kinds. A plan of a further kind is replaced by a similar one.
    """
    own = [tuple((s, len(list(same))) for s, same in groupby(plan.shapes)) for plan in plans]
    members: dict[Kind, list[Plan]] = defaultdict(list)
    for kind, plan in zip(own, plans, strict=True):
        members[kind].append(plan)
    counts = Counter(own)
    while True:
        chosen = _representatives(counts, kinds)
        kept = [*dict.fromkeys(chosen.values())]
        if (columns := _columns(kept)) is not None:
            break
        kinds = len(kept) * 3 // 4
    places = {kind: _places(kind, columns) or [] for kind in kept}
    donors = {kind: cycle(members[kind]) for kind in kept}
    return [
        Row(plan if kind in places else next(donors[chosen[kind]]), places[chosen[kind]])
        for kind, plan in zip(own, plans, strict=True)
    ], len(columns)


def _representatives(counts: Counter[Kind], limit: int) -> dict[Kind, Kind]:
    """Return the kind that stands for each kind; at most `limit` different ones.

    The plans are sorted by their number of calls and divided into equal groups. The kind in the
    middle of a group stands for the group.
    """
    if len(counts) <= limit:
        return {kind: kind for kind, _ in counts.most_common()}
    ordered = sorted(counts, key=lambda kind: (_calls(kind), kind))
    ends = [*accumulate(counts[kind] for kind in ordered)]
    size = counts.total() / limit
    middles = [ordered[bisect_right(ends, (group + 0.5) * size)] for group in range(limit)]
    groups = ((end - counts[kind] / 2) / size for kind, end in zip(ordered, ends, strict=True))
    found = {kind: middles[int(group)] for kind, group in zip(ordered, groups, strict=True)}
    return found | {kind: kind for kind in middles}


def _calls(kind: Kind) -> int:
    return sum(times * sum(map(len, shape)) for shape, times in kind)


def _columns(kinds: list[Kind]) -> list[Column] | None:
    """Return a short sequence that contains all kinds; `None` if it would be too long."""
    try:
        columns = _in_one_order(kinds)
    except CycleError:
        columns = _merged(kinds)
    return columns if len(columns) <= _MAX_COLUMNS or len(kinds) == 1 else None


def _in_one_order(kinds: list[Kind]) -> list[Column]:
    """Return the stages in an order that all kinds keep, if no kind has a stage twice."""
    order: TopologicalSorter[Column] = TopologicalSorter()
    for kind in kinds:
        for place, column in enumerate(kind):
            order.add(column, *kind[:place][-1:])
    return [*order.static_order()]


def _merged(kinds: list[Kind]) -> list[Column]:
    """Merge the kinds, the longest first; stop when there are too many columns."""
    columns: list[Column] = []
    for kind in sorted(kinds, key=len, reverse=True):
        if len(columns) <= _MAX_COLUMNS and _places(kind, columns) is None:
            edits = SequenceMatcher(None, columns, kind, autojunk=False).get_opcodes()
            columns = [
                each
                for edit, a, b, c, d in edits
                for each in (*columns[a:b], *(() if edit == "equal" else kind[c:d]))
            ]
    return columns


def _places(kind: Kind, columns: list[Column]) -> list[tuple[int, int]] | None:
    places, place = [], -1
    try:
        for each in kind:
            place = columns.index(each, place + 1)
            places.append((place, each[1]))
    except ValueError:
        return None
    return places
