"""Copies the two common objects that cannot be wound back: counters, and caches with a limit.

A variable that holds one gets such a copy for an unasked run, so the original stays untouched.
"""

from __future__ import annotations

import re
from functools import cache, lru_cache, partial, wraps
from itertools import count
from typing import TYPE_CHECKING, Any

from foundation_lab.experiments.harness.run_cache.caches import CACHED_FUNCTION, entries_of

if TYPE_CHECKING:
    from collections.abc import Callable


def can_be_copied(value: Any) -> bool:
    """Return whether a value is a count of integers, or an `lru_cache` with a limit."""
    if type(value) is CACHED_FUNCTION:
        parameters = value.cache_parameters()
        return parameters["maxsize"] is not None and not parameters["typed"]
    return type(value) is count and _arguments_of(value) is not None


def parts_of(value: Any) -> list[Any]:
    """Return the objects that a copy of a value would share with it."""
    if type(value) is count:
        return []
    return [value.__wrapped__, *(part for entry in entries_of(value) for part in entry)]


def copier_of(value: Any) -> Callable[[], object]:
    """Return a function that makes a copy of a value in its present state."""
    if type(value) is count:
        return partial(count, *_arguments_of(value) or ())
    return partial(_refilled, value, entries_of(value))


def _arguments_of(counter: count[int]) -> list[int] | None:
    """Read the `repr`, since Python 3.14 has no other way to the state of a counter."""
    found = re.fullmatch(r"count\((-?\d+)(?:, (-?\d+))?\)", repr(counter))
    return None if found is None else [int(number) for number in found.groups() if number]


def _refilled(original: Any, entries: list[tuple[Any, Any]]) -> object:
    """Make a new cache, and repeat the calls, oldest first, with their known results."""
    function = original.__wrapped__
    known: list[Any] = []

    @wraps(function)
    def answer(*arguments: Any, **keywords: Any) -> Any:
        return known.pop() if known else function(*arguments, **keywords)

    copy = lru_cache(original.cache_parameters()["maxsize"])(answer)
    for key, result in entries:
        arguments, keywords = _call_of(key)
        known[:] = [result]
        copy(*arguments, **keywords)
    known.clear()
    return copy


def _call_of(key: Any) -> tuple[tuple[Any, ...], dict[str, Any]]:
    """Decode a key. That of ``f(1)`` is 1, and that of ``f(1, b=2)`` is ``(1, mark, "b", 2)``."""
    if type(key) is not tuple:
        return (key,), {}
    at = next((at for at, each in enumerate(key) if each is _keyword_mark()), len(key))
    return key[:at], dict(zip(key[at + 1 :: 2], key[at + 2 :: 2], strict=True))


@cache
def _keyword_mark() -> object:
    probe: Any = cache(dict)
    probe(a=1)
    ((key, _),) = entries_of(probe)
    return key[0]
