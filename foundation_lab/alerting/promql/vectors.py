"""Vectors of series at many ticks, and the operators between them."""

from __future__ import annotations

from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np

from foundation_lab.alerting.promql.labels import NAME, Keys, labels_of, only, without

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.alerting.promql.blocks import Flags, Floats, Integers
    from foundation_lab.alerting.promql.labels import Labels
    from foundation_lab.telemetry.promql.expression import Operation

    Fail = Callable[[Flags, str], None]
    """Marks ticks at which an expression has no result, with the reason."""


class Vector(NamedTuple):
    """Series at many ticks.

    Attributes:
        keys: The labels of each series.
        values: One row for each series, one column for each tick.
        present: Whether the series has a value at the tick.
    """

    keys: Keys
    values: Floats
    present: Flags


@lru_cache(maxsize=2**4)
def empty(ticks: int) -> Vector:
    """Return a vector without series."""
    return Vector(Keys(), np.empty((0, ticks)), np.empty((0, ticks), bool))


def stacked(vectors: list[Vector], ticks: int) -> Vector:
    """Return the series of several vectors as one."""
    vectors = [vector for vector in vectors if vector.keys]
    if len(vectors) <= 1:
        return vectors[0] if vectors else empty(ticks)
    return Vector(
        _joined_keys(tuple(vector.keys for vector in vectors)),
        np.concatenate([vector.values for vector in vectors]),
        np.concatenate([vector.present for vector in vectors]),
    )


def merged(vector: Vector, fail: Fail) -> Vector:
    """Join series with equal labels; two of them must never have a value at the same tick."""
    keys = vector.keys
    if len(keys) < 2 or not keys.have_twins:
        return vector
    rows: dict[Labels, list[int]] = {}
    for row, labels in enumerate(keys):
        rows.setdefault(labels, []).append(row)
    present = np.stack([vector.present[same].any(axis=0) for same in rows.values()])
    values = np.empty(present.shape)
    for target, same in enumerate(rows.values()):
        fail(vector.present[same].sum(axis=0) > 1, _SAME)
        values[target] = np.where(vector.present[same], vector.values[same], 0).sum(axis=0)
    return Vector(Keys(rows), values, present)


# -- Operators -------------------------------------------------------------------------------------


ARITHMETIC: Final[dict[str, Callable[[Any, Any], Any]]] = {
    "+": np.add,
    "-": np.subtract,
    "*": np.multiply,
    "/": np.divide,
    "%": np.fmod,
    "^": np.power,
    "atan2": np.arctan2,
}

COMPARISONS: Final[dict[str, Callable[[Any, Any], Any]]] = {
    "==": np.equal,
    "!=": np.not_equal,
    ">": np.greater,
    ">=": np.greater_equal,
    "<": np.less,
    "<=": np.less_equal,
}


def with_scalar(node: Operation, vector: Vector, scalar: Floats, *, scalar_left: bool) -> Vector:
    """Return the result of an operator between a vector and a number."""
    keys, values, present = vector
    pair = (scalar, values) if scalar_left else (values, scalar)
    if node.operator in ARITHMETIC:
        return Vector(keys.unnamed, ARITHMETIC[node.operator](*pair), present)
    holds = COMPARISONS[node.operator](*pair)
    if node.as_number:
        return Vector(keys.unnamed, holds.astype(float), present)
    return Vector(keys, values, present & holds)


def between(node: Operation, left: Vector, right: Vector, fail: Fail, version: int) -> Vector:
    """Return the result of an arithmetic operator or a comparison between two vectors."""
    many, one = (right, left) if node.many == "right" else (left, right)
    plan = _plan_of(many.keys, one.keys, _matching_of(node))
    if plan.one_twins or plan.many_twins:
        fail(_double(one, plan.one_twins) & many.present.any(axis=0), _TWICE)
    values_of_many, values_of_one = many.values[plan.many], one.values[plan.one]
    matched = present = many.present[plan.many] & one.present[plan.one]
    pair = (values_of_many, values_of_one)
    if node.many == "right":
        pair = pair[::-1]
    if node.operator in ARITHMETIC:
        keys, values = plan.keys.unnamed, ARITHMETIC[node.operator](*pair)
    else:
        holds = COMPARISONS[node.operator](*pair)
        keys, values = plan.keys, pair[0]
        if node.as_number:
            keys, values = keys.unnamed, holds.astype(float)
        else:
            present = present & holds
    result = Vector(keys, values, present)
    if plan.many_twins and not node.many:
        counted = present if version == 2 else matched
        for rows in plan.many_twins:
            fail(counted[list(rows)].sum(axis=0) > 1, _MANY)
    return merged(result, fail)


def joined(node: Operation, left: Vector, right: Vector) -> Vector:
    """Return the result of ``and``, ``or`` or ``unless``."""
    ticks = left.values.shape[1]
    if node.operator == "or":
        found = _matched(right, left, node)
        rest = Vector(right.keys, right.values, right.present & ~found)
        return stacked([left, rest], ticks)
    found = _matched(left, right, node)
    return left._replace(present=left.present & (found if node.operator == "and" else ~found))


def _matched(vector: Vector, other: Vector, node: Operation) -> Flags:
    """Return at which ticks each series has a match in the other vector."""
    by = _matching_of(node)
    rows: dict[Labels, list[int]] = {}
    for row, labels in enumerate(other.keys):
        rows.setdefault(_signature_of(labels, by), []).append(row)
    found = np.zeros(vector.present.shape, bool)
    for row, labels in enumerate(vector.keys):
        same = rows.get(_signature_of(labels, by))
        if same:
            found[row] = other.present[same].any(axis=0)
    return found


_SAME: Final = (
    "several series have the same labels; if only their removed names differ, select one metric: "
    "the feature promql-delayed-name-removal is not supported"
)
_TWICE: Final = (
    "several series on one side match the same series on the other; aggregate them, or match by "
    "more labels"
)
_MANY: Final = "several series match the same one; aggregate them, or add group_left or group_right"


class _Plan(NamedTuple):
    """Which series match.

    Attributes:
        many: The row of each pair on the side that may have several series.
        one: The row of each pair on the other side.
        keys: The labels of each pair's result.
        one_twins: Rows on the side of one that have the same labels to match by.
        many_twins: Pairs that have the same labels to match by.
    """

    many: Integers | slice
    one: Integers | slice
    keys: Keys
    one_twins: tuple[tuple[int, ...], ...]
    many_twins: tuple[tuple[int, ...], ...]


class _Matching(NamedTuple):
    """How series match; the attributes are those of `Operation`."""

    labels: tuple[str, ...]
    on: bool
    many: str
    copied: tuple[str, ...]


def _matching_of(node: Operation) -> _Matching:
    """Return how the operands of an operator are matched."""
    return _Matching(node.labels or (), node.on, node.many, node.copied)


@lru_cache(maxsize=2**10)
def _plan_of(many: Keys, one: Keys, by: _Matching) -> _Plan:
    """Return which series match."""
    rows: dict[Labels, list[int]] = {}
    for row, labels in enumerate(one):
        rows.setdefault(_signature_of(labels, by), []).append(row)
    pairs: list[tuple[int, int]] = []
    keys: list[Labels] = []
    matched: dict[Labels, list[int]] = {}
    for row, labels in enumerate(many):
        signature = _signature_of(labels, by)
        for other in rows.get(signature, ()):
            matched.setdefault(signature, []).append(len(pairs))
            pairs.append((row, other))
            keys.append(_result(labels, one[other], by))
    return _Plan(
        _rows([row for row, _ in pairs], len(many)),
        _rows([row for _, row in pairs], len(one)),
        Keys(keys),
        tuple(tuple(same) for same in rows.values() if len(same) > 1),
        tuple(tuple(same) for same in matched.values() if len(same) > 1),
    )


def _rows(rows: list[int], whole: int) -> Integers | slice:
    """Return rows as an index; all of them as a slice, which copies nothing."""
    return slice(None) if rows == list(range(whole)) else np.array(rows, int)


def _double(vector: Vector, twins: tuple[tuple[int, ...], ...]) -> Flags:
    """Return at which ticks two series with the same labels to match by have a value."""
    found = np.zeros(vector.present.shape[1], bool)
    for rows in twins:
        found |= vector.present[list(rows)].sum(axis=0) > 1
    return found


def _signature_of(labels: Labels, by: _Matching) -> Labels:
    """Return the labels by which a series is matched."""
    return only(labels, by.labels) if by.on else without(labels, (NAME, *by.labels))


def _result(many: Labels, one: Labels, by: _Matching) -> Labels:
    if by.many:
        values = dict(many)
        values.update((name, dict(one).get(name, "")) for name in by.copied)
        return labels_of(values)
    return only(many, by.labels) if by.on else without(many, by.labels)


@lru_cache(maxsize=2**10)
def groups_of(keys: Keys, names: tuple[str, ...], *, drop: bool) -> tuple[Keys, list[Any]]:
    """Return the labels of each group, and its series in the order of their labels.

    The order decides how a sum is rounded. It must not depend on the order in which series began.
    """
    rows: dict[Labels, list[int]] = {}
    for row in sorted(range(len(keys)), key=keys.__getitem__):
        group = without(keys[row], (NAME, *names)) if drop else only(keys[row], names)
        rows.setdefault(group, []).append(row)
    return Keys(rows), [_rows(same, len(keys)) for same in rows.values()]


@lru_cache(maxsize=2**10)
def _joined_keys(parts: tuple[Keys, ...]) -> Keys:
    """Return the labels of the series of several vectors."""
    return Keys(labels for part in parts for labels in part)
