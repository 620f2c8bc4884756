"""Copies the arguments of a model, even those whose usual copy would have another type.

Copying and pickling call ``__new__`` without arguments. For ``scipy.stats.Normal(mu=20)``, that
returns a ``StandardNormal``, which ignores the copied parameters.
"""

from __future__ import annotations

from contextlib import suppress
from copy import deepcopy
from types import FunctionType
from typing import Any, TypeVar

import numpy as np

_T = TypeVar("_T")


def copied(arguments: _T) -> _T:
    """Return a copy if that is possible: as in a worker, a run must not change later values."""
    # SciPy's distributions refer to NumPy's global generator. A copy of it would not be seeded.
    generator = vars(np.random.mtrand).get("_rand")  # noqa: TID251  (nothing is drawn)
    memo: dict[int, Any] = {id(generator): generator}
    with suppress(TypeError):
        copy = deepcopy(arguments, memo)
        originals = memo.get(id(memo), ())  # `deepcopy` keeps them alive here
        lost = [
            each
            for each in originals
            if not hasattr(type(each), "__deepcopy__") and _loses_its_type(type(each))
        ]
        if not lost:
            return copy
        # Copy again, with empty objects of the right types in their place, and then fill those.
        memo = {id(each): object.__new__(type(each)) for each in lost} | {id(generator): generator}
        deepcopy([_Filling(memo[id(each)], each.__getstate__()) for each in lost], memo)
        return deepcopy(arguments, memo)
    return arguments


class _Filling:
    """Copying this gives a copy of a state to an empty object."""

    def __init__(self, empty: object, state: object) -> None:
        self._reduced = (lambda: empty, (), state)

    def __reduce__(self) -> tuple[Any, ...]:
        return self._reduced


def reduced_as_it_is(value: object) -> tuple[Any, ...] | None:
    """Return how to pickle an object without its class's help, if that would change its type."""
    if not _loses_its_type(type(value)):
        return None
    return object.__new__, (type(value),), value.__getstate__()


def _loses_its_type(cls: Any) -> bool:
    """Return whether a class leaves copying to `object`, but its ``__new__`` picks another one."""
    names = "__reduce__", "__reduce_ex__", "__getnewargs__", "__getnewargs_ex__", "__del__"
    are_inherited = (getattr(cls, name, None) is getattr(object, name, None) for name in names)
    if isinstance(cls.__new__, FunctionType) and all(are_inherited):
        with suppress(Exception):  # then copying raises the same error
            one, other = type(cls.__new__(cls)), type(cls.__new__(cls))
            # A mock gets a new subclass each time, which behaves the same.
            return one is other and one is not type(object.__new__(cls))
    return False
