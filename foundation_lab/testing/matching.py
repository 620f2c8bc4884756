"""Whether a value fits an expected value: a plain one, a type, a pattern or a predicate."""

from __future__ import annotations

import re
from types import AsyncGeneratorType, CoroutineType, GeneratorType
from typing import Any


def agrees(wanted: Any, got: Any) -> bool:
    """Return whether a value fits an expected value; see `mismatch`."""
    if _equal(wanted, got) or (isinstance(got, list | tuple | dict) and _same_values(wanted, got)):
        return True
    if wanted is ...:
        return got is not None
    if isinstance(wanted, type):
        return _is_instance(got, wanted)
    if isinstance(wanted, re.Pattern):
        return isinstance(got, str) and wanted.fullmatch(got) is not None
    return callable(wanted) and holds(wanted(got))


def holds(answer: object) -> bool:
    """Return whether the answer of a predicate is true.

    Raises:
        TypeError: The answer is a coroutine or a generator, which is true whatever it would return.
    """
    if isinstance(answer, CoroutineType):
        answer.close()
    elif not isinstance(answer, GeneratorType | AsyncGeneratorType):
        return bool(answer)
    raise TypeError(
        f"The predicate returned {answer!r}, which is always truthy. Use a regular function, "
        "without 'async' or 'yield'."
    )


def _equal(wanted: Any, got: Any) -> bool:
    same = wanted == got
    try:
        return bool(same)
    except ValueError:  # an array with one answer per element
        return bool(same.size and same.all())


def _same_values(wanted: Any, got: Any) -> bool:
    """Return whether two values are equal if lists and tuples are treated as the same."""
    if isinstance(got, list | tuple) and isinstance(wanted, list | tuple):
        pairs: Any = zip(wanted, got, strict=False)
    elif isinstance(got, dict) and isinstance(wanted, dict) and wanted.keys() == got.keys():
        pairs = [(value, got[key]) for key, value in wanted.items()]
    else:
        return False
    return len(wanted) == len(got) and all(_equal(a, b) or _same_values(a, b) for a, b in pairs)


def _is_instance(value: object, kind: type) -> bool:
    if isinstance(value, bool):
        return issubclass(bool, kind) and kind is not int
    if kind is int and isinstance(value, float):
        return value.is_integer()
    return isinstance(value, kind) or (kind is float and isinstance(value, int))
