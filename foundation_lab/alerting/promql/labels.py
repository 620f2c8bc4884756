"""Labels of series, and the labels of results."""

from __future__ import annotations

import re
from functools import cached_property, lru_cache
from typing import TYPE_CHECKING, Final, TypeAlias

if TYPE_CHECKING:
    from collections.abc import Mapping

    from foundation_lab.telemetry.promql.selector import Matcher

Labels: TypeAlias = tuple[tuple[str, str], ...]
"""Pairs of name and value in the order of the names; values are never empty."""

NAME: Final = "__name__"
"""The label that holds the name of the metric."""

ALERT: Final = "alertname"
"""The label that holds the name of the alert rule."""

BOUNDS: Final = ("le", "quantile")
"""The labels in which Prometheus 3 writes a whole number as ``1.0`` when it scrapes a target."""


class Keys(tuple[Labels, ...]):  # noqa: SLOT001  (a tuple can't have slots for its caches)
    """The labels of several series, with a hash that is calculated once.

    Plans for grouping and matching are cached by them, since live rules meet the same series at
    each tick.
    """

    _hash: int | None = None

    def __hash__(self) -> int:
        if self._hash is None:
            self._hash = super().__hash__()
        return self._hash

    def __eq__(self, other: object) -> bool:
        return self is other or super().__eq__(other)

    def __ne__(self, other: object) -> bool:
        return not self == other

    def row(self, labels: Labels) -> int:
        """Return the position of a series."""
        return self._rows[labels]

    @cached_property
    def unnamed(self) -> Keys:
        """The labels without the name, type and unit of the metric."""
        return Keys(without(labels, (NAME, "__type__", "__unit__")) for labels in self)

    @cached_property
    def have_twins(self) -> bool:
        """Whether two series have the same labels."""
        return len(set(self)) < len(self)

    @cached_property
    def _rows(self) -> dict[Labels, int]:
        return {each: row for row, each in enumerate(self)}


def labels_of(values: Mapping[str, str]) -> Labels:
    """Return labels from a mapping; an empty value is not a label."""
    return tuple(sorted((name, value) for name, value in values.items() if value))


@lru_cache(maxsize=2**14)
def only(labels: Labels, names: tuple[str, ...]) -> Labels:
    """Return the labels with these names."""
    return tuple(pair for pair in labels if pair[0] in names)


@lru_cache(maxsize=2**14)
def without(labels: Labels, names: tuple[str, ...]) -> Labels:
    """Return the labels with other names."""
    return tuple(pair for pair in labels if pair[0] not in names)


def accepted(labels: Labels, matchers: tuple[Matcher, ...], version: int) -> bool:
    """Return whether labels meet all conditions."""
    values = dict(labels)
    return all(accepts(each, values.get(each.name, ""), version) for each in matchers)


def accepts(matcher: Matcher, value: str, version: int) -> bool:
    """Return whether a value meets a condition; version 3 finds a bound as ``1`` and ``1.0``."""
    if version == 2:
        return matcher.accepts(value)
    if matcher.name in BOUNDS:
        found = map(matcher.accepts, (as_scraped(value), value.removesuffix(".0")))
        return any(found) if matcher.operator[0] == "=" else all(found)
    return matcher.accepts(value, dotall=True)


def as_scraped(bound: str) -> str:
    """Return the value of a label in `BOUNDS` as Prometheus 3 stores it."""
    return f"{bound}.0" if re.fullmatch(r"-?\d+", bound) else bound
