"""Groups and columns of requests and of other things, in the order in which they appear."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable
from operator import attrgetter
from typing import Any, TypeVar

import numpy as np

T = TypeVar("T")


def group_by(items: Iterable[T], key: Callable[[T], str]) -> dict[str, list[T]]:
    """Return the items by their keys.

    >>> group_by(["ant", "Bee", "Ant"], str.lower)
    {'ant': ['ant', 'Ant'], 'bee': ['Bee']}
    """
    groups = defaultdict(list)
    for item in items:
        groups[key(item)].append(item)
    return dict(groups)


def number_labels(labels: Iterable[Hashable]) -> np.ndarray[Any, Any]:
    """Return a number for each label, from 0 on; equal labels get equal numbers.

    >>> number_labels("abab").tolist()
    [0, 1, 0, 1]
    """
    numbers: dict[Hashable, int] = {}
    found = [numbers.setdefault(label, len(numbers)) for label in labels]
    return np.array(found, dtype=int)


def column(items: Iterable[object], name: str) -> np.ndarray[Any, Any]:
    """Return an attribute of each item, which is a whole number.

    >>> column([range(3), range(5)], "stop").tolist()
    [3, 5]
    """
    return np.fromiter(map(attrgetter(name), items), dtype=np.int64)
